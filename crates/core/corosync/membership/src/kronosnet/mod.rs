//! The ring over knet: passes datagrams between totem and the links, and applies reloads to them.

mod key_change;
mod nozzle;
mod settings;
mod sockets;
mod stats;
mod status;

use std::net::IpAddr;

use bytes::Bytes;
use corosync_conf::Config;
use corosync_conf::totem::Transport;
use knet::{Channel, Knet, NodeId, Overhead, Rotation, Target, Traffic};
use sansio::cluster::Node;
use sansio::edge::{Level, Link, Output};
use sansio::{Mono, Now};
use totem::To;

use self::nozzle::NozzleDevice;
use self::sockets::LinkSockets;
pub(crate) use self::stats::KnetStats;
use crate::{Membership, addressee};

/// The subsystem in the log.
const PART: &str = "KNET";
/// The type of totem's ordered messages, in their fourth byte.
const ORDERED: u8 = 1;

/// Everything that the daemon has only with knet.
#[derive(Clone, Debug)]
pub(crate) struct Kronosnet {
    knet: Knet,
    sockets: LinkSockets,
    rotation: Rotation,
    /// The overhead of the old key, until it is retired.
    old_overhead: Option<Overhead>,
    nozzle: NozzleDevice,
}

impl Kronosnet {
    /// `None` with another transport.
    pub(crate) fn new(now: Now, config: &Config, seed: u64) -> Option<Self> {
        (config.totem.transport == Transport::Knet).then(|| Self {
            knet: Knet::new(now.mono, settings::of(config, None), seed),
            sockets: LinkSockets::default(),
            rotation: Rotation::default(),
            old_overhead: None,
            nozzle: NozzleDevice::default(),
        })
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.knet.poll_timeout().into_iter().chain(self.rotation.deadline()).min()
    }

    pub(crate) fn poll_output(&mut self) -> Option<knet::Output> {
        self.knet.poll_output()
    }

    pub(crate) fn clear_stats(&mut self) {
        self.knet.clear_stats();
    }

    pub(crate) fn send_on_all_links(&mut self, now: Now, to: Node, datagram: &[u8]) {
        self.knet.send(now.mono, Target::Node(node_id(to)), Traffic::Direct, datagram);
    }

    /// Sends a datagram of the ring. Upstream's receivers drop a unicast that does not name them.
    pub(crate) fn send(&mut self, now: Now, to: To, datagram: &[u8]) {
        let is_ordered = datagram.get(3) == Some(&ORDERED);
        let traffic = if is_ordered { Traffic::Ordered } else { Traffic::Control };
        match to {
            To::All | To::Ring => self.knet.send(now.mono, Target::All, traffic, datagram),
            To::Node(node) => {
                let mut datagram = datagram.to_vec();
                addressee::write(&mut datagram, node);
                self.knet.send(now.mono, Target::Node(node_id(node)), traffic, &datagram);
            }
        }
    }
}

impl Membership {
    /// Brings the sockets, links, peers and nozzle device in line with the configuration.
    pub(crate) fn configure_knet(&mut self, now: Now) {
        let Some(state) = &mut self.knet else { return };
        let (config, before) = (settings::of(&self.config, state.old_overhead), stats::keys(state));
        let own = config
            .links
            .iter()
            .filter_map(|(number, link)| Some((*number, *link.addresses.get(&config.node)?)));
        self.out.extend(state.sockets.rebind(own.collect()).into_iter().map(Output::Network));
        state.knet.reconfigure(now.mono, config);
        state.nozzle.configure(self.config.nozzle.as_ref(), &mut self.out);
        self.totem.limit_message_len(state.knet.advised_message_len());
        self.announce_link_stats(&before);
    }

    /// A datagram from the socket of a link, or a frame from the nozzle device.
    pub(crate) fn knet_datagram(&mut self, now: Now, link: Link, from: IpAddr, bytes: Vec<u8>) {
        let Some(state) = &mut self.knet else { return };
        if link == nozzle::LINK {
            if let Some(target) = nozzle::target_of(&bytes) {
                state.knet.send(now.mono, target, Traffic::Nozzle, &bytes);
            }
            return;
        }
        let packet = Bytes::from(bytes);
        let number = state.sockets.link_of(link, from, state.knet.config());
        let received = state.knet.receive(now.mono, (number, from), &packet);
        self.totem.limit_message_len(state.knet.advised_message_len());
        match received {
            Ok(None) => {}
            Ok(Some(delivery)) if delivery.channel == Channel::Nozzle => {
                state.nozzle.deliver(&delivery.message, &mut self.out);
            }
            Ok(Some(delivery)) if addressee::is_for(&delivery.message, self.me) => {
                self.ring_datagram(now, from, delivery.message);
            }
            Ok(Some(_)) => self.counts.misdirected(),
            Err(refusal) => self.warn_of_refused_packet(now, from, refusal, &packet),
        }
    }

    pub(crate) fn knet_timeout(&mut self, now: Now) {
        let Some(state) = &mut self.knet else { return };
        if state.knet.poll_timeout().is_some_and(|due| due <= now.mono) {
            state.knet.handle_timeout(now.mono);
            self.totem.limit_message_len(state.knet.advised_message_len());
        }
        self.advance_rotation(now);
    }

    pub(crate) fn knet_wants(&mut self, now: Now, output: knet::Output) {
        match output {
            knet::Output::Send { link, to, bytes } => {
                let socket = self.knet.as_ref().and_then(|state| state.sockets.socket_of(link));
                self.out.extend(socket.map(|link| Output::Send { link, to, bytes }));
            }
            knet::Output::Log { level, text } => self.log_knet(level, text),
            knet::Output::StatusChanged => self.tell_link_status(),
            knet::Output::Reachable(node) => self.totem.announce_to(now, Node(node.into())),
            knet::Output::Resend => self.totem.retransmit_now(now),
        }
    }

    fn log_knet(&mut self, level: Level, text: impl Into<String>) {
        self.log(PART, level, text);
    }
}

/// The configuration has refused larger IDs. 0 is no node.
fn node_id(node: Node) -> NodeId {
    NodeId::try_from(node.0).unwrap_or(0)
}
