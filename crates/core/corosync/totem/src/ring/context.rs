//! The state that a node has in every phase, and the operations that all phases share: arming
//! timers, sending, logging, delivering to the services and reserving ring sequences.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::cluster::{Node, RingId};
use sansio::edge::Level;
use sansio::{Mono, Outbox, Rng, TimerTable};

use super::exclusion::MergeBackoff;
use super::reservation::{Reservation, ReservationWrite, STEP};
use super::ring_end::RingEndTracker;
use super::{Config, Destination, ExitReason, Output, Timer};
use crate::group::{Assembler, Delivery, Group, SendQueues, frame_capacity};
use crate::message::Mcast;
use crate::stats::Stats;
use crate::timing::Timing;

/// The bound of the outbox. In the worst case, one missing message arrives and a whole sort queue
/// of frames is delivered, each full of the smallest messages.
const MAX_OUTPUTS: usize = 1 << 24;

/// A reservation is requested for this much beyond the highest known ring sequence, because peers
/// may know a higher one.
const RESERVATION_MARGIN: u64 = 64;

/// The most by which one message can raise the highest known ring sequence. This equals four
/// million membership changes, so a genuine sequence is adopted at once.
const MAX_RING_SEQ_JUMP: u64 = 1 << 24;

const RETRANSMIT_NOTICE_INTERVAL: Duration = Duration::from_secs(60);

/// An item of the totally ordered stream that the services receive.
#[derive(Clone, Debug)]
pub(crate) enum OrderedEvent {
    Message(Mcast),
    Configuration(Configuration),
}

/// The state that outlives the phases. Each phase borrows it to handle an event.
#[derive(Clone, Debug)]
pub(crate) struct NodeContext {
    pub(crate) me: Node,
    pub(crate) timing: Timing,
    /// The configured nodes. `None` accepts messages from any node.
    pub(crate) nodelist: Option<BTreeSet<Node>>,
    /// The ring to which this node last committed, which it may not have installed yet.
    pub(crate) ring_id: RingId,
    /// The highest ring sequence that this node has used or seen in a message.
    pub(crate) max_ring_seq: u64,
    pub(crate) reservation: Reservation,
    /// The nodes that have sent a leave message since the last ring was installed.
    pub(crate) leave_list: BTreeSet<Node>,
    pub(crate) merge_backoff: MergeBackoff,
    /// Whether this node has failed to receive, and is gathering to form a ring of its own.
    pub(crate) failed_to_receive: bool,
    pub(crate) send_queues: SendQueues,
    /// [TOTEM-13] Whether a local client is likely to submit more messages immediately.
    pub(crate) expects_more: bool,
    /// [TOTEM-14] Whether every member sends a hold cancel for a resting token.
    pub(crate) members_end_rests: bool,
    pub(crate) assembler: Assembler,
    pub(crate) timers: TimerTable<Timer>,
    pub(crate) stats: Stats,
    pub(crate) ring_end: RingEndTracker,
    pub(crate) out: Outbox<Output>,
    /// Datagrams that this node has sent to itself. The `Loopback` timer processes them.
    pub(crate) loopback: VecDeque<Bytes>,
    /// Events that were ordered while delivery was paused.
    deferred: VecDeque<OrderedEvent>,
    /// [TOTEM-9] Whether delivery waits for the services to process a message of group `sync`.
    is_delivery_paused: bool,
    /// The nodes that left in the last transitional configuration.
    departed: BTreeSet<Node>,
    /// The number of ordered messages that this node has originated.
    pub(crate) mcast_count: u32,
    pub(crate) is_interface_up: bool,
    /// Whether the interface has ever been up. From then on, a node whose interface is down forms a
    /// ring of its own.
    pub(crate) was_interface_up: bool,
    /// When this node last sent a datagram to all nodes, including those outside the ring.
    last_broadcast_at: Mono,
    /// Until this time, retransmit lists are logged at debug level only.
    retransmit_notice_at: Mono,
    pub(crate) is_over_knet: bool,
    pub(crate) rng: Rng,
}

impl NodeContext {
    pub(crate) fn new(config: Config) -> Self {
        let seq = Reservation::first_seq(config.stored_ring_id.as_deref());
        let capacity = frame_capacity(config.netmtu, config.ipv6);
        Self {
            me: config.node,
            timing: config.timing,
            nodelist: config.nodes,
            ring_id: RingId { rep: config.node, seq },
            max_ring_seq: seq,
            reservation: Reservation::new(config.node),
            leave_list: BTreeSet::new(),
            merge_backoff: MergeBackoff::default(),
            failed_to_receive: false,
            send_queues: SendQueues::new(capacity, config.max_queue_bytes, config.max_message_len),
            expects_more: false,
            members_end_rests: false,
            assembler: Assembler::syncing(),
            timers: TimerTable::new(),
            stats: Stats::default(),
            ring_end: RingEndTracker::default(),
            out: Outbox::with_bound(MAX_OUTPUTS),
            loopback: VecDeque::new(),
            deferred: VecDeque::new(),
            is_delivery_paused: false,
            departed: BTreeSet::new(),
            mcast_count: crate::seq::origin(),
            is_interface_up: false,
            was_interface_up: false,
            last_broadcast_at: Mono(0),
            retransmit_notice_at: Mono(0),
            is_over_knet: config.is_over_knet,
            rng: Rng::new(config.seed),
        }
    }

