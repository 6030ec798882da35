//! [VQ-15] Members leave a quorate partition and join others in the same membership change.

use std::time::Duration;

use sansio::Rng;
use votequorum::Config;

use super::equal;
use crate::model::Model;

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

/// One or two nodes move to another of three partitions in each step.
fn wander(nodes: u32, config: &Config, seed: u64) {
    let (mut rng, mut model) = (Rng::new(seed), after(nodes, config.clone(), &[]));
    let (mut sides, mut history) = (vec![0; nodes as usize], Vec::new());
    for _ in 0..10 {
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

fn wander_in_all_configurations(seeds: std::ops::Range<u64>) {
    for seed in seeds {
        for nodes in 3..=6 {
            wander(nodes, &tie_breaker(nodes), seed);
            wander(nodes, &last_man(nodes), seed);
            wander(nodes, &Config { auto_tie_breaker: true, ..last_man(nodes) }, seed);
        }
    }
}

#[test]
fn no_sequence_of_partitions_makes_two_of_them_quorate() {
    wander_in_all_configurations(0..100);
    for seed in [558, 1459] {
        wander_in_all_configurations(seed..seed + 1);
    }
}

#[test]
#[ignore = "long: 36,000 sequences of partitions"]
fn many_more_sequences_of_partitions() {
    wander_in_all_configurations(100..3100);
}
