//! The events that a driver delivers to a daemon's core.

use std::net::SocketAddr;

use super::children::{Child, ChildEvent};
use super::files::{FilesId, FilesOutcome, PersistId};
use super::ipc::{Conn, Credentials, Frame};
use super::machine::MachineLoad;
use super::network::Link;
use super::processes::ProcessEvent;
use super::stream::{DialError, ListenerId};
use super::units::{UnitAnswer, UnitId};
use crate::JobId;

/// An event for a daemon's core. `R` is the outcome type of its jobs.
///
/// Many variants answer an [`Output`](super::Output) and repeat the ID that the core chose for it.
/// A `why` field is text for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input<R> {
    /// A datagram arrived. If encryption is configured, the driver has authenticated and decrypted
    /// it.
    Datagram {
        link: Link,
        from: SocketAddr,
        bytes: Vec<u8>,
    },
    /// A client connected to one of the daemon's IPC services and passed its access rule.
    Accepted {
        conn: Conn,
        service: String,
        peer: Credentials,
    },
    /// A `Connect` succeeded. `peer` is the server.
    Connected {
        conn: Conn,
        peer: Credentials,
    },
    /// The TCP connection and the handshake of a `Dial` are complete.
    Dialed {
        conn: Conn,
    },
    /// A `Dial` failed. No `Closed` follows.
    DialFailed {
        conn: Conn,
        error: DialError,
        why: String,
    },
    /// The socket of a `Listen` accepts connections.
    Listening(ListenerId),
    ListenFailed {
        id: ListenerId,
        why: String,
    },
    /// A peer connected to a TCP listener and completed the handshake.
    Incoming {
        conn: Conn,
        listener: ListenerId,
        /// The peer's IP address, without the port.
        address: String,
    },
    /// A message arrived on a connection.
    Frame {
        conn: Conn,
        frame: Frame,
    },
    /// A connection was lost, or a `Connect` failed. No further input names `conn`.
    Closed {
        conn: Conn,
        why: String,
    },
    /// The connection's send queue is full. If the core goes on sending, the driver closes the
    /// connection.
    Blocked(Conn),
    /// The send queue of a blocked connection has room again.
    Writable(Conn),
    /// The result of a `Spawn`.
    Child {
        child: Child,
        event: ChildEvent,
    },
    /// The content and the name of the file of a `Persist` are durable.
    Persisted(PersistId),
    /// A `Persist` failed. The file keeps its previous content.
    PersistFailed {
        id: PersistId,
        errno: i32,
    },
    /// The steps of a `Files` request have completed, or one of them has failed.
    FilesDone {
        id: FilesId,
        outcome: FilesOutcome,
    },
    JobDone {
        id: JobId,
        outcome: R,
    },
    /// A job panicked, was cancelled, or could not be started.
    JobFailed {
        id: JobId,
        why: String,
    },
    /// The driver's event loop did not run for `ms` milliseconds, which exceeds
    /// [`Core::pause_limit`](crate::Core::pause_limit).
    Paused {
        ms: u64,
    },
    /// The answer to `ReadConfig`: the configuration in the daemon's own encoding, or the error
    /// message for the log.
    ConfigRead(Result<Vec<u8>, String>),
    /// All of the driver's counters, by name. They are delivered when one has changed, at most once
    /// a second.
    Counters(Vec<(String, u64)>),
    /// The kernel's name for a client's process, for statistics. It follows `Accepted` if the
    /// driver is configured to report it and can read it.
    ClientName {
        conn: Conn,
        process: String,
    },
    /// The answer to `ReadLoad`.
    LoadRead(MachineLoad),
    /// The service manager's answer to a `Unit` call.
    Unit {
        id: UnitId,
        answer: UnitAnswer,
    },
    /// An event of a supervised daemon, or the answer to a `Process` command.
    Process(ProcessEvent),
    /// The network under the datagram sockets has come up or gone down. This is the first input if
    /// the network is down at startup. Later changes are reported only after `CheckLinks`.
    LinkState {
        /// Whether the sockets are bound.
        up: bool,
        /// Empty if `up`.
        why: String,
    },
    /// An ICMP "port unreachable" arrived for a datagram to this address. It is not authenticated,
    /// and is reported only after [`super::NetworkCommand::WatchRefusals`].
    PortUnreachable(SocketAddr),
    /// SIGHUP: reload the configuration. The driver reopens the logs.
    Reload,
    /// SIGTERM, SIGINT or SIGQUIT: shut down cleanly.
    Stop,
}
