//! The OPERATIONAL state, in which an installed ring sends, orders and delivers messages.
//!
//! Unlike upstream, a node may keep the token for a short time, which is called *lingering*.
//! [`LingerReason`] lists the cases.

use std::time::Duration;

use sansio::Mono;
use sansio::cluster::{Node, RingId};
use sansio::edge::Level;

use super::circulation::{MessageSource, TokenCirculation, VisitOutcome};
use super::context::OrderedEvent;
use super::gather::{Gather, GatherCause, MembershipLists};
use super::sort_queue::RingState;
use super::streak::SendingStreak;
use super::{NodeContext, Phase, Timer};
use crate::message::{Join, Mcast, McastHeader, MergeDetect, OrfToken};

#[derive(Clone, Debug)]
pub(crate) struct Operational {
    pub(crate) ring: RingState,
    pub(crate) circulation: TokenCirculation,
    /// The token while it lingers at this node. The `Linger` timer ends the wait.
    lingering: Option<(OrfToken, LingerReason)>,
    streak: SendingStreak,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LingerReason {
    /// [TOTEM-13] A busy local client is expected to submit more. The visit has not begun.
    MoreMessages,
    /// [TOTEM-14] The token rests until any member has something to send. The visit has not begun.
    QuietRing,
    /// [TOTEM-16] The token has been used, and waits for the next message of a streak. It must be
    /// forwarded by this time.
    Streak(Mono),
}

/// How long the token waits for a local client's next message. A rotation costs each member about
/// as much time, and the wait is far below every timeout. The token does not wait for a client that
/// sends one message at a time, unless those messages form a [`SendingStreak`].
const LINGER: Duration = Duration::from_micros(200);

/// How long the token of a quiet ring rests in each rotation. A Systole member with something to
/// send ends the rest with a hold cancel. An upstream member does not, and waits at most this long.
const REST: Duration = Duration::from_millis(1);

/// Replaces [`REST`] in a large ring without upstream members. Only a lost hold cancel then waits.
const LONG_REST: Duration = Duration::from_millis(8);

/// How long a streak may keep the token in one visit.
const MAX_STREAK_VISIT: Duration = Duration::from_millis(1);

/// In a ring with at least this many members, the token rests for [`REST`] times their number.
pub(super) const LARGE_RING_MEMBERS: usize = sansio::LARGE_CLUSTER_NODES;

/// Takes new messages from the send queues.
struct QueuedFrames;

impl MessageSource for QueuedFrames {
    fn backlog(&self, ctx: &NodeContext) -> u32 {
        ctx.send_queues.backlog()
    }

    fn next_message(&mut self, ctx: &mut NodeContext, ring: RingId, seq: u32) -> Option<Mcast> {
        let frame = ctx.send_queues.next_frame()?;
        let number = ctx.mcast_count;
        crate::seq::advance(&mut ctx.mcast_count);
        let fields =
            McastHeader { node: ctx.me, ring, seq, number, safe: frame.safe, encapsulated: false };
        Some(Mcast::compose(&fields, frame.body.len(), |raw| raw.extend_from_slice(&frame.body)))
    }
}

/// Whether enough frames are queued to fill one visit.
fn is_backlog_full(ctx: &NodeContext) -> bool {
    ctx.send_queues.backlog() >= ctx.timing.max_messages
}

impl Operational {
    pub(crate) fn enter(
        ctx: &mut NodeContext,
        ring: RingState,
        mut circulation: TokenCirculation,
    ) -> Phase {
        circulation.is_large = ring.members.len() >= LARGE_RING_MEMBERS;
        ctx.stats.operational_entered += 1;
        ctx.stats.continuous_gather = 0;
        ctx.log(Level::Debug, "entering OPERATIONAL state");
        let mut operational =
            Self { ring, circulation, lingering: None, streak: SendingStreak::default() };
        // Members that installed the ring earlier may already have sent messages in it.
        operational.deliver(ctx);
        Phase::Operational(Box::new(operational))
    }

    pub(super) fn check_invariants(&self, ctx: &NodeContext) {
        debug_assert_eq!(self.ring.id, ctx.ring_id);
        debug_assert_eq!(self.circulation.ring, ctx.ring_id);
        debug_assert!(self.ring.members.contains(&ctx.me));
        debug_assert_eq!(
            self.lingering.is_some(),
            ctx.is_armed(Timer::Linger),
            "a token lingers exactly while the timer that ends the wait is armed"
        );
    }

    fn enter_gather(self, ctx: &mut NodeContext, now: Mono, cause: GatherCause) -> Phase {
        let lists = MembershipLists::from_members(&self.ring.members);
        Gather::enter(ctx, now, self.ring, lists, cause)
    }

