//! Fault generators for clusters that run Corosync and Pacemaker.

use sansio::Rng;
use scenario::PowerMode;

use super::races;
use crate::Weather;
use crate::campaign::{CrashKind, DrawFault, Fault, FaultGenerator, RSC};
use crate::stacks::whole::{CONTROLLER, Part, Shape};

pub(super) const SECOND: u64 = 1_000_000_000;
const MILLI: u64 = 1_000_000;
/// The longest run time of a healthy agent.
pub(super) const HEALTHY_AGENT_NS: u64 = 200 * MILLI;

/// The controller states of a DC, preceded by that of an election.
pub const ELECTION_AND_DC_STATES: [&str; 6] = [
    "S_ELECTION",
    "S_INTEGRATION",
    "S_FINALIZE_JOIN",
    "S_POLICY_ENGINE",
    "S_TRANSITION_ENGINE",
    "S_IDLE",
];

/// The fault generators for a cluster of this shape.
pub(super) fn for_shape(shape: &Shape) -> Vec<DrawFault> {
    let own = shape.parts.iter().filter_map(|part| match part {
        Part::Ticket(_) => Some(ticket as DrawFault),
        Part::Migrating => Some(migrate),
        Part::Group | Part::Clone | Part::Promotable | Part::Window => None,
    });
    RANDOM_FAULTS.iter().chain(races::ALL).copied().chain(own).collect()
}

/// Adds a few faults, alone or in pairs, with time to recover. Under continuous faults few
/// resources run, so no fault would coincide with a demotion or a migration.
pub(super) fn add_sparse_faults(maker: &mut FaultGenerator, shape: &Shape) {
    let mut targeted = races::ALL.to_vec();
    for part in &shape.parts {
        match part {
            Part::Promotable => targeted.extend([races::dc_dies_in_a_demotion as DrawFault; 6]),
            Part::Migrating => targeted.extend([migrate as DrawFault; 3]),
            Part::Group | Part::Clone | Part::Ticket(_) | Part::Window => {}
        }
    }
    maker.length = 50 * SECOND;
    for at in [7 * SECOND, 32 * SECOND] {
        if let Some(draw) = maker.rng.pick(&targeted).copied() {
            draw(maker, at);
        }
        if maker.rng.chance(600)
            && let Some(draw) = maker.rng.pick(RANDOM_FAULTS).copied()
        {
            let meanwhile = maker.later(at, 1, 3_000);
            draw(maker, meanwhile);
        }
    }
}

/// Routine administration of a healthy cluster.
pub(super) const ROUTINE: &[DrawFault] =
    &[FaultGenerator::leave, edit, raise_feature_set, races::leaves_unprobed, refresh, standby];

const RANDOM_FAULTS: &[DrawFault] = &[
    FaultGenerator::isolate_all,
    FaultGenerator::cut,
    FaultGenerator::disk,
    FaultGenerator::freeze,
    FaultGenerator::kill,
    FaultGenerator::kill_daemon,
    FaultGenerator::kill_daemon,
    FaultGenerator::leave,
    FaultGenerator::one_way,
    FaultGenerator::pause,
    FaultGenerator::slow_local,
    flaky_agents,
    restart_cluster,
    clock_jump,
    lose_dc_while_paused,
    edit,
    raise_feature_set,
    lose_dc,
    lose_dc,
    maintenance,
    refresh,
    standby,
    switch_fails,
    weather,
];

/// A rate per mille: zero half of the time, and otherwise below `max`.
fn share(rng: &mut Rng, max: u64) -> u32 {
    if rng.chance(500) { u32::try_from(rng.below(max)).unwrap_or(0) } else { 0 }
}

/// Loses, duplicates, reorders and delays datagrams. None is corrupted, because Corosync cannot
/// detect that without a key.
fn weather(maker: &mut FaultGenerator, at: u64) {
    let rng = &mut maker.rng;
    let (loss, duplicate, reorder) = (share(rng, 300), share(rng, 300), share(rng, 500));
    let max = rng.pick(&[300_000, 5 * MILLI, 60 * MILLI]).copied().unwrap_or(MILLI);
    let weather = Weather { loss, duplicate, reorder, garble: 0, delay_ns: (50_000, max) };
    maker.add(at, Fault::Weather(weather));
    let end = maker.later(at, 500, 10_000);
    maker.add(end, Fault::HealNetwork);
}

/// Loses the DC in a random state, often just after giving it something to react to.
fn lose_dc(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    match maker.rng.below(3) {
        0 => maker.add(at, Fault::KillDaemon(node, CONTROLLER)),
        1 => maker.leave(at),
        _ => {}
    }
    let state =
        maker.rng.pick(&ELECTION_AND_DC_STATES).copied().unwrap_or(ELECTION_AND_DC_STATES[0]);
    let loss = if maker.rng.chance(500) { CrashKind::Power } else { CrashKind::Process };
    let when = maker.later(at, 1, 1_000);
    maker.add(when, Fault::LoseIn(CONTROLLER, state, loss));
}

