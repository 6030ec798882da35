//! The number of CIB updates and messages after the loss of a node.

use super::kit::{Kit, join_confirm};
use crate::fsm::State;
use crate::join::IS_COMPLETE;

/// [CTRL-76]
#[test]
fn only_the_histories_of_reconciling_nodes_wait_for_each_other() {
    let mut kit = Kit::idle_dc();
    kit.sent.clear();
    kit.confirmation = Some(Box::new(|round| {
        join_confirm(2, round).replacen("join_id", &format!("{IS_COMPLETE}='true' join_id"), 1)
    }));
    kit.win_election();
    assert_eq!((kit.state(), kit.count("cib_shm", &["cib_delete", "]/lrm"])), (State::Idle, 1));

    kit.confirmation = None;
    kit.sent.clear();
    kit.win_election();
    assert!(kit.count("cib_shm", &["cib_delete", "]/lrm"]) >= 2);
}

/// [CTRL-77]
#[test]
fn only_two_nodes_delete_the_attributes_of_a_lost_dc() {
    for is_among_highest in [true, false] {
        let mut kit = Kit::member();
        if !is_among_highest {
            kit.add_node(4);
        }
        kit.cib_hangs = true;
        kit.lose_node(2);
        let deletions = kit.count("cib_shm", &["cib_delete", "/transient_attributes\""]);
        assert_eq!(deletions > 0, is_among_highest);
        assert_eq!(kit.count("cib_shm", &["cib_query", "shutdown"]) > 0, !is_among_highest);
    }
}

#[test]
fn a_member_announces_its_name_only_if_a_node_has_joined() {
    let mut kit = Kit::member();
    let announcements = |kit: &mut Kit, ring| {
        kit.sent.clear();
        kit.core.on_view(true, ring);
        kit.run();
        kit.count("peer", &["noop"])
    };
    kit.add_node(4);
    assert_eq!(announcements(&mut kit, 8), 1);
    kit.lose_node(4);
    assert_eq!(announcements(&mut kit, 12), 0);
}
