//! From corosync.conf to the settings of knet.

use std::net::SocketAddr;
use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_conf::totem::{Cipher, Hash, LinkMode};
use knet::{Compression, LinkConfig, Model, Overhead};

use super::node_id;

/// What a `knet_compression_threshold` of 0 means.
const DEFAULT_THRESHOLD: usize = 100;

/// Packets leave room for the overhead of an old key too.
pub(super) fn of(config: &Config, old_overhead: Option<Overhead>) -> knet::Config {
    let timing = &config.totem.timing;
    let non_zero = |number: u32| usize::try_from(number).ok().filter(|number| *number > 0);
    let compression = Model::from_name(&timing.knet_compression_model).map(|model| Compression {
        model,
        level: timing.knet_compression_level,
        threshold: non_zero(timing.knet_compression_threshold).unwrap_or(DEFAULT_THRESHOLD),
    });
    knet::Config {
        node: node_id(config.local.node),
        mode: match config.totem.link_mode {
            LinkMode::Passive => knet::LinkMode::Passive,
            LinkMode::Active => knet::LinkMode::Active,
            LinkMode::RoundRobin => knet::LinkMode::RoundRobin,
        },
        links: config.links.iter().map(|link| (link.number, of_link(link))).collect(),
        compression,
        fixed_mtu: timing.fixed_knet_mtu().map(usize::from),
        discovery_interval: Duration::from_secs(timing.knet_pmtud_interval_s.max(1).into()),
        overhead: overhead(config).union(old_overhead.unwrap_or_default()),
        is_changing_key: old_overhead.is_some(),
        blocks_unlisted: timing.block_unlisted_ips,
    }
}

fn of_link(link: &Link) -> LinkConfig {
    let members = link.members.iter();
    let addresses = members.map(|m| (node_id(m.node), SocketAddr::new(m.address, link.port)));
    LinkConfig {
        addresses: addresses.collect(),
        priority: link.knet.priority,
        ping_interval: Duration::from_millis(link.knet.ping_interval_ms.into()),
        ping_timeout: Duration::from_millis(link.knet.ping_timeout_ms.into()),
        ping_precision: link.knet.ping_precision,
        pong_count: link.knet.pong_count,
    }
}

pub(super) fn overhead(config: &Config) -> Overhead {
    let protection = &config.totem.protection;
    let mac_len = match protection.hash {
        Hash::None => 0,
        Hash::Md5 => 16,
        Hash::Sha1 => 20,
        Hash::Sha256 => 32,
        Hash::Sha384 => 48,
        Hash::Sha512 => 64,
    };
    Overhead { has_cipher: protection.cipher != Cipher::None, mac_len }
}
