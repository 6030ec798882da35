//! The two IPC header formats [IPC-5], and multipart messages [IPC-4].
//!
//! Cores see only the classic header of [`crate::ipc::Codec`]. This module converts to and from the
//! header of Pacemaker 3.0.1 and later, which carries a whole message or one part, without
//! compression:
//!
//! ```text
//!    0  u32 length of the text with its NUL     4  u32 flags
//!    8  u8 version, 1, and padding             10  u16 part number, from 0
//!   12  4 zero bytes                           16  the text
//! ```
//!
//! Earlier releases cannot read parts. Systole therefore marks each of its classic headers in a
//! padding byte, and sends no parts to a peer whose classic headers lack the mark.

use std::collections::BTreeMap;

use crate::cluster::TEXT_MAX;
use sansio::edge::{Channel, Frame};
use sansio::wire::{Reader, Writer};

use crate::ipc::codec::{
    BUFFER_DEFAULT, Codec, Flags, IpcError, LIBQB_HEADER, PCMK_HEADER, VERSION, header_offset,
    uncompressed_header,
};

/// The offset of the version in the classic header. The multipart header has zero there.
const VERSION_AT: usize = 12;
/// The padding byte of the classic header in which Systole announces that it accepts parts.
const MARK_AT: usize = 13;
const MARK: u8 = b'M';

/// The format of the header that precedes each payload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HeaderFormat {
    /// Pacemaker up to 3.0.0.
    #[default]
    Classic,
    /// Pacemaker 3.0.1 and later.
    Multipart,
}

/// One end of a connection: splits outgoing messages and joins incoming parts.
#[derive(Clone, Debug, Default)]
pub struct MultipartCodec {
    /// The header that the peer used last, or is expected to use.
    header: HeaderFormat,
    /// `None` until the peer has sent a message.
    peer_accepts_parts: Option<bool>,
    incoming: BTreeMap<Channel, IncompleteMessage>,
}

#[derive(Clone, Debug)]
struct IncompleteMessage {
    id: i32,
    parts: u32,
    text: Vec<u8>,
}

/// Whether the sender of this message accepts parts.
pub fn sender_accepts_parts(frame: &Frame) -> bool {
    frame.body.get(header_offset(frame.channel) + MARK_AT) == Some(&MARK)
}

impl MultipartCodec {
    /// Uses this header format until the peer has sent a message.
    pub fn expecting(header: HeaderFormat) -> Self {
        Self { header, ..Self::default() }
    }

    /// Converts a message from [`crate::ipc::Codec`] into frames that fit a buffer of this size.
    ///
    /// # Errors
    /// [`IpcError::TooLong`] if it needs parts and the peer cannot read them.
    pub fn split(&self, frame: Frame, buffer: usize) -> Result<Vec<Frame>, IpcError> {
        let len = frame.body.len().saturating_sub(header_offset(frame.channel) + PCMK_HEADER);
        let suggested = len.max(buffer).saturating_mul(2);
        let too_long = IpcError::TooLong { len, buffer, suggested };
        let buffer = match self.header {
            HeaderFormat::Classic if fits(len, buffer) => {
                return Ok(vec![with_multipart_mark(frame)]);
            }
            HeaderFormat::Classic if self.peer_accepts_parts == Some(false) => {
                return Err(too_long);
            }
            HeaderFormat::Classic => buffer,
            // Upstream receives into a buffer of this size, whatever the connection allows.
            HeaderFormat::Multipart => buffer.min(BUFFER_DEFAULT),
        };
        let (flags, text) = Codec::decode_borrowed(&frame)?;
        let flags = flags - Flags::COMPRESSED;
        if fits(text.len() + 1, buffer) {
            return Ok(vec![multipart_frame(&frame, flags, 0, &text)]);
        }
        // Upstream crashes on a message whose first part is also its last.
        let size = buffer.saturating_sub(LIBQB_HEADER + PCMK_HEADER + 1);
        let pieces = text.chunks(size.min(text.len().saturating_sub(1)).max(1));
        let last = u16::try_from(pieces.len().saturating_sub(1)).map_err(|_| too_long)?;
        let part = |(number, piece)| {
            let flags =
                flags | Flags::PART | if number == last { Flags::LAST_PART } else { Flags::NONE };
            multipart_frame(&frame, flags, number, piece)
        };
        Ok((0..=last).zip(pieces).map(part).collect())
    }

