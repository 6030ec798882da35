//! [TOTEM-3] Reserves ring sequences on disk before they are used, so that no ring ID repeats after
//! a crash and no membership change waits for the disk.
//!
//! A ring ID consists of the representative's node ID and a sequence number. The ring ID file holds
//! the end of the reservation instead of the last sequence used, and a restarted node continues
//! above that end. This jump can take its peers beyond their own reservations.
//!
//! A representative in that position does not wait for its disk. It picks an *overdraft* sequence:
//! one that is 3 modulo 4, which ordinary sequences never are. Its *class* is its remainder modulo
//! `STEP`. The stored end selects the class, so no other incarnation of the same node can use that
//! sequence. `docs/spec/totem.md` has the proof.

use sansio::cluster::Node;
use sansio::edge::PersistId;

/// The number of sequences in a reservation. A membership change uses four.
const AHEAD: u64 = 1024;
/// The reservation is extended when fewer sequences than this are left.
const LOW_WATERMARK: u64 = AHEAD / 2;
/// The number of classes of overdraft sequences. The end of the reservation selects one.
const CLASSES: u64 = 128;
/// The distance between two sequences of one class. Nodes of the earlier Systole release d29b48d
/// always reserve this much beyond the highest sequence that they have seen, so they accept such a
/// step at once during a rolling upgrade.
pub(crate) const STEP: u64 = 4 * CLASSES;
/// How far a node may go beyond its reservation before the classes repeat.
const OVERDRAFT: u64 = (CLASSES - 1) * AHEAD;

/// A request to write the ring ID file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReservationWrite {
    pub(crate) id: PersistId,
    pub(crate) name: String,
    pub(crate) bytes: Vec<u8>,
}

/// The ring sequences that this node has reserved, and the write that extends them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reservation {
    /// The name of the ring ID file.
    name: String,
    /// The end of the reservation that is on disk, or 0 before the first write has completed.
    durable_end: u64,
    /// The write in progress, and the end that it stores.
    pending: Option<(PersistId, u64)>,
    /// The end that the reservation should have.
    wanted_end: u64,
    last_request_id: u64,
    /// Whether the last write failed.
    is_failing: bool,
}

impl Reservation {
    /// The name of a node's file in the state directory.
    pub(crate) fn file_name(node: Node) -> String {
        format!("ringid_{}", node.0)
    }

    /// The end of the reservation in the file's content, or 0 if there is none.
    ///
    /// A file that does not have 8 bytes counts as missing, as it does upstream. So does an
    /// implausibly high value, because peers reject sequences above `MAX_RING_SEQ`.
    pub(crate) fn stored_end(stored: Option<&[u8]>) -> u64 {
        let bytes = stored.and_then(|bytes| <[u8; 8]>::try_from(bytes).ok());
        let end = bytes.map_or(0, u64::from_le_bytes);
        if end <= crate::message::MAX_RING_SEQ / 2 { end } else { 0 }
    }

    pub(crate) fn new(node: Node) -> Self {
        let name = Self::file_name(node);
        Self {
            name,
            durable_end: 0,
            pending: None,
            wanted_end: 0,
            last_request_id: 0,
            is_failing: false,
        }
    }

    /// The sequence that a node starts with, given the file's content.
    pub(crate) fn first_seq(stored: Option<&[u8]>) -> u64 {
        skip_overdraft_class(Self::stored_end(stored) + 1)
    }

    /// [TOTEM-3] Whether `seq` may be used: a reservation is durable, and `seq` is within it or its
    /// overdraft.
    pub(crate) fn covers(&self, seq: u64) -> bool {
        let end = self.end();
        end > 0 && seq <= end + OVERDRAFT
    }

