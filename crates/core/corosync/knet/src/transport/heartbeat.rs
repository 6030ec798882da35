//! Timers and pongs: links that come up, fail or lose packets, and what is logged about them.
//!
//! The lines that begin with `rx:`, `link:`, `host:` and `pmtud:` are libknet's, because
//! administrators' scripts look for them.

use std::cmp::Reverse;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::Level;

use super::Knet;
use crate::link::{Failure, Loss, MtuChange};
use crate::packet::{Heartbeat, Packet, Stamp};
use crate::peer::Peer;
use crate::{LinkMode, NodeId, Output};

/// A timeout that is handled later than this means that the process did not run.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// How long the message size stays capped after packet loss, and after a peer has appeared.
const SIZE_CAP_AFTER_LOSS: Duration = Duration::from_secs(2);
const SIZE_CAP_WITH_NEW_PEER: Duration = Duration::from_millis(200);

impl Knet {
    /// Sends the pings and probes that are due, and notices the links that have failed.
    pub fn handle_timeout(&mut self, now: Mono) {
        let lateness = now - self.next_timeout.min(now);
        let mut failures = Vec::new();
        for (node, peer) in &mut self.peers {
            let sender = (self.config.node, peer.sequence_for_ping(self.sequence));
            for link in peer.links_mut() {
                if lateness > PAUSE_MIN {
                    link.on_pause(now, lateness);
                }
                let is_loaded = link.is_loaded();
                failures.extend(
                    link.check(now).map(|failure| (*node, link.number(), failure, is_loaded)),
                );
                link.ping_if_due(now, sender, &mut self.out);
            }
        }
        let mut overdue = Vec::new();
        for (node, number, failure, is_loaded) in failures {
            if failure == Failure::Down {
                self.on_link_down(node, number);
            } else if self.peers.get(&node).is_some_and(|peer| peer.links_up() > 1) {
                overdue.push(number);
            }
            if is_loaded {
                self.pacing.on_congestion(now);
            }
        }
        self.raise_alarms(now, overdue);
        let next_query = self.query_routes(now);
        let links = self.peers.values().flat_map(Peer::links);
        self.next_timeout = links.map(|link| link.deadline().max(now)).fold(next_query, Mono::min);
    }

    /// [KNET-11] Marks the `overdue` links as suspect for all peers, and sends the Systole peers an
    /// alarm over the other links. A failed network usually fails for all nodes. Without the alarm,
    /// each node in the ring would lose the token once, and the delays would add up.
    fn raise_alarms(&mut self, now: Mono, mut overdue: Vec<u8>) {
        overdue.sort_unstable();
        overdue.dedup();
        for link in &overdue {
            self.suspect_everywhere(now, *link);
            let alarm = Packet::Alarm { link: *link }.encode(self.config.node);
            let peers = self.peers.values().filter(|peer| peer.is_systole());
            let links = peers.flat_map(Peer::links);
            for other in links.filter(|other| other.is_up() && other.number() != *link) {
                other.send(alarm.clone(), &mut self.out);
            }
        }
        self.out.extend((!overdue.is_empty()).then_some(Output::Resend));
    }

    pub(super) fn on_alarm(&mut self, now: Mono, link: u8) {
        if self.suspect_everywhere(now, link) {
            self.next_timeout = self.next_timeout.min(now);
            self.out.push_back(Output::Resend);
        }
    }

    /// Marks link `number` as suspect for each peer with several links up, until that peer answers
    /// on it. Returns whether any link changed its state.
    fn suspect_everywhere(&mut self, now: Mono, number: u8) -> bool {
        let peers = self.peers.values_mut().filter(|peer| peer.links_up() > 1);
        let links = peers.filter_map(|peer| peer.link_mut(number));
        links.fold(false, |changed, link| link.on_alarm(now) | changed)
    }

