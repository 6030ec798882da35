//! A standing ring: messages are sent, ordered and delivered.

use std::time::Duration;

use sansio::Mono;
use sansio::cluster::{Node, RingId};
use sansio::edge::Level;

use super::circulation::{Circulation, Source, Visit};
use super::gather::{Cause, Gather, Lists};
use super::context::Upward;
use super::streak::SendingStreak;
use super::sort_queue::History;
use super::{Phase, Station, Timer};
use crate::message::{Join, Mcast, MergeDetect, OrfToken, Place};
use crate::seq::earlier;

/// The data of the phase.
#[derive(Clone, Debug)]
pub(crate) struct Operational {
    pub(crate) ring: History,
    pub(crate) circulation: Circulation,
    /// The token, while it waits here.
    lingering: Option<(OrfToken, For)>,
    streak: SendingStreak,
}

/// What a token waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum For {
    /// More messages of who sends many here.
    More,
    /// Any message of anybody.
    Anything,
    /// The next message of a streak, until this time at most. The token has been used already.
    Next(Mono),
}

/// How long the token waits for more messages of somebody who sends many: a
/// rotation costs all members about as much. A fraction of a millisecond is far
/// below every timeout, and who sends one message at a time is not waited for.
const LINGER: Duration = Duration::from_micros(200);

/// How long the token of a quiet ring rests at each rotation: nobody waits for it, as
/// who has something to send says so; a member that does not, the reference's, waits no longer.
const REST: Duration = Duration::from_millis(1);

/// How long a streak may keep the token in one visit.
const STREAK_VISIT: Duration = Duration::from_millis(1);

/// From this many members on, the token rests for [`REST`] times their number.
const LARGE_RING: usize = 6;

/// New messages come out of the queues of the services.
struct Queues;

impl Source for Queues {
    fn backlog(&self, st: &Station) -> u32 {
        st.lanes.backlog()
    }

    fn next(&mut self, st: &mut Station, ring: RingId, seq: u32) -> Option<Mcast> {
        let frame = st.lanes.next_frame()?;
        let number = st.number;
        st.number = number.wrapping_add(1);
        let place = Place { node: st.me, ring, seq, number, safe: frame.safe, encapsulated: false };
        Some(Mcast::compose(&place, frame.body.len(), |raw| raw.extend_from_slice(&frame.body)))
    }
}

/// Whether as much waits as may be sent in one visit.
fn is_backlog_full(st: &Station) -> bool {
    st.lanes.backlog() >= st.timing.max_messages
}

impl Operational {
    pub(crate) fn enter(st: &mut Station, ring: History, mut circulation: Circulation) -> Phase {
        circulation.is_large = ring.members.len() >= LARGE_RING;
        st.stats.operational_entered += 1;
        st.stats.continuous_gather = 0;
        st.log(Level::Debug, "entering OPERATIONAL state");
        let mut operational =
            Self { ring, circulation, lingering: None, streak: SendingStreak::default() };
        operational.deliver(st);
        Phase::Operational(Box::new(operational))
    }

    fn gather(self, st: &mut Station, now: Mono, cause: Cause) -> Phase {
        let lists = Lists::of(&self.ring.members);
        Gather::enter(st, now, self.ring, lists, cause)
    }

    /// Gathers with a node that is in another ring.
    fn gather_with(self, st: &mut Station, now: Mono, from: Node, cause: Cause) -> Phase {
        if st.exclusions.ignores(now, from) {
            return Phase::Operational(Box::new(self));
        }
        let mut lists = Lists::of(&self.ring.members);
        lists.procs.insert(from);
        Gather::enter(st, now, self.ring, lists, cause)
    }

