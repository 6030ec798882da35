//! Tests with three nodes: members, links, votes, and the loss of a node.

use std::io::{BufRead, BufReader};

use crate::node::{Node, User, VOTEQUORUM, Vendor, configuration, three, until};
use crate::same::{Outcome, same};

const ADDRESSES: [&str; 3] = ["10.88.0.1", "10.88.0.2", "10.88.0.3"];

fn ring(transport: &str) -> [Node; 3] {
    let mut nodes = three();
    let text = configuration(transport, &ADDRESSES, VOTEQUORUM);
    for node in &mut nodes {
        node.start(&text);
    }
    until("three members", || nodes.iter().all(|node| members(node) == 3));
    nodes
}

fn status(node: &Node) -> Outcome {
    Outcome::of(&node.run(Vendor::Debian, User::Root, "corosync-quorumtool", ""))
}

fn members(node: &Node) -> usize {
    status(node).stdout.lines().filter(|line| line.contains(" node")).count()
}

/// The commands that only show state.
const SHOWING: [&str; 12] = [
    "corosync-quorumtool",
    "corosync-quorumtool -l",
    "corosync-quorumtool -a",
    "corosync-quorumtool -i -o i",
    "corosync-quorumtool -H -o n",
    "corosync-quorumtool -p",
    "corosync-cfgtool -s",
    "corosync-cfgtool -s -b",
    "corosync-cfgtool -n",
    "corosync-cfgtool -a 2",
    "corosync-cpgtool",
    "corosync-cpgtool -e -d:",
];

#[test]
fn a_ring_over_udpu_is_shown_like_upstream() {
    let nodes = ring("udpu");
    for node in &nodes {
        for line in SHOWING {
            assert_eq!(same(node, line).status, Some(0), "{line}");
        }
    }
    assert_eq!(same(&nodes[0], "corosync-quorumtool -e 4").status, Some(0));
    until("four votes are expected", || status(&nodes[1]).stdout.contains("Expected votes:   4"));
    assert_eq!(same(&nodes[1], "corosync-quorumtool -e 3").status, Some(0));
    until("three votes are expected", || status(&nodes[0]).stdout.contains("Expected votes:   3"));
    assert_eq!(same(&nodes[0], "corosync-quorumtool -v 2 -n 3").status, Some(0));
    until("four votes are there", || status(&nodes[0]).stdout.contains("Total votes:      4"));
    same(&nodes[0], "corosync-quorumtool");
    same(&nodes[0], "corosync-cfgtool -R");
}

/// Systole's tool kills one node and shuts another down. Both tools then show the same state for
/// the last node, which is inquorate.
#[test]
fn a_ring_over_knet_loses_its_quorum() {
    let mut nodes = ring("knet");
    until("the links are up", || {
        let links =
            Outcome::of(&nodes[0].run(Vendor::Debian, User::Root, "corosync-cfgtool -n", ""));
        links.stdout.matches(" connected mtu").count() == 2
    });
    for line in SHOWING {
        assert_eq!(same(&nodes[0], line).status, Some(0), "{line}");
    }
    let mut watchers = [Vendor::Debian, Vendor::Ours]
        .map(|vendor| nodes[0].spawn(vendor, User::Root, "corosync-quorumtool -m"));
    until("both monitors are connected to the quorum service", || {
        let stats =
            Outcome::of(&nodes[0].run(Vendor::Debian, User::Root, "corosync-cmapctl -m stats", ""));
        let is_monitor = |line: &&str| line.contains(".service3.") && line.contains(".procname");
        stats.stdout.lines().filter(is_monitor).count() == 2
    });
    let kill = Outcome::of(&nodes[0].run(Vendor::Ours, User::Root, "corosync-cfgtool -k 3", ""));
    assert_eq!((kill.stdout.as_str(), kill.status), ("Killing node 3\n", Some(0)));
    nodes[2].wait_for_exit();
    until("two members", || members(&nodes[0]) == 2);
    for line in SHOWING {
        same(&nodes[0], line);
    }
    let stop = Outcome::of(&nodes[1].run(Vendor::Ours, User::Root, "corosync-cfgtool -H", ""));
    assert_eq!((stop.stderr.as_str(), stop.status), ("", Some(0)));
    nodes[1].wait_for_exit();
    until("one member", || members(&nodes[0]) == 1);
    let lonely = same(&nodes[0], "corosync-quorumtool");
    assert_eq!(lonely.status, Some(2), "{lonely:?}");
    assert!(lonely.stdout.contains("Activity blocked"), "{lonely:?}");
    for line in SHOWING {
        same(&nodes[0], line);
    }
    for watcher in &mut watchers {
        assert_eq!(watcher.try_wait().unwrap(), None, "a monitor goes on");
    }
    nodes[0].run(Vendor::Ours, User::Root, "corosync-cfgtool -H --force", "");
    nodes[0].wait_for_exit();
    let [theirs, ours] = watchers.map(|watcher| {
        let outcome = Outcome::of(&watcher.wait_with_output().unwrap());
        // The two tools observe each change at different times.
        let lines = outcome.stdout.lines().filter(|line| !line.starts_with("Date: "));
        Outcome { stdout: lines.map(|line| format!("{line}\n")).collect(), ..outcome }
    });
    assert_eq!(ours, theirs);
    assert!(ours.stdout.matches("Quorum information").count() >= 2, "{ours:?}");
}

/// Upstream's monitor waits for the next ring instead.
#[test]
fn the_monitor_shows_a_change_of_quorum_within_a_ring() {
    let [mut node, ..] = three();
    node.start(&configuration("udpu", &ADDRESSES, VOTEQUORUM));
    until("one member", || members(&node) == 1);
    let mut monitor =
        node.spawn(Vendor::Ours, User::Root, "/usr/bin/timeout 120 corosync-quorumtool -m");
    let lines = BufReader::new(monitor.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut states = lines.filter(|line| line.starts_with("Quorate:"));
    assert!(states.next().unwrap().ends_with("No"));
    node.run(Vendor::Ours, User::Root, "corosync-quorumtool -e 1", "");
    assert!(states.next().expect("a second status").ends_with("Yes"));
    node.run(Vendor::Ours, User::Root, "corosync-cfgtool -H --force", "");
    node.wait_for_exit();
    monitor.wait().unwrap();
}
