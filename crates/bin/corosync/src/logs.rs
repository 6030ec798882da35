//! The logging section, as the driver's sinks.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::{fmt, io};

use corosync_conf::Keys;
use corosync_conf::logging::{Debug, Logger, Logging, Priority, Timestamp};
use host::log::{self, Logs, SinkConfig, Target};
use membership::{LogSettings, Reading};
use nix::errno::Errno;
use sansio::edge::Level;

const SYSLOG: &str = "/dev/log";
const LOGFILE_MODE: u32 = 0o660;

/// The kinds of sink: a part of the daemon may have one of its own.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Stderr,
    Syslog,
    File,
}

/// The sinks of a configuration: those of the daemon, and those of parts that
/// log elsewhere.
pub(crate) fn sinks(logging: &Logging, foreground: bool) -> Vec<SinkConfig> {
    let mut sinks: Vec<SinkConfig> = Vec::new();
    for kind in [Kind::Stderr, Kind::Syslog, Kind::File] {
        let is_possible = kind != Kind::Stderr || foreground;
        let main = &logging.main;
        let (own, own_target) = (level(main, kind), target(main, kind));
        let mut sink = SinkConfig::new(name(kind), own_target, own.filter(|_| is_possible));
        for (part, logger) in logging.subsystems.iter().filter(|_| is_possible) {
            let logger = inherited(logger, main);
            let (level, target) = (level(&logger, kind), target(&logger, kind));
            if target == sink.target {
                sink.parts.insert(part.clone(), level);
                continue;
            }
            sink.parts.insert(part.clone(), None);
            let other = sinks.iter_mut().find(|other| other.target == target);
            match other {
                Some(other) => drop(other.parts.insert(part.clone(), level)),
                None => {
                    let name = format!("{}-{part}", name(kind));
                    let mut own = SinkConfig::new(name, target, None);
                    own.parts.insert(part.clone(), level);
                    sinks.push(own);
                }
            }
        }
        sinks.push(sink);
    }
    sinks.retain(|sink| sink.level.is_some() || sink.parts.values().any(Option::is_some));
    sinks
}

/// What a part does not say is as the daemon has it, except for debugging.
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

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Stderr => "stderr",
        Kind::Syslog => "syslog",
        Kind::File => "logfile",
    }
}

fn target(logger: &Logger, kind: Kind) -> Target {
    match kind {
        Kind::Stderr => Target::Stderr,
        Kind::Syslog => {
            let facility = logger.syslog_facility.as_deref();
            let facility = facility.and_then(log::facility).unwrap_or(log::DAEMON);
            Target::Syslog { socket: SYSLOG.into(), facility }
        }
        Kind::File => {
            let path = logger.logfile.as_deref().unwrap_or_default();
            Target::File { path: path.into(), mode: LOGFILE_MODE }
        }
    }
}

fn level(logger: &Logger, kind: Kind) -> Option<Level> {
    let (is_on, priority) = match kind {
        Kind::Stderr => (logger.to_stderr, logger.logfile_priority),
        Kind::Syslog => (logger.to_syslog, logger.syslog_priority),
        Kind::File => (logger.to_logfile, logger.logfile_priority),
    };
    // There is no file that it would go to by itself.
    let is_on = is_on.filter(|_| kind != Kind::File || logger.logfile.is_some());
    if is_on != Some(true) {
        return None;
    }
    match logger.debug {
        Debug::Off => priority.map_or(Some(Level::Info), of_priority),
        Debug::On => Some(Level::Debug),
        Debug::Trace => Some(Level::Trace),
    }
}

/// A process that logs by a section.
pub(crate) fn process(logging: &Logging, foreground: bool) -> host::Config {
    let mut process = host::Config::new("corosync");
    process.logs = sinks(logging, foreground);
    process.log_form = log::Form::Corosync(timestamp(logging));
    process
}

/// A log file that cannot be opened. Its text is upstream's.
pub(crate) struct LogFileError {
    path: PathBuf,
    error: io::Error,
}

impl LogFileError {
    /// A full, read-only or failing disk is no error in the configuration, and the sink retries
    /// with every line.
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

/// A process whose files cannot be read: to standard error and syslog.
pub(crate) fn unset() -> host::Config {
    process(&Logging::of_keys(&Keys::default()).unwrap_or_default(), true)
}

/// A process whose files are refused: as far as they say where it logs.
pub(crate) fn of_refused(reading: &Reading) -> host::Config {
    let document = corosync_conf::read(&reading.files, &reading.host);
    let logging = document.and_then(|document| Logging::of(&document));
    logging.map_or_else(|_| unset(), |logging| process(&logging, true))
}

/// Sets the running logs by the section as it stands in the map.
pub(crate) fn set(running: &Logs, settings: &[u8], foreground: bool) -> Result<(), String> {
    let settings = LogSettings::decode(settings).map_err(|why| why.to_string())?;
    let logging = settings.logging()?;
    let form = log::Form::Corosync(timestamp(&logging));
    running.configure(&sinks(&logging, foreground), form).map_err(|why| why.to_string())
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

/// The first lines; tools find the start of a life by the first.
pub(crate) fn say_start(logs: &Logs, warnings: &[String], notices: &[String]) {
    let version = env!("CARGO_PKG_VERSION");
    let text = format!("Corosync Cluster Engine 3.1.7 (Systole {version}) starting up");
    logs.say("MAIN", Level::Notice, &text);
    for text in warnings {
        logs.say("MAIN", Level::Warning, text);
    }
    for text in notices {
        logs.say("MAIN", Level::Notice, text);
    }
}
