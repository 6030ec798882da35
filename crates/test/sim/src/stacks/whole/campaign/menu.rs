//! What can happen to a cluster of the whole resource manager.

use sansio::Rng;
use scenario::PowerMode;

use super::moments;
use crate::Weather;
use crate::campaign::{Draw, Fault, Loss, Maker, RSC};
use crate::stacks::whole::{CONTROLLER, Part, Shape};

pub(super) const SECOND: u64 = 1_000_000_000;
const MILLI: u64 = 1_000_000;
/// The longest call of an agent that is well.
pub(super) const QUICK_AGENT: u64 = 200 * MILLI;

/// The states in which a controller decides, or may be about to.
pub const DECIDES: [&str; 6] = [
    "S_ELECTION",
    "S_INTEGRATION",
    "S_FINALIZE_JOIN",
    "S_POLICY_ENGINE",
    "S_TRANSITION_ENGINE",
    "S_IDLE",
];

/// What can happen to a cluster of this shape.
pub(super) fn of(shape: &Shape) -> Vec<Draw> {
    let own = shape.parts.iter().filter_map(|part| match part {
        Part::Ticket(_) => Some(ticket as Draw),
        Part::Migrating => Some(migrate),
        Part::Group | Part::Clone | Part::Promotable => None,
    });
    MENU.iter().chain(moments::ALL).copied().chain(own).collect()
}

/// Few faults, alone or in pairs, with time to recover. Where one follows the other all the time
/// little runs, and no fault meets a demotion or a migration.
pub(super) fn calmly(maker: &mut Maker, shape: &Shape) {
    let mut aimed = moments::ALL.to_vec();
    for part in &shape.parts {
        match part {
            Part::Promotable => aimed.extend([moments::dc_dies_in_a_demotion as Draw; 6]),
            Part::Migrating => aimed.extend([migrate as Draw; 3]),
            Part::Group | Part::Clone | Part::Ticket(_) => {}
        }
    }
    maker.length = 50 * SECOND;
    for at in [7 * SECOND, 32 * SECOND] {
        if let Some(draw) = maker.rng.pick(&aimed).copied() {
            draw(maker, at);
        }
        if maker.rng.chance(600)
            && let Some(draw) = maker.rng.pick(MENU).copied()
        {
            let meanwhile = maker.later(at, 1, 3_000);
            draw(maker, meanwhile);
        }
    }
}

/// What administrators do to a healthy cluster.
pub(super) const ROUTINE: &[Draw] =
    &[Maker::leave, edit, level, moments::leaves_unprobed, refresh, standby];

const MENU: &[Draw] = &[
    Maker::all_apart,
    Maker::cut,
    Maker::disk,
    Maker::freeze,
    Maker::kill,
    Maker::kill_daemon,
    Maker::kill_daemon,
    Maker::leave,
    Maker::one_way,
    Maker::pause,
    Maker::slow_local,
    agents,
    all_leave,
    calendar,
    deaf,
    edit,
    level,
    lose_dc,
    lose_dc,
    maintenance,
    refresh,
    standby,
    switch,
    weather,
];

fn share(rng: &mut Rng, most: u64) -> u32 {
    if rng.chance(500) { u32::try_from(rng.below(most)).unwrap_or(0) } else { 0 }
}

/// Without keys nobody can tell what was garbled on its way.
fn weather(maker: &mut Maker, at: u64) {
    let rng = &mut maker.rng;
    let (loss, duplicate, reorder) = (share(rng, 300), share(rng, 300), share(rng, 500));
    let most = rng.pick(&[300_000, 5 * MILLI, 60 * MILLI]).copied().unwrap_or(MILLI);
    let weather = Weather { loss, duplicate, reorder, garble: 0, delay_ns: (50_000, most) };
    maker.add(at, Fault::Weather(weather));
    let end = maker.later(at, 500, 10_000);
    maker.add(end, Fault::HealNetwork);
}

/// Something is to be decided, and who decides is lost while he does.
fn lose_dc(maker: &mut Maker, at: u64) {
    let node = maker.node();
    match maker.rng.below(3) {
        0 => maker.add(at, Fault::KillDaemon(node, CONTROLLER)),
        1 => maker.leave(at),
        _ => {}
    }
    let state = maker.rng.pick(&DECIDES).copied().unwrap_or(DECIDES[0]);
    let loss = if maker.rng.chance(500) { Loss::Power } else { Loss::Process };
    let when = maker.later(at, 1, 1_000);
    maker.add(when, Fault::LoseIn(CONTROLLER, state, loss));
}

