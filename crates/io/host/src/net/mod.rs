//! The daemon's datagram sockets (links).
//!
//! Received in batches and handed on one by one; sent in batches at the end of
//! each drain, in order for each receiver. A *row* is what goes to one receiver
//! in one piece: datagrams of one length, of which the last may be shorter. The
//! network sees the datagrams; the kernel's path is gone once for the row.

mod bursts;
mod overflow;
mod refusals;
mod socket;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::task::{Context, Poll};
use std::time::Duration;

use sansio::Mono;
use sansio::edge::{Link, NetworkOrder};

use self::bursts::BurstMeter;
use self::socket::Socket;
use crate::protection::{Protection, Seam};
use crate::sys::Batch;
use crate::tap::TapDevice;
use crate::{BindLink, Network};

/// The longest datagram.
const DATAGRAM_MAX: usize = 65_535;
/// Datagrams, or rows, that one system call receives.
const RECEIVED: usize = 4;
/// How often a link that could not be bound is tried again, while the core sends on it.
const BIND_RETRY: Duration = Duration::from_secs(1);
const INTERFACE_CHECK: Duration = Duration::from_millis(200);

/// A datagram with where it came from.
pub(crate) struct Datagram {
    pub(crate) link: Link,
    pub(crate) from: SocketAddr,
    pub(crate) bytes: Vec<u8>,
}

/// The daemon's sockets, in the order of its configuration.
pub(crate) struct Links {
    sockets: BTreeMap<Link, Socket>,
    /// The links that the core has ordered but that have no socket, each with its last attempt.
    unbound: BTreeMap<Link, (SocketAddr, Mono)>,
    binder: Option<BindLink>,
    tap: Option<(Link, TapDevice)>,
    network: Option<Network>,
    /// Why there are no sockets now.
    missing: Option<String>,
    /// The number of the network's interface when the sockets were bound.
    interface: Option<u32>,
    next_interface_check: Mono,
    batch: Batch,
    bursts: BurstMeter,
    watches_refusals: bool,
    /// Where clear bytes end and sealed ones begin.
    pub(crate) seam: Seam,
    /// Datagrams that the kernel would not take, since the start.
    pub(crate) lost: u64,
}

/// Why there are no links.
pub(crate) enum NotOpen {
    System(io::Error),
    /// Their sockets cannot be bound.
    Refused(String),
}

impl Links {
    /// Takes the sockets that are bound, or binds those of the network if it is there.
    pub(crate) fn open(
        bound: Vec<UdpSocket>,
        network: Option<Network>,
        protection: Option<Box<dyn Protection>>,
    ) -> Result<Self, NotOpen> {
        let missing = network.as_ref().and_then(|network| (network.is_there)().err());
        let bound = match &network {
            Some(network) if missing.is_none() => (network.bind)().map_err(NotOpen::Refused)?,
            _ => bound,
        };
        let count = if bound.is_empty() && network.is_none() { 0 } else { RECEIVED };
        let sockets = sockets(bound).map_err(NotOpen::System)?;
        let batch = Batch::new(count, DATAGRAM_MAX);
        let (unbound, seam) = (BTreeMap::new(), Seam::new(protection));
        Ok(Self {
            sockets,
            unbound,
            binder: None,
            tap: None,
            interface: network.as_ref().and_then(|network| (network.interface)()),
            next_interface_check: Mono(0),
            network,
            missing,
            batch,
            bursts: BurstMeter::default(),
            watches_refusals: false,
            seam,
            lost: 0,
        })
    }

    /// Lets the core bind links itself.
    pub(crate) fn with_binder(mut self, binder: Option<BindLink>) -> Self {
        if binder.is_some() {
            (self.binder, self.batch) = (binder, Batch::new(RECEIVED, DATAGRAM_MAX));
        }
        self
    }

    pub(crate) fn obey(&mut self, order: NetworkOrder) {
        match order {
            NetworkOrder::Bind(link, address) => self.bind(link, address),
            NetworkOrder::Unbind(link) => {
                self.sockets.remove(&link);
                self.unbound.remove(&link);
            }
            NetworkOrder::CreateTap(link, tap) => match TapDevice::create(&tap) {
                Ok(device) => self.tap = Some((link, device)),
                Err(error) => tracing::error!("Cannot create the interface {}: {error}", tap.name),
            },
            NetworkOrder::RaiseTap => self.tap.iter().for_each(|(_, device)| device.raise()),
            NetworkOrder::RemoveTap => self.tap = None,
            NetworkOrder::Key(step) => self.seam.change_key(step),
            NetworkOrder::WatchRefusals(is_on) => self.watches_refusals = is_on,
        }
    }

