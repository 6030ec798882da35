//! The socket of one link, with a send queue for each destination.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, SocketAddrV6, UdpSocket};
use std::os::fd::{AsFd, OwnedFd};
use std::task::Context;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::Link;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::overflow::Overflow;
use super::refusals::RefusalWatch;
use crate::sys::{self, ReceiveBuffers};

/// How many batches one system call sends.
const BATCHES_PER_CALL: usize = 16;
/// How many datagrams a batch may have. The kernel allows twice as many.
const MAX_BATCH_DATAGRAMS: usize = 64;
/// How many bytes a batch may have. This is below the size limit of an IP packet.
const MAX_BATCH_BYTES: usize = 60_000;
/// Only a datagram longer than this can be an MTU probe, because every IP network carries this
/// length.
const PROBE_MIN: usize = 548;
/// How many datagrams may be queued while the kernel's buffer is full. Further ones are dropped, as
/// the network might drop them.
const MAX_WAITING: usize = 4096;
/// A burst is flushed early when this many datagrams are queued for one destination, or
/// [`FLUSH_AT_TOTAL`] for all. The receivers can then process one part while the next is encrypted.
const FLUSH_AT_DESTINATION: usize = 96;
const FLUSH_AT_TOTAL: usize = 1024;
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Socket {
    /// Registered for reading only. The socket becomes writable after each sent datagram, which
    /// would wake the loop each time.
    udp: AsyncFd<OwnedFd>,
    /// The queue of each destination. Empty queues are kept for reuse.
    outgoing: BTreeMap<SocketAddr, VecDeque<Vec<u8>>>,
    /// The number of datagrams in all queues.
    waiting: usize,
    /// The destination of the datagram that was queued last.
    newest: Option<SocketAddr>,
    /// Whether the kernel supports GSO on this socket.
    uses_gso: bool,
    /// A duplicate of the socket that is registered for writing, while the kernel's buffer is full.
    full: Option<AsyncFd<OwnedFd>>,
    /// When each error number was last logged.
    reported: BTreeMap<Option<i32>, Mono>,
    /// Whether the core probes the MTU, in which case `EMSGSIZE` is expected.
    probes_mtu: bool,
    link_local: Option<SocketAddrV6>,
    /// The sockets to use while this one is full. `None` for knet, which cannot fill its socket
    /// because it sends only pings to a node that does not answer.
    overflow: Option<Overflow>,
    /// Set while the core watches for "port unreachable". The kernel then also reports each ICMP
    /// error as a failure of the next send or receive, whichever peer that is for.
    refusals: Option<RefusalWatch>,
}

impl Socket {
    pub(super) fn new(udp: UdpSocket, probes_mtu: bool) -> io::Result<Self> {
        udp.set_nonblocking(true)?;
        sys::enable_gro(udp.as_fd());
        let link_local = match udp.local_addr()? {
            SocketAddr::V6(address) if address.scope_id() != 0 => Some(address),
            _ => None,
        };
        Ok(Self {
            link_local,
            overflow: (!probes_mtu).then_some(Overflow::new(udp.local_addr()?)),
            refusals: None,
            udp: sys::watch(udp.into())?,
            outgoing: BTreeMap::new(),
            waiting: 0,
            newest: None,
            uses_gso: true,
            full: None,
            reported: BTreeMap::new(),
            probes_mtu,
        })
    }

    /// Whether the socket is readable, has an ICMP error, or is writable after it was full.
    pub(super) fn is_ready(&self, cx: &mut Context<'_>) -> bool {
        let is_writable = self
            .full
            .as_ref()
            .is_some_and(|watch_writable| watch_writable.poll_write_ready(cx).is_ready());
        let has_error = self.refusals.as_ref().is_some_and(|watch| watch.is_ready(cx));
        self.udp.poll_read_ready(cx).is_ready() || is_writable || has_error
    }

    pub(super) fn watch_refusals(&mut self, link: Link, is_on: bool) {
        if is_on == self.refusals.is_some() {
            return;
        }
        let udp = self.udp.get_ref();
        let changed = match self.refusals.take() {
            Some(watch) => watch.stop(udp),
            None => RefusalWatch::start(udp).map(|watch| self.refusals = Some(watch)),
        };
        if let Err(error) = changed {
            self.report(link, "change the reporting of ICMP errors", &error);
        }
    }

    pub(super) fn read_refusals(&self, refused: &mut Vec<SocketAddr>) {
        self.refusals.iter().for_each(|watch| watch.read(self.udp.get_ref(), refused));
    }

