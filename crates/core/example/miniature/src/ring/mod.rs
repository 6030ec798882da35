//! The ring daemon, which provides the miniature's membership and ordered messages.
//!
//! Nodes exchange heartbeats until the lowest one proposes a ring of all nodes that it can reach in
//! both directions. A node that accepts leaves its old ring for good. When all have accepted, the
//! proposer commits. Each member then delivers the messages of its old ring that it lacks, and
//! installs the new ring. The proposer becomes the ring's representative, which orders the
//! messages.
//!
//! ```text
//!            formation timer                all accepted
//!  GATHER ───────────────────▶ PROPOSE ──────────────────▶ MEMBER
//!    ▲ ▲     proposal received           commit received    ▲ │
//!    │ └──────────────────────▶ PROMISE ────────────────────┘ │
//!    └─────────── member lost, paused, timed out ─────────────┘
//! ```
//!
//! Requirements (docs/spec/miniature.md): MIN-1 to MIN-4 and MIN-9.

mod clients;
mod form;
mod message;
mod order;
mod snapshot;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use sansio::edge::{self, Input, Level, Link, Output, PersistId};
use sansio::observe::{Event, Node};
use sansio::{Core, Inspect, Mono, NoJob, Now, Outbox, TimerId, TimerTable};

use clients::Clients;
use form::Phase;
use message::{Body, Datagram, Heartbeat};

/// The name of the IPC service.
pub const SERVICE: &str = "mini-ring";
/// The state file with the highest promised ring sequence, as 8 little-endian bytes.
pub const SEQUENCE_FILE: &str = "ring-sequence";

pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a node may be silent before it counts as lost.
pub const MEMBER_TIMEOUT: Duration = Duration::from_millis(500);
/// Gathering lasts several heartbeats, so that each node learns which peers it can reach.
const GATHER_TIME: Duration = Duration::from_millis(250);
/// How long a node waits for the accepts or for the commit.
const CONSENSUS_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a node outside the ring must be reachable before a larger ring is proposed.
const MERGE_DELAY: Duration = Duration::from_millis(300);

/// How far a peer's sequence may be ahead. No cluster forms that many rings while a node is away.
const MAX_SEQUENCE_LEAD: u64 = 1 << 32;
/// A stored sequence from this value on is considered corrupt.
const MAX_STORED_SEQUENCE: u64 = 1 << 63;

/// An upper bound on the outputs of one input or timeout. The worst cases are a flush that is
/// delivered to a few thousand clients, and a heartbeat with its retransmissions.
const MAX_OUTPUTS: usize = 131_072;

sansio::timers! {
    pub enum Timer {
        /// Send a heartbeat, and check for silent members.
        Heartbeat => "ring-beat",
        /// The gather, propose or promise phase has timed out.
        Formation => "ring-formation",
        /// Propose a ring that includes newly reachable nodes.
        Merge => "ring-merge",
    }
}

/// The ring daemon's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The local node.
    pub node: Node,
    /// A number that identifies this incarnation of the daemon, such as its start time.
    pub epoch: u64,
    /// All configured nodes with their addresses, including the local one.
    pub nodes: BTreeMap<Node, SocketAddr>,
    /// The content of [`SEQUENCE_FILE`], if it exists. Content with a wrong length or an
    /// implausible value is ignored.
    pub stored: Option<Vec<u8>>,
}

/// What the last heartbeat of another node reported.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Peer {
    epoch: u64,
    last_heartbeat: Mono,
    hears_me: bool,
    promised: u64,
}

/// The ring daemon's core.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ring {
    node: Node,
    epoch: u64,
    nodes: BTreeMap<Node, SocketAddr>,
    phase: Phase,
    /// The highest ring sequence that this node has promised or proposed. It is persisted before a
    /// proposal or accept uses it [MIN-1].
    promised: u64,
    /// The number of writes requested so far.
    write_count: u64,
    peers: BTreeMap<Node, Peer>,
    clients: Clients,
    /// The number of the last message that this incarnation has sent.
    sent: u64,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
    out: Outbox<Output<NoJob>>,
}

