//! Bundles in podman. The image has the pair's pacemaker-remoted and tools. Node n3 builds it, and
//! is then the client of the bundle's ports.

use super::fixture::{REMOTE, RemoteLab};
use super::{Pair, Stack};

/// Two replicas with their own addresses, one of which is promoted.
pub(super) fn promotable(pair: Pair) {
    let lab = start_bundle(pair, "remote/bundle.xml");
    let promoted = wait_for_promotion(&lab);
    lab.assert_healthy();

    // The container is restarted in place. Either replica may be promoted afterwards.
    let (container, host) = (format!("db-podman-{promoted}"), host_of(&lab, promoted));
    let before = lab.actions().len();
    lab.ok(host, &format!("podman kill {container}"));
    let restart = ["stop", "start"].map(|action| format!("{action} {container} n{host}"));
    lab.expect_actions(before, &restart.each_ref().map(String::as_str));
    let promoted = wait_for_promotion(&lab);

    let (victim, survivor) = (host_of(&lab, promoted), host_of(&lab, 1 - promoted));
    lab.order(&["kill", &victim.to_string()]);
    lab.wait(survivor, "grep -qx Promoted /var/local/db/*/role");
    assert_eq!(lab.actions()[before + 2..], [format!("fence n{victim}")]);
    assert_eq!(fetch(&lab, &address_of(1 - promoted)), "Promoted");
    lab.assert_no_respawn();
}

/// [SCHED-106, SCHED-118] Pacemaker restarts on both hosts in maintenance mode, and then the
/// promoted replica's host loses its controller. Neither interrupts a replica or its dependent.
#[test]
fn a_podman_bundle_outlasts_a_restart_in_maintenance_and_the_controller_of_its_host() {
    let lab =
        start_bundle(Pair { cluster: Stack::Ours, remoted: Stack::Ours }, "remote/bundle.xml");
    let promoted = wait_for_promotion(&lab);
    let host = host_of(&lab, promoted);
    lab.configure(
        "<primitive id='vip' class='ocf' provider='heartbeat' type='Dummy'/>",
        "<rsc_colocation id='c' rsc='vip' with-rsc='db' with-rsc-role='Promoted' score='INFINITY'/>",
    );
    lab.wait_until_on(1, "vip", &format!("n{host}"));
    lab.settle(1);
    // The agent writes this file whenever the role changes.
    let changes = || [1, 2].map(|host| lab.ok(host, "stat -c '%n %y' /var/local/db/*/role"));
    let before = (changes(), lab.actions());
    let assert_untouched = || {
        assert_eq!(wait_for_promotion(&lab), promoted);
        assert_eq!((changes(), lab.actions()), before);
    };

    lab.ok(1, "crm_attribute --name maintenance-mode --update true");
    lab.settle(1);
    lab.order(&["stop", "1,2"]);
    lab.start_nodes("1,2");
    lab.settle(1);
    lab.ok(1, "crm_attribute --name maintenance-mode --delete");
    assert_untouched();

    // [REM-21] A younger executor cannot show that its node has not rebooted.
    lab.wait(host, "test $(ps -o etimes= -p $(pidof pacemaker-execd)) -gt 6");
    let pid = lab.ok(host, "pidof pacemaker-controld");
    lab.order(&["kill-daemon", &host.to_string(), "pacemaker-controld"]);
    lab.wait(host, &format!("pid=$(pidof pacemaker-controld) && test $pid != {pid}"));
    lab.wait(host, "crmadmin --quiet --dc_lookup");
    assert_untouched();
}

