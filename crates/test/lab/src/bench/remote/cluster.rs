//! The lab of each part: three cluster nodes, and remote nodes that run one resource each.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use observe::{Event, Step};

use super::options::{Options, Part};
use crate::bench::{NODES, seconds};
use crate::client::Lab;
use crate::mix::{Mix, REMOTED, Stack};
use crate::spec::Spec;
use crate::{NODE_SHARE, journal};

/// The log of a node's Pacemaker daemons.
pub(super) const LOG: &str = "/var/log/pacemaker/pacemaker.log";
const TIMEOUT: Duration = Duration::from_secs(60);
/// Polling competes with the cluster for the CPU. No reported time depends on this interval.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// One part of the benchmark on one stack.
pub(super) struct Setup<'a> {
    pub(super) program: &'a Path,
    pub(super) options: &'a Options,
    pub(super) stack: Stack,
    pub(super) part: Part,
}

/// The result of configuring the remote nodes.
pub(super) enum Startup {
    /// All resources ran after this many seconds, and the DC has become idle since.
    Reached(f64),
    /// The time limit passed; the text describes how far the cluster got.
    NotReached(String),
}

pub(super) struct RemoteCluster {
    lab: Lab,
    start_limit: Duration,
    /// The common beginning of the paths under which logs are saved.
    log_prefix: Option<PathBuf>,
}

impl RemoteCluster {
    /// Boots all nodes, and starts no daemon.
    pub(super) fn boot(setup: &Setup<'_>, remote_nodes: u32) -> Result<Self, String> {
        let (stack, options) = (setup.stack, setup.options);
        let mut spec = Spec::with_remotes(NODES, remote_nodes);
        let members: String = (1..=NODES).map(|node| format!("n{node}={stack},")).collect();
        spec.mix =
            Mix::parse(&format!("{members}all:{}={stack},all:tools=reference", REMOTED.name))?;
        spec.dist = Some(options.dist.clone());
        spec.agents.push("ocf:heartbeat:Dummy".into());
        // Corosync's default, because the lab's short timeout is meant for tests of failover.
        spec.corosync.push(("totem.token".into(), "3000".into()));
        // Each node sees the load average of the whole machine, which includes the previous
        // stack's turn, and would throttle itself because of it.
        spec.cib.properties.push(("load-threshold".into(), "0%".into()));
        let lab = Lab::start(setup.program, None, spec)?;
        for node in 1..=NODES {
            // The lab's probe reads the whole CIB several times a second, which would dominate
            // the idle cost of a large cluster. pidof sees only this node's processes.
            lab.run_in(node, &["sh", "-c", "kill $(pidof lab-probe)"])?;
        }
        // Writing back the nodes' programs later would delay the CIB manager's own writes.
        lab.run_in(1, &["sync", "--file-system", NODE_SHARE])?;
        let name = format!("{}-{stack}", setup.part.name());
        let log_prefix = options.logs.as_ref().map(|directory| directory.join(name));
        Ok(Self { lab, start_limit: options.start_limit, log_prefix })
    }

    /// Starts all daemons, and waits until the cluster is idle. It has no remote nodes yet.
    pub(super) fn start_daemons(&self) -> Result<(), String> {
        self.lab.start_stack(&self.lab.spec().members)?;
        self.start_remotes()?;
        self.lab.audit().map_err(|(why, _)| why)?;
        let is_online = || self.shell(1, "crm_mon -1").is_ok_and(|s| s.contains("[ n1 n2 n3 ]"));
        self.wait_for("the cluster nodes", || is_online() && self.is_idle())
    }

    /// Starts one daemon per core at a time. Upstream's generates Diffie-Hellman parameters
    /// before it listens, and would exceed the lab's timeout if it had to share a core with many.
    fn start_remotes(&self) -> Result<(), String> {
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let start =
            |nodes: &[u32]| nodes.iter().try_for_each(|node| self.lab.start_stack(&[*node]));
        std::thread::scope(|scope| {
            let shares = self.remotes().chunks(self.remotes().len().div_ceil(cores));
            let threads: Vec<_> = shares.map(|nodes| scope.spawn(move || start(nodes))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().map_err(|_| "a start panicked")?)
        })
    }

