//! A sink: a bounded queue, and a thread that writes its lines to a destination that may block.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use sansio::edge::Level;

use super::config::{SinkConfig, Target, rank};
use super::format::{LogLine, Origin, part_of};
use super::writers::{self, LineWriter};

/// The sending side of a sink.
#[derive(Clone)]
pub(crate) struct Sink {
    name: String,
    /// `None` for a sink that is not part of the logging configuration, such as the observation
    /// file.
    target: Option<Target>,
    /// The [`rank`] of the level. All clones of the sink share it.
    pub(crate) level: Arc<AtomicU8>,
    /// The ranks that override `level` for single subsystems.
    parts: BTreeMap<String, u8>,
    /// The total of dropped lines.
    pub(crate) lost: Arc<AtomicU64>,
    queue: Arc<Queue>,
    shared: Arc<SinkState>,
}

/// The channel to a sink's thread.
///
/// The thread parks instead of blocking on the channel. A blocked receiver would be woken for each
/// line, and would then delay the event loop by contending for the channel's lock.
struct Queue {
    /// `None` only while the queue is being dropped.
    lines: Option<Sender<Arc<LogLine>>>,
    /// How many lines may wait. The channel itself is unbounded, so that it is small when idle.
    capacity: usize,
    thread: Thread,
    /// Whether lines have been queued since the thread was last woken.
    needs_wakeup: AtomicBool,
}

impl Queue {
    /// Queues a line, given that `waiting` lines are already queued. Returns false if the queue is
    /// full or the thread has exited.
    fn push(&self, line: Arc<LogLine>, waiting: usize) -> bool {
        let is_deferred =
            DEFERS_WAKEUPS.get() && line.level > Level::Warning && waiting < MAX_DEFERRED_LINES;
        let is_full = waiting > self.capacity;
        if is_full || self.lines.as_ref().is_none_or(|lines| lines.send(line).is_err()) {
            return false;
        }
        self.needs_wakeup.store(true, Ordering::Release);
        if !is_deferred {
            self.wake();
        }
        true
    }

    fn wake(&self) {
        if self.needs_wakeup.swap(false, Ordering::AcqRel) {
            self.thread.unpark();
        }
    }
}

/// How many bytes of text may be queued for a sink.
const MAX_QUEUED_BYTES: usize = 32 << 20;

/// With this many lines queued, the thread is woken even before the turn ends.
const MAX_DEFERRED_LINES: usize = 64;

impl Drop for Queue {
    /// Closes the channel and wakes the thread, which then writes the remaining lines and exits.
    fn drop(&mut self) {
        self.lines = None;
        self.thread.unpark();
    }
}

thread_local! {
    static DEFERS_WAKEUPS: Cell<bool> = const { Cell::new(false) };
}

/// Sets whether this thread's lines wake the sinks only when it calls [`Sink::wake`]. The event
/// loop does that once per turn, so that logging does not delay its other work. Warnings and errors
/// always wake the sinks, because the process may be about to die.
pub(crate) fn defer_wakeups(defer: bool) {
    DEFERS_WAKEUPS.set(defer);
}

#[derive(Default)]
struct SinkState {
    losses: LossCounter,
    reopen: AtomicBool,
    /// Lines queued or being written.
    pending: AtomicUsize,
    /// The total length of the pending lines' texts.
    pending_bytes: AtomicUsize,
}

impl Sink {
    /// Starts the sink's thread.
    pub(crate) fn start(
        name: &str,
        writer: Box<dyn LineWriter>,
        queue_lines: usize,
        level: u8,
    ) -> io::Result<Self> {
        let (queue, lines) = channel();
        let shared = Arc::new(SinkState::default());
        let lost = Arc::new(AtomicU64::new(0));
        let worker = Worker {
            name: name.to_string(),
            writer,
            shared: shared.clone(),
            lost: lost.clone(),
            is_open: false,
        };
        let thread =
            crate::threads::small(&format!("log-{name}")).spawn(move || worker.run(&lines))?;
        let queue = Arc::new(Queue {
            lines: Some(queue),
            capacity: queue_lines,
            thread: thread.thread().clone(),
            needs_wakeup: AtomicBool::new(false),
        });
        let (name, level) = (name.to_string(), Arc::new(AtomicU8::new(level)));
        Ok(Self { name, target: None, level, parts: BTreeMap::new(), lost, queue, shared })
    }

    /// Starts the thread of a configured sink.
    pub(crate) fn open(config: &SinkConfig, origin: &Arc<Origin>) -> io::Result<Self> {
        let writer = writers::for_target(&config.target, origin);
        let sink = Self::start(&config.name, writer, config.queue_lines, rank(config.level))?;
        Ok(Self { target: Some(config.target.clone()), ..sink.with_levels(config) })
    }

