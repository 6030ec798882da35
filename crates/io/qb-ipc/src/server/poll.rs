//! The server's epoll set, and its timers for conditions that no descriptor signals, such as free
//! space in a ring buffer.

use std::future::Future;
use std::io::{self, Read};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixListener;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use sansio::edge::Conn;
use tokio::io::unix::AsyncFd;

use super::Server;
use super::connection::MAX_NOTIFICATIONS_PER_READ;
use crate::syscall;

/// The first delay before a full channel is retried. It doubles with each failed attempt.
pub(super) const MIN_RETRY_DELAY: Duration = Duration::from_millis(1);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(32);
const MAX_EPOLL_EVENTS: usize = 64;

/// Identifies a descriptor in the epoll set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EpollToken {
    Listener,
    Handshake(u64),
    Stream(Conn),
    Requests(Conn),
}

impl EpollToken {
    fn pack(self) -> u64 {
        match self {
            Self::Listener => 0,
            Self::Handshake(number) => number << 2 | 1,
            Self::Stream(conn) => conn.0 << 2 | 2,
            Self::Requests(conn) => conn.0 << 2 | 3,
        }
    }

    fn unpack(data: u64) -> Self {
        match data & 3 {
            1 => Self::Handshake(data >> 2),
            2 => Self::Stream(Conn(data >> 2)),
            3 => Self::Requests(Conn(data >> 2)),
            _ => Self::Listener,
        }
    }
}

/// Creates an epoll set that contains the listener, and a duplicate descriptor for tokio.
pub(super) fn open(listener: &UnixListener) -> io::Result<(Epoll, AsyncFd<OwnedFd>)> {
    let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
    epoll.add(listener, EpollEvent::new(EpollFlags::EPOLLIN, EpollToken::Listener.pack()))?;
    let epoll_readiness = syscall::readable(epoll.0.try_clone()?)?;
    Ok((epoll, epoll_readiness))
}

impl Server {
    pub(super) fn watch(&self, fd: impl AsFd, token: EpollToken) -> io::Result<()> {
        Ok(self.epoll.add(fd, EpollEvent::new(EpollFlags::EPOLLIN, token.pack()))?)
    }

    pub(super) fn unwatch(&self, fd: impl AsFd) {
        let _ = self.epoll.delete(fd);
    }

    /// Updates the epoll events of a connection to match its state.
    pub(super) fn update_interest(&self, conn: Conn) {
        let Some(connection) = self.connections.get(&conn) else { return };
        let epoll = &self.epoll;
        let mut stream = EpollFlags::empty();
        stream.set(EpollFlags::EPOLLIN, !connection.request_rate.is_polled);
        stream.set(EpollFlags::EPOLLOUT, connection.has_outstanding_notifications());
        let mut event = EpollEvent::new(stream, EpollToken::Stream(conn).pack());
        let _ = epoll.modify(&connection.stream, &mut event);
        if let Some(socket) = connection.channels.request_socket() {
            let mut requests = EpollFlags::empty();
            requests.set(EpollFlags::EPOLLIN, connection.is_served());
            let mut event = EpollEvent::new(requests, EpollToken::Requests(conn).pack());
            let _ = epoll.modify(socket, &mut event);
        }
    }

    /// Schedules a retry if the connection has queued messages or outstanding notifications.
    pub(super) fn watch_stalled(&mut self, conn: Conn) {
        let Some(connection) = self.connections.get(&conn) else { return };
        let has_outstanding_notifications = connection.has_outstanding_notifications();
        if !has_outstanding_notifications && !connection.has_queue() {
            return;
        }
        if self.stalled.insert(conn) {
            self.retry_delay = MIN_RETRY_DELAY;
            self.retry_at = Some(Instant::now() + MIN_RETRY_DELAY);
            if has_outstanding_notifications {
                self.update_interest(conn);
            }
        }
    }

    /// Handles the descriptors that are ready. With `force`, it checks them even if tokio has not
    /// reported readiness yet. Returns true if anything may have changed, and false once the task
    /// is registered for a wake-up.
    pub(super) fn poll_descriptors(&mut self, cx: &mut Context<'_>, force: bool) -> bool {
        if self.epoll_readiness.poll_read_ready(cx).is_pending() && !force {
            return false;
        }
        let mut events = [EpollEvent::empty(); MAX_EPOLL_EVENTS];
        let count = match self.epoll.wait(&mut events, EpollTimeout::ZERO) {
            Ok(0) | Err(nix::Error::EINTR) => 0,
            Ok(count) => count,
            Err(e) => {
                tracing::error!(service = %self.config.service, "epoll_wait: {e}");
                0
            }
        };
        for event in &events[..count] {
            self.handle(EpollToken::unpack(event.data()), event.events());
        }
        if count > 0 {
            return true;
        }
        match self.epoll_readiness.poll_read_ready(cx) {
            Poll::Ready(Ok(mut guard)) => {
                guard.clear_ready();
                true
            }
            Poll::Ready(Err(_)) | Poll::Pending => false,
        }
    }

    fn handle(&mut self, token: EpollToken, flags: EpollFlags) {
        match token {
            EpollToken::Listener => self.accept_clients(),
            EpollToken::Handshake(number) => self.advance_handshake(number),
            EpollToken::Requests(conn) => self.make_runnable(conn),
            EpollToken::Stream(conn) => self.handle_stream(conn, flags),
        }
    }

