//! Corosync in the simulator: determinism, replay, large rings, frozen nodes and invalid datagrams.

use sansio::observe::{Event, Node, RingId};
use sim::campaign::{self, CampaignExtent, Plan, Subject};
use sim::stacks::corosync::CorosyncStack;
use sim::stacks::corosync::shape::Shape;
use sim::{Config, TraceRetention, World};

const SECOND: u64 = 1_000_000_000;

fn subject() -> &'static dyn Subject {
    sim::stacks::find("corosync").expect("it is a subject")
}

pub(crate) fn world(seed: u64, nodes: u32, shape: Shape) -> World {
    let config = Config { archive_datagrams: true, ..Config::new(seed, nodes, "none") };
    let mut world = World::new(config, Box::new(CorosyncStack { shape }));
    world.nodes().into_iter().for_each(|node| world.start(node));
    world
}

/// The node's last ring with its size, and whether the node has quorum.
pub(crate) fn ring_and_quorum(world: &World, node: Node) -> (Option<(RingId, usize)>, bool) {
    let mut last = (None, false);
    for seen in world.observations().iter().filter(|seen| seen.node == node) {
        match &seen.event {
            Event::View { ring, members } => last.0 = Some((*ring, members.len())),
            Event::Quorum { quorate, .. } => last.1 = *quorate,
            _ => {}
        }
    }
    last
}

/// Runs until all nodes are in one quorate ring, and returns the elapsed time.
pub(crate) fn form(world: &mut World, within_ns: u64) -> u64 {
    let start = world.now();
    let nodes = world.nodes();
    let is_formed = |world: &World| {
        let all: Vec<_> = nodes.iter().map(|node| ring_and_quorum(world, *node)).collect();
        all.iter().all(|one| *one == all[0] && one.1)
            && all[0].0.is_some_and(|(_, count)| count == nodes.len())
    };
    while !is_formed(world) {
        assert!(world.now() < start + within_ns, "no ring of all in {within_ns} ns");
        world.run_until_observed(start + within_ns);
    }
    world.now() - start
}

#[test]
fn a_seed_is_one_trace() {
    let mut hashes = std::collections::BTreeSet::new();
    for seed in 1..=6 {
        let plan = subject().plan(seed, None);
        let (one, two) =
            (campaign::run(&plan, TraceRetention::All), campaign::run(&plan, TraceRetention::All));
        let differs = one.lines.iter().zip(&two.lines).find(|(a, b)| a != b);
        assert_eq!(differs, None, "seed {seed}");
        assert_eq!((one.hash, one.lines.len()), (two.hash, two.lines.len()));
        assert_eq!(one.observations, two.observations);
        hashes.insert(one.hash);
    }
    assert_eq!(hashes.len(), 6, "each seed has a trace of its own");
}

#[test]
#[ignore = "long: the simulation tier runs a campaign too"]
fn a_short_campaign_finds_nothing() {
    let summary = campaign::campaign(subject(), 5001, CampaignExtent::Seeds(12), None, |_| {});
    assert_eq!((summary.seeds, summary.failed), (12, vec![]));
}

/// Regression seeds:
/// - 200 and 10460: a retransmitted token was used while the original was being held.
/// - 57: a partition had half of the votes, including a node that had just rejoined.
/// - 10091: a ring that began to form before a pause was installed after it.
#[test]
fn seeds_that_found_something_find_nothing_any_more() {
    for seed in [200, 10460, 57, 10091] {
        let run = campaign::run(&subject().plan(seed, None), TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
    }
}

#[test]
fn recordings_replay_to_the_same_outputs() {
    for seed in 1..=3 {
        let plan = Plan { shadow: true, ..subject().plan(seed, None) };
        let run = campaign::run(&plan, TraceRetention::Hash);
        assert_eq!(run.fault, None, "seed {seed}");
        let alone = campaign::run(&Plan { shadow: false, ..plan }, TraceRetention::Hash);
        assert_eq!(run.hash, alone.hash, "the shadow changes nothing");
    }
}

/// All nodes start at once, with a token timeout of 500 ms.
#[test]
fn thirty_two_nodes_form_one_ring() {
    let took = form(&mut world(1, 32, Shape::plain()), 15 * SECOND);
    assert!(took < 5 * SECOND, "{took} ns");
}

/// [VQ-7] The other nodes have formed a ring without it, and may have fenced it.
#[test]
fn a_frozen_node_that_thaws_claims_no_quorum() {
    for seed in 1..=5 {
        let mut world = world(seed, 3, Shape::plain());
        form(&mut world, 10 * SECOND);
        let frozen = Node(u32::try_from(seed % 3).unwrap() + 1);
        let (ring, was_quorate) = ring_and_quorum(&world, frozen);
        assert!(was_quorate);
        world.freeze(frozen);
        world.run_until(world.now() + 5 * SECOND);
        let others = world.nodes().into_iter().filter(|node| *node != frozen);
        assert!(others.into_iter().all(|node| ring_and_quorum(&world, node) != (ring, true)));
        let thawed = world.now();
        world.thaw(frozen);
        world.run_until(thawed + 1);
        assert!(!ring_and_quorum(&world, frozen).1, "seed {seed}: it still calls itself quorate");
        form(&mut world, 10 * SECOND);
        // At the instant of the thaw, outputs that were already due come first, so ignore those.
        let old = ring.map(|(ring, _)| ring);
        let stale_quorum = world.observations().iter().find(|seen| {
            let of_old =
                matches!(&seen.event, Event::Quorum { ring, quorate: true } if Some(*ring) == old);
            seen.at > thawed && seen.node == frozen && of_old
        });
        let history = world.observations().iter().filter(|seen| seen.node == frozen);
        let history: Vec<String> = history.map(ToString::to_string).collect();
        assert_eq!(stale_quorum, None, "seed {seed}, thawed at {thawed}: {history:#?}");
    }
}

/// The pause is shorter than the token timeout.
#[test]
fn a_short_pause_costs_no_quorum() {
    let mut world = world(1, 3, Shape::plain());
    form(&mut world, 10 * SECOND);
    world.run_until(world.now() + SECOND);
    let before = ring_and_quorum(&world, Node(2));
    world.freeze(Node(2));
    world.run_until(world.now() + SECOND * 3 / 10);
    world.thaw(Node(2));
    world.run_until(world.now() + 5 * SECOND);
    assert_eq!(ring_and_quorum(&world, Node(2)), before);
}

/// [TOTEM-2] Corrupted and replayed datagrams do not affect an operational ring.
#[test]
fn hostile_datagrams_change_nothing() {
    let mut world = world(3, 3, Shape::plain());
    form(&mut world, 10 * SECOND);
    world.run_until(world.now() + SECOND);
    let (before, _) = ring_and_quorum(&world, Node(1));
    for (from, to) in [(1, 2), (2, 3), (3, 1)] {
        world.inject(Node(from), Node(to), 300, 5 * SECOND);
    }
    world.run_until(world.now() + 10 * SECOND);
    for node in world.nodes() {
        assert_eq!(ring_and_quorum(&world, node), (before, true), "{node}");
    }
    let kinds = world.counters.events.keys().filter(|name| name.starts_with("hostile: "));
    assert_eq!(kinds.count(), 5);
}
