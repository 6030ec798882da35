//! The server's state of one established connection: channels, send queue, notifications, flow
//! control and statistics.

use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::time::Instant;

use sansio::edge::{Channel, Conn, Frame};

use super::brake::Brake;
use super::config::Limits;
use super::polled::RequestRate;
use super::queue::{PressureChange, QueuedMessage, SendQueue};
use crate::access::Peer;
use crate::directory::Directory;
use crate::message::{ID_DISCONNECT, REQUEST_HEADER_SIZE, RESPONSE_HEADER_SIZE, response_header};
use crate::stats::ConnectionStats;
use crate::syscall;
use crate::transport::{ChannelError, SendOutcome, ServerChannels};

/// At most this many notifications are batched, or sent with one system call.
const MAX_NOTIFICATION_BATCH: usize = 64;
/// Notifications are read in bulk as they arrive, so that clients do not block on the socket.
pub(super) const MAX_NOTIFICATIONS_PER_READ: usize = 512;

/// Why a message was neither sent nor queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The connection does not exist, or is closing.
    #[error("the connection is gone")]
    Gone,
    #[error("the message is too long for the connection")]
    TooLong,
    /// The send queue is full, and the client is disconnected.
    #[error("the client is not reading its messages")]
    Overrun,
}

/// Why no more requests can be received from a client.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReceiveError {
    #[error("the client disconnected")]
    Disconnected,
    #[error("protocol error from the client: invalid message ID {0}")]
    InvalidId(i32),
    #[error("protocol error from the client: {0}")]
    Channel(ChannelError),
}

pub(super) struct Connection {
    pub(super) conn: Conn,
    pub(super) peer: Peer,
    pub(super) stream: UnixStream,
    pub(super) channels: ServerChannels,
    pub(super) max_msg_size: u32,
    pub(super) stats: ConnectionStats,
    queue: SendQueue,
    /// The flow control level that the application has set. The brake can raise the published one.
    flow_control: u8,
    brake: Brake,
    /// The number of events whose notifications are deferred, so that they can be sent together.
    batched_notifications: usize,
    /// The number of notifications that did not fit into the stream socket.
    outstanding_notifications: usize,
    /// Whether the connection is in the server's `runnable` list.
    pub(super) runnable: bool,
    pub(super) request_rate: RequestRate,
    /// Set while a closed connection sends its remaining messages: the reason, and the deadline.
    pub(super) closing: Option<(String, Instant)>,
    /// The last field, so that the files are removed after the channels have been dropped.
    _directory: Directory,
}

impl Connection {
    pub(super) fn new(
        conn: Conn,
        peer: Peer,
        stream: UnixStream,
        channels: ServerChannels,
        max_msg_size: u32,
        directory: Directory,
    ) -> Self {
        let client_pid = peer.credentials.pid;
        Self {
            conn,
            peer,
            stream,
            channels,
            max_msg_size,
            stats: ConnectionStats { client_pid, ..ConnectionStats::default() },
            queue: SendQueue::default(),
            flow_control: 0,
            brake: Brake::default(),
            batched_notifications: 0,
            outstanding_notifications: 0,
            runnable: false,
            request_rate: RequestRate::default(),
            closing: None,
            _directory: directory,
        }
    }

    /// Whether the server currently reads this client's requests.
    pub(super) fn is_served(&self) -> bool {
        self.flow_control == 0 && self.closing.is_none()
    }

    pub(super) fn has_queue(&self) -> bool {
        !self.queue.is_empty()
    }

    pub(super) fn queued_bytes(&self) -> usize {
        self.queue.bytes()
    }

    pub(super) fn has_batched_notifications(&self) -> bool {
        self.batched_notifications > 0
    }

    pub(super) fn has_outstanding_notifications(&self) -> bool {
        self.outstanding_notifications > 0
    }

    /// Receives the next request, if there is one. After an error, the connection must be closed.
    pub(super) fn try_receive(&mut self) -> Result<Option<Frame>, ReceiveError> {
        let error = match self.channels.try_receive(self.max_msg_size) {
            Ok(None) => return Ok(None),
            Ok(Some((ID_DISCONNECT, _))) => return Err(ReceiveError::Disconnected),
            Ok(Some((id, body))) if id >= 0 => {
                self.stats.requests += 1;
                if self.has_queue() {
                    self.brake.on_request();
                }
                self.stats.bytes_received += (REQUEST_HEADER_SIZE + body.len()) as u64;
                return Ok(Some(Frame { channel: Channel::Request, id, error: 0, body }));
            }
            Ok(Some((id, _))) => ReceiveError::InvalidId(id),
            Err(error) => ReceiveError::Channel(error),
        };
        self.stats.invalid_requests += 1;
        Err(error)
    }

    /// Discards the client's notifications, so that its stream socket does not fill up. A hangup
    /// need not be detected here, because epoll always reports it.
    pub(super) fn drain_notifications(&self) {
        let _ = (&self.stream).read(&mut [0; MAX_NOTIFICATIONS_PER_READ]);
    }

