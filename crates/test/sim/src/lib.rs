//! The deterministic cluster simulator. One seed gives one trace, and nothing is read from outside.
//!
//! ```text
//!   cli ─▶ stacks ─┬─▶ campaign ──┬─▶ engine ─▶ observations ─▶ checkers (crate `scenario`)
//!                  └─▶ scenarios ─┘
//! ```
//!
//! | Module | Its job |
//! |---|---|
//! | `engine` | [`World`] simulates nodes, clocks, disks, the network, agents and the power switch. It runs the daemons of any [`Stack`]. |
//! | [`campaign`] | Draws a plan of faults from a seed, runs and checks it, shrinks failures and searches for mutants. |
//! | `scenarios` | [`ScenarioWorld`] executes the steps of a scenario file in a world. |
//! | [`stacks`] | What the nodes run. Each stack has its daemons, clients, faults and extra checks. [`stacks::STACKS`] lists them. |
//! | [`cli`] | The command line of `cargo xtask sim`. |
//! | [`cib_disk`] | A separate simulation, without a world, of power losses during the CIB's file operations. |
//!
//! Imports follow the arrows, so the engine and the campaign machinery know no particular stack.

pub mod campaign;
pub mod cib_disk;
pub mod cli;
mod engine;
mod scenarios;
pub mod stacks;

pub use engine::disk::{Disk, DiskWeather};
pub use engine::limits::Limits;
pub use engine::machine::{DaemonMachine, Machine, MachineWrapper};
pub use engine::network::{Network, Weather};
pub use engine::stack::{
    AgentCall, BootContext, ClusterLayout, Coverage, DaemonSpec, RemoteNode, ResourceAction, Stack,
};
pub use engine::trace::{Trace, TraceRetention};
pub use engine::world::{AgentWeather, Config, Counters, ProcessWeather, World};
pub use scenarios::{Outcome, ScenarioWorld};

/// With glibc's allocator, a fifth of a campaign's time is spent on allocation. The library sets
/// the allocator, so that the tests use it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
