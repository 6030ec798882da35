//! The `stats.knet.*` keys. A large cluster has thousands, so only those of one link are made at a
//! time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use knet::{Knet, LinkStats, PacketCounts};
use services::cmap::{Event, Value};

use super::status::LOOPBACK_MTU;

const HANDLE_PREFIX: &str = "stats.knet.handle.";

/// The statistics at one moment. The driver adds those of encryption.
#[derive(Debug, Default)]
pub(crate) struct KnetStats {
    links: LinkSnapshots,
    handle: Vec<(String, Value)>,
}

/// The state of each link, by the prefix of its keys.
#[derive(Debug, Default)]
pub(crate) struct LinkSnapshots(BTreeMap<String, LinkSnapshot>);

#[derive(Clone, Copy, Debug)]
struct LinkSnapshot {
    is_connected: bool,
    mtu: u32,
    stats: LinkStats,
}

impl KnetStats {
    pub(super) fn of(knet: &Knet) -> Self {
        Self { links: LinkSnapshots::of(knet), handle: handle_values(knet) }
    }

    /// The keys below `stats.knet.handle.`, which belong to no link.
    pub(crate) fn handle_keys(&self) -> impl Iterator<Item = (String, Value)> + '_ {
        self.handle.iter().cloned()
    }

    /// The keys of the links in order, beginning with the link that `key` belongs to or the next
    /// one.
    pub(crate) fn link_keys_from<'a>(
        &'a self,
        key: &'a str,
    ) -> impl Iterator<Item = (String, Value)> + 'a {
        let links = self.links.0.iter();
        let later =
            links.filter(move |(prefix, _)| key.starts_with(*prefix) || key < prefix.as_str());
        later.flat_map(|(prefix, link)| link.values(prefix))
    }
}

impl LinkSnapshots {
    pub(super) fn of(knet: &Knet) -> Self {
        let prefix = |node, link| format!("stats.knet.node{node}.link{link}.");
        let loopback =
            LinkSnapshot { is_connected: true, mtu: LOOPBACK_MTU, stats: LinkStats::default() };
        let links = knet.peers().flat_map(|peer| {
            knet.links(peer).map(move |link| {
                let mtu = u32::try_from(link.data_mtu).unwrap_or(u32::MAX);
                let snapshot =
                    LinkSnapshot { is_connected: link.is_connected, mtu, stats: link.stats };
                (prefix(peer, link.number), snapshot)
            })
        });
        Self(links.chain([(prefix(knet.config().node, 0), loopback)]).collect())
    }

    /// The keys of each link that has been added or removed, for the clients that track them.
    pub(crate) fn changes_since(&self, old: &Self) -> Vec<(Event, BTreeMap<String, Value>)> {
        let prefixes: BTreeSet<&String> = old.0.keys().chain(self.0.keys()).collect();
        let change = |prefix: &String| match (old.0.get(prefix), self.0.get(prefix)) {
            (Some(link), None) => Some((Event::Delete, link.values(prefix))),
            (None, Some(link)) => Some((Event::Add, link.values(prefix))),
            _ => None,
        };
        prefixes.into_iter().filter_map(change).collect()
    }
}

impl LinkSnapshot {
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
            for ((total, count), (direction, unit)) in totals.iter_mut().zip(counts).zip(COUNTERS) {
                *total += count;
                put(&format!("{direction}_{kind}_{unit}"), Value::U64(count));
                put(&format!("{direction}_total_{unit}"), Value::U64(*total));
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

fn handle_values(knet: &Knet) -> Vec<(String, Value)> {
    let knet::CompressionStats { compressed, original, tx_uncompressed } = knet.compression_stats();
    let counts = [
        ("rx_compressed_packets", compressed.rx_packets),
        ("rx_compressed_size_bytes", compressed.rx_bytes),
        ("rx_compressed_original_bytes", original.rx_bytes),
        ("tx_compressed_packets", compressed.tx_packets),
        ("tx_compressed_size_bytes", compressed.tx_bytes),
        ("tx_compressed_original_bytes", original.tx_bytes),
        ("tx_uncompressed_packets", tx_uncompressed),
    ];
    let counts = counts.map(|(name, count)| (format!("{HANDLE_PREFIX}{name}"), Value::U64(count)));
    // A core has no clock, so these keep libknet's values for "no sample".
    let times = ["rx", "tx"].into_iter().flat_map(|direction| {
        [("min", u64::MAX), ("max", 0), ("ave", 0)].map(|(name, ns)| {
            (format!("{HANDLE_PREFIX}{direction}_compress_time_{name}"), Value::U64(ns))
        })
    });
    counts.into_iter().chain(times).collect()
}
