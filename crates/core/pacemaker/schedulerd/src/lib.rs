//! The scheduler as a daemon: clients send the CIB and get the transition back.
//!
//! ```text
//!   request ─▶ [Schedulerd] ─▶ acknowledgement, at once
//!                 │  ▲
//!                 ▼  │            one at a time, on a snapshot
//!              [Calculation] ─▶ reply (an event), saved input, log lines
//! ```
//!
//! A calculation is a [`sansio::Job`]: it reads the CIB of the request, plans and writes the
//! graph. A large input is compressed after the reply ([`Compression`]). Inputs are saved as
//! numbered files of three series, by how much was wrong ([`Series`]); the daemon knows each series'
//! next number from the file `SERIES.last` that it reads at its start.
//!
//! Nobody waits for a disk: a reply names the file that is being written.
//!
//! Sources: `daemons/schedulerd` and `lib/common/io.c` of Pacemaker 2.1.9 and 2.1.5, and
//! Debian's daemon as observed (`crates/bin/pacemaker-daemons/tests/schedulerd`).

mod calculation;
mod compression;
mod config;
mod daemon;
mod jobs;
mod record;
mod reply;
mod save_queue;
mod series;

pub use calculation::{Calculation, Outcome};
pub use compression::{Compression, InputEncoder};
pub use config::Config;
pub use daemon::Schedulerd;
pub use jobs::{JobResult, SchedulerJob};
pub use series::Series;

/// The service's name.
pub const SERVICE: &str = "pengine";

/// Where inputs are kept, as replies and logs name it.
pub const FOLDER: &str = "/var/lib/pacemaker/pengine";

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &["SCHEDD-1/remove", "SCHEDD-1/weaken"];