    /// Checks what holds between events, until the node stops.
    pub(super) fn check_invariants(&self) {
        debug_assert!(self.ring_id.seq <= self.max_ring_seq);
        debug_assert!(self.is_delivery_paused || self.deferred.is_empty());
        debug_assert_eq!(self.is_delivery_paused, self.is_armed(Timer::Deliver));
    }

    /// Arms `timer` to expire in `ms` milliseconds.
    pub(crate) fn arm(&mut self, now: Mono, timer: Timer, ms: u32) {
        self.timers.arm(timer, now + Duration::from_millis(ms.into()));
    }

    pub(crate) fn is_armed(&self, timer: Timer) -> bool {
        self.timers.deadline(timer).is_some()
    }

    /// Restarts the token loss timeout and the token warning.
    pub(crate) fn arm_token(&mut self, now: Mono) {
        self.arm(now, Timer::Token, self.timing.token_ms);
        match self.timing.warning() {
            Some(after) => self.timers.arm(Timer::Warning, now + after),
            None => self.timers.disarm(Timer::Warning),
        }
    }

    /// Restarts the timer that retransmits the token if it does not return.
    pub(crate) fn arm_retransmit(&mut self, now: Mono) {
        self.arm(now, Timer::Retransmit, self.timing.token_retransmit_ms);
    }

    /// Sends to all configured nodes, including this one.
    pub(crate) fn send_all_and_self(&mut self, now: Mono, bytes: Bytes) {
        self.loopback.push_back(bytes.clone());
        self.timers.arm_if_idle(Timer::Loopback, now);
        self.send_all(now, bytes);
    }

    /// Sends to all other configured nodes.
    pub(crate) fn send_all(&mut self, now: Mono, bytes: Bytes) {
        self.last_broadcast_at = now;
        self.push_send(Destination::All, bytes);
    }

    /// Sends an ordered message to the members of the ring.
    ///
    /// [TOTEM-11] One message in each `merge` interval goes to all nodes, because a busy ring sends
    /// no merge detect messages and is detected by its ordered messages alone.
    pub(crate) fn send_ring(&mut self, now: Mono, bytes: Bytes) {
        let merge = Duration::from_millis(self.timing.merge_ms.into());
        if now - self.last_broadcast_at >= merge && !self.merge_backoff.is_silent(now) {
            return self.send_all(now, bytes);
        }
        self.push_send(Destination::Ring, bytes);
    }

    /// Sends to one node, which may be this one.
    pub(crate) fn send_node(&mut self, now: Mono, to: Node, bytes: Bytes) {
        if to == self.me {
            self.loopback.push_back(bytes);
            return self.timers.arm_if_idle(Timer::Loopback, now);
        }
        self.push_send(Destination::Node(to), bytes);
    }

    fn push_send(&mut self, to: Destination, bytes: Bytes) {
        if self.is_interface_up {
            self.out.push(Output::Send { to, bytes });
        }
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        self.out.push(Output::Log { level, text: text.into() });
    }

    /// Logs the token's retransmission requests. knet logs the causes of packet loss itself, so
    /// over knet at most one list a minute is a notice.
    pub(crate) fn log_retransmit_list(&mut self, now: Mono, list: &str) {
        let is_notice = self.retransmit_notice_at <= now;
        if is_notice && self.is_over_knet {
            self.retransmit_notice_at = now + RETRANSMIT_NOTICE_INTERVAL;
        }
        let level = if is_notice { Level::Notice } else { Level::Debug };
        self.log(level, format!("Retransmit List: {list}"));
    }

    /// Counts an invalid message in `rx_msg_dropped`, and logs the reason at debug level.
    pub(crate) fn drop_message(&mut self, reason: impl std::fmt::Display) {
        self.stats.rx_msg_dropped += 1;
        self.log(Level::Debug, format!("message dropped: {reason}"));
    }

