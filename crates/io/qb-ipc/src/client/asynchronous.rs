//! The client for daemons, which runs on tokio.
//!
//! ```text
//!   stream socket ----------- hangup, event notifications (SHM) ----+
//!   response ring buffer -> waiter thread -> eventfd (SHM) ---------+-> poll_event
//!   datagram sockets -------- responses, events (SOCKET) -----------+
//!   timer ------------------- retries of queued requests -----------+
//! ```

use std::collections::VecDeque;
use std::future::Future;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use sansio::edge::{Channel, Credentials, Frame};
use tokio::io::unix::AsyncFd;
use tokio::time::Sleep;

use super::connect::ClientHandshake;
use super::waiter::ResponseWaiter;
use super::{ClientConnection, ConnectOptions, MAX_BURST};
use crate::error::Error;
use crate::spin::SpinWait;
use crate::syscall;
use crate::transport::Transport;

/// [`AsyncClient::defer_request`] keeps no more than this many bytes.
const MAX_BURST_BYTES: usize = 32 << 10;
const MIN_RETRY_DELAY: Duration = Duration::from_millis(1);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(32);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEvent {
    /// A response or an event.
    Frame(Frame),
    /// The request queue is half full, so further requests may fail.
    Blocked,
    /// The request queue has drained to a quarter after `Blocked`.
    Writable,
    /// The connection has closed. No other event follows.
    Closed {
        /// The reason, for the log.
        why: String,
    },
}

/// A connection to a service. It needs a tokio runtime with I/O and time enabled.
///
/// Over SHM, an unsolicited response is noticed only when the next response or event arrives.
pub struct AsyncClient {
    stream: AsyncFd<OwnedFd>,
    readiness: Readiness,
    connection: ClientConnection,
    queue: RequestQueue,
    ready: VecDeque<ClientEvent>,
    /// The number of requests sent, less the number of responses received.
    pending_responses: u64,
    is_closed: bool,
    spin: SpinWait,
    retry_delay: Duration,
    retry_at: Option<Instant>,
    sleep: Pin<Box<Sleep>>,
    body: Vec<u8>,
}

/// The descriptors that become readable when a response arrives, or over SOCKET an event.
enum Readiness {
    Shm { waiter: ResponseWaiter, wakeup: AsyncFd<OwnedFd> },
    Socket { request: AsyncFd<OwnedFd>, event: AsyncFd<OwnedFd> },
}

/// Requests that could not be sent yet, because of flow control or a full channel.
struct RequestQueue {
    messages: VecDeque<(i32, Vec<u8>)>,
    bytes: usize,
    blocked: bool,
    max_bytes: usize,
    max_messages: usize,
}

impl AsyncClient {
    /// Connects to a service. The errors are those of
    /// [`BlockingClient::connect_with`](crate::BlockingClient::connect_with).
    pub async fn connect(service: &str, options: &ConnectOptions) -> Result<Self, Error> {
        let mut handshake = ClientHandshake::start(service, options)?;
        let stream = syscall::readable(handshake.stream.try_clone()?)?;
        let response = async {
            loop {
                let mut guard = stream.readable().await?;
                if handshake.advance()? {
                    return Ok::<_, Error>(());
                }
                guard.clear_ready();
            }
        };
        tokio::time::timeout(options.timeout, response).await.map_err(|_| Error::TimedOut)??;
        let connection = handshake.finish(options)?;
        let readiness = Readiness::new(&connection)?;
        Ok(Self {
            stream,
            readiness,
            connection,
            queue: RequestQueue::new(options),
            ready: VecDeque::new(),
            pending_responses: 0,
            is_closed: false,
            spin: SpinWait::new(options.spin),
            retry_delay: MIN_RETRY_DELAY,
            retry_at: None,
            sleep: Box::pin(tokio::time::sleep(Duration::ZERO)),
            body: Vec::new(),
        })
    }

    /// Sends a request, or queues it if flow control is on or the channel is full.
    ///
    /// # Errors
    /// [`Error::Again`] if the queue is full too, [`Error::TooLong`] or [`Error::Disconnected`].
    pub fn send_request(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        if self.is_closed {
            return Err(self.connection.on_hangup());
        }
        if self.queue.messages.is_empty() {
            match self.connection.try_send(id, body) {
                Err(Error::Again) => {}
                result => {
                    self.pending_responses += u64::from(result.is_ok());
                    return result;
                }
            }
        }
        self.connection.check_sendable(body.len())?;
        if self.queue.push(id, body)? {
            self.ready.push_back(ClientEvent::Blocked);
        }
        Ok(())
    }

