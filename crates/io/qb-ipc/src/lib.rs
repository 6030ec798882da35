//! The server and client sides of libqb's IPC, which clients of Corosync and Pacemaker use to reach
//! the local daemons.
//!
//! ```text
//!   client                                   server
//!     | -- connection request (stream) -------> |  credentials, access rule, limits
//!     | <- connection response, three names --- |  directory and files are created
//!     |                                         |
//!     | == request channel ===================> |  ring buffers in /dev/shm (SHM),
//!     | <= response channel =================== |  or datagram sockets (SOCKET)
//!     | <= event channel ====================== |
//!     | -- one byte per request (SHM) --------> |  notifications on the stream socket
//!     | <- one byte per event (SHM) ----------- |
//! ```
//!
//! The stream socket is libqb's *setup* socket. It stays open for the life of the connection, so
//! each side sees when the other disconnects. Over SHM it also carries the *notifications* that
//! wake the receiver of a request or an event.
//!
//! [`Server`] serves one service on a tokio runtime. [`AsyncClient`] is the client for daemons, and
//! [`BlockingClient`] the one for tools.
//!
//! Invariants:
//! - The content of a mapped file is untrusted. Each word is read once and validated, lengths are
//!   bounded by the ring buffer, and each side keeps a private copy of its own cursor. A peer that
//!   truncates its files loses its connection, and affects no other.
//! - The access rule runs before any file is created, so a refused client never owns one.
//! - Every queue is bounded. A client that exceeds a bound is disconnected.
//!
//! **Truncated files.** The protocol makes the client the owner of its ring buffer files. It can
//! therefore truncate them at any time, and the next access raises SIGBUS. This crate installs a
//! handler that replaces the affected mapping with private zero pages, marks it as truncated, and
//! resumes the access. The code that made the access then finds the mark and closes that
//! connection. Any other fault goes to the previously installed handler.
//!
//! **Memory ordering.** x86-64 hides a missing barrier and aarch64 does not, so keep these rules:
//! - A writer stores the payload, its length and `write_pt`, then the chunk's state with `Release`,
//!   and then posts the semaphore with `Release`. A reader takes the semaphore and loads the state
//!   with `Acquire` before it reads anything else. It never relies on `write_pt`.
//! - A reader copies and clears a chunk before it stores `read_pt` with `Release`. A writer loads
//!   that with `Acquire` before it reuses the space. libqb's reader stores `read_pt` without a
//!   barrier, so this guarantee does not cover a nearly full ring buffer that libqb reads.
//! - The semaphore's value and its waiters share one word, so a post cannot miss a waiter. No
//!   wake-up depends on a store to one shared word being visible before a load of another.
//! - A notification is sent after the post, and the socket orders the two.
//!
//! The shared structures have the same layout on x86-64 and aarch64, including glibc's `sem_t`. The
//! size of a data file is a multiple of the run-time page size, as in libqb.
//!
//! Sources: the behaviour of libqb 2.0.6 to 2.0.10 as observed with its own clients and servers,
//! its public headers (`qb/qbipcc.h`, `qb/qbipcs.h`, `qb/qbrb.h`), and its source code where these
//! are silent.

mod access;
mod chunk;
mod client;
mod directory;
mod error;
mod memory;
mod message;
mod name;
mod ring;
mod semaphore;
mod server;
mod sigbus;
mod spin;
mod stats;
mod syscall;
mod transport;

pub use access::{
    AccessRule, FileAccess, Peer, Refusal, TrustedServer, UidGidTable, allow_all, corosync_rule,
    pacemaker_rule,
};
pub use chunk::{Chunk, ChunkError, decode_chunk};
pub use client::{AsyncClient, BlockingClient, ClientEvent, ConnectOptions};
pub use directory::reap;
pub use error::Error;
pub use message::{
    CONNECTION_REQUEST_SIZE, CONNECTION_RESPONSE_SIZE, CONTROL_SIZE, ConnectionRequest,
    ConnectionResponse, Control, REQUEST_HEADER_SIZE, RESPONSE_HEADER_SIZE, RequestHeader,
    ResponseHeader, decode_connection_request, decode_connection_response, decode_control,
    decode_request, decode_request_header, decode_response, decode_response_header,
};
pub use name::Naming;
pub use sansio::edge::{Channel, Conn, Credentials, Frame};
pub use server::{BrakeLimits, ConnIdAllocator, Event, Limits, SendError, Server, ServerConfig};
pub use stats::{ConnectionStats, ServiceStats};
pub use transport::Transport;
