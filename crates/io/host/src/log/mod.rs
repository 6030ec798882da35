//! Logging: one line goes to every sink whose level admits it.
//!
//! ```text
//!  tracing event -> Lines (formats once) -> bounded queue -> thread -> stderr
//!                                       \-> bounded queue -> thread -> file
//!                                       \-> bounded queue -> thread -> syslog or journal
//! ```
//! The loop never waits for a sink: a line that finds its queue full is counted,
//! and the count is the first that the sink says when it can speak again.
//! Levels are those of [`sansio::edge::Level`]. `tracing` has neither notice nor
//! critical, so an event carries these in the field `severity`.

mod format;
mod sinks;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use sansio::edge::Level;
use tracing::field::{Field, Visit};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

pub use format::{Form, Timestamp};
pub(crate) use format::{Line, Origin, SharedForm};
pub(crate) use sinks::{Observations, Sink, wake_later};

/// Where a daemon's lines go.
#[derive(Clone, Debug)]
pub struct SinkConfig {
    /// The name by which its level is changed later: `stderr`, `file`.
    pub name: String,
    /// What it is.
    pub target: Target,
    /// The most talkative level that it takes; None: nothing at all.
    pub level: Option<Level>,
    /// Levels of single parts of the daemon, as lines name them; in Corosync's
    /// form what has no part of its own counts as `MAIN`.
    pub parts: BTreeMap<String, Option<Level>>,
    /// How many lines may wait for it; more are counted as lost.
    pub queue_lines: usize,
}

impl SinkConfig {
    /// A sink with one level for all parts.
    pub fn new(name: impl Into<String>, target: Target, level: Option<Level>) -> Self {
        Self { name: name.into(), target, level, parts: BTreeMap::new(), queue_lines: QUEUE_LINES }
    }
}

/// The kinds of sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// Standard error, in the detail format.
    Stderr,
    /// A file in the detail format, appended to, created with this mode.
    File {
        /// Its path.
        path: PathBuf,
        /// Mode of a new file.
        mode: u32,
    },
    /// The system logger by its socket, RFC 3164.
    Syslog {
        /// `/dev/log`.
        socket: PathBuf,
        /// The facility's number, 3 for daemons.
        facility: u8,
    },
    /// The journal by its native protocol.
    Journal {
        /// `/run/systemd/journal/socket`.
        socket: PathBuf,
    },
}

/// Syslog's facility of daemons.
pub const DAEMON: u8 = 3;
const FACILITIES: [(&str, u8); 20] = [
    ("kern", 0),
    ("user", 1),
    ("mail", 2),
    ("daemon", DAEMON),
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

/// A facility of syslog by its name.
pub fn facility(name: &str) -> Option<u8> {
    FACILITIES.iter().find(|(known, _)| *known == name).map(|(_, number)| *number)
}

/// Lines that may wait for a sink. A large transition logs tens of thousands in one turn.
const QUEUE_LINES: usize = 200_000;

/// The running sinks: changes them and says how they do.
#[derive(Clone)]
pub struct Logs {
    shared: Arc<Shared>,
}

struct Shared {
    sinks: RwLock<Arc<Vec<Sink>>>,
    /// The highest rank that any sink takes of anybody.
    most: AtomicU8,
    origin: Arc<Origin>,
}

impl fmt::Debug for Logs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.sinks().iter().map(Sink::name)).finish()
    }
}

impl Logs {
    /// Starts a thread for each sink.
    pub(crate) fn start(sinks: &[SinkConfig], origin: &Arc<Origin>) -> std::io::Result<Self> {
        let logs = Self::of(Vec::new(), origin);
        logs.set_sinks(sinks)?;
        Ok(logs)
    }

    fn of(sinks: Vec<Sink>, origin: &Arc<Origin>) -> Self {
        let shared = Shared {
            sinks: RwLock::new(Arc::new(sinks)),
            most: AtomicU8::new(0),
            origin: origin.clone(),
        };
        let logs = Self { shared: Arc::new(shared) };
        logs.count_most();
        logs
    }

