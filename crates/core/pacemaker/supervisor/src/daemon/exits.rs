//! Ends of daemons: what they mean for the node, and whether another one starts.

use std::time::Duration;

use pcmk_types::codes::ExitCode;
use sansio::edge::{Level, ProcessId};
use sansio::{Now, mutant};

use crate::daemon::{Phase, Supervisor, Timer};
use crate::probe::{Answer, Why};
use crate::subdaemon::{CONTROLLER, State};

/// After so many ends of a daemon it is not started again.
pub(crate) const MOST_ENDS: u32 = 100;
/// Between looks for the membership daemon.
const LOOK: Duration = Duration::from_secs(1);
const KILL: i32 = 9;

impl Supervisor {
    /// The daemon that has ended, which is down from now on.
    fn down(&mut self, process: ProcessId) -> Option<(usize, String)> {
        let ward = self.ward_of(process)?;
        let label = format!("{}[{}]", self.wards[ward].role.name, self.wards[ward].pid());
        self.wards[ward].state = State::Down;
        Some((ward, label))
    }

    /// [PCMKD-2] A daemon that says that this node must not go on is believed:
    /// nothing is started again, and the membership daemon ends as well.
    pub(crate) fn exited(&mut self, now: Now, process: ProcessId, code: i32) {
        let Some((ward, label)) = self.down(process) else { return };
        let status = ExitCode(code);
        match status {
            ExitCode::OK => {
                self.log(Level::Info, format!("{label} exited with status 0 (OK)"));
            }
            ExitCode::FATAL if !mutant::active("PCMKD-2/remove") => {
                let text = format!("Shutting cluster down because {label} had fatal failure");
                self.log(Level::Warning, text);
                self.stays_down(now, ward);
            }
            ExitCode::PANIC if !mutant::active("PCMKD-2/weaken") => {
                self.log(Level::Critical, format!("{label} instructed the machine to reset"));
                let name = self.wards[ward].role.name;
                return self.panic(name);
            }
            other => {
                let text = format!("{label} exited with status {code} ({})", other.text());
                self.log(Level::Error, text);
            }
        }
        self.ended(now, ward);
    }

    fn stays_down(&mut self, now: Now, ward: usize) {
        self.wards[ward].respawns = false;
        self.fatal = true;
        self.shut_down(now);
    }

    pub(crate) fn signalled(&mut self, now: Now, process: ProcessId, signal: i32, dumped: bool) {
        let Some((ward, label)) = self.down(process) else { return };
        let level = if signal == KILL { Level::Warning } else { Level::Error };
        let core = if dumped { " and dumped core" } else { "" };
        let name = signal_name(signal);
        self.log(level, format!("{label} terminated with signal {signal} ({name}){core}"));
        self.ended(now, ward);
    }

    /// One that was adopted: nobody knows its status.
    pub(crate) fn gone(&mut self, now: Now, process: ProcessId) {
        if self.sbd.is(process) {
            return self.sbd_gone(now);
        }
        let Some((ward, label)) = self.down(process) else { return };
        let level = if self.phase.ends() { Level::Notice } else { Level::Error };
        self.log(level, format!("{label} terminated"));
        self.ended(now, ward);
    }

    /// As if it had been there and said that it cannot run.
    pub(crate) fn not_started(&mut self, now: Now, process: ProcessId, errno: i32) {
        let Some(ward) = self.ward_of(process) else { return };
        let program = self.program(ward);
        let text = format!(
            "Could not execute {program} (errno {errno}), so Pacemaker is shutting down. Check the \
             installation"
        );
        self.log(Level::Critical, text);
        self.wards[ward].state = State::Down;
        self.stays_down(now, ward);
        self.ended(now, ward);
    }

    fn ended(&mut self, now: Now, ward: usize) {
        self.wards[ward].misses = 0;
        self.wards[ward].ends += 1;
        let name = self.wards[ward].role.name;
        if self.wards[ward].ends > MOST_ENDS && self.wards[ward].respawns {
            self.log(Level::Error, format!("Child respawn count exceeded by {name}"));
            self.wards[ward].respawns = false;
        }
        if self.phase.ends() && !self.controller_needs(ward) {
            self.stop_next(now);
        } else if self.phase == Phase::Searching {
            self.search_ends(now);
        } else if self.phase == Phase::Waiting || !self.wards[ward].respawns {
            // It is started with the others, or not at all.
        } else if self.config.fail_fast {
            self.log(Level::Error, format!("Rebooting system because of {name}"));
            self.panic(name);
        } else {
            self.wards[ward].state = State::Judged;
            self.ask(now, ward, Why::Respawn);
        }
    }

    /// [PCMKD-7] Whether a daemon is respawned although a shutdown has begun. Without the other
    /// daemons, the controller cannot stop the resources, and the node would be fenced.
    fn controller_needs(&self, ward: usize) -> bool {
        let is_clean = !self.fatal && !self.config.fail_fast;
        is_clean && self.wards[ward].respawns && self.wards[CONTROLLER].process().is_some()
    }

    /// Whether somebody else has the name of the one that ended.
    pub(crate) fn place_looked_at(&mut self, now: Now, ward: usize, answer: &Answer) {
        if self.wards[ward].state != State::Judged {
            return;
        }
        let role = self.wards[ward].role;
        match answer {
            Answer::By(peer) if self.is_authentic(ward, *peer) => {
                let text = format!(
                    "One-off suppressing strict respawning of a child process {}, appears alright \
                     per {} IPC end-point",
                    role.name, role.service
                );
                self.log(Level::Warning, text);
                self.adopt(ward, peer.pid);
            }
            _ if role.needs_cluster => self.ask(now, ward, Why::Cluster),
            _ => self.respawn(ward),
        }
    }

    fn respawn(&mut self, ward: usize) {
        let name = self.wards[ward].role.name;
        self.log(Level::Notice, format!("Respawning {name} subdaemon after unexpected exit"));
        self.launch(ward);
    }

    /// Whether the membership daemon takes connections. It must also have let the
    /// cluster's group in: a daemon that is refused says that its node must stay
    /// down.
    pub(crate) fn cluster_looked_at(&mut self, now: Now, ward: usize, answer: &Answer) {
        let state = self.wards[ward].state;
        if !matches!(state, State::Judged | State::Waits) {
            return;
        }
        if matches!(answer, Answer::By(_)) && self.cluster.knows_map() {
            return self.respawn(ward);
        }
        if state == State::Judged {
            let name = self.wards[ward].role.name;
            let text = format!("Not respawning {name} subdaemon until cluster returns");
            self.log(Level::Notice, text);
            self.wards[ward].state = State::Waits;
        }
        self.timers.arm_if_idle(Timer::Cluster, now.mono + LOOK);
    }

    pub(crate) fn look_for_cluster(&mut self, now: Now) {
        let waits = |ward: &usize| self.wards[*ward].state == State::Waits;
        let waiting: Vec<usize> = (0..self.wards.len()).filter(waits).collect();
        for ward in waiting {
            self.ask(now, ward, Why::Cluster);
        }
    }
}

/// The signals by which daemons end, as the system calls them.
fn signal_name(signal: i32) -> &'static str {
    match signal {
        4 => "Illegal instruction",
        6 => "Aborted",
        7 => "Bus error",
        8 => "Floating point exception",
        9 => "Killed",
        11 => "Segmentation fault",
        15 => "Terminated",
        _ => "see signal(7)",
    }
}