    /// Like [`AsyncClient::send_request`], but a short request waits for [`AsyncClient::flush`] or
    /// the next poll. The server then wakes up once for a burst of requests.
    pub fn defer_request(&mut self, id: i32, body: &[u8]) -> Result<(), Error> {
        if self.is_closed || !self.queue.has_room_in_burst(body.len()) {
            self.flush();
            return self.send_request(id, body);
        }
        self.connection.check_sendable(body.len())?;
        self.queue.push(id, body).map(drop)
    }

    /// Sends queued requests until the channel is full.
    pub fn flush(&mut self) {
        while let Some(event) = self.flush_queue() {
            self.ready.push_back(event);
        }
    }

    /// Waits for the next event. This is cancel-safe. After `Closed`, it keeps returning `Closed`.
    pub async fn next_event(&mut self) -> ClientEvent {
        std::future::poll_fn(|cx| self.poll_event(cx)).await
    }

    /// The polling form of [`AsyncClient::next_event`].
    pub fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<ClientEvent> {
        match self.ready.pop_front() {
            Some(event) => Poll::Ready(event),
            None => self.poll_new(cx),
        }
    }

    /// Sends a request and waits for the next response. Events that arrive first are kept for
    /// [`AsyncClient::next_event`].
    pub async fn request(&mut self, id: i32, body: &[u8]) -> Result<Frame, Error> {
        self.send_request(id, body)?;
        loop {
            match std::future::poll_fn(|cx| self.poll_new(cx)).await {
                ClientEvent::Frame(frame) if frame.channel == Channel::Response => {
                    return Ok(frame);
                }
                ClientEvent::Closed { why } => return Err(Error::Disconnected(why)),
                other => self.ready.push_back(other),
            }
        }
    }

    /// Sets the highest flow control level at which requests are held back, like libqb's
    /// `qb_ipcc_fc_enable_max_set`. The default is 1.
    pub fn set_flow_control_max(&mut self, level: u8) {
        self.connection.flow_control_max = i32::from(level.min(2));
    }

    /// The credentials of the process that sent the connection response.
    pub fn server(&self) -> Credentials {
        self.connection.server
    }

    /// The credentials of the process that called `listen` on the service's socket.
    pub fn listener(&self) -> Credentials {
        self.connection.listener
    }

    /// The maximum length of a message in bytes, including its header.
    pub fn max_msg_size(&self) -> u32 {
        self.connection.max_msg_size
    }

    /// The transport that the server chose.
    pub fn transport(&self) -> Transport {
        self.connection.channels.transport()
    }

    fn poll_new(&mut self, cx: &mut Context<'_>) -> Poll<ClientEvent> {
        let mut may_spin = self.pending_responses > 0;
        loop {
            if let Some(event) = self.flush_queue().or_else(|| self.try_receive()) {
                return Poll::Ready(event);
            }
            let channels = &self.connection.channels;
            if std::mem::take(&mut may_spin)
                && self
                    .spin
                    .until(self.connection.last_request_len, || channels.ready(Channel::Response))
            {
                continue;
            }
            if self.is_closed {
                let why = self.connection.close_reason.clone().unwrap_or_default();
                return Poll::Ready(ClientEvent::Closed { why });
            }
            let changed = self.poll_stream(cx) | self.poll_readiness(cx) | self.poll_retry(cx);
            if !changed {
                return Poll::Pending;
            }
        }
    }

    /// Returns a message that has already arrived, if there is one.
    fn try_receive(&mut self) -> Option<ClientEvent> {
        for channel in [Channel::Response, Channel::Event] {
            match self.connection.try_receive(channel, &mut self.body) {
                Ok(None) => {}
                Ok(Some(header)) => {
                    if channel == Channel::Response {
                        self.pending_responses = self.pending_responses.saturating_sub(1);
                    }
                    let body = std::mem::take(&mut self.body);
                    let (id, error) = (header.id, header.error);
                    return Some(ClientEvent::Frame(Frame { channel, id, error, body }));
                }
                Err(_) => self.is_closed = true,
            }
        }
        None
    }

    /// Drains the notifications, which only serve to wake the task, and detects a hangup. Returns
    /// whether either occurred.
    fn poll_stream(&mut self, cx: &mut Context<'_>) -> bool {
        let mut changed = false;
        while let Poll::Ready(Ok(mut guard)) = self.stream.poll_read_ready(cx) {
            match guard.try_io(|_| (&self.connection.stream).read(&mut [0; 512])) {
                Err(_) => {}
                Ok(Ok(n)) if n > 0 => changed = true,
                Ok(Err(e)) if e.kind() == io::ErrorKind::Interrupted => {}
                Ok(_) => {
                    let _ = self.connection.on_hangup();
                    self.is_closed = true;
                    return true;
                }
            }
        }
        changed
    }

