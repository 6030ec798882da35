//! A separate socket for each destination, which is used while a link's socket is full.
//!
//! A datagram that waits for ARP stays charged to the socket that sent it. A few nodes that are
//! powered off can therefore fill a shared socket for seconds.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::{AsFd, OwnedFd};

use nix::sys::socket::{getsockopt, setsockopt, sockopt};

use crate::sys;

pub(super) struct Overflow {
    /// The link's address, with port 0. Upstream's udpu also sends from arbitrary ports.
    local: SocketAddr,
    sockets: BTreeMap<SocketAddr, UdpSocket>,
}

impl Overflow {
    pub(super) fn new(mut local: SocketAddr) -> Self {
        local.set_port(0);
        Self { local, sockets: BTreeMap::new() }
    }

    /// Sends one batch through the socket for `to`. A new socket gets the buffer size and priority
    /// of the link's socket.
    pub(super) fn send(
        &mut self,
        link: &OwnedFd,
        to: SocketAddr,
        batch: &[Vec<u8>],
    ) -> io::Result<()> {
        let socket = match self.sockets.entry(to) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let socket = UdpSocket::bind(self.local)?;
                setsockopt(&socket, sockopt::SndBuf, &getsockopt(link, sockopt::SndBuf)?)?;
                // Some sandboxes lack this option.
                let _ = getsockopt(link, sockopt::Priority)
                    .and_then(|priority| setsockopt(&socket, sockopt::Priority, &priority));
                entry.insert(socket)
            }
        };
        sys::send_batches(socket.as_fd(), &[(to, batch)]).map(drop)
    }
}
