//! The code that runs in a node: the monitor, which creates its namespaces, the init process of a
//! light node, and the commands that start and stop the cluster stack.

mod full;
mod host_mounts;
mod light;
mod stack;

use std::io::{self, BufRead, Write};
use std::path::Path;

use nix::sched::{CloneFlags, unshare};

use crate::config;
use crate::layout::RunDir;
use crate::spec::{Kind, Spec};
use crate::tool;

pub(crate) use full::{layer as full_layer, mount_root as mount_full_root};
pub(crate) use light::init;
pub(crate) use stack::{ENVIRONMENT, command as stack_command, scale_to_nodelist};

/// The first handshake line to the hub: the network namespace exists and can be connected.
pub(crate) const HANDSHAKE_NETNS: &str = "netns";
/// The second handshake line: the node's init process is starting.
pub(crate) const HANDSHAKE_UP: &str = "up";
/// The monitor's exit code if the node requested a reboot.
pub(crate) const REBOOT_EXIT_CODE: i32 = 87;
/// Larger labs have no IPv6 link-local addresses, whose multicasts the bridge floods to all nodes.
const MAX_NODES_WITH_LINK_LOCAL: u32 = 64;

/// Runs a node until it exits: `lab __node DIR NODE`.
pub(crate) fn monitor(dir: &RunDir, node: u32) -> Result<(), String> {
    let spec = Spec::load(dir)?;
    let namespaces = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS;
    unshare(namespaces).map_err(|e| format!("namespaces: {e}"))?;
    private_mounts()?;
    notify_hub(HANDSHAKE_NETNS)?;
    let mut go = String::new();
    io::stdin().lock().read_line(&mut go).map_err(|e| e.to_string())?;
    configure_network(node, spec.nodes)?;
    match spec.kind {
        Kind::Light => light::run(dir, node),
        Kind::Full => full::run(dir, &spec, node),
        Kind::Libvirt => Err("libvirt runs virtual machines, not a monitor".into()),
    }
}

fn private_mounts() -> Result<(), String> {
    use nix::mount::{MsFlags, mount};
    let none = None::<&Path>;
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(none, "/", none, private, none).map_err(|e| format!("private mounts: {e}"))
}

fn configure_network(node: u32, nodes: u32) -> Result<(), String> {
    let address = format!("{}/{}", config::address(node), config::prefix_len(nodes));
    let ip = |words: &str| tool::run("ip", &words.split(' ').collect::<Vec<_>>()).map(drop);
    ip("link set lo up")?;
    ip(&format!("addr add {address} dev eth0"))?;
    if nodes > MAX_NODES_WITH_LINK_LOCAL {
        // This fails on a kernel without IPv6, where it is not needed.
        let _ = ip("link set eth0 addrgenmode none");
    }
    ip("link set eth0 up")?;
    // Some cluster tools fail without a default route.
    ip(&format!("route add default via {}", config::switch_address()))
}

fn notify_hub(line: &str) -> Result<(), String> {
    let mut stdout = io::stdout();
    writeln!(stdout, "{line}").and_then(|()| stdout.flush()).map_err(|e| e.to_string())
}
