//! Process faults: freezing a node and killing a daemon.

use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid as NixPid;

use super::Hub;
use crate::mix;
use crate::procs::{self, Pid};
use crate::spec::Kind;

const FREEZE_TIMEOUT: Duration = Duration::from_secs(5);
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

impl Hub {
    /// Suspends every process of a node, including its init process.
    pub(super) fn freeze(&self, node: u32) -> Result<(), String> {
        let leader = self.leader(node)?;
        if let Some(hypervisor) = self.hypervisor {
            hypervisor.virsh(&["suspend", &format!("n{node}")])?;
            return self.set_frozen(node, true);
        }
        let stopped =
            |pid: &Pid| procs::state(*pid).is_none_or(|s| matches!(s, 'T' | 't' | 'Z' | 'X'));
        // A process that is forked during one pass is stopped in the next.
        let all = procs::wait_until(FREEZE_TIMEOUT, || {
            let running: Vec<Pid> =
                procs::in_namespace_of(leader).into_iter().filter(|pid| !stopped(pid)).collect();
            for pid in &running {
                let _ = kill(NixPid::from_raw(*pid), Signal::SIGSTOP);
            }
            running.is_empty()
        });
        if !all {
            return Err(format!("n{node}: its processes do not stop"));
        }
        self.set_frozen(node, true)
    }

    /// Resumes a frozen node.
    pub(super) fn thaw(&self, node: u32) -> Result<(), String> {
        let leader = self.leader(node)?;
        if let Some(hypervisor) = self.hypervisor {
            // virsh refuses to resume a guest that runs, as one does after it was fenced.
            if self.slot(node)?.incarnation.as_ref().is_some_and(|incarnation| incarnation.frozen) {
                hypervisor.virsh(&["resume", &format!("n{node}")])?;
                self.set_frozen(node, false)?;
                return self.install_nodelist(node);
            }
        } else {
            for pid in procs::in_namespace_of(leader) {
                let _ = kill(NixPid::from_raw(pid), Signal::SIGCONT);
            }
        }
        self.set_frozen(node, false)
    }

    fn set_frozen(&self, node: u32, is_frozen: bool) -> Result<(), String> {
        if let Some(incarnation) = &mut self.slot(node)?.incarnation {
            incarnation.frozen = is_frozen;
        }
        Ok(())
    }

    /// Kills one daemon. The next audit accepts new PIDs for it and its dependents.
    pub(super) fn kill_daemon(&self, node: u32, name: &str) -> Result<(), String> {
        let daemon = mix::daemon(name).ok_or_else(|| format!("there is no daemon {name}"))?;
        let leader = self.leader(node)?;
        let pid = self.daemons(node, leader).get(name).copied();
        let pid = pid.ok_or_else(|| format!("n{node}: {name} does not run"))?;
        if let Some(incarnation) = &mut self.slot(node)?.incarnation {
            let names = daemon.dependents.iter().chain([&daemon.name]);
            incarnation
                .expected_respawns
                .extend(names.map(|name| (name.to_string(), Instant::now())));
            // Without Pacemaker, nothing restarts corosync.
            incarnation.started &= self.spec.pacemaker;
            // Only systemd restarts pacemaker-remoted.
            incarnation.started &= !self.spec.is_remote(node) || self.spec.kind == Kind::Full;
        }
        if self.hypervisor.is_some() {
            let script = format!("kill -9 {pid} && while [ -e /proc/{pid}/exe ]; do :; done");
            return self.run_in(node, &["sh", "-c", &script]).map(drop);
        }
        kill(NixPid::from_raw(pid), Signal::SIGKILL)
            .map_err(|e| format!("n{node}: {name}: {e}"))?;
        // Wait, so that the caller cannot mistake the dying process for a running daemon.
        if !procs::wait_until(KILL_TIMEOUT, || procs::exe(pid).is_none()) {
            return Err(format!("n{node}: {name} does not die"));
        }
        Ok(())
    }
}