    /// Sends a message, or queues it if its channel is full or has earlier messages queued.
    pub(super) fn send(
        &mut self,
        channel: Channel,
        id: i32,
        error: i32,
        body: &[u8],
        limits: &Limits,
    ) -> Result<PressureChange, SendError> {
        if body.len() + RESPONSE_HEADER_SIZE > self.max_msg_size as usize {
            return Err(SendError::TooLong);
        }
        if self.queue.front(channel).is_none() {
            match self.write_to_channel(channel, id, error, body) {
                Ok(SendOutcome::Sent) => return Ok(PressureChange::Unchanged),
                Ok(SendOutcome::TooLong) => return Err(SendError::TooLong),
                Ok(SendOutcome::Full) => {}
                Err(_) => return Err(SendError::Gone),
            }
        }
        self.stats.send_retries += 1;
        let message = QueuedMessage { id, error, body: body.to_vec() };
        let pressure = self.queue.push(channel, message, limits).ok_or(SendError::Overrun)?;
        self.stats.queued_total += 1;
        self.stats.overload += u64::from(pressure == PressureChange::Blocked);
        Ok(pressure)
    }

    /// Sends queued messages until the channels are full. The first result is whether any message
    /// left the queue.
    pub(super) fn flush(
        &mut self,
        limits: &Limits,
    ) -> Result<(bool, PressureChange), ChannelError> {
        let (queued, mut pressure) = (self.queue.len(), PressureChange::Unchanged);
        for channel in [Channel::Response, Channel::Event] {
            while let Some(message) = self.queue.front(channel) {
                let header = response_header(message.id, message.error, message.body.len());
                let sent = self.channels.try_send(channel, &header, &message.body)?;
                match sent {
                    SendOutcome::Full => {
                        self.stats.send_retries += 1;
                        break;
                    }
                    SendOutcome::Sent => {
                        let len = header.len() + message.body.len();
                        self.on_sent(channel, len)?;
                    }
                    SendOutcome::TooLong => {
                        tracing::warn!(
                            len = message.body.len(),
                            "Dropping a queued IPC message that is too long"
                        );
                    }
                }
                if self.queue.pop(channel, limits) == PressureChange::Writable {
                    pressure = PressureChange::Writable;
                }
            }
        }
        let read = queued - self.queue.len();
        match limits.brake {
            Some(limits) if self.has_queue() => self.brake.on_flush(read, limits, Instant::now()),
            _ => self.brake = Brake::default(),
        }
        self.publish_flow_control();
        Ok((read > 0, pressure))
    }

    fn write_to_channel(
        &mut self,
        channel: Channel,
        id: i32,
        error: i32,
        body: &[u8],
    ) -> Result<SendOutcome, ChannelError> {
        // A client that receives a response may immediately check for the events that its request
        // caused, so their notifications must precede it. Clients that send bursts do not do that.
        if channel == Channel::Response
            && self.batched_notifications > 0
            && !self.request_rate.is_polled
        {
            self.send_notifications()?;
        }
        let header = response_header(id, error, body.len());
        let sent = self.channels.try_send(channel, &header, body)?;
        if sent == SendOutcome::Sent {
            self.on_sent(channel, header.len() + body.len())?;
        }
        Ok(sent)
    }

    fn on_sent(&mut self, channel: Channel, len: usize) -> Result<(), ChannelError> {
        self.stats.bytes_sent += len as u64;
        if channel != Channel::Event {
            self.stats.responses += 1;
            return Ok(());
        }
        self.stats.events += 1;
        if self.channels.uses_notifications() {
            self.batched_notifications += 1;
            if self.batched_notifications == MAX_NOTIFICATION_BATCH {
                self.send_notifications()?;
            }
        }
        Ok(())
    }

    /// Sends the batched and outstanding notifications, as far as the stream socket has room.
    pub(super) fn send_notifications(&mut self) -> Result<(), ChannelError> {
        self.outstanding_notifications += std::mem::take(&mut self.batched_notifications);
        while self.outstanding_notifications > 0 {
            let count = self.outstanding_notifications.min(MAX_NOTIFICATION_BATCH);
            match syscall::send(&self.stream, &[&[0; MAX_NOTIFICATION_BATCH][..count]]) {
                Ok(sent) => self.outstanding_notifications -= sent,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    self.stats.send_retries += 1;
                    return Ok(());
                }
                Err(e) => return Err(ChannelError::Notification(e)),
            }
        }
        Ok(())
    }

    /// Sets the flow control level, and publishes it to the client.
    pub(super) fn set_flow_control(&mut self, level: u8) {
        self.flow_control = level;
        self.publish_flow_control();
    }

    fn publish_flow_control(&mut self) {
        // The application's level takes precedence. Level 1 holds back more requests than level 2.
        let level =
            if self.flow_control == 0 && self.brake.is_applied() { 2 } else { self.flow_control };
        if self.stats.flow_control_state != level {
            self.stats.flow_control_state = level;
            self.stats.flow_control_count += 1;
            self.channels.set_flow_control(level);
        }
    }

    /// The counters, with the current queue lengths.
    pub(super) fn stats(&self) -> ConnectionStats {
        ConnectionStats {
            queued: self.queue.len() as u64,
            event_queue_length: self.channels.event_queue_length(),
            ..self.stats
        }
    }

    pub(super) fn shared_bytes(&self) -> u64 {
        shared_bytes(self.max_msg_size, self.channels.uses_notifications())
    }
}

/// The approximate number of bytes of shared memory that a connection uses.
pub(super) fn shared_bytes(max_msg_size: u32, is_shm: bool) -> u64 {
    let page = crate::memory::page_size() as u64;
    if !is_shm {
        return page;
    }
    3 * (crate::chunk::data_size(max_msg_size, crate::memory::page_size()) as u64 + 3 * page)
}
