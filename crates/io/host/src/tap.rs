//! A tap device: a virtual Ethernet interface whose frames the daemon reads and writes.

#![allow(unsafe_code)] // interfaces are configured through ioctls

use std::fs::OpenOptions;
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::task::Context;

use sansio::edge::Tap;
use socket2::{Domain, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// The largest MTU of a tap device, with the Ethernet header.
const FRAME_MAX: usize = 65_535;
/// How many frames one turn of the loop takes, so that the token does not wait behind them.
const FRAMES_PER_TURN: usize = 16;

/// A tap device. Dropping it deletes the interface.
pub(crate) struct TapDevice {
    name: String,
    device: AsyncFd<OwnedFd>,
    buffer: Vec<u8>,
}

/// A `struct ifreq` or `struct in6_ifreq` as bytes. No ioctl used here needs more than 40.
#[repr(C, align(8))]
struct IoctlRequest([u8; 40]);

impl IoctlRequest {
    fn new(name: &str, value: &[u8]) -> Self {
        let mut bytes = [0; 40];
        let name = name.bytes().take(libc::IFNAMSIZ - 1);
        bytes.iter_mut().zip(name).for_each(|(to, from)| *to = from);
        bytes[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
        Self(bytes)
    }

    fn send(&mut self, fd: BorrowedFd<'_>, code: libc::Ioctl) -> io::Result<()> {
        // SAFETY: each code used here reads and writes at most these 40 bytes, and no pointer in them.
        let result = unsafe { libc::ioctl(fd.as_raw_fd(), code, self.0.as_mut_ptr()) };
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }
}

impl TapDevice {
    pub(crate) fn create(tap: &Tap) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let device = options.read(true).write(true).custom_flags(libc::O_NONBLOCK);
        let device = device.open("/dev/net/tun")?;
        let flags = short(libc::IFF_TAP | libc::IFF_NO_PI);
        IoctlRequest::new(&tap.name, &flags).send(device.as_fd(), libc::TUNSETIFF)?;
        let mac = [&libc::ARPHRD_ETHER.to_ne_bytes()[..], &tap.mac].concat();
        IoctlRequest::new(&tap.name, &mac).send(device.as_fd(), libc::SIOCSIFHWADDR)?;
        set_address(tap)?;
        let device = crate::sys::watch(device.into())?;
        Ok(Self { name: tap.name.clone(), device, buffer: vec![0; FRAME_MAX] })
    }

    pub(crate) fn bring_up(&self) {
        if let Err(error) = add_flag(&self.name, libc::IFF_UP) {
            tracing::error!("Cannot bring the interface {} up: {error}", self.name);
        }
    }

    pub(crate) fn is_ready(&self, cx: &mut Context<'_>) -> bool {
        self.device.poll_read_ready(cx).is_ready()
    }

    pub(crate) fn receive(&mut self, mut deliver: impl FnMut(Vec<u8>)) {
        for _ in 0..FRAMES_PER_TURN {
            // Any error clears the readiness, or a deleted interface would keep the loop spinning.
            let read = |device: &OwnedFd| {
                nix::unistd::read(device, &mut self.buffer)
                    .or(Err(io::ErrorKind::WouldBlock.into()))
            };
            let Ok(len) = self.device.try_io(Interest::READABLE, read) else { return };
            deliver(self.buffer[..len].to_vec());
        }
    }

    /// Writes a frame to the interface. A frame that the kernel refuses is lost, as on any network.
    pub(crate) fn send(&self, frame: &[u8]) {
        let _ = nix::unistd::write(self.device.get_ref(), frame);
    }
}

/// Sets one flag of an interface. It keeps the other flags, which the `pre-up` script may have set.
fn add_flag(name: &str, flag: libc::c_int) -> io::Result<()> {
    let (socket, mut request) =
        (Socket::new(Domain::IPV4, Type::DGRAM, None)?, IoctlRequest::new(name, &[]));
    request.send(socket.as_fd(), libc::SIOCGIFFLAGS)?;
    request.0[libc::IFNAMSIZ..].iter_mut().zip(short(flag)).for_each(|(byte, bits)| *byte |= bits);
    request.send(socket.as_fd(), libc::SIOCSIFFLAGS)
}

fn set_address(tap: &Tap) -> io::Result<()> {
    match tap.address {
        IpAddr::V4(address) => {
            let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
            let mask = !u32::MAX.unbounded_shr(tap.prefix_len.into());
            for (code, bits) in
                [(libc::SIOCSIFADDR, address.to_bits()), (libc::SIOCSIFNETMASK, mask)]
            {
                let sockaddr = [&short(libc::AF_INET)[..], &[0, 0], &bits.to_be_bytes()].concat();
                IoctlRequest::new(&tap.name, &sockaddr).send(socket.as_fd(), code)?;
            }
            Ok(())
        }
        IpAddr::V6(address) => {
            let index = nix::net::if_::if_nametoindex(tap.name.as_str())?;
            let mut request = IoctlRequest([0; 40]);
            request.0[..16].copy_from_slice(&address.octets());
            request.0[16..20].copy_from_slice(&u32::from(tap.prefix_len).to_ne_bytes());
            request.0[20..24].copy_from_slice(&index.to_ne_bytes());
            request.send(Socket::new(Domain::IPV6, Type::DGRAM, None)?.as_fd(), libc::SIOCSIFADDR)
        }
    }
}

/// A constant as the `short` that `struct ifreq` holds.
fn short(constant: libc::c_int) -> [u8; 2] {
    u16::try_from(constant).unwrap_or_default().to_ne_bytes()
}
