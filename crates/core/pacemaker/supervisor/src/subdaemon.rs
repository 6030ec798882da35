//! The daemons, and how each of them is.

use sansio::edge::ProcessId;

/// What is fixed about a daemon.
#[derive(Debug, PartialEq, Eq)]
pub struct Role {
    /// Its name, which is its program's as well.
    pub name: &'static str,
    /// The service by which it is asked whether it answers.
    pub service: &'static str,
    /// Whether it runs as the cluster's user; the others as root.
    pub as_cluster_user: bool,
    /// Whether it cannot do without the membership daemon.
    pub needs_cluster: bool,
}

const fn role(
    name: &'static str,
    service: &'static str,
    as_cluster_user: bool,
    needs_cluster: bool,
) -> Role {
    Role { name, service, as_cluster_user, needs_cluster }
}

/// All of them in the order of their start; they end in the reverse order.
pub const DAEMONS: &[Role] = &[
    role("pacemaker-based", "cib_ro", true, true),
    role("pacemaker-fenced", "stonith-ng", false, true),
    role("pacemaker-execd", "lrmd", false, false),
    role("pacemaker-attrd", "attrd", true, true),
    role("pacemaker-schedulerd", "pengine", true, false),
    role("pacemaker-controld", "crmd", true, true),
];

/// The controller's place in [`DAEMONS`]: it stops resources before it ends,
/// which takes as long as it takes.
pub(crate) const CONTROLLER: usize = DAEMONS.len() - 1;

/// How a daemon is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Nobody knows yet; asked so many times.
    Sought(u32),
    /// It does not run.
    Down,
    /// Its end is being judged: it may be started again.
    Judged,
    /// It is to be started again when the membership daemon is back.
    Waits,
    /// It has been started or adopted, and is not there yet.
    Coming(ProcessId),
    /// It runs.
    Up {
        /// By which it is signalled.
        process: ProcessId,
        /// Its number in the system.
        pid: u32,
    },
}

/// One daemon.
#[derive(Clone, Debug)]
pub(crate) struct Ward {
    pub(crate) role: &'static Role,
    pub(crate) state: State,
    /// It is started again when it ends.
    pub(crate) respawns: bool,
    /// Its process has been told to end.
    pub(crate) told: bool,
    /// How often it has ended.
    pub(crate) ends: u32,
    /// How often in a row it has not answered.
    pub(crate) misses: u32,
    /// It has refused a check for lack of memory, and has accepted none since.
    pub(crate) lacks_memory: bool,
}

impl Ward {
    /// A daemon of which nothing is known.
    pub(crate) fn new(role: &'static Role) -> Self {
        Self {
            role,
            state: State::Sought(0),
            respawns: true,
            told: false,
            ends: 0,
            misses: 0,
            lacks_memory: false,
        }
    }

    /// From now on it is this process, once that runs.
    pub(crate) fn becomes(&mut self, process: ProcessId) {
        self.state = State::Coming(process);
        self.misses = 0;
        self.told = false;
    }

    /// The process that it is, or becomes.
    pub(crate) fn process(&self) -> Option<ProcessId> {
        match self.state {
            State::Coming(process) | State::Up { process, .. } => Some(process),
            State::Sought(_) | State::Down | State::Judged | State::Waits => None,
        }
    }

    /// Its number in the system, 0 when it does not run.
    pub(crate) fn pid(&self) -> u32 {
        if let State::Up { pid, .. } = self.state { pid } else { 0 }
    }
}
