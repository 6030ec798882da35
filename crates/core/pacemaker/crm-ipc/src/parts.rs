//! Messages that exceed a connection's buffer, sent in parts [IPC-4].
//!
//! The parts have the format of Pacemaker 3.0.1. Each holds a piece of the text and a NUL:
//!
//! ```text
//!    0  u32 length of the piece with its NUL    4  u32 flags
//!    8  u8 version, 1, and padding             10  u16 part number, from 0
//!   12  4 zero bytes                           16  the piece
//! ```
//!
//! Pacemaker 2.1 cannot read them. Systole therefore marks the header of each ordinary message
//! in a padding byte, and sends no parts to a peer whose messages lack the mark.

use std::collections::BTreeMap;

use messages::TEXT_MAX;
use sansio::edge::{Channel, Frame};
use wire::{Reader, Writer};

use crate::codec::{Flags, HEAD, IpcError, LIBQB_HEADER, VERSION, header_offset, uncompressed};

/// Where an ordinary header has its version. A part has zero there.
const VERSION_AT: usize = 12;
const MARK_AT: usize = 13;
const MARK: u8 = b'M';

const PART: u32 = 1 << 19;
const LAST_PART: u32 = 1 << 20;

/// One end of a connection: splits outgoing messages and joins incoming parts.
#[derive(Clone, Debug, Default)]
pub struct Parts {
    /// None until the peer has sent something.
    peer_takes_parts: Option<bool>,
    incoming: BTreeMap<Channel, Incomplete>,
}

#[derive(Clone, Debug)]
struct Incomplete {
    id: i32,
    parts: u32,
    text: Vec<u8>,
}

/// Whether the sender of this message accepts parts.
pub fn is_marked(frame: &Frame) -> bool {
    frame.body.get(header_offset(frame.channel) + MARK_AT) == Some(&MARK)
}

impl Parts {
    /// The frames that carry a message from [`crate::Codec`] through a buffer of this size.
    ///
    /// # Errors
    /// [`IpcError::TooLong`] if it needs parts and the peer cannot read them.
    pub fn split(&self, frame: Frame, buffer: usize) -> Result<Vec<Frame>, IpcError> {
        let at = header_offset(frame.channel);
        let len = frame.body.len().saturating_sub(at + HEAD);
        if LIBQB_HEADER + HEAD + len < buffer {
            return Ok(vec![marked(frame)]);
        }
        let mut header = Reader::new(&frame.body);
        header.take(at + 8, "a header")?;
        let flags = header.u32("flags")?;
        let text = frame.body.get(at + HEAD..frame.body.len() - 1).unwrap_or_default();
        let pieces = text.chunks(buffer.saturating_sub(LIBQB_HEADER + HEAD + 1).max(1));
        let last = u16::try_from(pieces.len().saturating_sub(1));
        let is_readable = self.peer_takes_parts != Some(false);
        let (Ok(last), true) = (last, is_readable && !Flags(flags).has(Flags::COMPRESSED)) else {
            return Err(IpcError::TooLong { len, buffer, suggested: 2 * len.max(buffer) });
        };
        let part = |(number, piece): (u16, &[u8])| {
            let flags = flags | PART | if number == last { LAST_PART } else { 0 };
            let len = u32::try_from(piece.len() + 1).unwrap_or(u32::MAX);
            let mut body = Writer::new();
            body.raw(&frame.body[..at]).u32(len).u32(flags).u8(VERSION).u8(0);
            body.raw(&number.to_le_bytes()).u32(0).raw(piece).u8(0);
            Frame { channel: frame.channel, id: frame.id, error: frame.error, body: body.finish() }
        };
        Ok((0..=last).zip(pieces).map(part).collect())
    }

