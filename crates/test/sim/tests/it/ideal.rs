//! The ideal ring, judged by the checkers that judge totem and compared with totem.

use sansio::observe::{Node, PowerCause};
use sim::campaign::{self, AnyShape, Plan};
use sim::stacks::corosync::shape::{Shape, configuration};
use sim::stacks::corosync::{CLIENT, DAEMON};
use sim::{TraceRetention, World};

use crate::corosync::{form, ring_and_quorum, world};

const MS: u64 = 1_000_000;
const SECOND: u64 = 1000 * MS;

fn formed(ideal: bool) -> World {
    let mut world = world(1, 3, Shape { ideal, ..Shape::plain() });
    form(&mut world, 10 * SECOND);
    wait(&mut world, SECOND);
    world
}

fn wait(world: &mut World, ns: u64) {
    world.run_until(world.now() + ns);
}

/// The size of the node's ring, and whether the node has quorum.
fn status(world: &World, node: u32) -> (usize, bool) {
    let (ring, is_quorate) = ring_and_quorum(world, Node(node));
    (ring.map_or(0, |(_, size)| size), is_quorate)
}

fn isolate_third(world: &mut World) {
    world.network.partition(vec![[Node(1), Node(2)].into(), [Node(3)].into()]);
}

fn ideal_plan(seed: u64) -> Plan {
    let mut plan = sim::stacks::find("corosync").unwrap().plan(seed, None);
    plan.shape = AnyShape::new(Shape { ideal: true, ..plan.shape.get::<Shape>().clone() });
    plan
}

#[test]
fn the_plans_of_the_corosync_campaign_pass() {
    let failure = |seed| {
        Some(format!("{seed}: {}", campaign::run(&ideal_plan(seed), TraceRetention::Hash).fault?))
    };
    assert_eq!((1..=20).filter_map(failure).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn tracing_does_not_change_the_hash() {
    let hash = |seed, keep| campaign::run(&ideal_plan(seed), keep).hash;
    assert_eq!(hash(1, TraceRetention::Hash), hash(1, TraceRetention::All));
    assert_ne!(hash(1, TraceRetention::Hash), hash(2, TraceRetention::Hash));
}

#[test]
fn an_idle_ring_has_no_events() {
    let mut world = formed(true);
    world.nodes().into_iter().for_each(|node| world.pause_daemon(node, CLIENT).unwrap());
    wait(&mut world, SECOND);
    let before = (world.trace().hash(), world.counters.clone());
    wait(&mut world, 3600 * SECOND);
    assert_eq!((world.trace().hash(), world.counters.clone()), before);
}

#[test]
fn a_silent_node_is_dropped_after_token_and_consensus() {
    let faults: [fn(&mut World); 4] = [
        |world| world.power_off(Node(3), PowerCause::Fault),
        |world| world.freeze(Node(3)),
        |world| world.pause_daemon(Node(3), DAEMON).unwrap(),
        isolate_third,
    ];
    for ideal in [false, true] {
        for (index, fault) in faults.iter().enumerate() {
            let mut world = formed(ideal);
            fault(&mut world);
            wait(&mut world, 950 * MS);
            assert_eq!(status(&world, 1), (3, true), "fault {index}, ideal: {ideal}");
            wait(&mut world, 350 * MS);
            assert_eq!(status(&world, 1), (2, true), "fault {index}, ideal: {ideal}");
        }
    }
}

#[test]
fn a_clean_stop_needs_no_timeout() {
    let mut world = formed(true);
    world.stop(Node(3));
    wait(&mut world, 300 * MS);
    assert_eq!(status(&world, 1), (2, true));
}

#[test]
fn only_an_interruption_longer_than_the_token_causes_a_new_ring() {
    for (length_ms, is_kept) in [(300, true), (800, false)] {
        let mut world = formed(true);
        let before = ring_and_quorum(&world, Node(1));
        isolate_third(&mut world);
        wait(&mut world, length_ms * MS);
        world.network.heal();
        wait(&mut world, 5 * SECOND);
        assert_eq!(ring_and_quorum(&world, Node(1)) == before, is_kept);
        assert_eq!(status(&world, 1), (3, true));
    }
}

#[test]
fn a_one_way_cut_splits_the_ring_until_it_heals() {
    let mut world = formed(true);
    world.network.cut(Node(3), Node(1), None);
    wait(&mut world, 2 * SECOND);
    assert_eq!([1, 2, 3].map(|node| status(&world, node)), [(2, true), (2, true), (1, false)]);
    world.network.heal();
    form(&mut world, SECOND);
}

#[test]
fn a_reload_on_one_node_changes_the_nodelist_of_all_members() {
    for ideal in [false, true] {
        let mut world = formed(ideal);
        for (number, size) in [(configuration::WITHOUT_LAST, 2), (configuration::INITIAL, 3)] {
            world.nodes().into_iter().for_each(|node| world.configure(node, number));
            world.reload_corosync(Node(2));
            wait(&mut world, 5 * SECOND);
            assert_eq!(status(&world, 1), (size, true), "ideal: {ideal}");
        }
    }
}

#[test]
fn a_reload_during_synchronization_is_retried() {
    for ideal in [false, true] {
        let mut world = world(1, 3, Shape { ideal, ..Shape::plain() });
        while status(&world, 1).0 < 3 {
            world.run_until_observed(u64::MAX);
        }
        [1, 2]
            .into_iter()
            .for_each(|node| world.configure(Node(node), configuration::WITHOUT_LAST));
        world.reload_corosync(Node(1));
        wait(&mut world, 5 * SECOND);
        assert_eq!(status(&world, 1), (2, true), "ideal: {ideal}");
    }
}

#[test]
fn an_unlisted_node_cannot_join() {
    for ideal in [false, true] {
        let (names, unlisted) = ([(Node(1), "alpha".into())].into(), [Node(3)].into());
        let mut world = world(1, 3, Shape { ideal, names, unlisted, ..Shape::plain() });
        wait(&mut world, 5 * SECOND);
        assert_eq!([1, 3].map(|node| status(&world, node)), [(2, true), (1, false)]);
    }
}
