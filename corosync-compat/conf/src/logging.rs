//! The `logging` section.

use std::collections::BTreeMap;

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::keys::Keys;
use crate::options::{self, OptionSpec};

/// A syslog priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    Emergency,
    Alert,
    Critical,
    Error,
    Warning,
    Notice,
    Info,
    Debug,
}

/// The value of `debug`, which overrides the priorities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum DebugLevel {
    #[default]
    Off,
    /// Debug messages are logged too.
    On,
    /// Debug and trace messages are logged too.
    Trace,
}

/// The timestamp at the start of each line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timestamp {
    Off,
    /// The time to the second.
    On,
    /// The time to the millisecond.
    #[default]
    HighResolution,
}

/// The destinations and priorities of the daemon or of one subsystem. In a subsystem, `None` means
/// that the daemon's setting applies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logger {
    pub to_stderr: Option<bool>,
    pub to_logfile: Option<bool>,
    pub to_syslog: Option<bool>,
    pub logfile: Option<String>,
    /// The lowest priority that is written to the log file and to standard error.
    pub logfile_priority: Option<Priority>,
    pub syslog_facility: Option<String>,
    /// The lowest priority that is sent to syslog.
    pub syslog_priority: Option<Priority>,
    pub debug: DebugLevel,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logging {
    /// Whether each line should name its source file and line.
    pub with_fileline: bool,
    /// Whether each line should name its function.
    pub with_function: bool,
    pub timestamp: Timestamp,
    /// Whether the file asks for the flight recorder.
    pub blackbox: bool,
    /// The settings of the daemon as a whole.
    pub main: Logger,
    /// The settings of the `logger_subsys` sections, by subsystem.
    pub subsystems: BTreeMap<String, Logger>,
}

const PRIORITIES: [(&str, Priority); 9] = [
    ("alert", Priority::Alert),
    ("crit", Priority::Critical),
    ("debug", Priority::Debug),
    ("emerg", Priority::Emergency),
    ("err", Priority::Error),
    ("error", Priority::Error),
    ("info", Priority::Info),
    ("notice", Priority::Notice),
    ("warning", Priority::Warning),
];

const FACILITIES: [&str; 20] = [
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user",
    "uucp", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
];

/// An invalid value in the `logging` section.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}: {key} = {value}")]
pub struct LoggingError {
    key: String,
    value: String,
    problem: InvalidValue,
}

/// What is wrong with a value. The messages are upstream's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum InvalidValue {
    /// Carries the option's name.
    #[error("unknown value for {0}")]
    Keyword(&'static str),
    #[error("unknown syslog level specified")]
    SyslogLevel,
    #[error("unknown syslog priority specified")]
    SyslogPriority,
    #[error("unknown logfile priority specified")]
    LogfilePriority,
    #[error("unknown syslog facility specified")]
    Facility,
}

impl Logging {
    /// Reads and validates the section of a parsed file.
    ///
    /// # Errors
    /// An option has an invalid value.
    pub fn of(document: &Document) -> Result<Self, ConfigError> {
        Self::of_keys(&document.keys).map_err(|error| {
            document.error_at(ErrorKind::Logging, &error.key, error.problem.to_string())
        })
    }

    /// Reads and validates the keys below `logging.`, such as those of a running daemon's cmap.
    ///
    /// # Errors
    /// An option has an invalid value.
    pub fn of_keys(keys: &Keys) -> Result<Self, LoggingError> {
        let reader = LoggerReader { keys, section: "logging".to_owned(), uses_defaults: true };
        let timestamps =
            [("hires", Timestamp::HighResolution), ("on", Timestamp::On), ("off", Timestamp::Off)];
        let timestamp = reader.keyword(&options::TIMESTAMP, &timestamps)?.unwrap_or_default();
        let is_on = |option| reader.keyword(option, &ON_OFF).map(Option::unwrap_or_default);
        let mut logging = Self {
            with_fileline: is_on(&options::FILELINE)?,
            with_function: is_on(&options::FUNCTION_NAME)?,
            timestamp,
            blackbox: is_on(&options::BLACKBOX)?,
            main: reader.logger()?,
            subsystems: BTreeMap::new(),
        };
        let prefix = "logging.logger_subsys.";
        for (key, _) in keys.with_prefix(prefix) {
            let Some((name, "subsys")) = key[prefix.len()..].split_once('.') else { continue };
            let section = format!("{prefix}{name}");
            let reader = LoggerReader { keys, section, uses_defaults: false };
            logging.subsystems.insert(name.to_owned(), reader.logger()?);
        }
        Ok(logging)
    }
}

