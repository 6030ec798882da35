//! What takes the lines: a queue, a thread, and something that may hang.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use sansio::edge::Level;
use sansio::observe::{Event, Node, Observation};

use super::format::{Line, Origin, part_of};
use super::{Losses, SharedLevel, SinkConfig, Target, rank};
use crate::clock;

/// What a sink's thread writes to. Every method may block; errors make the
/// thread open it again and try once more.
pub(crate) trait Medium: Send {
    fn open(&mut self) -> io::Result<()>;
    fn write(&mut self, line: &Line) -> io::Result<()>;

    /// Says how many lines were lost before.
    fn confess(&mut self, lost: u64, name: &str) -> io::Result<()> {
        let text = format!("{lost} lines were lost while the log \"{name}\" could not be written");
        self.write(&Line::now(Level::Warning, "log", &text))
    }
}

/// The medium of a configured target.
pub(crate) fn open(target: &Target, origin: &Arc<Origin>) -> Box<dyn Medium> {
    let origin = origin.clone();
    match target.clone() {
        Target::Stderr => Box::new(Stderr { origin }),
        Target::File { path, mode } => {
            Box::new(LogFile { path, mode, origin, file: None, torn: false })
        }
        Target::Syslog { socket, facility } => {
            Box::new(Logger { path: socket, form: Form::Syslog(facility), origin, socket: None })
        }
        Target::Journal { socket } => {
            Box::new(Logger { path: socket, form: Form::Journal, origin, socket: None })
        }
    }
}

/// The loop's side of a sink.
#[derive(Clone)]
pub(crate) struct Sink {
    name: String,
    /// None: none of the kinds that are configured.
    target: Option<Target>,
    pub(crate) level: SharedLevel,
    /// Ranks of single parts.
    parts: BTreeMap<String, u8>,
    /// All lines that were lost.
    pub(crate) lost: Arc<AtomicU64>,
    queue: Arc<Queue>,
    shared: Arc<Shared>,
}

/// The way to a sink's thread. It sleeps apart from the queue: who waits in a channel
/// is woken for each line, and then holds up the loop for the channel's lock.
struct Queue {
    /// None only while it is being dropped.
    lines: Option<Sender<Arc<Line>>>,
    /// How many lines may wait. The channel itself is unbounded, so that it is small when idle.
    capacity: usize,
    thread: Thread,
    /// Lines are there of which the thread does not know.
    unannounced: AtomicBool,
}

impl Queue {
    /// Adds a line behind so many; false when there is no room.
    fn push(&self, line: Arc<Line>, waiting: usize) -> bool {
        let waits = WAKES_LATER.get() && line.level > Level::Warning && waiting < TOGETHER;
        let is_full = waiting > self.capacity;
        if is_full || self.lines.as_ref().is_none_or(|lines| lines.send(line).is_err()) {
            return false;
        }
        self.unannounced.store(true, Ordering::Release);
        if !waits {
            self.wake();
        }
        true
    }

    fn wake(&self) {
        if self.unannounced.swap(false, Ordering::AcqRel) {
            self.thread.unpark();
        }
    }
}

/// How much text may wait for a sink.
const QUEUE_BYTES: usize = 32 << 20;

/// So many lines wait for the end of a turn.
const TOGETHER: usize = 64;

impl Drop for Queue {
    /// The thread ends when it finds that nobody can send it anything any more.
    fn drop(&mut self) {
        self.lines = None;
        self.thread.unpark();
    }
}

