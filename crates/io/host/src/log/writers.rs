//! The destinations of log lines: stderr, files, syslog and the journal.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sansio::edge::Level;
use sansio::observe::{Event, Node, Observation};

use super::config::Target;
use super::format::{LogLine, Origin};
use crate::clock;

/// A sink's destination. Every method may block. After an error, the thread reopens it and retries
/// once.
pub(crate) trait LineWriter: Send {
    fn open(&mut self) -> io::Result<()>;
    fn write(&mut self, line: &LogLine) -> io::Result<()>;

    /// Writes a line that reports how many lines were lost.
    fn write_loss_report(&mut self, lost: u64, name: &str) -> io::Result<()> {
        let text = format!("{lost} lines were lost while the log \"{name}\" could not be written");
        self.write(&LogLine::now(Level::Warning, "log", &text))
    }
}

/// Creates the writer for a configured target.
pub(super) fn for_target(target: &Target, origin: &Arc<Origin>) -> Box<dyn LineWriter> {
    let origin = origin.clone();
    match target.clone() {
        Target::Stderr => Box::new(Stderr { origin }),
        Target::File { path, mode } => {
            Box::new(LogFile { path, mode, origin, file: None, torn: false })
        }
        Target::Syslog { socket, facility } => Box::new(SystemLogger {
            path: socket,
            protocol: LoggerProtocol::Syslog(facility),
            origin,
            socket: None,
        }),
        Target::Journal { socket } => Box::new(SystemLogger {
            path: socket,
            protocol: LoggerProtocol::Journal,
            origin,
            socket: None,
        }),
    }
}

struct Stderr {
    origin: Arc<Origin>,
}

impl LineWriter for Stderr {
    fn open(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn write(&mut self, line: &LogLine) -> io::Result<()> {
        // Bypass std's lock on stderr. If this thread held it while the pipe hangs, a panic message
        // would block too.
        let text = line.terminal(&self.origin);
        let mut rest = text.as_bytes();
        while !rest.is_empty() {
            let written = nix::unistd::write(io::stderr(), rest)?;
            rest = &rest[written..];
        }
        Ok(())
    }
}

/// The observation file, whose lines have no prefix.
pub(crate) struct ObservationFile {
    pub(crate) path: PathBuf,
    pub(crate) node: Node,
    pub(crate) file: Option<File>,
}

impl LineWriter for ObservationFile {
    fn open(&mut self) -> io::Result<()> {
        self.file = None;
        self.file = Some(append_to(&self.path, 0o640)?);
        Ok(())
    }

    /// Appends a line. After a failed write, the partial line is truncated away, because no reader
    /// could parse it. That is safe, because no other process writes to this file.
    fn write(&mut self, line: &LogLine) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        let valid_len = file.metadata()?.len();
        let written = file.write_all(format!("{}\n", line.text()).as_bytes());
        written.inspect_err(|_| drop(file.set_len(valid_len)))
    }

    /// Reports the loss as a `Mark` observation, so that the file stays parsable.
    fn write_loss_report(&mut self, lost: u64, _: &str) -> io::Result<()> {
        let text = format!("{lost} observations were lost");
        let at = u64::try_from(clock::wall().0).unwrap_or(0);
        let mark = Observation { at, node: self.node, event: Event::Mark { text } };
        self.write(&LogLine::now(Level::Warning, "observe", &mark.to_string()))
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
    /// Whether the last line may have been written only in part.
    torn: bool,
}

impl LineWriter for LogFile {
    fn open(&mut self) -> io::Result<()> {
        self.file = None;
        self.file = Some(append_to(&self.path, self.mode)?);
        Ok(())
    }

    fn write(&mut self, line: &LogLine) -> io::Result<()> {
        let file = self.file.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        // Other daemons may write to the file too, so end a partial line instead of removing it.
        if self.torn {
            file.write_all(b"\n")?;
        }
        let written = file.write_all(line.detail(&self.origin).as_bytes());
        self.torn = written.is_err();
        written
    }
}

enum LoggerProtocol {
    Syslog(u8),
    Journal,
}

/// A system logger behind a local socket.
struct SystemLogger {
    path: PathBuf,
    protocol: LoggerProtocol,
    origin: Arc<Origin>,
    socket: Option<Connection>,
}

enum Connection {
    Datagram(UnixDatagram),
    Stream(UnixStream),
}

impl LineWriter for SystemLogger {
    fn open(&mut self) -> io::Result<()> {
        self.socket = None;
        let datagram = UnixDatagram::unbound()?;
        self.socket = Some(match datagram.connect(&self.path) {
            Ok(()) => Connection::Datagram(datagram),
            // The kernel returns EPROTOTYPE if the logger listens on a stream socket.
            Err(error) if error.raw_os_error() == Some(libc::EPROTOTYPE) => {
                Connection::Stream(UnixStream::connect(&self.path)?)
            }
            Err(error) => return Err(error),
        });
        Ok(())
    }

    fn write(&mut self, line: &LogLine) -> io::Result<()> {
        let text = match self.protocol {
            LoggerProtocol::Syslog(facility) => line.syslog(&self.origin, facility),
            LoggerProtocol::Journal => line.journal(&self.origin),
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
