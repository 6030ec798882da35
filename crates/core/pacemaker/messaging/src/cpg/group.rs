//! The daemon's process group: joining, messages and changes in one order,
//! leaving.

use std::time::Duration;

use crate::cluster::{Destination, Kind, Local, Member, Message, Peers, Processes, Sender};
use corosync_proto::Status;
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;
use sansio::{Now, mutant};

use crate::cpg::reassembly::Assembly;
use crate::cpg::layout::cpg::{self, CONTINUED, FIRST, LAST, PART_MAX};
use crate::cpg::queue::Queue;
use crate::cpg::{Event, SendError, Shared, Timer};

/// Tries to connect before the start is given up.
const CONNECT_ATTEMPTS: u32 = 5;
/// Tries to join while the membership daemon says "not now".
const JOIN_ATTEMPTS: u32 = 30;
/// A part that was refused is sent again.
const RESEND_PART: Duration = Duration::from_millis(10);
/// A message in parts whose part failed is sent again.
const RESEND_MESSAGE: Duration = Duration::from_millis(100);
/// A message should have come back.
const STUCK: Duration = Duration::from_secs(10);
/// It is said again that messages do not come back.
const STUCK_AGAIN: Duration = Duration::from_secs(60);
/// When leaving, for what is queued.
const DRAIN: Duration = Duration::from_secs(2);
/// When leaving, for the answer.
const LEAVE: Duration = Duration::from_secs(3);
/// Id of the answer to a leave.
const LEAVE_ANSWER: i32 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle,
    Connecting,
    /// Waits for this node's number.
    Asking,
    Joining,
    /// May send; waits for the first change that shows it.
    Admitted,
    InGroup,
    /// Asked to leave, sends what is queued.
    Draining,
    /// Waits for the answer to its leave.
    Leaving,
    Left,
}

/// See the module's header.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    kind: Option<Kind>,
    pid: u32,
    conn: Option<Conn>,
    state: State,
    attempts: u32,
    node: Node,
    name: String,
    number: u32,
    queue: Queue,
    parts: Option<Parts>,
    assembly: Assembly,
}

/// A message that is being sent in parts; nothing overtakes it.
#[derive(Clone, Debug)]
struct Parts {
    bytes: Vec<u8>,
    /// Bytes whose parts were taken.
    sent: usize,
    failures: u32,
}

impl Parts {
    /// The next part and its kind.
    fn next(&self) -> (u32, &[u8]) {
        let end = self.bytes.len().min(self.sent + PART_MAX);
        let kind = match (self.sent, end == self.bytes.len()) {
            (0, _) => FIRST,
            (_, true) => LAST,
            (_, false) => CONTINUED,
        };
        (kind, &self.bytes[self.sent..end])
    }
}

impl Group {
    pub(crate) fn new(kind: Option<Kind>, pid: u32) -> Self {
        Self {
            kind,
            pid,
            conn: None,
            state: State::Idle,
            attempts: 0,
            node: Node(0),
            name: String::new(),
            number: 0,
            queue: Queue::default(),
            parts: None,
            assembly: Assembly::default(),
        }
    }

    pub(crate) fn is(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(crate) fn is_joined(&self) -> bool {
        self.state == State::InGroup
    }

    /// Whether nothing has been done yet.
    pub(crate) fn is_idle(&self) -> bool {
        self.state == State::Idle
    }

    pub(crate) fn has_left(&self) -> bool {
        self.state == State::Left
    }

    pub(crate) fn local(&self) -> Option<(Node, &str)> {
        (self.node.0 > 0).then_some((self.node, &self.name))
    }

    pub(crate) fn queued(&self) -> usize {
        self.queue.waiting() + self.queue.under_way() + usize::from(self.parts.is_some())
    }

    fn group(&self) -> &'static str {
        self.kind.map_or("", Kind::name)
    }

    fn own(&self) -> Member {
        Member { node: self.node, pid: self.pid }
    }

    pub(crate) fn connect_first(&mut self, shared: &mut Shared) {
        if self.state == State::Idle && self.kind.is_some() {
            self.connect(shared);
        }
    }

