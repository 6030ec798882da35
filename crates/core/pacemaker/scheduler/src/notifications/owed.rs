//! [CLAIM-10] Finds the owed notifications: the post-notifications that an interrupted transition
//! did not send.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use pcmk_types::key::{key_of_magic, parse_transition_key};
use sansio::mutant;
use sched_model::history::{HistoryEntry, RscHistory};
use sched_model::{ActionIdx, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use crate::common::graph_filter::belongs_in_graph;

/// The post-notification that instances of one clone are owed for one task.
#[derive(Debug, Default)]
pub(super) struct OwedNotifications {
    /// The instances that are waiting for the notification, with their nodes.
    pub(super) receivers: Vec<(RscIdx, NodeIdx)>,
    /// The instances on which the task has taken effect, with their nodes.
    pub(super) subjects: Vec<(RscIdx, Option<NodeIdx>)>,
    /// The repetitions of pending starts (SCHED-15), which the notification must follow.
    pub(super) repeated_starts: Vec<ActionIdx>,
}

/// Finds the instances whose history records that they wait for the post-notification of a task.
pub(super) fn find_owed(cluster: &Cluster, clone: RscIdx, task: &Task) -> OwedNotifications {
    let mut owed = OwedNotifications::default();
    let is_missed = mutant::active("CLAIM-10/remove")
        || mutant::active("CLAIM-10/weaken") && *task != Task::Promote;
    if cluster.owed_notifications.is_empty() || is_missed {
        return owed;
    }
    let mut instances = Vec::new();
    collect_primitives(cluster, clone, &mut instances);
    // The stop of a promoted instance is announced only after its demotion. If its node was cut
    // off, it may have stopped before that.
    let may_follow_demotion = *task == Task::Stop && cluster[clone].is(RscFlags::PROMOTABLE);
    // [CLAIM-13] A node's name does not show which instance of a unique clone has run there.
    let reports_missed_stops = *task == Task::Stop && !cluster[clone].is(RscFlags::UNIQUE);
    let has_stopped = |node: &NodeIdx| !subjects_on(cluster, &instances, *node, task).is_empty();
    // An announcement concerns all members of a cloned group, a missed stop only the receiver's.
    let (mut announced, mut missed_stops) = (BTreeSet::new(), BTreeSet::new());
    for (node, history) in &cluster.owed_notifications {
        let is_receiver = |rsc: &&RscIdx| {
            let resource = &cluster[**rsc];
            [&resource.id, &resource.def.id].map(Some).contains(&history.id.as_ref())
                && can_be_notified(cluster, **rsc, *node)
        };
        let (mut awaited, mut missed) = (Vec::new(), Vec::new());
        for notification in history.owed_notifications() {
            let nodes = notification.nodes.split_whitespace();
            let nodes = nodes.filter_map(|name| cluster.node_named(name));
            if notification.task == *task {
                awaited.extend(nodes);
            } else if notification.task == Task::Demote && may_follow_demotion {
                awaited.extend(nodes.filter(has_stopped));
            } else if notification.task == Task::Stopped && reports_missed_stops {
                // An absent node may still run its instance.
                missed.extend(nodes.filter(|it| cluster[*it].online).filter(has_stopped));
            } else if notification.task == Task::Stonith && *task == Task::Stop {
                missed.extend(nodes.filter(has_stopped));
            }
        }
        let is_owed = !awaited.is_empty() || !missed.is_empty();
        if let Some(rsc) = instances.iter().find(is_receiver).filter(|_| is_owed) {
            owed.receivers.push((*rsc, *node));
            announced.extend(awaited);
            missed_stops.extend(missed.into_iter().map(|it| (it, &*cluster[*rsc].def.id)));
        }
    }
    owed.subjects = find_subjects(cluster, &instances, task, &announced, missed_stops);
    if owed.subjects.is_empty() {
        return OwedNotifications::default();
    }
    for &rsc in instances.iter().filter(|_| *task == Task::Start) {
        let is_pending = cluster[rsc].pending_task.as_ref() == Some(task);
        let start = cluster.latest_action(rsc, task, cluster[rsc].assigned_node());
        if let Some(start) = start.filter(|it| is_pending && belongs_in_graph(cluster, *it)) {
            owed.subjects.push((rsc, cluster.actions[start].node));
            owed.repeated_starts.push(start);
        }
    }
    // If an instance that executed the task is itself still waiting, the action may have outlived
    // its controller, and the other instances may have been notified before it completed. All
    // active instances are then notified again.
    let is_waiting = |(rsc, _): &(RscIdx, _)| owed.receivers.iter().any(|(it, _)| it == rsc);
    if owed.subjects.iter().any(is_waiting) {
        let active =
            instances.iter().flat_map(|rsc| cluster[*rsc].running_on.iter().map(|it| (*rsc, *it)));
        owed.receivers =
            active.filter(|(rsc, node)| can_be_notified(cluster, *rsc, *node)).collect();
    }
    owed
}

/// The instances on which a task has taken effect, among all members on the `announced` nodes and
/// the given members on other nodes. Each member of a cloned group has its own state on a node.
fn find_subjects<'a>(
    cluster: &'a Cluster,
    instances: &[RscIdx],
    task: &Task,
    announced: &BTreeSet<NodeIdx>,
    mut candidates: BTreeSet<(NodeIdx, &'a str)>,
) -> Vec<(RscIdx, Option<NodeIdx>)> {
    let mut members: BTreeMap<&str, Vec<RscIdx>> = BTreeMap::new();
    instances.iter().for_each(|rsc| members.entry(&cluster[*rsc].def.id).or_default().push(*rsc));
    for node in announced {
        candidates.extend(members.keys().map(|member| (*node, *member)));
    }
    let subjects = |(node, member)| {
        let all = subjects_on(cluster, &members[member], node, task);
        all.into_iter().map(move |rsc| (rsc, Some(node)))
    };
    candidates.into_iter().flat_map(subjects).collect()
}

fn can_be_notified(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> bool {
    let resource = &cluster[rsc];
    resource.running_on.contains(&node)
        && resource.is(RscFlags::MANAGED)
        && !resource.is(RscFlags::FAILED)
        && !cluster[node].unclean
}

/// The instances on `node` on which `task` has taken effect. A node can have several instances of
/// a unique clone, and their histories show which ones the latest transition has stopped.
fn subjects_on(cluster: &Cluster, instances: &[RscIdx], node: NodeIdx, task: &Task) -> Vec<RscIdx> {
    let stops = instances.iter().filter(|_| *task == Task::Stop);
    let stops = stops.filter_map(|rsc| Some((*rsc, unique_stop(cluster, *rsc, node)?)));
    let Some((_, latest)) = stops.clone().max_by_key(|(_, stop)| stop.last_change) else {
        return Vec::from_iter(subject_on(cluster, instances, node, task));
    };
    stops.filter(|(_, stop)| transition_of(stop) == transition_of(latest)).map(|it| it.0).collect()
}

/// The number of the transition that has requested an action, and the ID of its DC.
fn transition_of(entry: &HistoryEntry) -> Option<(i64, &str)> {
    let (_, number, _, dc) = parse_transition_key(key_of_magic(entry.magic()?)?)?;
    Some((number, dc))
}

/// The instance on `node` on which `task` has taken effect. `None` if the task never ran there, or
/// is still pending.
fn subject_on(
    cluster: &Cluster,
    instances: &[RscIdx],
    node: NodeIdx,
    task: &Task,
) -> Option<RscIdx> {
    let mut instances = instances.iter().copied();
    let Some(active) = instances.clone().find(|rsc| cluster[*rsc].running_on.contains(&node))
    else {
        // A stopped anonymous instance is not tied to a node, so any inactive instance can
        // represent it.
        let inactive = instances.clone().find(|rsc| cluster[*rsc].running_on.is_empty());
        return inactive
            .or(instances.next_back())
            .filter(|_| matches!(task, Task::Stop | Task::Demote));
    };
    let is_promoted = cluster[active].role == Role::Promoted;
    let has_effect = match task {
        Task::Start => true,
        Task::Promote => is_promoted,
        Task::Demote => !is_promoted,
        _ => false,
    };
    let is_settled = cluster[active].pending_task.as_ref() != Some(task);
    (has_effect && is_settled).then_some(active)
}

/// The stop of a unique clone's instance on a node, unless it is active there again.
fn unique_stop(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> Option<&HistoryEntry> {
    if !cluster.is_unique_clone(cluster.uber_parent(rsc)) || cluster[rsc].running_on.contains(&node)
    {
        return None;
    }
    (cluster.histories.for_resource(&cluster[node].name, &cluster[rsc].id))
        .flat_map(RscHistory::entries)
        .map(|entry| &cluster.histories[entry])
        .find(|entry| entry.task == Some(Task::Stop) && entry.last_change.is_some())
}

fn collect_primitives(cluster: &Cluster, rsc: RscIdx, into: &mut Vec<RscIdx>) {
    into.extend(cluster[rsc].children.is_empty().then_some(rsc));
    cluster[rsc].children.iter().for_each(|child| collect_primitives(cluster, *child, into));
}