/// One replica without an address, which the cluster reaches through a port of its host.
pub(super) fn mobile(pair: Pair) {
    let lab = start_bundle(pair, "remote/mobile-bundle.xml");
    let serve_page = |host: u32| {
        lab.wait(host, "test -e /var/local/web/running");
        lab.settle(host);
        lab.wait_until_on(host, "site", "web-0");
        lab.ok(host, &format!("echo page of n{host} >/var/local/web/page"));
        serve(&lab, host, "web-podman-0", "/data/page");
        assert_eq!(fetch(&lab, &format!("n{host}")), format!("page of n{host}"));
    };
    lab.wait(1, "crm_mon --output-as=xml | grep 'id=\"site\".* role=\"Started\"'");
    let first = host_of_container(&lab, "web-podman-0");
    let second = 3 - first;
    serve_page(first);
    lab.assert_healthy();

    lab.order(&["kill", &first.to_string()]);
    lab.expect_actions(1, &[&format!("fence n{first}"), &format!("start web-podman-0 n{second}")]);
    serve_page(second);

    lab.ok(second, "crm_resource --resource web --meta -p target-role -v Stopped");
    lab.expect_actions(3, &[&format!("stop web-podman-0 n{second}")]);
    lab.ok(second, "test ! -e /var/local/web/running");
    lab.assert_no_respawn();
}

fn start_bundle(pair: Pair, file: &str) -> RemoteLab {
    let mut spec = pair.spec();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    spec.agents.push("ocf:heartbeat:podman".into());
    let lab = RemoteLab::boot(spec);
    let archive = lab.pack_image();
    for node in [1, 2] {
        lab.ok(node, &format!("{} {archive}", lab.share("remote/podman.sh")));
        // The cluster creates the directories of `source-dir-root`, but not of `source-dir`.
        lab.ok(node, "mkdir -p /var/local/web");
    }
    lab.start_nodes("1,2");
    // A start can exceed the default on a busy machine. A stop takes almost the whole timeout with
    // upstream's pacemaker-remoted, which ignores SIGTERM as PID 1.
    lab.ok(1, "crm_attribute --type op_defaults --name timeout --update 60s");
    lab.ok(1, &format!("cibadmin --create -o resources -x {}", lab.share(file)));
    lab
}

/// Waits until both replicas have their roles, and returns the number of the promoted one.
///
/// The agent writes its role into the mapped directory. The host and a client of the replica's
/// address and mapped port must both find it there.
fn wait_for_promotion(lab: &RemoteLab) -> u32 {
    let has_role = |role| format!("grep -q 'id=\"state\".* role=\"{role}\"' /tmp/status");
    let (promoted, unpromoted) = (has_role("Promoted"), has_role("Unpromoted"));
    lab.wait(1, &format!("crm_mon --output-as=xml >/tmp/status && {promoted} && {unpromoted}"));
    lab.settle(1);
    assert_ne!(host_of(lab, 0), host_of(lab, 1));
    let roles = [0, 1].map(|replica| {
        let host = host_of(lab, replica);
        let role = lab.ok(host, &format!("cat /var/local/db/db-{replica}/role"));
        serve(lab, host, &format!("db-podman-{replica}"), "/data/role");
        assert_eq!(fetch(lab, &address_of(replica)), role);
        role
    });
    match roles.each_ref().map(String::as_str) {
        ["Promoted", "Unpromoted"] => 0,
        ["Unpromoted", "Promoted"] => 1,
        other => panic!("exactly one replica must be promoted: {other:?}"),
    }
}

fn address_of(replica: u32) -> String {
    format!("10.{}.0.{}", lab::NET, 101 + replica)
}

fn host_of(lab: &RemoteLab, replica: u32) -> u32 {
    host_of_container(lab, &format!("db-podman-{replica}"))
}

fn host_of_container(lab: &RemoteLab, container: &str) -> u32 {
    let name = lab.ok(1, &format!("crm_resource --quiet --locate --resource {container}"));
    name.trim_start_matches('n').parse().unwrap()
}

/// Offers a file on the container's internal port. If a server is already there, this one exits.
fn serve(lab: &RemoteLab, host: u32, container: &str, file: &str) {
    let server = format!("socat -U TCP-LISTEN:8080,fork,reuseaddr OPEN:{file}");
    lab.ok(host, &format!("podman exec --detach {container} {server}"));
}

/// What a client outside the cluster receives from the mapped port.
fn fetch(lab: &RemoteLab, address: &str) -> String {
    let client = format!("socat -u TCP:{address}:80,connect-timeout=5 -");
    lab.wait(REMOTE, &client);
    lab.ok(REMOTE, &client)
}
