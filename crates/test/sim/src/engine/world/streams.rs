//! TCP streams under the simulated faults.
//!
//! | fault | what the peer sees |
//! |---|---|
//! | the process exits or is killed | the data that was sent, then the end of the stream |
//! | the same, at the end that dialed | likewise, but nothing is retransmitted (RTP-9) |
//! | the process is paused, or its node frozen | nothing; the process reads the data later |
//! | the network is cut or loses packets | nothing; the data arrives with a retransmission |
//! | the node has no power | nothing |
//! | the node has rebooted | a reset, but only in answer to data |
//!
//! Queues have no bound, so a stream is never `Blocked`. Every node has the right key.

use std::collections::btree_map::Entry;
use std::time::Duration;

use sansio::NoJob;
use sansio::edge::{Conn, DialError, Frame, Input, Link, ListenerId, Security};
use sansio::observe::Node;

use super::node::InboxItem;
use super::output::ACCEPTED;
use super::{World, WorldEvent};
use crate::engine::local::{Endpoint, Pid};
use crate::engine::network::address;
use crate::engine::stream::{CLIENT, Listener, SERVER, Segment, Socket, SocketState};

/// Linux's first and longest retransmission timeouts, and its `tcp_retries2`.
const FIRST_RTO_NS: u64 = 200_000_000;
const MAX_RTO_NS: u64 = 120_000_000_000;
const MAX_RETRANSMISSIONS: u32 = 15;
/// How long the driver of a server waits for the end of a handshake.
const HANDSHAKE_NS: u64 = 10_000_000_000;

const CLOSED: &str = "closed by the peer";
const REFUSED: &str = "connection refused";
const REJECTED: &str = "the handshake failed";
const RESET: &str = "connection reset by the peer";
const TIMED_OUT: &str = "connection timed out";

impl World {
    /// The nodes whose streams to `node` are open at both ends, the oldest stream first.
    pub fn connected_to(&self, node: Node) -> Vec<Node> {
        self.tcp.clients_of(node)
    }

    pub(super) fn listen(&mut self, pid: Pid, id: ListenerId, port: u16, security: Security) {
        let input = match self.tcp.listeners.entry((pid.node, port)) {
            Entry::Occupied(_) => Input::ListenFailed { id, why: "address already in use".into() },
            Entry::Vacant(free) => {
                free.insert(Listener { pid, id, security });
                Input::Listening(id)
            }
        };
        self.schedule(0, WorldEvent::Input { pid, input });
    }

    pub(super) fn stop_listening(&mut self, pid: Pid, id: ListenerId) {
        self.tcp.listeners.retain(|_, listener| (listener.pid, listener.id) != (pid, id));
    }

