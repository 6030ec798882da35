//! The single-ring protocol. A token orders the messages, and four states form each new ring.
//!
//! ```text
//!           consensus at the representative,         the commit token returns
//!  GATHER ───────────────────────────────▶ COMMIT ───────────────────────────▶ RECOVERY
//!    ▲ ▲   or its commit token arrives       │ token lost, join                  │   │
//!    │ └─────────────────────────────────────┴───────────────────────────────────┘   │ old messages
//!    │      token lost, join, message from another ring                              │ recovered
//!    └──────────────────────────────── OPERATIONAL ◀─────────────────────────────────┘
//! ```
//!
//! Each state has its own module and owns its data. [`Phase`] routes an event to the current state,
//! which borrows the [`NodeContext`] to handle it and returns the next phase. The old ring's
//! [`RingState`] is passed from state to state until recovery installs the next ring.
//!
//! The requirements are in `docs/spec/totem.md`.

mod circulation;
mod commit;
mod context;
mod edge;
mod exclusion;
mod gather;
mod join_pacing;
mod operational;
mod phase;
mod recovery;
mod reservation;
mod ring_end;
mod sort_queue;
mod streak;
mod transport_hints;

use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::cluster::{Node, RingId};
use sansio::edge::{Level, PersistId};
use sansio::{Core, Inspect, Mono, Now, TimerId};

use crate::group::{Group, MessageClass, Submission, SubmitError};
use crate::message::{Join, Message};
use crate::stats::Stats;
use crate::timing::Timing;
pub use edge::{Config, Destination, ExitReason, Input, Output, Timer};
pub use ring_end::RingEnd;

use context::NodeContext;
use exclusion::MergeBackoff;
use gather::GatherCause;
use phase::Phase;
use reservation::Reservation;
use sort_queue::RingState;

/// One node of a Totem ring.
#[derive(Clone, Debug)]
pub struct Totem {
    ctx: NodeContext,
    phase: Phase,
    last_timer: Option<Timer>,
    malformed_datagrams: u64,
}

impl Totem {
    /// Creates a node whose interface is down, and requests its first ring ID reservation.
    pub fn new(now: Now, config: Config) -> Self {
        let mut ctx = NodeContext::new(config);
        ctx.reserve_ahead();
        ctx.arm(now.mono, Timer::Reservation, ctx.timing.consensus_ms.saturating_mul(2));
        let phase = Phase::Starting(Box::new(RingState::empty(ctx.ring_id)));
        Self { ctx, phase, last_timer: None, malformed_datagrams: 0 }
    }

    /// Queues a message for the ring. `safe` selects safe instead of agreed delivery. As after any
    /// input, the caller must then poll the outputs and the timeout.
    ///
    /// # Errors
    /// The queue is full, the message is too long, or this node has stopped.
    pub fn submit(
        &mut self,
        now: Now,
        (group, class, safe): (Group, MessageClass, bool),
        bytes: Bytes,
    ) -> Result<(), SubmitError> {
        if matches!(self.phase, Phase::Stopped) {
            return Err(SubmitError::Stopped);
        }
        self.ctx.send_queues.submit(class, Submission { group, safe, bytes })?;
        self.on_submit(now.mono);
        self.report_queue_level();
        Ok(())
    }

    /// Uses or requests the token, because there may be new messages to send.
    fn on_submit(&mut self, now: Mono) {
        if let Phase::Operational(_) = self.phase {
            self.dispatch(now, |phase, ctx, now| match phase {
                Phase::Operational(operational) => operational.on_submit(ctx, now),
                other => other,
            });
        }
    }

    /// [TOTEM-13] Signals that a local client is likely to submit more messages immediately. The
    /// next token then waits briefly, so that they share one rotation.
    pub fn expect_more(&mut self) {
        self.ctx.expects_more = true;
    }

    pub fn stats(&self) -> &Stats {
        &self.ctx.stats
    }

    /// How many datagrams could not be decoded. The ring does not know their source addresses,
    /// so its caller logs the warning.
    pub fn malformed_datagrams(&self) -> u64 {
        self.malformed_datagrams
    }

    pub fn previous_ring_end(&self) -> &RingEnd {
        self.ctx.ring_end.previous()
    }

    /// Sets every counter to zero (`stats.clear.totem`).
    pub fn clear_stats(&mut self) {
        self.ctx.stats = Stats::default();
    }

    /// The ring to which this node last committed, which it may not have installed yet.
    pub fn ring_id(&self) -> RingId {
        self.ctx.ring_id
    }