    /// Makes these sinks the process's log; the first call of a process counts.
    pub(crate) fn install(&self) -> bool {
        tracing::subscriber::set_global_default(self.subscriber()).is_ok()
    }

    pub(crate) fn subscriber(&self) -> impl tracing::Subscriber + Send + Sync + use<> {
        tracing_subscriber::registry().with(Lines { logs: self.clone() })
    }

    /// Whether the sink of that name would show an error.
    pub(crate) fn takes_errors(&self, name: &str) -> bool {
        let sinks = self.sinks();
        sinks.iter().any(|sink| sink.name() == name && sink.admits(Level::Error, "MAIN"))
    }

    /// Replaces the sinks and their form. One with the same name and target
    /// goes on; the others write what they have and end.
    ///
    /// # Errors
    /// No thread could be started; everything is as it was.
    pub fn configure(&self, sinks: &[SinkConfig], form: Form) -> std::io::Result<()> {
        self.set_sinks(sinks)?;
        self.shared.origin.form.set(form);
        Ok(())
    }

    fn set_sinks(&self, configs: &[SinkConfig]) -> std::io::Result<()> {
        let running = self.sinks();
        let next = |config: &SinkConfig| {
            let is_same = |sink: &&Sink| sink.is(&config.name, &config.target);
            match running.iter().find(is_same) {
                Some(sink) => Ok(sink.with_levels(config)),
                None => Sink::open(config, &self.shared.origin),
            }
        };
        let sinks = configs.iter().map(next).collect::<std::io::Result<Vec<_>>>()?;
        *self.shared.sinks.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(sinks);
        self.count_most();
        Ok(())
    }

    fn sinks(&self) -> Arc<Vec<Sink>> {
        self.shared.sinks.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn count_most(&self) {
        let most = self.sinks().iter().map(Sink::most).max().unwrap_or(0);
        self.shared.most.store(most, Ordering::Relaxed);
        tracing::callsite::rebuild_interest_cache();
    }

    /// Changes the level of the sink `name`; false when there is none.
    pub fn set_level(&self, name: &str, level: Option<Level>) -> bool {
        let sinks = self.sinks();
        let Some(sink) = sinks.iter().find(|sink| sink.name() == name) else { return false };
        sink.level.store(rank(level), Ordering::Relaxed);
        self.count_most();
        true
    }

    /// Says something in the name of a part of the daemon, from outside its core.
    pub fn say(&self, part: &str, level: Level, text: &str) {
        say(part, level, text);
    }

    /// Lets every sink open its file or socket again before its next line.
    pub fn reopen(&self) {
        self.sinks().iter().for_each(Sink::reopen);
    }

    /// Lines that each sink has not taken, since the start.
    pub fn lost(&self) -> Vec<(String, u64)> {
        let lost = |sink: &Sink| (sink.name().to_string(), sink.lost.load(Ordering::Relaxed));
        self.sinks().iter().map(lost).collect()
    }

    /// Lets the sinks know of this thread's lines, if it has them wait ([`wake_later`]).
    pub(crate) fn wake(&self) {
        self.sinks().iter().for_each(Sink::wake);
    }

    /// Waits until the sinks have taken what is queued, but not longer than `patience`.
    pub(crate) fn flush(&self, patience: Duration) {
        let end = std::time::Instant::now() + patience;
        self.sinks().iter().for_each(|sink| sink.flush(end));
    }

    fn most(&self) -> u8 {
        self.shared.most.load(Ordering::Relaxed)
    }
}

/// Levels in numbers that compare: 0 is nothing, 1 critical only.
fn rank(level: Option<Level>) -> u8 {
    level.map_or(0, |level| level as u8 + 1)
}

/// Logs a line for a part of the core.
pub fn say(part: &str, level: Level, text: &str) {
    match level {
        Level::Critical => tracing::error!(part, severity = CRITICAL, "{text}"),
        Level::Error => tracing::error!(part, "{text}"),
        Level::Warning => tracing::warn!(part, "{text}"),
        Level::Notice => tracing::info!(part, severity = NOTICE, "{text}"),
        Level::Info => tracing::info!(part, "{text}"),
        Level::Debug => tracing::debug!(part, "{text}"),
        Level::Trace => tracing::trace!(part, "{text}"),
    }
}

/// Values of the field `severity`: syslog's numbers.
const CRITICAL: u64 = 2;
const NOTICE: u64 = 5;

/// The `tracing` layer in front of the sinks.
struct Lines {
    logs: Logs,
}

impl<S: tracing::Subscriber> Layer<S> for Lines {
    fn register_callsite(&self, _: &tracing::Metadata<'_>) -> tracing::subscriber::Interest {
        tracing::subscriber::Interest::sometimes()
    }

