//! A lab that is set up for measuring one stack, with Debian's tools.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use lab::Lab;
use lab::NODE_SHARE;
use lab::Spec;
use lab::mix::{Mix, REMOTED, Stack};
use sansio::observe::Event;

/// The log of a node's Pacemaker daemons.
pub(super) const LOG: &str = "/var/log/pacemaker/pacemaker.log";
const TIMEOUT: Duration = Duration::from_secs(60);
const DC_STATES: [&str; 3] = ["S_IDLE", "S_POLICY_ENGINE", "S_TRANSITION_ENGINE"];
/// Polling competes with the cluster for the CPU. No reported time depends on this interval.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct BenchCluster {
    lab: Lab,
    limit: Duration,
    /// The common beginning of the paths under which logs are saved.
    log_prefix: Option<PathBuf>,
    /// The node that last answered as the DC, or 0.
    known_dc: AtomicU32,
}

impl BenchCluster {
    /// Boots all nodes, and starts no daemon. `limit` is the time that a measured step may take.
    pub(super) fn boot(
        program: &Path,
        mut spec: Spec,
        stack: Stack,
        tools: Stack,
        limit: Duration,
        log_prefix: Option<PathBuf>,
    ) -> Result<Self, String> {
        let members: String = spec.members.iter().map(|node| format!("n{node}={stack},")).collect();
        spec.mix = Mix::parse(&format!("{members}all:{}={stack},all:tools={tools}", REMOTED.name))?;
        spec.use_default_timers();
        // Each node sees the load average of the whole machine, which includes the previous
        // stack's turn, and would throttle itself because of it.
        spec.cib.properties.push(("load-threshold".into(), "0%".into()));
        let lab = Lab::start(program, None, spec)?;
        for &node in &lab.spec().members {
            // The lab's probe reads the whole CIB several times a second, which would dominate
            // the idle cost of a large cluster. pidof sees only this node's processes.
            lab.run_in(node, &["sh", "-c", "kill $(pidof lab-probe)"])?;
        }
        // Writing back the nodes' programs later would delay the CIB manager's own writes.
        lab.run_in(1, &["sync", "--file-system", NODE_SHARE])?;
        Ok(Self { lab, limit, log_prefix, known_dc: AtomicU32::new(0) })
    }

    /// Starts all daemons, and waits until the cluster is idle. It has no remote nodes yet.
    pub(super) fn start_daemons(&self) -> Result<(), String> {
        self.lab.start_stack(self.members())?;
        self.start_remotes()?;
        self.lab.audit().map_err(|(why, _)| why)?;
        let joined = |cib: String| cib.matches(" join=\"member\"").count();
        let is_online =
            || self.shell(1, "cibadmin --query").map(joined) == Ok(self.members().len());
        self.wait_for("the cluster nodes", || is_online() && self.is_idle())
    }

    /// Starts one daemon per core at a time. Upstream's generates Diffie-Hellman parameters
    /// before it listens, and would exceed the lab's timeout if it had to share a core with many.
    fn start_remotes(&self) -> Result<(), String> {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let start =
            |nodes: &[u32]| nodes.iter().try_for_each(|node| self.lab.start_stack(&[*node]));
        std::thread::scope(|scope| {
            let shares = self.remotes().chunks(self.remotes().len().div_ceil(cores).max(1));
            let threads: Vec<_> = shares.map(|nodes| scope.spawn(move || start(nodes))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().map_err(|_| "a start panicked")?)
        })
    }

    /// The nodes for which the power switch has received a fencing request.
    pub(super) fn fenced(&self) -> Result<BTreeSet<u32>, String> {
        let targets = self.lab.observations()?.into_iter().filter_map(|seen| match seen.event {
            Event::Fenced { target, .. } => Some(target.0),
            _ => None,
        });
        Ok(targets.collect())
    }

    /// Describes the respawned daemons and logged errors of the cluster nodes.
    pub(super) fn health(&self) -> Result<String, String> {
        let errors = self.count_log_lines(" (error|crit): ")?;
        let audit = self.lab.audit().map_or_else(|(why, _)| why, |_| "no daemon respawned".into());
        Ok(format!("{errors} errors logged, {audit}"))
    }

    /// Counts the lines in the logs of all cluster nodes that match an extended regex.
    pub(super) fn count_log_lines(&self, pattern: &str) -> Result<usize, String> {
        let count = |node| self.shell(node, &format!("grep -E '{pattern}' {LOG} | cut -c1"));
        self.members().iter().map(|&node| Ok(count(node)?.lines().count())).sum()
    }

    pub(super) fn dc(&self) -> Result<u32, String> {
        let header = self.shell(1, "cibadmin --query --local --no-children --xpath /cib")?;
        let id = header.split("dc-uuid=\"").nth(1).and_then(|rest| rest.split('"').next());
        id.and_then(|id| id.parse().ok()).ok_or_else(|| format!("the CIB names no DC: {header}"))
    }

    /// Asks the DC, because `crm_resource --wait` would run a scheduler of its own.
    pub(super) fn is_idle(&self) -> bool {
        let known = Some(self.known_dc.swap(0, Ordering::Relaxed)).filter(|dc| *dc != 0);
        let Some(dc) = known.or_else(|| self.dc().ok()) else { return false };
        let state = self.shell(dc, &format!("crmadmin -t 5000 -S n{dc}")).unwrap_or_default();
        if DC_STATES.into_iter().any(|name| state.contains(name)) {
            self.known_dc.store(dc, Ordering::Relaxed);
        }
        state.contains("S_IDLE")
    }

    pub(super) fn wait_for(&self, what: &str, is_done: impl Fn() -> bool) -> Result<(), String> {
        let deadline = Instant::now() + self.lab.spec().scale(TIMEOUT);
        while !is_done() {
            if Instant::now() >= deadline {
                return Err(format!("timed out waiting for {what}"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    pub(super) fn shell(&self, node: u32, script: &str) -> Result<String, String> {
        let timeout_s = self.lab.spec().scale(TIMEOUT).as_secs().to_string();
        self.lab.run_in(node, &["timeout", &timeout_s, "sh", "-c", script])
    }

    pub(super) fn limit(&self) -> Duration {
        self.limit
    }

    pub(super) fn members(&self) -> &[u32] {
        &self.lab.spec().members
    }

    pub(super) fn remotes(&self) -> &[u32] {
        &self.lab.spec().remotes
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }
}

impl Drop for BenchCluster {
    fn drop(&mut self) {
        let Some(prefix) = &self.log_prefix else { return };
        for &node in self.members() {
            let log = self.lab.pacemaker_log(node);
            let copy = format!("{}-n{node}.log", prefix.display());
            let directory = fs::create_dir_all(prefix.parent().unwrap_or(prefix));
            if let Err(e) = directory.and_then(|()| fs::copy(log, &copy)) {
                eprintln!("benchmarks: cannot save {copy}: {e}");
            }
        }
    }
}
