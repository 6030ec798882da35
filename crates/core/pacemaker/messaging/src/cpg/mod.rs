//! A Pacemaker daemon's connections to Corosync.
//!
//! The daemon's core owns a [`Cluster`], passes its inputs to [`Cluster::handle_input`], and drains
//! [`Cluster::poll_output`].
//!
//! ```text
//!            ┌─ cmap:   the node list and the cluster name, reread when they change
//!   Cluster ─┼─ group:  the daemon's process group, with ordered messages and changes
//!            ├─ quorum: quorum and membership notifications (the controller)
//!            └─ cfg:    vetoes a shutdown of Corosync (pacemakerd)
//! ```
//!
//! The first three connect in that order, so node names are known before the group's first
//! membership change. Outgoing messages wait in a bounded queue, and only a limited number are in
//! flight. A message is in flight until it is delivered back to its sender, which also shows that
//! Corosync is working.
//!
//! If the connection is lost or the daemon is evicted from its group, the daemon gets
//! [`Event::Lost`]. Its state may be stale, so it exits with status 102 and is restarted. If
//! Corosync is unusable at startup, it gets [`Event::StartFailed`] and exits with status 100.
//!
//! Sources: `cpg_overview(3)` and the pages that it lists, `quorum_overview(3)`,
//! `cmap_overview(3)`, and the observed order of Pacemaker's calls.

mod cfg;
mod cmap;
mod convert;
mod group;
mod idle_marker;
mod queue;
mod quorum;
mod reassembly;
mod setup;
mod side_group;
#[cfg(test)]
mod tests;
mod timer;

use std::collections::VecDeque;

use crate::cluster::{
    DaemonType, Destination, GroupMember, MemberChange, MessageError, PeerCache, PeerEvent,
    ReceivedMessage,
};
use corosync_proto::Service;
use sansio::cluster::Node;
use sansio::edge::{self, Conn, Credentials, Frame, Level};
use sansio::{Mono, Now, TimerId, TimerTable};

use cfg::CfgClient;
use cmap::CmapClient;
use group::Group;
use quorum::QuorumClient;
pub use side_group::{SideEvent, SideGroup};
use timer::Timer;

/// The size of the range of connection numbers that one [`Cluster`] uses.
pub const CONN_RANGE: u64 = 1 << 30;

/// Which of Corosync's services a daemon uses, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The daemon whose process group is joined. pacemakerd joins none.
    pub kind: Option<DaemonType>,
    pub pid: u32,
    /// The local node's name if the node list has none for it.
    pub host_name: String,
    /// Whether to track the quorum service.
    pub track_quorum: bool,
    /// Whether to veto requests to shut Corosync down.
    pub veto_shutdown: bool,
    /// A user group that is to be authorized to connect to Corosync.
    pub admit_gid: Option<u32>,
    /// Whether lost peers are removed from the peer cache ([`PeerCache::new`]).
    pub reaping: bool,
    /// The start of the range of connection numbers.
    pub first_conn: u64,
}

/// An event for the daemon to handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The node list has been read, at startup or after a change.
    NodeList {
        /// The node IDs and names, in the order of the list.
        nodes: Vec<(Node, Option<String>)>,
        /// The cluster's name, if it has one.
        cluster_name: Option<String>,
    },
    /// The daemon has joined its process group, and can exchange messages. The fields identify the
    /// local node.
    Joined { node: Node, name: String },
    /// A message that is addressed to this daemon.
    Message(ReceivedMessage),
    /// The group's membership has changed. [`PeerCache`] has already been updated.
    GroupChanged {
        /// All members after the change.
        members: Vec<GroupMember>,
        left: Vec<MemberChange>,
        joined: Vec<MemberChange>,
    },
    /// A peer has changed.
    Peer(PeerEvent),
    /// A notification from the quorum service. [`PeerCache`] has already been updated.
    Quorum {
        quorate: bool,
        ring_seq: u64,
        members: Vec<Node>,
        /// The members that have run no resource manager since they booted, as far as is known.
        idle: Vec<Node>,
    },
    /// [VQ-17] The idle members, after they have changed without a change of the view.
    Idle(Vec<Node>),
    /// The send queue has become congested, or has recovered. New work should wait during
    /// congestion.
    Congested(bool),
    /// Corosync is unavailable or unsuitable. The daemon must exit with status 100.
    StartFailed { why: String },
    /// The connection was lost, or the daemon was evicted from its group. It must exit with status
    /// 102.
    Lost { why: String },
    /// The daemon has left the group, as it requested.
    Left,
}

