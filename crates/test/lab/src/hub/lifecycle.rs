//! Powers nodes on and off, and tracks the state of each boot.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid as NixPid;
use sansio::observe::PowerCause;
use scenario::PowerMode;

use super::Hub;
use crate::node::{HANDSHAKE_NETNS, HANDSHAKE_UP, REBOOT_EXIT_CODE};
use crate::procs::{self, Pid};

const BOOT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the kernel may take to kill a node's processes.
const KILL_TIMEOUT: Duration = Duration::from_secs(20);

/// The state of a node that persists across power cycles.
pub(super) struct NodeSlot {
    /// `None` while the node is powered off.
    pub(super) incarnation: Option<Incarnation>,
    /// How the power switch handles requests to fence this node.
    pub(super) power: PowerMode,
    /// The power switch reported the node as off without switching it off.
    pub(super) falsely_reported_off: bool,
    /// Whether the node has the programs of the upgrade mix.
    pub(super) upgraded: bool,
}

impl Default for NodeSlot {
    fn default() -> Self {
        NodeSlot {
            incarnation: None,
            power: PowerMode::Ok,
            falsely_reported_off: false,
            upgraded: false,
        }
    }
}

/// The state of a node from one power-on to the next power-off.
pub(super) struct Incarnation {
    /// The process that created the node's namespaces and waits for it, or a guest's domain ID.
    pub(super) monitor: Pid,
    /// The node's init process, as a PID in the hub's namespace. For a guest, a number that differs
    /// for each boot.
    pub(super) leader: Pid,
    pub(super) booted: Instant,
    /// The daemons' last known PIDs, by name. `None` until all daemons have been seen running.
    pub(super) baseline: Option<BTreeMap<String, Pid>>,
    /// The daemons that may respawn once because of an injected kill, with the time of the kill.
    pub(super) expected_respawns: BTreeMap<String, Instant>,
    /// Whether the cluster stack should be running, because it was started or starts at boot.
    pub(super) started: bool,
    pub(super) frozen: bool,
}

impl Incarnation {
    pub(super) fn new(monitor: Pid, leader: Pid, started: bool) -> Self {
        let (booted, expected_respawns) = (Instant::now(), BTreeMap::new());
        Incarnation {
            monitor,
            leader,
            booted,
            baseline: None,
            expected_respawns,
            started,
            frozen: false,
        }
    }
}

impl Hub {
    /// Powers a node on, unless it is on already.
    pub(super) fn boot(self: &Arc<Self>, node: u32, cause: PowerCause) -> Result<(), String> {
        if let Some(hypervisor) = self.hypervisor {
            return self.boot_machine(hypervisor, node, cause);
        }
        let mut slot = self.slot(node)?;
        if slot.incarnation.is_some() {
            return Ok(());
        }
        let mut child = self.spawn_monitor(node)?;
        let (monitor, leader) = match self.bring_up(node, &mut child, cause) {
            Ok(pids) => pids,
            Err(why) => {
                let _ = child.kill();
                let _ = child.wait();
                self.net().unplug(node);
                self.journal_power(node, false, PowerCause::Fault);
                return Err(format!("n{node} does not boot: {why}{}", self.console_tail(node)));
            }
        };
        slot.falsely_reported_off = false;
        slot.incarnation = Some(Incarnation::new(monitor, leader, self.autostart(node).exists()));
        let hub = Arc::clone(self);
        thread::spawn(move || hub.wait_for_exit(node, monitor, child));
        Ok(())
    }

    /// A file whose presence makes a node start the cluster software at boot.
    pub(super) fn autostart(&self, node: u32) -> PathBuf {
        self.dir.share().join("autostart").join(format!("n{node}"))
    }

    /// The last lines of a node's console, for error messages.
    pub(super) fn console_tail(&self, node: u32) -> String {
        let text = std::fs::read_to_string(self.dir.console(node)).unwrap_or_default();
        let mut lines: Vec<&str> = text.lines().rev().take(10).collect();
        lines.reverse();
        lines.iter().fold(String::new(), |all, line| all + "\n  " + line)
    }

    fn spawn_monitor(&self, node: u32) -> Result<Child, String> {
        let failed = |e: std::io::Error| format!("n{node}: {e}");
        let console = File::options().create(true).append(true).open(self.dir.console(node));
        let program = std::env::current_exe().map_err(failed)?;
        let mut command = Command::new(program);
        command.arg("__node").arg(self.dir.path()).arg(node.to_string());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(console.map_err(failed)?);
        command.spawn().map_err(failed)
    }

