//! Queries on remote nodes and their connections.

use cib_status::{Held, Hold};
use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, Cluster, NodeIdx, RscFlags, RscIdx};

use super::graph_filter::belongs_in_graph;
use super::resources::is_blocked;

/// Whether a remote node has no usable connection, and will not get one in this transition.
pub(crate) fn stays_disconnected(cluster: &Cluster, node: NodeIdx) -> bool {
    cluster[node].connection.is_some_and(|connection| {
        is_known_to_be_down(cluster, connection)
            && scheduled_action(cluster, connection, &Task::Start).is_none()
    })
}

/// Whether a connection has failed or has no healthy host. It is always false for an input that the
/// planner has not prepared, because upstream sends notifications through such a connection.
pub(crate) fn is_known_to_be_down(cluster: &Cluster, connection: RscIdx) -> bool {
    let host = cluster.current_node(connection);
    let has_host = host.is_some_and(|host| cluster[host].online && !cluster[host].unclean);
    cluster.verdict.is_planned
        && (!has_host || cluster[connection].is(RscFlags::FAILED))
        && !mutant::active("SCHED-42/remove")
}

/// [SCHED-77] Whether a remote node's connection has just failed to start on a host, so that the DC
/// bans it there with a fail count that the input may not have yet.
pub(crate) fn has_fatal_start_failure(cluster: &Cluster, rsc: RscIdx, host: NodeIdx) -> bool {
    let resource = &cluster[rsc];
    cluster.verdict.is_planned
        && resource.is_remote_connection
        && resource.container.is_none()
        && cluster.options.start_failure_fatal
        && resource.is(RscFlags::FAILED)
        && resource.running_on.contains(&host)
        && cluster.failed_ops.iter().any(|failed| {
            failed.entry.task == Some(Task::Start)
                && failed.rsc == resource.id
                && failed.node == cluster[host].name
        })
}

/// [SCHED-54] Whether a remote node's connection is down, and an attempt to start it has failed.
pub(crate) fn has_failed_attempt(cluster: &Cluster, rsc: RscIdx) -> bool {
    let resource = &cluster[rsc];
    let fail_count = format!("fail-count-{}#start_0", resource.id);
    let has_failed_on = |host: &NodeIdx| {
        cluster.own_attr(*host, &fail_count).is_some_and(|count| count != "0")
            || has_fatal_start_failure(cluster, rsc, *host)
    };
    let hosts = match &resource.running_on[..] {
        [] => &cluster.node_order[..],
        hosts if resource.is(RscFlags::FAILED) => hosts,
        _ => &[],
    };
    cluster.verdict.is_planned && resource.container.is_none() && hosts.iter().any(has_failed_on)
}

/// [SCHED-78] Whether only a fencing can end the wait for a remote node, because its connection has
/// failed and no host is left to try it.
pub(crate) fn is_hold_stuck(cluster: &Cluster, node: NodeIdx) -> bool {
    let Some(rsc) = cluster[node].connection else { return false };
    let is_for_node =
        |hold: &Hold| hold.held == Held::Start && hold.node() == Some(&cluster[node].name);
    cluster.is_remote_node(node)
        && (cluster.verdict.holds.iter().any(is_for_node)
            || cluster.verdict.unseen.contains(&*cluster[node].name))
        && cluster[rsc].assigned.is_none()
        && cluster[rsc].is(RscFlags::MANAGED)
        && !cluster.is_disabled(rsc)
        && cluster.node_order.iter().any(|host| cluster.recorded_failures(*host, rsc).count > 0)
}

/// [SCHED-75] Whether a resource is a connection whose new parameters may lead to another machine.
pub(crate) fn is_readdressed(cluster: &Cluster, rsc: RscIdx) -> bool {
    let resource = &cluster[rsc];
    cluster.verdict.is_planned
        && resource.is_remote_connection
        && resource.container.is_none()
        && resource.is(RscFlags::REDEFINED)
}

/// [SCHED-100] Whether a remote node keeps its working connection through the present host, because
/// a resource on it is blocked. The connection's stop would have to follow that resource's.
pub(crate) fn keeps_its_host(cluster: &Cluster, node: NodeIdx) -> bool {
    let Some(connection) = cluster[node].connection else { return false };
    cluster.verdict.is_planned
        && cluster.is_remote_node(node)
        && !cluster[node].unclean
        && cluster[connection].running_on.len() == 1
        && !is_known_to_be_down(cluster, connection)
        && cluster[node].running.iter().any(|rsc| is_blocked(cluster, *rsc))
}

/// [SCHED-152] Whether an action is the probe of an active resource, and its node's working
/// connection moves to another host. That probe may queue behind an action of a previous DC.
pub(crate) fn precedes_move(cluster: &Cluster, idx: ActionIdx, connection: RscIdx) -> bool {
    let action = &cluster.actions[idx];
    let Some((rsc, node)) = action.rsc.zip(action.node) else { return false };
    let moves = |host| cluster[connection].assigned_node().is_some_and(|next| next != host);
    cluster.verdict.is_planned
        && action.task == Task::Monitor
        && !action.is_recurring()
        && cluster[rsc].running_on.contains(&node)
        && !(cluster[node].unclean || cluster[node].remote_requires_reset)
        && !is_known_to_be_down(cluster, connection)
        && matches!(cluster[connection].running_on[..], [host] if moves(host))
}

/// A resource's newest action for a task, if it belongs in the graph.
pub(crate) fn scheduled_action(cluster: &Cluster, rsc: RscIdx, task: &Task) -> Option<ActionIdx> {
    cluster.latest_action(rsc, task, None).filter(|idx| belongs_in_graph(cluster, *idx))
}

/// [PLAN-2] Whether the planner has found that no primitive in `rsc` can be active on a remote
/// node. Such a resource need not wait for the node's connection or fencing.
pub(crate) fn is_out_of_reach(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> bool {
    let Some(banned) = cluster.verdict.banned.get(&*cluster[node].name) else { return false };
    let resource = &cluster[rsc];
    if resource.children.is_empty() {
        let may_be_active = resource.running_on.contains(&node) || resource.is_remote_connection;
        return banned.contains(&*resource.def.id) && !may_be_active;
    }
    resource.children.iter().all(|child| is_out_of_reach(cluster, *child, node))
}
