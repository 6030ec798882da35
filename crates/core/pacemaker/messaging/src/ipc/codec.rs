//! Converts between XML payloads and libqb frames, using Pacemaker's classic IPC header.
//!
//! ```text
//!    0  u32 length of the text with its NUL     4  u32 compressed length, or 0
//!    8  u32 flags                              12  u8 version, 1, and padding
//!   16  the text with its NUL, or its compressed bytes
//! ```

use crate::cluster::{CompressError, TEXT_MAX, compress, decompress};
use sansio::edge::{Channel, Frame};
use sansio::wire::{Malformed, Reader, Writer};
use std::borrow::Cow;
use std::ffi::CStr;

/// The size of a connection's buffer in bytes if `PCMK_ipc_buffer` is not set.
pub const BUFFER_DEFAULT: usize = 128 * 1024;
/// The smallest allowed buffer size in bytes.
pub const BUFFER_MIN: usize = 12336;

pub(crate) const VERSION: u8 = 1;
pub(crate) const LIBQB_HEADER: usize = 24;
/// The size of Pacemaker's header, which follows libqb's.
pub(crate) const PCMK_HEADER: usize = 16;

/// The flags in an IPC header (`pcmk__ipc_flags`). Unknown bits are preserved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flags(pub u32);

bitflags::bitflags! {
    impl Flags: u32 {
        const COMPRESSED = 0x1;
        /// The request is relayed for another client. The proxy receives all replies as events.
        const PROXIED = 0x100;
        /// The client expects a response.
        const CLIENT_RESPONSE = 0x200;
        /// The message is an event.
        const SERVER_EVENT = 0x1_0000;
        /// Upstream's servers set this on messages that they free after sending.
        const SERVER_FREE = 0x2_0000;
        /// The event is the response to a proxied request.
        const PROXIED_RESPONSE = 0x4_0000;
        /// In the multipart header: the message is one part of a larger one.
        const PART = 1 << 19;
        /// In the multipart header: this part is the last.
        const LAST_PART = 1 << 20;
        const _ = !0;
    }
}

impl Flags {
    pub const NONE: Self = Self::empty();
}

/// A decoded request, response or event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IpcMessage {
    /// The request's number. A response has the number of its request.
    pub id: i32,
    pub flags: Flags,
    /// The payload, without its terminating NUL.
    pub text: Vec<u8>,
}

/// Why an IPC message cannot be decoded or encoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IpcError {
    /// The header is truncated.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error("Filtering incompatible v{0} IPC message (only versions <= {VERSION} supported)")]
    Version(u8),
    #[error("the lengths in the header do not match the received data")]
    Length,
    #[error("the payload is not correctly NUL-terminated")]
    Unterminated,
    #[error("{0}")]
    Decompression(CompressError),
    #[error("a part of a multipart message is out of order")]
    PartOutOfOrder,
    /// The message is too large even for the multipart format.
    #[error("the message exceeds the IPC limit of {} MiB", TEXT_MAX >> 20)]
    AboveLimit,
    /// The message does not fit the buffer even when compressed (`EMSGSIZE`). Sizes are in bytes.
    #[error(
        "Could not compress {len}-byte message into less than IPC limit of {buffer} bytes; \
         set PCMK_ipc_buffer to higher value ({suggested} bytes suggested)"
    )]
    TooLong { len: usize, buffer: usize, suggested: usize },
}

/// Encodes and decodes the messages of an IPC connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Codec {
    /// The size of the connection's buffer in bytes. A message, including libqb's header, must be
    /// smaller.
    pub buffer: usize,
}

impl Default for Codec {
    fn default() -> Self {
        Self { buffer: BUFFER_DEFAULT }
    }
}

impl Codec {
    /// Uses the value of `PCMK_ipc_buffer` if it is a positive number, but at least [`BUFFER_MIN`].
    pub fn from_setting(value: Option<&str>) -> Self {
        let number = value.and_then(|value| value.trim().parse::<i64>().ok());
        let number = number.filter(|number| *number > 0);
        let number = number.map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        let max = u32::MAX as usize;
        Self { buffer: number.map_or(BUFFER_DEFAULT, |number| number.clamp(BUFFER_MIN, max)) }
    }

