//! The simulated client's process group: joining, sending, receiving and leaving.

use std::collections::{BTreeMap, BTreeSet};

use corosync_proto::cpg::{
    Ack, ConfigChange, Delivery, Fragment, FragmentKind, GroupName, JoinFlags, Member, Ordering,
    Request, RingChange,
};
use corosync_proto::{Service, Status};
use sansio::Rng;
use sansio::edge::{Channel, Frame};
use sansio::observe::{Event, Node, RingId};

use super::message::{HEADER, Message, Stream};
use super::{Connections, well_formed};
use crate::stacks::corosync::shape::Work;

const NAME: &[u8] = b"sim";

/// The daemon ignores the requested ordering.
const ORDERING: Ordering = Ordering::UNORDERED;

/// The client stops sending while this many of its messages are in flight.
const MAX_IN_FLIGHT: u64 = 24;
/// The size of a fragment, in bytes.
const FRAGMENT_LEN: usize = 300_000;

pub(super) const STATES: &[&str] = &["apart", "connected", "joining", "joined", "leaving"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Disconnected,
    Connected,
    Joining,
    Joined,
    Leaving,
}

/// A message that is being sent in fragments.
#[derive(Debug)]
struct Outgoing {
    bytes: Vec<u8>,
    /// The number of bytes that Corosync has accepted.
    sent: usize,
    /// Whether a fragment's reply is pending.
    is_pending: bool,
}

/// A fragmented message that is being received.
#[derive(Debug)]
struct Incoming {
    bytes: Vec<u8>,
    /// The ring in which its first fragment was delivered.
    ring: Option<RingId>,
}

/// The client's state in its group. A session lasts from a join to the leave or disconnection.
#[derive(Debug)]
pub(super) struct Group {
    me: Node,
    pid: u32,
    epoch: u64,
    sessions: u64,
    state: State,
    /// The last ring that was reported on this connection.
    reported_ring: Option<RingId>,
    /// The last ring that was reported in this session.
    ring: Option<RingId>,
    members: BTreeSet<(Node, u32)>,
    /// The number of the client's own messages that were sent and delivered in this session.
    sent: BTreeMap<Stream, u64>,
    delivered: BTreeMap<Stream, u64>,
    outgoing: Option<Outgoing>,
    incoming: BTreeMap<(Node, u32), Incoming>,
}

impl Group {
    pub(super) fn new(me: Node, epoch: u64) -> Self {
        Self {
            me,
            pid: 100 + u32::try_from(epoch).unwrap_or(u32::MAX - 100),
            epoch,
            sessions: 0,
            state: State::Disconnected,
            reported_ring: None,
            ring: None,
            members: BTreeSet::new(),
            sent: BTreeMap::new(),
            delivered: BTreeMap::new(),
            outgoing: None,
            incoming: BTreeMap::new(),
        }
    }

