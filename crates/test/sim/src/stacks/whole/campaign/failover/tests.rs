//! The failover time with `max_pause`, on the default network with delays of 50 to 300 µs.

use std::time::Duration;

use sansio::observe::{PowerCause, Step};

use super::*;
use crate::Config;
use crate::campaign::CLIENT;
use crate::stacks::whole::CONTROLLER;

const PAUSE_MS: u64 = 2000;
const LIMIT: Duration = Duration::from_millis(PAUSE_MS + 300);

#[test]
fn max_pause_bounds_the_failover_of_3_nodes() {
    assert_failover_times(3);
}

#[test]
fn max_pause_bounds_the_failover_of_8_nodes() {
    assert_failover_times(8);
}

#[test]
fn max_pause_bounds_the_failover_of_16_nodes() {
    assert_failover_times(16);
}

fn assert_failover_times(nodes: u32) {
    let mut world = start(nodes);
    let [member_time, dc_time] = [false, true].map(|is_dc| fail_over(&mut world, is_dc));

    let quiet_from = world.now();
    world.run_until(quiet_from + 3 * SECOND);
    let mut settings = Settings::majority(nodes);
    settings.unavailable = world.unable();
    settings.quiet_from = Some(quiet_from);
    settings.settled_at = vec![quiet_from];
    crate::stacks::whole::campaign::common_settings(&mut settings, TOKEN_MS, false);
    let violations = scenario::checkers::check(&settings, world.observations());
    assert!(violations.is_empty(), "{violations:#?}");
    assert_eq!(dc::duplicate_dc(world.observations(), &settings), None);

    let times = format!("{nodes} nodes: a member {member_time:.3?}, the DC {dc_time:.3?}");
    println!("{times}");
    assert!(member_time.max(dc_time) <= LIMIT, "{times}; the limit is {LIMIT:?}");
}

fn start(nodes: u32) -> World {
    let shape = Shape { nodes, is_sticky: true, ..Shape::default() };
    let ring = CorosyncShape {
        token_ms: TOKEN_MS,
        knet: Some(KnetShape::usual(1)),
        max_pause_ms: Some(PAUSE_MS),
        ..shape.corosync_shape()
    };
    let stack = WholeStack {
        corosync: CorosyncStack { shape: ring },
        shape,
        resource: RSC.into(),
        reports_digests: false,
        ..WholeStack::default()
    };
    let mut world = World::new(Config::new(1, nodes, RSC), Box::new(stack));
    // The agents and the power switch take microseconds, so nothing has to be subtracted.
    world.agents.call_ns = (1000, 2000);
    world.agents.switch_ns = (1000, 2000);
    for node in world.nodes() {
        world.start(node);
    }
    settle(&mut world);
    world
}

/// Moves the service to the DC or to a member, and cuts that node's power. Returns the time until
/// the service has started elsewhere.
fn fail_over(world: &mut World, is_dc: bool) -> Duration {
    let state = if is_dc { "S_IDLE" } else { "S_NOT_DC" };
    let nodes = world.nodes();
    let has_state = |node: &Node| world.daemon_state(*node, CONTROLLER) == Some(state);
    let victim = nodes.iter().copied().find(has_state).expect("the cluster has settled");
    for order in ["standby on", "standby off"] {
        for node in nodes.iter().filter(|node| **node != victim) {
            world.order(*node, CLIENT, order).unwrap();
        }
        settle(world);
    }
    assert!(settle(world).holders(RSC).contains(&victim), "the service is not on {victim}");
    assert_eq!(world.daemon_state(victim, CONTROLLER), Some(state));

    let killed = world.now();
    world.power_off(victim, PowerCause::Fault);
    settle(world);
    let started = world.observations().iter().find(|seen| {
        let is_start = matches!(&seen.event, Event::Start { rsc, step: Step::Ok } if rsc == RSC);
        is_start && seen.at > killed && seen.node != victim
    });
    Duration::from_nanos(started.expect("the service starts on another node").at - killed)
}

/// Runs until all nodes form an idle cluster that runs the service.
fn settle(world: &mut World) -> ObservedState {
    let deadline = world.now() + CONVERGE_NS;
    loop {
        world.run_until(world.now() + 3 * SECOND);
        let mut state = ObservedState::default();
        for seen in world.observations() {
            state.apply(seen);
        }
        let problem = membership_problem(world, &state)
            .or_else(|| misplaced_resource(&state, vec![RSC.into()]));
        let Some(problem) = problem else { return state };
        assert!(world.now() < deadline, "{problem}");
    }
}
