//! The SOCKET transport: two pairs of datagram sockets, and a shared control file that counts the
//! unread messages of each channel.
//!
//! A bound datagram socket accepts messages from any process until it is connected, and abstract
//! names are visible to all users. Both sides therefore check the credentials of each datagram, and
//! drop those from another user.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::sync::atomic::Ordering;

use sansio::edge::{Channel, Credentials};

use super::{ChannelError, ChannelSetup, SendOutcome, trim_to_declared_size};
use crate::directory::{self, PREFIX};
use crate::error::Error;
use crate::memory::MappedRegion;
use crate::message::{
    self, CONTROL_SIZE, ConnectionResponse, REQUEST_HEADER_SIZE, RESPONSE_HEADER_SIZE,
    ResponseHeader,
};
use crate::name;
use crate::syscall;

/// After dropping this many datagrams from other users, a receive call reports that none is
/// waiting.
const MAX_DROPS_PER_CALL: usize = 16;
/// The largest contiguous allocation of the kernel, plus the pages that it can add to a datagram.
const MAX_KERNEL_ALLOCATION: usize = (4 << 20) + (64 << 10);

/// The mapped control file, which has one [`message::Control`] record for each channel.
struct ControlFile(MappedRegion);

impl ControlFile {
    fn map(file: &File) -> io::Result<Self> {
        Ok(Self(MappedRegion::map(&[(file.as_fd(), CONTROL_SIZE)])?.0))
    }

    fn sent(&self, channel: Channel) -> i32 {
        self.0.i32(Self::offset(channel)).load(Ordering::Acquire)
    }

    fn add_sent(&self, channel: Channel, change: i32) {
        self.0.i32(Self::offset(channel)).fetch_add(change, Ordering::AcqRel);
    }

    fn flow_control(&self) -> &std::sync::atomic::AtomicI32 {
        self.0.i32(4)
    }

    fn offset(channel: Channel) -> usize {
        match channel {
            Channel::Request => 0,
            Channel::Response => 8,
            Channel::Event => 16,
        }
    }
}

/// A socket that connects at the first send, because the client binds its end only after the
/// handshake.
struct LazySocket {
    socket: UnixDatagram,
    /// The address to connect to, or `None` once connected.
    peer: Option<SocketAddr>,
}

impl LazySocket {
    fn try_send(&mut self, header: &[u8], body: &[u8], max: u32) -> io::Result<SendOutcome> {
        if let Some(peer) = &self.peer {
            match self.socket.connect_addr(peer) {
                Ok(()) => self.peer = None,
                // The client has not bound its end yet.
                Err(e) if e.kind() == io::ErrorKind::ConnectionRefused => {
                    return Ok(SendOutcome::Full);
                }
                Err(e) => return Err(e),
            }
            syscall::set_buffer_sizes(&self.socket, max as usize)?;
        }
        send_outcome(syscall::send(&self.socket, &[header, body]), header.len() + body.len())
    }
}

/// Classifies the result of sending `len` bytes. `ENOBUFS` is temporary, unless the message is
/// longer than the kernel can ever allocate.
fn send_outcome(result: io::Result<usize>, len: usize) -> io::Result<SendOutcome> {
    match result {
        Ok(_) => Ok(SendOutcome::Sent),
        Err(e) => match e.raw_os_error() {
            Some(libc::ENOBUFS) if len > MAX_KERNEL_ALLOCATION => Ok(SendOutcome::TooLong),
            Some(libc::EAGAIN | libc::ENOBUFS | libc::EINTR) => Ok(SendOutcome::Full),
            Some(libc::EMSGSIZE) => Ok(SendOutcome::TooLong),
            _ => Err(e),
        },
    }
}

/// The server's ends of the sockets.
pub(crate) struct SocketServer {
    /// Receives requests. `response` is a duplicate of the same socket.
    pub(super) request: UnixDatagram,
    response: LazySocket,
    event: LazySocket,
    control: ControlFile,
    sender_uid: u32,
    max_msg_size: u32,
}

impl SocketServer {
    pub(super) fn create(setup: &ChannelSetup<'_>) -> io::Result<(Self, ConnectionResponse)> {
        let control_name = format!("{PREFIX}-control-{}", setup.service);
        let file = setup.directory.create_file(&control_name, CONTROL_SIZE, setup.access)?;
        let control = ControlFile::map(&file)?;
        let base = format!("{}-{}", setup.directory.base(), setup.service);
        let request = bind_datagram(&base, "request", setup.max_msg_size)?;
        syscall::set_pass_credentials(&request, true)?;
        let response = LazySocket {
            socket: request.try_clone()?,
            peer: Some(name::datagram(&base, "response")?),
        };
        let event = LazySocket {
            socket: bind_datagram(&base, "event-tx", setup.max_msg_size)?,
            peer: Some(name::datagram(&base, "event")?),
        };
        let directory = setup.directory.base();
        let reply = ConnectionResponse {
            request: format!("{}{control_name}", directory.trim_end_matches(PREFIX)),
            response: base,
            ..Default::default()
        };
        let (sender_uid, max_msg_size) = (setup.sender_uid, setup.max_msg_size);
        Ok((Self { request, response, event, control, sender_uid, max_msg_size }, reply))
    }

    pub(super) fn ready(&self) -> bool {
        self.control.sent(Channel::Request) > 0
    }

