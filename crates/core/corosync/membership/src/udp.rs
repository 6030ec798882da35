//! The transports udp and udpu: the addresses that datagrams are sent to and accepted from.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use corosync_conf::Config;
use corosync_conf::totem::{Hash, Transport};
use corosync_proto::MAX_NODES;
use sansio::cluster::Node;
use sansio::edge::{Link, Output};
use services::cfg::{Cfg, Interface, LinkStatus, NodeStatus};
use totem::Destination;

use crate::outbox::Outbox;
use crate::{addressee, translate};

/// The driver's socket for unicast. Udpu has no other.
const UNICAST: Link = Link(0);
/// The driver's socket for sending multicast, which is received on a third one.
const MULTICAST: Link = Link(1);

/// The type of totem's join message, in its fourth byte. It is the only message whose sender field
/// always names the node that it was received from.
const JOIN: u8 = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UdpTransport {
    me: Node,
    /// The address of each other node, from the configuration or learned from its joins.
    peers: BTreeMap<Node, SocketAddr>,
    /// The configured addresses of the other nodes. Udpu sends its broadcasts to these.
    listed: Vec<SocketAddr>,
    multicast: Option<SocketAddr>,
    has_nodelist: bool,
    port: u16,
    /// Whether datagrams from addresses that are not in `listed` are dropped.
    blocks_unlisted: bool,
    /// Whether the driver authenticates datagrams.
    is_protected: bool,
}

impl UdpTransport {
    pub(crate) fn new(config: &Config) -> Self {
        let me = config.local.node;
        let link = config.links.first();
        let port = link.map_or(0, |link| link.port);
        let members = link.into_iter().flat_map(|link| &link.members);
        let peers = members.map(|member| (member.node, SocketAddr::new(member.address, port)));
        let is_udp = config.totem.transport == Transport::Udp;
        let multicast = link.and_then(|link| link.multicast).filter(|_| is_udp);
        let own = SocketAddr::new(config.local.address, port);
        let peers: BTreeMap<Node, SocketAddr> =
            peers.filter(|(node, address)| *node != me && *address != own).collect();
        Self {
            me,
            listed: peers.values().copied().collect(),
            has_nodelist: config.local.position.is_some(),
            peers,
            multicast: multicast.map(|address| SocketAddr::new(address, port)),
            port,
            blocks_unlisted: !is_udp && config.totem.block_unlisted_ips,
            is_protected: config.totem.protection.hash != Hash::None,
        }
    }

    /// Applies a new configuration, and keeps the learned addresses. They are learned only from
    /// joins, so without them a running ring could not pass its token on.
    pub(crate) fn reconfigure(&mut self, config: &Config) {
        let old = std::mem::replace(self, Self::new(config));
        for (node, address) in old.unlisted_peers() {
            if self.admits(address) && !self.peers.contains_key(&node) {
                self.learn(node, address);
            }
        }
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.is_protected
    }

    pub(crate) fn send(&self, to: Destination, datagram: &[u8], out: &mut Outbox) {
        for (link, address) in self.destinations(to) {
            let mut bytes = datagram.to_vec();
            if let (true, Destination::Node(node)) = (self.is_protected, to) {
                addressee::write(&mut bytes, node);
            }
            out.push(Output::Send { link, to: address, bytes });
        }
    }

    pub(crate) fn send_probe(&self, to: Node, bytes: Vec<u8>, out: &mut Outbox) {
        out.extend(self.peers.get(&to).map(|&to| Output::Send { link: UNICAST, to, bytes }));
    }

    /// The socket and the address for each copy of a datagram.
    pub(crate) fn destinations(&self, to: Destination) -> Vec<(Link, SocketAddr)> {
        match (to, self.multicast) {
            (Destination::Node(node), _) => {
                self.peers.get(&node).map(|address| (UNICAST, *address)).into_iter().collect()
            }
            (Destination::All | Destination::Ring, Some(address)) => vec![(MULTICAST, address)],
            (Destination::All | Destination::Ring, None) => {
                self.listed.iter().map(|address| (UNICAST, *address)).collect()
            }
        }
    }

