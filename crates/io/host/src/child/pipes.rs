//! The pipes to and from a child, none of which may make the loop or the child wait.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, OwnedFd};

use nix::errno::Errno;
use tokio::net::unix::pipe;

/// Writes standard input and closes it; a child that does not read it is its own affair.
pub(crate) async fn feed(stdin: Option<(pipe::Sender, Vec<u8>)>) {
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

/// The first bytes of an output; the rest is read and dropped, so that the
/// child never waits for us.
pub(crate) struct Capture {
    pipe: Option<pipe::Receiver>,
    pub(crate) kept: Vec<u8>,
    max: usize,
}

impl Capture {
    pub(crate) fn new(pipe: Option<OwnedFd>, max: u32) -> io::Result<Self> {
        let max = max as usize;
        let pipe = pipe.map(pipe::Receiver::from_owned_fd).transpose()?;
        Ok(Self { pipe, kept: Vec::new(), max })
    }

    /// Reads once; waits for ever at the end, as `select!` wants it.
    pub(crate) async fn pump(&mut self) {
        let Some(pipe) = &self.pipe else { return std::future::pending().await };
        // Waiting for a pipe that is never empty does not yield. Without this, a child that
        // prints in a loop could hold up the event loop and its own timeout.
        tokio::task::coop::consume_budget().await;
        match pipe.readable().await {
            Ok(()) => self.read(),
            Err(_) => self.pipe = None,
        }
    }

    /// Apart from the waiting, which would hold the buffer for each child that runs.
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

    /// Takes what the child left in the pipe. A background process of the
    /// child may hold the pipe open and go on writing: it is not waited for.
    pub(crate) fn drain(&mut self) {
        let Some(pipe) = self.pipe.take() else { return };
        let mut buffer = [0; 4096];
        while self.kept.len() < self.max {
            match nix::unistd::read(pipe.as_fd(), &mut buffer) {
                Ok(len) if len > 0 => self.keep(&buffer[..len]),
                Err(Errno::EINTR) => {}
                _ => return,
            }
        }
    }

    fn keep(&mut self, bytes: &[u8]) {
        let room = self.max - self.kept.len();
        self.kept.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }
}
