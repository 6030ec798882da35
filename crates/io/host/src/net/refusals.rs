//! ICMP "port unreachable" messages, from the error queue of a datagram socket.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::task::Context;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::socket::ControlMessageOwned::{Ipv4RecvErr, Ipv6RecvErr};
use nix::sys::socket::{MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::sys;

/// Caps the reads of one turn, so that a flood of ICMP messages cannot starve the loop.
const BATCH: usize = 64;

/// An epoll set that is readable while the socket has a queued error. The set is needed because the
/// runtime cannot poll the socket itself for errors.
pub(super) struct RefusalWatch(AsyncFd<OwnedFd>);

impl RefusalWatch {
    pub(super) fn start(udp: &OwnedFd) -> io::Result<Self> {
        let errors = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        errors.add(udp, EpollEvent::new(EpollFlags::EPOLLERR, 0))?;
        let watch = Self(sys::watch(errors.0)?);
        set_error_queueing(udp, true).map(|()| watch)
    }

    pub(super) fn stop(self, udp: &OwnedFd) -> io::Result<()> {
        set_error_queueing(udp, false)
    }

    pub(super) fn is_ready(&self, cx: &mut Context<'_>) -> bool {
        self.0.poll_read_ready(cx).is_ready()
    }

    /// Adds the refused destinations to `refused`, and discards other errors.
    pub(super) fn read(&self, udp: &OwnedFd, refused: &mut Vec<SocketAddr>) {
        // `WouldBlock` makes the runtime wait for the next error.
        let _ = self.0.try_io(Interest::READABLE, |_| {
            for _ in 0..BATCH {
                refused.extend(next_error(udp).map_err(|_| ErrorKind::WouldBlock)?);
            }
            Ok(())
        });
    }
}

/// Sets whether the kernel keeps ICMP errors in the socket's error queue.
fn set_error_queueing(udp: &OwnedFd, is_on: bool) -> io::Result<()> {
    // An IPv4 socket rejects the IPv6 option.
    setsockopt(udp, sockopt::Ipv6RecvErr, &is_on)
        .or_else(|_| setsockopt(udp, sockopt::Ipv4RecvErr, &is_on))
        .map_err(io::Error::from)
}

/// Takes one error from the queue, and returns its destination if it is a refusal.
fn next_error(udp: &OwnedFd) -> nix::Result<Option<SocketAddr>> {
    let mut control = nix::cmsg_space!(libc::sock_extended_err, libc::sockaddr_in6);
    let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
    let message = recvmsg::<SockaddrStorage>(udp.as_raw_fd(), &mut [], Some(&mut control), flags)?;
    let is_refusal = message.cmsgs().into_iter().flatten().any(|part| {
        matches!(part, Ipv4RecvErr(error, _) | Ipv6RecvErr(error, _)
            if error.ee_errno.cast_signed() == libc::ECONNREFUSED)
    });
    Ok(message.address.filter(|_| is_refusal).and_then(|to| {
        let v4 = to.as_sockaddr_in().map(|v4| SocketAddr::from((v4.ip(), v4.port())));
        v4.or_else(|| to.as_sockaddr_in6().map(|v6| SocketAddr::from((v6.ip(), v6.port()))))
    }))
}
