//! The executor: the one daemon that touches the machine.
//!
//! Clients register resources and ask for actions on them; each resource has one
//! action at a time, in the order asked; recurring actions come again when their
//! interval has passed since they ended; results go to clients as notifications.
//! It never decides: what failed is told, not repaired.
//!
//! ```text
//!   requests ─▶ [Executor] ─▶ replies, notifications
//!                │  ▲
//!                │  └── how an agent ended, what the fencer answered
//!                └────▶ agents to start and to kill, requests to the fencer
//! ```
//!
//! The core touches no process: it says what to start ([`sansio::edge::Spawn`])
//! and is told how it ended. [`agents::standard`] knows what each standard of agents
//! wants and what its exit statuses mean; `docs/spec/executor.md` has the rules.
//!
//! Sources: `daemons/execd`, `lib/services` and `lib/lrmd` of Pacemaker 2.1.9 and
//! 2.1.5, and what Debian's 2.1.5 does when it is asked the same
//! (`crates/test/compare/src/execd`).

mod config;
mod daemon;
mod request;
mod record;
pub mod remoted;
mod systemd;

pub use config::Config;
pub use daemon::Executor;

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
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
