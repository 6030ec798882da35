//! The messages that a node has received in one ring, and the rules for delivering them in order.

use std::collections::{BTreeSet, VecDeque};

use sansio::cluster::{Node, RingId};

use crate::message::Mcast;
use crate::seq::{advance, before, before_or_at, earlier, origin};

/// The number of sequence numbers that a sort queue can hold, which is the same as upstream's. Flow
/// control keeps every member's queue within it.
pub(crate) const QUEUE_SPAN: u32 = 16_384;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Slot {
    /// Not received yet. `miss_count` is the number of token visits at which it was missing.
    Missing {
        miss_count: u32,
    },
    Received(Mcast),
}

/// The received messages by sequence number, starting with the oldest one that is undelivered or
/// that a member may still request.
///
/// Invariant: `released() <= aru <= high_seq <= released() + QUEUE_SPAN`, in wrapping order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SortQueue {
    /// The sequence number of the first slot.
    head: u32,
    slots: VecDeque<Slot>,
    /// This node's aru: it has received all messages up to and including this one.
    pub(crate) aru: u32,
    /// The highest sequence number received.
    pub(crate) high_seq: u32,
}

impl Default for SortQueue {
    fn default() -> Self {
        Self {
            head: origin().wrapping_add(1),
            slots: VecDeque::new(),
            aru: origin(),
            high_seq: origin(),
        }
    }
}

impl SortQueue {
    /// Whether the queue has room for `seq`, which must also not have been released.
    pub(crate) fn in_range(&self, seq: u32) -> bool {
        seq.wrapping_sub(self.head) < QUEUE_SPAN
    }

    /// The highest sequence number that has been released.
    pub(crate) fn released(&self) -> u32 {
        self.head.wrapping_sub(1)
    }

    pub(crate) fn get(&self, seq: u32) -> Option<&Mcast> {
        match self.slots.get(self.index(seq)?)? {
            Slot::Received(mcast) => Some(mcast),
            Slot::Missing { .. } => None,
        }
    }

    /// Stores a received message. Returns false for a duplicate or one that is out of range.
    pub(crate) fn insert(&mut self, mcast: Mcast) -> bool {
        if !self.in_range(mcast.seq) || self.get(mcast.seq).is_some() {
            return false;
        }
        self.store(mcast);
        true
    }

    /// Stores a message and advances the aru. This does not check for a duplicate, which a message
    /// that this node has just sent cannot be.
    pub(crate) fn store(&mut self, mcast: Mcast) {
        let seq = mcast.seq;
        let Some(slot) = self.slot(seq) else { return };
        *slot = Slot::Received(mcast);
        if before(self.high_seq, seq) {
            self.high_seq = seq;
        }
        while before(self.aru, self.high_seq) && self.get(self.aru.wrapping_add(1)).is_some() {
            advance(&mut self.aru);
        }
        debug_assert!(self.is_consistent());
        debug_assert!(self.get(self.aru.wrapping_add(1)).is_none(), "the aru stops only at a gap");
    }

    /// Counts one more visit at which `seq` is missing, and returns the total. Returns 0 if the
    /// message is present or out of range.
    pub(crate) fn record_miss(&mut self, seq: u32) -> u32 {
        match self.slot(seq) {
            Some(Slot::Missing { miss_count }) => {
                *miss_count += 1;
                *miss_count
            }
            _ => 0,
        }
    }

    /// Frees all messages up to and including `seq`.
    pub(crate) fn release_to(&mut self, seq: u32) {
        let count = seq.wrapping_sub(self.released());
        // This includes a `seq` that was released earlier, for which the subtraction wraps.
        if count > QUEUE_SPAN {
            return;
        }
        let occupied = self.slots.len().min(count as usize);
        self.slots.drain(..occupied);
        self.head = self.head.wrapping_add(count);
        if before(self.aru, seq) {
            self.aru = seq;
        }
        if before(self.high_seq, seq) {
            self.high_seq = seq;
        }
        debug_assert!(self.is_consistent());
    }

    /// Whether the invariant in the type's documentation holds.
    fn is_consistent(&self) -> bool {
        let offset = |seq: u32| seq.wrapping_sub(self.released());
        offset(self.aru) <= offset(self.high_seq) && offset(self.high_seq) <= QUEUE_SPAN
    }

    fn index(&self, seq: u32) -> Option<usize> {
        self.in_range(seq).then(|| seq.wrapping_sub(self.head) as usize)
    }

