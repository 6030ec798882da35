//! Faults at the worst moment: each opens a window that chance seldom hits, and strikes in it.

use std::collections::BTreeSet;

use sansio::observe::Node;
use scenario::PowerMode;

use super::menu::{QUICK_AGENT, SECOND};
use crate::campaign::{Draw, Fault, Loss, Maker, RSC};
use crate::stacks::whole::CONTROLLER;

pub(super) const ALL: &[Draw] = &[
    controller_dies_in_a_move,
    controllers_begin_apart,
    failure_rests,
    fencers_die,
    leaves_unprobed,
    lost_while_leaving,
    probes_fail_apart,
    result_never_comes,
    split_in_a_move,
];

/// Agents take their time for a while, and so many of 1000 starts, stops and monitors fail.
fn slow_agents(maker: &mut Maker, at: u64, [starts, stops, monitors]: [u32; 3]) {
    maker.add(at, Fault::Agents([starts, stops, monitors, 0], 2 * SECOND));
    maker.add(at + 6 * SECOND, Fault::Agents([0; 4], QUICK_AGENT));
}

/// The end of a fault that has to outlast a timeout. One that begins late is cut short by the
/// healing, or there would be no end of faults.
fn outlasts(maker: &mut Maker, end: u64, fault: Fault) {
    maker.add(end, fault);
    maker.length = maker.length.max(end.min(100 * SECOND));
}

/// Each node is alone for a while.
fn apart(maker: &mut Maker, at: u64) {
    let alone = maker.nodes.iter().map(|node| BTreeSet::from([*node])).collect();
    maker.add(at, Fault::Cut(alone));
    maker.add(at + 10 * SECOND, Fault::HealNetwork);
}

/// All that runs on a node moves away, slowly; gives the node and a time in the middle of that.
fn in_a_move(maker: &mut Maker, at: u64, failures: [u32; 3]) -> (Node, u64) {
    let node = maker.node();
    slow_agents(maker, at, failures);
    maker.add(at, Fault::Order(node, "standby on".into()));
    (node, maker.later(at, 100, 3_000))
}

fn on_all(maker: &mut Maker, at: u64, fault: impl Fn(Node) -> Fault) {
    for node in maker.nodes.clone() {
        maker.add(at, fault(node));
    }
}

pub(super) fn controller_dies_in_a_move(maker: &mut Maker, at: u64) {
    let (source, middle) = in_a_move(maker, at, [0; 3]);
    let victim = if maker.rng.chance(500) { source } else { maker.node() };
    maker.add(middle, Fault::KillDaemon(victim, CONTROLLER));
    maker.add(middle, Fault::Order(source, "standby off".into()));
}

/// Probes have found all instances running. Then the promoted role is driven from node to node,
/// agents are slow or fail, and the next DC knows of that what a join tells it.
pub(super) fn dc_dies_in_a_demotion(maker: &mut Maker, at: u64) {
    on_all(maker, at, |node| Fault::Order(node, "refresh db".into()));
    let failures = maker.rng.pick(&[[0; 3], [500, 0, 0], [0, 700, 0]]).copied().unwrap_or_default();
    let mut turn = at + SECOND;
    for node in maker.nodes.clone() {
        slow_agents(maker, turn, failures);
        maker.add(turn, Fault::Order(node, "standby on".into()));
        if maker.rng.chance(500) {
            let middle = maker.later(turn, 50, 500);
            maker.add(middle, Fault::LoseIn(CONTROLLER, "S_TRANSITION_ENGINE", Loss::Process));
        }
        turn += 6 * SECOND;
        outlasts(maker, turn, Fault::Order(node, "standby off".into()));
    }
}

pub(super) fn split_in_a_move(maker: &mut Maker, at: u64) {
    let (source, middle) = in_a_move(maker, at, [0; 3]);
    apart(maker, middle);
    maker.add(middle, Fault::Order(source, "standby off".into()));
}

/// A start or a stop fails, and nobody may see to it until failures are forgotten.
fn failure_rests(maker: &mut Maker, at: u64) {
    let (source, middle) = in_a_move(maker, at, [1000, 400, 0]);
    maker.add(middle, Fault::Order(source, "maintenance on".into()));
    maker.add(middle, Fault::Order(source, "standby off".into()));
    outlasts(maker, middle + 30 * SECOND, Fault::Order(source, "maintenance off".into()));
}

/// An executor stands still for longer than an action's timeout and `cluster-delay`.
pub(super) fn result_never_comes(maker: &mut Maker, at: u64) {
    let (node, _) = in_a_move(maker, at, [0; 3]);
    maker.add(at, Fault::Pause(node, "pacemaker-execd"));
    outlasts(maker, at + 85 * SECOND, Fault::Resume(node, "pacemaker-execd"));
}

fn lost_while_leaving(maker: &mut Maker, at: u64) {
    let node = maker.node();
    slow_agents(maker, at, [0; 3]);
    maker.add(at, Fault::Stop(node));
    let lost = maker.later(at, 1, 1_500);
    maker.add(lost, Fault::Kill(node));
    maker.add(lost + 8 * SECOND, Fault::Boot(node));
    maker.add(lost + 8 * SECOND, Fault::Start(node));
}

/// A node is stopped when it has just forgotten what it runs.
pub(super) fn leaves_unprobed(maker: &mut Maker, at: u64) {
    let node = maker.node();
    slow_agents(maker, at, [0; 3]);
    let (forgets, leaves) = (maker.later(at, 1, 20), maker.later(at, 1, 20));
    maker.add(forgets, Fault::Order(node, format!("refresh {RSC}")));
    maker.add(leaves, Fault::Stop(node));
    maker.add(at + 10 * SECOND, Fault::Start(node));
}

/// A node is lost, its switch does not do it, and the fencers die over that.
pub(super) fn fencers_die(maker: &mut Maker, at: u64) {
    let node = maker.node();
    let mode = if maker.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
    maker.add(at, Fault::Switch(node, mode));
    maker.add(at, Fault::Kill(node));
    let asked = maker.later(at, 1_000, 5_000);
    on_all(maker, asked, |node| Fault::KillDaemon(node, "pacemaker-fenced"));
    maker.add(at + 10 * SECOND, Fault::Switch(node, PowerMode::Ok));
}

/// The network falls apart before the controllers have found each other.
pub(super) fn controllers_begin_apart(maker: &mut Maker, at: u64) {
    on_all(maker, at, |node| Fault::KillDaemon(node, CONTROLLER));
    if maker.rng.chance(500) {
        on_all(maker, at, |node| Fault::KillDaemon(node, "pacemaker-based"));
    }
    let cut = maker.later(at, 1, 2_500);
    apart(maker, cut);
}

pub(super) fn probes_fail_apart(maker: &mut Maker, at: u64) {
    apart(maker, at);
    let (node, alone) = (maker.node(), at + 3 * SECOND);
    slow_agents(maker, alone, [0, 0, 700]);
    maker.add(alone, Fault::Order(node, format!("refresh {RSC}")));
}
