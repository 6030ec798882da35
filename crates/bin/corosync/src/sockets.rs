//! Creates the daemon's UDP sockets, in the order in which the core numbers them.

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

/// The kernel's buffers, which hold the datagrams that arrive while the daemon is busy.
const BUFFER_BYTES: usize = 8 * 65_536;
/// The size of a knet socket's buffers, which hold a whole window of the largest messages, as with
/// libknet.
const KNET_BUFFER_BYTES: usize = 8 << 20;
/// `IPTOS_LOWDELAY`, which libknet sets too.
const LOW_DELAY: u32 = 0x10;
/// The code point is the upper six bits of the traffic class.
const DSCP_SHIFT: u32 = 2;
/// `TC_PRIO_INTERACTIVE`: the token passes bulk traffic in the interface's queue, as upstream's
/// does.
const TRAFFIC_PRIORITY: i32 = 6;

/// Why the network cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NetworkError {
    #[error("cannot list the network interfaces: {0}")]
    ListInterfaces(nix::Error),
    #[error("no interface has the address {0}")]
    NoInterface(IpAddr),
    #[error("the interface with the address {0} is down")]
    InterfaceDown(IpAddr),
    #[error("the address {0} has not passed duplicate address detection")]
    Tentative(IpAddr),
    #[error("No interfaces defined")]
    NoLink,
    #[error("transport udp needs a multicast address")]
    NoMulticastAddress,
    #[error("Cannot bind {0}: Address already in use")]
    InUse(SocketAddr),
    #[error("Cannot bind {address}: {source}")]
    Bind { address: SocketAddr, source: std::io::Error },
}

/// How the driver checks and binds the network. With udp and udpu, the network is up if an
/// interface that is up has the node's address. Knet's sockets do not depend on that.
pub(crate) fn network(config: &Config) -> host::Network {
    let (address, config) = (config.local.address, config.clone());
    let is_knet = config.totem.transport == Transport::Knet;
    host::Network {
        check_up: Arc::new(move || if is_knet { Ok(()) } else { Ok(check_interface(address)?) }),
        interface: Arc::new(move || interface_of(address).ok().filter(|_| !is_knet)),
        bind: Arc::new(move || Ok(bind(&config)?)),
    }
}

fn check_interface(address: IpAddr) -> Result<(), NetworkError> {
    let entries = nix::ifaddrs::getifaddrs().map_err(NetworkError::ListInterfaces)?;
    let matching = entries.filter(|entry| address_of(entry) == Some(address)).collect::<Vec<_>>();
    match matching.iter().any(|entry| entry.flags.contains(InterfaceFlags::IFF_UP)) {
        true => check_not_tentative(address),
        false if matching.is_empty() => Err(NetworkError::NoInterface(address)),
        false => Err(NetworkError::InterfaceDown(address)),
    }
}

/// Fails if an IPv6 address is still tentative. It cannot be bound until duplicate address
/// detection has completed, which takes a second or two after boot. Other errors are left to the
/// real bind, which reports them.
fn check_not_tentative(address: IpAddr) -> Result<(), NetworkError> {
    if address.is_ipv4() {
        return Ok(());
    }
    match UdpSocket::bind(scoped(address, 0, address)) {
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
            Err(NetworkError::Tentative(address))
        }
        _ => Ok(()),
    }
}

/// Adds a scope to `address` if it is link-local: the interface that has the address `local`. A
/// socket that is bound to the result also sends through that interface.
fn scoped(address: IpAddr, port: u16, local: IpAddr) -> SocketAddr {
    let is_link_local_group = |first: u16| first & 0xff0f == 0xff02;
    match address {
        IpAddr::V6(v6) if v6.is_unicast_link_local() || is_link_local_group(v6.segments()[0]) => {
            SocketAddrV6::new(v6, port, 0, interface_of(local).unwrap_or(0)).into()
        }
        _ => SocketAddr::new(address, port),
    }
}

fn address_of(entry: &InterfaceAddress) -> Option<IpAddr> {
    host::lookup::ip_of(entry.address.as_ref()?)
}

/// Binds one socket for udpu, and three for udp: for unicast, for sending multicast and for
/// receiving multicast. With knet, the core has the links bound later.
fn bind(config: &Config) -> Result<Vec<UdpSocket>, NetworkError> {
    let link = config.links.first().ok_or(NetworkError::NoLink)?;
    let address = config.local.address;
    let token = scoped(address, link.port, address);
    let mark = |socket: &Socket| match config.totem.ip_dscp {
        0 => Ok(()),
        dscp => set_traffic_class(socket, address, u32::from(dscp) << DSCP_SHIFT),
    };
    match config.totem.transport {
        Transport::Knet => check_knet_links(config).map(|()| Vec::new()),
        Transport::Udpu => Ok(vec![bind_socket(token, mark)?]),
        Transport::Udp => {
            let group = link.multicast.ok_or(NetworkError::NoMulticastAddress)?;
            let from = scoped(address, link.port.wrapping_sub(1), address);
            Ok(vec![
                bind_socket(token, mark)?,
                bind_socket(from, |socket| {
                    mark(socket).and_then(|()| prepare_sending(socket, address, link))
                })?,
                bind_socket(scoped(group, link.port, address), |socket| {
                    join_group(socket, group, address, link)
                })?,
            ])
        }
    }
}