    fn slot(&mut self, seq: u32) -> Option<&mut Slot> {
        let index = self.index(seq)?;
        while self.slots.len() <= index {
            self.slots.push_back(Slot::Missing { miss_count: 0 });
        }
        self.slots.get_mut(index)
    }
}

/// An installed ring as this node sees it. It is kept until the next ring is installed, because
/// recovery needs its messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RingState {
    pub(crate) id: RingId,
    pub(crate) members: BTreeSet<Node>,
    pub(crate) sort_queue: SortQueue,
    /// All messages up to this sequence number have been delivered.
    pub(crate) delivered: u32,
    /// All messages up to this sequence number are known to have reached every member.
    pub(crate) safe_seq: u32,
}

impl RingState {
    /// The state of a node that has not been in a ring yet. It has no members.
    pub(crate) fn empty(id: RingId) -> Self {
        let sort_queue = SortQueue::default();
        Self { id, members: BTreeSet::new(), sort_queue, delivered: origin(), safe_seq: origin() }
    }

    /// A newly installed ring. It starts after the messages of the recovery, which end at
    /// `install_seq` and which every member has received.
    pub(crate) fn after_recovery(
        id: RingId,
        members: BTreeSet<Node>,
        mut sort_queue: SortQueue,
        install_seq: u32,
    ) -> Self {
        let has_received_all = before_or_at(install_seq, sort_queue.aru);
        sort_queue.release_to(install_seq);
        let ring = Self { id, members, sort_queue, delivered: install_seq, safe_seq: install_seq };
        debug_assert!(!has_received_all || ring.is_consistent());
        ring
    }

    /// Stores a member's message, and returns whether it is new.
    ///
    /// [TOTEM-2] A message from any other node is dropped. Partial messages are freed only when
    /// their sender leaves the ring, so those of a non-member would never be freed.
    pub(crate) fn insert(&mut self, mcast: Mcast) -> bool {
        self.members.contains(&mcast.sender) && self.sort_queue.insert(mcast)
    }

    /// Returns the next message that may be delivered, and marks it as delivered.
    ///
    /// [TOTEM-4] Messages are delivered in sequence order, without gaps. [TOTEM-5] A safe message,
    /// and so everything after it, waits until every member has received it.
    pub(crate) fn next_in_order(&mut self) -> Option<Mcast> {
        let was_consistent = cfg!(debug_assertions) && self.is_consistent();
        let skips_all_gaps = sansio::mutant::active("TOTEM-4/remove");
        let skips_one_gap = sansio::mutant::active("TOTEM-4/weaken");
        let mut seq = self.delivered.wrapping_add(1);
        if skips_all_gaps {
            while before(seq, self.sort_queue.high_seq) && self.sort_queue.get(seq).is_none() {
                seq = seq.wrapping_add(1);
            }
        }
        if skips_one_gap && self.sort_queue.get(seq).is_none() {
            seq = seq.wrapping_add(1);
        }
        let mcast = self.sort_queue.get(seq)?;
        let waits = mcast.safe && !sansio::mutant::active("TOTEM-5/remove");
        if waits && before(self.safe_seq, seq) {
            return None;
        }
        let mcast = mcast.clone();
        self.delivered = seq;
        debug_assert!(
            !was_consistent || self.is_consistent() || skips_all_gaps || skips_one_gap,
            "a message beyond the aru was delivered"
        );
        Some(mcast)
    }

    /// [TOTEM-5] Advances `safe_seq`, given the token's aru at this visit and at the previous one.
    ///
    /// Between two visits the token has passed every member, and each has lowered the aru to its
    /// own. All members therefore have the messages up to the lower of the two values. None of
    /// these can be requested again, so those that have been delivered are released.
    pub(crate) fn advance_safe(&mut self, token_aru: u32, previous_token_aru: u32) {
        let was_consistent = cfg!(debug_assertions) && self.is_consistent();
        let trusts_one_visit = sansio::mutant::active("TOTEM-5/weaken");
        let ring_aru =
            if trusts_one_visit { token_aru } else { earlier(token_aru, previous_token_aru) };
        let safe_seq = earlier(ring_aru, self.sort_queue.aru);
        if before(self.safe_seq, safe_seq) {
            self.safe_seq = safe_seq;
        }
        self.sort_queue.release_to(earlier(self.safe_seq, self.delivered));
        debug_assert!(!was_consistent || self.is_consistent());
    }

