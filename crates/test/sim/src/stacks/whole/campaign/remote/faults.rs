//! Faults on remote and guest nodes, and on the cluster nodes that host their connections.
//!
//! To "draw" a fault is to choose it at random and add it to the run's schedule. The "host" is the
//! cluster node that runs the remote node's connection resource. Times are in nanoseconds, except
//! the range given to `later`, which is in milliseconds. The argument of `chance` is per mille.

use sansio::observe::Node;
use scenario::PowerMode;

use super::CONNECTED_NS;
use crate::campaign::{DrawFault, Fault, FaultGenerator, HostFault};
use crate::stacks::whole::campaign::faults::{self, HEALTHY_AGENT_NS, SECOND};
use crate::stacks::whole::remotes::{container, service};
use crate::stacks::whole::{CONTROLLER, REMOTED, Shape};

/// Schedules one fault for a remote or guest node at the given time, and its repair if it has one.
pub(super) type RemoteDraw = fn(&mut FaultGenerator, Node, u64);

/// What administrators do to a healthy cluster.
const ROUTINE: &[RemoteDraw] = &[attribute, leave, move_connection, host_in_standby, standby];

const FAILURES: &[RemoteDraw] = &[
    cut_from_host,
    cut_off,
    freeze,
    host_cut_off,
    host_frozen,
    host_killed,
    host_leaves,
    host_loses_daemon,
    host_pauses_daemon,
    kill,
    kill_remoted,
    pause_remoted,
    reboot,
    refresh,
    switch_fails,
];

/// Draws the faults of one seed.
pub(super) fn draw(maker: &mut FaultGenerator, shape: &Shape, remotes: &[Node]) {
    let all = [ROUTINE, FAILURES].concat();
    match maker.rng.below(10) {
        0 => spaced(maker, remotes, ROUTINE, &[]),
        1..=3 => spaced(maker, remotes, &all, &[]),
        4..=6 => spaced(maker, remotes, &all, &faults::for_shape(shape)),
        _ => {
            if maker.rng.chance(600) {
                maker.generate(&faults::for_shape(shape));
            }
            dense(maker, remotes, &all);
        }
    }
    place_in_partitions(maker, remotes);
}

/// Two rounds of faults, with time to recover. A second fault often strikes while the cluster
/// reacts to the first.
fn spaced(maker: &mut FaultGenerator, remotes: &[Node], own: &[RemoteDraw], cluster: &[DrawFault]) {
    maker.length = 80 * SECOND;
    for at in [CONNECTED_NS, 45 * SECOND] {
        let at = maker.later(at, 0, 3_000);
        let remote = maker.rng.pick(remotes).copied().expect("there is a remote node");
        draw_one(maker, remote, own, at);
        if maker.rng.chance(600) {
            let max_ms = maker.rng.pick(&[50, 1_000, 10_000]).copied().unwrap_or(50);
            let meanwhile = maker.later(at, 0, max_ms);
            draw_one(maker, remote, own, meanwhile);
        }
        if let Some(draw) = maker.rng.pick(cluster).copied() {
            let around = maker.later(at - SECOND, 0, 4_000);
            draw(maker, around);
        }
    }
}

/// One fault after the other, of a few kinds, from the start of the cluster on.
fn dense(maker: &mut FaultGenerator, remotes: &[Node], all: &[RemoteDraw]) {
    let kinds: Vec<RemoteDraw> = (0..4).filter_map(|_| maker.rng.pick(all).copied()).collect();
    let mut at = maker.rng.below(CONNECTED_NS);
    let end = maker.length;
    while at < end {
        let remote = maker.rng.pick(remotes).copied().expect("there is a remote node");
        draw_one(maker, remote, &kinds, at);
        at = maker.later(at, 10, 8_000);
    }
}

fn draw_one(maker: &mut FaultGenerator, remote: Node, kinds: &[RemoteDraw], at: u64) {
    if let Some(draw) = maker.rng.pick(kinds).copied() {
        draw(maker, remote, at);
    }
}

