//! The blocking client, for command-line tools.

use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use nix::poll::PollFlags;
use sansio::edge::{Channel, Credentials, Frame};

use super::connect::connect;
use super::{ClientConnection, ConnectOptions, PollFor, wait_for};
use crate::error::Error;
use crate::message::ResponseHeader;
use crate::spin::SpinWait;
use crate::transport::Transport;

/// How often a client that waits for a response checks that the server is alive. A semaphore does
/// not wake its waiters when the server dies.
const LIVENESS_INTERVAL: Duration = Duration::from_millis(100);

/// A connection to a service. Responses arrive in the order of the requests, and events arrive
/// independently of them.
///
/// ```no_run
/// use std::time::Duration;
/// let mut client = qb_ipc::BlockingClient::connect("quorum", 8192)?;
/// client.send_request(1, &[])?;
/// let answer = client.recv_response(Some(Duration::from_secs(2)))?;
/// println!("id {} with {} bytes", answer.id, answer.body.len());
/// # Ok::<(), qb_ipc::Error>(())
/// ```
pub struct BlockingClient {
    connection: ClientConnection,
    spin: SpinWait,
}

impl BlockingClient {
    /// Connects to a service whose server runs as user or group 0.
    pub fn connect(service: &str, max_msg_size: u32) -> Result<Self, Error> {
        Self::connect_with(service, &ConnectOptions::new(max_msg_size))
    }

    /// Connects to a service.
    ///
    /// # Errors
    /// [`Error::Disconnected`] if no server is listening, [`Error::Refused`] if the server refuses
    /// this client, and [`Error::NotAuthentic`] if the server's credentials are not trusted.
    pub fn connect_with(service: &str, options: &ConnectOptions) -> Result<Self, Error> {
        Ok(Self { connection: connect(service, options)?, spin: SpinWait::new(options.spin) })
    }

    /// Sends a request without waiting for its response.
    ///
    /// # Errors
    /// [`Error::Again`] while flow control is on or the channel is full, and [`Error::TooLong`] if
    /// the request can never fit.
    pub fn send_request(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        self.connection.try_send(id, body)
    }

    /// Waits for the next response. A `timeout` of `None` waits indefinitely.
    pub fn recv_response(&mut self, timeout: Option<Duration>) -> Result<Frame, Error> {
        let mut body = Vec::new();
        let header = self.recv_response_into(&mut body, timeout)?;
        Ok(Frame { channel: Channel::Response, id: header.id, error: header.error, body })
    }

    /// Like [`Self::recv_response`], but reuses `body` as the buffer.
    pub fn recv_response_into(
        &mut self,
        body: &mut Vec<u8>,
        timeout: Option<Duration>,
    ) -> Result<ResponseHeader, Error> {
        let deadline = timeout.map(|t| Instant::now() + t);
        loop {
            let channels = &self.connection.channels;
            self.spin.until(self.connection.last_request_len, || channels.ready(Channel::Response));
            if let Some(header) = self.connection.try_receive(Channel::Response, body)? {
                return Ok(header);
            }
            let remaining = time_until(deadline);
            if remaining.is_some_and(|l| l.is_zero()) {
                return Err(Error::TimedOut);
            }
            self.wait_for_response(
                remaining.map_or(LIVENESS_INTERVAL, |l| l.min(LIVENESS_INTERVAL)),
            )?;
        }
    }

    /// Waits for the next event. A `timeout` of `None` waits indefinitely.
    pub fn recv_event(&mut self, timeout: Option<Duration>) -> Result<Frame, Error> {
        let deadline = timeout.map(|t| Instant::now() + t);
        let mut body = Vec::new();
        loop {
            if let Some(header) = self.connection.try_receive(Channel::Event, &mut body)? {
                self.consume_notification()?;
                let (id, error) = (header.id, header.error);
                return Ok(Frame { channel: Channel::Event, id, error, body });
            }
            let remaining = time_until(deadline);
            if remaining.is_some_and(|l| l.is_zero()) {
                return Err(Error::TimedOut);
            }
            self.wait_for_event(remaining)?;
        }
    }