/// The DC is lost while a daemon on one node is paused, so that node misses the election or cannot
/// join.
fn lose_dc_while_paused(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    let daemon = if maker.rng.chance(500) {
        CONTROLLER
    } else {
        maker.add(at, Fault::KillDaemon(node, CONTROLLER));
        "pacemaker-based"
    };
    maker.add(at, Fault::Pause(node, daemon));
    let when = maker.later(at, 1, 500);
    maker.add(when, Fault::LoseIn(CONTROLLER, "S_IDLE", CrashKind::Process));
    let end = maker.later(at, 5_000, 15_000);
    maker.add(end, Fault::Resume(node, daemon));
}

/// The whole cluster is shut down and started again, and stops may fail.
fn restart_cluster(maker: &mut FaultGenerator, at: u64) {
    let shares = [0, share(&mut maker.rng, 900), 0, 0];
    maker.add(at, Fault::Agents(shares, HEALTHY_AGENT_NS));
    for node in maker.nodes.clone() {
        let when = maker.later(at, 1, 1_500);
        maker.add(when, Fault::Stop(node));
        let start = maker.later(when, 5_000, 15_000);
        maker.add(start, Fault::Start(node));
    }
    let end = maker.later(at, 3_000, 8_000);
    maker.add(end, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
}

/// Agents are slow or fail for a while, and a node may shut down meanwhile.
fn flaky_agents(maker: &mut FaultGenerator, at: u64) {
    let rng = &mut maker.rng;
    let shares = [share(rng, 400), share(rng, 400), share(rng, 400), share(rng, 200)];
    let max = rng.pick(&[HEALTHY_AGENT_NS, SECOND, 6 * SECOND]).copied().unwrap_or(SECOND);
    maker.add(at, Fault::Agents(shares, max));
    if maker.rng.chance(500) {
        let when = maker.later(at, 1, 1_000);
        maker.leave(when);
    }
    let end = maker.later(at, 1_000, 12_000);
    maker.add(end, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
}

/// A node is lost while its power switch fails or hangs.
fn switch_fails(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    let mode = if maker.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
    maker.add(at, Fault::Switch(node, mode));
    let lost = maker.later(at, 1, 2_000);
    maker.add(lost, Fault::Kill(node));
    let end = maker.later(lost, 1_000, 15_000);
    maker.add(end, Fault::Switch(node, PowerMode::Ok));
}

fn clock_jump(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    let by = i64::try_from(maker.rng.below(200 * SECOND)).unwrap_or(0) - 100_000_000_000;
    maker.add(at, Fault::Calendar(node, by));
}

/// Has a node's administrator execute a command, and undo it later.
fn order(maker: &mut FaultGenerator, at: u64, order: &str, undo: &str) {
    let node = maker.node();
    maker.add(at, Fault::Order(node, order.into()));
    let end = maker.later(at, 1_000, 15_000);
    maker.add(end, Fault::Order(node, undo.into()));
}

fn standby(maker: &mut FaultGenerator, at: u64) {
    order(maker, at, "standby on", "standby off");
}

fn maintenance(maker: &mut FaultGenerator, at: u64) {
    order(maker, at, "maintenance on", "maintenance off");
}

fn ticket(maker: &mut FaultGenerator, at: u64) {
    order(maker, at, "ticket true", "ticket false");
}

/// Bans the migrating resource from some nodes, and sometimes kills a node during the migration.
fn migrate(maker: &mut FaultGenerator, at: u64) {
    for node in maker.nodes.clone() {
        if maker.rng.chance(500) {
            maker.add(at, Fault::Order(node, "move vm".into()));
        }
    }
    if maker.rng.chance(300) {
        let when = maker.later(at, 1, 1_000);
        maker.kill(when);
    }
}

fn edit(maker: &mut FaultGenerator, at: u64) {
    let (node, value) = (maker.node(), maker.rng.below(100));
    maker.add(at, Fault::Order(node, format!("edit {value}")));
}

/// Raises the CIB's feature set, as after the upgrade of the last node.
fn raise_feature_set(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    maker.add(at, Fault::Order(node, "level".into()));
}

/// Clears a resource's history on a node, possibly while an action is in flight.
fn refresh(maker: &mut FaultGenerator, at: u64) {
    let node = maker.node();
    let rsc = maker.rng.pick(&[RSC, RSC, "db", "vm", "ping", "app"]).copied().unwrap_or(RSC);
    maker.add(at, Fault::Order(node, format!("refresh {rsc}")));
}
