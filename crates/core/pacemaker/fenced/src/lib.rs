//! The fencer: the part that keeps data from being written twice.
//!
//! It knows fence devices, asks all nodes which of theirs can fence a target, has one of
//! them do it, and tells everybody what came of it. When in doubt it says "not fenced".
//!
//! ```text
//!   clients ─▶ [Fencer] ─ owns ─▶ [Engine] ─▶ agents to start
//!   peers   ─▶    │                  ▲
//!   CIB     ─▶    └─ [Reading] ──────┘  devices, topology: what the configuration says
//! ```
//!
//! [`Engine`] is all of the protocol and none of the transport: names of peers, texts,
//! children and time. [`Fencer`] puts it behind the daemon's edge. Which devices this
//! node may use is decided by the scheduler's own rules, in a job ([`Reading`]).
//!
//! `docs/spec/fencer.md` has the rules.
//!
//! Sources: `daemons/fenced` and `lib/fencing` of Pacemaker 2.1.9 and 2.1.5, and Debian's
//! fencer as observed.

mod config;
mod daemon;
pub mod engine;
mod permit;
mod read_config;
mod record;
mod timers;

pub use config::Config;
pub use daemon::Fencer;
pub use engine::Engine;
pub use read_config::{Configured, Reading};

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "FENCE-1/remove",
    "FENCE-1/weaken",
    "FENCE-2/remove",
    "FENCE-2/weaken",
    "FENCE-3/remove",
    "FENCE-3/weaken",
    "FENCE-4/remove",
    "FENCE-4/weaken",
    "FENCE-5/remove",
    "FENCE-5/weaken",
    "FENCE-6/remove",
    "FENCE-6/weaken",
    "FENCE-9/remove",
    "FENCE-9/weaken",
    "FENCE-26/remove",
    "FENCE-26/weaken",
    "FENCE-28/remove",
    "FENCE-28/weaken",
    "FENCE-29/remove",
    "FENCE-29/weaken",
    "FENCE-30/remove",
    "FENCE-30/weaken",
    "FENCE-31/remove",
    "FENCE-31/weaken",
    "FENCE-32/remove",
    "FENCE-32/weaken",
    "FENCE-35/remove",
    "FENCE-35/weaken",
];