    /// The members of the ring, or `None` if this node is not OPERATIONAL.
    pub fn members(&self) -> Option<&BTreeSet<Node>> {
        match &self.phase {
            Phase::Operational(operational) => Some(&operational.ring.members),
            _ => None,
        }
    }

    fn report_queue_level(&mut self) {
        if let Some(level) = self.ctx.send_queues.level_change() {
            self.ctx.out.push(Output::Level(level));
        }
    }

    /// Lets `step` consume the current phase and return the next one.
    fn dispatch(&mut self, now: Mono, step: impl FnOnce(Phase, &mut NodeContext, Mono) -> Phase) {
        let phase = std::mem::replace(&mut self.phase, Phase::Stopped);
        self.phase = step(phase, &mut self.ctx, now);
        self.phase.check_invariants(&self.ctx);
        self.report_queue_level();
    }

    fn on_datagram(&mut self, now: Mono, bytes: &Bytes, is_loopback: bool) {
        let message = match Message::decode(bytes) {
            Ok(message) => message,
            Err(error) => {
                self.malformed_datagrams += 1;
                return self.ctx.drop_message(error);
            }
        };
        count_received(&mut self.ctx.stats, &message);
        if !is_loopback && !has_valid_sender(&self.ctx, &message) {
            return self.ctx.drop_message("the sender is this node or is not in the nodelist");
        }
        if matches!(message, Message::Token(_)) && self.has_unlisted_member() {
            return self.ctx.drop_message("a member of the ring is no longer in the nodelist");
        }
        self.dispatch(now, |phase, ctx, now| phase.on_message(ctx, now, message));
    }

    /// [TOTEM-15] Whether a reload has removed a member from the nodelist. The token of such a ring
    /// is dropped, so that all members time out together.
    fn has_unlisted_member(&self) -> bool {
        let Phase::Operational(operational) = &self.phase else { return false };
        operational.ring.members.iter().any(|node| self.ctx.is_unlisted(*node))
    }

    /// Processes one datagram that this node has sent to itself. Taking one for each timeout lets
    /// the driver drain the outputs in between.
    fn loop_back(&mut self, now: Mono) {
        let Some(bytes) = self.ctx.loopback.pop_front() else { return };
        self.on_datagram(now, &bytes, true);
        if !self.ctx.loopback.is_empty() {
            self.ctx.timers.arm(Timer::Loopback, now);
        }
    }

    fn on_token_warning(&mut self, now: Mono) {
        let since = self.ctx.stats.token_received_at().map_or(0, |at| (now - at).as_millis());
        self.ctx.log(Level::Notice, format!("Token has not been received in {since} ms "));
        if let Some(after) = self.ctx.timing.warning() {
            self.ctx.timers.arm(Timer::Warning, now + after);
        }
    }

    /// [TOTEM-10] Handles a pause of this process. After half the token timeout, the joins that are
    /// waiting in the socket are stale. After the whole timeout, the other members have given up
    /// the ring.
    fn on_pause(&mut self, now: Mono, ms: u64) {
        let token_ms = u64::from(self.ctx.timing.token_ms);
        if ms <= token_ms / 2 {
            return;
        }
        let text = format!("Process pause detected for {ms} ms, flushing membership messages.");
        self.ctx.log(Level::Notice, text);
        let ignore_ms = self.ctx.timing.join_ms;
        self.ctx.arm(now, Timer::IgnoreJoins, ignore_ms);
        if ms >= token_ms {
            self.dispatch(now, |phase, ctx, now| {
                phase.restart_gather(ctx, now, GatherCause::Paused)
            });
        }
    }

    fn on_interface_change(&mut self, now: Mono, up: bool) {
        let was_up = std::mem::replace(&mut self.ctx.is_interface_up, up);
        self.ctx.was_interface_up |= up;
        if up != was_up {
            self.dispatch(now, |phase, ctx, now| match phase {
                Phase::Starting(_) => phase.start(ctx, now),
                _ => phase.restart_gather(ctx, now, GatherCause::InterfaceChange),
            });
        }
    }

    /// Acts as if the token had been lost.
    fn force_gather(&mut self, now: Mono) {
        self.dispatch(now, |phase, ctx, now| match phase {
            Phase::Operational(operational) => operational.on_timeout(ctx, now, Timer::Token),
            other => other,
        });
    }

    fn reconfigure(&mut self, timing: Timing, nodes: Option<BTreeSet<Node>>) {
        self.ctx.timing = timing;
        self.ctx.nodelist = nodes;
        self.ctx.merge_backoff = MergeBackoff::default();
    }