    fn connect(&mut self, shared: &mut Shared) {
        self.state = State::Connecting;
        self.conn = Some(shared.connect("cpg"));
    }

    /// The timer: connects or joins.
    pub(crate) fn again(&mut self, shared: &mut Shared) {
        match self.state {
            State::Connecting => self.connect(shared),
            State::Joining => self.join(shared),
            _ => {}
        }
    }

    pub(crate) fn connected(&mut self, shared: &mut Shared) {
        self.attempts = 0;
        self.state = State::Asking;
        self.request(shared, cpg::LOCAL_GET, Vec::new());
    }

    /// [LINK-1] What a daemon missed cannot be made up for: it ends.
    pub(crate) fn closed(&mut self, now: Now, why: &str, shared: &mut Shared) {
        self.conn = None;
        match self.state {
            State::Connecting => {
                self.attempts += 1;
                if self.attempts >= CONNECT_ATTEMPTS {
                    return shared.refuse(format!("Corosync's CPG service is unavailable: {why}"));
                }
                let text =
                    format!("Could not connect to Corosync's CPG service (will retry): {why}");
                shared.log(Level::Info, text);
                let delay = Duration::from_secs(self.attempts.into());
                shared.timers.arm(Timer::Group, now.mono + delay);
            }
            State::Draining | State::Leaving | State::Left => self.state = State::Left,
            _ if mutant::active("LINK-1/remove") => {}
            State::InGroup if mutant::active("LINK-1/weaken") => self.connect(shared),
            _ => shared.lose(format!("the connection to Corosync's CPG service was closed: {why}")),
        }
    }

    fn request(&self, shared: &mut Shared, id: i32, body: Vec<u8>) {
        if let Some(conn) = self.conn {
            shared.request(conn, id, body);
        }
    }

    fn join(&mut self, shared: &mut Shared) {
        self.state = State::Joining;
        self.request(shared, cpg::JOIN, cpg::join(self.group(), self.pid));
    }

    pub(crate) fn frame(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        host_name: &str,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        if frame.channel == Channel::Response {
            return self.answer(now, frame, peers, host_name, shared);
        }
        match frame.id {
            cpg::CONFCHG => self.changed(now, frame, peers, shared),
            cpg::DELIVER => {
                let delivery = cpg::delivery(&frame.body)?;
                self.delivered(now, delivery.from, delivery.bytes, peers, shared);
                Ok(())
            }
            cpg::PARTIAL_DELIVER => self.part_delivered(now, frame, peers, shared),
            cpg::TOTEM_CONFCHG => Ok(()),
            _ => Err(Malformed { at: 0, wanted: "a known CPG event" }),
        }
    }

    fn answer(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        host_name: &str,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        match self.state {
            State::Asking if frame.error == Status::Ok.code() => {
                self.node = cpg::local_node(&frame.body)?;
                self.take_name(peers, host_name, shared);
                self.join(shared);
            }
            State::Asking => {
                let why =
                    format!("could not get the local node ID from Corosync: error {}", frame.error);
                shared.refuse(why);
            }
            State::Joining => self.join_answered(now, frame.error, peers, shared),
            State::Leaving if frame.id == LEAVE_ANSWER => self.left(shared),
            _ => self.part_answered(now, frame.error, shared),
        }
        Ok(())
    }

    fn take_name(&mut self, peers: &Peers, host_name: &str, shared: &mut Shared) {
        self.name = match peers.listed_name(self.node) {
            Some(name) => name.to_string(),
            None => {
                let text = "Defaulting to uname -n for the local node name";
                shared.log(Level::Notice, text.into());
                host_name.to_string()
            }
        };
    }

    fn join_answered(&mut self, now: Now, error: i32, peers: &mut Peers, shared: &mut Shared) {
        let group = self.group();
        let again = [Status::TryAgain.code(), Status::Busy.code()].contains(&error);
        if again && self.attempts < JOIN_ATTEMPTS {
            self.attempts += 1;
            let delay = Duration::from_secs(self.attempts.into());
            shared.timers.arm(Timer::Group, now.mono + delay);
        } else if error != Status::Ok.code() {
            shared.refuse(format!("could not join process group '{group}': error {error}"));
        } else {
            self.state = State::Admitted;
            let key = peers.get(self.node.0, Some(&self.name));
            peers.set_processes(now, key, Processes::CPG, true);
            shared.peer_events(peers);
            self.pump(now, shared);
        }
    }

