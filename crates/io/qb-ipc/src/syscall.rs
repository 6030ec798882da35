//! Socket and process system calls, including the few that have no suitable safe wrapper.
#![allow(unsafe_code)]

use std::io::{self, IoSlice};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};

use nix::sys::socket::sockopt::{PassCred, PeerCredentials, RcvBuf, SndBuf};
use nix::sys::socket::{MsgFlags, UnixCredentials, getsockopt, sendmsg, setsockopt};
use sansio::edge::Credentials;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// The result of one `recvmsg`.
pub(crate) struct Received {
    /// The number of bytes received.
    pub(crate) len: usize,
    /// The sender, if `SO_PASSCRED` is set on the socket.
    pub(crate) sender: Option<Credentials>,
    /// The message was longer than the buffer.
    pub(crate) truncated: bool,
}

/// Receives without blocking. Any descriptors that accompany the message are closed, even if the
/// control buffer was too small for all of them. In that case, nix would return an error and leak
/// those that did fit.
pub(crate) fn receive(socket: impl AsFd, buffer: &mut [u8]) -> io::Result<Received> {
    receive_parts(socket, buffer, &mut Vec::new(), 0)
}

/// The length of the next datagram, which stays in the socket.
pub(crate) fn next_len(socket: impl AsFd) -> io::Result<usize> {
    let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_PEEK | MsgFlags::MSG_TRUNC;
    Ok(nix::sys::socket::recv(socket.as_fd().as_raw_fd(), &mut [], flags)?)
}

/// Receives without blocking. The message fills `header` first, and up to `max_body_len` further
/// bytes are appended to `body`, which is not zeroed beforehand.
pub(crate) fn receive_parts(
    socket: impl AsFd,
    header: &mut [u8],
    body: &mut Vec<u8>,
    max_body_len: usize,
) -> io::Result<Received> {
    body.reserve(max_body_len);
    let spare = &mut body.spare_capacity_mut()[..max_body_len];
    let mut parts = [
        libc::iovec { iov_base: header.as_mut_ptr().cast(), iov_len: header.len() },
        libc::iovec { iov_base: spare.as_mut_ptr().cast(), iov_len: max_body_len },
    ];
    let mut control = [0_u64; 8];
    // SAFETY: zeroes are a valid message header; the fields are set below.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    message.msg_iov = parts.as_mut_ptr();
    message.msg_iovlen = parts.len();
    message.msg_control = control.as_mut_ptr().cast();
    message.msg_controllen = size_of_val(&control);
    let flags = libc::MSG_DONTWAIT | libc::MSG_CMSG_CLOEXEC;
    // SAFETY: all buffers have the lengths that the header states, and outlive the call.
    let len = unsafe { libc::recvmsg(socket.as_fd().as_raw_fd(), &raw mut message, flags) };
    let len = usize::try_from(len).map_err(|_| io::Error::last_os_error())?;
    // SAFETY: the kernel has written the bytes beyond `header` to the spare capacity.
    unsafe { body.set_len(body.len() + len.saturating_sub(header.len())) };
    let truncated = message.msg_flags & libc::MSG_TRUNC != 0;
    Ok(Received { len, sender: sender_of(&message), truncated })
}

/// Returns the credentials in the control messages, and closes any descriptors in them.
fn sender_of(message: &libc::msghdr) -> Option<Credentials> {
    let mut sender = None;
    // SAFETY: the kernel has filled in the control buffer, and the macros stay within it. Payloads
    // are read unaligned, and only up to the length in their header.
    unsafe {
        let mut item = libc::CMSG_FIRSTHDR(message);
        while let Some(header) = item.as_ref() {
            let data = libc::CMSG_DATA(header);
            if header.cmsg_level == libc::SOL_SOCKET && header.cmsg_type == libc::SCM_CREDENTIALS {
                sender = Some(credentials(data.cast::<libc::ucred>().read_unaligned().into()));
            } else if header.cmsg_level == libc::SOL_SOCKET && header.cmsg_type == libc::SCM_RIGHTS
            {
                let bytes = header.cmsg_len - libc::CMSG_LEN(0) as usize;
                for i in 0..bytes / size_of::<RawFd>() {
                    close_received(data.cast::<RawFd>().add(i).read_unaligned());
                }
            }
            item = libc::CMSG_NXTHDR(message, header);
        }
    }
    sender
}