    fn on_persist_failed(&mut self, id: PersistId, errno: i32) {
        let is_first = self.ctx.reservation.on_persist_failed(id);
        let (file, error) =
            (Reservation::file_name(self.ctx.me), sansio::cluster::errno::text(errno));
        let failure = format!("Cannot write {file} in the state directory: {error}");
        if matches!(self.phase, Phase::Starting(_)) {
            let text = format!(
                "{failure}. A node cannot join without it, because a ring ID could repeat. \
                 Repair the disk, or copy the directory to a writable one and set system.state_dir"
            );
            self.ctx.log(Level::Error, text);
            self.ctx.exit(ExitReason::RingIdNotStored);
            self.phase = Phase::Stopped;
        } else if is_first {
            let text = format!(
                "{failure}. This node stays in the cluster and retries at each membership \
                 change, but has to leave after about 250 changes or 100 restarts of other nodes. \
                 Check the disk"
            );
            self.ctx.log(Level::Warning, text);
        }
    }

    /// Broadcasts a leave message, so that the other members need no timeout, and stops.
    fn leave(&mut self, now: Mono) {
        let phase = std::mem::replace(&mut self.phase, Phase::Stopped);
        if let Some((_, lists)) = phase.into_gather_state() {
            let me = self.ctx.me;
            let others = |set: &BTreeSet<Node>| set.iter().filter(|n| **n != me).copied().collect();
            // Receivers take the last entry of the failed list as the node that leaves.
            let mut failed_list: Vec<Node> = others(&lists.failed_list);
            failed_list.push(me);
            let proc_list = others(&lists.proc_list);
            let ring_seq = self.ctx.ring_id.seq;
            let join = Join { from: me, leaving: true, ring_seq, proc_list, failed_list };
            self.ctx.stats.memb_join_tx += 1;
            self.ctx.send_all(now, join.encode());
            // [TOTEM-3] The next start can then continue right after the sequences that were used.
            let request = self.ctx.reservation.release_unused(self.ctx.max_ring_seq);
            self.ctx.persist(Some(request));
        }
        self.ctx.exit(ExitReason::Left);
    }
}

/// [TOTEM-2] Whether a message from the network names another node of the nodelist as its sender.
/// Tokens and hold cancels are validated by their ring ID instead.
fn has_valid_sender(ctx: &NodeContext, message: &Message) -> bool {
    let from = match message {
        // This node's own messages arrive when another member retransmits them.
        Message::Mcast(mcast) => return ctx.is_in_nodelist(mcast.from) || mcast.from == ctx.me,
        Message::MergeDetect(detect) => detect.from,
        Message::Join(join) => join.from,
        Message::Token(_) | Message::Commit(_) | Message::HoldCancel(_) => return true,
    };
    from != ctx.me && ctx.is_in_nodelist(from)
}

fn count_received(stats: &mut Stats, message: &Message) {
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
            Input::Datagram(bytes) => self.on_datagram(mono, &bytes, false),
            Input::Submit { group, class, safe, bytes } => {
                if let Err(error) = self.submit(now, (group, class, safe), bytes) {
                    self.ctx.log(Level::Warning, format!("message not sent: {error}"));
                }
            }
            Input::SyncDone => {
                self.ctx.send_queues.sync_done();
                self.ctx.assembler.is_syncing = false;
                self.on_submit(mono);
            }
            Input::Persisted(id) => {
                let request = self.ctx.reservation.on_persisted(id);
                self.ctx.persist(request);
                self.dispatch(mono, Phase::start);
            }
            Input::PersistFailed { id, errno } => self.on_persist_failed(id, errno),
            Input::Paused { ms } => self.on_pause(mono, ms),
            Input::Interface { up } => self.on_interface_change(mono, up),
            Input::Reconfigure { timing, nodes } => self.reconfigure(*timing, nodes),
            Input::ForceGather => self.force_gather(mono),
            Input::Leave => self.leave(mono),
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let Some(timer) = self.ctx.timers.pop_due(now.mono) else { return };
        self.last_timer = Some(timer);
        match timer {
            Timer::Deliver => self.ctx.resume_delivery(),
            Timer::Loopback => self.loop_back(now.mono),
            Timer::Warning => self.on_token_warning(now.mono),
            Timer::IgnoreJoins => {}
            _ => self.dispatch(now.mono, |phase, ctx, now| phase.on_timeout(ctx, now, timer)),
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        self.ctx.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.ctx.timers.next()
    }

    fn pause_limit(&self) -> Option<std::time::Duration> {
        Some(std::time::Duration::from_millis(u64::from(self.ctx.timing.token_ms) / 2))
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