    fn poll_readiness(&mut self, cx: &mut Context<'_>) -> bool {
        match &self.readiness {
            Readiness::Shm { waiter, wakeup } => {
                if self.pending_responses > 0 {
                    waiter.watch();
                }
                let Poll::Ready(Ok(mut guard)) = wakeup.poll_read_ready(cx) else { return false };
                waiter.clear();
                guard.clear_ready();
                true
            }
            // The caller tries to receive after readiness is cleared, so no datagram is missed.
            Readiness::Socket { request, event } => {
                let mut changed = false;
                for socket in [request, event] {
                    if let Poll::Ready(Ok(mut guard)) = socket.poll_read_ready(cx) {
                        guard.clear_ready();
                        changed = true;
                    }
                }
                changed
            }
        }
    }

    /// Sends queued requests until the channel is full or the queue stops being blocked.
    fn flush_queue(&mut self) -> Option<ClientEvent> {
        let (mut written, mut event) = (0, None);
        while let Some((id, body)) = self.queue.messages.front().filter(|_| event.is_none()) {
            match self.connection.try_write(*id, body) {
                Ok(()) => written += 1,
                Err(Error::Again) => break,
                Err(Error::TooLong { len, max }) => {
                    tracing::warn!(len, max, "Dropping a queued IPC request that is too long");
                }
                Err(_) => {
                    self.is_closed = true;
                    break;
                }
            }
            self.retry_delay = MIN_RETRY_DELAY;
            event = self.queue.pop().then_some(ClientEvent::Writable);
            if written == MAX_BURST {
                self.notify(std::mem::take(&mut written));
            }
        }
        self.notify(written);
        event
    }

    fn notify(&mut self, requests: usize) {
        self.pending_responses += requests as u64;
        self.is_closed |= self.connection.notify(requests).is_err();
    }

    /// Returns whether it is time to retry the queued requests. The delay doubles each time.
    fn poll_retry(&mut self, cx: &mut Context<'_>) -> bool {
        if self.queue.messages.is_empty() {
            self.retry_at = None;
            self.retry_delay = MIN_RETRY_DELAY;
            return false;
        }
        let at = *self.retry_at.get_or_insert_with(|| Instant::now() + self.retry_delay);
        self.sleep.as_mut().reset(at.into());
        if self.sleep.as_mut().poll(cx).is_pending() {
            return false;
        }
        self.retry_at = None;
        self.retry_delay = (self.retry_delay * 2).min(MAX_RETRY_DELAY);
        true
    }
}

impl Readiness {
    fn new(connection: &ClientConnection) -> Result<Self, Error> {
        if let Some(socket) = connection.channels.as_socket() {
            let request = syscall::readable(socket.request.try_clone()?)?;
            let event = syscall::readable(socket.event.try_clone()?)?;
            return Ok(Self::Socket { request, event });
        }
        let ring = connection.channels.as_shm().map(crate::transport::ShmClient::response_ring);
        let waiter = ResponseWaiter::start(ring.ok_or(Error::Again)?)?;
        let wakeup = syscall::readable(waiter.descriptor()?)?;
        Ok(Self::Shm { waiter, wakeup })
    }
}

impl RequestQueue {
    fn new(options: &ConnectOptions) -> Self {
        Self {
            messages: VecDeque::new(),
            bytes: 0,
            blocked: false,
            max_bytes: options.queue_bytes,
            max_messages: options.queue_messages,
        }
    }

    /// A burst never blocks the queue.
    fn has_room_in_burst(&self, len: usize) -> bool {
        self.bytes + len < MAX_BURST_BYTES.min(self.max_bytes / 2)
            && self.messages.len() + 1 < MAX_BURST.min(self.max_messages / 2)
    }

    /// Adds a request. Returns whether the queue has just become half full.
    fn push(&mut self, id: i32, body: &[u8]) -> Result<bool, Error> {
        let bytes = self.bytes + body.len();
        if bytes > self.max_bytes || self.messages.len() >= self.max_messages {
            return Err(Error::Again);
        }
        self.bytes = bytes;
        self.messages.push_back((id, body.to_vec()));
        let is_half_full =
            bytes >= self.max_bytes / 2 || self.messages.len() >= self.max_messages / 2;
        let is_newly_blocked = is_half_full && !self.blocked;
        self.blocked |= is_half_full;
        Ok(is_newly_blocked)
    }

    /// Removes the first request. Returns whether the queue has just stopped being blocked.
    fn pop(&mut self) -> bool {
        self.bytes -= self.messages.pop_front().map_or(0, |(_, body)| body.len());
        let has_drained =
            self.bytes <= self.max_bytes / 4 && self.messages.len() <= self.max_messages / 4;
        has_drained && std::mem::take(&mut self.blocked)
    }
}
