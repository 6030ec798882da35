//! The server of one service.
//!
//! Its descriptors are in its own epoll set, and tokio waits only for that set. The cost of a turn
//! therefore depends on the amount of work, not on the number of clients. [`Server::poll_event`]
//! returns one event at a time, and serves the requests of different clients in round-robin order.

mod accept;
mod brake;
mod config;
mod connection;
mod handshake;
mod poll;
mod polled;
mod queue;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use nix::sys::epoll::Epoll;
use sansio::edge::{Channel, Conn, Frame};
use tokio::io::unix::AsyncFd;
use tokio::time::Sleep;

use crate::access::{AccessRule, Peer};
use crate::directory;
use crate::spin::SpinWait;
use crate::stats::{ConnectionStats, ServiceStats};
use crate::syscall;

pub use brake::BrakeLimits;
pub use config::{ConnIdAllocator, Limits, ServerConfig};
use connection::Connection;
pub use connection::SendError;
use handshake::Handshake;
use queue::PressureChange;

/// After this many requests, the descriptors are checked again.
const MAX_REQUESTS_PER_TURN: u32 = 64;
/// After this many rounds without an event, `poll_event` yields to other tasks.
const MAX_IDLE_ROUNDS: u32 = 64;

/// What a server reports to its application. These are not libqb's event messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client has completed the handshake.
    Accepted {
        /// The connection's ID, which is never reused.
        conn: Conn,
        peer: Peer,
    },
    Request {
        conn: Conn,
        /// Its channel is always `Request`.
        frame: Frame,
    },
    /// A connection has closed. This is reported once for each accepted connection.
    Closed {
        conn: Conn,
        /// The reason, for the log.
        why: String,
    },
    /// The client's send queue has reached its `queue_blocked` limit. Sending much more will
    /// disconnect it.
    Blocked(Conn),
    /// The send queue has drained to half of that limit.
    Writable(Conn),
}

/// One service and its connections. It needs a tokio runtime with I/O and time enabled.
pub struct Server {
    config: ServerConfig,
    rule: AccessRule,
    listener: UnixListener,
    /// The socket file, if there is one. It is removed on drop.
    path: Option<PathBuf>,
    epoll: Epoll,
    /// A duplicate of the epoll descriptor, registered with tokio.
    epoll_readiness: AsyncFd<OwnedFd>,
    handshakes: BTreeMap<u64, Handshake>,
    next_handshake: u64,
    /// The number of handshakes that were dropped to make room for newer ones.
    dropped_handshakes: u64,
    connections: BTreeMap<Conn, Connection>,
    /// The total size of the send queues.
    queued_bytes: usize,
    ready: VecDeque<Event>,
    /// The connections that may have requests, in the order in which they will be served.
    runnable: VecDeque<Conn>,
    requests_this_turn: u32,
    /// The sender and length of the last request. That client is likely to send the next one.
    last_request: Option<(Conn, usize)>,
    spin: SpinWait,
    /// The connections that are polled instead of watched for notifications.
    polled: Vec<Conn>,
    /// When `polled` must next be checked.
    next_poll_at: Option<Instant>,
    /// The connections that have batched notifications.
    to_notify: Vec<Conn>,
    /// The connections with queued messages or outstanding notifications, which are retried on a
    /// timer.
    stalled: BTreeSet<Conn>,
    retry_at: Option<Instant>,
    retry_delay: Duration,
    /// Set while accepting is paused after an error.
    accept_again_at: Option<Instant>,
    sleep: Pin<Box<Sleep>>,
    stats: ServiceStats,
}

