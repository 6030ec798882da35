//! `corosync-cfgtool`: shows links and nodes, and requests a reload, a kill or a shutdown.

use std::cell::RefCell;
use std::time::Duration;

use cli_help::{Opt, section};
use corosync_client::{Cfg, Cmap, CsError, MAX_LINKS, NodeStatusReply, ShutdownMode};

use crate::getopt::{Found, NO_LETTER, Options, check_dropped};
use crate::numbers::parse_integer;
use crate::output::{Exit, eprint, fail, flush, print};

const USAGE: &str = "\
Usage: corosync-cfgtool -s [-b] | -n | -a NODEID
       corosync-cfgtool -R | -L | -k NODEID | -H [--force]

Show the state of this node's links, and control the running corosync daemon.
";

/// A reload is repeated each second while the members' files differ, because tools such as Proxmox
/// reload without waiting for every copy.
const RELOAD_RETRIES: u32 = 5;

/// The error for an ambiguous abbreviation lists the long names in this order, as upstream does.
const OPTIONS: &[Opt] = &[
    Opt::new("if", 'i', "Accepted for compatibility; has no effect").takes("LINK"),
    Opt::new("status", 's', "Show this node's links and whether each peer is connected"),
    Opt::new("nodes", 'n', "Show the reachable peers and their links"),
    Opt::new("brief", 'b', "With --status, show one character per node"),
    Opt::new("reload", 'R', "Make every node reload its own corosync.conf"),
    Opt::new("reopen", 'L', "Make the local daemon reopen its log files"),
    Opt::new("kill", 'k', "Make corosync exit on the given node").takes("NODEID"),
    Opt::new("address", 'a', "Show the addresses of the given node").takes("NODEID"),
    Opt::new("shutdown", 'H', "Shut down the local daemon, unless a client refuses"),
    Opt::long_only("force", "With --shutdown, shut down even if a client refuses"),
    Opt::letter_only('h', "Print this help, unless another command is given"),
    Opt::letter_only('r', ""),
];

/// A shutdown request is tried this many times, a second apart, while the ring is synchronizing.
const SHUTDOWN_TRIES: u32 = 30;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Help,
    Links,
    Nodes,
    Reload,
    Reopen,
    Kill(u32),
    Addresses(u32),
    Shutdown,
}

struct Args {
    action: Action,
    brief: bool,
    force: bool,
}

pub fn main(arguments: Vec<Vec<u8>>) -> Exit {
    match parse(arguments).and_then(|args| run(&args)) {
        Ok(()) => Exit::Success,
        Err(exit) => exit,
    }
}

fn parse(arguments: Vec<Vec<u8>>) -> Result<Args, Exit> {
    let mut args = Args { action: Action::Help, brief: false, force: false };
    let mut actions = Vec::new();
    let mut options = Options::new(&[OPTIONS], arguments);
    while let Some(found) = options.next() {
        let Found::Option(letter, value) = found else { return Err(Exit::Failure) };
        let mut select = |action| actions.push((letter, action));
        match letter {
            's' => select(Action::Links),
            'n' => select(Action::Nodes),
            'R' => select(Action::Reload),
            'L' => select(Action::Reopen),
            'H' => select(Action::Shutdown),
            'k' => select(Action::Kill(parse_node(&value)?)),
            'a' => select(Action::Addresses(parse_node(&value)?)),
            'b' => args.brief = true,
            NO_LETTER => args.force = true,
            // Help is the default action, so `-h` needs no handling. `-i` and `-r` have no effect.
            _ => {}
        }
    }
    check_dropped(&actions, |action| {
        matches!(action, Action::Reload | Action::Reopen | Action::Kill(_) | Action::Shutdown)
    })?;
    args.action = actions.pop().map_or(Action::Help, |(_, action)| action);
    Ok(args)
}

fn parse_node(text: &[u8]) -> Result<u32, Exit> {
    let node = parse_integer(text, 1, u32::MAX.into()).and_then(|node| u32::try_from(node).ok());
    node.ok_or_else(|| fail("The nodeid was not valid, try a positive number\n"))
}

fn run(args: &Args) -> Result<(), Exit> {
    match args.action {
        Action::Help => print_help(),
        Action::Links => print_links(&Nodes::query()?, args.brief),
        Action::Nodes => print_nodes(&Nodes::query()?),
        Action::Reload => reload()?,
        Action::Reopen => reopen()?,
        Action::Kill(node) => kill(node)?,
        Action::Addresses(node) => print_addresses(node)?,
        Action::Shutdown => shutdown(args.force)?,
    }
    Ok(())
}

