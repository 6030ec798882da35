//! From a message to packets.

use std::borrow::Cow;
use std::time::Duration;

use sansio::Mono;

use super::{Channel, Knet, Target, Traffic};
use crate::config::Framing;
use crate::link::{MtuCheck, Quality};
use crate::packet::{DATA_HEADER_LEN, DataHeader, Packet, RELAY_HEADER_LEN};
use crate::peer::{LinkSet, Peer};
use crate::{LinkMode, MESSAGE_MAX, NodeId};

/// After this many messages every peer gets a ping, so that its duplicate window stays in step.
const IN_STEP_EVERY: u16 = 8191;
/// [KNET-23] With this many peers, links are checked less often until a message is lost.
const FRUGAL_FROM_PEERS: usize = sansio::LARGE_CLUSTER_NODES - 1;
/// The time between the pings that follow tokens meanwhile.
const FRUGAL_TOKEN_CHECK: Duration = Duration::from_millis(250);
/// How long the frequent checks last after a loss.
const WATCHFUL_TIME: Duration = Duration::from_secs(5);

/// How one message reaches one peer.
struct Route {
    node: NodeId,
    links: LinkSet,
    copies: usize,
    relay: Option<NodeId>,
}

impl Knet {
    /// Sends a message without any guarantee of delivery. An empty message, or one longer than
    /// [`MESSAGE_MAX`], is dropped.
    pub fn send(&mut self, now: Mono, target: Target, traffic: Traffic, message: &[u8]) {
        let (routes, packet_max) = self.choose_routes(now, target, traffic);
        if routes.is_empty() || message.is_empty() || message.len() > MESSAGE_MAX {
            return;
        }
        self.pacing.on_message(message.len());
        let (compression, payload) = self.compress(message);
        let fragments = payload.chunks(packet_max - DATA_HEADER_LEN);
        // The smallest MTU needs about 150 fragments for the longest message.
        let Ok(count) = u8::try_from(fragments.len()) else { return };
        let channel = if traffic == Traffic::Nozzle { Channel::Nozzle } else { Channel::Totem };
        let mut header = DataHeader {
            sequence: self.next_sequence(),
            compression,
            is_broadcast: target == Target::All,
            fragments: count,
            index: 0,
            channel: channel as u8,
        };
        let check = match traffic {
            _ if !self.is_frugal(now) => MtuCheck::Frequent,
            Traffic::Ordered => MtuCheck::AfterLoss,
            _ => MtuCheck::WithPings,
        };
        // Each fragment goes to all peers in a row, so that the driver encrypts it only once.
        for fragment in fragments {
            header.index += u8::from(count > 1);
            let packet = header.encode(self.config.node, fragment);
            routes.iter().for_each(|route| self.send_packet(now, route, check, &packet));
        }
        routes.iter().for_each(|route| self.schedule(now, route.node));
    }

    /// [KNET-23] Reports that a message had to be sent again.
    pub fn on_retransmission(&mut self, now: Mono) {
        self.watchful_until = now + WATCHFUL_TIME;
    }

    /// Whether no peer has a link that is up and runs libknet.
    pub fn reaches_only_systole(&self) -> bool {
        self.peers.values().all(|peer| peer.is_systole() || peer.links_up() == 0)
    }

    fn is_frugal(&self, now: Mono) -> bool {
        self.peers.len() >= FRUGAL_FROM_PEERS && now >= self.watchful_until
    }

    /// Returns the routes, and the length of the longest packet that fits them all.
    fn choose_routes(
        &mut self,
        now: Mono,
        target: Target,
        traffic: Traffic,
    ) -> (Vec<Route>, usize) {
        let nodes = match target {
            Target::All => 0..=NodeId::MAX,
            Target::Node(node) => node..=node,
        };
        let (mut routes, mut packet_max) = (Vec::new(), usize::MAX);
        let is_frugal = self.is_frugal(now);
        for (node, peer) in self.peers.range_mut(nodes) {
            let (links, relay) = match traffic {
                Traffic::Direct => (LinkSet::of(peer.links()), None),
                _ => (peer.choose_links(now, self.config.mode), peer.relay(now)),
            };
            let can_fail_over = self.config.mode != LinkMode::Active && peer.links_up() > 1;
            // [KNET-13] A Systole peer's pong tells whether the token has arrived.
            let is_token = traffic == Traffic::Control && target != Target::All;
            let needs_ping = can_fail_over || (is_token && peer.is_systole());
            for link in peer.links_mut().iter_mut().filter(|link| links.contains(link)) {
                packet_max = packet_max.min(link.packet_max());
                link.count_message(traffic == Traffic::Direct);
                if needs_ping && is_frugal && !can_fail_over {
                    link.ping_within(FRUGAL_TOKEN_CHECK);
                } else if needs_ping && traffic != Traffic::Direct {
                    link.confirm_soon();
                }
            }
            if relay.is_some() {
                // The MTU of the second hop is unknown.
                let smallest = Framing { overhead: self.config.overhead, is_ipv6: false };
                packet_max = packet_max.min(smallest.clear_len(0) - RELAY_HEADER_LEN);
            }
            // [KNET-13] Send control messages twice over a lossy link. A lost token would stall the
            // ring until totem's retransmission timeout.
            let is_doubled =
                traffic == Traffic::Control && peer.quality(now) == Some(Quality::Lossy);
            if links != LinkSet::default() || relay.is_some() {
                routes.push(Route {
                    node: *node,
                    links,
                    copies: 1 + usize::from(is_doubled),
                    relay,
                });
            }
        }
        (routes, packet_max)
    }

    fn send_packet(&mut self, now: Mono, route: &Route, check: MtuCheck, packet: &[u8]) {
        let links = self.peers.get_mut(&route.node).into_iter().flat_map(Peer::links_mut);
        for link in links.filter(|link| route.links.contains(link)) {
            (0..route.copies).for_each(|_| link.send_data(packet.to_vec(), check, &mut self.out));
        }
        if let Some(relay) = route.relay {
            let (origin, destination) = (self.config.node, route.node);
            self.forward(
                now,
                relay,
                &Packet::Relay { origin, destination, packet: packet.to_vec().into() },
            );
        }
    }

    /// Returns the ID of the model that was used, or 0, and the payload.
    fn compress<'a>(&mut self, message: &'a [u8]) -> (u8, Cow<'a, [u8]>) {
        let Some(compression) = self.config.compression else { return (0, message.into()) };
        let stats = &mut self.compression_stats;
        let Some(compressed) = compression.compress(message) else {
            stats.tx_uncompressed += 1;
            return (0, message.into());
        };
        stats.original.count_sent(message.len());
        stats.compressed.count_sent(compressed.len());
        (compression.model as u8, compressed.into())
    }

    fn next_sequence(&mut self) -> u16 {
        if self.sequence.is_multiple_of(IN_STEP_EVERY) {
            let links = self.peers.values_mut().flat_map(Peer::links_mut);
            for link in links.filter(|link| link.is_up()) {
                link.send_ping(self.config.node, self.sequence, None, &mut self.out);
            }
        }
        self.sequence = self.sequence.checked_add(1).unwrap_or(1);
        self.sequence
    }
}
