//! Runs Systole's corosync, from the tree that is packaged, under Debian's Pacemaker.

mod legacy;

use crate::support::on_ours;

#[test]
fn pacemaker_fails_over_on_our_corosync() {
    on_ours("03-node-killed.scn", "all:corosync=ours");
}

#[test]
fn a_mixed_ring_splits_and_merges() {
    on_ours("04-minority-cut.scn", "n1:corosync=ours");
}

#[test]
fn two_systole_nodes_and_one_upstream_node_fail_over() {
    on_ours("03-node-killed.scn", "n2:corosync=ours,n3:corosync=ours");
}
