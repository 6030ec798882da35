//! Derives the flags of a pseudo-action of a group, clone or bundle from the actions of its
//! members.

use pcmk_types::Task;
use pcmk_types::key::split_op_key;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};

use super::members::MemberTallies;
use crate::common::resources::{instances_of, member_task};

/// The flags of a pseudo-action until a member's action clears one of them.
const INITIAL_FLAGS: ActionFlags =
    ActionFlags::OPTIONAL.union(ActionFlags::RUNNABLE).union(ActionFlags::PSEUDO);

/// The effective flags of an action. For a group, clone or bundle they are derived from the
/// members, optionally only from those on `node`, and the action's own flags are updated too.
pub(crate) fn action_flags(
    cluster: &mut Cluster,
    tallies: &mut MemberTallies,
    rsc: RscIdx,
    action: ActionIdx,
    node: Option<NodeIdx>,
) -> ActionFlags {
    match cluster[rsc].kind() {
        ResourceKind::Primitive => cluster.actions[action].flags,
        ResourceKind::Group => group_action_flags(cluster, tallies, rsc, action, node),
        ResourceKind::Clone => collective_action_flags(cluster, tallies, rsc, action, node),
        ResourceKind::Bundle => bundle_action_flags(cluster, tallies, rsc, action, node),
    }
}

/// A group's action is required if that of any member is, and runnable only if those of all are.
fn group_action_flags(
    cluster: &mut Cluster,
    tallies: &mut MemberTallies,
    rsc: RscIdx,
    action: ActionIdx,
    node: Option<NodeIdx>,
) -> ActionFlags {
    let (mut flags, members) = (INITIAL_FLAGS, tallies.tally(cluster, rsc, action, node));
    let task = member_task(&cluster.actions[action].task, true);
    if members.required > 0 {
        flags.remove(ActionFlags::OPTIONAL);
        cluster.actions.set_flag(action, ActionFlags::OPTIONAL, false);
    }
    if members.unrunnable > 0 && task != cluster.actions[action].task {
        flags.remove(ActionFlags::RUNNABLE);
        cluster.actions.set_flag(action, ActionFlags::RUNNABLE, false);
    }
    if members.is_incomplete {
        flags.remove(ActionFlags::RUNNABLE);
    }
    flags
}

/// Role changes and notifications concern a bundle's primitive, and all other tasks its containers.
fn bundle_action_flags(
    cluster: &mut Cluster,
    tallies: &mut MemberTallies,
    rsc: RscIdx,
    action: ActionIdx,
    node: Option<NodeIdx>,
) -> ActionFlags {
    if let Some(inner) = cluster.bundled_resource(rsc) {
        let task = member_task(&cluster.actions[action].task, false);
        let of_inner = [
            Task::NoAction,
            Task::Notify,
            Task::Notified,
            Task::Promote,
            Task::Promoted,
            Task::Demote,
            Task::Demoted,
        ];
        if of_inner.contains(&task) {
            let mut flags = collective_action_flags(cluster, tallies, inner, action, node);
            // [SCHED-83] An order on the bundle reaches the primitive only through this action.
            let own = &cluster.actions[action];
            if cluster.verdict.is_planned
                && own.task == Task::Promote
                && !own.is(ActionFlags::RUNNABLE)
            {
                flags.remove(ActionFlags::RUNNABLE);
            }
            return flags;
        }
        if matches!(task, Task::Stop | Task::Stopped) && stops_only_primitive(cluster, rsc, inner) {
            return collective_action_flags(cluster, tallies, inner, action, node);
        }
        if cluster.actions[action].task == Task::Running && stays_empty(cluster, inner) {
            cluster.actions.set_flag(action, ActionFlags::RUNNABLE, false);
            return collective_action_flags(cluster, tallies, rsc, action, node)
                - ActionFlags::RUNNABLE;
        }
    }
    collective_action_flags(cluster, tallies, rsc, action, node)
}

/// [SCHED-143] Whether a bundle's primitive counts as active although none of its containers does.
fn stops_only_primitive(cluster: &Cluster, bundle: RscIdx, inner: RscIdx) -> bool {
    let is_active = |rsc: &RscIdx| !cluster[*rsc].running_on.is_empty();
    cluster.verdict.is_planned
        && cluster[inner].children.iter().any(is_active)
        && !instances_of(cluster, bundle).iter().any(is_active)
}

/// [SCHED-117] Whether a bundle's primitive cannot run in any container.
fn stays_empty(cluster: &Cluster, inner: RscIdx) -> bool {
    let is_unassigned =
        |rsc: RscIdx| cluster[rsc].is(RscFlags::MANAGED) && cluster[rsc].assigned.is_none();
    let cannot_run = |rsc: &RscIdx| {
        let connection = cluster[*rsc].assigned_node().and_then(|it| cluster[it].connection);
        let container = connection.and_then(|it| cluster[it].container);
        is_unassigned(*rsc)
            || cluster[*rsc].is(RscFlags::MANAGED)
                && connection.into_iter().chain(container).any(is_unassigned)
    };
    cluster.verdict.is_planned && cluster[inner].children.iter().all(cannot_run)
}

/// The action of a clone or bundle is required if that of any instance is, and likewise runnable.
fn collective_action_flags(
    cluster: &mut Cluster,
    tallies: &mut MemberTallies,
    rsc: RscIdx,
    action: ActionIdx,
    node: Option<NodeIdx>,
) -> ActionFlags {
    let (mut any_required, mut any_runnable) = (false, false);
    let first = cluster[rsc].children.first();
    if first.is_some_and(|first| cluster[*first].kind() == ResourceKind::Group) {
        // Deriving a group's flags also updates its action, so no instance may be skipped.
        let task = task_of_instance(cluster, action);
        for group in cluster[rsc].children.clone() {
            let Some(found) = cluster.latest_action(group, &task, None) else { continue };
            let of_group = group_action_flags(cluster, tallies, group, found, node);
            any_required |= !of_group.contains(ActionFlags::OPTIONAL);
            any_runnable |= of_group.contains(ActionFlags::RUNNABLE);
        }
    } else {
        let instances = tallies.tally(cluster, rsc, action, node);
        (any_required, any_runnable) = (instances.required > 0, instances.runnable > 0);
    }
    let mut flags = INITIAL_FLAGS;
    if any_required {
        flags.remove(ActionFlags::OPTIONAL);
        cluster.actions.set_flag(action, ActionFlags::OPTIONAL, false);
    }
    if !any_runnable {
        flags.remove(ActionFlags::RUNNABLE);
        if node.is_none() {
            cluster.actions.set_flag(action, ActionFlags::RUNNABLE, false);
        }
    }
    flags
}

/// The task of an instance that corresponds to an action of its clone or bundle.
pub(super) fn task_of_instance(cluster: &Cluster, action: ActionIdx) -> Task {
    let action = &cluster.actions[action];
    let Some(rsc) = action.rsc else { return Task::NoAction };
    let first = cluster[rsc].children.first();
    let primitive = first.is_some_and(|first| cluster[*first].kind() == ResourceKind::Primitive);
    let notifies =
        [Task::Notify, Task::Notified].iter().any(|name| action.task.eq_ignore_case(name));
    if !notifies {
        return member_task(&action.task, primitive);
    }
    let about = split_op_key(&action.key).and_then(|(_, task, _)| {
        let idx = task.find("_notify_")?;
        Some(&task[idx + "_notify_".len()..])
    });
    about.map_or(Task::NoAction, |about| member_task(&about.into(), primitive))
}
