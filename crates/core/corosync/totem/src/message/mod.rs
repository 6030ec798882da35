//! The messages of the ring, in the wire format of Corosync 3 (`docs/spec/totem.md`, "Wire
//! format").
//!
//! Every message starts with a 13-byte header, whose magic number shows the sender's byte order.
//! Both orders are read, and little-endian is written. A message must have exactly the length that
//! its counts imply.

mod token;

use bytes::Bytes;
use sansio::cluster::{Node, RingId};
use sansio::wire::{Malformed, Reader, Writer};

pub(crate) use token::{CommitEntry, CommitToken, OrfToken, RetransmitItem};

/// The first two bytes of each message, in the sender's byte order.
const MAGIC: u16 = 0xC070;
const VERSION: u8 = 3;
/// The length of the header that all messages share.
const HEADER_LEN: usize = 13;
/// The length of all headers before the content of an ordered message.
pub(crate) const MCAST_LEN: usize = 45;
/// The most nodes that a cluster can have. It bounds every node list on the wire.
pub(crate) const MAX_NODES: usize = 384;
/// The most retransmission requests that a token can carry.
pub(crate) const MAX_RETRANSMITS: usize = 30;
/// The highest valid ring sequence. No cluster can reach it in steps of four, and it leaves room
/// for additions without overflow.
pub(crate) const MAX_RING_SEQ: u64 = 1 << 60;

const ORF_TOKEN: u8 = 0;
const MCAST: u8 = 1;
const MERGE_DETECT: u8 = 2;
const JOIN: u8 = 3;
const COMMIT_TOKEN: u8 = 4;
const HOLD_CANCEL: u8 = 5;

const ENCAPSULATED: u8 = 1;
const PLAIN: u8 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    Token(OrfToken),
    Mcast(Mcast),
    MergeDetect(MergeDetect),
    Join(Join),
    Commit(CommitToken),
    HoldCancel(HoldCancel),
}

/// An ordered message, which Corosync calls an mcast message on every transport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mcast {
    /// The node in the common header. Deliveries are attributed to it.
    pub(crate) sender: Node,
    /// The originator (upstream's `system_from`). It equals `sender` in any genuine message.
    pub(crate) from: Node,
    pub(crate) seq: u32,
    pub(crate) ring: RingId,
    /// Whether delivery waits until all members have received it.
    pub(crate) safe: bool,
    /// Whether the content is a whole message of an old ring, which recovery has encapsulated.
    pub(crate) encapsulated: bool,
    /// Whether the sender uses the other byte order. The content is then in that order too.
    pub(crate) swapped: bool,
    /// The whole datagram, for retransmission.
    pub(crate) raw: Bytes,
}

/// Announces an idle ring to other rings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MergeDetect {
    pub(crate) from: Node,
    pub(crate) ring: RingId,
}

/// A node's proposal for the members of the next ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Join {
    pub(crate) from: Node,
    /// Whether this is a leave message, which has node 0 in its header.
    pub(crate) leaving: bool,
    /// The sequence of the ring to which the sender last committed.
    pub(crate) ring_seq: u64,
    pub(crate) proc_list: Vec<Node>,
    /// In a leave message, the last entry is the node that leaves.
    pub(crate) failed_list: Vec<Node>,
}

/// Asks the representative to release the token, because the sender has something to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HoldCancel {
    pub(crate) ring: RingId,
}

impl Message {
    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, Malformed> {
        let mut r = MessageReader::new(bytes)?;
        let message = match r.kind {
            ORF_TOKEN => Self::Token(OrfToken::decode(&mut r)?),
            MCAST => return Ok(Self::Mcast(Mcast::decode_from(r, bytes)?)),
            MERGE_DETECT => {
                Self::MergeDetect(MergeDetect { from: r.node("sender")?, ring: r.ring()? })
            }
            JOIN => Self::Join(Join::decode(&mut r)?),
            COMMIT_TOKEN => Self::Commit(CommitToken::decode(&mut r)?),
            HOLD_CANCEL => Self::HoldCancel(HoldCancel { ring: r.ring()? }),
            _ => return Err(r.reader.refuse("a known message type")),
        };
        r.reader.end()?;
        Ok(message)
    }
}

impl Mcast {
    /// Decodes an encapsulated ordered message.
    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, Malformed> {
        let r = MessageReader::new(bytes)?;
        if r.kind != MCAST {
            return Err(r.reader.refuse("an ordered message"));
        }
        Self::decode_from(r, bytes)
    }

