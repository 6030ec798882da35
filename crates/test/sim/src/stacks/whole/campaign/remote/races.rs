//! Combinations of faults around a remote node that random plans seldom produce.

use sansio::observe::Node;

use super::faults::RemoteDraw;
use crate::campaign::{CrashKind, Fault, FaultGenerator, HostFault};
use crate::stacks::whole::CONTROLLER;
use crate::stacks::whole::campaign::faults::{HEALTHY_AGENT_NS, SECOND};
use crate::stacks::whole::remotes::service;

pub(super) const ALL: &[RemoteDraw] =
    &[cut_off_twice, host_lost_before_probes, reboots_with_its_host, start_goes_unrecorded];

/// One seed in this many has one of these combinations and nothing else.
const PERIOD: u64 = 23;

pub(super) fn is_drawn(seed: u64) -> bool {
    seed % PERIOD == 5
}

fn on_cluster_nodes(maker: &mut FaultGenerator, at: u64, fault: impl Fn(Node) -> Fault) {
    for node in maker.nodes.clone() {
        maker.add(at, fault(node));
    }
}

/// The node must be fenced a second time, after it has returned from the first.
fn cut_off_twice(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Kill(remote));
    maker.add(at + SECOND, Fault::Boot(remote));
    let again = at + 60 * SECOND;
    on_cluster_nodes(maker, again, |node| Fault::OneWay(remote, node));
    maker.length = again + 40 * SECOND;
}

/// No monitor notices the reboot, so only the probes after the reconnect show that nothing runs.
fn reboots_with_its_host(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::OnHost(remote, HostFault::Kill));
    maker.add(at + 1, Fault::Kill(remote));
    let back = maker.later(at, 10, 1_000);
    maker.add(back, Fault::Boot(remote));
}

/// The second host is lost after its start has erased the node's history, and before the probes
/// have restored it. Meanwhile the node's resource is banned from it.
fn host_lost_before_probes(maker: &mut FaultGenerator, remote: Node, at: u64) {
    maker.add(at, Fault::Agents([0; 4], 5 * SECOND));
    maker.add(at, Fault::OnHost(remote, HostFault::Kill));
    let second = maker.later(at, 3_000, 12_000);
    maker.add(second, Fault::OnHost(remote, HostFault::Kill));
    maker.add(second, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
    ban_from(maker, remote, second);
    on_cluster_nodes(maker, second + 2 * SECOND, Fault::Boot);
}

/// The host executes a start on the node while its CIB manager is paused. It is then lost, and so
/// is the DC's controller, which alone knew of that start. The resource is then banned from the
/// node, which is unreachable for a while.
pub(super) fn start_goes_unrecorded(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let lost = hide_start(maker, remote, at);
    maker.add(lost, Fault::LoseIn(CONTROLLER, "S_TRANSITION_ENGINE", CrashKind::Process));
    lose_host(maker, remote, lost);
}

/// As [`start_goes_unrecorded`], but the DC survives unless it is the host.
pub(super) fn only_the_dc_knows_of_a_start(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let lost = hide_start(maker, remote, at);
    lose_host(maker, remote, lost);
}

/// Moves a resource to the remote node while its host's CIB manager is paused. Returns a time at
/// which that start has completed.
fn hide_start(maker: &mut FaultGenerator, remote: Node, at: u64) -> u64 {
    if maker.rng.chance(500) {
        maker.add(at, Fault::OnHost(remote, HostFault::Order(format!("move {remote}"))));
    }
    ban_from(maker, remote, at + 2 * SECOND);
    let returns = at + 7 * SECOND;
    maker.add(returns, Fault::Agents([0; 4], SECOND));
    // The new ban replaces the old one, so the resource returns to the remote node.
    maker.add(returns, Fault::Order(Node(1), format!("move {}", service(remote))));
    let pause = maker.later(returns, 20, 200);
    maker.add(pause, Fault::OnHost(remote, HostFault::Pause("pacemaker-based")));
    let lost = returns + 3 * SECOND;
    maker.add(lost, Fault::Agents([0; 4], HEALTHY_AGENT_NS));
    lost
}

/// Kills the host, and keeps the other nodes from reaching the remote node for 10 s.
fn lose_host(maker: &mut FaultGenerator, remote: Node, lost: u64) {
    maker.add(lost, Fault::OnHost(remote, HostFault::Kill));
    ban_from(maker, remote, lost + SECOND / 2);
    on_cluster_nodes(maker, lost, |node| Fault::OneWay(node, remote));
    maker.add(lost + 10 * SECOND, Fault::HealNetwork);
}

/// Each cluster node's administrator tries, because some of them may be down.
fn ban_from(maker: &mut FaultGenerator, remote: Node, at: u64) {
    let order = format!("ban {} {remote}", service(remote));
    on_cluster_nodes(maker, at, |node| Fault::Order(node, order.clone()));
}
