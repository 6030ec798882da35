//! The end of all daemons, one after the other, in the reverse order of their
//! start.

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Level, Output, ProcessId, ProcessOrder};

use crate::daemon::{Phase, Supervisor, Timer};
use crate::exit;
use crate::subdaemon::{CONTROLLER, State};

/// How long a daemon has. The controller has all the time it needs: it stops
/// resources.
const PATIENCE: Duration = Duration::from_secs(180);
const REMIND: Duration = Duration::from_secs(30);
/// How long the membership daemon has to say that it ends.
const FAREWELL: Duration = Duration::from_secs(2);

const TERMINATE: i32 = 15;
/// SIGABRT leaves a core by which can be seen what it was up to. The reference's SIGSEGV would
/// not end our daemons: Rust's guard of the stack takes the first one, and goes on.
const FORCE: i32 = 6;

impl Supervisor {
    /// Begins the end, once.
    pub(crate) fn shut_down(&mut self, now: Now) {
        match self.phase {
            Phase::Connecting => {
                self.log(Level::Notice, "Exiting before any daemon was started");
                self.out.push(Output::Exit { code: 0 });
            }
            Phase::Searching => self.stop_wanted = true,
            Phase::Waiting | Phase::Starting | Phase::Running => self.stop(now),
            Phase::Stopping(_) | Phase::Stopped | Phase::Farewell => {}
        }
    }

    pub(crate) fn stop(&mut self, now: Now) {
        self.log(Level::Notice, "Shutting down Pacemaker");
        self.phase = Phase::Stopping(self.wards.len());
        self.stop_next(now);
    }

    /// Goes on with the next one as soon as the last one has ended.
    pub(crate) fn stop_next(&mut self, now: Now) {
        if !matches!(self.phase, Phase::Stopping(_)) {
            return;
        }
        for ward in (0..self.wards.len()).rev() {
            match self.wards[ward].state {
                State::Up { process, pid } => {
                    self.phase = Phase::Stopping(ward);
                    if !self.wards[ward].told {
                        self.terminate(now, ward, process, pid);
                    }
                    return;
                }
                // It is stopped as soon as it is there.
                State::Coming(_) => return,
                State::Down | State::Judged | State::Waits | State::Sought(_) => {
                    self.wards[ward].respawns = false;
                    self.wards[ward].state = State::Down;
                }
            }
        }
        self.all_ended(now);
    }

    fn terminate(&mut self, now: Now, ward: usize, process: ProcessId, pid: u32) {
        self.wards[ward].respawns = false;
        self.wards[ward].told = true;
        let name = self.wards[ward].role.name;
        let text = format!("Stopping {name} | sent signal {TERMINATE} to process {pid}");
        self.log(Level::Notice, text);
        self.order(ProcessOrder::Signal { process, signal: TERMINATE });
        self.timers.arm(Timer::Remind, now.mono + REMIND);
        if ward == CONTROLLER {
            self.timers.disarm(Timer::Escalate);
        } else {
            self.timers.arm(Timer::Escalate, now.mono + PATIENCE);
        }
    }

    pub(crate) fn escalate(&mut self) {
        let Phase::Stopping(ward) = self.phase else { return };
        if let Some(State::Up { process, .. }) = self.wards.get(ward).map(|ward| ward.state) {
            let name = self.wards[ward].role.name;
            let text = format!("Child {name} not terminating in a timely manner, forcing");
            self.log(Level::Error, text);
            self.order(ProcessOrder::Signal { process, signal: FORCE });
        }
    }

    pub(crate) fn remind(&mut self, now: Now) {
        let Phase::Stopping(ward) = self.phase else { return };
        let Some(waited) = self.wards.get(ward) else { return };
        let text =
            format!("Still waiting for {} to terminate | pid={}", waited.role.name, waited.pid());
        self.log(Level::Notice, text);
        self.timers.arm(Timer::Remind, now.mono + REMIND);
    }

    fn all_ended(&mut self, now: Now) {
        self.phase = Phase::Stopped;
        self.timers.clear();
        self.log(Level::Notice, "Shutdown complete");
        // An sbd that synchronizes resets the node if we exit before it has seen this state.
        let is_watching = self.sbd_asked || self.config.sbd_sync == Some(true);
        if !self.fatal && self.sbd.runs() && is_watching && self.config.sbd_sync != Some(false) {
            self.log(Level::Notice, "Waiting for SBD to pick up shutdown-complete-state.");
            return;
        }
        self.finish(now);
    }

    /// Whoever had to know knows.
    pub(crate) fn finish(&mut self, now: Now) {
        match self.config.shutdown_delay.take() {
            Some(delay) => {
                self.out.push(Output::Flush);
                self.timers.arm(Timer::Exit, now.mono + delay);
            }
            None if self.fatal => {
                let text = "Shutting down and staying down after fatal error";
                self.log(Level::Notice, text);
                self.phase = Phase::Farewell;
                self.cluster.shut_membership_down();
                self.timers.arm(Timer::Exit, now.mono + FAREWELL);
            }
            None => self.exit(),
        }
    }

    /// The last timer, or the membership daemon's end.
    pub(crate) fn exit(&mut self) {
        let code = if self.fatal { exit::FATAL } else { 0 };
        self.out.push(Output::Exit { code });
    }
}
