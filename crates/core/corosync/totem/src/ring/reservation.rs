//! Ring sequences that this node may use, made durable ahead of their use.
//!
//! The file holds the end of the reservation and not the last sequence used, and a restarted
//! node continues behind it. That jump takes its peers beyond their own reservations. They do
//! not wait for their disks: a representative then picks an *overdraft* sequence, from a class
//! that no other incarnation of the node can use. docs/spec/totem.md, TOTEM-3, has the argument.

use sansio::cluster::Node;
use sansio::edge::PersistId;

/// How far a reservation reaches; a membership takes four.
const AHEAD: u64 = 1024;
/// When less than this is left the next reservation is asked for.
const LOW: u64 = AHEAD / 2;
/// How many classes of overdraft sequences there are. The end of the reservation selects one.
const CLASSES: u64 = 128;
/// The distance between two sequences of one class. Nodes of release d29b48d have always
/// reserved this much beyond what they have heard, so they accept such a step at once.
pub(crate) const STEP: u64 = 4 * CLASSES;
/// How far a node may go beyond its reservation before the classes repeat.
const OVERDRAFT: u64 = (CLASSES - 1) * AHEAD;

/// A reservation to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) id: PersistId,
    pub(crate) name: String,
    pub(crate) bytes: Vec<u8>,
}

/// The reservation of this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reserve {
    name: String,
    /// Sequences up to here may be used.
    durable: u64,
    /// What is being written.
    asked: Option<(PersistId, u64)>,
    /// Up to where it should reach.
    wanted: u64,
    requests: u64,
    /// Whether the last write failed.
    is_failing: bool,
}

impl Reserve {
    /// The name of a node's file in the state directory.
    pub(crate) fn file_name(node: Node) -> String {
        format!("ringid_{}", node.0)
    }

    /// The end of the last reservation in the file's content: 8 bytes. Others
    /// count as none, as in the reference, and so do ends that no cluster comes
    /// to: who began behind one would be believed by nobody.
    pub(crate) fn read(stored: Option<&[u8]>) -> u64 {
        let bytes = stored.and_then(|bytes| <[u8; 8]>::try_from(bytes).ok());
        let end = bytes.map_or(0, u64::from_le_bytes);
        if end <= crate::message::MAX_RING_SEQ / 2 { end } else { 0 }
    }

    pub(crate) fn new(node: Node) -> Self {
        let name = Self::file_name(node);
        Self { name, durable: 0, asked: None, wanted: 0, requests: 0, is_failing: false }
    }

    /// The sequence that a node starts with, given the file's content.
    pub(crate) fn first(stored: Option<&[u8]>) -> u64 {
        ordinary(Self::read(stored) + 1)
    }

    /// [TOTEM-3] Whether `seq` may be used.
    pub(crate) fn covers(&self, seq: u64) -> bool {
        let end = self.end();
        end > 0 && seq <= end + OVERDRAFT
    }

    /// The sequence of a ring that this node forms, at most [`STEP`] above `seen`.
    pub(crate) fn next(&self, seen: u64) -> u64 {
        let (next, end) = (ordinary(seen + 4), self.end());
        if next <= end {
            return next;
        }
        let class = 4 * (end / AHEAD % CLASSES) + 3;
        let candidate = seen - seen % STEP + class;
        if candidate > seen { candidate } else { candidate + STEP }
    }

    fn end(&self) -> u64 {
        if sansio::mutant::active("TOTEM-3/remove") {
            return crate::message::MAX_RING_SEQ;
        }
        let asked = self.asked.filter(|_| sansio::mutant::active("TOTEM-3/weaken"));
        asked.map_or(self.durable, |(_, end)| end)
    }

    /// Makes sure that what follows `seq` is reserved or about to be.
    pub(crate) fn want(&mut self, seq: u64) -> Option<Request> {
        if self.durable < seq + LOW {
            self.wanted = self.wanted.max(seq + AHEAD);
        }
        self.ask()
    }

    /// The reservation is on disk.
    pub(crate) fn persisted(&mut self, id: PersistId) -> Option<Request> {
        if let Some((_, end)) = self.asked.filter(|(asked, _)| *asked == id) {
            self.asked = None;
            self.is_failing = false;
            self.durable = self.durable.max(end);
        }
        self.ask()
    }

    /// The write failed; it is repeated when the next sequence is wanted. Returns whether
    /// this is the first failure since the last success.
    pub(crate) fn failed(&mut self, id: PersistId) -> bool {
        if self.asked.is_some_and(|(asked, _)| asked == id) {
            self.asked = None;
        }
        !std::mem::replace(&mut self.is_failing, true)
    }

    /// At the end, what has not been used is given back: `seq` is the last.
    pub(crate) fn give_back(&mut self, seq: u64) -> Request {
        self.requests += 1;
        let id = PersistId(self.requests);
        Request { id, name: self.name.clone(), bytes: seq.to_le_bytes().to_vec() }
    }