/// An action for the driver, or an event for the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    Connect { conn: Conn, service: &'static str },
    Frame { conn: Conn, frame: Frame },
    Close { conn: Conn, why: String },
    Log { level: Level, text: String },
    Event(Event),
}

/// An [`Output`], sorted by its recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routed<J> {
    /// The daemon passes this on to its driver.
    Output(edge::Output<J>),
    /// The daemon handles this itself.
    Event(Event),
}

impl Output {
    /// Separates the driver's outputs from the daemon's events.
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

/// Why a message was not queued.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The queue has reached its limit. Only this message is lost, and its requester must be
    /// informed.
    #[error("the CPG send queue is full")]
    Full,
    /// The message cannot be encoded.
    #[error("{0}")]
    Message(MessageError),
    /// The daemon is not in a group, or is leaving it.
    #[error("there is no connection to the cluster")]
    Disconnected,
}

impl SendError {
    /// The level at which to log this error. `Disconnected` is only informational: a daemon that
    /// has left may still get messages to answer, and a lost connection is logged when it happens.
    pub fn level(&self) -> Level {
        if *self == Self::Disconnected { Level::Info } else { Level::Error }
    }
}

/// A daemon's connections to Corosync, and its cache of peers.
#[derive(Clone, Debug)]
pub struct Cluster {
    config: Config,
    peers: PeerCache,
    cmap: CmapClient,
    group: Group,
    quorum: QuorumClient,
    cfg: CfgClient,
    idle_marker: idle_marker::IdleMarker,
    shared: Shared,
    last_timer: Option<Timer>,
    has_node_list: bool,
}

/// The state that all connections share.
#[derive(Clone, Debug)]
struct Shared {
    out: VecDeque<Output>,
    timers: TimerTable<Timer>,
    next_conn: u64,
    /// Whether [`Event::StartFailed`], [`Event::Lost`] or [`Event::Left`] has been reported.
    is_closed: bool,
}

impl Cluster {
    /// Creates a client that does not connect until [`Cluster::start`] is called.
    pub fn new(config: Config) -> Self {
        Self {
            peers: PeerCache::new(config.reaping),
            cmap: CmapClient::default(),
            group: Group::new(config.kind, config.pid),
            quorum: QuorumClient::default(),
            cfg: CfgClient::default(),
            idle_marker: idle_marker::IdleMarker::default(),
            shared: Shared {
                out: VecDeque::new(),
                timers: TimerTable::new(),
                next_conn: config.first_conn,
                is_closed: false,
            },
            last_timer: None,
            has_node_list: false,
            config,
        }
    }

    /// Starts connecting.
    pub fn start(&mut self) {
        self.cmap.connect(&mut self.shared);
        if self.config.veto_shutdown {
            self.cfg.connect(&mut self.shared);
        }
    }

    /// Whether a connection number is in this instance's range.
    pub fn owns(&self, conn: Conn) -> bool {
        (self.config.first_conn..self.config.first_conn + CONN_RANGE).contains(&conn.0)
    }

    /// Handles an input for one of the connections to Corosync. Any other input is returned.
    pub fn handle_input<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
        match input {
            edge::Input::Connected { conn, peer } if self.owns(conn) => {
                self.connected(conn, peer);
            }
            edge::Input::Frame { conn, frame } if self.owns(conn) => {
                self.on_frame(now, conn, &frame);
            }
            edge::Input::Closed { conn, why } if self.owns(conn) => self.closed(now, conn, &why),
            // The send window keeps the traffic far below the driver's limit.
            edge::Input::Blocked(conn) | edge::Input::Writable(conn) if self.owns(conn) => {}
            other => return Some(other),
        }
        None
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.shared.out.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Mono> {
        self.shared.timers.next()
    }

    /// Handles one timer that is due.
    pub fn handle_timeout(&mut self, now: Now) {
        self.last_timer = self.shared.timers.pop_due(now.mono);
        match self.last_timer {
            Some(Timer::Cmap) => self.cmap.on_timeout(&mut self.shared),
            Some(Timer::Group) => self.group.on_timeout(&mut self.shared),
            Some(Timer::Resend) => self.group.resend(&mut self.shared),
            Some(Timer::Stuck) => self.group.on_stuck_timeout(now, &mut self.shared),
            Some(Timer::Leave) if self.idle_marker.finish() => self.leave(now),
            Some(Timer::Leave) => self.group.leave_now(now, &mut self.shared),
            Some(Timer::Quorum) => self.quorum.connect(&mut self.shared),
            Some(Timer::Permit) => self.cmap.renew_permit(&mut self.shared),
            Some(Timer::Cfg) => self.cfg.connect(&mut self.shared),
            None => {}
        }
        self.finish_leaving();
    }

