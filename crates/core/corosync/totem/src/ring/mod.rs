//! The single ring protocol: membership by phases, order by a token.
//!
//! ```text
//!             all agree, the lowest forms            the commit token is back
//!  GATHER ───────────────────────────────▶ COMMIT ───────────────────────────▶ RECOVERY
//!    ▲ ▲   or its commit token comes         │ token lost, join                  │   │
//!    │ └─────────────────────────────────────┴───────────────────────────────────┘   │ all have
//!    │      token lost, join, another ring is heard                                  │ everything
//!    └──────────────────────────────── OPERATIONAL ◀─────────────────────────────────┘
//! ```
//!
//! Each phase owns its data in a module of its own and takes what happens to it
//! with a mutable view of the [`Station`]: what a node has in every phase. The
//! old ring's [`window::History`] goes from phase to phase until the next ring
//! is installed.
//!
//! Requirements: docs/spec/totem.md.

mod circulation;
mod commit;
mod exclusion;
mod gather;
mod operational;
mod recovery;
mod reservation;
mod context;
mod streak;
mod transport_hints;
mod edge;
mod sort_queue;

use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::cluster::{Node, RingId};
use sansio::edge::{Level, PersistId};
use sansio::{Core, Inspect, Mono, Now, TimerId};

use crate::group::{Class, Group, Submission, SubmitError};
use crate::message::{Join, MAX_NODES, Message};
use crate::stats::Stats;
use crate::timing::Timing;
pub use edge::{Config, ExitReason, Input, Output, Timer, To};

use commit::Commit;
use exclusion::Exclusions;
use gather::{Cause, Gather, Lists};
use operational::Operational;
use recovery::Recovery;
use reservation::Reserve;
use context::Station;
use sort_queue::History;

/// A node's phase.
#[derive(Clone, Debug)]
enum Phase {
    /// The first reservation is not durable, or the interface is not up.
    Starting(Box<History>),
    Gather(Box<Gather>),
    Commit(Box<Commit>),
    Recovery(Box<Recovery>),
    Operational(Box<Operational>),
    Stopped,
}

/// One node of a Totem ring.
#[derive(Clone, Debug)]
pub struct Totem {
    st: Station,
    phase: Phase,
    last_timer: Option<Timer>,
    malformed_datagrams: u64,
}

impl Totem {
    /// A node that has just started; its interface is down.
    pub fn new(now: Now, config: Config) -> Self {
        let mut st = Station::new(config);
        st.reserve_ahead();
        st.arm(now.mono, Timer::Reserve, st.timing.consensus_ms.saturating_mul(2));
        let phase = Phase::Starting(Box::new(History::none(st.ring)));
        Self { st, phase, last_timer: None, malformed_datagrams: 0 }
    }

    /// Queues a message, or says why not. What it is part of is drained and
    /// timed as after an input.
    pub fn submit(
        &mut self,
        now: Now,
        (group, class, safe): (Group, Class, bool),
        bytes: Bytes,
    ) -> Result<(), SubmitError> {
        if matches!(self.phase, Phase::Stopped) {
            return Err(SubmitError::Stopped);
        }
        self.st.lanes.submit(class, Submission { group, safe, bytes })?;
        self.submitted(now.mono);
        self.tell_level();
        Ok(())
    }

    /// The queues have something that they had not.
    fn submitted(&mut self, now: Mono) {
        if let Phase::Operational(_) = self.phase {
            self.dispatch(now, |phase, st, now| match phase {
                Phase::Operational(operational) => operational.submitted(st, now),
                other => other,
            });
        }
    }

    /// Says that whoever has sent here is likely to send more at once: the token
    /// then waits a moment, so that more messages share its next round.
    pub fn expect_more(&mut self) {
        self.st.expects_more = true;
    }

    /// The counters.
    pub fn stats(&self) -> &Stats {
        &self.st.stats
    }

    /// How many datagrams could not be decoded. The ring does not know their source addresses,
    /// so its caller logs the warning.
    pub fn malformed_datagrams(&self) -> u64 {
        self.malformed_datagrams
    }

    /// Sets every counter to zero (`stats.clear.totem`).
    pub fn clear_stats(&mut self) {
        self.st.stats = Stats::default();
    }

    /// The ring this node is in, or was committed to last.
    pub fn ring_id(&self) -> RingId {
        self.st.ring
    }

    /// The members of the standing ring.
    pub fn members(&self) -> Option<&BTreeSet<Node>> {
        match &self.phase {
            Phase::Operational(operational) => Some(&operational.ring.members),
            _ => None,
        }
    }

