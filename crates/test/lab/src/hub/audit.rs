//! The audit: which program every daemon on every node really runs, by its
//! executable's content, and whether it is still the process that was started.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::Hub;
use crate::mix::{self, Daemon, Stack};
use crate::procs::{self, Pid};
use crate::sight::{Program, Sight};
use crate::spec::Kind;

/// A daemon whose end was planned, or that the service manager restarts, may be
/// missing so long.
const RESPAWN: Duration = Duration::from_secs(15);
/// So long after a planned kill, what depends on the killed daemon may follow it.
const EXCUSE: Duration = Duration::from_secs(30);
/// A node that boots may take so long until all its daemons run.
const START: Duration = Duration::from_secs(60);

/// The outcome: the table, and what is wrong.
#[derive(Debug, Default)]
pub(super) struct Audit {
    pub(super) table: String,
    pub(super) complaints: Vec<String>,
}

impl Hub {
    /// Looks at every node that has power.
    pub(super) fn audit(&self) -> Result<Audit, String> {
        let table = format!(
            "{:5} {:21} {:7} {:10} {:12} {:17} executable\n",
            "node", "daemon", "pid", "stack", "build id", "device:inode"
        );
        let mut audit = Audit { table, complaints: Vec::new() };
        for node in self.nodes() {
            let (life, complaints) = (self.leader(node).ok(), audit.complaints.len());
            self.audit_node(node, &mut audit)?;
            // What is missing of a node that lost its power under our eyes is nobody's mistake.
            if self.leader(node).ok() != life {
                audit.complaints.truncate(complaints);
            }
        }
        Ok(audit)
    }

    fn audit_node(&self, node: u32, audit: &mut Audit) -> Result<(), String> {
        let note = |text: &str| format!("n{node:<4} {text}\n");
        let (leader, booted, baseline) = match &self.slot(node)?.life {
            None => {
                audit.table += &note("no power");
                return Ok(());
            }
            Some(life) if life.frozen => {
                audit.table += &note("frozen");
                return Ok(());
            }
            Some(life) if !life.started => {
                audit.table += &note("not started");
                return Ok(());
            }
            Some(life) => (life.leader, life.booted, life.baseline.clone()),
        };
        let wanted = self.spec.daemons_on(node);
        let is_new = baseline.is_none() && booted.elapsed() < self.spec.kind.scale(START);
        if is_new && self.daemons(node, leader).len() < wanted.len() {
            audit.table += &note("starting");
            return Ok(());
        }
        let mut seen = Vec::new();
        procs::wait_until(self.spec.kind.scale(RESPAWN), || {
            seen = self.sights(node, leader);
            seen.len() == wanted.len() || self.leader(node).ok() != Some(leader)
        });
        // Whoever fenced the node meanwhile had its reasons; the next audit sees it.
        if self.leader(node).ok() != Some(leader) {
            audit.table += &note("lost its power");
            return Ok(());
        }
        for daemon in wanted {
            match seen.iter().find(|sight| sight.daemon == daemon) {
                Some(sight) => self.audit_daemon(node, sight, audit),
                None => audit.complaints.push(format!("n{node}: {} does not run", daemon.name)),
            }
        }
        // A guest's tools come from the same packages as its daemons.
        if self.hypervisor.is_none() {
            self.audit_tools(node, leader, audit);
        }
        self.compare_pids(node, &seen, audit)
    }

    /// Which of the programs that are no daemons are ours, where there is a tree.
    fn audit_tools(&self, node: u32, leader: Pid, audit: &mut Audit) {
        let Some(dist) = self.tree_of(node) else { return };
        let root = PathBuf::from(format!("/proc/{leader}/root"));
        let is_ours = |file: &PathBuf| {
            let there = Program::read(&root.join(file));
            there.is_some() && there == Program::read(&dist.join(file))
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
            audit.complaints.push(format!("n{node}: {name} is not ours, and the mix asks for it"));
        }
    }

    fn audit_daemon(&self, node: u32, sight: &Sight, audit: &mut Audit) {
        let Sight { daemon, pid, path, program, place } = sight;
        let wanted = self.stack_of(node, daemon.name);
        let is = |stack: Stack| {
            let dist = self.tree_of(node);
            let file = mix::source(daemon, stack, self.spec.base_of(node), dist);
            file.and_then(|file| Program::read(&file)).as_ref() == Some(program)
        };
        let known = [wanted, Stack::Reference, Stack::Ours].into_iter().find(|stack| is(*stack));
        let stack = known.map_or("unknown".to_string(), |stack| stack.to_string());
        let build_id = &program.build_id;
        audit.table += &format!(
            "n{node:<4} {:21} {pid:<7} {stack:10} {:12} {place:17} {}\n",
            daemon.name,
            build_id.get(..12).unwrap_or(build_id),
            path.display()
        );
        if known != Some(wanted) {
            audit.complaints.push(format!(
                "n{node}: {} is {stack} (build id {build_id}), the mix asks for {wanted}",
                daemon.name
            ));
        }
        if path != Path::new(daemon.path) && !self.same_place(path, daemon) {
            audit.complaints.push(format!(
                "n{node}: {} runs {}, expected at {}",
                daemon.name,
                path.display(),
                daemon.path
            ));
        }
    }

    /// On a full node the link may name the path below the node's root.
    fn same_place(&self, path: &Path, daemon: &Daemon) -> bool {
        self.spec.kind == Kind::Full && path.ends_with(daemon.path.trim_start_matches('/'))
    }

    fn compare_pids(&self, node: u32, seen: &[Sight], audit: &mut Audit) -> Result<(), String> {
        let mut slot = self.slot(node)?;
        let Some(life) = &mut slot.life else { return Ok(()) };
        if let Some(baseline) = &life.baseline {
            for Sight { daemon, pid, .. } in seen {
                let name = daemon.name;
                let before = baseline.get(name);
                let excuse = |since: Instant| since.elapsed() < self.spec.kind.scale(EXCUSE);
                if before != Some(pid) && !life.excused.remove(name).is_some_and(excuse) {
                    audit.complaints.push(format!(
                        "n{node}: {name} is process {pid} and was {}: it was respawned, and no fault was planned",
                        before.map_or("none".into(), ToString::to_string)
                    ));
                }
            }
        }
        let pids = seen.iter().map(|sight| (sight.daemon.name.to_string(), sight.pid));
        life.baseline = Some(pids.collect::<BTreeMap<_, _>>());
        Ok(())
    }
}
