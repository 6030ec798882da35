//! What a plan means for each node and resource, for people.

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, Kind, NodeIdx, Role, RscFlags, RscIdx};

use crate::common::resources::replicas;

/// What happens to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeChange {
    /// `Shutdown`, or `Fence` and how.
    pub task: String,
    /// The node; of a guest, also the container.
    pub node: String,
    /// Why.
    pub reason: Option<String>,
}

/// What happens to a resource. One of `from` and `to` is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// `Start`, `Stop`, `Move`, `Restart`, `Recover`, `Migrate`, `Reload`, `Promote`,
    /// `Demote`, `Re-promote`.
    pub change: &'static str,
    /// The resource.
    pub rsc: RscIdx,
    /// The node that it is on.
    pub from: Option<NodeIdx>,
    /// The node that it will be on.
    pub to: Option<NodeIdx>,
    /// Why.
    pub reason: Option<String>,
    /// The action cannot be carried out.
    pub blocked: bool,
}

/// Actions that tell what happens to a resource.
struct Steps {
    start: Option<ActionIdx>,
    stop: Option<ActionIdx>,
    promote: Option<ActionIdx>,
    demote: Option<ActionIdx>,
}

/// What happens to nodes.
pub(crate) fn node_changes(cluster: &Cluster) -> Vec<NodeChange> {
    let mut changes = Vec::new();
    for at in cluster.actions.latest_first() {
        let action = &cluster.actions[at];
        if action.rsc.is_some() || action.is(ActionFlags::OPTIONAL) {
            continue;
        }
        let task = match action.task {
            Task::DoShutdown => "Shutdown".to_owned(),
            Task::Stonith => {
                format!("Fence ({})", action.meta("stonith_action").unwrap_or("(null)"))
            }
            _ => continue,
        };
        let Some(node) = action.node else { continue };
        let container = cluster.guest_container(node);
        let name = match container {
            Some(rsc) => format!("{} (resource: {})", cluster[node].name, cluster[rsc].id),
            None => cluster[node].name.to_string(),
        };
        changes.push(NodeChange { task, node: name, reason: action.reason.clone() });
    }
    changes
}

/// What happens to resources.
pub(crate) fn resource_changes(cluster: &mut Cluster) -> Vec<Change> {
    let mut changes = Vec::new();
    for rsc in cluster.top.clone() {
        changes_of(cluster, rsc, &mut changes);
    }
    changes
}

fn changes_of(cluster: &mut Cluster, rsc: RscIdx, changes: &mut Vec<Change>) {
    if cluster[rsc].kind() == Kind::Bundle {
        for replica in replicas(cluster, rsc) {
            let parts = [replica.ip, Some(replica.container), replica.remote, replica.child];
            for part in parts.into_iter().flatten() {
                changes_of(cluster, part, changes);
            }
        }
        return;
    }
    if !cluster[rsc].children.is_empty() {
        for child in cluster[rsc].children.clone() {
            changes_of(cluster, child, changes);
        }
        return;
    }
    let next = cluster[rsc].assigned_node();
    let current = cluster.current_node(rsc);
    if current.is_some() && cluster[rsc].role == Role::Stopped {
        cluster[rsc].role = Role::Started;
    }
    let gone = current.is_none() && (next.is_none() || cluster[rsc].is(RscFlags::REMOVED));
    if gone || !cluster[rsc].is(RscFlags::MANAGED) {
        return;
    }
    let steps = steps(cluster, rsc, current, next);
    if cluster[rsc].role == cluster[rsc].next_role {
        changes.extend(change_in_role(cluster, rsc, current, next, &steps));
    } else {
        change_of_role(cluster, rsc, current, next, &steps, changes);
    }
}

fn steps(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
) -> Steps {
    let start = cluster.actions_for(rsc, &Task::Start, next).first().copied();
    let runnable = start.is_some_and(|start| cluster.actions[start].is(ActionFlags::RUNNABLE));
    let from = current.filter(|_| runnable);
    let mut stop = cluster.actions_for(rsc, &Task::Stop, from).first().copied();
    if stop.is_none() && cluster[rsc].is(RscFlags::STOP_UNEXPECTED) {
        stop = cluster.actions_for(rsc, &Task::Stop, None).first().copied();
    }
    let promote = cluster.actions_for(rsc, &Task::Promote, next).first().copied();
    let demote = cluster.actions_for(rsc, &Task::Demote, next).first().copied();
    Steps { start, stop, promote, demote }
}

