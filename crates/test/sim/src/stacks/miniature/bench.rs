//! `sim --bench`: measures the engine's speed on the miniature, whose daemons cost little.

use std::time::Instant;

use super::Miniature;
use crate::{Config, World};

const SECOND: u64 = 1_000_000_000;
/// How long a world runs before the measurement, and how long it is measured.
const WARM_S: u64 = 10;
const MEASURED_S: u64 = 60;

/// Prints the simulated node-seconds per second of wall time, on one thread, for 5 and 32 nodes
/// without faults. Each cluster has a resource, and each node a client that sends messages.
pub(crate) fn bench() {
    for nodes in [5, 32] {
        let mut world = started_world(nodes);
        world.run_until(WARM_S * SECOND);
        let (sent, lines) = (sent(&world), world.trace().count());
        let started = Instant::now();
        world.run_until((WARM_S + MEASURED_S) * SECOND);
        let took = started.elapsed().as_secs_f64();
        let node_seconds = MEASURED_S as f64 * f64::from(nodes);
        println!(
            "{nodes:>2} nodes: {:>9.0} simulated node-seconds per second ({} datagrams and {} \
             trace lines in {took:.3} s)",
            node_seconds / took,
            self::sent(&world) - sent,
            world.trace().count() - lines
        );
        check(&world, nodes);
    }
}

/// Times all checkers on the run's observations.
fn check(world: &World, nodes: u32) {
    let trace = world.observations();
    let started = Instant::now();
    let found = scenario::checkers::check(&scenario::checkers::Settings::majority(nodes), trace);
    assert!(found.is_empty(), "a peaceful run breaks no rule: {found:?}");
    let took = started.elapsed().as_secs_f64();
    println!("{nodes:>2} nodes: all checkers over {} observations in {took:.3} s", trace.len());
}

fn started_world(nodes: u32) -> World {
    let mut world =
        World::new(Config::new(1, nodes, "rsc"), Box::new(Miniature { chatter_ms: Some(1000) }));
    for node in world.nodes() {
        world.start(node);
    }
    world
}

fn sent(world: &World) -> u64 {
    world.counters.events.get("datagram: sent").copied().unwrap_or(0)
}
