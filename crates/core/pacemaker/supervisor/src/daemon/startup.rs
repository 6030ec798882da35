//! The startup: adopts the subdaemons that are running, waits for sbd, and starts the others.

use sansio::Now;
use sansio::edge::{Level, Output, ProcessId};

use super::Supervisor;
use crate::launch;
use crate::liveness::LivenessChecks;
use crate::phase::Phase;
use crate::probe::{ProbePurpose, ProbeResult};
use crate::runtime::Exit;
use crate::subdaemon::{ProcessState, Subdaemon};

impl Supervisor {
    /// Once Corosync is reachable, finds out whether sbd and each subdaemon are running.
    pub(super) fn begin_discovery(&mut self, now: Now) {
        self.enter(Phase::Discovering);
        self.sbd.search(&mut self.rt);
        for index in 0..self.subdaemons.len() {
            self.probes.start(&mut self.rt, now, index, ProbePurpose::Discovery);
        }
    }

    pub(super) fn on_discovery_probe(&mut self, now: Now, index: usize, result: &ProbeResult) {
        let subdaemon = &mut self.subdaemons[index];
        let spec = subdaemon.spec();
        match result {
            ProbeResult::Served(peer)
                if subdaemon.is_authentic(*peer, &self.config.cluster_user) =>
            {
                let text = format!("Tracking existing {} process (pid={})", spec.name, peer.pid);
                self.rt.log(Level::Notice, text);
                subdaemon.adopt(&mut self.rt, peer.pid);
                self.check_discovery_done(now);
            }
            ProbeResult::Served(peer) => {
                let text = format!(
                    "Daemon (IPC {}) effectively blocked with unauthorized process {} (uid: {}, \
                     gid: {}), so {} cannot start. Stop that process, then start Pacemaker",
                    spec.service, peer.pid, peer.uid, peer.gid, spec.name
                );
                self.rt.log(Level::Error, text);
                self.rt.exit(Exit::CannotCreate);
            }
            ProbeResult::Failed(_) => {
                self.discovery.search(&mut self.rt, index, launch::executable(&self.config, spec));
            }
        }
    }

    /// Handles the result of a search of the process table.
    pub(super) fn on_found(&mut self, now: Now, search: ProcessId, pids: &[u32]) {
        if self.sbd.on_found(&mut self.rt, search, pids)
            || self.discovery.on_found(&mut self.rt, now, &mut self.subdaemons, search, pids)
        {
            self.check_discovery_done(now);
        }
    }

    /// Leaves the phase `Discovering` if the state of sbd and of every subdaemon is known.
    pub(super) fn check_discovery_done(&mut self, now: Now) {
        let is_unknown =
            |subdaemon: &Subdaemon| matches!(subdaemon.state(), ProcessState::Unknown { .. });
        if self.phase != Phase::Discovering
            || self.subdaemons.iter().any(is_unknown)
            || self.sbd.is_searching()
        {
            return;
        }
        if self.shutdown.is_deferred() {
            return self.begin_shutdown(now);
        }
        LivenessChecks::schedule(&mut self.rt, now);
        if self.sbd.delay_startup(&mut self.rt, now) {
            self.enter(Phase::WaitingForSbd);
            // Services that are ordered after Pacemaker must not wait for sbd's trigger, because
            // sbd may be one of them.
            self.rt.push(Output::Ready);
        } else {
            self.begin_starting(now);
        }
    }

    pub(super) fn on_sbd_trigger_timeout(&mut self, now: Now) {
        if self.phase == Phase::WaitingForSbd {
            let text = "Starting without a startup trigger from SBD. Set \
                        SBD_SYNC_RESOURCE_STARTUP in SBD's configuration to avoid this delay";
            self.rt.log(Level::Warning, text);
            self.begin_starting(now);
        }
    }

    pub(super) fn begin_starting(&mut self, now: Now) {
        self.enter(Phase::Starting);
        self.start_next(now);
    }

    /// [PCMKD-4] Starts the first subdaemon that is down, once the previous one has been forked.
    pub(super) fn start_next(&mut self, now: Now) {
        if self
            .subdaemons
            .iter()
            .any(|subdaemon| matches!(subdaemon.state(), ProcessState::Starting(_)))
        {
            return;
        }
        // A subdaemon that has exited during the startup is respawned in the usual way, not here.
        let is_missing =
            |subdaemon: &Subdaemon| subdaemon.state() == ProcessState::Down && subdaemon.respawns();
        if let Some(index) = self.subdaemons.iter().position(is_missing) {
            return self.launch(index);
        }
        self.queries.start(now, &self.config);
        self.enter(Phase::Running);
        self.has_started = true;
        self.rt.push(Output::Ready);
        let text = "Pacemaker daemon successfully started and accepting connections";
        self.rt.log(Level::Notice, text);
    }
}