fn print_help() {
    let (modifiers, commands): (Vec<Opt>, Vec<Opt>) =
        OPTIONS.iter().copied().partition(|opt| matches!(opt.long, "if" | "brief" | "force"));
    print(USAGE);
    print(section("Commands", &commands));
    print(section("Options", &modifiers));
}

fn open_cfg() -> Result<Cfg, Exit> {
    Cfg::open().map_err(|e| {
        fail(format!("Could not initialize corosync configuration API error {}\n", e.code()))
    })
}

/// Like [`open_cfg`], for the actions in which upstream prints the error's name.
fn open_cfg_named() -> Result<Cfg, Exit> {
    Cfg::open()
        .map_err(|e| fail(format!("Could not initialize corosync configuration API error {e}\n")))
}

/// The configured nodes, and the connection through which their status is queried.
struct Nodes {
    cfg: RefCell<Cfg>,
    local: u32,
    /// The node IDs, sorted.
    nodes: Vec<u32>,
    is_knet: bool,
    /// The transport that is printed after each link's number.
    link_transports: [Vec<u8>; MAX_LINKS],
}

impl Nodes {
    fn query() -> Result<Self, Exit> {
        let mut cfg = open_cfg()?;
        let mut cmap = Cmap::open().map_err(|e| {
            fail(format!("Could not initialize corosync cmap API error {}\n", e.code()))
        })?;
        let transport = cmap.get_text(b"totem.transport").unwrap_or_else(|_| b"knet".to_vec());
        let is_knet = transport != b"udp" && transport != b"udpu";
        let local = cfg.local_node().map_err(|e| {
            fail(format!("Could not get the local node id, the error is: {}\n", e.code()))
        })?;
        let nodes = configured_nodes(&mut cmap)?;
        let link_transports = link_transports(&mut cmap, is_knet);
        print(format!("Local node ID {local}, transport "));
        print(transport);
        print("\n");
        Ok(Self { cfg: RefCell::new(cfg), local, nodes, is_knet, link_transports })
    }
}

fn configured_nodes(cmap: &mut Cmap) -> Result<Vec<u32>, Exit> {
    let entries = cmap
        .keys(b"nodelist.node.")
        .map_err(|e| fail(format!("Could not get nodelist from cmap. error {}\n", e.code())))?;
    let is_id = |key: &[u8]| super::node_key(key).is_some_and(|(_, rest)| rest == b"nodeid");
    let ids = entries.iter().filter(|entry| is_id(&entry.key));
    let mut nodes: Vec<u32> = ids.filter_map(|entry| cmap.get_u32(&entry.key).ok()).collect();
    if nodes.is_empty() {
        return Err(fail("No nodes found in nodelist\n"));
    }
    nodes.sort_unstable();
    Ok(nodes)
}

fn link_transports(cmap: &mut Cmap, is_knet: bool) -> [Vec<u8>; MAX_LINKS] {
    let default: &[u8] = if is_knet { b"udp" } else { b"" };
    std::array::from_fn(|link| {
        let key = format!("totem.interface.{link}.knet_transport");
        cmap.get_text(key.as_bytes()).unwrap_or_else(|_| default.to_vec())
    })
}

fn print_links(nodelist: &Nodes, brief: bool) {
    let (statuses, failures) = statuses(nodelist);
    for (node, error) in failures {
        eprint(format!(
            "Could not get the node status for nodeid {node}, the error is: {}\n",
            error.code()
        ));
    }
    let local_at = nodelist.nodes.iter().position(|node| *node == nodelist.local).unwrap_or(0);
    // The local node has no link to itself, so another node's status shows which links are enabled.
    let other_at = nodelist.nodes.iter().rposition(|node| *node != nodelist.local).unwrap_or(0);
    for (number, link) in statuses[other_at].status.links.iter().enumerate() {
        if !link.enabled {
            continue;
        }
        print(format!("LINK ID {number} "));
        print(&nodelist.link_transports[number]);
        print("\n\taddr\t= ");
        print(&link.source);
        print("\n\tstatus");
        if brief {
            print("\t= ");
            for (at, reply) in statuses.iter().enumerate() {
                print([if at == local_at { b'n' } else { digit(reply, number) }]);
            }
            print("\n");
        } else {
            print(":\n");
            for (at, reply) in statuses.iter().enumerate() {
                print(format!("\t\tnodeid: {:>10}:\t", reply.node_id));
                let connected = reply.status.links.get(number).is_some_and(|link| link.connected);
                print(match (at == local_at, connected) {
                    (true, _) => "localhost\n",
                    (false, true) => "connected\n",
                    (false, false) => "disconnected\n",
                });
            }
        }
    }
}

/// The brief form of a link's state: 1 for enabled, plus 2 for connected.
fn digit(reply: &NodeStatusReply, link: usize) -> u8 {
    let link = reply.status.links.get(link).cloned().unwrap_or_default();
    b'0' + u8::from(link.enabled) + 2 * u8::from(link.connected)
}

