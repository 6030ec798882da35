//! The parent of Pacemaker's daemons: it starts them, looks after them, and ends
//! them in order; it decides when the node has to leave the cluster, and when the
//! machine has to end.
//!
//! ```text
//!   Connecting ─▶ Searching ─▶ (Waiting for sbd) ─▶ Starting ─▶ Running
//!        │ corosync's map     │ who runs already         │         │ SIGTERM, a request,
//!        ▼ none: exit 69      ▼ is adopted               ▼         ▼ a daemon's exit 100
//!                                            Stopping ─▶ Stopped ─▶ exit 0 or 100
//! ```
//!
//! One step a file: `search` finds who runs, `start` starts the others, `check`
//! asks each in turn whether it answers, `ends` decides what comes of an end,
//! `stop` ends them one after the other, `panic` ends the machine, `requests`
//! answers clients. `docs/spec/pacemakerd.md` has the rules.
//!
//! Nothing here keeps a daemon alive by being alive itself: killed, this process
//! leaves the others at work, and its next life adopts them.
//!
//! Sources: `daemons/pacemakerd` and `lib/common/watchdog.c` of Pacemaker 2.1.5 and
//! 2.1.9, `pacemakerd(8)`, and Debian's daemon as observed.

mod clients;
mod config;
mod daemon;
mod launch;
mod liveness;
mod panic;
mod probe;
mod record;
mod shutdown;
mod subdaemon;

pub use config::Config;
pub use daemon::Supervisor;
pub use panic::PanicAction;
pub use probe::is_refused_for_memory;
pub use subdaemon::{DAEMONS, Role};

/// The service's name.
pub const SERVICE: &str = "pacemakerd";

/// `crm_exit_t` of what ends the supervisor.
pub mod exit {
    /// The membership daemon's map cannot be read.
    pub const UNAVAILABLE: u8 = 69;
    /// A stranger serves the name of one of the daemons.
    pub const CANNOT_CREATE: u8 = 73;
    /// A daemon has said that this node must stay down.
    pub const FATAL: u8 = 100;
}

/// The mutations of the specification.
pub const MUTANTS: &[&str] =
    &["PCMKD-1/remove", "PCMKD-1/weaken", "PCMKD-2/remove", "PCMKD-2/weaken"];
