//! Processing of the regular token, which is the same in the RECOVERY and OPERATIONAL states.
//!
//! A *visit* is one stay of the token at this node. During a visit the node retransmits the
//! messages that other members have requested, adds its own retransmission requests, sends new
//! messages as far as flow control allows, and updates the token's aru.
//!
//! An idle ring slows its token down in two stages [TOTEM-14]. The ring is *quiet* after a few
//! visits without a new message, and the representative then lets the token *rest* briefly in each
//! rotation. After `seqno_unchanged_const` such visits it *holds* the token, as upstream does.

use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::Mono;
use sansio::cluster::{Node, RingId};

use super::sort_queue::{QUEUE_SPAN, SortQueue};
use super::{NodeContext, Timer};
use crate::message::{HoldCancel, MAX_RETRANSMITS, Mcast, OrfToken, RetransmitItem};
use crate::seq::{advance, before, before_or_at, origin};

/// The number of visits without a new message after which a ring is quiet [TOTEM-14].
const QUIET_VISITS: u32 = 4;
/// The same for a large ring, where each rotation costs more.
const QUIET_VISITS_IF_LARGE: u32 = 2;

/// The state that a node keeps about one ring's token between visits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TokenCirculation {
    pub(crate) ring: RingId,
    /// The next member in the ring, to which this node forwards the token.
    successor: Node,
    /// The `token_seq` of the last token that this node used. It identifies duplicates.
    token_seq: u32,
    /// The token's `seq` when it last arrived.
    last_seq: u32,
    /// The number of consecutive visits at which the token's `seq` had not changed.
    seq_unchanged: u32,
    /// Whether the ring has so many members that its token rests sooner and longer.
    pub(crate) is_large: bool,
    /// Whether the representative holds the token. Other members infer this from `seq_unchanged`.
    is_held: bool,
    /// Whether this node is holding the token, which is then in `last_sent_token`.
    is_held_here: bool,
    /// The token's aru when it last arrived.
    pub(crate) last_aru: u32,
    /// The number of consecutive visits at which a member's missing message kept the aru from
    /// advancing. It is compared with `fail_recv_const`.
    aru_count: u32,
    /// The encoded token as this node last forwarded it, for retransmission. Until the first visit
    /// this is the commit token.
    last_sent_token: Bytes,
    /// This node's contribution to the token's `fcc`: the messages that it sent in its last visit.
    last_mcast_count: u32,
    /// This node's contribution to the token's `backlog`.
    last_backlog: u32,
}

pub(crate) enum VisitOutcome {
    /// The updated token, which the caller must pass to [`TokenCirculation::forward_token`].
    Forward(OrfToken),
    /// This node has kept the aru from advancing for more than `fail_recv_const` visits.
    FailedToReceive,
    /// The token was dropped because its sequence number is out of range.
    InvalidToken,
}

/// Supplies the new messages of a visit: queued frames in OPERATIONAL, and encapsulated messages of
/// the old ring in RECOVERY.
pub(crate) trait MessageSource {
    /// The number of messages that are waiting to be sent.
    fn backlog(&self, ctx: &NodeContext) -> u32;
    /// Removes the next waiting message and gives it the sequence number `seq`.
    fn next_message(&mut self, ctx: &mut NodeContext, ring: RingId, seq: u32) -> Option<Mcast>;
}

impl TokenCirculation {
    pub(crate) fn new(ring: RingId, successor: Node, last_sent_token: Bytes) -> Self {
        Self {
            ring,
            successor,
            // This precedes the first token's `token_seq`.
            token_seq: origin().wrapping_sub(1),
            last_seq: origin(),
            seq_unchanged: 0,
            is_large: false,
            is_held: false,
            is_held_here: false,
            last_aru: origin(),
            aru_count: 0,
            last_sent_token,
            last_mcast_count: 0,
            last_backlog: 0,
        }
    }

