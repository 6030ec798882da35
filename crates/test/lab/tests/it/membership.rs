//! Runs the membership scenarios without Pacemaker: on upstream's corosync, on Systole's, and on
//! mixed rings. Only a selection runs here, because every file on every mix and transport takes
//! half an hour. Use `lab run` for that (docs/TESTING.md).

use lab::Mix;

use crate::support::{assert_passed, options, scenario, tree};

/// Runs a file of `tests/scenarios/membership`, and checks that Systole's corosync ran unless the
/// mix is `REFERENCE`.
fn passes(file: &str, mix: &str, transport: &str) {
    let mut options = options();
    options.mix = Mix::parse(mix).unwrap();
    options.transport = Some(transport.into());
    if mix != REFERENCE {
        options.dist = Some(tree());
    }
    let outcome = lab::run_file(&scenario(&format!("membership/{file}.scn")), &options).unwrap();
    assert_passed(&outcome);
    assert_eq!(outcome.audit_table.contains(" ours "), mix != REFERENCE, "{}", outcome.audit_table);
}

const REFERENCE: &str = "reference";
const OURS: &str = "all:corosync=ours";
/// Systole runs on the lowest node, which is the ring's representative.
const ONE_OF_OURS: &str = "n1:corosync=ours";
/// Upstream runs on the representative.
const TWO_OF_OURS: &str = "n2:corosync=ours,n3:corosync=ours";

#[test]
fn upstream_rings_split_and_merge() {
    passes("05-cut", REFERENCE, "udpu");
}

#[test]
fn upstream_rings_add_a_node_by_reload() {
    passes("09-reload", REFERENCE, "udpu");
}

#[test]
fn systole_nodes_form_a_ring_at_once() {
    passes("01-form", OURS, "udp");
}

#[test]
fn systole_rings_lose_a_node_and_their_lowest_node() {
    passes("03-killed", OURS, "udpu");
}

#[test]
fn a_mixed_ring_finds_itself_by_broadcast() {
    passes("13-udp-broadcast", ONE_OF_OURS, "udp");
}

#[test]
fn systole_nodes_freeze_and_thaw() {
    passes("04-frozen", OURS, "udpu");
}

#[test]
fn systole_rings_split_and_merge() {
    passes("05-cut", OURS, "udp");
}

#[test]
fn systole_rings_tolerate_one_way_links() {
    passes("06-one-way", OURS, "udpu");
}

#[test]
fn systole_rings_survive_a_rolling_restart() {
    passes("08-rolling-restart", OURS, "udpu");
}

#[test]
fn systole_rings_add_a_node_by_reload() {
    passes("09-reload", OURS, "udpu");
}

#[test]
fn five_systole_nodes_lose_two_and_split() {
    passes("10-five", OURS, "udpu");
}

#[test]
fn mixed_rings_grow_from_either_side() {
    passes("02-one-after-the-other", ONE_OF_OURS, "udpu");
    passes("02-one-after-the-other", TWO_OF_OURS, "udp");
}

#[test]
fn mixed_rings_lose_either_side() {
    passes("03-killed", ONE_OF_OURS, "udp");
    passes("03-killed", TWO_OF_OURS, "udpu");
}

#[test]
fn mixed_rings_freeze_and_leave() {
    passes("04-frozen", TWO_OF_OURS, "udpu");
    passes("07-leave", ONE_OF_OURS, "udpu");
}

#[test]
fn mixed_rings_take_a_node_by_reload() {
    passes("09-reload", "n1:corosync=ours,n4:corosync=ours", "udpu");
}

#[test]
fn mixed_rings_of_five_are_cut() {
    // This uses udpu, because over udp an upstream node can take most of a minute to rejoin.
    passes("10-five", "n2:corosync=ours,n4:corosync=ours", "udpu");
}

/// Every scenario that names no transport of its own.
fn passes_all_over_knet(mix: &str) {
    for file in
        ["01-form", "02-one-after-the-other", "03-killed", "04-frozen", "05-cut", "06-one-way"]
    {
        passes(file, mix, "knet");
    }
    for file in ["07-leave", "08-rolling-restart", "09-reload", "10-five", "11-daemon-killed"] {
        passes(file, mix, "knet");
    }
}

#[test]
fn systole_rings_pass_the_scenarios_over_knet() {
    passes_all_over_knet(OURS);
}

#[test]
fn mixed_rings_with_one_systole_node_pass_the_scenarios_over_knet() {
    passes_all_over_knet(ONE_OF_OURS);
}

#[test]
fn mixed_rings_with_two_systole_nodes_pass_the_scenarios_over_knet() {
    passes_all_over_knet(TWO_OF_OURS);
}
