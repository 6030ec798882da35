//! Stops the subdaemons one at a time, in the reverse of their start order [PCMKD-4].

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Level, Output};

use crate::runtime::{Exit, Runtime, SIGABRT, Timer};
use crate::subdaemon::{CONTROLLER, ProcessState, Subdaemon};

/// How long a subdaemon has to exit after SIGTERM. The controller has no limit, because it must
/// stop the resources.
const STOP_TIMEOUT: Duration = Duration::from_secs(180);
const REMINDER_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Shutdown {
    /// The index of the subdaemon whose exit is awaited.
    awaited: Option<usize>,
    /// Whether a shutdown was requested before it was known which subdaemons are running.
    is_deferred: bool,
    /// Whether the node must stay down.
    is_fatal: bool,
    /// `PCMK_shutdown_delay`, until that delay has begun.
    delay: Option<Duration>,
}

impl Shutdown {
    pub(crate) fn new(delay: Option<Duration>) -> Self {
        Self { awaited: None, is_deferred: false, is_fatal: false, delay }
    }

    pub(crate) fn defer(&mut self) {
        self.is_deferred = true;
    }

    pub(crate) fn is_deferred(&self) -> bool {
        self.is_deferred
    }

    pub(crate) fn mark_fatal(&mut self) {
        self.is_fatal = true;
    }

    pub(crate) fn is_fatal(&self) -> bool {
        self.is_fatal
    }

    /// Terminates the last subdaemon that is still running, unless that was done before. Returns
    /// true once all subdaemons are down.
    pub(crate) fn stop_next(
        &mut self,
        rt: &mut Runtime,
        now: Now,
        subdaemons: &mut [Subdaemon],
    ) -> bool {
        for (index, subdaemon) in subdaemons.iter_mut().enumerate().rev() {
            match subdaemon.state() {
                ProcessState::Running { .. } => {
                    self.awaited = Some(index);
                    if subdaemon.terminate(rt) {
                        rt.arm(Timer::StopReminder, now, REMINDER_INTERVAL);
                        if index == CONTROLLER {
                            rt.disarm(Timer::StopEscalation);
                        } else {
                            rt.arm(Timer::StopEscalation, now, STOP_TIMEOUT);
                        }
                    }
                    return false;
                }
                // A starting subdaemon is terminated as soon as it is running.
                ProcessState::Starting(_) => return false,
                // This also cancels a pending respawn.
                ProcessState::Down
                | ProcessState::Exited
                | ProcessState::WaitingForCorosync
                | ProcessState::Unknown { .. } => {
                    subdaemon.disable_respawn();
                    subdaemon.mark_down();
                }
            }
        }
        self.awaited = None;
        true
    }

    /// Aborts the awaited subdaemon, which leaves a core dump that shows where it hung. Upstream's
    /// SIGSEGV would not terminate a Rust program: its stack guard handles the first one.
    pub(crate) fn escalate(&self, rt: &mut Runtime, subdaemons: &[Subdaemon]) {
        let Some(subdaemon) = self.awaited.map(|index| &subdaemons[index]) else { return };
        if let ProcessState::Running { .. } = subdaemon.state() {
            let name = subdaemon.name();
            rt.log(
                Level::Error,
                format!("Child {name} not terminating in a timely manner, forcing"),
            );
            subdaemon.signal(rt, SIGABRT);
        }
    }

    pub(crate) fn remind(&self, rt: &mut Runtime, now: Now, subdaemons: &[Subdaemon]) {
        let Some(subdaemon) = self.awaited.map(|index| &subdaemons[index]) else { return };
        let (name, pid) = (subdaemon.name(), subdaemon.pid());
        rt.log(Level::Notice, format!("Still waiting for {name} to terminate | pid={pid}"));
        rt.arm(Timer::StopReminder, now, REMINDER_INTERVAL);
    }

    /// Syncs the disks and schedules the exit, if a delay is configured and has not begun yet.
    /// Returns whether it did.
    pub(crate) fn begin_delay(&mut self, rt: &mut Runtime, now: Now) -> bool {
        let Some(delay) = self.delay.take() else { return false };
        rt.push(Output::SyncDisks);
        rt.arm(Timer::Exit, now, delay);
        true
    }

    pub(crate) fn exit(&self, rt: &mut Runtime) {
        rt.exit(if self.is_fatal { Exit::Fatal } else { Exit::Ok });
    }
}
