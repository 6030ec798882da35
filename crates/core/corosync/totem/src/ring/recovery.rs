//! The RECOVERY state, which provides extended virtual synchrony [TOTEM-6].
//!
//! The *transitional members* are the nodes that move together from the same old ring to the new
//! one. While the new ring's token circulates, they exchange the messages of the old ring that any
//! of them lacks, each encapsulated in a message of the new ring. When every member has received
//! all of these, each node delivers the rest of its old ring and installs the new one.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use sansio::Mono;
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::cluster::{Node, RingId};
use sansio::edge::Level;

use super::circulation::{MessageSource, TokenCirculation, VisitOutcome};
use super::commit::Commit;
use super::context::OrderedEvent;
use super::gather::{Gather, GatherCause, MembershipLists};
use super::operational::Operational;
use super::sort_queue::{RingState, SortQueue};
use super::{NodeContext, Phase, Timer};
use crate::message::{CommitEntry, CommitToken, Join, MCAST_LEN, Mcast, McastHeader, OrfToken};
use crate::seq::{before, before_or_at, earlier, origin};

#[derive(Clone, Debug)]
pub(crate) struct Recovery {
    /// The last ring that this node installed.
    pub(crate) old_ring: RingState,
    /// The lists on which consensus was reached. GATHER resumes with them if recovery fails.
    pub(crate) lists: MembershipLists,
    pub(crate) members: BTreeSet<Node>,
    /// The members that come from this node's old ring, including this node. It is empty if this
    /// node has not been in a ring yet.
    transitional_members: BTreeSet<Node>,
    /// The messages of the new ring, most of which encapsulate messages of old rings.
    sort_queue: SortQueue,
    to_send: RecoveryQueue,
    pub(crate) circulation: TokenCirculation,
    /// Whether this node, as the representative, has created the regular token.
    has_sent_first_token: bool,
    /// Whether this node has set the token's `retrans_flg`, and so is the one to clear it.
    raised_flag: bool,
    /// The number of consecutive visits at which `retrans_flg` was clear.
    quiet_visits: u32,
    /// The sequence number of the last message of the recovery.
    install_seq: u32,
    /// The number of consecutive visits at which the token's aru had reached `install_seq`.
    complete_visits: u32,
}

/// The encoded messages of the old ring that this node has yet to encapsulate and send.
#[derive(Clone, Debug, Default)]
struct RecoveryQueue(VecDeque<Bytes>);

impl MessageSource for RecoveryQueue {
    fn backlog(&self, _: &NodeContext) -> u32 {
        u32::try_from(self.0.len()).unwrap_or(u32::MAX)
    }

    fn next_message(&mut self, ctx: &mut NodeContext, ring: RingId, seq: u32) -> Option<Mcast> {
        let inner = self.0.pop_front()?;
        let number = ctx.mcast_count;
        ctx.mcast_count = number.wrapping_add(1);
        let fields =
            McastHeader { node: ctx.me, ring, seq, number, safe: false, encapsulated: true };
        Some(Mcast::compose(&fields, inner.len(), |raw| raw.extend_from_slice(&inner)))
    }
}

