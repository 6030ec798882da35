//! The IPC protocol between the ring daemon and its local clients.
//!
//! The service `mini-ring` accepts the requests [`TRACK`] and [`MCAST`]. Each response has the ID
//! of its request, and an error of 0 or a negative errno. A client that has sent [`TRACK`] receives
//! the events [`VIEW`], [`GATHERING`] and [`DELIVER`].

use std::collections::BTreeSet;

use sansio::observe::{Node, RingId};
use sansio::wire::{Malformed, Reader, Writer};

/// Request: subscribe to events, starting with the current view. The body is empty or
/// [`FROM_START`].
pub const TRACK: i32 = 0;
/// The body of [`TRACK`] for a client that needs every message of a ring. If the current ring has
/// already delivered some, the daemon forms a new one.
pub const FROM_START: &[u8] = &[1];
/// Request: multicast a message to the members of the ring that the request names.
pub const MCAST: i32 = 1;
/// Event: a membership was installed.
pub const VIEW: i32 = 0;
/// Event: the node has left its ring and is forming a new one.
pub const GATHERING: i32 = 1;
/// Event: a message is delivered, in the same order on all members.
pub const DELIVER: i32 = 2;

/// The maximum size of a client's message, in bytes.
pub const MAX_MESSAGE: usize = 512;
/// The maximum number of nodes in a cluster.
pub const MAX_NODES: usize = 64;

/// The body of [`VIEW`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViewEvent {
    pub ring: RingId,
    pub quorate: bool,
    pub members: BTreeSet<Node>,
}

/// The body of [`DELIVER`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliverEvent {
    /// The ring in which the message was sent.
    pub ring: RingId,
    pub sender: Node,
    pub bytes: Vec<u8>,
}

pub(crate) fn put_ring(w: &mut Writer, ring: RingId) -> &mut Writer {
    w.u64(ring.seq).u32(ring.rep.0)
}

pub(crate) fn read_ring(r: &mut Reader<'_>) -> Result<RingId, Malformed> {
    Ok(RingId { seq: r.u64("a ring's sequence")?, rep: Node(r.u32("a representative")?) })
}

pub(crate) fn put_nodes<'a>(w: &mut Writer, nodes: impl Iterator<Item = &'a Node>) -> &mut Writer {
    let nodes: Vec<u32> = nodes.map(|n| n.0).collect();
    w.u8(u8::try_from(nodes.len()).expect("at most MAX_NODES"));
    for node in nodes {
        w.u32(node);
    }
    w
}

pub(crate) fn read_nodes(r: &mut Reader<'_>) -> Result<BTreeSet<Node>, Malformed> {
    let count = r.u8("a number of nodes")?;
    if usize::from(count) > MAX_NODES {
        return Err(r.refuse("at most 64 nodes"));
    }
    (0..count).map(|_| Ok(Node(r.u32("a node")?))).collect()
}

impl ViewEvent {
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        put_nodes(put_ring(&mut w, self.ring).u8(self.quorate.into()), self.members.iter());
        w.finish()
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(body);
        let event = Self {
            ring: read_ring(&mut r)?,
            quorate: r.u8("a flag")? != 0,
            members: read_nodes(&mut r)?,
        };
        r.end()?;
        Ok(event)
    }
}

impl DeliverEvent {
    pub fn encode(&self) -> Vec<u8> {
        put_ring(&mut Writer::new(), self.ring).u32(self.sender.0).blob(&self.bytes).finish()
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(body);
        let event = Self {
            ring: read_ring(&mut r)?,
            sender: Node(r.u32("a sender")?),
            bytes: r.blob(MAX_MESSAGE, "a message")?.to_vec(),
        };
        r.end()?;
        Ok(event)
    }
}

/// Encodes the body of [`MCAST`]. `ring` is the view on which the client based the message.
pub fn encode_mcast(ring: RingId, bytes: &[u8]) -> Vec<u8> {
    put_ring(&mut Writer::new(), ring).blob(bytes).finish()
}

/// Decodes the body of [`MCAST`].
pub fn decode_mcast(body: &[u8]) -> Result<(RingId, Vec<u8>), Malformed> {
    let mut r = Reader::new(body);
    let request = (read_ring(&mut r)?, r.blob(MAX_MESSAGE, "a message")?.to_vec());
    r.end()?;
    Ok(request)
}
