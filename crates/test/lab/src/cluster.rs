//! Implements the scenario runner's [`Cluster`] trait for a lab.

use std::time::{Duration, Instant};

use sansio::observe::{Node, Observation};
use scenario::checkers::Interval;
use scenario::{Action, Cluster, NodeSet, PowerMode, Resource};

use crate::client::{Lab, format_nodes};
use crate::hub::RESPAWNED;
use crate::{journal, plants, probe, procs};

/// How long a node may be unable to act after one of its daemons is killed.
const RESPAWN_NS: u64 = 30_000_000_000;

/// A callback for each observation.
pub(crate) type Observer = Box<dyn FnMut(&Observation)>;

/// A lab that runs a scenario, and the facts about the run that the checkers need.
pub struct LabCluster {
    pub lab: Lab,
    /// If set, unexpected respawns are counted here and do not fail the scenario.
    pub respawns: Option<u32>,
    pub(crate) resources: Vec<Resource>,
    reader: journal::Reader,
    /// The table from the latest audit.
    pub(crate) audit_table: String,
    /// The intervals in which an injected fault kept a node from acting.
    pub(crate) unable: Vec<Interval>,
    /// The time and the new node count of each nodelist reload.
    pub(crate) nodelists: Vec<(u64, usize)>,
    /// When the scenario killed the CIB manager of a node.
    pub(crate) cib_restarts: Vec<(u64, Node)>,
    /// Whether the scenario has healed a partition.
    has_merged: bool,
    pub(crate) observer: Option<Observer>,
    created: Instant,
}

impl LabCluster {
    pub fn new(lab: Lab, resources: Vec<Resource>) -> Self {
        let reader = journal::Reader::new(lab.dir().power_journal(), lab.dir().journals());
        LabCluster {
            lab,
            respawns: None,
            resources,
            reader,
            audit_table: String::new(),
            unable: Vec::new(),
            nodelists: Vec::new(),
            cib_restarts: Vec::new(),
            has_merged: false,
            observer: None,
            created: Instant::now(),
        }
    }

    /// Runs the final audit, waiting for nodes that are still starting.
    pub(crate) fn final_audit(&mut self) -> Result<(), String> {
        let mut outcome = Ok(());
        let settled = procs::wait_until(self.lab.spec().scale(Duration::from_secs(60)), || {
            outcome = self.verify();
            outcome.is_err() || !self.audit_table.lines().any(|line| line.ends_with(" starting"))
        });
        if settled { outcome } else { Err("a node does not finish its start".into()) }
    }

    /// Records that the nodes may be unable to act from now until `to`.
    fn mark_unable(&mut self, nodes: &NodeSet, to: u64) {
        let from = journal::now();
        self.unable.extend(nodes.iter().map(|node| Interval { node: *node, from, to }));
    }

    fn request(&self, words: &[&str]) -> Result<(), String> {
        self.lab.request(words).map(drop)
    }
}

fn node_list(nodes: &NodeSet) -> String {
    format_nodes(&nodes.iter().map(|Node(n)| *n).collect::<Vec<_>>())
}

impl Cluster for LabCluster {
    fn now(&self) -> u64 {
        journal::now()
    }