    /// The name of the timer that was handled last.
    pub fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }

    /// The names of all timers, except the one that only the fencer arms.
    pub fn timers() -> impl Iterator<Item = &'static str> {
        Timer::ALL.iter().filter(|timer| **timer != Timer::Permit).map(|timer| timer.name())
    }

    /// Queues a message, and returns its sequence number. Messages are delivered in the order in
    /// which they were queued.
    pub fn send(
        &mut self,
        now: Now,
        to: Destination,
        kind: DaemonType,
        text: &[u8],
    ) -> Result<u32, SendError> {
        if self.shared.is_closed {
            return Err(SendError::Disconnected);
        }
        self.group.send(now, to, kind, text, &mut self.shared)
    }

    /// Leaves the group after the queued messages have been sent, or after a timeout.
    /// [`Event::Left`] follows.
    pub fn leave(&mut self, now: Now) {
        self.group.leave(now, &mut self.shared);
        self.finish_leaving();
    }

    /// Like [`Cluster::leave`], but first marks this node as one that runs no resources [VQ-17].
    pub fn leave_idle(&mut self, now: Now) {
        self.idle_marker.connect(&mut self.shared);
        self.shared.timers.arm(Timer::Leave, now.mono + std::time::Duration::from_secs(1));
    }

    pub fn peers(&self) -> &PeerCache {
        &self.peers
    }

    /// Modifies the peer cache, and queues the resulting events.
    pub fn with_peers<T>(&mut self, change: impl FnOnce(&mut PeerCache) -> T) -> T {
        let result = change(&mut self.peers);
        self.shared.forward_peer_events(&mut self.peers);
        result
    }

    /// The local node's ID and name, once Corosync has reported the ID.
    pub fn local(&self) -> Option<(Node, &str)> {
        self.group.local()
    }

    /// The cluster's name, once the node list is known and if it has one.
    pub fn cluster_name(&self) -> Option<&str> {
        self.cmap.cluster_name()
    }

    /// Whether cmap is connected and the initial requests have completed, including the
    /// authorization of [`Config::admit_gid`].
    pub fn is_cmap_ready(&self) -> bool {
        self.cmap.is_ready()
    }

    /// The value of Corosync's `logging.debug`, which pacemakerd passes on to its children. It is
    /// read only if [`Config::admit_gid`] is set.
    pub fn logging_debug(&self) -> Option<&str> {
        self.cmap.debug()
    }

    /// Reports to Corosync whether all recovery waits for power or storage fencing [FAST-3].
    pub fn permit_fast_failover(&mut self, is_granted: bool) {
        self.cmap.set_permit(is_granted);
        self.cmap.resume(&mut self.shared);
    }

    /// Whether the last notification reported quorum.
    pub fn is_quorate(&self) -> bool {
        self.quorum.is_quorate()
    }

    /// The number of messages that are queued or in flight.
    pub fn queued(&self) -> usize {
        self.group.queued()
    }

    /// Makes Corosync shut down at once, for example after a fatal error. It does nothing without a
    /// connection to cfg.
    pub fn shut_down_corosync(&mut self) {
        self.cfg.shut_down(&mut self.shared);
    }

    fn connected(&mut self, conn: Conn, peer: Credentials) {
        if peer.uid != 0 && peer.gid != 0 {
            let reason = format!(
                "the Corosync IPC provider is not running as root: process {} (uid: {}, gid: {})",
                peer.pid, peer.uid, peer.gid
            );
            return self.shared.fail_start(reason);
        }
        if self.cmap.owns(conn) {
            self.cmap.connected(self.config.admit_gid, &mut self.shared);
        } else if self.group.owns(conn) {
            self.group.connected(&mut self.shared);
        } else if self.quorum.owns(conn) {
            self.quorum.connected(&mut self.shared);
        } else if self.cfg.owns(conn) {
            self.cfg.connected(&mut self.shared);
        } else if self.idle_marker.owns(conn) {
            self.idle_marker.join(self.config.pid, &mut self.shared);
        }
    }

    fn on_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if self.shared.is_closed {
            return;
        }
        let result = if self.cmap.owns(conn) {
            self.cmap.on_frame(now, frame, &mut self.shared).map(|list| {
                if let Some(list) = list {
                    self.on_node_list(list);
                }
                self.cmap.resume(&mut self.shared);
            })
        } else if self.group.owns(conn) {
            let host_name = &self.config.host_name;
            self.group.on_frame(now, frame, &mut self.peers, host_name, &mut self.shared)
        } else if self.quorum.owns(conn) {
            self.quorum.on_frame(now, frame, &mut self.peers, &mut self.shared)
        } else if self.cfg.owns(conn) {
            self.cfg.on_frame(frame, &mut self.shared);
            Ok(())
        } else {
            self.leave_after_marker(now, conn);
            Ok(())
        };
        if let Err(reason) = result {
            let text =
                format!("Dropping invalid message of type {} from Corosync: {reason}", frame.id);
            self.shared.log(Level::Error, text);
        }
        if self.group.is_joined() && self.config.track_quorum {
            self.quorum.connect_once(&mut self.shared);
        }
        self.finish_leaving();
    }

    /// Applies a node list. The first one allows the daemon to join its group.
    fn on_node_list(&mut self, nodes: Vec<(Node, Option<String>)>) {
        let validation = self.peers.load_nodelist(&nodes).map_err(|error| error.to_string());
        self.shared.forward_peer_events(&mut self.peers);
        let is_starting = !std::mem::replace(&mut self.has_node_list, true);
        match validation {
            Err(reason) if is_starting => {
                return self.shared.fail_start(format!("{reason}: shutting down"));
            }
            // An invalid change at run time is no reason to stop a working daemon.
            Err(reason) => self.shared.log(Level::Error, reason.to_string()),
            Ok(()) => {}
        }
        let cluster_name = self.cmap.cluster_name().map(str::to_string);
        self.shared.event(Event::NodeList { nodes, cluster_name });
        self.group.connect_once(&mut self.shared);
    }

    fn closed(&mut self, now: Now, conn: Conn, reason: &str) {
        if self.cmap.owns(conn) {
            self.cmap.closed(now, reason, &mut self.shared);
        } else if self.group.owns(conn) {
            self.group.closed(now, reason, &mut self.shared);
        } else if self.quorum.owns(conn) {
            self.quorum.closed(now, reason, &mut self.shared);
        } else if self.cfg.owns(conn) {
            self.cfg.closed(now, reason, &mut self.shared);
        }
        self.leave_after_marker(now, conn);
        self.finish_leaving();
    }

    fn leave_after_marker(&mut self, now: Now, conn: Conn) {
        if self.idle_marker.owns(conn) && self.idle_marker.finish() {
            self.group.leave(now, &mut self.shared);
        }
    }

    /// Closes the other connections after the group has been left.
    fn finish_leaving(&mut self) {
        if !self.group.has_left() || self.shared.is_closed {
            return;
        }
        self.shared.is_closed = true;
        self.shared.timers.clear();
        let conns = [self.cmap.conn(), self.quorum.conn(), self.cfg.conn()];
        for conn in conns.into_iter().flatten() {
            self.shared
                .out
                .push_back(Output::Close { conn, why: "the daemon is leaving the cluster".into() });
        }
        self.shared.event(Event::Left);
    }
}

