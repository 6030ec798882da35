//! Writes the daemon's event journal from a thread, so that no disk can delay the event loop.

mod file;

use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use event_journal::Event;
use sansio::Wall;

use crate::{clock, threads};
use file::JournalFile;

/// Further events are dropped while this much is waiting for the disk.
const MAX_QUEUED_BYTES: usize = 2 << 20;
/// The shortest time between two syncs, which compete with those of the CIB.
const SYNC_INTERVAL: Duration = Duration::from_secs(1);

static QUEUE: OnceLock<Sender<Request>> = OnceLock::new();
static QUEUED_BYTES: AtomicUsize = AtomicUsize::new(0);
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Where a daemon keeps its event journal.
#[derive(Clone, Debug)]
pub struct JournalConfig {
    /// The parent of the journal's directory. Its owner also owns the journal.
    pub state_dir: PathBuf,
    /// Whether every user may read the journal.
    pub is_public: bool,
}

enum Request {
    Append(String),
    /// Sync the file now, and then drop the sender.
    Sync(Sender<()>),
}

/// Records an event from outside the core. This does nothing in a daemon without a journal.
pub fn record(event: &Event) {
    append(clock::wall(), &event.to_json());
}

/// Starts the thread, and records the start of the daemon.
pub(crate) fn start(config: JournalConfig, daemon: &str, now: Wall) -> io::Result<()> {
    let (sender, requests) = mpsc::channel();
    let writer = Writer { file: JournalFile::new(config, daemon), is_failing: false };
    threads::small("journal").spawn(move || writer.run(&requests))?;
    QUEUE.get_or_init(|| sender);
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let started = Event::DaemonStarted { daemon: daemon.to_owned(), boot: boot.trim().to_owned() };
    append(now, &started.to_json());
    Ok(())
}

pub(crate) fn append(time: Wall, json: &str) {
    let Some(queue) = QUEUE.get() else { return };
    if QUEUED_BYTES.load(Ordering::Relaxed) > MAX_QUEUED_BYTES {
        DROPPED.fetch_add(1, Ordering::Relaxed);
        return;
    }
    let line = frame(time, json);
    QUEUED_BYTES.fetch_add(line.len(), Ordering::Relaxed);
    let _ = queue.send(Request::Append(line));
}

/// Waits until the queued events are on disk, but no longer than `timeout`.
pub(crate) fn flush(timeout: Duration) {
    let (sender, done) = mpsc::channel();
    if QUEUE.get().is_some_and(|queue| queue.send(Request::Sync(sender)).is_ok()) {
        let _ = done.recv_timeout(timeout);
    }
}

fn frame(time: Wall, json: &str) -> String {
    event_journal::frame(time.0.div_euclid(1_000_000), json)
}

struct Writer {
    file: JournalFile,
    /// Whether the last write has failed. Only the first failure in a row is logged.
    is_failing: bool,
}

impl Writer {
    fn run(mut self, requests: &Receiver<Request>) {
        let mut sync_at: Option<Instant> = None;
        loop {
            let request = match sync_at {
                Some(at) => requests.recv_timeout(at.saturating_duration_since(Instant::now())),
                None => requests.recv().map_err(RecvTimeoutError::from),
            };
            match &request {
                Ok(Request::Append(line)) => {
                    self.write(line);
                    QUEUED_BYTES.fetch_sub(line.len(), Ordering::Relaxed);
                    if Instant::now() < *sync_at.get_or_insert(Instant::now() + SYNC_INTERVAL) {
                        continue;
                    }
                }
                Ok(Request::Sync(_)) | Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            self.file.sync();
            sync_at = None;
            if let Ok(Request::Sync(done)) = request {
                drop(done);
            }
        }
    }

    /// Appends a line, after a record of the events that were dropped before it.
    fn write(&mut self, line: &str) {
        let count = DROPPED.swap(0, Ordering::Relaxed);
        let report = (count > 0).then(|| Event::EventsDropped { count }.to_json());
        let text = report.map(|json| frame(clock::wall(), &json)).unwrap_or_default() + line;
        let result = self.file.append(text.as_bytes());
        if let Err(error) = &result {
            DROPPED.fetch_add(count + 1, Ordering::Relaxed);
            if !self.is_failing {
                tracing::warn!(
                    "Cannot write the event journal {}: {error}. `systole timeline` will lack this \
                     node's events until the file is writable",
                    self.file.path().display()
                );
            }
        }
        self.is_failing = result.is_err();
    }
}
