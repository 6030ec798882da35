//! The scheduler daemon, `pacemaker-schedulerd`, as a core. A client sends the CIB and receives the
//! transition graph.
//!
//! ```text
//!   request ─▶ [Schedulerd] ─▶ acknowledgement, at once
//!                 │  ▲
//!                 ▼  │            one at a time, on a snapshot
//!              [Calculation] ─▶ reply (an event), saved input, log lines
//! ```
//!
//! A calculation is a [`sansio::Job`]: it unpacks the request's CIB, runs the scheduler and writes
//! the graph. Each input is saved as a numbered file in one of three [`Series`], depending on
//! whether there were errors or warnings. The daemon reads each series' next number from
//! `SERIES.last` at startup.
//!
//! A reply does not wait for the disk, so it names a file that may still be being written. A large
//! input is even compressed after the reply ([`Compression`]).
//!
//! Sources: `daemons/schedulerd` and `lib/common/io.c` of Pacemaker 2.1.9 and 2.1.5, and
//! Debian's daemon as observed (`crates/bin/pacemaker-daemons/tests/schedulerd`).

mod blocks;
mod calculation;
mod changes;
mod compression;
mod config;
mod daemon;
mod jobs;
mod record;
mod reply;
mod request;
mod save_queue;
mod series;

pub use blocks::Blocks;
pub use calculation::{Calculation, CalculationResult, InputToSave, LastInput};
pub use compression::{Compression, InputEncoder};
pub use config::Config;
pub use daemon::Schedulerd;
pub use jobs::{JobResult, SchedulerJob};
pub use series::Series;

/// The name of the IPC service.
pub const SERVICE: &str = "pengine";

/// The directory of saved inputs, as replies and logs name it.
pub const INPUT_DIR: &str = "/var/lib/pacemaker/pengine";

/// The mutants that the specification defines.
pub const MUTANTS: &[&str] = &["SCHEDD-1/remove", "SCHEDD-1/weaken"];
