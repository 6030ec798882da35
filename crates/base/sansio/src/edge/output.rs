//! The commands that a daemon's core gives to its driver.

use std::net::SocketAddr;
use std::time::Duration;

use super::children::{Child, Spawn};
use super::files::{FileStep, FilesId, Lane, PersistId};
use super::ipc::{Conn, Frame, Principal};
use super::machine::{Reset, WatchdogCommand};
use super::network::{Link, NetworkCommand};
use super::processes::ProcessCommand;
use super::stream::{ListenerId, Security};
use super::units::{UnitCall, UnitId};
use crate::JobId;

/// A command for the driver. `J` is the type of the daemon's jobs.
///
/// If a command has a result, the core chooses an ID, and the [`Input`](super::Input) that answers
/// the command repeats it. The `Debug` text of an output is part of the recording format; read
/// `edge/debug.rs` before you rename anything here.
#[derive(Clone, PartialEq, Eq)]
pub enum Output<J> {
    /// Send a datagram, which may be lost. The driver encrypts it if that is configured.
    Send {
        link: Link,
        to: SocketAddr,
        bytes: Vec<u8>,
    },
    /// Connect to a local IPC service. Answered by `Connected` or `Closed`.
    Connect {
        conn: Conn,
        service: String,
    },
    /// Open a TCP stream. Answered by `Dialed` or `DialFailed`, unless `Close` cancels it.
    Dial {
        conn: Conn,
        /// A host name or an IP address.
        host: String,
        port: u16,
        security: Security,
        /// The limit for name resolution, connecting and the handshake together.
        timeout: Duration,
    },
    /// Accept TCP streams. Answered by `Listening` or `ListenFailed`.
    Listen {
        id: ListenerId,
        /// A local name or address. `None` means all IPv6 and IPv4 addresses.
        address: Option<String>,
        port: u16,
        security: Security,
    },
    /// Close a listener and abort its handshakes. Established streams stay open.
    StopListening(ListenerId),
    /// Queue a message on a connection. It is dropped if the connection no longer exists.
    Frame {
        conn: Conn,
        frame: Frame,
    },
    /// Set libqb's flow control state for a client.
    FlowControl {
        conn: Conn,
        /// 0 lets the client send requests, and 1 holds them back. 2 also holds back clients that
        /// have raised their flow control limit.
        level: u8,
    },
    /// Close a connection after its queued messages have been sent. `why` is for the log.
    Close {
        conn: Conn,
        why: String,
    },
    /// Start a child process. Answered by `Child`.
    Spawn(Spawn),
    /// Kill a child with its process group. The child's one `Child` input reports the result.
    Kill(Child),
    /// Durably replace a file in the daemon's state directory. Answered by `Persisted` or
    /// `PersistFailed`, in the order of the requests.
    Persist {
        id: PersistId,
        /// A file name without a slash.
        name: String,
        bytes: Vec<u8>,
    },
    /// Execute file steps in order, up to the first that fails. Answered by `FilesDone`; the
    /// requests of one lane are answered in order.
    Files {
        id: FilesId,
        lane: Lane,
        steps: Vec<FileStep>,
    },
    /// Run a job off the event loop. Answered by `JobDone` or `JobFailed`.
    Job {
        id: JobId,
        job: J,
    },
    /// Signal to a job that its result is no longer needed.
    CancelJob(JobId),
    /// Grant or revoke access to the daemon's IPC services. Connected clients stay connected.
    Allow {
        principal: Principal,
        allowed: bool,
    },
    /// Read the configuration and resolve the names in it, off the event loop. Answered by
    /// `ConfigRead`.
    ReadConfig,
    /// Sample the machine's load. Answered by `LoadRead`, unless the kernel's data is unreadable.
    ReadLoad,
    /// Query or control a unit of the service manager. Answered by `Unit`.
    Unit {
        id: UnitId,
        call: UnitCall,
    },
    /// Start, adopt, signal or find a supervised daemon. Answered by `Process`.
    Process(ProcessCommand),
    Watchdog(WatchdogCommand),
    /// Take the whole machine down immediately, without stopping any service.
    Reset(Reset),
    /// Flush the logs and the kernel's caches to disk, and wait for that for a limited time.
    SyncDisks,
    /// Check whether the network under the datagram sockets is up. Answered by `LinkState` only if
    /// that has changed.
    CheckLinks,
    /// Change the datagram sockets or their keys.
    Network(NetworkCommand),
    /// Reopen the log files before the next line is written.
    ReopenLogs,
    /// Apply logging settings, which are in the daemon's own encoding.
    SetLogs(Vec<u8>),
    /// Write the part of the flight recording that is still only in memory.
    DumpRecording,
    Log {
        /// The subsystem that the line names, such as `TOTEM`.
        part: &'static str,
        level: Level,
        /// Should state what happened and why, and what the administrator can do about it.
        text: String,
    },
    /// Append an encoded `event_journal::Event` to the node's event journal. The driver adds the
    /// time, and drops the event instead of waiting for the disk.
    Journal(String),
    /// Report a fact to the test checkers. It also appears in the trace log.
    Observe(crate::observe::Event),
    /// The daemon is ready for clients. The driver notifies the service manager, which may then
    /// start dependent units.
    Ready,
    /// Exit after the remaining outputs have been drained.
    Exit {
        /// 0, a `crm_exit_t`, or one of Corosync's exit statuses.
        code: u8,
    },
}

/// The severity of a log line, from the most severe to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The daemon or the node cannot continue.
    Critical,
    /// Needs an administrator's attention now.
    Error,
    /// May need attention.
    Warning,
    /// A significant event in the cluster.
    Notice,
    /// What the daemon did.
    Info,
    /// Why the daemon did it.
    Debug,
    Trace,
}
