//! The supervisor's access to the outside: timers, processes, the log and the exit.

use std::time::Duration;

use sansio::edge::{Level, Output, ProcessCommand, ProcessId};
use sansio::{Mono, NoJob, Now, Outbox, TimerTable};

/// The most outputs that one input can cause: a few log messages and process commands for each
/// subdaemon.
const MAX_OUTPUTS: usize = 256;

pub(crate) const SIGABRT: i32 = 6;
pub(crate) const SIGKILL: i32 = 9;
pub(crate) const SIGTERM: i32 = 15;

/// The exit statuses of pacemakerd (`crm_exit_t`).
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exit {
    Ok = 0,
    /// Corosync cannot be reached.
    Unavailable = 69,
    /// An unauthorized process serves the IPC endpoint of a subdaemon.
    CannotCreate = 73,
    /// The node must stay down, so the service manager must not restart pacemakerd.
    Fatal = 100,
}

sansio::timers! {
    /// The timers of all parts, except those of probes. If several are due at once, they fire in
    /// this order.
    pub(crate) enum Timer {
        /// Check the liveness of the next subdaemon.
        LivenessCheck => "check",
        /// Probe again the subdaemons that are running but have not responded yet.
        DiscoveryRetry => "search",
        /// Probe Corosync again for the subdaemons that wait to be respawned.
        CorosyncRetry => "cluster",
        /// A subdaemon has not exited in time after SIGTERM.
        StopEscalation => "escalate",
        /// Log again which subdaemon the shutdown is waiting for.
        StopReminder => "remind",
        /// `PCMK_shutdown_delay`, or the time that Corosync has to exit.
        Exit => "exit",
        /// sbd has not sent its startup trigger.
        SbdTrigger => "sbd",
        /// sbd has not seen that the shutdown is complete.
        SbdRelease => "release",
    }
}

pub(crate) struct Runtime {
    out: Outbox<Output<NoJob>>,
    timers: TimerTable<Timer>,
    last_process: u64,
}

impl Runtime {
    pub(crate) fn new() -> Self {
        Self { out: Outbox::with_bound(MAX_OUTPUTS), timers: TimerTable::new(), last_process: 0 }
    }

    pub(crate) fn push(&mut self, output: Output<NoJob>) {
        self.out.push(output);
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop()
    }

    pub(crate) fn log(&mut self, level: Level, text: impl Into<String>) {
        self.push(Output::Log { part: "main", level, text: text.into() });
    }

    pub(crate) fn exit(&mut self, status: Exit) {
        self.push(Output::Exit { code: status as u8 });
    }

    /// Sends a process command with a new handle, and returns that handle. The driver's events
    /// about the process or the search refer to it.
    pub(crate) fn send_process_command(
        &mut self,
        command: impl FnOnce(ProcessId) -> ProcessCommand,
    ) -> ProcessId {
        self.last_process += 1;
        let process = ProcessId(self.last_process);
        self.push(Output::Process(command(process)));
        process
    }

    pub(crate) fn signal(&mut self, process: ProcessId, signal: i32) {
        self.push(Output::Process(ProcessCommand::Signal { process, signal }));
    }

    pub(crate) fn arm(&mut self, timer: Timer, now: Now, delay: Duration) {
        self.timers.arm(timer, now.mono + delay);
    }

    pub(crate) fn arm_if_idle(&mut self, timer: Timer, now: Now, delay: Duration) {
        self.timers.arm_if_idle(timer, now.mono + delay);
    }

    pub(crate) fn disarm(&mut self, timer: Timer) {
        self.timers.disarm(timer);
    }

    pub(crate) fn disarm_all(&mut self) {
        self.timers.clear();
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.timers.next()
    }

    pub(crate) fn pop_due(&mut self, now: Now) -> Option<Timer> {
        self.timers.pop_due(now.mono)
    }
}
