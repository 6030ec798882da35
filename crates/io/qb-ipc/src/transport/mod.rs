//! The three channels of a connection, for both transports and both sides.
//!
//! Nothing in this module blocks. The caller owns the queues, the timers, and the stream socket
//! with its notifications.

mod shm;
mod socket;

use std::io;
use std::path::Path;

use sansio::edge::{Channel, Credentials};
use sansio::wire::Malformed;

use crate::access::FileAccess;
use crate::directory::Directory;
use crate::error::Error;
use crate::message::{self, ConnectionResponse, RESPONSE_HEADER_SIZE, ResponseHeader};
use crate::ring::RingError;

use shm::ShmServer;
use socket::{SocketClient, SocketServer};

pub(crate) use shm::ShmClient;

/// libqb's connection type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Transport {
    /// Datagram sockets (`QB_IPC_SOCKET`).
    Socket,
    /// Ring buffers in shared memory (`QB_IPC_SHM`), which is libqb's default.
    #[default]
    Shm,
}

impl Transport {
    fn kind(self) -> i32 {
        match self {
            Self::Socket => 0,
            Self::Shm => 1,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendOutcome {
    Sent,
    /// The channel has no room at the moment.
    Full,
    /// The kernel does not accept a datagram of this length.
    TooLong,
}

/// Why a connection's channels are unusable. The connection must be closed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChannelError {
    #[error(transparent)]
    Ring(#[from] RingError),
    #[error("a request of {len} bytes is too short")]
    RequestTooShort { len: usize },
    #[error("{0}")]
    Header(Malformed),
    #[error("a message of {arrived} bytes has the size {claimed} in its header")]
    WrongSize { arrived: usize, claimed: i32 },
    #[error("a message exceeds the limit of {max} bytes")]
    TooLong { max: u32 },
    /// A datagram socket has failed.
    #[error("socket error: {0}")]
    Socket(io::Error),
    /// A notification could not be sent on the stream socket.
    #[error("{0}")]
    Notification(io::Error),
}

/// The parameters for creating the channels of an accepted connection.
pub(crate) struct ChannelSetup<'a> {
    pub(crate) service: &'a str,
    pub(crate) max_msg_size: u32,
    /// The user ID that the kernel will report for the client's datagrams.
    pub(crate) sender_uid: u32,
    pub(crate) access: &'a FileAccess,
    pub(crate) directory: &'a Directory,
}

/// A server's side of the channels.
pub(crate) enum ServerChannels {
    Shm(ShmServer),
    Socket(SocketServer),
}

impl ServerChannels {
    /// Creates the files and sockets, and the connection response that names them.
    pub(crate) fn create(
        transport: Transport,
        setup: &ChannelSetup<'_>,
    ) -> io::Result<(Self, ConnectionResponse)> {
        let (channels, mut response) = match transport {
            Transport::Shm => {
                let (channels, response) = ShmServer::create(setup)?;
                (Self::Shm(channels), response)
            }
            Transport::Socket => {
                let (channels, response) = SocketServer::create(setup)?;
                (Self::Socket(channels), response)
            }
        };
        response.kind = transport.kind();
        response.max_msg_size = setup.max_msg_size;
        Ok((channels, response))
    }

    /// Whether shared memory indicates a waiting request. This needs no system call.
    pub(crate) fn ready(&self) -> bool {
        match self {
            Self::Shm(c) => c.request.ready(),
            Self::Socket(c) => c.ready(),
        }
    }

    /// Receives the ID and body of the next request, if there is one.
    pub(crate) fn try_receive(&mut self, max: u32) -> Result<Option<(i32, Vec<u8>)>, ChannelError> {
        match self {
            Self::Shm(c) => c.try_receive(max),
            Self::Socket(c) => c.try_receive(max),
        }
    }

    /// Writes a response or event to its channel, if there is room.
    pub(crate) fn try_send(
        &mut self,
        channel: Channel,
        header: &[u8; RESPONSE_HEADER_SIZE],
        body: &[u8],
    ) -> Result<SendOutcome, ChannelError> {
        match self {
            Self::Shm(c) => c.try_send(channel, header, body),
            Self::Socket(c) => c.try_send(channel, header, body),
        }
    }

    /// Publishes the flow control level to the client.
    pub(crate) fn set_flow_control(&self, level: u8) {
        match self {
            Self::Shm(c) => c.set_flow_control(level),
            Self::Socket(c) => c.set_flow_control(level),
        }
    }

    /// The number of unread events, according to memory that the client can overwrite.
    pub(crate) fn event_queue_length(&self) -> u32 {
        match self {
            Self::Shm(c) => c.event_queue_length(),
            Self::Socket(c) => c.event_queue_length(),
        }
    }

    /// Whether requests and events are accompanied by notifications on the stream socket.
    pub(crate) fn uses_notifications(&self) -> bool {
        matches!(self, Self::Shm(_))
    }

    /// The socket on which requests arrive, if the transport is SOCKET.
    pub(crate) fn request_socket(&self) -> Option<&std::os::unix::net::UnixDatagram> {
        match self {
            Self::Shm(_) => None,
            Self::Socket(c) => Some(&c.request),
        }
    }

    /// Marks the ring buffers as closed, so that the client stops sending.
    pub(crate) fn release(&self) {
        if let Self::Shm(c) = self {
            c.release();
        }
    }
}

/// A client's side of the channels.
pub(crate) enum ClientChannels {
    Shm(ShmClient),
    Socket(SocketClient),
}

impl ClientChannels {
    /// Opens the channels that the response names. Its files must be below `root`.
    pub(crate) fn open(
        response: &ConnectionResponse,
        root: &Path,
        server: Credentials,
    ) -> Result<Self, Error> {
        match response.kind {
            0 => Ok(Self::Socket(SocketClient::open(response, root, server)?)),
            _ => Ok(Self::Shm(ShmClient::open(response, root, server)?)),
        }
    }

    pub(crate) fn transport(&self) -> Transport {
        match self {
            Self::Shm(_) => Transport::Shm,
            Self::Socket(_) => Transport::Socket,
        }
    }

    /// The server's flow control level.
    pub(crate) fn flow_control(&self) -> Result<i32, Error> {
        match self {
            Self::Shm(c) => c.flow_control(),
            Self::Socket(c) => Ok(c.flow_control()),
        }
    }

    /// Sends a request, if there is room.
    pub(crate) fn try_send(&mut self, id: i32, body: &[u8]) -> Result<SendOutcome, Error> {
        let header = message::request_header(id, body.len());
        match self {
            Self::Shm(c) => c.try_send(&header, body),
            Self::Socket(c) => c.try_send(&header, body),
        }
    }

    /// Whether shared memory indicates a waiting message. This needs no system call.
    pub(crate) fn ready(&self, channel: Channel) -> bool {
        match self {
            Self::Shm(c) => c.reader(channel).ready(),
            Self::Socket(c) => c.ready(channel),
        }
    }

    /// Receives the next response or event, and replaces the content of `body` with its body.
    pub(crate) fn try_receive(
        &mut self,
        channel: Channel,
        max: u32,
        body: &mut Vec<u8>,
    ) -> Result<Option<ResponseHeader>, Error> {
        body.clear();
        match self {
            Self::Shm(c) => c.try_receive(channel, max, body),
            Self::Socket(c) => c.try_receive(channel, max, body),
        }
    }

    /// Marks the ring buffers as closed.
    pub(crate) fn release(&self) {
        if let Self::Shm(c) = self {
            c.release();
        }
    }

    pub(crate) fn as_shm(&self) -> Option<&ShmClient> {
        match self {
            Self::Shm(c) => Some(c),
            Self::Socket(_) => None,
        }
    }

    pub(crate) fn as_socket(&self) -> Option<&SocketClient> {
        match self {
            Self::Shm(_) => None,
            Self::Socket(c) => Some(c),
        }
    }
}

/// Truncates a body to the size that its header claims, which must not exceed what arrived.
fn trim_to_declared_size(
    claimed: i32,
    header: usize,
    arrived: usize,
    body: &mut Vec<u8>,
) -> Result<(), ChannelError> {
    match usize::try_from(claimed) {
        Ok(size) if (header..=arrived).contains(&size) => {
            body.truncate(size - header);
            Ok(())
        }
        _ => Err(ChannelError::WrongSize { arrived, claimed }),
    }
}

impl From<ChannelError> for Error {
    fn from(error: ChannelError) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<RingError> for Error {
    fn from(error: RingError) -> Self {
        ChannelError::Ring(error).into()
    }
}
