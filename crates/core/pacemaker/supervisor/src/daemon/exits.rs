//! Decides what follows from the exit of a subdaemon: a respawn, a shutdown or a panic.

use std::time::Duration;

use event_journal::Event;
use pcmk_types::codes::ExitCode;
use sansio::edge::{Level, ProcessId};
use sansio::{Now, mutant};

use super::Supervisor;
use crate::launch;
use crate::phase::Phase;
use crate::probe::{ProbePurpose, ProbeResult};
use crate::runtime::{SIGKILL, Timer};
use crate::subdaemon::{CONTROLLER, ProcessState, SUBDAEMONS};

const COROSYNC_RETRY_DELAY: Duration = Duration::from_secs(1);

impl Supervisor {
    /// [PCMKD-2] Handles an exit status. With 100, the subdaemon declares that the node must stay
    /// down, so all subdaemons and then Corosync are stopped. With 101, it requests a panic.
    pub(super) fn on_exited(&mut self, now: Now, process: ProcessId, code: i32) {
        let Some((index, label)) = self.mark_down(process) else { return };
        if code != 0 {
            self.record_failure(index, format!("exited with status {code}"));
        }
        match ExitCode(code) {
            ExitCode::OK => self.rt.log(Level::Info, format!("{label} exited with status 0 (OK)")),
            ExitCode::FATAL if !mutant::active("PCMKD-2/remove") => {
                let text = format!("Shutting cluster down because {label} had fatal failure");
                self.rt.log(Level::Warning, text);
                self.begin_fatal_shutdown(now, index);
            }
            ExitCode::PANIC if !mutant::active("PCMKD-2/weaken") => {
                self.rt.log(Level::Critical, format!("{label} instructed the machine to reset"));
                return self.panic(SUBDAEMONS[index].name);
            }
            other => {
                let text = format!("{label} exited with status {code} ({})", other.text());
                self.rt.log(Level::Error, text);
            }
        }
        self.after_exit(now, index);
    }

    pub(super) fn on_signalled(&mut self, now: Now, process: ProcessId, signal: i32, dumped: bool) {
        let was_hung = self.index_of(process).is_some_and(|it| self.liveness.has_killed(it));
        let Some((index, label)) = self.mark_down(process) else { return };
        let level = if signal == SIGKILL { Level::Warning } else { Level::Error };
        let core = if dumped { " and dumped core" } else { "" };
        let name = signal_name(signal);
        let reason = match was_hung {
            true => "stopped responding, so pacemakerd killed it".to_owned(),
            false => format!("was terminated by signal {signal} ({name})"),
        };
        self.record_failure(index, reason);
        self.rt.log(level, format!("{label} terminated with signal {signal} ({name}){core}"));
        self.after_exit(now, index);
    }

    /// Handles the exit of an adopted subdaemon whose status the kernel does not report.
    pub(super) fn on_gone(&mut self, now: Now, process: ProcessId) {
        let Some((index, label)) = self.mark_down(process) else { return };
        let level = if self.phase.is_shutting_down() { Level::Notice } else { Level::Error };
        self.rt.log(level, format!("{label} terminated"));
        if !self.phase.is_shutting_down() {
            self.record_failure(index, "terminated".into());
        }
        self.after_exit(now, index);
    }

    /// Treats an executable that cannot be run like a subdaemon that has exited with status 100.
    pub(super) fn on_not_started(&mut self, now: Now, process: ProcessId, errno: i32) {
        let Some((index, _)) = self.mark_down(process) else { return };
        let program = launch::executable(&self.config, &SUBDAEMONS[index]);
        let text = format!(
            "Could not execute {program} (errno {errno}), so Pacemaker is shutting down. Check the \
             installation"
        );
        self.rt.log(Level::Critical, text);
        self.begin_fatal_shutdown(now, index);
        self.after_exit(now, index);
    }

    fn record_failure(&mut self, index: usize, reason: String) {
        let daemon = SUBDAEMONS[index].name.to_owned();
        self.rt.push(Event::DaemonFailed { node: None, daemon, reason }.to_output());
    }