    /// Returns this sink with the levels of `config`.
    pub(crate) fn with_levels(&self, config: &SinkConfig) -> Self {
        let parts = config.parts.iter().map(|(part, level)| (part.clone(), rank(*level)));
        self.level.store(rank(config.level), Ordering::Relaxed);
        Self { parts: parts.collect(), ..self.clone() }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Whether this sink has that name and target.
    pub(crate) fn is(&self, name: &str, target: &Target) -> bool {
        self.name == name && self.target.as_ref() == Some(target)
    }

    /// Whether the sink accepts a line of this level and subsystem.
    pub(crate) fn accepts(&self, level: Level, part: &str) -> bool {
        let default_rank = || self.level.load(Ordering::Relaxed);
        let subsystem_rank =
            if self.parts.is_empty() { None } else { self.parts.get(part_of(part)).copied() };
        rank(Some(level)) <= subsystem_rank.unwrap_or_else(default_rank)
    }

    /// The highest rank that the sink accepts for any subsystem.
    pub(crate) fn max_rank(&self) -> u8 {
        let parts = self.parts.values().copied().max().unwrap_or(0);
        parts.max(self.level.load(Ordering::Relaxed))
    }

    /// Queues a line, or counts it as lost. This never waits.
    pub(crate) fn enqueue(&self, line: Arc<LogLine>) {
        let waiting = self.shared.pending.fetch_add(1, Ordering::Relaxed);
        let len = line.text().len();
        let bytes = self.shared.pending_bytes.fetch_add(len, Ordering::Relaxed);
        if bytes > MAX_QUEUED_BYTES || !self.queue.push(line, waiting) {
            self.shared.pending_bytes.fetch_sub(len, Ordering::Relaxed);
            self.shared.pending.fetch_sub(1, Ordering::Relaxed);
            self.shared.losses.add();
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn reopen(&self) {
        self.shared.reopen.store(true, Ordering::Relaxed);
    }

    /// Whether the thread has been woken for all queued lines.
    #[cfg(test)]
    pub(crate) fn is_woken(&self) -> bool {
        !self.queue.needs_wakeup.load(Ordering::Acquire)
    }

    /// Wakes the thread if lines have been queued since the last wakeup.
    pub(crate) fn wake(&self) {
        self.queue.wake();
    }

    /// Waits until all queued lines are written, but not beyond `end`.
    pub(crate) fn flush(&self, end: Instant) {
        self.wake();
        while self.shared.pending.load(Ordering::Relaxed) > 0 && Instant::now() < end {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// The state of a sink's thread.
struct Worker {
    name: String,
    writer: Box<dyn LineWriter>,
    shared: Arc<SinkState>,
    lost: Arc<AtomicU64>,
    is_open: bool,
}

impl Worker {
    fn run(mut self, lines: &Receiver<Arc<LogLine>>) {
        loop {
            let line = match lines.try_recv() {
                Ok(line) => line,
                Err(TryRecvError::Empty) => {
                    thread::park();
                    continue;
                }
                Err(TryRecvError::Disconnected) => return,
            };
            if self.shared.reopen.swap(false, Ordering::Relaxed) {
                self.is_open = false;
            }
            if !self.deliver(&line) {
                self.shared.losses.add();
                self.lost.fetch_add(1, Ordering::Relaxed);
            }
            self.shared.pending_bytes.fetch_sub(line.text().len(), Ordering::Relaxed);
            self.shared.pending.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Writes the count of lost lines, if any, and then the line. After an error, it reopens the
    /// destination and retries once. Returns whether the line was written.
    fn deliver(&mut self, line: &LogLine) -> bool {
        for _ in 0..2 {
            if !self.is_open && self.writer.open().is_err() {
                // Don't spin on a file system that is full or a logger that restarts.
                // A backlog is dropped without the pause, or it would take minutes.
                if self.shared.pending.load(Ordering::Relaxed) <= MAX_DEFERRED_LINES {
                    thread::sleep(Duration::from_millis(10));
                }
                return false;
            }
            self.is_open = true;
            if self.report_losses().and_then(|()| self.writer.write(line)).is_ok() {
                return true;
            }
            self.is_open = false;
        }
        false
    }

    fn report_losses(&mut self) -> io::Result<()> {
        let lost = self.shared.losses.take();
        if lost == 0 {
            return Ok(());
        }
        let reported = self.writer.write_loss_report(lost, &self.name);
        reported.inspect_err(|_| self.shared.losses.restore(lost))
    }
}

/// Counts the dropped lines that a sink has not reported yet.
#[derive(Debug, Default)]
struct LossCounter {
    unreported: AtomicU64,
}

impl LossCounter {
    fn add(&self) {
        self.unreported.fetch_add(1, Ordering::Relaxed);
    }

    /// Adds `lost` back, after the report could not be written.
    fn restore(&self, lost: u64) {
        self.unreported.fetch_add(lost, Ordering::Relaxed);
    }

    fn take(&self) -> u64 {
        self.unreported.swap(0, Ordering::Relaxed)
    }
}