    fn decode_from(mut r: MessageReader<'_>, bytes: &Bytes) -> Result<Self, Malformed> {
        let from = r.node("sender")?;
        let seq = r.u32("sequence")?;
        r.u32("number of this node's message")?;
        let ring = r.ring()?;
        r.u32("spare node id")?;
        let safe = r.u32("guarantee")? == 1;
        if r.sender == 0 {
            return Err(r.reader.refuse("a sender"));
        }
        check_content(bytes, &r)?;
        Ok(Self {
            sender: Node(r.sender),
            from,
            seq,
            ring,
            safe,
            encapsulated: r.encapsulated == ENCAPSULATED,
            swapped: r.swapped,
            raw: bytes.clone(),
        })
    }

    /// The frame, or the encapsulated message.
    pub(crate) fn content(&self) -> Bytes {
        self.raw.slice(MCAST_LEN..)
    }

    /// Encodes a message of this node. `fill` appends the content, which has `capacity` bytes.
    pub(crate) fn compose(
        fields: &McastHeader,
        capacity: usize,
        fill: impl FnOnce(&mut Vec<u8>),
    ) -> Self {
        let mut raw = Vec::with_capacity(MCAST_LEN + capacity);
        let kind = if fields.encapsulated { ENCAPSULATED } else { PLAIN };
        raw.extend_from_slice(&header(MCAST, kind, fields.node.0, 0));
        raw.extend_from_slice(&fields.node.0.to_le_bytes());
        raw.extend_from_slice(&fields.seq.to_le_bytes());
        raw.extend_from_slice(&fields.number.to_le_bytes());
        raw.extend_from_slice(&fields.ring.rep.0.to_le_bytes());
        raw.extend_from_slice(&fields.ring.seq.to_le_bytes());
        raw.extend_from_slice(&0_u32.to_le_bytes());
        raw.extend_from_slice(&u32::from(fields.safe).to_le_bytes());
        fill(&mut raw);
        Self {
            sender: fields.node,
            from: fields.node,
            seq: fields.seq,
            ring: fields.ring,
            safe: fields.safe,
            encapsulated: fields.encapsulated,
            swapped: false,
            raw: raw.into(),
        }
    }
}

/// [TOTEM-2] Checks that an ordered message is complete. A node that accepted a truncated datagram
/// would never request a retransmission, and would miss messages that all other members deliver.
fn check_content(message: &[u8], header: &MessageReader<'_>) -> Result<(), Malformed> {
    let content = message.get(MCAST_LEN..).unwrap_or_default();
    if header.encapsulated != ENCAPSULATED {
        return check_frame(content, header.swapped);
    }
    let inner = MessageReader::new(content)?;
    if inner.kind != MCAST || inner.encapsulated == ENCAPSULATED {
        return Err(Malformed { at: MCAST_LEN, wanted: "an encapsulated ordered message" });
    }
    check_frame(content.get(MCAST_LEN..).unwrap_or_default(), inner.swapped)
}

/// Checks that the lengths of a frame's pieces add up to the rest of the frame.
fn check_frame(frame: &[u8], swapped: bool) -> Result<(), Malformed> {
    let mut r = Reader::new(frame);
    r.take(6, "a frame header")?;
    let order = |value: u16| usize::from(if swapped { value.swap_bytes() } else { value });
    let count = order(r.u16("number of messages")?);
    let mut len = 0;
    for _ in 0..count {
        len += order(r.u16("length of a message")?);
    }
    if len == r.remaining() {
        Ok(())
    } else {
        Err(r.refuse("message lengths that match the frame"))
    }
}

/// The header fields of an ordered message that this node originates.
#[derive(Clone, Debug)]
pub(crate) struct McastHeader {
    pub(crate) node: Node,
    pub(crate) ring: RingId,
    pub(crate) seq: u32,
    /// This node's own count of its messages. Receivers ignore it.
    pub(crate) number: u32,
    pub(crate) safe: bool,
    pub(crate) encapsulated: bool,
}

impl MergeDetect {
    pub(crate) fn encode(&self) -> Bytes {
        let mut w = message_writer(MERGE_DETECT, self.from.0, 0);
        w.u32(self.from.0);
        put_ring(&mut w, self.ring);
        w.finish().into()
    }
}

