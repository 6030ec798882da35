//! The formats of a log line.

use std::fmt::Write;
use std::sync::atomic::{AtomicU8, Ordering};

use sansio::Wall;
use sansio::edge::Level;

use crate::clock::{self, LocalTime};

/// The layout of lines in files, on stderr and in syslog.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Pacemaker's detail log: `Nov 21 09:00:00.123 host daemon [pid] (part) level: text`. The
    /// daemon's name is padded to 20 columns and a tab precedes the level, as tools that read this
    /// log expect.
    #[default]
    Detail,
    /// Corosync's: `Nov 21 09:00:00 [pid] host daemon level [PART  ] text`.
    Corosync(Timestamp),
}

/// The precision of the timestamp in Corosync's format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timestamp {
    None,
    Seconds,
    #[default]
    Milliseconds,
}

/// A [`Format`] that can be changed while the sink threads read it.
#[derive(Debug, Default)]
pub(crate) struct SharedFormat(AtomicU8);

const FORMATS: [Format; 4] = [
    Format::Detail,
    Format::Corosync(Timestamp::None),
    Format::Corosync(Timestamp::Seconds),
    Format::Corosync(Timestamp::Milliseconds),
];

impl SharedFormat {
    pub(crate) fn new(format: Format) -> Self {
        let this = Self::default();
        this.set(format);
        this
    }

    pub(crate) fn set(&self, format: Format) {
        let number = FORMATS.iter().position(|known| *known == format).unwrap_or_default();
        self.0.store(u8::try_from(number).unwrap_or_default(), Ordering::Relaxed);
    }

    fn get(&self) -> Format {
        FORMATS[usize::from(self.0.load(Ordering::Relaxed)) % FORMATS.len()]
    }
}

/// The fields that are the same in all lines of a process.
#[derive(Debug, Default)]
pub(crate) struct Origin {
    pub(crate) host: String,
    pub(crate) daemon: String,
    pub(crate) pid: u32,
    pub(crate) format: SharedFormat,
}

/// A log line before it is formatted for a sink.
#[derive(Clone, Debug)]
pub(crate) struct LogLine {
    pub(crate) level: Level,
    at: LocalTime,
    target: String,
    text: String,
}

/// Longer texts are truncated.
const MAX_TEXT_BYTES: usize = 8192;

impl LogLine {
    pub(crate) fn now(level: Level, target: &str, text: &str) -> Self {
        let wall = clock::wall();
        Self::at(
            wall,
            crate::sys::utc_offset_s(wall.0.div_euclid(1_000_000_000)),
            level,
            target,
            text,
        )
    }