    fn tell_level(&mut self) {
        if let Some(level) = self.st.lanes.level_change() {
            self.st.out.push(Output::Level(level));
        }
    }

    fn dispatch(&mut self, now: Mono, step: impl FnOnce(Phase, &mut Station, Mono) -> Phase) {
        let phase = std::mem::replace(&mut self.phase, Phase::Stopped);
        self.phase = step(phase, &mut self.st, now);
        self.tell_level();
    }

    fn datagram(&mut self, now: Mono, bytes: &Bytes, own: bool) {
        let message = match Message::decode(bytes) {
            Ok(message) => message,
            Err(why) => {
                self.malformed_datagrams += 1;
                return self.st.drop_message(why);
            }
        };
        count(&mut self.st.stats, &message);
        if !own && !is_believable(&self.st, &message) {
            return self.st.drop_message("the sender is this node or is not in the nodelist");
        }
        if matches!(message, Message::Token(_)) && self.has_unlisted_member() {
            return self.st.drop_message("a member of the ring is no longer in the nodelist");
        }
        self.dispatch(now, |phase, st, now| phase.message(st, now, message));
    }

    /// [TOTEM-15] Such a ring loses its token, so that all members time out together.
    fn has_unlisted_member(&self) -> bool {
        let Phase::Operational(operational) = &self.phase else { return false };
        operational.ring.members.iter().any(|node| self.st.is_unlisted(*node))
    }

    fn loop_back(&mut self, now: Mono) {
        let Some(bytes) = self.st.loopback.pop_front() else { return };
        self.datagram(now, &bytes, true);
        if !self.st.loopback.is_empty() {
            self.st.timers.arm(Timer::Loopback, now);
        }
    }

    fn warn(&mut self, now: Mono) {
        let since = self.st.stats.token_received_at().map_or(0, |at| (now - at).as_millis());
        self.st.log(Level::Notice, format!("Token has not been received in {since} ms "));
        if let Some(after) = self.st.timing.warning() {
            self.st.timers.arm(Timer::Warning, now + after);
        }
    }

    /// After a long pause the others have gone on: what this node believes of
    /// the ring is over, and so are the joins that wait in the socket.
    fn paused(&mut self, now: Mono, ms: u64) {
        let token_ms = u64::from(self.st.timing.token_ms);
        if ms <= token_ms / 2 {
            return;
        }
        let text = format!("Process pause detected for {ms} ms, flushing membership messages.");
        self.st.log(Level::Notice, text);
        let settle_ms = self.st.timing.join_ms;
        self.st.arm(now, Timer::Settle, settle_ms);
        if ms >= token_ms {
            self.dispatch(now, |phase, st, now| phase.gather_again(st, now, Cause::Paused));
        }
    }

    fn interface(&mut self, now: Mono, up: bool) {
        let was_up = std::mem::replace(&mut self.st.connected, up);
        self.st.has_begun |= up;
        if up != was_up {
            self.dispatch(now, |phase, st, now| match phase {
                Phase::Starting(_) => phase.start(st, now),
                _ => phase.gather_again(st, now, Cause::InterfaceChange),
            });
        }
    }

    /// As if the token had been lost.
    fn force_gather(&mut self, now: Mono) {
        self.dispatch(now, |phase, st, now| match phase {
            Phase::Operational(operational) => operational.timeout(st, now, Timer::Token),
            other => other,
        });
    }

    fn reconfigure(&mut self, timing: Timing, nodes: Option<BTreeSet<Node>>) {
        self.st.timing = timing;
        self.st.nodes = nodes;
        self.st.exclusions = Exclusions::default();
    }

    fn persist_failed(&mut self, id: PersistId, errno: i32) {
        let is_first = self.st.reserve.failed(id);
        let (file, error) = (Reserve::file_name(self.st.me), sansio::cluster::errno::text(errno));
        let failure = format!("Cannot write {file} in the state directory: {error}");
        if matches!(self.phase, Phase::Starting(_)) {
            let text = format!(
                "{failure}. A node cannot join without it, because a ring ID could repeat. \
                 Repair the disk, or copy the directory to a writable one and set system.state_dir"
            );
            self.st.log(Level::Error, text);
            self.st.exit(ExitReason::RingIdNotStored);
            self.phase = Phase::Stopped;
        } else if is_first {
            let text = format!(
                "{failure}. This node stays in the cluster and retries at each membership \
                 change, but has to leave after about 250 changes or 100 restarts of other nodes. \
                 Check the disk"
            );
            self.st.log(Level::Warning, text);
        }
    }

