//! The links as the cfg service shows them to `corosync-cfgtool`.

use std::collections::BTreeMap;

use sansio::cluster::Node;
use services::cfg::{Interface, LinkStatus, NodeStatus};

use super::Kronosnet;
use crate::{Membership, translate};

/// libknet shows the local node with a loopback link of this MTU.
pub(super) const LOOPBACK_MTU: u32 = 65_535;

impl Membership {
    pub(crate) fn tell_link_status(&mut self) {
        let Some(state) = &self.knet else { return };
        let peers = state.knet.peers().map(|peer| (Node(peer.into()), state.peer_status(peer)));
        let mut nodes: BTreeMap<Node, NodeStatus> = peers.collect();
        nodes.insert(self.me, state.own_status());
        // One character per node: `n` for the local one, else 1 for enabled plus 2 for connected.
        let interface = |(number, own): (&u8, &std::net::SocketAddr)| {
            let digit = |(node, status): (&Node, &NodeStatus)| {
                let link = status.links.get(usize::from(*number));
                let (enabled, connected) =
                    link.map_or((false, false), |l| (l.enabled, l.connected));
                let digit = char::from(b'0' + u8::from(enabled) + 2 * u8::from(connected));
                if *node == self.me { 'n' } else { digit }
            };
            Interface {
                link: *number,
                address: own.ip(),
                status: nodes.iter().map(digit).collect(),
            }
        };
        let interfaces = state.sockets.addresses().iter().map(interface).collect();
        let cfg = self.services.cfg_mut();
        cfg.set_interfaces(interfaces);
        cfg.set_addresses(translate::addresses(&self.config));
        cfg.set_node_status(nodes);
    }
}

impl Kronosnet {
    /// The numbers of the links on which a node answers.
    pub(crate) fn working_links(&self, node: sansio::cluster::Node) -> Vec<u8> {
        let links = knet::NodeId::try_from(node.0).into_iter().flat_map(|id| self.knet.links(id));
        links.filter(|link| link.is_connected).map(|link| link.number).collect()
    }

    fn peer_status(&self, peer: knet::NodeId) -> NodeStatus {
        let mut links = vec![LinkStatus::default(); 8];
        for link in self.knet.links(peer) {
            links[usize::from(link.number)] = LinkStatus {
                enabled: true,
                connected: link.is_connected,
                dynamic: false,
                mtu: u32::try_from(link.data_mtu).unwrap_or(u32::MAX),
                source: self.own_address(link.number),
                destination: link.address.ip().to_string(),
            };
        }
        let reachable = links.iter().any(|link| link.connected);
        NodeStatus { reachable, links, ..NodeStatus::default() }
    }

    /// In a cluster of one node, `corosync-cfgtool -s` takes the address of link 0 from here.
    fn own_status(&self) -> NodeStatus {
        let loopback = self.sockets.addresses().contains_key(&0).then(|| LinkStatus {
            enabled: true,
            connected: true,
            dynamic: false,
            mtu: LOOPBACK_MTU,
            source: self.own_address(0),
            destination: self.own_address(0),
        });
        NodeStatus { reachable: true, links: Vec::from_iter(loopback), ..NodeStatus::default() }
    }

    fn own_address(&self, link: u8) -> String {
        self.sockets.addresses().get(&link).map(|own| own.ip().to_string()).unwrap_or_default()
    }
}
