//! Configures a daemon's logs: the detail log, syslog, and standard error if it is requested.

use std::fs::{File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};

use host::log::{self, SinkConfig, Target};
use nix::unistd::{Gid, Uid, fchown};
use pcmk_client::ipc::ClusterUser;
use sansio::edge::Level;

use crate::Environment;

const DETAIL_LOG: &str = "/var/log/pacemaker/pacemaker.log";
const DETAIL_LOG_MODE: u32 = 0o660;
const SYSLOG: &str = "/dev/log";
/// The value of a setting that disables a log.
const NONE: &str = "none";
/// The levels from the least to the most verbose.
const LEVELS: [Level; 6] =
    [Level::Error, Level::Warning, Level::Notice, Level::Info, Level::Debug, Level::Trace];

/// The logging options of a daemon's command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogOptions {
    /// How often `-V` was given. The first enables logging to standard error, and each further one
    /// raises the level of the logs.
    pub verbosity: u32,
    /// The files of `--logfile`, which replace the detail log.
    pub log_files: Vec<String>,
}

/// The log sinks of a daemon, and a warning for each log file that cannot be opened.
pub(crate) fn sinks(
    daemon: &str,
    environment: &Environment,
    options: &LogOptions,
) -> (Vec<SinkConfig>, Vec<String>) {
    let level = detail_level(daemon, environment, options);
    let mut warnings = Vec::new();
    let mut sinks: Vec<_> = log_files(environment, options)
        .into_iter()
        .filter_map(|path| detail_log(path, level, environment, &mut warnings))
        .collect();
    sinks.extend(system_log(level, environment));
    if options.verbosity > 0 || environment.is_enabled_for("stderr", daemon) {
        sinks.push(SinkConfig::new("stderr", Target::Stderr, Some(level)));
    }
    (sinks, warnings)
}

/// The level of the detail log: info, or debug with `PCMK_debug`. Each `-V` after the first raises
/// it by one.
fn detail_level(daemon: &str, environment: &Environment, options: &LogOptions) -> Level {
    let base = if environment.is_enabled_for("debug", daemon) { Level::Debug } else { Level::Info };
    let extra = usize::try_from(options.verbosity.saturating_sub(1)).unwrap_or(usize::MAX);
    let index = LEVELS.iter().position(|level| *level == base).unwrap_or_default();
    LEVELS[index.saturating_add(extra).min(LEVELS.len() - 1)]
}

/// The files of `--logfile`, or else the one of `PCMK_logfile` or the default.
fn log_files<'a>(environment: &'a Environment, options: &'a LogOptions) -> Vec<&'a str> {
    let is_file = |path: &&str| !path.eq_ignore_ascii_case(NONE) && *path != "/dev/null";
    let from_options: Vec<&str> =
        options.log_files.iter().map(String::as_str).filter(is_file).collect();
    if !from_options.is_empty() {
        return from_options;
    }
    vec![environment.option("logfile").unwrap_or(DETAIL_LOG)].into_iter().filter(is_file).collect()
}

/// Creates or repairs a log file so that all daemons can write to it, and returns its sink. A file
/// that cannot be opened causes only a warning, and the daemon runs without it.
fn detail_log(
    path: &str,
    level: Level,
    environment: &Environment,
    warnings: &mut Vec<String>,
) -> Option<SinkConfig> {
    let mode = log_file_mode(environment);
    match create_log_file(path, mode) {
        Ok(()) => {
            let target = Target::File { path: path.into(), mode };
            Some(SinkConfig::new(path, target, Some(level)))
        }
        Err(error) => {
            warnings.push(format!("Logging to '{path}' is disabled: {error}"));
            None
        }
    }
}

fn log_file_mode(environment: &Environment) -> u32 {
    let configured = environment.option("logfile_mode");
    let configured = configured.and_then(|text| u32::from_str_radix(text.trim(), 8).ok());
    configured.filter(|mode| (1..=0o7777).contains(mode)).unwrap_or(DETAIL_LOG_MODE)
}

fn create_log_file(path: &str, mode: u32) -> io::Result<()> {
    let appending = || {
        let mut options = OpenOptions::new();
        options.append(true).create(true).mode(mode);
        options
    };
    // The cluster group can write to the log directory. If root followed a symbolic link there and
    // changed the target's owner, a member could take over any file. A link is therefore used for
    // logging, but its target's owner and mode are left alone.
    let without_link = appending().custom_flags(libc::O_NOFOLLOW).open(path);
    let file = match without_link {
        Err(error) if error.raw_os_error() == Some(libc::ELOOP) => {
            return appending().open(path).map(drop);
        }
        opened => opened?,
    };
    let user = ClusterUser::find().ok().filter(|_| Uid::effective().is_root());
    user.map_or(Ok(()), |user| share_with_cluster_user(&file, mode, user))
}

