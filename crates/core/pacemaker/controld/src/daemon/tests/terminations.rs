//! [CTRL-94] Requests to fence a node that is not a member.

use super::kit::Kit;

#[test]
fn only_the_request_for_a_node_that_is_cleanly_down_is_discarded() {
    for (node, state, is_discarded) in [
        (7, "in_ccm='false' expected='down'", true),
        (7, "in_ccm='false' expected='member'", false),
        (7, "in_ccm='true' expected='down'", false),
        // The CIB does not show yet that this node has returned.
        (2, "in_ccm='false' expected='down'", false),
    ] {
        let mut kit = Kit::new();
        kit.states = format!(
            "<node_state id='{node}' uname='n{node}' {state}><transient_attributes>\
             <instance_attributes><nvpair name='terminate' value='true'/></instance_attributes>\
             </transient_attributes></node_state>"
        );
        kit.win_election();
        let deletions = kit.count("attrd", &["terminate", &format!("\"n{node}\"")]);
        assert_eq!(deletions > 0, is_discarded, "{node} {state}");
    }
}
