//! Rings over knet in the situations that upstream's users complain about. Times are simulated.

use sansio::edge::Link;
use sansio::observe::{Event, Node};
use sim::campaign::{Fault, LinkFault};
use sim::stacks::corosync::knet::KnetShape;
use sim::stacks::corosync::shape::{Shape, Work};
use sim::stacks::corosync::{CorosyncStack, DAEMON};
use sim::{Config, TraceRetention, World};

use crate::corosync::form;

const MILLI: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLI;
const SMALL_MESSAGES: Work = Work { mean_ms: 10, bulk: 0, parts: 0, leaves: 0 };
const LARGE_MESSAGES: Work = Work { mean_ms: 40, bulk: 300, parts: 0, leaves: 0 };

/// Corosync's default timers for this many nodes.
fn shape(nodes: u32, knet: KnetShape, work: Work) -> Shape {
    let token_ms = 3000 + 650 * nodes.saturating_sub(2);
    Shape { knet: Some(knet), token_ms, unchanged: 30, netmtu: 65_536, work, ..Shape::plain() }
}

/// A ring that has been carrying messages for two seconds.
fn ring(seed: u64, nodes: u32, shape: Shape) -> World {
    let keep = if nodes > 8 { TraceRetention::Hash } else { TraceRetention::All };
    let config = Config { keep, ..Config::new(seed, nodes, "none") };
    let mut world = World::new(config, Box::new(CorosyncStack { shape }));
    world.nodes().into_iter().for_each(|node| world.start(node));
    form(&mut world, 2 * SECOND);
    world.run_until(world.now() + 2 * SECOND);
    world
}

/// Applies a fault to link 0 in both directions between these nodes and all others.
fn on_link_0(world: &mut World, hit: &[u32], fault: &LinkFault) {
    for (node, other) in hit
        .iter()
        .flat_map(|n| world.nodes().into_iter().map(|o| (Node(*n), o)))
        .collect::<Vec<_>>()
    {
        Fault::OnLink(node, other, Link(0), fault.clone()).apply(world);
        Fault::OnLink(other, node, Link(0), fault.clone()).apply(world);
    }
}

/// What node 1 observes in a period.
#[derive(Debug)]
struct Period {
    longest_stall_ms: u64,
    deliveries: usize,
    memberships: usize,
}

fn watch(world: &mut World, seconds: u64, mut meanwhile: impl FnMut(&mut World, u64)) -> Period {
    let (first, start) = (world.observations().len(), world.now());
    for second in 0..seconds {
        meanwhile(world, second);
        world.run_until(start + (second + 1) * SECOND);
    }
    let seen = world.observations()[first..].iter().filter(|seen| seen.node == Node(1));
    let deliveries = seen.clone().filter(|seen| matches!(seen.event, Event::Deliver { .. }));
    let times: Vec<u64> =
        [start].into_iter().chain(deliveries.map(|seen| seen.at)).chain([world.now()]).collect();
    Period {
        longest_stall_ms: times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap() / MILLI,
        deliveries: times.len() - 2,
        memberships: seen.filter(|seen| matches!(seen.event, Event::View { .. })).count(),
    }
}

fn watch_idle(world: &mut World, seconds: u64) -> Period {
    watch(world, seconds, |_, _| {})
}

fn count_logged(world: &World, node: u32, text: &str) -> usize {
    let prefix = format!(" n{node} {DAEMON} ");
    world.trace().lines().filter(|line| line.contains(&prefix) && line.contains(text)).count()
}

#[test]
fn cutting_one_of_two_links_stalls_the_ring_for_at_most_300_ms() {
    for (seed, mode) in (1..=9).zip(["passive", "rr", "active"].into_iter().cycle()) {
        let knet = KnetShape { mode, ..KnetShape::usual(2) };
        let mut world = ring(seed, 8, shape(8, knet, Work { mean_ms: 40, ..SMALL_MESSAGES }));
        let hit: &[u32] = if seed % 2 == 0 { &[3] } else { &[1, 2, 3, 4, 5, 6, 7, 8] };
        on_link_0(&mut world, hit, &LinkFault::Cut);
        let period = watch_idle(&mut world, 2);
        assert!(period.longest_stall_ms <= 300 && period.memberships == 0, "{seed}: {period:?}");
    }
}

#[test]
fn an_mtu_black_hole_delays_delivery_by_at_most_2_s_and_is_logged() {
    for (links, mtu) in [(1, 1500), (2, 1500), (2, 9000), (2, 65_520)] {
        let knet = KnetShape { mtu, ..KnetShape::usual(links) };
        let mut world = ring(1, 3, shape(3, knet, LARGE_MESSAGES));
        on_link_0(&mut world, &[2], &LinkFault::Mtu(1300));
        let period = watch_idle(&mut world, 5);
        assert!(period.longest_stall_ms <= 2000 && period.memberships == 0, "{mtu}: {period:?}");
        assert_eq!(count_logged(&world, 1, "Link 0 to node 2 has stopped carrying packets"), 1);
        assert_eq!(count_logged(&world, 1, "now uses at most 1292"), 1);
    }
}

