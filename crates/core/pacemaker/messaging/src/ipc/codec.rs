//! Texts into frames and back.
//!
//! ```text
//!    0  u32 length of the text with its NUL     4  u32 compressed length, or 0
//!    8  u32 flags                              12  u8 version, 1, and padding
//!   16  the text with its NUL, or its compressed bytes
//! ```

use std::borrow::Cow;
use std::ffi::CStr;
use std::fmt;

use crate::cluster::{CompressError, TEXT_MAX, compress, decompress};
use sansio::edge::{Channel, Frame};
use sansio::wire::{Malformed, Reader, Writer};

/// The buffer of a connection without `PCMK_ipc_buffer`; bytes.
pub const BUFFER_DEFAULT: usize = 128 * 1024;
/// The least that a buffer is; bytes.
pub const BUFFER_MIN: usize = 12336;

pub(crate) const VERSION: u8 = 1;
pub(crate) const LIBQB_HEADER: usize = 24;
pub(crate) const HEAD: usize = 16;

/// What a head says of its message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Flags(pub u32);

impl Flags {
    /// None.
    pub const NONE: Self = Self(0);
    /// The text is compressed.
    pub const COMPRESSED: Self = Self(0x1);
    /// A request that is handed on for another client: all that it gets are
    /// events.
    pub const PROXIED: Self = Self(0x100);
    /// The client waits for a response.
    pub const CLIENT_RESPONSE: Self = Self(0x200);
    /// An event.
    pub const SERVER_EVENT: Self = Self(0x1_0000);
    /// The reference's servers mark what they free after sending.
    pub const SERVER_FREE: Self = Self(0x2_0000);
    /// An event that is the response to a request that was handed on.
    pub const PROXIED_RESPONSE: Self = Self(0x4_0000);

    /// Whether all of `other` are among them.
    pub fn has(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// These and `other`.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// A message that came in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    /// Of a request its number, of a response that of its request.
    pub id: i32,
    /// What its head says.
    pub flags: Flags,
    /// The text, without its NUL.
    pub text: Vec<u8>,
}

/// Why a message cannot be read or sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IpcError {
    /// It is cut short.
    Malformed(Malformed),
    /// Its version is newer than ours.
    Version(u8),
    /// Its lengths do not agree with what came.
    Length,
    /// Its text does not end with its last byte.
    NoEnd,
    /// Its text cannot be decompressed.
    Compressed(CompressError),
    /// A part does not continue the message that is being received.
    PartOutOfOrder,
    /// It exceeds the size limit of all messages.
    AboveLimit,
    /// It does not fit the buffer, also compressed: EMSGSIZE.
    TooLong {
        /// The text's length, bytes.
        len: usize,
        /// The buffer, bytes.
        buffer: usize,
        /// A `PCMK_ipc_buffer` that it would fit.
        suggested: usize,
    },
}

impl fmt::Display for IpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(why) => write!(f, "{why}"),
            Self::Version(version) => {
                write!(
                    f,
                    "Filtering incompatible v{version} IPC message (only versions <= {VERSION} supported)"
                )
            }
            Self::Length => f.write_str("the lengths in the header do not match the received data"),
            Self::NoEnd => f.write_str("the payload is not correctly NUL-terminated"),
            Self::Compressed(why) => write!(f, "{why}"),
            Self::PartOutOfOrder => f.write_str("a part of a multipart message is out of order"),
            Self::AboveLimit => {
                write!(f, "the message exceeds the IPC limit of {} MiB", TEXT_MAX >> 20)
            }
            Self::TooLong { len, buffer, suggested } => write!(
                f,
                "Could not compress {len}-byte message into less than IPC limit of {buffer} bytes; \
                 set PCMK_ipc_buffer to higher value ({suggested} bytes suggested)"
            ),
        }
    }
}

impl std::error::Error for IpcError {}

impl From<Malformed> for IpcError {
    fn from(why: Malformed) -> Self {
        Self::Malformed(why)
    }
}

/// How texts travel on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Codec {
    /// The connection's buffer: libqb's messages are shorter, header included.
    pub buffer: usize,
}

