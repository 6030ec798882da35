//! The core of `pacemaker-fenced`. Fencing ensures that a node runs no resources, so that the
//! cluster can start them elsewhere without corrupting shared data.
//!
//! The fencer keeps the fence devices and the topology. For each request, it queries all nodes for
//! devices that can fence the target, has a delegate execute them, and broadcasts the result. When
//! in doubt, it reports that the target is not fenced.
//!
//! ```text
//!   clients ─▶ Fencer ─ owns ─▶ Engine ─▶ fence agents
//!   peers   ─▶   │                 ▲
//!   CIB     ─▶   └─ ReadConfigJob ─┘ devices and topology
//! ```
//!
//! [`Engine`] implements the protocol in terms of node names, messages, child processes and time.
//! [`Fencer`] connects it to IPC, Corosync and the CIB. [`ReadConfigJob`] applies the scheduler's
//! rules to determine which devices this node may use.
//!
//! `docs/spec/fencer.md` has the requirements.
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
pub use engine::{Engine, FencingConfig};
pub use read_config::{ReadConfigError, ReadConfigJob};

/// The mutants of the safety requirements in `docs/spec/fencer.md`, which the tests must detect.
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