    fn changed(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let cpg::Change { members, left, joined } = cpg::change(&frame.body)?;
        self.assembly.left(&left);
        let present = peers.group_changed(now, self.own(), &members, &left, &joined);
        shared.peer_events(peers);
        let leaving = matches!(self.state, State::Draining | State::Leaving | State::Left);
        if !present && !leaving {
            let why = format!("the local node was evicted from process group {}", self.group());
            shared.lose(why);
            return Ok(());
        }
        if self.state == State::Admitted {
            self.state = State::InGroup;
            shared.event(Event::Joined { node: self.node, name: self.name.clone() });
        }
        shared.event(Event::Group { members, left, joined });
        Ok(())
    }

    fn part_delivered(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let delivery = cpg::partial_delivery(&frame.body)?;
        let Some(part) = delivery.part else { return Ok(()) };
        match self.assembly.add(delivery.from, part, delivery.bytes) {
            Ok(Some(bytes)) => self.delivered(now, delivery.from, &bytes, peers, shared),
            Ok(None) => {}
            Err(why) => {
                let Member { node, pid } = delivery.from;
                let text = format!("Dropping message from node {} (process {pid}): {why}", node.0);
                shared.log(Level::Error, text);
            }
        }
        Ok(())
    }

    fn delivered(
        &mut self,
        now: Now,
        from: Member,
        bytes: &[u8],
        peers: &mut Peers,
        shared: &mut Shared,
    ) {
        if from == self.own() {
            self.queue.came_back();
            shared.timers.disarm(Timer::Stuck);
            self.pump(now, shared);
        }
        let local = Local { node: self.node, name: &self.name };
        match Message::decode(bytes, from.node, from.pid, local) {
            Ok(None) => {}
            Ok(Some(mut received)) => {
                let key = peers.sender(from.node.0, received.name.as_deref());
                if received.name.is_none() {
                    received.name = peers.peer(key).and_then(|peer| peer.name.clone());
                }
                shared.peer_events(peers);
                shared.event(Event::Message(received));
            }
            Err(why) => {
                let (node, pid) = (from.node.0, from.pid);
                let text = format!("Invalid message from node {node} (process {pid}): {why}");
                shared.log(Level::Error, text);
            }
        }
    }

    pub(crate) fn send(
        &mut self,
        now: Now,
        to: Destination,
        kind: Kind,
        text: &[u8],
        shared: &mut Shared,
    ) -> Result<u32, SendError> {
        let leaving = matches!(self.state, State::Draining | State::Leaving | State::Left);
        let Some(from_kind) = self.kind.filter(|_| !leaving && self.node.0 > 0) else {
            return Err(SendError::Over);
        };
        let from = Sender { kind: from_kind, pid: self.pid, name: self.name.clone() };
        let number = self.number.wrapping_add(1);
        let message = Message { number, from, to, kind, text: text.to_vec() };
        let bytes = message.encode().map_err(SendError::Message)?;
        if !self.queue.push(bytes) {
            return Err(SendError::Full);
        }
        self.number = number;
        self.pump(now, shared);
        Ok(number)
    }

