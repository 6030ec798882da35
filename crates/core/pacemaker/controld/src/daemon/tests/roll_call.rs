//! [CTRL-73] The first election of a cold start. The kit's CIB has the nodes 1 to 3.

use super::kit::{Kit, message};

fn with_nodelist(count: u32) -> Kit {
    let mut kit = Kit::new();
    kit.core.roll_call.on_nodelist(1..=count);
    kit.run();
    kit
}

/// Returns whether the controller has voted after these nodes have reported.
fn votes_after(kit: &mut Kit, nodes: &[u32]) -> bool {
    let report =
        message("noop", "crm_sys_to=\"crmd\" crm_sys_from=\"crmd\" awaits_dc=\"true\"", "");
    nodes.iter().for_each(|node| kit.receive(*node, &report));
    kit.count("peer", &["crm_task=\"vote\""]) > 0
}

#[test]
fn the_last_report_starts_the_election() {
    let mut kit = with_nodelist(3);
    assert_eq!(kit.count("peer", &["awaits_dc"]), 1);
    assert!(!votes_after(&mut kit, &[1, 2]));
    assert!(votes_after(&mut kit, &[3]));
}

#[test]
fn a_node_that_may_be_absent_gets_the_whole_deadtime() {
    let mut only_in_cib = with_nodelist(2);
    only_in_cib.lose_node(3);
    let cases = [(with_nodelist(4), 3), (with_nodelist(0), 3), (only_in_cib, 2)];
    for (mut kit, present) in cases {
        kit.advance(19);
        assert!(!votes_after(&mut kit, &[1, 2, 3][..present]));
        kit.advance(1);
        assert!(votes_after(&mut kit, &[]));
    }
}

#[test]
fn a_restarted_controller_exchanges_new_reports() {
    let mut kit = with_nodelist(3);
    assert!(!votes_after(&mut kit, &[1, 2]));
    kit.exit_controller(2);
    kit.add_node(2);
    assert_eq!(kit.count("peer", &["awaits_dc"]), 2);
    assert!(!votes_after(&mut kit, &[3]));
    assert!(votes_after(&mut kit, &[2]));
}

#[test]
fn a_node_that_has_a_dc_takes_no_part() {
    let mut kit = Kit::member();
    kit.core.roll_call.on_nodelist(1..=3);
    assert!(!votes_after(&mut kit, &[1, 2, 3]));
    assert_eq!(kit.count("peer", &["awaits_dc"]), 0);
}