impl Recovery {
    /// Forwards the completed commit token on its second rotation, and works out from its entries
    /// which messages this node must send.
    pub(crate) fn enter(
        ctx: &mut NodeContext,
        now: Mono,
        commit: Commit,
        token: CommitToken,
    ) -> Phase {
        let Commit { old_ring, lists, members, successor, .. } = commit;
        let mut forwarded = token;
        forwarded.token_seq = forwarded.token_seq.wrapping_add(1);
        let last_sent_token = forwarded.encode(ctx.me, successor);
        ctx.stats.memb_commit_token_tx += 1;
        ctx.send_node(now, successor, last_sent_token.clone());
        let entries: Vec<(Node, CommitEntry)> =
            members.iter().copied().zip(forwarded.entries).collect();
        let old_members = &old_ring.members;
        let from_old_ring = entries
            .iter()
            .filter(|(node, entry)| entry.ring == old_ring.id && old_members.contains(node));
        let (transitional_members, transitional_entries): (BTreeSet<Node>, Vec<CommitEntry>) =
            from_old_ring.copied().unzip();
        debug_assert_eq!(
            transitional_members.contains(&ctx.me),
            !old_members.is_empty(),
            "a node that has an old ring is one of its own transitional members"
        );
        let to_send = messages_to_recover(ctx.me, &old_ring, &transitional_entries);
        ctx.arm_token(now);
        ctx.arm_retransmit(now);
        ctx.stats.recovery_entered += 1;
        let text = format!("entering RECOVERY state with {} old messages", to_send.0.len());
        ctx.log(Level::Debug, text);
        Phase::Recovery(Box::new(Self {
            old_ring,
            lists,
            members: members.into_iter().collect(),
            transitional_members,
            sort_queue: SortQueue::default(),
            to_send,
            circulation: TokenCirculation::new(ctx.ring_id, successor, last_sent_token),
            has_sent_first_token: false,
            raised_flag: false,
            quiet_visits: 0,
            install_seq: origin(),
            complete_visits: 0,
        }))
    }

    pub(super) fn check_invariants(&self, ctx: &NodeContext) {
        debug_assert!(self.old_ring.id.seq < ctx.ring_id.seq);
        debug_assert_eq!(self.circulation.ring, ctx.ring_id);
        debug_assert!(self.members.contains(&ctx.me));
        debug_assert!(!self.has_sent_first_token || ctx.ring_id.rep == ctx.me);
        debug_assert_eq!(
            self.sort_queue.released(),
            origin(),
            "recovery needs all of its messages"
        );
    }

    /// Starts the regular token when the commit token returns to the representative for the second
    /// time, which shows that all members are in RECOVERY.
    pub(crate) fn on_commit_token(
        &mut self,
        ctx: &mut NodeContext,
        now: Mono,
        token: &CommitToken,
    ) {
        let is_complete = token.filled == token.members.len();
        if token.ring != ctx.ring_id
            || ctx.ring_id.rep != ctx.me
            || self.has_sent_first_token
            || !is_complete
        {
            return;
        }
        self.has_sent_first_token = true;
        self.raised_flag = !self.to_send.0.is_empty();
        self.circulation.start(ctx, now, self.raised_flag);
    }

    pub(crate) fn on_timeout(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        timer: Timer,
    ) -> Phase {
        match timer {
            Timer::Token | Timer::Heartbeat => {
                ctx.stats.recovery_token_lost += 1;
                let cause = GatherCause::TokenLostInRecovery;
                return Gather::enter(ctx, now, self.old_ring, self.lists, cause);
            }
            Timer::Retransmit => {
                self.circulation.resend_token(ctx, now);
                ctx.arm_retransmit(now);
            }
            Timer::Hold => self.circulation.resend_token(ctx, now),
            _ => {}
        }
        Phase::Recovery(self)
    }

    /// Returns to GATHER if a member has started to gather since it committed to the new ring.
    pub(crate) fn on_join(self: Box<Self>, ctx: &mut NodeContext, now: Mono, join: &Join) -> Phase {
        if !self.members.contains(&join.from) || join.ring_seq < ctx.ring_id.seq {
            return Phase::Recovery(self);
        }
        ctx.stats.recovery_token_lost += 1;
        let cause = GatherCause::JoinInRecovery;
        Gather::enter_on_join(ctx, now, self.old_ring, self.lists, join, cause)
    }

    /// Stores a message of the new ring. It either encapsulates a message of an old ring, or comes
    /// from a member that has already installed the new one. Both kinds share one series of
    /// sequence numbers, which starts at 1.
    pub(crate) fn on_mcast(&mut self, ctx: &mut NodeContext, mcast: Mcast) {
        if mcast.ring == ctx.ring_id && self.members.contains(&mcast.sender) {
            self.sort_queue.insert(mcast);
        } else {
            ctx.stats.rx_msg_dropped += 1;
        }
    }

