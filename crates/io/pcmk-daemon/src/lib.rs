//! What the processes of Pacemaker's daemons have in common: their command line, the settings in
//! their environment, their logs and their privileges.
//!
//! ```no_run
//! use host::privileges::Role;
//! use pcmk_daemon::{Environment, LogOptions};
//!
//! let options = LogOptions { verbosity: 0, log_files: Vec::new() };
//! let setup = pcmk_daemon::prepare_process(Role::Based, &Environment::from_process(), &options);
//! // Pass setup.config to host::run, and log setup.warnings once the logs are open.
//! ```
//!
//! | Item | Purpose |
//! |---|---|
//! | [`Program`] | Parses a daemon's command line, and prints its help |
//! | [`Environment`], [`ignored_settings()`] | The `PCMK_*` settings, and warnings about invalid ones |
//! | [`prepare_process`] | Sets up the logs, the privileges and multipart IPC for [`host::run`] |
//! | [`Machine`], [`patterns`] | System queries and regular expressions for cores, which have no I/O |
//! | [`executor`] | The additional setup of pacemaker-execd and pacemaker-remoted |
//! | [`sbd`] | Whether sbd is running, and its settings |
//!
//! Sources: the comments in `/etc/default/pacemaker` of Debian's Pacemaker 2.1.5, its daemons as
//! observed, and `lib/common/{logging,options}.c`.

mod command_line;
mod environment;
pub mod executor;
mod ignored_settings;
mod logs;
mod machine;
mod multipart;
pub mod patterns;
mod process;
mod release;
pub mod sbd;
mod time_zone;

pub use command_line::{
    Arguments, COMMON_OPTIONS, Invocation, LOGFILE_OPTION, OUTPUT_OPTIONS, PrintCommand, Program,
};
pub use environment::{Environment, InvalidPort};
pub use ignored_settings::ignored_settings;
pub use logs::LogOptions;
pub use machine::Machine;
pub use process::{ProcessSetup, prepare_process, recorder_config, seed};
pub use release::{feature_limit, initial_feature_set, version};
