//! The transport below totem. It is chosen at startup, and a reload cannot change it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use corosync_conf::Config;
use sansio::cluster::Node;
use sansio::{Mono, Now};
use services::cfg::Cfg;
use totem::Destination;

use crate::kronosnet::{KeyChange, KnetTransport};
use crate::outbox::Outbox;
use crate::udp::UdpTransport;

#[derive(Clone, Debug)]
pub(crate) enum Transport {
    /// Udp or udpu.
    Udp(UdpTransport),
    Knet(Box<KnetTransport>),
}

impl Transport {
    pub(crate) fn new(now: Now, config: &Config, seed: u64) -> Self {
        if config.totem.transport == corosync_conf::totem::Transport::Knet {
            Self::Knet(Box::new(KnetTransport::new(now, config, seed)))
        } else {
            Self::Udp(UdpTransport::new(config))
        }
    }

    pub(crate) fn udp(&self) -> Option<&UdpTransport> {
        if let Self::Udp(udp) = self { Some(udp) } else { None }
    }

    pub(crate) fn udp_mut(&mut self) -> Option<&mut UdpTransport> {
        if let Self::Udp(udp) = self { Some(udp) } else { None }
    }

    pub(crate) fn knet(&self) -> Option<&KnetTransport> {
        if let Self::Knet(knet) = self { Some(knet) } else { None }
    }

    pub(crate) fn knet_mut(&mut self) -> Option<&mut KnetTransport> {
        if let Self::Knet(knet) = self { Some(knet) } else { None }
    }

    /// `None` with udp and udpu, which cannot change their key.
    pub(crate) fn key_change(&mut self) -> Option<&mut KeyChange> {
        self.knet_mut().map(KnetTransport::key_change)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.knet()?.poll_timeout()
    }

    /// Sends a datagram of totem.
    pub(crate) fn send(&mut self, now: Now, to: Destination, datagram: &[u8], out: &mut Outbox) {
        match self {
            Self::Udp(udp) => udp.send(to, datagram, out),
            Self::Knet(knet) => knet.send(now, to, datagram),
        }
    }

    /// Sends a datagram of the failure detector, on all links and without a relay.
    pub(crate) fn send_probe(&mut self, now: Now, to: Node, datagram: Vec<u8>, out: &mut Outbox) {
        match self {
            Self::Udp(udp) => udp.send_probe(to, datagram, out),
            Self::Knet(knet) => knet.send_probe(now, to, &datagram),
        }
    }

    /// The peers of a node without a nodelist, with their addresses.
    pub(crate) fn unlisted_peers(&self) -> impl Iterator<Item = (Node, IpAddr)> + '_ {
        self.udp().into_iter().flat_map(UdpTransport::unlisted_peers)
    }

    /// Gives the cfg service the addresses and link states that `corosync-cfgtool` shows. `members`
    /// is `None` while a ring is forming.
    pub(crate) fn publish_status(
        &self,
        config: &Config,
        members: Option<&BTreeSet<Node>>,
        cfg: &mut Cfg,
    ) {
        match self {
            Self::Udp(udp) => udp.publish_status(config, members.unwrap_or(&BTreeSet::new()), cfg),
            Self::Knet(knet) => knet.publish_status(config, cfg),
        }
    }
}