    fn handle_stream(&mut self, conn: Conn, flags: EpollFlags) {
        if flags.contains(EpollFlags::EPOLLOUT) {
            self.retry(conn);
            // A later message may already have sent the outstanding notifications. Without this
            // update, epoll would keep reporting that the stream is writable.
            self.update_interest(conn);
        }
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        if !flags.intersects(EpollFlags::EPOLLIN | EpollFlags::EPOLLHUP | EpollFlags::EPOLLERR) {
            return;
        }
        let mut buffer = [0; MAX_NOTIFICATIONS_PER_READ];
        match (&connection.stream).read(&mut buffer) {
            Ok(0) => self.on_hangup(conn),
            // Only SHM uses notifications. Over SOCKET, the stream is read only to detect a hangup.
            Ok(count) if connection.channels.uses_notifications() => {
                if !connection.channels.ready() {
                    connection.stats.recv_retries += u64::from(!connection.runnable);
                }
                self.make_runnable(conn);
                self.on_notifications(conn, count);
            }
            Ok(_) => {}
            Err(e) if matches!(e.raw_os_error(), Some(libc::EAGAIN | libc::EINTR)) => {}
            Err(e) => self.disconnect(conn, format!("the client is gone: {e}")),
        }
    }

    /// Disconnects a client that has hung up, after delivering up to one turn of the requests that
    /// it had already sent.
    fn on_hangup(&mut self, conn: Conn) {
        let mut requests = Vec::new();
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        while connection.is_served() && requests.len() < super::MAX_REQUESTS_PER_TURN as usize {
            let Ok(Some(frame)) = connection.try_receive() else { break };
            requests.push(super::Event::Request { conn, frame });
        }
        self.ready.extend(requests);
        self.disconnect(conn, "the client closed the connection".into());
    }

    /// Polls the timer for the earliest deadline. Returns whether it has expired and was handled.
    pub(super) fn poll_timers(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(at) = self.next_deadline() else { return false };
        self.sleep.as_mut().reset(at.into());
        if self.sleep.as_mut().poll(cx).is_pending() {
            return false;
        }
        let now = Instant::now();
        self.expire_handshakes(now);
        if self.accept_again_at.is_some_and(|at| at <= now) {
            self.accept_again_at = None;
            if self.watch(&self.listener, EpollToken::Listener).is_err() {
                self.accept_again_at = Some(now + MAX_RETRY_DELAY);
            }
        }
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_all(now);
        }
        true
    }

    fn next_deadline(&self) -> Option<Instant> {
        let handshake = self.handshakes.values().next().map(|h| h.deadline);
        let all = [handshake, self.retry_at, self.accept_again_at, self.next_poll_at];
        all.into_iter().flatten().min()
    }

    fn retry_all(&mut self, now: Instant) {
        self.retry_at = None;
        let mut progress = false;
        for conn in self.stalled.clone() {
            progress |= self.retry(conn);
            let closing = self.connections.get(&conn).and_then(|c| c.closing.clone());
            if let Some((reason, until)) = closing
                && until <= now
            {
                self.disconnect(
                    conn,
                    format!("{reason} (the client did not read its remaining messages)"),
                );
            }
        }
        self.retry_delay =
            if progress { MIN_RETRY_DELAY } else { (self.retry_delay * 2).min(MAX_RETRY_DELAY) };
        if !self.stalled.is_empty() {
            self.retry_at = Some(now + self.retry_delay);
        }
    }

    /// Sends a client's outstanding notifications and queued messages. Returns whether any message
    /// left the queue.
    fn retry(&mut self, conn: Conn) -> bool {
        let Some(connection) = self.connections.get_mut(&conn) else {
            self.stalled.remove(&conn);
            return false;
        };
        let had_outstanding = connection.has_outstanding_notifications();
        let queued_before = connection.queued_bytes();
        let flushed =
            connection.send_notifications().and_then(|()| connection.flush(&self.config.limits));
        self.queued_bytes -= queued_before - connection.queued_bytes();
        match flushed {
            Err(error) => {
                self.disconnect(conn, format!("the client is gone: {error}"));
                false
            }
            Ok((progress, pressure)) => {
                if connection.has_batched_notifications() {
                    self.to_notify.push(conn);
                }
                self.after_flush(conn, had_outstanding);
                self.report_pressure(conn, pressure);
                progress
            }
        }
    }

    /// Removes a connection from `stalled` if it has nothing left to send, and then completes a
    /// pending close.
    fn after_flush(&mut self, conn: Conn, had_outstanding: bool) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        let has_outstanding = connection.has_outstanding_notifications();
        let idle = !has_outstanding && !connection.has_queue();
        let pending_close = if idle { connection.closing.take() } else { None };
        if had_outstanding != has_outstanding {
            self.update_interest(conn);
        }
        if idle {
            self.stalled.remove(&conn);
        }
        if let Some((reason, _)) = pending_close {
            self.disconnect(conn, reason);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip() {
        let conn = Conn((1 << 40) + 5);
        for token in [
            EpollToken::Listener,
            EpollToken::Handshake(7),
            EpollToken::Stream(conn),
            EpollToken::Requests(conn),
        ] {
            assert_eq!(EpollToken::unpack(token.pack()), token);
        }
    }
}
