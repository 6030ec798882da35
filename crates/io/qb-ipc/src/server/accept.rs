//! New clients: accepting, the limits, the rule.

use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit};

use super::connection::{Connection, shared_bytes};
use super::handshake::{Asked, Handshake, Step};
use super::poll::Token;
use super::{Event, Server};
use crate::access::{Peer, Refusal};
use crate::transport::Transport;

/// Clients accepted before the others get their turn again.
const ACCEPTS: usize = 64;
/// How long the listener rests when there are no descriptors left.
const REST: Duration = Duration::from_millis(100);
/// A connection takes one descriptor and nine memory mappings. This keeps all services of a
/// process below the kernel's default of 65,530 mappings, beyond which allocations fail.
const DESCRIPTORS_MAX: RawFd = 6000;

impl Server {
    pub(super) fn accept_clients(&mut self) {
        for _ in 0..ACCEPTS {
            match self.listener.accept() {
                Ok((stream, _)) => self.begin_handshake(stream),
                Err(e) => match e.raw_os_error() {
                    Some(libc::EAGAIN) => return,
                    Some(libc::EINTR | libc::ECONNABORTED) => {}
                    _ => return self.rest(&e),
                },
            }
        }
    }

    /// The listener would report the same client for ever.
    fn rest(&mut self, why: &io::Error) {
        tracing::error!(service = %self.config.service, "cannot accept clients for now: {why}");
        self.unwatch(&self.listener);
        self.accept_again_at = Some(Instant::now() + REST);
    }

    fn begin_handshake(&mut self, stream: UnixStream) {
        let deadline = Instant::now() + self.config.limits.handshake_time;
        let Ok(handshake) = Handshake::new(stream, deadline) else { return };
        if self.handshakes.len() >= self.config.limits.handshakes {
            self.drop_a_handshake(handshake.maker.uid);
        }
        let number = self.next_handshake;
        self.next_handshake += 1;
        if self.watch(&handshake.stream, Token::Handshake(number)).is_ok() {
            self.handshakes.insert(number, handshake);
            self.advance_handshake(number);
        }
    }

    /// Makes room: the oldest handshake of the same user goes, if there is one,
    /// else the oldest that is not user 0's, so that strangers lock out nobody.
    fn drop_a_handshake(&mut self, uid: u32) {
        let all = || self.handshakes.iter();
        let same = all().find(|(_, h)| h.maker.uid == uid && uid != 0);
        let victim =
            same.or_else(|| all().find(|(_, h)| h.maker.uid != 0)).or_else(|| all().next());
        if let Some(number) = victim.map(|(number, _)| *number) {
            self.handshakes.remove(&number);
            self.stats.over_limit += 1;
            // Any local user can cause this, so the lines become rarer as it goes on.
            self.dropped_handshakes += 1;
            if self.dropped_handshakes.is_power_of_two() {
                let (service, most) = (&self.config.service, self.config.limits.handshakes);
                tracing::warn!(
                    "Dropping a connection to {service} ({} so far): the limit is {most} \
                     unfinished handshakes",
                    self.dropped_handshakes
                );
            }
        }
    }

    pub(super) fn advance_handshake(&mut self, number: u64) {
        let Some(handshake) = self.handshakes.get_mut(&number) else { return };
        let step = handshake.advance();
        if matches!(step, Step::Waiting) {
            return;
        }
        let Some(handshake) = self.handshakes.remove(&number) else { return };
        self.unwatch(&handshake.stream);
        match step {
            Step::Waiting => {}
            Step::Failed(why) => {
                let pid = handshake.maker.pid;
                tracing::debug!(service = %self.config.service, pid, "handshake failed: {why}");
                self.stats.failed_handshakes += 1;
            }
            Step::Asked(asked) => self.judge(handshake, asked),
        }
    }

