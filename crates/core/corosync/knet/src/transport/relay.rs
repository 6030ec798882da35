//! [KNET-15] Routes messages through a third node when two nodes do not reach each other.
//!
//! Totem assumes that reachability is transitive. Otherwise the two nodes exclude each other, find
//! each other again through the third, and stall the whole ring for a consensus timeout each time.

use std::time::Duration;

use bytes::Bytes;
use sansio::Mono;
use sansio::edge::Level;

use super::{Delivery, Knet, Refusal};
use crate::link::MtuCheck;
use crate::link::Quality;
use crate::packet::Packet;
use crate::peer::Peer;
use crate::{NodeId, Output};

const QUERY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a route offer is valid. It is long enough to survive one lost query.
const OFFER_LIFETIME: Duration = Duration::from_millis(2500);
/// The maximum number of nodes in a query, which keeps it within the smallest MTU.
const QUERIED_MAX: usize = 200;

impl Knet {
    /// Asks the Systole peers for routes to the silent ones. Returns when to ask again.
    pub(super) fn query_routes(&mut self, now: Mono) -> Mono {
        let silent = self.peers.iter().filter(|(_, peer)| peer.is_silent());
        let silent: Vec<NodeId> = silent.map(|(node, _)| *node).take(QUERIED_MAX).collect();
        if silent.is_empty() || silent.len() == self.peers.len() {
            self.queried.0.clear();
            return Mono(u64::MAX);
        }
        let (queried, queried_at) = &self.queried;
        if now - *queried_at >= QUERY_INTERVAL || silent.iter().any(|n| !queried.contains(n)) {
            let query = Packet::RouteQuery(silent.clone()).encode(self.config.node);
            let helpers = self.peers.values_mut().filter(|p| p.is_systole() && !p.is_silent());
            for link in helpers.filter_map(|peer| peer.best_link(now)) {
                link.send(query.clone(), &mut self.out);
            }
            self.queried.1 = now;
        }
        self.queried.0 = silent;
        self.queried.1 + QUERY_INTERVAL
    }

    /// Records a query for routes to `nodes`. Each route is offered only after that node's next
    /// pong, because the node may have just failed altogether.
    pub(super) fn on_route_query(&mut self, now: Mono, requester: NodeId, nodes: Vec<NodeId>) {
        for node in nodes.into_iter().take(QUERIED_MAX) {
            let peer = self.peers.get_mut(&node).filter(|peer| peer.is_systole());
            if let Some(peer) = peer.filter(|peer| peer.quality(now) > Some(Quality::Suspect)) {
                peer.on_route_query(requester);
                self.schedule(now, node);
            }
        }
    }

    /// Offers a route to `node`, which has just answered a ping, to the peers that have requested
    /// one.
    pub(super) fn offer_route(&mut self, now: Mono, node: NodeId) {
        let requesters = self.peers.get_mut(&node).map(Peer::take_route_requesters);
        for requester in requesters.into_iter().flatten() {
            if let Some(link) = self.peers.get_mut(&requester).and_then(|peer| peer.best_link(now))
            {
                link.send(Packet::RouteOffer(vec![node]).encode(self.config.node), &mut self.out);
            }
        }
    }

    /// Makes `helper` the relay to each silent peer in `nodes`, unless that peer has another
    /// working relay. Keeping the same relay preserves the order of messages.
    pub(super) fn on_route_offer(&mut self, now: Mono, helper: NodeId, nodes: &[NodeId]) {
        let mut has_new_route = false;
        for node in nodes.iter().filter(|node| **node != helper) {
            let Some(peer) = self.peers.get(node).filter(|peer| peer.is_silent()) else { continue };
            let is_working = |relay: &NodeId| self.peers.get(relay).is_some_and(|p| !p.is_silent());
            let current = peer.relay(now).filter(is_working);
            if current.is_none() {
                let text = format!("Node {node} answers on no link: sending through node {helper}");
                self.log(Level::Notice, text);
                has_new_route = true;
            }
            let is_chosen = current.is_none_or(|relay| relay == helper);
            if let Some(peer) = self.peers.get_mut(node).filter(|_| is_chosen) {
                peer.set_relay(helper, now + OFFER_LIFETIME);
            }
        }
        self.out.extend(has_new_route.then_some(Output::Resend));
    }

    /// Delivers a relayed packet that is addressed to this node, and forwards any other. A packet
    /// is forwarded only if it came directly from its origin, so it takes at most two hops.
    pub(super) fn on_relayed(
        &mut self,
        now: Mono,
        sender: NodeId,
        (origin, destination): (NodeId, NodeId),
        packet: Bytes,
    ) -> Result<Option<Delivery>, Refusal> {
        if destination != self.config.node {
            if sender == origin {
                self.forward(now, destination, &Packet::Relay { origin, destination, packet });
            }
            return Ok(None);
        }
        match Packet::decode(&packet) {
            Some((from, Packet::Data(header, payload))) if from == origin => {
                self.on_data(now, from, header, payload)
            }
            _ => Err(Refusal::Undecodable),
        }
    }

    pub(super) fn forward(&mut self, now: Mono, next_hop: NodeId, packet: &Packet) {
        let peer = self.peers.get_mut(&next_hop).filter(|peer| peer.is_systole());
        if let Some(link) = peer.and_then(|peer| peer.best_link(now)) {
            link.send_data(packet.encode(self.config.node), MtuCheck::Frequent, &mut self.out);
            self.schedule(now, next_hop);
        }
    }
}
