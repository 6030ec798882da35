//! The state of TCP streams between nodes. `engine::world::streams` moves their segments.
//!
//! Each direction is a queue that belongs to the sender's kernel: it outlives the sending
//! process, but not the power of its node.

use std::collections::{BTreeMap, VecDeque};

use sansio::edge::{Conn, Frame, ListenerId, Security};
use sansio::observe::Node;

use crate::engine::local::{Endpoint, Pid};

/// The index of the end that dialed.
pub(crate) const CLIENT: usize = 0;
/// The index of the end that listened.
pub(crate) const SERVER: usize = 1;

/// A unit of delivery. The first three represent the handshakes of TCP and TLS 1.3, in which the
/// client is done before the server is.
#[derive(Debug)]
pub(crate) enum Segment {
    ClientHello,
    ServerHello,
    Finished,
    Data(Frame),
    /// The sender closed the stream or does not know it, for this reason.
    End(&'static str),
}

/// One end of a stream, with the segments that it has sent.
#[derive(Debug)]
pub(crate) struct Socket {
    pub(crate) node: Node,
    pub(crate) state: SocketState,
    /// Undelivered segments, each with its earliest time of arrival.
    pub(crate) sent: VecDeque<(u64, Segment)>,
    /// Whether an attempt to deliver the first segment is scheduled.
    pub(crate) is_scheduled: bool,
    /// How often the first segment was lost.
    pub(crate) retransmissions: u32,
}

/// The connection state of one end of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SocketState {
    /// The server has not seen the stream yet.
    Unaware,
    /// The client waits for the server's hello.
    Dialing(Endpoint),
    /// The server waits for the end of the handshake, and has not notified its core.
    Accepting {
        pid: Pid,
        since: u64,
    },
    Open(Endpoint),
    /// The process closed the stream or exited, or its node lost power.
    Closed,
}

impl SocketState {
    /// The process that has the socket.
    pub(crate) fn owner(self) -> Option<Pid> {
        match self {
            Self::Dialing(end) | Self::Open(end) => Some(end.pid),
            Self::Accepting { pid, .. } => Some(pid),
            Self::Unaware | Self::Closed => None,
        }
    }
}

/// A TCP connection, indexed by [`CLIENT`] and [`SERVER`].
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) sockets: [Socket; 2],
    pub(crate) port: u16,
    pub(crate) security: Security,
}

/// A listening socket.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listener {
    pub(crate) pid: Pid,
    pub(crate) id: ListenerId,
    pub(crate) security: Security,
}

/// All streams and listeners of a world.
#[derive(Debug, Default)]
pub(crate) struct TcpStreams {
    last_id: u64,
    all: BTreeMap<u64, Stream>,
    pub(crate) listeners: BTreeMap<(Node, u16), Listener>,
}

impl TcpStreams {
    /// Adds a stream that `client` dials, and returns its number.
    pub(crate) fn dial(
        &mut self,
        client: Endpoint,
        to: Node,
        port: u16,
        security: Security,
    ) -> u64 {
        let socket = |node, state| Socket {
            node,
            state,
            sent: VecDeque::new(),
            is_scheduled: false,
            retransmissions: 0,
        };
        let sockets = [
            socket(client.pid.node, SocketState::Dialing(client)),
            socket(to, SocketState::Unaware),
        ];
        self.last_id += 1;
        self.all.insert(self.last_id, Stream { sockets, port, security });
        self.last_id
    }

    pub(crate) fn get(&mut self, id: u64) -> Option<&mut Stream> {
        self.all.get_mut(&id)
    }

    pub(crate) fn socket(&mut self, id: u64, end: usize) -> Option<&mut Socket> {
        self.get(id).map(|stream| &mut stream.sockets[end])
    }

    /// Marks one end as closed, and drops the stream once no process has either end.
    pub(crate) fn close(&mut self, id: u64, end: usize) {
        let Some(stream) = self.get(id) else { return };
        stream.sockets[end].state = SocketState::Closed;
        if stream.sockets[1 - end].state.owner().is_none() {
            self.all.remove(&id);
        }
    }

    /// The stream that a process calls `conn`, and its end of it.
    pub(crate) fn find(&self, pid: Pid, conn: Conn) -> Option<(u64, usize)> {
        let end = Endpoint { pid, conn };
        let states = [SocketState::Dialing(end), SocketState::Open(end)];
        self.select(|socket| states.contains(&socket.state)).pop()
    }

    /// The stream and end of every socket that matches.
    pub(crate) fn select(&self, matches: impl Fn(&Socket) -> bool) -> Vec<(u64, usize)> {
        let sockets = self.all.iter().flat_map(|(id, stream)| {
            stream.sockets.iter().enumerate().map(|(end, socket)| (*id, end, socket))
        });
        sockets.filter(|(.., socket)| matches(socket)).map(|(id, end, _)| (id, end)).collect()
    }

    /// The nodes whose streams to `server` are open at both ends, the oldest stream first.
    pub(crate) fn clients_of(&self, server: Node) -> Vec<Node> {
        let is_open = |socket: &Socket| matches!(socket.state, SocketState::Open(_));
        let streams = self.all.values().map(|stream| &stream.sockets);
        streams
            .filter(|sockets| sockets[SERVER].node == server && sockets.iter().all(is_open))
            .map(|sockets| sockets[CLIENT].node)
            .collect()
    }
}
