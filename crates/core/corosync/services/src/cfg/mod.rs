//! The cfg service: link and node status, shutdown, killing a node, reloading, and reopening logs.
//!
//! The daemon supplies the addresses and the state of the links. The behaviour follows
//! `corosync-cfgtool(8)` and `corosync/cfg.h`, and Corosync 3.1.7 where they are silent.

pub mod ballot;
mod message;
mod requests;
mod shutdown;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;

use corosync_proto::cfg::Ack;
use corosync_proto::{Group, Guarantee, Output, Status};
use sansio::cluster::Node;
use sansio::edge::{Conn, Level};
use sansio::{Mono, Now, TimerTable};

pub use message::Message;
pub(crate) use requests::is_flow_controlled;
use shutdown::{Client, PendingShutdown};

pub type LinkStatus = corosync_proto::cfg::LinkStatus<String>;
pub type NodeStatus = corosync_proto::cfg::NodeStatus<String>;

const SUBSYSTEM: &str = "CFG";
/// [CMAP-11] The default for how long clients may take to vote on a shutdown.
const SHUTDOWN_TIMEOUT_MS: u32 = 5000;

sansio::timers! {
    pub enum Timer {
        /// The vote on a shutdown has timed out.
        Shutdown => "cfg-shutdown",
    }
}

/// One of this node's links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// The link number.
    pub link: u8,
    pub address: IpAddr,
    /// The status text that tools print.
    pub status: String,
}

/// The cfg service of one node.
#[derive(Clone, Debug)]
pub struct Cfg {
    me: Node,
    shutdown_timeout_ms: u32,
    interfaces: Vec<Interface>,
    addresses: BTreeMap<Node, Vec<IpAddr>>,
    node_status: BTreeMap<Node, NodeStatus>,
    members: BTreeSet<Node>,
    clients: BTreeMap<Conn, Client>,
    shutdown: Option<PendingShutdown>,
    /// The clients whose reload request has been sent to the ring, and not delivered yet.
    reloading: BTreeSet<Conn>,
    timers: TimerTable<Timer>,
    dropped: u64,
    out: VecDeque<Output>,
}

impl Cfg {
    pub fn new(me: Node) -> Self {
        Self {
            me,
            shutdown_timeout_ms: SHUTDOWN_TIMEOUT_MS,
            interfaces: Vec::new(),
            addresses: BTreeMap::new(),
            node_status: BTreeMap::new(),
            members: BTreeSet::new(),
            clients: BTreeMap::new(),
            shutdown: None,
            reloading: BTreeSet::new(),
            timers: TimerTable::new(),
            dropped: 0,
            out: VecDeque::new(),
        }
    }

    /// Applies `cfg.shutdown_timeout`; `None` restores the default.
    pub fn set_shutdown_timeout(&mut self, ms: Option<u32>) {
        self.shutdown_timeout_ms = ms.unwrap_or(SHUTDOWN_TIMEOUT_MS);
    }

    /// Sets this node's links.
    pub fn set_interfaces(&mut self, interfaces: Vec<Interface>) {
        self.interfaces = interfaces;
    }

    /// Sets the addresses of every configured or discovered node, in link order.
    pub fn set_addresses(&mut self, addresses: BTreeMap<Node, Vec<IpAddr>>) {
        self.addresses = addresses;
    }

    /// Sets the link state of every known node.
    pub fn set_node_status(&mut self, status: BTreeMap<Node, NodeStatus>) {
        self.node_status = status;
    }

    /// Sets the members of the current ring.
    pub fn set_members(&mut self, members: BTreeSet<Node>) {
        self.members = members;
    }

    /// The number of ring messages that were dropped as malformed.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    pub fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }

    /// Handles one timer that is due.
    pub fn handle_timeout(&mut self, now: Now) {
        if self.timers.pop_due(now.mono) == Some(Timer::Shutdown) {
            self.on_shutdown_timeout();
        }
    }

    /// Handles a ring message.
    pub fn deliver(&mut self, from: Node, bytes: &[u8]) {
        match Message::decode(bytes) {
            Ok(Message::RingReenable) => {}
            Ok(Message::KillNode { node, reason }) => self.on_kill(from, node, reason),
            Ok(Message::Shutdown) => {
                self.log(Level::Notice, format!("Node {} was shut down by sysadmin", from.0));
                if from == self.me {
                    self.out.push_back(Output::Shutdown);
                }
            }
            Ok(Message::Reload { requester }) => self.on_reload(from, requester),
            Ok(Message::Crypto { phase }) => {
                self.out.push_back(Output::CryptoPhase { node: from, phase });
            }
            Ok(Message::Ballot(bytes)) => self.out.push_back(Output::Ballot { from, bytes }),
            Err(error) => {
                self.dropped += 1;
                self.log(Level::Warning, format!("Dropping a cfg message from {from}: {error}"));
            }
        }
    }

    /// Replies to the client whose reload has completed.
    pub fn on_reloaded(&mut self, requester: Conn, status: Status) {
        if self.clients.contains_key(&requester) {
            let frame = Ack::Reload.encode(status);
            self.out.push_back(Output::Frame { conn: requester, frame });
        }
    }

    /// Replies to the client whose request to reopen the log files has completed.
    pub fn on_logs_reopened(&mut self, requester: Conn, status: Status) {
        if self.clients.contains_key(&requester) {
            let frame = Ack::ReopenLogs.encode(status);
            self.out.push_back(Output::Frame { conn: requester, frame });
        }
    }

    fn on_kill(&mut self, by: Node, node: Node, reason: String) {
        if node == self.me {
            self.log(Level::Notice, format!("Killed by node {} : {reason}", by.0));
            self.out.push_back(Output::Killed { by, reason });
        }
    }

    /// Asks the daemon to reload. The requester is passed on only on its own node, and only if it
    /// still waits for the reply.
    fn on_reload(&mut self, by: Node, requester: Conn) {
        self.log(Level::Notice, format!("Config reload requested by node {}", by.0));
        let requester = (by == self.me && self.reloading.remove(&requester)).then_some(requester);
        self.out.push_back(Output::Reload { by, requester });
    }

    /// Sends a message with safe delivery, except for a reload.
    ///
    /// [KNET-21] Upstream's nodes deliver a reload at once and may then change their key. A safe
    /// reload would wait for a token that the other nodes can no longer decrypt.
    fn send(&mut self, message: &Message) {
        let bytes = message.encode(self.me);
        let is_reload = matches!(message, Message::Reload { .. });
        let guarantee = if is_reload { Guarantee::Agreed } else { Guarantee::Safe };
        self.out.push_back(Output::Mcast { group: Group::Services, guarantee, bytes });
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { part: SUBSYSTEM, level, text });
    }
}
