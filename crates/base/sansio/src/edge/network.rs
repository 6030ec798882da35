//! Changes to a daemon's datagram sockets and their keys while it runs.

use std::net::{IpAddr, SocketAddr};

use super::Link;

/// What [`super::Output::Network`] asks for. The driver logs failures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NetworkOrder {
    /// Give a link a UDP socket with this address. The driver retries until it has one.
    Bind(Link, SocketAddr),
    /// Close a link's socket.
    Unbind(Link),
    /// Create a tap device, which is down. Its Ethernet frames are the datagrams of this link.
    CreateTap(Link, Tap),
    /// Bring the tap device up.
    RaiseTap,
    /// Delete the tap device.
    RemoveTap,
    /// Take the next step in a change of the key.
    Key(KeyStep),
    /// Start or stop reporting [`super::Input::Refused`] for all links, including later ones.
    WatchRefusals(bool),
}

/// The steps of a change of the key, in their order. The core never sees a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyStep {
    /// Also accept datagrams under the key that the last `ReadConfig` has read.
    Load,
    /// Send with that key.
    Activate,
    /// Drop the old key.
    Retire,
}

/// A virtual Ethernet interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tap {
    /// The interface's name.
    pub name: String,
    /// Its MAC address.
    pub mac: [u8; 6],
    /// Its IP address.
    pub address: IpAddr,
    /// The length of its network's prefix.
    pub prefix_len: u8,
}