    /// Handles a frame from the peer. Returns a message for [`crate::ipc::Codec`] once one is
    /// complete.
    ///
    /// # Errors
    /// A part is malformed or out of order, or the message exceeds the size limit.
    pub fn join(&mut self, frame: Frame) -> Result<Option<Frame>, IpcError> {
        let Some((len, flags, number)) = part_header(&frame) else {
            (self.header, self.peer_accepts_parts) =
                (HeaderFormat::Classic, Some(sender_accepts_parts(&frame)));
            return Ok(Some(frame));
        };
        (self.header, self.peer_accepts_parts) = (HeaderFormat::Multipart, Some(true));
        let mut message = self.incoming.remove(&frame.channel).unwrap_or(IncompleteMessage {
            id: frame.id,
            parts: 0,
            text: Vec::new(),
        });
        if (message.id, message.parts) != (frame.id, u32::from(number)) {
            return Err(IpcError::PartOutOfOrder);
        }
        let payload = &frame.body[header_offset(frame.channel) + PCMK_HEADER..];
        let piece = payload.get(..len).ok_or(IpcError::Length)?;
        let piece = piece.strip_suffix(&[0]).ok_or(IpcError::Unterminated)?;
        if message.text.len() + piece.len() >= TEXT_MAX {
            return Err(IpcError::AboveLimit);
        }
        message.text.extend_from_slice(piece);
        message.parts += 1;
        if flags.contains(Flags::PART) && !flags.contains(Flags::LAST_PART) {
            self.incoming.insert(frame.channel, message);
            return Ok(None);
        }
        let flags = flags - (Flags::PART | Flags::LAST_PART | Flags::COMPRESSED);
        // The text can be a whole CIB, so it stays in its buffer.
        let mut body = message.text;
        body.splice(..0, uncompressed_header(frame.channel, flags, body.len())?);
        body.push(0);
        Ok(Some(with_multipart_mark(Frame { error: 0, body, ..frame })))
    }

    /// The size of the messages that are still incomplete, in bytes.
    pub fn pending_bytes(&self) -> usize {
        self.incoming.values().map(|message| message.text.len()).sum()
    }
}

fn fits(payload: usize, buffer: usize) -> bool {
    LIBQB_HEADER + PCMK_HEADER + payload < buffer
}

/// A frame like `message` that has the multipart header and this text.
fn multipart_frame(message: &Frame, flags: Flags, number: u16, text: &[u8]) -> Frame {
    let len = u32::try_from(text.len() + 1).unwrap_or(u32::MAX);
    let mut body = Writer::new();
    body.raw(&[0; 8][..header_offset(message.channel)]).u32(len).u32(flags.0).u8(VERSION).u8(0);
    body.raw(&number.to_le_bytes()).u32(0);
    let body = [&body.finish(), text, &[0]].concat();
    Frame { channel: message.channel, id: message.id, error: message.error, body }
}

fn with_multipart_mark(mut frame: Frame) -> Frame {
    if let Some(byte) = frame.body.get_mut(header_offset(frame.channel) + MARK_AT) {
        *byte = MARK;
    }
    frame
}

