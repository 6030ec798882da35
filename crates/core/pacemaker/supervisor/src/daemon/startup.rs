//! Who runs already: daemons that outlived an earlier life of ours are adopted.

use std::time::Duration;

use sansio::Now;
use sansio::edge::{Level, Output, ProcessId, ProcessOrder};

use crate::daemon::{Phase, Supervisor, Timer};
use crate::exit;
use crate::panic::Sbd;
use crate::probe::{Answer, Question, Why};
use crate::subdaemon::State;

/// How often one that runs and does not answer is asked before it is adopted all
/// the same.
const TRIES: u32 = 4;
/// Between tries.
const PAUSE: Duration = Duration::from_millis(250);
/// How long to wait for sbd's startup trigger if `SBD_SYNC_RESOURCE_STARTUP` is not set.
const SBD_TRIGGER: Duration = Duration::from_secs(10);

impl Supervisor {
    /// The membership daemon is there: sbd and the daemons are looked for.
    pub(crate) fn search(&mut self, now: Now) {
        self.phase = Phase::Searching;
        let process = self.new_process();
        self.sbd = Sbd::Sought(process);
        self.order(ProcessOrder::Find { process, program: self.sbd_program() });
        for ward in 0..self.wards.len() {
            self.ask(now, ward, Why::Search);
        }
    }

    /// Whether somebody serves the daemon's name.
    pub(crate) fn found_at_start(&mut self, now: Now, ward: usize, answer: &Answer) {
        match answer {
            Answer::By(peer) if self.is_authentic(ward, *peer) => {
                let name = self.wards[ward].role.name;
                let text = format!("Tracking existing {name} process (pid={})", peer.pid);
                self.log(Level::Notice, text);
                self.adopt(ward, peer.pid);
                self.search_ends(now);
            }
            Answer::By(peer) => {
                let role = self.wards[ward].role;
                let text = format!(
                    "Daemon (IPC {}) effectively blocked with unauthorized process {} (uid: {}, \
                     gid: {}), so {} cannot start. Stop that process, then start Pacemaker",
                    role.service, peer.pid, peer.uid, peer.gid, role.name
                );
                self.log(Level::Error, text);
                self.out.push(Output::Exit { code: exit::CANNOT_CREATE });
            }
            // It may be about to serve it, or hang: its program tells.
            Answer::None(_) => self.find_program(ward),
        }
    }

    fn find_program(&mut self, ward: usize) {
        let process = self.new_process();
        self.questions.insert(process, ward);
        let program = self.program(ward);
        self.order(ProcessOrder::Find { process, program });
    }

    /// Which processes run a program.
    pub(crate) fn found(&mut self, now: Now, question: ProcessId, pids: &[u32]) {
        if self.sbd == Sbd::Sought(question) {
            self.found_sbd(pids);
            return self.search_ends(now);
        }
        let Some(ward) = self.questions.remove(&question) else { return };
        let State::Sought(tries) = self.wards[ward].state else { return };
        let name = self.wards[ward].role.name;
        match pids.first() {
            None => self.wards[ward].state = State::Down,
            // Programs are also run to print what they know, and end soon.
            Some(pid) if tries + 1 < TRIES => {
                let text = format!("Waiting for existing {name} process {pid} to respond");
                self.log(Level::Info, text);
                self.wards[ward].state = State::Sought(tries + 1);
                self.timers.arm_if_idle(Timer::Search, now.mono + PAUSE);
                return;
            }
            Some(pid) => {
                let text = format!(
                    "Tracking existing {name} process (pid={pid}), which is unresponsive and will \
                     be replaced unless it recovers"
                );
                self.log(Level::Warning, text);
                self.adopt(ward, *pid);
            }
        }
        self.search_ends(now);
    }

    pub(crate) fn search_again(&mut self, now: Now) {
        for ward in 0..self.wards.len() {
            let asked = self.questions.values().any(|open| *open == ward)
                || self.probes.asks(Question { ward, why: Why::Search });
            if matches!(self.wards[ward].state, State::Sought(tries) if tries > 0) && !asked {
                self.ask(now, ward, Why::Search);
            }
        }
    }

    /// From now on that process is the daemon.
    pub(crate) fn adopt(&mut self, ward: usize, pid: u32) {
        let process = self.new_process();
        self.wards[ward].becomes(process);
        self.order(ProcessOrder::Adopt { process, pid });
    }

    /// Once all is known, what is missing may be started.
    pub(crate) fn search_ends(&mut self, now: Now) {
        let open = self.wards.iter().any(|ward| matches!(ward.state, State::Sought(_)));
        if self.phase != Phase::Searching || open || matches!(self.sbd, Sbd::Sought(_)) {
            return;
        }
        if self.stop_wanted {
            return self.stop(now);
        }
        if self.sbd.runs() && self.config.sbd_sync != Some(false) && !self.sbd_asked {
            self.log(Level::Notice, "Waiting for startup-trigger from SBD.");
            self.phase = Phase::Waiting;
            if self.config.sbd_sync.is_none() {
                self.timers.arm(Timer::Sbd, now.mono + SBD_TRIGGER);
            }
            // Whoever starts after us must not wait for sbd, which may be one of them.
            self.out.push(Output::Ready);
            return self.begin_checks(now);
        }
        if self.sbd.runs() && self.config.sbd_sync == Some(false) {
            let text = "Enabling SBD_SYNC_RESOURCE_STARTUP would (if supported by your SBD \
                        version) improve reliability of interworking between SBD & pacemaker.";
            self.log(Level::Warning, text);
        }
        self.begin_checks(now);
        self.start(now);
    }

    /// An sbd that was built not to synchronize by default never sends the trigger.
    pub(crate) fn start_without_sbd(&mut self, now: Now) {
        if self.phase == Phase::Waiting {
            let text = "Starting without a startup trigger from SBD. Set \
                        SBD_SYNC_RESOURCE_STARTUP in SBD's configuration to avoid this delay";
            self.log(Level::Warning, text);
            self.start(now);
        }
    }
}
