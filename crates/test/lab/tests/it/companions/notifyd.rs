//! corosync-notifyd on n1, which turns changes of corosync's keys and quorum into events.

use lab::{Kind, Spec};

use super::fixture::{CompanionLab, address, spec, wait_for_value};

const LOG: &str = "/var/log/companion-notifyd.log";

/// Each step must produce exactly the listed events. Link events come from a timer, so their order
/// among the others is not fixed.
pub(super) fn cluster_events(mix: &str) {
    let lab = start(mix);
    let mut expected = Vec::new();
    let mut step = |order: &[&str], events: &[&str]| {
        lab.order(order);
        expected.extend(events.iter().map(|event| (*event).to_owned()));
        expected.sort();
        wait_for_value(&expected, || {
            let mut found = logged_events(&lab);
            found.retain(|event| !event.ends_with(" corosync"));
            found.sort();
            found
        });
    };
    let member = |node, change| format!("n{node}[{node}] ip:{} {change}", address(node));
    let link = |node, state| format!("n1[1] link 0 to node {node} is now {state}");
    let (quorate, inquorate) = ("n1[1] is now quorate", "n1[1] has lost quorum");

    step(&["start", "2"], &[&member(2, "joined"), &link(2, "operational"), quorate]);
    step(&["cut", "1", "2"], &[&member(2, "left"), &link(2, "disconnected"), inquorate]);
    step(&["heal"], &[&member(2, "joined"), &link(2, "operational"), quorate]);
    // notifyd learns of the new link from the keys that the reload adds.
    step(&["reload", "1,2,3"], &[]);
    step(&["start", "3"], &[&member(3, "joined"), &link(3, "operational")]);
    step(&["stop", "3"], &[&member(3, "left"), &link(3, "disconnected")]);
    step(&["reload", "1,2"], &[]);
    step(&["kill", "2"], &[&member(2, "left"), &link(2, "disconnected"), inquorate]);
    lab.audit();

    lab.order(&["stop", "1"]);
    lab.wait(1, "! pidof corosync-notifyd");
}

/// Both events of a connection have the client's process ID and name.
pub(super) fn client_events(mix: &str) {
    let lab = start(mix);
    let pid = lab.ok(1, "echo $$; exec corosync-cmapctl -g totem.version >/dev/null");
    // The kernel keeps 15 characters of a process name.
    let client = format!("{pid}.corosync-cmapct is now");
    let expected =
        ["connected to", "disconnected from"].map(|to| format!("{client} {to} corosync"));
    wait_for_value(&expected.to_vec(), || {
        // An identifier of the connection precedes the process ID.
        let events = logged_events(&lab);
        let clients = events.iter().filter_map(|event| Some(event.split_once('.')?.1));
        clients.filter(|rest| rest.starts_with(&format!("{pid}."))).map(str::to_owned).collect()
    });
}

/// Debian's unit runs notifyd with D-Bus output, and depends on `corosync.service`.
pub(super) fn dbus_signals(mix: &str) {
    let mut spec = ring(2, mix);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    let lab = CompanionLab::boot(spec);
    let log = "/var/log/companion-dbus.log";
    let wait_for_signal = |name: &str, last_argument: &str| {
        let pattern = format!("member={name}\\n(   .*\\n)*   string \"{last_argument}\"");
        lab.wait(1, &format!("grep -Pzq '{pattern}' {log}"));
    };
    lab.spawn(1, "dbus", "dbus-monitor --system interface=org.corosync");
    // The bus takes a client's name away when the client becomes a monitor.
    lab.wait(1, &format!("grep NameLost {log}"));

    lab.ok(1, "systemctl start corosync-notifyd && systemctl is-active corosync");
    lab.order(&["start", "2"]);
    wait_for_signal("NodeStateChange", "joined");
    wait_for_signal("QuorumStateChange", "quorate");
    lab.ok(1, "corosync-cmapctl -g totem.version");
    wait_for_signal("ConnectionStateChange", "disconnected");
    lab.order(&["kill", "2"]);
    wait_for_signal("NodeStateChange", "left");

    lab.ok(1, "systemctl stop corosync");
    assert_eq!(lab.ok(1, "systemctl show -P ActiveState corosync-notifyd"), "inactive");
}

/// Nodes without Pacemaker, of which n1 and n2 are in the node list.
fn ring(nodes: u32, mix: &str) -> Spec {
    let mut spec = spec(nodes, mix);
    spec.pacemaker = false;
    spec.members = vec![1, 2];
    spec
}

/// Starts corosync and notifyd on n1, and waits until notifyd reports a client.
fn start(mix: &str) -> CompanionLab {
    let lab = CompanionLab::boot(ring(3, mix));
    lab.order(&["start", "1"]);
    lab.spawn(1, "notifyd", "corosync-notifyd -f -o");
    lab.wait(1, &format!("corosync-cmapctl -g totem.version && grep 'is now connected' {LOG}"));
    lab
}

fn logged_events(lab: &CompanionLab) -> Vec<String> {
    let log = lab.ok(1, &format!("cat {LOG}"));
    let lines = log.lines().filter(|line| !line.starts_with("[debug]"));
    lines.map(|line| line.trim_start_matches("[notice] ").to_owned()).collect()
}
