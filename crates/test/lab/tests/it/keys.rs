//! Tests Systole's encrypted rings against hosts on the same network that lack the key.

use std::collections::BTreeSet;
use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{light, program, tree, wait_for};

const MEMBERS: [u32; 3] = [1, 2, 3];
const OUTSIDER: u32 = 4;
const TIMEOUT: Duration = Duration::from_secs(20);
/// How many of one node's datagrams the intruder captures. This is enough to include every type.
const CAPTURE_COUNT: &str = "80";

fn sh(lab: &Lab, node: u32, script: &str) -> String {
    lab.run_in(node, &["sh", "-c", script]).unwrap_or_default()
}

fn start(lab: &Lab, node: u32) {
    lab.run_in(node, &["corosync"]).unwrap();
}

fn kill_corosync(lab: &Lab, node: u32) {
    sh(lab, node, "kill -9 $(cat /run/corosync.pid)");
    wait_for("the daemon's end", TIMEOUT, || sh(lab, node, "pidof corosync").is_empty());
}

/// The state that must not change: ring ID, member count, quorum and the number of rings formed.
fn ring_state(lab: &Lab, node: u32) -> String {
    let quorum = "corosync-quorumtool -s | grep -E '^(Ring ID|Nodes|Quorate):'";
    let formed = "grep -c 'A new membership' /var/log/corosync/corosync.log";
    sh(lab, node, quorum) + &sh(lab, node, formed)
}

fn counter(lab: &Lab, node: u32, name: &str) -> u64 {
    let key = format!("stats.crypto.{name}");
    let output = lab.run_in(node, &["corosync-cmapctl", "-m", "stats", "-g", &key]);
    let output = output.unwrap_or_default();
    output.rsplit(' ').next().and_then(|number| number.trim().parse().ok()).unwrap_or(0)
}

/// Waits until each of these nodes has dropped a datagram for this reason.
#[track_caller]
fn wait_for_drops(lab: &Lab, nodes: &[u32], reason: &str) {
    for node in nodes {
        let counted = || counter(lab, *node, reason) > 0;
        wait_for(&format!("{reason} on n{node}"), TIMEOUT, counted);
    }
}

/// The source address of each log line about dropped datagrams.
fn reported(lab: &Lab, node: u32) -> Vec<String> {
    let log = sh(lab, node, "grep -h 'TOTEM.*Dropped' /var/log/corosync/corosync.log");
    let address = |line: &str| line.split(" from ").nth(1)?.split(':').next().map(str::to_owned);
    log.lines().filter_map(address).collect()
}

fn enable_encryption(lab: &Lab) {
    for node in MEMBERS.into_iter().chain([OUTSIDER]) {
        sh(lab, node, "sed -i 's/version: 2/&\\n    secauth: on/' /etc/corosync/corosync.conf");
    }
}

fn form(lab: &Lab) {
    MEMBERS.iter().for_each(|node| start(lab, *node));
    for node in MEMBERS {
        let formed = || {
            let output = sh(lab, node, "corosync-quorumtool -s");
            output.contains("Quorate:          Yes") && output.contains("Nodes:            3")
        };
        wait_for(&format!("n{node} in a quorate ring of three"), TIMEOUT, formed);
    }
}

/// Starts a node from the nodelist with a wrong key, and then without encryption.
fn check_misconfigured_node(lab: &Lab) {
    sh(lab, OUTSIDER, "rm /etc/corosync/authkey; head -c 256 /dev/urandom >/etc/corosync/authkey");
    start(lab, OUTSIDER);
    wait_for_drops(lab, &MEMBERS, "invalid_digest");
    kill_corosync(lab, OUTSIDER);
    sh(lab, OUTSIDER, "sed -i '/secauth/d' /etc/corosync/corosync.conf");
    start(lab, OUTSIDER);
    wait_for_drops(lab, &MEMBERS, "not_authenticated");
    kill_corosync(lab, OUTSIDER);
}

/// Starts a process on the lab's switch that captures n1's datagrams and replays or alters them.
fn intruder(lab: &Lab) -> std::process::Child {
    let program = program().display().to_string();
    let words = [&program, "__intruder", "1", "1,2,3", CAPTURE_COUNT];
    lab.command_on_switch(&words).unwrap().spawn().unwrap()
}

/// The ring must keep ordering messages while the intruder runs.
fn check_intruder(lab: &Lab) {
    let mut intruder = intruder(lab);
    let status = loop {
        lab.run_in(2, &["corosync-cfgtool", "-R"]).expect("messages are ordered meanwhile");
        if let Some(status) = intruder.try_wait().unwrap() {
            break status;
        }
    };
    assert!(status.success(), "{status}");
    wait_for_drops(lab, &[2, 3], "repeated");
    wait_for_drops(lab, &[1], "own");
}

fn spec(transport: &str) -> Spec {
    let mut spec = Spec::new(4);
    spec.transport = transport.into();
    spec.mix = Mix::parse("all:corosync=ours").unwrap();
    spec.dist = Some(tree());
    spec
}

fn assert_ring_is_undisturbed(transport: &str) {
    let (lab, _machine) = light(spec(transport));
    enable_encryption(&lab);
    form(&lab);
    let before = MEMBERS.map(|node| ring_state(&lab, node));
    check_misconfigured_node(&lab);
    let digests = MEMBERS.map(|node| counter(&lab, node, "invalid_digest"));
    check_intruder(&lab);
    // Node 1 sends its token to node 2, so node 3 must reject a replayed copy.
    wait_for_drops(&lab, &[3], "misdirected");
    for node in [2, 3] {
        let more = || counter(&lab, node, "invalid_digest") > digests[node as usize - 1];
        wait_for("tampering is seen", TIMEOUT, more);
    }
    assert_eq!(MEMBERS.map(|node| ring_state(&lab, node)), before);
    for node in MEMBERS {
        let reported = reported(&lab, node);
        let different: BTreeSet<&String> = reported.iter().collect();
        assert_eq!(reported.len(), different.len(), "n{node}: {reported:?}");
        assert!(different.contains(&"10.77.0.4".to_owned()), "n{node}: {reported:?}");
    }
}

#[test]
fn a_protected_ring_over_udpu_is_stable() {
    assert_ring_is_undisturbed("udpu");
}

#[test]
fn a_protected_ring_over_udp_is_stable() {
    assert_ring_is_undisturbed("udp");
}

/// A control test, which shows that the intruder does disrupt an unencrypted ring.
#[test]
fn in_the_clear_the_same_intruder_breaks_a_ring() {
    let (lab, _machine) = light(spec("udpu"));
    form(&lab);
    let before = ring_state(&lab, 3);
    let mut intruder = intruder(&lab);
    assert!(intruder.wait().unwrap().success());
    wait_for("the ring's end", TIMEOUT, || ring_state(&lab, 3) != before);
}
