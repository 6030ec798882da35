//! The vocabulary between a daemon's outermost core and its driver.
//!
//! A daemon is a `Core<Input = edge::Input<..>, Output = edge::Output<..>>`;
//! `host` drives it in a process and `world` in the simulator, by the same
//! rules. Bytes arrive as they came (decoding is core code, so that hostile
//! bytes are simulated and fuzzed); what the driver does for everybody, and no
//! core sees, is decryption, the libqb handshake, and the bounds of each
//! connection's queue.

mod codec;
mod files;
mod network;
mod processes;
mod stream;
mod units;

use std::net::SocketAddr;
use std::time::Duration;

use crate::{Core, Job, JobId, Recorded};

pub use codec::{record, restore, restore_whole};
pub use files::{
    FileError, FileFound, FileStep, FilesFailed, FilesId, FilesOutcome, Lane, Listing, Print,
};
pub use network::{KeyStep, NetworkOrder, Tap};
pub use processes::{Account, Launch, ProcessEvent, ProcessId, ProcessOrder};
pub use stream::{DialError, ListenerId, Security};
pub use units::{UnitAnswer, UnitCall, UnitId, UnitRefusal, UnitState, UnitVerb};

/// A local IPC connection or a stream, accepted or made; numbers are never used again in
/// one life of the daemon. The driver numbers accepted ones from 2^32 upwards,
/// cores number the connections they ask for from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Conn(pub u64);

/// A child process that the core asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Child(pub u64);

/// A request to make bytes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PersistId(pub u64);

/// Which of the daemon's datagram sockets (links), in the order of its
/// configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Link(pub u8);

/// Who is at the other end of a local connection, as the kernel says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    /// Process id.
    pub pid: u32,
    /// Effective user.
    pub uid: u32,
    /// Effective group.
    pub gid: u32,
}

/// The three channels of a libqb connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// Client to server.
    Request,
    /// Server to client, answers to requests, in their order.
    Response,
    /// Server to client, unasked.
    Event,
}

/// One message on a local connection: the fields of libqb's header that the
/// application uses, and the body behind it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Which channel it came on or goes to.
    pub channel: Channel,
    /// Message id, from 0; negative ones are the library's own.
    pub id: i32,
    /// Error of a response or event; 0 on requests.
    pub error: i32,
    /// What follows the header.
    pub body: Vec<u8>,
}

