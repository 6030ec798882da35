//! Converts the `logging` section into the driver's log sinks.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::{fmt, io};

use corosync_conf::Keys;
use corosync_conf::logging::{DebugLevel, Logger, Logging, LoggingError, Priority, Timestamp};
use host::log::{self, Logs, SinkConfig, Target};
use membership::{ConfigSource, LogSettings};
use nix::errno::Errno;
use sansio::edge::Level;
use sansio::wire::Malformed;

const SYSLOG: &str = "/dev/log";
const LOGFILE_MODE: u32 = 0o660;

/// The destinations that the section can enable, for the daemon and for each subsystem.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    Stderr,
    Syslog,
    File,
}

/// The daemon's sinks, and one for each subsystem that logs to a different file or facility.
pub(crate) fn sinks(logging: &Logging, foreground: bool) -> Vec<SinkConfig> {
    let mut sinks: Vec<SinkConfig> = Vec::new();
    for destination in [Destination::Stderr, Destination::Syslog, Destination::File] {
        let is_possible = destination != Destination::Stderr || foreground;
        let main = &logging.main;
        let main_level = level(main, destination).filter(|_| is_possible);
        let mut sink = SinkConfig::new(name(destination), target(main, destination), main_level);
        for (subsystem, logger) in logging.subsystems.iter().filter(|_| is_possible) {
            let logger = inherited(logger, main);
            let (level, target) = (level(&logger, destination), target(&logger, destination));
            if target == sink.target {
                sink.parts.insert(subsystem.clone(), level);
                continue;
            }
            sink.parts.insert(subsystem.clone(), None);
            let other = sinks.iter_mut().find(|other| other.target == target);
            match other {
                Some(other) => drop(other.parts.insert(subsystem.clone(), level)),
                None => {
                    let name = format!("{}-{subsystem}", name(destination));
                    let mut own = SinkConfig::new(name, target, None);
                    own.parts.insert(subsystem.clone(), level);
                    sinks.push(own);
                }
            }
        }
        sinks.push(sink);
    }
    sinks.retain(|sink| sink.level.is_some() || sink.parts.values().any(Option::is_some));
    sinks
}

/// A subsystem's settings, completed with those of `main`. It inherits every setting that it does
/// not have, except `debug`.
fn inherited(logger: &Logger, main: &Logger) -> Logger {
    Logger {
        to_stderr: logger.to_stderr.or(main.to_stderr),
        to_logfile: logger.to_logfile.or(main.to_logfile),
        to_syslog: logger.to_syslog.or(main.to_syslog),
        logfile: logger.logfile.clone().or_else(|| main.logfile.clone()),
        logfile_priority: logger.logfile_priority.or(main.logfile_priority),
        syslog_facility: logger.syslog_facility.clone().or_else(|| main.syslog_facility.clone()),
        syslog_priority: logger.syslog_priority.or(main.syslog_priority),
        debug: logger.debug,
    }
}

fn name(destination: Destination) -> &'static str {
    match destination {
        Destination::Stderr => "stderr",
        Destination::Syslog => "syslog",
        Destination::File => "logfile",
    }
}

fn target(logger: &Logger, destination: Destination) -> Target {
    match destination {
        Destination::Stderr => Target::Stderr,
        Destination::Syslog => {
            let facility = logger.syslog_facility.as_deref();
            let facility = facility.and_then(log::facility).unwrap_or(log::DAEMON_FACILITY);
            Target::Syslog { socket: SYSLOG.into(), facility }
        }
        Destination::File => {
            let path = logger.logfile.as_deref().unwrap_or_default();
            Target::File { path: path.into(), mode: LOGFILE_MODE }
        }
    }
}

fn level(logger: &Logger, destination: Destination) -> Option<Level> {
    let (is_on, priority) = match destination {
        Destination::Stderr => (logger.to_stderr, logger.logfile_priority),
        Destination::Syslog => (logger.to_syslog, logger.syslog_priority),
        Destination::File => (logger.to_logfile, logger.logfile_priority),
    };
    // There is no default log file.
    let is_on = is_on.filter(|_| destination != Destination::File || logger.logfile.is_some());
    if is_on != Some(true) {
        return None;
    }
    match logger.debug {
        DebugLevel::Off => priority.map_or(Some(Level::Info), of_priority),
        DebugLevel::On => Some(Level::Debug),
        DebugLevel::Trace => Some(Level::Trace),
    }
}