impl Server {
    /// Starts listening, after removing the directories that dead servers have left behind. `rule`
    /// decides on each client before any file is created for it.
    ///
    /// # Errors
    /// `AddrInUse` if another process serves the name, and `AlreadyExists` if the path of the
    /// socket file exists and is not a socket.
    pub fn listen(config: ServerConfig, rule: AccessRule) -> io::Result<Self> {
        match directory::reap(&config.shm_root) {
            Ok(0) => {}
            Ok(count) => tracing::info!(count, "Removed stale IPC directories"),
            Err(e) => {
                let directory = config.shm_root.display();
                tracing::warn!("Cannot remove stale IPC directories in {directory}: {e}");
            }
        }
        // The spare root may not exist, and is rarely used.
        let _ = directory::reap(directory::spare_root());
        let address = config.naming.service(&config.service)?;
        let path = config.naming.path(&config.service);
        if let Some(path) = &path {
            directory::remove_stale_socket(path)?;
        }
        let listener = UnixListener::bind_addr(&address)?;
        listener.set_nonblocking(true)?;
        syscall::set_pass_credentials(&listener, true)?;
        if let Some(path) = &path {
            directory::make_socket_accessible(path)?;
        }
        let (epoll, epoll_readiness) = poll::open(&listener)?;
        let spin = SpinWait::new(config.spin);
        Ok(Self {
            rule,
            listener,
            path,
            epoll,
            epoll_readiness,
            handshakes: BTreeMap::new(),
            next_handshake: 0,
            dropped_handshakes: 0,
            connections: BTreeMap::new(),
            queued_bytes: 0,
            ready: VecDeque::new(),
            runnable: VecDeque::new(),
            requests_this_turn: 0,
            last_request: None,
            spin,
            polled: Vec::new(),
            next_poll_at: None,
            to_notify: Vec::new(),
            stalled: BTreeSet::new(),
            retry_at: None,
            retry_delay: poll::MIN_RETRY_DELAY,
            accept_again_at: None,
            sleep: Box::pin(tokio::time::sleep(Duration::ZERO)),
            stats: ServiceStats::default(),
            config,
        })
    }

    /// Waits for the next event. This is cancel-safe.
    pub async fn next_event(&mut self) -> Event {
        std::future::poll_fn(|cx| self.poll_event(cx)).await
    }

    /// The polling form of [`Server::next_event`].
    pub fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        for _ in 0..MAX_IDLE_ROUNDS {
            if let Some(event) = self.ready.pop_front() {
                return Poll::Ready(event);
            }
            if self.runnable.is_empty() {
                self.check_polled();
            }
            let is_turn_over = self.requests_this_turn >= MAX_REQUESTS_PER_TURN;
            if !is_turn_over {
                if let Some(event) = self.next_request() {
                    return Poll::Ready(event);
                }
                self.flush_notifications();
                if self.spin_for_request() {
                    continue;
                }
            }
            self.requests_this_turn = 0;
            self.flush_notifications();
            let changed = self.poll_descriptors(cx, is_turn_over) || !self.runnable.is_empty();
            // Sending notifications may have detected a disconnect, which adds to `ready`.
            if !changed && !self.poll_timers(cx) && self.ready.is_empty() {
                return Poll::Pending;
            }
        }
        // Clients keep waking the server without sending requests. Let other tasks run.
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Sends or queues a response.
    ///
    /// # Errors
    /// The message was discarded. After [`SendError::Gone`] and [`SendError::Overrun`], the
    /// connection is closing and [`Event::Closed`] follows.
    pub fn respond(
        &mut self,
        conn: Conn,
        id: i32,
        error: i32,
        body: &[u8],
    ) -> Result<(), SendError> {
        self.send(conn, Channel::Response, id, error, body)
    }

    /// Sends or queues an event. The errors are those of [`Server::respond`].
    pub fn send_event(
        &mut self,
        conn: Conn,
        id: i32,
        error: i32,
        body: &[u8],
    ) -> Result<(), SendError> {
        self.send(conn, Channel::Event, id, error, body)
    }

    /// Sends a frame on its channel. A frame of the request channel is sent as a response.
    /// The errors are those of [`Server::respond`].
    pub fn send_frame(&mut self, conn: Conn, frame: &Frame) -> Result<(), SendError> {
        self.send(conn, frame.channel, frame.id, frame.error, &frame.body)
    }