/// What can happen to a daemon; `R` is the outcome of its jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input<R> {
    /// A datagram came in, authenticated if the configuration says so.
    Datagram {
        /// The socket it came in on.
        link: Link,
        /// Its source address.
        from: SocketAddr,
        /// Its clear bytes.
        bytes: Vec<u8>,
    },
    /// A client connected to one of our services and passed its allow rule.
    Accepted {
        /// The new connection.
        conn: Conn,
        /// The service's name.
        service: String,
        /// Who it is.
        peer: Credentials,
    },
    /// A connection that the core asked for is there.
    Connected {
        /// The number the core gave it.
        conn: Conn,
        /// Who serves it.
        peer: Credentials,
    },
    /// The TCP connection and the handshake of a `Dial` are complete.
    Dialed {
        /// The number the core gave it.
        conn: Conn,
    },
    /// A `Dial` failed; no `Closed` follows.
    DialFailed {
        /// The number the core gave it.
        conn: Conn,
        /// The kind of failure.
        error: DialError,
        /// Why, for the log.
        why: String,
    },
    /// The socket of a `Listen` accepts connections.
    Listening(ListenerId),
    /// A `Listen` failed.
    ListenFailed {
        /// The number the core gave it.
        id: ListenerId,
        /// Why, for the log.
        why: String,
    },
    /// A peer connected to a listener and completed the handshake.
    Incoming {
        /// The new stream, numbered like an accepted local connection.
        conn: Conn,
        /// The listener that accepted it.
        listener: ListenerId,
        /// The peer's IP address, without the port.
        address: String,
    },
    /// A message came in.
    Frame {
        /// On this connection.
        conn: Conn,
        /// The message.
        frame: Frame,
    },
    /// A connection ended, or could not be made.
    Closed {
        /// The connection; it will not be heard of again.
        conn: Conn,
        /// Why, for the log.
        why: String,
    },
    /// The connection's queue is full: what is sent now waits no longer, it
    /// costs the connection.
    Blocked(Conn),
    /// The queue has room again.
    Writable(Conn),
    /// Something happened to a child process.
    Child {
        /// The child.
        child: Child,
        /// What happened.
        event: ChildEvent,
    },
    /// The bytes are on disk, and so is the name.
    Persisted(PersistId),
    /// They are not; what was there before still is.
    PersistFailed {
        /// The request.
        id: PersistId,
        /// The system's error number.
        errno: i32,
    },
    /// A program of file steps has ended.
    FilesDone {
        /// The program.
        id: FilesId,
        /// What its steps found, or where it ended early.
        outcome: FilesOutcome,
    },
    /// A job ended.
    JobDone {
        /// The job.
        id: JobId,
        /// What it found out.
        outcome: R,
    },
    /// A job panicked or was lost.
    JobFailed {
        /// The job.
        id: JobId,
        /// Why, for the log.
        why: String,
    },
    /// The driver's loop stood still for longer than [`Core::pause_limit`].
    Paused {
        /// For how many milliseconds.
        ms: u64,
    },
    /// What `ReadConfig` has asked for, in the daemon's own form, or why there
    /// is none.
    ConfigRead(Result<Vec<u8>, String>),
    /// What the driver counts, all of it by name, at most once a second and when
    /// something of it has changed.
    Counters(Vec<(String, u64)>),
    /// Which program a client is, for statistics; follows `Accepted` where the
    /// daemon wants to know it and the system tells.
    Named {
        /// The connection.
        conn: Conn,
        /// The name of its process, as the kernel shows it.
        process: String,
    },
    /// What `ReadMachine` has asked for.
    Machine(Machine),
    /// The answer to `Unit`.
    Unit {
        /// The question or order.
        id: UnitId,
        /// What came of it.
        answer: UnitAnswer,
    },
    /// Something happened to a daemon that we look after, or was found out.
    Process(ProcessEvent),
    /// The network under the datagram sockets has come or gone: unasked at the
    /// start when it is not there, later after `LookAtLinks`.
    Links {
        /// Whether the sockets are bound.
        up: bool,
        /// Why not, for the log; empty when they are.
        why: String,
    },
    /// An ICMP "port unreachable" has arrived for a datagram to this address. It is not
    /// authenticated, and is reported only after [`NetworkOrder::WatchRefusals`].
    Refused(SocketAddr),
    /// SIGHUP: read the configuration again, reopen the logs.
    Reload,
    /// SIGTERM, SIGINT or SIGQUIT: end in good order.
    Stop,
}

/// What can happen to a child process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChildEvent {
    /// It could not be started.
    SpawnFailed {
        /// The system's error number.
        errno: i32,
        /// Whether the program's file is there.
        found: bool,
    },
    /// It was not started: a secret that it needs cannot be had.
    NoSecret {
        /// Which one and why, without the secret.
        why: String,
    },
    /// It ended by itself.
    Exited {
        /// Its exit status.
        code: i32,
        /// What it said.
        said: Said,
    },
    /// A signal ended it.
    Signalled {
        /// The signal.
        signal: i32,
        /// What it said.
        said: Said,
    },
    /// It exceeded its time and was killed with its process group.
    TimedOut {
        /// What it said until then.
        said: Said,
    },
}

/// What a child process left behind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Said {
    /// Its process id; 0 where it had not got one yet.
    pub pid: u32,
    /// The first bytes of its standard output, bounded by the request.
    pub stdout: Vec<u8>,
    /// The first bytes of its standard error, where the request wants them.
    pub stderr: Vec<u8>,
}