    /// Whether datagrams from this address are accepted.
    pub(crate) fn admits(&self, from: IpAddr) -> bool {
        !self.blocks_unlisted || self.listed.iter().any(|peer| peer.ip() == from)
    }

    /// Whether a protected datagram was sent to another node [CRYPT-11].
    pub(crate) fn is_misdirected(&self, datagram: &[u8]) -> bool {
        self.is_protected && !addressee::is_for(datagram, self.me)
    }

    /// If the datagram is a join, records its sender's address. Returns the sender if there is no
    /// nodelist and the address is new, so that it must be shown to clients [CONF-9].
    pub(crate) fn learn_from_join(&mut self, from: IpAddr, datagram: &[u8]) -> Option<Node> {
        let [_, _, _, JOIN, _, a, b, c, d, ..] = *datagram else { return None };
        let sender = Node(u32::from_le_bytes([a, b, c, d]));
        (sender.0 != 0 && self.learn(sender, from) && !self.has_nodelist).then_some(sender)
    }

    /// The peers of a node without a nodelist, with their addresses.
    pub(crate) fn unlisted_peers(&self) -> impl Iterator<Item = (Node, IpAddr)> + '_ {
        let peers = self.peers.iter().filter(|_| !self.has_nodelist);
        peers.map(|(node, address)| (*node, address.ip()))
    }

    pub(crate) fn publish_status(&self, config: &Config, members: &BTreeSet<Node>, cfg: &mut Cfg) {
        let interface = Interface { link: 0, address: config.local.address, status: "OK".into() };
        let mut addresses = translate::addresses(config);
        addresses.extend(self.unlisted_peers().map(|(node, address)| (node, vec![address])));
        cfg.set_interfaces(vec![interface]);
        cfg.set_addresses(addresses);
        self.publish_node_status(config, members, cfg);
    }

    /// Gives the cfg service each node's status. Udp and udpu do not monitor links, so a node's
    /// link counts as connected if the node is a member.
    pub(crate) fn publish_node_status(
        &self,
        config: &Config,
        members: &BTreeSet<Node>,
        cfg: &mut Cfg,
    ) {
        let mtu = totem::reported_mtu(config.totem.net_mtu);
        let listed = config.links.first().into_iter().flat_map(|link| &link.members);
        let listed = listed.map(|member| (member.node, member.address));
        let status = listed.chain(self.unlisted_peers()).map(|(node, address)| {
            let reachable = members.contains(&node);
            let link = LinkStatus {
                enabled: true,
                connected: reachable,
                mtu,
                source: address.to_string(),
                ..LinkStatus::default()
            };
            (node, NodeStatus { reachable, links: vec![link], ..NodeStatus::default() })
        });
        cfg.set_node_status(status.collect());
    }

    /// Records a node's address, and returns whether it has changed. Addresses are learned only
    /// with multicast or without a nodelist. A 1.x member list is not enough, because it lacks a
    /// `nodeid` that a member sets itself.
    fn learn(&mut self, node: Node, from: IpAddr) -> bool {
        let address = SocketAddr::new(from, self.port);
        let may_learn = self.multicast.is_some() || !self.has_nodelist;
        let has_room = self.peers.len() < MAX_NODES || self.peers.contains_key(&node);
        may_learn
            && has_room
            && node != self.me
            && self.peers.insert(node, address) != Some(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joins_of_invented_nodes_are_not_remembered_without_end() {
        let mut udp = UdpTransport {
            me: Node(1),
            peers: BTreeMap::new(),
            listed: Vec::new(),
            multicast: None,
            has_nodelist: false,
            port: 5405,
            blocks_unlisted: false,
            is_protected: false,
        };
        let (first, second) = (IpAddr::from([10, 0, 0, 2]), IpAddr::from([10, 0, 0, 3]));
        let learned = (2..2000).filter(|node| udp.learn(Node(*node), first)).count();
        assert_eq!(learned, MAX_NODES);
        assert!(udp.learn(Node(2), second), "a known node may change its address");
    }
}