    fn bind(&mut self, link: Link, address: SocketAddr) {
        let bound = self.binder.ok_or_else(|| "This daemon binds no links".to_owned());
        let bound = bound.and_then(|bind| bind(address));
        let is_retry = self.unbound.remove(&link).is_some();
        match bound.and_then(|udp| Socket::new(udp, true).map_err(|error| error.to_string())) {
            Ok(socket) => drop(self.sockets.insert(link, socket)),
            Err(why) => {
                if !is_retry {
                    tracing::error!("{why}. Link {} is down until it can be bound", link.0);
                }
                self.unbound.insert(link, (address, crate::clock::mono()));
            }
        }
    }

    /// Why there are no sockets; None when there are.
    pub(crate) fn missing(&self) -> Option<String> {
        self.missing.clone()
    }

    /// Follows the network: whether it is there now and why not, if that has changed.
    pub(crate) fn look(&mut self) -> Option<(bool, String)> {
        let network = self.network.clone()?;
        match ((network.is_there)(), &self.missing) {
            (Ok(()), None) | (Err(_), Some(_)) => None,
            (Err(why), None) => {
                self.sockets.clear();
                self.missing = Some(why.clone());
                Some((false, why))
            }
            (Ok(()), Some(_)) => {
                let bound = (network.bind)().and_then(|s| sockets(s).map_err(|e| e.to_string()));
                match bound {
                    Ok(sockets) => {
                        (self.sockets, self.missing) = (sockets, None);
                        self.interface = (network.interface)();
                        Some((true, String::new()))
                    }
                    // Tried again at the next look.
                    Err(why) => {
                        tracing::warn!(
                            "The network interface is up, but cannot be used yet: {why}"
                        );
                        None
                    }
                }
            }
        }
    }

    /// Whether a socket can be read, or one with waiting datagrams written.
    pub(crate) fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut ready = self.tap.as_ref().is_some_and(|(_, device)| device.is_ready(cx));
        for socket in self.sockets.values() {
            ready |= socket.is_ready(cx);
        }
        if ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Up to one batch from each socket, in the clear; what is refused is gone.
    pub(crate) fn receive(&mut self) -> Vec<Datagram> {
        let mut all = Vec::new();
        for (&link, socket) in &mut self.sockets {
            socket.receive(link, &mut self.batch, |from, bytes| {
                self.bursts.count(bytes.len());
                all.extend(self.seam.open(from, bytes).map(|bytes| Datagram { link, from, bytes }));
            });
        }
        if let Some((link, device)) = &mut self.tap {
            let (link, from) = (*link, SocketAddr::from(([0; 4], 0)));
            device.receive(|bytes| all.push(Datagram { link, from, bytes }));
        }
        all
    }

    /// The destinations that have answered with "port unreachable", if the core has asked for them.
    pub(crate) fn refusals(&mut self) -> Vec<SocketAddr> {
        let mut refused = Vec::new();
        for (&link, socket) in &mut self.sockets {
            socket.watch_refusals(link, self.watches_refusals);
            socket.read_refusals(&mut refused);
        }
        refused
    }

    /// Returns the memory that a burst of messages has left in the allocator. Corosync locks its
    /// memory, so the kernel could not even swap it out.
    pub(crate) fn release_memory_if_quiet(&mut self, now: Mono) {
        if self.bursts.has_ended(now) {
            crate::sys::give_memory_back();
        }
    }

