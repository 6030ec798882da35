//! The COMMIT state. The commit token makes its first rotation, in which each member records what
//! it has received in its old ring. A node adopts the new ring ID when it enters this state.

use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::Mono;
use sansio::cluster::{Node, RingId};
use sansio::edge::Level;

use super::gather::{Gather, GatherCause, MembershipLists};
use super::recovery::Recovery;
use super::sort_queue::RingState;
use super::{NodeContext, Phase, Timer};
use crate::message::{CommitEntry, CommitToken, Join};
use crate::seq::before;

#[derive(Clone, Debug)]
pub(crate) struct Commit {
    /// The last ring that this node installed.
    pub(crate) old_ring: RingState,
    /// The lists on which consensus was reached. GATHER resumes with them if the commit fails.
    pub(crate) lists: MembershipLists,
    /// The members of the new ring, in ascending order, which is the order of the token's rotation.
    pub(crate) members: Vec<Node>,
    /// The member to which this node forwards the token.
    pub(crate) successor: Node,
    /// The encoded commit token, for retransmission.
    pub(crate) last_sent_token: Bytes,
}

impl Commit {
    /// Creates the commit token of a new ring with this node as its representative.
    pub(crate) fn create_token(ctx: &NodeContext, members: BTreeSet<Node>) -> CommitToken {
        let members: Vec<Node> = members.into_iter().collect();
        let entries = vec![CommitEntry::EMPTY; members.len()];
        let ring = RingId { rep: ctx.me, seq: ctx.reservation.next_seq(ctx.max_ring_seq) };
        CommitToken { token_seq: 0, ring, retrans_flg: 0, filled: 0, members, entries }
    }

    /// Adopts the token's ring ID, fills in this node's entry and forwards the token.
    pub(crate) fn enter(
        ctx: &mut NodeContext,
        now: Mono,
        old_ring: RingState,
        lists: MembershipLists,
        mut token: CommitToken,
    ) -> Phase {
        debug_assert!(token.ring.seq > ctx.ring_id.seq, "ring sequences must increase");
        debug_assert!(ctx.reservation.covers(token.ring.seq));
        debug_assert!(token.members.is_sorted_by(|a, b| a < b));
        debug_assert_eq!(token.members.first(), Some(&token.ring.rep));
        debug_assert_eq!(token.members.get(token.filled), Some(&ctx.me));
        fill_in_entry(&mut token, &old_ring);
        token.token_seq = token.token_seq.wrapping_add(1);
        ctx.ring_id = token.ring;
        ctx.max_ring_seq = ctx.max_ring_seq.max(token.ring.seq);
        // [TOTEM-3] The reservation is extended in the background. The commit does not wait for it.
        ctx.reserve_ahead();
        for timer in Timer::GATHER_TIMERS {
            ctx.timers.disarm(*timer);
        }
        ctx.arm_token(now);
        ctx.arm_retransmit(now);
        ctx.stats.commit_entered += 1;
        ctx.stats.continuous_gather = 0;
        ctx.log(Level::Debug, format!("entering COMMIT state of ring {}", token.ring));
        // `filled` now indexes the next member. The last member returns the token to the
        // representative.
        let successor = token.members[token.filled % token.members.len()];
        let last_sent_token = token.encode(ctx.me, successor);
        let commit = Self { old_ring, lists, members: token.members, successor, last_sent_token };
        commit.send(ctx, now);
        Phase::Commit(Box::new(commit))
    }

    pub(super) fn check_invariants(&self, ctx: &NodeContext) {
        debug_assert!(self.old_ring.id.seq < ctx.ring_id.seq);
        debug_assert!(self.members.contains(&ctx.me) && self.members.contains(&self.successor));
    }

    fn send(&self, ctx: &mut NodeContext, now: Mono) {
        ctx.stats.memb_commit_token_tx += 1;
        ctx.send_node(now, self.successor, self.last_sent_token.clone());
    }