/// Fails if another program has the port of a knet link, so that the daemon does not start.
fn check_knet_links(config: &Config) -> Result<(), NetworkError> {
    let local = |link: &Link| Some(SocketAddr::new(link.address_of(config.local.node)?, link.port));
    let is_in_use = |address: &SocketAddr| {
        UdpSocket::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrInUse)
    };
    match config.links.iter().filter_map(local).find(is_in_use) {
        Some(address) => Err(NetworkError::InUse(address)),
        None => Ok(()),
    }
}

/// The socket of a knet link. It can be bound while its interface is down, and it never fragments
/// a packet, because knet finds the MTU itself.
pub(crate) fn bind_knet_link(address: SocketAddr, dscp: u8) -> Result<UdpSocket, NetworkError> {
    bind_socket(scoped(address.ip(), address.port(), address.ip()), |socket| {
        // Without CAP_NET_ADMIN, the system's limits apply.
        setsockopt(socket, sockopt::RcvBufForce, &KNET_BUFFER_BYTES)
            .or_else(|_| setsockopt(socket, sockopt::RcvBuf, &KNET_BUFFER_BYTES))?;
        setsockopt(socket, sockopt::SndBufForce, &KNET_BUFFER_BYTES)
            .or_else(|_| setsockopt(socket, sockopt::SndBuf, &KNET_BUFFER_BYTES))?;
        if address.is_ipv6() {
            socket.set_freebind_v6(true)?;
        } else {
            socket.set_freebind_v4(true)?;
        }
        let class = if dscp == 0 { LOW_DELAY } else { u32::from(dscp) << DSCP_SHIFT };
        set_traffic_class(socket, address.ip(), class)?;
        host::forbid_fragmentation(socket.as_fd(), address.is_ipv6())
    })
}

fn set_traffic_class(socket: &Socket, local: IpAddr, class: u32) -> std::io::Result<()> {
    if local.is_ipv6() { socket.set_tclass_v6(class) } else { socket.set_tos_v4(class) }
}

fn bind_socket(
    address: SocketAddr,
    prepare: impl FnOnce(&Socket) -> std::io::Result<()>,
) -> Result<UdpSocket, NetworkError> {
    let make = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.set_recv_buffer_size(BUFFER_BYTES)?;
        socket.set_send_buffer_size(BUFFER_BYTES)?;
        prepare(&socket)?;
        // This comes last, because setting the type of service resets the priority. Some sandboxes
        // lack the option, and the ring works without it.
        let _ = setsockopt(&socket, sockopt::Priority, &TRAFFIC_PRIORITY);
        socket.bind(&address.into())?;
        Ok(UdpSocket::from(socket))
    };
    make().map_err(|source| NetworkError::Bind { address, source })
}

fn prepare_sending(socket: &Socket, local: IpAddr, link: &Link) -> std::io::Result<()> {
    socket.set_reuse_address(true)?;
    if link.is_broadcast {
        return socket.set_broadcast(true);
    }
    match local {
        IpAddr::V4(local) => {
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_ttl_v4(link.ttl.into())?;
            socket.set_multicast_if_v4(&local)
        }
        IpAddr::V6(_) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_hops_v6(link.ttl.into())?;
            socket.set_multicast_if_v6(interface_of(local)?)
        }
    }
}

fn join_group(socket: &Socket, group: IpAddr, local: IpAddr, link: &Link) -> std::io::Result<()> {
    socket.set_reuse_address(true)?;
    if link.is_broadcast {
        return socket.set_broadcast(true);
    }
    match (group, local) {
        (IpAddr::V4(group), IpAddr::V4(local)) => socket.join_multicast_v4(&group, &local),
        (IpAddr::V6(group), local) => socket.join_multicast_v6(&group, interface_of(local)?),
        (IpAddr::V4(_), IpAddr::V6(_)) => {
            Err(std::io::Error::other("the multicast address is IPv4, but the node's is IPv6"))
        }
    }
}

/// The kernel's index of the interface that has an address.
fn interface_of(address: IpAddr) -> std::io::Result<u32> {
    let mut entries = nix::ifaddrs::getifaddrs()?;
    let entry = entries.find(|entry| address_of(entry) == Some(address));
    let entry =
        entry.ok_or_else(|| std::io::Error::other("no interface has this node's address"))?;
    Ok(nix::net::if_::if_nametoindex(entry.interface_name.as_str())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sockets_have_the_interactive_traffic_priority() {
        let socket = bind_socket(([127, 0, 0, 1], 0).into(), |_| Ok(())).unwrap();
        assert_eq!(nix::sys::socket::getsockopt(&socket, sockopt::Priority), Ok(6));
    }
}
