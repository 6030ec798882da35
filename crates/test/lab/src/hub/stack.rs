//! The hub's side of starting and stopping the cluster stack, and of running commands in nodes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use sansio::observe::Event;

use super::{Hub, prepare};
use crate::NODE_PROGRAM;
use crate::config;
use crate::node::ENVIRONMENT;
use crate::procs::{self, Pid};
use crate::remote;
use crate::running_daemon::{RunningDaemon, daemons_of};
use crate::spec::{Kind, Spec};
use crate::tool;
use crate::vm::libvirt::hypervisor::ssh;

/// How long to wait for nodes that start together to form a membership before Pacemaker starts. A
/// DC would fence a node that it does not see yet.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(20);
const SYSTEMD_BOOT_TIMEOUT: Duration = Duration::from_secs(120);
const DAEMONS_TIMEOUT: Duration = Duration::from_secs(30);

impl Hub {
    /// Builds a command that runs in the namespaces of the node with this init process.
    pub(super) fn nsenter_command(&self, leader: Pid, words: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &leader.to_string(), "-m", "-u", "-i", "-n", "-p"]);
        if self.spec.kind == Kind::Full {
            command.args(["-C", "-r", "-w"]);
        }
        command.arg("--").args(words);
        command.env_clear().envs(ENVIRONMENT.iter().copied());
        command
    }

    /// Runs a command inside a node, and returns its stdout.
    pub(super) fn run_in(&self, node: u32, words: &[&str]) -> Result<String, String> {
        let leader = self.leader(node)?;
        let command = match self.hypervisor {
            Some(hypervisor) => hypervisor.command(&ssh(node, words, false)),
            None => self.nsenter_command(leader, words),
        };
        tool::run_command(command).map_err(|e| format!("n{node}: {e}"))
    }

    /// The daemons that run on a node. A guest that does not respond has none.
    pub(super) fn running_daemons(&self, node: u32, leader: Pid) -> Vec<RunningDaemon> {
        let wanted = self.spec.daemons_on(node);
        if self.hypervisor.is_none() {
            return RunningDaemon::find_all(leader, wanted);
        }
        let report = self.run_in(node, &[NODE_PROGRAM, "__guest", "daemons"]).unwrap_or_default();
        report
            .lines()
            .filter_map(RunningDaemon::parse)
            .filter(|process| wanted.contains(process.daemon))
            .collect()
    }

    /// The process IDs of a node's daemons, by name.
    pub(super) fn daemons(&self, node: u32, leader: Pid) -> BTreeMap<String, Pid> {
        if self.hypervisor.is_none() {
            return daemons_of(leader);
        }
        self.running_daemons(node, leader)
            .iter()
            .map(|process| (process.daemon.name.into(), process.pid))
            .collect()
    }

    /// Waits until systemd has finished booting a node. A light node is ready at once.
    pub(super) fn wait_ready(&self, leader: Pid) -> Result<(), String> {
        if self.spec.kind == Kind::Light {
            return Ok(());
        }
        let mut output = String::new();
        let ready = procs::wait_until(self.spec.scale(SYSTEMD_BOOT_TIMEOUT), || {
            thread::sleep(Duration::from_millis(80));
            output = match tool::run_command(
                self.nsenter_command(leader, &["systemctl", "is-system-running"]),
            ) {
                Ok(text) | Err(text) => text,
            };
            output.contains("running") && !output.contains("is-system-running: ")
                || output.contains("degraded")
        });
        if ready { Ok(()) } else { Err(format!("systemd does not come up: {output}")) }
    }

    /// Starts the cluster stack on these nodes in parallel: first Corosync on all, then Pacemaker.
    pub(super) fn start_stack(self: &Arc<Self>, nodes: &[u32]) -> Result<(), String> {
        for node in nodes {
            let mut slot = self.slot(*node)?;
            let incarnation =
                slot.incarnation.as_mut().ok_or_else(|| format!("n{node} has no power"))?;
            incarnation.started = true;
            incarnation.baseline = None;
        }
        for node in nodes {
            File::create(self.autostart(*node)).map_err(|e| e.to_string())?;
        }
        self.on_each(nodes, |hub, node| {
            if hub.spec.kind.has_systemd() {
                hub.set_units_enabled(node, "enable")?;
            }
            let verb = if hub.spec.is_remote(node) { "start" } else { "start-corosync" };
            hub.run_in(node, &[NODE_PROGRAM, "__stack", verb]).map(drop)
        })?;
        let members: Vec<u32> =
            nodes.iter().copied().filter(|n| !self.spec.is_remote(*n)).collect();
        if self.spec.pacemaker && self.net().is_fully_connected() {
            let mut ready = 0;
            procs::wait_until(self.spec.scale(MEMBERSHIP_TIMEOUT), || {
                let pending = members[ready..].iter();
                ready += pending.take_while(|node| self.has_members(**node, &members)).count();
                ready == members.len()
            });
        }
        self.on_each(nodes, |hub, node| {
            if hub.spec.pacemaker && !hub.spec.is_remote(node) {
                hub.run_in(node, &[NODE_PROGRAM, "__stack", "start-pacemaker"])?;
            }
            hub.take_baseline(node)
        })
    }

    /// Whether the node's membership includes all of `others`.
    fn has_members(&self, node: u32, others: &[u32]) -> bool {
        let output = match self.run_in(node, &["corosync-quorumtool", "-s"]) {
            // It exits with an error as long as there is no quorum.
            Ok(text) | Err(text) => text,
        };
        let listed = |n: &u32| {
            // Match by name, because without a nodelist the node ID is derived from the address.
            let is = |line: &str| {
                let mut words = line.split_whitespace();
                let is_node = words.next().is_some_and(|id| id.parse::<u32>().is_ok());
                is_node && words.any(|w| w == format!("n{n}"))
            };
            output.lines().any(is)
        };
        others.iter().all(listed)
    }

    /// Stops the cluster stack cleanly.
    pub(super) fn stop_stack(self: &Arc<Self>, nodes: &[u32]) -> Result<(), String> {
        self.on_each(nodes, |hub, node| {
            if let Some(incarnation) = &mut hub.slot(node)?.incarnation {
                incarnation.started = false;
                incarnation.baseline = None;
            }
            let _ = fs::remove_file(hub.autostart(node));
            if hub.spec.kind.has_systemd() {
                hub.set_units_enabled(node, "disable")?;
            }
            hub.run_in(node, &[NODE_PROGRAM, "__stack", "stop"])?;
            hub.journal_event(node, Event::Left);
            Ok(())
        })
    }

    /// Sets whether the stack's units start at boot. `verb` is `enable` or `disable`.
    fn set_units_enabled(&self, node: u32, verb: &str) -> Result<(), String> {
        let units: &[&str] = if self.spec.is_remote(node) {
            &[remote::UNIT]
        } else if self.spec.pacemaker {
            &["corosync", "pacemaker"]
        } else {
            &["corosync"]
        };
        self.run_in(node, &[&["systemctl", verb], units].concat()).map(drop)
    }

    /// Writes a corosync.conf with this nodelist to every node, and requests a cluster-wide reload
    /// from the first running node.
    pub(super) fn reload(&self, members: &[u32]) -> Result<(), String> {
        let text = config::corosync_conf(&Spec { members: members.to_vec(), ..self.spec.clone() });
        let mut initiator = None;
        for node in self.nodes().filter(|node| !self.spec.is_remote(*node)) {
            let incarnation =
                self.slot(node)?.incarnation.as_ref().map(|l| (l.leader, l.started && !l.frozen));
            initiator = initiator.or(incarnation.filter(|(_, runs)| *runs).map(|_| node));
            if self.hypervisor.is_some() {
                self.send_nodelist(node, &text)?;
                continue;
            }
            let path = match incarnation {
                Some((leader, _)) => PathBuf::from(format!("/proc/{leader}/root")),
                None => prepare::disk(&self.dir, self.spec.kind, node),
            };
            let path = path.join("etc/corosync/corosync.conf");
            fs::write(&path, &text).map_err(|e| format!("{}: {e}", path.display()))?;
        }
        let node = initiator.ok_or("no node runs that could be told to reload")?;
        self.run_in(node, &["corosync-cfgtool", "-R"]).map(drop)
    }

    /// A unit in the guest installs the file: now, or when the guest is thawed or booted.
    fn send_nodelist(&self, node: u32, text: &str) -> Result<(), String> {
        let path = self.pending_nodelist(node);
        fs::write(&path, text).map_err(|e| format!("{}: {e}", path.display()))?;
        self.install_nodelist(node)
    }

    /// Installs a guest's pending corosync.conf, unless the guest is off or frozen.
    pub(super) fn install_nodelist(&self, node: u32) -> Result<(), String> {
        let is_running =
            self.slot(node)?.incarnation.as_ref().is_some_and(|incarnation| !incarnation.frozen);
        if is_running && self.pending_nodelist(node).exists() {
            self.run_in(node, &["systemctl", "start", "lab-nodelist"])?;
        }
        Ok(())
    }

    fn pending_nodelist(&self, node: u32) -> PathBuf {
        self.dir.share().join(format!("corosync.conf.n{node}"))
    }

    /// Runs `work` for several nodes in parallel, and waits for all of them.
    pub(super) fn on_each(
        self: &Arc<Self>,
        nodes: &[u32],
        work: fn(&Arc<Hub>, u32) -> Result<(), String>,
    ) -> Result<(), String> {
        let start = |node: &u32| {
            let (hub, node) = (Arc::clone(self), *node);
            thread::spawn(move || work(&hub, node))
        };
        let threads: Vec<_> = nodes.iter().map(start).collect();
        let results =
            threads.into_iter().map(|t| t.join().unwrap_or(Err("a thread panicked".into())));
        results.collect::<Vec<_>>().into_iter().collect()
    }

    /// Waits until all daemons run, and records their PIDs for the audit.
    pub(super) fn take_baseline(&self, node: u32) -> Result<(), String> {
        let wanted = self.spec.daemons_on(node);
        let mut daemons = BTreeMap::new();
        let all_running = procs::wait_until(self.spec.scale(DAEMONS_TIMEOUT), || {
            let Ok(leader) = self.leader(node) else { return false };
            daemons = self.daemons(node, leader);
            wanted.iter().all(|d| daemons.contains_key(d.name))
        });
        if !all_running {
            return Err(format!("n{node}: only {:?} run", daemons.keys().collect::<Vec<_>>()));
        }
        if let Some(incarnation) = &mut self.slot(node)?.incarnation {
            incarnation.baseline = Some(daemons);
        }
        Ok(())
    }
}