/// The driver's settings, with nothing but the logs configured.
pub(crate) fn process(logging: &Logging, foreground: bool) -> host::Config {
    let mut process = host::Config::new("corosync");
    process.logs = sinks(logging, foreground);
    process.log_format = log::Format::Corosync(timestamp(logging));
    process
}

/// A log file that cannot be opened. Its text is upstream's.
pub(crate) struct LogFileError {
    path: PathBuf,
    error: io::Error,
}

impl LogFileError {
    /// Whether the disk is full, read-only or failing. That is not an error in the configuration,
    /// so the daemon starts, and the sink retries with every line.
    pub(crate) fn is_disk_fault(&self) -> bool {
        let errno = self.error.raw_os_error().map(Errno::from_raw);
        matches!(errno, Some(Errno::ENOSPC | Errno::EDQUOT | Errno::EROFS | Errno::EIO))
    }
}

impl fmt::Display for LogFileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (text, number) =
            (self.error.to_string(), self.error.raw_os_error().unwrap_or_default());
        let text = text.split(" (os error").next().unwrap_or_default();
        write!(f, "Can't open logfile '{}' for reason: {text} ({number}).", self.path.display())
    }
}

/// Tries to open every log file, so that a wrong path is reported at startup.
pub(crate) fn unopenable_files(process: &host::Config) -> Vec<LogFileError> {
    let errors = process.logs.iter().filter_map(|sink| {
        let Target::File { path, mode } = &sink.target else { return None };
        let opened = OpenOptions::new().append(true).create(true).mode(*mode).open(path);
        Some(LogFileError { path: path.clone(), error: opened.err()? })
    });
    errors.collect()
}

/// Logs to standard error and syslog. This is used when the `logging` section is not available.
pub(crate) fn default_logs() -> host::Config {
    process(&Logging::of_keys(&Keys::default()).unwrap_or_default(), true)
}

/// The logs for reporting an invalid configuration: those of its `logging` section if that is
/// valid, and otherwise the defaults.
pub(crate) fn for_invalid_config(source: &ConfigSource) -> host::Config {
    let document = corosync_conf::parse(&source.files, &source.host);
    let logging = document.and_then(|document| Logging::of(&document));
    logging.map_or_else(|_| default_logs(), |logging| process(&logging, true))
}

/// Reconfigures the logs of the running daemon. `settings` are the core's encoded [`LogSettings`].
pub(crate) fn set(running: &Logs, settings: &[u8], foreground: bool) -> Result<(), SetLogsError> {
    let logging = LogSettings::decode(settings)?.logging()?;
    let format = log::Format::Corosync(timestamp(&logging));
    Ok(running.configure(&sinks(&logging, foreground), format)?)
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SetLogsError {
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error(transparent)]
    Invalid(#[from] LoggingError),
    #[error(transparent)]
    Sink(#[from] io::Error),
}

fn of_priority(priority: Priority) -> Option<Level> {
    match priority {
        Priority::Emergency | Priority::Alert | Priority::Critical => Some(Level::Critical),
        Priority::Error => Some(Level::Error),
        Priority::Warning => Some(Level::Warning),
        Priority::Notice => Some(Level::Notice),
        Priority::Info => Some(Level::Info),
        Priority::Debug => Some(Level::Debug),
    }
}

pub(crate) fn timestamp(logging: &Logging) -> log::Timestamp {
    match logging.timestamp {
        Timestamp::Off => log::Timestamp::None,
        Timestamp::On => log::Timestamp::Seconds,
        Timestamp::HighResolution => log::Timestamp::Milliseconds,
    }
}

/// Logs the first lines of a run. Tools recognize a start of the daemon by the first one.
pub(crate) fn log_startup(logs: &Logs, warnings: &[String], notices: &[String]) {
    let version = env!("CARGO_PKG_VERSION");
    let text = format!("Corosync Cluster Engine 3.1.7 (Systole {version}) starting up");
    logs.emit("MAIN", Level::Notice, &text);
    for text in warnings {
        logs.emit("MAIN", Level::Warning, text);
    }
    for text in notices {
        logs.emit("MAIN", Level::Notice, text);
    }
}