    /// Sends a request and waits for the next response. A `timeout` of `None` waits indefinitely.
    pub fn request(
        &mut self,
        id: i32,
        body: &[u8],
        timeout: Option<Duration>,
    ) -> Result<Frame, Error> {
        self.send_request(id, body)?;
        self.recv_response(timeout)
    }

    /// Sets the highest flow control level at which requests fail with [`Error::Again`], like
    /// libqb's `qb_ipcc_fc_enable_max_set`. The default is 1. With 2, the client backs off in more
    /// cases, and the server has to queue less for it.
    pub fn set_flow_control_max(&mut self, level: u8) {
        self.connection.flow_control_max = i32::from(level.min(2));
    }

    /// The descriptor that becomes readable when an event arrives or the server disconnects.
    pub fn fd(&self) -> BorrowedFd<'_> {
        match self.connection.channels.as_socket() {
            Some(socket) => socket.event.as_fd(),
            None => self.connection.stream.as_fd(),
        }
    }

    /// The credentials of the process that sent the connection response.
    pub fn server(&self) -> Credentials {
        self.connection.server
    }

    /// The credentials of the process that called `listen` on the service's socket.
    pub fn listener(&self) -> Credentials {
        self.connection.listener
    }

    /// The maximum length of a message in bytes, including its header.
    pub fn max_msg_size(&self) -> u32 {
        self.connection.max_msg_size
    }

    /// The transport that the server chose.
    pub fn transport(&self) -> Transport {
        self.connection.channels.transport()
    }

    /// Whether no call has detected a disconnect or another fatal error yet.
    pub fn is_connected(&self) -> bool {
        self.connection.close_reason.is_none()
    }

    fn wait_for_response(&mut self, timeout: Duration) -> Result<(), Error> {
        if let Some(shm) = self.connection.channels.as_shm() {
            shm.response_ring().semaphore().wait(timeout);
            return self.check_alive(Channel::Response);
        }
        let Some(socket) = self.connection.channels.as_socket() else { return Ok(()) };
        let stream = &self.connection.stream;
        wait_for(&[(&socket.request, PollFor::Read), (stream, PollFor::HangUp)], Some(timeout))?;
        self.check_alive(Channel::Response)
    }

    fn wait_for_event(&mut self, remaining: Option<Duration>) -> Result<(), Error> {
        let stream = &self.connection.stream;
        match self.connection.channels.as_socket() {
            Some(socket) => {
                wait_for(&[(&socket.event, PollFor::Read), (stream, PollFor::HangUp)], remaining)?
            }
            None => wait_for(&[(stream, PollFor::Read)], remaining)?,
        };
        self.check_alive(Channel::Event)
    }

    /// Fails if the server hung up and nothing is left to read on `channel`.
    fn check_alive(&mut self, channel: Channel) -> Result<(), Error> {
        if self.connection.channels.ready(channel) {
            return Ok(());
        }
        let found = wait_for(&[(&self.connection.stream, PollFor::HangUp)], Some(Duration::ZERO))?;
        let hangup = PollFlags::POLLHUP | PollFlags::POLLERR;
        // Check the channel again, because the server may have sent a message just before it hung
        // up.
        if found.iter().any(|(_, flags)| flags.intersects(hangup))
            && !self.connection.channels.ready(channel)
        {
            return Err(self.connection.on_hangup());
        }
        Ok(())
    }

    /// Consumes the notification of an event that has been read. The server sends it after the
    /// event, so it may not have arrived yet.
    fn consume_notification(&mut self) -> Result<(), Error> {
        if self.connection.channels.as_shm().is_none() {
            return Ok(());
        }
        loop {
            match self.connection.consume_notification() {
                Ok(true) => return Ok(()),
                Ok(false) => {
                    wait_for(&[(&self.connection.stream, PollFor::Read)], Some(LIVENESS_INTERVAL))?;
                }
                // The event is still returned. The next call reports the disconnect.
                Err(_) => return Ok(()),
            }
        }
    }
}

fn time_until(deadline: Option<Instant>) -> Option<Duration> {
    deadline.map(|at| at.saturating_duration_since(Instant::now()))
}
