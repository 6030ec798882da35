//! A Pacemaker daemon's conversation with the membership daemon.
//!
//! Owned by the daemon's own core, which hands it what comes in
//! ([`Cluster::take`]) and drains what it wants done ([`Cluster::poll_output`]).
//!
//! ```text
//!            ┌─ names:  cmap, node list and cluster name, again when it changes
//!   Cluster ─┼─ group:  cpg, joins the daemon's group, messages and changes in one order
//!            ├─ quorum: views (the controller)
//!            └─ watch:  cfg, says no to a shutdown (pacemakerd)
//! ```
//!
//! They start in that order, so that names are known before the first change of
//! the group. Messages wait in a queue with a bound, of which so many are under
//! way as the daemon gets back: its own messages return to it in the group's
//! order, which also shows whether the membership daemon lives.
//!
//! When the membership daemon goes away or throws us out of the group, the
//! conversation is over ([`Event::Lost`]) and so is the daemon: what it holds may
//! be stale, and it starts anew (exit 102). If it cannot be had from the start,
//! the daemon ends as well ([`Event::Refused`], exit 100).
//!
//! Sources: `cpg_overview(3)` and its pages, `quorum_overview(3)`,
//! `cmap_overview(3)`, the layouts of `corosync/ipc_*.h` (3.1.7), and the order
//! of Pacemaker's calls as observed.

mod reassembly;
mod group;
mod idle_marker;
mod layout;
mod cmap;
mod queue;
mod quorum;
mod setup;
mod side_group;
#[cfg(test)]
mod tests;
mod timer;
mod cfg;

use std::collections::VecDeque;

use crate::cluster::{
    Destination, Kind, Leaving, Member, MessageError, PeerEvent, Peers, Received,
};
use sansio::cluster::Node;
use sansio::edge::{self, Channel, Conn, Credentials, Frame, Level};
use sansio::{Mono, Now, TimerId, TimerTable};

use group::Group;
use cmap::Names;
use quorum::Quorum;
pub use side_group::{SideEvent, SideGroup};
use timer::Timer;
use cfg::Watch;

/// Connection numbers that one conversation may use, from its first.
pub const CONNS: u64 = 1 << 30;

/// What a daemon wants of the membership daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// As which daemon it joins its group; none joins nothing (pacemakerd).
    pub kind: Option<Kind>,
    /// Its process id.
    pub pid: u32,
    /// The machine's name, if the node list has none for it.
    pub host_name: String,
    /// Whether it wants quorum's views.
    pub quorum: bool,
    /// Whether it objects to shutdowns of the membership daemon.
    pub watch: bool,
    /// Members of this group of users are to be let in by the membership daemon.
    pub admit_gid: Option<u32>,
    /// Whether lost peers are forgotten ([`Peers::new`]).
    pub reaping: bool,
    /// The first of [`CONNS`] connection numbers.
    pub first_conn: u64,
}

/// What happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The node list is known, for the first time or anew.
    NodeList {
        /// Numbers and names, in the list's order.
        nodes: Vec<(Node, Option<String>)>,
        /// The cluster's name, if it has one.
        cluster_name: Option<String>,
    },
    /// The daemon is in its group: messages can be exchanged.
    Joined {
        /// This node.
        node: Node,
        /// Its name.
        name: String,
    },
    /// A message for us.
    Message(Received),
    /// The group has changed; [`Peers`] knows already.
    Group {
        /// All that are in it now.
        members: Vec<Member>,
        /// Who has left, with the reason.
        left: Vec<Leaving>,
        /// Who has joined, with the reason.
        joined: Vec<Leaving>,
    },
    /// A peer has changed.
    Peer(PeerEvent),
    /// Quorum's view of the membership; [`Peers`] knows already.
    Quorum {
        /// Whether its members may act.
        quorate: bool,
        /// Its ring's sequence number.
        ring_seq: u64,
        /// Its members.
        members: Vec<Node>,
        /// The members that have run no resource manager since they booted, as far as is known.
        idle: Vec<Node>,
    },
    /// More messages wait than is good: new work should wait, or no longer.
    Congested(bool),
    /// The membership daemon cannot be had as it must be: exit 100.
    Refused {
        /// Why.
        why: String,
    },
    /// The membership daemon is gone, or we are out of the group: exit 102.
    Lost {
        /// Why.
        why: String,
    },
    /// The group has been left as asked.
    Left,
}

