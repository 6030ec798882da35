//! Routes messages and timeouts to the current state of the membership protocol.

use sansio::Mono;
use sansio::edge::Level;

use super::commit::Commit;
use super::gather::{Gather, GatherCause, MembershipLists};
use super::operational::Operational;
use super::recovery::Recovery;
use super::sort_queue::RingState;
use super::{NodeContext, Timer};
use crate::message::{Join, MAX_NODES, Message};

/// The state of the membership protocol, with the data of that state.
#[derive(Clone, Debug)]
pub(crate) enum Phase {
    /// Waiting for the first reservation to be durable and for the interface to come up.
    Starting(Box<RingState>),
    Gather(Box<Gather>),
    Commit(Box<Commit>),
    Recovery(Box<Recovery>),
    Operational(Box<Operational>),
    Stopped,
}

impl Phase {
    /// Checks what holds after each event. It does nothing in a release build.
    pub(super) fn check_invariants(&self, ctx: &NodeContext) {
        match self {
            Phase::Starting(_) | Phase::Stopped => return,
            Phase::Gather(gather) => gather.check_invariants(ctx),
            Phase::Commit(commit) => commit.check_invariants(ctx),
            Phase::Recovery(recovery) => recovery.check_invariants(ctx),
            Phase::Operational(operational) => operational.check_invariants(ctx),
        }
        ctx.check_invariants();
        if !matches!(self, Phase::Gather(_)) {
            debug_assert!(ctx.is_armed(Timer::Token), "the loss of the token must be detected");
            debug_assert!(!Timer::GATHER_TIMERS.iter().any(|timer| ctx.is_armed(*timer)));
        }
    }

    /// Enters GATHER for the first time, once the reservation is durable and the interface has been
    /// up.
    pub(super) fn start(self, ctx: &mut NodeContext, now: Mono) -> Phase {
        match self {
            Phase::Starting(no_ring) if ctx.was_interface_up && ctx.has_reservation() => {
                ctx.timers.disarm(Timer::Reservation);
                Gather::enter(
                    ctx,
                    now,
                    *no_ring,
                    MembershipLists::default(),
                    GatherCause::InterfaceChange,
                )
            }
            other => other,
        }
    }

    /// Returns the last installed ring and the lists with which GATHER would start, or `None` if
    /// the protocol is not running.
    pub(super) fn into_gather_state(self) -> Option<(RingState, MembershipLists)> {
        match self {
            Phase::Gather(gather) => Some((gather.old_ring, gather.lists)),
            Phase::Commit(commit) => Some((commit.old_ring, commit.lists)),
            Phase::Recovery(recovery) => Some((recovery.old_ring, recovery.lists)),
            Phase::Operational(operational) => {
                let lists = MembershipLists::from_members(&operational.ring.members);
                Some((operational.ring, lists))
            }
            Phase::Starting(_) | Phase::Stopped => None,
        }
    }

    /// Enters GATHER from COMMIT, RECOVERY or OPERATIONAL.
    pub(super) fn restart_gather(
        self,
        ctx: &mut NodeContext,
        now: Mono,
        cause: GatherCause,
    ) -> Phase {
        if matches!(self, Phase::Starting(_) | Phase::Stopped | Phase::Gather(_)) {
            return self;
        }
        let Some((old_ring, lists)) = self.into_gather_state() else { return Phase::Stopped };
        Gather::enter(ctx, now, old_ring, lists, cause)
    }

    pub(super) fn on_timeout(self, ctx: &mut NodeContext, now: Mono, timer: Timer) -> Phase {
        match self {
            Phase::Starting(_) if timer == Timer::Reservation => {
                if !ctx.has_reservation() {
                    let text = "Waiting for the ring ID to be written before joining the cluster. \
                                Check the disk of the state directory";
                    ctx.log(Level::Warning, text);
                }
                self
            }
            Phase::Gather(gather) => gather.on_timeout(ctx, now, timer),
            Phase::Commit(commit) => commit.on_timeout(ctx, now, timer),
            Phase::Recovery(recovery) => recovery.on_timeout(ctx, now, timer),
            Phase::Operational(operational) => operational.on_timeout(ctx, now, timer),
            Phase::Starting(_) | Phase::Stopped => self,
        }
    }

    pub(super) fn on_message(self, ctx: &mut NodeContext, now: Mono, message: Message) -> Phase {
        match message {
            Message::Join(join) => self.on_join(ctx, now, &join),
            Message::Token(token) => match self {
                Phase::Operational(operational) => operational.on_token(ctx, now, token),
                Phase::Recovery(recovery) => recovery.on_token(ctx, now, token),
                other => other,
            },
            Message::Mcast(mcast) => match self {
                Phase::Operational(operational) => operational.on_mcast(ctx, now, mcast),
                Phase::Recovery(mut recovery) => {
                    recovery.on_mcast(ctx, mcast);
                    Phase::Recovery(recovery)
                }
                Phase::Gather(gather) => gather.on_mcast(ctx, now, mcast),
                Phase::Commit(_) => {
                    ctx.stats.rx_msg_dropped += 1;
                    self
                }
                Phase::Starting(_) | Phase::Stopped => self,
            },
            Message::MergeDetect(detect) => match self {
                Phase::Operational(operational) => operational.on_merge_detect(ctx, now, &detect),
                Phase::Gather(gather) if detect.ring != ctx.ring_id => gather.on_foreign_message(
                    ctx,
                    now,
                    detect.from,
                    GatherCause::MergeWhileGathering,
                ),
                other => other,
            },
            Message::Commit(token) => match self {
                Phase::Gather(gather) => gather.on_commit_token(ctx, now, token),
                Phase::Commit(commit) => commit.on_commit_token(ctx, now, token),
                Phase::Recovery(mut recovery) => {
                    recovery.on_commit_token(ctx, now, &token);
                    Phase::Recovery(recovery)
                }
                other => other,
            },
            Message::HoldCancel(cancel) => match self {
                Phase::Operational(phase) => phase.on_hold_cancel(ctx, now, cancel.ring),
                Phase::Recovery(mut phase) => {
                    phase.circulation.on_hold_cancel(ctx, now, cancel.ring);
                    Phase::Recovery(phase)
                }
                phase => phase,
            },
        }
    }

    fn on_join(self, ctx: &mut NodeContext, now: Mono, join: &Join) -> Phase {
        if join.leaving && ctx.leave_list.len() < MAX_NODES {
            ctx.leave_list.extend(join.failed_list.last());
        }
        // [TOTEM-10] Joins that were queued during a pause are stale.
        if ctx.is_armed(Timer::IgnoreJoins) && join.from != ctx.me {
            ctx.stats.rx_msg_dropped += 1;
            return self;
        }
        if matches!(self, Phase::Starting(_) | Phase::Stopped) {
            return self;
        }
        ctx.observe_ring_seq(join.ring_seq);
        ctx.merge_backoff.on_join(ctx.me, join);
        match self {
            Phase::Gather(gather) => gather.on_join(ctx, now, join),
            Phase::Commit(commit) => commit.on_join(ctx, now, join),
            Phase::Recovery(recovery) => recovery.on_join(ctx, now, join),
            Phase::Operational(operational) => operational.on_join(ctx, now, join),
            Phase::Starting(_) | Phase::Stopped => self,
        }
    }
}
