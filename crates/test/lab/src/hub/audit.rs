//! The audit checks that every daemon runs the executable that the mix selects, and that it has not
//! been respawned unexpectedly.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::Hub;
use crate::mix::{self, Daemon, Stack};
use crate::procs::{self, Pid};
use crate::running_daemon::{ExecutableId, RunningDaemon};
use crate::spec::Kind;

/// How long a daemon may be missing while it is respawned.
const RESPAWN_TIMEOUT: Duration = Duration::from_secs(15);
/// How long after an injected kill the daemon and its dependents may get a new PID.
const EXPECTED_RESPAWN_WINDOW: Duration = Duration::from_secs(30);
/// How long a booting node may take to start all its daemons.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The end of the problem that reports an unexpected respawn.
pub(crate) const RESPAWNED: &str = "it was respawned, and no fault was planned";

/// The result of an audit: a table of the daemons, and the problems found.
#[derive(Debug, Default)]
pub(super) struct Audit {
    pub(super) table: String,
    pub(super) problems: Vec<String>,
}

impl Hub {
    /// Audits every node that is powered on.
    pub(super) fn audit(&self) -> Result<Audit, String> {
        let table = format!(
            "{:5} {:21} {:7} {:10} {:12} {:17} executable\n",
            "node", "daemon", "pid", "stack", "build id", "device:inode"
        );
        let mut audit = Audit { table, problems: Vec::new() };
        for node in self.nodes() {
            let (leader_before, problems) = (self.leader(node).ok(), audit.problems.len());
            self.audit_node(node, &mut audit)?;
            // Missing daemons are expected if the node lost power during its audit.
            if self.leader(node).ok() != leader_before {
                audit.problems.truncate(problems);
            }
        }
        Ok(audit)
    }

    fn audit_node(&self, node: u32, audit: &mut Audit) -> Result<(), String> {
        let note = |text: &str| format!("n{node:<4} {text}\n");
        let (leader, booted, baseline) = match &self.slot(node)?.incarnation {
            None => {
                audit.table += &note("no power");
                return Ok(());
            }
            Some(incarnation) if incarnation.frozen => {
                audit.table += &note("frozen");
                return Ok(());
            }
            Some(incarnation) if !incarnation.started => {
                audit.table += &note("not started");
                return Ok(());
            }
            Some(incarnation) => {
                (incarnation.leader, incarnation.booted, incarnation.baseline.clone())
            }
        };
        let wanted = self.spec.daemons_on(node);
        let is_new = baseline.is_none() && booted.elapsed() < self.spec.scale(START_TIMEOUT);
        if is_new && self.daemons(node, leader).len() < wanted.len() {
            audit.table += &note("starting");
            return Ok(());
        }
        let mut running = Vec::new();
        procs::wait_until(self.spec.kind.scale(RESPAWN_TIMEOUT), || {
            running = self.running_daemons(node, leader);
            running.len() == wanted.len() || self.leader(node).ok() != Some(leader)
        });
        // The node was probably fenced meanwhile. The next audit checks it again.
        if self.leader(node).ok() != Some(leader) {
            audit.table += &note("lost its power");
            return Ok(());
        }
        for daemon in wanted {
            match running.iter().find(|process| process.daemon == daemon) {
                Some(process) => self.audit_daemon(node, process, audit),
                None => audit.problems.push(format!("n{node}: {} does not run", daemon.name)),
            }
        }
        // A guest's tools come from the same packages as its daemons.
        if self.hypervisor.is_none() {
            self.audit_tools(node, leader, audit);
        }
        self.compare_pids(node, &running, audit)
    }

    /// Lists the tools that are Systole's and compares them with the mix, if there is a dist tree.
    fn audit_tools(&self, node: u32, leader: Pid, audit: &mut Audit) {
        let Some(dist) = self.tree_of(node) else { return };
        let root = PathBuf::from(format!("/proc/{leader}/root"));
        let is_ours = |file: &PathBuf| {
            let installed = ExecutableId::read(&root.join(file));
            installed.is_some() && installed == ExecutableId::read(&dist.join(file))
        };
        let name =
            |file: &PathBuf| file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let (ours, others): (Vec<_>, Vec<_>) = mix::tools(dist).into_iter().partition(is_ours);
        let names: Vec<String> = ours.iter().map(name).collect();
        if !names.is_empty() {
            audit.table += &format!("n{node:<4} tools of ours: {}\n", names.join(" "));
        }
        let wanted = self.stack_of(node, mix::TOOLS);
        if let (Stack::Ours, Some(other)) = (wanted, others.first()) {
            let name = name(other);
            audit.problems.push(format!("n{node}: {name} is not ours, and the mix asks for it"));
        }
    }

    fn audit_daemon(&self, node: u32, process: &RunningDaemon, audit: &mut Audit) {
        let RunningDaemon { daemon, pid, path, program, file_id } = process;
        let wanted = self.stack_of(node, daemon.name);
        let is = |stack: Stack| {
            let dist = self.tree_of(node);
            let file = mix::source(daemon, stack, self.spec.base_of(node), dist);
            file.and_then(|file| ExecutableId::read(&file)).as_ref() == Some(program)
        };
        let known = [wanted, Stack::Reference, Stack::Ours].into_iter().find(|stack| is(*stack));
        let stack = known.map_or("unknown".to_string(), |stack| stack.to_string());
        let build_id = &program.build_id;
        audit.table += &format!(
            "n{node:<4} {:21} {pid:<7} {stack:10} {:12} {file_id:17} {}\n",
            daemon.name,
            build_id.get(..12).unwrap_or(build_id),
            path.display()
        );
        if known != Some(wanted) {
            audit.problems.push(format!(
                "n{node}: {} is {stack} (build id {build_id}), the mix asks for {wanted}",
                daemon.name
            ));
        }
        if path != Path::new(daemon.path) && !self.is_path_below_node_root(path, daemon) {
            audit.problems.push(format!(
                "n{node}: {} runs {}, expected at {}",
                daemon.name,
                path.display(),
                daemon.path
            ));
        }
    }

    /// On a full node, `/proc/PID/exe` may have the node's root directory as a prefix.
    fn is_path_below_node_root(&self, path: &Path, daemon: &Daemon) -> bool {
        self.spec.kind == Kind::Full && path.ends_with(daemon.path.trim_start_matches('/'))
    }

    /// Reports unexpected respawns, and stores the current PIDs as the new baseline.
    fn compare_pids(
        &self,
        node: u32,
        running: &[RunningDaemon],
        audit: &mut Audit,
    ) -> Result<(), String> {
        let mut slot = self.slot(node)?;
        let Some(incarnation) = &mut slot.incarnation else { return Ok(()) };
        if let Some(baseline) = &incarnation.baseline {
            for RunningDaemon { daemon, pid, .. } in running {
                let name = daemon.name;
                let before = baseline.get(name);
                let is_recent = |since: Instant| {
                    since.elapsed() < self.spec.kind.scale(EXPECTED_RESPAWN_WINDOW)
                };
                if before != Some(pid)
                    && !incarnation.expected_respawns.remove(name).is_some_and(is_recent)
                {
                    audit.problems.push(format!(
                        "n{node}: {name} is process {pid} and was {}: {RESPAWNED}",
                        before.map_or("none".into(), ToString::to_string)
                    ));
                }
            }
        }
        let pids = running.iter().map(|process| (process.daemon.name.to_string(), process.pid));
        incarnation.baseline = Some(pids.collect::<BTreeMap<_, _>>());
        Ok(())
    }
}
