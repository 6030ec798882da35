//! The regular token, which circulates in a ring, and the commit token, which forms one.

use bytes::Bytes;
use sansio::cluster::{Node, RingId};
use sansio::wire::Malformed;

use super::{
    COMMIT_TOKEN, MAX_NODES, MAX_RETRANSMITS, MessageReader, ORF_TOKEN, length, message_writer,
    put_ring,
};

/// The regular token, which grants the right to send. Upstream calls it the ORF token, for
/// ordering, reliability and flow control.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OrfToken {
    /// The highest sequence number that has been assigned to a message.
    pub(crate) seq: u32,
    /// Incremented by each member, so that a retransmitted token is recognized.
    pub(crate) token_seq: u32,
    /// "All received up to". Each member lowers it to its own aru.
    pub(crate) aru: u32,
    /// The member that set the aru and lacks a message, or 0 if there is none.
    pub(crate) aru_addr: u32,
    pub(crate) ring: RingId,
    /// The number of messages that are waiting to be sent, summed over all members.
    pub(crate) backlog: u32,
    /// The flow control count: the number of messages sent in the last rotation.
    pub(crate) fcc: u32,
    /// In recovery, whether a member still has messages of its old ring to send.
    pub(crate) retrans_flg: bool,
    /// The retransmission requests. Any member that has such a message answers it.
    pub(crate) retransmits: Vec<RetransmitItem>,
}

/// A retransmission request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RetransmitItem {
    pub(crate) ring: RingId,
    pub(crate) seq: u32,
}

impl OrfToken {
    pub(super) fn decode(r: &mut MessageReader<'_>) -> Result<Self, Malformed> {
        let seq = r.u32("sequence")?;
        let token_seq = r.u32("token sequence")?;
        let aru = r.u32("aru")?;
        let aru_addr = r.u32("aru address")?;
        let ring = r.ring()?;
        let backlog = r.u32("backlog")?;
        let fcc = r.u32("flow control count")?;
        let retrans_flg = r.u32("retransmission flag")? != 0;
        let entries = r.count(MAX_RETRANSMITS, "number of retransmission requests")?;
        let item = |r: &mut MessageReader<'_>| {
            Ok(RetransmitItem { ring: r.ring()?, seq: r.u32("requested sequence")? })
        };
        let retransmits = (0..entries).map(|_| item(r)).collect::<Result<_, Malformed>>()?;
        Ok(Self { seq, token_seq, aru, aru_addr, ring, backlog, fcc, retrans_flg, retransmits })
    }

    pub(crate) fn encode(&self, from: Node, to: Node) -> Bytes {
        let mut w = message_writer(ORF_TOKEN, from.0, to.0);
        w.u32(self.seq).u32(self.token_seq).u32(self.aru).u32(self.aru_addr);
        put_ring(&mut w, self.ring);
        w.u32(self.backlog).u32(self.fcc).u32(u32::from(self.retrans_flg));
        w.u32(length(&self.retransmits));
        for item in &self.retransmits {
            put_ring(&mut w, item.ring);
            w.u32(item.seq);
        }
        w.finish().into()
    }
}

/// The token that forms a ring. Its first rotation collects an entry from each member, and its
/// second distributes the complete list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommitToken {
    pub(crate) token_seq: u32,
    pub(crate) ring: RingId,
    pub(crate) retrans_flg: u32,
    /// The number of members that have filled in their entry (upstream's `memb_index`).
    pub(crate) filled: usize,
    /// The members in the order of the rotation, starting with the representative.
    pub(crate) members: Vec<Node>,
    /// One entry for each member, in the same order.
    pub(crate) entries: Vec<CommitEntry>,
}

/// What one member has received in its old ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommitEntry {
    pub(crate) ring: RingId,
    pub(crate) aru: u32,
    pub(crate) high_delivered: u32,
    /// Whether the member has no gaps, and no other member of its old ring has a higher aru.
    pub(crate) received: bool,
}

impl CommitEntry {
    /// Not filled in yet.
    pub(crate) const EMPTY: Self =
        Self { ring: RingId { seq: 0, rep: Node(0) }, aru: 0, high_delivered: 0, received: false };
}

impl CommitToken {
    pub(super) fn decode(r: &mut MessageReader<'_>) -> Result<Self, Malformed> {
        let token_seq = r.u32("token sequence")?;
        let ring = r.ring()?;
        let retrans_flg = r.u32("retransmission flag")?;
        let filled = r.u32("member index")? as usize;
        let count = r.count(MAX_NODES, "number of members")?;
        if count == 0 || filled > count {
            return Err(r.reader.refuse("a member index within the members"));
        }
        let members = (0..count).map(|_| r.node("member")).collect::<Result<_, _>>()?;
        let entry = |r: &mut MessageReader<'_>| {
            Ok(CommitEntry {
                ring: r.ring()?,
                aru: r.u32("aru")?,
                high_delivered: r.u32("highest delivered")?,
                received: r.u32("received flag")? != 0,
            })
        };
        let entries = (0..count).map(|_| entry(r)).collect::<Result<_, Malformed>>()?;
        Ok(Self { token_seq, ring, retrans_flg, filled, members, entries })
    }

    pub(crate) fn encode(&self, from: Node, to: Node) -> Bytes {
        let mut w = message_writer(COMMIT_TOKEN, from.0, to.0);
        w.u32(self.token_seq);
        put_ring(&mut w, self.ring);
        let filled = u32::try_from(self.filled).expect("at most the number of members");
        w.u32(self.retrans_flg).u32(filled).u32(length(&self.members));
        for member in &self.members {
            w.u32(member.0);
        }
        for entry in &self.entries {
            put_ring(&mut w, entry.ring);
            w.u32(entry.aru).u32(entry.high_delivered).u32(u32::from(entry.received));
        }
        w.finish().into()
    }
}
