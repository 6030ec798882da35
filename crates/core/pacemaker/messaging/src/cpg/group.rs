//! The connection to the daemon's process group: joining, sending, receiving and leaving.

use std::time::Duration;

use crate::cluster::{
    DaemonType, Destination, GroupMember, LocalAddress, Message, PeerCache, Processes, Sender,
};
use corosync_proto::cpg::{
    Ack, ConfigChange, Delivery, Fragment, LocalNodeReply, MAX_FRAGMENT_LEN, Ordering, Request,
    RingChange,
};
use corosync_proto::{Service, Status};
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;
use sansio::{Now, mutant};

use crate::cpg::queue::Queue;
use crate::cpg::reassembly::Reassembly;
use crate::cpg::{Event, SendError, Shared, Timer, convert};

/// The connection attempts after which the daemon's start fails.
const MAX_CONNECT_ATTEMPTS: u32 = 5;
/// The retries of a join that Corosync rejects temporarily.
const MAX_JOIN_RETRIES: u32 = 30;
/// The delay before a fragment that got `CS_ERR_TRY_AGAIN` is resent.
const FRAGMENT_RETRY_DELAY: Duration = Duration::from_millis(10);
/// The delay before a fragmented message is restarted after any other error.
const MESSAGE_RETRY_DELAY: Duration = Duration::from_millis(100);
/// [LINK-4] A warning is logged if no message in flight is delivered for this long.
const STUCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval at which that warning is repeated.
const STUCK_REPEAT: Duration = Duration::from_secs(60);
/// How long a leave waits for the queued messages to be delivered.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a leave waits for Corosync's reply.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle,
    Connecting,
    /// Waiting for the local node ID.
    QueryingNodeId,
    Joining,
    /// The join was accepted, so messages may be sent. The first membership change has not arrived
    /// yet.
    Admitted,
    InGroup,
    /// The daemon has requested to leave, and the queued messages are being sent.
    Draining,
    /// Waiting for the reply to the leave request.
    Leaving,
    Left,
}

/// The daemon's membership of its process group, and its outgoing messages.
#[derive(Clone, Debug)]
pub(super) struct Group {
    kind: Option<DaemonType>,
    pid: u32,
    conn: Option<Conn>,
    state: State,
    attempts: u32,
    node: Node,
    name: String,
    /// The sequence number of the last message that was queued.
    number: u32,
    queue: Queue,
    fragmented: Option<FragmentedMessage>,
    reassembly: Reassembly,
}

/// A message that is being sent in fragments.
#[derive(Clone, Debug)]
struct FragmentedMessage {
    bytes: Vec<u8>,
    /// The number of bytes in the fragments that Corosync has accepted.
    sent: usize,
    failures: u32,
}

impl FragmentedMessage {
    fn next_fragment(&self) -> (Fragment, &[u8]) {
        debug_assert!(self.sent < self.bytes.len(), "a completed message is removed");
        Fragment::of(&self.bytes, self.sent, MAX_FRAGMENT_LEN)
    }
}