/// A child process to start. No shell is involved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spawn {
    /// The number by which it will be spoken of.
    pub child: Child,
    /// Absolute path of the program.
    pub program: String,
    /// Arguments after the program's name; never secrets.
    pub args: Vec<String>,
    /// The whole environment.
    pub env: Vec<(String, String)>,
    /// What it reads on standard input.
    pub stdin: Vec<u8>,
    /// When it is killed, milliseconds after its start; `u64::MAX` never.
    pub timeout_ms: u64,
    /// How many bytes of its standard output are kept.
    pub stdout_max: u32,
    /// What few children need.
    pub care: Care,
}

/// How a child process differs from a plain one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Care {
    /// How many bytes of its standard error are kept for the core; 0: what it
    /// says there is for the log.
    pub stderr_max: u32,
    /// Whose process it becomes, without any other group.
    pub user: Option<User>,
    /// What is added to its environment and never seen by the core.
    pub secrets: Vec<Secret>,
    /// They are added to what it reads instead, as lines `variable=value`.
    pub secrets_in_input: bool,
    /// The process alone is killed, never its group.
    pub spares_group: bool,
    /// Its group is ended by the daemon's next life if this one is killed
    /// meanwhile; the name is for that life's log.
    pub recorded_as: Option<String>,
}

/// A user with the only group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct User {
    /// The user.
    pub uid: u32,
    /// The group.
    pub gid: u32,
}

/// A secret in a file, beside which `FILE.sign` holds its MD5 digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Secret {
    /// The variable that it becomes.
    pub variable: String,
    /// Absolute path of its file.
    pub file: String,
}

/// How much an administrator wants to know of something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The daemon or the node cannot continue.
    Critical,
    /// Needs attention now.
    Error,
    /// May need attention.
    Warning,
    /// A fact of the cluster's life.
    Notice,
    /// What the daemon did.
    Info,
    /// Why.
    Debug,
    /// Everything.
    Trace,
}

/// A user or a group of this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Who {
    /// A user by number.
    User(u32),
    /// A primary group by number.
    Group(u32),
}

/// How the machine is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// Its load over 15 minutes, in hundredths.
    pub load_15min_hundredths: u32,
    /// How much of its memory and swap is used, in per cent.
    pub memory_used_percent: u32,
}

/// What to do with the machine's watchdog, which ends it when it is not heard
/// of in time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Watchdog {
    /// From now on it waits.
    Open {
        /// Its device.
        device: String,
        /// For how long, in seconds.
        timeout_s: u32,
    },
    /// Another time to wait.
    SetTimeout {
        /// In seconds.
        timeout_s: u32,
    },
    /// All is well.
    Tickle,
    /// It no longer waits.
    Close,
}

/// How to end the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reset {
    /// And start it again.
    Reboot,
    /// For good.
    PowerOff,
    /// As [`Reset::Reboot`], but past everything that may hang in the kernel on
    /// the way; so are the two others.
    RebootNow,
    /// For good.
    PowerOffNow,
    /// By a crash, for who wants the kernel's memory.
    CrashNow,
}

