//! Detects ring members that no other member can reach, sooner than totem's consensus timeout.
//!
//! Each member probes its successor. When a probe is overdue, it raises an *alarm*, and all members
//! probe each other. Every message reports the members against which its sender has evidence. The
//! caller decides when the detector may run, and acts on [`Output::Failed`]. See
//! `docs/spec/fast-failover.md`.

mod evidence;
mod message;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use sansio::cluster::{Node, RingId};
use sansio::wire::Malformed;
use sansio::{Mono, mutant};

use evidence::Evidence;
use message::ProbeMessage;
pub use message::is_probe;

/// The time between two probes of a member.
const INTERVAL: Duration = Duration::from_millis(50);
/// Allows for a round trip, and for timers that fire late.
const MARGIN: Duration = Duration::from_millis(25);
/// How long an alarm or a report stays valid. It outlasts one lost message.
const LIFETIME: Duration = Duration::from_millis(125);
/// The ring in the answers of a detector that is not running.
const NO_RING: RingId = RingId { rep: Node(0), seq: 0 };

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchedRing {
    /// The ring that was installed last.
    pub id: RingId,
    /// Its members, including this node.
    pub members: BTreeSet<Node>,
    /// The token timeout.
    pub token: Duration,
    /// The number of configured links.
    pub links: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram directly to this node, on all links.
    Send(Node, Vec<u8>),
    /// All remaining members of this ring have evidence against these nodes. It is repeated for as
    /// long as that holds.
    Failed(RingId, BTreeSet<Node>),
}

/// The detector of one node. It answers probes even while it watches no ring.
#[derive(Clone, Debug)]
pub struct FailureDetector {
    me: Node,
    ring: Option<WatchedRing>,
    evidence: BTreeMap<Node, Evidence>,
    /// The members against which the evidence is complete.
    failed: BTreeSet<Node>,
    /// The newest message of each member, with the time of its arrival.
    reports: BTreeMap<Node, (ProbeMessage, Mono)>,
    alarm_until: Mono,
    next_round: Mono,
    last_number: u64,
    out: VecDeque<Output>,
}

impl FailureDetector {
    /// A detector that watches no ring.
    pub fn new(me: Node) -> Self {
        Self {
            me,
            ring: None,
            evidence: BTreeMap::new(),
            failed: BTreeSet::new(),
            reports: BTreeMap::new(),
            alarm_until: Mono(0),
            next_round: Mono(0),
            last_number: 0,
            out: VecDeque::new(),
        }
    }

    /// Starts or stops probing. Any change discards all evidence.
    pub fn watch(&mut self, now: Mono, ring: Option<WatchedRing>) {
        if ring == self.ring {
            return;
        }
        let peers = ring.iter().flat_map(|ring| &ring.members).filter(|node| **node != self.me);
        let evidence = peers.map(|node| (*node, Evidence::default())).collect();
        let last_number = self.last_number;
        *self = Self { ring, evidence, next_round: now, last_number, ..Self::new(self.me) };
    }

    /// Handles a datagram for which [`is_probe`] holds.
    ///
    /// # Errors
    /// The datagram is malformed. It then has no effect.
    pub fn receive(&mut self, now: Mono, datagram: &[u8]) -> Result<(), Malformed> {
        let message = ProbeMessage::decode(datagram)?;
        let from = message.from;
        // Any message proves that its sender is alive, whichever ring it names.
        self.failed.remove(&from);
        if message.wants_answer {
            let answer = self.next_message(false, false).encode(from);
            self.out.push_back(Output::Send(from, answer));
        }
        let Some(evidence) = self.evidence.get_mut(&from) else { return Ok(()) };
        *evidence = Evidence::default();
        if message.ring != self.ring_id() {
            // The sender no longer watches this ring, so its last report confirms nothing.
            self.reports.entry(from).and_modify(|(report, _)| report.failed.clear());
        } else if self.reports.get(&from).is_none_or(|(last, _)| last.number < message.number) {
            if message.is_alarm {
                self.raise_alarm(now);
            }
            self.reports.insert(from, (message, now));
            self.decide(now);
        }
        Ok(())
    }