    /// Creates and sends the first token of a ring. Only the representative does this.
    pub(crate) fn start(&mut self, ctx: &mut NodeContext, now: Mono, retrans_flg: bool) {
        let token = OrfToken {
            seq: origin(),
            token_seq: origin(),
            aru: origin().wrapping_sub(1),
            aru_addr: ctx.me.0,
            ring: self.ring,
            backlog: 0,
            fcc: 0,
            retrans_flg,
            retransmits: Vec::new(),
        };
        self.send(ctx, now, &token, true);
        ctx.arm_token(now);
        ctx.arm_retransmit(now);
    }

    /// Returns whether the token belongs to this ring and is newer than the last one that this node
    /// used. If so, it also updates the count by which an idle ring is recognized.
    pub(crate) fn accept(&mut self, ctx: &mut NodeContext, now: Mono, token: &OrfToken) -> bool {
        let is_duplicate = before_or_at(token.token_seq, self.token_seq);
        if token.ring != self.ring || is_duplicate {
            return false;
        }
        if token.seq == self.last_seq {
            self.seq_unchanged = self.seq_unchanged.saturating_add(1);
            // [TOTEM-11] Other rings cannot detect an idle ring by its messages, so it needs merge
            // detect messages.
            let merge = std::time::Duration::from_millis(ctx.timing.merge_ms.into());
            ctx.timers.arm_if_idle(Timer::Merge, now + merge);
        } else {
            self.seq_unchanged = 0;
            ctx.timers.disarm(Timer::Merge);
            ctx.timers.disarm(Timer::Hold);
        }
        self.last_seq = token.seq;
        // The other members assume a hold one visit before the representative begins it, so that
        // they know when to send a hold cancel.
        let limit = ctx.timing.seqno_unchanged_const;
        let is_representative = self.ring.rep == ctx.me;
        self.is_held = if is_representative {
            self.seq_unchanged > limit
        } else {
            self.seq_unchanged >= limit
        };
        true
    }

    /// [TOTEM-14] Whether the token may rest here: this node is the representative, the ring is
    /// quiet but not yet idle enough for a hold, every member has every message, and this node has
    /// nothing to send.
    pub(crate) fn may_rest(&self, ctx: &NodeContext, token: &OrfToken) -> bool {
        let is_done = token.aru == token.seq && token.retransmits.is_empty();
        let quiet = if self.is_large { QUIET_VISITS_IF_LARGE } else { QUIET_VISITS };
        let is_quiet = self.seq_unchanged >= quiet && !self.is_held;
        self.ring.rep == ctx.me && is_quiet && is_done && ctx.send_queues.backlog() == 0
    }

    /// Performs one visit, in the order that the module header describes.
    pub(crate) fn visit(
        &mut self,
        ctx: &mut NodeContext,
        now: Mono,
        mut token: OrfToken,
        (members, sort_queue): (&BTreeSet<Node>, &mut SortQueue),
        source: &mut impl MessageSource,
    ) -> VisitOutcome {
        // [TOTEM-2] The wrapping subtraction also rejects a sequence number below the local aru.
        if token.seq.wrapping_sub(sort_queue.aru) >= QUEUE_SPAN {
            ctx.drop_message("the token's sequence is outside this ring's window");
            return VisitOutcome::InvalidToken;
        }
        self.sanitize(&mut token, members, sort_queue);
        let last_aru = std::mem::replace(&mut self.last_aru, token.aru);
        let backlog = source.backlog(ctx);
        ctx.stats.token_received(now, backlog);
        ctx.ring_end.on_token(now);
        // Retransmissions count against flow control, and take precedence over new messages.
        let mut allowed = self.flow_control_limit(ctx, &token, backlog);
        let retransmitted = self.retransmit_requested(ctx, now, &mut token, sort_queue, allowed);
        allowed -= retransmitted;
        self.request_retransmissions(ctx, &mut token, sort_queue);
        // With this option, the token keeps circulating while any member lacks a message.
        let cancel = ctx.timing.cancel_token_hold_on_retransmit;
        if cancel && (retransmitted > 0 || !token.retransmits.is_empty()) {
            self.is_held = false;
        }
        allowed = limit_to_queue_span(ctx, &token, sort_queue, allowed);
        let new = self.send_new(ctx, now, &mut token, sort_queue, source, allowed);
        self.update_flow_control(&mut token, retransmitted + new, backlog);
        if self.update_aru(ctx, &mut token, sort_queue.aru, last_aru) {
            return VisitOutcome::FailedToReceive;
        }
        debug_assert!(retransmitted + new <= ctx.timing.max_messages);
        debug_assert!(token.retransmits.len() <= MAX_RETRANSMITS);
        debug_assert!(
            !before(sort_queue.aru, token.aru),
            "safe delivery relies on the token's aru covering only what this node has"
        );
        // From here on, a retransmission of this token is recognized as a duplicate.
        self.token_seq = token.token_seq;
        advance(&mut token.token_seq);
        VisitOutcome::Forward(token)
    }

