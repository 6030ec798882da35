//! The server's side of the handshake, which turns an accepted stream socket into a connection.

use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Instant;

use sansio::edge::Credentials;
use sansio::wire::Malformed;

use super::config::ServerConfig;
use crate::access::{FileAccess, Peer};
use crate::directory::{self, Directory};
use crate::message::{
    self, CONNECTION_REQUEST_SIZE, ConnectionRequest, ConnectionResponse,
    encode_connection_response,
};
use crate::syscall;
use crate::transport::{ChannelSetup, ServerChannels, Transport};

/// A client that has connected, and has not sent its whole connection request yet.
pub(super) struct Handshake {
    pub(super) stream: UnixStream,
    pub(super) deadline: Instant,
    /// The credentials with which the client called `connect` (`SO_PEERCRED`).
    pub(super) connector: Credentials,
    bytes: [u8; CONNECTION_REQUEST_SIZE],
    len: usize,
    sender: Option<Credentials>,
}

/// A complete connection request.
#[derive(Clone, Copy)]
pub(super) struct ReceivedRequest {
    pub(super) request: ConnectionRequest,
    /// The credentials of its sender, from the control message.
    pub(super) sender: Credentials,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error("the client closed the connection")]
    Closed,
    #[error("{0}")]
    Io(io::Error),
    #[error("invalid connection request: {0}")]
    InvalidRequest(Malformed),
}

impl Handshake {
    pub(super) fn new(stream: UnixStream, deadline: Instant) -> io::Result<Self> {
        stream.set_nonblocking(true)?;
        syscall::set_pass_credentials(&stream, true)?;
        let connector = syscall::peer_credentials(&stream)?;
        let bytes = [0; CONNECTION_REQUEST_SIZE];
        Ok(Self { stream, deadline, connector, bytes, len: 0, sender: None })
    }

    /// Reads the available bytes, and returns the request once it is complete.
    pub(super) fn advance(&mut self) -> Result<Option<ReceivedRequest>, HandshakeError> {
        while self.len < CONNECTION_REQUEST_SIZE {
            match syscall::receive(&self.stream, &mut self.bytes[self.len..]) {
                Ok(received) if received.len == 0 => return Err(HandshakeError::Closed),
                Ok(received) => {
                    self.len += received.len;
                    self.sender = self.sender.or(received.sender.filter(|c| !is_unknown(*c)));
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return Ok(None),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(HandshakeError::Io(e)),
            }
        }
        let request = message::decode_connection_request(&self.bytes)
            .map_err(HandshakeError::InvalidRequest)?;
        Ok(Some(ReceivedRequest { request, sender: self.sender.unwrap_or(self.connector) }))
    }

    /// The client's identity. It counts as user or group 0 only if both the process that connected
    /// the socket and the one that sent the request do.
    pub(super) fn peer(&self, sender: Credentials) -> Peer {
        let effective_id = |sender_id: u32, connector_id: u32| {
            if sender_id == 0 { connector_id } else { sender_id }
        };
        let credentials = Credentials {
            pid: sender.pid,
            uid: effective_id(sender.uid, self.connector.uid),
            gid: effective_id(sender.gid, self.connector.gid),
        };
        // Omitting the groups can only reduce a client's access.
        let groups = syscall::peer_groups(&self.stream).unwrap_or_default();
        Peer { credentials, groups }
    }

    /// Ends the handshake, and sends the client this error number.
    pub(super) fn refuse(self, errno: i32) {
        let response = ConnectionResponse { error: -errno, ..ConnectionResponse::default() };
        let _ = send_response(&self.stream, &response);
    }

    /// Creates the connection's files and sockets, and sends the connection response. The last
    /// value of the result is the agreed maximum message length.
    pub(super) fn finish(
        self,
        config: &ServerConfig,
        received: ReceivedRequest,
        peer: &Peer,
        access: &FileAccess,
        cookie: u64,
    ) -> Result<(UnixStream, ServerChannels, Directory, u32), (Self, io::Error)> {
        let max_msg_size = received.request.max_msg_size.max(config.min_buffer_size);
        let socket_fd: RawFd = self.stream.as_raw_fd();
        let create_in = |root: &Path| -> io::Result<_> {
            syscall::set_pass_credentials(&self.stream, false)?;
            let mut directory = Directory::create(root, peer.credentials.pid, socket_fd)?;
            let setup = ChannelSetup {
                service: &config.service,
                max_msg_size,
                sender_uid: received.sender.uid,
                access,
                directory: &directory,
            };
            let created = ServerChannels::create(config.transport, &setup)?;
            directory.hand_over(peer, access, config.transport == Transport::Shm)?;
            Ok((created, directory))
        };
        // Without new connections, a node could neither become the DC nor start a fence device.
        let created = create_in(&config.shm_root).or_else(|error| match error.kind() {
            io::ErrorKind::StorageFull => create_in(directory::spare_root()).or(Err(error)),
            _ => Err(error),
        });
        let ((channels, mut response), directory) = match created {
            Ok(created) => created,
            Err(e) => return Err((self, e)),
        };
        response.cookie = cookie;
        match send_response(&self.stream, &response) {
            Ok(()) => Ok((self.stream, channels, directory, max_msg_size)),
            Err(e) => Err((self, e)),
        }
    }
}

/// Recognizes the placeholder credentials that the kernel reports for bytes that were sent after
/// the socket was accepted but before `SO_PASSCRED` was set on it.
fn is_unknown(sender: Credentials) -> bool {
    const OVERFLOW: u32 = 65534;
    sender.pid == 0 && sender.uid == OVERFLOW
}

/// Sends the response with one system call, because libqb's clients wait only briefly for a second
/// part. A new socket always has room for it.
fn send_response(stream: &UnixStream, response: &ConnectionResponse) -> io::Result<()> {
    let bytes = encode_connection_response(response);
    let sent = syscall::send(stream, &[&bytes])?;
    if sent == bytes.len() {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::WriteZero, "the handshake reply was only partly sent"))
}