impl Group {
    pub(super) fn new(kind: Option<DaemonType>, pid: u32) -> Self {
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
            fragmented: None,
            reassembly: Reassembly::default(),
        }
    }

    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(super) fn is_joined(&self) -> bool {
        self.state == State::InGroup
    }

    pub(super) fn has_left(&self) -> bool {
        self.state == State::Left
    }

    pub(super) fn local(&self) -> Option<(Node, &str)> {
        (self.node.0 > 0).then_some((self.node, &self.name))
    }

    pub(super) fn queued(&self) -> usize {
        self.queue.waiting() + self.queue.in_flight() + usize::from(self.fragmented.is_some())
    }

    fn group(&self) -> &'static str {
        self.kind.map_or("", DaemonType::name)
    }

    fn local_member(&self) -> GroupMember {
        GroupMember { node: self.node, pid: self.pid }
    }

    pub(super) fn connect_once(&mut self, shared: &mut Shared) {
        if self.state == State::Idle && self.kind.is_some() {
            self.connect(shared);
        }
    }

    fn connect(&mut self, shared: &mut Shared) {
        self.state = State::Connecting;
        self.conn = Some(shared.connect(Service::CPG));
    }

    /// Retries the connection or the join.
    pub(super) fn on_timeout(&mut self, shared: &mut Shared) {
        match self.state {
            State::Connecting => self.connect(shared),
            State::Joining => self.join(shared),
            _ => {}
        }
    }

    pub(super) fn connected(&mut self, shared: &mut Shared) {
        self.attempts = 0;
        self.state = State::QueryingNodeId;
        self.request(shared, &Request::LocalNode);
    }

    /// [LINK-1] Handles a closed connection. A failed connection attempt is retried, but losing an
    /// established connection is fatal. The daemon cannot recover the messages that it has missed,
    /// so rejoining would leave it with stale state.
    pub(super) fn closed(&mut self, now: Now, reason: &str, shared: &mut Shared) {
        self.conn = None;
        match self.state {
            State::Connecting => {
                self.attempts += 1;
                if self.attempts >= MAX_CONNECT_ATTEMPTS {
                    return shared
                        .fail_start(format!("Corosync's CPG service is unavailable: {reason}"));
                }
                let text =
                    format!("Could not connect to Corosync's CPG service (will retry): {reason}");
                shared.log(Level::Info, text);
                let delay = Duration::from_secs(self.attempts.into());
                shared.timers.arm(Timer::Group, now.mono + delay);
            }
            State::Draining | State::Leaving | State::Left => self.state = State::Left,
            _ if mutant::active("LINK-1/remove") => {}
            State::InGroup if mutant::active("LINK-1/weaken") => self.connect(shared),
            _ => shared.report_lost(format!(
                "the connection to Corosync's CPG service was closed: {reason}"
            )),
        }
    }

    fn request(&self, shared: &mut Shared, request: &Request<'_>) {
        if let Some(conn) = self.conn {
            shared.send(conn, request.encode());
        }
    }

    fn join(&mut self, shared: &mut Shared) {
        self.state = State::Joining;
        self.request(shared, &convert::join_request(self.group(), self.pid));
    }

    pub(super) fn on_frame(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        host_name: &str,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        if frame.channel == Channel::Response {
            return self.on_reply(now, frame, peers, host_name, shared);
        }
        match frame.id {
            ConfigChange::ID => self.on_config_change(now, frame, peers, shared),
            Delivery::ID => {
                let delivery = Delivery::decode(&frame.body)?;
                self.on_message(now, convert::sender(&delivery), delivery.payload, peers, shared);
                Ok(())
            }
            Delivery::FRAGMENT_ID => self.on_fragment(now, frame, peers, shared),
            RingChange::ID => Ok(()),
            _ => Err(Malformed { at: 0, wanted: "a known CPG event" }),
        }
    }

    fn on_reply(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        host_name: &str,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        match self.state {
            State::QueryingNodeId if frame.error == Status::Ok.code() => {
                self.node = LocalNodeReply::decode(&frame.body)?.0;
                self.choose_name(peers, host_name, shared);
                self.join(shared);
            }
            State::QueryingNodeId => {
                let reason =
                    format!("could not get the local node ID from Corosync: error {}", frame.error);
                shared.fail_start(reason);
            }
            State::Joining => self.on_join_reply(now, frame.error, peers, shared),
            State::Leaving if frame.id == Ack::Leave.code() => self.finish_leave(shared),
            _ => self.on_fragment_reply(now, frame.error, shared),
        }
        Ok(())
    }

    fn choose_name(&mut self, peers: &PeerCache, host_name: &str, shared: &mut Shared) {
        self.name = match peers.listed_name(self.node) {
            Some(name) => name.to_string(),
            None => {
                let text = "Defaulting to uname -n for the local node name";
                shared.log(Level::Notice, text.into());
                host_name.to_string()
            }
        };
    }

    fn on_join_reply(&mut self, now: Now, error: i32, peers: &mut PeerCache, shared: &mut Shared) {
        let group = self.group();
        let is_temporary = [Status::TryAgain.code(), Status::Busy.code()].contains(&error);
        if is_temporary && self.attempts < MAX_JOIN_RETRIES {
            self.attempts += 1;
            let delay = Duration::from_secs(self.attempts.into());
            shared.timers.arm(Timer::Group, now.mono + delay);
        } else if error != Status::Ok.code() {
            shared.fail_start(format!("could not join process group '{group}': error {error}"));
        } else {
            self.state = State::Admitted;
            let key = peers.get_or_insert(self.node.0, Some(&self.name));
            peers.set_processes(now, key, Processes::CPG, true);
            shared.forward_peer_events(peers);
            self.pump(now, shared);
        }
    }

    fn on_config_change(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let change = ConfigChange::decode(&frame.body)?;
        let members = convert::members(&change.members);
        let (left, joined) = (convert::changes(&change.left), convert::changes(&change.joined));
        self.reassembly.discard_from(&left);
        let present = peers.group_changed(now, self.local_member(), &members, &left, &joined);
        shared.forward_peer_events(peers);
        let leaving = matches!(self.state, State::Draining | State::Leaving | State::Left);
        if !present && !leaving {
            let reason = format!("the local node was evicted from process group {}", self.group());
            shared.report_lost(reason);
            return Ok(());
        }
        if self.state == State::Admitted {
            self.state = State::InGroup;
            shared.event(Event::Joined { node: self.node, name: self.name.clone() });
        }
        shared.event(Event::GroupChanged { members, left, joined });
        Ok(())
    }

    fn on_fragment(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let delivery = Delivery::decode_fragment(&frame.body)?;
        let Some(fragment) = delivery.fragment else { return Ok(()) };
        let from = convert::sender(&delivery);
        match self.reassembly.add(from, fragment, delivery.payload) {
            Ok(Some(bytes)) => self.on_message(now, from, &bytes, peers, shared),
            Ok(None) => {}
            Err(reason) => {
                let GroupMember { node, pid } = from;
                let text =
                    format!("Dropping message from node {} (process {pid}): {reason}", node.0);
                shared.log(Level::Error, text);
            }
        }
        Ok(())
    }

    fn on_message(
        &mut self,
        now: Now,
        from: GroupMember,
        bytes: &[u8],
        peers: &mut PeerCache,
        shared: &mut Shared,
    ) {
        if from == self.local_member() {
            self.queue.on_delivered();
            shared.timers.disarm(Timer::Stuck);
            self.pump(now, shared);
        }
        let local = LocalAddress { node: self.node, name: &self.name };
        match Message::decode(bytes, from.node, from.pid, local) {
            Ok(None) => {}
            Ok(Some(mut received)) => {
                let key = peers.sender(from.node.0, received.name.as_deref());
                if received.name.is_none() {
                    received.name = peers.peer(key).and_then(|peer| peer.name.clone());
                }
                shared.forward_peer_events(peers);
                shared.event(Event::Message(received));
            }
            Err(reason) => {
                let (node, pid) = (from.node.0, from.pid);
                let text = format!("Invalid message from node {node} (process {pid}): {reason}");
                shared.log(Level::Error, text);
            }
        }
    }

    pub(super) fn send(
        &mut self,
        now: Now,
        to: Destination,
        kind: DaemonType,
        text: &[u8],
        shared: &mut Shared,
    ) -> Result<u32, SendError> {
        let leaving = matches!(self.state, State::Draining | State::Leaving | State::Left);
        let Some(from_kind) = self.kind.filter(|_| !leaving && self.node.0 > 0) else {
            return Err(SendError::Disconnected);
        };
        let from = Sender { kind: from_kind, pid: self.pid, name: self.name.clone() };
        let number = crate::counter::next_up_to(self.number, u32::MAX);
        let message = Message { number, from, to, kind, text: text.to_vec() };
        let bytes = message.encode().map_err(SendError::Message)?;
        if !self.queue.push(bytes) {
            return Err(SendError::Full);
        }
        self.number = number;
        self.pump(now, shared);
        Ok(number)
    }

    /// [LINK-2] Sends as many queued messages as the window allows. They wait for a fragmented
    /// message to complete, because receivers would otherwise get them first.
    fn pump(&mut self, now: Now, shared: &mut Shared) {
        let is_member = matches!(self.state, State::Admitted | State::InGroup | State::Draining);
        let overtakes = mutant::active("LINK-2/remove")
            || (self.fragmented.as_ref().is_some_and(|fragmented| fragmented.sent > 0)
                && mutant::active("LINK-2/weaken"));
        while is_member && (self.fragmented.is_none() || overtakes) {
            let Some(bytes) = self.queue.next() else { break };
            if bytes.len() > MAX_FRAGMENT_LEN {
                self.fragmented = Some(FragmentedMessage { bytes, sent: 0, failures: 0 });
                self.send_fragment(shared);
            } else {
                self.request(shared, &convert::mcast_request(&bytes));
                self.queue.sent(bytes.len());
            }
        }
        if self.queue.in_flight() > 0 {
            shared.timers.arm_if_idle(Timer::Stuck, now.mono + STUCK_TIMEOUT);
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

    fn send_fragment(&mut self, shared: &mut Shared) {
        let Some(fragmented) = &self.fragmented else { return };
        let (fragment, payload) = fragmented.next_fragment();
        let ordering = Ordering::AGREED;
        self.request(shared, &Request::PartialMcast { ordering, fragment, payload });
    }

    fn on_fragment_reply(&mut self, now: Now, error: i32, shared: &mut Shared) {
        let Some(fragmented) = &mut self.fragmented else { return };
        if error == Status::TryAgain.code() {
            shared.timers.arm(Timer::Resend, now.mono + FRAGMENT_RETRY_DELAY);
        } else if error == Status::Ok.code() {
            fragmented.sent += fragmented.next_fragment().1.len();
            if fragmented.sent < fragmented.bytes.len() {
                self.send_fragment(shared);
                return self.pump(now, shared);
            }
            let len = fragmented.bytes.len();
            self.fragmented = None;
            self.queue.sent(len);
            self.pump(now, shared);
        } else {
            // Usually the group has changed. Start again, because a first fragment makes the
            // receivers discard the partial message.
            fragmented.sent = 0;
            fragmented.failures += 1;
            if fragmented.failures == 2 {
                let text = format!(
                    "Corosync rejected a fragmented message again (will retry): error {error}"
                );
                shared.log(Level::Warning, text);
            }
            shared.timers.arm(Timer::Resend, now.mono + MESSAGE_RETRY_DELAY);
        }
    }

    /// Resends the fragment that was rejected.
    pub(super) fn resend(&mut self, shared: &mut Shared) {
        self.send_fragment(shared);
    }

    /// Warns that no message in flight has been delivered for a long time.
    pub(super) fn on_stuck_timeout(&mut self, now: Now, shared: &mut Shared) {
        let (in_flight, waiting) = (self.queue.in_flight(), self.queue.waiting());
        let text = format!(
            "Corosync is not delivering this daemon's CPG messages ({in_flight} in flight, \
             {waiting} queued). Check whether it is synchronizing, overloaded or stopped"
        );
        shared.log(Level::Warning, text);
        shared.timers.arm(Timer::Stuck, now.mono + STUCK_REPEAT);
    }

    pub(super) fn leave(&mut self, now: Now, shared: &mut Shared) {
        match self.state {
            State::Admitted | State::InGroup => {
                self.state = State::Draining;
                shared.timers.arm(Timer::Leave, now.mono + DRAIN_TIMEOUT);
                self.pump(now, shared);
            }
            State::Draining | State::Leaving | State::Left => {}
            State::Idle | State::Connecting | State::QueryingNodeId | State::Joining => {
                self.finish_leave(shared);
            }
        }
    }

    /// Advances the leave, when the queue is empty or a step has timed out.
    pub(super) fn leave_now(&mut self, now: Now, shared: &mut Shared) {
        match self.state {
            State::Draining => {
                if self.queued() > 0 {
                    let text =
                        format!("Leaving the cluster with {} messages unsent", self.queued());
                    shared.log(Level::Warning, text);
                }
                self.state = State::Leaving;
                shared.timers.arm(Timer::Leave, now.mono + LEAVE_TIMEOUT);
                self.request(shared, &convert::leave_request(self.group(), self.pid));
            }
            State::Leaving => self.finish_leave(shared),
            _ => {}
        }
    }

    fn finish_leave(&mut self, shared: &mut Shared) {
        self.state = State::Left;
        if let Some(conn) = self.conn.take() {
            let why = "the daemon is leaving the cluster".to_string();
            shared.out.push_back(crate::cpg::Output::Close { conn, why });
        }
    }
}