    pub(crate) fn on_token(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        token: OrfToken,
    ) -> Phase {
        if !self.circulation.accept(ctx, now, &token) {
            return Phase::Recovery(self);
        }
        let ring = (&self.members, &mut self.sort_queue);
        let mut token = match self.circulation.visit(ctx, now, token, ring, &mut self.to_send) {
            VisitOutcome::Forward(token) => token,
            VisitOutcome::InvalidToken => return Phase::Recovery(self),
            VisitOutcome::FailedToReceive => {
                return Gather::failed_to_receive(ctx, now, self.old_ring, self.lists);
            }
        };
        let is_complete = self.track_completion(&mut token);
        // The token is forwarded even if recovery is complete, because it is the new ring's token.
        self.circulation.forward_token(ctx, now, &token);
        if is_complete { self.install(ctx, now) } else { Phase::Recovery(self) }
    }

    /// Updates the token's `retrans_flg`, and returns whether recovery is complete.
    ///
    /// Two visits must show that no member has anything left to send, and then two must show that
    /// every member has received everything. One visit is not enough in either case, because its
    /// rotation may have begun before the last message was sent.
    fn track_completion(&mut self, token: &mut OrfToken) -> bool {
        // The flag is set while any member has messages to send. The node that set it clears it,
        // and the next member that still has messages sets it again.
        if !self.to_send.0.is_empty() {
            self.raised_flag |= !token.retrans_flg;
            token.retrans_flg = true;
        } else if token.retrans_flg && self.raised_flag {
            token.retrans_flg = false;
            self.raised_flag = false;
        }
        self.quiet_visits = if token.retrans_flg { 0 } else { self.quiet_visits + 1 };
        if self.quiet_visits == 2 {
            // The flag has stayed clear for a whole rotation, so no recovery message can follow.
            self.install_seq = token.seq;
        }
        let is_complete = self.quiet_visits >= 3 && before_or_at(self.install_seq, token.aru);
        self.complete_visits = if is_complete { self.complete_visits + 1 } else { 0 };
        self.complete_visits == 2
    }

    /// [TOTEM-6] Delivers the rest of the old ring, with the transitional configuration in between,
    /// and then the new regular configuration. The spec lists these five steps.
    fn install(self: Box<Self>, ctx: &mut NodeContext, now: Mono) -> Phase {
        debug_assert!(self.to_send.0.is_empty(), "recovery has ended with unsent messages");
        debug_assert!(self.transitional_members.is_subset(&self.members));
        debug_assert!(self.transitional_members.is_subset(&self.old_ring.members));
        // [TOTEM-18] If the members are unchanged, every other node in the proc list has tried and
        // failed to join, unless it has left cleanly.
        let mut excluded = &self.lists.proc_list - &self.members;
        excluded
            .retain(|node| self.members == self.old_ring.members && !ctx.leave_list.contains(node));
        ctx.record_exclusions(now, excluded);
        let Self {
            mut old_ring,
            members,
            transitional_members,
            sort_queue,
            mut circulation,
            install_seq,
            ..
        } = *self;
        decapsulate_into(ctx, &sort_queue, install_seq, &mut old_ring);
        // Step 1: the messages for which the old ring's guarantees hold. These end at the first
        // gap, or at the first safe message that is not known to have reached all old members.
        while let Some(mcast) = old_ring.next_in_order() {
            ctx.deliver_event(OrderedEvent::Message(mcast));
        }
        // Step 2: the transitional configuration.
        let left: BTreeSet<Node> =
            old_ring.members.difference(&transitional_members).copied().collect();
        let joined: BTreeSet<Node> = members.difference(&transitional_members).copied().collect();
        ctx.deliver_event(OrderedEvent::Configuration(Configuration {
            kind: ConfigurationKind::Transitional,
            ring: old_ring.id,
            members: transitional_members.clone(),
            left: left.clone(),
            joined: BTreeSet::new(),
        }));
        // Step 3: the remaining messages up to the gap, from any sender. All transitional members
        // have them now, so they are safe in the transitional configuration.
        old_ring.safe_seq = old_ring.sort_queue.high_seq;
        while let Some(mcast) = old_ring.next_in_order() {
            ctx.deliver_event(OrderedEvent::Message(mcast));
        }
        // Step 4: after the gap, only the messages of transitional members. A message of a departed
        // node could depend on one that is missing.
        while let Some(mcast) = old_ring.next_after_gap(&transitional_members) {
            ctx.deliver_event(OrderedEvent::Message(mcast));
        }
        // Step 5: the regular configuration.
        ctx.deliver_event(OrderedEvent::Configuration(Configuration {
            kind: ConfigurationKind::Regular,
            ring: ctx.ring_id,
            members: members.clone(),
            left: BTreeSet::new(),
            joined: joined.clone(),
        }));
        let failed = left.difference(&std::mem::take(&mut ctx.leave_list)).copied().collect();
        log_new_membership(ctx, &joined, &left, &failed);
        ctx.ring_end.on_install(failed);

        circulation.last_aru = install_seq;
        let new_ring = RingState::after_recovery(ctx.ring_id, members, sort_queue, install_seq);
        Operational::enter(ctx, new_ring, circulation)
    }
}

