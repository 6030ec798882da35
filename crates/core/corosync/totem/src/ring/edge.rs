//! The types that [`crate::Totem`] exchanges with its driver: configuration, inputs, outputs and
//! timers.

use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::cluster::Node;
use sansio::cluster::ring::{Configuration, Event};
use sansio::edge::{Level, PersistId};

use super::reservation::Reservation;
use crate::group::{Delivery, Group, MessageClass, QueueLevel};
use crate::timing::Timing;

sansio::timers! {
    pub enum Timer {
        /// Resumes delivery after a message of group `sync` [TOTEM-9]. It is always due at once.
        Deliver => "deliver",
        /// Processes a datagram that this node sent to itself. It is always due at once.
        Loopback => "loopback",
        /// The token is lost. In GATHER: no commit token has followed the consensus.
        Token => "token",
        /// The token has been absent for `token_warning` percent of the token timeout.
        Warning => "token-warning",
        /// Retransmits the token, which may have been lost.
        Retransmit => "token-retransmit",
        /// Ends the short time for which the token waits at this node.
        Linger => "linger",
        /// Releases the held token for one rotation.
        Hold => "hold",
        /// Sends a merge detect, so that other rings find this idle one.
        Merge => "merge",
        /// The token has not returned within the heartbeat timeout, and counts as lost.
        Heartbeat => "heartbeat",
        /// Repeats the join message.
        Join => "join",
        /// Sends the join message after its random delay.
        SendJoin => "send-join",
        /// The consensus timeout.
        Consensus => "consensus",
        /// The ring ID reservation has not been written in time [TOTEM-3].
        Reservation => "reserve",
        /// Joins are ignored while this is armed, after a pause of the process [TOTEM-10].
        IgnoreJoins => "settle",
    }
}

impl Timer {
    /// The timers of COMMIT, RECOVERY and OPERATIONAL, which stop when GATHER begins.
    pub(super) const TOKEN_TIMERS: &'static [Self] = &[
        Self::Token,
        Self::Warning,
        Self::Retransmit,
        Self::Linger,
        Self::Hold,
        Self::Merge,
        Self::Heartbeat,
    ];
    /// The timers of GATHER, which stop when COMMIT begins.
    pub(super) const GATHER_TIMERS: &'static [Self] =
        &[Self::Join, Self::SendJoin, Self::Consensus, Self::Reservation];
}

/// The settings with which a node starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// This node's ID, which must not be 0.
    pub node: Node,
    /// The timeouts and constants. The caller must have validated them.
    pub timing: Timing,
    /// The nodelist. `None` accepts messages from any node (udp without a nodelist).
    pub nodes: Option<BTreeSet<Node>>,
    /// `totem.netmtu`: the largest datagram with its IP and UDP headers.
    pub netmtu: usize,
    /// Whether the network is IPv6, whose header is larger.
    pub ipv6: bool,
    /// The number of bytes that may wait for the token before more messages are refused.
    pub max_queue_bytes: usize,
    /// The length of the longest message that may be submitted. Upstream can receive little more
    /// than 1 MiB, so a higher limit requires a ring without upstream nodes.
    pub max_message_len: usize,
    /// The content of `ringid_<node>`, if the file exists.
    pub stored_ring_id: Option<Vec<u8>>,
    /// Whether the transport is knet, which logs the causes of retransmissions itself, and whose
    /// nodes become reachable one by one.
    pub is_over_knet: bool,
    /// The seed for the random delay of joins.
    pub seed: u64,
}

impl Config {
    /// The defaults for `node`.
    pub fn new(node: Node) -> Self {
        Self {
            node,
            timing: Timing::default(),
            nodes: None,
            netmtu: 1500,
            ipv6: false,
            max_queue_bytes: 4 << 20,
            max_message_len: (1 << 20) + (16 << 10),
            stored_ring_id: None,
            is_over_knet: false,
            seed: node.0.into(),
        }
    }

    /// The name of the file that `stored_ring_id` is read from.
    pub fn ring_id_file(&self) -> String {
        Reservation::file_name(self.node)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A received datagram, already authenticated and decrypted.
    Datagram(Bytes),
    /// Queues a message like [`crate::Totem::submit`], but only logs a failure.
    Submit {
        group: Group,
        class: MessageClass,
        /// Whether it is delivered only when all members have received it.
        safe: bool,
        bytes: Bytes,
    },
    /// The services have completed their synchronization. This must be signalled while the message
    /// that completed it is being processed, before any other input or timeout, because the
    /// assembly of the following messages depends on it [TOTEM-9].
    SyncDone,
    /// An [`Output::Persist`] has completed, and the file is durable.
    Persisted(PersistId),
    /// An [`Output::Persist`] has failed.
    PersistFailed { id: PersistId, errno: i32 },
    /// The process did not run for `ms` milliseconds.
    Paused { ms: u64 },
    /// The network interface went up or down. It starts down, and the first ring waits until it has
    /// been up. If it goes down later, the node forms a ring of its own.
    Interface { up: bool },
    /// The configuration was reloaded.
    Reconfigure {
        /// The caller must have validated it.
        timing: Box<Timing>,
        /// The new nodelist.
        nodes: Option<BTreeSet<Node>>,
    },
    /// An administrator has requested a new membership round.
    ForceGather,
    /// Leave the ring cleanly, and stop.
    Leave,
}

/// The recipients of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    /// All other configured nodes, whether or not they are members.
    All,
    /// The other members of the ring. Sending to further nodes does no harm.
    Ring,
    /// One other node.
    Node(Node),
}

/// Why the node has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitReason {
    /// It received [`Input::Leave`].
    Left,
    /// The ring ID could not be written to the state directory.
    RingIdNotStored,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram. It may be lost.
    Send {
        to: Destination,
        /// The datagram before encryption.
        bytes: Bytes,
    },
    /// Durably replace a file in the state directory, and answer with [`Input::Persisted`] or
    /// [`Input::PersistFailed`].
    Persist {
        id: PersistId,
        name: String,
        bytes: Vec<u8>,
    },
    /// A message for the services, in total order.
    Deliver(Delivery),
    /// A transitional or regular configuration, in order with the messages.
    Configuration(Configuration),
    /// [TOTEM-17] A join has proposed a node that is not in this node's nodelist.
    Unlisted {
        /// The node that is not listed.
        node: Node,
        /// The sender of the join.
        named_by: Node,
    },
    /// The send queue has reached another level.
    Level(QueueLevel),
    Log {
        level: Level,
        text: String,
    },
    /// The node has stopped. No output follows.
    Exit(ExitReason),
}

impl Output {
    /// The event for the services, if this output is a delivery or a configuration.
    pub fn event(&self) -> Option<Event> {
        match self {
            Self::Deliver(Delivery { from, bytes, .. }) => {
                Some(Event::Deliver { from: *from, bytes: bytes.to_vec() })
            }
            Self::Configuration(configuration) => Some(Event::Configuration(configuration.clone())),
            _ => None,
        }
    }
}