impl Default for Codec {
    fn default() -> Self {
        Self { buffer: BUFFER_DEFAULT }
    }
}

impl Codec {
    /// With the value of `PCMK_ipc_buffer`, if it is a number; too small ones
    /// become [`BUFFER_MIN`].
    pub fn from_setting(value: Option<&str>) -> Self {
        let number = value.and_then(|value| value.trim().parse::<i64>().ok());
        let number = number.filter(|number| *number > 0);
        let number = number.map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        let most = u32::MAX as usize;
        Self { buffer: number.map_or(BUFFER_DEFAULT, |number| number.clamp(BUFFER_MIN, most)) }
    }

    /// A request with the number `id`, from 1. If it exceeds the buffer even when compressed,
    /// it is returned uncompressed for [`crate::ipc::Parts`] to split.
    ///
    /// # Errors
    /// [`IpcError::AboveLimit`].
    pub fn request(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        let Ok(body) = self.body(flags, text) else {
            return uncompressed(Channel::Request, id, flags, text);
        };
        Ok(Frame { channel: Channel::Request, id, error: 0, body: [&[0; 8], &body[..]].concat() })
    }

    /// The response to the request `id`.
    ///
    /// # Errors
    /// [`IpcError::TooLong`].
    pub fn response(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        let body = self.body(flags, text)?;
        Ok(Frame { channel: Channel::Response, id, error: 0, body })
    }

    /// An event; `id` counts a server's events from 1.
    ///
    /// # Errors
    /// [`IpcError::TooLong`].
    pub fn event(&self, id: i32, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        let body = self.body(flags.with(Flags::SERVER_EVENT), text)?;
        Ok(Frame { channel: Channel::Event, id, error: 0, body })
    }

    /// What a frame says; of a request, a response or an event.
    ///
    /// # Errors
    /// All but [`IpcError::TooLong`].
    pub fn read(&self, frame: &Frame) -> Result<Text, IpcError> {
        let (flags, text) = Self::view(frame)?;
        Ok(Text { id: frame.id, flags, text: text.into_owned() })
    }

    /// As [`Codec::read`], but reuses the frame's memory, which can hold a whole CIB.
    ///
    /// # Errors
    /// All but [`IpcError::TooLong`].
    pub fn take(mut frame: Frame) -> Result<Text, IpcError> {
        let (flags, len) = match Self::view(&frame)? {
            (flags, Cow::Owned(text)) => return Ok(Text { id: frame.id, flags, text }),
            (flags, Cow::Borrowed(text)) => (flags, text.len()),
        };
        frame.body.drain(..header_offset(frame.channel) + HEAD);
        frame.body.truncate(len);
        Ok(Text { id: frame.id, flags, text: frame.body })
    }

    /// The flags and the text, which is borrowed unless it was compressed.
    pub(crate) fn view(frame: &Frame) -> Result<(Flags, Cow<'_, [u8]>), IpcError> {
        let mut r = Reader::new(&frame.body);
        r.take(header_offset(frame.channel), "the rest of a header")?;
        let (len, packed_len) = (r.u32("a length")?, r.u32("a compressed length")?);
        let flags = Flags(r.u32("flags")?);
        let version = r.u8("a version")?;
        r.take(3, "padding")?;
        if version > VERSION {
            return Err(IpcError::Version(version));
        }
        let payload = r.take(r.remaining(), "a text")?;
        Ok((flags, read_text(payload, len, packed_len)?))
    }

    fn body(&self, mut flags: Flags, text: &[u8]) -> Result<Vec<u8>, IpcError> {
        let text = [text, &[0]].concat();
        let fits = |len: usize| LIBQB_HEADER + HEAD + len < self.buffer;
        let packed = if fits(text.len()) { None } else { Some(compress(&text)) };
        let payload = packed.as_ref().unwrap_or(&text);
        let lengths = (u32::try_from(text.len()), u32::try_from(payload.len()));
        let (Ok(len), Ok(payload_len), true) = (lengths.0, lengths.1, fits(payload.len())) else {
            // Twice what is needed of the compressed text, as it will grow.
            let suggested = (2 * (payload.len() + LIBQB_HEADER + HEAD)).max(2 * self.buffer);
            return Err(IpcError::TooLong { len: text.len(), buffer: self.buffer, suggested });
        };
        if packed.is_some() {
            flags = flags.with(Flags::COMPRESSED);
        }
        let packed_len = if packed.is_some() { payload_len } else { 0 };
        let mut out = Writer::new();
        out.u32(len).u32(packed_len).u32(flags.0).u8(VERSION).raw(&[0; 3]).raw(payload);
        Ok(out.finish())
    }
}