impl Ring {
    /// Creates the daemon in the gather phase.
    pub fn new(now: Now, config: Config) -> Self {
        let stored = config.stored.and_then(|bytes| bytes.try_into().ok());
        let mut ring = Self {
            node: config.node,
            epoch: config.epoch,
            nodes: config.nodes,
            phase: Phase::Gather { old: None },
            promised: stored
                .map(u64::from_le_bytes)
                .filter(|seq| *seq < MAX_STORED_SEQUENCE)
                .unwrap_or(0),
            write_count: 0,
            peers: BTreeMap::new(),
            clients: Clients::default(),
            sent: 0,
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(MAX_OUTPUTS),
        };
        ring.out.push(Output::Observe(Event::RingUp));
        ring.out.push(Output::Ready);
        ring.timers.arm(Timer::Heartbeat, now.mono);
        ring.arm_gathering(now.mono);
        ring
    }

    /// [MIN-2] Quorum requires more than half of the configured nodes.
    fn is_quorate(&self, members: usize) -> bool {
        let expected = self.nodes.len();
        if sansio::mutant::active("MIN-2/remove") {
            return true;
        }
        if sansio::mutant::active("MIN-2/weaken") {
            return members * 2 >= expected;
        }
        members * 2 > expected
    }

    fn arm_gathering(&mut self, now: Mono) {
        self.timers.arm(Timer::Formation, now + GATHER_TIME);
        self.timers.disarm(Timer::Merge);
    }

    fn send(&mut self, to: Node, body: Body) {
        if let Some(address) = self.nodes.get(&to).filter(|_| to != self.node) {
            let bytes = Datagram { sender: self.node, epoch: self.epoch, body }.encode();
            self.out.push(Output::Send { link: Link(0), to: *address, bytes });
        }
    }

    fn send_all(&mut self, to: impl IntoIterator<Item = Node>, body: &Body) {
        for node in to {
            self.send(node, body.clone());
        }
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push(Output::Log { part: "ring", level, text });
    }

    fn on_datagram(&mut self, now: Mono, from: SocketAddr, bytes: &[u8]) {
        let datagram = match Datagram::decode(bytes) {
            Ok(datagram) => datagram,
            Err(why) => return self.log(Level::Warning, format!("datagram from {from}: {why}")),
        };
        let sender = datagram.sender;
        if sender == self.node || self.nodes.get(&sender) != Some(&from) {
            let text = format!("datagram from {from} claims to be {sender}: ignored");
            return self.log(Level::Warning, text);
        }
        match datagram.body {
            Body::Heartbeat(heartbeat) => {
                self.on_heartbeat(now, sender, datagram.epoch, &heartbeat);
            }
            Body::Propose { ring, members } => self.on_propose(now, sender, ring, &members),
            Body::Accept(accept) => self.on_accept(now, sender, datagram.epoch, accept),
            Body::Commit { ring, members, flush } => {
                self.on_commit(now, sender, ring, members, &flush);
            }
            Body::Forward { ring, first, message } => self.order(sender, ring, first, message),
            Body::Data { ring, seq, message } => self.on_data(sender, ring, seq, message),
        }
    }

    fn on_heartbeat(&mut self, now: Mono, sender: Node, epoch: u64, heartbeat: &Heartbeat) {
        if heartbeat.leaving {
            self.peers.remove(&sender);
            return self.on_member_lost(now, sender, "it is shutting down");
        }
        let restarted = self.peers.get(&sender).is_some_and(|peer| peer.epoch != epoch);
        let hears_me = heartbeat.heard.contains(&self.node);
        let peer = Peer { epoch, last_heartbeat: now, hears_me, promised: heartbeat.promised };
        self.peers.insert(sender, peer);
        if restarted {
            self.on_member_lost(now, sender, "it has restarted");
        }
        self.on_member_heartbeat(now, sender, heartbeat);
    }

    /// Sends a heartbeat, retransmits what may have been lost, and checks for lost and new nodes.
    fn on_heartbeat_timer(&mut self, now: Mono) {
        self.timers.arm(Timer::Heartbeat, now + HEARTBEAT_INTERVAL);
        self.peers.retain(|_, peer| now - peer.last_heartbeat < MEMBER_TIMEOUT);
        let heartbeat = Body::Heartbeat(self.heartbeat(false));
        self.send_all(self.nodes.keys().copied().collect::<Vec<_>>(), &heartbeat);
        self.send_formation_message();
        self.retransmit();
        self.check_silent_members(now);
        self.check_for_merge(now);
    }