    fn send(
        &mut self,
        conn: Conn,
        channel: Channel,
        id: i32,
        error: i32,
        body: &[u8],
    ) -> Result<(), SendError> {
        let connection = self.connections.get_mut(&conn).ok_or(SendError::Gone)?;
        if connection.closing.is_some() {
            return Err(SendError::Gone);
        }
        if channel == Channel::Event {
            connection.request_rate.on_event();
        }
        let had_no_batch = !connection.has_batched_notifications();
        let queued_before = connection.queued_bytes();
        match connection.send(channel, id, error, body, &self.config.limits) {
            Ok(pressure) => {
                self.queued_bytes += connection.queued_bytes() - queued_before;
                if had_no_batch && connection.has_batched_notifications() {
                    self.to_notify.push(conn);
                }
                self.report_pressure(conn, pressure);
                self.watch_stalled(conn);
                self.enforce_total_queue_limit();
                Ok(())
            }
            Err(SendError::TooLong) => Err(SendError::TooLong),
            Err(SendError::Overrun) => {
                self.disconnect_slow_reader(conn);
                Err(SendError::Overrun)
            }
            Err(SendError::Gone) => {
                self.disconnect(conn, "the client exited or corrupted its IPC buffers".into());
                Err(SendError::Gone)
            }
        }
    }

    /// Sends the notifications of the events since the last call. Batching them saves system calls,
    /// and wakes each client only once. A caller that does not call [`Server::poll_event`] soon
    /// after sending must call this.
    pub fn flush_notifications(&mut self) {
        while let Some(conn) = self.to_notify.pop() {
            let Some(connection) = self.connections.get_mut(&conn) else { continue };
            let had_outstanding = connection.has_outstanding_notifications();
            let result = connection.send_notifications();
            let changed = had_outstanding != connection.has_outstanding_notifications();
            match result {
                Ok(()) => {
                    if changed {
                        self.update_interest(conn);
                    }
                    self.watch_stalled(conn);
                }
                Err(_) => {
                    self.disconnect(conn, "the client exited or corrupted its IPC buffers".into());
                }
            }
        }
    }