/// [TOTEM-6] The messages of the old ring that this node has and that a transitional member may
/// lack: all those above the lowest aru in their commit token entries.
fn messages_to_recover(
    me: Node,
    old_ring: &RingState,
    transitional_entries: &[CommitEntry],
) -> RecoveryQueue {
    if transitional_entries.iter().all(|entry| entry.received)
        || sansio::mutant::active("TOTEM-6/remove")
    {
        return RecoveryQueue::default();
    }
    let sort_queue = &old_ring.sort_queue;
    let low_aru = transitional_entries
        .iter()
        .fold(sort_queue.high_seq, |low_aru, entry| earlier(low_aru, entry.aru));
    // Every member had the messages that this node has released, so a lower aru cannot be genuine.
    let mut seq =
        if before(low_aru, sort_queue.released()) { sort_queue.released() } else { low_aru };
    let mut to_send = VecDeque::new();
    while before(seq, sort_queue.high_seq) {
        seq = seq.wrapping_add(1);
        let message = sort_queue.get(seq);
        let own_only = sansio::mutant::active("TOTEM-6/weaken");
        to_send.extend(message.filter(|m| !own_only || m.from == me).map(|m| m.raw.clone()));
    }
    RecoveryQueue(to_send)
}

/// Extracts the encapsulated messages, and stores those of this node's old ring in its sort queue.
/// The others belong to the old rings of other members.
fn decapsulate_into(
    ctx: &mut NodeContext,
    new_queue: &SortQueue,
    install_seq: u32,
    old_ring: &mut RingState,
) {
    let end = earlier(new_queue.aru, install_seq);
    let mut seq = origin();
    while before(seq, end) {
        seq = seq.wrapping_add(1);
        let Some(outer) = new_queue.get(seq).filter(|outer| outer.encapsulated) else { continue };
        match Mcast::decode(&outer.raw.slice(MCAST_LEN..)) {
            Ok(inner) if inner.ring == old_ring.id && !old_ring.members.is_empty() => {
                old_ring.insert(inner);
            }
            Ok(_) => {}
            Err(error) => ctx.drop_message(format_args!("recovered message: {error}")),
        }
    }
}

/// Logs the new membership in upstream's format, and the nodes that left without a leave message.
fn log_new_membership(
    ctx: &mut NodeContext,
    joined: &BTreeSet<Node>,
    left: &BTreeSet<Node>,
    failed: &BTreeSet<Node>,
) {
    let list = |label: &str, nodes: &BTreeSet<Node>| {
        let ids: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
        if ids.is_empty() { ids } else { format!(" {label}:{ids}") }
    };
    let RingId { rep, seq } = ctx.ring_id;
    let (joined, left_ids) = (list("joined", joined), list("left", left));
    let text =
        format!("A new membership ({:x}.{seq:x}) was formed. Members{joined}{left_ids}", rep.0);
    ctx.log(Level::Notice, text);
    let failed = list("failed", failed);
    if !failed.is_empty() {
        ctx.log(Level::Notice, format!("Failed to receive the leave message.{failed}"));
    }
}