    /// Performs the startup handshake with the monitor. Returns the PIDs of the monitor and of the
    /// node's init process.
    fn bring_up(
        &self,
        node: u32,
        child: &mut Child,
        cause: PowerCause,
    ) -> Result<(Pid, Pid), String> {
        let monitor = Pid::try_from(child.id()).map_err(|e| e.to_string())?;
        let mut lines = BufReader::new(child.stdout.take().ok_or("no pipe")?).lines();
        let mut expect = |wanted: &str| match lines.next() {
            Some(Ok(line)) if line == wanted => Ok(()),
            Some(Ok(line)) => Err(line),
            _ => Err("it ended".to_string()),
        };
        expect(HANDSHAKE_NETNS)?;
        self.net().plug(node, monitor)?;
        // Journal the power-on before the node can produce any observation.
        self.journal_power(node, true, cause);
        let mut stdin = child.stdin.take().ok_or("no pipe")?;
        stdin.write_all(b"\n").map_err(|e| e.to_string())?;
        drop(stdin);
        expect(HANDSHAKE_UP)?;
        let mut leader = None;
        procs::wait_until(BOOT_TIMEOUT, || {
            leader = leader_below(monitor);
            leader.is_some() || procs::state(monitor).is_none_or(|s| s == 'Z')
        });
        let leader = leader.ok_or("it ended before it had a first process")?;
        self.wait_ready(leader)?;
        Ok((monitor, leader))
    }

    /// Waits for the node to exit. An exit that the hub did not cause is journalled as a fault, and
    /// a node that requested a reboot is powered on again.
    fn wait_for_exit(self: &Arc<Self>, node: u32, monitor: Pid, mut child: Child) {
        let status = child.wait();
        let Ok(mut slot) = self.slot(node) else { return };
        if slot.incarnation.as_ref().is_none_or(|incarnation| incarnation.monitor != monitor) {
            return;
        }
        slot.incarnation = None;
        self.net().unplug(node);
        self.journal_power(node, false, PowerCause::Fault);
        drop(slot);
        if status.is_ok_and(|s| s.code() == Some(REBOOT_EXIT_CODE)) {
            let _ = self.boot(node, PowerCause::Fault);
        }
    }

    /// Powers a node off by killing all its processes at once. Returns `false` if it was off.
    pub(super) fn kill(&self, node: u32, cause: PowerCause) -> Result<bool, String> {
        if let Some(hypervisor) = self.hypervisor {
            return self.switch_machine(hypervisor, node, false, cause);
        }
        let mut slot = self.slot(node)?;
        let Some(incarnation) = slot.incarnation.take() else { return Ok(false) };
        let _ = kill(NixPid::from_raw(incarnation.leader), Signal::SIGKILL);
        let gone = |pid| procs::state(pid).is_none_or(|s| s == 'Z');
        if !procs::wait_until(KILL_TIMEOUT, || {
            procs::state(incarnation.leader).is_none() || gone(incarnation.monitor)
        }) {
            return Err(format!("n{node}: the kernel does not end its processes"));
        }
        self.net().unplug(node);
        self.journal_power(node, false, cause);
        if !procs::wait_until(KILL_TIMEOUT, || gone(incarnation.monitor)) {
            let _ = kill(NixPid::from_raw(incarnation.monitor), Signal::SIGKILL);
        }
        Ok(true)
    }

    /// The PID of the node's init process, in the hub's namespace.
    pub(super) fn leader(&self, node: u32) -> Result<Pid, String> {
        let slot = self.slot(node)?;
        slot.incarnation
            .as_ref()
            .map(|incarnation| incarnation.leader)
            .ok_or_else(|| format!("n{node} has no power"))
    }
}

/// Finds the init process of the PID namespace below the monitor.
fn leader_below(monitor: Pid) -> Option<Pid> {
    let leads = |pid: &Pid| procs::is_namespace_init(*pid) && procs::descends_from(*pid, monitor);
    // Unless the PIDs have wrapped around, the process follows closely after its monitor.
    let mut pids = procs::all();
    pids.sort_unstable_by_key(|pid| (*pid < monitor, *pid));
    // PID 1 is the hub. It is a namespace's init process too, but not a node's.
    pids.into_iter().filter(|pid| *pid != 1).find(leads)
}
