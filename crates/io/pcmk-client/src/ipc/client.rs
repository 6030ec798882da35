//! A blocking IPC client for any of Pacemaker's daemons: requests, their responses, and events.

use std::time::{Duration, Instant};

use messaging::ipc::{Codec, Flags, IpcError, IpcMessage, MultipartCodec};
use qb_ipc::BlockingClient;
use sansio::edge::Frame;

use crate::ipc::users::{ClusterUser, ClusterUserError};

/// How long a request waits for space in the connection's buffer.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to sleep before trying a full buffer again.
const SEND_RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// Why IPC with a daemon failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The connection could not be established, was closed, or timed out.
    #[error(transparent)]
    Connection(#[from] qb_ipc::Error),
    /// A message could not be encoded or decoded.
    #[error(transparent)]
    Message(#[from] IpcError),
    /// The cluster user or group does not exist, so the server's credentials cannot be checked.
    #[error(transparent)]
    NoClusterUser(ClusterUserError),
}

/// A connection to one of Pacemaker's daemons, which must run as root or as the cluster user.
pub struct Client {
    connection: BlockingClient,
    codec: Codec,
    /// Splits and joins messages that span several frames, as in Pacemaker 3.0.1 and later.
    parts: MultipartCodec,
    last_request_id: i32,
}

impl Client {
    /// Connects to a service.
    ///
    /// # Errors
    /// The service does not exist, refuses this user, or does not run as a trusted user.
    pub fn connect(service: &str) -> Result<Self, Error> {
        Self::connect_with_buffer(service, 0)
    }

    /// Connects with a buffer of at least this size. A server waits about 2 ms each time that the
    /// buffer is full, so a larger one speeds up long replies. Requests must still fit the buffer
    /// size that the server uses.
    ///
    /// # Errors
    /// As [`Client::connect`], or there is not enough shared memory.
    pub fn connect_with_buffer(service: &str, bytes: u32) -> Result<Self, Error> {
        let user = ClusterUser::find().map_err(Error::NoClusterUser)?;
        let mut options = crate::ipc::connect_options(user);
        options.max_msg_size = options.max_msg_size.max(bytes);
        let connection = BlockingClient::connect_with(service, &options)?;
        let buffer = usize::try_from(connection.max_msg_size()).unwrap_or(usize::MAX);
        let parts = MultipartCodec::expecting(crate::ipc::header_format());
        Ok(Self { connection, codec: Codec { buffer }, parts, last_request_id: 0 })
    }

    /// Sends a request without waiting for a response, and returns its ID.
    ///
    /// # Errors
    /// The request could not be encoded or sent.
    pub fn send(&mut self, flags: Flags, text: &[u8]) -> Result<i32, Error> {
        self.last_request_id = messaging::counter::next(self.last_request_id);
        let message = self.codec.request(self.last_request_id, flags, text)?;
        for frame in self.parts.split(message, self.codec.buffer)? {
            self.send_frame(&frame)?;
        }
        Ok(self.last_request_id)
    }

    fn send_frame(&mut self, frame: &Frame) -> Result<(), Error> {
        let deadline = Instant::now() + SEND_TIMEOUT;
        loop {
            match self.connection.send_request(frame.id, &frame.body) {
                Err(qb_ipc::Error::Again) if Instant::now() < deadline => {
                    std::thread::sleep(SEND_RETRY_INTERVAL);
                }
                result => return result.map_err(Error::from),
            }
        }
    }

    /// Sends a request and waits for its response, without limit if `timeout` is `None`. Late
    /// responses to earlier requests that timed out are dropped.
    ///
    /// # Errors
    /// The request could not be sent, or no valid response arrived in time.
    pub fn request(&mut self, text: &[u8], timeout: Option<Duration>) -> Result<IpcMessage, Error> {
        let request_id = self.send(Flags::CLIENT_RESPONSE, text)?;
        let deadline = timeout.map(|timeout| Instant::now() + timeout);
        loop {
            let remaining =
                deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            let frame = self.connection.recv_response(remaining)?;
            let Some(message) = self.parts.join(frame)? else { continue };
            let response = Codec::take(message)?;
            if response.id >= request_id {
                return Ok(response);
            }
        }
    }

    /// Waits for the next event, without limit if `timeout` is `None`.
    ///
    /// # Errors
    /// No valid event arrived in time, or the connection was closed.
    pub fn next_event(&mut self, timeout: Option<Duration>) -> Result<IpcMessage, Error> {
        // After a timeout, the next call continues with the parts received so far.
        loop {
            if let Some(message) = self.parts.join(self.connection.recv_event(timeout)?)? {
                return Ok(self.codec.read(&message)?);
            }
        }
    }

    /// A descriptor that becomes readable when an event arrives or the connection closes.
    pub fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.connection.fd()
    }
}
