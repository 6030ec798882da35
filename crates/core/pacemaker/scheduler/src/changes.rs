//! Summarizes the scheduled actions for each node and resource, as in the "Transition Summary" of
//! `crm_simulate` and in the scheduler's log.

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use crate::common::resources::replicas;

/// The fencing or shutdown of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeChange {
    /// `Shutdown`, or `Fence` with the fencing action, as in `Fence (reboot)`.
    pub task: String,
    /// The node's name, followed by its container's ID if it is a guest.
    pub node: String,
    pub reason: Option<String>,
}

/// A scheduled change of a primitive. At least one of `from` and `to` is set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResourceChange {
    pub kind: ChangeKind,
    pub rsc: RscIdx,
    /// The current node.
    pub from: Option<NodeIdx>,
    /// The assigned node.
    pub to: Option<NodeIdx>,
    pub reason: Option<String>,
    /// Whether the action that makes the change is unrunnable.
    pub blocked: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeKind {
    Start,
    Stop,
    Move,
    Restart,
    /// A restart or move after a failure.
    Recover,
    Migrate,
    Reload,
    Promote,
    Demote,
    /// A demotion that is followed by a promotion.
    Repromote,
}

impl ChangeKind {
    /// The word that upstream prints for this change.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Start => "Start",
            Self::Stop => "Stop",
            Self::Move => "Move",
            Self::Restart => "Restart",
            Self::Recover => "Recover",
            Self::Migrate => "Migrate",
            Self::Reload => "Reload",
            Self::Promote => "Promote",
            Self::Demote => "Demote",
            Self::Repromote => "Re-promote",
        }
    }
}

/// The actions of a primitive from which its change is derived.
struct RoleActions {
    start: Option<ActionIdx>,
    stop: Option<ActionIdx>,
    promote: Option<ActionIdx>,
    demote: Option<ActionIdx>,
}

