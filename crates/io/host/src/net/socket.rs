//! One datagram socket with its queues.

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
use crate::sys::{self, Batch};

/// Rows that one system call sends.
const SENT: usize = 16;
/// Datagrams of a row; the kernel takes twice as many.
const ROW: usize = 64;
/// Bytes of a row, below what an IP packet holds.
const ROW_BYTES: usize = 60_000;
/// Every IP network carries datagrams of this length, so no MTU probe is as short.
const PROBE_MIN: usize = 548;
/// Datagrams that wait while the kernel's buffer is full; more are lost, as the network may.
const WAITING_MAX: usize = 4096;
/// A burst is handed to the kernel in parts of so many datagrams, for one receiver or for all. Its
/// receivers can then work on one part while the next is encrypted.
const PART: usize = 96;
const PART_OF_ALL: usize = 1024;
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Socket {
    /// Watched for what can be read: the kernel has room again after each datagram
    /// that has left, and that would wake the loop each time.
    udp: AsyncFd<OwnedFd>,
    /// By receiver; what is empty stays, as its receiver does.
    outgoing: BTreeMap<SocketAddr, VecDeque<Vec<u8>>>,
    waiting: usize,
    /// The receiver of the datagram that was queued last.
    newest: Option<SocketAddr>,
    /// Whether the kernel cuts rows for this socket.
    rows: bool,
    /// The same socket, watched for room, since a send found the kernel's buffer full.
    full: Option<AsyncFd<OwnedFd>>,
    /// When each error number was last logged.
    reported: BTreeMap<Option<i32>, Mono>,
    /// Whether the core probes the MTU, so that a datagram that is too long is no fault.
    probes_mtu: bool,
    link_local: Option<SocketAddrV6>,
    /// Knet has none, because it sends only pings to a node that does not answer.
    overflow: Option<Overflow>,
    /// While this is set, each ICMP error also fails the next send or receive, whatever its peer.
    refusals: Option<RefusalWatch>,
}