    pub(super) fn state(&self) -> &'static str {
        STATES[self.state as usize]
    }

    pub(super) fn connected(&mut self, connections: &mut Connections) {
        self.state = State::Connected;
        self.join(connections);
    }

    pub(super) fn closed(&mut self) {
        self.state = State::Disconnected;
        self.reported_ring = None;
        self.end_session();
    }

    fn end_session(&mut self) {
        self.sessions += 1;
        self.ring = None;
        self.members.clear();
        self.sent.clear();
        self.delivered.clear();
        self.outgoing = None;
        self.incoming.clear();
    }

    fn join(&mut self, connections: &mut Connections) {
        self.state = State::Joining;
        let flags = JoinFlags::DELIVER_INITIAL_TOTEM_CONF;
        send(connections, &Request::Join { group: group_name(), pid: self.pid, flags });
    }

    fn session(&self) -> u64 {
        self.epoch << 20 | self.sessions
    }

    /// Rejoins, leaves, or sends a burst of messages, so that those of several nodes interleave.
    pub(super) fn generate_traffic(
        &mut self,
        connections: &mut Connections,
        rng: &mut Rng,
        work: &Work,
    ) {
        if self.state == State::Connected {
            return self.join(connections);
        }
        let Some(ring) = self.ring.filter(|_| self.state == State::Joined) else { return };
        if !connections.is_writable(Service::CPG) {
            return;
        }
        if rng.chance(work.leaves) {
            self.state = State::Leaving;
            return send(connections, &Request::Leave { group: group_name(), pid: self.pid });
        }
        for _ in 0..rng.range(1, 4) {
            let in_flight = |stream| {
                let count = |of: &BTreeMap<Stream, u64>| of.get(&stream).copied().unwrap_or(0);
                count(&self.sent) - count(&self.delivered)
            };
            if in_flight(Stream::Whole) >= MAX_IN_FLIGHT || !connections.is_writable(Service::CPG) {
                return;
            }
            if rng.chance(work.parts) && self.outgoing.is_none() {
                self.send_fragmented(connections, ring, length(rng, 400_000, 2_500_000));
                continue;
            }
            let len = if rng.chance(work.bulk) {
                let max = rng.pick(&[6_000, 6_000, 60_000, 1_000_000]).copied();
                length(rng, 1_500, max.unwrap_or(6_000))
            } else {
                length(rng, 0, 1_300)
            };
            let bytes = self.message(Stream::Whole, ring, len).encode();
            send(connections, &Request::Mcast { ordering: ORDERING, payload: &bytes });
        }
    }

    fn message(&mut self, stream: Stream, ring: RingId, len: usize) -> Message {
        let number = self.sent.entry(stream).or_default();
        *number += 1;
        let number = *number;
        Message { stream, epoch: self.session(), number, ring, len: len.max(HEADER) }
    }

    fn send_fragmented(&mut self, connections: &mut Connections, ring: RingId, len: usize) {
        let bytes = self.message(Stream::Fragmented, ring, len).encode();
        self.outgoing = Some(Outgoing { bytes, sent: 0, is_pending: false });
        self.send_fragment(connections);
    }

    fn send_fragment(&mut self, connections: &mut Connections) {
        let Some(outgoing) = &mut self.outgoing else { return };
        outgoing.is_pending = true;
        let (fragment, payload) = Fragment::of(&outgoing.bytes, outgoing.sent, FRAGMENT_LEN);
        send(connections, &Request::PartialMcast { ordering: ORDERING, fragment, payload });
    }

    /// Handles the reply to a fragment. Returns whether to retry later.
    fn on_fragment_reply(&mut self, connections: &mut Connections, error: i32) -> bool {
        let Some(outgoing) = &mut self.outgoing else { return false };
        outgoing.is_pending = false;
        match error {
            error if error == Status::Ok.code() => {
                outgoing.sent = outgoing.bytes.len().min(outgoing.sent + FRAGMENT_LEN);
                if outgoing.sent == outgoing.bytes.len() {
                    self.outgoing = None;
                } else {
                    self.send_fragment(connections);
                }
                false
            }
            error if error == Status::Interrupt.code() => {
                outgoing.sent = 0;
                true
            }
            error if error == Status::TryAgain.code() => true,
            // The client has left the group meanwhile.
            error if error == Status::NotExist.code() && self.state != State::Joined => false,
            other => panic!("answers: a part of a message is refused with {other}"),
        }
    }

    /// Retries a join or a fragment that was rejected.
    pub(super) fn retry(&mut self, connections: &mut Connections) {
        match self.state {
            State::Connected => self.join(connections),
            State::Joined if self.outgoing.as_ref().is_some_and(|s| !s.is_pending) => {
                self.send_fragment(connections);
            }
            _ => {}
        }
    }

    /// Handles a reply or an event. Returns whether to retry later.
    pub(super) fn frame(&mut self, connections: &mut Connections, frame: &Frame) -> bool {
        let body = &frame.body;
        match (frame.channel, frame.id) {
            (Channel::Response, id) if id == Ack::PartialMcast.code() => {
                return self.on_fragment_reply(connections, frame.error);
            }
            (Channel::Response, id) => return self.on_reply(id, frame.error),
            (Channel::Event, ConfigChange::ID) => {
                self.on_config_change(connections, &well_formed(ConfigChange::decode(body)));
            }
            (Channel::Event, RingChange::ID) => {
                self.on_ring_change(connections, &well_formed(RingChange::decode(body)));
            }
            (Channel::Event, Delivery::ID) => {
                let Delivery { node, pid, payload, .. } = well_formed(Delivery::decode(body));
                self.on_message(connections, (node, pid), payload, self.ring);
            }
            (Channel::Event, Delivery::FRAGMENT_ID) => {
                self.on_fragment(connections, &well_formed(Delivery::decode_fragment(body)));
            }
            _ => {}
        }
        false
    }

    /// A flow-control rejection has ID 0, so the state determines which request it refers to.
    fn on_reply(&mut self, id: i32, error: i32) -> bool {
        let is_ok = error == Status::Ok.code();
        let transient = [Status::TryAgain, Status::Exist, Status::Busy].map(Status::code);
        match self.state {
            State::Joining if id == Ack::Join.code() && is_ok => false,
            State::Joining if transient.contains(&error) => {
                self.state = State::Connected;
                true
            }
            State::Leaving if id == Ack::Leave.code() && is_ok => false,
            State::Leaving if transient.contains(&error) => {
                self.state = State::Joined;
                false
            }
            _ if error == Status::TryAgain.code() => {
                self.outgoing.iter_mut().for_each(|outgoing| outgoing.is_pending = false);
                self.outgoing.is_some()
            }
            state => panic!("answers: {error} to request {id} while {state:?}"),
        }
    }

    fn on_config_change(&mut self, connections: &mut Connections, change: &ConfigChange) {
        let processes =
            |list: &Vec<Member>| BTreeSet::from_iter(list.iter().map(|it| (it.node, it.pid)));
        let [members, left, joined] =
            [&change.members, &change.left, &change.joined].map(processes);
        let own = (self.me, self.pid);
        if joined.contains(&own) && self.state == State::Joining {
            self.state = State::Joined;
            // The initial ring is reported only once per connection, so a rejoin reuses the last
            // one.
            self.start_observing(connections);
        } else if self.state != State::Joined && self.state != State::Leaving {
            return;
        } else {
            let expected: BTreeSet<_> = &(&self.members - &left) | &joined;
            assert_eq!(members, expected, "groups: members are not those before and what changed");
        }
        assert!(members.is_disjoint(&left), "groups: {left:?} have left and are there");
        self.members = members;
        // Processes that have left will not complete their fragmented messages.
        self.incoming.retain(|from, _| !left.contains(from));
        if left.contains(&own) {
            self.state = State::Connected;
            self.end_session();
        } else {
            assert!(self.members.contains(&own), "groups: this member is missing");
        }
    }

    /// Starts observing deliveries, if the ring is known.
    fn start_observing(&mut self, connections: &mut Connections) {
        self.ring = self.reported_ring;
        if let Some(ring) = self.ring {
            connections.observe(Event::Watch { ring, first: true });
        }
    }

    fn on_ring_change(&mut self, connections: &mut Connections, change: &RingChange) {
        let ring = change.ring;
        let same_or_later = self
            .reported_ring
            .is_none_or(|reported_ring| reported_ring == ring || ring.seq > reported_ring.seq);
        assert!(
            same_or_later,
            "views: a client is told of ring {ring} after {:?}",
            self.reported_ring
        );
        self.reported_ring = Some(ring);
        if !matches!(self.state, State::Joined | State::Leaving) {
            return;
        }
        if self.ring.is_none() {
            return self.start_observing(connections);
        }
        if self.ring.replace(ring) != Some(ring) {
            let outsider = self.members.iter().find(|(node, _)| !change.members.contains(node));
            assert_eq!(outsider, None, "groups: a member's node is not in ring {ring}");
        }
        connections.observe(Event::Watch { ring, first: false });
    }

    fn on_fragment(&mut self, connections: &mut Connections, delivery: &Delivery<'_>) {
        let from = (delivery.node, delivery.pid);
        let kind = delivery.fragment.map(|fragment| fragment.kind);
        if kind == Some(FragmentKind::FIRST) {
            self.incoming.insert(from, Incoming { bytes: Vec::new(), ring: self.ring });
        }
        // Like libcpg, ignore the rest of a message whose first fragment preceded the join.
        let Some(incoming) = self.incoming.get_mut(&from) else { return };
        incoming.bytes.extend_from_slice(delivery.payload);
        if kind == Some(FragmentKind::LAST)
            && let Some(whole) = self.incoming.remove(&from)
        {
            self.on_message(connections, from, &whole.bytes, whole.ring);
        }
    }

    /// Checks and observes a message whose first fragment was delivered in the ring `first_ring`.
    ///
    /// A message that was sent for an earlier ring may have started there, and then does not reach
    /// the new members. It is therefore excluded from the check of total order.
    fn on_message(
        &mut self,
        connections: &mut Connections,
        (sender, pid): (Node, u32),
        bytes: &[u8],
        first_ring: Option<RingId>,
    ) {
        let message = Message::decode(bytes);
        let Message { stream, epoch, number, .. } = message;
        if (sender, pid, epoch) == (self.me, self.pid, self.session()) {
            let last = self.delivered.entry(stream).or_default();
            let expected = *last + 1;
            assert_eq!(number, expected, "self-delivery: an own message is missing or repeated");
            *last = number;
        }
        let Some(ring) =
            self.ring.filter(|ring| message.ring == *ring && first_ring == Some(*ring))
        else {
            return;
        };
        connections.observe(Event::Deliver {
            ring,
            group: stream.name().into(),
            sender,
            number,
            epoch,
        });
    }
}

fn group_name() -> GroupName {
    GroupName::new(NAME).expect("a short name")
}

fn send(connections: &mut Connections, request: &Request<'_>) {
    connections.send(Service::CPG, request.encode());
}

fn length(rng: &mut Rng, min: u64, max: u64) -> usize {
    usize::try_from(rng.range(min, max)).expect("a few MiB")
}
