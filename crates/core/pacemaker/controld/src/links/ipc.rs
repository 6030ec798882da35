//! One connection to another daemon of this machine: texts there and back.

use std::time::Duration;

use crm_ipc::{Codec, Flags, IpcError};
use ha_xml::{Document, ParseOptions};
use sansio::edge::{Conn, Frame};

/// Elements are nested as deep as the CIB in a message, and a little more.
const DEPTH_MAX: u32 = 256;
/// How many failed attempts to connect are repeated after a short delay.
pub(crate) const QUICK_ATTEMPTS: u32 = 10;

/// How far a connection has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// There is none.
    #[default]
    Off,
    /// It was asked for.
    Connecting,
    /// It is there; the daemon does not know yet who we are.
    SigningOn,
    /// Requests can be sent.
    Ready,
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) stage: Stage,
    /// Tries since the last success.
    pub(crate) attempts: u32,
    /// The size from which no receiver accepts a message, in bytes.
    pub(crate) text_max: usize,
    codec: Codec,
    conn: Conn,
    number: i32,
}

impl Line {
    pub(crate) fn new(codec: Codec) -> Self {
        let stage = Stage::Off;
        Self { stage, attempts: 0, text_max: messages::TEXT_MAX, codec, conn: Conn(0), number: 0 }
    }

    /// A new connection is under way.
    pub(crate) fn connecting(&mut self, conn: Conn) {
        (self.conn, self.stage, self.number) = (conn, Stage::Connecting, 0);
        self.attempts += 1;
    }

    /// The delay before the next attempt. A respawned controller often starts just before the
    /// daemon that it needs, and the DC has its node fenced unless it is back within a second.
    pub(crate) fn retry_delay(&self) -> Duration {
        Duration::from_millis(if self.attempts <= QUICK_ATTEMPTS { 100 } else { 1000 })
    }

    /// Whether a connection is this one.
    pub(crate) fn owns(&self, conn: Conn) -> bool {
        self.stage != Stage::Off && self.conn == conn
    }

    pub(crate) fn conn(&self) -> Conn {
        self.conn
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.stage == Stage::Ready
    }

    /// The daemon has signed us on.
    pub(crate) fn ready(&mut self) {
        (self.stage, self.attempts) = (Stage::Ready, 0);
    }

    /// The frame of a request, with its number.
    ///
    /// # Errors
    /// It does not fit the connection; why, and the remedy.
    pub(crate) fn request(&mut self, answered: bool, text: &[u8]) -> Result<(i32, Frame), String> {
        // The codec would compress the text first, and send it if it then fits the buffer.
        if text.len() >= self.text_max {
            return Err(IpcError::AboveLimit.to_string());
        }
        let flags = if answered { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        self.number = self.number.checked_add(1).unwrap_or(1);
        let frame = self.codec.request(self.number, flags, text).map_err(|why| why.to_string())?;
        Ok((self.number, frame))
    }

    /// The frame of a request whose number is the caller's.
    ///
    /// # Errors
    /// As [`Line::request`].
    pub(crate) fn numbered(&self, id: i32, text: &[u8]) -> Result<Frame, String> {
        self.codec.request(id, Flags::CLIENT_RESPONSE, text).map_err(|why| why.to_string())
    }

    /// The text of what came, with the number that it answers.
    ///
    /// # Errors
    /// It cannot be read.
    pub(crate) fn text(&self, frame: &Frame) -> Result<(i32, Vec<u8>), String> {
        let read = self.codec.read(frame).map_err(|why| why.to_string())?;
        Ok((read.id, read.text))
    }

    /// What came as a tree.
    ///
    /// # Errors
    /// It cannot be read, or is no XML.
    pub(crate) fn read(&self, frame: &Frame) -> Result<(i32, Document), String> {
        let (id, text) = self.text(frame)?;
        Ok((id, parse(&text)?))
    }
}

/// Reads a text of a daemon, client or peer.
///
/// # Errors
/// It is no XML, or beyond the bounds of a message.
pub(crate) fn parse(text: &[u8]) -> Result<Document, String> {
    let options = ParseOptions { max_depth: DEPTH_MAX, ..ParseOptions::default() };
    Document::parse_with(text, options).map_err(|why| why.to_string())
}