/// Queries each node's status. A node whose query fails gets an empty status, and an entry in the
/// list of failures.
fn statuses(nodelist: &Nodes) -> (Vec<NodeStatusReply>, Vec<(u32, CsError)>) {
    let mut failures = Vec::new();
    let mut cfg = nodelist.cfg.borrow_mut();
    let mut status = |node: &u32| {
        cfg.node_status(*node).unwrap_or_else(|error| {
            failures.push((*node, error));
            NodeStatusReply::default()
        })
    };
    (nodelist.nodes.iter().map(&mut status).collect(), failures)
}

fn print_nodes(nodelist: &Nodes) {
    for node in &nodelist.nodes {
        let Ok(reply) = nodelist.cfg.borrow_mut().node_status(*node) else { continue };
        if reply.status.reachable && reply.node_id != nodelist.local {
            print_node(nodelist, &reply);
        }
    }
}

fn print_node(nodelist: &Nodes, reply: &NodeStatusReply) {
    let NodeStatusReply { node_id, status } = reply;
    print(format!("nodeid: {node_id} reachable"));
    print(if status.remote { " remote" } else { "" });
    print(if status.external { " external" } else { "" });
    print("\n");
    for (number, link) in status.links.iter().enumerate().filter(|(_, link)| link.enabled) {
        print(format!("   LINK: {number} "));
        print(&nodelist.link_transports[number]);
        print(" (");
        print(&link.source);
        print(if nodelist.is_knet { "->" } else { "" });
        print(&link.destination);
        print(") enabled");
        print(if link.connected { " connected" } else { "" });
        print(if link.dynamic { " dynconnected" } else { "" });
        print(format!(" mtu: {}\n", link.mtu));
    }
    print("\n");
}

fn reload() -> Result<(), Exit> {
    print("Reloading corosync.conf...\n");
    let mut cfg = open_cfg_named()?;
    let mut result = cfg.reload();
    for _ in 0..RELOAD_RETRIES {
        if result != Err(CsError::TRY_AGAIN) {
            break;
        }
        std::thread::sleep(Duration::from_secs(1));
        result = cfg.reload();
    }
    result.map_err(|e| {
        eprint(format!("Could not reload configuration. Error {e}\n"));
        print_reload_report(b"config.reload_error");
        Exit::Service(e)
    })?;
    print_reload_report(b"config.reload_warning");
    print("Done\n");
    Ok(())
}

/// Prints what Systole's daemon has left in a key, because its reply has only a status.
fn print_reload_report(key: &[u8]) {
    if let Ok(text) = Cmap::open().and_then(|mut map| map.get_text(key)) {
        eprint(format!("{}\n", String::from_utf8_lossy(&text)));
    }
}

fn reopen() -> Result<(), Exit> {
    let mut cfg = open_cfg_named()?;
    cfg.reopen_logs().map_err(|e| {
        eprint(format!("Could not reopen corosync logging files. Error {e}\n"));
        Exit::Service(e)
    })
}

fn kill(node: u32) -> Result<(), Exit> {
    print(format!("Killing node {node}\n"));
    let mut cfg = open_cfg()?;
    cfg.kill_node(node, "Killed by corosync-cfgtool")
        .map_err(|e| fail(format!("Could not kill node (error = {e})\n")))
}

fn print_addresses(node: u32) -> Result<(), Exit> {
    let mut cfg = open_cfg()?;
    // Upstream prints the node ID as a signed number.
    let signed_id = node.cast_signed();
    let addresses = super::addresses(&mut cfg, node)
        .map_err(|_| fail(format!("Could not get node address for nodeid {signed_id}\n")))?;
    print(addresses);
    print("\n");
    Ok(())
}

/// A refused shutdown is a failure. With `force`, an error leaves the status at 0, as upstream's
/// does: corosync.service runs that form as `ExecStop`, and systemd would mark the unit as failed.
fn shutdown(force: bool) -> Result<(), Exit> {
    let mut cfg = open_cfg()?;
    print("Shutting down corosync\n");
    let mode = if force { ShutdownMode::REGARDLESS } else { ShutdownMode::REQUEST };
    let mut result = cfg.try_shutdown(mode);
    for _ in 1..SHUTDOWN_TRIES {
        if result != Err(CsError::TRY_AGAIN) {
            break;
        }
        // Show the output so far before waiting.
        let _ = flush();
        std::thread::sleep(Duration::from_secs(1));
        result = cfg.try_shutdown(mode);
    }
    if let Err(e) = result {
        eprint(format!("Could not shutdown (error = {})\n", e.code()));
        if !force {
            return Err(Exit::Failure);
        }
    }
    Ok(())
}
