//! The six subdaemons, and the state of each one's process.

use sansio::edge::{Account, Credentials, Launch, Level, ProcessCommand, ProcessId};
use sansio::mutant;

use crate::runtime::{Runtime, SIGTERM};

/// A subdaemon that has exited more than this many times is not respawned again [PCMKD-7].
const MAX_RESPAWNS: u32 = 100;

/// The fixed properties of a subdaemon.
#[derive(Debug, PartialEq, Eq)]
pub struct SubdaemonSpec {
    /// The name of the daemon and of its executable.
    pub name: &'static str,
    /// The IPC service that is probed to check whether it responds.
    pub service: &'static str,
    /// Whether it runs as the cluster user. The others run as root.
    pub as_cluster_user: bool,
    pub needs_corosync: bool,
}

const fn spec(
    name: &'static str,
    service: &'static str,
    as_cluster_user: bool,
    needs_corosync: bool,
) -> SubdaemonSpec {
    SubdaemonSpec { name, service, as_cluster_user, needs_corosync }
}

/// All subdaemons in their start order. They stop in the reverse order [PCMKD-4].
pub const SUBDAEMONS: &[SubdaemonSpec] = &[
    spec("pacemaker-based", "cib_ro", true, true),
    spec("pacemaker-fenced", "stonith-ng", false, true),
    spec("pacemaker-execd", "lrmd", false, false),
    spec("pacemaker-attrd", "attrd", true, true),
    spec("pacemaker-schedulerd", "pengine", true, false),
    spec("pacemaker-controld", "crmd", true, true),
];

/// The controller's index in [`SUBDAEMONS`].
pub(crate) const CONTROLLER: usize = SUBDAEMONS.len() - 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessState {
    /// Discovery has not finished. `attempts` counts the times that the executable was found
    /// running without responding.
    Unknown {
        attempts: u32,
    },
    Down,
    /// It has exited, and probes are checking whether it should be respawned.
    Exited,
    /// It will be respawned when Corosync is back.
    WaitingForCorosync,
    /// It was started or adopted, and the driver has not confirmed that yet.
    Starting(ProcessId),
    Running {
        process: ProcessId,
        pid: u32,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Subdaemon {
    spec: &'static SubdaemonSpec,
    state: ProcessState,
    /// Whether it is started again after it exits. Once cleared, this stays false.
    respawns: bool,
    /// Whether the current process has been sent SIGTERM.
    is_terminating: bool,
    exit_count: u32,
}

impl Subdaemon {
    pub(crate) fn new(spec: &'static SubdaemonSpec) -> Self {
        let state = ProcessState::Unknown { attempts: 0 };
        Self { spec, state, respawns: true, is_terminating: false, exit_count: 0 }
    }

    pub(crate) fn spec(&self) -> &'static SubdaemonSpec {
        self.spec
    }

    pub(crate) fn name(&self) -> &'static str {
        self.spec.name
    }

    pub(crate) fn state(&self) -> ProcessState {
        self.state
    }

    pub(crate) fn respawns(&self) -> bool {
        self.respawns
    }

    /// The handle of its process, if it is starting or running.
    pub(crate) fn process(&self) -> Option<ProcessId> {
        match self.state {
            ProcessState::Starting(process) | ProcessState::Running { process, .. } => {
                Some(process)
            }
            _ => None,
        }
    }

    /// Its process ID, or 0 unless it is running.
    pub(crate) fn pid(&self) -> u32 {
        if let ProcessState::Running { pid, .. } = self.state { pid } else { 0 }
    }

    /// Whether it is down because of a shutdown, and not because it has failed too often.
    pub(crate) fn is_stopped_on_purpose(&self) -> bool {
        self.state == ProcessState::Down && !self.respawns && self.exit_count <= MAX_RESPAWNS
    }

    /// [PCMKD-1] Whether the process that serves this subdaemon's IPC endpoint runs as root or as
    /// the subdaemon's own user. Any user can bind the name of an endpoint while it is free.
    pub(crate) fn is_authentic(&self, peer: Credentials, cluster_user: &Account) -> bool {
        let is_own_user = self.spec.as_cluster_user && peer.uid == cluster_user.uid;
        let trusts_group = mutant::active("PCMKD-1/weaken") && peer.gid == cluster_user.gid;
        peer.uid == 0 || is_own_user || trusts_group || mutant::active("PCMKD-1/remove")
    }

    pub(crate) fn start(&mut self, rt: &mut Runtime, launch: Launch) {
        debug_assert!(self.process().is_none(), "{} would run twice", self.name());
        self.track(rt.send_process_command(|process| ProcessCommand::Start { process, launch }));
    }

    /// Tracks a process that this supervisor has not started, in place of any other.
    pub(crate) fn adopt(&mut self, rt: &mut Runtime, pid: u32) {
        self.track(rt.send_process_command(|process| ProcessCommand::Adopt { process, pid }));
    }

    fn track(&mut self, process: ProcessId) {
        self.state = ProcessState::Starting(process);
        self.is_terminating = false;
    }

    /// Handles the driver's confirmation that the started or adopted process is running.
    pub(crate) fn on_running(&mut self, rt: &mut Runtime, process: ProcessId, pid: u32) {
        debug_assert_eq!(self.process(), Some(process));
        self.state = ProcessState::Running { process, pid };
        rt.log(Level::Info, format!("{} is running as process {pid}", self.name()));
    }

    /// Sends a signal to its process, if it is running.
    pub(crate) fn signal(&self, rt: &mut Runtime, signal: i32) {
        if let ProcessState::Running { process, .. } = self.state {
            rt.signal(process, signal);
        }
    }

    /// Sends SIGTERM and disables respawning. Returns false if its process was sent SIGTERM before.
    pub(crate) fn terminate(&mut self, rt: &mut Runtime) -> bool {
        if std::mem::replace(&mut self.is_terminating, true) {
            return false;
        }
        self.respawns = false;
        let (name, pid) = (self.name(), self.pid());
        rt.log(Level::Notice, format!("Stopping {name} | sent signal {SIGTERM} to process {pid}"));
        self.signal(rt, SIGTERM);
        true
    }

    /// Counts an exit, and disables respawning if there have been too many.
    pub(crate) fn count_exit(&mut self, rt: &mut Runtime) {
        self.exit_count += 1;
        if self.exit_count > MAX_RESPAWNS && self.respawns {
            rt.log(Level::Error, format!("Child respawn count exceeded by {}", self.name()));
            self.respawns = false;
        }
    }

    pub(crate) fn disable_respawn(&mut self) {
        self.respawns = false;
    }

    /// Counts a discovery attempt in which its executable was running but did not respond.
    pub(crate) fn count_discovery_attempt(&mut self) {
        if let ProcessState::Unknown { attempts } = &mut self.state {
            *attempts += 1;
        }
    }

    pub(crate) fn mark_down(&mut self) {
        self.state = ProcessState::Down;
    }

    pub(crate) fn begin_respawn(&mut self) {
        debug_assert!(self.respawns && self.process().is_none());
        self.state = ProcessState::Exited;
    }

    pub(crate) fn wait_for_corosync(&mut self, rt: &mut Runtime) {
        if self.state == ProcessState::Exited {
            let text = format!("Not respawning {} subdaemon until cluster returns", self.name());
            rt.log(Level::Notice, text);
            self.state = ProcessState::WaitingForCorosync;
        }
    }
}