impl Socket {
    pub(super) fn new(udp: UdpSocket, probes_mtu: bool) -> io::Result<Self> {
        udp.set_nonblocking(true)?;
        sys::receive_in_rows(udp.as_fd());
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
            rows: true,
            full: None,
            reported: BTreeMap::new(),
            probes_mtu,
        })
    }

    /// Whether it can be read, or written again after it was full.
    pub(super) fn is_ready(&self, cx: &mut Context<'_>) -> bool {
        let has_room = self.full.as_ref().is_some_and(|room| room.poll_write_ready(cx).is_ready());
        let has_error = self.refusals.as_ref().is_some_and(|watch| watch.is_ready(cx));
        self.udp.poll_read_ready(cx).is_ready() || has_room || has_error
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
        batch: &mut Batch,
        mut take: impl FnMut(SocketAddr, &[u8]),
    ) {
        let got = self.udp.try_io(Interest::READABLE, |udp| {
            match batch.receive(udp.as_fd(), &mut take)? {
                true => Ok(()),
                // All was taken: the runtime tells of what comes next.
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
    /// to that interface's number, so it cannot use one that is created again.
    pub(super) fn orphaned_address(&self) -> Option<SocketAddr> {
        self.link_local.filter(|it| sys::is_interface_gone(it.scope_id())).map(SocketAddr::from)
    }

    pub(super) fn has_room(&self) -> bool {
        self.waiting < WAITING_MAX
    }

    /// Queues a datagram, and returns how many were given up if that has completed a part.
    pub(super) fn queue(&mut self, link: Link, to: SocketAddr, datagram: Vec<u8>) -> u64 {
        let queue = self.outgoing.entry(to).or_default();
        queue.push_back(datagram);
        (self.waiting, self.newest) = (self.waiting + 1, Some(to));
        let is_part = queue.len() >= PART || self.waiting >= PART_OF_ALL;
        if is_part && self.full.is_none() { self.flush(link) } else { 0 }
    }

    /// How many datagrams were given up because of an error.
    pub(super) fn flush(&mut self, link: Link) -> u64 {
        let mut lost = 0;
        self.full = None;
        while self.waiting > 0 {
            let rows = next_rows(&mut self.outgoing, self.newest, self.rows);
            let counts: Vec<_> = rows.iter().map(|(to, row)| (*to, row.len())).collect();
            let send = || sys::send_rows(self.udp.get_ref().as_fd(), &rows);
            match send().or_else(|error| if self.refusals.is_some() { send() } else { Err(error) })
            {
                Ok(sent) => {
                    counts[..sent].iter().for_each(|(to, count)| self.drop_first(to, *count));
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    let Some(given_up) = self.divert(counts[0]) else {
                        self.full = self.room();
                        return lost;
                    };
                    lost += given_up;
                }
                Err(error) => lost += self.not_sent(link, counts[0], &error),
            }
        }
        lost
    }

    /// Sends the first row through its destination's own socket, and returns how many datagrams
    /// were lost because that is full too. `None` if the row must wait for this socket.
    fn divert(&mut self, (to, count): (SocketAddr, usize)) -> Option<u64> {
        let overflow = self.overflow.as_mut().filter(|_| !to.ip().is_multicast())?;
        let row = self.outgoing.get_mut(&to)?.make_contiguous().get(..count)?;
        let lost = match overflow.send(self.udp.get_ref(), to, row) {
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

    /// The first row has failed. If its first datagram can be sent alone, the kernel does not cut
    /// rows. Otherwise that datagram is too long, and only it is lost.
    fn not_sent(&mut self, link: Link, (to, count): (SocketAddr, usize), error: &io::Error) -> u64 {
        let refusals = [libc::EINVAL, libc::EIO, libc::EMSGSIZE, libc::EOPNOTSUPP];
        if count > 1 && error.raw_os_error().is_some_and(|number| refusals.contains(&number)) {
            let first = self.outgoing.get(&to).and_then(VecDeque::front);
            let row = first.map(std::slice::from_ref).unwrap_or_default();
            if let Err(error) = sys::send_rows(self.udp.get_ref().as_fd(), &[(to, row)]) {
                return self.not_sent(link, (to, 1), &error);
            }
            self.drop_first(&to, 1);
            self.rows = false;
            return 0;
        }
        self.drop_first(&to, count);
        if !(self.probes_mtu && error.raw_os_error() == Some(libc::EMSGSIZE)) {
            self.report(link, &format!("send to {}", to.ip()), error);
        }
        count as u64
    }

    /// Tells when the kernel has room. Without it the next turn tries again.
    fn room(&self) -> Option<AsyncFd<OwnedFd>> {
        let socket = self.udp.get_ref().try_clone();
        socket.and_then(|socket| sys::watch_for(socket, Interest::WRITABLE)).ok()
    }

    fn report(&mut self, link: Link, what: &str, error: &io::Error) {
        let (number, now) = (error.raw_os_error(), crate::clock::mono());
        if self.reported.get(&number).is_none_or(|at| now - *at >= REPORT_INTERVAL) {
            self.reported.insert(number, now);
            tracing::warn!("Link {} cannot {what}: {error}", link.0);
        }
    }
}

/// How many datagrams from the first on the kernel may send as one. A row crosses a virtual device
/// uncut, whatever its MTU, so a single datagram, which may be an MTU probe, takes no shorter one.
fn row(queue: &[Vec<u8>]) -> usize {
    let Some(first) = queue.first() else { return 0 };
    let (mut count, mut bytes) = (1, first.len());
    for datagram in &queue[1..] {
        bytes += datagram.len();
        let fits = (1..=first.len()).contains(&datagram.len()) && bytes <= ROW_BYTES;
        let may_be_probe = count == 1 && first.len() > PROBE_MIN && datagram.len() < first.len();
        if count == ROW || !fits || may_be_probe {
            break;
        }
        count += 1;
        if datagram.len() < first.len() {
            break;
        }
    }
    count
}

/// The rows for one system call. The receiver of the newest datagram comes last: that is often the
/// token, and the other nodes should have their messages before it is passed on.
fn next_rows(
    outgoing: &mut BTreeMap<SocketAddr, VecDeque<Vec<u8>>>,
    newest: Option<SocketAddr>,
    in_rows: bool,
) -> Vec<(SocketAddr, &[Vec<u8>])> {
    let (last, others): (Vec<_>, Vec<_>) =
        outgoing.iter_mut().partition(|(to, _)| Some(**to) == newest);
    let mut rows = Vec::new();
    for (to, queue) in others.into_iter().chain(last) {
        let mut rest = &*queue.make_contiguous();
        while !rest.is_empty() && rows.len() < SENT {
            let (next, behind) = rest.split_at(if in_rows { row(rest) } else { 1 });
            rows.push((*to, next));
            rest = behind;
        }
    }
    rows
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
    fn a_row_has_one_length_and_a_shorter_end() {
        let row = |lens: &[usize]| row(queue(lens).make_contiguous());
        assert_eq!(row(&[9, 9, 9, 4, 4]), 4);
        assert_eq!(row(&[9, 9, 10]), 2);
        assert_eq!(row(&[4, 9]), 1);
        assert_eq!(row(&[1400, 30]), 1);
        assert_eq!(row(&[1400, 1400, 30]), 3);
        assert_eq!(row(&[]), 0);
        assert_eq!(row(&[100; 200]), ROW);
        assert_eq!(row(&[50_000, 20_000]), 1);
    }

    #[test]
    fn the_receiver_of_the_newest_datagram_comes_last_and_each_queue_keeps_its_order() {
        let mut outgoing = BTreeMap::from([
            (address(1), queue(&[9, 9, 3])),
            (address(2), queue(&[3, 9])),
            (address(3), queue(&[])),
        ]);
        let mut plan = |newest, in_rows| {
            let rows = next_rows(&mut outgoing, newest, in_rows);
            let lens = |row: &[Vec<u8>]| row.iter().map(Vec::len).collect::<Vec<_>>();
            rows.iter().map(|(to, row)| (to.port(), lens(row))).collect::<Vec<_>>()
        };
        let first = (1, vec![9, 9, 3]);
        assert_eq!(plan(Some(address(1)), true), [(2, vec![3]), (2, vec![9]), first.clone()]);
        assert_eq!(plan(Some(address(2)), true), [first, (2, vec![3]), (2, vec![9])]);
        assert_eq!(plan(None, false).len(), 5);
    }
}