thread_local! {
    static WAKES_LATER: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread calls [`Sink::wake`] itself, once for all lines of a turn, so that
/// their way to the disk does not hold up what else it has to do. Warnings and errors do
/// not wait: they may be the last that is heard of it.
pub(crate) fn wake_later(later: bool) {
    WAKES_LATER.set(later);
}

#[derive(Default)]
struct Shared {
    losses: Losses,
    reopen: AtomicBool,
    /// Lines queued or being written.
    pending: AtomicUsize,
    /// The length of their texts.
    pending_bytes: AtomicUsize,
}

impl Sink {
    /// Starts the thread.
    pub(crate) fn start(
        name: &str,
        medium: Box<dyn Medium>,
        queue_lines: usize,
        level: u8,
    ) -> io::Result<Self> {
        let (queue, lines) = channel();
        let shared = Arc::new(Shared::default());
        let lost = Arc::new(AtomicU64::new(0));
        let worker = Worker {
            name: name.to_string(),
            medium,
            shared: shared.clone(),
            lost: lost.clone(),
            usable: false,
        };
        let thread =
            crate::threads::small(&format!("log-{name}")).spawn(move || worker.run(&lines))?;
        let queue = Arc::new(Queue {
            lines: Some(queue),
            capacity: queue_lines,
            thread: thread.thread().clone(),
            unannounced: AtomicBool::new(false),
        });
        let (name, level) = (name.to_string(), Arc::new(AtomicU8::new(level)));
        Ok(Self { name, target: None, level, parts: BTreeMap::new(), lost, queue, shared })
    }

    /// Starts the thread of a configured sink.
    pub(crate) fn open(config: &SinkConfig, origin: &Arc<Origin>) -> io::Result<Self> {
        let medium = open(&config.target, origin);
        let sink = Self::start(&config.name, medium, config.queue_lines, rank(config.level))?;
        Ok(Self { target: Some(config.target.clone()), ..sink.with_levels(config) })
    }

    /// The same sink with other levels.
    pub(crate) fn with_levels(&self, config: &SinkConfig) -> Self {
        let parts = config.parts.iter().map(|(part, level)| (part.clone(), rank(*level)));
        self.level.store(rank(config.level), Ordering::Relaxed);
        Self { parts: parts.collect(), ..self.clone() }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Whether this is the sink of that name, writing there.
    pub(crate) fn is(&self, name: &str, target: &Target) -> bool {
        self.name == name && self.target.as_ref() == Some(target)
    }

    /// Whether a line of this level and part is taken.
    pub(crate) fn admits(&self, level: Level, part: &str) -> bool {
        let all = || self.level.load(Ordering::Relaxed);
        let own = if self.parts.is_empty() { None } else { self.parts.get(part_of(part)).copied() };
        rank(Some(level)) <= own.unwrap_or_else(all)
    }

    /// The highest rank that it takes of anybody.
    pub(crate) fn most(&self) -> u8 {
        let parts = self.parts.values().copied().max().unwrap_or(0);
        parts.max(self.level.load(Ordering::Relaxed))
    }

    /// Queues a line, or counts it as lost; never waits.
    pub(crate) fn offer(&self, line: Arc<Line>) {
        let waiting = self.shared.pending.fetch_add(1, Ordering::Relaxed);
        let len = line.text().len();
        let bytes = self.shared.pending_bytes.fetch_add(len, Ordering::Relaxed);
        if bytes > QUEUE_BYTES || !self.queue.push(line, waiting) {
            self.shared.pending_bytes.fetch_sub(len, Ordering::Relaxed);
            self.shared.pending.fetch_sub(1, Ordering::Relaxed);
            self.shared.losses.add();
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn reopen(&self) {
        self.shared.reopen.store(true, Ordering::Relaxed);
    }

    /// Whether the thread knows of all lines.
    #[cfg(test)]
    pub(crate) fn is_announced(&self) -> bool {
        !self.queue.unannounced.load(Ordering::Acquire)
    }

    /// Lets the thread know of lines that came since the last time.
    pub(crate) fn wake(&self) {
        self.queue.wake();
    }

    /// Waits until everything queued is written, but not beyond `end`.
    pub(crate) fn flush(&self, end: Instant) {
        self.wake();
        while self.shared.pending.load(Ordering::Relaxed) > 0 && Instant::now() < end {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// The thread's side.
struct Worker {
    name: String,
    medium: Box<dyn Medium>,
    shared: Arc<Shared>,
    lost: Arc<AtomicU64>,
    usable: bool,
}

impl Worker {
    fn run(mut self, lines: &Receiver<Arc<Line>>) {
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
                self.usable = false;
            }
            if !self.deliver(&line) {
                self.shared.losses.add();
                self.lost.fetch_add(1, Ordering::Relaxed);
            }
            self.shared.pending_bytes.fetch_sub(line.text().len(), Ordering::Relaxed);
            self.shared.pending.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Writes the line, before it the number of those that were lost. An
    /// error is answered by one attempt on a newly opened medium.
    fn deliver(&mut self, line: &Line) -> bool {
        for _ in 0..2 {
            if !self.usable && self.medium.open().is_err() {
                // Don't spin on a file system that is full or a logger that restarts.
                // A backlog is dropped without the pause, or it would take minutes.
                if self.shared.pending.load(Ordering::Relaxed) <= TOGETHER {
                    thread::sleep(Duration::from_millis(10));
                }
                return false;
            }
            self.usable = true;
            if self.report_losses().and_then(|()| self.medium.write(line)).is_ok() {
                return true;
            }
            self.usable = false;
        }
        false
    }

    fn report_losses(&mut self) -> io::Result<()> {
        let lost = self.shared.losses.take();
        if lost == 0 {
            return Ok(());
        }
        let confessed = self.medium.confess(lost, &self.name);
        confessed.inspect_err(|_| self.shared.losses.restore(lost))
    }
}

struct Stderr {
    origin: Arc<Origin>,
}

impl Medium for Stderr {
    fn open(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn write(&mut self, line: &Line) -> io::Result<()> {
        // Not through std's lock: a panic message must not wait for a hung pipe
        // whose lock this thread holds.
        let text = line.terminal(&self.origin);
        let mut rest = text.as_bytes();
        while !rest.is_empty() {
            let written = nix::unistd::write(io::stderr(), rest)?;
            rest = &rest[written..];
        }
        Ok(())
    }
}

/// Observations: the text of each line alone.
pub(crate) struct Observations {
    pub(crate) path: PathBuf,
    pub(crate) node: Node,
    pub(crate) file: Option<File>,
}

impl Medium for Observations {
    fn open(&mut self) -> io::Result<()> {
        self.file = None;
        self.file = Some(append_to(&self.path, 0o640)?);
        Ok(())
    }

    /// The file is this daemon's alone: half a line is taken back, since no
    /// reader could make anything of it.
    fn write(&mut self, line: &Line) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        let whole = file.metadata()?.len();
        let written = file.write_all(format!("{}\n", line.text()).as_bytes());
        written.inspect_err(|_| drop(file.set_len(whole)))
    }

    /// In the schema's own terms, so that whoever reads the file still can.
    fn confess(&mut self, lost: u64, _: &str) -> io::Result<()> {
        let text = format!("{lost} observations were lost");
        let at = u64::try_from(clock::wall().0).unwrap_or(0);
        let mark = Observation { at, node: self.node, event: Event::Mark { text } };
        self.write(&Line::now(Level::Warning, "observe", &mark.to_string()))
    }
}

fn append_to(path: &Path, mode: u32) -> io::Result<File> {
    OpenOptions::new().append(true).create(true).mode(mode).open(path)
}

struct LogFile {
    path: PathBuf,
    mode: u32,
    origin: Arc<Origin>,
    file: Option<File>,
    /// Whether the last line may have got no end.
    torn: bool,
}

impl Medium for LogFile {
    fn open(&mut self) -> io::Result<()> {
        self.file = None;
        self.file = Some(append_to(&self.path, self.mode)?);
        Ok(())
    }

    fn write(&mut self, line: &Line) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        // Other daemons may write to it too: what is torn stays, and is ended.
        if self.torn {
            file.write_all(b"\n")?;
        }
        let written = file.write_all(line.detail(&self.origin).as_bytes());
        self.torn = written.is_err();
        written
    }
}

enum Form {
    Syslog(u8),
    Journal,
}

/// A system logger behind a local socket.
struct Logger {
    path: PathBuf,
    form: Form,
    origin: Arc<Origin>,
    socket: Option<Connection>,
}

enum Connection {
    Datagram(UnixDatagram),
    Stream(UnixStream),
}

impl Medium for Logger {
    fn open(&mut self) -> io::Result<()> {
        self.socket = None;
        let datagram = UnixDatagram::unbound()?;
        self.socket = Some(match datagram.connect(&self.path) {
            Ok(()) => Connection::Datagram(datagram),
            // Some loggers listen on a stream: the kernel says EPROTOTYPE.
            Err(error) if error.raw_os_error() == Some(libc::EPROTOTYPE) => {
                Connection::Stream(UnixStream::connect(&self.path)?)
            }
            Err(error) => return Err(error),
        });
        Ok(())
    }

    fn write(&mut self, line: &Line) -> io::Result<()> {
        let text = match self.form {
            Form::Syslog(facility) => line.syslog(&self.origin, facility),
            Form::Journal => line.journal(&self.origin),
        };
        match self.socket.as_mut().ok_or(io::ErrorKind::NotConnected)? {
            Connection::Datagram(socket) => socket.send(text.as_bytes()).map(drop),
            Connection::Stream(socket) => {
                // On a stream a NUL ends a message.
                socket.write_all(text.as_bytes())?;
                socket.write_all(&[0])
            }
        }
    }
}