/// What it wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Connect to a local service.
    Connect {
        /// The connection's number.
        conn: Conn,
        /// The service's name.
        service: &'static str,
    },
    /// Send a request.
    Frame {
        /// On this connection.
        conn: Conn,
        /// The request.
        frame: Frame,
    },
    /// End a connection.
    Close {
        /// The connection.
        conn: Conn,
        /// Why.
        why: String,
    },
    /// Say something to the administrator.
    Log {
        /// How important it is.
        level: Level,
        /// What.
        text: String,
    },
    /// Something that the owner must know.
    Event(Event),
}

/// An output in the owner's hands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routed<J> {
    /// To be handed on as it is.
    Output(edge::Output<J>),
    /// To be handled.
    Event(Event),
}

impl Output {
    /// Sorts what the driver does from what the owner must know.
    pub fn route<J>(self) -> Routed<J> {
        Routed::Output(match self {
            Self::Connect { conn, service } => {
                edge::Output::Connect { conn, service: service.to_string() }
            }
            Self::Frame { conn, frame } => edge::Output::Frame { conn, frame },
            Self::Close { conn, why } => edge::Output::Close { conn, why },
            Self::Log { level, text } => edge::Output::Log { part: "cluster", level, text },
            Self::Event(event) => return Routed::Event(event),
        })
    }
}

/// Why a message was not taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SendError {
    /// So many wait that another would cost too much memory. Nothing is lost
    /// but this one; who asked for it must be told.
    Full,
    /// It cannot be sent at all.
    Message(MessageError),
    /// The conversation is over, or the daemon joins no group.
    Over,
}

impl SendError {
    /// The level at which to log it. A daemon that has left may still get messages to answer, and
    /// a lost connection is logged when it happens.
    pub fn level(&self) -> Level {
        if *self == Self::Over { Level::Info } else { Level::Error }
    }
}

impl std::fmt::Display for SendError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Full => f.write_str("the CPG send queue is full"),
            Self::Message(why) => write!(f, "{why}"),
            Self::Over => f.write_str("there is no connection to the cluster"),
        }
    }
}

impl std::error::Error for SendError {}

/// The conversation. See the crate's header.
#[derive(Clone, Debug)]
pub struct Cluster {
    config: Config,
    peers: Peers,
    names: Names,
    group: Group,
    quorum: Quorum,
    watch: Watch,
    idle_marker: idle_marker::IdleMarker,
    shared: Shared,
    last_timer: Option<Timer>,
}

/// What all parts of the conversation use.
#[derive(Clone, Debug)]
struct Shared {
    out: VecDeque<Output>,
    timers: TimerTable<Timer>,
    next_conn: u64,
    over: bool,
}

impl Cluster {
    /// Nothing is said until [`Cluster::start`].
    pub fn new(config: Config) -> Self {
        Self {
            peers: Peers::new(config.reaping),
            names: Names::default(),
            group: Group::new(config.kind, config.pid),
            quorum: Quorum::default(),
            watch: Watch::default(),
            idle_marker: idle_marker::IdleMarker::default(),
            shared: Shared {
                out: VecDeque::new(),
                timers: TimerTable::new(),
                next_conn: config.first_conn,
                over: false,
            },
            last_timer: None,
            config,
        }
    }

    /// Begins the conversation.
    pub fn start(&mut self) {
        self.names.connect(&mut self.shared);
        if self.config.watch {
            self.watch.connect(&mut self.shared);
        }
    }

    /// Whether a connection is one of ours.
    pub fn owns(&self, conn: Conn) -> bool {
        (self.config.first_conn..self.config.first_conn + CONNS).contains(&conn.0)
    }