    fn leave(&mut self, now: Mono) {
        let phase = std::mem::replace(&mut self.phase, Phase::Stopped);
        if let Some((_, lists)) = phase.take_apart() {
            let me = self.st.me;
            let others = |set: &BTreeSet<Node>| set.iter().filter(|n| **n != me).copied().collect();
            // The one who leaves stands last in the failed list.
            let mut failed_list: Vec<Node> = others(&lists.failed);
            failed_list.push(me);
            let proc_list = others(&lists.procs);
            let ring_seq = self.st.ring.seq;
            let join = Join { from: me, leaving: true, ring_seq, proc_list, failed_list };
            self.st.stats.memb_join_tx += 1;
            self.st.send_all(now, join.encode());
            // Nothing more will be used of the reservation.
            let request = self.st.reserve.give_back(self.st.seq_seen);
            self.st.persist(Some(request));
        }
        self.st.exit(ExitReason::Left);
    }
}

impl Phase {
    /// The first gathering, once a ring id may be used and the network is there.
    fn start(self, st: &mut Station, now: Mono) -> Phase {
        match self {
            Phase::Starting(none) if st.has_begun && st.is_reserved() => {
                st.timers.disarm(Timer::Reserve);
                Gather::enter(st, now, *none, Lists::default(), Cause::InterfaceChange)
            }
            other => other,
        }
    }

    /// The last ring that stood and the lists, whatever the phase.
    fn take_apart(self) -> Option<(History, Lists)> {
        match self {
            Phase::Gather(gather) => Some((gather.old, gather.lists)),
            Phase::Commit(commit) => Some((commit.old, commit.lists)),
            Phase::Recovery(recovery) => Some((recovery.old, recovery.lists)),
            Phase::Operational(operational) => {
                let lists = Lists::of(&operational.ring.members);
                Some((operational.ring, lists))
            }
            Phase::Starting(_) | Phase::Stopped => None,
        }
    }

    /// Gathers from any phase that has been in the network.
    fn gather_again(self, st: &mut Station, now: Mono, cause: Cause) -> Phase {
        if matches!(self, Phase::Starting(_) | Phase::Stopped | Phase::Gather(_)) {
            return self;
        }
        let Some((old, lists)) = self.take_apart() else { return Phase::Stopped };
        Gather::enter(st, now, old, lists, cause)
    }

    fn timeout(self, st: &mut Station, now: Mono, timer: Timer) -> Phase {
        match self {
            Phase::Starting(_) if timer == Timer::Reserve => {
                if !st.is_reserved() {
                    let text = "Waiting for the ring ID to be written before joining the cluster. \
                                Check the disk of the state directory";
                    st.log(Level::Warning, text);
                }
                self
            }
            Phase::Gather(gather) => gather.timeout(st, now, timer),
            Phase::Commit(commit) => commit.timeout(st, now, timer),
            Phase::Recovery(recovery) => recovery.timeout(st, now, timer),
            Phase::Operational(operational) => operational.timeout(st, now, timer),
            Phase::Starting(_) | Phase::Stopped => self,
        }
    }

    fn message(self, st: &mut Station, now: Mono, message: Message) -> Phase {
        match message {
            Message::Join(join) => self.join(st, now, &join),
            Message::Token(token) => match self {
                Phase::Operational(operational) => operational.token(st, now, token),
                Phase::Recovery(recovery) => recovery.token(st, now, token),
                other => other,
            },
            Message::Mcast(mcast) => match self {
                Phase::Operational(operational) => operational.mcast(st, now, mcast),
                Phase::Recovery(mut recovery) => {
                    recovery.mcast(st, mcast);
                    Phase::Recovery(recovery)
                }
                Phase::Gather(gather) => gather.mcast(st, now, mcast),
                Phase::Commit(_) => {
                    st.stats.rx_msg_dropped += 1;
                    self
                }
                Phase::Starting(_) | Phase::Stopped => self,
            },
            Message::MergeDetect(detect) => match self {
                Phase::Operational(operational) => operational.merge_detect(st, now, &detect),
                Phase::Gather(gather) if detect.ring != st.ring => {
                    gather.foreign(st, now, detect.from, Cause::MergeWhileGathering)
                }
                other => other,
            },
            Message::Commit(token) => match self {
                Phase::Gather(gather) => gather.commit_token(st, now, token),
                Phase::Commit(commit) => commit.commit_token(st, now, token),
                Phase::Recovery(mut recovery) => {
                    recovery.commit_token(st, now, &token);
                    Phase::Recovery(recovery)
                }
                other => other,
            },
            Message::HoldCancel(cancel) => match self {
                Phase::Operational(phase) => phase.hold_cancelled(st, now, cancel.ring),
                Phase::Recovery(mut phase) => {
                    phase.circulation.hold_cancelled(st, now, cancel.ring);
                    Phase::Recovery(phase)
                }
                phase => phase,
            },
        }
    }

