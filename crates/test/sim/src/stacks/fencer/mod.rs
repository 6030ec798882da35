//! The `fencer` stack: a cluster of fencer engines, with power switches that record what really
//! happened to each node.
//!
//! There are no other daemons and no sockets, and messages are delivered in one total order. A seed
//! therefore takes milliseconds, so this stack runs thousands of seeds in the time that `whole`
//! needs for a few. The complete fencer daemon is tested in `whole`.
//!
//! Each node has a model of the controller. In a quorate partition it requests fencing of the lost
//! node that ran the service, and starts the service elsewhere once the fencer reports success.

pub(super) mod campaign;
mod cluster;
#[cfg(test)]
mod rejoins;
mod runner;
pub mod shape;
#[cfg(test)]
mod talks;
#[cfg(test)]
mod unfencing;

use agents::fence::DeviceDefinition;
use fenced::Engine;
use fenced::engine::{LevelTarget, TopologyLevel};
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;
use crate::engine::stack::{AgentCall, BootContext, Coverage, DaemonSpec, Stack};

pub(crate) use cluster::DeviceBehaviour;
pub(crate) use runner::run_plan;

/// The daemon's name in plans and counters.
pub const NAME: &str = "fencer";

/// Declares the fencer's states and timers for coverage. The fencers run in a
/// [`FencerCluster`](cluster::FencerCluster), not in a [`crate::World`].
pub(crate) struct FencerStack;

impl Stack for FencerStack {
    fn name(&self) -> &'static str {
        NAME
    }

    fn daemons(&self) -> &[DaemonSpec] {
        &[DaemonSpec { name: NAME, services: &[], datagrams: false }]
    }

    fn boot(&self, _: usize, _: &BootContext<'_>) -> Box<dyn Machine> {
        unreachable!("plans of fencers are lived in a room")
    }

    fn coverage(&self, _: usize) -> Coverage {
        Coverage { states: Engine::OPERATION_STATES.to_vec(), timers: Engine::TIMERS.to_vec() }
    }

    fn agent(&self, _: &Spawn) -> Option<AgentCall> {
        None
    }
}

fn name(node: Node) -> String {
    format!("n{}", node.0)
}

/// A fence device, whose agent depends on its ID.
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
    let level_target = Some(LevelTarget::Name(target.into()));
    let devices = devices.iter().map(|id| (*id).to_owned()).collect();
    TopologyLevel { target: level_target, index, id: Some(format!("{target}-{index}")), devices }
}
