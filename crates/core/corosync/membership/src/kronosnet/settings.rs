//! Completes the knet options of corosync.conf with the addresses and the overhead of the key.

use std::net::SocketAddr;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_conf::totem::{Cipher, Hash};
use knet::{LinkConfig, NodeId, Overhead};
use sansio::cluster::Node;

/// Builds knet's configuration. During a key change, packets leave room for `old_overhead`, that of
/// the old keys, too.
pub(super) fn knet_config(config: &Config, old_overhead: Option<Overhead>) -> knet::Config {
    knet::Config {
        node: node_id(config.local.node),
        links: config.links.iter().map(|link| (link.number, link_config(link))).collect(),
        overhead: overhead(config).union(old_overhead.unwrap_or_default()),
        is_changing_key: old_overhead.is_some(),
        ..config.totem.knet.clone()
    }
}

fn link_config(link: &Link) -> LinkConfig {
    let members = link.members.iter();
    let addresses = members.map(|it| (node_id(it.node), SocketAddr::new(it.address, link.port)));
    LinkConfig { addresses: addresses.collect(), ..link.knet.clone() }
}

/// An ID that is too large for knet becomes 0, which no node has. The configuration refuses such
/// IDs.
pub(super) fn node_id(node: Node) -> NodeId {
    NodeId::try_from(node.0).unwrap_or(0)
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