fn is_flagged(cluster: &Cluster, action: Option<ActionIdx>, flag: ActionFlags) -> bool {
    action.is_some_and(|action| cluster.actions[action].is(flag))
}

/// A change; `source` is the action that says why, where that is another.
fn new_change(
    cluster: &Cluster,
    change: &'static str,
    rsc: RscIdx,
    (from, to): (Option<NodeIdx>, Option<NodeIdx>),
    action: Option<ActionIdx>,
    source: Option<ActionIdx>,
) -> Option<Change> {
    let action = action?;
    let reason = cluster.actions[source.unwrap_or(action)].reason.clone();
    let blocked = !cluster.actions[action].is(ActionFlags::RUNNABLE);
    Some(Change { change, rsc, from, to, reason, blocked })
}

/// What happens to a resource that keeps its role.
fn change_in_role(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
    steps: &Steps,
) -> Option<Change> {
    next?;
    let Steps { start, stop, promote, demote } = *steps;
    let optional = ActionFlags::OPTIONAL;
    let both = (current, next);
    let migrate = cluster.actions_for(rsc, &Task::MigrateFrom, next).first().copied();
    let failed = cluster[rsc].is(RscFlags::FAILED);
    if current.is_some() && is_flagged(cluster, migrate, ActionFlags::RUNNABLE) {
        return new_change(cluster, "Migrate", rsc, both, start, None);
    }
    if cluster[rsc].is(RscFlags::RELOAD) {
        return new_change(cluster, "Reload", rsc, both, start, None);
    }
    if start.is_none() || is_flagged(cluster, start, optional) {
        let again = demote.is_some()
            && promote.is_some()
            && !is_flagged(cluster, demote, optional)
            && !is_flagged(cluster, promote, optional);
        return if again {
            new_change(cluster, "Re-promote", rsc, both, promote, demote)
        } else {
            None
        };
    }
    if !is_flagged(cluster, start, ActionFlags::RUNNABLE) {
        let says = stop.filter(|stop| cluster.actions[*stop].reason.is_some());
        return new_change(cluster, "Stop", rsc, (current, None), stop, says.or(start));
    }
    if current.is_some() && current != next {
        let change = if failed { "Recover" } else { "Move" };
        return new_change(cluster, change, rsc, both, stop, None);
    }
    if failed {
        return new_change(cluster, "Recover", rsc, (current, None), stop, None);
    }
    new_change(cluster, "Restart", rsc, both, start, None)
}

/// What happens to a resource that gets another role.
fn change_of_role(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
    steps: &Steps,
    changes: &mut Vec<Change>,
) {
    let Steps { start, stop, promote, demote } = *steps;
    let (role, next_role) = (cluster[rsc].role, cluster[rsc].next_role);
    let both = (current, next);
    let moving = current.is_some() && next.is_some() && current != next;
    let cannot_start = start.is_some() && !is_flagged(cluster, start, ActionFlags::RUNNABLE);
    if stop.is_some() && (next_role == Role::Stopped || cannot_start) {
        for node in cluster[rsc].running_on.clone() {
            let stop = cluster.actions_for(rsc, &Task::Stop, Some(node)).first().copied();
            let says = stop.filter(|stop| cluster.actions[*stop].reason.is_some());
            let from = (Some(node), None);
            changes.extend(new_change(cluster, "Stop", rsc, from, stop, says.or(start)));
        }
        return;
    }
    let recovers = RscFlags::FAILED | RscFlags::STOP_IF_FAILED;
    let change = if stop.is_some() && cluster[rsc].is(recovers) {
        new_change(cluster, "Recover", rsc, both, stop, start)
    } else if moving {
        new_change(cluster, "Move", rsc, both, stop, None)
    } else if cluster[rsc].is(RscFlags::RELOAD) {
        new_change(cluster, "Reload", rsc, both, start, None)
    } else if stop.is_some() && !is_flagged(cluster, stop, ActionFlags::OPTIONAL) {
        new_change(cluster, "Restart", rsc, both, start, None)
    } else if role == Role::Promoted {
        new_change(cluster, "Demote", rsc, both, demote, None)
    } else if next_role == Role::Promoted {
        new_change(cluster, "Promote", rsc, both, promote, None)
    } else if role == Role::Stopped && next_role > Role::Stopped {
        new_change(cluster, "Start", rsc, both, start, None)
    } else {
        None
    };
    changes.extend(change);
}
