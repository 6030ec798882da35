//! Random updates, restarts and partitions. Afterwards, all nodes and the CIB must agree.

use std::collections::{BTreeMap, BTreeSet};

use sansio::Rng;

use super::cluster::{World, name};

fn seeds() -> u64 {
    // Set this variable at build time to run more seeds.
    option_env!("ATTRS_SEEDS").and_then(|text| text.parse().ok()).unwrap_or(150)
}

fn below(rng: &mut Rng, bound: u32) -> u32 {
    u32::try_from(rng.below(bound.into())).expect("below a small number")
}

fn update(rng: &mut Rng) -> String {
    let attribute =
        ["a", "b", "fail-count-r#start_0", "p"][usize::try_from(rng.below(4)).expect("small")];
    let private = if attribute == "p" { "1" } else { "0" };
    let value = match rng.below(5) {
        0 => String::new(),
        1 => r#"attr_value="value++""#.into(),
        _ => format!(r#"attr_value="{}""#, rng.below(1000)),
    };
    let (task, dampening) = match rng.below(6) {
        0 => ("update-both", format!(r#"attr_dampening="{}""#, rng.below(4))),
        _ => ("update", String::new()),
    };
    let host = match rng.below(4) {
        0 => format!(r#"attr_host="{}""#, name(1 + below(rng, 5))),
        _ => String::new(),
    };
    format!(
        r#"<x task="{task}" attr_name="{attribute}" attr_is_private="{private}" {value} {dampening} {host}/>"#
    )
}

fn step(world: &mut World, rng: &mut Rng, nodes: u32) {
    let node = 1 + below(rng, nodes);
    match rng.below(40) {
        0..=14 => {
            let text = update(rng);
            world.request(node, &text);
        }
        15..=30 => {
            world.deliver(node);
        }
        31..=34 => world.advance(rng.below(3000)),
        35 if world.members.len() > 1 && world.members.contains_key(&node) => world.kill(node),
        35 | 36 if !world.members.contains_key(&node) => world.start(node),
        37 => {
            let mut parts = vec![BTreeSet::new(), BTreeSet::new()];
            for node in 1..=nodes {
                parts[usize::from(rng.below(2) == 0)].insert(node);
            }
            parts.retain(|part| !part.is_empty());
            world.repartition(parts);
        }
        38 => world.repartition(vec![(1..=nodes).collect()]),
        39 => {
            world.request(node, r#"<x task="clear-failure" attr_resource="r"/>"#);
        }
        _ => {}
    }
}

fn run_seed(seed: u64) {
    let mut rng = Rng::new(seed);
    let nodes = 2 + below(&mut rng, 4);
    let mut world = World::new(nodes);
    for _ in 0..300 {
        step(&mut world, &mut rng, nodes);
    }
    world.repartition(vec![(1..=nodes).collect()]);
    for node in 1..=nodes {
        if !world.members.contains_key(&node) {
            world.start(node);
        }
    }
    world.settle();
    // A change forces an election if there is no writer yet.
    world.request(1, r#"<x task="update" attr_name="last" attr_value="1"/>"#);
    world.settle();
    assert_eq!(world.writers().len(), 1, "seed {seed}: one writer, not {:?}", world.writers());
    let first = values(&world, 1);
    for node in 2..=nodes {
        assert_eq!(values(&world, node), first, "seed {seed}: n{node} (left) and n1 agree");
    }
    let public =
        |(attribute, _): &(String, String)| attribute != "p" && attribute != "#attrd-protocol";
    // A node that never joined has no known ID, so its values cannot be written.
    let there = |(_, id): &(String, String)| id.parse().is_ok_and(|id: u32| id <= nodes);
    let in_cib = |key: &(String, String)| public(key) && there(key);
    let expected: BTreeMap<_, _> = first.into_iter().filter(|(key, _)| in_cib(key)).collect();
    assert_eq!(world.in_cib(0), expected, "seed {seed}: the CIB (left) has what they have");
}

/// All values that a node knows, by attribute and the node's id.
fn values(world: &World, node: u32) -> BTreeMap<(String, String), String> {
    let mut all = BTreeMap::new();
    for (name, attribute) in world.members[&node].attrs.table.iter() {
        for value in attribute.values() {
            if let Some(current) = &value.current {
                let id = value.host.trim_start_matches('n').to_owned();
                all.insert((name.to_owned(), id), current.clone());
            }
        }
    }
    all
}

#[test]
fn all_nodes_converge() {
    for seed in 0..seeds() {
        run_seed(seed);
    }
}