    /// Sets a client's flow control level. At 0 its requests are served, and at any other level
    /// none are read. At level 1, every client gets `EAGAIN` when it sends. At level 2, only a
    /// client that has raised its maximum level to 2 does. Higher values count as 2.
    pub fn set_flow_control(&mut self, conn: Conn, level: u8) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        connection.set_flow_control(level.min(2));
        self.update_interest(conn);
        if level == 0 {
            self.make_runnable(conn);
        }
    }

    /// Closes a connection once its queued messages have been sent, or after
    /// [`Limits::linger_timeout`]. [`Event::Closed`] then follows with `why`.
    pub fn close(&mut self, conn: Conn, why: impl Into<String>) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        if connection.closing.is_some() {
            return;
        }
        // An error can be ignored, because the connection is closing anyway.
        let _ = connection.send_notifications();
        if !connection.has_queue() && !connection.has_outstanding_notifications() {
            return self.disconnect(conn, why.into());
        }
        let until = Instant::now() + self.config.limits.linger_timeout;
        connection.closing = Some((why.into(), until));
        self.update_interest(conn);
    }

    pub fn connection_stats(&self, conn: Conn) -> Option<ConnectionStats> {
        self.connections.get(&conn).map(Connection::stats)
    }

    pub fn stats(&self) -> ServiceStats {
        ServiceStats { active_connections: self.connections.len() as u64, ..self.stats }
    }

    pub fn peer(&self, conn: Conn) -> Option<&Peer> {
        self.connections.get(&conn).map(|c| &c.peer)
    }

    /// All connections, in the order in which they were accepted.
    pub fn connections(&self) -> impl Iterator<Item = Conn> {
        self.connections.keys().copied()
    }

    pub fn service(&self) -> &str {
        &self.config.service
    }

    fn next_request(&mut self) -> Option<Event> {
        while let Some(conn) = self.runnable.pop_front() {
            let Some(connection) = self.connections.get_mut(&conn) else { continue };
            connection.runnable = false;
            if !connection.is_served() {
                continue;
            }
            match connection.try_receive() {
                Ok(None) => {}
                Err(error) => {
                    self.disconnect(conn, error.to_string());
                    return self.ready.pop_front();
                }
                Ok(Some(frame)) => {
                    connection.runnable = true;
                    self.runnable.push_back(conn);
                    self.last_request = Some((conn, frame.body.len()));
                    self.requests_this_turn += 1;
                    return Some(Event::Request { conn, frame });
                }
            }
        }
        None
    }

    /// Busy-waits briefly for the client that was served last, because it often sends its next
    /// request immediately. Returns whether it has.
    fn spin_for_request(&mut self) -> bool {
        let Some((conn, len)) = self.last_request.take() else { return false };
        let Some(connection) = self.connections.get(&conn) else { return false };
        if !connection.is_served() || !self.spin.until(len, || connection.channels.ready()) {
            return false;
        }
        self.make_runnable(conn);
        true
    }

    fn make_runnable(&mut self, conn: Conn) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        if connection.is_served() && !connection.runnable {
            connection.runnable = true;
            self.runnable.push_back(conn);
        }
    }

    fn report_pressure(&mut self, conn: Conn, pressure: PressureChange) {
        match pressure {
            PressureChange::Unchanged => {}
            PressureChange::Blocked => self.ready.push_back(Event::Blocked(conn)),
            PressureChange::Writable => self.ready.push_back(Event::Writable(conn)),
        }
    }

    /// Disconnects the clients with the largest queues, so that many clients that do not read
    /// cannot exhaust memory together.
    fn enforce_total_queue_limit(&mut self) {
        while self.queued_bytes > self.config.limits.queue_bytes_total {
            let largest = self.connections.values().max_by_key(|c| c.queued_bytes());
            let Some(conn) = largest.map(|connection| connection.conn) else { return };
            self.disconnect_slow_reader(conn);
        }
    }

    /// Disconnects a client that does not read its messages, with one warning.
    fn disconnect_slow_reader(&mut self, conn: Conn) {
        let Some(connection) = self.connections.get(&conn) else { return };
        let (credentials, queued) = (connection.peer.credentials, connection.stats().queued);
        let Limits { queue_messages, queue_bytes, queue_bytes_total: queue_bytes_of_all, .. } =
            self.config.limits;
        tracing::warn!(
            service = %self.config.service,
            pid = credentials.pid,
            uid = credentials.uid,
            queued,
            "dropping client {} of {}: it is not reading its messages (the limits are \
             {queue_messages} queued messages and {queue_bytes} bytes per client, and \
             {queue_bytes_of_all} bytes per service)",
            credentials.pid,
            self.config.service,
        );
        self.disconnect(conn, "the client is not reading its messages".into());
    }

    /// Removes a connection immediately, and discards its send queue.
    fn disconnect(&mut self, conn: Conn, why: String) {
        let Some(mut connection) = self.connections.remove(&conn) else { return };
        self.queued_bytes -= connection.queued_bytes();
        debug_assert!(!self.connections.is_empty() || self.queued_bytes == 0);
        // The client can still read the messages in its channels, and needs their notifications.
        let _ = connection.send_notifications();
        connection.channels.release();
        let _ = connection.stream.shutdown(std::net::Shutdown::Both);
        self.stalled.remove(&conn);
        self.stats.closed_connections += 1;
        self.ready.push_back(Event::Closed { conn, why });
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for connection in self.connections.values_mut() {
            let _ = connection.send_notifications();
            connection.channels.release();
        }
        if let Some(path) = &self.path {
            let _ = std::fs::remove_file(path);
        }
    }
}
