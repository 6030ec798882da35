//! Start and stop of the cluster software from outside, and commands in nodes.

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
use crate::sight::{Sight, daemons_of};
use crate::spec::{Kind, Spec};
use crate::tool;
use crate::vm::libvirt::hypervisor::ssh;

/// How long the nodes that are started together wait for each other before
/// Pacemaker starts: a DC that does not see a node yet would fence it.
const MEET: Duration = Duration::from_secs(20);
const BOOT_FULL: Duration = Duration::from_secs(120);
const WHOLE: Duration = Duration::from_secs(30);

impl Hub {
    /// A command to be run inside a node.
    pub(super) fn inside(&self, leader: Pid, words: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["-t", &leader.to_string(), "-m", "-u", "-i", "-n", "-p"]);
        if self.spec.kind == Kind::Full {
            command.args(["-C", "-r", "-w"]);
        }
        command.arg("--").args(words);
        command.env_clear().envs(ENVIRONMENT.iter().copied());
        command
    }

    /// Runs a command inside a node to its end.
    pub(super) fn run_in(&self, node: u32, words: &[&str]) -> Result<String, String> {
        let leader = self.leader(node)?;
        let command = match self.hypervisor {
            Some(hypervisor) => hypervisor.command(&ssh(node, words, false)),
            None => self.inside(leader, words),
        };
        tool::finish(command).map_err(|e| format!("n{node}: {e}"))
    }

    /// The daemons that run on a node. A guest that does not respond has none.
    pub(super) fn sights(&self, node: u32, leader: Pid) -> Vec<Sight> {
        let wanted = self.spec.daemons_on(node);
        if self.hypervisor.is_none() {
            return Sight::of_all(leader, wanted);
        }
        let report = self.run_in(node, &[NODE_PROGRAM, "__guest", "daemons"]).unwrap_or_default();
        report
            .lines()
            .filter_map(Sight::parse)
            .filter(|seen| wanted.contains(seen.daemon))
            .collect()
    }

    /// The process IDs of a node's daemons, by name.
    pub(super) fn daemons(&self, node: u32, leader: Pid) -> BTreeMap<String, Pid> {
        if self.hypervisor.is_none() {
            return daemons_of(leader);
        }
        self.sights(node, leader).iter().map(|seen| (seen.daemon.name.into(), seen.pid)).collect()
    }

    /// Waits until a node that has just got power can be used.
    pub(super) fn wait_ready(&self, leader: Pid) -> Result<(), String> {
        if self.spec.kind == Kind::Light {
            return Ok(());
        }
        let mut said = String::new();
        let ready = procs::wait_until(BOOT_FULL, || {
            thread::sleep(Duration::from_millis(80));
            said = match tool::finish(self.inside(leader, &["systemctl", "is-system-running"])) {
                Ok(text) | Err(text) => text,
            };
            said.contains("running") && !said.contains("is-system-running: ")
                || said.contains("degraded")
        });
        if ready { Ok(()) } else { Err(format!("systemd does not come up: {said}")) }
    }

    /// Starts the cluster software on these nodes, together.
    pub(super) fn start_stack(self: &Arc<Self>, nodes: &[u32]) -> Result<(), String> {
        for node in nodes {
            let mut slot = self.slot(*node)?;
            let life = slot.life.as_mut().ok_or_else(|| format!("n{node} has no power"))?;
            life.started = true;
            life.baseline = None;
        }
        for node in nodes {
            File::create(self.autostart(*node)).map_err(|e| e.to_string())?;
        }
        self.on_each(nodes, |hub, node| {
            if hub.spec.kind.has_systemd() {
                hub.enable(node, "enable")?;
            }
            let verb = if hub.spec.is_remote(node) { "start" } else { "start-corosync" };
            hub.run_in(node, &[NODE_PROGRAM, "__stack", verb]).map(drop)
        })?;
        let members: Vec<u32> =
            nodes.iter().copied().filter(|n| !self.spec.is_remote(*n)).collect();
        if self.spec.pacemaker && self.net().is_whole() {
            procs::wait_until(self.spec.kind.scale(MEET), || {
                members.iter().all(|node| self.sees(*node, &members))
            });
        }
        self.on_each(nodes, |hub, node| {
            if hub.spec.pacemaker && !hub.spec.is_remote(node) {
                hub.run_in(node, &[NODE_PROGRAM, "__stack", "start-pacemaker"])?;
            }
            hub.take_baseline(node)
        })
    }

    /// Whether the node's membership holds all these.
    fn sees(&self, node: u32, others: &[u32]) -> bool {
        let said = match self.run_in(node, &["corosync-quorumtool", "-s"]) {
            // It exits with an error as long as there is no quorum.
            Ok(text) | Err(text) => text,
        };
        let listed = |n: &u32| {
            // Without a nodelist the number is made of the address; the name is not.
            let is = |line: &str| {
                let mut words = line.split_whitespace();
                let is_node = words.next().is_some_and(|id| id.parse::<u32>().is_ok());
                is_node && words.any(|w| w == format!("n{n}"))
            };
            said.lines().any(is)
        };
        others.iter().all(listed)
    }

    /// Stops the cluster software in good order.
    pub(super) fn stop_stack(self: &Arc<Self>, nodes: &[u32]) -> Result<(), String> {
        self.on_each(nodes, |hub, node| {
            if let Some(life) = &mut hub.slot(node)?.life {
                life.started = false;
                life.baseline = None;
            }
            let _ = fs::remove_file(hub.autostart(node));
            if hub.spec.kind.has_systemd() {
                hub.enable(node, "disable")?;
            }
            hub.run_in(node, &[NODE_PROGRAM, "__stack", "stop"])?;
            hub.note(node, Event::Left);
            Ok(())
        })
    }

    /// Whether the units of a full node start at boot: `enable` or `disable`.
    fn enable(&self, node: u32, verb: &str) -> Result<(), String> {
        let units: &[&str] = if self.spec.is_remote(node) {
            &[remote::UNIT]
        } else if self.spec.pacemaker {
            &["corosync", "pacemaker"]
        } else {
            &["corosync"]
        };
        self.run_in(node, &[&["systemctl", verb], units].concat()).map(drop)
    }

    /// Writes a nodelist of these nodes on every node's disk, and has the first
    /// node that runs tell all others to read it.
    pub(super) fn reload(&self, members: &[u32]) -> Result<(), String> {
        let text = config::corosync_conf(&Spec { members: members.to_vec(), ..self.spec.clone() });
        let mut asked = None;
        for node in self.nodes().filter(|node| !self.spec.is_remote(*node)) {
            let life = self.slot(node)?.life.as_ref().map(|l| (l.leader, l.started && !l.frozen));
            asked = asked.or(life.filter(|(_, runs)| *runs).map(|_| node));
            if self.hypervisor.is_some() {
                self.send_nodelist(node, &text)?;
                continue;
            }
            let path = match life {
                Some((leader, _)) => PathBuf::from(format!("/proc/{leader}/root")),
                None => prepare::disk(&self.dir, self.spec.kind, node),
            };
            let path = path.join("etc/corosync/corosync.conf");
            fs::write(&path, &text).map_err(|e| format!("{}: {e}", path.display()))?;
        }
        let node = asked.ok_or("no node runs that could be told to reload")?;
        self.run_in(node, &["corosync-cfgtool", "-R"]).map(drop)
    }

    /// A unit in the guest installs the file: now if the guest runs, otherwise at its next boot.
    fn send_nodelist(&self, node: u32, text: &str) -> Result<(), String> {
        let path = self.dir.share().join(format!("corosync.conf.n{node}"));
        fs::write(&path, text).map_err(|e| format!("{}: {e}", path.display()))?;
        if self.leader(node).is_ok() {
            self.run_in(node, &["systemctl", "start", "lab-nodelist"])?;
        }
        Ok(())
    }

    /// Does the same on several nodes at once.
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

    /// Remembers which processes the daemons are, once all of them run.
    pub(super) fn take_baseline(&self, node: u32) -> Result<(), String> {
        let wanted = self.spec.daemons_on(node);
        let mut daemons = BTreeMap::new();
        let whole = procs::wait_until(WHOLE, || {
            let Ok(leader) = self.leader(node) else { return false };
            daemons = self.daemons(node, leader);
            wanted.iter().all(|d| daemons.contains_key(d.name))
        });
        if !whole {
            return Err(format!("n{node}: only {:?} run", daemons.keys().collect::<Vec<_>>()));
        }
        if let Some(life) = &mut self.slot(node)?.life {
            life.baseline = Some(daemons);
        }
        Ok(())
    }
}
