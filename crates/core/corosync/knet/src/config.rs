//! The settings of the transport.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::{Compression, NodeId};

/// The settings of knet. `Default` sets them all to zero, as a base for tests; the defaults of
/// corosync.conf are in the option table of `corosync-conf`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The local node.
    pub node: NodeId,
    /// How several links are used.
    pub mode: LinkMode,
    /// The links, keyed by link number. Numbers from 8 up are ignored.
    pub links: BTreeMap<u8, LinkConfig>,
    /// How messages are compressed, if at all.
    pub compression: Option<Compression>,
    /// The size of the largest IP packet on every link. `None` turns path MTU discovery on.
    pub fixed_mtu: Option<usize>,
    /// How often path MTU discovery runs.
    pub discovery_interval: Duration,
    /// What the driver's encryption adds to a packet.
    pub overhead: Overhead,
    /// Whether the driver holds several keys. Path MTU discovery is suspended meanwhile, because a
    /// probe's size on the wire is unknown.
    pub is_changing_key: bool,
    /// Whether pings, pongs, probes and probe replies must come from the sender's configured
    /// address. All other packets always must.
    pub blocks_unlisted: bool,
}

/// How a sender uses the links to one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LinkMode {
    /// Only the link with the highest priority.
    #[default]
    Passive,
    /// All links for every packet.
    Active,
    /// The links in turn.
    RoundRobin,
}

/// One network that connects the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkConfig {
    /// The address of each node, including the local one.
    pub addresses: BTreeMap<NodeId, SocketAddr>,
    /// In passive mode, the link with the highest priority is used.
    pub priority: u8,
    /// The time between the pings of an idle link.
    pub ping_interval: Duration,
    /// How long a ping may be unanswered before the link is down.
    pub ping_timeout: Duration,
    /// A shorter time between the pings of a link that is down while the peer has no other.
    pub reconnect_interval: Option<Duration>,
    /// The number of samples in the average latency.
    pub ping_precision: u32,
    /// A link comes up after `pong_count + 1` consecutive pongs.
    pub pong_count: u32,
}

/// How encryption and authentication lengthen a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overhead {
    /// Whether there is an initialization vector and padding.
    pub has_cipher: bool,
    /// The length of the MAC.
    pub mac_len: usize,
}

const BLOCK: usize = 16;

impl Overhead {
    /// An overhead that covers both, for the time in which either key may be in use.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self {
            has_cipher: self.has_cipher || other.has_cipher,
            mac_len: self.mac_len.max(other.mac_len),
        }
    }
}

/// Converts between the length of a clear packet and that of the IP packet that carries it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Framing {
    pub(crate) overhead: Overhead,
    pub(crate) is_ipv6: bool,
}

impl Framing {
    /// The MTU that every path is assumed to have.
    pub(crate) fn min_mtu(self) -> usize {
        if self.is_ipv6 { 1280 } else { 576 }
    }

    /// The longest clear packet that fits into an IP packet of this size.
    pub(crate) fn clear_len(self, mtu: usize) -> usize {
        let payload_len = mtu.max(self.min_mtu()) - self.headers();
        // PKCS#7 padding takes at least one byte.
        if self.overhead.has_cipher {
            (payload_len - BLOCK) / BLOCK * BLOCK - 1
        } else {
            payload_len
        }
    }

    /// The size of the largest IP packet that can be made and is not larger than `mtu`.
    pub(crate) fn fit(self, mtu: usize) -> usize {
        let encryption = if self.overhead.has_cipher { 1 + BLOCK } else { 0 };
        self.clear_len(mtu) + encryption + self.headers()
    }

    /// The smallest possible IP packet size above [`Framing::fit`] of `mtu`.
    pub(crate) fn above(self, mtu: usize) -> usize {
        self.fit(mtu) + if self.overhead.has_cipher { BLOCK } else { 1 }
    }

    fn headers(self) -> usize {
        let ip_and_udp = if self.is_ipv6 { 48 } else { 28 };
        ip_and_udp + self.overhead.mac_len
    }
}
