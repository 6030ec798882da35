//! The blocking and the asynchronous client, and the connection state that they share.

mod asynchronous;
mod blocking;
mod connect;
mod waiter;

use std::io;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sansio::edge::{Channel, Credentials};

use crate::access::TrustedServer;
use crate::directory::{self, SHM_ROOT};
use crate::error::Error;
use crate::message::{REQUEST_HEADER_SIZE, ResponseHeader};
use crate::name::Naming;
use crate::syscall;
use crate::transport::{ClientChannels, SendOutcome};

pub use asynchronous::{AsyncClient, ClientEvent};
pub use blocking::BlockingClient;

/// The most requests that share one wake-up of the server.
const MAX_BURST: usize = 32;

#[derive(Clone, Debug)]
pub struct ConnectOptions {
    /// The requested maximum length of a message in bytes, including its header. The server may
    /// choose a higher one.
    pub max_msg_size: u32,
    pub naming: Naming,
    pub trusted_server: TrustedServer,
    /// The timeout for the server's connection response.
    pub timeout: Duration,
    /// The directory below which the files that the server names must be.
    pub shm_root: PathBuf,
    /// How long to busy-wait for a response before sleeping. Zero disables busy-waiting.
    pub spin: Duration,
    /// The limit on queued request bytes ([`AsyncClient`] only).
    pub queue_bytes: usize,
    /// The limit on queued requests ([`AsyncClient`] only).
    pub queue_messages: usize,
}

impl ConnectOptions {
    /// The default options, with the socket naming that this machine uses.
    pub fn new(max_msg_size: u32) -> Self {
        Self {
            max_msg_size,
            naming: Naming::from_system(),
            trusted_server: TrustedServer::default(),
            timeout: Duration::from_secs(10),
            shm_root: SHM_ROOT.into(),
            spin: crate::spin::default_time(),
            queue_bytes: 16 << 20,
            queue_messages: 4096,
        }
    }
}

/// An established connection, with the non-blocking operations that both clients use.
struct ClientConnection {
    stream: UnixStream,
    channels: ClientChannels,
    max_msg_size: u32,
    server: Credentials,
    /// The process that called `listen`. Pacemaker checks these credentials of the socket.
    listener: Credentials,
    flow_control_max: i32,
    /// The length of the last request's body, which scales the time spent busy-waiting.
    last_request_len: usize,
    /// Set by the first fatal error, after which no request is sent.
    close_reason: Option<String>,
    server_files: ServerFiles,
}

/// The location of the connection's files, for removing them if the server dies.
struct ServerFiles {
    root: PathBuf,
    name: String,
    server_pid: u32,
}

impl ClientConnection {
    fn check_sendable(&self, len: usize) -> Result<(), Error> {
        if let Some(reason) = &self.close_reason {
            return Err(Error::Disconnected(reason.clone()));
        }
        let (len, max) = (len + REQUEST_HEADER_SIZE, self.max_msg_size as usize);
        if len > max { Err(Error::TooLong { len, max }) } else { Ok(()) }
    }

    /// Sends a request without queueing it.
    fn try_send(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        self.try_write(id, body)?;
        self.notify(1)
    }

    /// Passes a request to its channel. [`Self::notify`] must follow at once, because a libqb server
    /// that has found the request blocks until it has the notification too.
    fn try_write(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        self.check_sendable(body.len())?;
        self.last_request_len = body.len();
        let result = self.send_unchecked(id, body);
        self.record_if_fatal(result)
    }

    fn send_unchecked(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        let level = self.channels.flow_control()?;
        if (1..=self.flow_control_max).contains(&level) {
            return Err(Error::Again);
        }
        match self.channels.try_send(id, body)? {
            SendOutcome::Sent => Ok(()),
            SendOutcome::Full => Err(Error::Again),
            SendOutcome::TooLong => {
                let len = body.len() + REQUEST_HEADER_SIZE;
                Err(Error::TooLong { len, max: self.max_msg_size as usize })
            }
        }
    }

    fn notify(&mut self, requests: usize) -> Result<(), Error> {
        let result = self.send_notifications(requests);
        self.record_if_fatal(result)
    }

