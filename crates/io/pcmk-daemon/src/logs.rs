//! Where a daemon's lines go: the detail log, the system logger, and standard
//! error when it is asked for.

use std::fs::{File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};

use host::log::{self, SinkConfig, Target};
use nix::unistd::{Gid, Uid, fchown};
use pcmk_client::ipc::ClusterUser;
use sansio::edge::Level;

use crate::{Environment, Options};

const DETAIL_LOG: &str = "/var/log/pacemaker/pacemaker.log";
const DETAIL_LOG_MODE: u32 = 0o660;
const SYSLOG: &str = "/dev/log";
/// Of the settings' values: no such log.
const NONE: &str = "none";
/// From the quietest to the most talkative.
const LEVELS: [Level; 6] =
    [Level::Error, Level::Warning, Level::Notice, Level::Info, Level::Debug, Level::Trace];

/// The sinks, and what could not be opened.
pub(crate) fn sinks(
    daemon: &str,
    environment: &Environment,
    options: &Options,
) -> (Vec<SinkConfig>, Vec<String>) {
    let level = detail_level(daemon, environment, options);
    let mut warnings = Vec::new();
    let mut sinks: Vec<_> = log_files(environment, options)
        .into_iter()
        .filter_map(|path| detail_log(path, level, environment, &mut warnings))
        .collect();
    sinks.extend(system_log(level, environment));
    if options.verbosity > 0 || environment.is_on("stderr", daemon) {
        sinks.push(SinkConfig::new("stderr", Target::Stderr, Some(level)));
    }
    (sinks, warnings)
}

/// What the detail log takes: everything but debugging, unless that is wanted.
fn detail_level(daemon: &str, environment: &Environment, options: &Options) -> Level {
    let start = if environment.is_on("debug", daemon) { Level::Debug } else { Level::Info };
    let further = usize::try_from(options.verbosity.saturating_sub(1)).unwrap_or(usize::MAX);
    let place = LEVELS.iter().position(|level| *level == start).unwrap_or_default();
    LEVELS[place.saturating_add(further).min(LEVELS.len() - 1)]
}

fn log_files<'a>(environment: &'a Environment, options: &'a Options) -> Vec<&'a str> {
    let is_file = |path: &&str| !path.eq_ignore_ascii_case(NONE) && *path != "/dev/null";
    let own: Vec<&str> = options.log_files.iter().map(String::as_str).filter(is_file).collect();
    if !own.is_empty() {
        return own;
    }
    vec![environment.option("logfile").unwrap_or(DETAIL_LOG)].into_iter().filter(is_file).collect()
}

/// The file as a sink, made or mended so that the cluster's daemons can all
/// write it; a file that cannot be had costs its lines, not the daemon.
fn detail_log(
    path: &str,
    level: Level,
    environment: &Environment,
    warnings: &mut Vec<String>,
) -> Option<SinkConfig> {
    let mode = mode(environment);
    match open(path, mode) {
        Ok(()) => {
            let target = Target::File { path: path.into(), mode };
            Some(SinkConfig::new(path, target, Some(level)))
        }
        Err(why) => {
            warnings.push(format!("Logging to '{path}' is disabled: {why}"));
            None
        }
    }
}

fn mode(environment: &Environment) -> u32 {
    let wanted = environment.option("logfile_mode");
    let wanted = wanted.and_then(|text| u32::from_str_radix(text.trim(), 8).ok());
    wanted.filter(|mode| (1..=0o7777).contains(mode)).unwrap_or(DETAIL_LOG_MODE)
}

fn open(path: &str, mode: u32) -> io::Result<()> {
    let appending = || {
        let mut options = OpenOptions::new();
        options.append(true).create(true).mode(mode);
        options
    };
    // The folder is the group's: who may put a link there must not choose what
    // root gives to the cluster's user. A link is used, not mended.
    let itself = appending().custom_flags(libc::O_NOFOLLOW).open(path);
    let file = match itself {
        Err(why) if why.raw_os_error() == Some(libc::ELOOP) => {
            return appending().open(path).map(drop);
        }
        opened => opened?,
    };
    let user = ClusterUser::find().ok().filter(|_| Uid::effective().is_root());
    user.map_or(Ok(()), |user| share(&file, mode, user))
}