const ON_OFF: [(&str, bool); 2] = [("on", true), ("off", false)];
const ON_OFF_YES_NO: [(&str, bool); 4] =
    [("on", true), ("off", false), ("yes", true), ("no", false)];
const DEBUG_LEVELS: [(&str, DebugLevel); 3] =
    [("off", DebugLevel::Off), ("on", DebugLevel::On), ("trace", DebugLevel::Trace)];

/// Reads the options of the daemon or of one subsystem.
struct LoggerReader<'a> {
    keys: &'a Keys,
    /// The prefix of the keys, without the last dot.
    section: String,
    /// False for a subsystem, which inherits what it does not set.
    uses_defaults: bool,
}

impl LoggerReader<'_> {
    /// Reads the options, and validates them in upstream's order.
    fn logger(&self) -> Result<Logger, LoggingError> {
        let to_stderr = self.keyword(&options::TO_STDERR, &ON_OFF_YES_NO)?;
        let to_syslog = self.keyword(&options::TO_SYSLOG, &ON_OFF_YES_NO)?;
        let syslog_facility = self.facility()?;
        let level = self.priority(&options::SYSLOG_LEVEL, InvalidValue::SyslogLevel)?;
        let priority = self.priority(&options::SYSLOG_PRIORITY, InvalidValue::SyslogPriority)?;
        let to_file = self.keyword(&options::TO_FILE, &ON_OFF_YES_NO)?;
        let to_logfile = self.keyword(&options::TO_LOGFILE, &ON_OFF_YES_NO)?;
        // An option's old name counts only if its new name is not set.
        let is_unset = |option| self.keys.value(&self.key(option)).is_none();
        Ok(Logger {
            to_stderr,
            to_syslog,
            to_logfile: to_file.filter(|_| is_unset(&options::TO_LOGFILE)).or(to_logfile),
            logfile: self.text(&options::LOGFILE).map(str::to_owned),
            logfile_priority: self
                .priority(&options::LOGFILE_PRIORITY, InvalidValue::LogfilePriority)?,
            syslog_facility,
            syslog_priority: level.filter(|_| is_unset(&options::SYSLOG_PRIORITY)).or(priority),
            debug: self.keyword(&options::DEBUG, &DEBUG_LEVELS)?.unwrap_or_default(),
        })
    }

    fn keyword<T: Copy>(
        &self,
        option: &OptionSpec,
        meanings: &[(&str, T)],
    ) -> Result<Option<T>, LoggingError> {
        let Some(text) = self.text(option) else { return Ok(None) };
        let found = meanings.iter().find(|(keyword, _)| *keyword == text);
        let invalid = || self.error(option, InvalidValue::Keyword(option.name));
        found.map(|(_, meaning)| Some(*meaning)).ok_or_else(invalid)
    }

    fn priority(
        &self,
        option: &OptionSpec,
        problem: InvalidValue,
    ) -> Result<Option<Priority>, LoggingError> {
        let Some(text) = self.text(option) else { return Ok(None) };
        let found = PRIORITIES.iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
        found.map(|(_, priority)| Some(*priority)).ok_or_else(|| self.error(option, problem))
    }

    fn facility(&self) -> Result<Option<String>, LoggingError> {
        let Some(text) = self.text(&options::SYSLOG_FACILITY) else { return Ok(None) };
        if FACILITIES.contains(&text) {
            return Ok(Some(text.to_owned()));
        }
        Err(self.error(&options::SYSLOG_FACILITY, InvalidValue::Facility))
    }

    fn text(&self, option: &OptionSpec) -> Option<&str> {
        match self.keys.value(&self.key(option)) {
            // A value that is not UTF-8 text must not match any keyword.
            Some(value) => Some(value.as_text().unwrap_or("?")),
            None => option.text_default().filter(|_| self.uses_defaults),
        }
    }

    fn key(&self, option: &OptionSpec) -> String {
        format!("{}.{}", self.section, option.name)
    }

    fn error(&self, option: &OptionSpec, problem: InvalidValue) -> LoggingError {
        let key = self.key(option);
        let value = self.keys.text(&key).unwrap_or_default().to_owned();
        LoggingError { key, value, problem }
    }
}
