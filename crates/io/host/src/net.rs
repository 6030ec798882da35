//! The daemon's datagram sockets (links).
//!
//! Received in batches and handed on one by one; sent in batches at the end of
//! each drain, in order for each receiver. A *row* is what goes to one receiver
//! in one piece: datagrams of one length, of which the last may be shorter. The
//! network sees the datagrams; the kernel's path is gone once for the row.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::task::{Context, Poll};

use sansio::edge::Link;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::Network;
use crate::protection::{Protection, Seam};
use crate::sys::{self, Batch};

/// The longest datagram.
const DATAGRAM_MAX: usize = 65_535;
/// Datagrams, or rows, that one system call receives.
const RECEIVED: usize = 4;
/// Rows that one system call sends.
const SENT: usize = 16;
/// Datagrams of a row; the kernel takes twice as many.
const ROW: usize = 64;
/// Bytes of a row, below what an IP packet holds.
const ROW_BYTES: usize = 60_000;
/// Datagrams that wait while the kernel's buffer is full; more are lost, as the network may.
const WAITING_MAX: usize = 1024;

/// A datagram with where it came from.
pub(crate) struct Datagram {
    pub(crate) link: Link,
    pub(crate) from: SocketAddr,
    pub(crate) bytes: Vec<u8>,
}

/// The daemon's sockets, in the order of its configuration.
pub(crate) struct Links {
    sockets: Vec<Socket>,
    network: Option<Network>,
    /// Why there are no sockets now.
    missing: Option<String>,
    batch: Batch,
    /// Where clear bytes end and sealed ones begin.
    pub(crate) seam: Seam,
    /// Datagrams that the kernel would not take, since the start.
    pub(crate) lost: u64,
}

struct Socket {
    /// Watched for what can be read: the kernel has room again after each datagram
    /// that has left, and that would wake the loop each time.
    udp: AsyncFd<OwnedFd>,
    /// By receiver; what is empty stays, as its receiver does.
    outgoing: BTreeMap<SocketAddr, VecDeque<Vec<u8>>>,
    waiting: usize,
    /// Who is to get what was queued last.
    newest: Option<SocketAddr>,
    /// Whether the kernel cuts rows for this socket.
    rows: bool,
    /// The same socket, watched for room, since a send found the kernel's buffer full.
    full: Option<AsyncFd<OwnedFd>>,
    /// Errors are reported when they change, not for each datagram.
    reported: Option<i32>,
}

/// Why there are no links.
pub(crate) enum NotOpen {
    System(io::Error),
    /// Their sockets cannot be bound.
    Refused(String),
}

impl Links {
    /// Takes the sockets that are bound, or binds those of the network if it is there.
    pub(crate) fn open(
        bound: Vec<std::net::UdpSocket>,
        network: Option<Network>,
        protection: Option<Box<dyn Protection>>,
    ) -> Result<Self, NotOpen> {
        let missing = network.as_ref().and_then(|network| (network.is_there)().err());
        let bound = match &network {
            Some(network) if missing.is_none() => (network.bind)().map_err(NotOpen::Refused)?,
            _ => bound,
        };
        let count = if bound.is_empty() && network.is_none() { 0 } else { RECEIVED };
        let sockets = sockets(bound).map_err(NotOpen::System)?;
        let batch = Batch::new(count, DATAGRAM_MAX);
        Ok(Self { sockets, network, missing, batch, seam: Seam::new(protection), lost: 0 })
    }

    /// Why there are no sockets; None when there are.
    pub(crate) fn missing(&self) -> Option<String> {
        self.missing.clone()
    }