pub(crate) fn node_changes(cluster: &Cluster) -> Vec<NodeChange> {
    let mut changes = Vec::new();
    for idx in cluster.actions.latest_first() {
        let action = &cluster.actions[idx];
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

/// Lists the changes of all primitives. As a side effect, looking up the actions assigns a node to
/// those that have none [LOG-1].
pub(crate) fn resource_changes(cluster: &mut Cluster) -> Vec<ResourceChange> {
    let mut changes = Vec::new();
    for rsc in cluster.top_level.clone() {
        collect_changes(cluster, rsc, &mut changes);
    }
    changes
}

fn collect_changes(cluster: &mut Cluster, rsc: RscIdx, changes: &mut Vec<ResourceChange>) {
    if cluster[rsc].kind() == ResourceKind::Bundle {
        for replica in replicas(cluster, rsc) {
            let parts = [replica.ip, Some(replica.container), replica.remote, replica.child];
            for part in parts.into_iter().flatten() {
                collect_changes(cluster, part, changes);
            }
        }
        return;
    }
    if !cluster[rsc].children.is_empty() {
        for child in cluster[rsc].children.clone() {
            collect_changes(cluster, child, changes);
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
    let actions = find_role_actions(cluster, rsc, current, next);
    if cluster[rsc].role == cluster[rsc].next_role {
        changes.extend(change_in_role(cluster, rsc, current, next, &actions));
    } else {
        change_of_role(cluster, rsc, current, next, &actions, changes);
    }
}

fn find_role_actions(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
) -> RoleActions {
    let start = cluster.actions_for(rsc, &Task::Start, next).first().copied();
    let runnable = start.is_some_and(|start| cluster.actions[start].is(ActionFlags::RUNNABLE));
    let from = current.filter(|_| runnable);
    let mut stop = cluster.actions_for(rsc, &Task::Stop, from).first().copied();
    if stop.is_none() && cluster[rsc].is(RscFlags::STOP_UNEXPECTED) {
        stop = cluster.actions_for(rsc, &Task::Stop, None).first().copied();
    }
    let promote = cluster.actions_for(rsc, &Task::Promote, next).first().copied();
    let demote = cluster.actions_for(rsc, &Task::Demote, next).first().copied();
    RoleActions { start, stop, promote, demote }
}

fn is_flagged(cluster: &Cluster, action: Option<ActionIdx>, flag: ActionFlags) -> bool {
    action.is_some_and(|action| cluster.actions[action].is(flag))
}

/// Describes the change that `action` makes. The reason is that of `source`, if one is given.
fn new_change(
    cluster: &Cluster,
    kind: ChangeKind,
    rsc: RscIdx,
    (from, to): (Option<NodeIdx>, Option<NodeIdx>),
    action: Option<ActionIdx>,
    source: Option<ActionIdx>,
) -> Option<ResourceChange> {
    let action = action?;
    let reason = cluster.actions[source.unwrap_or(action)].reason.clone();
    let blocked = !cluster.actions[action].is(ActionFlags::RUNNABLE);
    Some(ResourceChange { kind, rsc, from, to, reason, blocked })
}

/// The change of a resource that keeps its role, if there is one.
fn change_in_role(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
    actions: &RoleActions,
) -> Option<ResourceChange> {
    next?;
    let RoleActions { start, stop, promote, demote } = *actions;
    let optional = ActionFlags::OPTIONAL;
    let both = (current, next);
    let migrate = cluster.actions_for(rsc, &Task::MigrateFrom, next).first().copied();
    let failed = cluster[rsc].is(RscFlags::FAILED);
    if current.is_some() && is_flagged(cluster, migrate, ActionFlags::RUNNABLE) {
        return new_change(cluster, ChangeKind::Migrate, rsc, both, start, None);
    }
    if cluster[rsc].is(RscFlags::RELOAD) {
        return new_change(cluster, ChangeKind::Reload, rsc, both, start, None);
    }
    if start.is_none() || is_flagged(cluster, start, optional) {
        let is_repromoted = demote.is_some()
            && promote.is_some()
            && !is_flagged(cluster, demote, optional)
            && !is_flagged(cluster, promote, optional);
        return if is_repromoted {
            new_change(cluster, ChangeKind::Repromote, rsc, both, promote, demote)
        } else {
            None
        };
    }
    if !is_flagged(cluster, start, ActionFlags::RUNNABLE) {
        let stop_with_reason = stop.filter(|stop| cluster.actions[*stop].reason.is_some());
        return new_change(
            cluster,
            ChangeKind::Stop,
            rsc,
            (current, None),
            stop,
            stop_with_reason.or(start),
        );
    }
    if current.is_some() && current != next {
        let kind = if failed { ChangeKind::Recover } else { ChangeKind::Move };
        return new_change(cluster, kind, rsc, both, stop, None);
    }
    if failed {
        return new_change(cluster, ChangeKind::Recover, rsc, (current, None), stop, None);
    }
    new_change(cluster, ChangeKind::Restart, rsc, both, start, None)
}

/// Adds the changes of a resource whose role changes. A stop is listed once for each node.
fn change_of_role(
    cluster: &mut Cluster,
    rsc: RscIdx,
    current: Option<NodeIdx>,
    next: Option<NodeIdx>,
    actions: &RoleActions,
    changes: &mut Vec<ResourceChange>,
) {
    let RoleActions { start, stop, promote, demote } = *actions;
    let (role, next_role) = (cluster[rsc].role, cluster[rsc].next_role);
    let both = (current, next);
    let moving = current.is_some() && next.is_some() && current != next;
    let cannot_start = start.is_some() && !is_flagged(cluster, start, ActionFlags::RUNNABLE);
    if stop.is_some() && (next_role == Role::Stopped || cannot_start) {
        for node in cluster[rsc].running_on.clone() {
            let stop = cluster.actions_for(rsc, &Task::Stop, Some(node)).first().copied();
            let stop_with_reason = stop.filter(|stop| cluster.actions[*stop].reason.is_some());
            let from = (Some(node), None);
            changes.extend(new_change(
                cluster,
                ChangeKind::Stop,
                rsc,
                from,
                stop,
                stop_with_reason.or(start),
            ));
        }
        return;
    }
    let recovers = RscFlags::FAILED | RscFlags::STOP_IF_FAILED;
    let change = if stop.is_some() && cluster[rsc].is(recovers) {
        new_change(cluster, ChangeKind::Recover, rsc, both, stop, start)
    } else if moving {
        new_change(cluster, ChangeKind::Move, rsc, both, stop, None)
    } else if cluster[rsc].is(RscFlags::RELOAD) {
        new_change(cluster, ChangeKind::Reload, rsc, both, start, None)
    } else if stop.is_some() && !is_flagged(cluster, stop, ActionFlags::OPTIONAL) {
        new_change(cluster, ChangeKind::Restart, rsc, both, start, None)
    } else if role == Role::Promoted {
        new_change(cluster, ChangeKind::Demote, rsc, both, demote, None)
    } else if next_role == Role::Promoted {
        new_change(cluster, ChangeKind::Promote, rsc, both, promote, None)
    } else if role == Role::Stopped && next_role > Role::Stopped {
        new_change(cluster, ChangeKind::Start, rsc, both, start, None)
    } else {
        None
    };
    changes.extend(change);
}
