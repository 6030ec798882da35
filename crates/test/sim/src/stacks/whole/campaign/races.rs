//! Combinations of faults that hit a narrow window, which random plans seldom do.

use std::collections::BTreeSet;

use sansio::observe::Node;
use scenario::PowerMode;

use super::faults::{HEALTHY_AGENT_NS, SECOND};
use crate::campaign::{CrashKind, DrawFault, Fault, FaultGenerator, RSC};
use crate::stacks::whole::CONTROLLER;

pub(super) const ALL: &[DrawFault] = &[
    controller_dies_in_a_move,
    controllers_begin_apart,
    failure_expires_in_maintenance,
    fencers_die,
    leaves_unprobed,
    lost_while_leaving,
    probes_fail_apart,
    result_never_comes,
    split_in_a_move,
];

/// Makes agents slow for 6 s. The array has the failure rates, per mille, of starts, stops and
/// monitors.
fn slow_agents(maker: &mut FaultGenerator, at: u64, [starts, stops, monitors]: [u32; 3]) {
    maker.add(at, Fault::Agents([starts, stops, monitors, 0], 2 * SECOND));
    maker.add(at + 6 * SECOND, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
}

/// Adds the end of a fault that must outlast a timeout, and extends the plan to include it. The
/// plan is capped at 100 s, because otherwise it could keep growing.
fn add_late_end(maker: &mut FaultGenerator, end: u64, fault: Fault) {
    maker.add(end, fault);
    maker.length = maker.length.max(end.min(100 * SECOND));
}

/// Isolates every node for 10 s.
fn isolate_all(maker: &mut FaultGenerator, at: u64) {
    let alone = maker.nodes.iter().map(|node| BTreeSet::from([*node])).collect();
    maker.add(at, Fault::Cut(alone));
    maker.add(at + 10 * SECOND, Fault::HealNetwork);
}

/// Puts a node in standby while agents are slow. Returns the node, and a time during the move.
fn start_move(maker: &mut FaultGenerator, at: u64, failures: [u32; 3]) -> (Node, u64) {
    let node = maker.node();
    slow_agents(maker, at, failures);
    maker.add(at, Fault::Order(node, "standby on".into()));
    (node, maker.later(at, 100, 3_000))
}

fn on_all(maker: &mut FaultGenerator, at: u64, fault: impl Fn(Node) -> Fault) {
    for node in maker.nodes.clone() {
        maker.add(at, fault(node));
    }
}

pub(super) fn controller_dies_in_a_move(maker: &mut FaultGenerator, at: u64) {
    let (source, middle) = start_move(maker, at, [0; 3]);
    let victim = if maker.rng.chance(500) { source } else { maker.node() };
    maker.add(middle, Fault::KillDaemon(victim, CONTROLLER));
    maker.add(middle, Fault::Order(source, "standby off".into()));
}

/// Probes find all instances running. The promoted role is then moved from node to node while
/// agents are slow or fail, and a new DC learns of it only through the join.
pub(super) fn dc_dies_in_a_demotion(maker: &mut FaultGenerator, at: u64) {
    on_all(maker, at, |node| Fault::Order(node, "refresh db".into()));
    let failures = maker.rng.pick(&[[0; 3], [500, 0, 0], [0, 700, 0]]).copied().unwrap_or_default();
    let mut turn = at + SECOND;
    for node in maker.nodes.clone() {
        slow_agents(maker, turn, failures);
        maker.add(turn, Fault::Order(node, "standby on".into()));
        if maker.rng.chance(500) {
            let middle = maker.later(turn, 50, 500);
            maker.add(middle, Fault::LoseIn(CONTROLLER, "S_TRANSITION_ENGINE", CrashKind::Process));
        }
        turn += 6 * SECOND;
        add_late_end(maker, turn, Fault::Order(node, "standby off".into()));
    }
}

pub(super) fn split_in_a_move(maker: &mut FaultGenerator, at: u64) {
    let (source, middle) = start_move(maker, at, [0; 3]);
    isolate_all(maker, middle);
    maker.add(middle, Fault::Order(source, "standby off".into()));
}

/// A start or stop fails, and maintenance mode prevents recovery until the failure has expired.
fn failure_expires_in_maintenance(maker: &mut FaultGenerator, at: u64) {
    let (source, middle) = start_move(maker, at, [1000, 400, 0]);
    maker.add(middle, Fault::Order(source, "maintenance on".into()));
    maker.add(middle, Fault::Order(source, "standby off".into()));
    add_late_end(maker, middle + 30 * SECOND, Fault::Order(source, "maintenance off".into()));
}

/// An executor is paused for longer than an action's timeout plus `cluster-delay`.
pub(super) fn result_never_comes(maker: &mut FaultGenerator, at: u64) {
    let (node, _) = start_move(maker, at, [0; 3]);
    maker.add(at, Fault::Pause(node, "pacemaker-execd"));
    add_late_end(maker, at + 85 * SECOND, Fault::Resume(node, "pacemaker-execd"));
}

fn lost_while_leaving(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    slow_agents(maker, at, [0; 3]);
    maker.add(at, Fault::Stop(node));
    let lost = maker.later(at, 1, 1_500);
    maker.add(lost, Fault::Kill(node));
    maker.add(lost + 8 * SECOND, Fault::Boot(node));
    maker.add(lost + 8 * SECOND, Fault::Start(node));
}

/// A node shuts down just after a refresh has cleared its resource history.
pub(super) fn leaves_unprobed(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    slow_agents(maker, at, [0; 3]);
    let (refreshed, leaves) = (maker.later(at, 1, 20), maker.later(at, 1, 20));
    maker.add(refreshed, Fault::Order(node, format!("refresh {RSC}")));
    maker.add(leaves, Fault::Stop(node));
    maker.add(at + 10 * SECOND, Fault::Start(node));
}

/// A node is lost, its power switch fails or hangs, and all fencers are killed during the fencing.
pub(super) fn fencers_die(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    let mode = if maker.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
    maker.add(at, Fault::Switch(node, mode));
    maker.add(at, Fault::Kill(node));
    let fencing = maker.later(at, 1_000, 5_000);
    on_all(maker, fencing, |node| Fault::KillDaemon(node, "pacemaker-fenced"));
    maker.add(at + 10 * SECOND, Fault::Switch(node, PowerMode::Ok));
}

/// The network splits before the restarted controllers have found each other.
pub(super) fn controllers_begin_apart(maker: &mut FaultGenerator, at: u64) {
    on_all(maker, at, |node| Fault::KillDaemon(node, CONTROLLER));
    if maker.rng.chance(500) {
        on_all(maker, at, |node| Fault::KillDaemon(node, "pacemaker-based"));
    }
    let cut = maker.later(at, 1, 2_500);
    isolate_all(maker, cut);
}

pub(super) fn probes_fail_apart(maker: &mut FaultGenerator, at: u64) {
    isolate_all(maker, at);
    let (node, alone) = (maker.node(), at + 3 * SECOND);
    slow_agents(maker, alone, [0, 0, 700]);
    maker.add(alone, Fault::Order(node, format!("refresh {RSC}")));
}