    /// Follows the network: whether it is there now and why not, if that has changed.
    pub(crate) fn look(&mut self) -> Option<(bool, String)> {
        let network = self.network.clone()?;
        match ((network.is_there)(), &self.missing) {
            (Ok(()), None) | (Err(_), Some(_)) => None,
            (Err(why), None) => {
                self.sockets.clear();
                self.missing = Some(why.clone());
                Some((false, why))
            }
            (Ok(()), Some(_)) => {
                let bound = (network.bind)().and_then(|s| sockets(s).map_err(|e| e.to_string()));
                match bound {
                    Ok(sockets) => {
                        (self.sockets, self.missing) = (sockets, None);
                        Some((true, String::new()))
                    }
                    // Tried again at the next look.
                    Err(why) => {
                        tracing::warn!(
                            "The network interface is up, but cannot be used yet: {why}"
                        );
                        None
                    }
                }
            }
        }
    }

    /// Whether a socket can be read, or one with waiting datagrams written.
    pub(crate) fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut ready = false;
        for socket in &self.sockets {
            ready |= socket.udp.poll_read_ready(cx).is_ready();
            let full = socket.full.as_ref();
            ready |= full.is_some_and(|room| room.poll_write_ready(cx).is_ready());
        }
        if ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Up to one batch from each socket, in the clear; what is refused is gone.
    pub(crate) fn receive(&mut self) -> Vec<Datagram> {
        let mut all = Vec::new();
        for (index, socket) in self.sockets.iter_mut().enumerate() {
            let link = Link(u8::try_from(index).unwrap_or(u8::MAX));
            let (batch, seam) = (&mut self.batch, &mut self.seam);
            let mut take = |from: SocketAddr, bytes: &[u8]| {
                let bytes = seam.open(from, bytes.to_vec());
                all.extend(bytes.map(|bytes| Datagram { link, from, bytes }));
            };
            let got = socket.udp.try_io(Interest::READABLE, |udp| {
                match batch.receive(udp.as_fd(), &mut take)? {
                    true => Ok(()),
                    // All was taken: the runtime tells of what comes next.
                    false => Err(ErrorKind::WouldBlock.into()),
                }
            });
            match got {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => socket.report(link, "receive", &error),
            }
        }
        all
    }

    /// Queues a clear datagram for [`Links::flush`].
    pub(crate) fn send(&mut self, link: Link, to: SocketAddr, bytes: Vec<u8>) {
        match self.sockets.get_mut(usize::from(link.0)) {
            Some(socket) if socket.waiting < WAITING_MAX => match self.seam.seal(to, bytes) {
                Some(sealed) => {
                    socket.waiting += 1;
                    socket.newest = Some(to);
                    socket.outgoing.entry(to).or_default().push_back(sealed);
                }
                None => self.lost += 1,
            },
            Some(_) => self.lost += 1,
            None if self.missing.is_some() => self.lost += 1,
            None => {
                self.lost += 1;
                tracing::error!("Cannot send on link {}: no such link", link.0);
            }
        }
    }

    /// Hands what is queued to the kernel, as far as it takes it. The socket for
    /// single nodes is the first, and the last here: a token that overtakes the
    /// messages before it has them asked for again.
    pub(crate) fn flush(&mut self) {
        for (index, socket) in self.sockets.iter_mut().enumerate().rev() {
            let link = Link(u8::try_from(index).unwrap_or(u8::MAX));
            if socket.waiting > 0 {
                self.lost += socket.flush(link);
            }
        }
    }
}

/// Datagrams from the first on that go in one row.
fn row(queue: &[Vec<u8>]) -> usize {
    let Some(first) = queue.first() else { return 0 };
    let (mut count, mut bytes) = (1, first.len());
    for datagram in &queue[1..] {
        bytes += datagram.len();
        let fits = (1..=first.len()).contains(&datagram.len()) && bytes <= ROW_BYTES;
        if count == ROW || !fits {
            break;
        }
        count += 1;
        if datagram.len() < first.len() {
            break;
        }
    }
    count
}

/// What one system call is to send. Who got the newest datagram, a token often,
/// comes last: he passes it on to others, who should have the messages by then.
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

