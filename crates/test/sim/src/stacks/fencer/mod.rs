//! The stack `fencer`: fencers that talk to each other, in a room whose power switches know
//! the truth.
//!
//! The room is small: no daemon but the fencer's engine, no sockets, a ring that delivers in
//! one order. So a seed costs milliseconds, and thousands of lives are lived where whole
//! clusters manage some. The whole fencer stands in `whole`.
//!
//! A model of the controller stands in each node: where it has the majority it has the lost
//! node fenced that ran the service, and starts the service elsewhere when it is told that
//! this was done.

pub(super) mod campaign;
mod life;
#[cfg(test)]
mod rejoins;
mod room;
pub mod shape;
#[cfg(test)]
mod talks;

use agents::fence::DeviceDefinition;
use fenced::Engine;
use fenced::engine::{LevelTarget, TopologyLevel};
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;
use crate::engine::stack::{AgentCall, Boot, Coverage, DaemonSpec, Stack};

pub(crate) use life::live;
pub(crate) use room::Manner;

/// The daemon's name in plans and counters.
pub const NAME: &str = "fencer";

/// What is counted of the fencers; they live in a room of their own, not in a [`crate::World`].
pub(crate) struct Fencers;

impl Stack for Fencers {
    fn name(&self) -> &'static str {
        NAME
    }

    fn daemons(&self) -> &[DaemonSpec] {
        &[DaemonSpec { name: NAME, services: &[], datagrams: false }]
    }

    fn boot(&self, _: usize, _: &Boot<'_>) -> Box<dyn Machine> {
        unreachable!("plans of fencers are lived in a room")
    }

    fn coverage(&self, _: usize) -> Coverage {
        Coverage { states: Engine::OPERATION_STATES.to_vec(), timers: Engine::TIMERS.to_vec() }
    }

    fn agent(&self, _: &Spawn) -> Option<AgentCall> {
        None
    }
}

/// As the fencers know a node.
fn name(node: Node) -> String {
    format!("n{}", node.0)
}

/// A device of the room's switches.
fn device(id: &str, pairs: &[(&str, &str)]) -> DeviceDefinition {
    let agent = match id {
        "watchdog" => "fence_watchdog",
        _ if id.starts_with("scsi") => "fence_scsi",
        _ => "fence_power",
    };
    let params = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let params = params.collect();
    DeviceDefinition { id: id.into(), agent: agent.into(), params, ..DeviceDefinition::default() }
}

fn level(target: &str, index: i32, devices: &[&str]) -> TopologyLevel {
    let whom = Some(LevelTarget::Name(target.into()));
    let devices = devices.iter().map(|id| (*id).to_owned()).collect();
    TopologyLevel { target: whom, index, id: Some(format!("{target}-{index}")), devices }
}
