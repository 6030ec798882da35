//! Ordered delivery within a ring. The representative assigns sequence numbers, the members deliver
//! in that order, and messages that all have delivered are discarded.

use std::collections::{BTreeMap, VecDeque};

use sansio::Mono;
use sansio::edge::Output;
use sansio::observe::{Event, Node, RingId};

use super::Ring;
use super::message::{Body, Heartbeat, Log, Message, OldRing, WINDOW};

/// How many undelivered messages of its own a node accepts from its clients.
pub(super) const MAX_PENDING: usize = 64;

/// A member's state in an installed ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct View {
    pub(super) ring: RingId,
    /// The members with their epochs.
    pub(super) members: BTreeMap<Node, u64>,
    /// When each member last sent a heartbeat that names this ring. The local node's entry is
    /// unused.
    pub(super) last_heartbeat: BTreeMap<Node, Mono>,
    /// The last message that this node has delivered.
    pub(super) delivered: u64,
    /// The last message that all members are known to have delivered.
    pub(super) stable: u64,
    /// The ordered messages after `stable`, including undelivered ones behind a gap.
    pub(super) log: Log,
    /// This node's messages that it has not delivered yet.
    pub(super) pending: VecDeque<Message>,
    /// The number of this node's first message in this ring.
    pub(super) first: u64,
    /// On the representative: the last sequence number assigned.
    pub(super) last_seq: u64,
    /// On the representative: the next message number expected from each sender.
    pub(super) next_number: BTreeMap<Node, u64>,
    /// On the representative: the last message that each member has delivered.
    pub(super) acks: BTreeMap<Node, u64>,
    /// On the representative: the commit, for members that missed it.
    pub(super) commit: Option<Body>,
}

impl View {
    pub(super) fn new(
        now: Mono,
        ring: RingId,
        members: BTreeMap<Node, u64>,
        first: u64,
        commit: Option<Body>,
    ) -> Self {
        let others = members.keys().copied();
        Self {
            last_heartbeat: others.clone().map(|node| (node, now)).collect(),
            acks: others.map(|node| (node, 0)).collect(),
            ring,
            members,
            delivered: 0,
            stable: 0,
            log: Log::new(),
            pending: VecDeque::new(),
            first,
            last_seq: 0,
            next_number: BTreeMap::new(),
            commit,
        }
    }

    /// The state to carry into the next ring. Messages behind a gap were not delivered here, so
    /// they are dropped.
    pub(super) fn into_old(self) -> OldRing {
        let mut log = self.log;
        log.retain(|seq, _| *seq <= self.delivered);
        OldRing { ring: self.ring, delivered: self.delivered, log }
    }

    fn discard_stable(&mut self, stable: u64) {
        self.stable = self.stable.max(stable.min(self.delivered));
        let stable = self.stable;
        self.log.retain(|seq, _| *seq > stable);
    }
}

impl Ring {
    /// Queues a local client's message and returns its number, or `None` if the queue is full.
    pub(super) fn submit(&mut self, bytes: Vec<u8>) -> Option<u64> {
        let view = self.phase.view_mut()?;
        if view.pending.len() >= MAX_PENDING {
            return None;
        }
        self.sent += 1;
        let (sender, epoch, number) = (self.node, self.epoch, self.sent);
        let message = Message { sender, epoch, number, bytes };
        view.pending.push_back(message.clone());
        self.forward(message);
        Some(number)
    }

    fn forward(&mut self, message: Message) {
        let Some(view) = self.phase.view() else { return };
        let (ring, first) = (view.ring, view.first);
        if ring.rep == self.node {
            self.order(self.node, ring, first, message);
        } else {
            self.send(ring.rep, Body::Forward { ring, first, message });
        }
    }

    /// On the representative: assigns a sequence number if this is the sender's next message and
    /// the window has room.
    pub(super) fn order(&mut self, sender: Node, ring: RingId, first: u64, message: Message) {
        let node = self.node;
        let Some(view) = self.phase.view_mut() else { return };
        let member = view.members.get(&sender) == Some(&message.epoch);
        if ring != view.ring || ring.rep != node || !member || sender != message.sender {
            return;
        }
        // Each sender gets a share of the window. Otherwise a fast sender could starve the others.
        let share = (WINDOW / view.members.len()).max(1);
        let unstable = view.log.values().filter(|unstable| unstable.sender == sender).count();
        let has_room = view.last_seq - view.stable < WINDOW as u64 && unstable < share;
        let expected = view.next_number.entry(sender).or_insert(first);
        let next = expected.checked_add(1).filter(|_| message.number == *expected && has_room);
        let Some(next) = next else { return };
        *expected = next;
        view.last_seq += 1;
        let seq = view.last_seq;
        let others: Vec<Node> = view.members.keys().copied().collect();
        let data = Body::Data { ring, seq, message: message.clone() };
        self.send_all(others, &data);
        self.deliver_in_order(seq, message);
    }