    /// Starts to connect to a host, whose name is that of its node.
    pub(super) fn dial(
        &mut self,
        client: Endpoint,
        (host, port): (&str, u16),
        security: Security,
        timeout: Duration,
    ) {
        let mut nodes = self.nodes.iter();
        let found =
            nodes.find(|(id, it)| id.to_string() == host || it.alias.as_deref() == Some(host));
        let Some(to) = found.map(|(id, _)| *id) else {
            let why = format!("{host}: unknown host");
            let input = Input::DialFailed { conn: client.conn, error: DialError::Unreachable, why };
            return self.schedule(0, WorldEvent::Input { pid: client.pid, input });
        };
        let mut guests = self.guests_on(to).into_iter();
        let container = guests.find(|it| self.nodes[it].published_port == Some(port));
        let (to, port) = container.map_or((to, port), |it| (it, execd::remoted::DEFAULT_PORT));
        let stream = self.tcp.dial(client, to, port, security);
        self.send_segment(stream, CLIENT, Segment::ClientHello);
        let timeout = u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX / 2);
        self.schedule(timeout, WorldEvent::DialTimeout { stream });
    }

    pub(super) fn dial_timeout(&mut self, id: u64) {
        let state = self.tcp.socket(id, CLIENT).map(|socket| socket.state);
        if let Some(SocketState::Dialing(_)) = state {
            self.counters.count("stream: dial timed out");
            self.send_segment(id, CLIENT, Segment::End(RESET));
            self.fail_socket(id, CLIENT, TIMED_OUT);
        }
    }

    /// Sends a frame, unless the stream is still being dialed.
    pub(super) fn send_on_stream(&mut self, id: u64, end: usize, frame: Frame) {
        if let Some(SocketState::Open(_)) = self.tcp.socket(id, end).map(|socket| socket.state) {
            self.trace.bytes(&frame.body);
            self.send_segment(id, end, Segment::Data(frame));
        }
    }

    /// Closes a socket. Its queued data is still delivered, but a client retransmits none of it.
    pub(super) fn close_socket(&mut self, id: u64, end: usize) {
        let is_lost = |socket: &&mut Socket| end == CLIENT && socket.retransmissions > 0;
        if let Some(socket) = self.tcp.socket(id, end).filter(is_lost) {
            socket.sent.clear();
        }
        self.send_segment(id, end, Segment::End(CLOSED));
        self.tcp.close(id, end);
        // Segments may have been waiting for a paused process to read them.
        self.schedule_segment(id, 1 - end);
    }

    /// Closes the sockets of a process that has exited.
    pub(super) fn close_sockets(&mut self, pid: Pid) {
        self.tcp.listeners.retain(|_, listener| listener.pid != pid);
        for (id, end) in self.tcp.select(|socket| socket.state.owner() == Some(pid)) {
            self.close_socket(id, end);
        }
        self.resume_streams(pid.node);
    }

    /// Drops the sockets of a node that lost power, without notifying any peer.
    pub(super) fn forget_sockets(&mut self, node: Node) {
        self.tcp.listeners.retain(|(owner, _), _| *owner != node);
        for (id, end) in self.tcp.select(|socket| socket.node == node) {
            let Some(socket) = self.tcp.socket(id, end) else { continue };
            socket.sent.clear();
            if socket.state != SocketState::Unaware {
                self.tcp.close(id, end);
            }
        }
        self.resume_streams(node);
    }

    /// Schedules the segments that have been waiting for a process of this node.
    pub(super) fn resume_streams(&mut self, node: Node) {
        for (id, end) in self.tcp.select(|socket| socket.node == node) {
            self.schedule_segment(id, 1 - end);
        }
    }

    fn send_segment(&mut self, id: u64, end: usize, segment: Segment) {
        let Some(stream) = self.tcp.get(id) else { return };
        let (from, to) = (stream.sockets[end].node, stream.sockets[1 - end].node);
        let (min, max) = self.network.weather_between(from, to).delay_ns;
        let due = self.now + self.rng.tcp.range(min, max);
        stream.sockets[end].sent.push_back((due, segment));
        self.schedule_segment(id, end);
    }

    fn schedule_segment(&mut self, stream: u64, end: usize) {
        let Some(socket) = self.tcp.socket(stream, end) else { return };
        if let Some((due, _)) = socket.sent.front().filter(|_| !socket.is_scheduled) {
            let delay = due.saturating_sub(self.now);
            socket.is_scheduled = true;
            self.schedule(delay, WorldEvent::Segment { stream, end });
        }
    }

    /// Tries to deliver the first segment that `end` has sent.
    pub(super) fn deliver_segment(&mut self, id: u64, end: usize) {
        let Some(stream) = self.tcp.get(id) else { return };
        stream.sockets[end].is_scheduled = false;
        if stream.sockets[end].sent.is_empty() {
            return;
        }
        let (from, to) = (stream.sockets[end].node, stream.sockets[1 - end].node);
        let (state, port) = (stream.sockets[1 - end].state, stream.port);
        if !self.packet_arrives(from, to) {
            return self.retransmit(id, end);
        }
        let reader = match state {
            SocketState::Unaware => self.tcp.listeners.get(&(to, port)).map(|it| it.pid),
            state => state.owner(),
        };
        if reader.and_then(|pid| self.slot(pid)).is_some_and(|slot| slot.paused_at.is_some()) {
            return; // `resume_streams` schedules it again.
        }
        let Some(socket) = self.tcp.socket(id, end) else { return };
        let Some((_, segment)) = socket.sent.pop_front() else { return };
        if std::mem::take(&mut socket.retransmissions) > 0 {
            self.counters.count("stream: delivered late");
        }
        self.schedule_segment(id, end);
        self.receive_segment(id, 1 - end, state, segment);
    }

    fn packet_arrives(&mut self, from: Node, to: Node) -> bool {
        // A guest is on the same side of a partition as the node that runs it.
        let (source, target) = (self.machine_of(from), self.machine_of(to));
        self.has_power(to)
            && !self.network.is_cut_one_way(from, to)
            && (source == target || self.network.connects(source, target))
            && !self.rng.tcp.chance(self.network.weather_between(from, to).loss)
    }

    fn retransmit(&mut self, stream: u64, end: usize) {
        let Some(socket) = self.tcp.socket(stream, end) else { return };
        let is_aborted = end == CLIENT && socket.state == SocketState::Closed;
        if is_aborted || socket.retransmissions == MAX_RETRANSMISSIONS {
            socket.sent.clear();
            socket.retransmissions = 0;
            return self.fail_socket(stream, end, TIMED_OUT);
        }
        let delay = (FIRST_RTO_NS << socket.retransmissions).min(MAX_RTO_NS);
        socket.retransmissions += 1;
        socket.is_scheduled = true;
        self.schedule(delay, WorldEvent::Segment { stream, end });
    }

    fn receive_segment(&mut self, id: u64, end: usize, state: SocketState, segment: Segment) {
        match (state, segment) {
            (_, Segment::End(why)) => self.fail_socket(id, end, why),
            (SocketState::Unaware, Segment::ClientHello) => self.begin_handshake(id),
            (SocketState::Dialing(client), Segment::ServerHello) => {
                self.set_state(id, CLIENT, SocketState::Open(client));
                self.send_segment(id, CLIENT, Segment::Finished);
                self.deliver_input(client.pid, Input::Dialed { conn: client.conn });
            }
            (SocketState::Accepting { pid, since }, Segment::Finished) => {
                self.finish_handshake(id, pid, since);
            }
            (SocketState::Open(Endpoint { pid, conn }), Segment::Data(frame)) => {
                let (location, number, len) = (self.location(pid), frame.id, frame.body.len());
                self.trace_line(
                    location,
                    format_args!("gets message {number} of {len} bytes by TCP"),
                );
                self.deliver_item(pid, InboxItem::Input(Input::Frame { conn, frame }));
            }
            _ => {
                self.counters.count("stream: reset");
                self.send_segment(id, end, Segment::End(RESET));
            }
        }
    }

    fn begin_handshake(&mut self, id: u64) {
        let Some(stream) = self.tcp.get(id) else { return };
        let (endpoint, security) = ((stream.sockets[SERVER].node, stream.port), stream.security);
        match self.tcp.listeners.get(&endpoint).copied() {
            Some(listener) if listener.security == security => {
                let state = SocketState::Accepting { pid: listener.pid, since: self.now };
                self.set_state(id, SERVER, state);
                self.send_segment(id, SERVER, Segment::ServerHello);
            }
            // The kernel accepts the connection. The server resets it when no handshake follows.
            Some(_) if security == Security::Clear => {
                self.send_segment(id, SERVER, Segment::ServerHello);
            }
            Some(_) => self.refuse(id, REJECTED),
            None => self.refuse(id, REFUSED),
        }
    }

    fn finish_handshake(&mut self, id: u64, pid: Pid, since: u64) {
        let Some(stream) = self.tcp.get(id) else { return };
        let (client, port) = (stream.sockets[CLIENT].node, stream.port);
        let listener = self.tcp.listeners.get(&(pid.node, port)).map(|listener| listener.id);
        let Some(listener) = listener.filter(|_| self.now - since <= HANDSHAKE_NS) else {
            return self.refuse(id, RESET);
        };
        let Some(slot) = self.slot(pid) else { return };
        slot.accepted += 1;
        let conn = Conn(ACCEPTED + slot.accepted);
        self.set_state(id, SERVER, SocketState::Open(Endpoint { pid, conn }));
        self.counters.count("stream: established");
        let address = address(client, Link(0)).ip().to_string();
        self.deliver_input(pid, Input::Incoming { conn, listener, address });
    }

    fn refuse(&mut self, id: u64, why: &'static str) {
        self.counters.count("stream: refused");
        self.send_segment(id, SERVER, Segment::End(why));
        self.tcp.close(id, SERVER);
    }

    fn set_state(&mut self, id: u64, end: usize, state: SocketState) {
        if let Some(socket) = self.tcp.socket(id, end) {
            socket.state = state;
        }
    }

    /// Closes a socket and notifies its core, if the core knows of it.
    fn fail_socket(&mut self, id: u64, end: usize, why: &'static str) {
        let Some(state) = self.tcp.socket(id, end).map(|socket| socket.state) else { return };
        self.tcp.close(id, end);
        let (pid, input): (Pid, Input<NoJob>) = match state {
            SocketState::Dialing(Endpoint { pid, conn }) => {
                let error =
                    if why == REJECTED { DialError::Rejected } else { DialError::Unreachable };
                (pid, Input::DialFailed { conn, error, why: why.into() })
            }
            SocketState::Open(Endpoint { pid, conn }) => {
                (pid, Input::Closed { conn, why: why.into() })
            }
            SocketState::Unaware | SocketState::Accepting { .. } | SocketState::Closed => return,
        };
        self.deliver_input(pid, input);
    }
}