    /// [TOTEM-11] Enters GATHER to merge with the ring of `from`, unless attempts to merge with
    /// that node are paused [TOTEM-18].
    fn merge_with(self, ctx: &mut NodeContext, now: Mono, from: Node, cause: GatherCause) -> Phase {
        if ctx.merge_backoff.ignores(now, from) {
            return Phase::Operational(Box::new(self));
        }
        let mut lists = MembershipLists::from_members(&self.ring.members);
        lists.proc_list.insert(from);
        Gather::enter(ctx, now, self.ring, lists, cause)
    }

    pub(crate) fn on_timeout(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        timer: Timer,
    ) -> Phase {
        match timer {
            Timer::Token | Timer::Heartbeat => {
                ctx.stats.operational_token_lost += 1;
                let (token_ms, consensus_ms) = (ctx.timing.token_ms, ctx.timing.consensus_ms);
                ctx.log(
                    Level::Notice,
                    format!(
                        "A processor failed, forming new configuration: token timed out \
                         ({token_ms}ms), waiting {consensus_ms}ms for consensus."
                    ),
                );
                return self.enter_gather(ctx, now, GatherCause::TokenLostInOperational);
            }
            Timer::Retransmit => {
                self.circulation.resend_token(ctx, now);
                ctx.arm_retransmit(now);
            }
            Timer::Linger => return self.end_linger(ctx, now),
            Timer::Hold => self.circulation.resend_token(ctx, now),
            Timer::Merge => self.send_merge_detect(ctx, now),
            _ => {}
        }
        Phase::Operational(self)
    }

    /// Announces an idle ring to all nodes. Only the representative does this.
    fn send_merge_detect(&self, ctx: &mut NodeContext, now: Mono) {
        if self.ring.id.rep == ctx.me && !ctx.merge_backoff.is_silent(now) {
            ctx.stats.memb_merge_detect_tx += 1;
            let detect = MergeDetect { from: ctx.me, ring: self.ring.id };
            ctx.send_all(now, detect.encode());
        }
    }

    pub(crate) fn on_token(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        token: OrfToken,
    ) -> Phase {
        if !self.circulation.accept(ctx, now, &token) {
            return Phase::Operational(self);
        }
        // Discard a token that is still lingering, because this one may be a duplicate of it. Using
        // both would give two messages the same sequence number.
        self.lingering = None;
        ctx.timers.disarm(Timer::Linger);
        let expects_more = std::mem::take(&mut ctx.expects_more);
        if expects_more || !token.retransmits.is_empty() {
            self.streak.end();
        }
        // The token never lingers while a member waits for a retransmission.
        let (reason, time) =
            if expects_more && !is_backlog_full(ctx) && token.retransmits.is_empty() {
                (LingerReason::MoreMessages, LINGER)
            } else if self.circulation.may_rest(ctx, &token) {
                (LingerReason::QuietRing, self.rest_duration(ctx))
            } else {
                return self.use_token(ctx, now, token);
            };
        self.lingering = Some((token, reason));
        ctx.timers.arm(Timer::Linger, now + time);
        Phase::Operational(self)
    }

    /// [TOTEM-14] How long the token rests in each rotation. The rest ends before the previous
    /// member would retransmit the token.
    fn rest_duration(&self, ctx: &NodeContext) -> Duration {
        let members = u32::try_from(self.ring.members.len()).unwrap_or(u32::MAX);
        let longest = Duration::from_millis(ctx.timing.hold_ms.into());
        let each = if ctx.members_end_rests { LONG_REST } else { REST };
        if self.circulation.is_large { (each * members).min(longest) } else { REST }
    }

    /// Reacts to a newly queued message: uses the token if it is lingering here, and otherwise
    /// requests it. A token that is collecting messages waits until there are enough for a visit.
    pub(crate) fn on_submit(mut self: Box<Self>, ctx: &mut NodeContext, now: Mono) -> Phase {
        match self.lingering {
            Some((_, LingerReason::MoreMessages)) if !is_backlog_full(ctx) => {
                Phase::Operational(self)
            }
            Some((_, LingerReason::Streak(until))) => self.continue_streak(ctx, now, until),
            Some(_) => self.end_linger(ctx, now),
            None => {
                self.circulation.request_token(ctx, now);
                Phase::Operational(self)
            }
        }
    }

    /// Handles a hold cancel, which also ends a rest.
    pub(crate) fn on_hold_cancel(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        ring: RingId,
    ) -> Phase {
        self.circulation.on_hold_cancel(ctx, now, ring);
        match self.lingering {
            Some((_, LingerReason::QuietRing)) if ring == self.ring.id => self.end_linger(ctx, now),
            _ => Phase::Operational(self),
        }
    }

