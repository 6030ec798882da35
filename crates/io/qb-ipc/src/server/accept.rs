//! Accepts new clients, and applies the access rule and the connection limits to them.

use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit};

use super::connection::{Connection, shared_bytes};
use super::handshake::{Handshake, ReceivedRequest};
use super::poll::EpollToken;
use super::{Event, Server};
use crate::access::{Peer, Refusal};
use crate::transport::Transport;

/// At most this many clients are accepted before established connections are served again.
const MAX_ACCEPTS_PER_TURN: usize = 64;
/// How long the server stops accepting after an error, such as running out of descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// The upper bound of [`descriptors_for_users`]. A connection takes one descriptor and nine memory
/// mappings, so this keeps all services of a process below the kernel's default of 65,530 mappings,
/// beyond which allocations fail.
const MAX_DESCRIPTORS: RawFd = 6000;

/// The limit that a new connection would exceed. Its text follows "the limit is" in the log.
#[derive(Debug, thiserror::Error)]
enum LimitExceeded {
    #[error("{max} bytes per message, and the client asks for {requested}")]
    MessageSize { max: u32, requested: u32 },
    #[error("{0} connections per service")]
    Connections(usize),
    #[error("{0} connections per user")]
    UserConnections(usize),
    #[error("{0} open files for clients other than root")]
    Descriptors(RawFd),
    #[error("{0} bytes of shared memory per user")]
    SharedMemory(u64),
}

impl LimitExceeded {
    /// The error number that the client receives.
    fn errno(&self) -> i32 {
        match self {
            Self::MessageSize { .. } => libc::EMSGSIZE,
            Self::Connections(_) | Self::UserConnections(_) | Self::Descriptors(_) => libc::EMFILE,
            Self::SharedMemory(_) => libc::ENOMEM,
        }
    }
}

impl Server {
    pub(super) fn accept_clients(&mut self) {
        for _ in 0..MAX_ACCEPTS_PER_TURN {
            match self.listener.accept() {
                Ok((stream, _)) => self.begin_handshake(stream),
                Err(e) => match e.raw_os_error() {
                    Some(libc::EAGAIN) => return,
                    Some(libc::EINTR | libc::ECONNABORTED) => {}
                    _ => return self.pause_accepting(&e),
                },
            }
        }
    }

    /// Stops polling the listener for a while. Otherwise the client that could not be accepted
    /// would keep it readable, and the server would spin.
    fn pause_accepting(&mut self, error: &io::Error) {
        tracing::error!(service = %self.config.service, "cannot accept clients for now: {error}");
        self.unwatch(&self.listener);
        self.accept_again_at = Some(Instant::now() + ACCEPT_BACKOFF);
    }

    fn begin_handshake(&mut self, stream: UnixStream) {
        let deadline = Instant::now() + self.config.limits.handshake_timeout;
        let Ok(handshake) = Handshake::new(stream, deadline) else { return };
        if self.handshakes.len() >= self.config.limits.handshakes {
            self.evict_handshake(handshake.connector.uid);
        }
        let number = self.next_handshake;
        self.next_handshake += 1;
        if self.watch(&handshake.stream, EpollToken::Handshake(number)).is_ok() {
            self.handshakes.insert(number, handshake);
            self.advance_handshake(number);
        }
    }

    /// Drops one pending handshake to make room for a new one from `uid`. The choice keeps
    /// unprivileged users from locking out others: the oldest handshake of the same user (except
    /// user 0), or else the oldest of any user but 0, or else the oldest.
    fn evict_handshake(&mut self, uid: u32) {
        let all = || self.handshakes.iter();
        let same_user = all().find(|(_, h)| h.connector.uid == uid && uid != 0);
        let victim = same_user
            .or_else(|| all().find(|(_, h)| h.connector.uid != 0))
            .or_else(|| all().next());
        if let Some(number) = victim.map(|(number, _)| *number) {
            self.handshakes.remove(&number);
            self.stats.over_limit += 1;
            // Any local user can cause this, so it is logged at exponentially growing intervals.
            self.dropped_handshakes += 1;
            if self.dropped_handshakes.is_power_of_two() {
                let (service, max) = (&self.config.service, self.config.limits.handshakes);
                tracing::warn!(
                    "Dropping a connection to {service} ({} so far): the limit is {max} \
                     unfinished handshakes",
                    self.dropped_handshakes
                );
            }
        }
    }

    pub(super) fn advance_handshake(&mut self, number: u64) {
        let Some(handshake) = self.handshakes.get_mut(&number) else { return };
        let Some(result) = handshake.advance().transpose() else { return };
        let Some(handshake) = self.handshakes.remove(&number) else { return };
        self.unwatch(&handshake.stream);
        match result {
            Err(error) => {
                let pid = handshake.connector.pid;
                tracing::debug!(service = %self.config.service, pid, "handshake failed: {error}");
                self.stats.failed_handshakes += 1;
            }
            Ok(received) => self.on_connection_request(handshake, received),
        }
    }

