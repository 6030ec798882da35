//! Logging. Each line goes to every sink whose level accepts it.
//!
//! ```text
//!  tracing event -> SinkLayer -> bounded queue -> thread -> stderr
//!                            \-> bounded queue -> thread -> file
//!                            \-> bounded queue -> thread -> syslog or journal
//! ```
//! The event loop never waits for a sink. If a queue is full, the line is dropped and counted, and
//! the sink reports the count as soon as it can write again.
//!
//! The levels are those of [`sansio::edge::Level`]. `tracing` has neither notice nor critical, so
//! an event carries these in the field `severity`.

mod config;
mod format;
mod sinks;
mod writers;

use std::fmt;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use sansio::edge::Level;
use tracing::field::{Field, Visit};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

use config::rank;
pub use config::{DAEMON_FACILITY, SinkConfig, Target, facility};
pub use format::{Format, Timestamp};
pub(crate) use format::{LogLine, Origin, SharedFormat};
pub(crate) use sinks::{Sink, defer_wakeups};
pub(crate) use writers::ObservationFile;

/// A handle on the running sinks.
#[derive(Clone)]
pub struct Logs {
    shared: Arc<Shared>,
}

struct Shared {
    sinks: RwLock<Arc<Vec<Sink>>>,
    /// The highest [`rank`] that any sink accepts for any subsystem.
    max_rank: AtomicU8,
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
        let logs = Self::from_sinks(Vec::new(), origin);
        logs.set_sinks(sinks)?;
        Ok(logs)
    }

    fn from_sinks(sinks: Vec<Sink>, origin: &Arc<Origin>) -> Self {
        let shared = Shared {
            sinks: RwLock::new(Arc::new(sinks)),
            max_rank: AtomicU8::new(0),
            origin: origin.clone(),
        };
        let logs = Self { shared: Arc::new(shared) };
        logs.update_max_rank();
        logs
    }

    /// Makes these sinks the process's global log. Only the first call in a process has an effect.
    pub(crate) fn install(&self) -> bool {
        tracing::subscriber::set_global_default(self.subscriber()).is_ok()
    }

    pub(crate) fn subscriber(&self) -> impl tracing::Subscriber + Send + Sync + use<> {
        tracing_subscriber::registry().with(SinkLayer { logs: self.clone() })
    }

    /// Whether the sink `name` would write an error.
    pub(crate) fn accepts_errors(&self, name: &str) -> bool {
        let sinks = self.sinks();
        sinks.iter().any(|sink| sink.name() == name && sink.accepts(Level::Error, "MAIN"))
    }

    /// Replaces the sinks and the format. A sink with the same name and target keeps running. The
    /// others write their queued lines and exit.
    ///
    /// # Errors
    /// A thread could not be started. The previous sinks then stay in use.
    pub fn configure(&self, sinks: &[SinkConfig], format: Format) -> std::io::Result<()> {
        self.set_sinks(sinks)?;
        self.shared.origin.format.set(format);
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
        self.update_max_rank();
        Ok(())
    }

    fn sinks(&self) -> Arc<Vec<Sink>> {
        self.shared.sinks.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn update_max_rank(&self) {
        let max_rank = self.sinks().iter().map(Sink::max_rank).max().unwrap_or(0);
        self.shared.max_rank.store(max_rank, Ordering::Relaxed);
        tracing::callsite::rebuild_interest_cache();
    }

    /// Changes the level of the sink `name`. Returns false if there is no such sink.
    pub fn set_level(&self, name: &str, level: Option<Level>) -> bool {
        let sinks = self.sinks();
        let Some(sink) = sinks.iter().find(|sink| sink.name() == name) else { return false };
        sink.level.store(rank(level), Ordering::Relaxed);
        self.update_max_rank();
        true
    }

    /// Logs a line for a subsystem, from outside the core.
    pub fn emit(&self, part: &str, level: Level, text: &str) {
        emit(part, level, text);
    }

    /// Makes every sink reopen its file or socket before its next line.
    pub fn reopen(&self) {
        self.sinks().iter().for_each(Sink::reopen);
    }

    /// How many lines each sink has dropped since it started.
    pub fn lost(&self) -> Vec<(String, u64)> {
        let lost = |sink: &Sink| (sink.name().to_string(), sink.lost.load(Ordering::Relaxed));
        self.sinks().iter().map(lost).collect()
    }

    /// Wakes the sinks for the lines whose wakeup was deferred; see [`defer_wakeups`].
    pub(crate) fn wake(&self) {
        self.sinks().iter().for_each(Sink::wake);
    }

    /// Waits up to `timeout` for the sinks to write their queued lines.
    pub(crate) fn flush(&self, timeout: Duration) {
        let end = std::time::Instant::now() + timeout;
        self.sinks().iter().for_each(|sink| sink.flush(end));
    }

    fn max_rank(&self) -> u8 {
        self.shared.max_rank.load(Ordering::Relaxed)
    }
}

/// Logs a line for the subsystem `part`.
pub fn emit(part: &str, level: Level, text: &str) {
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

/// The values of the field `severity`, which are syslog's.
const CRITICAL: u64 = 2;
const NOTICE: u64 = 5;

/// The `tracing` layer that passes events to the sinks.
struct SinkLayer {
    logs: Logs,
}

impl<S: tracing::Subscriber> Layer<S> for SinkLayer {
    fn register_callsite(&self, _: &tracing::Metadata<'_>) -> tracing::subscriber::Interest {
        tracing::subscriber::Interest::sometimes()
    }

    fn enabled(&self, metadata: &tracing::Metadata<'_>, _: Context<'_, S>) -> bool {
        min_rank(*metadata.level()) <= self.logs.max_rank()
    }

    fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
        let mut fields = EventFields::default();
        event.record(&mut fields);
        let level = fields.level(*event.metadata().level());
        let part = fields.part.as_deref().unwrap_or(event.metadata().target());
        let mut line = None;
        for sink in self.logs.sinks().iter().filter(|sink| sink.accepts(level, part)) {
            let line =
                line.get_or_insert_with(|| Arc::new(LogLine::now(level, part, &fields.message)));
            sink.enqueue(line.clone());
        }
    }
}

/// The rank of the most severe [`Level`] that an event of this `tracing` level can have.
fn min_rank(level: tracing::Level) -> u8 {
    match level {
        tracing::Level::ERROR => rank(Some(Level::Critical)),
        tracing::Level::WARN => rank(Some(Level::Warning)),
        tracing::Level::INFO => rank(Some(Level::Notice)),
        tracing::Level::DEBUG => rank(Some(Level::Debug)),
        tracing::Level::TRACE => rank(Some(Level::Trace)),
    }
}

/// The fields of an event. Unknown fields are appended to the message.
#[derive(Default)]
struct EventFields {
    message: String,
    part: Option<String>,
    severity: Option<u64>,
}

impl EventFields {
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

impl Visit for EventFields {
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

#[cfg(test)]
mod tests;
