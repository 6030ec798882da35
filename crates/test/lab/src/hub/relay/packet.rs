//! Sends and receives raw frames on one interface. Each frame starts with a virtio-net offload
//! header, so that the kernel can later compute a checksum that the sender deferred.
#![allow(unsafe_code)] // No safe interface binds a packet socket to one interface.

use std::io;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};

use nix::sys::socket::{setsockopt, sockopt};
use nix::sys::time::{TimeVal, TimeValLike};

/// Linux's PACKET_IGNORE_OUTGOING, which the libc crate does not name everywhere.
const PACKET_IGNORE_OUTGOING: libc::c_int = 23;

/// The largest offloaded frame with its header.
const MAX_FRAME_LEN: usize = 70 * 1024;

/// A packet socket that is bound to one interface.
pub(crate) struct PacketSocket {
    fd: OwnedFd,
}

impl PacketSocket {
    pub(crate) fn open(interface: &str) -> io::Result<Self> {
        let index = nix::net::if_::if_nametoindex(interface)?;
        let all_protocols = u16::try_from(libc::ETH_P_ALL).map_err(io::Error::other)?.to_be();
        let kind = libc::SOCK_RAW | libc::SOCK_CLOEXEC;
        // SAFETY: plain call without pointers.
        let raw = unsafe { libc::socket(libc::AF_PACKET, kind, libc::c_int::from(all_protocols)) };
        if raw < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the descriptor was just made and nothing else owns it.
        let fd = unsafe { OwnedFd::from_raw_fd(raw) };
        let socket = PacketSocket { fd };
        socket.enable_option(libc::PACKET_VNET_HDR)?;
        socket.enable_option(PACKET_IGNORE_OUTGOING)?;
        let timeout = TimeVal::milliseconds(200);
        setsockopt(&socket.fd, sockopt::ReceiveTimeout, &timeout)?;
        socket.bind(index, all_protocols)?;
        Ok(socket)
    }

    fn enable_option(&self, option: libc::c_int) -> io::Result<()> {
        let on: libc::c_int = 1;
        let size = socklen::<libc::c_int>()?;
        // SAFETY: `on` outlives the call and `size` is its size.
        let done = unsafe {
            libc::setsockopt(
                self.fd.as_raw_fd(),
                libc::SOL_PACKET,
                option,
                (&raw const on).cast(),
                size,
            )
        };
        if done < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    fn bind(&self, index: u32, protocol: u16) -> io::Result<()> {
        // SAFETY: all bytes zero is a valid sockaddr_ll.
        let mut address: libc::sockaddr_ll = unsafe { std::mem::zeroed() };
        address.sll_family = u16::try_from(libc::AF_PACKET).map_err(io::Error::other)?;
        address.sll_protocol = protocol;
        address.sll_ifindex = i32::try_from(index).map_err(io::Error::other)?;
        let size = socklen::<libc::sockaddr_ll>()?;
        // SAFETY: `address` outlives the call and `size` is its size.
        let done = unsafe { libc::bind(self.fd.as_raw_fd(), (&raw const address).cast(), size) };
        if done < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Returns the next frame, or `None` after a short timeout.
    pub(crate) fn receive(&self) -> io::Result<Option<Vec<u8>>> {
        let mut frame = vec![0; MAX_FRAME_LEN];
        match nix::unistd::read(self.fd.as_fd(), &mut frame) {
            Ok(size) => {
                frame.truncate(size);
                Ok(Some(frame))
            }
            Err(nix::Error::EAGAIN | nix::Error::EINTR) => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    pub(crate) fn send(&self, frame: &[u8]) -> io::Result<()> {
        Ok(nix::unistd::write(self.fd.as_fd(), frame).map(drop)?)
    }
}

/// The size of a type, as socket calls take it.
fn socklen<T>() -> io::Result<libc::socklen_t> {
    libc::socklen_t::try_from(size_of::<T>()).map_err(io::Error::other)
}