/// Gives the file to the cluster's user and group, unless its group can use it.
fn share(file: &File, mode: u32, user: ClusterUser) -> io::Result<()> {
    let found = file.metadata()?;
    if !found.is_file() || found.nlink() != 1 {
        return Ok(());
    }
    if found.gid() != user.gid || found.mode() & 0o070 != 0o060 {
        fchown(file, Some(Uid::from_raw(user.uid)), Some(Gid::from_raw(user.gid)))?;
    }
    file.set_permissions(Permissions::from_mode(mode))
}

fn system_log(detail: Level, environment: &Environment) -> Option<SinkConfig> {
    let facility = environment.option("logfacility").unwrap_or("daemon");
    if facility.eq_ignore_ascii_case(NONE) {
        return None;
    }
    let facility = log::facility(facility).unwrap_or(log::DAEMON);
    let level = environment.option("logpriority").and_then(priority);
    let level = level.unwrap_or(Level::Notice).min(detail);
    let target = Target::Syslog { socket: SYSLOG.into(), facility };
    Some(SinkConfig::new("syslog", target, Some(level)))
}

/// A level by its name in `PCMK_logpriority`.
pub(crate) fn priority(name: &str) -> Option<Level> {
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

    fn of(environment: &[(&str, &str)], verbosity: u32) -> (Vec<SinkConfig>, Vec<String>) {
        let options = Options { verbosity, log_files: Vec::new() };
        sinks("pacemaker-based", &Environment::of(environment), &options)
    }

    fn folder(name: &str) -> std::path::PathBuf {
        let path = std::env::temp_dir().join(format!("pcmk-daemon-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        path
    }

    #[test]
    fn settings_choose_the_sinks() {
        let folder = folder("sinks");
        let file = folder.join("detail.log");
        let path = file.to_str().unwrap();
        let (sinks, warnings) = of(&[("PCMK_logfile", path)], 0);
        assert!(warnings.is_empty(), "{warnings:?}");
        let kinds: Vec<_> = sinks.iter().map(|s| (s.name.as_str(), s.level)).collect();
        assert_eq!(kinds, [(path, Some(Level::Info)), ("syslog", Some(Level::Notice))]);
        assert_eq!(std::fs::metadata(&file).unwrap().mode() & 0o777, 0o660);

        let none = [("PCMK_logfile", "none"), ("PCMK_logfacility", "none"), ("PCMK_stderr", "1")];
        let (sinks, _) = of(&none, 0);
        assert_eq!(sinks.iter().map(|s| s.name.as_str()).collect::<Vec<_>>(), ["stderr"]);
        std::fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn debugging_and_verbosity_raise_the_level() {
        let quiet = [("PCMK_logfile", "none"), ("PCMK_logpriority", "debug")];
        let level = |environment: &[(&str, &str)], verbosity| {
            of(environment, verbosity).0.first().and_then(|sink| sink.level)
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
                &Options { verbosity: 99, ..Options::default() }
            ),
            Level::Trace
        );
    }

    #[test]
    fn a_link_is_used_and_what_it_names_keeps_its_owner() {
        let folder = folder("links");
        let (target, link) = (folder.join("precious"), folder.join("detail.log"));
        std::fs::write(&target, "x").unwrap();
        std::fs::set_permissions(&target, Permissions::from_mode(0o600)).unwrap();
        std::os::unix::fs::symlink(&target, &link).unwrap();
        let (sinks, warnings) = of(&[("PCMK_logfile", link.to_str().unwrap())], 0);
        assert_eq!((sinks.len(), warnings.len()), (2, 0));
        let found = std::fs::metadata(&target).unwrap();
        assert_eq!((found.mode() & 0o777, found.uid()), (0o600, Uid::effective().as_raw()));
        std::fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_file_that_cannot_be_had_is_a_warning() {
        let (sinks, warnings) = of(&[("PCMK_logfile", "/nowhere/at/all.log")], 0);
        assert_eq!(sinks.len(), 1);
        assert!(warnings[0].starts_with("Logging to '/nowhere/at/all.log' is disabled: "));
    }
}