    /// [TOTEM-16] Sends more messages without a rotation of the token.
    fn continue_streak(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        until: Mono,
    ) -> Phase {
        let Some((token, _)) = &mut self.lingering else { return Phase::Operational(self) };
        let seq = token.seq;
        let has_room = self.circulation.send_more(
            ctx,
            now,
            token,
            &mut self.ring.sort_queue,
            &mut QueuedFrames,
        );
        let continues = self.streak.on_sent(now, seq, token.seq) && has_room;
        self.deliver(ctx);
        if !continues {
            return self.end_linger(ctx, now);
        }
        ctx.timers.arm(Timer::Linger, until);
        Phase::Operational(self)
    }

    /// Performs the postponed visit, or forwards the token if its visit has already taken place.
    fn end_linger(mut self: Box<Self>, ctx: &mut NodeContext, now: Mono) -> Phase {
        ctx.timers.disarm(Timer::Linger);
        match self.lingering.take() {
            Some((token, LingerReason::Streak(_))) => {
                self.circulation.forward_token(ctx, now, &token);
                Phase::Operational(self)
            }
            Some((token, _)) => self.use_token(ctx, now, token),
            None => Phase::Operational(self),
        }
    }

    fn use_token(mut self: Box<Self>, ctx: &mut NodeContext, now: Mono, token: OrfToken) -> Phase {
        // This must precede the visit, which overwrites `last_aru` and changes the token's aru.
        self.ring.advance_safe(token.aru, self.circulation.last_aru);
        let (seq, ring) = (token.seq, (&self.ring.members, &mut self.ring.sort_queue));
        match self.circulation.visit(ctx, now, token, ring, &mut QueuedFrames) {
            VisitOutcome::Forward(token) if self.streak.on_sent(now, seq, token.seq) => {
                self.lingering = Some((token, LingerReason::Streak(now + MAX_STREAK_VISIT)));
                ctx.timers.arm(Timer::Linger, now + LINGER);
                self.deliver(ctx);
            }
            VisitOutcome::Forward(token) => {
                // Forward the token first, so that the next member does not wait for local
                // delivery.
                self.circulation.forward_token(ctx, now, &token);
                self.deliver(ctx);
            }
            VisitOutcome::InvalidToken => {}
            VisitOutcome::FailedToReceive => {
                let lists = MembershipLists::from_members(&self.ring.members);
                return Gather::failed_to_receive(ctx, now, self.ring, lists);
            }
        }
        Phase::Operational(self)
    }

    fn deliver(&mut self, ctx: &mut NodeContext) {
        while let Some(mcast) = self.ring.next_in_order() {
            ctx.deliver_event(OrderedEvent::Message(mcast));
        }
    }

    pub(crate) fn on_mcast(
        mut self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        mcast: Mcast,
    ) -> Phase {
        if mcast.ring != self.ring.id {
            // A member's message from an earlier ring is late or duplicated. Any other sender is in
            // another ring [TOTEM-11].
            if mcast.from == ctx.me || self.is_stale(mcast.from, mcast.ring) {
                ctx.stats.rx_msg_dropped += 1;
                return Phase::Operational(self);
            }
            return self.merge_with(ctx, now, mcast.from, GatherCause::ForeignMessage);
        }
        // An encapsulated message is a late retransmission from the recovery of this ring.
        if !mcast.encapsulated && self.ring.insert(mcast) {
            self.deliver(ctx);
        }
        Phase::Operational(self)
    }

    pub(crate) fn on_merge_detect(
        self: Box<Self>,
        ctx: &mut NodeContext,
        now: Mono,
        detect: &MergeDetect,
    ) -> Phase {
        if detect.ring == self.ring.id || self.is_stale(detect.from, detect.ring) {
            return Phase::Operational(self);
        }
        self.merge_with(ctx, now, detect.from, GatherCause::Merge)
    }

    /// Whether a current member sent this message in an earlier ring. It is then late or
    /// duplicated, and no evidence of another ring.
    fn is_stale(&self, from: Node, ring: RingId) -> bool {
        self.ring.members.contains(&from) && ring.seq < self.ring.id.seq
    }

    /// Enters GATHER because another node is gathering.
    ///
    /// A member's join from before this ring is ignored. So is a join that has this node in its
    /// failed list: the sender forms a ring without this node, and merge detection finds it later.
    pub(crate) fn on_join(self: Box<Self>, ctx: &mut NodeContext, now: Mono, join: &Join) -> Phase {
        let is_stale = self.ring.members.contains(&join.from) && join.ring_seq < self.ring.id.seq;
        if join.failed_list.contains(&ctx.me) || is_stale {
            return Phase::Operational(self);
        }
        let lists = MembershipLists::from_members(&self.ring.members);
        Gather::enter_on_join(ctx, now, self.ring, lists, join, GatherCause::JoinInOperational)
    }
}