    fn join(self, st: &mut Station, now: Mono, join: &Join) -> Phase {
        if join.leaving && st.said_goodbye.len() < MAX_NODES {
            st.said_goodbye.extend(join.failed_list.last());
        }
        if st.timers.deadline(Timer::Settle).is_some() && join.from != st.me {
            st.stats.rx_msg_dropped += 1;
            return self;
        }
        if matches!(self, Phase::Starting(_) | Phase::Stopped) {
            return self;
        }
        st.hear_of(join.ring_seq);
        st.exclusions.on_join(st.me, join);
        match self {
            Phase::Gather(gather) => gather.join(st, now, join),
            Phase::Commit(commit) => commit.join(st, now, join),
            Phase::Recovery(recovery) => recovery.join(st, now, join),
            Phase::Operational(operational) => operational.join(st, now, join),
            Phase::Starting(_) | Phase::Stopped => self,
        }
    }
}

/// Whether a message from the network can be meant: its sender is another node,
/// and one to listen to.
fn is_believable(st: &Station, message: &Message) -> bool {
    let from = match message {
        // Own ones come back when somebody else lacked them.
        Message::Mcast(mcast) => return st.listens_to(mcast.from) || mcast.from == st.me,
        Message::MergeDetect(detect) => detect.from,
        Message::Join(join) => join.from,
        Message::Token(_) | Message::Commit(_) | Message::HoldCancel(_) => return true,
    };
    from != st.me && st.listens_to(from)
}

fn count(stats: &mut Stats, message: &Message) {
    match message {
        Message::Token(_) => stats.orf_token_rx += 1,
        Message::Mcast(_) => stats.mcast_rx += 1,
        Message::MergeDetect(_) => stats.memb_merge_detect_rx += 1,
        Message::Join(_) => stats.memb_join_rx += 1,
        Message::Commit(_) => stats.memb_commit_token_rx += 1,
        Message::HoldCancel(_) => stats.token_hold_cancel_rx += 1,
    }
}

impl Core for Totem {
    type Input = Input;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input) {
        if matches!(self.phase, Phase::Stopped) {
            return;
        }
        let mono = now.mono;
        match input {
            Input::Datagram(bytes) => self.datagram(mono, &bytes, false),
            Input::Submit { group, class, safe, bytes } => {
                if let Err(why) = self.submit(now, (group, class, safe), bytes) {
                    self.st.log(Level::Warning, format!("message not sent: {why}"));
                }
            }
            Input::SyncDone => {
                self.st.lanes.sync_done();
                self.st.assembler.syncing = false;
                self.submitted(mono);
            }
            Input::Persisted(id) => {
                let request = self.st.reserve.persisted(id);
                self.st.persist(request);
                self.dispatch(mono, Phase::start);
            }
            Input::PersistFailed { id, errno } => self.persist_failed(id, errno),
            Input::Paused { ms } => self.paused(mono, ms),
            Input::Interface { up } => self.interface(mono, up),
            Input::Reconfigure { timing, nodes } => self.reconfigure(*timing, nodes),
            Input::ForceGather => self.force_gather(mono),
            Input::Leave => self.leave(mono),
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let Some(timer) = self.st.timers.pop_due(now.mono) else { return };
        self.last_timer = Some(timer);
        match timer {
            Timer::Deliver => self.st.resume(),
            Timer::Loopback => self.loop_back(now.mono),
            Timer::Warning => self.warn(now.mono),
            Timer::Settle => {}
            _ => self.dispatch(now.mono, |phase, st, now| phase.timeout(st, now, timer)),
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.st.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.st.timers.next()
    }

    fn pause_limit(&self) -> Option<std::time::Duration> {
        Some(std::time::Duration::from_millis(u64::from(self.st.timing.token_ms) / 2))
    }
}

impl Inspect for Totem {
    fn states() -> &'static [&'static str] {
        &["starting", "gather", "commit", "recovery", "operational", "stopped"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        match &self.phase {
            Phase::Starting(_) => "starting",
            Phase::Gather(_) => "gather",
            Phase::Commit(_) => "commit",
            Phase::Recovery(_) => "recovery",
            Phase::Operational(_) => "operational",
            Phase::Stopped => "stopped",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }
}

#[cfg(test)]
mod tests;
