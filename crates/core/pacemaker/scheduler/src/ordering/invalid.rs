//! Disables the edges that could never be satisfied.

use pcmk_types::Task;
use sched_model::{ActionIdx, Cluster, NodeIdx, OrderingFlags, RscIdx};

use crate::common::graph_filter::has_loop;

pub(super) fn disable_invalid_orderings(cluster: &mut Cluster) {
    for action in cluster.actions.latest_first() {
        for idx in (0..cluster.actions[action].before.len()).rev() {
            if is_invalid(cluster, action, idx) {
                cluster.actions[action].before[idx].relation = OrderingFlags::empty();
            }
        }
    }
}

/// An edge is invalid if it orders a container after an action on its own guest node, or if a
/// migration would wait for itself through the stops that free its target's capacity.
fn is_invalid(cluster: &mut Cluster, action: ActionIdx, idx: usize) -> bool {
    let input = cluster.actions[action].before[idx];
    let rsc = cluster.actions[action].rsc;
    let other = &cluster.actions[input.action];
    let between = (other.rsc, rsc);
    // The connection identifies a guest, even if the configuration lists the node as a member.
    let container = |node: NodeIdx| cluster[cluster[node].connection?].container;
    let own_guest = |rsc: RscIdx| {
        !cluster[rsc].fillers.is_empty() && other.node.and_then(container) == Some(rsc)
    };
    if !input.relation.contains(OrderingFlags::GUEST_ALLOWED)
        && other.rsc.is_some()
        && rsc.is_some_and(own_guest)
    {
        if let (Some(first), Some(then)) = between {
            let text = format!(
                "Invalid ordering constraint between {} and {}",
                cluster[first].id, cluster[then].id
            );
            cluster.reports.tolerated_warning("ordering_is_invalid", text);
        }
        return true;
    }
    input.relation == OrderingFlags::IF_ON_SAME_NODE_OR_TARGET
        && rsc.is_some()
        && cluster.actions[action].task == Task::MigrateTo
        && has_loop(cluster, action, action, idx)
}
