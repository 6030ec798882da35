//! Finds and adopts the subdaemons that have outlived an earlier pacemakerd [PCMKD-5].
//!
//! Each subdaemon's IPC endpoint is probed first. If that fails, the process table is searched for
//! its executable, because the subdaemon may still be starting, or may hang.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::Now;
use sansio::edge::{Level, ProcessCommand, ProcessId};

use crate::probe::{ProbePurpose, Probes};
use crate::runtime::{Runtime, Timer};
use crate::subdaemon::{ProcessState, Subdaemon};

/// A process that runs the executable is adopted after this many failed probes.
const MAX_ATTEMPTS: u32 = 4;
const RETRY_DELAY: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct Discovery {
    /// The pending searches of the process table, each with the index of its subdaemon.
    searches: BTreeMap<ProcessId, usize>,
}

impl Discovery {
    /// Searches the process table for the executable of a subdaemon that has not responded.
    pub(crate) fn search(&mut self, rt: &mut Runtime, index: usize, program: String) {
        let search = rt.send_process_command(|process| ProcessCommand::Find { process, program });
        self.searches.insert(search, index);
    }

    /// Handles the result of a search of the process table. Returns whether it has settled a
    /// subdaemon's state.
    pub(crate) fn on_found(
        &mut self,
        rt: &mut Runtime,
        now: Now,
        subdaemons: &mut [Subdaemon],
        search: ProcessId,
        pids: &[u32],
    ) -> bool {
        let Some(index) = self.searches.remove(&search) else { return false };
        let subdaemon = &mut subdaemons[index];
        let ProcessState::Unknown { attempts } = subdaemon.state() else { return false };
        let name = subdaemon.name();
        match pids.first() {
            None => subdaemon.mark_down(),
            // The executable may only be printing its metadata or version, and exit soon.
            Some(pid) if attempts + 1 < MAX_ATTEMPTS => {
                rt.log(
                    Level::Info,
                    format!("Waiting for existing {name} process {pid} to respond"),
                );
                subdaemon.count_discovery_attempt();
                rt.arm_if_idle(Timer::DiscoveryRetry, now, RETRY_DELAY);
                return false;
            }
            Some(pid) => {
                let text = format!(
                    "Tracking existing {name} process (pid={pid}), which is unresponsive and will \
                     be replaced unless it recovers"
                );
                rt.log(Level::Warning, text);
                subdaemon.adopt(rt, *pid);
            }
        }
        true
    }

    /// Probes again each subdaemon whose executable was found running.
    pub(crate) fn retry(
        &self,
        rt: &mut Runtime,
        now: Now,
        subdaemons: &[Subdaemon],
        probes: &mut Probes,
    ) {
        for (index, subdaemon) in subdaemons.iter().enumerate() {
            let is_pending = self.searches.values().any(|searched| *searched == index)
                || probes.is_pending(index, ProbePurpose::Discovery);
            if matches!(subdaemon.state(), ProcessState::Unknown { attempts: 1.. }) && !is_pending {
                probes.start(rt, now, index, ProbePurpose::Discovery);
            }
        }
    }
}