    pub(super) fn receive(
        &mut self,
        link: Link,
        buffers: &mut ReceiveBuffers,
        mut deliver: impl FnMut(SocketAddr, &[u8]),
    ) {
        let got = self.udp.try_io(Interest::READABLE, |udp| {
            match buffers.receive(udp.as_fd(), &mut deliver)? {
                true => Ok(()),
                // The socket is drained, so let the runtime wait for the next datagram.
                false => Err(ErrorKind::WouldBlock.into()),
            }
        });
        if let Some(error) = got.err().filter(|error| error.kind() != ErrorKind::WouldBlock)
            && self.refusals.is_none()
        {
            self.report(link, "receive", &error);
        }
    }

    /// The address of a link-local socket whose interface has been deleted. The socket stays bound
    /// to the old index, so it cannot use a recreated interface.
    pub(super) fn orphaned_address(&self) -> Option<SocketAddr> {
        self.link_local
            .filter(|address| sys::is_interface_gone(address.scope_id()))
            .map(SocketAddr::from)
    }

    pub(super) fn has_capacity(&self) -> bool {
        self.waiting < MAX_WAITING
    }

    /// Queues a datagram, and flushes if enough are queued. Returns how many datagrams were
    /// dropped.
    pub(super) fn queue(&mut self, link: Link, to: SocketAddr, datagram: Vec<u8>) -> u64 {
        let queue = self.outgoing.entry(to).or_default();
        queue.push_back(datagram);
        (self.waiting, self.newest) = (self.waiting + 1, Some(to));
        let is_flush_due = queue.len() >= FLUSH_AT_DESTINATION || self.waiting >= FLUSH_AT_TOTAL;
        if is_flush_due && self.full.is_none() { self.flush(link) } else { 0 }
    }

    /// Sends the queued datagrams until the kernel's buffer is full. Returns how many were dropped
    /// because of errors.
    pub(super) fn flush(&mut self, link: Link) -> u64 {
        let mut lost = 0;
        self.full = None;
        while self.waiting > 0 {
            let batches = next_batches(&mut self.outgoing, self.newest, self.uses_gso);
            let counts: Vec<_> = batches.iter().map(|(to, batch)| (*to, batch.len())).collect();
            let send = || sys::send_batches(self.udp.get_ref().as_fd(), &batches);
            // An ICMP error for an earlier datagram fails one send, so retry once.
            match send().or_else(|error| if self.refusals.is_some() { send() } else { Err(error) })
            {
                Ok(sent) => {
                    counts[..sent].iter().for_each(|(to, count)| self.drop_first(to, *count));
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    let Some(dropped) = self.divert(counts[0]) else {
                        self.full = self.watch_writable();
                        return lost;
                    };
                    lost += dropped;
                }
                Err(error) => lost += self.handle_send_error(link, counts[0], &error),
            }
        }
        debug_assert!(self.outgoing.values().all(VecDeque::is_empty), "`waiting` is exact");
        lost
    }

    /// Sends the first batch through its destination's overflow socket. Returns how many datagrams
    /// were dropped because that is full too, or `None` if the batch must wait for this socket.
    fn divert(&mut self, (to, count): (SocketAddr, usize)) -> Option<u64> {
        let overflow = self.overflow.as_mut().filter(|_| !to.ip().is_multicast())?;
        let batch = self.outgoing.get_mut(&to)?.make_contiguous().get(..count)?;
        let lost = match overflow.send(self.udp.get_ref(), to, batch) {
            Ok(()) => 0,
            Err(error) if error.kind() == ErrorKind::WouldBlock => count as u64,
            Err(_) => return None,
        };
        self.drop_first(&to, count);
        Some(lost)
    }

    fn drop_first(&mut self, to: &SocketAddr, count: usize) {
        if let Some(queue) = self.outgoing.get_mut(to) {
            queue.drain(..count);
            self.waiting -= count;
        }
    }

    /// Handles the failure of the first batch, and returns how many datagrams were dropped.
    ///
    /// If the error may come from GSO, the first datagram is retried alone. If that succeeds, GSO
    /// is switched off. Otherwise the datagram itself is at fault, and only it is dropped.
    fn handle_send_error(
        &mut self,
        link: Link,
        (to, count): (SocketAddr, usize),
        error: &io::Error,
    ) -> u64 {
        let gso_errors = [libc::EINVAL, libc::EIO, libc::EMSGSIZE, libc::EOPNOTSUPP];
        if count > 1 && error.raw_os_error().is_some_and(|number| gso_errors.contains(&number)) {
            let first = self.outgoing.get(&to).and_then(VecDeque::front);
            let batch = first.map(std::slice::from_ref).unwrap_or_default();
            if let Err(error) = sys::send_batches(self.udp.get_ref().as_fd(), &[(to, batch)]) {
                return self.handle_send_error(link, (to, 1), &error);
            }
            self.drop_first(&to, 1);
            self.uses_gso = false;
            return 0;
        }
        self.drop_first(&to, count);
        if !(self.probes_mtu && error.raw_os_error() == Some(libc::EMSGSIZE)) {
            self.report(link, &format!("send to {}", to.ip()), error);
        }
        count as u64
    }

