//! Compares all replies and events that a C client gets from CPG, quorum, votequorum and cfg.

use compare::single_node::SingleNode;

use crate::single_node::kit::{assert_same, on_ours, on_reference, one_vote, talk};

#[test]
fn a_c_client_gets_the_same_replies_as_from_upstream() {
    let talk = talk().to_str().expect("a path in UTF-8");
    let node = SingleNode::start(one_vote()).expect("a node of ours");
    let ours = on_ours(&node, &[talk]);
    let theirs = on_reference(&[talk]);
    assert!(theirs.lines().count() > 80, "upstream's output is too short: {theirs}");
    assert_same(&ours, &theirs);
    node.stop();
}

#[test]
fn a_confirmed_shutdown_ends_the_node() {
    let node = SingleNode::start(one_vote()).expect("a node of ours");
    let output = on_ours(&node, &["corosync-cfgtool", "-H"]);
    assert_same(&output, &on_reference(&["corosync-cfgtool", "-H"]));
    while !node.has_exited() {
        std::thread::yield_now();
    }
    let log = node.stop();
    assert!(log.iter().any(|line| line == "Node 1 was shut down by sysadmin"), "{log:?}");
}
