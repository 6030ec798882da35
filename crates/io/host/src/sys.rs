//! The system calls that neither the standard library nor `nix` offers safely.
//!
//! Each function is a thin wrapper that is safe for all arguments. It takes sizes from the types,
//! returns errors as `io::Result`, and contains no policy.
#![allow(unsafe_code)] // the kernel's interface is C

use std::io;
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};

use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

fn check(result: libc::c_int) -> io::Result<libc::c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

/// Seconds east of UTC of the local time zone at `wall_s`.
pub(crate) fn utc_offset_s(wall_s: i64) -> i32 {
    let mut local = MaybeUninit::<libc::tm>::zeroed();
    // SAFETY: both pointers are valid for the call; localtime_r writes only `local`,
    // which all-zero bytes initialize should it fail.
    let offset = unsafe {
        libc::localtime_r(&wall_s, local.as_mut_ptr());
        local.assume_init().tm_gmtoff
    };
    i32::try_from(offset).unwrap_or(0)
}

/// Reads the time zone of the environment and `/etc/localtime` again.
pub(crate) fn reload_time_zone() {
    unsafe extern "C" {
        fn tzset();
    }
    // SAFETY: tzset takes nothing and locks glibc's own state.
    unsafe { tzset() }
}

/// Opens a pidfd, which becomes readable when the process exits.
///
/// For a child, `pid` is reliable only until the child has been reaped.
pub(crate) fn pidfd_open(pid: u32) -> io::Result<OwnedFd> {
    let pid = libc::c_long::from(pid);
    // SAFETY: the call has no pointer arguments.
    let fd = unsafe { libc::syscall(libc::SYS_pidfd_open, pid, 0_i64) };
    let fd = libc::c_int::try_from(fd).map_err(|_| io::Error::from_raw_os_error(libc::EBADF))?;
    // SAFETY: a non-negative result is a new descriptor that has no other owner.
    Ok(unsafe { OwnedFd::from_raw_fd(check(fd)?) })
}

/// Sends a signal through a pidfd, so that it cannot reach a process that has reused the pid.
pub(crate) fn pidfd_signal(process: BorrowedFd<'_>, signal: i32) -> io::Result<()> {
    let (fd, signal) = (libc::c_long::from(process.as_raw_fd()), libc::c_long::from(signal));
    let none = std::ptr::null::<libc::siginfo_t>();
    // SAFETY: the only pointer is the optional signal information, which is null.
    let done = unsafe { libc::syscall(libc::SYS_pidfd_send_signal, fd, signal, none, 0_i64) };
    if done < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// The first version of `struct pidfd_info` from `linux/pidfd.h`.
#[repr(C)]
#[derive(Default)]
struct PidfdInfo {
    mask: u64,
    group: u64,
    ids: [u32; 11],
    status: i32,
}

/// The wait(2) status of a process that its parent has reaped. Before Linux 6.15, only the parent
/// can get it.
pub(crate) fn pidfd_status(process: BorrowedFd<'_>) -> Option<i32> {
    const STATUS: u64 = 1 << 3;
    nix::ioctl_readwrite!(get_info, 0xff, 11, PidfdInfo);
    let mut info = PidfdInfo { mask: STATUS, ..PidfdInfo::default() };
    // SAFETY: the ioctl's request code holds the size of the structure, which is valid for the
    // call.
    unsafe { get_info(process.as_raw_fd(), &raw mut info) }.ok()?;
    (info.mask & STATUS != 0).then_some(info.status)
}

/// Sets a watchdog's timeout, and returns the timeout that the device has chosen.
pub(crate) fn set_watchdog_timeout(device: BorrowedFd<'_>, seconds: u32) -> io::Result<u32> {
    // `linux/watchdog.h`: WDIOC_SETTIMEOUT.
    nix::ioctl_readwrite!(set_timeout, b'W', 6, libc::c_int);
    let mut actual = libc::c_int::try_from(seconds).unwrap_or(libc::c_int::MAX);
    // SAFETY: `actual` is valid for the call, which reads and writes only that integer.
    unsafe { set_timeout(device.as_raw_fd(), &raw mut actual) }?;
    Ok(u32::try_from(actual).unwrap_or(0))
}

/// Registers `fd` with the runtime for reading.
pub(crate) fn watch(fd: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    watch_for(fd, Interest::READABLE)
}

/// Registers `fd` with the runtime for `interest` only.
pub(crate) fn watch_for(fd: OwnedFd, interest: Interest) -> io::Result<AsyncFd<OwnedFd>> {
    // SAFETY: an OwnedFd names the same open descriptor until it is dropped.
    unsafe { AsyncFd::register_with_interest(fd, interest) }.map_err(io::Error::from)
}

/// The calling thread's scheduling policy and static priority.
pub(crate) fn scheduler() -> io::Result<(i32, i32)> {
    let mut param = libc::sched_param { sched_priority: 0 };
    // SAFETY: `param` is valid for the call; 0 is the calling thread.
    let policy = check(unsafe { libc::sched_getscheduler(0) })?;
    // SAFETY: as above.
    check(unsafe { libc::sched_getparam(0, &mut param) })?;
    Ok((policy, param.sched_priority))
}

/// Gives the calling thread `SCHED_RR` with `priority`. Its children and new threads get the
/// default policy.
pub(crate) fn set_round_robin(priority: i32) -> io::Result<()> {
    let param = libc::sched_param { sched_priority: priority };
    let policy = libc::SCHED_RR | libc::SCHED_RESET_ON_FORK;
    // SAFETY: `param` is valid for the call; 0 is the calling thread.
    check(unsafe { libc::sched_setscheduler(0, policy, &param) }).map(drop)
}

/// Sets the calling thread's nice value, which the threads that it starts inherit.
pub(crate) fn set_nice(nice: i32) -> io::Result<()> {
    // SAFETY: the call takes no pointers; 0 is the calling thread.
    check(unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) }).map(drop)
}

