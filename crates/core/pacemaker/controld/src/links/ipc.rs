//! One IPC connection to another daemon of this node.

use std::fmt;
use std::time::Duration;

use ha_xml::{Document, ParseError};
use messaging::ipc::{Codec, Flags, IpcError, STARTUP_TIMEOUT_S};
use sansio::edge::{Channel, Conn, Frame, Level, Output};

use crate::runtime::{LinkId, Runtime};

/// How many failed attempts to connect are retried after a short delay.
pub(crate) const QUICK_ATTEMPTS: u32 = 10;
/// How many attempts to connect, one second apart, span the time that a daemon may take to start.
pub(crate) const STARTUP_ATTEMPTS: u32 = STARTUP_TIMEOUT_S + 1;

/// What the driver reports about a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LinkInput<'a> {
    Connected,
    Frame(&'a Frame),
    /// The connection failed or was lost, for this reason.
    Closed(&'a str),
}

/// How far a connection is established.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Closed,
    Connecting,
    /// Connected, but not yet registered with the daemon.
    Registering,
    Ready,
}

/// Why a message of a daemon could not be read.
#[derive(Debug)]
enum ReceiveError {
    Framing(IpcError),
    Xml(ParseError),
}

impl fmt::Display for ReceiveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Framing(error) => error.fmt(f),
            Self::Xml(error) => error.fmt(f),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct IpcLink {
    id: LinkId,
    service: &'static str,
    /// The daemon's name in log messages, such as "the fencer".
    daemon: &'static str,
    codec: Codec,
    stage: Stage,
    attempts: u32,
    /// The size from which no daemon accepts a message, in bytes.
    text_max: usize,
    conn: Conn,
    last_request: i32,
    /// Whether the daemon has shown on this connection that it reads multipart messages.
    accepts_parts: bool,
}

impl IpcLink {
    pub(crate) fn new(
        id: LinkId,
        service: &'static str,
        daemon: &'static str,
        codec: Codec,
    ) -> Self {
        Self {
            id,
            service,
            daemon,
            codec,
            stage: Stage::Closed,
            attempts: 0,
            text_max: messaging::cluster::TEXT_MAX,
            conn: Conn(0),
            last_request: 0,
            accepts_parts: false,
        }
    }

    pub(crate) fn stage(&self) -> Stage {
        self.stage
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.stage == Stage::Ready
    }

    /// The attempts to connect since the last success.
    pub(crate) fn attempts(&self) -> u32 {
        self.attempts
    }

    /// The delay before the next attempt. A respawned controller often starts just before the
    /// daemon that it needs, and the DC has its node fenced unless it is back within a second.
    pub(crate) fn retry_delay(&self) -> Duration {
        Duration::from_millis(if self.attempts <= QUICK_ATTEMPTS { 100 } else { 1000 })
    }

    /// Connects, unless there is a connection or an attempt already.
    pub(crate) fn connect(&mut self, rt: &mut Runtime) {
        if self.stage == Stage::Closed {
            self.conn = rt.connect(self.id.clone(), self.service);
            (self.stage, self.last_request) = (Stage::Connecting, 0);
            self.accepts_parts = false;
            self.attempts += 1;
        }
    }

    pub(crate) fn mark_registering(&mut self) {
        self.stage = Stage::Registering;
    }

    pub(crate) fn mark_ready(&mut self) {
        (self.stage, self.attempts) = (Stage::Ready, 0);
    }

    /// Records that the connection has closed. Returns whether it had been ready.
    pub(crate) fn mark_closed(&mut self, rt: &mut Runtime) -> bool {
        rt.remove_connection(self.conn);
        std::mem::replace(&mut self.stage, Stage::Closed) == Stage::Ready
    }

    /// Closes the connection from this side. The driver reports nothing more about it.
    pub(crate) fn close(&mut self, rt: &mut Runtime, reason: &str) {
        if self.stage != Stage::Closed {
            rt.push(Output::Close { conn: self.conn, why: reason.into() });
            self.mark_closed(rt);
        }
    }

    /// [IPC-4] Learns from a received frame whether large requests can be sent uncompressed.
    /// Compressing a large CIB blocks the event loop for hundreds of milliseconds.
    pub(crate) fn detect_multipart(&mut self, frame: &Frame) {
        self.accepts_parts = messaging::ipc::sender_accepts_parts(frame);
    }

    /// Sends a request and returns its number.
    pub(crate) fn try_send(
        &mut self,
        rt: &mut Runtime,
        flags: Flags,
        text: &str,
    ) -> Result<i32, IpcError> {
        // The codec would compress the text first, and send it if it then fits the buffer.
        if text.len() >= self.text_max {
            return Err(IpcError::AboveLimit);
        }
        self.last_request = messaging::counter::next(self.last_request);
        let frame = if self.accepts_parts {
            messaging::ipc::uncompressed(
                Channel::Request,
                self.last_request,
                flags,
                text.as_bytes(),
            )?
        } else {
            self.codec.request(self.last_request, flags, text.as_bytes())?
        };
        rt.push(Output::Frame { conn: self.conn, frame });
        Ok(self.last_request)
    }

    /// Sends a request, or logs why it cannot. Returns whether it was sent.
    pub(crate) fn send(&mut self, rt: &mut Runtime, flags: Flags, text: &str) -> bool {
        self.try_send(rt, flags, text).map_err(|error| self.log_unsent(rt, &error)).is_ok()
    }

    /// Like [`IpcLink::send`], for a request that the caller has numbered and wants answered.
    pub(crate) fn send_numbered(&self, rt: &mut Runtime, id: i32, text: &[u8]) -> bool {
        let frame = self.codec.request(id, Flags::CLIENT_RESPONSE, text);
        let sent = frame.map(|frame| rt.push(Output::Frame { conn: self.conn, frame }));
        sent.map_err(|error| self.log_unsent(rt, &error)).is_ok()
    }

    fn log_unsent(&self, rt: &mut Runtime, error: &IpcError) {
        rt.log(Level::Error, format!("Could not send a request to {}: {error}", self.daemon));
    }

    /// The number and text of a received message. An invalid one is logged and dropped.
    pub(crate) fn receive_text(&self, rt: &mut Runtime, frame: &Frame) -> Option<(i32, Vec<u8>)> {
        let read = self.codec.read(frame).map_err(ReceiveError::Framing);
        read.map(|read| (read.id, read.text)).map_err(|error| self.log_invalid(rt, &error)).ok()
    }

    /// The XML of a received message. An invalid one is logged and dropped.
    pub(crate) fn receive(&self, rt: &mut Runtime, frame: &Frame) -> Option<Document> {
        let (_, text) = self.receive_text(rt, frame)?;
        let parsed = crate::xml::parse(&text).map_err(ReceiveError::Xml);
        parsed.map_err(|error| self.log_invalid(rt, &error)).ok()
    }

    fn log_invalid(&self, rt: &mut Runtime, error: &ReceiveError) {
        rt.log(Level::Error, format!("Dropping invalid message from {}: {error}", self.daemon));
    }

    #[cfg(test)]
    pub(crate) fn set_text_max(&mut self, bytes: usize) {
        self.text_max = bytes;
    }
}
