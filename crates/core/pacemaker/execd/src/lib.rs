//! The executor, `pacemaker-execd`, as a core: it runs resource agents and alert agents.
//!
//! Clients register resources and request actions on them. Each resource runs one action at a time,
//! in the order of the requests. A recurring action repeats when its interval has passed since it
//! completed. Results reach the clients as notifications. The executor only reports a failure, and
//! leaves the recovery to the scheduler.
//!
//! ```text
//!   requests ─▶ [Executor] ─▶ replies, notifications
//!                │  ▲
//!                │  └── exits of agents, replies of systemd and the fencer
//!                └────▶ agents to start or kill, calls to systemd and the fencer
//! ```
//!
//! The core starts no process itself. It outputs a [`sansio::edge::Spawn`], and receives the exit
//! as an input. [`agents::standard`] defines how each class of agent is called and what its exit
//! statuses mean. `docs/spec/executor.md` has the requirements.
//!
//! The module [`remoted`] is the core of `pacemaker-remoted`, which wraps an [`Executor`] for a
//! Pacemaker Remote node.
//!
//! Sources: `daemons/execd`, `lib/services` and `lib/lrmd` of Pacemaker 2.1.9 and 2.1.5, and the
//! replies of Debian's 2.1.5 to the same requests (`crates/test/compare/src/execd`).

mod config;
mod daemon;
mod record;
pub mod remoted;
mod request;
mod systemd;

pub use config::Config;
pub use daemon::Executor;

/// The mutants that the specification defines for the local executor.
#[cfg(all(test, debug_assertions))]
const MUTANTS: &[&str] = &[
    "CLAIM-4/remove",
    "CLAIM-4/weaken",
    "EXE-1/remove",
    "EXE-1/weaken",
    "EXE-2/remove",
    "EXE-2/weaken",
    "EXE-3/remove",
    "EXE-3/weaken",
    "EXE-4/remove",
    "EXE-4/weaken",
    "EXE-14/remove",
    "EXE-14/weaken",
];