    /// Handles an input if it concerns one of our connections, else gives it back.
    pub fn take<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
        match input {
            edge::Input::Connected { conn, peer } if self.owns(conn) => {
                self.connected(now, conn, peer);
            }
            edge::Input::Frame { conn, frame } if self.owns(conn) => self.frame(now, conn, &frame),
            edge::Input::Closed { conn, why } if self.owns(conn) => self.closed(now, conn, &why),
            // Our own queue stays far below the driver's.
            edge::Input::Blocked(conn) | edge::Input::Writable(conn) if self.owns(conn) => {}
            other => return Some(other),
        }
        None
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.shared.out.pop_front()
    }

    /// When [`Cluster::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.shared.timers.next()
    }

    /// Handles one due deadline.
    pub fn handle_timeout(&mut self, now: Now) {
        self.last_timer = self.shared.timers.pop_due(now.mono);
        match self.last_timer {
            Some(Timer::Names) => self.names.again(&mut self.shared),
            Some(Timer::Group) => self.group.again(&mut self.shared),
            Some(Timer::Resend) => self.group.resend(now, &mut self.shared),
            Some(Timer::Stuck) => self.group.stuck(now, &mut self.shared),
            Some(Timer::Leave) if self.idle_marker.finish() => self.leave(now),
            Some(Timer::Leave) => self.group.leave_now(now, &mut self.shared),
            Some(Timer::Quorum) => self.quorum.connect(&mut self.shared),
            Some(Timer::Watch) => self.watch.connect(&mut self.shared),
            None => {}
        }
        self.finish_leaving();
    }

    /// The timer of the last deadline that was handled, by name.
    pub fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }

    /// All timers by name.
    pub fn timers() -> impl Iterator<Item = &'static str> {
        Timer::ALL.iter().map(|timer| timer.name())
    }

    /// Queues a message; returns its number. Messages arrive in the order in
    /// which they were queued.
    ///
    /// # Errors
    /// It is not queued.
    pub fn send(
        &mut self,
        now: Now,
        to: Destination,
        kind: Kind,
        text: &[u8],
    ) -> Result<u32, SendError> {
        if self.shared.over {
            return Err(SendError::Over);
        }
        self.group.send(now, to, kind, text, &mut self.shared)
    }

    /// Leaves the group when what is queued has been sent, at the latest after
    /// some seconds; [`Event::Left`] follows.
    pub fn leave(&mut self, now: Now) {
        self.group.leave(now, &mut self.shared);
        self.finish_leaving();
    }

    /// As [`Cluster::leave`], but first marks this node as one that runs no resources.
    pub fn leave_idle(&mut self, now: Now) {
        self.idle_marker.connect(&mut self.shared);
        self.shared.timers.arm(Timer::Leave, now.mono + std::time::Duration::from_secs(1));
    }

    /// The peers.
    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// Changes what is known of the peers; what comes of it follows as events.
    pub fn with_peers<T>(&mut self, change: impl FnOnce(&mut Peers) -> T) -> T {
        let result = change(&mut self.peers);
        self.shared.peer_events(&mut self.peers);
        result
    }

    /// This node and its name, once the group has been joined.
    pub fn local(&self) -> Option<(Node, &str)> {
        self.group.local()
    }

    /// The cluster's name, once the node list is known and if it has one.
    pub fn cluster_name(&self) -> Option<&str> {
        self.names.cluster_name()
    }

    /// Whether the membership daemon's map is there and all that had to be said to
    /// it has been: the cluster's group is let in ([`Config::admit_gid`]).
    pub fn knows_map(&self) -> bool {
        self.names.is_settled()
    }

    /// `logging.debug` of the membership daemon's map, for who had the cluster's
    /// group admitted ([`Config::admit_gid`]) and hands the setting on.
    pub fn logging_debug(&self) -> Option<&str> {
        self.names.debug()
    }

    /// Tells Corosync whether all recovery waits for power or storage fencing [FAST-3].
    pub fn permit_fast_failover(&mut self, is_granted: bool) {
        self.names.set_permit(is_granted);
        self.names.resume(&mut self.shared);
    }

    /// Whether the last view of quorum was quorate.
    pub fn is_quorate(&self) -> bool {
        self.quorum.is_quorate()
    }

    /// How many messages wait, those under way included.
    pub fn queued(&self) -> usize {
        self.group.queued()
    }

    /// Asks the membership daemon to end at once, as after a fatal error;
    /// nothing when cfg is not watched.
    pub fn shut_membership_down(&mut self) {
        self.watch.shut_down(&mut self.shared);
    }

    fn connected(&mut self, now: Now, conn: Conn, peer: Credentials) {
        if peer.uid != 0 && peer.gid != 0 {
            let why = format!(
                "the Corosync IPC provider is not running as root: process {} (uid: {}, gid: {})",
                peer.pid, peer.uid, peer.gid
            );
            return self.shared.refuse(why);
        }
        if self.names.is(conn) {
            self.names.connected(self.config.admit_gid, &mut self.shared);
        } else if self.group.is(conn) {
            self.group.connected(&mut self.shared);
        } else if self.quorum.is(conn) {
            self.quorum.connected(&mut self.shared);
        } else if self.watch.is(conn) {
            self.watch.connected(now, &mut self.shared);
        } else if self.idle_marker.is(conn) {
            self.idle_marker.join(self.config.pid, &mut self.shared);
        }
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if self.shared.over {
            return;
        }
        let understood = if self.names.is(conn) {
            self.names.frame(now, frame, &mut self.shared).map(|list| {
                if let Some(list) = list {
                    self.listed(list);
                }
                self.names.resume(&mut self.shared);
            })
        } else if self.group.is(conn) {
            let host_name = &self.config.host_name;
            self.group.frame(now, frame, &mut self.peers, host_name, &mut self.shared)
        } else if self.quorum.is(conn) {
            self.quorum.frame(now, frame, &mut self.peers, &mut self.shared)
        } else if self.watch.is(conn) {
            self.watch.frame(frame, &mut self.shared)
        } else {
            self.leave_after_marker(now, conn);
            Ok(())
        };
        if let Err(why) = understood {
            let text =
                format!("Dropping invalid message of type {} from Corosync: {why}", frame.id);
            self.shared.log(Level::Error, text);
        }
        if self.group.is_joined() && self.config.quorum {
            self.quorum.connect_first(&mut self.shared);
        }
        self.finish_leaving();
    }

    /// The node list is there: the group may be joined.
    fn listed(&mut self, nodes: Vec<(Node, Option<String>)>) {
        let unique = self.peers.set_nodelist(&nodes);
        self.shared.peer_events(&mut self.peers);
        match unique {
            Err(why) if self.group.is_idle() => {
                return self.shared.refuse(format!("{why}: shutting down"));
            }
            // A list that was changed while we run does not stop what runs.
            Err(why) => self.shared.log(Level::Error, why),
            Ok(()) => {}
        }
        let cluster_name = self.names.cluster_name().map(str::to_string);
        self.shared.event(Event::NodeList { nodes, cluster_name });
        self.group.connect_first(&mut self.shared);
    }

    fn closed(&mut self, now: Now, conn: Conn, why: &str) {
        if self.names.is(conn) {
            self.names.closed(now, why, &mut self.shared);
        } else if self.group.is(conn) {
            self.group.closed(now, why, &mut self.shared);
        } else if self.quorum.is(conn) {
            self.quorum.closed(now, why, &mut self.shared);
        } else if self.watch.is(conn) {
            self.watch.closed(now, why, &mut self.shared);
        }
        self.leave_after_marker(now, conn);
        self.finish_leaving();
    }

    fn leave_after_marker(&mut self, now: Now, conn: Conn) {
        if self.idle_marker.is(conn) && self.idle_marker.finish() {
            self.group.leave(now, &mut self.shared);
        }
    }

    /// Once the group has been left the other connections have no use.
    fn finish_leaving(&mut self) {
        if !self.group.has_left() || self.shared.over {
            return;
        }
        self.shared.over = true;
        self.shared.timers.clear();
        let conns = [self.names.conn(), self.quorum.conn(), self.watch.conn()];
        for conn in conns.into_iter().flatten() {
            self.shared
                .out
                .push_back(Output::Close { conn, why: "the daemon is leaving the cluster".into() });
        }
        self.shared.event(Event::Left);
    }
}

impl Shared {
    fn connect(&mut self, service: &'static str) -> Conn {
        let conn = Conn(self.next_conn);
        self.next_conn += 1;
        self.out.push_back(Output::Connect { conn, service });
        conn
    }

    fn request(&mut self, conn: Conn, id: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Request, id, error: 0, body };
        self.out.push_back(Output::Frame { conn, frame });
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    fn event(&mut self, event: Event) {
        self.out.push_back(Output::Event(event));
    }

    fn refuse(&mut self, why: String) {
        if !std::mem::replace(&mut self.over, true) {
            self.timers.clear();
            self.event(Event::Refused { why });
        }
    }

    fn lose(&mut self, why: String) {
        if !std::mem::replace(&mut self.over, true) {
            self.timers.clear();
            self.event(Event::Lost { why });
        }
    }

    fn peer_events(&mut self, peers: &mut Peers) {
        while let Some(event) = peers.poll_event() {
            match event {
                PeerEvent::Log { level, text } => self.log(level, text),
                other => self.event(Event::Peer(other)),
            }
        }
    }
}

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &["LINK-1/remove", "LINK-1/weaken", "LINK-2/remove", "LINK-2/weaken"];
