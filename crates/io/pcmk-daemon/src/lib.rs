//! What the processes of Pacemaker's daemons have in common: the settings that
//! they find in their environment, where their lines go, and as whom they run.
//!
//! ```no_run
//! use host::privileges::Role;
//! use pcmk_daemon::{Environment, Options};
//!
//! let options = Options { verbosity: 0, log_files: Vec::new() };
//! let started = pcmk_daemon::start(Role::Based, &Environment::of_process(), &options);
//! // started.config goes to host::run, started.warnings into its first lines.
//! ```
//!
//! Sources: `/etc/default/pacemaker` of Debian's 2.1.5, whose comments name the
//! settings, its daemons as observed, and `lib/common/{logging,options}.c`.

mod command_line;
mod environment;
pub mod executor;
mod ignored_settings;
mod logs;
mod machine;
mod multipart;
pub mod patterns;
pub mod sbd;
mod time_zone;

use host::Config;
use host::privileges::{Privileges, Role};
use nix::sys::stat::{Mode, umask};
use nix::unistd::Uid;
use pcmk_types::FeatureSet;
use sansio::Now;

pub use command_line::{
    Arguments, COMMON_OPTIONS, LOGFILE_OPTION, OUTPUT_OPTIONS, Program, Request, Word,
};
pub use environment::{Environment, InvalidPort};
pub use ignored_settings::ignored_settings;
pub use machine::Machine;

/// Where daemons stand, so that their core dumps lie together.
pub const CORES: &str = "/var/lib/pacemaker/cores";

/// What a command line may say about logs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// How often `-V` was given: the first turns standard error on, each
    /// further one makes all logs more talkative.
    pub verbosity: u32,
    /// Files of `--logfile`, in place of the one that is the default.
    pub log_files: Vec<String>,
}

/// A daemon's process, not running yet.
pub struct Started {
    /// For [`host::run`]: name, logs and privileges are set.
    pub config: Config,
    /// What could not be as it should; to be said once the logs run.
    pub warnings: Vec<String>,
}

/// Prepares this process as the daemon of that role: file mode mask, working
/// directory, log file with the owner that the others need.
///
/// To be called before any thread starts, with the privileges that the process
/// was started with.
pub fn start(role: Role, environment: &Environment, options: &Options) -> Started {
    umask(Mode::S_IWGRP | Mode::S_IROTH | Mode::S_IWOTH);
    let daemon = name(role);
    let (logs, mut warnings) = logs::sinks(daemon, environment, options);
    if let Err(why) = nix::unistd::chdir(CORES) {
        warnings.push(format!("Cannot change active directory to {CORES}: {why}"));
    }
    let mut config = Config::new(daemon);
    config.logs = logs;
    config.framing = Some(Box::new(multipart::Multipart::new()));
    config.streams = stream_settings(environment);
    let privileges = role.privileges();
    config.privileges = Some(match Uid::effective().is_root() {
        true => privileges,
        // pacemakerd has started us as the cluster's user: there is nobody else to become.
        false => Privileges { user: None, group: None, ..privileges },
    });
    Started { config, warnings }
}

/// The settings of Pacemaker Remote and remote CIB connections: `PCMK_authkey_location`,
/// `PCMK_tls_priorities`, `PCMK_dh_min_bits` and `PCMK_dh_max_bits`. [`start`] applies them.
pub fn stream_settings(environment: &Environment) -> host::StreamSettings {
    let tls = tls::Settings::from_options(|name| environment.option(name).map(str::to_owned));
    host::StreamSettings { tls, user_timeout: None }
}

/// What `--version` prints: the release that daemons behave as, and ours.
pub fn version() -> String {
    let release = initial_feature_set().release();
    format!("Pacemaker {release} (Systole {})\n", env!("CARGO_PKG_VERSION"))
}

/// The feature set of a new CIB, which the build's layout selects by installing schema 4.0.
pub fn initial_feature_set() -> FeatureSet {
    let has_schema = std::path::Path::new("/usr/share/pacemaker/pacemaker-4.0.rng").exists();
    if has_schema { FeatureSet::PACEMAKER_3 } else { FeatureSet::DEFAULT }
}

/// Where to keep a flight recording: in the folder that `SYSTOLE_RECORDING` names, if any.
pub fn recorder() -> Option<host::recorder::Config> {
    setting("SYSTOLE_RECORDING").map(|folder| host::recorder::Config::in_folder(folder.into()))
}

/// The highest feature set that the administrator lets this node speak
/// (`SYSTOLE_FEATURE_SET`), as it was written; None: there is no limit.
pub fn feature_limit() -> Option<String> {
    setting("SYSTOLE_FEATURE_SET")?.into_string().ok()
}

fn setting(name: &str) -> Option<std::ffi::OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// A number that no other life of a daemon on this node has; it grants nothing.
pub fn seed(now: Now) -> u64 {
    u64::try_from(now.wall.0).unwrap_or(0) ^ u64::from(std::process::id()) << 40
}

/// The daemon's full name, as logs, settings and process lists have it.
pub fn name(role: Role) -> &'static str {
    match role {
        Role::Corosync => "corosync",
        Role::Pacemakerd => "pacemakerd",
        Role::Based => "pacemaker-based",
        Role::Schedulerd => "pacemaker-schedulerd",
        Role::Execd => "pacemaker-execd",
        Role::Fenced => "pacemaker-fenced",
        Role::Attrd => "pacemaker-attrd",
        Role::Controld => "pacemaker-controld",
        Role::Remoted => "pacemaker-remoted",
    }
}