    /// [TOTEM-16] Continues a visit whose token has not been forwarded yet. Returns whether flow
    /// control leaves room for more messages.
    pub(crate) fn send_more(
        &mut self,
        ctx: &mut NodeContext,
        now: Mono,
        token: &mut OrfToken,
        sort_queue: &mut SortQueue,
        source: &mut impl MessageSource,
    ) -> bool {
        let own_limit = ctx.timing.max_messages.saturating_sub(self.last_mcast_count);
        let limit = own_limit.min(ctx.timing.effective_window_size().saturating_sub(token.fcc));
        let allowed = limit_to_queue_span(ctx, token, sort_queue, limit);
        let was_complete = token.aru == token.seq;
        let sent = self.send_new(ctx, now, token, sort_queue, source, allowed);
        self.update_flow_control(token, self.last_mcast_count + sent, self.last_backlog);
        // The token's aru may advance only if no member was missing a message.
        if was_complete {
            token.aru = sort_queue.aru;
        }
        sent < allowed
    }

    /// [TOTEM-2] Removes values that no member can have put into the token. No member would remove
    /// them either, so they would stall the ring permanently.
    fn sanitize(&self, token: &mut OrfToken, members: &BTreeSet<Node>, sort_queue: &SortQueue) {
        // Only the node in `aru_addr` may raise the aru, so it must be a member.
        if !members.contains(&Node(token.aru_addr)) {
            token.aru_addr = 0;
        }
        // No member can lack a message that was released here, or that has not been sent yet.
        token.retransmits.retain(|item| {
            let may_be_missing =
                before(sort_queue.released(), item.seq) && before_or_at(item.seq, token.seq);
            item.ring == self.ring && may_be_missing
        });
        // After rotations without a new message, `fcc` counts only retransmissions, so a value this
        // large is forged. `update_flow_control` then subtracts `last_mcast_count` again.
        if self.seq_unchanged > 2 && token.fcc > QUEUE_SPAN {
            token.fcc = self.last_mcast_count;
        }
    }

    /// The number of messages that this node may send in this visit. It is at most `max_messages`,
    /// at most what the last rotation left of `window_size`, and at most this node's share of
    /// `window_size` in proportion to the backlogs.
    fn flow_control_limit(&self, ctx: &NodeContext, token: &OrfToken, backlog: u32) -> u32 {
        let window_size = ctx.timing.effective_window_size();
        // `fcc` can wrap below zero after `sanitize` has reset it.
        let in_flight = if token.fcc > u32::MAX - QUEUE_SPAN { 0 } else { token.fcc };
        let allowed = ctx.timing.max_messages.min(window_size.saturating_sub(in_flight));
        let total = token.backlog.wrapping_add(backlog).wrapping_sub(self.last_backlog);
        if total == 0 {
            return allowed;
        }
        let share = u64::from(window_size) * u64::from(self.last_backlog) / u64::from(total);
        match u32::try_from(share) {
            Ok(share) if share > 0 => allowed.min(share),
            _ => allowed,
        }
    }

