//! The message framing of Pacemaker Remote and remote CIB access.
//!
//! A message is a 40-byte header, XML text and a NUL. The header is in the sender's byte order:
//!
//! | offset | bytes | field |
//! |---|---|---|
//! | 0 | 4 | 0xBADADBBD, which reveals the byte order |
//! | 4 | 4 | version, 1 |
//! | 8 | 8 | message ID |
//! | 16 | 8 | flags, unused |
//! | 24 | 4 | size of the whole message |
//! | 28 | 4 | offset of the payload |
//! | 32 | 4 | compressed size of the payload, or 0 |
//! | 36 | 4 | uncompressed size of the payload, including the NUL |
//!
//! Source: `lib/common/remote.c` of Pacemaker 2.1.9. See docs/spec/remote-transport.md.

#[cfg(test)]
mod tests;

use std::fmt;

use sansio::mutant;

/// The size of a header in bytes.
pub const HEADER_BYTES: usize = 40;

/// The size of the largest message, including its header.
pub const MAX_BYTES: usize = 20 << 20;

/// The size of the largest message from a peer that has not logged in.
pub const MAX_UNAUTHENTICATED_BYTES: usize = 16 << 10;

const MAGIC: u32 = 0xBADA_DBBD;
const VERSION: u32 = 1;

/// One decoded message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The ID in the header.
    pub id: u64,
    /// The payload without its trailing NUL. It contains no other NUL.
    pub text: Vec<u8>,
}

/// Why a message is refused. The stream cannot be resynchronized and must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameError {
    /// The header does not start with the magic number in either byte order.
    BadMagic,
    /// The payload is compressed. No release of Pacemaker sends such a message.
    Compressed,
    /// The message exceeds the limit.
    TooLarge {
        /// The size of the message in bytes.
        size: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The sizes in the header contradict each other.
    BadSizes,
    /// The payload does not end at its first NUL.
    BadTerminator,
}

impl fmt::Display for FrameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BadMagic => f.write_str("the data is not a Pacemaker message"),
            Self::Compressed => f.write_str("compressed messages are not supported"),
            Self::TooLarge { size, limit } => {
                write!(f, "a message of {size} bytes exceeds the limit of {limit} bytes")
            }
            Self::BadSizes => f.write_str("the sizes in a message header are inconsistent"),
            Self::BadTerminator => f.write_str("a message is not correctly terminated"),
        }
    }
}

impl std::error::Error for FrameError {}

/// Returns the header and the payload of a message. They are separate because upstream's reader
/// stalls unless the header has a TLS record to itself.
///
/// # Errors
/// The message would exceed [`MAX_BYTES`].
pub fn encode(id: u64, mut text: Vec<u8>) -> Result<([u8; HEADER_BYTES], Vec<u8>), FrameError> {
    let size = HEADER_BYTES + text.len() + 1;
    if size > MAX_BYTES {
        return Err(FrameError::TooLarge { size, limit: MAX_BYTES });
    }
    text.reserve_exact(1);
    text.push(0);
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&MAGIC.to_le_bytes());
    header[4..8].copy_from_slice(&VERSION.to_le_bytes());
    header[8..16].copy_from_slice(&id.to_le_bytes());
    for (at, size) in [(24, size), (28, HEADER_BYTES), (36, text.len())] {
        header[at..at + 4].copy_from_slice(&(size as u64).to_le_bytes()[..4]);
    }
    Ok((header, text))
}

/// Reassembles messages from the bytes of a stream. Its memory grows with the bytes that have
/// arrived, never with the size that a header announces.
#[derive(Debug)]
pub struct Decoder {
    limit: usize,
    /// The incomplete header, or the incomplete rest of the message once `header` is set.
    buffer: Vec<u8>,
    header: Option<Header>,
    failed: Option<FrameError>,
}

impl Decoder {
    /// A decoder for messages of up to `limit` bytes, and never more than [`MAX_BYTES`].
    pub fn new(limit: usize) -> Self {
        Self { limit: limit.min(MAX_BYTES), buffer: Vec::new(), header: None, failed: None }
    }

    /// Accepts messages of up to [`MAX_BYTES`] from now on.
    pub fn lift_limit(&mut self) {
        self.limit = MAX_BYTES;
    }

    /// Consumes `input` up to the end of the next message. `None` means that all of it was
    /// consumed and more is needed.
    ///
    /// # Errors
    /// The stream is invalid. Every later call returns the same error.
    pub fn decode(&mut self, input: &mut &[u8]) -> Result<Option<Message>, FrameError> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        self.advance(input).inspect_err(|error| self.failed = Some(*error))
    }

    fn advance(&mut self, input: &mut &[u8]) -> Result<Option<Message>, FrameError> {
        if self.header.is_none() && self.fill(input, HEADER_BYTES) {
            self.header = Some(Header::parse(&self.buffer, self.limit)?);
            self.buffer.clear();
        }
        let Some(header) = self.header else { return Ok(None) };
        if !self.fill(input, header.size - HEADER_BYTES) {
            return Ok(None);
        }
        self.header = None;
        let mut text = std::mem::take(&mut self.buffer);
        // A later version of the header may be longer.
        text.drain(..header.payload_offset - HEADER_BYTES);
        if text.pop() != Some(0) || text.contains(&0) {
            return Err(FrameError::BadTerminator);
        }
        Ok(Some(Message { id: header.id, text }))
    }

    /// Moves input to the buffer until that holds `wanted` bytes, and returns whether it does.
    fn fill(&mut self, input: &mut &[u8], wanted: usize) -> bool {
        let (taken, rest) = input.split_at(input.len().min(wanted - self.buffer.len()));
        self.buffer.extend_from_slice(taken);
        *input = rest;
        self.buffer.len() == wanted
    }
}

/// A valid header: `HEADER_BYTES <= payload_offset < size`.
#[derive(Clone, Copy, Debug)]
struct Header {
    id: u64,
    size: usize,
    payload_offset: usize,
}

impl Header {
    /// Validates the [`HEADER_BYTES`] in `bytes` (RTP-2).
    fn parse(bytes: &[u8], limit: usize) -> Result<Self, FrameError> {
        let is_big_endian = bytes[..4] == MAGIC.to_be_bytes();
        if !is_big_endian && bytes[..4] != MAGIC.to_le_bytes() {
            return Err(FrameError::BadMagic);
        }
        let field = |at: usize, len: usize| {
            let digits = bytes[at..at + len].iter();
            let shift_in = |value: u64, byte: &u8| value << 8 | u64::from(*byte);
            if is_big_endian { digits.fold(0, shift_in) } else { digits.rfold(0, shift_in) }
        };
        let size_at = |at| usize::try_from(field(at, 4)).unwrap_or(usize::MAX);
        let (size, payload_offset, payload) = (size_at(24), size_at(28), size_at(36));
        if field(32, 4) != 0 {
            return Err(FrameError::Compressed);
        }
        let limit = if mutant::active("RTP-2/weaken") { MAX_BYTES } else { limit };
        if size > limit && !mutant::active("RTP-2/remove") {
            return Err(FrameError::TooLarge { size, limit });
        }
        let adds_up = payload_offset.checked_add(payload) == Some(size);
        if !adds_up || payload_offset < HEADER_BYTES || payload == 0 {
            return Err(FrameError::BadSizes);
        }
        Ok(Self { id: field(8, 8), size, payload_offset })
    }
}
