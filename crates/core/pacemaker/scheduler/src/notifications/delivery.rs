//! Creates the `notify` actions of the individual instances.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::notify_key;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, Relation, Role, RscIdx};

use super::environment::NotifyEnvironment;
use super::{Notes, Whole};
use crate::common::remote::stays_disconnected;

pub(super) fn notify_instances(
    cluster: &mut Cluster,
    rsc: RscIdx,
    notes: &Notes,
    told: &NotifyEnvironment,
) {
    for child in cluster[rsc].children.clone() {
        notify_instances(cluster, child, notes, told);
    }
    if !cluster[rsc].children.is_empty() {
        return;
    }
    for at in cluster[rsc].actions.clone() {
        let action = &mut cluster.actions[at];
        let changes =
            matches!(action.task, Task::Start | Task::Stop | Task::Promote | Task::Demote);
        if changes && !action.is(ActionFlags::OPTIONAL) && action.node.is_some() {
            for (name, value) in &told.pairs {
                action.set_meta(name, value);
            }
        }
    }
    let nothing = match notes.task {
        Task::Start => told.start.is_empty(),
        Task::Promote => told.promote.is_empty(),
        Task::Demote => told.demote.is_empty(),
        _ => told.stop.is_empty() && has_owed_stop(cluster, notes),
    };
    if nothing {
        return;
    }
    if cluster[rsc].role != Role::Stopped && matches!(notes.task, Task::Stop | Task::Demote) {
        notify_those_running(cluster, rsc, notes, told);
    }
    if cluster[rsc].next_role != Role::Stopped && matches!(notes.task, Task::Start | Task::Promote)
    {
        notify_those_to_run(cluster, rsc, notes, told);
    }
}

/// Whether the events after a stop are required although no instance stops in this transition.
fn has_owed_stop(cluster: &Cluster, notes: &Notes) -> bool {
    notes.before.zip(notes.after).is_some_and(|((before, _), (after, _))| {
        cluster.actions[before].is(ActionFlags::OPTIONAL)
            && !cluster.actions[after].is(ActionFlags::OPTIONAL)
            && !cluster.owed_notifications.is_empty()
    })
}

fn notify_those_running(
    cluster: &mut Cluster,
    rsc: RscIdx,
    notes: &Notes,
    told: &NotifyEnvironment,
) {
    let stop = cluster.latest_action(rsc, &Task::Stop, None);
    for node in cluster[rsc].running_on.clone() {
        let gone = cluster[node].unclean || cluster[node].remote_requires_reset;
        if gone && stop.is_some_and(|stop| cluster.actions[stop].is(ActionFlags::PSEUDO)) {
            continue;
        }
        notify_instance(cluster, rsc, node, notes.before, told);
        let stays = stop.is_none_or(|stop| cluster.actions[stop].is(ActionFlags::OPTIONAL));
        if notes.task == Task::Demote || stays {
            notify_afterwards(cluster, rsc, node, notes, told);
        }
    }
}

fn notify_those_to_run(
    cluster: &mut Cluster,
    rsc: RscIdx,
    notes: &Notes,
    told: &NotifyEnvironment,
) {
    let start = cluster.latest_action(rsc, &Task::Start, None);
    let connection = start
        .and_then(|start| cluster.actions[start].node)
        .and_then(|node| cluster[node].connection)
        .and_then(|connection| cluster.latest_action(connection, &Task::Start, None));
    if connection.is_some_and(|start| !cluster.actions[start].is(ActionFlags::RUNNABLE)) {
        return;
    }
    let Some(node) = cluster[rsc].assigned_node() else { return };
    let runs = start.is_none_or(|start| cluster.actions[start].is(ActionFlags::OPTIONAL));
    if notes.task != Task::Start || runs {
        notify_instance(cluster, rsc, node, notes.before, told);
    }
    notify_afterwards(cluster, rsc, node, notes, told);
}

fn notify_instance(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    notes: Option<Whole>,
    told: &NotifyEnvironment,
) -> Option<ActionIdx> {
    let (tell, all_told) = notes?;
    let is_reachable = cluster[node].online && !stays_disconnected(cluster, node);
    if !is_reachable || !cluster.actions[tell].is(ActionFlags::RUNNABLE) {
        return None;
    }
    let event = &cluster.actions[tell];
    let kind = event.meta("notify_type").unwrap_or_default().to_owned();
    let about = event.notify_operation();
    let (task, meta) = (event.task.clone(), Arc::clone(&event.meta));
    let optional = event.is(ActionFlags::OPTIONAL);
    let key = notify_key(&cluster[rsc].id, &kind, &about);
    let note = cluster.rsc_action(rsc, &key, task, Some(node), optional);
    let made = &mut cluster.actions[note];
    let own = Arc::make_mut(&mut made.meta);
    for (name, value) in meta.iter() {
        own.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
    }
    for (name, value) in &told.pairs {
        made.set_meta(name, value);
    }
    cluster.actions.order(tell, note, Relation::ORDERED);
    cluster.actions.order(note, all_told, Relation::ORDERED);
    Some(note)
}

pub(super) fn notify_afterwards(
    cluster: &mut Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    notes: &Notes,
    told: &NotifyEnvironment,
) {
    if let Some(note) = notify_instance(cluster, rsc, node, notes.after, told) {
        cluster.actions[note].priority = INFINITY;
    }
    let Some((_, all_told)) = notes.after else { return };
    for at in cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
        let action = &cluster.actions[at];
        let recurs = action.meta("interval").is_some_and(|interval| interval != "0");
        if recurs && action.task != Task::Cancel {
            cluster.actions.order(all_told, at, Relation::ORDERED);
        }
    }
}
