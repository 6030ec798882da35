//! Maps links to sockets. Links with the same local address and port share one, as with libknet.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use sansio::edge::{Link, NetworkCommand};

/// The local address of each link. A socket has the number of the first link that uses it.
#[derive(Clone, Debug, Default)]
pub(super) struct LinkSockets {
    addresses: BTreeMap<u8, SocketAddr>,
}

impl LinkSockets {
    /// The local address of each link.
    pub(super) fn addresses(&self) -> &BTreeMap<u8, SocketAddr> {
        &self.addresses
    }

    /// Takes the links of a new configuration, and returns the commands that adapt the sockets.
    pub(super) fn rebind(&mut self, addresses: BTreeMap<u8, SocketAddr>) -> Vec<NetworkCommand> {
        let old = self.sockets();
        self.addresses = addresses;
        let new = self.sockets();
        let gone = old.iter().filter(|socket| !new.contains(socket));
        let added = new.iter().filter(|socket| !old.contains(socket));
        gone.map(|(link, _)| NetworkCommand::Unbind(*link))
            .chain(added.map(|(link, address)| NetworkCommand::Bind(*link, *address)))
            .collect()
    }

    pub(super) fn socket_of(&self, number: u8) -> Option<Link> {
        self.sharing(number).next().map(Link)
    }

    /// The number of the link on which a packet has arrived. If several links share the socket, it
    /// is the first one that lists the sender's address.
    pub(super) fn link_of(&self, socket: Link, from: IpAddr, config: &knet::Config) -> u8 {
        let has_sender = |number: &u8| {
            let mut addresses = config.links.get(number).into_iter().flat_map(|l| &l.addresses);
            addresses.any(|(_, address)| address.ip() == from)
        };
        let other = self.sharing(socket.0).skip(1).find(has_sender);
        other.filter(|_| !has_sender(&socket.0)).unwrap_or(socket.0)
    }

    fn sockets(&self) -> Vec<(Link, SocketAddr)> {
        let links = self.addresses.iter().map(|(number, address)| (Link(*number), *address));
        links.filter(|(link, _)| self.socket_of(link.0) == Some(*link)).collect()
    }

    /// The links that have the same local address as this one, including itself.
    fn sharing(&self, number: u8) -> impl Iterator<Item = u8> + '_ {
        let local = self.addresses.get(&number);
        self.addresses.iter().filter(move |(_, address)| Some(*address) == local).map(|(n, _)| *n)
    }
}
