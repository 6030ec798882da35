//! The daemon's datagram sockets, one for each link.
//!
//! Datagrams are received several at a time and passed to the core one by one. Outgoing datagrams
//! are queued, and sent after the core's outputs have been drained, in order for each destination.
//!
//! A *batch* is a run of equally long datagrams for one destination, of which the last may be
//! shorter. With UDP segmentation offload (GSO and GRO), a batch passes through the kernel's
//! network stack once, while the network still carries separate datagrams.

mod bursts;
mod overflow;
mod refusals;
mod socket;

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use sansio::Mono;
use sansio::edge::{Link, NetworkCommand};

use self::bursts::BurstMeter;
use self::socket::Socket;
use crate::BoxError;
use crate::protection::{Protection, ProtectionLayer};
use crate::sys::ReceiveBuffers;
use crate::tap::TapDevice;

/// The longest datagram.
const MAX_DATAGRAM_BYTES: usize = 65_535;
/// How many datagrams or batches one system call receives.
const RECEIVE_BUFFERS: usize = 4;
/// The minimum interval between attempts to bind an unbound link. A send on the link triggers the
/// attempt.
const BIND_RETRY: Duration = Duration::from_secs(1);
const INTERFACE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Callbacks for a daemon that keeps running while its network is down. They run on the event loop.
#[derive(Clone)]
pub struct Network {
    /// Succeeds if the network is up. The error explains why it is not.
    pub check_up: Arc<dyn Fn() -> Result<(), BoxError> + Send + Sync>,
    /// The index of the network's interface, if the sockets depend on it.
    pub interface: Arc<dyn Fn() -> Option<u32> + Send + Sync>,
    /// Binds one socket for each link.
    pub bind: Arc<dyn Fn() -> Result<Vec<UdpSocket>, BoxError> + Send + Sync>,
}

/// Creates a UDP socket with this address. It runs on the event loop.
pub type BindLink = Box<dyn Fn(SocketAddr) -> Result<UdpSocket, BoxError> + Send>;

/// A received datagram, in clear text.
pub(crate) struct Datagram {
    pub(crate) link: Link,
    pub(crate) from: SocketAddr,
    pub(crate) bytes: Vec<u8>,
}

/// The sockets of all links.
pub(crate) struct Links {
    sockets: BTreeMap<Link, Socket>,
    /// The links that the core has requested but that could not be bound, each with the time of the
    /// last attempt.
    unbound: BTreeMap<Link, (SocketAddr, Mono)>,
    binder: Option<BindLink>,
    tap: Option<(Link, TapDevice)>,
    network: Option<Network>,
    /// Why the network is down. `None` while it is up.
    down_reason: Option<String>,
    /// The index that the network's interface had when the sockets were bound.
    interface: Option<u32>,
    next_interface_check: Mono,
    buffers: ReceiveBuffers,
    bursts: BurstMeter,
    watches_refusals: bool,
    pub(crate) protection: ProtectionLayer,
    /// The total of datagrams that could not be sent.
    pub(crate) lost: u64,
}

pub(crate) enum OpenLinksError {
    System(io::Error),
    /// The network is up, but its sockets cannot be bound.
    Bind(BoxError),
}

impl Links {
    /// Uses the `bound` sockets, or binds those of `network` if it is up.
    pub(crate) fn open(
        bound: Vec<UdpSocket>,
        network: Option<Network>,
        protection: Option<Box<dyn Protection>>,
    ) -> Result<Self, OpenLinksError> {
        let down_reason = network.as_ref().and_then(|network| (network.check_up)().err());
        let down_reason = down_reason.map(|error| error.to_string());
        let bound = match &network {
            Some(network) if down_reason.is_none() => {
                (network.bind)().map_err(OpenLinksError::Bind)?
            }
            _ => bound,
        };
        let count = if bound.is_empty() && network.is_none() { 0 } else { RECEIVE_BUFFERS };
        let sockets = sockets(bound).map_err(OpenLinksError::System)?;
        let buffers = ReceiveBuffers::new(count, MAX_DATAGRAM_BYTES);
        let (unbound, protection) = (BTreeMap::new(), ProtectionLayer::new(protection));
        Ok(Self {
            sockets,
            unbound,
            binder: None,
            tap: None,
            interface: network.as_ref().and_then(|network| (network.interface)()),
            next_interface_check: Mono(0),
            network,
            down_reason,
            buffers,
            bursts: BurstMeter::default(),
            watches_refusals: false,
            protection,
            lost: 0,
        })
    }

    /// Lets the core bind links itself.
    pub(crate) fn with_binder(mut self, binder: Option<BindLink>) -> Self {
        if binder.is_some() {
            (self.binder, self.buffers) =
                (binder, ReceiveBuffers::new(RECEIVE_BUFFERS, MAX_DATAGRAM_BYTES));
        }
        self
    }

    pub(crate) fn apply(&mut self, command: NetworkCommand) {
        match command {
            NetworkCommand::Bind(link, address) => self.bind(link, address),
            NetworkCommand::Unbind(link) => {
                self.sockets.remove(&link);
                self.unbound.remove(&link);
            }
            NetworkCommand::CreateTap(link, tap) => match TapDevice::create(&tap) {
                Ok(device) => self.tap = Some((link, device)),
                Err(error) => tracing::error!("Cannot create the interface {}: {error}", tap.name),
            },
            NetworkCommand::RaiseTap => self.tap.iter().for_each(|(_, device)| device.bring_up()),
            NetworkCommand::RemoveTap => self.tap = None,
            NetworkCommand::Key(step) => self.protection.change_key(step),
            NetworkCommand::WatchRefusals(is_on) => self.watches_refusals = is_on,
        }
    }

