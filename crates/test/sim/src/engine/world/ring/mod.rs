//! The ideal ring: total order and extended virtual synchrony without tokens or datagrams.
//!
//! A message is ordered only while its sender's ring is intact, and then reaches every member
//! that survives. Otherwise it waits for the next ring, as it would wait for totem's token.
//! Configuration changes travel through the same queue as messages, so members that move to a new
//! ring together have delivered the same messages. An idle ring schedules no event.
//!
//! Partitions, cuts and delays apply. Loss, duplication, MTUs, keys and `fast_failover` do not.

mod formation;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use corosync_conf::Config;
use sansio::edge::Link;
use sansio::observe::{Node, RingId};

use super::node::InboxItem;
use super::{World, WorldEvent};
use crate::Machine;
use crate::engine::ideal::{RingEvent, RingMessage};
use crate::engine::local::Pid;

const MS: u64 = 1_000_000;
/// The minimum and maximum time that a sender waits for its turn.
const TURN_NS: (u64, u64) = (20_000, 1_000_000);

/// The daemons that use the ideal ring.
#[derive(Default)]
pub(super) struct IdealRing {
    members: BTreeMap<Pid, Member>,
    /// The next memberships, each with the time at which it is installed.
    forming: BTreeMap<BTreeSet<Pid>, u64>,
    last_seq: u64,
    /// Whether a daemon has started, exited, paused, resumed or reloaded since the last review.
    pub(super) needs_review: bool,
    reviewed_topology: u64,
}

#[derive(Default)]
struct Member {
    settings: RingSettings,
    ring: Option<RingId>,
    /// The members of that ring, including this one.
    peers: BTreeSet<Pid>,
    /// The peers that have announced that they leave, and so need no timeout.
    departed: BTreeSet<Pid>,
    unreachable_since: BTreeMap<Pid, u64>,
    /// Since when the ring has not been intact.
    stalled_since: Option<u64>,
    awaits_turn: bool,
    last_arrival: u64,
}

/// The settings in a daemon's corosync.conf that affect the ring.
#[derive(Default)]
struct RingSettings {
    token_ns: u64,
    consensus_ns: u64,
    links: Vec<Link>,
    nodelist: Option<BTreeSet<Node>>,
}

impl RingSettings {
    fn of(config: &Config) -> Self {
        let listed = config.links.iter().flat_map(|link| &link.members);
        Self {
            token_ns: u64::from(config.totem.timing.token_ms) * MS,
            consensus_ns: u64::from(config.totem.timing.consensus_ms) * MS,
            links: config.links.iter().map(|link| Link(link.number)).collect(),
            nodelist: config.local.position.map(|_| listed.map(|member| member.node).collect()),
        }
    }
}

impl IdealRing {
    fn member(&mut self, pid: Pid) -> &mut Member {
        self.members.get_mut(&pid).expect("a running daemon is registered")
    }

    /// The daemon's ring, if it is intact.
    fn working_ring(&self, pid: Pid) -> Option<RingId> {
        self.members.get(&pid).filter(|member| member.stalled_since.is_none())?.ring
    }
}

impl World {
    /// Registers a daemon that has just run, and schedules its turn if it has messages to send.
    pub(super) fn poll_ring_member(&mut self, pid: Pid, machine: &mut dyn Machine) {
        let Some(daemon) = machine.as_ideal() else { return };
        if let Some(config) = daemon.take_new_config() {
            self.ring.members.entry(pid).or_default().settings = RingSettings::of(config);
            self.ring.needs_review = true;
        }
        if self.ring.working_ring(pid).and_then(|ring| daemon.sendable(ring)).is_some() {
            self.schedule_turn(pid);
        }
    }

    fn schedule_turn(&mut self, pid: Pid) {
        if !std::mem::replace(&mut self.ring.member(pid).awaits_turn, true) {
            let delay = self.rng.network.range(TURN_NS.0, TURN_NS.1);
            self.schedule(delay, WorldEvent::RingTurn(pid));
        }
    }

    pub(super) fn ring_turn(&mut self, pid: Pid) {
        let Some(mut machine) = self.slot(pid).and_then(|slot| slot.machine.take()) else { return };
        self.ring.member(pid).awaits_turn = false;
        self.multicast(pid, machine.as_mut());
        self.node(pid.node).slots[pid.slot].machine = Some(machine);
    }

    /// A daemon exits cleanly. It sends its last messages and notifies the peers that it reaches.
    pub(super) fn leave_ring(&mut self, pid: Pid, machine: &mut dyn Machine) {
        let Some(member) = self.ring.members.get(&pid) else { return };
        for peer in member.peers.clone() {
            if self.can_reach(pid, peer) {
                self.ring.member(peer).departed.insert(pid);
            }
        }
        self.multicast(pid, machine);
    }

    fn multicast(&mut self, pid: Pid, machine: &mut dyn Machine) {
        let Some(ring) = self.ring.working_ring(pid) else { return };
        let Some(queue) = machine.as_ideal().and_then(|it| it.sendable(ring)) else { return };
        let messages: Rc<[RingMessage]> = std::mem::take(queue).into();
        messages.iter().for_each(|(_, bytes)| self.trace.bytes(bytes));
        for peer in self.ring.member(pid).peers.clone() {
            let event = RingEvent::Messages { from: pid.node, messages: Rc::clone(&messages) };
            self.send_ring_event(pid.node, peer, event);
        }
    }

    /// Events reach a member in the order of these calls.
    fn send_ring_event(&mut self, from: Node, pid: Pid, event: RingEvent) {
        let (min, max) = self.network.weather_between(from, pid.node).delay_ns;
        let arrival = self.now + self.rng.network.range(min, max);
        let member = self.ring.member(pid);
        member.last_arrival = member.last_arrival.max(arrival);
        let delay = member.last_arrival - self.now;
        self.schedule(delay, WorldEvent::RingDelivery { pid, event });
    }

    pub(super) fn deliver_ring_event(&mut self, pid: Pid, event: RingEvent) {
        if let (Some(_), RingEvent::Messages { from, messages }) = (self.slot(pid), &event) {
            let count = messages.len();
            let text = format_args!("gets {count} ordered messages from {from}");
            self.keyed_line(pid, (from.0, count), text);
        }
        self.deliver_item(pid, InboxItem::Ring(event));
    }

    /// Whether `to` receives and accepts what `from` sends.
    fn can_reach(&self, from: Pid, to: Pid) -> bool {
        let Some(Member { settings, .. }) = self.ring.members.get(&to) else { return false };
        let is_open = |link: &Link| self.network.cut_reason(from.node, to.node, *link).is_none();
        settings.nodelist.as_ref().is_none_or(|listed| listed.contains(&from.node))
            && settings.links.iter().any(is_open)
    }
}
