//! Full nodes: systemd as pid 1. The names begin with `full_`, so that a runner
//! can sort them; the first of them makes the image, which takes minutes.

use std::time::Duration;

use lab::{Kind, Lab, Mix, RunOptions, Spec};

use crate::support::{assert_passed, program, require, scenario, tree, wait_for};

const PATIENCE: Duration = Duration::from_secs(20);

#[test]
fn full_node_boots_and_its_units_run_the_cluster() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let mut spec = Spec::new(1);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ready().unwrap());
    let lab = Lab::start(program(), None, spec).unwrap();
    let say = |words: &[&str]| lab.run_in(1, words).unwrap().trim().to_string();
    assert_eq!(say(&["systemctl", "is-system-running"]), "running");
    assert_eq!(say(&["cat", "/proc/1/comm"]), "systemd");
    assert_eq!(say(&["systemctl", "is-active", "dbus", "pcsd"]), "active\nactive");
    lab.start_stack(&[1]).unwrap();
    assert_eq!(say(&["systemctl", "is-active", "corosync", "pacemaker"]), "active\nactive");
    lab.audit().unwrap();
}

#[test]
fn full_nodes_fence_and_fail_over() {
    require(Kind::Full);
    let mut options = RunOptions::new(program());
    options.kind = Kind::Full;
    let outcome = lab::run_file(&scenario("03-node-killed.scn"), &options).unwrap();
    assert_passed(&outcome);
}

/// One node with everything of ours, without Pacemaker, and nothing started.
fn ours_alone() -> Spec {
    let mut spec = Spec::new(1);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ready().unwrap());
    spec.pacemaker = false;
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    spec.corosync = vec![("logging.to_syslog".into(), "yes".into())];
    spec
}

/// What a command says, and `status N`.
fn said(lab: &Lab, command: &str) -> String {
    let script = format!("{command} 2>&1; echo \"status $?\"");
    lab.run_in(1, &["sh", "-c", &script]).unwrap().trim().to_string()
}

fn property(lab: &Lab, name: &str) -> String {
    lab.run_in(1, &["systemctl", "show", "-P", name, "corosync"]).unwrap().trim().to_string()
}

fn state(lab: &Lab) -> [String; 3] {
    ["ActiveState", "SubState", "Result"].map(|name| property(lab, name))
}

/// Replaces text in the node's corosync.conf.
fn edit(lab: &Lab, from: &str, to: &str) {
    let edited = said(lab, &format!("sed -i 's/{from}/{to}/' /etc/corosync/corosync.conf"));
    assert_eq!(edited, "status 0");
}

/// Ready means that clients are served, a reload keeps the process and takes
/// the new values, a restart makes another one.
fn starts_reloads_and_restarts(lab: &Lab) {
    assert_eq!(said(lab, "systemctl start corosync"), "status 0");
    let served = said(lab, "corosync-cmapctl -g runtime.services.cmap.service_id");
    assert!(served.ends_with("status 0"), "not served when the start was over: {served}");
    assert_eq!(state(lab), ["active", "running", "success"]);
    let first = property(lab, "MainPID");
    assert_eq!(said(lab, "cat /run/corosync.pid"), format!("{first}\nstatus 0"));

    edit(lab, "token: 1000", "token: 1234");
    assert_eq!(said(lab, "systemctl reload corosync"), "status 0");
    let taken = || said(lab, "corosync-cmapctl -g runtime.config.totem.token").contains("= 1234");
    wait_for("the token of the new file", PATIENCE, taken);
    wait_for("the end of the reload", PATIENCE, || state(lab)[1] == "running");
    assert_eq!(property(lab, "MainPID"), first);

    assert_eq!(said(lab, "systemctl restart corosync"), "status 0");
    assert_eq!(state(lab), ["active", "running", "success"]);
    assert_ne!(property(lab, "MainPID"), first);
}

