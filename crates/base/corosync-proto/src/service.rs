//! The inputs and outputs of a service that runs on the ring.
//!
//! A service is a state machine without I/O. It receives ordered messages, synchronization steps
//! and the requests of local clients, and produces [`Output`]s.

use std::collections::BTreeSet;

use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Frame, Level};

use crate::cmap::Value;

/// A service's number. It is part of each message ID, and services synchronize in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Service(pub u16);

impl Service {
    /// The configuration map.
    pub const CMAP: Self = Self(0);
    /// Status queries, shutdown, killing nodes and reloading.
    pub const CFG: Self = Self(1);
    /// Closed process groups.
    pub const CPG: Self = Self(2);
    /// Reports the membership and whether it is quorate.
    pub const QUORUM: Self = Self(3);
    /// Calculates quorum from votes.
    pub const VOTEQUORUM: Self = Self(5);

    /// The name of the service's IPC socket.
    pub fn ipc_name(self) -> Option<&'static str> {
        match self {
            Self::CMAP => Some("cmap"),
            Self::CFG => Some("cfg"),
            Self::CPG => Some("cpg"),
            Self::QUORUM => Some("quorum"),
            Self::VOTEQUORUM => Some("votequorum"),
            _ => None,
        }
    }

    /// Returns the service with this [`Service::ipc_name`].
    pub fn named(name: &str) -> Option<Self> {
        let all = [Self::CMAP, Self::CFG, Self::CPG, Self::QUORUM, Self::VOTEQUORUM];
        all.into_iter().find(|service| service.ipc_name() == Some(name))
    }

    /// The ID in a ring message's header. The upper 16 bits are the service, and the lower 16 are
    /// `number`.
    pub fn message_id(self, number: u16) -> i32 {
        i32::from_ne_bytes((u32::from(self.0) << 16 | u32::from(number)).to_ne_bytes())
    }
}

/// The two totem groups that share the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    /// The services' own messages.
    Services,
    /// The messages of the synchronization barrier.
    Sync,
}

impl Group {
    /// The group's name on the wire.
    pub fn name(self) -> &'static [u8] {
        match self {
            Self::Services => b"a",
            Self::Sync => b"sync",
        }
    }
}

/// Totem's delivery guarantee for a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Guarantee {
    /// All members deliver messages in the same order.
    Agreed,
    /// In addition, a message is delivered only after all members have received it.
    Safe,
}

/// A value that a service publishes in the configuration map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MapValue {
    U8(u8),
    U32(u32),
    Text(String),
}

impl From<MapValue> for Value {
    fn from(value: MapValue) -> Self {
        match value {
            MapValue::U8(value) => Self::U8(value),
            MapValue::U32(value) => Self::U32(value),
            MapValue::Text(text) => Self::text(text),
        }
    }
}

/// The result of votequorum's calculation, as it is passed to the quorum service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumView {
    pub members: BTreeSet<Node>,
    pub quorate: bool,
    pub ring: RingId,
}

/// The new ring for which a synchronization starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncStart {
    pub ring: RingId,
    pub members: BTreeSet<Node>,
    /// The members that come directly from this node's previous ring.
    pub transitional_members: BTreeSet<Node>,
}

/// A synchronization step for a service that the daemon runs itself, which is cmap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncStep {
    /// Discard the state of the previous synchronization.
    Init(SyncStart),
    /// Send the service's state to the members, and report to the barrier when that is done.
    Process,
    /// The state of all members has been delivered. Apply it.
    Activate,
    /// The membership has changed again during `Process`.
    Abort,
}

/// An action that a service requests from the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Multicast a message on the ring. `bytes` includes the header.
    Mcast { group: Group, guarantee: Guarantee, bytes: Vec<u8> },
    /// Send a reply or an event to a local client.
    Frame { conn: Conn, frame: Frame },
    /// Set libqb's flow control level for a client: 0 accepts its requests, and 2 holds them back.
    FlowControl { conn: Conn, level: u8 },
    /// Set a cmap key.
    MapSet { key: String, value: MapValue },
    /// Replace a file in the state directory, and report the result with the input `Persisted`.
    Persist { name: &'static str, bytes: Vec<u8> },
    /// Votequorum has a new result. Only the quorum service consumes this.
    Quorum(QuorumView),
    /// This node has gained or lost quorum.
    Quorate(bool),
    /// Run a synchronization step of a service that the daemon runs itself.
    Step { service: Service, step: SyncStep },
    /// Deliver a message to a service that the daemon runs itself.
    Deliver {
        service: Service,
        from: Node,
        /// The message, including its header.
        bytes: Vec<u8>,
    },
    /// All services have synchronized in this ring.
    Synchronized(RingId),
    /// A node has requested that all members reload their configuration.
    Reload {
        /// The node that sent the request.
        by: Node,
        /// The local client that waits for the result.
        requester: Option<Conn>,
    },
    /// Reopen the log files. The client waits for the result.
    ReopenLogs { requester: Conn },
    /// A node has reached a phase in a change of the key.
    CryptoPhase {
        /// The node, which may be the local one.
        node: Node,
        /// 1: it has loaded the new key. 2: it sends with that key.
        phase: u32,
    },
    /// A member has voted on a reload.
    Ballot {
        from: Node,
        /// The encoded ballot.
        bytes: Vec<u8>,
    },
    /// Shut the daemon down cleanly.
    Shutdown,
    /// Exit at once, because of a kill request from the node `by`.
    Killed { by: Node, reason: String },
    /// Write a line to the log.
    Log {
        /// The subsystem's name in the log.
        part: &'static str,
        level: Level,
        text: String,
    },
}

impl Output {
    /// Multicasts a service's message in agreed order.
    pub fn agreed(bytes: Vec<u8>) -> Self {
        Self::Mcast { group: Group::Services, guarantee: Guarantee::Agreed, bytes }
    }
}
