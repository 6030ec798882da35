//! Probes one subdaemon every second, and kills those that have stopped responding [PCMKD-6].

use std::time::Duration;

use messaging::ipc::STARTUP_TIMEOUT_S;
use sansio::Now;
use sansio::edge::{Account, Level};

use crate::probe::{ProbePurpose, ProbeResult, Probes, TIMED_OUT, is_refused_for_memory};
use crate::runtime::{Runtime, SIGKILL, Timer};
use crate::subdaemon::{ProcessState, SUBDAEMONS, Subdaemon};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A subdaemon is killed after this many consecutive failed checks. The signal is SIGKILL, because
/// no other one terminates a stopped process.
const MAX_FAILURES: u32 = 5;
/// This many checks do not count while a new process has no endpoint. It may be reading a slow disk,
/// or waiting for another subdaemon, and a replacement would have to begin again. Together with the
/// failures that follow, they take [`STARTUP_TIMEOUT_S`].
const STARTUP_CHECKS: usize = STARTUP_TIMEOUT_S as usize / SUBDAEMONS.len() - MAX_FAILURES as usize;

#[derive(Clone, Copy, Debug, Default)]
struct CheckHistory {
    /// The number of consecutive failed checks.
    failures: u32,
    /// What is left of [`STARTUP_CHECKS`].
    startup_checks: usize,
    /// Whether the subdaemon has refused a check for lack of memory, and has accepted none since.
    lacks_memory: bool,
    was_killed: bool,
}

#[derive(Debug)]
pub(crate) struct LivenessChecks {
    /// The history of each subdaemon, in the order of [`SUBDAEMONS`].
    histories: [CheckHistory; SUBDAEMONS.len()],
    /// The index of the subdaemon that is checked next.
    next: usize,
    last_progress_s: i64,
}

impl LivenessChecks {
    pub(crate) fn new(now: Now) -> Self {
        Self { histories: Default::default(), next: 0, last_progress_s: epoch_seconds(now) }
    }

    /// When a check last had an acceptable result, in seconds since the epoch. sbd reads this from
    /// ping replies, and resets the node if it stops advancing.
    pub(crate) fn last_progress_s(&self) -> i64 {
        self.last_progress_s
    }

    pub(crate) fn schedule(rt: &mut Runtime, now: Now) {
        rt.arm(Timer::LivenessCheck, now, CHECK_INTERVAL);
    }

    pub(crate) fn check_next(
        &mut self,
        rt: &mut Runtime,
        now: Now,
        subdaemons: &[Subdaemon],
        probes: &mut Probes,
    ) {
        Self::schedule(rt, now);
        let index = self.next;
        self.next = (index + 1) % subdaemons.len();
        if let ProcessState::Running { .. } = subdaemons[index].state() {
            if !probes.is_pending(index, ProbePurpose::Liveness) {
                probes.start(rt, now, index, ProbePurpose::Liveness);
            }
        } else if subdaemons[index].is_stopped_on_purpose() {
            self.record_progress(now);
        }
    }

    /// Clears the failures of a subdaemon whose process has exited or was replaced.
    pub(crate) fn reset(&mut self, index: usize) {
        self.histories[index].failures = 0;
    }

    /// Gives a process that was just started the time to open its endpoint.
    pub(crate) fn on_started(&mut self, index: usize) {
        self.histories[index].startup_checks = STARTUP_CHECKS;
    }

    /// A subdaemon that accepts a check after its timeout is slow, but does not hang.
    pub(crate) fn on_late_result(
        &mut self,
        index: usize,
        subdaemon: &Subdaemon,
        result: &ProbeResult,
    ) {
        if matches!(result, ProbeResult::Served(peer) if peer.pid == subdaemon.pid()) {
            self.histories[index] = CheckHistory::default();
        }
    }

    pub(crate) fn on_result(
        &mut self,
        rt: &mut Runtime,
        now: Now,
        index: usize,
        subdaemon: &mut Subdaemon,
        cluster_user: &Account,
        result: &ProbeResult,
    ) {
        let ProcessState::Running { pid, .. } = subdaemon.state() else { return };
        let (name, service) = (subdaemon.name(), subdaemon.spec().service);
        match result {
            ProbeResult::Served(peer) if peer.pid == pid => {
                self.histories[index] = CheckHistory::default();
                self.record_progress(now);
            }
            // Two instances are running. Keep the one that clients can reach.
            ProbeResult::Served(peer) if subdaemon.is_authentic(*peer, cluster_user) => {
                let text = format!(
                    "Killing {name}[{pid}] because process {} now serves its IPC endpoint",
                    peer.pid
                );
                rt.log(Level::Warning, text);
                subdaemon.signal(rt, SIGKILL);
                subdaemon.adopt(rt, peer.pid);
                self.reset(index);
            }
            ProbeResult::Served(peer) => {
                let text = format!(
                    "Unauthorized process {} (uid: {}, gid: {}) holds IPC endpoint {service} of \
                     {name}; stop that process",
                    peer.pid, peer.uid, peer.gid
                );
                rt.log(Level::Error, text);
                self.on_failure(rt, now, index, subdaemon);
            }
            // A subdaemon that refuses a connection is alive, and still serves its existing
            // clients. A replacement could not connect to anything, so killing the subdaemon would
            // take the node down.
            ProbeResult::Failed(reason) if is_refused_for_memory(reason) => {
                self.reset(index);
                self.record_progress(now);
                if !std::mem::replace(&mut self.histories[index].lacks_memory, true) {
                    let text = format!(
                        "{name} is running but cannot accept new IPC connections ({reason}). \
                         Check the space in /dev/shm"
                    );
                    rt.log(Level::Warning, text);
                }
            }
            ProbeResult::Failed(reason)
                if reason != TIMED_OUT && self.histories[index].startup_checks > 0 =>
            {
                self.histories[index].startup_checks -= 1;
                rt.log(Level::Info, format!("{name}[{pid}] is still starting"));
                self.record_progress(now);
            }
            ProbeResult::Failed(_) => self.on_failure(rt, now, index, subdaemon),
        }
    }

    /// Whether a subdaemon was sent SIGKILL because it had stopped responding.
    pub(crate) fn has_killed(&self, index: usize) -> bool {
        self.histories[index].was_killed
    }

    fn on_failure(&mut self, rt: &mut Runtime, now: Now, index: usize, subdaemon: &Subdaemon) {
        self.histories[index].failures += 1;
        let failures = self.histories[index].failures;
        let (name, pid) = (subdaemon.name(), subdaemon.pid());
        let plural = if failures == 1 { "" } else { "s" };
        let text = format!("{name}[{pid}] is unresponsive to IPC after {failures} attempt{plural}");
        if failures >= MAX_FAILURES {
            rt.log(Level::Critical, format!("{text} and will now be killed"));
            subdaemon.signal(rt, SIGKILL);
            if subdaemon.respawns() {
                self.reset(index);
            }
            self.histories[index].was_killed = true;
        } else {
            rt.log(Level::Notice, text);
            // While a respawn can still repair the subdaemon, sbd need not reset the node.
            if subdaemon.respawns() {
                self.record_progress(now);
            }
        }
    }

    fn record_progress(&mut self, now: Now) {
        self.last_progress_s = epoch_seconds(now);
    }
}

fn epoch_seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}
