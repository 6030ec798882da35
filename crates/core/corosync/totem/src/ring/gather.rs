//! The GATHER state, in which the nodes reach consensus on the members of the next ring.
//!
//! Each node broadcasts join messages with its *proc list*, the nodes that it knows of, and its
//! *failed list*. It merges the lists of the joins that it receives into its own, and restarts
//! GATHER whenever they grow. Consensus is reached when every *candidate*, a node that is in the
//! proc list and not in the failed list, has sent identical lists. The candidate with the lowest ID
//! is the representative, and creates the commit token. Nodes that have not agreed by the consensus
//! timeout are added to the failed list.

use std::collections::BTreeSet;

use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::Level;

use super::commit::Commit;
use super::join_pacing;
use super::operational::LARGE_RING_MEMBERS;
use super::sort_queue::RingState;
use super::{ExitReason, NodeContext, Output, Phase, Timer};
use crate::message::{CommitToken, Join, MAX_NODES, Mcast};

/// The reason for entering GATHER, which is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GatherCause {
    /// Some candidates did not agree in time.
    ConsensusTimeout,
    TokenLostInOperational,
    /// Consensus was reached, but no commit token followed.
    ConsensusTimeoutExpired,
    TokenLostInCommit,
    TokenLostInRecovery,
    FailedToReceive,
    ForeignMessage,
    ForeignMessageWhileGathering,
    Merge,
    MergeWhileGathering,
    Join,
    JoinInOperational,
    JoinInCommit,
    JoinInRecovery,
    InterfaceChange,
    Paused,
    MemberUnreachable,
}

impl GatherCause {
    fn text(self) -> &'static str {
        match self {
            Self::ConsensusTimeout => "the consensus timeout expired",
            Self::TokenLostInOperational => "the token was lost",
            Self::ConsensusTimeoutExpired => "no commit token arrived after consensus",
            Self::TokenLostInCommit => "the commit token was lost",
            Self::TokenLostInRecovery => "the token was lost in recovery",
            Self::FailedToReceive => "this node failed to receive messages",
            Self::ForeignMessage | Self::ForeignMessageWhileGathering => {
                "a message from another ring arrived"
            }
            Self::Merge | Self::MergeWhileGathering => "another ring was detected",
            Self::Join => "a join message changed the proposed membership",
            Self::JoinInOperational => "a join message arrived",
            Self::JoinInCommit => "a join message arrived in COMMIT state",
            Self::JoinInRecovery => "a join message arrived in RECOVERY state",
            Self::InterfaceChange => "the interface came up or went down",
            Self::MemberUnreachable => "a member answered no probe",
            Self::Paused => "the process was paused",
        }
    }
}

/// This node's proposal for the next ring, as its join messages carry it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MembershipLists {
    /// All nodes that are considered for the ring, including those that have failed.
    pub(crate) proc_list: BTreeSet<Node>,
    /// The nodes that must not be members.
    pub(crate) failed_list: BTreeSet<Node>,
}

impl MembershipLists {
    pub(crate) fn from_members(members: &BTreeSet<Node>) -> Self {
        Self { proc_list: members.clone(), failed_list: BTreeSet::new() }
    }