    /// Registers the socket for writing. If that fails, the next turn retries the send.
    fn watch_writable(&self) -> Option<AsyncFd<OwnedFd>> {
        let socket = self.udp.get_ref().try_clone();
        socket.and_then(|socket| sys::watch_for(socket, Interest::WRITABLE)).ok()
    }

    /// Logs a failed operation, at most once per [`REPORT_INTERVAL`] for each error number.
    fn report(&mut self, link: Link, operation: &str, error: &io::Error) {
        let (number, now) = (error.raw_os_error(), crate::clock::mono());
        if self.reported.get(&number).is_none_or(|at| now - *at >= REPORT_INTERVAL) {
            self.reported.insert(number, now);
            tracing::warn!("Link {} cannot {operation}: {error}", link.0);
        }
    }
}

/// How many datagrams at the front of `queue` form one batch.
///
/// A batch crosses a virtual device unsegmented, whatever its MTU. A single long datagram may be an
/// MTU probe, so it is not batched with a shorter one.
fn batch_len(queue: &[Vec<u8>]) -> usize {
    let Some(first) = queue.first() else { return 0 };
    let (mut count, mut bytes) = (1, first.len());
    for datagram in &queue[1..] {
        bytes += datagram.len();
        let fits = (1..=first.len()).contains(&datagram.len()) && bytes <= MAX_BATCH_BYTES;
        let may_be_probe = count == 1 && first.len() > PROBE_MIN && datagram.len() < first.len();
        if count == MAX_BATCH_DATAGRAMS || !fits || may_be_probe {
            break;
        }
        count += 1;
        if datagram.len() < first.len() {
            break;
        }
    }
    count
}

/// The batches for one system call. The destination of the newest datagram comes last, because that
/// is often the token, and the other nodes should have their messages before it is passed on.
fn next_batches(
    outgoing: &mut BTreeMap<SocketAddr, VecDeque<Vec<u8>>>,
    newest: Option<SocketAddr>,
    uses_gso: bool,
) -> Vec<(SocketAddr, &[Vec<u8>])> {
    let (last, others): (Vec<_>, Vec<_>) =
        outgoing.iter_mut().partition(|(to, _)| Some(**to) == newest);
    let mut batches = Vec::new();
    for (to, queue) in others.into_iter().chain(last) {
        let mut rest = &*queue.make_contiguous();
        while !rest.is_empty() && batches.len() < BATCHES_PER_CALL {
            let (next, tail) = rest.split_at(if uses_gso { batch_len(rest) } else { 1 });
            batches.push((*to, next));
            rest = tail;
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(lens: &[usize]) -> VecDeque<Vec<u8>> {
        lens.iter().map(|len| vec![0; *len]).collect()
    }

    fn address(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn a_batch_has_equal_lengths_except_the_last() {
        let batch_len = |lens: &[usize]| batch_len(queue(lens).make_contiguous());
        assert_eq!(batch_len(&[9, 9, 9, 4, 4]), 4);
        assert_eq!(batch_len(&[9, 9, 10]), 2);
        assert_eq!(batch_len(&[4, 9]), 1);
        assert_eq!(batch_len(&[1400, 30]), 1);
        assert_eq!(batch_len(&[1400, 1400, 30]), 3);
        assert_eq!(batch_len(&[]), 0);
        assert_eq!(batch_len(&[100; 200]), MAX_BATCH_DATAGRAMS);
        assert_eq!(batch_len(&[50_000, 20_000]), 1);
    }

    #[test]
    fn the_receiver_of_the_newest_datagram_comes_last_and_each_queue_keeps_its_order() {
        let mut outgoing = BTreeMap::from([
            (address(1), queue(&[9, 9, 3])),
            (address(2), queue(&[3, 9])),
            (address(3), queue(&[])),
        ]);
        let mut plan = |newest, uses_gso| {
            let batches = next_batches(&mut outgoing, newest, uses_gso);
            let lens = |batch: &[Vec<u8>]| batch.iter().map(Vec::len).collect::<Vec<_>>();
            batches.iter().map(|(to, batch)| (to.port(), lens(batch))).collect::<Vec<_>>()
        };
        let first = (1, vec![9, 9, 3]);
        assert_eq!(plan(Some(address(1)), true), [(2, vec![3]), (2, vec![9]), first.clone()]);
        assert_eq!(plan(Some(address(2)), true), [first, (2, vec![3]), (2, vec![9])]);
        assert_eq!(plan(None, false).len(), 5);
    }
}