    pub(super) fn try_receive(&mut self, max: u32) -> Result<Option<(i32, Vec<u8>)>, ChannelError> {
        let mut header_bytes = [0; REQUEST_HEADER_SIZE];
        let mut body = Vec::new();
        let sender = self.sender_uid;
        let Some(len) = receive(&self.request, sender, max, &mut header_bytes, &mut body)? else {
            return Ok(None);
        };
        self.control.add_sent(Channel::Request, -1);
        if len < REQUEST_HEADER_SIZE {
            return Err(ChannelError::RequestTooShort { len });
        }
        let header = message::decode_request_header(&header_bytes).map_err(ChannelError::Header)?;
        trim_to_declared_size(header.size, REQUEST_HEADER_SIZE, len, &mut body)?;
        Ok(Some((header.id, body)))
    }

    pub(super) fn try_send(
        &mut self,
        channel: Channel,
        header: &[u8; RESPONSE_HEADER_SIZE],
        body: &[u8],
    ) -> Result<SendOutcome, ChannelError> {
        let socket = if channel == Channel::Event { &mut self.event } else { &mut self.response };
        let sent = socket.try_send(header, body, self.max_msg_size);
        let sent = sent.map_err(ChannelError::Socket)?;
        if sent == SendOutcome::Sent {
            self.control.add_sent(channel, 1);
        }
        Ok(sent)
    }

    pub(super) fn set_flow_control(&self, level: u8) {
        self.control.flow_control().store(i32::from(level), Ordering::Release);
    }

    pub(super) fn event_queue_length(&self) -> u32 {
        u32::try_from(self.control.sent(Channel::Event)).unwrap_or(0)
    }
}

/// The client's ends of the sockets.
pub(crate) struct SocketClient {
    /// Sends requests and receives responses.
    pub(crate) request: UnixDatagram,
    pub(crate) event: UnixDatagram,
    control: ControlFile,
    server_uid: u32,
}

impl SocketClient {
    pub(super) fn open(
        response: &ConnectionResponse,
        root: &Path,
        server: Credentials,
    ) -> Result<Self, Error> {
        let file = directory::open_server_file(root, &response.request, CONTROL_SIZE, server.uid)?;
        let control = ControlFile::map(&file)?;
        let end = |local: &str, remote: &str| -> io::Result<UnixDatagram> {
            let socket = bind_datagram(&response.response, local, response.max_msg_size)?;
            syscall::set_pass_credentials(&socket, true)?;
            socket.connect_addr(&name::datagram(&response.response, remote)?)?;
            Ok(socket)
        };
        let request = end("response", "request")?;
        let event = end("event", "event-tx")?;
        Ok(Self { request, event, control, server_uid: server.uid })
    }

    pub(super) fn flow_control(&self) -> i32 {
        self.control.flow_control().load(Ordering::Acquire)
    }

    pub(super) fn try_send(&mut self, header: &[u8], body: &[u8]) -> Result<SendOutcome, Error> {
        let len = header.len() + body.len();
        let sent = send_outcome(syscall::send(&self.request, &[header, body]), len)?;
        if sent == SendOutcome::Sent {
            self.control.add_sent(Channel::Request, 1);
        }
        Ok(sent)
    }

    pub(super) fn ready(&self, channel: Channel) -> bool {
        self.control.sent(channel) > 0
    }

    pub(super) fn try_receive(
        &mut self,
        channel: Channel,
        max: u32,
        body: &mut Vec<u8>,
    ) -> Result<Option<ResponseHeader>, Error> {
        let socket = if channel == Channel::Event { &self.event } else { &self.request };
        let mut header_bytes = [0; RESPONSE_HEADER_SIZE];
        let Some(len) = receive(socket, self.server_uid, max, &mut header_bytes, body)? else {
            return Ok(None);
        };
        self.control.add_sent(channel, -1);
        if len < RESPONSE_HEADER_SIZE {
            return Err(Error::Malformed(format!("a response of {len} bytes is too short")));
        }
        let header = message::decode_response_header(&header_bytes)?;
        trim_to_declared_size(header.size, RESPONSE_HEADER_SIZE, len, body)?;
        Ok(Some(header))
    }
}

/// Receives the next datagram from the user `sender` into `header_bytes` and `body`, and returns its
/// length, which must not exceed `max`. Datagrams from other users are dropped.
fn receive(
    socket: &UnixDatagram,
    sender: u32,
    max: u32,
    header_bytes: &mut [u8],
    body: &mut Vec<u8>,
) -> Result<Option<usize>, ChannelError> {
    for _ in 0..MAX_DROPS_PER_CALL {
        body.clear();
        let received = syscall::next_len(socket).and_then(|len| {
            let max_body_len = len.min(max as usize).saturating_sub(header_bytes.len());
            syscall::receive_parts(socket, header_bytes, body, max_body_len)
        });
        match received {
            Ok(received) if received.sender.is_none_or(|c| c.uid != sender) => {
                tracing::warn!(
                    sender = ?received.sender,
                    "Dropping an IPC datagram from an unauthorized user"
                );
            }
            Ok(received) if received.truncated => {
                return Err(ChannelError::TooLong { max });
            }
            Ok(received) => return Ok(Some(received.len)),
            Err(e) if matches!(e.raw_os_error(), Some(libc::EAGAIN | libc::EINTR)) => break,
            Err(e) => return Err(ChannelError::Socket(e)),
        }
    }
    Ok(None)
}

fn bind_datagram(base: &str, suffix: &str, max_msg_size: u32) -> io::Result<UnixDatagram> {
    let socket = UnixDatagram::bind_addr(&name::datagram(base, suffix)?)?;
    socket.set_nonblocking(true)?;
    syscall::set_buffer_sizes(&socket, max_msg_size as usize)?;
    Ok(socket)
}