/// The calling thread's permitted capabilities.
pub(crate) fn permitted_capabilities() -> io::Result<u64> {
    let header = CapabilityHeader::default();
    let mut data = [[0_u32; 3]; 2];
    // SAFETY: header and data have the layout of version 3: three u32 twice.
    let result = unsafe { libc::syscall(libc::SYS_capget, &header, data.as_mut_ptr()) };
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(u64::from(data[0][1]) | u64::from(data[1][1]) << 32)
}

#[repr(C)]
struct CapabilityHeader {
    version: u32,
    pid: libc::c_int,
}

impl Default for CapabilityHeader {
    /// Version 3 of the interface, for the calling thread.
    fn default() -> Self {
        Self { version: 0x2008_0522, pid: 0 }
    }
}

/// Sets the calling thread's effective, permitted and inheritable capabilities.
pub(crate) fn set_capabilities(effective: u64, permitted: u64, inheritable: u64) -> io::Result<()> {
    let header = CapabilityHeader::default();
    let half = |set: u64, high: bool| {
        let word = if high { set >> 32 } else { set & 0xffff_ffff };
        u32::try_from(word).expect("half of 64 bits fits 32")
    };
    let data = [false, true]
        .map(|high| [half(effective, high), half(permitted, high), half(inheritable, high)]);
    // SAFETY: header and data have the layout of version 3: three u32 twice.
    let result = unsafe { libc::syscall(libc::SYS_capset, &header, data.as_ptr()) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Drops capability `number` from the bounding set. Returns false if the kernel has no such
/// capability.
pub(crate) fn drop_bounding(number: u32) -> io::Result<bool> {
    let number = libc::c_ulong::from(number);
    // SAFETY: these prctl calls take plain numbers.
    let known = unsafe { libc::prctl(libc::PR_CAPBSET_READ, number, 0, 0, 0) };
    if known < 0 {
        return Ok(false);
    }
    // SAFETY: as above.
    check(unsafe { libc::prctl(libc::PR_CAPBSET_DROP, number, 0, 0, 0) }).map(|_| true)
}

/// Restores the default action of SIGCHLD. If the parent ignored the signal, children would be
/// reaped automatically and their exit status lost.
pub(crate) fn default_sigchld() {
    // SAFETY: SIG_DFL installs no handler code.
    unsafe { libc::signal(libc::SIGCHLD, libc::SIG_DFL) };
}

/// The process's umask.
pub(crate) fn umask() -> u32 {
    // SAFETY: umask cannot fail; it is set back at once. Called before threads start.
    unsafe {
        let mask = libc::umask(0o077);
        libc::umask(mask);
        mask
    }
}

/// A resource limit: soft and hard.
pub(crate) fn limit(resource: u32) -> io::Result<(u64, u64)> {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is valid for the call.
    check(unsafe { libc::getrlimit(resource, &mut limit) })?;
    Ok((limit.rlim_cur, limit.rlim_max))
}

/// Returns the allocator's free pages to the kernel. After a peak they lie between pages that are
/// in use, so the allocator would keep them for good.
pub(crate) fn trim_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: a plain number; memory in use is not touched.
    unsafe {
        libc::malloc_trim(0);
    }
}

/// The calling thread's nice value.
pub(crate) fn nice() -> i32 {
    // SAFETY: plain numbers. -1 is also a valid value; an error cannot happen for oneself.
    unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
}

/// The buffers for one `recvmmsg` call.
pub(crate) struct ReceiveBuffers {
    buffers: Vec<Box<[u8]>>,
}

/// A buffer for one small control message, with the alignment that the kernel requires.
#[repr(C, align(8))]
#[derive(Clone, Copy)]
struct ControlBuffer([u8; 64]);

impl ReceiveBuffers {
    /// Allocates `count` buffers of `size` bytes, each for a datagram or a GRO batch.
    pub(crate) fn new(count: usize, size: usize) -> Self {
        Self { buffers: (0..count).map(|_| vec![0; size].into_boxed_slice()).collect() }
    }

    /// Receives without waiting, and calls `deliver` for each datagram. GRO batches are split, and
    /// truncated messages are dropped. Returns whether more may be waiting.
    pub(crate) fn receive(
        &mut self,
        socket: BorrowedFd<'_>,
        mut deliver: impl FnMut(SocketAddr, &[u8]),
    ) -> io::Result<bool> {
        let count = self.buffers.len();
        // SAFETY: all-zero bytes are valid for these C structures.
        let mut names: Vec<libc::sockaddr_storage> = vec![unsafe { std::mem::zeroed() }; count];
        let mut controls = vec![ControlBuffer([0; 64]); count];
        let mut parts: Vec<libc::iovec> = self.buffers.iter_mut().map(|b| iovec_of(b)).collect();
        let mut headers = Vec::with_capacity(count);
        for ((name, control), part) in names.iter_mut().zip(&mut controls).zip(&mut parts) {
            let name_len = size_of::<libc::sockaddr_storage>();
            let mut header = message_header(name, name_len, std::slice::from_mut(part));
            header.msg_hdr.msg_control = std::ptr::from_mut(control).cast();
            header.msg_hdr.msg_controllen = size_of::<ControlBuffer>();
            headers.push(header);
        }
        let len = libc::c_uint::try_from(count).unwrap_or(0);
        // SAFETY: every header points to a live name, part, control and buffer of the stated sizes.
        let got = check(unsafe {
            libc::recvmmsg(
                socket.as_raw_fd(),
                headers.as_mut_ptr(),
                len,
                libc::MSG_DONTWAIT,
                std::ptr::null_mut(),
            )
        })?;
        let got = usize::try_from(got).unwrap_or(0);
        for ((header, name), buffer) in headers[..got].iter().zip(&names).zip(&self.buffers) {
            let Some(from) = address(name) else { continue };
            if header.msg_hdr.msg_flags & libc::MSG_TRUNC != 0 {
                continue;
            }
            let bytes = &buffer[..header.msg_len as usize];
            match gro_segment_len(&header.msg_hdr) {
                Some(each) => bytes.chunks(each).for_each(|datagram| deliver(from, datagram)),
                None => deliver(from, bytes),
            }
        }
        Ok(got == count)
    }
}

/// The length of the datagrams in a GRO batch, or `None` for a single datagram.
fn gro_segment_len(header: &libc::msghdr) -> Option<usize> {
    // SAFETY: the kernel filled the control buffer that `header` points to, which is live.
    unsafe {
        let mut at = libc::CMSG_FIRSTHDR(header);
        while !at.is_null() {
            if ((*at).cmsg_level, (*at).cmsg_type) == (libc::SOL_UDP, libc::UDP_GRO) {
                let len = libc::CMSG_DATA(at).cast::<libc::c_int>().read_unaligned();
                return usize::try_from(len).ok().filter(|len| *len > 0);
            }
            at = libc::CMSG_NXTHDR(header, at);
        }
    }
    None
}

/// Enables UDP GRO, with which the kernel delivers several datagrams in one buffer. Returns false
/// if the kernel does not support it.
pub(crate) fn enable_gro(socket: BorrowedFd<'_>) -> bool {
    set_option(socket, (libc::SOL_UDP, libc::UDP_GRO), 1).is_ok()
}

/// Sets "don't fragment" on all packets of a socket, and ignores the kernel's estimate of the path MTU.
///
/// # Errors
/// The socket is of the other address family.
pub fn forbid_fragmentation(socket: BorrowedFd<'_>, is_ipv6: bool) -> io::Result<()> {
    if !is_ipv6 {
        return set_option(socket, (libc::SOL_IP, libc::IP_MTU_DISCOVER), libc::IP_PMTUDISC_PROBE);
    }
    set_option(socket, (libc::SOL_IPV6, libc::IPV6_MTU_DISCOVER), libc::IPV6_PMTUDISC_PROBE)?;
    set_option(socket, (libc::SOL_IPV6, libc::IPV6_DONTFRAG), 1)
}

fn set_option(socket: BorrowedFd<'_>, (level, name): (i32, i32), value: i32) -> io::Result<()> {
    let len = libc::socklen_t::try_from(size_of_val(&value)).unwrap_or(0);
    // SAFETY: `value` is valid for the call and has the stated length.
    let done = unsafe {
        libc::setsockopt(socket.as_raw_fd(), level, name, std::ptr::from_ref(&value).cast(), len)
    };
    check(done).map(drop)
}

/// Whether no interface has this index. nix's `if_indextoname` does not report that case.
pub(crate) fn is_interface_gone(index: u32) -> bool {
    let mut name = [0; libc::IF_NAMESIZE];
    // SAFETY: the buffer has the size that the function requires.
    let found = unsafe { libc::if_indextoname(index, name.as_mut_ptr()) };
    let errno = io::Error::last_os_error().raw_os_error();
    found.is_null() && matches!(errno, Some(libc::ENXIO | libc::ENODEV))
}

/// Sends batches of datagrams in order with one system call, and returns how many batches the
/// kernel accepted.
///
/// A batch goes to one address. UDP GSO requires that all its datagrams have the same length,
/// except that the last may be shorter.
pub(crate) fn send_batches(
    socket: BorrowedFd<'_>,
    batches: &[(SocketAddr, &[Vec<u8>])],
) -> io::Result<usize> {
    let (mut names, lengths): (Vec<_>, Vec<_>) =
        batches.iter().map(|(to, _)| c_address(*to)).unzip();
    let mut controls = vec![ControlBuffer([0; 64]); batches.len()];
    // The kernel only reads what it sends, so the cast to a mutable pointer is nominal.
    let part =
        |b: &Vec<u8>| libc::iovec { iov_base: b.as_ptr().cast_mut().cast(), iov_len: b.len() };
    let mut parts: Vec<Vec<libc::iovec>> =
        batches.iter().map(|(_, batch)| batch.iter().map(part).collect()).collect();
    let mut headers = Vec::with_capacity(batches.len());
    for (index, (_, batch)) in batches.iter().enumerate() {
        let mut header = message_header(&mut names[index], lengths[index], &mut parts[index]);
        if batch.len() > 1 {
            set_gso_segment_len(&mut header.msg_hdr, &mut controls[index], batch[0].len());
        }
        headers.push(header);
    }
    let len = libc::c_uint::try_from(headers.len()).unwrap_or(libc::c_uint::MAX);
    // SAFETY: every header points to live names, parts, controls and datagrams of the stated sizes.
    let sent = check(unsafe {
        libc::sendmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), len, libc::MSG_DONTWAIT)
    })?;
    Ok(usize::try_from(sent).unwrap_or(0))
}

