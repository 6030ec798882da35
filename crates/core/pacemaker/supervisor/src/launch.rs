//! Starting: at first one after the other, later whoever has ended.

use messaging::peer_query::Responder;
use pcmk_types::boolean::is_true;
use sansio::Now;
use sansio::edge::{Conn, Launch, Level, Output, ProcessId, ProcessOrder};

use crate::daemon::{Phase, Supervisor};
use crate::subdaemon::State;

/// Names the folder of a daemon's flight recording.
const RECORDING: &str = "SYSTOLE_RECORDING";
/// Lies between the connection numbers of the cluster layer and those of the liveness checks.
const RESPONDER_CONN: Conn = Conn(3 << 29);

impl Supervisor {
    /// Starts those that do not run yet.
    pub(crate) fn start(&mut self, now: Now) {
        self.phase = Phase::Starting;
        self.start_next(now);
    }

    fn start_next(&mut self, now: Now) {
        // One that has ended meanwhile is judged as at any other time.
        let next = self.wards.iter().position(|ward| ward.state == State::Down && ward.respawns);
        let coming = self.wards.iter().any(|ward| matches!(ward.state, State::Coming(_)));
        match next {
            _ if coming => {}
            Some(ward) => self.launch(ward),
            None => self.started(now),
        }
    }

    fn started(&mut self, now: Now) {
        self.responder = self.config.query_program.clone().map(|program| {
            Responder::new(
                now,
                self.config.pid,
                RESPONDER_CONN,
                program,
                self.config.environment.clone(),
            )
        });
        self.phase = Phase::Running;
        self.respawning = true;
        self.out.push(Output::Ready);
        let text = "Pacemaker daemon successfully started and accepting connections";
        self.log(Level::Notice, text);
    }

    /// The daemon's program.
    pub(crate) fn program(&self, ward: usize) -> String {
        format!("{}/{}", self.config.programs, self.wards[ward].role.name)
    }

    pub(crate) fn launch(&mut self, ward: usize) {
        let process = self.new_process();
        let role = self.wards[ward].role;
        let account = role.as_cluster_user.then(|| self.config.cluster_user.clone());
        let launch =
            Launch { program: self.program(ward), env: self.environment(role.name), account };
        self.wards[ward].becomes(process);
        self.order(ProcessOrder::Start { process, launch });
    }

    /// What a daemon finds: our own environment, and what only we know.
    fn environment(&self, daemon: &str) -> Vec<(String, String)> {
        let mut all = self.config.environment.clone();
        let mut set = |name: &str, value: &str| {
            all.retain(|(known, _)| known != name);
            all.push((name.to_owned(), value.to_owned()));
        };
        let is_set = |name: &str| self.config.environment.iter().any(|(known, _)| known == name);
        if !is_set("PCMK_debug") && !is_set("HA_debug") {
            let on = self.cluster.logging_debug().is_some_and(is_true);
            for name in ["PCMK_debug", "HA_debug"] {
                set(name, if on { "1" } else { "0" });
            }
        }
        for name in ["PCMK_cluster_type", "HA_cluster_type", "PCMK_quorum_type", "HA_quorum_type"] {
            set(name, "corosync");
        }
        for name in ["PCMK_mcp", "HA_mcp"] {
            set(name, "true");
        }
        set("PCMK_watchdog", if self.sbd.runs() { "true" } else { "false" });
        if self.respawning {
            set("PCMK_respawned", "true");
        }
        if let Some(folder) = &self.config.recordings {
            set(RECORDING, &format!("{folder}/{daemon}"));
        }
        all
    }

    /// A process is there.
    pub(crate) fn runs(&mut self, now: Now, process: ProcessId, pid: u32) {
        if self.sbd.is(process) {
            return self.sbd_runs(pid);
        }
        let Some(ward) = self.ward_of(process) else { return };
        let name = self.wards[ward].role.name;
        self.wards[ward].state = State::Up { process, pid };
        self.log(Level::Info, format!("{name} is running as process {pid}"));
        match self.phase {
            Phase::Starting => self.start_next(now),
            Phase::Stopping(_) => self.stop_next(now),
            Phase::Connecting
            | Phase::Searching
            | Phase::Waiting
            | Phase::Running
            | Phase::Stopped
            | Phase::Farewell => {}
        }
    }
}
