//! Tracks the sbd process, and synchronizes startup and shutdown with it [PCMKD-9].
//!
//! sbd pings pacemakerd. If sbd is configured to synchronize, its first ping permits the subdaemons
//! to start, and it resets the node if pacemakerd exits before a ping has shown a completed
//! shutdown.

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Conn, Level, ProcessCommand, ProcessId};

use crate::runtime::{Runtime, Timer};

const PROGRAM: &str = "sbd";
/// How long to wait for sbd's startup trigger if `SBD_SYNC_RESOURCE_STARTUP` is not set.
const TRIGGER_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Absent,
    /// This search of the process table is pending.
    Searching(ProcessId),
    /// sbd's process was found, and the driver has not confirmed its adoption yet.
    Adopting(ProcessId),
    Running {
        process: ProcessId,
        pid: u32,
    },
}

#[derive(Debug)]
pub(crate) struct Sbd {
    state: State,
    /// `SBD_SYNC_RESOURCE_STARTUP`, if it is set.
    sync_setting: Option<bool>,
    /// Whether sbd has sent a ping, which shows that it synchronizes.
    has_pinged: bool,
    /// The connection on which sbd was notified that the shutdown is complete.
    notified_conn: Option<Conn>,
}

impl Sbd {
    pub(crate) fn new(sync_setting: Option<bool>) -> Self {
        Self { state: State::Absent, sync_setting, has_pinged: false, notified_conn: None }
    }

    pub(crate) fn search(&mut self, rt: &mut Runtime) {
        let search = rt.send_process_command(|process| ProcessCommand::Find {
            process,
            program: PROGRAM.into(),
        });
        self.state = State::Searching(search);
    }

    pub(crate) fn is_searching(&self) -> bool {
        matches!(self.state, State::Searching(_))
    }

    /// Handles the result of a search if it was the one for sbd, and returns whether it was.
    pub(crate) fn on_found(&mut self, rt: &mut Runtime, search: ProcessId, pids: &[u32]) -> bool {
        if self.state != State::Searching(search) {
            return false;
        }
        self.state = match pids.first() {
            Some(&pid) => State::Adopting(
                rt.send_process_command(|process| ProcessCommand::Adopt { process, pid }),
            ),
            None => State::Absent,
        };
        true
    }

    /// The handle of sbd's process, if it was found and has not exited.
    pub(crate) fn process(&self) -> Option<ProcessId> {
        match self.state {
            State::Adopting(process) | State::Running { process, .. } => Some(process),
            State::Absent | State::Searching(_) => None,
        }
    }

    pub(crate) fn is_present(&self) -> bool {
        self.process().is_some()
    }

    /// The handle and the process ID of sbd, once it can be signalled.
    pub(crate) fn running(&self) -> Option<(ProcessId, u32)> {
        if let State::Running { process, pid } = self.state { Some((process, pid)) } else { None }
    }

    pub(crate) fn on_running(&mut self, rt: &mut Runtime, pid: u32) {
        if let State::Adopting(process) = self.state {
            self.state = State::Running { process, pid };
            rt.log(Level::Info, format!("Detected SBD running as process {pid}"));
        }
    }

    pub(crate) fn on_exit(&mut self, rt: &mut Runtime) {
        self.state = State::Absent;
        rt.log(Level::Warning, "SBD has exited, so a panic will not use the watchdog");
    }

    pub(crate) fn on_ping(&mut self) {
        self.has_pinged = true;
    }

    /// Returns whether the startup must wait for sbd's first ping, and begins that wait if so.
    pub(crate) fn delay_startup(&self, rt: &mut Runtime, now: Now) -> bool {
        if !self.is_present() {
            return false;
        }
        if self.sync_setting == Some(false) {
            let text = "Enabling SBD_SYNC_RESOURCE_STARTUP would (if supported by your SBD \
                        version) improve reliability of interworking between SBD & pacemaker.";
            rt.log(Level::Warning, text);
            return false;
        }
        if self.has_pinged {
            return false;
        }
        rt.log(Level::Notice, "Waiting for startup-trigger from SBD.");
        if self.sync_setting.is_none() {
            // An sbd that was built not to synchronize by default never sends the trigger.
            rt.arm(Timer::SbdTrigger, now, TRIGGER_TIMEOUT);
        }
        true
    }

    /// Whether sbd would reset the node if pacemakerd exited before sbd has seen the shutdown.
    pub(crate) fn must_see_shutdown(&self) -> bool {
        self.is_present() && self.sync_setting.unwrap_or(self.has_pinged)
    }

    /// Records that sbd was sent the state `shutdown_complete` on this connection.
    pub(crate) fn on_shutdown_reported(&mut self, rt: &mut Runtime, conn: Conn) {
        rt.log(Level::Notice, "Shutdown-complete-state passed to SBD.");
        self.notified_conn = Some(conn);
    }

    /// Returns whether the closed connection is the one on which sbd was notified of the completed
    /// shutdown. sbd has then read that state.
    pub(crate) fn on_closed(&mut self, conn: Conn) -> bool {
        self.notified_conn.take_if(|notified| *notified == conn).is_some()
    }
}