/// Adds the control message that makes the kernel split the payload into datagrams of `len` bytes.
fn set_gso_segment_len(header: &mut libc::msghdr, control: &mut ControlBuffer, len: usize) {
    let len = u16::try_from(len).unwrap_or(u16::MAX);
    let size = libc::c_uint::try_from(size_of_val(&len)).unwrap_or(0);
    header.msg_control = std::ptr::from_mut(control).cast();
    // SAFETY: plain arithmetic; the control buffer has room for one small
    // message and is aligned for its header.
    unsafe {
        header.msg_controllen = libc::CMSG_SPACE(size) as usize;
        let at = libc::CMSG_FIRSTHDR(header);
        (*at).cmsg_level = libc::SOL_UDP;
        (*at).cmsg_type = libc::UDP_SEGMENT;
        (*at).cmsg_len = libc::CMSG_LEN(size) as usize;
        libc::CMSG_DATA(at).cast::<u16>().write_unaligned(len);
    }
}

fn iovec_of(buffer: &mut [u8]) -> libc::iovec {
    libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: buffer.len() }
}

fn message_header(
    name: &mut libc::sockaddr_storage,
    name_len: usize,
    parts: &mut [libc::iovec],
) -> libc::mmsghdr {
    // SAFETY: all-zero bytes are a valid (empty) header.
    let mut header: libc::mmsghdr = unsafe { std::mem::zeroed() };
    header.msg_hdr.msg_name = std::ptr::from_mut(name).cast();
    header.msg_hdr.msg_namelen = libc::socklen_t::try_from(name_len).unwrap_or(0);
    header.msg_hdr.msg_iov = parts.as_mut_ptr();
    header.msg_hdr.msg_iovlen = parts.len();
    header
}

