//! Local connections between the processes of one node.
//!
//! Each direction is a bounded queue, like a shared-memory ring or a socket buffer. The sender gets
//! `Blocked` at the high-water mark and `Writable` at the low-water mark. A message that exceeds
//! the bound closes the connection. When one side closes or dies, the other side reads the queued
//! messages before it gets `Closed`.

use std::collections::{BTreeMap, VecDeque};

use sansio::edge::{Conn, Frame};
use sansio::observe::Node;

/// Identifies one incarnation of a daemon on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pid {
    pub(crate) node: Node,
    /// The index in the stack's list of daemons.
    pub(crate) slot: usize,
    /// The incarnation number, unique on the node. The trace shows it as `life N`.
    pub(crate) life: u64,
}

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) pid: Pid,
    pub(crate) conn: Conn,
}

/// One direction of a connection.
#[derive(Debug, Default)]
pub(crate) struct Flow {
    pub(crate) queue: VecDeque<Frame>,
    /// Whether the next transfer has been scheduled.
    pub(crate) scheduled: bool,
    /// Whether the sender has received `Blocked` and no `Writable` since.
    pub(crate) blocked: bool,
    /// Set when the sender has exited or closed. The receiver gets this reason once the queue is
    /// empty.
    pub(crate) close_reason: Option<String>,
}

/// A connection: end 0 is the client, end 1 the server; flow 0 goes from the
/// client to the server.
#[derive(Debug)]
pub(crate) struct LocalConnection {
    pub(crate) ends: [Endpoint; 2],
    pub(crate) flows: [Flow; 2],
    /// Flow control: the server holds the client's requests back.
    pub(crate) held: bool,
}

/// All connections of a world.
#[derive(Debug)]
pub(crate) struct LocalConnections {
    bound: usize,
    last_id: u64,
    all: BTreeMap<u64, LocalConnection>,
    index: BTreeMap<(Pid, Conn), (u64, usize)>,
}

/// The result of [`LocalConnections::push`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PushResult {
    /// The message was queued, or discarded because the connection is closing.
    Accepted,
    /// The message was queued, and the caller must send `Blocked` to the sender.
    NowBlocked,
    /// The queue is full, and the caller must drop the connection.
    Overflow,
}

impl LocalConnections {
    /// Each queue holds `bound` messages, but at least 4.
    pub(crate) fn new(bound: usize) -> Self {
        Self { bound: bound.max(4), last_id: 0, all: BTreeMap::new(), index: BTreeMap::new() }
    }

    /// Changes the bound of all queues. Messages that are already queued stay.
    pub(crate) fn set_bound(&mut self, bound: usize) {
        self.bound = bound.max(4);
    }

    pub(crate) fn open(&mut self, client: Endpoint, server: Endpoint) -> u64 {
        self.last_id += 1;
        let id = self.last_id;
        self.index.insert((client.pid, client.conn), (id, 0));
        self.index.insert((server.pid, server.conn), (id, 1));
        let flows = [Flow::default(), Flow::default()];
        self.all.insert(id, LocalConnection { ends: [client, server], flows, held: false });
        id
    }

    /// The connection that a process calls `conn`, and which end it is.
    pub(crate) fn find(&self, pid: Pid, conn: Conn) -> Option<(u64, usize)> {
        self.index.get(&(pid, conn)).copied()
    }

    pub(crate) fn entry(&mut self, id: u64) -> Option<&mut LocalConnection> {
        self.all.get_mut(&id)
    }

    /// Queues a message from `end`.
    pub(crate) fn push(&mut self, id: u64, end: usize, frame: Frame) -> PushResult {
        let (bound, high) = (self.bound, self.bound * 3 / 4);
        let Some(local) = self.all.get_mut(&id) else { return PushResult::Accepted };
        let flow = &mut local.flows[end];
        if flow.close_reason.is_some() {
            return PushResult::Accepted;
        }
        if flow.queue.len() >= bound {
            return PushResult::Overflow;
        }
        flow.queue.push_back(frame);
        if flow.queue.len() >= high && !flow.blocked {
            flow.blocked = true;
            return PushResult::NowBlocked;
        }
        PushResult::Accepted
    }

    /// Takes the next message that `end` has sent. The flag is true if the caller must send
    /// `Writable` to the sender.
    pub(crate) fn pop(&mut self, id: u64, end: usize) -> Option<(Frame, bool)> {
        let low = self.bound / 4;
        let flow = &mut self.all.get_mut(&id)?.flows[end];
        let frame = flow.queue.pop_front()?;
        let writable = flow.blocked && flow.queue.len() <= low;
        if writable {
            flow.blocked = false;
        }
        Some((frame, writable))
    }

    pub(crate) fn remove(&mut self, id: u64) -> Option<LocalConnection> {
        let local = self.all.remove(&id)?;
        for end in local.ends {
            self.index.remove(&(end.pid, end.conn));
        }
        Some(local)
    }

    /// The connections of a process, with its end of each.
    pub(crate) fn of(&self, pid: Pid) -> Vec<(u64, usize)> {
        let first = (pid, Conn(0));
        let owned = self.index.range(first..).take_while(|((owner, _), _)| *owner == pid);
        owned.map(|(_, connection)| *connection).collect()
    }
}

#[cfg(test)]
mod tests {
    use sansio::edge::Channel;

    use super::*;

    fn pid(slot: usize) -> Pid {
        Pid { node: Node(1), slot, life: 1 }
    }

    fn frame(id: i32) -> Frame {
        Frame { channel: Channel::Event, id, error: 0, body: Vec::new() }
    }

    #[test]
    fn a_queue_has_marks_and_a_bound() {
        let mut locals = LocalConnections::new(8);
        let client = Endpoint { pid: pid(1), conn: Conn(1) };
        let server = Endpoint { pid: pid(0), conn: Conn(9) };
        let id = locals.open(client, server);
        let results: Vec<PushResult> = (0..9).map(|i| locals.push(id, 1, frame(i))).collect();
        assert_eq!(results[..5], [PushResult::Accepted; 5]);
        assert_eq!(results[5], PushResult::NowBlocked);
        assert_eq!(results[6..8], [PushResult::Accepted; 2], "reported once");
        assert_eq!(results[8], PushResult::Overflow);
        let taken: Vec<(i32, bool)> =
            std::iter::from_fn(|| locals.pop(id, 1)).map(|(f, w)| (f.id, w)).collect();
        let writable_at = taken.iter().position(|(_, writable)| *writable);
        assert_eq!(taken.len(), 8);
        assert_eq!(writable_at, Some(5), "two are left");
        assert!(taken.iter().map(|(id, _)| *id).eq(0..8));
        assert_eq!(locals.push(id, 0, frame(0)), PushResult::Accepted, "the other way is free");
    }

    #[test]
    fn a_connection_is_known_by_both_names_until_it_is_removed() {
        let mut locals = LocalConnections::new(8);
        let client = Endpoint { pid: pid(1), conn: Conn(1) };
        let server = Endpoint { pid: pid(0), conn: Conn(9) };
        let id = locals.open(client, server);
        assert_eq!(locals.find(pid(1), Conn(1)), Some((id, 0)));
        assert_eq!(locals.find(pid(0), Conn(9)), Some((id, 1)));
        assert_eq!(locals.of(pid(0)), [(id, 1)]);
        let restarted = Pid { life: 2, ..pid(0) };
        assert_eq!(locals.find(restarted, Conn(9)), None);
        locals.remove(id);
        assert_eq!(locals.find(pid(1), Conn(1)), None);
        assert_eq!(locals.of(pid(0)), []);
    }
}
