//! The client in its group: joining, sending, being delivered, leaving.

use std::collections::{BTreeMap, BTreeSet};

use corosync_proto::{Layout, Service, Status};
use sansio::Rng;
use sansio::edge::{Channel, Frame};
use sansio::observe::{Event, Node, RingId};

use super::message::{HEADER, Message, Stream};
use super::{Body, Lines};
use crate::stacks::corosync::shape::Work;

const NAME: &[u8] = b"sim";

const JOIN: i32 = 0;
const LEAVE: i32 = 1;
const MCAST: i32 = 2;
const PARTIAL_MCAST: i32 = 12;
const JOIN_ANSWER: i32 = 0;
const LEAVE_ANSWER: i32 = 1;
const PARTIAL_ANSWER: i32 = 18;
const CONFCHG: i32 = 4;
const DELIVER: i32 = 5;
const TOTEM_CONFCHG: i32 = 13;
const PARTIAL_DELIVER: i32 = 17;

const FIRST: u32 = 1;
const CONTINUED: u32 = 2;
const LAST: u32 = 3;

/// More own messages on the way than this, and the client waits.
const ON_THE_WAY: u64 = 24;
/// Bytes of one part.
const PART: usize = 300_000;

pub(super) const STATES: &[&str] = &["apart", "connected", "joining", "joined", "leaving"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Apart,
    Connected,
    Joining,
    Joined,
    Leaving,
}

/// A message that is being sent in parts.
#[derive(Debug)]
struct Sending {
    bytes: Vec<u8>,
    /// Bytes that have been taken.
    sent: usize,
    /// A part waits for its answer.
    waits: bool,
}

/// A message that arrives in parts.
#[derive(Debug)]
struct Arriving {
    bytes: Vec<u8>,
    /// The ring in which its first part was delivered.
    ring: Option<RingId>,
}

/// The client's part in its group.
#[derive(Debug)]
pub(super) struct Group {
    me: Node,
    pid: u32,
    epoch: u64,
    sessions: u64,
    state: State,
    /// The ring that it was told of last on this connection.
    told: Option<RingId>,
    /// The same, in this session.
    ring: Option<RingId>,
    members: BTreeSet<(Node, u32)>,
    /// Own messages sent and delivered in this session.
    sent: BTreeMap<Stream, u64>,
    delivered: BTreeMap<Stream, u64>,
    sending: Option<Sending>,
    arriving: BTreeMap<(Node, u32), Arriving>,
}

impl Group {
    pub(super) fn new(me: Node, epoch: u64) -> Self {
        Self {
            me,
            pid: 100 + u32::try_from(epoch).unwrap_or(u32::MAX - 100),
            epoch,
            sessions: 0,
            state: State::Apart,
            told: None,
            ring: None,
            members: BTreeSet::new(),
            sent: BTreeMap::new(),
            delivered: BTreeMap::new(),
            sending: None,
            arriving: BTreeMap::new(),
        }
    }