/// Sends all parts as one message, without blocking and without raising SIGPIPE.
pub(crate) fn send(socket: impl AsFd, parts: &[&[u8]]) -> io::Result<usize> {
    let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
    let mut slices = [IoSlice::new(&[]), IoSlice::new(&[])];
    assert!(parts.len() <= slices.len(), "a message has a header and a body");
    for (slice, part) in slices.iter_mut().zip(parts) {
        *slice = IoSlice::new(part);
    }
    let fd = socket.as_fd().as_raw_fd();
    Ok(sendmsg::<()>(fd, &slices[..parts.len()], &[], flags, None)?)
}

/// The credentials with which the peer of a stream socket called `connect` or `listen`.
pub(crate) fn peer_credentials(socket: impl AsFd) -> io::Result<Credentials> {
    Ok(credentials(getsockopt(&socket, PeerCredentials)?))
}

/// The supplementary groups with which the peer of a stream socket connected.
pub(crate) fn peer_groups(socket: impl AsFd) -> io::Result<Vec<u32>> {
    let mut groups = vec![0_u32; 32];
    loop {
        let buffer_len = groups.len() * size_of::<u32>();
        let mut len = libc::socklen_t::try_from(buffer_len).map_err(io::Error::other)?;
        // SAFETY: the buffer has `len` bytes, and the kernel writes no more.
        let result = unsafe {
            libc::getsockopt(
                socket.as_fd().as_raw_fd(),
                libc::SOL_SOCKET,
                libc::SO_PEERGROUPS,
                groups.as_mut_ptr().cast(),
                &raw mut len,
            )
        };
        let count = len as usize / size_of::<u32>();
        if result == 0 {
            groups.truncate(count);
            return Ok(groups);
        }
        let error = io::Error::last_os_error();
        if error.raw_os_error() != Some(libc::ERANGE) || count <= groups.len() {
            return Err(error);
        }
        groups.resize(count, 0);
    }
}

/// Sets `SO_PASSCRED`, with which the kernel attaches the sender's credentials to each message.
pub(crate) fn set_pass_credentials(socket: &impl AsFd, on: bool) -> io::Result<()> {
    Ok(setsockopt(socket, PassCred, &on)?)
}

/// Enlarges the socket buffers for messages of `max` bytes if necessary, as libqb does. The kernel
/// doubles the value, and caps it at its own limit.
pub(crate) fn set_buffer_sizes(socket: &impl AsFd, max: usize) -> io::Result<()> {
    if getsockopt(socket, SndBuf)? <= max {
        setsockopt(socket, SndBuf, &max)?;
    }
    if getsockopt(socket, RcvBuf)? <= max {
        setsockopt(socket, RcvBuf, &max)?;
    }
    Ok(())
}

/// Whether a process with this ID exists. Any error other than `ESRCH` counts as yes.
pub(crate) fn process_exists(pid: u32) -> bool {
    let Ok(pid) = i32::try_from(pid) else { return false };
    pid > 0
        && nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), None) != Err(nix::Error::ESRCH)
}

/// Registers a descriptor with tokio for read readiness.
pub(crate) fn readable(fd: impl Into<OwnedFd>) -> io::Result<AsyncFd<OwnedFd>> {
    // SAFETY: the descriptor is owned, so it stays open and unchanged while the `AsyncFd` holds it.
    let registered = unsafe { AsyncFd::register_with_interest(fd.into(), Interest::READABLE) };
    registered.map_err(io::Error::from)
}

fn credentials(c: UnixCredentials) -> Credentials {
    Credentials { pid: c.pid().cast_unsigned(), uid: c.uid(), gid: c.gid() }
}

fn close_received(fd: RawFd) {
    // SAFETY: the kernel has just created this descriptor, and nothing else owns it.
    drop(unsafe { OwnedFd::from_raw_fd(fd) });
}
