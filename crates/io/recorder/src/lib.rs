//! The flight recorder: a bounded on-disk record of a core's inputs, from which the daemon's
//! behaviour can be replayed.
//!
//! ```text
//!   event loop -> redact -> ring buffer -> writer thread -> segment-00000041.flr
//! ```
//! The event loop copies entries into the ring and never waits. Records that do not fit are dropped
//! and counted. Once half of the ring is free again, a new segment starts with a snapshot and that
//! count, so that a replay can resume there.
//!
//! - [`Recorder`] writes a recording. The driver in `host` calls it.
//! - [`mod@format`] defines the files.
//! - [`replay`] reads recordings and runs a core on them.
//! - [`tape`] records the answers to the queries that a core makes to the machine.

mod build_id;
mod digest;
pub mod format;
mod redaction;
pub mod replay;
mod ring;
pub mod tape;
mod writer;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sansio::{Elided, Mono, Now, Recorded, Secrets};

pub use build_id::build_id;
pub use digest::Digest;
use format::{CONTINUED, Dropped, End, Header, Kind, Outputs, PANICKED, Snapshot, Time};
use redaction::Masker;
use writer::{SegmentDirectory, Storage, Tag, WriterStatus};

/// The environment variable that sets [`Config::max_input_bytes`].
pub const INPUT_LIMIT_VARIABLE: &str = "SYSTOLE_RECORDING_MAX_INPUT";
/// The default of [`Config::max_input_bytes`]. Longer inputs are mostly whole CIBs, which would
/// soon fill the segments.
const INPUT_LIMIT_DEFAULT: usize = 16 << 10;
/// The highest value of [`Config::max_input_bytes`]. An input must leave space for others in the
/// ring and in a segment.
const INPUT_LIMIT_MAX: usize = 1 << 20;
/// Beyond this many secrets, the next segment restarts their numbering, to bound the memory.
const MAX_SECRETS: usize = 1 << 16;

/// Where a recording is written, and how much of it is kept.
#[derive(Clone, Debug)]
pub struct Config {
    /// The directory for the segments. It is created if necessary, and must not be shared with
    /// another daemon.
    pub directory: PathBuf,
    /// The limit for the records of one segment. Its snapshot may take as many bytes again. A
    /// segment that is half full ends as soon as the core can provide a snapshot.
    pub segment_bytes: usize,
    /// How many segments are kept.
    pub segments: usize,
    /// The size of the buffer between the event loop and the writer thread.
    pub ring_bytes: usize,
    /// Only the length and hash of a longer input are recorded.
    pub max_input_bytes: usize,
}

impl Config {
    /// Defaults for a daemon: 8 segments of 4 MiB.
    pub fn in_directory(directory: PathBuf) -> Self {
        Self {
            directory,
            segment_bytes: 4 << 20,
            segments: 8,
            ring_bytes: 4 << 20,
            max_input_bytes: INPUT_LIMIT_DEFAULT,
        }
    }

    /// Applies the value of [`INPUT_LIMIT_VARIABLE`], or warns that it is invalid.
    pub fn set_input_limit(&mut self, value: &str) {
        match value.parse() {
            Ok(bytes @ INPUT_LIMIT_DEFAULT..=INPUT_LIMIT_MAX) => self.max_input_bytes = bytes,
            _ if value.is_empty() => {}
            _ => tracing::warn!(
                "Ignoring invalid value '{value}' of {INPUT_LIMIT_VARIABLE}: use a number of bytes \
                 from {INPUT_LIMIT_DEFAULT} to {INPUT_LIMIT_MAX}"
            ),
        }
    }
}

/// The tag of a *record*, which is an input or a deadline.
const RECORD: Tag = Tag { new_segment: false, records: 1 };
/// The tag of any other entry. Losing one does not count as a lost record.
const ENTRY: Tag = Tag { new_segment: false, records: 0 };
/// How long the recorder pauses after a loss before it tries to start a new segment.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The stack size of the writer thread. It is small because a daemon that locks its memory keeps
/// every page of a stack resident.
const WRITER_STACK_BYTES: usize = 256 << 10;

/// Records one core. All methods run on the event loop, and only [`Recorder::finish`] waits.
///
/// The driver calls [`Recorder::process_start`], [`Recorder::input`] or [`Recorder::deadline`]
/// before each step of the core, and [`Recorder::outputs`] after it has drained the outputs.
pub struct Recorder {
    config: Config,
    header: Header,
    ring: ring::Producer,
    writer_status: Arc<WriterStatus>,
    thread: std::thread::Thread,
    secrets: Secrets,
    masker: Masker,
    state: State,
    /// The bytes of records in the current segment.
    written: usize,
    /// Whether the current segment cannot be replayed, because no snapshot has been written since
    /// records were lost.
    needs_snapshot: bool,
    /// The number of the latest record.
    number: u64,
    total_lost: Arc<AtomicU64>,
    buffer: Vec<u8>,
    /// Whether entries were queued since the writer thread was last woken.
    needs_wakeup: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// No segment has been started.
    NotStarted,
    /// Records go to the current segment.
    Recording,
    /// Records are dropped until a new segment starts, which is not before `retry`. If a write has
    /// `failed`, the entries still in the ring are lost too, and the ring must drain so that they
    /// are counted.
    Dropping { lost: u64, retry: Mono, failed: bool },
}