    /// Handles a message that the representative has ordered.
    pub(super) fn on_data(&mut self, sender: Node, ring: RingId, seq: u64, message: Message) {
        let Some(view) = self.phase.view_mut() else { return };
        if ring != view.ring || sender != ring.rep || seq <= view.delivered {
            return;
        }
        if seq > view.delivered + WINDOW as u64 {
            return; // A correct representative never exceeds the window.
        }
        // The representative orders a message only if all members are within a window of it.
        view.discard_stable(seq.saturating_sub(WINDOW as u64));
        self.deliver_in_order(seq, message);
    }

    /// [MIN-3] Stores a message, and delivers in sequence up to the first gap.
    fn deliver_in_order(&mut self, seq: u64, message: Message) {
        let Some(view) = self.phase.view_mut() else { return };
        if sansio::mutant::active("MIN-3/remove") && seq > view.delivered {
            // The mutant delivers in the order of arrival.
            view.delivered = seq;
            return self.deliver(message);
        }
        if sansio::mutant::active("MIN-3/weaken") && seq == view.delivered + 2 {
            // The mutant skips a gap of one.
            view.delivered = seq - 1;
        }
        view.log.insert(seq, message);
        while let Some(view) = self.phase.view_mut()
            && let Some(next) = view.log.get(&(view.delivered + 1)).cloned()
        {
            view.delivered += 1;
            self.deliver(next);
        }
        self.update_stable();
    }

    fn update_stable(&mut self) {
        let node = self.node;
        let Some(view) = self.phase.view_mut() else { return };
        view.acks.insert(node, view.delivered);
        if view.ring.rep == node {
            let stable = view.acks.values().min().copied().unwrap_or(0);
            view.discard_stable(stable);
        }
    }

    fn deliver(&mut self, message: Message) {
        let Some(view) = self.phase.view_mut() else { return };
        let ring = view.ring;
        if message.sender == self.node {
            view.pending.retain(|mine| mine.number > message.number);
        }
        self.deliver_to_clients(ring, message);
    }

    /// [MIN-4] Before a new ring is installed, delivers the messages of the old ring that only
    /// other members have delivered.
    pub(super) fn deliver_flush(&mut self, old: &OldRing, flush: &[(RingId, Log)]) {
        let Some((ring, log)) = flush.iter().find(|(ring, _)| *ring == old.ring) else { return };
        let rest = log.range(old.delivered + 1..).map(|(_, message)| message.clone());
        for message in rest.collect::<Vec<_>>() {
            self.deliver_to_clients(*ring, message);
        }
    }

    fn deliver_to_clients(&mut self, ring: RingId, message: Message) {
        self.out.push(Output::Observe(Event::Deliver {
            ring,
            group: super::SERVICE.into(),
            sender: message.sender,
            number: message.number,
            epoch: message.epoch,
        }));
        self.notify_delivery(ring, message.sender, message.bytes);
    }

    /// Takes the acknowledgements from a member's heartbeat.
    pub(super) fn on_acknowledgement(&mut self, sender: Node, heartbeat: &Heartbeat) {
        let node = self.node;
        let Some(view) = self.phase.view_mut() else { return };
        if view.ring.rep == node {
            let delivered = heartbeat.delivered.min(view.last_seq);
            let ack = view.acks.entry(sender).or_default();
            *ack = delivered.max(*ack);
            self.update_stable();
        } else if view.ring.rep == sender {
            view.discard_stable(heartbeat.stable);
        }
    }

    /// Retransmits this node's undelivered messages. The representative also retransmits what each
    /// member has not acknowledged.
    pub(super) fn retransmit(&mut self) {
        let node = self.node;
        let Some(view) = self.phase.view() else { return };
        let ring = view.ring;
        let mine: Vec<Message> = view.pending.iter().take(WINDOW).cloned().collect();
        let mut missing = Vec::new();
        if ring.rep == node {
            for (member, ack) in &view.acks {
                let lacks = view.log.range(ack + 1..).map(|(seq, m)| (*member, *seq, m.clone()));
                missing.extend(lacks);
            }
        }
        for message in mine {
            self.forward(message);
        }
        for (member, seq, message) in missing {
            self.send(member, Body::Data { ring, seq, message });
        }
    }
}
