//! Tests on full nodes, which run systemd as PID 1. Their names begin with `full_` so that a test
//! runner can select them. The first one to run builds the image, which takes minutes.

use std::time::Duration;

use lab::{Kind, Lab, Mix, RunOptions, Spec};

use crate::support::{assert_passed, program, require, scenario, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(20);

#[test]
fn full_node_boots_and_its_units_run_the_cluster() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let mut spec = Spec::new(1);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    let lab = Lab::start(program(), None, spec).unwrap();
    let run = |words: &[&str]| lab.run_in(1, words).unwrap().trim().to_string();
    assert_eq!(run(&["systemctl", "is-system-running"]), "running");
    assert_eq!(run(&["cat", "/proc/1/comm"]), "systemd");
    assert_eq!(run(&["systemctl", "is-active", "dbus", "pcsd"]), "active\nactive");
    lab.start_stack(&[1]).unwrap();
    assert_eq!(run(&["systemctl", "is-active", "corosync", "pacemaker"]), "active\nactive");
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

/// The spec of one full node with Systole's programs, on which the lab does not start Pacemaker.
fn single_node_spec() -> Spec {
    let mut spec = Spec::new(1);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    spec.pacemaker = false;
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    spec.corosync = vec![("logging.to_syslog".into(), "yes".into())];
    spec
}

/// Runs a shell command, and returns its output followed by `status N`.
fn shell(lab: &Lab, command: &str) -> String {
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
    let edited = shell(lab, &format!("sed -i 's/{from}/{to}/' /etc/corosync/corosync.conf"));
    assert_eq!(edited, "status 0");
}

/// The unit is ready only once it serves clients. A reload keeps the process and applies the new
/// values, and a restart replaces the process.
fn starts_reloads_and_restarts(lab: &Lab) {
    assert_eq!(shell(lab, "systemctl start corosync"), "status 0");
    let served = shell(lab, "corosync-cmapctl -g runtime.services.cmap.service_id");
    assert!(served.ends_with("status 0"), "not served when the start was over: {served}");
    assert_eq!(state(lab), ["active", "running", "success"]);
    let first = property(lab, "MainPID");
    assert_eq!(shell(lab, "cat /run/corosync.pid"), format!("{first}\nstatus 0"));

    edit(lab, "token: 1000", "token: 1234");
    assert_eq!(shell(lab, "systemctl reload corosync"), "status 0");
    let taken = || shell(lab, "corosync-cmapctl -g runtime.config.totem.token").contains("= 1234");
    wait_for("the token of the new file", TIMEOUT, taken);
    wait_for("the end of the reload", TIMEOUT, || state(lab)[1] == "running");
    assert_eq!(property(lab, "MainPID"), first);

    assert_eq!(shell(lab, "systemctl restart corosync"), "status 0");
    assert_eq!(state(lab), ["active", "running", "success"]);
    assert_ne!(property(lab, "MainPID"), first);
}

/// `systemctl status` must show the error and its location. The unit starts once the file is fixed.
fn reports_config_errors(lab: &Lab) {
    edit(lab, "transport: knet", "transport: upd");
    assert_eq!(shell(lab, "systemctl start corosync").lines().last(), Some("status 1"));
    assert_eq!(state(lab), ["failed", "failed", "exit-code"]);
    let named = || {
        let status = shell(lab, "systemctl status --no-pager --full corosync");
        status.contains("Invalid transport type")
            && status.contains("/etc/corosync/corosync.conf:4")
            && status.contains("status=8")
    };
    wait_for("file, line and reason in the unit's status", TIMEOUT, named);
    edit(lab, "transport: upd", "transport: knet");
    assert_eq!(shell(lab, "systemctl start corosync"), "status 0");
}

fn stops(lab: &Lab) {
    assert_eq!(shell(lab, "systemctl stop corosync"), "status 0");
    assert_eq!(state(lab), ["inactive", "dead", "success"]);
    assert_eq!(shell(lab, "pidof corosync"), "status 1");
    assert_eq!(shell(lab, "cat /run/corosync.pid").lines().last(), Some("status 1"));
}

#[test]
fn full_node_our_unit_starts_reloads_restarts_fails_and_stops() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = Lab::start(program(), None, single_node_spec()).unwrap();
    assert_eq!(property(&lab, "Description"), "Corosync Cluster Engine (Systole)");
    starts_reloads_and_restarts(&lab);
    stops(&lab);
    reports_config_errors(&lab);
    stops(&lab);
    let enabled = shell(&lab, "systemctl enable -q corosync && systemctl is-enabled corosync");
    assert!(enabled.ends_with("enabled\nstatus 0"), "{enabled}");
}

fn pacemaker_property(lab: &Lab, name: &str) -> String {
    let words = ["systemctl", "show", "-P", name, "pacemaker"];
    lab.run_in(1, &words).unwrap().trim().to_string()
}

/// The process IDs of pacemakerd's subdaemons.
fn subdaemon_pids(lab: &Lab) -> String {
    let names = lab::mix::DAEMONS[2..].iter().map(|daemon| daemon.name);
    let one = |name| format!("pidof {name} | tr ' ' '\\n' | sort -n | head -1; ");
    shell(lab, &names.map(one).collect::<String>())
}

#[test]
fn full_node_our_pacemaker_unit_starts_adopts_stops_and_settles() {
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = Lab::start(program(), None, single_node_spec()).unwrap();
    assert_eq!(shell(&lab, "systemctl start pacemaker"), "status 0");
    assert_eq!(shell(&lab, "systemctl is-active corosync pacemaker"), "active\nactive\nstatus 0");
    let online = || shell(&lab, "crm_mon -1").contains("Online: [ n1 ]");
    wait_for("the node online", 3 * TIMEOUT, online);
    let (before, first) = (subdaemon_pids(&lab), pacemaker_property(&lab, "MainPID"));
    assert_eq!(before.lines().count(), lab::mix::DAEMONS.len() - 1, "{before}");

    shell(&lab, "systemctl kill --kill-who=main -s KILL pacemaker");
    let again = || {
        let now = pacemaker_property(&lab, "MainPID");
        now != "0" && now != first && pacemaker_property(&lab, "SubState") == "running"
    };
    wait_for("another pacemakerd", TIMEOUT, again);
    assert_eq!(subdaemon_pids(&lab), before);
    // No second CIB manager was started, which would have waited for the running one's files.
    let waited = shell(&lab, "grep -c 'are in use' /var/log/pacemaker/pacemaker.log");
    assert_eq!(waited, "0\nstatus 1");

    let changed = shell(&lab, "crm_attribute -n no-quorum-policy -v freeze");
    assert!(changed.ends_with("status 0"), "{changed}");
    assert_eq!(shell(&lab, "systemctl stop pacemaker"), "status 0");
    assert_eq!(pacemaker_property(&lab, "Result"), "success");
    let file = "/var/lib/pacemaker/cib/cib.xml";
    assert_eq!(shell(&lab, &format!("grep -c freeze {file}")), "1\nstatus 0");

    let destroyed = shell(&lab, "pcs cluster destroy --force");
    assert!(destroyed.ends_with("status 0"), "{destroyed}");
    assert_eq!(shell(&lab, "ls /var/lib/pacemaker/cib"), "status 0");
    assert_eq!(shell(&lab, "pidof corosync pacemakerd pacemaker-based"), "status 1");
}
