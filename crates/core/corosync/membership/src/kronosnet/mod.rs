//! The knet transport: passes datagrams between totem and the links, and applies reloads to them.

mod key_change;
mod nozzle;
mod settings;
mod sockets;
mod stats;
mod status;

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use corosync_conf::Config;
use knet::{Channel, Knet, NodeId, Refusal, Target, Traffic};
use sansio::cluster::Node;
use sansio::edge::{ChildEvent, Link, Output};
use sansio::{Mono, Now};
use services::cfg::Cfg;
use totem::Destination;

pub(crate) use self::key_change::{KeyChange, KeyChangeAction};
pub(crate) use self::nozzle::NOZZLE_LINK;
use self::nozzle::NozzleDevice;
use self::settings::node_id;
use self::sockets::LinkSockets;
pub(crate) use self::stats::{KnetStats, LinkSnapshots};
use crate::addressee;
use crate::outbox::Outbox;

/// The type of totem's ordered messages, in their fourth byte.
const ORDERED: u8 = 1;

#[derive(Clone, Debug)]
pub(crate) struct KnetTransport {
    knet: Knet,
    sockets: LinkSockets,
    key_change: KeyChange,
    nozzle: NozzleDevice,
}

impl KnetTransport {
    /// The sockets are bound by the first call of [`KnetTransport::configure`].
    pub(crate) fn new(now: Now, config: &Config, seed: u64) -> Self {
        Self {
            knet: Knet::new(now.mono, settings::knet_config(config, None), seed),
            sockets: LinkSockets::default(),
            key_change: KeyChange::default(),
            nozzle: NozzleDevice::default(),
        }
    }

    /// Adapts the sockets, links, peers and nozzle device to the configuration.
    pub(crate) fn configure(&mut self, now: Now, config: &Config, out: &mut Outbox) {
        let settings = settings::knet_config(config, self.key_change.old_overhead());
        let local_addresses = settings
            .links
            .iter()
            .filter_map(|(number, link)| Some((*number, *link.addresses.get(&settings.node)?)));
        out.extend(self.sockets.rebind(local_addresses.collect()).into_iter().map(Output::Network));
        self.knet.reconfigure(now.mono, settings);
        self.nozzle.configure(config.nozzle.as_ref(), out);
    }

    pub(crate) fn key_change(&mut self) -> &mut KeyChange {
        &mut self.key_change
    }

    pub(crate) fn on_retransmission(&mut self, now: Mono) {
        self.knet.on_retransmission(now);
    }

    pub(crate) fn reaches_only_systole(&self) -> bool {
        self.knet.reaches_only_systole()
    }

    /// The frame size that totem should use now [KNET-14].
    pub(crate) fn advised_message_len(&self) -> usize {
        self.knet.advised_message_len()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.knet.poll_timeout().into_iter().chain(self.key_change.deadline()).min()
    }

    /// Handles the links' timers if one is due, and returns whether one was. The key change has its
    /// own deadline.
    pub(crate) fn handle_link_timeout(&mut self, now: Mono) -> bool {
        let is_due = self.knet.poll_timeout().is_some_and(|due| due <= now);
        if is_due {
            self.knet.handle_timeout(now);
        }
        is_due
    }

    pub(crate) fn poll_output(&mut self) -> Option<knet::Output> {
        self.knet.poll_output()
    }

    /// Sends a datagram of totem. Upstream's receivers drop a unicast that does not name them.
    pub(crate) fn send(&mut self, now: Now, to: Destination, datagram: &[u8]) {
        let is_ordered = datagram.get(3) == Some(&ORDERED);
        let traffic = if is_ordered { Traffic::Ordered } else { Traffic::Control };
        match to {
            Destination::All | Destination::Ring => {
                self.knet.send(now.mono, Target::All, traffic, datagram);
            }
            Destination::Node(node) => {
                let mut datagram = datagram.to_vec();
                addressee::write(&mut datagram, node);
                self.knet.send(now.mono, Target::Node(node_id(node)), traffic, &datagram);
            }
        }
    }

    pub(crate) fn send_probe(&mut self, now: Now, to: Node, datagram: &[u8]) {
        self.knet.send(now.mono, Target::Node(node_id(to)), Traffic::Direct, datagram);
    }

    /// Sends an Ethernet frame from the nozzle device.
    pub(crate) fn send_nozzle_frame(&mut self, now: Now, frame: &[u8]) {
        if let Some(target) = nozzle::target_of(frame) {
            self.knet.send(now.mono, target, Traffic::Nozzle, frame);
        }
    }

    /// Hands a packet that knet has built to the socket of its link.
    pub(crate) fn transmit(&self, link: u8, to: SocketAddr, bytes: Vec<u8>, out: &mut Outbox) {
        out.extend(self.sockets.socket_of(link).map(|link| Output::Send { link, to, bytes }));
    }

    /// Handles a packet from a socket. Returns the datagram for totem that it completes, if any.
    pub(crate) fn receive(
        &mut self,
        now: Now,
        socket: Link,
        from: IpAddr,
        packet: &Bytes,
        out: &mut Outbox,
    ) -> Result<Option<Bytes>, Refusal> {
        let link = self.sockets.link_of(socket, from, self.knet.config());
        match self.knet.receive(now.mono, (link, from), packet)? {
            Some(delivery) if delivery.channel == Channel::Nozzle => {
                self.nozzle.deliver(&delivery.message, out);
                Ok(None)
            }
            delivery => Ok(delivery.map(|delivery| delivery.message)),
        }
    }

    pub(crate) fn on_nozzle_script_exit(&mut self, event: &ChildEvent, out: &mut Outbox) {
        self.nozzle.on_script_exit(event, out);
    }

    /// The numbers of the links on which a node answers.
    pub(crate) fn working_links(&self, node: Node) -> Vec<u8> {
        let links = NodeId::try_from(node.0).into_iter().flat_map(|id| self.knet.links(id));
        links.filter(|link| link.is_connected).map(|link| link.number).collect()
    }

    pub(crate) fn publish_status(&self, config: &Config, cfg: &mut Cfg) {
        status::publish(&self.knet, self.sockets.addresses(), config, cfg);
    }

    pub(crate) fn stats(&self) -> KnetStats {
        KnetStats::of(&self.knet)
    }

    pub(crate) fn link_snapshots(&self) -> LinkSnapshots {
        LinkSnapshots::of(&self.knet)
    }

    pub(crate) fn clear_stats(&mut self) {
        self.knet.clear_stats();
    }
}