impl HoldCancel {
    pub(crate) fn encode(&self, from: Node) -> Bytes {
        let mut w = message_writer(HOLD_CANCEL, from.0, 0);
        put_ring(&mut w, self.ring);
        w.finish().into()
    }
}

impl Join {
    fn decode(r: &mut MessageReader<'_>) -> Result<Self, Malformed> {
        let leaving = r.sender == 0;
        let from = r.node("sender")?;
        let procs = r.count(MAX_NODES, "number of members")?;
        let failed = r.count(MAX_NODES, "number of failed nodes")?;
        let ring_seq = r.ring_seq()?;
        let proc_list = (0..procs).map(|_| r.node("member")).collect::<Result<_, _>>()?;
        let failed_list = (0..failed).map(|_| r.node("failed node")).collect::<Result<_, _>>()?;
        Ok(Self { from, leaving, ring_seq, proc_list, failed_list })
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut w = message_writer(JOIN, if self.leaving { 0 } else { self.from.0 }, 0);
        w.u32(self.from.0);
        w.u32(length(&self.proc_list)).u32(length(&self.failed_list)).u64(self.ring_seq);
        for node in self.proc_list.iter().chain(&self.failed_list) {
            w.u32(node.0);
        }
        w.finish().into()
    }
}

/// Reads the fields after the common header, in the sender's byte order.
struct MessageReader<'a> {
    reader: Reader<'a>,
    swapped: bool,
    kind: u8,
    encapsulated: u8,
    /// The node in the header, which is 0 in a leave message.
    sender: u32,
}

impl<'a> MessageReader<'a> {
    fn new(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let swapped = match reader.u16("magic")? {
            MAGIC => false,
            other if other == MAGIC.swap_bytes() => true,
            _ => return Err(Malformed { at: 0, wanted: "the magic number" }),
        };
        if reader.u8("version")? != VERSION {
            return Err(Malformed { at: 2, wanted: "version 3" });
        }
        let kind = reader.u8("type")?;
        let encapsulated = reader.u8("encapsulation")?;
        let mut source = Self { reader, swapped, kind, encapsulated, sender: 0 };
        source.sender = source.u32("node of the header")?;
        source.u32("target of the header")?;
        Ok(source)
    }

    fn u32(&mut self, expected: &'static str) -> Result<u32, Malformed> {
        let value = self.reader.u32(expected)?;
        Ok(if self.swapped { value.swap_bytes() } else { value })
    }

    /// Reads a node ID, which must not be 0.
    fn node(&mut self, expected: &'static str) -> Result<Node, Malformed> {
        match self.u32(expected)? {
            0 => Err(self.reader.refuse(expected)),
            id => Ok(Node(id)),
        }
    }

    fn count(&mut self, max: usize, expected: &'static str) -> Result<usize, Malformed> {
        let count = self.u32(expected)? as usize;
        if count > max { Err(self.reader.refuse(expected)) } else { Ok(count) }
    }

    fn ring_seq(&mut self) -> Result<u64, Malformed> {
        let value = self.reader.u64("ring sequence")?;
        let value = if self.swapped { value.swap_bytes() } else { value };
        let bounded = value <= MAX_RING_SEQ;
        if bounded { Ok(value) } else { Err(self.reader.refuse("a valid ring sequence")) }
    }

    fn ring(&mut self) -> Result<RingId, Malformed> {
        let rep = Node(self.u32("representative")?);
        Ok(RingId { rep, seq: self.ring_seq()? })
    }
}

fn header(kind: u8, encapsulated: u8, node: u32, target: u32) -> [u8; HEADER_LEN] {
    let mut bytes = [0; HEADER_LEN];
    bytes[..2].copy_from_slice(&MAGIC.to_le_bytes());
    bytes[2..5].copy_from_slice(&[VERSION, kind, encapsulated]);
    bytes[5..9].copy_from_slice(&node.to_le_bytes());
    bytes[9..].copy_from_slice(&target.to_le_bytes());
    bytes
}

fn message_writer(kind: u8, node: u32, target: u32) -> Writer {
    let mut w = Writer::new();
    w.raw(&header(kind, 0, node, target));
    w
}

fn put_ring(w: &mut Writer, ring: RingId) {
    w.u32(ring.rep.0).u64(ring.seq);
}

fn length<T>(list: &[T]) -> u32 {
    u32::try_from(list.len()).expect("lists are bounded by the number of nodes")
}

#[cfg(test)]
mod tests;
