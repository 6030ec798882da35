//! A blocking client for the command-line tools.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::{Connection, Error, HANDSHAKE_TIMEOUT, READ_BYTES, Role, Security, Settings};

/// An established stream whose calls block. Its errors do not name the peer.
///
/// Before polling its descriptor, call [`Client::receive`] with a zero timeout until it returns
/// `None`, because messages may be buffered.
pub struct Client {
    socket: TcpStream,
    connection: Connection,
    last_id: u64,
}

impl Client {
    /// Connects and completes the handshake. `timeout` does not interrupt name resolution.
    ///
    /// # Errors
    /// The local setup is unusable, the peer is unreachable, or the handshake failed.
    pub fn connect(
        host: &str,
        port: u16,
        security: Security,
        settings: &Settings,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let connection = Connection::new(Role::Client, security, settings)?;
        let addresses: Vec<_> = (host, port).to_socket_addrs()?.collect();
        let started = Instant::now();
        let socket = connect_any(&addresses, timeout)?;
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        let mut client = Self { socket, connection, last_id: 0 };
        let deadline =
            deadline_after(timeout.saturating_sub(started.elapsed()).min(HANDSHAKE_TIMEOUT));
        loop {
            let is_complete = client.connection.handshake()?;
            client.flush(deadline)?;
            if is_complete {
                return Ok(client);
            } else if !client.read(deadline)? {
                return Err(Error::TimedOut);
            }
        }
    }

    /// Sends one message.
    ///
    /// # Errors
    /// The message is too large, the stream has failed, or the peer does not read in time.
    pub fn send(&mut self, text: &[u8], timeout: Duration) -> Result<(), Error> {
        self.last_id += 1;
        self.connection.send(self.last_id, text.to_vec())?;
        self.flush(deadline_after(timeout))
    }

    /// Waits for the next message. `None` means that the time ran out; a partial message is kept
    /// for the next call.
    ///
    /// # Errors
    /// The stream has ended or failed.
    pub fn receive(&mut self, timeout: Option<Duration>) -> Result<Option<Vec<u8>>, Error> {
        let deadline = timeout.and_then(deadline_after);
        loop {
            if let Some(message) = self.connection.next_message()? {
                return Ok(Some(message.text));
            } else if !self.read(deadline)? {
                return Ok(None);
            }
        }
    }

    /// Reads once, and returns false if nothing arrived in time.
    fn read(&mut self, deadline: Option<Instant>) -> Result<bool, Error> {
        let mut buffer = [0; READ_BYTES];
        while self.wait(PollFlags::POLLIN, deadline)? {
            match self.socket.read(&mut buffer) {
                Ok(count) => return self.connection.feed(&buffer[..count]).map(|()| true),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(false)
    }

    fn flush(&mut self, deadline: Option<Instant>) -> Result<(), Error> {
        while !self.connection.output()?.is_empty() {
            match self.socket.write(self.connection.output()?) {
                Ok(count) => self.connection.written(count),
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error.into()),
                Err(_) if self.wait(PollFlags::POLLOUT, deadline)? => {}
                Err(_) => return Err(Error::TimedOut),
            }
        }
        Ok(())
    }

    /// Returns whether the socket became ready before the deadline.
    fn wait(&self, events: PollFlags, deadline: Option<Instant>) -> io::Result<bool> {
        loop {
            let timeout = deadline.map_or(PollTimeout::NONE, |deadline| {
                let remaining = deadline.saturating_duration_since(Instant::now());
                PollTimeout::try_from(remaining.as_micros().div_ceil(1000))
                    .unwrap_or(PollTimeout::MAX)
            });
            match poll(&mut [PollFd::new(self.socket.as_fd(), events)], timeout) {
                Err(Errno::EINTR) => {}
                result => return Ok(result? > 0),
            }
        }
    }
}

impl AsFd for Client {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        if self.connection.unsent_bytes() == 0 {
            // Without the closing alert, upstream's server logs an error.
            self.connection.close();
            let _ = self.flush(deadline_after(Duration::ZERO));
        }
    }
}

/// The deadline for a timeout, or `None` if it is too far away to represent.
fn deadline_after(timeout: Duration) -> Option<Instant> {
    Instant::now().checked_add(timeout)
}

/// Tries each address with an equal share of the remaining time.
fn connect_any(addresses: &[SocketAddr], timeout: Duration) -> Result<TcpStream, Error> {
    let started = Instant::now();
    let mut failure = Error::TimedOut;
    for (index, address) in addresses.iter().enumerate() {
        let untried = u32::try_from(addresses.len() - index).unwrap_or(u32::MAX);
        let share = timeout.saturating_sub(started.elapsed()) / untried;
        if share.is_zero() {
            break;
        }
        match TcpStream::connect_timeout(address, share) {
            Ok(socket) => return Ok(socket),
            Err(error) => failure = error.into(),
        }
    }
    Err(failure)
}
