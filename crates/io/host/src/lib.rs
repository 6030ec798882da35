//! The driver that runs a core as a daemon process.
//!
//! A daemon's `main` fills in a [`Config`] and calls [`run`]. That locks the pid file, requests
//! real-time scheduling, drops privileges, starts the logs and the flight recorder, and then runs
//! the event loop by the rules of [`sansio`]. Nothing that may block runs on the loop: logging,
//! recording, file operations, jobs and the start of children have their own threads behind bounded
//! queues. Their results return to the loop through a channel, the *inbox*.
//!
//! ```text
//!   sockets, IPC, signals, timer ─▶ loop ─▶ core ─▶ loop ─▶ sockets, IPC
//!   inbox ───────────────────────────┘               ├─▶ file threads, job threads, children ─▶ inbox
//!                                                    └─▶ log threads, recorder thread
//! ```
//!
//! Read `startup` and then `drive`, whose `execute` leads to the module for each output. A log line
//! names the module that wrote it, so renaming a module changes the log.

mod child;
mod clock;
mod config;
mod drive;
pub mod files;
mod framing;
mod ipc;
mod jobs;
pub mod journal;
mod launch;
mod leftovers;
pub mod log;
pub mod lookup;
mod machine;
mod net;
mod notify;
mod observer;
mod persist;
mod pidfile;
pub mod privileges;
mod process;
mod process_handle;
pub mod procfs;
mod protection;
pub mod realtime;
pub mod secret;
mod startup;
mod streams;
mod sys;
mod tap;
mod threads;
mod trim;
mod units;
mod wakeups;

pub use child::Limits as ChildLimits;
pub use clock::{now, utc_offset_at};
pub use config::{Config, OnReload, ReadConfig, SetLogs, StartupExitCodes};
pub use framing::Framing;
pub use ipc::{Filtered, RequestFilter, Service};
pub use net::{BindLink, Network};
pub use persist::replace as replace_durably;
pub use protection::Protection;
pub use startup::{Handle, InitialCore, log_before_start, run, run_with_exit_hook};
pub use streams::StreamSettings;
pub use sys::forbid_fragmentation;
pub use units::UnitHandler;

/// The error of a callback that a daemon provides. The driver only displays it.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