/// Where the header begins in a frame's body.
pub(crate) fn header_offset(channel: Channel) -> usize {
    if channel == Channel::Request { 8 } else { 0 }
}

/// A message that may exceed the buffer.
///
/// # Errors
/// [`IpcError::AboveLimit`].
pub fn uncompressed(
    channel: Channel,
    id: i32,
    flags: Flags,
    text: &[u8],
) -> Result<Frame, IpcError> {
    let len = u32::try_from(text.len() + 1).ok().filter(|_| text.len() < TEXT_MAX);
    let mut body = Writer::new();
    body.raw(&[0; 8][..header_offset(channel)]).u32(len.ok_or(IpcError::AboveLimit)?).u32(0);
    body.u32(flags.0).u8(VERSION).raw(&[0; 3]);
    Ok(Frame { channel, id, error: 0, body: [&body.finish(), text, &[0]].concat() })
}

fn read_text(payload: &[u8], len: u32, packed_len: u32) -> Result<Cow<'_, [u8]>, IpcError> {
    let len = usize::try_from(len).unwrap_or(usize::MAX);
    let packed_len = usize::try_from(packed_len).unwrap_or(usize::MAX);
    let text_len = |text: &[u8]| {
        let string = CStr::from_bytes_until_nul(text).ok().filter(|_| text.last() == Some(&0));
        string.map(CStr::count_bytes).ok_or(IpcError::NoEnd)
    };
    if packed_len == 0 {
        let text = payload.get(..len).ok_or(IpcError::Length)?;
        return Ok(Cow::Borrowed(&text[..text_len(text)?]));
    }
    let packed = payload.get(..packed_len).ok_or(IpcError::Length)?;
    let mut text = decompress(packed, len, TEXT_MAX).map_err(IpcError::Compressed)?;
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
        assert_eq!(codec().read(&request), Ok(Text { id: 3, flags, text: b"<a/>".to_vec() }));
        let response = codec().response(3, flags, b"<b/>").expect("short");
        assert_eq!(response.body.len(), 16 + 5);
        assert_eq!(codec().read(&response).map(|read| read.text), Ok(b"<b/>".to_vec()));
        let event = codec().event(9, Flags::NONE, b"").expect("short");
        let read = Text { id: 9, flags: Flags::SERVER_EVENT, text: Vec::new() };
        assert_eq!(codec().read(&event), Ok(read));
    }

    #[test]
    fn what_does_not_fit_is_compressed_or_refused() {
        let limit = BUFFER_DEFAULT - LIBQB_HEADER - HEAD - 1;
        for (len, packed) in [(limit - 1, false), (limit, true), (4 << 20, true)] {
            let text = vec![b'x'; len];
            let frame = codec().response(1, Flags::NONE, &text).expect("compressible");
            let read = codec().read(&frame).expect("well formed");
            assert_eq!(read.flags.has(Flags::COMPRESSED), packed);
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
        assert_eq!(with(&|b| b[4] = 5), IpcError::Compressed(CompressError::Damaged));
        assert_eq!(with(&|b| b[20] = b'x'), IpcError::NoEnd);
        assert_eq!(with(&|b| b[0] = 0), IpcError::NoEnd);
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
        let packed = vec![b'x'; BUFFER_DEFAULT];
        let corpus =
            |body: &[u8]| Frame { channel: Channel::Request, id: 1, error: 0, body: body.to_vec() };
        let seeds = [
            codec().request(1, Flags::CLIENT_RESPONSE, b"<a/>").expect("short"),
            codec().response(1, Flags::NONE, &packed).expect("compressible"),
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
