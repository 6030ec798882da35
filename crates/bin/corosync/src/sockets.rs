//! The daemon's datagram sockets, in the order that the core numbers them.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, SocketAddrV6, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_conf::totem::Transport;
use nix::ifaddrs::InterfaceAddress;
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::{setsockopt, sockopt};
use socket2::{Domain, Protocol, Socket, Type};

/// What the kernel keeps for a daemon that is not looking.
const BUFFER_BYTES: usize = 8 * 65_536;
/// Room for a whole window of the largest messages, as with libknet.
const KNET_BUFFER_BYTES: usize = 8 << 20;
/// `IPTOS_LOWDELAY`, which libknet sets too.
const LOW_DELAY: u32 = 0x10;
/// `TC_PRIO_INTERACTIVE`: the token passes bulk traffic in the interface's queue, as upstream's does.
const TRAFFIC_PRIORITY: i32 = 6;

/// The network of this configuration: there when its address is that of an
/// interface which is up. Knet's links do not depend on that.
pub(crate) fn network(config: &Config) -> host::Network {
    let (address, config) = (config.local.address, config.clone());
    let is_knet = config.totem.transport == Transport::Knet;
    host::Network {
        is_there: Arc::new(move || if is_knet { Ok(()) } else { is_there(address) }),
        interface: Arc::new(move || interface_of(address).ok().filter(|_| !is_knet)),
        bind: Arc::new(move || bind(&config)),
    }
}

fn is_there(address: IpAddr) -> Result<(), String> {
    let all = nix::ifaddrs::getifaddrs()
        .map_err(|why| format!("cannot list the network interfaces: {why}"))?;
    let here = all.filter(|found| address_of(found) == Some(address)).collect::<Vec<_>>();
    match here.iter().any(|found| found.flags.contains(InterfaceFlags::IFF_UP)) {
        true => check_not_tentative(address),
        false if here.is_empty() => Err(format!("no interface has the address {address}")),
        false => Err(format!("the interface with the address {address} is down")),
    }
}

/// An IPv6 address cannot be bound until duplicate address detection has completed, which takes
/// a second or two after boot. Other errors are left to the real bind, which reports them.
fn check_not_tentative(address: IpAddr) -> Result<(), String> {
    if address.is_ipv4() {
        return Ok(());
    }
    match UdpSocket::bind(scoped(address, 0, address)) {
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
            Err(format!("the address {address} has not passed duplicate address detection"))
        }
        _ => Ok(()),
    }
}

/// `address` with the interface that has the address `own`, if it is link-local and so needs one.
/// A socket that is bound to it also sends by that interface.
fn scoped(address: IpAddr, port: u16, own: IpAddr) -> SocketAddr {
    let is_link_local_group = |first: u16| first & 0xff0f == 0xff02;
    match address {
        IpAddr::V6(v6) if v6.is_unicast_link_local() || is_link_local_group(v6.segments()[0]) => {
            SocketAddrV6::new(v6, port, 0, interface_of(own).unwrap_or(0)).into()
        }
        _ => SocketAddr::new(address, port),
    }
}

fn address_of(found: &InterfaceAddress) -> Option<IpAddr> {
    host::lookup::ip_of(found.address.as_ref()?)
}

/// Binds what the transport needs: for udpu one socket; for udp those for the
/// token, for sending to all, and for receiving that. The core binds knet's links itself.
fn bind(config: &Config) -> Result<Vec<UdpSocket>, String> {
    let link = config.links.first().ok_or("No interfaces defined")?;
    let address = config.local.address;
    let token = scoped(address, link.port, address);
    match config.totem.transport {
        Transport::Knet => check_knet_links(config).map(|()| Vec::new()),
        Transport::Udpu => Ok(vec![bound(token, |_| Ok(()))?]),
        Transport::Udp => {
            let all = link.multicast.ok_or("transport udp needs a multicast address")?;
            let from = scoped(address, link.port.wrapping_sub(1), address);
            Ok(vec![
                bound(token, |_| Ok(()))?,
                bound(from, |socket| prepare_sending(socket, address, link))?,
                bound(scoped(all, link.port, address), |socket| join(socket, all, address, link))?,
            ])
        }
    }
}

