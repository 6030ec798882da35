//! The core of pacemakerd. It starts Pacemaker's six subdaemons, checks that they respond, respawns
//! them, and stops them in order. It also decides when the node must stay out of the cluster, and
//! when it must panic.
//!
//! ```text
//!   Connecting ─▶ Discovering ─▶ (WaitingForSbd) ─▶ Starting ─▶ Running
//!     │ no Corosync                                     │          │ SIGTERM, a quit request,
//!     ▼ exit 69                                         ▼          ▼ or a subdaemon's exit 100
//!                                    Stopping ─▶ Stopped ─▶ (StoppingCorosync) ─▶ exit 0 or 100
//! ```
//!
//! No subdaemon depends on this process. If it is killed, they keep running, and its next
//! incarnation adopts them in the `Discovering` phase.
//!
//! [`Supervisor`] in `daemon` routes the inputs, tracks the phase and coordinates these parts, each
//! of which owns its state:
//!
//! | Module | State |
//! |---|---|
//! | `subdaemon` | Each subdaemon's process, and whether it is respawned |
//! | `probe` | The connection attempts that find out which process serves an IPC endpoint |
//! | `discovery` | The search for subdaemons that are already running |
//! | `liveness` | The failed liveness checks, and the time of the last progress |
//! | `corosync` | The connection to Corosync |
//! | `sbd` | sbd's process, and the synchronization with it |
//! | `shutdown` | The progress and the cause of a shutdown |
//! | `clients` | IPC clients |
//! | `queries` | The responder for queries from other nodes |
//!
//! The requirements are in `docs/spec/pacemakerd.md`. Sources: `daemons/pacemakerd` and
//! `lib/common/watchdog.c` of Pacemaker 2.1.5 and 2.1.9, `pacemakerd(8)`, and observation of
//! Debian's daemon.

mod clients;
mod config;
mod corosync;
mod daemon;
mod discovery;
mod launch;
mod liveness;
mod panic;
mod phase;
mod probe;
mod queries;
mod record;
mod runtime;
mod sbd;
mod shutdown;
mod subdaemon;

pub use config::Config;
pub use daemon::Supervisor;
pub use panic::PanicAction;
pub use probe::is_refused_for_memory;
pub use subdaemon::{SUBDAEMONS, SubdaemonSpec};

/// The name of pacemakerd's IPC service.
pub const SERVICE: &str = "pacemakerd";

/// The mutants of this crate's safety requirements.
pub const MUTANTS: &[&str] =
    &["PCMKD-1/remove", "PCMKD-1/weaken", "PCMKD-2/remove", "PCMKD-2/weaken"];