fn sockets(bound: Vec<std::net::UdpSocket>) -> io::Result<Vec<Socket>> {
    let socket = |udp: std::net::UdpSocket| {
        udp.set_nonblocking(true)?;
        sys::receive_in_rows(udp.as_fd());
        Ok(Socket::new(sys::watch(udp.into())?))
    };
    bound.into_iter().map(socket).collect()
}

impl Socket {
    fn new(udp: AsyncFd<OwnedFd>) -> Self {
        let outgoing = BTreeMap::new();
        Self { udp, outgoing, waiting: 0, newest: None, rows: true, full: None, reported: None }
    }

    /// How many datagrams were given up because of an error.
    fn flush(&mut self, link: Link) -> u64 {
        let mut lost = 0;
        self.full = None;
        while self.waiting > 0 {
            let rows = next_rows(&mut self.outgoing, self.newest, self.rows);
            let counts: Vec<_> = rows.iter().map(|(to, row)| (*to, row.len())).collect();
            match sys::send_rows(self.udp.get_ref().as_fd(), &rows) {
                Ok(sent) => {
                    counts[..sent].iter().for_each(|(to, count)| self.drop_first(to, *count));
                    self.reported = None;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    self.full = self.room();
                    return lost;
                }
                Err(error) => lost += self.not_sent(link, counts[0], &error),
            }
        }
        lost
    }

    fn drop_first(&mut self, to: &SocketAddr, count: usize) {
        if let Some(queue) = self.outgoing.get_mut(to) {
            queue.drain(..count);
            self.waiting -= count;
        }
    }

    /// The first row is to blame. Where the kernel does not cut rows, its
    /// datagrams are tried again one by one; else they are lost.
    fn not_sent(&mut self, link: Link, (to, count): (SocketAddr, usize), error: &io::Error) -> u64 {
        let refusals = [libc::EINVAL, libc::EIO, libc::EMSGSIZE, libc::EOPNOTSUPP];
        if count > 1 && error.raw_os_error().is_some_and(|number| refusals.contains(&number)) {
            self.rows = false;
            return 0;
        }
        self.drop_first(&to, count);
        self.report(link, "send", error);
        count as u64
    }

    /// Tells when the kernel has room. Without it the next turn tries again.
    fn room(&self) -> Option<AsyncFd<OwnedFd>> {
        let socket = self.udp.get_ref().try_clone();
        socket.and_then(|socket| sys::watch_for(socket, Interest::WRITABLE)).ok()
    }

    fn report(&mut self, link: Link, what: &str, error: &io::Error) {
        let number = error.raw_os_error();
        if self.reported != number {
            self.reported = number;
            tracing::warn!("Link {} cannot {what}: {error}", link.0);
        }
    }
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
        assert_eq!(row(&[]), 0);
        assert_eq!(row(&[100; 200]), ROW);
        assert_eq!(row(&[50_000, 20_000]), 1);
    }

    #[test]
    fn who_gets_the_newest_comes_last_and_each_gets_his_in_order() {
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

    fn links(socket: std::net::UdpSocket) -> Links {
        Links::open(vec![socket], None, None).unwrap_or_else(|_| panic!("no links"))
    }

    #[tokio::test]
    async fn rows_arrive_as_the_datagrams_that_were_sent() {
        let bind = || std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let (from, to) = (bind(), bind());
        let address = to.local_addr().unwrap();
        let mut sender = links(from);
        let mut receiver = links(to);
        let sent: Vec<Vec<u8>> =
            [1400, 1400, 1400, 70, 0, 9, 70].iter().map(|len| vec![7; *len]).collect();
        for datagram in &sent {
            sender.send(Link(0), address, datagram.clone());
        }
        sender.flush();
        let mut received = Vec::new();
        while received.len() < sent.len() {
            std::future::poll_fn(|cx| receiver.poll_ready(cx)).await;
            received.extend(receiver.receive().into_iter().map(|datagram| datagram.bytes));
        }
        assert_eq!(received, sent);
    }
}
