//! [ATTR-20] The writer erases the attributes of nodes that have left, and keeps them erased.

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

/// The attributes in the CIB after a client's request has added `stale` and `kept` to node 2, of
/// which the attribute managers know only `kept`.
fn after_restoration(client: &str, operation: &str, path: &str, wrapper: &[&str]) -> Vec<String> {
    let mut world = World::new(2);
    world.request(2, r#"<x task="update" attr_name="kept" attr_value="1"/>"#);
    world.settle();
    restore(&mut world, client, operation, path, wrapper);
    world.settle();
    world.in_cib(0).into_keys().map(|(name, _)| name).collect()
}

fn restore(world: &mut World, client: &str, operation: &str, path: &str, wrapper: &[&str]) {
    let pairs =
        ["kept", "stale"].map(|it| format!("<nvpair id='status-2-{it}' name='{it}' value='1'/>"));
    let wrap = |elements: &[&str]| {
        elements.iter().rev().fold(pairs.concat(), |inner, name| {
            let id = if *name == "instance_attributes" { "status-2" } else { "2" };
            format!("<{name} id='{id}'>{inner}</{name}>")
        })
    };
    let state = wrap(&["node_state", "transient_attributes", "instance_attributes"]);
    world.modify_cib("status", &format!("<status>{state}</status>"));
    world.notify_all(&format!(
        "<notify t='cib_notify' subt='cib_diff_notify' cib_op='{operation}' cib_rc='0' \
         cib_clientname='{client}'><cib_update_result><diff format='2'><change operation='create' \
         path=\"{path}\">{}</change></diff></cib_update_result></notify>",
        wrap(wrapper)
    ));
}

/// [ATTR-24]
#[test]
fn a_replaced_cib_does_not_restore_forgotten_attributes() {
    let node = "/cib/status/node_state[@id='2']";
    let section = format!("{node}/transient_attributes[@id='2']");
    let elements = ["node_state", "transient_attributes", "instance_attributes"];
    for (depth, path) in ["/cib/status", node, &section].into_iter().enumerate() {
        let after =
            |client, operation| after_restoration(client, operation, path, &elements[depth..]);
        assert_eq!(after("cibadmin", "cib_replace"), ["kept"], "{path}");
        assert_eq!(after("cibadmin", "cib_modify"), ["kept", "stale"], "{path}");
        assert_eq!(after("crmd", "cib_replace"), ["kept", "stale"], "{path}");
    }
}

/// [ATTR-24]
#[test]
fn the_next_writer_deletes_what_was_restored_without_a_writer() {
    let mut world = World::new(3);
    world.settle();
    world.crash(world.writers()[0]);
    assert_eq!(world.writers(), [0; 0]);
    let elements = ["node_state", "transient_attributes", "instance_attributes"];
    restore(&mut world, "cibadmin", "cib_replace", "/cib/status", &elements);
    assert_eq!(world.in_cib(0).len(), 2);
    world.settle();
    assert_eq!(world.in_cib(0).len(), 0);
}

/// [ATTR-11]
#[test]
fn an_update_waits_until_the_old_attributes_of_its_node_are_erased() {
    let mut world = World::new(2);
    world.crash(2);
    world.settle();
    world.is_cib_stalled = true;
    world.start(2);
    world.is_cib_stalled = false;
    world.request(2, r#"<x task="update" attr_name="early" attr_value="1"/>"#);
    world.deliver_all();
    assert_eq!(world.value(1, "early", 2), None);
    // The stalled call ends with its timeout.
    world.advance(121_000);
    world.settle();
    assert_eq!(world.value(1, "early", 2), Some("1"));
    assert_eq!(world.in_cib(0).len(), 1);
}