    pub(crate) fn timeout(mut self: Box<Self>, st: &mut Station, now: Mono, timer: Timer) -> Phase {
        match timer {
            Timer::Token | Timer::Heartbeat => {
                st.stats.operational_token_lost += 1;
                let (token_ms, consensus_ms) = (st.timing.token_ms, st.timing.consensus_ms);
                st.log(
                    Level::Notice,
                    format!(
                        "A processor failed, forming new configuration: token timed out \
                         ({token_ms}ms), waiting {consensus_ms}ms for consensus."
                    ),
                );
                return self.gather(st, now, Cause::TokenLostInOperational);
            }
            Timer::Retransmit => {
                self.circulation.send_last(st, now);
                st.arm_retransmit(now);
            }
            Timer::Linger => return self.use_lingering(st, now),
            Timer::Hold => self.circulation.send_last(st, now),
            Timer::Merge => self.detect_others(st, now),
            _ => {}
        }
        Phase::Operational(self)
    }

    fn detect_others(&self, st: &mut Station, now: Mono) {
        if self.ring.id.rep == st.me && !st.exclusions.is_silent(now) {
            st.stats.memb_merge_detect_tx += 1;
            let detect = MergeDetect { from: st.me, ring: self.ring.id };
            st.send_all(now, detect.encode());
        }
    }

    pub(crate) fn token(
        mut self: Box<Self>,
        st: &mut Station,
        now: Mono,
        token: OrfToken,
    ) -> Phase {
        if !self.circulation.accept(st, now, &token) {
            return Phase::Operational(self);
        }
        // One that waits is replaced: it may be the same, and used twice two
        // messages would get one sequence.
        self.lingering = None;
        st.timers.disarm(Timer::Linger);
        let expects_more = std::mem::take(&mut st.expects_more);
        if expects_more || !token.retransmits.is_empty() {
            self.streak.end();
        }
        let (reason, time) = if expects_more && !is_backlog_full(st) && token.retransmits.is_empty()
        {
            (For::More, LINGER)
        } else if self.circulation.may_rest(st, &token) {
            (For::Anything, self.rest(st))
        } else {
            return self.use_token(st, now, token);
        };
        self.lingering = Some((token, reason));
        st.timers.arm(Timer::Linger, now + time);
        Phase::Operational(self)
    }

    /// [TOTEM-14] The rest ends before the previous member would retransmit the token.
    fn rest(&self, st: &Station) -> Duration {
        let members = u32::try_from(self.ring.members.len()).unwrap_or(u32::MAX);
        let longest = Duration::from_millis(st.timing.hold_ms.into());
        if self.circulation.is_large { (REST * members).min(longest) } else { REST }
    }

    /// Something is to be sent. The token is used if it is here and has waited for just
    /// that; if it is not here, it shall come.
    pub(crate) fn submitted(mut self: Box<Self>, st: &mut Station, now: Mono) -> Phase {
        match self.lingering {
            Some((_, For::More)) if !is_backlog_full(st) => Phase::Operational(self),
            Some((_, For::Next(until))) => self.continue_streak(st, now, until),
            Some(_) => self.use_lingering(st, now),
            None => {
                self.circulation.hurry(st, now);
                Phase::Operational(self)
            }
        }
    }

    /// Somebody has something to send.
    pub(crate) fn hold_cancelled(
        mut self: Box<Self>,
        st: &mut Station,
        now: Mono,
        ring: RingId,
    ) -> Phase {
        self.circulation.hold_cancelled(st, now, ring);
        match self.lingering {
            Some((_, For::Anything)) if ring == self.ring.id => self.use_lingering(st, now),
            _ => Phase::Operational(self),
        }
    }

    /// [TOTEM-16] Sends without a rotation of the token.
    fn continue_streak(mut self: Box<Self>, st: &mut Station, now: Mono, until: Mono) -> Phase {
        let Some((token, _)) = &mut self.lingering else { return Phase::Operational(self) };
        let seq = token.seq;
        let has_room =
            self.circulation.send_more(st, now, token, &mut self.ring.window, &mut Queues);
        let continues = self.streak.on_sent(now, seq, token.seq) && has_room;
        self.deliver(st);
        if !continues {
            return self.use_lingering(st, now);
        }
        st.timers.arm(Timer::Linger, until);
        Phase::Operational(self)
    }

