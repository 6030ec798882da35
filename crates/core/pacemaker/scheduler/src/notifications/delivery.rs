//! Creates the `notify` actions of the individual instances.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::notify_key;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, Role, RscIdx};

use super::environment::NotifyEnvironment;
use super::{ActionPair, TaskNotifications};
use crate::common::remote::{keeps_its_host, stays_disconnected};

/// Adds the environment to the actions of each primitive in `rsc`, and creates its notifications.
pub(super) fn notify_instances(
    cluster: &mut Cluster,
    rsc: RscIdx,
    events: &TaskNotifications,
    env: &NotifyEnvironment,
) {
    for child in cluster[rsc].children.clone() {
        notify_instances(cluster, child, events, env);
    }
    if !cluster[rsc].children.is_empty() {
        return;
    }
    for idx in cluster[rsc].actions.clone() {
        let action = &mut cluster.actions[idx];
        let changes =
            matches!(action.task, Task::Start | Task::Stop | Task::Promote | Task::Demote);
        if changes && !action.is(ActionFlags::OPTIONAL) && action.node.is_some() {
            for (name, value) in &env.meta {
                action.set_meta(name, value);
            }
        }
    }
    let nothing = match events.task {
        Task::Start => env.start.is_empty(),
        Task::Promote => env.promote.is_empty(),
        Task::Demote => env.demote.is_empty(),
        // [SCHED-62] A stop that is implied by fencing has no pre-notification and no list.
        _ if cluster.verdict.is_planned => env.stop.is_empty() && events.pre.is_some(),
        _ => env.stop.is_empty() && has_owed_stop(cluster, events),
    };
    if nothing {
        return;
    }
    if cluster[rsc].role != Role::Stopped && matches!(events.task, Task::Stop | Task::Demote) {
        notify_active_instance(cluster, rsc, events, env);
    }
    if cluster[rsc].next_role != Role::Stopped && matches!(events.task, Task::Start | Task::Promote)
    {
        notify_assigned_instance(cluster, rsc, events, env);
    }
}

/// Whether the post-stop pseudo-actions are required only to deliver notifications that an
/// interrupted transition did not send (see [`super::owed`]).
fn has_owed_stop(cluster: &Cluster, events: &TaskNotifications) -> bool {
    events.pre.zip(events.post).is_some_and(|((before, _), (after, _))| {
        cluster.actions[before].is(ActionFlags::OPTIONAL)
            && !cluster.actions[after].is(ActionFlags::OPTIONAL)
            && !cluster.owed_notifications.is_empty()
    })
}

/// Notifies an active instance of a stop or demotion. An instance that stops gets no post-stop
/// notification, and an instance whose stop is implied by fencing gets no notification at all.
/// [MIGRATE-6] An instance that migrates gets the post-stop on its target.
fn notify_active_instance(
    cluster: &mut Cluster,
    rsc: RscIdx,
    events: &TaskNotifications,
    env: &NotifyEnvironment,
) {
    let stop = cluster.latest_action(rsc, &Task::Stop, None);
    for node in cluster[rsc].running_on.clone() {
        let gone = cluster[node].unclean || cluster[node].remote_requires_reset;
        if gone && stop.is_some_and(|stop| cluster.actions[stop].is(ActionFlags::PSEUDO)) {
            continue;
        }
        notify_instance(cluster, rsc, node, events.pre, env);
        let stays = stop.is_none_or(|stop| cluster.actions[stop].is(ActionFlags::OPTIONAL));
        if events.task == Task::Demote || stays {
            post_notify_instance(cluster, rsc, node, events, env);
        } else if let Some(target) = migration_target(cluster, rsc) {
            // The post-stop of a fencing does not wait for the migration.
            if events.pre.is_some() && cluster.verdict.is_planned {
                post_notify_instance(cluster, rsc, target, events, env);
            }
        }
    }
}

/// The node to which an instance migrates in this transition.
fn migration_target(cluster: &Cluster, rsc: RscIdx) -> Option<NodeIdx> {
    let target = cluster[rsc].assigned_node();
    let start = &cluster.actions[cluster.latest_action(rsc, &Task::Start, target)?];
    target.filter(|_| start.is(ActionFlags::MIGRATABLE) && start.is(ActionFlags::RUNNABLE))
}

/// Notifies an instance of a start or promotion on its assigned node. An instance that starts gets
/// no pre-start notification.
fn notify_assigned_instance(
    cluster: &mut Cluster,
    rsc: RscIdx,
    events: &TaskNotifications,
    env: &NotifyEnvironment,
) {
    let start = cluster.latest_action(rsc, &Task::Start, None);
    let connection = start
        .and_then(|start| cluster.actions[start].node)
        .filter(|node| !keeps_its_host(cluster, *node))
        .and_then(|node| cluster[node].connection)
        .and_then(|connection| cluster.latest_action(connection, &Task::Start, None));
    if connection.is_some_and(|start| !cluster.actions[start].is(ActionFlags::RUNNABLE)) {
        return;
    }
    let Some(node) = cluster[rsc].assigned_node() else { return };
    let runs = start.is_none_or(|start| cluster.actions[start].is(ActionFlags::OPTIONAL));
    if events.task != Task::Start || runs {
        notify_instance(cluster, rsc, node, events.pre, env);
    }
    post_notify_instance(cluster, rsc, node, events, env);
}

/// Creates one `notify` action between the clone's two pseudo-actions, if the node can be reached.
fn notify_instance(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    events: Option<ActionPair>,
    env: &NotifyEnvironment,
) -> Option<ActionIdx> {
    let (begin, confirmed) = events?;
    let is_reachable = cluster[node].online && !stays_disconnected(cluster, node);
    if !is_reachable || !cluster.actions[begin].is(ActionFlags::RUNNABLE) {
        return None;
    }
    let event = &cluster.actions[begin];
    let kind = event.meta("notify_type").unwrap_or_default().to_owned();
    let operation = event.notify_operation();
    let (task, meta) = (event.task.clone(), Arc::clone(&event.meta));
    let optional = event.is(ActionFlags::OPTIONAL);
    let key = notify_key(&cluster[rsc].id, &kind, &operation);
    let notification = cluster.rsc_action(rsc, &key, task, Some(node), optional);
    let created = &mut cluster.actions[notification];
    let own = Arc::make_mut(&mut created.meta);
    for (name, value) in meta.iter() {
        own.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
    }
    for (name, value) in &env.meta {
        created.set_meta(name, value);
    }
    cluster.actions.order(begin, notification, OrderingFlags::ORDERED);
    cluster.actions.order(notification, confirmed, OrderingFlags::ORDERED);
    Some(notification)
}

/// Creates a post-notification. The instance's recurring operations wait until all are confirmed.
pub(super) fn post_notify_instance(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    events: &TaskNotifications,
    env: &NotifyEnvironment,
) {
    if let Some(notification) = notify_instance(cluster, rsc, node, events.post, env) {
        cluster.actions[notification].priority = INFINITY;
    }
    let Some((_, confirmed)) = events.post else { return };
    for idx in cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
        let action = &cluster.actions[idx];
        let recurs = action.meta("interval").is_some_and(|interval| interval != "0");
        if recurs && action.task != Task::Cancel {
            cluster.actions.order(confirmed, idx, OrderingFlags::ORDERED);
        }
    }
}