    /// Who comes before the daemon is ready tries again: no news.
    fn say_refused(&self, peer: &Peer, refusal: Refusal) {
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

    fn judge(&mut self, handshake: Handshake, asked: Asked) {
        let peer = handshake.peer(asked.sender);
        let grant = match (self.rule)(&peer) {
            Ok(grant) => grant,
            Err(Refusal(errno)) => {
                self.say_refused(&peer, Refusal(errno));
                self.stats.refused += 1;
                return handshake.refuse(errno);
            }
        };
        if let Some((errno, limit)) = self.limit_reached(&peer, asked, handshake.stream.as_raw_fd())
        {
            let service = &self.config.service;
            tracing::warn!("Refusing a connection to {service} ({peer}): the limit is {limit}");
            self.stats.over_limit += 1;
            return handshake.refuse(errno);
        }
        let conn = self.config.numbers.next();
        match handshake.finish(&self.config, asked, &peer, &grant, conn.0) {
            Err((handshake, e)) => {
                let (service, shared) = (&self.config.service, self.config.shared_folder.display());
                tracing::warn!("Cannot set up a connection to {service} ({peer}) in {shared}: {e}");
                self.stats.failed_handshakes += 1;
                handshake.refuse(e.raw_os_error().unwrap_or(libc::EIO));
            }
            Ok((stream, channels, directory, max)) => {
                let peer_of = peer.clone();
                self.admit(Connection::new(conn, peer_of, stream, channels, max, directory), peer);
            }
        }
    }

    fn admit(&mut self, connection: Connection, peer: Peer) {
        let conn = connection.conn;
        let watched = self.watch(&connection.stream, Token::Stream(conn)).and_then(|()| {
            let requests = connection.channels.request_socket();
            requests.map_or(Ok(()), |socket| self.watch(socket, Token::Requests(conn)))
        });
        if let Err(e) = watched {
            tracing::warn!(service = %self.config.service, %peer, "cannot watch a client: {e}");
            return;
        }
        self.connections.insert(conn, connection);
        self.ready.push_back(Event::Accepted { conn, peer });
    }

    /// The limit that one more connection would exceed, and the error for it.
    fn limit_reached(&self, peer: &Peer, asked: Asked, socket: RawFd) -> Option<(i32, String)> {
        let limits = &self.config.limits;
        let (wanted, most) = (asked.request.max_msg_size, self.config.message_max);
        if wanted > most {
            let limit = format!("{most} bytes per message, and the client asks for {wanted}");
            return Some((libc::EMSGSIZE, limit));
        }
        let uid = peer.credentials.uid;
        let most = limits.connections + if uid == 0 { limits.reserved_for_root } else { 0 };
        if self.connections.len() >= most {
            return Some((libc::EMFILE, format!("{most} connections per service")));
        }
        if uid == 0 {
            return None;
        }
        let own = || self.connections.values().filter(|c| c.peer.credentials.uid == uid);
        let most = limits.connections_per_user;
        if own().count() >= most {
            return Some((libc::EMFILE, format!("{most} connections per user")));
        }
        // The kernel hands out the lowest free number, so all below it are in use.
        let most = descriptors_for_users();
        if socket >= most {
            return Some((libc::EMFILE, format!("{most} open files for clients other than root")));
        }
        let max = wanted.max(self.config.message_min);
        let more = shared_bytes(max, self.config.transport == Transport::Shm);
        let bytes = own().map(Connection::shared_bytes).sum::<u64>() + more;
        let most = limits.shared_bytes_per_user;
        (bytes > most).then(|| (libc::ENOMEM, format!("{most} bytes of shared memory per user")))
    }

    pub(super) fn expire_handshakes(&mut self, now: Instant) {
        while let Some(entry) = self.handshakes.first_entry() {
            if entry.get().deadline > now {
                break;
            }
            let handshake = entry.remove();
            let pid = handshake.maker.pid;
            tracing::info!(service = %self.config.service, pid, "client did not finish its handshake");
            self.stats.failed_handshakes += 1;
        }
    }
}

/// How many descriptors the process may have open and still accept a client other than root.
/// The rest remains for the daemon's own files and children.
fn descriptors_for_users() -> RawFd {
    let Ok((limit, _)) = getrlimit(Resource::RLIMIT_NOFILE) else { return DESCRIPTORS_MAX };
    RawFd::try_from(limit - limit / 8).unwrap_or(RawFd::MAX).min(DESCRIPTORS_MAX)
}