    /// Takes a frame from the peer. Returns a message for [`crate::Codec`] once one is complete.
    ///
    /// # Errors
    /// A part is malformed or out of order, or the message exceeds the size limit.
    pub fn join(&mut self, frame: Frame) -> Result<Option<Frame>, IpcError> {
        let Some((len, flags, number)) = part_header(&frame) else {
            self.peer_takes_parts = Some(is_marked(&frame));
            return Ok(Some(frame));
        };
        self.peer_takes_parts = Some(true);
        let mut message = self.incoming.remove(&frame.channel).unwrap_or(Incomplete {
            id: frame.id,
            parts: 0,
            text: Vec::new(),
        });
        if (message.id, message.parts) != (frame.id, u32::from(number)) {
            return Err(IpcError::PartOutOfOrder);
        }
        let payload = &frame.body[header_offset(frame.channel) + HEAD..];
        let piece = payload.get(..len).ok_or(IpcError::Length)?;
        let piece = piece.strip_suffix(&[0]).ok_or(IpcError::NoEnd)?;
        if message.text.len() + piece.len() >= TEXT_MAX {
            return Err(IpcError::AboveLimit);
        }
        message.text.extend_from_slice(piece);
        message.parts += 1;
        if flags & LAST_PART == 0 {
            self.incoming.insert(frame.channel, message);
            return Ok(None);
        }
        let flags = Flags(flags & !(PART | LAST_PART | Flags::COMPRESSED.0));
        uncompressed(frame.channel, frame.id, flags, &message.text).map(marked).map(Some)
    }

    /// The size of the messages that are still incomplete, in bytes.
    pub fn pending_bytes(&self) -> usize {
        self.incoming.values().map(|message| message.text.len()).sum()
    }
}

fn marked(mut frame: Frame) -> Frame {
    if let Some(byte) = frame.body.get_mut(header_offset(frame.channel) + MARK_AT) {
        *byte = MARK;
    }
    frame
}

/// The length, flags and number of a part. None: the frame is not a part.
fn part_header(frame: &Frame) -> Option<(usize, u32, u16)> {
    let at = header_offset(frame.channel);
    let header = frame.body.get(at..at + HEAD).filter(|header| header[VERSION_AT] == 0)?;
    let mut fields = Reader::new(header);
    let (len, flags) = (fields.u32("a length").ok()?, fields.u32("flags").ok()?);
    let number = u16::from_le_bytes([header[10], header[11]]);
    (flags & PART != 0 && header[8] == VERSION).then_some((len as usize, flags, number))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BUFFER_DEFAULT, Codec};

    fn message(channel: Channel, len: usize) -> Frame {
        let text: Vec<u8> = (b'a'..=b'z').cycle().take(len).collect();
        uncompressed(channel, 7, Flags::CLIENT_RESPONSE, &text).unwrap()
    }

    #[test]
    fn a_message_of_any_length_arrives_whole() {
        let full = 131_031;
        for channel in [Channel::Request, Channel::Response, Channel::Event] {
            for (len, count) in [(5, 1), (full - 1, 1), (full + 1, 2), (3 * full, 3)] {
                let sent = message(channel, len);
                let frames = Parts::default().split(sent.clone(), BUFFER_DEFAULT).unwrap();
                assert_eq!(frames.len(), count);
                let mut receiver = Parts::default();
                let received: Vec<Frame> =
                    frames.into_iter().filter_map(|frame| receiver.join(frame).unwrap()).collect();
                let [received] = &received[..] else { panic!("{} messages", received.len()) };
                assert!(Codec::default().read(received) == Codec::default().read(&sent));
                assert!(is_marked(received) && receiver.pending_bytes() == 0);
            }
        }
    }

    #[test]
    fn parts_have_the_header_of_pacemaker_3() {
        let frames = Parts::default().split(message(Channel::Event, 131_033), BUFFER_DEFAULT);
        let frames = frames.unwrap();
        assert_eq!(LIBQB_HEADER + frames[0].body.len(), BUFFER_DEFAULT);
        let last = [3, 0, 0, 0, 0, 2, 0x18, 0, 1, 0, 1, 0, 0, 0, 0, 0, b'r', b's', 0];
        assert_eq!(frames[1].body, last);
    }

    #[test]
    fn a_peer_without_the_mark_gets_no_parts() {
        let mut end = Parts::default();
        end.join(message(Channel::Request, 5)).unwrap();
        let refused = end.split(message(Channel::Response, 200_000), BUFFER_DEFAULT);
        assert!(matches!(refused, Err(IpcError::TooLong { .. })));
    }

    #[test]
    fn missing_and_damaged_parts_are_refused() {
        let frames = Parts::default().split(message(Channel::Event, 300_000), BUFFER_DEFAULT);
        let frames = frames.unwrap();
        let after_the_first = |frame: Frame| {
            let mut end = Parts::default();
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
