//! [VQ-15] Members leave a quorate partition and join others in the same membership change.

use std::time::Duration;

use crate::votequorum::Config;
use sansio::Rng;

use super::equal;
use super::model::Model;

#[cfg(debug_assertions)]
pub(crate) const SCENARIOS: &[fn()] = &[
    a_node_that_leaves_the_tie_breaker_takes_no_quorum_along,
    a_node_that_leaves_the_last_men_takes_no_quorum_along,
    reduced_expected_votes_do_not_count_other_nodes,
    an_outdated_tie_breaker_wins_no_tie,
];

const WINDOW: Duration = Duration::from_millis(10_001);

fn tie_breaker(nodes: u32) -> Config {
    Config { auto_tie_breaker: true, wait_for_all: Some(nodes % 2 == 1), ..equal(nodes) }
}

fn listed(nodes: u32, list: &str) -> Config {
    Config { auto_tie_breaker_node: Some(list.into()), ..tie_breaker(nodes) }
}

fn last_man(nodes: u32) -> Config {
    Config { last_man_standing: true, wait_for_all: Some(true), ..equal(nodes) }
}

/// A cluster that forms and then goes through these partitions, one window apart.
fn after(nodes: u32, config: Config, steps: &[&[&[u32]]]) -> Model {
    let mut model = Model::new(nodes, config);
    model.become_rings(&[&(1..=nodes).collect::<Vec<_>>()]);
    for parts in steps {
        model.become_rings(parts);
        model.pass(WINDOW);
    }
    model
}

#[test]
fn a_node_that_leaves_the_tie_breaker_takes_no_quorum_along() {
    let model = after(5, tie_breaker(5), &[&[&[1, 2, 3], &[4, 5]], &[&[1, 2], &[3, 4, 5]]]);
    assert_eq!(model.quorate(), [1, 2]);
}

#[test]
fn a_node_that_leaves_the_last_men_takes_no_quorum_along() {
    let model = after(5, last_man(5), &[&[&[1, 2, 3], &[4, 5]], &[&[1, 2], &[3, 4, 5]]]);
    assert_eq!(model.quorate(), [1, 2]);
}

#[test]
fn reduced_expected_votes_do_not_count_other_nodes() {
    let steps: &[&[&[u32]]] =
        &[&[&[1, 2, 3], &[4, 5]], &[&[1, 2], &[3], &[4, 5]], &[&[1, 2], &[3, 4, 5]]];
    assert_eq!(after(5, last_man(5), steps).quorate(), [1, 2]);
}

#[test]
fn the_last_men_regain_quorum_when_they_meet_again() {
    let steps: &[&[&[u32]]] = &[&[&[1, 2, 3], &[4, 5]], &[&[1], &[2], &[3]], &[&[1, 2, 3]]];
    assert_eq!(after(5, last_man(5), steps).quorate(), [1, 2, 3]);
}

#[test]
fn an_outdated_tie_breaker_wins_no_tie() {
    let steps: &[&[&[u32]]] = &[&[&[1], &[2, 3, 4]], &[&[1], &[2, 3], &[4]], &[&[1, 4], &[2, 3]]];
    assert_eq!(after(4, tie_breaker(4), steps).quorate(), [2, 3]);
}

#[test]
fn the_half_with_the_tie_breaker_regains_quorum() {
    let steps: &[&[&[u32]]] = &[&[&[1], &[2], &[3, 4]], &[&[1, 2], &[3, 4]]];
    assert_eq!(after(4, tie_breaker(4), steps).quorate(), [1, 2]);
}

#[test]
fn a_listed_node_that_joins_in_the_split_breaks_no_tie() {
    let steps: &[&[&[u32]]] = &[&[&[1, 2], &[3, 4, 5]], &[&[1, 5], &[2, 3, 4]]];
    assert_eq!(after(5, listed(5, "2 1"), steps).quorate(), [2, 3, 4]);
    let steps: &[&[&[u32]]] = &[&[&[2], &[1, 3, 4]], &[&[2, 3], &[1, 4]]];
    assert_eq!(after(4, listed(4, "2 1"), steps).quorate(), [1, 4]);
}

#[test]
fn half_of_a_cluster_starts_only_with_an_unambiguous_tie_breaker() {
    let started = |nodes, list, parts: &[&[u32]]| {
        let mut model = Model::new(nodes, listed(nodes, list));
        model.become_rings(parts);
        model.quorate()
    };
    assert_eq!(started(4, "3", &[&[1, 2], &[3, 4]]), [3, 4]);
    assert_eq!(started(2, "2 1", &[&[1], &[2]]), [2]);
    assert_eq!(started(4, "3 1", &[&[1, 2], &[3, 4]]), []);
}