/// `status` of a unit that failed must say what to mend, and a good file starts.
fn names_what_is_wrong_with_its_file(lab: &Lab) {
    edit(lab, "transport: knet", "transport: upd");
    assert_eq!(said(lab, "systemctl start corosync").lines().last(), Some("status 1"));
    assert_eq!(state(lab), ["failed", "failed", "exit-code"]);
    let named = || {
        let status = said(lab, "systemctl status --no-pager --full corosync");
        status.contains("Invalid transport type")
            && status.contains("/etc/corosync/corosync.conf:4")
            && status.contains("status=8")
    };
    wait_for("file, line and reason in the unit's status", PATIENCE, named);
    edit(lab, "transport: upd", "transport: knet");
    assert_eq!(said(lab, "systemctl start corosync"), "status 0");
}

fn stops(lab: &Lab) {
    assert_eq!(said(lab, "systemctl stop corosync"), "status 0");
    assert_eq!(state(lab), ["inactive", "dead", "success"]);
    assert_eq!(said(lab, "pidof corosync"), "status 1");
    assert_eq!(said(lab, "cat /run/corosync.pid").lines().last(), Some("status 1"));
}

#[test]
fn full_node_our_unit_starts_reloads_restarts_fails_and_stops() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = Lab::start(program(), None, ours_alone()).unwrap();
    assert_eq!(property(&lab, "Description"), "Corosync Cluster Engine (Systole)");
    starts_reloads_and_restarts(&lab);
    stops(&lab);
    names_what_is_wrong_with_its_file(&lab);
    stops(&lab);
    let enabled = said(&lab, "systemctl enable -q corosync && systemctl is-enabled corosync");
    assert!(enabled.ends_with("enabled\nstatus 0"), "{enabled}");
}

fn of_pacemaker(lab: &Lab, name: &str) -> String {
    let words = ["systemctl", "show", "-P", name, "pacemaker"];
    lab.run_in(1, &words).unwrap().trim().to_string()
}

/// The daemons' processes but for pacemakerd's.
fn daemons(lab: &Lab) -> String {
    let names = lab::mix::DAEMONS[2..].iter().map(|daemon| daemon.name);
    let one = |name| format!("pidof {name} | tr ' ' '\\n' | sort -n | head -1; ");
    said(lab, &names.map(one).collect::<String>())
}

/// What is not ours yet are the image's programs.
#[test]
fn full_node_our_pacemaker_unit_starts_adopts_stops_and_settles() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = Lab::start(program(), None, ours_alone()).unwrap();
    assert_eq!(said(&lab, "systemctl start pacemaker"), "status 0");
    assert_eq!(said(&lab, "systemctl is-active corosync pacemaker"), "active\nactive\nstatus 0");
    let online = || said(&lab, "crm_mon -1").contains("Online: [ n1 ]");
    wait_for("the node online", 3 * PATIENCE, online);
    let (before, first) = (daemons(&lab), of_pacemaker(&lab, "MainPID"));
    assert_eq!(before.lines().count(), lab::mix::DAEMONS.len() - 1, "{before}");

    said(&lab, "systemctl kill --kill-who=main -s KILL pacemaker");
    let again = || {
        let now = of_pacemaker(&lab, "MainPID");
        now != "0" && now != first && of_pacemaker(&lab, "SubState") == "running"
    };
    wait_for("another pacemakerd", PATIENCE, again);
    assert_eq!(daemons(&lab), before);
    // Nobody has waited for the files of the CIB manager, which runs.
    let waited = said(&lab, "grep -c 'are in use' /var/log/pacemaker/pacemaker.log");
    assert_eq!(waited, "0\nstatus 1");

    let changed = said(&lab, "crm_attribute -n no-quorum-policy -v freeze");
    assert!(changed.ends_with("status 0"), "{changed}");
    assert_eq!(said(&lab, "systemctl stop pacemaker"), "status 0");
    assert_eq!(of_pacemaker(&lab, "Result"), "success");
    let file = "/var/lib/pacemaker/cib/cib.xml";
    assert_eq!(said(&lab, &format!("grep -c freeze {file}")), "1\nstatus 0");

    let destroyed = said(&lab, "pcs cluster destroy --force");
    assert!(destroyed.ends_with("status 0"), "{destroyed}");
    assert_eq!(said(&lab, "ls /var/lib/pacemaker/cib"), "status 0");
    assert_eq!(said(&lab, "pidof corosync pacemakerd pacemaker-based"), "status 1");
}