    fn on_link_down(&mut self, node: NodeId, number: u8) {
        self.log(Level::Notice, format!("link: host: {node} link: {number} is down"));
        self.out.push_back(Output::LinkChanged { node, link: number, up: false });
        self.on_link_change(node);
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if peer.links_up() > 0 {
            return peer.link_mut(number).into_iter().for_each(|link| link.set_damped(true));
        }
        peer.links_mut().iter_mut().for_each(|link| link.set_damped(false));
        self.log(Level::Warning, format!("host: host: {node} has no active links"));
    }

    /// Reports that a link to `node` has come up or gone down, and in passive mode logs the best
    /// link.
    fn on_link_change(&mut self, node: NodeId) {
        self.out.push_back(Output::StatusChanged);
        let up = self.peers.get(&node).into_iter().flat_map(Peer::links).filter(|l| l.is_up());
        let best = up.min_by_key(|link| Reverse(link.priority()));
        if let Some(best) = best.filter(|_| self.config.mode == LinkMode::Passive) {
            let (number, priority) = (best.number(), best.priority());
            let text =
                format!("host: host: {node} (passive) best link: {number} (pri: {priority})");
            self.log(Level::Info, text);
        }
    }

    pub(super) fn on_pong(&mut self, now: Mono, node: NodeId, pong: Heartbeat) {
        let (Some(peer), Some(stamp)) = (self.peers.get_mut(&node), Stamp::decode(&pong.opaque))
        else {
            return;
        };
        let (links_up, number) = (peer.links_up(), pong.link);
        let report = peer.link_mut(number).and_then(|link| link.on_pong(now, stamp));
        let Some(report) = report else { return };
        peer.on_pong(stamp);
        // Loss on a standby link lowers its quality, but does not affect the ring's traffic.
        let is_in_use = peer.link_mut(number).is_some_and(|link| !link.is_on_standby());
        if peer.links_up() > links_up {
            self.log(Level::Notice, format!("rx: host: {node} link: {number} is up"));
            self.out.push_back(Output::LinkChanged { node, link: number, up: true });
            self.on_link_change(node);
            if links_up == 0 {
                self.pacing.cap_size(now, SIZE_CAP_WITH_NEW_PEER);
                self.out.push_back(Output::Reachable(node));
            }
        }
        if report.has_lost_packet && is_in_use {
            self.on_retransmission(now);
            self.out.push_back(Output::Resend);
        }
        if let Some(loss) = report.loss.filter(|_| is_in_use) {
            self.on_loss(now, node, number, loss);
        }
        if let Some(delay) = report.queueing_delay {
            self.pacing.on_queueing_delay(now, delay);
        }
        self.on_mtu_change(node, number, report.mtu_change);
        self.offer_route(now, node);
    }

    fn on_loss(&mut self, now: Mono, node: NodeId, number: u8, loss: Loss) {
        self.pacing.cap_size(now, SIZE_CAP_AFTER_LOSS);
        if loss.is_to_be_logged {
            let Loss { lost, sent, .. } = loss;
            let hint = self.config.fixed_mtu.map_or(String::new(), |mtu| {
                format!(", and that it carries packets of {mtu} bytes, as knet_mtu says")
            });
            let text = format!(
                "Link {number} to node {node} lost {lost} of {sent} packets, which causes \
                 retransmissions. Other links are preferred while it does. Check that network{hint}"
            );
            self.log(Level::Warning, text);
        }
    }

    pub(super) fn on_mtu_change(&mut self, node: NodeId, number: u8, change: Option<MtuChange>) {
        let link = self.peers.get_mut(&node).and_then(|peer| peer.link_mut(number));
        let (Some(link), Some(MtuChange { from, to })) = (link, change) else { return };
        let (old, new) = (link.data_mtu(from), link.data_mtu(to));
        let text =
            format!("pmtud: PMTUD link change for host: {node} link: {number} from {old} to {new}");
        self.log(Level::Info, text);
        self.out.push_back(Output::StatusChanged);
        if to < from {
            let text = format!(
                "Link {number} to node {node} has stopped carrying packets of {from} bytes, and \
                 now uses at most {to}. Check the MTU of the interfaces and switches on that path"
            );
            self.log(Level::Warning, text);
            self.out.push_back(Output::Resend);
        }
    }
}