    /// Encodes request number `id`, counted from 1. If it exceeds the buffer even when compressed,
    /// it is returned uncompressed for [`crate::ipc::MultipartCodec`] to split.
    ///
    /// # Errors
    /// [`IpcError::AboveLimit`].
    pub fn request(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        // The server would refuse to decompress such a request, however small it becomes.
        if text.len() >= TEXT_MAX {
            return Err(IpcError::AboveLimit);
        }
        let Ok(body) = self.body(flags, text) else {
            return uncompressed(Channel::Request, id, flags, text);
        };
        Ok(Frame { channel: Channel::Request, id, error: 0, body: [&[0; 8], &body[..]].concat() })
    }

    /// Encodes the response to request `id`.
    ///
    /// # Errors
    /// [`IpcError::TooLong`].
    pub fn response(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        let body = self.body(flags, text)?;
        Ok(Frame { channel: Channel::Response, id, error: 0, body })
    }

    /// Encodes an event. A server counts its events from 1.
    ///
    /// # Errors
    /// [`IpcError::TooLong`].
    pub fn event(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        let body = self.body(flags | Flags::SERVER_EVENT, text)?;
        Ok(Frame { channel: Channel::Event, id, error: 0, body })
    }

    /// Decodes a request, response or event.
    ///
    /// # Errors
    /// The frame is invalid [IPC-2].
    pub fn read(&self, frame: &Frame) -> Result<IpcMessage, IpcError> {
        let (flags, text) = Self::decode_borrowed(frame)?;
        Ok(IpcMessage { id: frame.id, flags, text: text.into_owned() })
    }

    /// Like [`Codec::read`], but reuses the frame's memory, which can hold a whole CIB.
    ///
    /// # Errors
    /// The frame is invalid [IPC-2].
    pub fn take(mut frame: Frame) -> Result<IpcMessage, IpcError> {
        let (flags, len) = match Self::decode_borrowed(&frame)? {
            (flags, Cow::Owned(text)) => return Ok(IpcMessage { id: frame.id, flags, text }),
            (flags, Cow::Borrowed(text)) => (flags, text.len()),
        };
        frame.body.drain(..header_offset(frame.channel) + PCMK_HEADER);
        frame.body.truncate(len);
        Ok(IpcMessage { id: frame.id, flags, text: frame.body })
    }

    /// Returns the flags and the payload, which is borrowed unless it was compressed.
    pub(crate) fn decode_borrowed(frame: &Frame) -> Result<(Flags, Cow<'_, [u8]>), IpcError> {
        let mut r = Reader::new(&frame.body);
        r.take(header_offset(frame.channel), "the rest of a header")?;
        let (len, compressed_len) = (r.u32("a length")?, r.u32("a compressed length")?);
        let flags = Flags(r.u32("flags")?);
        let version = r.u8("a version")?;
        r.take(3, "padding")?;
        if version > VERSION {
            return Err(IpcError::Version(version));
        }
        let payload = r.take(r.remaining(), "a text")?;
        Ok((flags, read_text(payload, len, compressed_len)?))
    }

    fn body(&self, mut flags: Flags, text: &[u8]) -> Result<Vec<u8>, IpcError> {
        let text = [text, &[0]].concat();
        let fits = |len: usize| LIBQB_HEADER + PCMK_HEADER + len < self.buffer;
        let compressed = if fits(text.len()) { None } else { Some(compress(&text)) };
        let payload = compressed.as_ref().unwrap_or(&text);
        let lengths = (u32::try_from(text.len()), u32::try_from(payload.len()));
        let (Ok(len), Ok(payload_len), true) = (lengths.0, lengths.1, fits(payload.len())) else {
            // Suggest twice the size that is needed, because the data is likely to grow.
            let suggested = (2 * (payload.len() + LIBQB_HEADER + PCMK_HEADER)).max(2 * self.buffer);
            return Err(IpcError::TooLong { len: text.len(), buffer: self.buffer, suggested });
        };
        if compressed.is_some() {
            flags |= Flags::COMPRESSED;
        }
        let compressed_len = if compressed.is_some() { payload_len } else { 0 };
        let mut out = Writer::new();
        out.u32(len).u32(compressed_len).u32(flags.0).u8(VERSION).raw(&[0; 3]).raw(payload);
        Ok(out.finish())
    }
}

