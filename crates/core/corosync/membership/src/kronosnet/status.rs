//! The links as the cfg service shows them to `corosync-cfgtool`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use corosync_conf::Config;
use knet::{Knet, NodeId};
use sansio::cluster::Node;
use services::cfg::{Cfg, Interface, LinkStatus, NodeStatus};

use crate::translate;

/// libknet shows the local node with a loopback link of this MTU.
pub(super) const LOOPBACK_MTU: u32 = 65_535;

/// The local address of each link, by link number.
type LocalAddresses = BTreeMap<u8, SocketAddr>;

pub(super) fn publish(knet: &Knet, local: &LocalAddresses, config: &Config, cfg: &mut Cfg) {
    let me = config.local.node;
    let peers = knet.peers().map(|peer| (Node(peer.into()), peer_status(knet, peer, local)));
    let mut nodes: BTreeMap<Node, NodeStatus> = peers.collect();
    nodes.insert(me, local_status(local));
    // One character per node: `n` for the local one, else 1 for enabled plus 2 for connected.
    let interface = |(number, address): (&u8, &SocketAddr)| {
        let digit = |(node, status): (&Node, &NodeStatus)| {
            let link = status.links.get(usize::from(*number));
            let (enabled, connected) = link.map_or((false, false), |it| (it.enabled, it.connected));
            let digit = char::from(b'0' + u8::from(enabled) + 2 * u8::from(connected));
            if *node == me { 'n' } else { digit }
        };
        Interface {
            link: *number,
            address: address.ip(),
            status: nodes.iter().map(digit).collect(),
        }
    };
    cfg.set_interfaces(local.iter().map(interface).collect());
    cfg.set_addresses(translate::addresses(config));
    cfg.set_node_status(nodes);
}

fn peer_status(knet: &Knet, peer: NodeId, local: &LocalAddresses) -> NodeStatus {
    let mut links = vec![LinkStatus::default(); 8];
    for link in knet.links(peer) {
        links[usize::from(link.number)] = LinkStatus {
            enabled: true,
            connected: link.is_connected,
            dynamic: false,
            mtu: u32::try_from(link.data_mtu).unwrap_or(u32::MAX),
            source: local.get(&link.number).map(|it| it.ip().to_string()).unwrap_or_default(),
            destination: link.address.ip().to_string(),
        };
    }
    let reachable = links.iter().any(|link| link.connected);
    NodeStatus { reachable, links, ..NodeStatus::default() }
}

/// The status of the local node, with one loopback link. In a cluster of one node,
/// `corosync-cfgtool -s` takes the address of link 0 from it.
fn local_status(local: &LocalAddresses) -> NodeStatus {
    let loopback = local.get(&0).map(|address| LinkStatus {
        enabled: true,
        connected: true,
        dynamic: false,
        mtu: LOOPBACK_MTU,
        source: address.ip().to_string(),
        destination: address.ip().to_string(),
    });
    NodeStatus { reachable: true, links: Vec::from_iter(loopback), ..NodeStatus::default() }
}