    /// The sequence for a ring with this node as its representative. It is above `max_seen`, by at
    /// most [`STEP`].
    pub(crate) fn next_seq(&self, max_seen: u64) -> u64 {
        let (next, end) = (skip_overdraft_class(max_seen + 4), self.end());
        if next <= end {
            return next;
        }
        // Each later incarnation reserves at least `AHEAD` further, so it selects another class.
        let class = 4 * (end / AHEAD % CLASSES) + 3;
        let candidate = max_seen - max_seen % STEP + class;
        let seq = if candidate > max_seen { candidate } else { candidate + STEP };
        debug_assert!(max_seen < seq && seq <= max_seen + STEP && seq % STEP == class);
        seq
    }

    fn end(&self) -> u64 {
        if sansio::mutant::active("TOTEM-3/remove") {
            return crate::message::MAX_RING_SEQ;
        }
        let pending = self.pending.filter(|_| sansio::mutant::active("TOTEM-3/weaken"));
        pending.map_or(self.durable_end, |(_, end)| end)
    }

    /// Extends the reservation if fewer than [`LOW_WATERMARK`] sequences follow `seq`. Returns the
    /// write to start, if any.
    pub(crate) fn extend_past(&mut self, seq: u64) -> Option<ReservationWrite> {
        if self.durable_end < seq + LOW_WATERMARK {
            self.wanted_end = self.wanted_end.max(seq + AHEAD);
        }
        self.start_write()
    }

    /// Records a completed write. Returns the next one if more was wanted in the meantime.
    pub(crate) fn on_persisted(&mut self, id: PersistId) -> Option<ReservationWrite> {
        if let Some((_, end)) = self.pending.filter(|(pending_id, _)| *pending_id == id) {
            self.pending = None;
            self.is_failing = false;
            self.durable_end = self.durable_end.max(end);
        }
        self.start_write()
    }

    /// Records a failed write, which the next [`Self::extend_past`] retries. Returns whether this
    /// is the first failure since the last success.
    pub(crate) fn on_persist_failed(&mut self, id: PersistId) -> bool {
        if self.pending.is_some_and(|(pending_id, _)| pending_id == id) {
            self.pending = None;
        }
        !std::mem::replace(&mut self.is_failing, true)
    }

    /// Shortens the stored reservation to end at `seq`. Only a node that is stopping may do this.
    pub(crate) fn release_unused(&mut self, seq: u64) -> ReservationWrite {
        self.last_request_id += 1;
        let id = PersistId(self.last_request_id);
        ReservationWrite { id, name: self.name.clone(), bytes: seq.to_le_bytes().to_vec() }
    }

    /// Starts a write if one is needed and none is pending, so that writes cannot pile up on a disk
    /// that hangs.
    fn start_write(&mut self) -> Option<ReservationWrite> {
        debug_assert!(self.durable_end <= self.wanted_end);
        if self.pending.is_some() || self.wanted_end <= self.durable_end {
            return None;
        }
        if sansio::mutant::active("TOTEM-3/remove") {
            return None;
        }
        self.last_request_id += 1;
        let id = PersistId(self.last_request_id);
        self.pending = Some((id, self.wanted_end));
        Some(ReservationWrite {
            id,
            name: self.name.clone(),
            bytes: self.wanted_end.to_le_bytes().to_vec(),
        })
    }
}