    /// The members of the proposed ring.
    pub(crate) fn candidates(&self) -> BTreeSet<Node> {
        self.proc_list.difference(&self.failed_list).copied().collect()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Gather {
    /// The last ring that this node installed.
    pub(crate) old_ring: RingState,
    pub(crate) lists: MembershipLists,
    /// This node, and the nodes that have sent a join with the same lists.
    consensus: BTreeSet<Node>,
}

impl Gather {
    /// Enters or restarts GATHER. This stops the token timers, discards any agreement so far, and
    /// restarts the consensus timeout.
    pub(crate) fn enter(
        ctx: &mut NodeContext,
        now: Mono,
        old_ring: RingState,
        mut lists: MembershipLists,
        cause: GatherCause,
    ) -> Phase {
        ctx.ring_end.on_gather(now);
        lists.proc_list.insert(ctx.me);
        for timer in Timer::TOKEN_TIMERS {
            ctx.timers.disarm(*timer);
        }
        // [TOTEM-15] Time out early if a candidate is missing from the nodelist. If only this node
        // has removed it, the two would otherwise exclude each other at the same moment, and the
        // other members would be split between them.
        let has_unlisted = lists.candidates().iter().any(|node| ctx.is_unlisted(*node));
        let lead_ms = ctx.timing.join_ms.saturating_mul(2).min(ctx.timing.consensus_ms / 4);
        ctx.arm(now, Timer::Consensus, ctx.timing.consensus_ms - u32::from(has_unlisted) * lead_ms);
        ctx.stats.gather_entered += 1;
        if cause == GatherCause::ConsensusTimeoutExpired {
            ctx.stats.continuous_gather = ctx.stats.continuous_gather.saturating_add(1);
        }
        ctx.log(Level::Debug, format!("entering GATHER state because {}", cause.text()));
        if ctx.stats.is_firewall_likely() {
            ctx.log(Level::Warning, FIREWALL_WARNING);
        }
        let consensus = BTreeSet::from([ctx.me]);
        let gather = Self { old_ring, lists, consensus };
        gather.schedule_join(ctx, now);
        Phase::Gather(Box::new(gather))
    }

    /// Enters GATHER from another state because of `join`.
    pub(crate) fn enter_on_join(
        ctx: &mut NodeContext,
        now: Mono,
        old_ring: RingState,
        lists: MembershipLists,
        join: &Join,
        cause: GatherCause,
    ) -> Phase {
        // Merge first, so that this node's first join already has the combined lists. The join is
        // then handled again, because it counts towards consensus if the lists are now equal.
        let mut gather = Self { old_ring, lists, consensus: BTreeSet::new() };
        gather.merge_join(ctx, join);
        match Self::enter(ctx, now, gather.old_ring, gather.lists, cause) {
            Phase::Gather(gather) => gather.on_join(ctx, now, join),
            other => other,
        }
    }

    /// Enters GATHER with this node in its own failed list, because it keeps the ring's aru from
    /// advancing. It will form a ring of its own.
    pub(crate) fn failed_to_receive(
        ctx: &mut NodeContext,
        now: Mono,
        old_ring: RingState,
        mut lists: MembershipLists,
    ) -> Phase {
        ctx.log(Level::Error, "FAILED TO RECEIVE");
        ctx.failed_to_receive = true;
        lists.failed_list.insert(ctx.me);
        Self::enter(ctx, now, old_ring, lists, GatherCause::FailedToReceive)
    }

    pub(super) fn check_invariants(&self, ctx: &NodeContext) {
        debug_assert!(self.lists.proc_list.contains(&ctx.me));
        debug_assert!(self.consensus.contains(&ctx.me));
        debug_assert!(self.old_ring.id.seq <= ctx.ring_id.seq);
        debug_assert!(ctx.is_armed(Timer::Join), "the join must be repeated");
        debug_assert!(
            ctx.is_armed(Timer::Consensus) != ctx.is_armed(Timer::Token),
            "GATHER waits either for consensus or for the commit token"
        );
    }

    /// Sends the join and arms the timer that repeats it. If `send_join` is configured, the join is
    /// delayed by a random time to avoid bursts from many nodes.
    fn schedule_join(&self, ctx: &mut NodeContext, now: Mono) {
        let nodes = self.lists.proc_list.len();
        let left = ctx.timers.deadline(Timer::Consensus).map(|deadline| deadline.max(now) - now);
        let pace = join_pacing::pace(ctx.timing.join_ms, nodes, left.unwrap_or_default());
        ctx.timers.arm(Timer::Join, now + pace.interval);
        if !pace.delay.is_zero() && ctx.timing.send_join_ms == 0 {
            return ctx.timers.arm_if_idle(Timer::SendJoin, now + pace.delay);
        }
        if ctx.timing.send_join_ms == 0 {
            return self.send_join(ctx, now);
        }
        let delay_ms = ctx.rng.below(ctx.timing.send_join_ms.into());
        ctx.arm(now, Timer::SendJoin, u32::try_from(delay_ms).unwrap_or(0));
    }

    /// [TOTEM-3] Sends the join, unless the reservation does not cover the next ring. The other
    /// nodes then continue without this one instead of waiting for its disk.
    fn send_join(&self, ctx: &mut NodeContext, now: Mono) {
        ctx.reserve_ahead();
        if !ctx.has_reservation() {
            let timeout_ms = ctx.timing.consensus_ms.saturating_mul(2);
            let at = now + std::time::Duration::from_millis(timeout_ms.into());
            return ctx.timers.arm_if_idle(Timer::Reservation, at);
        }
        ctx.timers.disarm(Timer::Reservation);
        let join = Join {
            from: ctx.me,
            leaving: false,
            ring_seq: ctx.ring_id.seq,
            proc_list: self.lists.proc_list.iter().copied().collect(),
            failed_list: self.lists.failed_list.iter().copied().collect(),
        };
        ctx.stats.memb_join_tx += 1;
        ctx.send_all_and_self(now, join.encode());
    }

    pub(crate) fn on_timeout(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        timer: Timer,
    ) -> Phase {
        match timer {
            Timer::Join => self.schedule_join(ctx, now),
            Timer::SendJoin => self.send_join(ctx, now),
            Timer::Consensus => return self.on_consensus_timeout(ctx, now),
            Timer::Token => {
                // The commit token that `on_consensus_timeout` waited for has not arrived.
                ctx.stats.gather_token_lost += 1;
                ctx.stats.consensus_timeouts += 1;
                self.fail_nodes_without_consensus(ctx);
                let cause = GatherCause::ConsensusTimeoutExpired;
                return Self::enter(ctx, now, self.old_ring, self.lists, cause);
            }
            Timer::Reservation => return Self::on_reservation_timeout(ctx),
            _ => {}
        }
        Phase::Gather(self)
    }

    fn on_reservation_timeout(ctx: &mut NodeContext) -> Phase {
        let text = "Leaving the cluster: the ring ID could not be written for so long that it \
                    could repeat after a restart. Check the disk of the state directory";
        ctx.log(Level::Critical, text);
        ctx.exit(ExitReason::RingIdNotStored);
        Phase::Stopped
    }

    /// Restarts GATHER without the nodes that have not agreed in time.
    fn on_consensus_timeout(mut self: Box<Self>, ctx: &mut NodeContext, now: Mono) -> Phase {
        ctx.stats.consensus_timeouts += 1;
        if self.has_consensus(ctx) {
            // All candidates have agreed, but no commit token has arrived. Wait one token timeout
            // for it. Each candidate must agree again meanwhile, so that one that has since failed
            // is excluded when that time is up.
            self.consensus = BTreeSet::from([ctx.me]);
            ctx.arm(now, Timer::Token, ctx.timing.token_ms);
            return Phase::Gather(self);
        }
        self.fail_nodes_without_consensus(ctx);
        Self::enter(ctx, now, self.old_ring, self.lists, GatherCause::ConsensusTimeout)
    }

    fn fail_nodes_without_consensus(&mut self, ctx: &NodeContext) {
        if self.has_consensus(ctx) {
            return;
        }
        let without_consensus = self.lists.proc_list.difference(&self.consensus);
        self.lists.failed_list.extend(without_consensus.copied());
    }

    /// Whether all candidates have sent the same lists as this node. There may be no candidates
    /// only after a failure to receive, when this node is in its own failed list.
    fn has_consensus(&self, ctx: &NodeContext) -> bool {
        let candidates = self.lists.candidates();
        (!candidates.is_empty() || ctx.failed_to_receive) && candidates.is_subset(&self.consensus)
    }

    /// Counts a join with the same lists towards consensus, and merges any other.
    pub(crate) fn on_join(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        join: &Join,
    ) -> Phase {
        // [TOTEM-2] A list may repeat a node, so each node of the set is looked up in the list.
        let is_equal = |list: &[Node], set: &BTreeSet<Node>| {
            list.len() == set.len()
                && (list.iter().eq(set) || set.iter().all(|node| list.contains(node)))
        };
        if is_equal(&join.proc_list, &self.lists.proc_list)
            && is_equal(&join.failed_list, &self.lists.failed_list)
        {
            if !join.leaving {
                self.consensus.insert(join.from);
            }
            return self.form_ring_if_representative(ctx, now);
        }
        if !self.merge_join(ctx, join) {
            return Phase::Gather(self);
        }
        if self.lists.proc_list.len() >= LARGE_RING_MEMBERS {
            // [TOTEM-19] The sender may already agree, so do not wait until it repeats its join.
            return Self::enter_on_join(
                ctx,
                now,
                self.old_ring,
                self.lists,
                join,
                GatherCause::Join,
            );
        }
        Self::enter(ctx, now, self.old_ring, self.lists, GatherCause::Join)
    }

    /// Merges the lists of another node's join into this node's. Returns whether they changed. If
    /// they did not, GATHER is not restarted and the consensus timeout keeps running.
    fn merge_join(&mut self, ctx: &mut NodeContext, join: &Join) -> bool {
        let mut lists = self.lists.clone();
        lists.proc_list.insert(ctx.me);
        // A node that has failed has no influence on the proposal.
        if lists.failed_list.contains(&join.from) {
            return false;
        }
        lists.proc_list.extend(&join.proc_list);
        if join.failed_list.contains(&ctx.me) {
            // The sender will not form a ring with this node, so this node excludes the sender too.
            lists.failed_list.insert(join.from);
        } else if self.old_ring.members.contains(&join.from) {
            // Only members of the old ring are trusted to declare other nodes failed.
            lists.failed_list.extend(&join.failed_list);
        }
        self.exclude_unlisted(ctx, join, &mut lists);
        if lists.proc_list.len() > MAX_NODES || lists.failed_list.len() > MAX_NODES {
            ctx.drop_message("the join message exceeds the limit of 384 nodes");
            return false;
        }
        // Consensus is reached eventually because both lists only grow.
        debug_assert!(lists.proc_list.is_superset(&self.lists.proc_list));
        debug_assert!(lists.failed_list.is_superset(&self.lists.failed_list));
        std::mem::replace(&mut self.lists, lists) != self.lists
    }

    /// [TOTEM-17] Adds the new nodes of `join` that are missing from the nodelist to the failed
    /// list, because this node cannot exchange messages with them.
    fn exclude_unlisted(&self, ctx: &mut NodeContext, join: &Join, lists: &mut MembershipLists) {
        let is_new = |node: &Node| !self.old_ring.members.contains(node);
        for node in join.proc_list.iter().copied().filter(is_new) {
            if !ctx.is_unlisted(node) {
                continue;
            }
            // Only the members of the old ring adopt this node's failed list. Any other sender
            // would keep proposing the unlisted node, so it is excluded too.
            let is_wanted = !join.failed_list.contains(&node);
            if is_wanted && is_new(&join.from) {
                lists.failed_list.insert(join.from);
            }
            if lists.failed_list.insert(node) && is_wanted {
                ctx.out.push(Output::Unlisted { node, named_by: join.from });
            }
        }
    }

    /// Creates the commit token if consensus is reached and this node is the candidate with the
    /// lowest ID. The other candidates stay in GATHER until the token arrives.
    fn form_ring_if_representative(mut self: Box<Self>, ctx: &mut NodeContext, now: Mono) -> Phase {
        if !self.has_consensus(ctx) || !ctx.has_reservation() {
            return Phase::Gather(self);
        }
        if ctx.failed_to_receive {
            // Form a ring of this node alone. Merge detection will find the others again.
            ctx.failed_to_receive = false;
            self.lists = MembershipLists::from_members(&BTreeSet::from([ctx.me]));
        }
        let members = self.lists.candidates();
        if members.first() != Some(&ctx.me) {
            return Phase::Gather(self);
        }
        ctx.log(Level::Debug, "consensus reached: creating the commit token as the representative");
        let token = Commit::create_token(ctx, members);
        Commit::enter(ctx, now, self.old_ring, self.lists, token)
    }

    /// Enters COMMIT if the representative's commit token is acceptable.
    ///
    /// [TOTEM-7] Its members must be exactly this node's candidates, and its ring sequence must be
    /// higher than any to which this node has committed.
    pub(crate) fn on_commit_token(
        self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        token: CommitToken,
    ) -> Phase {
        let members: BTreeSet<Node> = token.members.iter().copied().collect();
        let is_agreed = match () {
            () if sansio::mutant::active("TOTEM-7/remove") => members.contains(&ctx.me),
            () if sansio::mutant::active("TOTEM-7/weaken") => {
                members.is_subset(&self.lists.candidates())
            }
            () => members == self.lists.candidates(),
        };
        // The entries are filled in the order of the members, so the next free one must be this
        // node's.
        let is_my_turn = token.members.get(token.filled) == Some(&ctx.me);
        let is_ordered = token.members.is_sorted() && members.len() == token.members.len();
        // [TOTEM-15] No node commits to a ring with a member that it does not list.
        let is_listed = !members.iter().any(|node| ctx.is_unlisted(*node));
        if !is_agreed
            || !is_my_turn
            || !is_ordered
            || !is_listed
            || token.ring.seq <= ctx.ring_id.seq
        {
            return Phase::Gather(self);
        }
        if token.members[0] != token.ring.rep || token.filled == 0 {
            ctx.drop_message("the commit token did not start at its representative");
            return Phase::Gather(self);
        }
        if !ctx.reservation.covers(token.ring.seq) {
            // [TOTEM-3] Extend the reservation, so that a retransmission of the token can be
            // accepted.
            ctx.observe_ring_seq(token.ring.seq);
            ctx.reserve_ahead();
            return Phase::Gather(self);
        }
        Commit::enter(ctx, now, self.old_ring, self.lists, token)
    }

    /// Stores a late message of the old ring for recovery. A message of another ring shows that its
    /// sender may be a candidate.
    pub(crate) fn on_mcast(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        mcast: Mcast,
    ) -> Phase {
        if mcast.from == ctx.me {
            return Phase::Gather(self);
        }
        if mcast.ring != ctx.ring_id {
            return self.on_foreign_message(
                ctx,
                now,
                mcast.from,
                GatherCause::ForeignMessageWhileGathering,
            );
        }
        // The two IDs differ if this node has since committed to a ring that it never installed.
        if mcast.ring == self.old_ring.id && !mcast.encapsulated {
            self.old_ring.insert(mcast);
        }
        Phase::Gather(self)
    }

    /// Restarts GATHER with the sender of a message from another ring, if that node is new.
    pub(crate) fn on_foreign_message(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        from: Node,
        cause: GatherCause,
    ) -> Phase {
        if self.lists.proc_list.len() >= MAX_NODES || !self.lists.proc_list.insert(from) {
            return Phase::Gather(self);
        }
        Self::enter(ctx, now, self.old_ring, self.lists, cause)
    }
}

const FIREWALL_WARNING: &str = "Totem is unable to form a cluster because of an operating system or network fault (reason: totem is continuously in gather state). The most common cause of this message is that the local firewall is configured improperly.";
