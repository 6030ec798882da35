//! Another node: its links, the choice among them, and the messages that are arriving from it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use bytes::Bytes;
use sansio::Mono;

use crate::link::{Link, Quality};
use crate::packet::{DataHeader, Heartbeat, Stamp};
use crate::reassembly::{BadFragment, Reassembly};
use crate::window::DuplicateWindow;
use crate::{Config, LinkMode, NodeId};

/// A set of link numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LinkSet(u8);

impl LinkSet {
    pub(crate) fn contains(self, link: &Link) -> bool {
        self.0 & (1 << link.number()) != 0
    }

    pub(crate) fn of<'a>(links: impl IntoIterator<Item = &'a Link>) -> Self {
        Self(links.into_iter().fold(0, |set, link| set | (1 << link.number())))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Peer {
    links: Vec<Link>,
    window: DuplicateWindow,
    reassembly: Reassembly,
    /// Whether its pings show that it understands Systole's packet types.
    is_systole: bool,
    /// Whether it has answered a ping of this process.
    has_answered: bool,
    /// Counts the messages, for round-robin mode.
    turn: usize,
    /// A node that has offered to relay to this one, and when the offer expires.
    relay: Option<(NodeId, Mono)>,
    /// The peers that have sent a route query for this peer since its last pong.
    route_requesters: BTreeSet<NodeId>,
}

impl Peer {
    /// Rebuilds the links from `config`, keeping the state of each link whose address is unchanged.
    pub(crate) fn configure(&mut self, node: NodeId, config: &Config) {
        let mut old = std::mem::take(&mut self.links);
        for (number, link_config) in config.links.range(..8) {
            let Some(address) = link_config.addresses.get(&node).copied() else { continue };
            let same = old.iter().position(|l| (l.number(), l.address()) == (*number, address));
            let kept = same.map(|at| old.swap_remove(at));
            let mut link = kept.unwrap_or_else(|| Link::new(*number, address, link_config, config));
            link.reconfigure(link_config, config);
            self.links.push(link);
        }
    }

    pub(crate) fn links(&self) -> &[Link] {
        &self.links
    }

    pub(crate) fn links_mut(&mut self) -> &mut [Link] {
        &mut self.links
    }

    pub(crate) fn link_mut(&mut self, number: u8) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| link.number() == number)
    }

    pub(crate) fn is_systole(&self) -> bool {
        self.is_systole
    }

    pub(crate) fn links_up(&self) -> usize {
        self.links.iter().filter(|link| link.is_up()).count()
    }

    /// The quality of its best link.
    pub(crate) fn quality(&self, now: Mono) -> Option<Quality> {
        self.links.iter().filter_map(|link| link.quality(now)).max()
    }

    /// Whether no link answers.
    pub(crate) fn is_silent(&self) -> bool {
        self.links.iter().all(Link::is_silent)
    }

    /// [KNET-11] Chooses the links for the next message. If all links that are up are suspect, all
    /// of them are used.
    pub(crate) fn choose_links(&mut self, now: Mono, mode: LinkMode) -> LinkSet {
        let Some(quality) = self.quality(now) else {
            // No link is up, so use those that are about to be. Totem may already know of this peer
            // through other nodes, and a lost commit token is costly.
            return LinkSet::of(self.links.iter().filter(|link| link.is_coming_up(now)));
        };
        let mut best = self.links.iter().filter(|link| link.quality(now) == Some(quality));
        match (mode, quality) {
            (LinkMode::Active, _) | (_, Quality::Suspect) => {
                LinkSet::of(self.links.iter().filter(|link| link.is_up()))
            }
            (LinkMode::Passive, _) => LinkSet::of(best.min_by_key(|link| Reverse(link.priority()))),
            (LinkMode::RoundRobin, _) => {
                self.turn = self.turn.wrapping_add(1);
                let count = best.clone().count();
                LinkSet::of(best.nth(self.turn % count))
            }
        }
    }

    /// The link for a packet that is sent only once.
    pub(crate) fn best_link(&mut self, now: Mono) -> Option<&mut Link> {
        let up = self.links.iter_mut().filter(|link| link.is_up());
        up.min_by_key(|link| Reverse((link.quality(now), link.priority())))
    }

    /// The node that relays to this peer, if the peer's own links are silent and the offer has not
    /// expired.
    pub(crate) fn relay(&self, now: Mono) -> Option<NodeId> {
        self.relay.filter(|(_, expiry)| now < *expiry && self.is_silent()).map(|(node, _)| node)
    }

    pub(crate) fn set_relay(&mut self, node: NodeId, expiry: Mono) {
        self.relay = Some((node, expiry));
    }

    pub(crate) fn on_route_query(&mut self, requester: NodeId) {
        self.route_requesters.insert(requester);
        self.links.iter_mut().for_each(Link::confirm_soon);
    }

    pub(crate) fn take_route_requesters(&mut self) -> BTreeSet<NodeId> {
        std::mem::take(&mut self.route_requesters)
    }

    /// [KNET-4] The sequence number to put into a ping, which is 0 until the peer has answered one.
    /// A 0 makes the peer clear its duplicate window, where the numbers of this node's previous
    /// process would make new messages look like duplicates.
    pub(crate) fn sequence_for_ping(&self, sequence: u16) -> u16 {
        if self.has_answered { sequence } else { 0 }
    }

    pub(crate) fn on_ping(&mut self, ping: Heartbeat) {
        self.is_systole = Stamp::decode(&ping.opaque).is_some();
        if ping.sequence == 0 {
            self.clear_messages();
        } else {
            self.window.keep_in_step(ping.sequence);
        }
    }

    pub(crate) fn on_pong(&mut self, stamp: Stamp) {
        (self.has_answered, self.is_systole) = (true, stamp.is_deficit);
    }

    pub(crate) fn clear_messages(&mut self) {
        self.window.clear();
        self.reassembly.clear();
    }

    /// Returns the message if this packet has completed it and it is new.
    pub(crate) fn on_data(
        &mut self,
        now: Mono,
        header: DataHeader,
        payload: Bytes,
    ) -> Result<Option<Bytes>, BadFragment> {
        if self.window.contains(now, header.sequence) {
            return Ok(None);
        }
        let message = self.reassembly.insert(now, header, payload)?;
        if message.is_some() {
            self.window.insert(now, header.sequence);
        }
        Ok(message)
    }
}