/// Returns `seq`, or its successor if `seq` is 3 modulo 4 and so belongs to an overdraft class.
fn skip_overdraft_class(seq: u64) -> u64 {
    seq + u64::from(seq % 4 == 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_are_reserved_ahead_and_in_time() {
        let mut reservation = Reservation::new(Node(3));
        assert!(!reservation.covers(1));
        let first = reservation.extend_past(1).unwrap();
        assert_eq!((first.name.as_str(), first.bytes.len()), ("ringid_3", 8));
        assert_eq!(Reservation::stored_end(Some(&first.bytes)), 1 + AHEAD);
        assert!(!reservation.covers(1), "asked for is not durable");
        assert_eq!(reservation.extend_past(9), None, "one at a time");
        assert_eq!(reservation.on_persisted(first.id).map(|next| next.id), Some(PersistId(2)));
        assert!(
            reservation.covers(1 + AHEAD + OVERDRAFT) && !reservation.covers(2 + AHEAD + OVERDRAFT)
        );
        assert!(reservation.on_persisted(PersistId(2)).is_none());
        assert_eq!(reservation.extend_past(9 + AHEAD - LOW_WATERMARK), None, "plenty left");
        assert!(reservation.extend_past(10 + AHEAD - LOW_WATERMARK).is_some());
    }

    #[test]
    fn a_failed_write_is_asked_for_again() {
        let mut reservation = Reservation::new(Node(3));
        let first = reservation.extend_past(1).unwrap();
        assert!(reservation.on_persist_failed(first.id));
        assert!(!reservation.on_persist_failed(first.id), "only the first failure is logged");
        assert!(!reservation.covers(1));
        assert!(reservation.extend_past(1).is_some());
    }

    /// Each incarnation writes its first reservation, then loses its disk, forms rings at random
    /// distances up to the limit, and crashes.
    #[test]
    fn no_two_incarnations_use_the_same_sequence() {
        let (mut rng, mut used) = (sansio::Rng::new(1), std::collections::BTreeSet::new());
        let mut stored: Option<Vec<u8>> = None;
        for _ in 0..400 {
            let (mut reservation, mut max_seen) =
                (Reservation::new(Node(1)), Reservation::first_seq(stored.as_deref()));
            assert!(used.insert(max_seen), "{max_seen} starts an incarnation and was used before");
            let written = reservation.extend_past(max_seen).unwrap();
            reservation.on_persisted(written.id);
            stored = Some(written.bytes);
            while reservation.covers(max_seen + STEP) {
                let next = reservation.next_seq(max_seen);
                assert!(next > max_seen && next <= max_seen + STEP);
                assert!(used.insert(next), "{next} is used twice");
                max_seen = next + if rng.chance(50) { rng.below(AHEAD) } else { 0 };
            }
        }
    }

    /// The limits that TOTEM-3 and the warning about a failed write name.
    #[test]
    fn the_overdraft_lasts_for_250_changes_or_100_restarts_of_a_peer() {
        let mut reservation = Reservation::new(Node(1));
        let written = reservation.extend_past(1).unwrap();
        reservation.on_persisted(written.id);
        let rings = std::iter::successors(Some(reservation.end()), |max_seen| {
            Some(reservation.next_seq(*max_seen))
        });
        let changes = rings.take_while(|max_seen| reservation.covers(max_seen + STEP)).count();
        assert!((250..260).contains(&changes), "{changes}");

        // The peer's disk works. It is killed, and restarts above its last reservation.
        let (mut max_seen, mut restarts) = (reservation.end(), 0);
        let mut stored: Option<Vec<u8>> = None;
        while reservation.covers(max_seen + STEP) {
            let (mut peer, first) =
                (Reservation::new(Node(2)), Reservation::first_seq(stored.as_deref()));
            let without_peer = reservation.next_seq(max_seen);
            max_seen = reservation.next_seq(without_peer.max(first));
            for sequence in [first, max_seen] {
                if let Some(written) = peer.extend_past(sequence) {
                    peer.on_persisted(written.id);
                    stored = Some(written.bytes);
                }
            }
            restarts += 1;
        }
        assert!((100..130).contains(&restarts), "{restarts}");
    }

    #[test]
    fn an_invalid_ring_id_file_counts_as_missing() {
        assert_eq!(Reservation::stored_end(None), 0);
        assert_eq!(Reservation::stored_end(Some(&[1, 2, 3])), 0);
        assert_eq!(Reservation::stored_end(Some(&[0xff; 8])), 0);
        assert_eq!(Reservation::stored_end(Some(&(1_u64 << 60).to_le_bytes())), 0);
    }
}
