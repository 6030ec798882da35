//! The transport of one node: its state and its interface.

mod heartbeat;
mod receive;
mod relay;
mod send;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use sansio::edge::Level;
use sansio::{Mono, Rng};

use crate::link::Link;
use crate::pacing::Pacing;
use crate::peer::Peer;
use crate::{CompressionStats, Config, LinkStatus, NodeId, Output};

/// The receivers of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// Every other node that can be reached.
    All,
    /// One other node.
    Node(NodeId),
}

/// What a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// A token or another small message of totem, whose loss stalls the ring.
    Control,
    /// An ordered message, which totem repeats if it is lost.
    Ordered,
    /// An Ethernet frame of the nozzle device.
    Nozzle,
    /// A test of reachability. It is sent on all links, even those that are down, and is never
    /// relayed.
    Direct,
}

/// The consumer of a message on the receiving node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// The ring.
    Totem = 0,
    /// The nozzle device.
    Nozzle = 1,
}

/// A whole message from a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    pub from: NodeId,
    pub channel: Channel,
    /// The message, decompressed.
    pub message: Bytes,
}

/// Why a packet was dropped. The sender is at fault in each case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// It is not a clear knet packet, or it is truncated.
    Undecodable,
    /// Its sender is not another node of the nodelist.
    UnknownNode,
    /// It did not come from its sender's address.
    WrongAddress,
    /// It names another link than the one that it arrived on.
    WrongLink,
    /// Its fragment index or length is impossible.
    BadFragment,
    /// It cannot be decompressed, or is too long afterwards.
    BadCompression,
}

/// One node's end of all links.
#[derive(Clone, Debug)]
pub struct Knet {
    config: Config,
    peers: BTreeMap<NodeId, Peer>,
    /// The sequence number of the latest message. It is never 0.
    sequence: u16,
    pacing: Pacing,
    compression_stats: CompressionStats,
    /// No deadline of a link is earlier than this.
    next_timeout: Mono,
    /// Until when links are checked often, however many peers there are.
    watchful_until: Mono,
    /// The silent peers at the last check, and the time of the last route query.
    queried: (Vec<NodeId>, Mono),
    out: VecDeque<Output>,
}

impl Knet {
    /// Creates the transport. All links start down, and their first pings are due at once.
    pub fn new(now: Mono, config: Config, seed: u64) -> Self {
        // A random start keeps the numbers apart from those of an earlier process.
        let sequence = u16::try_from(Rng::new(seed).range(1, 65_535)).unwrap_or(1);
        let mut knet = Self {
            config: config.clone(),
            peers: BTreeMap::new(),
            sequence,
            pacing: Pacing::default(),
            compression_stats: CompressionStats::default(),
            next_timeout: now,
            watchful_until: Mono(0),
            queried: (Vec::new(), now),
            out: VecDeque::new(),
        };
        knet.reconfigure(now, config);
        knet
    }

    /// Adds and removes peers and links, and applies all other settings.
    pub fn reconfigure(&mut self, now: Mono, config: Config) {
        let listed = config.links.values().flat_map(|link| link.addresses.keys().copied());
        let nodes: BTreeSet<NodeId> = listed.filter(|node| *node != config.node).collect();
        self.peers.retain(|node, _| nodes.contains(node));
        for node in nodes {
            self.peers.entry(node).or_default().configure(node, &config);
        }
        let has_lost_link = self.config.links.keys().any(|link| !config.links.contains_key(link));
        self.out.extend(has_lost_link.then_some(Output::Resend));
        self.out.push_back(Output::StatusChanged);
        (self.config, self.next_timeout) = (config, now);
    }

    /// The settings in use.
    pub fn config(&self) -> &Config {
        &self.config
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// When to call [`Knet::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<Mono> {
        (!self.peers.is_empty()).then_some(self.next_timeout)
    }

    /// The advised maximum length of an ordered message, given the state of the links.
    pub fn advised_message_len(&self) -> usize {
        self.pacing.size()
    }

    /// The other nodes.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.peers.keys().copied()
    }

    /// The links to a peer, in the order of their numbers.
    pub fn links(&self, peer: NodeId) -> impl Iterator<Item = LinkStatus> + '_ {
        self.peers.get(&peer).into_iter().flat_map(Peer::links).map(Link::status)
    }

    /// The counters of compression.
    pub fn compression_stats(&self) -> CompressionStats {
        self.compression_stats
    }

    /// Sets all counters to zero.
    pub fn clear_stats(&mut self) {
        self.compression_stats = CompressionStats::default();
        self.peers.values_mut().flat_map(Peer::links_mut).for_each(Link::clear_stats);
    }

    /// Brings `next_timeout` forward to the earliest deadline of the links to `node`.
    fn schedule(&mut self, now: Mono, node: NodeId) {
        let links = self.peers.get(&node).into_iter().flat_map(Peer::links);
        let deadlines = links.map(|link| link.deadline().max(now));
        self.next_timeout = deadlines.fold(self.next_timeout, Mono::min);
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }
}