    /// Retransmits up to `allowed` of the requested messages and removes their requests from the
    /// token. Requests for messages that this node lacks stay for the next member. Returns the
    /// number of messages sent.
    fn retransmit_requested(
        &self,
        ctx: &mut NodeContext,
        now: Mono,
        token: &mut OrfToken,
        sort_queue: &SortQueue,
        allowed: u32,
    ) -> u32 {
        if token.retransmits.is_empty() {
            return 0;
        }
        let list: Vec<String> = token.retransmits.iter().map(|i| format!("{:x}", i.seq)).collect();
        ctx.log_retransmit_list(now, &list.join(" "));
        let mut retransmitted = 0;
        token.retransmits.retain(|item| {
            let message = if retransmitted < allowed { sort_queue.get(item.seq) } else { None };
            if let Some(message) = message {
                ctx.stats.mcast_retx += 1;
                ctx.send_ring(now, message.raw.clone());
                retransmitted += 1;
            }
            message.is_none()
        });
        retransmitted
    }

    /// Adds retransmission requests for the messages that this node lacks. A message is requested
    /// only when it has been missing for `miss_count_const` visits, because it may merely be slower
    /// than the token.
    fn request_retransmissions(
        &self,
        ctx: &NodeContext,
        token: &mut OrfToken,
        sort_queue: &mut SortQueue,
    ) {
        let mut seq = sort_queue.aru;
        while token.retransmits.len() < MAX_RETRANSMITS && before(seq, token.seq) {
            seq = seq.wrapping_add(1);
            if !sort_queue.in_range(seq) {
                break;
            }
            let is_missing = sort_queue.get(seq).is_none();
            if !is_missing || sort_queue.record_miss(seq) < ctx.timing.miss_count_const {
                continue;
            }
            if !token.retransmits.iter().any(|item| item.seq == seq) {
                token.retransmits.push(RetransmitItem { ring: self.ring, seq });
            }
        }
    }

    /// Sends up to `allowed` new messages, and returns their number.
    fn send_new(
        &self,
        ctx: &mut NodeContext,
        now: Mono,
        token: &mut OrfToken,
        sort_queue: &mut SortQueue,
        source: &mut impl MessageSource,
        allowed: u32,
    ) -> u32 {
        for sent in 0..allowed {
            let seq = token.seq.wrapping_add(1);
            let Some(mcast) = source.next_message(ctx, self.ring, seq) else { return sent };
            advance(&mut token.seq);
            ctx.stats.mcast_tx += 1;
            ctx.send_ring(now, mcast.raw.clone());
            // A node does not receive its own messages, so it stores them when it sends them.
            sort_queue.store(mcast);
        }
        allowed
    }

    /// Replaces this node's previous contributions to the token's `fcc` and `backlog`, which are
    /// sums over all members.
    fn update_flow_control(&mut self, token: &mut OrfToken, sent: u32, backlog: u32) {
        token.fcc = token.fcc.wrapping_add(sent).wrapping_sub(self.last_mcast_count);
        token.backlog = token.backlog.wrapping_add(backlog).wrapping_sub(self.last_backlog);
        self.last_mcast_count = sent;
        self.last_backlog = backlog;
    }

    /// Updates the token's aru from the local `aru`. Returns whether this node has failed to
    /// receive, which means that it has kept the aru from advancing for more than `fail_recv_const`
    /// visits.
    fn update_aru(
        &mut self,
        ctx: &NodeContext,
        token: &mut OrfToken,
        aru: u32,
        last_aru: u32,
    ) -> bool {
        // Any member may lower the aru. Only the member that lowered it may raise it again, unless
        // no member is recorded as lacking a message.
        if before(aru, token.aru) || token.aru_addr == ctx.me.0 || token.aru_addr == 0 {
            token.aru = aru;
            token.aru_addr = if aru == token.seq { 0 } else { ctx.me.0 };
        }
        let is_stuck = token.aru == last_aru && token.aru_addr != 0;
        self.aru_count = if is_stuck { self.aru_count + 1 } else { 0 };
        self.aru_count > ctx.timing.fail_recv_const && token.aru_addr == ctx.me.0
    }