#[test]
fn a_daemon_that_pauses_for_a_second_takes_no_link_down() {
    let mut world = ring(1, 2, shape(2, KnetShape::usual(2), SMALL_MESSAGES));
    let period = watch(&mut world, 8, |world, second| {
        let fault = if second % 2 == 0 { Fault::Pause } else { Fault::Resume };
        fault(Node(2), DAEMON).apply(world);
    });
    assert_eq!(
        (
            period.memberships,
            count_logged(&world, 1, "is down"),
            count_logged(&world, 2, "is down")
        ),
        (0, 0, 0)
    );
}

#[test]
fn the_others_keep_delivering_while_a_slow_node_restarts() {
    let mut world = ring(1, 3, shape(3, KnetShape::usual(1), LARGE_MESSAGES));
    Fault::Throttle(Node(3), 100_000).apply(&mut world);
    watch(&mut world, 30, |world, second| match second % 10 {
        4 => world.stop(Node(3)),
        6 => world.start(Node(3)),
        _ => {}
    });
    let seen = world.observations().iter().filter(|seen| seen.node == Node(1));
    let views: Vec<_> = seen
        .clone()
        .filter(|seen| seen.at > 2 * SECOND)
        .filter_map(|seen| match &seen.event {
            Event::View { members, .. } => Some(members.contains(&Node(2))),
            _ => None,
        })
        .collect();
    assert!(views.len() >= 6 && views.iter().all(|has_node_2| *has_node_2), "{views:?}");
    let is_recent = |at: u64| at + 5 * SECOND > world.now();
    assert!(
        seen.filter(|seen| is_recent(seen.at)).any(|s| matches!(s.event, Event::Deliver { .. }))
    );
    assert_eq!(count_logged(&world, 1, "A processor failed"), 0);
}

#[test]
fn cutting_one_direction_of_one_pair_changes_no_membership() {
    for links in [1, 2] {
        for (from, to) in [(1, 2), (1, 3)] {
            let mut world = ring(1, 3, shape(3, KnetShape::usual(links), SMALL_MESSAGES));
            Fault::OnLink(Node(from), Node(to), Link(0), LinkFault::Cut).apply(&mut world);
            let period = watch_idle(&mut world, 12);
            assert!(period.memberships == 0 && period.longest_stall_ms < 2000, "{period:?}");
            assert_eq!(count_logged(&world, 1, "sending through node"), usize::from(links == 1));
        }
    }
}

/// A route is offered only after a new pong, so a frozen node does not seem to be reachable.
#[test]
fn no_node_offers_a_route_to_a_frozen_one() {
    let mut world = ring(1, 3, shape(3, KnetShape::usual(1), SMALL_MESSAGES));
    Fault::Pause(Node(3), DAEMON).apply(&mut world);
    assert!(watch_idle(&mut world, 12).memberships > 0);
    assert_eq!([1, 2].map(|node| count_logged(&world, node, "sending through node")), [0, 0]);
}

#[test]
#[ignore = "long: simulates a saturated ring"]
fn one_percent_of_loss_is_logged_once_and_leaves_half_the_throughput() {
    for links in [1, 2] {
        let saturating = Work { mean_ms: 2, bulk: 100, parts: 0, leaves: 0 };
        let mut world = ring(1, 3, shape(3, KnetShape::usual(links), saturating));
        let before = watch_idle(&mut world, 2);
        on_link_0(&mut world, &[2], &LinkFault::Loss(10));
        let after = watch_idle(&mut world, 2);
        assert!(after.deliveries * 2 >= before.deliveries, "{links}: {before:?} {after:?}");
        assert_eq!(count_logged(&world, 1, "Link 0 to node 2 lost"), 1);
        assert!(count_logged(&world, 1, "Notice: Retransmit List") <= 1);
    }
}

#[test]
#[ignore = "long: simulates 32 nodes"]
fn thirty_two_nodes_form_a_stable_ring_with_either_coefficient() {
    for coefficient in [125, 650] {
        let work = Work { mean_ms: 1000, bulk: 20, parts: 0, leaves: 0 };
        let shape =
            Shape { token_ms: 3000 + 30 * coefficient, ..shape(32, KnetShape::usual(1), work) };
        let mut world = ring(1, 32, shape);
        let period = watch_idle(&mut world, 8);
        assert!(period.memberships == 0 && period.deliveries > 100, "{period:?}");
    }
}

#[test]
fn a_node_that_restarts_within_100_ms_rejoins_at_once() {
    let mut world = ring(1, 3, shape(3, KnetShape::usual(1), SMALL_MESSAGES));
    for _ in 0..3 {
        world.kill_daemon(Node(2), DAEMON).unwrap();
        world.start(Node(2));
        let period = watch_idle(&mut world, 2);
        assert!(period.memberships > 0 && period.longest_stall_ms < 1000, "{period:?}");
        form(&mut world, MILLI);
    }
}
