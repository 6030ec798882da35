//! Datagrams in flight between nodes, and the keys that they are encrypted with.

use std::net::SocketAddr;

use sansio::edge::{Input, KeyStep, Link, NetworkCommand};
use sansio::observe::Node;

use super::node::InboxItem;
use super::{World, WorldEvent};
use crate::engine::local::Pid;
use crate::engine::network::{RouteResult, address, resolve};

/// The socket on which multicast datagrams arrive.
const MULTICAST: Link = Link(2);
const IP_AND_UDP_LEN: usize = 28;

#[derive(Debug)]
pub(super) struct InFlight {
    pub(super) to: Node,
    pub(super) link: Link,
    pub(super) from: SocketAddr,
    /// The number of the sender's key. Encryption is not simulated, so `bytes` is clear text.
    pub(super) key: Option<u32>,
    pub(super) bytes: Vec<u8>,
}

impl World {
    /// Executes the commands for keys and ICMP errors. The others do nothing, because every
    /// simulated link has a socket and no node has a tap device.
    pub(super) fn change_network(&mut self, node: Node, command: &NetworkCommand) {
        if let NetworkCommand::WatchRefusals(is_on) = command {
            self.node(node).watches_refusals = *is_on;
        }
        let NetworkCommand::Key(step) = command else { return };
        let state = self.node(node);
        match step {
            KeyStep::Load => state.keys.load(state.read_key),
            KeyStep::Activate => state.keys.activate(),
            KeyStep::Retire => {
                state.keys.retire();
                self.counters.count("key: changed");
            }
        }
    }

    pub(super) fn send(&mut self, pid: Pid, link: Link, to: SocketAddr, bytes: &[u8]) {
        self.trace.bytes(bytes);
        self.counters.count("datagram: sent");
        if let Some(archive) = &mut self.archive {
            archive.record(bytes);
        }
        if to.ip().is_multicast() {
            let others = self.layout.addresses.keys().copied().filter(|node| *node != pid.node);
            for target in others.collect::<Vec<_>>() {
                self.send_to(pid, target, (link, MULTICAST), bytes);
            }
            return;
        }
        match resolve(to).filter(|(node, _)| self.nodes.contains_key(node)) {
            Some((target, _)) => self.send_to(pid, target, (link, link), bytes),
            None => self.counters.count("datagram: to nobody"),
        }
    }

    /// Sends a datagram from the socket `source` to the target's socket `destination`. Multicast
    /// datagrams are routed over the first link.
    fn send_to(
        &mut self,
        pid: Pid,
        target: Node,
        (source, destination): (Link, Link),
        bytes: &[u8],
    ) {
        let route = (pid.node, target, if destination == source { source } else { Link(0) });
        let key = self.node(pid.node).keys.current().copied();
        let start = match self.network.limits.pass(self.now, route, size_on_wire(bytes.len(), key))
        {
            Ok(start) => start,
            Err(counter) => return self.counters.count(counter),
        };
        let routed = self.network.route(&mut self.rng.network, start, route, bytes.len());
        let arrivals = match routed {
            RouteResult::Lost(why) => {
                self.counters.count(match why {
                    "loss" => "fault: datagram lost",
                    "cut" => "fault: cut",
                    _ => "fault: one-way cut",
                });
                let len = bytes.len();
                let location = self.location(pid);
                return self
                    .trace_line(location, format_args!("to {target}: {len} bytes lost ({why})"));
            }
            RouteResult::Arrives(arrivals) => arrivals,
        };
        if arrivals.len() > 1 {
            self.counters.count("fault: datagram doubled");
        }
        let from = address(pid.node, route.2);
        for arrival in arrivals {
            if arrival.reordered {
                self.counters.count("fault: datagram out of order");
            }
            let mut bytes = bytes.to_vec();
            if let Some(len) = arrival.truncated_to {
                self.counters.count("fault: datagram garbled");
                // The MAC would not match.
                if key.is_some() {
                    continue;
                }
                bytes.truncate(len);
            }
            let delay = arrival.at - self.now;
            self.schedule(
                delay,
                WorldEvent::Datagram(InFlight { to: target, link: destination, from, key, bytes }),
            );
        }
    }

    /// Injects replayed or corrupted copies of the cluster's own datagrams. They reach `to` from
    /// the address of `from`, at random times within `within_ns`.
    pub fn inject(&mut self, from: Node, to: Node, count: u32, within_ns: u64) {
        for _ in 0..count {
            let rng = &mut self.rng.hostile;
            let Some((kind, bytes)) =
                self.archive.as_ref().and_then(|archive| archive.hostile(rng))
            else {
                return;
            };
            let delay = rng.range(1, within_ns);
            let key = self.node(from).keys.current().copied();
            // Only a repeated packet has a good MAC, and knet's have no counts at totem's offsets.
            let is_forgery = key.is_some() || kind == "hostile: a count that wraps";
            if self.stack.knet_mtu().is_some() && is_forgery && kind != "hostile: repeated" {
                continue;
            }
            self.counters.count(kind);
            let (link, from) = (Link(0), address(from, Link(0)));
            self.schedule(delay, WorldEvent::Datagram(InFlight { to, link, from, key, bytes }));
        }
    }

    /// Gives `sender` an ICMP "port unreachable" for an address of `target`, as a firewall also
    /// can.
    pub fn report_refusal(&mut self, sender: Node, target: Node, link: Link) {
        if let Some(pid) =
            self.socket_owner(sender).filter(|_| self.nodes[&sender].watches_refusals)
        {
            self.counters.count("datagram: port unreachable");
            self.deliver_item(pid, InboxItem::Input(Input::PortUnreachable(address(target, link))));
        }
    }

    pub(super) fn socket_owner(&self, node: Node) -> Option<Pid> {
        self.pid(node, self.stack.daemons().iter().position(|daemon| daemon.datagrams)?)
    }

    pub(super) fn datagram(&mut self, InFlight { to, link, from, key, bytes }: InFlight) {
        let Some(pid) = self.socket_owner(to) else {
            if let Some((sender, _)) = resolve(from).filter(|_| self.has_power(to)) {
                self.report_refusal(sender, to, link);
            }
            return self.counters.count("datagram: nobody listens");
        };
        if self.node(to).keys.open(|own| (own == key.as_ref()).then_some(())).is_none() {
            return self.counters.count("datagram: wrong key");
        }
        let len = bytes.len();
        if let Some((sender, _)) = resolve(from) {
            self.keyed_line(pid, (sender.0, len), format_args!("gets {len} bytes from {sender}"));
        }
        self.deliver_item(pid, InboxItem::Input(Input::Datagram { link, from, bytes }));
    }
}

/// The size of the IP packet, with AES and SHA-256 if there is a key.
fn size_on_wire(len: usize, key: Option<u32>) -> usize {
    IP_AND_UDP_LEN + key.map_or(len, |_| 16 + (len / 16 + 1) * 16 + 32)
}