    /// Delivers an event to the services, or defers it while delivery is paused.
    ///
    /// [TOTEM-9] Any message of group `sync` may be the one that completes the synchronization, and
    /// the frames after that one belong to the ordinary assemblies. Delivery therefore pauses after
    /// each such message, so that the services can signal `SyncDone` first.
    pub(crate) fn deliver_event(&mut self, event: OrderedEvent) {
        if self.is_delivery_paused {
            return self.deferred.push_back(event);
        }
        match event {
            OrderedEvent::Message(mcast) => self.deliver_frame(&mcast),
            OrderedEvent::Configuration(configuration) => self.deliver_configuration(configuration),
        }
    }

    /// Delivers the deferred events, until one of them pauses delivery again.
    pub(crate) fn resume_delivery(&mut self) {
        self.is_delivery_paused = false;
        while let Some(event) = self.deferred.pop_front() {
            if self.is_delivery_paused {
                return self.deferred.push_front(event);
            }
            self.deliver_event(event);
        }
    }

    fn deliver_frame(&mut self, mcast: &Mcast) {
        // Recovery has already extracted the message of the old ring that this one carries.
        if mcast.encapsulated {
            return;
        }
        let (out, mut has_sync_message) = (&mut self.out, false);
        let mut deliver = |delivery: Delivery| {
            has_sync_message |= delivery.group == Group::Sync;
            out.push(Output::Deliver(delivery));
        };
        let body = mcast.content();
        let result = self.assembler.receive(mcast.sender, &body, mcast.swapped, &mut deliver);
        if let Err(error) = result {
            self.drop_message(format_args!("frame from {}: {error}", mcast.sender));
        }
        if has_sync_message && self.assembler.is_syncing {
            self.is_delivery_paused = true;
            // Time 0 makes this timer expire before any other that is due.
            self.timers.arm(Timer::Deliver, Mono(0));
        }
    }

    /// Passes a configuration to the services. The partial messages of nodes that have left are
    /// discarded only at the regular configuration, because their last fragments may follow the
    /// transitional one.
    fn deliver_configuration(&mut self, configuration: Configuration) {
        if configuration.kind == ConfigurationKind::Regular {
            for node in std::mem::take(&mut self.departed) {
                self.assembler.remove_sender(node);
            }
            self.send_queues.membership_changed();
            self.assembler.is_syncing = true;
        } else {
            self.departed = configuration.left.clone();
        }
        self.out.push(Output::Configuration(configuration));
    }

    /// Records a ring sequence that another node has used.
    ///
    /// [TOTEM-2] The highest sequence survives restarts, so the increase is limited. Otherwise one
    /// forged message could exhaust the sequence space permanently.
    pub(crate) fn observe_ring_seq(&mut self, seq: u64) {
        self.max_ring_seq = self.max_ring_seq.max(seq.min(self.max_ring_seq + MAX_RING_SEQ_JUMP));
    }

    /// [TOTEM-3] Whether the reservation covers the sequence of the next ring. Without that, this
    /// node must not take part in a consensus.
    pub(crate) fn has_reservation(&self) -> bool {
        self.reservation.covers(self.max_ring_seq + STEP)
    }

    /// Extends the reservation if the highest known ring sequence is close to its end.
    pub(crate) fn reserve_ahead(&mut self) {
        let request = self.reservation.extend_past(self.max_ring_seq + RESERVATION_MARGIN);
        self.persist(request);
    }

    pub(crate) fn persist(&mut self, request: Option<ReservationWrite>) {
        if let Some(ReservationWrite { id, name, bytes }) = request {
            self.out.push(Output::Persist { id, name, bytes });
        }
    }

    /// Whether `node` is configured. Without a nodelist, every node is.
    pub(crate) fn is_in_nodelist(&self, node: Node) -> bool {
        self.nodelist.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    /// Whether `node` is another node that is missing from the nodelist.
    pub(crate) fn is_unlisted(&self, node: Node) -> bool {
        node != self.me && !self.is_in_nodelist(node)
    }

    /// [TOTEM-18] Records the nodes that have tried and failed to join a ring whose members are
    /// unchanged, and logs a warning if that starts a pause.
    pub(crate) fn record_exclusions(&mut self, now: Mono, excluded: BTreeSet<Node>) {
        let ids = Vec::from_iter(excluded.iter().map(|node| node.0.to_string())).join(" ");
        let consensus = Duration::from_millis(self.timing.consensus_ms.into());
        if let Some(pause) = self.merge_backoff.on_ring(now, excluded, consensus) {
            let text = format!(
                "Cannot form a ring with node(s) {ids}; trying again in {} ms. Check that all \
                 nodes have the same nodelist and can reach each other",
                pause.as_millis()
            );
            self.log(Level::Warning, text);
        }
    }

    pub(crate) fn exit(&mut self, reason: ExitReason) {
        self.timers.clear();
        self.loopback.clear();
        self.out.push(Output::Exit(reason));
    }
}
