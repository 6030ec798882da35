//! The `stats.knet.*` keys. A large cluster has thousands, so only those of one link are made at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use knet::{LinkStats, PacketCounts};
use services::cmap::Value;

use super::Kronosnet;
use super::status::LOOPBACK_MTU;
use crate::Membership;

const HANDLE: &str = "stats.knet.handle.";

/// What the keys of one link show.
#[derive(Clone, Copy, Debug)]
pub(super) struct LinkView {
    is_connected: bool,
    mtu: u32,
    stats: LinkStats,
}

/// The statistics at one moment. The driver adds those of encryption.
#[derive(Debug, Default)]
pub(crate) struct KnetStats {
    links: BTreeMap<String, LinkView>,
    handle: Vec<(String, Value)>,
}

impl KnetStats {
    pub(crate) fn of(state: &Kronosnet) -> Self {
        Self { links: keys(state), handle: handle_values(state) }
    }

    /// The keys of the handle, which are few.
    pub(crate) fn handle(&self) -> impl Iterator<Item = (String, Value)> + '_ {
        self.handle.iter().cloned()
    }

    /// The keys of links in order, from the link that `key` belongs to or the next one.
    pub(crate) fn links_from<'a>(
        &'a self,
        key: &'a str,
    ) -> impl Iterator<Item = (String, Value)> + 'a {
        let links = self.links.iter();
        let later =
            links.filter(move |(prefix, _)| key.starts_with(*prefix) || key < prefix.as_str());
        later.flat_map(|(prefix, link)| link.values(prefix))
    }
}

/// The links by the prefix of their keys.
pub(super) fn keys(state: &Kronosnet) -> BTreeMap<String, LinkView> {
    let prefix = |node, link| format!("stats.knet.node{node}.link{link}.");
    let loopback = LinkView { is_connected: true, mtu: LOOPBACK_MTU, stats: LinkStats::default() };
    let links = state.knet.peers().flat_map(|peer| {
        state.knet.links(peer).map(move |link| {
            let mtu = u32::try_from(link.data_mtu).unwrap_or(u32::MAX);
            let view = LinkView { is_connected: link.is_connected, mtu, stats: link.stats };
            (prefix(peer, link.number), view)
        })
    });
    links.chain([(prefix(state.knet.config().node, 0), loopback)]).collect()
}

impl Membership {
    /// Notifies trackers of the links that a reload has added or removed.
    pub(super) fn announce_link_stats(&mut self, before: &BTreeMap<String, LinkView>) {
        let Some(state) = self.knet.as_ref().filter(|_| self.map.service.tracks_stats()) else {
            return;
        };
        let after = keys(state);
        let prefixes: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        for prefix in prefixes {
            match (before.get(prefix), after.get(prefix)) {
                (Some(link), None) => {
                    self.announce_stats(services::cmap::Event::Delete, link.values(prefix));
                }
                (None, Some(link)) => {
                    self.announce_stats(services::cmap::Event::Add, link.values(prefix));
                }
                _ => {}
            }
        }
    }
}

impl LinkView {
    fn values(&self, prefix: &str) -> BTreeMap<String, Value> {
        let LinkStats { data, ping, pong, pmtu, up_count, down_count, latency } = self.stats;
        let micros =
            |time: Duration| Value::U32(u32::try_from(time.as_micros()).unwrap_or(u32::MAX));
        let mut values = BTreeMap::new();
        let mut put = |name: &str, value| values.insert(format!("{prefix}{name}"), value);
        put("enabled", Value::U8(1));
        put("connected", Value::U8(self.is_connected.into()));
        put("mtu", Value::U32(self.mtu));
        put("up_count", Value::U32(up_count));
        put("down_count", Value::U32(down_count));
        put("latency_min", micros(latency.min));
        put("latency_max", micros(latency.max));
        put("latency_ave", micros(latency.average));
        put("latency_samples", Value::U32(latency.samples));
        let kinds = [("data", data), ("ping", ping), ("pong", pong), ("pmtu", pmtu)];
        let mut totals = [0; 4];
        for (kind, PacketCounts { rx_packets, rx_bytes, tx_packets, tx_bytes }) in kinds {
            let counts = [rx_packets, rx_bytes, tx_packets, tx_bytes];
            for ((total, count), (way, unit)) in totals.iter_mut().zip(counts).zip(COUNTERS) {
                *total += count;
                put(&format!("{way}_{kind}_{unit}"), Value::U64(count));
                put(&format!("{way}_total_{unit}"), Value::U64(*total));
            }
            // Tools expect these keys. The driver logs send errors, and never retries a packet.
            put(&format!("tx_{kind}_errors"), Value::U32(0));
            put(&format!("tx_{kind}_retries"), Value::U32(0));
        }
        put("tx_total_errors", Value::U64(0));
        put("rx_total_retries", Value::U64(0));
        values
    }
}

const COUNTERS: [(&str, &str); 4] =
    [("rx", "packets"), ("rx", "bytes"), ("tx", "packets"), ("tx", "bytes")];

fn handle_values(state: &Kronosnet) -> Vec<(String, Value)> {
    let knet::CompressionStats { compressed, original, tx_uncompressed } =
        state.knet.compression_stats();
    let counts = [
        ("rx_compressed_packets", compressed.rx_packets),
        ("rx_compressed_size_bytes", compressed.rx_bytes),
        ("rx_compressed_original_bytes", original.rx_bytes),
        ("tx_compressed_packets", compressed.tx_packets),
        ("tx_compressed_size_bytes", compressed.tx_bytes),
        ("tx_compressed_original_bytes", original.tx_bytes),
        ("tx_uncompressed_packets", tx_uncompressed),
    ];
    let counts = counts.map(|(name, count)| (format!("{HANDLE}{name}"), Value::U64(count)));
    // A core has no clock, so these keep libknet's values for "no sample".
    let times = ["rx", "tx"].into_iter().flat_map(|way| {
        [("min", u64::MAX), ("max", 0), ("ave", 0)]
            .map(|(name, ns)| (format!("{HANDLE}{way}_compress_time_{name}"), Value::U64(ns)))
    });
    counts.into_iter().chain(times).collect()
}
