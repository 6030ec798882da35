//! A quarter of a large knet ring restarts under CPG load, and no other node is lost.
//!
//! These tests drive the world themselves. A campaign tests for recovery after every observation,
//! which is too slow at this size.

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::observe::{Event, Node, PowerCause};
use scenario::ObservedState;
use scenario::checkers::Settings;

use super::CorosyncCampaign;
use crate::campaign::draw::{MILLI, SECOND};
use crate::campaign::{AnyShape, Plan, RSC, Recovery, Subject, ring_obstacle};
use crate::stacks::corosync::knet::KnetShape;
use crate::stacks::corosync::shape::{Shape, Work};
use crate::{Config, World};

const TIMEOUT_NS: u64 = 400 * SECOND;

#[derive(Clone, Copy)]
enum Downtime {
    Seconds(u64),
    /// Until the survivors have formed a ring and exchanged messages in it.
    UntilEvicted,
}

#[test]
fn a_quarter_of_24_nodes_is_evicted_and_rejoins() {
    restart_a_quarter(24, default_token_ms(24), Downtime::UntilEvicted);
}

#[test]
#[ignore = "long: simulates 128 nodes"]
fn a_quarter_of_128_nodes_restarts() {
    restart_a_quarter(128, default_token_ms(128), Downtime::Seconds(5));
}

/// The default timers would require simulating 102 s of join messages between all nodes.
#[test]
#[ignore = "long: simulates 128 nodes"]
fn a_quarter_of_128_nodes_is_evicted_and_rejoins() {
    restart_a_quarter(128, 5000, Downtime::UntilEvicted);
}

/// The timeout that results from the defaults of `token` and `token_coefficient`.
fn default_token_ms(nodes: u32) -> u32 {
    3000 + (nodes - 2) * 650
}

fn restart_a_quarter(nodes: u32, token_ms: u32, downtime: Downtime) {
    // The whole ring sends about ten messages per second.
    let work = Work { mean_ms: u64::from(nodes) * 100, ..Work::quiet() };
    let knet = Some(KnetShape::usual(1));
    let shape = AnyShape::new(Shape { knet, token_ms, work, unchanged: 30, ..Shape::plain() });
    let plan = Plan { nodes, shape, faults: Vec::new(), ..CorosyncCampaign.plan(1, None) };
    let mut world = World::new(Config::new(plan.seed, nodes, RSC), CorosyncCampaign.stack(&plan));
    let all = world.nodes();
    let (quarter, survivors): (Vec<Node>, Vec<Node>) =
        all.iter().copied().partition(|node| node.0 % 4 == 1);
    let (stopped, killed): (Vec<Node>, Vec<Node>) =
        quarter.into_iter().partition(|node| node.0 % 8 == 1);

    all.iter().for_each(|node| world.start(*node));
    let formed = form_and_deliver(&mut world, &all);
    stopped.iter().for_each(|node| world.stop(*node));
    killed.iter().for_each(|node| world.power_off(*node, PowerCause::Fault));
    match downtime {
        Downtime::Seconds(seconds) => world.run_until(world.now() + seconds * SECOND),
        Downtime::UntilEvicted => _ = form_and_deliver(&mut world, &survivors),
    }
    stopped.iter().for_each(|node| world.start_after_stop(*node));
    killed.iter().for_each(|node| world.power_on(*node, PowerCause::Operator));
    form_and_deliver(&mut world, &all);

    let quiet_from = world.now();
    world.run_until(quiet_from + 3 * SECOND);
    for seen in &world.observations()[formed..] {
        if let Event::View { members, .. } = &seen.event
            && survivors.contains(&seen.node)
        {
            let lost = survivors.iter().find(|node| !members.contains(*node));
            assert_eq!(lost, None, "a survivor is missing: {seen}");
        }
    }
    let mut settings = Settings::majority(nodes);
    settings.unavailable = world.unable();
    settings.quiet_from = Some(quiet_from);
    settings.settled_at = vec![quiet_from];
    CorosyncCampaign.settings(&plan, &mut settings);
    let violations = scenario::checkers::check(&settings, world.observations());
    assert!(violations.is_empty(), "{violations:#?}");
}

/// Runs until the nodes form a ring, and then until each has received a message from each. Returns
/// the number of observations at the time when the ring had formed.
fn form_and_deliver(world: &mut World, nodes: &[Node]) -> usize {
    let began = world.now();
    let (mut state, mut formed) = (ObservedState::default(), 0);
    while let Some(why) = ring_obstacle(&state, nodes) {
        assert!(world.now() < began + TIMEOUT_NS, "{why}");
        world.run_until(world.now() + 100 * MILLI);
        for seen in &world.observations()[formed..] {
            state.apply(seen);
        }
        formed = world.observations().len();
    }
    let took = Duration::from_nanos(world.now() - began);
    println!("{} nodes form a ring after {took:.1?}", nodes.len());

    let mut missing: BTreeSet<(Node, Node)> =
        nodes.iter().flat_map(|to| nodes.iter().map(move |from| (*to, *from))).collect();
    while let Some((to, from)) = missing.first().copied() {
        assert!(world.now() < began + TIMEOUT_NS, "{to} received nothing from {from}");
        let known = world.observations().len();
        world.run_until(world.now() + SECOND);
        for seen in &world.observations()[known..] {
            if let Event::Deliver { sender, .. } = &seen.event {
                missing.remove(&(seen.node, *sender));
            }
        }
    }
    formed
}