/// The offset of Pacemaker's header in a frame's body. Requests use libqb's longer response header,
/// whose last 8 bytes count as body here.
pub(crate) fn header_offset(channel: Channel) -> usize {
    if channel == Channel::Request { 8 } else { 0 }
}

/// Encodes a message without compression, even if it exceeds the buffer.
///
/// # Errors
/// [`IpcError::AboveLimit`].
pub fn uncompressed(
    channel: Channel,
    id: i32,
    flags: Flags,
    text: &[u8],
) -> Result<Frame, IpcError> {
    let header = uncompressed_header(channel, flags, text.len())?;
    Ok(Frame { channel, id, error: 0, body: [&header, text, &[0]].concat() })
}

/// What precedes an uncompressed text of this length in a frame's body.
pub(crate) fn uncompressed_header(
    channel: Channel,
    flags: Flags,
    len: usize,
) -> Result<Vec<u8>, IpcError> {
    let len = u32::try_from(len + 1).ok().filter(|_| len < TEXT_MAX);
    let mut body = Writer::new();
    body.raw(&[0; 8][..header_offset(channel)]).u32(len.ok_or(IpcError::AboveLimit)?).u32(0);
    body.u32(flags.0).u8(VERSION).raw(&[0; 3]);
    Ok(body.finish())
}

