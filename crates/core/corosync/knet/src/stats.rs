//! The link states and counters that `corosync-cfgtool` and cmap's statistics map show.

use std::net::SocketAddr;
use std::time::Duration;

/// The state of one link to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkStatus {
    pub number: u8,
    /// The peer's address on this link.
    pub address: SocketAddr,
    /// Whether the peer answers pings.
    pub is_connected: bool,
    /// The largest payload of one packet in bytes, computed as libknet does.
    pub data_mtu: usize,
    pub stats: LinkStats,
}

/// The counters of one link to one peer. Byte counts are those of unencrypted packets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkStats {
    /// Messages and their fragments, also those that are relayed.
    pub data: PacketCounts,
    pub ping: PacketCounts,
    pub pong: PacketCounts,
    /// MTU probes and their replies.
    pub pmtu: PacketCounts,
    /// How often the link has come up.
    pub up_count: u32,
    /// How often it has gone down. Its creation counts, as in libknet.
    pub down_count: u32,
    /// The round-trip times of pings.
    pub latency: Latency,
}

/// The packets of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PacketCounts {
    pub rx_packets: u64,
    pub rx_bytes: u64,
    pub tx_packets: u64,
    pub tx_bytes: u64,
}

impl PacketCounts {
    pub(crate) fn count_received(&mut self, len: usize) {
        self.rx_packets += 1;
        self.rx_bytes += len as u64;
    }

    pub(crate) fn count_sent(&mut self, len: usize) {
        self.tx_packets += 1;
        self.tx_bytes += len as u64;
    }
}

/// Round-trip times. All are zero without a sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Latency {
    pub min: Duration,
    pub max: Duration,
    /// The running mean.
    pub average: Duration,
    /// The number of samples in the mean, at most `knet_ping_precision`.
    pub samples: u32,
}

impl Latency {
    pub(crate) fn add(&mut self, sample: Duration, precision: u32) {
        self.min = if self.samples == 0 { sample } else { self.min.min(sample) };
        self.max = self.max.max(sample);
        self.samples = self.samples.saturating_add(1).min(precision.max(1));
        self.average = (self.average * (self.samples - 1) + sample) / self.samples;
    }
}

/// The effect of compression on all links.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompressionStats {
    /// The compressed messages, with their compressed lengths.
    pub compressed: PacketCounts,
    /// The same messages with their original lengths.
    pub original: PacketCounts,
    /// The messages sent uncompressed although `knet_compression_model` is set.
    pub tx_uncompressed: u64,
}
