//! The hub is PID 1 of the lab's outer PID namespace, and its network namespace holds the bridge
//! between the nodes. It boots and kills nodes, injects faults, acts as the power switch, and
//! serves a control socket.

mod ambush;
mod audit;
mod control;
mod faults;
mod guests;
mod lifecycle;
mod management;
mod net;
mod power;
mod prepare;
mod relay;
mod stack;
mod upgrade;

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use sansio::observe::{Event, Node, PowerCause};

use crate::journal;
use crate::layout::RunDir;
use crate::spec::{Kind, Spec};
use crate::vm::libvirt::hypervisor::Hypervisor;
pub(crate) use audit::RESPAWNED;
pub(crate) use control::send;
pub(crate) use net::{BRIDGE, port};
pub(crate) use prepare::{disk, state_roots};
pub(crate) use relay::PacketSocket;

use lifecycle::NodeSlot;
use net::NetworkSwitch;

/// The number of nodes that boot at once. Each needs several of the hub's file descriptors.
const BOOT_BATCH: usize = 16;

/// The lab's state, shared by the threads that serve control requests and fence agents.
pub(crate) struct Hub {
    dir: RunDir,
    spec: Spec,
    net: Mutex<NetworkSwitch>,
    slots: Vec<Mutex<NodeSlot>>,
    /// Set if the nodes are virtual machines.
    hypervisor: Option<Hypervisor>,
}

/// Runs until the lab stops. stdin is the lifeline from the keeper. The hub prints `ready` or an
/// error to stdout, and then closes it.
pub(crate) fn main(dir: &RunDir) -> Result<(), String> {
    let outcome = start(dir);
    let line = match &outcome {
        Ok(_) => "ready\n".to_string(),
        Err(why) => format!("failed {why}\n"),
    };
    let _ = io::stdout().write_all(line.as_bytes());
    close_stdout();
    control::park_forever(&outcome?)
}

fn start(dir: &RunDir) -> Result<Arc<Hub>, String> {
    set_pdeathsig(Signal::SIGKILL).map_err(|e| format!("PDEATHSIG: {e}"))?;
    thread::spawn(|| {
        let _ = io::stdin().read_to_end(&mut Vec::new());
        // The keeper has died. When PID 1 exits, the kernel kills every process of the lab.
        std::process::exit(1);
    });
    isolate()?;
    let mut spec = Spec::load(dir)?;
    prepare::all_nodes(dir, &spec)?;
    let net = Mutex::new(NetworkSwitch::new(spec.nodes)?);
    let is_virtual = spec.kind == Kind::Libvirt;
    let hypervisor = is_virtual.then(|| guests::create(dir, &mut spec)).transpose()?;
    let slots = (1..=spec.nodes).map(|_| Mutex::new(NodeSlot::default())).collect();
    let hub = Arc::new(Hub { dir: dir.clone(), spec, net, slots, hypervisor });
    if let Some(hypervisor) = hypervisor {
        management::listen(&hub)?;
        hub.follow_libvirt(hypervisor)?;
    }
    power::listen(&hub)?;
    control::listen(&hub)?;
    for batch in hub.nodes().collect::<Vec<_>>().chunks(BOOT_BATCH) {
        hub.on_each(batch, |hub, node| hub.boot(node, PowerCause::Operator))?;
    }
    Ok(hub)
}

/// Enters new namespaces, so that later mounts and interfaces do not affect the host.
fn isolate() -> Result<(), String> {
    let namespaces = CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWUTS
        | CloneFlags::CLONE_NEWIPC;
    unshare(namespaces).map_err(|e| format!("namespaces: {e}"))?;
    let none = None::<&Path>;
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(none, "/", none, private, none).map_err(|e| format!("private mounts: {e}"))?;
    mount(Some("proc"), "/proc", Some("proc"), MsFlags::empty(), none)
        .map_err(|e| format!("/proc: {e}"))
}

/// Redirects stdout to /dev/null, so that the hub and later children do not hold the pipe open.
fn close_stdout() {
    if let Ok(null) = std::fs::OpenOptions::new().write(true).open("/dev/null") {
        let _ = nix::unistd::dup2_stdout(null);
    }
}

impl Hub {
    fn nodes(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.spec.nodes
    }

    fn slot(&self, node: u32) -> Result<MutexGuard<'_, NodeSlot>, String> {
        let index = node.checked_sub(1).and_then(|i| self.slots.get(i as usize));
        let slot = index.ok_or_else(|| format!("there is no node n{node}"))?;
        Ok(slot.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn net(&self) -> MutexGuard<'_, NetworkSwitch> {
        self.net.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Appends an event to the power switch's journal. Node 0 stands for the switch itself.
    fn journal_event(&self, node: u32, event: Event) {
        journal::append(&self.dir.power_journal(), node, event);
    }

    fn journal_power(&self, node: u32, on: bool, cause: PowerCause) {
        self.journal_event(0, Event::Power { target: Node(node), on, cause });
    }
}