    fn use_lingering(mut self: Box<Self>, st: &mut Station, now: Mono) -> Phase {
        st.timers.disarm(Timer::Linger);
        match self.lingering.take() {
            Some((token, For::Next(_))) => {
                self.circulation.pass(st, now, &token);
                Phase::Operational(self)
            }
            Some((token, _)) => self.use_token(st, now, token),
            None => Phase::Operational(self),
        }
    }

    fn use_token(mut self: Box<Self>, st: &mut Station, now: Mono, token: OrfToken) -> Phase {
        self.settle_safe(token.aru);
        let (seq, ring) = (token.seq, (&self.ring.members, &mut self.ring.window));
        match self.circulation.visit(st, now, token, ring, &mut Queues) {
            Visit::GoesOn(token) if self.streak.on_sent(now, seq, token.seq) => {
                self.lingering = Some((token, For::Next(now + STREAK_VISIT)));
                st.timers.arm(Timer::Linger, now + LINGER);
                self.deliver(st);
            }
            Visit::GoesOn(token) => {
                // Passing it on before delivery keeps the ring fast.
                self.circulation.pass(st, now, &token);
                self.deliver(st);
            }
            Visit::Refused => {}
            Visit::FailedToReceive => {
                let lists = Lists::of(&self.ring.members);
                return Gather::failed_to_receive(st, now, self.ring, lists);
            }
        }
        Phase::Operational(self)
    }

    /// [TOTEM-5] What the token said at two visits everybody has: in between it
    /// was with every member, and each lowers it to what it has. That much
    /// nobody will ask for again.
    fn settle_safe(&mut self, aru: u32) {
        let weak = sansio::mutant::active("TOTEM-5/weaken");
        let both = if weak { aru } else { earlier(aru, self.circulation.last_aru) };
        let safe = earlier(both, self.ring.window.aru);
        if crate::seq::before(self.ring.safe, safe) {
            self.ring.safe = safe;
        }
        self.ring.window.release_to(earlier(self.ring.safe, self.ring.delivered));
    }

    fn deliver(&mut self, st: &mut Station) {
        while let Some(mcast) = self.ring.next_in_order() {
            st.hand_up(Upward::Message(mcast));
        }
    }

    pub(crate) fn mcast(mut self: Box<Self>, st: &mut Station, now: Mono, mcast: Mcast) -> Phase {
        if mcast.ring != self.ring.id {
            if mcast.from == st.me || self.is_stale(mcast.from, mcast.ring) {
                st.stats.rx_msg_dropped += 1;
                return Phase::Operational(self);
            }
            return self.gather_with(st, now, mcast.from, Cause::ForeignMessage);
        }
        if !mcast.encapsulated && self.ring.insert(mcast) {
            self.deliver(st);
        }
        Phase::Operational(self)
    }

    pub(crate) fn merge_detect(
        self: Box<Self>,
        st: &mut Station,
        now: Mono,
        detect: &MergeDetect,
    ) -> Phase {
        if detect.ring == self.ring.id || self.is_stale(detect.from, detect.ring) {
            return Phase::Operational(self);
        }
        self.gather_with(st, now, detect.from, Cause::Merge)
    }

    /// Whether a member sent this before it came into this ring: late or
    /// repeated, and no sign of another ring.
    fn is_stale(&self, from: Node, ring: RingId) -> bool {
        self.ring.members.contains(&from) && ring.seq < self.ring.id.seq
    }

    /// A node gathers. Who takes this node for failed forms a ring without it,
    /// and finds this one later by merge detection.
    pub(crate) fn join(self: Box<Self>, st: &mut Station, now: Mono, join: &Join) -> Phase {
        let late = self.ring.members.contains(&join.from) && join.ring_seq < self.ring.id.seq;
        if join.failed_list.contains(&st.me) || late {
            return Phase::Operational(self);
        }
        let lists = Lists::of(&self.ring.members);
        Gather::enter_on_join(st, now, self.ring, lists, join, Cause::JoinInOperational)
    }
}