    /// Configures all connections and resources in one update, and waits until they run. Each
    /// connection has a monitor with this interval and timeout.
    pub(super) fn add_remotes(&self, monitor_s: u32) -> Result<Startup, String> {
        let file = self.lab.dir().share().join("remotes.xml");
        let written = fs::write(&file, configuration(self.remotes(), monitor_s));
        written.map_err(|e| format!("{}: {e}", file.display()))?;
        let (began, deadline) = (journal::now(), Instant::now() + self.start_limit);
        let update = "cibadmin --modify --allow-create --scope configuration --xml-file";
        self.shell(1, &format!("{update} {NODE_SHARE}/remotes.xml"))?;
        let (wanted, limit_s) = (self.remotes().len(), self.start_limit.as_secs());
        loop {
            let running = self.running_since()?;
            if running.len() == wanted && self.is_idle() {
                let last = running.into_values().max().unwrap_or(began);
                return Ok(Startup::Reached(seconds(began, last)));
            }
            if Instant::now() >= deadline {
                let count = running.len();
                let busy = if count == wanted { ", but the DC is busy" } else { "" };
                let progress =
                    format!("not reached in {limit_s} s ({count} of {wanted} run{busy})");
                return Ok(Startup::NotReached(progress));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The time of the start of each running resource, from the journals of the agents.
    fn running_since(&self) -> Result<BTreeMap<String, u64>, String> {
        let mut running = BTreeMap::new();
        for seen in self.lab.observations()? {
            match seen.event {
                Event::Start { rsc, step: Step::Ok } => running.insert(rsc, seen.at),
                Event::Stop { rsc, step: Step::Begin } => running.remove(&rsc),
                _ => None,
            };
        }
        Ok(running)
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
        (1..=NODES).map(|node| Ok(count(node)?.lines().count())).sum()
    }

    pub(super) fn dc(&self) -> Result<u32, String> {
        let header = self.shell(1, "cibadmin --query --local --no-children --xpath /cib")?;
        let id = header.split("dc-uuid=\"").nth(1).and_then(|rest| rest.split('"').next());
        id.and_then(|id| id.parse().ok()).ok_or_else(|| format!("the CIB names no DC: {header}"))
    }

    /// Asks the DC, because `crm_resource --wait` would run a scheduler of its own.
    pub(super) fn is_idle(&self) -> bool {
        let state = self.dc().and_then(|dc| self.shell(dc, &format!("crmadmin -t 5000 -S n{dc}")));
        state.is_ok_and(|state| state.contains("S_IDLE"))
    }

    pub(super) fn wait_for(&self, what: &str, is_done: impl Fn() -> bool) -> Result<(), String> {
        let deadline = Instant::now() + TIMEOUT;
        while !is_done() {
            if Instant::now() >= deadline {
                return Err(format!("timed out waiting for {what}"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    pub(super) fn shell(&self, node: u32, script: &str) -> Result<String, String> {
        self.lab.run_in(node, &["timeout", &TIMEOUT.as_secs().to_string(), "sh", "-c", script])
    }

    pub(super) fn remotes(&self) -> &[u32] {
        &self.lab.spec().remotes
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.lab
    }
}

impl Drop for RemoteCluster {
    fn drop(&mut self) {
        let Some(prefix) = &self.log_prefix else { return };
        for node in 1..=NODES {
            let log = self.lab.dir().node(node).join("disk").join(LOG.trim_start_matches('/'));
            let copy = format!("{}-n{node}.log", prefix.display());
            let directory = fs::create_dir_all(prefix.parent().unwrap_or(prefix));
            if let Err(e) = directory.and_then(|()| fs::copy(log, &copy)) {
                eprintln!("lab: cannot save {copy}: {e}");
            }
        }
    }
}

/// The cluster node that a remote node's connection prefers. The connections are spread evenly.
pub(super) fn host_of(remote: u32) -> u32 {
    (remote - 1) % NODES + 1
}

fn configuration(remotes: &[u32], monitor_s: u32) -> String {
    let (mut resources, mut constraints) = (String::new(), String::new());
    for node in remotes {
        let host = host_of(*node);
        let _ = writeln!(
            resources,
            "<primitive id='n{node}' class='ocf' provider='pacemaker' type='remote'><operations>\
             <op id='n{node}-monitor' name='monitor' interval='{monitor_s}s' \
             timeout='{monitor_s}s'/></operations></primitive>\
             <primitive id='service{node}' class='ocf' provider='heartbeat' type='Dummy'>\
             <operations><op id='service{node}-monitor' name='monitor' interval='30s' \
             timeout='60s'/></operations></primitive>"
        );
        let _ = writeln!(
            constraints,
            "<rsc_location id='n{node}-host' rsc='n{node}' node='n{host}' score='100'/>\
             <rsc_location id='service{node}-home' rsc='service{node}' node='n{node}' \
             score='INFINITY' resource-discovery='exclusive'/>"
        );
    }
    format!(
        "<configuration><resources>{resources}</resources>\
         <constraints>{constraints}</constraints></configuration>"
    )
}