    /// [TOTEM-6] Returns the next message of a transitional member, skipping gaps that recovery
    /// could not fill. All transitional members have all of each other's messages, so they deliver
    /// the same ones.
    pub(crate) fn next_after_gap(
        &mut self,
        transitional_members: &BTreeSet<Node>,
    ) -> Option<Mcast> {
        while before(self.delivered, self.sort_queue.high_seq) {
            self.delivered = self.delivered.wrapping_add(1);
            match self.sort_queue.get(self.delivered) {
                Some(mcast) if transitional_members.contains(&mcast.from) => {
                    return Some(mcast.clone());
                }
                _ => {}
            }
        }
        None
    }

    /// Whether `delivered` and `safe_seq` both lie between the last released message and the aru,
    /// and the aru is at the first gap. Nothing is then released too early or delivered out of
    /// order.
    ///
    /// A forged token can make recovery install a ring for which this is false, so the assertions
    /// check that each step preserves it. It need not hold after the transitional configuration.
    fn is_consistent(&self) -> bool {
        let (released, aru) = (self.sort_queue.released(), self.sort_queue.aru);
        let is_in_bounds = |seq| before_or_at(released, seq) && before_or_at(seq, aru);
        is_in_bounds(self.delivered)
            && is_in_bounds(self.safe_seq)
            && self.sort_queue.get(aru.wrapping_add(1)).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::McastHeader;

    fn mcast(seq: u32, safe: bool) -> Mcast {
        let ring = RingId { rep: Node(1), seq: 4 };
        let node = Node(1 + seq % 2);
        let fields = McastHeader { node, ring, seq, number: 0, safe, encapsulated: false };
        Mcast::compose(&fields, 0, |_| {})
    }

    #[test]
    fn the_aru_stops_at_a_gap() {
        let mut sort_queue = SortQueue::default();
        assert!(sort_queue.insert(mcast(1, false)));
        assert!(sort_queue.insert(mcast(3, false)));
        assert!(!sort_queue.insert(mcast(3, false)), "twice");
        assert_eq!((sort_queue.aru, sort_queue.high_seq), (1, 3));
        assert_eq!(
            (sort_queue.record_miss(2), sort_queue.record_miss(2), sort_queue.record_miss(3)),
            (1, 2, 0)
        );
        assert!(sort_queue.insert(mcast(2, false)));
        assert_eq!(sort_queue.aru, 3);
    }

    #[test]
    fn what_is_outside_the_span_is_not_held() {
        let mut sort_queue = SortQueue::default();
        assert!(!sort_queue.insert(mcast(0, false)));
        assert!(!sort_queue.insert(mcast(QUEUE_SPAN + 1, false)));
        assert!(sort_queue.insert(mcast(QUEUE_SPAN, false)));
        sort_queue.release_to(5);
        assert!(sort_queue.in_range(QUEUE_SPAN + 5) && !sort_queue.in_range(5));
        assert_eq!(sort_queue.released(), 5);
        sort_queue.release_to(2);
        assert_eq!(sort_queue.released(), 5, "never back");
    }

    #[test]
    fn sequences_wrap() {
        let mut sort_queue = SortQueue {
            head: u32::MAX,
            slots: VecDeque::new(),
            aru: u32::MAX - 1,
            high_seq: u32::MAX - 1,
        };
        for seq in [u32::MAX, 0, 1] {
            assert!(sort_queue.insert(mcast(seq, false)));
        }
        assert_eq!(sort_queue.aru, 1);
        sort_queue.release_to(0);
        assert!(sort_queue.get(1).is_some() && sort_queue.get(0).is_none());
    }

    #[test]
    fn order_waits_for_gaps_and_for_safety() {
        let mut ring_state = RingState::empty(RingId { rep: Node(1), seq: 4 });
        for seq in [1, 2, 4, 6] {
            ring_state.sort_queue.insert(mcast(seq, seq == 2));
        }
        let next = |ring_state: &mut RingState| ring_state.next_in_order().map(|m| m.seq);
        assert_eq!(
            (next(&mut ring_state), next(&mut ring_state)),
            (Some(1), None),
            "2 is not safe yet"
        );
        ring_state.safe_seq = 2;
        assert_eq!((next(&mut ring_state), next(&mut ring_state)), (Some(2), None), "3 is missing");
        let transitional_members = BTreeSet::from([Node(1)]);
        assert_eq!(ring_state.next_after_gap(&transitional_members).map(|m| m.seq), Some(4));
        assert_eq!(ring_state.next_after_gap(&transitional_members).map(|m| m.seq), Some(6));
        assert_eq!(ring_state.next_after_gap(&transitional_members), None);
    }
}