    /// Records an ICMP "port unreachable" for a node's address on a link.
    pub fn on_refusal(&mut self, now: Mono, node: Node, link: u8) {
        let (Some(ring), Some(evidence)) = (&self.ring, self.evidence.get_mut(&node)) else {
            return;
        };
        evidence.on_refusal(now, link, ring.links);
        if evidence.is_alarming(now, ring.token) {
            self.raise_alarm(now);
        }
    }

    /// When [`FailureDetector::handle_timeout`] is due.
    pub fn poll_timeout(&self) -> Option<Mono> {
        (!self.evidence.is_empty()).then_some(self.next_round)
    }

    /// Evaluates the evidence, and sends the next probes.
    pub fn handle_timeout(&mut self, now: Mono) {
        let Some(token) = self.ring.as_ref().map(|ring| ring.token) else { return };
        // A timer that expires late shows that this process was paused.
        let lateness = now - self.next_round.min(now);
        self.next_round = now + INTERVAL;
        self.failed.clear();
        for (node, evidence) in &mut self.evidence {
            if lateness > MARGIN {
                evidence.on_own_pause(now, lateness);
            }
            match evidence.complete_at(token) {
                Some(at) if at <= now => drop(self.failed.insert(*node)),
                Some(at) => self.next_round = self.next_round.min(at),
                None => {}
            }
        }
        self.send_probes(now, token);
        self.decide(now);
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn raise_alarm(&mut self, now: Mono) {
        if std::mem::replace(&mut self.alarm_until, now + LIFETIME) <= now {
            self.next_round = self.next_round.min(now);
        }
    }

    fn send_probes(&mut self, now: Mono, token: Duration) {
        let is_alarm = self.evidence.values().any(|evidence| evidence.is_alarming(now, token));
        let probe = self.next_message(true, is_alarm);
        let successor =
            self.evidence.range(self.me..).chain(&self.evidence).next().map(|(node, _)| *node);
        for (node, evidence) in &mut self.evidence {
            let is_watched = Some(*node) == successor || evidence.is_suspicious(now);
            if is_watched || is_alarm || now < self.alarm_until {
                evidence.on_probe(now);
                self.out.push_back(Output::Send(*node, probe.encode(*node)));
            }
        }
    }

    /// [FAST-2] Reports the failed members if every member that would remain has recently reported
    /// evidence against all of them.
    fn decide(&mut self, now: Mono) {
        let confirms = |node: &Node| {
            self.reports.get(node).is_some_and(|(report, at)| {
                now < *at + LIFETIME && report.failed.is_superset(&self.failed)
            })
        };
        let mut survivors = self.evidence.keys().filter(|node| !self.failed.contains(node));
        let is_confirmed = match () {
            () if self.failed.is_empty() => false,
            // If more than half of the members seem to have failed, this node is more likely to be
            // cut off itself, and excluding them would only break the ring sooner.
            () if self.failed.len() > self.evidence.len().div_ceil(2) => false,
            () if mutant::active("FAST-2/remove") => true,
            () if mutant::active("FAST-2/weaken") => survivors.any(confirms),
            () => survivors.all(confirms),
        };
        if is_confirmed {
            debug_assert!(!self.failed.contains(&self.me));
            self.out.push_back(Output::Failed(self.ring_id(), self.failed.clone()));
        }
    }

    fn next_message(&mut self, wants_answer: bool, is_alarm: bool) -> ProbeMessage {
        self.last_number += 1;
        let (ring, number, failed) = (self.ring_id(), self.last_number, self.failed.clone());
        ProbeMessage { from: self.me, wants_answer, is_alarm, ring, number, failed }
    }

    fn ring_id(&self) -> RingId {
        self.ring.as_ref().map_or(NO_RING, |ring| ring.id)
    }
}
