//! The configuration of a log sink.

use std::collections::BTreeMap;
use std::path::PathBuf;

use sansio::edge::Level;

/// One destination of a daemon's log.
#[derive(Clone, Debug)]
pub struct SinkConfig {
    /// Identifies the sink when it is changed later, such as `stderr` or `file`.
    pub name: String,
    pub target: Target,
    /// The most verbose level that the sink accepts. `None` accepts nothing.
    pub level: Option<Level>,
    /// Levels that override `level` for single subsystems, such as `TOTEM`. A line without an
    /// upper-case subsystem counts as `MAIN`.
    pub parts: BTreeMap<String, Option<Level>>,
    /// How many lines may be queued. Further ones are dropped and counted.
    pub queue_lines: usize,
}

impl SinkConfig {
    /// A sink with one level for all subsystems.
    pub fn new(name: impl Into<String>, target: Target, level: Option<Level>) -> Self {
        Self { name: name.into(), target, level, parts: BTreeMap::new(), queue_lines: QUEUE_LINES }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    Stderr,
    /// A file that is appended to, and created with `mode` if necessary.
    File {
        path: PathBuf,
        mode: u32,
    },
    /// A syslog daemon, in the format of RFC 3164.
    Syslog {
        /// Normally `/dev/log`.
        socket: PathBuf,
        /// The facility's number; see [`facility`].
        facility: u8,
    },
    /// The systemd journal, in its native protocol.
    Journal {
        /// Normally `/run/systemd/journal/socket`.
        socket: PathBuf,
    },
}

/// The syslog facility `daemon`.
pub const DAEMON_FACILITY: u8 = 3;
const FACILITIES: [(&str, u8); 20] = [
    ("kern", 0),
    ("user", 1),
    ("mail", 2),
    ("daemon", DAEMON_FACILITY),
    ("auth", 4),
    ("syslog", 5),
    ("lpr", 6),
    ("news", 7),
    ("uucp", 8),
    ("cron", 9),
    ("authpriv", 10),
    ("ftp", 11),
    ("local0", 16),
    ("local1", 17),
    ("local2", 18),
    ("local3", 19),
    ("local4", 20),
    ("local5", 21),
    ("local6", 22),
    ("local7", 23),
];

/// The number of a syslog facility.
pub fn facility(name: &str) -> Option<u8> {
    FACILITIES.iter().find(|(known, _)| *known == name).map(|(_, number)| *number)
}

/// The default of [`SinkConfig::queue_lines`]. A large transition logs tens of thousands of lines
/// in one turn.
const QUEUE_LINES: usize = 200_000;

/// A level as a number that grows with its verbosity: 0 is off, and 1 is critical only.
pub(super) fn rank(level: Option<Level>) -> u8 {
    level.map_or(0, |level| level as u8 + 1)
}