    fn bind(&mut self, link: Link, address: SocketAddr) {
        let bound =
            self.binder.as_ref().ok_or_else(|| BoxError::from("This daemon binds no links"));
        let bound = bound.and_then(|bind| bind(address));
        let is_retry = self.unbound.remove(&link).is_some();
        match bound.and_then(|udp| Socket::new(udp, true).map_err(BoxError::from)) {
            Ok(socket) => drop(self.sockets.insert(link, socket)),
            Err(error) => {
                if !is_retry {
                    tracing::error!("{error}. Link {} is down until it can be bound", link.0);
                }
                self.unbound.insert(link, (address, crate::clock::mono()));
            }
        }
    }

    /// Why the network is down, or `None` if it is up.
    pub(crate) fn down_reason(&self) -> Option<String> {
        self.down_reason.clone()
    }

    /// Closes the sockets if the network has gone down, and binds them if it has come up. After
    /// such a change, returns whether it is up, and the reason if it is not.
    pub(crate) fn check_network(&mut self) -> Option<(bool, String)> {
        let network = self.network.clone()?;
        match ((network.check_up)(), &self.down_reason) {
            (Ok(()), None) | (Err(_), Some(_)) => None,
            (Err(why), None) => {
                let why = why.to_string();
                self.sockets.clear();
                self.down_reason = Some(why.clone());
                Some((false, why))
            }
            (Ok(()), Some(_)) => {
                let bound = (network.bind)().and_then(|s| sockets(s).map_err(BoxError::from));
                match bound {
                    Ok(sockets) => {
                        (self.sockets, self.down_reason) = (sockets, None);
                        self.interface = (network.interface)();
                        Some((true, String::new()))
                    }
                    // The next check tries again.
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

    /// Ready if a socket is readable, or a full one has become writable.
    pub(crate) fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut ready = self.tap.as_ref().is_some_and(|(_, device)| device.is_ready(cx));
        for socket in self.sockets.values() {
            ready |= socket.is_ready(cx);
        }
        if ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Receives from each socket with one system call. Datagrams that the protection rejects are
    /// dropped.
    pub(crate) fn receive(&mut self) -> Vec<Datagram> {
        let mut all = Vec::new();
        for (&link, socket) in &mut self.sockets {
            socket.receive(link, &mut self.buffers, |from, bytes| {
                self.bursts.count(bytes.len());
                all.extend(self.protection.open(from, bytes).map(|bytes| Datagram {
                    link,
                    from,
                    bytes,
                }));
            });
        }
        if let Some((link, device)) = &mut self.tap {
            let (link, from) = (*link, SocketAddr::from(([0; 4], 0)));
            device.receive(|bytes| all.push(Datagram { link, from, bytes }));
        }
        all
    }

    /// The destinations that have answered with "port unreachable", if the core watches for that.
    pub(crate) fn refusals(&mut self) -> Vec<SocketAddr> {
        let mut refused = Vec::new();
        for (&link, socket) in &mut self.sockets {
            socket.watch_refusals(link, self.watches_refusals);
            socket.read_refusals(&mut refused);
        }
        refused
    }

    /// Returns free memory to the kernel once a burst of messages has ended. Corosync locks its
    /// memory, so the kernel could not even swap it out.
    pub(crate) fn release_memory_if_quiet(&mut self, now: Mono) {
        if self.bursts.has_ended(now) {
            crate::sys::trim_heap();
        }
    }

    /// Seals a clear-text datagram and queues it for [`Links::flush`]. The tap device's link writes
    /// it at once instead. On an unbound link, the datagram is dropped and the bind is retried.
    pub(crate) fn send(&mut self, link: Link, to: SocketAddr, bytes: Vec<u8>) {
        if let Some(socket) = self.sockets.get_mut(&link) {
            self.bursts.count(bytes.len());
            let sealed = socket.has_capacity().then(|| self.protection.seal(to, bytes)).flatten();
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
            None if self.down_reason.is_none() && self.binder.is_none() => {
                tracing::error!("Cannot send on link {}: no such link", link.0);
            }
            _ => {}
        }
    }

    /// Binds again if the interface has been deleted and recreated. A multicast membership and a
    /// link-local address are tied to the old interface's index.
    fn follow_interface(&mut self) {
        let (Some(index), None) = (self.interface, &self.down_reason) else { return };
        let now = crate::clock::mono();
        if now < self.next_interface_check {
            return;
        }
        self.next_interface_check = now + INTERFACE_CHECK_INTERVAL;
        let is_replaced = |network: &&Network| {
            crate::sys::is_interface_gone(index) && (network.check_up)().is_ok()
        };
        if self.network.as_ref().filter(is_replaced).is_some() {
            tracing::info!("Binding again, because the network interface has been replaced");
            self.sockets.clear();
            self.down_reason = Some("the network interface has been replaced".to_owned());
            self.check_network();
        }
    }

    /// Sends as many queued datagrams as the kernel accepts.
    ///
    /// Link 0 carries the unicast token, so it is flushed last. A token that overtook the messages
    /// before it would cause needless retransmission requests.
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
        // A socket that is connected elsewhere acts like a closed port, but keeps the port
        // reserved.
        closed.connect(open.local_addr().unwrap()).unwrap();
        sender.apply(NetworkCommand::WatchRefusals(true));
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
    async fn batches_arrive_as_separate_datagrams() {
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
