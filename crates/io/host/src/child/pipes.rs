//! Non-blocking pipes to and from a child. Neither the event loop nor the child ever waits for the
//! other.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, OwnedFd};

use nix::errno::Errno;
use tokio::net::unix::pipe;

/// Writes the child's stdin and closes it. It is no error if the child does not read it.
pub(crate) async fn write_stdin(stdin: Option<(pipe::Sender, Vec<u8>)>) {
    let Some((pipe, bytes)) = stdin else { return };
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        if pipe.writable().await.is_err() {
            return;
        }
        match pipe.try_write(rest) {
            Ok(written) => rest = &rest[written..],
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) => return,
        }
    }
}

/// Captures the first bytes of a child's stdout or stderr. The rest is read and discarded, so that
/// the child does not block on a full pipe.
pub(crate) struct Capture {
    pipe: Option<pipe::Receiver>,
    pub(crate) captured: Vec<u8>,
    max: usize,
}

impl Capture {
    pub(crate) fn new(pipe: Option<OwnedFd>, max: u32) -> io::Result<Self> {
        let max = max as usize;
        let pipe = pipe.map(pipe::Receiver::from_owned_fd).transpose()?;
        Ok(Self { pipe, captured: Vec::new(), max })
    }

    /// Waits for data and reads once. After the end of the output it never completes, which suits a
    /// branch of `select!`.
    pub(crate) async fn read_some(&mut self) {
        let Some(pipe) = &self.pipe else { return std::future::pending().await };
        // Waiting for a pipe that is never empty does not yield. Without this, a child that
        // prints in a loop could hold up the event loop and its own timeout.
        tokio::task::coop::consume_budget().await;
        match pipe.readable().await {
            Ok(()) => self.read(),
            Err(_) => self.pipe = None,
        }
    }

    /// Reads once without blocking. This is not async, so that the buffer is not part of the future
    /// of every running child.
    fn read(&mut self) {
        let mut buffer = [0; 4096];
        let Some(pipe) = &self.pipe else { return };
        match pipe.try_read(&mut buffer) {
            Ok(0) => self.pipe = None,
            Ok(len) => self.keep(&buffer[..len]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) => self.pipe = None,
        }
    }

    /// Reads what the exited child has left in the pipe. It does not wait for the end of the
    /// output, because a background process of the child may keep the pipe open.
    pub(crate) fn drain(&mut self) {
        let Some(pipe) = self.pipe.take() else { return };
        let mut buffer = [0; 4096];
        while self.captured.len() < self.max {
            match nix::unistd::read(pipe.as_fd(), &mut buffer) {
                Ok(len) if len > 0 => self.keep(&buffer[..len]),
                Err(Errno::EINTR) => {}
                _ => return,
            }
        }
    }

    fn keep(&mut self, bytes: &[u8]) {
        let remaining = self.max - self.captured.len();
        self.captured.extend_from_slice(&bytes[..bytes.len().min(remaining)]);
    }
}