    fn monotonic_now(&self) -> u64 {
        u64::try_from(self.created.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn apply(&mut self, action: &Action<NodeSet>) -> Result<(), String> {
        match action {
            Action::Start(n) => self.request(&["start", &node_list(n)]),
            Action::Stop(n) => self.request(&["stop", &node_list(n)]),
            Action::Kill(n) => self.request(&["kill", &node_list(n)]),
            Action::Boot(n) => self.request(&["boot", &node_list(n)]),
            Action::Freeze(n) => {
                self.mark_unable(n, u64::MAX);
                self.request(&["freeze", &node_list(n)])
            }
            Action::Thaw(n) => {
                let now = journal::now();
                let frozen = |i: &&mut Interval| n.contains(&i.node) && i.to == u64::MAX;
                self.unable.iter_mut().filter(frozen).for_each(|i| i.to = now);
                self.request(&["thaw", &node_list(n)])
            }
            Action::KillDaemon(n, daemon) => {
                self.mark_unable(n, journal::now() + RESPAWN_NS);
                if daemon == "pacemaker-based" {
                    self.cib_restarts.extend(n.iter().map(|node| (journal::now(), *node)));
                }
                self.request(&["kill-daemon", &node_list(n), daemon])
            }
            Action::Ambush(n, victim, log_text) => {
                self.mark_unable(n, journal::now() + 2 * RESPAWN_NS);
                self.request(&["ambush", &node_list(n), victim, log_text])
            }
            Action::Cut(sides) => {
                let sides: Vec<String> = sides.iter().map(node_list).collect();
                let words = std::iter::once("cut").chain(sides.iter().map(String::as_str));
                self.request(&words.collect::<Vec<_>>())
            }
            Action::OneWay(from, to) => {
                self.request(&["one-way", &node_list(from), &node_list(to)])
            }
            Action::Reload(n) => {
                self.nodelists.push((journal::now(), n.len()));
                self.request(&["reload", &node_list(n)])
            }
            Action::Heal => {
                self.has_merged = true;
                self.request(&["heal"])
            }
            Action::Loss(per_mille) => self.request(&["loss", &per_mille.to_string()]),
            Action::Slow(ms) => self.request(&["slow", &ms.to_string()]),
            Action::Power(mode, n) => {
                self.request(&["power", power_mode_name(*mode), &node_list(n)])
            }
            Action::Write(n) => probe::choose_writers(self.lab.dir(), n),
            Action::Upgrade(n) => self.request(&["upgrade", &node_list(n)]),
            Action::Downgrade(n) => self.request(&["downgrade", &node_list(n)]),
            Action::Run(n, words) => n.iter().try_for_each(|Node(node)| {
                let words: Vec<&str> = words.iter().map(String::as_str).collect();
                self.lab.run_in(*node, &words).map(drop)
            }),
            Action::Plant(plant, n) => {
                n.iter().try_for_each(|Node(node)| plants::plant(self, *plant, *node))
            }
        }
    }

    fn advance(&mut self, deadline: u64) -> Result<Vec<Observation>, String> {
        loop {
            let observations = self.reader.read()?;
            if let Some(observer) = &mut self.observer {
                observations.iter().for_each(observer);
            }
            if !observations.is_empty() || self.monotonic_now() >= deadline {
                return Ok(observations);
            }
            if !self.lab.is_running() {
                return Err("the lab ended".into());
            }
            std::thread::sleep(procs::POLL_INTERVAL);
        }
    }

    /// After a merge, upstream's DC may hold an older status than a peer, which refuses its copy.
    /// That is tolerated only if no Systole daemon takes part in the replication.
    fn status_converges(&self) -> bool {
        !self.has_merged || systole_replicates(&self.audit_table)
    }

    fn verify(&mut self) -> Result<(), String> {
        match self.lab.audit() {
            Ok(table) => {
                self.audit_table = table;
                Ok(())
            }
            Err((why, table)) => {
                self.audit_table = table;
                for problem in why.split("; ") {
                    match &mut self.respawns {
                        Some(count) if problem.ends_with(RESPAWNED) => *count += 1,
                        _ => return Err(why),
                    }
                }
                Ok(())
            }
        }
    }
}

/// Whether an audit's table has a Systole daemon that takes part in the replication of the CIB.
fn systole_replicates(audit_table: &str) -> bool {
    audit_table.lines().any(|row| {
        matches!(
            row.split_whitespace().collect::<Vec<_>>()[..],
            [_, "corosync" | "pacemaker-based" | "pacemaker-controld", _, "ours", ..]
        )
    })
}

fn power_mode_name(mode: PowerMode) -> &'static str {
    match mode {
        PowerMode::Ok => "ok",
        PowerMode::Fail => "fail",
        PowerMode::Hang => "hang",
        PowerMode::Lie => "lie",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mix::Stack;

    #[test]
    fn one_systole_daemon_in_the_replication_requires_the_status_to_converge() {
        for (daemon, stack, replicates) in [
            ("corosync", Stack::Ours, true),
            ("pacemaker-based", Stack::Ours, true),
            ("pacemaker-controld", Stack::Ours, true),
            ("pacemaker-based", Stack::Reference, false),
            ("pacemaker-fenced", Stack::Ours, false),
        ] {
            let table = format!("n1 no power\nn1 tools of ours: crm_mon\nn2 {daemon} 7 {stack} ab");
            assert_eq!(systole_replicates(&table), replicates, "{table}");
        }
    }
}