impl Recorder {
    /// Starts the writer thread.
    ///
    /// `header` identifies the daemon in each segment. `is_private` recognizes the names of further
    /// parameters whose values must be masked. Dropped records are counted in `total_lost`.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(
        config: Config,
        header: Header,
        is_private: fn(&str) -> bool,
        total_lost: Arc<AtomicU64>,
    ) -> std::io::Result<Self> {
        let min_free_bytes = config.segment_bytes / 16;
        let storage = SegmentDirectory::new(&config.directory, config.segments, min_free_bytes);
        Self::with_storage(config, header, Box::new(storage), is_private, total_lost)
    }

    fn with_storage(
        config: Config,
        mut header: Header,
        storage: Box<dyn Storage>,
        is_private: fn(&str) -> bool,
        total_lost: Arc<AtomicU64>,
    ) -> std::io::Result<Self> {
        let mut masker = Masker::new(is_private);
        masker.overwrite(&mut header.setup);
        let (producer, consumer) = ring::ring(config.ring_bytes);
        let writer_status = Arc::new(WriterStatus::default());
        let status_for_thread = writer_status.clone();
        let work = move || writer::run(consumer, storage, &status_for_thread);
        let thread = std::thread::Builder::new().name("recorder".into());
        let thread = thread.stack_size(WRITER_STACK_BYTES).spawn(work)?;
        Ok(Self {
            config,
            header,
            ring: producer,
            writer_status,
            thread: thread.thread().clone(),
            secrets: Secrets::default(),
            masker,
            state: State::NotStarted,
            written: 0,
            needs_snapshot: false,
            number: 0,
            total_lost,
            buffer: Vec::new(),
            needs_wakeup: false,
        })
    }

    /// Starts the first segment, for a core that was built at `now`.
    pub fn process_start<C: Recorded>(&mut self, now: Now, core: &C) {
        if !self.ensure_segment(now, core) {
            self.count_loss(0, now.mono);
        }
    }

    /// Records an input that the core is about to handle. The core's outbox must be empty.
    pub fn input<C: Recorded>(&mut self, now: Now, core: &C, input: &C::Input) {
        self.number += 1;
        if !self.ensure_segment(now, core) {
            return self.count_loss(1, now.mono);
        }
        let replacements = self.secrets.replacements();
        let record = C::redact(input, &mut self.secrets);
        let mut redacted = self.secrets.replacements() != replacements;
        let (mut body, mut elided) = (record.body, record.elided);
        if body.len() > self.config.max_input_bytes {
            elided = Some(Elided::of(&body));
            body.clear();
        } else if redaction::may_hide_secret(&mut self.masker, &body) {
            // The hash is omitted too, because it could be used to check a guess of the secret.
            elided = Some(Elided { len: body.len() as u64, hash: 0 });
            body.clear();
        }
        redacted |= self.masker.overwrite(&mut body);
        let elided = elided.map(|e| format::Elided { len: e.len, hash: e.hash });
        let (number, at) = (self.number, Some(time(now)));
        let kind = record.kind.to_string();
        let entry = Kind::Input(format::Input { number, at, kind, body, elided, redacted });
        if !self.push(RECORD, entry) {
            self.count_loss(1, now.mono);
        }
    }

    /// Records that the core is about to handle the deadline `due`.
    pub fn deadline<C: Recorded>(&mut self, now: Now, core: &C, due: Mono) {
        self.number += 1;
        let deadline = format::Deadline { number: self.number, at: Some(time(now)), due: due.0 };
        if !self.ensure_segment(now, core) || !self.push(RECORD, Kind::Deadline(deadline)) {
            self.count_loss(1, now.mono);
        }
    }

    /// Records the digest of the last step's outputs, and the machine's answers during that step.
    pub fn outputs(&mut self, now: Mono, digest: Digest) {
        let answers = crate::tape::take();
        if (digest.count == 0 && answers.is_empty()) || self.state != State::Recording {
            return;
        }
        let outputs = Outputs { count: digest.count, digest: digest.hash, answers };
        if !self.push(ENTRY, Kind::Outputs(outputs)) {
            // No record is lost, but a replay would report the missing outputs as a difference.
            self.count_loss(0, now);
        }
    }

    /// Wakes the writer thread if entries are queued. That costs a system call, so call it once per
    /// turn of the event loop.
    pub fn wake(&mut self) {
        if std::mem::take(&mut self.needs_wakeup) {
            self.thread.unpark();
        }
    }

    /// Ends the recording, and waits up to `timeout` for it to be written.
    pub fn finish(&mut self, why: &str, timeout: Duration) {
        if self.writer_status.ending.load(Ordering::Relaxed) {
            return;
        }
        if self.state == State::Recording {
            self.push(ENTRY, Kind::End(End { why: why.to_string() }));
        }
        self.writer_status.ending.store(true, Ordering::Release);
        self.thread.unpark();
        let end = Instant::now() + timeout;
        while !self.writer_status.ended.load(Ordering::Acquire) && Instant::now() < end {
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Starts a new segment if one is due. Returns whether a record can be written now.
    fn ensure_segment<C: Recorded>(&mut self, now: Now, core: &C) -> bool {
        if self.writer_status.failed.swap(false, Ordering::AcqRel) {
            self.count_loss(0, now.mono);
            if let State::Dropping { failed, .. } = &mut self.state {
                *failed = true;
            }
        }
        match self.state {
            State::NotStarted => self.start_segment(now, None),
            State::Dropping { retry, .. } if now.mono < retry => false,
            State::Dropping { failed: true, .. } if !self.ring.is_empty() => false,
            State::Dropping { failed: false, .. } if !self.ring.is_half_free() => false,
            State::Dropping { .. } => self.start_segment(now, core.snapshot()),
            State::Recording
                if self.needs_snapshot || self.written >= self.config.segment_bytes / 2 =>
            {
                let snapshot = core.snapshot();
                let forced = self.written >= self.config.segment_bytes;
                if !forced && snapshot.is_none() {
                    return true;
                }
                self.start_segment(now, snapshot)
            }
            State::Recording => true,
        }
    }

    /// Starts a segment. Returns false if the ring has no room for its header and snapshot.
    fn start_segment(&mut self, now: Now, snapshot: Option<Vec<u8>>) -> bool {
        let unwritten = self.writer_status.unwritten.load(Ordering::Acquire);
        let lost = match self.state {
            State::Dropping { lost, .. } => Some(lost + unwritten),
            State::NotStarted | State::Recording => (unwritten > 0).then_some(unwritten),
        };
        let (snapshot, snapshot_missing) = self.limit_snapshot(snapshot);
        let header = Header {
            at: Some(time(now)),
            has_snapshot: snapshot.is_some(),
            snapshot_missing,
            after_loss: lost.is_some(),
            digests_omit_log_text: true,
            ..self.header.clone()
        };
        let needed = snapshot.as_ref().map_or(0, Vec::len) + header.setup.len() + 4096;
        if !self.ring.fits(needed) {
            return false;
        }
        self.needs_snapshot = snapshot.is_none() && (lost.is_some() || self.needs_snapshot);
        if self.state == State::Recording {
            self.push(ENTRY, Kind::End(End { why: CONTINUED.into() }));
        }
        // Without a snapshot, a replay continues with the core of the previous segment. The
        // placeholders in that core must keep their meaning, so the numbering continues too.
        if snapshot.is_some() || lost.is_some() || self.secrets.distinct() > MAX_SECRETS {
            self.secrets = Secrets::default();
        }
        self.push(Tag { new_segment: true, records: 0 }, Kind::Header(header));
        if let Some(state) = snapshot {
            self.push(ENTRY, Kind::Snapshot(Snapshot { state }));
        }
        if let Some(count) = lost {
            self.push(Tag { new_segment: false, records: count }, Kind::Dropped(Dropped { count }));
            self.writer_status.unwritten.fetch_sub(unwritten, Ordering::AcqRel);
        }
        self.header.segment += 1;
        self.written = 0;
        self.state = State::Recording;
        true
    }

    /// Returns the snapshot if it is small enough, or else the reason why it is omitted.
    fn limit_snapshot(&self, snapshot: Option<Vec<u8>>) -> (Option<Vec<u8>>, String) {
        let limit = self.config.segment_bytes.min(self.ring.max_item() / 2);
        match snapshot {
            Some(state) if state.len() > limit => {
                (None, format!("it has {} bytes, {limit} are allowed", state.len()))
            }
            snapshot => (snapshot, String::new()),
        }
    }

    fn push(&mut self, tag: Tag, kind: Kind) -> bool {
        self.buffer.clear();
        self.buffer.extend_from_slice(&tag.encode());
        format::encode(kind, &mut self.buffer);
        self.written += self.buffer.len();
        self.needs_wakeup = true;
        self.ring.push(&self.buffer)
    }

    fn count_loss(&mut self, records: u64, now: Mono) {
        self.total_lost.fetch_add(records, Ordering::Relaxed);
        self.state = match self.state {
            State::Dropping { lost, retry, failed } => {
                State::Dropping { lost: lost + records, retry, failed }
            }
            State::NotStarted | State::Recording => {
                State::Dropping { lost: records, retry: now + RETRY_AFTER, failed: false }
            }
        };
    }
}

impl Drop for Recorder {
    /// Ends the recording, unless [`Recorder::finish`] has. This runs when the core panics, so the
    /// input that caused the panic reaches the disk.
    fn drop(&mut self) {
        // A replay needs the answers that the core received before it panicked.
        self.outputs(Mono(0), Digest::default());
        self.finish(PANICKED, Duration::from_secs(1));
    }
}

fn time(now: Now) -> Time {
    Time { mono: now.mono.0, wall: now.wall.0, utc_offset_s: now.utc_offset_s }
}

#[cfg(test)]
mod tests;
