//! The lab of each part: three cluster nodes, and remote nodes that run one resource each.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Instant;

use sansio::observe::{Event, Step};

use super::options::{Options, Part};
use crate::cluster::bench_cluster::POLL_INTERVAL;
pub(super) use crate::cluster::bench_cluster::{BenchCluster, LOG};
use crate::cluster::{NODES, seconds};
use lab::Spec;
use lab::mix::Stack;
use lab::{NODE_SHARE, journal};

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

impl BenchCluster {
    /// Boots all nodes, and starts no daemon.
    pub(super) fn with_remotes(setup: &Setup<'_>, remote_nodes: u32) -> Result<Self, String> {
        let (stack, options) = (setup.stack, setup.options);
        let mut spec = Spec::with_remotes(NODES, remote_nodes);
        spec.dist = Some(options.dist.clone());
        spec.agents.push("ocf:heartbeat:Dummy".into());
        let name = format!("{}-{stack}", setup.part.name());
        let log_prefix = options.logs.as_ref().map(|directory| directory.join(name));
        Self::boot(setup.program, spec, stack, Stack::Reference, options.start_limit, log_prefix)
    }

    /// Configures all connections and resources in one update, and waits until they run. Each
    /// connection has a monitor with this interval and timeout.
    pub(super) fn add_remotes(&self, monitor_s: u32) -> Result<Startup, String> {
        let file = self.lab().dir().share().join("remotes.xml");
        let written = fs::write(&file, configuration(self.remotes(), monitor_s));
        written.map_err(|e| format!("{}: {e}", file.display()))?;
        let (began, deadline) = (journal::now(), Instant::now() + self.limit());
        let update = "cibadmin --modify --allow-create --scope configuration --xml-file";
        self.shell(1, &format!("{update} {NODE_SHARE}/remotes.xml"))?;
        let (wanted, limit_s) = (self.remotes().len(), self.limit().as_secs());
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
        for seen in self.lab().observations()? {
            match seen.event {
                Event::Start { rsc, step: Step::Ok } => running.insert(rsc, seen.at),
                Event::Stop { rsc, step: Step::Begin } => running.remove(&rsc),
                _ => None,
            };
        }
        Ok(running)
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
