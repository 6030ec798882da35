//! The payload that the simulated clients multicast. It identifies its session, its position in a
//! stream and the ring for which it was sent, and is padded to any length with a checkable filler.

use sansio::observe::{Node, RingId};
use sansio::wire::{Reader, Writer};

const MAGIC: u32 = 0x5359_5354;
/// The number of bytes before the filler.
pub(super) const HEADER: usize = 37;

/// The two streams of a session: unfragmented and fragmented messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stream {
    Whole,
    Fragmented,
}

impl Stream {
    /// The stream's name in observations.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Fragmented => "parts",
        }
    }
}

/// A message without its filler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Message {
    pub(super) stream: Stream,
    pub(super) epoch: u64,
    /// Counts from 1 in each stream of a session.
    pub(super) number: u64,
    /// The last ring that the sender had been notified of.
    pub(super) ring: RingId,
    /// The length of the whole message.
    pub(super) len: usize,
}

impl Message {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        let len = u32::try_from(self.len).expect("a few MiB");
        w.u32(MAGIC)
            .u8(u8::from(self.stream == Stream::Fragmented))
            .u64(self.epoch)
            .u64(self.number);
        w.u64(self.ring.seq).u32(self.ring.rep.0).u32(len);
        let mut bytes = w.finish();
        bytes.resize(self.len.max(HEADER), self.filler());
        bytes
    }

    /// # Panics
    /// If the message was corrupted in transit.
    pub(super) fn decode(bytes: &[u8]) -> Self {
        let message = Self::header(bytes);
        let message = message.filter(|m| m.len.max(HEADER) == bytes.len());
        let message = message.filter(|m| bytes[HEADER..].iter().all(|byte| *byte == m.filler()));
        message.unwrap_or_else(|| {
            panic!("content: a message of {} bytes is not as it was sent", bytes.len())
        })
    }

    fn header(bytes: &[u8]) -> Option<Self> {
        let mut r = Reader::new(bytes);
        if r.u32("a mark").ok()? != MAGIC {
            return None;
        }
        let stream = if r.u8("a stream").ok()? == 0 { Stream::Whole } else { Stream::Fragmented };
        let (epoch, number) = (r.u64("an epoch").ok()?, r.u64("a number").ok()?);
        let seq = r.u64("a sequence").ok()?;
        let ring = RingId { seq, rep: Node(r.u32("a representative").ok()?) };
        let len = usize::try_from(r.u32("a length").ok()?).ok()?;
        Some(Self { stream, epoch, number, ring, len })
    }

    fn filler(&self) -> u8 {
        self.number.to_le_bytes()[0] ^ self.epoch.to_le_bytes()[0]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(len: usize) -> Message {
        let ring = RingId { seq: 4, rep: Node(1) };
        Message { stream: Stream::Fragmented, epoch: 7, number: 300, ring, len }
    }

    #[test]
    fn a_message_round_trips() {
        for len in [HEADER, 100, 70_000] {
            assert_eq!(Message::decode(&sample(len).encode()), sample(len));
        }
    }

    #[test]
    #[should_panic(expected = "content")]
    fn a_message_that_was_changed_is_found() {
        let mut bytes = sample(100).encode();
        bytes[60] ^= 1;
        Message::decode(&bytes);
    }
}