/// Adds the remote nodes to partitions that were drawn for the cluster nodes. A remote node may be
/// reachable from no side, from one, or from several that cannot reach each other.
fn place_in_partitions(maker: &mut FaultGenerator, remotes: &[Node]) {
    for timed in &mut maker.faults {
        let Fault::Cut(sides) = &mut timed.fault else { continue };
        for side in sides {
            side.extend(remotes.iter().filter(|_| maker.rng.chance(650)));
        }
    }
}

/// A random time at which to repair a fault that begins at `at`. The range includes faults that are
/// too short for the connection's monitor to notice.
fn end_of(maker: &mut FaultGenerator, at: u64) -> u64 {
    let max_ms = maker.rng.pick(&[3_000, 15_000, 45_000]).copied().unwrap_or(3_000);
    maker.later(at, 50, max_ms)
}

/// Schedules `faults`, and later the repairs in `ends`. In half of the cases the remote node first
/// enters and leaves standby with slow agents, so that the faults strike while actions are pending.
fn add_with_repair(
    maker: &mut FaultGenerator,
    remote: Node,
    at: u64,
    faults: Vec<Fault>,
    ends: Vec<Fault>,
) {
    let mut at = at;
    if maker.rng.chance(500) {
        maker.add(at, Fault::Agents([0; 4], SECOND));
        maker.add(at + 5 * SECOND, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
        maker.add(at, Fault::Order(remote, "standby on".into()));
        let back = maker.later(at, 100, 2_000);
        maker.add(back, Fault::Order(remote, "standby off".into()));
        at = maker.later(at, 1, 3_000);
    }
    let end = end_of(maker, at);
    faults.into_iter().for_each(|fault| maker.add(at, fault));
    ends.into_iter().for_each(|fault| maker.add(end, fault));
}

pub(super) fn kill(maker: &mut FaultGenerator, remote: Node, at: u64) {
    add_with_repair(maker, remote, at, vec![Fault::Kill(remote)], vec![Fault::Boot(remote)]);
}

/// Power-cycles the node, which is back before the monitor of its connection can time out.
pub(super) fn reboot(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Kill(remote));
    let back = maker.later(at, 10, 1_000);
    maker.add(back, Fault::Boot(remote));
}

fn freeze(maker: &mut FaultGenerator, remote: Node, at: u64) {
    add_with_repair(maker, remote, at, vec![Fault::Freeze(remote)], vec![Fault::Thaw(remote)]);
}

fn kill_remoted(maker: &mut FaultGenerator, remote: Node, at: u64) {
    add_with_repair(maker, remote, at, vec![Fault::KillDaemon(remote, REMOTED)], Vec::new());
}

fn pause_remoted(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let (pause, resume) = (Fault::Pause(remote, REMOTED), Fault::Resume(remote, REMOTED));
    add_with_repair(maker, remote, at, vec![pause], vec![resume]);
}

/// Cuts the remote node off from all cluster nodes, in one direction or both.
fn cut_off(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let directions = maker.rng.pick(&[0..2, 0..2, 0..1, 1..2]).cloned().unwrap_or(0..2);
    let cuts = maker.nodes.iter().flat_map(|node| {
        [Fault::OneWay(*node, remote), Fault::OneWay(remote, *node)][directions.clone()].to_vec()
    });
    let cuts = cuts.collect();
    add_with_repair(maker, remote, at, cuts, vec![Fault::HealNetwork]);
}

/// Cuts the network between the remote node and its host only. Another cluster node can take the
/// connection over, and the old host's data arrives late.
fn cut_from_host(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let cut = Fault::OnHost(remote, HostFault::CutFromRemote);
    add_with_repair(maker, remote, at, vec![cut], vec![Fault::HealNetwork]);
}