    /// One write at a time: a disk that hangs has one to hang on.
    fn ask(&mut self) -> Option<Request> {
        if self.asked.is_some() || self.wanted <= self.durable {
            return None;
        }
        if sansio::mutant::active("TOTEM-3/remove") {
            return None;
        }
        self.requests += 1;
        let id = PersistId(self.requests);
        self.asked = Some((id, self.wanted));
        Some(Request { id, name: self.name.clone(), bytes: self.wanted.to_le_bytes().to_vec() })
    }
}

/// `seq`, or its successor if `seq` belongs to an overdraft class.
fn ordinary(seq: u64) -> u64 {
    seq + u64::from(seq % 4 == 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_are_reserved_ahead_and_in_time() {
        let mut reserve = Reserve::new(Node(3));
        assert!(!reserve.covers(1));
        let first = reserve.want(1).unwrap();
        assert_eq!((first.name.as_str(), first.bytes.len()), ("ringid_3", 8));
        assert_eq!(Reserve::read(Some(&first.bytes)), 1 + AHEAD);
        assert!(!reserve.covers(1), "asked for is not durable");
        assert_eq!(reserve.want(9), None, "one at a time");
        assert_eq!(reserve.persisted(first.id).map(|next| next.id), Some(PersistId(2)));
        assert!(reserve.covers(1 + AHEAD + OVERDRAFT) && !reserve.covers(2 + AHEAD + OVERDRAFT));
        assert!(reserve.persisted(PersistId(2)).is_none());
        assert_eq!(reserve.want(9 + AHEAD - LOW), None, "plenty left");
        assert!(reserve.want(10 + AHEAD - LOW).is_some());
    }

    #[test]
    fn a_failed_write_is_asked_for_again() {
        let mut reserve = Reserve::new(Node(3));
        let first = reserve.want(1).unwrap();
        assert!(reserve.failed(first.id));
        assert!(!reserve.failed(first.id), "only the first failure is logged");
        assert!(!reserve.covers(1));
        assert!(reserve.want(1).is_some());
    }

    /// Each incarnation writes its first reservation, then loses its disk, forms rings at random
    /// distances up to the limit, and crashes.
    #[test]
    fn no_two_incarnations_use_the_same_sequence() {
        let (mut rng, mut used) = (sansio::Rng::new(1), std::collections::BTreeSet::new());
        let mut stored: Option<Vec<u8>> = None;
        for _ in 0..400 {
            let (mut reserve, mut seen) =
                (Reserve::new(Node(1)), Reserve::first(stored.as_deref()));
            assert!(used.insert(seen), "{seen} starts an incarnation and was used before");
            let written = reserve.want(seen).unwrap();
            reserve.persisted(written.id);
            stored = Some(written.bytes);
            while reserve.covers(seen + STEP) {
                let next = reserve.next(seen);
                assert!(next > seen && next <= seen + STEP);
                assert!(used.insert(next), "{next} is used twice");
                seen = next + if rng.chance(50) { rng.below(AHEAD) } else { 0 };
            }
        }
    }

    /// The limits that TOTEM-3 and the warning about a failed write name.
    #[test]
    fn the_overdraft_lasts_for_250_changes_or_100_restarts_of_a_peer() {
        let mut reserve = Reserve::new(Node(1));
        let written = reserve.want(1).unwrap();
        reserve.persisted(written.id);
        let rings = std::iter::successors(Some(reserve.end()), |seen| Some(reserve.next(*seen)));
        let changes = rings.take_while(|seen| reserve.covers(seen + STEP)).count();
        assert!((250..260).contains(&changes), "{changes}");

        // The peer's disk works: it is killed, and returns behind its last reservation.
        let (mut seen, mut restarts) = (reserve.end(), 0);
        let mut stored: Option<Vec<u8>> = None;
        while reserve.covers(seen + STEP) {
            let (mut peer, first) = (Reserve::new(Node(2)), Reserve::first(stored.as_deref()));
            let without_peer = reserve.next(seen);
            seen = reserve.next(without_peer.max(first));
            for sequence in [first, seen] {
                if let Some(written) = peer.want(sequence) {
                    peer.persisted(written.id);
                    stored = Some(written.bytes);
                }
            }
            restarts += 1;
        }
        assert!((100..130).contains(&restarts), "{restarts}");
    }

    #[test]
    fn what_is_no_sequence_counts_as_none() {
        assert_eq!(Reserve::read(None), 0);
        assert_eq!(Reserve::read(Some(&[1, 2, 3])), 0);
        assert_eq!(Reserve::read(Some(&[0xff; 8])), 0);
        assert_eq!(Reserve::read(Some(&(1_u64 << 60).to_le_bytes())), 0);
    }
}