fn address(name: &libc::sockaddr_storage) -> Option<SocketAddr> {
    let at = std::ptr::from_ref(name);
    match i32::from(name.ss_family) {
        libc::AF_INET => {
            // SAFETY: sockaddr_storage is large and aligned enough for every family.
            let v4 = unsafe { &*at.cast::<libc::sockaddr_in>() };
            let ip = Ipv4Addr::from(u32::from_be(v4.sin_addr.s_addr));
            Some(SocketAddrV4::new(ip, u16::from_be(v4.sin_port)).into())
        }
        libc::AF_INET6 => {
            // SAFETY: as above.
            let v6 = unsafe { &*at.cast::<libc::sockaddr_in6>() };
            let ip = Ipv6Addr::from(v6.sin6_addr.s6_addr);
            let port = u16::from_be(v6.sin6_port);
            Some(SocketAddrV6::new(ip, port, v6.sin6_flowinfo, v6.sin6_scope_id).into())
        }
        _ => None,
    }
}

fn c_address(address: SocketAddr) -> (libc::sockaddr_storage, usize) {
    let c = socket2::SockAddr::from(address);
    // SAFETY: all-zero bytes are a valid storage, and `c` holds len() bytes of at most its size.
    unsafe {
        let mut storage: libc::sockaddr_storage = std::mem::zeroed();
        let to = std::ptr::from_mut(&mut storage).cast::<u8>();
        std::ptr::copy_nonoverlapping(c.as_ptr().cast::<u8>(), to, c.len() as usize);
        (storage, c.len() as usize)
    }
}