/// Sets the mode of a log file, and gives it to the cluster user and group unless that group can
/// already read and write it.
fn share_with_cluster_user(file: &File, mode: u32, user: ClusterUser) -> io::Result<()> {
    let metadata = file.metadata()?;
    // A hard link could lead to any other file, just as a symbolic link could.
    if !metadata.is_file() || metadata.nlink() != 1 {
        return Ok(());
    }
    if metadata.gid() != user.gid || metadata.mode() & 0o070 != 0o060 {
        fchown(file, Some(Uid::from_raw(user.uid)), Some(Gid::from_raw(user.gid)))?;
    }
    file.set_permissions(Permissions::from_mode(mode))
}

fn system_log(detail: Level, environment: &Environment) -> Option<SinkConfig> {
    let facility = environment.option("logfacility").unwrap_or("daemon");
    if facility.eq_ignore_ascii_case(NONE) {
        return None;
    }
    let facility = log::facility(facility).unwrap_or(log::DAEMON_FACILITY);
    let level = environment.option("logpriority").and_then(parse_priority);
    let level = level.unwrap_or(Level::Notice).min(detail);
    let target = Target::Syslog { socket: SYSLOG.into(), facility };
    Some(SinkConfig::new("syslog", target, Some(level)))
}

/// Parses a value of `PCMK_logpriority`.
pub(crate) fn parse_priority(name: &str) -> Option<Level> {
    match name {
        "emerg" | "alert" | "crit" => Some(Level::Critical),
        "error" => Some(Level::Error),
        "warning" => Some(Level::Warning),
        "notice" => Some(Level::Notice),
        "info" => Some(Level::Info),
        "debug" => Some(Level::Debug),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sinks_for(environment: &[(&str, &str)], verbosity: u32) -> (Vec<SinkConfig>, Vec<String>) {
        let options = LogOptions { verbosity, log_files: Vec::new() };
        sinks("pacemaker-based", &Environment::from_pairs(environment), &options)
    }

    #[test]
    fn settings_choose_the_sinks() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("detail.log");
        let path = file.to_str().unwrap();
        let (sinks, warnings) = sinks_for(&[("PCMK_logfile", path)], 0);
        assert!(warnings.is_empty(), "{warnings:?}");
        let kinds: Vec<_> = sinks.iter().map(|s| (s.name.as_str(), s.level)).collect();
        assert_eq!(kinds, [(path, Some(Level::Info)), ("syslog", Some(Level::Notice))]);
        assert_eq!(std::fs::metadata(&file).unwrap().mode() & 0o777, 0o660);

        let none = [("PCMK_logfile", "none"), ("PCMK_logfacility", "none"), ("PCMK_stderr", "1")];
        let (sinks, _) = sinks_for(&none, 0);
        assert_eq!(sinks.iter().map(|s| s.name.as_str()).collect::<Vec<_>>(), ["stderr"]);
    }

    #[test]
    fn debugging_and_verbosity_raise_the_level() {
        let quiet = [("PCMK_logfile", "none"), ("PCMK_logpriority", "debug")];
        let level = |environment: &[(&str, &str)], verbosity| {
            sinks_for(environment, verbosity).0.first().and_then(|sink| sink.level)
        };
        assert_eq!(
            level(&quiet, 0),
            Some(Level::Info),
            "syslog takes no more than the daemon says"
        );
        assert_eq!(level(&quiet, 1), Some(Level::Info));
        assert_eq!(level(&quiet, 2), Some(Level::Debug));
        let mut debug = quiet.to_vec();
        debug.push(("PCMK_debug", "pacemaker-based"));
        assert_eq!(level(&debug, 0), Some(Level::Debug));
        assert_eq!(
            detail_level(
                "x",
                &Environment::default(),
                &LogOptions { verbosity: 99, ..LogOptions::default() }
            ),
            Level::Trace
        );
    }

    #[test]
    fn a_link_is_used_and_what_it_names_keeps_its_owner() {
        let directory = tempfile::tempdir().unwrap();
        let (target, link) =
            (directory.path().join("precious"), directory.path().join("detail.log"));
        std::fs::write(&target, "x").unwrap();
        std::fs::set_permissions(&target, Permissions::from_mode(0o600)).unwrap();
        std::os::unix::fs::symlink(&target, &link).unwrap();
        let (sinks, warnings) = sinks_for(&[("PCMK_logfile", link.to_str().unwrap())], 0);
        assert_eq!((sinks.len(), warnings.len()), (2, 0));
        let found = std::fs::metadata(&target).unwrap();
        assert_eq!((found.mode() & 0o777, found.uid()), (0o600, Uid::effective().as_raw()));
    }

    #[test]
    fn an_unopenable_log_file_causes_a_warning() {
        let (sinks, warnings) = sinks_for(&[("PCMK_logfile", "/nowhere/at/all.log")], 0);
        assert_eq!(sinks.len(), 1);
        assert!(warnings[0].starts_with("Logging to '/nowhere/at/all.log' is disabled: "));
    }
}
