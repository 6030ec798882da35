//! Supervised daemons, such as the subdaemons of pacemakerd.
//!
//! Unlike the children of [`super::Output::Spawn`], these processes outlive the daemon that started
//! them. Its next run finds them by their program and adopts them. The driver holds a pidfd for
//! each, so a signal cannot reach another process that has reused the pid.

/// The ID of a supervised process or of a `Find` query. The core chooses it and does not reuse it;
/// it is not the pid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProcessId(pub u64);

/// A command about a supervised process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessCommand {
    /// Start a program in a new session, with its standard streams on `/dev/null`. Answered by
    /// `Running` or `NotStarted`.
    Start { process: ProcessId, launch: Launch },
    /// Supervise a process that is already running. Answered by `Running` or `Gone`.
    Adopt { process: ProcessId, pid: u32 },
    /// Send a signal. This has no effect if the process has exited.
    Signal { process: ProcessId, signal: i32 },
    /// Find the processes that run the program with this absolute path. Answered by `Found`.
    Find { process: ProcessId, program: String },
}

/// A daemon to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Launch {
    /// The absolute path of the program.
    pub program: String,
    /// The complete environment. Nothing is inherited.
    pub env: Vec<(String, String)>,
    /// The account to run as. `None` keeps that of the supervisor.
    pub account: Option<Account>,
}

/// A user with its primary and supplementary groups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    pub uid: u32,
    pub gid: u32,
    /// The supplementary groups.
    pub groups: Vec<u32>,
}

/// An event of a supervised process, or the answer to a [`ProcessCommand`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// The process has been started or adopted.
    Running {
        process: ProcessId,
        pid: u32,
    },
    NotStarted {
        process: ProcessId,
        errno: i32,
    },
    Exited {
        process: ProcessId,
        code: i32,
    },
    /// A signal terminated the process.
    Signalled {
        process: ProcessId,
        signal: i32,
        /// Whether it dumped core.
        dumped: bool,
    },
    /// An adopted process did not exist, or it has exited and the kernel reports the exit status
    /// only to its parent.
    Gone {
        process: ProcessId,
    },
    /// The pids that run the program, in ascending order. A process is omitted if its parent runs
    /// the same program.
    Found {
        process: ProcessId,
        pids: Vec<u32>,
    },
    /// A request to panic the node. The driver of a supervising daemon reports SIGQUIT this way.
    Panic,
}
