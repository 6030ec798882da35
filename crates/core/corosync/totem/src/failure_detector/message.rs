//! The probe and its answer. `docs/spec/fast-failover.md` has the layout.

use std::collections::BTreeSet;

use sansio::cluster::{Node, RingId};
use sansio::wire::{Malformed, Reader, Writer};

/// Totem's magic number and version, and a message type that totem does not use.
const PREFIX: [u8; 4] = [0x70, 0xc0, 3, 64];
const WANTS_ANSWER: u8 = 1;
const IS_ALARM: u8 = 2;

/// Whether a datagram is meant for [`crate::failure_detector::FailureDetector::receive`].
pub fn is_probe(datagram: &[u8]) -> bool {
    datagram.starts_with(&PREFIX)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProbeMessage {
    pub(crate) from: Node,
    pub(crate) wants_answer: bool,
    /// The sender suspects a member, and asks the receiver to probe all members.
    pub(crate) is_alarm: bool,
    pub(crate) ring: RingId,
    /// Increases with each message of the sender's process, so that older reports are recognized.
    pub(crate) number: u64,
    /// The members against which the sender has evidence.
    pub(crate) failed: BTreeSet<Node>,
}

impl ProbeMessage {
    pub(crate) fn encode(&self, to: Node) -> Vec<u8> {
        let flags = u8::from(self.wants_answer) * WANTS_ANSWER + u8::from(self.is_alarm) * IS_ALARM;
        let mut w = Writer::new();
        w.raw(&PREFIX).u8(flags).u32(self.from.0).u32(to.0);
        w.u32(self.ring.rep.0).u64(self.ring.seq).u64(self.number);
        w.u32(u32::try_from(self.failed.len()).unwrap_or(u32::MAX));
        for node in &self.failed {
            w.u32(node.0);
        }
        w.finish()
    }

    pub(crate) fn decode(datagram: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(datagram);
        r.take(PREFIX.len(), "a header")?;
        let (flags, from, _to) = (r.u8("flags")?, Node(r.u32("a sender")?), r.u32("a target")?);
        let ring = RingId { rep: Node(r.u32("a representative")?), seq: r.u64("a ring sequence")? };
        let (number, count) = (r.u64("a message number")?, r.u32("a number of nodes")?);
        let failed = (0..count).map(|_| r.u32("a node").map(Node)).collect::<Result<_, _>>()?;
        r.end()?;
        let (wants_answer, is_alarm) = (flags & WANTS_ANSWER != 0, flags & IS_ALARM != 0);
        Ok(Self { from, wants_answer, is_alarm, ring, number, failed })
    }
}