/// The length, flags and part number of a multipart header, or `None` for another header format.
fn part_header(frame: &Frame) -> Option<(usize, Flags, u16)> {
    let at = header_offset(frame.channel);
    let header = frame.body.get(at..at + PCMK_HEADER).filter(|header| header[VERSION_AT] == 0)?;
    let mut fields = Reader::new(header);
    let (len, flags) = (fields.u32("a length").ok()?, fields.u32("flags").ok()?);
    let number = u16::from_le_bytes([header[10], header[11]]);
    (header[8] == VERSION).then_some((len as usize, Flags(flags), number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ipc::uncompressed;

    fn message(channel: Channel, len: usize) -> Frame {
        let text: Vec<u8> = (b'a'..=b'z').cycle().take(len).collect();
        uncompressed(channel, 7, Flags::CLIENT_RESPONSE, &text).unwrap()
    }

    #[test]
    fn a_message_of_any_length_arrives_whole() {
        let full = 131_031;
        for channel in [Channel::Request, Channel::Response, Channel::Event] {
            for (len, count) in [(5, 1), (full - 1, 1), (full, 2), (full + 1, 2), (3 * full, 3)] {
                let sent = message(channel, len);
                let frames = MultipartCodec::default().split(sent.clone(), BUFFER_DEFAULT).unwrap();
                assert_eq!(frames.len(), count);
                let mut receiver = MultipartCodec::default();
                let received: Vec<Frame> =
                    frames.into_iter().filter_map(|frame| receiver.join(frame).unwrap()).collect();
                let [received] = &received[..] else { panic!("{} messages", received.len()) };
                assert!(Codec::default().read(received) == Codec::default().read(&sent));
                assert!(sender_accepts_parts(received) && receiver.pending_bytes() == 0);
            }
        }
    }

    #[test]
    fn parts_have_the_header_of_pacemaker_3() {
        let frames =
            MultipartCodec::default().split(message(Channel::Event, 131_033), BUFFER_DEFAULT);
        let frames = frames.unwrap();
        assert_eq!(LIBQB_HEADER + frames[0].body.len(), BUFFER_DEFAULT);
        let last = [3, 0, 0, 0, 0, 2, 0x18, 0, 1, 0, 1, 0, 0, 0, 0, 0, b'r', b's', 0];
        assert_eq!(frames[1].body, last);
    }

    #[test]
    fn a_server_answers_in_the_header_of_its_client() {
        let request = message(Channel::Request, 2);
        let sent = MultipartCodec::expecting(HeaderFormat::Multipart)
            .split(request.clone(), BUFFER_DEFAULT);
        let sent = sent.unwrap().remove(0);
        assert_eq!(sent.body[8..], [3, 0, 0, 0, 0, 2, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, b'a', b'b', 0]);

        let mut server = MultipartCodec::default();
        assert_eq!(server.join(sent), Ok(Some(with_multipart_mark(request.clone()))));
        let answer =
            |server: &MultipartCodec| server.split(message(Channel::Response, 2), BUFFER_DEFAULT);
        assert!(part_header(&answer(&server).unwrap()[0]).is_some());
        server.join(request).unwrap();
        assert!(part_header(&answer(&server).unwrap()[0]).is_none());
    }

    #[test]
    fn the_multipart_header_has_no_compression_and_a_fixed_buffer() {
        let text = vec![b'x'; 200_000];
        for buffer in [BUFFER_DEFAULT, 1 << 20] {
            let request = Codec { buffer }.request(1, Flags::NONE, &text).unwrap();
            let frames =
                MultipartCodec::expecting(HeaderFormat::Multipart).split(request, buffer).unwrap();
            let lengths: Vec<_> =
                frames.iter().map(|frame| part_header(frame).unwrap().0).collect();
            assert_eq!(lengths, [131_032, 68_970]);
        }
    }

    #[test]
    fn a_peer_without_the_mark_gets_no_parts() {
        let mut end = MultipartCodec::default();
        end.join(message(Channel::Request, 5)).unwrap();
        let refused = end.split(message(Channel::Response, 200_000), BUFFER_DEFAULT);
        assert!(matches!(refused, Err(IpcError::TooLong { .. })));
    }

    #[test]
    fn missing_and_damaged_parts_are_refused() {
        let frames =
            MultipartCodec::default().split(message(Channel::Event, 300_000), BUFFER_DEFAULT);
        let frames = frames.unwrap();
        let after_the_first = |frame: Frame| {
            let mut end = MultipartCodec::default();
            assert_eq!(end.join(frames[0].clone()), Ok(None));
            end.join(frame)
        };
        assert_eq!(after_the_first(frames[2].clone()), Err(IpcError::PartOutOfOrder));
        let other = Frame { id: 8, ..frames[1].clone() };
        assert_eq!(after_the_first(other), Err(IpcError::PartOutOfOrder));
        let short = Frame { body: frames[1].body[..100].to_vec(), ..frames[1].clone() };
        assert_eq!(after_the_first(short), Err(IpcError::Length));
    }
}
