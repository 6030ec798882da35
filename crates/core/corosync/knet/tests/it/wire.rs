//! Nodes whose packets arrive at once, unless a filter drops them.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use knet::{Config, Delivery, Knet, LinkConfig, LinkMode, Output, Overhead, Refusal};
use sansio::Mono;

pub(crate) const DATA: u8 = 0;
pub(crate) const PING: u8 = 0x81;
pub(crate) const PONG: u8 = 0x82;

pub(crate) fn address(node: u16, link: u8) -> IpAddr {
    [10, 0, link, u8::try_from(node).unwrap()].into()
}

#[allow(clippy::needless_update, reason = "a new link option needs no change here")]
pub(crate) fn config(node: u16, links: u8) -> Config {
    let link = |link| LinkConfig {
        addresses: [1, 2].map(|node| (node, SocketAddr::new(address(node, link), 5405))).into(),
        priority: 1,
        reconnect_interval: None,
        ping_interval: Duration::from_millis(750),
        ping_timeout: Duration::from_millis(1500),
        ping_precision: 2048,
        pong_count: 2,
        ..LinkConfig::default()
    };
    Config {
        node,
        mode: LinkMode::Passive,
        links: (0..links).map(|number| (number, link(number))).collect(),
        compression: None,
        fixed_mtu: None,
        discovery_interval: Duration::from_secs(30),
        overhead: Overhead::default(),
        blocks_unlisted: true,
        ..Config::default()
    }
}

/// A packet with its sender and link.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub(crate) from: u16,
    pub(crate) link: u8,
    pub(crate) bytes: Vec<u8>,
}

/// The nodes 1 and 2.
pub(crate) struct Pair {
    pub(crate) nodes: [Knet; 2],
    pub(crate) now: Mono,
    /// The length of the longest clear packet that passes.
    pub(crate) len_max: usize,
    pub(crate) drops: Box<dyn FnMut(&Sent) -> bool>,
    pub(crate) sent: Vec<Sent>,
    pub(crate) delivered: Vec<Delivery>,
    pub(crate) logs: Vec<String>,
}

impl Pair {
    pub(crate) fn new(links: u8, adjust: impl Fn(&mut Config)) -> Self {
        let now = Mono(1_000_000_000);
        let nodes = [1, 2].map(|node| {
            let mut config = config(node, links);
            adjust(&mut config);
            Knet::new(now, config, node.into())
        });
        let (sent, delivered, logs) = Default::default();
        Self { nodes, now, len_max: 1472, drops: Box::new(|_| false), sent, delivered, logs }
    }

    pub(crate) fn connected(links: u8, adjust: impl Fn(&mut Config)) -> Self {
        let mut pair = Self::new(links, adjust);
        pair.run_ms(500);
        pair.sent.clear();
        pair
    }

    pub(crate) fn run_ms(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        loop {
            self.exchange();
            let due = self.nodes.iter().filter_map(Knet::poll_timeout).min();
            let Some(due) = due.filter(|due| *due <= end) else { break };
            self.now = self.now.max(due);
            let now = self.now;
            let is_due = |node: &&mut Knet| node.poll_timeout().is_some_and(|due| due <= now);
            self.nodes.iter_mut().filter(is_due).for_each(|node| node.handle_timeout(now));
        }
        self.now = end;
    }

    /// Gives node 1 a packet from the address of node 2.
    pub(crate) fn inject(&mut self, link: u8, bytes: &[u8]) -> Result<Option<Delivery>, Refusal> {
        self.nodes[0].receive(self.now, (link, address(2, link)), &Bytes::copy_from_slice(bytes))
    }

    /// The links of the data packets since the last call.
    pub(crate) fn data_links(&mut self) -> Vec<u8> {
        self.sent.drain(..).filter(|sent| sent.bytes[1] == DATA).map(|sent| sent.link).collect()
    }

    fn exchange(&mut self) {
        let next =
            |nodes: &mut [Knet; 2]| (0..2).find_map(|at| Some((at, nodes[at].poll_output()?)));
        while let Some((at, output)) = next(&mut self.nodes) {
            match output {
                // Further nodes may be configured, but never answer.
                Output::Send { link, to, .. } if to.ip() > address(2, link) => {}
                Output::Send { link, bytes, .. } => {
                    let sent = Sent { from: self.nodes[at].config().node, link, bytes };
                    if sent.bytes.len() <= self.len_max && !(self.drops)(&sent) {
                        let (origin, bytes) =
                            ((link, address(sent.from, link)), sent.bytes.clone());
                        let received = self.nodes[1 - at].receive(self.now, origin, &bytes.into());
                        self.delivered.extend(received.unwrap());
                    }
                    self.sent.push(sent);
                }
                Output::Log { text, .. } => self.logs.push(text),
                Output::StatusChanged
                | Output::LinkChanged { .. }
                | Output::Reachable(_)
                | Output::Resend => {}
            }
        }
    }
}