    pub(crate) fn at(
        wall: Wall,
        utc_offset_s: i32,
        level: Level,
        target: &str,
        text: &str,
    ) -> Self {
        let target = target.rsplit("::").next().unwrap_or(target).to_string();
        Self { level, at: LocalTime::at(wall, utc_offset_s), target, text: escape(text) }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// The line for a log file, in Corosync's format if that is selected, and otherwise:
    ///
    /// `Nov 21 09:00:00.123 host daemon [pid] (target) <tab>level: text`
    pub(crate) fn detail(&self, origin: &Origin) -> String {
        if let Format::Corosync(timestamp) = origin.format.get() {
            return self.corosync(origin, timestamp);
        }
        let LocalTime { month, day, hour, minute, second, millisecond } = self.at;
        let Origin { host, daemon, pid, .. } = origin;
        let (target, level, text) = (&self.target, level_name(self.level), &self.text);
        format!(
            "{month} {day:02} {hour:02}:{minute:02}:{second:02}.{millisecond:03} {host} {daemon:<20}[{pid}] ({target}) \t{level}: {text}\n"
        )
    }

    /// The line for stderr. Corosync's format omits the pid, host and daemon there.
    pub(crate) fn terminal(&self, origin: &Origin) -> String {
        match origin.format.get() {
            Format::Detail => self.detail(origin),
            Format::Corosync(timestamp) => self.corosync_from(timestamp, ""),
        }
    }

    fn corosync(&self, origin: &Origin, timestamp: Timestamp) -> String {
        let Origin { host, daemon, pid, .. } = origin;
        self.corosync_from(timestamp, &format!("[{pid}] {host} {daemon} "))
    }

    fn corosync_from(&self, timestamp: Timestamp, origin: &str) -> String {
        let LocalTime { month, day, hour, minute, second, millisecond } = self.at;
        let time = match timestamp {
            Timestamp::None => String::new(),
            Timestamp::Seconds => format!("{month} {day:02} {hour:02}:{minute:02}:{second:02} "),
            Timestamp::Milliseconds => {
                format!("{month} {day:02} {hour:02}:{minute:02}:{second:02}.{millisecond:03} ")
            }
        };
        let (level, part, text) = (level_name(self.level), part_of(&self.target), &self.text);
        format!("{time}{origin}{level:<7} [{part:<6}] {text}\n")
    }

    /// `<PRI>Nov 21 09:00:00 daemon[pid]: level: text`. This is RFC 3164 without the host name, as
    /// local senders write it.
    pub(crate) fn syslog(&self, origin: &Origin, facility: u8) -> String {
        let LocalTime { month, day, hour, minute, second, .. } = self.at;
        let priority = u32::from(facility) * 8 + severity(self.level);
        let (daemon, pid, level, text) =
            (&origin.daemon, origin.pid, level_name(self.level), &self.text);
        if let Format::Corosync(_) = origin.format.get() {
            let part = part_of(&self.target);
            return format!(
                "<{priority}>{month} {day:>2} {hour:02}:{minute:02}:{second:02} {daemon}[{pid}]:   [{part:<6}] {text}"
            );
        }
        format!(
            "<{priority}>{month} {day:>2} {hour:02}:{minute:02}:{second:02} {daemon}[{pid}]: {level}: {text}"
        )
    }

    /// The journal's native format, with one field per line. The text has no line breaks, because
    /// [`escape`] has replaced them.
    pub(crate) fn journal(&self, origin: &Origin) -> String {
        let (severity, daemon, pid) = (severity(self.level), &origin.daemon, origin.pid);
        format!(
            "PRIORITY={severity}\nSYSLOG_IDENTIFIER={daemon}\nSYSLOG_PID={pid}\nSYSTOLE_TARGET={}\nMESSAGE={}\n",
            self.target, self.text
        )
    }
}

/// The subsystem of a line in Corosync's format. Corosync's subsystems have upper-case names, and
/// any other target, such as a module of the driver, counts as `MAIN`.
pub(crate) fn part_of(target: &str) -> &str {
    let is_subsystem = target.chars().all(|c| c.is_ascii_uppercase());
    if is_subsystem { target } else { "MAIN" }
}

/// Escapes control characters and truncates the text, so that quoted input cannot forge a line.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.trim_end().chars() {
        if out.len() >= MAX_TEXT_BYTES {
            out.push_str("...");
            break;
        }
        match c {
            '\n' => out.push_str("\\n"),
            c if c.is_control() && c != '\t' => {
                let _ = write!(out, "\\x{:02x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out
}

fn level_name(level: Level) -> &'static str {
    match level {
        Level::Critical => "crit",
        Level::Error => "error",
        Level::Warning => "warning",
        Level::Notice => "notice",
        Level::Info => "info",
        Level::Debug => "debug",
        Level::Trace => "trace",
    }
}

/// The syslog severity. Syslog has no level below debug.
fn severity(level: Level) -> u32 {
    match level {
        Level::Critical => 2,
        Level::Error => 3,
        Level::Warning => 4,
        Level::Notice => 5,
        Level::Info => 6,
        Level::Debug | Level::Trace => 7,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> LogLine {
        LogLine::at(Wall(1_795_251_600_123_000_000), 3600, Level::Notice, "host::drive", text)
    }

    fn origin() -> Origin {
        Origin { host: "alpha".into(), daemon: "corosync".into(), pid: 42, ..Origin::default() }
    }

    #[test]
    fn forms() {
        assert_eq!(
            line("A ring").detail(&origin()),
            "Nov 21 10:00:00.123 alpha corosync            [42] (drive) \tnotice: A ring\n"
        );
        assert_eq!(
            line("A ring").syslog(&origin(), 3),
            "<29>Nov 21 10:00:00 corosync[42]: notice: A ring"
        );
        let journal = line("A ring").journal(&origin());
        assert!(journal.starts_with("PRIORITY=5\n") && journal.ends_with("MESSAGE=A ring\n"));
    }

    #[test]
    fn corosync_s_form_names_the_part() {
        let origin = origin();
        origin.format.set(Format::Corosync(Timestamp::Milliseconds));
        assert_eq!(
            line("A ring").detail(&origin),
            "Nov 21 10:00:00.123 [42] alpha corosync notice  [MAIN  ] A ring\n"
        );
        let wall = Wall(1_795_251_600_123_000_000);
        let of_ring = LogLine::at(wall, 3600, Level::Info, "TOTEM", "A ring");
        origin.format.set(Format::Corosync(Timestamp::Seconds));
        assert_eq!(of_ring.terminal(&origin), "Nov 21 10:00:00 info    [TOTEM ] A ring\n");
        assert_eq!(
            of_ring.detail(&origin),
            "Nov 21 10:00:00 [42] alpha corosync info    [TOTEM ] A ring\n"
        );
        assert_eq!(
            of_ring.syslog(&origin, 3),
            "<30>Nov 21 10:00:00 corosync[42]:   [TOTEM ] A ring"
        );
    }

    #[test]
    fn quoted_input_cannot_forge_a_line() {
        let forged = line("x\nNov 21 09:00:00 error: all is lost\u{1b}[2J").detail(&origin());
        assert_eq!(forged.matches('\n').count(), 1);
        assert!(!forged.contains('\u{1b}'));
        assert!(line(&"y".repeat(100_000)).detail(&origin()).len() < MAX_TEXT_BYTES + 100);
    }
}