    pub(super) fn state(&self) -> &'static str {
        STATES[self.state as usize]
    }

    pub(super) fn connected(&mut self, lines: &mut Lines) {
        self.state = State::Connected;
        self.join(lines);
    }

    pub(super) fn closed(&mut self) {
        self.state = State::Apart;
        self.told = None;
        self.forget();
    }

    fn forget(&mut self) {
        self.sessions += 1;
        self.ring = None;
        self.members.clear();
        self.sent.clear();
        self.delivered.clear();
        self.sending = None;
        self.arriving.clear();
    }

    fn join(&mut self, lines: &mut Lines) {
        self.state = State::Joining;
        lines.request(Service::CPG, JOIN, self.process().u32(168, 1).finish());
    }

    /// The group's name and the process; a request's offsets lie eight below a
    /// response's, by which these count.
    fn process(&self) -> Layout {
        Layout::response(176).count(24, NAME.len()).raw(32, NAME).u32(160, self.pid)
    }

    fn session(&self) -> u64 {
        self.epoch << 20 | self.sessions
    }

    /// Says up to a few things at once, so that messages of several nodes cross;
    /// or leaves; or joins again.
    pub(super) fn speak(&mut self, lines: &mut Lines, rng: &mut Rng, work: &Work) {
        if self.state == State::Connected {
            return self.join(lines);
        }
        let Some(ring) = self.ring.filter(|_| self.state == State::Joined) else { return };
        if !lines.is_free(Service::CPG) {
            return;
        }
        if rng.chance(work.leaves) {
            self.state = State::Leaving;
            let body = Layout::response(168).count(24, NAME.len()).raw(32, NAME);
            return lines.request(Service::CPG, LEAVE, body.u32(160, self.pid).finish());
        }
        for _ in 0..rng.range(1, 4) {
            let on_the_way = |stream| {
                let count = |of: &BTreeMap<Stream, u64>| of.get(&stream).copied().unwrap_or(0);
                count(&self.sent) - count(&self.delivered)
            };
            if on_the_way(Stream::Whole) >= ON_THE_WAY || !lines.is_free(Service::CPG) {
                return;
            }
            if rng.chance(work.parts) && self.sending.is_none() {
                self.send_in_parts(lines, ring, length(rng, 400_000, 2_500_000));
                continue;
            }
            let len = if rng.chance(work.bulk) {
                let most = rng.pick(&[6_000, 6_000, 60_000, 1_000_000]).copied();
                length(rng, 1_500, most.unwrap_or(6_000))
            } else {
                length(rng, 0, 1_300)
            };
            let bytes = self.message(Stream::Whole, ring, len).encode();
            let layout = Layout::response(48).count(40, bytes.len()).then(&bytes);
            lines.request(Service::CPG, MCAST, layout.finish());
        }
    }

    fn message(&mut self, stream: Stream, ring: RingId, len: usize) -> Message {
        let number = self.sent.entry(stream).or_default();
        *number += 1;
        let number = *number;
        Message { stream, epoch: self.session(), number, ring, len: len.max(HEADER) }
    }

    fn send_in_parts(&mut self, lines: &mut Lines, ring: RingId, len: usize) {
        let bytes = self.message(Stream::Parts, ring, len).encode();
        self.sending = Some(Sending { bytes, sent: 0, waits: false });
        self.send_part(lines);
    }

    fn send_part(&mut self, lines: &mut Lines) {
        let Some(sending) = &mut self.sending else { return };
        let end = sending.bytes.len().min(sending.sent + PART);
        let part = &sending.bytes[sending.sent..end];
        let kind = match (sending.sent, end == sending.bytes.len()) {
            (0, _) => FIRST,
            (_, false) => CONTINUED,
            (_, true) => LAST,
        };
        sending.waits = true;
        let layout = Layout::response(64).count(40, sending.bytes.len()).count(48, part.len());
        lines.request(Service::CPG, PARTIAL_MCAST, layout.u32(56, kind).then(part).finish());
    }

    /// How a part fared; true: it is to be tried again later.
    fn part_answered(&mut self, lines: &mut Lines, error: i32) -> bool {
        let Some(sending) = &mut self.sending else { return false };
        sending.waits = false;
        match error {
            error if error == Status::Ok.code() => {
                sending.sent = sending.bytes.len().min(sending.sent + PART);
                if sending.sent == sending.bytes.len() {
                    self.sending = None;
                } else {
                    self.send_part(lines);
                }
                false
            }
            error if error == Status::Interrupt.code() => {
                sending.sent = 0;
                true
            }
            error if error == Status::TryAgain.code() => true,
            // It has left meanwhile.
            error if error == Status::NotExist.code() && self.state != State::Joined => false,
            other => panic!("answers: a part of a message is refused with {other}"),
        }
    }

    /// Tries again what was not possible before.
    pub(super) fn again(&mut self, lines: &mut Lines) {
        match self.state {
            State::Connected => self.join(lines),
            State::Joined if self.sending.as_ref().is_some_and(|s| !s.waits) => {
                self.send_part(lines);
            }
            _ => {}
        }
    }

    /// Takes an answer or an event; true: something is to be tried again later.
    pub(super) fn frame(&mut self, lines: &mut Lines, frame: &Frame) -> bool {
        let body = Body(&frame.body);
        match (frame.channel, frame.id) {
            (Channel::Response, PARTIAL_ANSWER) => return self.part_answered(lines, frame.error),
            (Channel::Response, _) => return self.answered(frame.id, frame.error),
            (Channel::Event, CONFCHG) => self.changed(lines, body),
            (Channel::Event, TOTEM_CONFCHG) => self.told_of_ring(lines, body),
            (Channel::Event, DELIVER) => {
                let from = (Node(body.u32(168)), body.u32(176));
                self.delivered(lines, from, body.tail(184), self.ring);
            }
            (Channel::Event, PARTIAL_DELIVER) => self.part(lines, body),
            _ => {}
        }
        false
    }

    /// Refusals carry no id of their own.
    fn answered(&mut self, id: i32, error: i32) -> bool {
        let is_ok = error == Status::Ok.code();
        let later = [Status::TryAgain, Status::Exist, Status::Busy].map(Status::code);
        match self.state {
            State::Joining if id == JOIN_ANSWER && is_ok => false,
            State::Joining if later.contains(&error) => {
                self.state = State::Connected;
                true
            }
            State::Leaving if id == LEAVE_ANSWER && is_ok => false,
            State::Leaving if later.contains(&error) => {
                self.state = State::Joined;
                false
            }
            _ if error == Status::TryAgain.code() => {
                self.sending.iter_mut().for_each(|sending| sending.waits = false);
                self.sending.is_some()
            }
            state => panic!("answers: {error} to request {id} while {state:?}"),
        }
    }

    fn changed(&mut self, lines: &mut Lines, body: Body<'_>) {
        let count = |at| body.count(at);
        let (members, joined, left) = (count(160), count(168), count(176));
        let process = |i: usize| (Node(body.u32(184 + 24 * i)), body.u32(192 + 24 * i));
        let now: BTreeSet<_> = (0..members).map(process).collect();
        let gone: BTreeSet<_> = (members..members + left).map(process).collect();
        let came: BTreeSet<_> = (members + left..members + left + joined).map(process).collect();
        let own = (self.me, self.pid);
        if came.contains(&own) && self.state == State::Joining {
            self.state = State::Joined;
            // A connection is told once of the ring that it joins in.
            self.begin(lines);
        } else if self.state != State::Joined && self.state != State::Leaving {
            return;
        } else {
            let expected: BTreeSet<_> = &(&self.members - &gone) | &came;
            assert_eq!(now, expected, "groups: members are not those before and what changed");
        }
        assert!(now.is_disjoint(&gone), "groups: {gone:?} have left and are there");
        self.members = now;
        // What they had begun to say, they do not end.
        self.arriving.retain(|from, _| !gone.contains(from));
        if gone.contains(&own) {
            self.state = State::Connected;
            self.forget();
        } else {
            assert!(self.members.contains(&own), "groups: this member is missing");
        }
    }

    /// From here on it knows in which ring it is delivered what it is.
    fn begin(&mut self, lines: &mut Lines) {
        self.ring = self.told;
        if let Some(ring) = self.ring {
            lines.observe(Event::Watch { ring, first: true });
        }
    }

    fn told_of_ring(&mut self, lines: &mut Lines, body: Body<'_>) {
        let ring = body.ring(24);
        let same_or_later = self.told.is_none_or(|told| told == ring || ring.seq > told.seq);
        assert!(same_or_later, "views: a client is told of ring {ring} after {:?}", self.told);
        self.told = Some(ring);
        if !matches!(self.state, State::Joined | State::Leaving) {
            return;
        }
        if self.ring.is_none() {
            return self.begin(lines);
        }
        if self.ring.replace(ring) != Some(ring) {
            let here: BTreeSet<Node> = body.nodes(44, body.count(40)).collect();
            let strangers = self.members.iter().find(|(node, _)| !here.contains(node));
            assert_eq!(strangers, None, "groups: a member's node is not in ring {ring}");
        }
        lines.observe(Event::Watch { ring, first: false });
    }

    fn part(&mut self, lines: &mut Lines, body: Body<'_>) {
        let from = (Node(body.u32(176)), body.u32(184));
        let kind = body.u32(192);
        if kind == FIRST {
            self.arriving.insert(from, Arriving { bytes: Vec::new(), ring: self.ring });
        }
        // Who was not there at the beginning is not told the rest, as by libcpg.
        let Some(arriving) = self.arriving.get_mut(&from) else { return };
        arriving.bytes.extend_from_slice(body.tail(200));
        if kind == LAST
            && let Some(whole) = self.arriving.remove(&from)
        {
            self.delivered(lines, from, &whole.bytes, whole.ring);
        }
    }

    /// A message of which the first byte came in the ring `begun`.
    ///
    /// What was meant for an earlier ring may have begun in it, and then it does
    /// not reach those who were not there: it is no matter of the order of all.
    fn delivered(
        &mut self,
        lines: &mut Lines,
        (sender, pid): (Node, u32),
        bytes: &[u8],
        begun: Option<RingId>,
    ) {
        let message = Message::decode(bytes);
        let Message { stream, epoch, number, .. } = message;
        if (sender, pid, epoch) == (self.me, self.pid, self.session()) {
            let last = self.delivered.entry(stream).or_default();
            let wanted = *last + 1;
            assert_eq!(number, wanted, "self-delivery: an own message is missing or repeated");
            *last = number;
        }
        let Some(ring) = self.ring.filter(|ring| message.ring == *ring && begun == Some(*ring))
        else {
            return;
        };
        lines.observe(Event::Deliver { ring, group: stream.name().into(), sender, number, epoch });
    }
}

fn length(rng: &mut Rng, least: u64, most: u64) -> usize {
    usize::try_from(rng.range(least, most)).expect("a few MiB")
}