    /// Logs that the access rule refused a client. A client that connects too early, or on a remote
    /// node, is expected and gets only a debug line.
    fn log_refusal(&self, peer: &Peer, refusal: Refusal) {
        let service = &self.config.service;
        if refusal == Refusal::NOT_READY {
            tracing::debug!("{service} is not ready: asking {peer} to retry");
        } else if refusal == Refusal::REMOTE_NODE {
            tracing::debug!("{service} is not available on this remote node: refusing {peer}");
        } else {
            let sansio::edge::Credentials { uid, gid, .. } = peer.credentials;
            tracing::warn!("Denied connection attempt from {uid}:{gid} to {service} ({peer})");
        }
    }

    fn on_connection_request(&mut self, handshake: Handshake, received: ReceivedRequest) {
        let peer = handshake.peer(received.sender);
        let access = match (self.rule)(&peer) {
            Ok(access) => access,
            Err(Refusal(errno)) => {
                self.log_refusal(&peer, Refusal(errno));
                self.stats.refused += 1;
                return handshake.refuse(errno);
            }
        };
        if let Err(limit) = self.check_limits(&peer, received, handshake.stream.as_raw_fd()) {
            let service = &self.config.service;
            tracing::warn!("Refusing a connection to {service} ({peer}): the limit is {limit}");
            self.stats.over_limit += 1;
            return handshake.refuse(limit.errno());
        }
        let conn = self.config.conn_ids.next();
        match handshake.finish(&self.config, received, &peer, &access, conn.0) {
            Err((handshake, e)) => {
                let (service, shared) = (&self.config.service, self.config.shm_root.display());
                tracing::warn!("Cannot set up a connection to {service} ({peer}) in {shared}: {e}");
                self.stats.failed_handshakes += 1;
                handshake.refuse(e.raw_os_error().unwrap_or(libc::EIO));
            }
            Ok((stream, channels, directory, max)) => {
                let connection_peer = peer.clone();
                self.admit(
                    Connection::new(conn, connection_peer, stream, channels, max, directory),
                    peer,
                );
            }
        }
    }

    fn admit(&mut self, connection: Connection, peer: Peer) {
        let conn = connection.conn;
        let watched = self.watch(&connection.stream, EpollToken::Stream(conn)).and_then(|()| {
            let requests = connection.channels.request_socket();
            requests.map_or(Ok(()), |socket| self.watch(socket, EpollToken::Requests(conn)))
        });
        if let Err(e) = watched {
            tracing::warn!(service = %self.config.service, %peer, "cannot watch a client: {e}");
            return;
        }
        self.connections.insert(conn, connection);
        self.ready.push_back(Event::Accepted { conn, peer });
    }

    fn check_limits(
        &self,
        peer: &Peer,
        received: ReceivedRequest,
        socket: RawFd,
    ) -> Result<(), LimitExceeded> {
        let limits = &self.config.limits;
        let (requested, max) = (received.request.max_msg_size, self.config.max_buffer_size);
        if requested > max {
            return Err(LimitExceeded::MessageSize { max, requested });
        }
        let uid = peer.credentials.uid;
        let max = limits.connections + if uid == 0 { limits.reserved_for_root } else { 0 };
        if self.connections.len() >= max {
            return Err(LimitExceeded::Connections(max));
        }
        if uid == 0 {
            return Ok(());
        }
        let of_user = || self.connections.values().filter(|c| c.peer.credentials.uid == uid);
        if of_user().count() >= limits.connections_per_user {
            return Err(LimitExceeded::UserConnections(limits.connections_per_user));
        }
        // The kernel allocates the lowest free descriptor, so all below this one are in use.
        let max = descriptors_for_users();
        if socket >= max {
            return Err(LimitExceeded::Descriptors(max));
        }
        let max_msg_size = requested.max(self.config.min_buffer_size);
        let needed = shared_bytes(max_msg_size, self.config.transport == Transport::Shm);
        let in_use = of_user().map(Connection::shared_bytes).sum::<u64>();
        if in_use + needed > limits.shared_bytes_per_user {
            return Err(LimitExceeded::SharedMemory(limits.shared_bytes_per_user));
        }
        Ok(())
    }

    pub(super) fn expire_handshakes(&mut self, now: Instant) {
        while let Some(entry) = self.handshakes.first_entry() {
            if entry.get().deadline > now {
                break;
            }
            let handshake = entry.remove();
            let pid = handshake.connector.pid;
            tracing::info!(service = %self.config.service, pid, "client did not finish its handshake");
            self.stats.failed_handshakes += 1;
        }
    }
}

/// How many descriptors the process may have open and still accept a client other than root.
/// The rest remains for the daemon's own files and children.
fn descriptors_for_users() -> RawFd {
    let Ok((limit, _)) = getrlimit(Resource::RLIMIT_NOFILE) else { return MAX_DESCRIPTORS };
    RawFd::try_from(limit - limit / 8).unwrap_or(RawFd::MAX).min(MAX_DESCRIPTORS)
}