    fn heartbeat(&self, leaving: bool) -> Heartbeat {
        let view = self.phase.view();
        Heartbeat {
            view: view.map(|view| view.ring),
            promised: self.promised,
            delivered: view.map_or(0, |view| view.delivered),
            stable: view.map_or(0, |view| view.stable),
            heard: self.peers.keys().copied().collect(),
            leaving,
        }
    }

    /// Requests a write of the promised sequence, and returns the ID that its completion will
    /// carry.
    fn persist(&mut self) -> PersistId {
        self.write_count += 1;
        let id = PersistId(self.write_count);
        let bytes = self.promised.to_le_bytes().to_vec();
        if !sansio::mutant::active("MIN-1/remove") {
            self.out.push(Output::Persist { id, name: SEQUENCE_FILE.into(), bytes });
        }
        id
    }

    /// This node and the nodes that exchange heartbeats with it in both directions, with their
    /// epochs.
    fn reachable_nodes(&self) -> BTreeMap<Node, u64> {
        let both = self.peers.iter().filter(|(_, peer)| peer.hears_me);
        let mut nodes: BTreeMap<Node, u64> = both.map(|(n, peer)| (*n, peer.epoch)).collect();
        nodes.insert(self.node, self.epoch);
        nodes
    }

    fn stop(&mut self) {
        let heartbeat = Body::Heartbeat(self.heartbeat(true));
        self.send_all(self.nodes.keys().copied().collect::<Vec<_>>(), &heartbeat);
        if let Some(view) = self.phase.view() {
            let event = Event::Quorum { ring: view.ring, quorate: false };
            self.out.push(Output::Observe(event));
        }
        self.out.push(Output::Observe(Event::Left));
        self.out.push(Output::Exit { code: 0 });
    }
}

impl Core for Ring {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let mono = now.mono;
        match input {
            Input::Datagram { from, bytes, .. } => self.on_datagram(mono, from, &bytes),
            Input::Accepted { conn, .. } => self.clients.add(conn),
            Input::Frame { conn, frame } => self.on_request(mono, conn, &frame),
            Input::Closed { conn, .. } => self.clients.remove(conn),
            Input::Blocked(conn) => self.drop_client(conn),
            Input::Persisted(id) => self.on_persisted(mono, id),
            Input::PersistFailed { id, errno } => self.on_persist_failed(mono, id, errno),
            Input::Paused { ms } => {
                self.peers.clear();
                self.gather(mono, &format!("the process was paused for {ms} ms"));
            }
            Input::Stop => self.stop(),
            Input::Connected { .. }
            | Input::Writable(_)
            | Input::Child { .. }
            | Input::FilesDone { .. }
            | Input::JobDone { .. }
            | Input::JobFailed { .. }
            | Input::Process(_)
            | Input::Unit { .. }
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::PortUnreachable(_)
            | Input::LinkState { .. }
            | Input::ClientName { .. }
            | Input::LoadRead(_)
            | Input::ConfigRead(_)
            | Input::Counters(_)
            | Input::Reload => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let Some(timer) = self.timers.pop_due(now.mono) else { return };
        self.last_timer = Some(timer);
        match timer {
            Timer::Heartbeat => self.on_heartbeat_timer(now.mono),
            Timer::Formation => self.on_formation_timeout(now.mono),
            Timer::Merge => self.on_merge_timer(now.mono),
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }

    fn pause_limit(&self) -> Option<Duration> {
        Some(MEMBER_TIMEOUT)
    }
}

impl edge::Daemon for Ring {
    type Jobs = NoJob;
}

impl Inspect for Ring {
    fn states() -> &'static [&'static str] {
        &["gather", "propose", "promise", "member-quorate", "member-inquorate"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        match &self.phase {
            Phase::Gather { .. } => "gather",
            Phase::Propose { .. } => "propose",
            Phase::Promise { .. } => "promise",
            Phase::Member(view) if self.is_quorate(view.members.len()) => "member-quorate",
            Phase::Member(_) => "member-inquorate",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }
}

/// The members of a ring, without their epochs.
fn node_set(members: &BTreeMap<Node, u64>) -> BTreeSet<Node> {
    members.keys().copied().collect()
}

/// Formats members for log lines.
fn format_members(members: &BTreeMap<Node, u64>) -> String {
    let names: Vec<String> = members.keys().map(Node::to_string).collect();
    names.join(",")
}
