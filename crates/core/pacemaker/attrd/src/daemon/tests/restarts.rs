//! What a restart of the daemon does to its node's attributes.

use super::cluster::World;

const MEMBER: &str = r#"in_ccm="true" crmd="online" join="member""#;

/// A cluster in which `node` has two attributes and the given node state.
fn with_values(nodes: u32, node: u32, state: &str) -> World {
    let mut world = World::new(nodes);
    let status = format!(r#"<status><node_state id="{node}" uname="n{node}" {state}/></status>"#);
    world.modify_cib("status", &status);
    world.request(node, r#"<x task="update" attr_name="master-db#0" attr_value="100"/>"#);
    world.request(node, r#"<x task="update" attr_name="cpu" attr_value="4" attr_set="s" attr_set_type="utilization"/>"#);
    world.settle();
    assert_eq!(world.in_cib(0).len(), 2);
    world
}

#[test]
fn a_respawned_daemon_restores_its_nodes_values() {
    let since = r#"in_ccm="1700000000" crmd="1700000001" join="member""#;
    // On a single node, on the writer, and on another node.
    for (nodes, node, state) in [(1, 1, MEMBER), (3, 1, MEMBER), (3, 2, MEMBER), (3, 2, since)] {
        let mut world = with_values(nodes, node, state);
        let before = world.in_cib(0);
        world.crash(node);
        world.launch(node, true);
        assert_eq!(world.in_cib(0), before, "the CIB never loses them");
        world.settle();
        assert_eq!(world.in_cib(0), before);
        for other in 1..=nodes {
            assert_eq!(world.value(other, "master-db#0", node), Some("100"));
            assert_eq!(world.value(other, "cpu", node), Some("4"));
        }
        world.request(node, r#"<x task="update" attr_name="cpu"/>"#);
        world.settle();
        assert_eq!(world.in_cib(0).len(), 1, "the restored value is in its old set");
    }
}

#[test]
fn a_value_set_while_the_daemon_was_down_stays() {
    let mut world = with_values(2, 2, MEMBER);
    world.crash(2);
    world.request(1, r#"<x task="update" attr_name="fail-count-r" attr_value="1" attr_host="n2" attr_host_id="2"/>"#);
    world.launch(2, true);
    world.settle();
    assert_eq!((world.value(2, "fail-count-r", 2), world.in_cib(0).len()), (Some("1"), 3));
}

#[test]
fn any_other_start_erases_the_values() {
    for (respawned, state) in [
        (false, MEMBER),
        (true, ""),
        (true, r#"in_ccm="false" crmd="offline" join="down""#),
        (true, r#"in_ccm="0" crmd="0" join="member""#),
        (true, r#"in_ccm="true" crmd="online" join="pending""#),
    ] {
        let mut world = with_values(2, 2, state);
        world.crash(2);
        world.launch(2, respawned);
        world.settle();
        assert_eq!((world.value(1, "cpu", 2), world.in_cib(0).len()), (None, 0), "{state}");
    }
}

#[test]
fn an_update_for_a_known_remote_node_needs_no_flag() {
    let mut world = World::new(2);
    world.request(1, r#"<x task="update" attr_name="a" attr_host="far" attr_is_remote="1"/>"#);
    world.request(2, r#"<x task="update" attr_name="color" attr_value="blue" attr_host="far"/>"#);
    world.settle();
    assert_eq!(world.in_cib(0)[&("color".to_owned(), "far".to_owned())], "blue");
}

/// [ATTR-21]
#[cfg(debug_assertions)]
#[test]
fn a_candidate_repeats_its_vote_for_a_peer_that_joins() {
    for (mutant, repeats) in [(None, 1), (Some("ATTR-21/remove"), 0), (Some("ATTR-21/weaken"), 0)] {
        let mut world = World::new(3);
        let votes = |world: &World| {
            world.members[&2]
                .logs
                .iter()
                .filter(|log| format!("{log:?}").contains("Started election"))
                .count()
        };
        world.crash(1);
        let before = votes(&world);
        sansio::mutant::set(mutant);
        world.launch_at_once(1, true);
        sansio::mutant::set(None);
        assert_eq!(votes(&world) - before, repeats, "{mutant:?}");
        world.deliver_all();
        assert_eq!(world.writers().len(), 1);
    }
}

/// [ATTR-22]
#[cfg(debug_assertions)]
#[test]
fn an_election_has_a_winner_although_the_feature_set_rises() {
    for (mutant, writers) in [(None, 1), (Some("ATTR-22/remove"), 0), (Some("ATTR-22/weaken"), 0)] {
        let mut world = World::new(3);
        world.crash(1);
        for member in world.members.values_mut() {
            member.attrs.cib.set_feature_set(pcmk_types::FeatureSet::HIGHEST);
        }
        sansio::mutant::set(mutant);
        world.deliver_all();
        sansio::mutant::set(None);
        assert_eq!(world.writers().len(), writers, "{mutant:?}");
    }
}