    /// Marks the subdaemon of a process as down. Returns its index, and `name[pid]` for the log.
    fn mark_down(&mut self, process: ProcessId) -> Option<(usize, String)> {
        let index = self.index_of(process)?;
        let subdaemon = &mut self.subdaemons[index];
        let label = format!("{}[{}]", subdaemon.name(), subdaemon.pid());
        subdaemon.mark_down();
        self.liveness.reset(index);
        Some((index, label))
    }

    fn begin_fatal_shutdown(&mut self, now: Now, failed: usize) {
        self.subdaemons[failed].disable_respawn();
        self.shutdown.mark_fatal();
        self.request_shutdown(now);
    }

    /// [PCMKD-7] Continues the current phase, or begins to respawn the subdaemon.
    fn after_exit(&mut self, now: Now, index: usize) {
        self.subdaemons[index].count_exit(&mut self.rt);
        if self.phase.is_shutting_down() && !self.controller_needs(index) {
            self.continue_shutdown(now);
        } else if self.phase == Phase::Discovering {
            self.check_discovery_done(now);
        } else if self.phase == Phase::WaitingForSbd || !self.subdaemons[index].respawns() {
            // It will be started together with the others, or not at all.
        } else if self.config.fail_fast {
            let name = SUBDAEMONS[index].name;
            self.rt.log(Level::Error, format!("Rebooting system because of {name}"));
            self.panic(name);
        } else {
            self.subdaemons[index].begin_respawn();
            self.probes.start(&mut self.rt, now, index, ProbePurpose::Replacement);
        }
    }

    /// [PCMKD-7] Whether a subdaemon is respawned although a shutdown has begun. Without the other
    /// subdaemons, the controller cannot stop the resources, and the node would be fenced.
    fn controller_needs(&self, index: usize) -> bool {
        let is_clean = !self.shutdown.is_fatal() && !self.config.fail_fast;
        is_clean
            && self.subdaemons[index].respawns()
            && self.subdaemons[CONTROLLER].process().is_some()
    }

    /// Adopts another instance that serves the endpoint of the subdaemon that has exited. If there
    /// is none, continues with the respawn.
    pub(super) fn on_replacement_probe(&mut self, now: Now, index: usize, result: &ProbeResult) {
        let subdaemon = &mut self.subdaemons[index];
        // A shutdown may have cancelled the respawn.
        if subdaemon.state() != ProcessState::Exited {
            return;
        }
        let spec = subdaemon.spec();
        match result {
            ProbeResult::Served(peer)
                if subdaemon.is_authentic(*peer, &self.config.cluster_user) =>
            {
                let text = format!(
                    "One-off suppressing strict respawning of a child process {}, appears alright \
                     per {} IPC end-point",
                    spec.name, spec.service
                );
                self.rt.log(Level::Warning, text);
                subdaemon.adopt(&mut self.rt, peer.pid);
            }
            _ if spec.needs_corosync => {
                self.probes.start(&mut self.rt, now, index, ProbePurpose::Corosync);
            }
            _ => self.respawn(index),
        }
    }

    /// Respawns a subdaemon if Corosync accepts connections. Corosync must also admit the cluster
    /// group, because a subdaemon that it refuses exits with status 100.
    pub(super) fn on_corosync_probe(&mut self, now: Now, index: usize, result: &ProbeResult) {
        let subdaemon = &mut self.subdaemons[index];
        if !matches!(subdaemon.state(), ProcessState::Exited | ProcessState::WaitingForCorosync) {
            return;
        }
        if matches!(result, ProbeResult::Served(_)) && self.corosync.admits_cluster_group() {
            return self.respawn(index);
        }
        subdaemon.wait_for_corosync(&mut self.rt);
        self.rt.arm_if_idle(Timer::CorosyncRetry, now, COROSYNC_RETRY_DELAY);
    }

    pub(super) fn probe_corosync_again(&mut self, now: Now) {
        for (index, subdaemon) in self.subdaemons.iter().enumerate() {
            if subdaemon.state() == ProcessState::WaitingForCorosync {
                self.probes.start(&mut self.rt, now, index, ProbePurpose::Corosync);
            }
        }
    }

    fn respawn(&mut self, index: usize) {
        let name = SUBDAEMONS[index].name;
        self.rt.log(Level::Notice, format!("Respawning {name} subdaemon after unexpected exit"));
        self.launch(index);
    }
}

/// The `strsignal(3)` texts of the signals that commonly terminate a daemon.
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
