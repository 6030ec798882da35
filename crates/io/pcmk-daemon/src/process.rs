//! Prepares a daemon's process for [`host::run`].

use host::Config;
use host::privileges::{Privileges, Role};
use nix::sys::stat::{Mode, umask};
use nix::unistd::Uid;
use sansio::Now;

use crate::environment::{Environment, non_empty_variable};
use crate::logs::{self, LogOptions};
use crate::multipart::MultipartFraming;

/// The working directory of all daemons, so that their core dumps are in one place.
const CORE_DUMP_DIR: &str = "/var/lib/pacemaker/cores";

/// The result of [`prepare_process`].
pub struct ProcessSetup {
    /// The configuration for [`host::run`], with the daemon's name, logs and privileges.
    pub config: Config,
    /// The problems during the setup. The daemon logs them once its logs are open.
    pub warnings: Vec<String>,
}

/// Prepares this process to run as a daemon. It sets the umask and the working directory, and
/// creates the log file with an owner that lets the other daemons write to it.
///
/// Call this before starting any thread and before dropping privileges.
pub fn prepare_process(
    role: Role,
    environment: &Environment,
    options: &LogOptions,
) -> ProcessSetup {
    umask(Mode::S_IWGRP | Mode::S_IROTH | Mode::S_IWOTH);
    let daemon = daemon_name(role);
    let (logs, mut warnings) = logs::sinks(daemon, environment, options);
    if let Err(error) = nix::unistd::chdir(CORE_DUMP_DIR) {
        warnings.push(format!("Cannot change active directory to {CORE_DUMP_DIR}: {error}"));
    }
    let mut config = Config::new(daemon);
    config.logs = logs;
    let has_events = !matches!(role, Role::Attrd | Role::Remoted);
    config.journal = has_events.then(|| host::journal::JournalConfig {
        state_dir: event_journal::PACEMAKER_STATE_DIR.into(),
        // No ACL applies to the events.
        is_public: false,
    });
    config.framing = Some(Box::new(MultipartFraming::new()));
    config.streams = stream_settings(environment);
    let privileges = role.privileges();
    config.privileges = Some(match Uid::effective().is_root() {
        true => privileges,
        // pacemakerd has started this daemon as the cluster user, so it need not switch users.
        false => Privileges { user: None, group: None, ..privileges },
    });
    ProcessSetup { config, warnings }
}

/// The flight recorder's configuration, if `SYSTOLE_RECORDING` names a directory for recordings.
pub fn recorder_config() -> Option<recorder::Config> {
    let directory = non_empty_variable("SYSTOLE_RECORDING")?;
    Some(recorder::Config::in_directory(directory.into()))
}

/// A seed that differs between all runs of the daemons on this node. It is predictable, and must
/// not be used as a secret.
pub fn seed(now: Now) -> u64 {
    u64::try_from(now.wall.0).unwrap_or(0) ^ u64::from(std::process::id()) << 40
}

/// The TLS settings of Pacemaker Remote and remote CIB connections, from `PCMK_authkey_location`,
/// `PCMK_tls_priorities` and the other variables that [`tls::Settings`] reads.
fn stream_settings(environment: &Environment) -> host::StreamSettings {
    let tls = tls::Settings::from_options(|name| environment.option(name).map(str::to_owned));
    host::StreamSettings { tls, user_timeout: None }
}

/// The daemon's full name, as it appears in logs, settings and process lists.
fn daemon_name(role: Role) -> &'static str {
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
