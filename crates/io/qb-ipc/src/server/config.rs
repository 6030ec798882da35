//! The settings and resource limits of a service.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use sansio::edge::Conn;

use super::BrakeLimits;
use crate::directory::SHM_ROOT;
use crate::message::CONNECTION_RESPONSE_SIZE;
use crate::name::Naming;
use crate::transport::Transport;

/// Allocates connection IDs. The services of one daemon share an allocator.
#[derive(Clone, Debug)]
pub struct ConnIdAllocator(Arc<AtomicU64>);

impl Default for ConnIdAllocator {
    /// Starts at 2^32, which is where the IDs of accepted connections begin.
    fn default() -> Self {
        Self(Arc::new(AtomicU64::new(1 << 32)))
    }
}

impl ConnIdAllocator {
    pub(super) fn next(&self) -> Conn {
        Conn(self.0.fetch_add(1, Ordering::Relaxed))
    }
}

/// Limits on the resources that clients can make a service use. docs/SECURITY.md lists the
/// defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Connections per user. User 0 is exempt.
    pub connections_per_user: usize,
    /// Connections in total.
    pub connections: usize,
    /// Additional connections that only user 0 may use.
    pub reserved_for_root: usize,
    /// Bytes of shared memory for the connections of one user. User 0 is exempt.
    pub shared_bytes_per_user: u64,
    /// Pending handshakes in total. An old one is dropped to make room for a new one.
    pub handshakes: usize,
    pub handshake_timeout: Duration,
    /// [`super::Event::Blocked`] is reported when this many bytes are queued for a client.
    pub queue_blocked_bytes: usize,
    /// [`super::Event::Blocked`] is reported when this many messages are queued for a client.
    pub queue_blocked_messages: usize,
    /// A client is disconnected when more bytes than this would be queued for it.
    pub queue_bytes: usize,
    /// A client is disconnected when more messages than this would be queued for it.
    pub queue_messages: usize,
    /// Queued bytes for all clients together. Beyond this, the client with the largest queue is
    /// disconnected.
    pub queue_bytes_total: usize,
    /// When a client that sends faster than it reads is slowed down. By default it never is.
    pub brake: Option<BrakeLimits>,
    /// How long a closing connection may take to receive its queued messages.
    pub linger_timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections_per_user: 2048,
            connections: 4096,
            reserved_for_root: 64,
            shared_bytes_per_user: 16 << 30,
            handshakes: 512,
            handshake_timeout: Duration::from_secs(5),
            queue_blocked_bytes: 8 << 20,
            queue_blocked_messages: 2048,
            queue_bytes: 16 << 20,
            queue_messages: 4096,
            queue_bytes_total: 256 << 20,
            brake: None,
            linger_timeout: Duration::from_secs(2),
        }
    }
}

#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The name by which clients connect.
    pub service: String,
    pub naming: Naming,
    pub transport: Transport,
    /// The lowest maximum message length that a connection gets, even if the client requests less
    /// (libqb's enforced buffer size). It is in bytes and includes the header.
    pub min_buffer_size: u32,
    /// The highest maximum message length that a client may request. More is refused with
    /// `EMSGSIZE`.
    pub max_buffer_size: u32,
    pub limits: Limits,
    /// The directory in which the connection directories are created.
    pub shm_root: PathBuf,
    pub conn_ids: ConnIdAllocator,
    /// How long to busy-wait for a client's next request before sleeping. Zero disables
    /// busy-waiting.
    pub spin: Duration,
    /// How often a client that sends bursts of requests is polled, and so the longest delay of its
    /// requests. The caller should follow [`super::Server::next_poll_in`]. Zero disables polling,
    /// and every notification then wakes the server.
    pub poll_interval: Duration,
}

impl ServerConfig {
    /// The default settings: SHM, with the socket naming that this machine uses.
    pub fn new(service: impl Into<String>) -> Self {
        Self {
            service: service.into(),
            naming: Naming::from_system(),
            transport: Transport::default(),
            min_buffer_size: u32::try_from(CONNECTION_RESPONSE_SIZE).unwrap_or(u32::MAX),
            max_buffer_size: 64 << 20,
            limits: Limits::default(),
            shm_root: SHM_ROOT.into(),
            conn_ids: ConnIdAllocator::default(),
            spin: crate::spin::default_time(),
            poll_interval: Duration::ZERO,
        }
    }
}