    /// Notifies an SHM server of requests. This blocks while the stream socket is full, which is
    /// brief: the server is then busy with earlier requests, whose notifications it reads in order.
    fn send_notifications(&self, mut count: usize) -> Result<(), Error> {
        if self.channels.as_shm().is_none() {
            return Ok(());
        }
        while count > 0 {
            match syscall::send(&self.stream, &[&[1; MAX_BURST][..count.min(MAX_BURST)]]) {
                Ok(sent) => count -= sent,
                Err(e) => match e.raw_os_error() {
                    Some(libc::EINTR) => {}
                    Some(libc::EAGAIN | libc::ENOBUFS) => {
                        wait_for(&[(&self.stream, PollFor::Write)], Some(Duration::from_secs(2)))?;
                    }
                    _ => return Err(Error::Disconnected(format!("the server is gone: {e}"))),
                },
            }
        }
        Ok(())
    }

    /// Receives the next message of a channel, if there is one. The caller consumes an event's
    /// notification.
    fn try_receive(
        &mut self,
        channel: Channel,
        body: &mut Vec<u8>,
    ) -> Result<Option<ResponseHeader>, Error> {
        let result = self.channels.try_receive(channel, self.max_msg_size, body);
        self.record_if_fatal(result)
    }

    /// Records a fatal error as the reason for which the connection is closed.
    fn record_if_fatal<T>(&mut self, result: Result<T, Error>) -> Result<T, Error> {
        if let Err(e) = &result
            && e.is_fatal()
            && self.close_reason.is_none()
        {
            self.close_reason = Some(e.to_string());
        }
        result
    }

    fn on_hangup(&mut self) -> Error {
        let reason =
            self.close_reason.get_or_insert_with(|| "the server closed the connection".into());
        Error::Disconnected(reason.clone())
    }

    /// Reads one notification from the stream socket. Returns false if none has arrived.
    fn consume_notification(&mut self) -> Result<bool, Error> {
        loop {
            return match io::Read::read(&mut (&self.stream), &mut [0]) {
                Ok(0) => Err(self.on_hangup()),
                Ok(_) => Ok(true),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => continue,
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => Ok(false),
                Err(_) => Err(self.on_hangup()),
            };
        }
    }
}

impl Drop for ClientConnection {
    fn drop(&mut self) {
        self.channels.release();
        let _ = self.stream.shutdown(std::net::Shutdown::Both);
        if self.close_reason.is_some() {
            self.server_files.remove_if_dead();
        }
    }
}

impl ServerFiles {
    /// Removes the connection's directory if the server has died. A live server removes it itself.
    fn remove_if_dead(&self) {
        if self.server_pid > 0 && !syscall::process_exists(self.server_pid) {
            directory::remove_dead_server_directory(&self.root, &self.name, self.server_pid);
        }
    }
}

/// Records where the connection's files are. `name` is the path of one of them.
fn server_files(root: &Path, name: &str, server_pid: u32) -> ServerFiles {
    ServerFiles { root: root.into(), name: name.into(), server_pid }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PollFor {
    Read,
    Write,
    HangUp,
}

/// Waits until a descriptor is ready or has hung up, and returns the index and flags of each such
/// descriptor. The result is empty after a timeout or a signal.
fn wait_for(
    descriptors: &[(&dyn std::os::fd::AsFd, PollFor)],
    timeout: Option<Duration>,
) -> io::Result<Vec<(usize, nix::poll::PollFlags)>> {
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
    let mut fds: Vec<PollFd<'_>> = descriptors
        .iter()
        .map(|(fd, wait)| {
            let flags = match wait {
                PollFor::Read => PollFlags::POLLIN,
                PollFor::Write => PollFlags::POLLOUT,
                PollFor::HangUp => PollFlags::empty(),
            };
            PollFd::new(fd.as_fd(), flags)
        })
        .collect();
    let timeout = match timeout {
        None => PollTimeout::NONE,
        // Round up, so that the caller does not spin during the last millisecond.
        Some(time) => {
            PollTimeout::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(PollTimeout::MAX)
        }
    };
    match poll(&mut fds, timeout) {
        Ok(_) | Err(nix::Error::EINTR) => {}
        Err(e) => return Err(e.into()),
    }
    let found = fds.iter().enumerate();
    let found = found.map(|(i, fd)| (i, fd.revents().unwrap_or(PollFlags::empty())));
    Ok(found.filter(|(_, flags)| !flags.is_empty()).collect())
}