    /// Forwards the token, unless this node is the representative of an idle ring and holds it.
    /// Restarts the token timers in both cases.
    pub(crate) fn forward_token(&mut self, ctx: &mut NodeContext, now: Mono, token: &OrfToken) {
        let holds = self.is_held && self.ring.rep == ctx.me;
        self.send(ctx, now, token, !holds);
        self.is_held_here = holds;
        ctx.arm_token(now);
        ctx.arm_retransmit(now);
        if holds {
            ctx.arm(now, Timer::Hold, ctx.timing.hold_ms);
        }
        match ctx.timing.heartbeat().filter(|_| !holds) {
            Some(timeout) => ctx.timers.arm(Timer::Heartbeat, now + timeout),
            None => ctx.timers.disarm(Timer::Heartbeat),
        }
    }

    /// Encodes the token and saves it for retransmission. It is sent only if `forward` is set.
    fn send(&mut self, ctx: &mut NodeContext, now: Mono, token: &OrfToken, forward: bool) {
        self.last_sent_token = token.encode(ctx.me, self.successor);
        ctx.stats.token_sent(now);
        if forward {
            ctx.send_node(now, self.successor, self.last_sent_token.clone());
        }
    }

    /// Sends the saved token, either because it may have been lost or to end a hold.
    pub(crate) fn resend_token(&mut self, ctx: &mut NodeContext, now: Mono) {
        self.is_held_here = false;
        ctx.send_node(now, self.successor, self.last_sent_token.clone());
    }

    /// Sends a hold cancel if the token may be held or resting. Called when this node has something
    /// to send.
    pub(crate) fn request_token(&mut self, ctx: &mut NodeContext, now: Mono) {
        // The representative may have counted one more visit than this node. That matters in a
        // large ring, whose rests are long.
        let quiet = if self.is_large { QUIET_VISITS_IF_LARGE - 1 } else { QUIET_VISITS };
        if self.is_held || self.seq_unchanged >= quiet {
            self.cancel_hold(ctx, now);
        }
    }

    pub(crate) fn cancel_hold(&mut self, ctx: &mut NodeContext, now: Mono) {
        (self.is_held, self.seq_unchanged) = (false, 0);
        ctx.stats.token_hold_cancel_tx += 1;
        let cancel = HoldCancel { ring: self.ring }.encode(ctx.me);
        // Only the representative needs the hold cancel, and it would wake up every other receiver.
        if self.is_large {
            ctx.send_node(now, self.ring.rep, cancel);
        } else {
            ctx.send_all_and_self(now, cancel);
        }
    }

    /// Handles a hold cancel: a member has something to send, so a held token is released.
    pub(crate) fn on_hold_cancel(&mut self, ctx: &mut NodeContext, now: Mono, ring: RingId) {
        if ring != self.ring {
            return;
        }
        self.seq_unchanged = 0;
        if self.is_held_here {
            self.resend_token(ctx, now);
            ctx.arm_retransmit(now);
        }
    }
}

/// Returns `allowed`, or 0 if further messages could overflow the sort queue of the slowest member.
/// That member has at least the messages that this node has released.
fn limit_to_queue_span(
    ctx: &NodeContext,
    token: &OrfToken,
    sort_queue: &SortQueue,
    allowed: u32,
) -> u32 {
    let headroom = allowed.saturating_add(ctx.timing.effective_window_size());
    let end = sort_queue.released().wrapping_add(QUEUE_SPAN.saturating_sub(headroom));
    if before(end, token.seq) { 0 } else { allowed }
}