    /// [LINK-2] Sends as much as the window lets; nothing overtakes a message
    /// that goes in parts.
    fn pump(&mut self, now: Now, shared: &mut Shared) {
        let member = matches!(self.state, State::Admitted | State::InGroup | State::Draining);
        let overtakes = mutant::active("LINK-2/remove")
            || (self.parts.as_ref().is_some_and(|parts| parts.sent > 0)
                && mutant::active("LINK-2/weaken"));
        while member && (self.parts.is_none() || overtakes) {
            let Some(bytes) = self.queue.next() else { break };
            if bytes.len() > PART_MAX {
                self.parts = Some(Parts { bytes, sent: 0, failures: 0 });
                self.send_part(shared);
            } else {
                self.request(shared, cpg::MCAST, cpg::mcast(&bytes));
                self.queue.sent(bytes.len());
            }
        }
        if self.queue.under_way() > 0 {
            shared.timers.arm_if_idle(Timer::Stuck, now.mono + STUCK);
        }
        if let Some(congested) = self.queue.congestion() {
            if congested {
                let text =
                    format!("The CPG send queue has grown to {} messages", self.queue.waiting());
                shared.log(Level::Warning, text);
            }
            shared.event(Event::Congested(congested));
        }
        if self.state == State::Draining && self.queued() == 0 {
            self.leave_now(now, shared);
        }
    }

    fn send_part(&mut self, shared: &mut Shared) {
        let Some(parts) = &self.parts else { return };
        let (kind, part) = parts.next();
        let body = cpg::partial(parts.bytes.len(), kind, part);
        self.request(shared, cpg::PARTIAL_MCAST, body);
    }

    fn part_answered(&mut self, now: Now, error: i32, shared: &mut Shared) {
        let Some(parts) = &mut self.parts else { return };
        if error == Status::TryAgain.code() {
            shared.timers.arm(Timer::Resend, now.mono + RESEND_PART);
        } else if error == Status::Ok.code() {
            parts.sent += parts.next().1.len();
            if parts.sent < parts.bytes.len() {
                self.send_part(shared);
                return self.pump(now, shared);
            }
            let len = parts.bytes.len();
            self.parts = None;
            self.queue.sent(len);
            self.pump(now, shared);
        } else {
            // The group changed meanwhile: receivers forget what they have with
            // the next first part.
            parts.sent = 0;
            parts.failures += 1;
            if parts.failures == 2 {
                let text = format!(
                    "Corosync rejected a fragmented message again (will retry): error {error}"
                );
                shared.log(Level::Warning, text);
            }
            shared.timers.arm(Timer::Resend, now.mono + RESEND_MESSAGE);
        }
    }

    /// The timer: the part that was refused goes again.
    pub(crate) fn resend(&mut self, _now: Now, shared: &mut Shared) {
        self.send_part(shared);
    }

    /// The timer: our messages have not come back for long.
    pub(crate) fn stuck(&mut self, now: Now, shared: &mut Shared) {
        let (away, waiting) = (self.queue.under_way(), self.queue.waiting());
        let text = format!(
            "Corosync is not delivering this daemon's CPG messages ({away} in flight, {waiting} \
             queued). Check whether it is synchronizing, overloaded or stopped"
        );
        shared.log(Level::Warning, text);
        shared.timers.arm(Timer::Stuck, now.mono + STUCK_AGAIN);
    }

    pub(crate) fn leave(&mut self, now: Now, shared: &mut Shared) {
        match self.state {
            State::Admitted | State::InGroup => {
                self.state = State::Draining;
                shared.timers.arm(Timer::Leave, now.mono + DRAIN);
                self.pump(now, shared);
            }
            State::Draining | State::Leaving | State::Left => {}
            State::Idle | State::Connecting | State::Asking | State::Joining => self.left(shared),
        }
    }

    /// The timer, or nothing waits any more.
    pub(crate) fn leave_now(&mut self, now: Now, shared: &mut Shared) {
        match self.state {
            State::Draining => {
                if self.queued() > 0 {
                    let text =
                        format!("Leaving the cluster with {} messages unsent", self.queued());
                    shared.log(Level::Warning, text);
                }
                self.state = State::Leaving;
                shared.timers.arm(Timer::Leave, now.mono + LEAVE);
                self.request(shared, cpg::LEAVE, cpg::leave(self.group(), self.pid));
            }
            State::Leaving => self.left(shared),
            _ => {}
        }
    }

    fn left(&mut self, shared: &mut Shared) {
        self.state = State::Left;
        if let Some(conn) = self.conn.take() {
            let why = "the daemon is leaving the cluster".to_string();
            shared.out.push_back(crate::cpg::Output::Close { conn, why });
        }
    }
}