impl Shared {
    fn connect(&mut self, service: Service) -> Conn {
        let service = service.ipc_name().expect("only services with a socket are used");
        let conn = Conn(self.next_conn);
        self.next_conn += 1;
        self.out.push_back(Output::Connect { conn, service });
        conn
    }

    fn send(&mut self, conn: Conn, frame: Frame) {
        self.out.push_back(Output::Frame { conn, frame });
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    fn event(&mut self, event: Event) {
        self.out.push_back(Output::Event(event));
    }

    fn fail_start(&mut self, why: String) {
        if !std::mem::replace(&mut self.is_closed, true) {
            self.timers.clear();
            self.event(Event::StartFailed { why });
        }
    }

    fn report_lost(&mut self, why: String) {
        if !std::mem::replace(&mut self.is_closed, true) {
            self.timers.clear();
            self.event(Event::Lost { why });
        }
    }

    fn forward_peer_events(&mut self, peers: &mut PeerCache) {
        while let Some(event) = peers.poll_event() {
            match event {
                PeerEvent::Log { level, text } => self.log(level, text),
                other => self.event(Event::Peer(other)),
            }
        }
    }
}

/// The mutants of `docs/spec/messages.md`.
pub const MUTANTS: &[&str] = &["LINK-1/remove", "LINK-1/weaken", "LINK-2/remove", "LINK-2/weaken"];