/// What a daemon wants done; `J` is the type of its jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output<J> {
    /// Send a datagram; it may be lost.
    Send {
        /// By this socket.
        link: Link,
        /// To this address.
        to: SocketAddr,
        /// These clear bytes.
        bytes: Vec<u8>,
    },
    /// Connect to a local service; answered by `Connected` or `Closed`.
    Connect {
        /// The number of the new connection.
        conn: Conn,
        /// The service's name.
        service: String,
    },
    /// Open a stream; answered by `Dialed` or `DialFailed`, unless `Close` cancels it.
    Dial {
        /// The number of the new stream.
        conn: Conn,
        /// A host name or an IP address.
        host: String,
        /// The TCP port.
        port: u16,
        /// How the stream is protected.
        security: Security,
        /// The limit for name resolution, connecting and the handshake together.
        timeout: Duration,
    },
    /// Accept streams; answered by `Listening` or `ListenFailed`.
    Listen {
        /// The number of the new listener.
        id: ListenerId,
        /// A local name or address; `None` means all IPv6 and IPv4 addresses.
        address: Option<String>,
        /// The TCP port.
        port: u16,
        /// How its streams are protected.
        security: Security,
    },
    /// Close a listener and abort its handshakes. Established streams stay open.
    StopListening(ListenerId),
    /// Queue a message on a connection.
    Frame {
        /// The connection; one that is gone is ignored.
        conn: Conn,
        /// The message.
        frame: Frame,
    },
    /// Tell the client whether its requests are served now (libqb: 0 served, 1
    /// held back, 2 held back also for those that raised their limit).
    FlowControl {
        /// The connection.
        conn: Conn,
        /// 0, 1 or 2.
        level: u8,
    },
    /// End a connection after what is queued on it has been sent.
    Close {
        /// The connection.
        conn: Conn,
        /// Why, for the log.
        why: String,
    },
    /// Start a child process; answered by `Child`.
    Spawn(Spawn),
    /// Kill a child with its process group; answered by `Child`.
    Kill(Child),
    /// Replace the file `name` in the daemon's state directory, durably;
    /// answered by `Persisted` or `PersistFailed`, in the order asked.
    Persist {
        /// The number of the request.
        id: PersistId,
        /// A file name without a slash.
        name: String,
        /// The new content.
        bytes: Vec<u8>,
    },
    /// Carry out steps in the daemon's state directory; answered by
    /// [`Input::FilesDone`], those of one lane in the order asked.
    Files {
        /// The number of the program.
        id: FilesId,
        /// Its queue.
        lane: Lane,
        /// What to do, up to the first step that fails.
        steps: Vec<FileStep>,
    },
    /// Start slow work; answered by `JobDone` or `JobFailed`.
    Job {
        /// The number of the job.
        id: JobId,
        /// The work with its snapshot.
        job: J,
    },
    /// The job's result is no longer wanted.
    CancelJob(JobId),
    /// Let clients of this user or group in from now on, or no longer; those
    /// that are connected stay.
    Allow {
        /// The user or group.
        who: Who,
        /// Whether they may connect.
        allowed: bool,
    },
    /// Read the configuration and what the machine knows of the names in it,
    /// off the loop; answered by `ConfigRead`.
    ReadConfig,
    /// Read how the machine is; answered by `Machine`, if the system tells.
    ReadMachine,
    /// Ask the machine's service manager about a unit, or give it an order;
    /// answered by `Unit`.
    Unit {
        /// The number of the question or order.
        id: UnitId,
        /// What is wanted.
        call: UnitCall,
    },
    /// Do this with a daemon that we look after; answered by `Process`.
    Process(ProcessOrder),
    /// Do this with the machine's watchdog.
    Watchdog(Watchdog),
    /// End the whole machine, at once and without asking anybody.
    Reset(Reset),
    /// Have the kernel write to its disks what it holds back, and wait for that a
    /// while.
    Flush,
    /// See whether the network under the datagram sockets is still there, or
    /// there again; answered by `Links` when that has changed.
    LookAtLinks,
    /// Change the datagram sockets or their keys.
    Network(NetworkOrder),
    /// Open the log files anew before the next line.
    ReopenLogs,
    /// Log as these settings say, which are in the daemon's own form.
    SetLogs(Vec<u8>),
    /// Keep what the flight recorder has, as far as it is in memory only.
    DumpRecording,
    /// Say something to the administrator.
    Log {
        /// The part of the daemon that speaks, as the log names it.
        part: &'static str,
        /// How important it is.
        level: Level,
        /// What happened, to whom, why, and what to do next.
        text: String,
    },
    /// A fact for the checkers, and for the trace of whoever debugs.
    Observe(crate::observe::Event),
    /// The daemon is ready for clients: `sd_notify`, and what starts after it may start.
    Ready,
    /// End the process after draining.
    Exit {
        /// Exit status: 0, or a `crm_exit_t`/corosync code.
        code: u8,
    },
}

/// A core at a daemon's edge, for drivers that hold several kinds.
pub trait Daemon:
    Core<Input = Input<<Self::Jobs as Job>::Outcome>, Output = Output<Self::Jobs>> + Recorded
{
    /// Its slow work; [`crate::NoJob`] for daemons that have none.
    type Jobs: Job;
}
