//! The client of tools: requests with their responses, and events.

use std::fmt;
use std::time::{Duration, Instant};

use messaging::ipc::{Codec, Flags, IpcError, Parts, Text};
use qb_ipc::BlockingClient;
use sansio::edge::Frame;

use crate::ipc::users::ClusterUser;

/// How long a request may wait for room.
const ROOM: Duration = Duration::from_secs(5);
/// Between looks for room.
const LOOK: Duration = Duration::from_millis(5);

/// Why a daemon could not be asked.
#[derive(Debug)]
pub enum Error {
    /// The connection could not be made, or ended.
    Connection(qb_ipc::Error),
    /// A message could not be sent or read.
    Message(IpcError),
    /// There is no cluster user, or no group: nobody knows whom to trust.
    Users(String),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connection(why) => write!(f, "{why}"),
            Self::Message(why) => write!(f, "{why}"),
            Self::Users(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for Error {}

impl From<qb_ipc::Error> for Error {
    fn from(why: qb_ipc::Error) -> Self {
        Self::Connection(why)
    }
}

impl From<IpcError> for Error {
    fn from(why: IpcError) -> Self {
        Self::Message(why)
    }
}

/// A connection to one of Pacemaker's daemons, whose server must run as root or
/// the cluster's user.
pub struct Client {
    connection: BlockingClient,
    codec: Codec,
    parts: Parts,
    number: i32,
}

impl Client {
    /// Connects to a service.
    ///
    /// # Errors
    /// Nobody serves it, or nobody that may be trusted.
    pub fn connect(service: &str) -> Result<Self, Error> {
        Self::connect_with_buffer(service, 0)
    }

    /// Connects with a buffer of at least this size. A server waits about 2 ms each time that the
    /// buffer is full, so a larger one speeds up long replies. Requests must still fit the server's.
    ///
    /// # Errors
    /// As [`Client::connect`], or there is not enough shared memory.
    pub fn connect_with_buffer(service: &str, bytes: u32) -> Result<Self, Error> {
        let user = ClusterUser::find().map_err(Error::Users)?;
        let mut options = crate::ipc::connect_options(user);
        options.max_msg_size = options.max_msg_size.max(bytes);
        let connection = BlockingClient::connect_with(service, &options)?;
        let buffer = usize::try_from(connection.max_msg_size()).unwrap_or(usize::MAX);
        let parts = Parts::expecting(crate::ipc::header());
        Ok(Self { connection, codec: Codec { buffer }, parts, number: 0 })
    }

    /// Sends a request that nobody answers; returns its number.
    ///
    /// # Errors
    /// It could not be sent.
    pub fn send(&mut self, flags: Flags, text: &[u8]) -> Result<i32, Error> {
        self.number = self.number.checked_add(1).unwrap_or(1);
        let message = self.codec.request(self.number, flags, text)?;
        for frame in self.parts.split(message, self.codec.buffer)? {
            self.send_frame(&frame)?;
        }
        Ok(self.number)
    }

    fn send_frame(&mut self, frame: &Frame) -> Result<(), Error> {
        let end = Instant::now() + ROOM;
        loop {
            match self.connection.send_request(frame.id, &frame.body) {
                Err(qb_ipc::Error::Again) if Instant::now() < end => std::thread::sleep(LOOK),
                result => return result.map_err(Error::from),
            }
        }
    }

    /// Sends a request and waits for its response; `None` waits for ever. One
    /// that was given up on earlier is dropped when it comes.
    ///
    /// # Errors
    /// It could not be sent, or no answer came.
    pub fn request(&mut self, text: &[u8], timeout: Option<Duration>) -> Result<Text, Error> {
        let number = self.send(Flags::CLIENT_RESPONSE, text)?;
        let end = timeout.map(|timeout| Instant::now() + timeout);
        loop {
            let left = end.map(|end| end.saturating_duration_since(Instant::now()));
            let frame = self.connection.recv_response(left)?;
            let Some(message) = self.parts.join(frame)? else { continue };
            let answer = Codec::take(message)?;
            if answer.id >= number {
                return Ok(answer);
            }
        }
    }

    /// The next event; `None` waits for ever.
    ///
    /// # Errors
    /// None came, or the connection ended.
    pub fn event(&mut self, timeout: Option<Duration>) -> Result<Text, Error> {
        // After a timeout, the next call continues with the parts received so far.
        loop {
            if let Some(message) = self.parts.join(self.connection.recv_event(timeout)?)? {
                return Ok(self.codec.read(&message)?);
            }
        }
    }

    /// Becomes readable when an event or the end comes.
    pub fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.connection.fd()
    }
}