    pub(crate) fn on_timeout(
        self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        timer: Timer,
    ) -> Phase {
        match timer {
            Timer::Token => {
                ctx.stats.commit_token_lost += 1;
                let cause = GatherCause::TokenLostInCommit;
                return Gather::enter(ctx, now, self.old_ring, self.lists, cause);
            }
            Timer::Retransmit => {
                self.send(ctx, now);
                ctx.arm_retransmit(now);
            }
            _ => {}
        }
        Phase::Commit(self)
    }

    /// Enters RECOVERY when the commit token returns with the entries of all members. Any other
    /// commit token is a retransmission or belongs to another ring, and is ignored.
    pub(crate) fn on_commit_token(
        self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        token: CommitToken,
    ) -> Phase {
        let is_complete = token.filled == token.members.len() && token.members == self.members;
        // After a restart this node may have accepted a retransmitted token that its previous
        // incarnation had already passed on. The entry then names that incarnation's ring.
        let mut entries = token.members.iter().zip(&token.entries);
        let is_own = entries.any(|(node, entry)| *node == ctx.me && entry.ring == self.old_ring.id);
        if token.ring != ctx.ring_id || !is_complete || !is_own {
            return Phase::Commit(self);
        }
        Recovery::enter(ctx, now, *self, token)
    }

    /// Returns to GATHER if a member of the new ring is gathering again, because that member will
    /// not forward the token.
    pub(crate) fn on_join(self: Box<Self>, ctx: &mut NodeContext, now: Mono, join: &Join) -> Phase {
        // [KNET-16] A member that has discovered another node since the consensus will refuse the
        // commit token, so its join counts even with a lower ring sequence.
        let has_found_more = ctx.is_over_knet
            && join.proc_list.iter().any(|node| !self.lists.proc_list.contains(node));
        // A lower ring sequence shows that the member sent the join before it committed.
        let is_late = join.ring_seq < ctx.ring_id.seq && !has_found_more;
        if !self.members.contains(&join.from) || is_late {
            return Phase::Commit(self);
        }
        Gather::enter_on_join(ctx, now, self.old_ring, self.lists, join, GatherCause::JoinInCommit)
    }
}

/// Records in the token what this node has received in its old ring.
///
/// It also clears the `received` flag of every entry of that ring whose aru is below the highest
/// one so far, because that member lacks a message that another member has.
fn fill_in_entry(token: &mut CommitToken, old_ring: &RingState) {
    let index = token.filled;
    let sort_queue = &old_ring.sort_queue;
    let received = sort_queue.aru == sort_queue.high_seq;
    let (ring, aru, high_delivered) = (old_ring.id, sort_queue.aru, old_ring.delivered);
    token.entries[index] = CommitEntry { ring, aru, high_delivered, received };
    token.filled += 1;
    let same_ring = || token.entries[..=index].iter().filter(|entry| entry.ring == ring);
    let high_aru = same_ring().fold(aru, |high, e| if before(high, e.aru) { e.aru } else { high });
    for entry in token.entries[..=index].iter_mut().filter(|entry| entry.ring == ring) {
        entry.received &= !before(entry.aru, high_aru);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn old_ring(aru: u32, high_seq: u32) -> RingState {
        let mut ring = RingState::empty(RingId { rep: Node(1), seq: 4 });
        (ring.sort_queue.aru, ring.sort_queue.high_seq) = (aru, high_seq);
        ring
    }

    #[test]
    fn members_that_lack_messages_are_marked() {
        let ring = RingId { rep: Node(1), seq: 8 };
        let members = vec![Node(1), Node(2), Node(3)];
        let entries = vec![CommitEntry::EMPTY; 3];
        let mut token =
            CommitToken { token_seq: 0, ring, retrans_flg: 0, filled: 0, members, entries };
        fill_in_entry(&mut token, &old_ring(5, 5));
        assert!(token.entries[0].received);
        fill_in_entry(&mut token, &old_ring(9, 9));
        fill_in_entry(&mut token, &old_ring(7, 8));
        let received: Vec<bool> = token.entries.iter().map(|entry| entry.received).collect();
        assert_eq!(received, [false, true, false]);
        assert_eq!(token.filled, 3);
    }
}