    /// Queues a clear datagram for [`Links::flush`].
    pub(crate) fn send(&mut self, link: Link, to: SocketAddr, bytes: Vec<u8>) {
        if let Some(socket) = self.sockets.get_mut(&link) {
            self.bursts.count(bytes.len());
            let sealed = socket.has_room().then(|| self.seam.seal(to, bytes)).flatten();
            self.lost += sealed.map_or(1, |sealed| socket.queue(link, to, sealed));
            return;
        }
        if let Some((_, device)) = self.tap.as_ref().filter(|(own, _)| *own == link) {
            return device.send(&bytes);
        }
        self.lost += 1;
        match self.unbound.get(&link).copied() {
            Some((address, at)) if crate::clock::mono() - at >= BIND_RETRY => {
                self.bind(link, address);
            }
            None if self.missing.is_none() && self.binder.is_none() => {
                tracing::error!("Cannot send on link {}: no such link", link.0);
            }
            _ => {}
        }
    }

    /// Binds again if the interface has been deleted and created again. A multicast membership
    /// and a link-local address belong to the former interface's number.
    fn follow_interface(&mut self) {
        let (Some(index), None) = (self.interface, &self.missing) else { return };
        let now = crate::clock::mono();
        if now < self.next_interface_check {
            return;
        }
        self.next_interface_check = now + INTERFACE_CHECK;
        let is_replaced =
            |it: &&Network| crate::sys::is_interface_gone(index) && (it.is_there)().is_ok();
        if self.network.as_ref().filter(is_replaced).is_some() {
            tracing::info!("Binding again, because the network interface has been replaced");
            self.sockets.clear();
            self.missing = Some("the network interface has been replaced".to_owned());
            self.look();
        }
    }

    /// Hands what is queued to the kernel, as far as it takes it. The socket for
    /// single nodes is the first, and the last here: a token that overtakes the
    /// messages before it has them asked for again.
    pub(crate) fn flush(&mut self) {
        self.follow_interface();
        let mut orphaned = Vec::new();
        for (link, socket) in self.sockets.iter_mut().rev() {
            let lost = socket.flush(*link);
            self.lost += lost;
            if lost > 0 && self.binder.is_some() {
                orphaned.extend(socket.orphaned_address().map(|address| (*link, address)));
            }
        }
        for (link, address) in orphaned {
            self.sockets.remove(&link);
            self.bind(link, address);
        }
    }
}

fn sockets(bound: Vec<UdpSocket>) -> io::Result<BTreeMap<Link, Socket>> {
    (0..=u8::MAX)
        .zip(bound)
        .map(|(number, udp)| Ok((Link(number), Socket::new(udp, false)?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn links(socket: std::net::UdpSocket) -> Links {
        Links::open(vec![socket], None, None).unwrap_or_else(|_| panic!("no links"))
    }

    #[tokio::test]
    async fn a_closed_port_is_reported_and_costs_no_other_datagram() {
        let bind = || UdpSocket::bind("127.0.0.1:0").unwrap();
        let (mut sender, open, closed) = (links(bind()), bind(), bind());
        // A socket that is connected elsewhere refuses like a closed port, but keeps its number.
        closed.connect(open.local_addr().unwrap()).unwrap();
        sender.obey(NetworkOrder::WatchRefusals(true));
        let mut refused = sender.refusals();
        for to in [&closed, &open] {
            sender.send(Link(0), to.local_addr().unwrap(), vec![7]);
            sender.flush();
        }
        assert_eq!(sender.lost, 0);
        assert_eq!(open.recv(&mut [0; 8]).unwrap(), 1);
        while refused.is_empty() {
            std::future::poll_fn(|cx| sender.poll_ready(cx)).await;
            refused = sender.refusals();
        }
        assert_eq!(refused, [closed.local_addr().unwrap()]);
    }

    #[tokio::test]
    async fn rows_arrive_as_the_datagrams_that_were_sent() {
        let bind = || std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let (from, to) = (bind(), bind());
        let address = to.local_addr().unwrap();
        let mut sender = links(from);
        let mut receiver = links(to);
        let sent: Vec<Vec<u8>> =
            [1400, 1400, 1400, 70, 0, 9, 70].iter().map(|len| vec![7; *len]).collect();
        for datagram in &sent {
            sender.send(Link(0), address, datagram.clone());
        }
        sender.flush();
        let mut received = Vec::new();
        while received.len() < sent.len() {
            std::future::poll_fn(|cx| receiver.poll_ready(cx)).await;
            received.extend(receiver.receive().into_iter().map(|datagram| datagram.bytes));
        }
        assert_eq!(received, sent);
    }
}