/// Kills or isolates the node while its power switch, the fence device, fails or hangs.
fn switch_fails(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let mode = if maker.rng.chance(500) { PowerMode::Fail } else { PowerMode::Hang };
    maker.add(at, Fault::Switch(remote, mode));
    if maker.rng.chance(500) {
        cut_off(maker, remote, at);
    } else {
        kill(maker, remote, at);
    }
    let end = maker.later(at, 10_000, 60_000);
    maker.add(end, Fault::Switch(remote, PowerMode::Ok));
}

/// The host is known only when the fault strikes, so the repair is applied to all cluster nodes.
fn on_host(
    maker: &mut FaultGenerator,
    remote: Node,
    at: u64,
    fault: HostFault,
    end: impl Fn(Node) -> Fault,
) {
    let ends = maker.nodes.iter().copied().map(end).collect();
    add_with_repair(maker, remote, at, vec![Fault::OnHost(remote, fault)], ends);
}

fn host_killed(maker: &mut FaultGenerator, remote: Node, at: u64) {
    on_host(maker, remote, at, HostFault::Kill, Fault::Boot);
}

fn host_frozen(maker: &mut FaultGenerator, remote: Node, at: u64) {
    on_host(maker, remote, at, HostFault::Freeze, Fault::Thaw);
}

fn host_leaves(maker: &mut FaultGenerator, remote: Node, at: u64) {
    on_host(maker, remote, at, HostFault::Stop, Fault::Start);
}

/// The host loses the other cluster nodes, and both sides still reach the remote node.
fn host_cut_off(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let cut = Fault::OnHost(remote, HostFault::CutFromCluster);
    add_with_repair(maker, remote, at, vec![cut], vec![Fault::HealNetwork]);
}

fn host_daemon(maker: &mut FaultGenerator) -> &'static str {
    let any = maker.rng.pick(&maker.daemons).copied().unwrap_or(CONTROLLER);
    if maker.rng.chance(600) { CONTROLLER } else { any }
}

fn host_loses_daemon(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let kill = Fault::OnHost(remote, HostFault::KillDaemon(host_daemon(maker)));
    add_with_repair(maker, remote, at, vec![kill], Vec::new());
}

fn host_pauses_daemon(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let daemon = host_daemon(maker);
    on_host(maker, remote, at, HostFault::Pause(daemon), |node| Fault::Resume(node, daemon));
}

/// `pacemaker-remoted` is stopped cleanly, and started again.
pub(super) fn leave(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Stop(remote));
    let end = end_of(maker, at);
    maker.add(end, Fault::Start(remote));
}

/// Bans the connection resource from its host. For a guest node it bans the container instead,
/// because the connection moves only with it.
fn move_connection(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let rsc = container(remote).unwrap_or_else(|| remote.to_string());
    maker.add(at, Fault::OnHost(remote, HostFault::Order(format!("move {rsc}"))));
}

/// The host goes into standby, so that its connections and containers move away.
fn host_in_standby(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::OnHost(remote, HostFault::Order("standby on".into())));
    let end = maker.later(at, 1_000, 15_000);
    for node in maker.nodes.clone() {
        maker.add(end, Fault::Order(node, "standby off".into()));
    }
}

/// A client on the remote node puts it in standby and back, which changes the CIB through the
/// IPC proxy of `pacemaker-remoted`.
fn standby(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Order(remote, "standby on".into()));
    let end = maker.later(at, 1_000, 15_000);
    maker.add(end, Fault::Order(remote, "standby off".into()));
}

/// The administrator of the remote node sets a transient attribute through the proxy.
fn attribute(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let value = maker.rng.below(100);
    maker.add(at, Fault::Order(remote, format!("attribute {value}")));
}

/// The host clears its history of the connection, the container or the remote node's resource.
fn refresh(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let choices = [Some(remote.to_string()), container(remote), Some(service(remote))];
    let choices: Vec<String> = choices.into_iter().flatten().collect();
    let rsc = maker.rng.pick(&choices).cloned().unwrap_or_default();
    maker.add(at, Fault::OnHost(remote, HostFault::Order(format!("refresh {rsc}"))));
}