/// Who decides is lost, and a node does not hear of it, or cannot join.
fn deaf(maker: &mut Maker, at: u64) {
    let node = maker.node();
    let daemon = if maker.rng.chance(500) {
        CONTROLLER
    } else {
        maker.add(at, Fault::KillDaemon(node, CONTROLLER));
        "pacemaker-based"
    };
    maker.add(at, Fault::Pause(node, daemon));
    let when = maker.later(at, 1, 500);
    maker.add(when, Fault::LoseIn(CONTROLLER, "S_IDLE", Loss::Process));
    let end = maker.later(at, 5_000, 15_000);
    maker.add(end, Fault::Resume(node, daemon));
}

/// The whole cluster is shut down and started again, and stops may fail.
fn all_leave(maker: &mut Maker, at: u64) {
    let shares = [0, share(&mut maker.rng, 900), 0, 0];
    maker.add(at, Fault::Agents(shares, QUICK_AGENT));
    for node in maker.nodes.clone() {
        let when = maker.later(at, 1, 1_500);
        maker.add(when, Fault::Stop(node));
        let start = maker.later(when, 5_000, 15_000);
        maker.add(start, Fault::Start(node));
    }
    let end = maker.later(at, 3_000, 8_000);
    maker.add(end, Fault::Agents([0; 4], QUICK_AGENT));
}

fn agents(maker: &mut Maker, at: u64) {
    let rng = &mut maker.rng;
    let shares = [share(rng, 400), share(rng, 400), share(rng, 400), share(rng, 200)];
    let most = rng.pick(&[QUICK_AGENT, SECOND, 6 * SECOND]).copied().unwrap_or(SECOND);
    maker.add(at, Fault::Agents(shares, most));
    if maker.rng.chance(500) {
        let when = maker.later(at, 1, 1_000);
        maker.leave(when);
    }
    let end = maker.later(at, 1_000, 12_000);
    maker.add(end, Fault::Agents([0; 4], QUICK_AGENT));
}

/// A node is lost while its switch does not do what it should.
fn switch(maker: &mut Maker, at: u64) {
    let node = maker.node();
    let mode = if maker.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
    maker.add(at, Fault::Switch(node, mode));
    let lost = maker.later(at, 1, 2_000);
    maker.add(lost, Fault::Kill(node));
    let end = maker.later(lost, 1_000, 15_000);
    maker.add(end, Fault::Switch(node, PowerMode::Ok));
}

fn calendar(maker: &mut Maker, at: u64) {
    let node = maker.node();
    let by = i64::try_from(maker.rng.below(200 * SECOND)).unwrap_or(0) - 100_000_000_000;
    maker.add(at, Fault::Calendar(node, by));
}

/// The administrator of a node does something, and undoes it later.
fn order(maker: &mut Maker, at: u64, order: &str, undo: &str) {
    let node = maker.node();
    maker.add(at, Fault::Order(node, order.into()));
    let end = maker.later(at, 1_000, 15_000);
    maker.add(end, Fault::Order(node, undo.into()));
}

fn standby(maker: &mut Maker, at: u64) {
    order(maker, at, "standby on", "standby off");
}

fn maintenance(maker: &mut Maker, at: u64) {
    order(maker, at, "maintenance on", "maintenance off");
}

fn ticket(maker: &mut Maker, at: u64) {
    order(maker, at, "ticket true", "ticket false");
}

/// What migrates may not stay, and something may happen to either node meanwhile.
fn migrate(maker: &mut Maker, at: u64) {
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

fn edit(maker: &mut Maker, at: u64) {
    let (node, value) = (maker.node(), maker.rng.below(100));
    maker.add(at, Fault::Order(node, format!("edit {value}")));
}

/// After an upgrade of the last node all speak what it can.
fn level(maker: &mut Maker, at: u64) {
    let node = maker.node();
    maker.add(at, Fault::Order(node, "level".into()));
}

/// What a node knows of a resource is forgotten, perhaps while something is done to it.
fn refresh(maker: &mut Maker, at: u64) {
    let node = maker.node();
    let rsc = maker.rng.pick(&[RSC, RSC, "db", "vm", "ping", "app"]).copied().unwrap_or(RSC);
    maker.add(at, Fault::Order(node, format!("refresh {rsc}")));
}
