//! [ATTR-20] The writer erases the attributes of nodes that have left.

use pcmk_types::FeatureSet;

use super::cluster::World;

/// The number of attributes in the CIB after `node` is lost while the CIB has this `crmd` value.
fn remaining(feature_set: FeatureSet, node: u32, crmd: &str) -> usize {
    let mut world = World::at(feature_set, 3);
    for id in 1..=3 {
        let crmd = if id == node { crmd } else { "1700000001" };
        let state = format!(r#"<node_state id="{id}" uname="n{id}" crmd="{crmd}"/>"#);
        world.modify_cib("status", &format!("<status>{state}</status>"));
        world.request(id, r#"<x task="update" attr_name="mark" attr_value="1"/>"#);
    }
    world.settle();
    assert_eq!(world.in_cib(0).len(), 3);
    world.crash(node);
    world.settle();
    world.in_cib(0).len()
}

#[test]
fn the_current_or_the_next_writer_erases_a_lost_node() {
    for node in 1..=3 {
        assert_eq!(remaining(FeatureSet::HIGHEST, node, "0"), 2, "n{node}");
    }
}

#[test]
fn a_node_whose_controller_runs_keeps_its_attributes() {
    for node in 1..=3 {
        assert_eq!(remaining(FeatureSet::HIGHEST, node, "1700000001"), 3, "n{node}");
    }
}

#[test]
fn erasure_is_left_to_the_dc_below_3_20_5() {
    assert_eq!(remaining(FeatureSet::PACEMAKER_3, 2, "0"), 3);
}