    fn enabled(&self, metadata: &tracing::Metadata<'_>, _: Context<'_, S>) -> bool {
        least(*metadata.level()) <= self.logs.most()
    }

    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let mut text = Text::default();
        event.record(&mut text);
        let level = text.level(*event.metadata().level());
        let part = text.part.as_deref().unwrap_or(event.metadata().target());
        let mut line = None;
        for sink in self.logs.sinks().iter().filter(|sink| sink.admits(level, part)) {
            let line = line.get_or_insert_with(|| Arc::new(Line::now(level, part, &text.message)));
            sink.offer(line.clone());
        }
    }
}

/// The lowest rank under which an event of this level may be wanted.
fn least(level: tracing::Level) -> u8 {
    match level {
        tracing::Level::ERROR => rank(Some(Level::Critical)),
        tracing::Level::WARN => rank(Some(Level::Warning)),
        tracing::Level::INFO => rank(Some(Level::Notice)),
        tracing::Level::DEBUG => rank(Some(Level::Debug)),
        tracing::Level::TRACE => rank(Some(Level::Trace)),
    }
}

/// An event's message, its other fields behind it.
#[derive(Default)]
struct Text {
    message: String,
    part: Option<String>,
    severity: Option<u64>,
}

impl Text {
    fn level(&self, level: tracing::Level) -> Level {
        match level {
            tracing::Level::ERROR if self.severity == Some(CRITICAL) => Level::Critical,
            tracing::Level::ERROR => Level::Error,
            tracing::Level::WARN => Level::Warning,
            tracing::Level::INFO if self.severity == Some(NOTICE) => Level::Notice,
            tracing::Level::INFO => Level::Info,
            tracing::Level::DEBUG => Level::Debug,
            tracing::Level::TRACE => Level::Trace,
        }
    }
}

impl Visit for Text {
    fn record_u64(&mut self, field: &Field, value: u64) {
        if field.name() == "severity" {
            self.severity = Some(value);
        } else {
            self.record_debug(field, &value);
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "part" {
            self.part = Some(value.to_string());
        } else {
            self.record_debug(field, &value);
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        use fmt::Write;
        // Writing to a String cannot fail.
        let _ = if field.name() == "message" {
            write!(self.message, "{value:?}")
        } else {
            write!(self.message, " {}={value:?}", field.name())
        };
    }
}

/// Counts what a bounded queue could not take.
#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// Not yet reported.
    fresh: AtomicU64,
}

impl Losses {
    pub(crate) fn add(&self) {
        self.fresh.fetch_add(1, Ordering::Relaxed);
    }

    /// The report did not get through either.
    pub(crate) fn restore(&self, lost: u64) {
        self.fresh.fetch_add(lost, Ordering::Relaxed);
    }

    pub(crate) fn take(&self) -> u64 {
        self.fresh.swap(0, Ordering::Relaxed)
    }
}

/// A level that changes while the sink runs.
pub(crate) type SharedLevel = Arc<AtomicU8>;

#[cfg(test)]
mod tests;