/// [VQ-16] Node 2 reloads while it is quorate, and totem sends its update in the next ring.
#[test]
fn an_update_from_an_earlier_ring_does_not_end_the_wait_for_all() {
    let mut model = after(3, tie_breaker(3), &[]);
    let member = model.members.get_mut(&sansio::cluster::Node(2)).unwrap();
    member.services.reconfigure(sansio::Now::default(), &tie_breaker(3));
    let queued = model.take_queued(2);
    assert!(!queued.is_empty());
    model.boot(1);
    model.become_rings(&[&[1, 2]]);
    for (group, bytes) in queued {
        for node in [1, 2] {
            let (from, bytes) = (sansio::cluster::Node(2), bytes.clone());
            model.input(node, crate::Input::Deliver { group, from, bytes });
        }
    }
    // The end of the wait shows only when the votes are counted again, here after a reload.
    let member = model.members.get_mut(&sansio::cluster::Node(1)).unwrap();
    member.services.reconfigure(sansio::Now::default(), &tie_breaker(3));
    for (group, bytes) in model.take_queued(1) {
        model.input(1, crate::Input::Deliver { group, from: sansio::cluster::Node(1), bytes });
    }
    model.settle();
    assert!(!model.services(1).is_quorate() && !model.services(2).is_quorate());
}

/// One or two nodes move to another of three partitions in each step. Before that, each node is
/// paused with `pause_chance` in a thousand.
fn wander(nodes: u32, config: &Config, mut model: Model, (seed, pause_chance): (u64, u32)) {
    let mut rng = Rng::new(seed);
    let (mut sides, mut history) = (vec![0; nodes as usize], Vec::new());
    let mut pauses = Rng::new(!seed);
    for _ in 0..10 {
        for node in (1..=nodes).filter(|_| pauses.chance(pause_chance)) {
            model.input(node, crate::Input::Paused);
            history.push(format!("{node} is paused"));
        }
        for _ in 0..rng.range(1, 2) {
            sides[usize::try_from(rng.below(nodes.into())).unwrap()] = rng.below(3);
        }
        let on = |side| (1..=nodes).filter(|node| sides[*node as usize - 1] == side).collect();
        let parts: Vec<Vec<u32>> = (0..3).map(on).filter(|on: &Vec<u32>| !on.is_empty()).collect();
        model.become_rings(&parts.iter().map(Vec::as_slice).collect::<Vec<_>>());
        let waits = rng.chance(600);
        if waits {
            model.pass(WINDOW);
        }
        let quorate = model.quorate();
        let active = parts.iter().filter(|part| part.iter().any(|node| quorate.contains(node)));
        let active = active.count();
        history.push(format!("{parts:?} window={waits} quorate={quorate:?}"));
        assert!(active <= 1, "seed {seed}, {config:?}:\n{}", history.join("\n"));
    }
}

fn wander_in_all_configurations(seeds: impl Iterator<Item = u64>) {
    let runs: Vec<_> = seeds.flat_map(|seed| [(seed, 0), (seed, 200)]).collect();
    for nodes in 3..=6 {
        for config in [
            tie_breaker(nodes),
            listed(nodes, "2 1"),
            listed(nodes, "3"),
            listed(nodes, "3 1 2"),
            last_man(nodes),
            Config { auto_tie_breaker: true, ..last_man(nodes) },
        ] {
            // The cluster forms in the same way for every seed.
            let formed = after(nodes, config.clone(), &[]);
            for run in &runs {
                wander(nodes, &config, formed.clone(), *run);
            }
        }
    }
}

#[test]
fn no_sequence_of_partitions_makes_two_of_them_quorate() {
    wander_in_all_configurations((0..100).chain([512, 558, 563, 1459, 2429]));
}

#[test]
#[ignore = "long: 144,000 sequences of partitions"]
fn many_more_sequences_of_partitions() {
    wander_in_all_configurations(100..3100);
}

/// [VQ-7]
#[test]
fn a_paused_node_takes_no_quorum_along() {
    for config in [tie_breaker(5), last_man(5)] {
        let mut model = after(5, config, &[&[&[1, 2, 3], &[4, 5]]]);
        model.input(3, crate::Input::Paused);
        model.become_rings(&[&[1, 2], &[3, 4, 5]]);
        assert_eq!(model.quorate(), [1, 2]);
    }
}

/// [VQ-7]
#[test]
fn a_paused_node_that_regains_quorum_ends_the_wait_of_its_members() {
    let mut model = after(5, tie_breaker(5), &[&[&[1, 2, 3], &[4, 5]]]);
    model.input(1, crate::Input::Paused);
    model.become_rings(&[&[1, 4, 5], &[2, 3]]);
    assert_eq!(model.quorate(), [1, 4, 5]);
}