/// Fails if another program has the port of a knet link, so that the daemon does not start.
fn check_knet_links(config: &Config) -> Result<(), String> {
    let own = |link: &Link| Some(SocketAddr::new(link.address_of(config.local.node)?, link.port));
    let taken = |address: &SocketAddr| {
        UdpSocket::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
    };
    match config.links.iter().filter_map(own).find(taken) {
        Some(address) => Err(format!("Cannot bind {address}: Address already in use")),
        None => Ok(()),
    }
}

/// The socket of a knet link. It can be bound while its interface is down, and it never fragments
/// a packet, because knet finds the MTU itself.
pub(crate) fn bind_knet_link(address: SocketAddr) -> Result<UdpSocket, String> {
    bound(scoped(address.ip(), address.port(), address.ip()), |socket| {
        // Without CAP_NET_ADMIN, the system's limits apply.
        setsockopt(socket, sockopt::RcvBufForce, &KNET_BUFFER_BYTES)
            .or_else(|_| setsockopt(socket, sockopt::RcvBuf, &KNET_BUFFER_BYTES))?;
        setsockopt(socket, sockopt::SndBufForce, &KNET_BUFFER_BYTES)
            .or_else(|_| setsockopt(socket, sockopt::SndBuf, &KNET_BUFFER_BYTES))?;
        if address.is_ipv6() {
            socket.set_freebind_v6(true)?;
            socket.set_tclass_v6(LOW_DELAY)?;
        } else {
            socket.set_freebind_v4(true)?;
            socket.set_tos_v4(LOW_DELAY)?;
        }
        host::forbid_fragmentation(socket.as_fd(), address.is_ipv6())
    })
}

fn bound(
    address: SocketAddr,
    prepare: impl FnOnce(&Socket) -> std::io::Result<()>,
) -> Result<UdpSocket, String> {
    let make = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.set_recv_buffer_size(BUFFER_BYTES)?;
        socket.set_send_buffer_size(BUFFER_BYTES)?;
        // Some sandboxes lack this option, and the ring works without it.
        let _ = setsockopt(&socket, sockopt::Priority, &TRAFFIC_PRIORITY);
        prepare(&socket)?;
        socket.bind(&address.into())?;
        Ok(UdpSocket::from(socket))
    };
    make().map_err(|error: std::io::Error| format!("Cannot bind {address}: {error}"))
}

fn prepare_sending(socket: &Socket, own: IpAddr, link: &Link) -> std::io::Result<()> {
    socket.set_reuse_address(true)?;
    if link.is_broadcast {
        return socket.set_broadcast(true);
    }
    match own {
        IpAddr::V4(own) => {
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_ttl_v4(link.ttl.into())?;
            socket.set_multicast_if_v4(&own)
        }
        IpAddr::V6(_) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_hops_v6(link.ttl.into())?;
            socket.set_multicast_if_v6(interface_of(own)?)
        }
    }
}

fn join(socket: &Socket, all: IpAddr, own: IpAddr, link: &Link) -> std::io::Result<()> {
    socket.set_reuse_address(true)?;
    if link.is_broadcast {
        return socket.set_broadcast(true);
    }
    match (all, own) {
        (IpAddr::V4(all), IpAddr::V4(own)) => socket.join_multicast_v4(&all, &own),
        (IpAddr::V6(all), own) => socket.join_multicast_v6(&all, interface_of(own)?),
        (IpAddr::V4(_), IpAddr::V6(_)) => {
            Err(std::io::Error::other("the multicast address is IPv4, but the node's is IPv6"))
        }
    }
}

/// The kernel's number of the interface that has an address.
fn interface_of(address: IpAddr) -> std::io::Result<u32> {
    let mut all = nix::ifaddrs::getifaddrs()?;
    let found = all.find(|found| address_of(found) == Some(address));
    let found =
        found.ok_or_else(|| std::io::Error::other("no interface has this node's address"))?;
    Ok(nix::net::if_::if_nametoindex(found.interface_name.as_str())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sockets_have_the_interactive_traffic_priority() {
        let socket = bound(([127, 0, 0, 1], 0).into(), |_| Ok(())).unwrap();
        assert_eq!(nix::sys::socket::getsockopt(&socket, sockopt::Priority), Ok(6));
    }
}