fn read_text(payload: &[u8], len: u32, compressed_len: u32) -> Result<Cow<'_, [u8]>, IpcError> {
    let len = usize::try_from(len).unwrap_or(usize::MAX);
    let compressed_len = usize::try_from(compressed_len).unwrap_or(usize::MAX);
    let text_len = |text: &[u8]| {
        let string = CStr::from_bytes_until_nul(text).ok().filter(|_| text.last() == Some(&0));
        string.map(CStr::count_bytes).ok_or(IpcError::Unterminated)
    };
    if compressed_len == 0 {
        let text = payload.get(..len).ok_or(IpcError::Length)?;
        return Ok(Cow::Borrowed(&text[..text_len(text)?]));
    }
    let compressed = payload.get(..compressed_len).ok_or(IpcError::Length)?;
    let mut text = decompress(compressed, len, TEXT_MAX).map_err(IpcError::Decompression)?;
    text.truncate(text_len(&text)?);
    Ok(Cow::Owned(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use sansio::Rng;

    #[test]
    fn a_message_of_128_mib_is_refused() {
        let frame = uncompressed(Channel::Request, 1, Flags::NONE, &vec![0; 128 << 20]);
        assert!(matches!(frame, Err(IpcError::AboveLimit)));
    }

    fn codec() -> Codec {
        Codec::default()
    }

    #[test]
    fn what_is_sent_is_read() {
        let flags = Flags::CLIENT_RESPONSE;
        let request = codec().request(3, flags, b"<a/>").expect("short");
        let mut bytes = vec![0; 8];
        bytes.extend([5, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 1, 0, 0, 0]);
        bytes.extend(b"<a/>\0");
        assert_eq!((request.id, &request.body), (3, &bytes));
        assert_eq!(codec().read(&request), Ok(IpcMessage { id: 3, flags, text: b"<a/>".to_vec() }));
        let response = codec().response(3, flags, b"<b/>").expect("short");
        assert_eq!(response.body.len(), 16 + 5);
        assert_eq!(codec().read(&response).map(|read| read.text), Ok(b"<b/>".to_vec()));
        let event = codec().event(9, Flags::NONE, b"").expect("short");
        let read = IpcMessage { id: 9, flags: Flags::SERVER_EVENT, text: Vec::new() };
        assert_eq!(codec().read(&event), Ok(read));
    }

    #[test]
    fn what_does_not_fit_is_compressed_or_refused() {
        let limit = BUFFER_DEFAULT - LIBQB_HEADER - PCMK_HEADER - 1;
        for (len, compressed) in [(limit - 1, false), (limit, true), (4 << 20, true)] {
            let text = vec![b'x'; len];
            let frame = codec().response(1, Flags::NONE, &text).expect("compressible");
            let read = codec().read(&frame).expect("well formed");
            assert_eq!(read.flags.contains(Flags::COMPRESSED), compressed);
            assert!(read.text == text);
        }
        let mut rng = Rng::new(7);
        let noise: Vec<u8> =
            (0..400_000).map(|_| 33 + u8::try_from(rng.below(94)).expect("a byte")).collect();
        let refused = codec().response(1, Flags::NONE, &noise).expect_err("too long");
        let IpcError::TooLong { suggested, .. } = refused else { panic!("{refused}") };
        assert!(Codec { buffer: suggested }.response(1, Flags::NONE, &noise).is_ok());
    }

    #[test]
    fn lengths_and_versions_are_checked() {
        let good = codec().response(1, Flags::NONE, b"<a/>").expect("short");
        let with = |change: &dyn Fn(&mut Vec<u8>)| {
            let mut frame = good.clone();
            change(&mut frame.body);
            codec().read(&frame).expect_err("refused")
        };
        assert_eq!(with(&|b| b[12] = 2), IpcError::Version(2));
        assert_eq!(with(&|b| b[0] = 6), IpcError::Length);
        assert_eq!(with(&|b| b[3] = 0xff), IpcError::Length);
        assert_eq!(with(&|b| b[4] = 6), IpcError::Length);
        assert_eq!(with(&|b| b[4] = 5), IpcError::Decompression(CompressError::Corrupt));
        assert_eq!(with(&|b| b[20] = b'x'), IpcError::Unterminated);
        assert_eq!(with(&|b| b[0] = 0), IpcError::Unterminated);
        assert!(matches!(with(&|b| b.truncate(15)), IpcError::Malformed(_)));
    }

    #[test]
    fn the_setting_is_bounded() {
        for (value, buffer) in [
            (None, BUFFER_DEFAULT),
            (Some("nonsense"), BUFFER_DEFAULT),
            (Some("-5"), BUFFER_DEFAULT),
            (Some("1"), BUFFER_MIN),
            (Some("1048576"), 1 << 20),
            (Some("99999999999"), u32::MAX as usize),
        ] {
            assert_eq!(Codec::from_setting(value).buffer, buffer, "{value:?}");
        }
    }

    #[test]
    fn mutations_never_panic() {
        let mut rng = Rng::new(0x6970_6321);
        let compressed = vec![b'x'; BUFFER_DEFAULT];
        let corpus =
            |body: &[u8]| Frame { channel: Channel::Request, id: 1, error: 0, body: body.to_vec() };
        let seeds = [
            codec().request(1, Flags::CLIENT_RESPONSE, b"<a/>").expect("short"),
            codec().response(1, Flags::NONE, &compressed).expect("compressible"),
            corpus(include_bytes!("../../../../../../tests/fuzz/corpus/crm_ipc/register")),
            corpus(include_bytes!("../../../../../../tests/fuzz/corpus/crm_ipc/compressed")),
        ];
        assert!(seeds.iter().all(|seed| codec().read(seed).is_ok()));
        for round in 0..3000 {
            let mut frame = seeds[round % seeds.len()].clone();
            for _ in 0..=rng.below(3) {
                let at = usize::try_from(rng.below(frame.body.len() as u64)).expect("small");
                match rng.below(3) {
                    0 => frame.body[at] = u8::try_from(rng.below(256)).expect("a byte"),
                    1 => frame.body[at] ^= 1 << rng.below(8),
                    _ => frame.body.truncate(at.max(1)),
                }
            }
            if let Ok(read) = codec().read(&frame) {
                assert!(!read.text.contains(&0) && read.text.len() < TEXT_MAX);
            }
        }
    }
}
