//! What goes wrong on purpose, other than power and network.

use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid as NixPid;

use super::Hub;
use crate::mix;
use crate::procs::{self, Pid};
use crate::spec::Kind;

const FREEZE: Duration = Duration::from_secs(5);
const DEATH: Duration = Duration::from_secs(5);

impl Hub {
    /// Stops every process of a node, its first one included.
    pub(super) fn freeze(&self, node: u32) -> Result<(), String> {
        let leader = self.leader(node)?;
        if let Some(hypervisor) = self.hypervisor {
            hypervisor.virsh(&["suspend", &format!("n{node}")])?;
            return self.set_frozen(node, true);
        }
        let stopped =
            |pid: &Pid| procs::state(*pid).is_none_or(|s| matches!(s, 'T' | 't' | 'Z' | 'X'));
        // A process that was being made while we looked is stopped at the next look.
        let all = procs::wait_until(FREEZE, || {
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

    /// Lets a frozen node go on.
    pub(super) fn thaw(&self, node: u32) -> Result<(), String> {
        let leader = self.leader(node)?;
        if let Some(hypervisor) = self.hypervisor {
            // virsh refuses to resume a guest that runs, as one does after it was fenced.
            if self.slot(node)?.life.as_ref().is_some_and(|life| life.frozen) {
                hypervisor.virsh(&["resume", &format!("n{node}")])?;
            }
        } else {
            for pid in procs::in_namespace_of(leader) {
                let _ = kill(NixPid::from_raw(pid), Signal::SIGCONT);
            }
        }
        self.set_frozen(node, false)
    }

    fn set_frozen(&self, node: u32, is_frozen: bool) -> Result<(), String> {
        if let Some(life) = &mut self.slot(node)?.life {
            life.frozen = is_frozen;
        }
        Ok(())
    }

    /// Kills one daemon. It and those that cannot live without it may be
    /// another process at the next audit.
    pub(super) fn kill_daemon(&self, node: u32, name: &str) -> Result<(), String> {
        let daemon = mix::daemon(name).ok_or_else(|| format!("there is no daemon {name}"))?;
        let leader = self.leader(node)?;
        let pid = self.daemons(node, leader).get(name).copied();
        let pid = pid.ok_or_else(|| format!("n{node}: {name} does not run"))?;
        if let Some(life) = &mut self.slot(node)?.life {
            let names = daemon.followers.iter().chain([&daemon.name]);
            life.excused.extend(names.map(|name| (name.to_string(), Instant::now())));
            // Corosync alone has nobody who starts it again.
            life.started &= self.spec.pacemaker;
            // Only systemd restarts pacemaker-remoted.
            life.started &= !self.spec.is_remote(node) || self.spec.kind == Kind::Full;
        }
        if self.hypervisor.is_some() {
            let script = format!("kill -9 {pid} && while [ -e /proc/{pid}/exe ]; do :; done");
            return self.run_in(node, &["sh", "-c", &script]).map(drop);
        }
        kill(NixPid::from_raw(pid), Signal::SIGKILL)
            .map_err(|e| format!("n{node}: {name}: {e}"))?;
        // Whoever looks now finds it dead, or its successor.
        if !procs::wait_until(DEATH, || procs::exe(pid).is_none()) {
            return Err(format!("n{node}: {name} does not die"));
        }
        Ok(())
    }
}
