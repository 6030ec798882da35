//! A daemon's datagram sockets, and changes to them and their keys at run time.

use std::net::{IpAddr, SocketAddr};

/// One of the daemon's datagram sockets, numbered in the order of its configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Link(pub u8);

/// The command in [`super::Output::Network`]. It has no answer; the driver logs failures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NetworkCommand {
    /// Give a link a UDP socket with this address. The driver retries until the bind succeeds.
    Bind(Link, SocketAddr),
    /// Close a link's socket.
    Unbind(Link),
    /// Create a tap device, initially down. Its Ethernet frames are the datagrams of this link.
    CreateTap(Link, Tap),
    /// Bring the tap device up.
    RaiseTap,
    /// Delete the tap device.
    RemoveTap,
    /// Take the next step of a key change.
    Key(KeyStep),
    /// Start or stop reporting [`super::Input::PortUnreachable`] for all links, including later
    /// ones.
    WatchRefusals(bool),
}

/// The steps of a key change, in order. The core never sees a key.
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
    pub name: String,
    pub mac: [u8; 6],
    pub address: IpAddr,
    pub prefix_len: u8,
}
