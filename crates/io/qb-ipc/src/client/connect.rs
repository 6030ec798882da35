//! The client's side of the handshake.

use std::io;
use std::os::unix::net::UnixStream;
use std::time::Instant;

use sansio::edge::Credentials;

use super::{ClientConnection, ConnectOptions, PollFor, server_files, wait_for};
use crate::error::Error;
use crate::message::{
    CONNECTION_RESPONSE_SIZE, ConnectionRequest, decode_connection_response,
    encode_connection_request,
};
use crate::syscall;
use crate::transport::ClientChannels;

/// A stream socket on which the connection request has been sent and the response is awaited.
pub(super) struct ClientHandshake {
    pub(super) stream: UnixStream,
    response_bytes: Vec<u8>,
    len: usize,
    sender: Option<Credentials>,
    listener: Credentials,
}

/// Performs the whole handshake, blocking until the response arrives.
pub(super) fn connect(service: &str, options: &ConnectOptions) -> Result<ClientConnection, Error> {
    let mut handshake = ClientHandshake::start(service, options)?;
    let deadline = Instant::now() + options.timeout;
    while !handshake.advance()? {
        let remaining = deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return Err(Error::TimedOut);
        }
        wait_for(&[(&handshake.stream, PollFor::Read)], Some(remaining))?;
    }
    handshake.finish(options)
}

impl ClientHandshake {
    /// Connects to the service and sends the connection request. The listener's credentials are
    /// verified before anything is sent.
    pub(super) fn start(service: &str, options: &ConnectOptions) -> Result<Self, Error> {
        let address = options.naming.service(service)?;
        let stream = UnixStream::connect_addr(&address)?;
        stream.set_nonblocking(true)?;
        let listener = syscall::peer_credentials(&stream)?;
        verify_server(options, listener, "listening socket belongs to")?;
        syscall::set_pass_credentials(&stream, true)?;
        let min_size = u32::try_from(CONNECTION_RESPONSE_SIZE).unwrap_or(u32::MAX);
        let request = ConnectionRequest { max_msg_size: options.max_msg_size.max(min_size) };
        let bytes = encode_connection_request(request);
        if syscall::send(&stream, &[&bytes])? != bytes.len() {
            return Err(Error::Io(io::ErrorKind::WriteZero.into()));
        }
        let response_bytes = vec![0; CONNECTION_RESPONSE_SIZE];
        Ok(Self { stream, response_bytes, len: 0, sender: None, listener })
    }

    /// Reads the available bytes. Returns whether the response is complete.
    pub(super) fn advance(&mut self) -> Result<bool, Error> {
        while self.len < self.response_bytes.len() {
            match syscall::receive(&self.stream, &mut self.response_bytes[self.len..]) {
                Ok(received) if received.len == 0 => {
                    return Err(Error::Disconnected(
                        "the server closed the connection during the handshake".into(),
                    ));
                }
                Ok(received) => {
                    self.len += received.len;
                    self.sender = self.sender.or(received.sender);
                }
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) if e.kind() == io::ErrorKind::ConnectionReset => return Err(Error::Reset),
                Err(e) => return Err(e.into()),
            }
        }
        Ok(true)
    }

    /// Validates the response and its sender, and opens the channels that it names.
    pub(super) fn finish(self, options: &ConnectOptions) -> Result<ClientConnection, Error> {
        let server = self.sender.unwrap_or(self.listener);
        verify_server(options, server, "handshake reply came from")?;
        syscall::set_pass_credentials(&self.stream, false)?;
        let response = decode_connection_response(&self.response_bytes)?;
        if response.error != 0 {
            return Err(Error::Refused(response.error.wrapping_neg()));
        }
        let min_size = CONNECTION_RESPONSE_SIZE;
        if (response.max_msg_size as usize) < min_size {
            let text =
                format!("its message size limit of {} bytes is too small", response.max_msg_size);
            return Err(Error::Malformed(text));
        }
        let root = &options.shm_root;
        let channels = ClientChannels::open(&response, root, server)?;
        Ok(ClientConnection {
            stream: self.stream,
            channels,
            max_msg_size: response.max_msg_size,
            server,
            listener: self.listener,
            flow_control_max: 1,
            last_request_len: 0,
            close_reason: None,
            server_files: server_files(root, &response.request, server.pid),
        })
    }
}

fn verify_server(
    options: &ConnectOptions,
    credentials: Credentials,
    description: &str,
) -> Result<(), Error> {
    if options.trusted_server.accepts(credentials) {
        return Ok(());
    }
    let Credentials { pid, uid, gid } = credentials;
    Err(Error::NotAuthentic(format!("its {description} pid {pid} uid {uid} gid {gid}")))
}
