//! [SCHED-141] Stops or demotes the resources of a lost ticket although a fencing has failed.
//!
//! Such an action can wait for the fencing of another node, on which an instance of its clone or a
//! dependent is active. Meanwhile, another site may get the ticket.

use std::collections::BTreeSet;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags};

use super::moves::{actions_after, fencings};
use crate::common::graph_filter::{belongs_in_graph, input_belongs_in_graph};
use crate::constraints::TicketConstraints;

/// The graph would omit a plain order after the stop of a group or clone that could migrate.
const INHERITED: OrderingFlags =
    OrderingFlags::ORDERED.union(OrderingFlags::FIRST_IMPLIES_THEN_GRAPHED);

/// Releases those stops and demotions, and the ones that must precede them on reachable nodes. All
/// other actions keep waiting.
pub(super) fn release_from_failed_fencings(cluster: &mut Cluster, tickets: &TicketConstraints) {
    if cluster.verdict.failed_fencings.is_empty() {
        return;
    }
    let has_failed = |idx: &ActionIdx| {
        cluster.actions[*idx].node.is_some_and(|node| {
            cluster[node].unclean
                && cluster
                    .verdict
                    .failed_fencings
                    .contains(&cluster[node].name.to_ascii_lowercase())
        })
    };
    let all =
        Vec::from_iter(fencings(cluster).into_iter().map(|it| (it, actions_after(cluster, it))));
    let failed = all.iter().filter(|(fencing, _)| has_failed(fencing));
    let waiting: BTreeSet<ActionIdx> =
        failed.flat_map(|(fencing, after)| after.iter().chain([fencing])).copied().collect();
    let is_urgent = |idx: &ActionIdx| {
        let action = &cluster.actions[*idx];
        action.rsc.is_some_and(|rsc| tickets.is_lost_by(rsc))
            && matches!(action.task, Task::Stop | Task::Demote)
            && can_precede_fencing(cluster, *idx)
    };
    let mut worklist = Vec::from_iter(waiting.iter().copied().filter(is_urgent));
    if worklist.is_empty() {
        return;
    }
    let mut released = BTreeSet::new();
    while let Some(then) = worklist.pop() {
        if released.insert(then) {
            worklist.extend(bypass_inputs(cluster, then, &waiting));
        }
    }
    for (fencing, after) in all {
        for then in after.difference(&released) {
            cluster.actions.order(fencing, *then, OrderingFlags::ORDERED);
        }
    }
}

/// Replaces each input of `then` that needs the fencing with the inputs of that action. Returns the
/// remaining inputs that are `waiting`.
fn bypass_inputs(
    cluster: &mut Cluster,
    then: ActionIdx,
    waiting: &BTreeSet<ActionIdx>,
) -> Vec<ActionIdx> {
    let (mut worklist, mut skipped, mut kept) = (vec![then], BTreeSet::new(), BTreeSet::new());
    while let Some(idx) = worklist.pop() {
        for input in 0..cluster.actions[idx].before.len() {
            if !input_belongs_in_graph(cluster, idx, input) {
                continue;
            }
            let first = cluster.actions[idx].before[input].action;
            if waiting.contains(&first) && !can_precede_fencing(cluster, first) {
                // The inputs of a fencing, probe or start are no dependents that must stop first.
                let is_followed = !matches!(
                    cluster.actions[first].task,
                    Task::Stonith | Task::Monitor | Task::Start | Task::MigrateFrom
                );
                worklist.extend((skipped.insert(first) && is_followed).then_some(first));
            } else if belongs_in_graph(cluster, first) {
                kept.insert(first);
            }
        }
    }
    for input in &mut cluster.actions[then].before {
        if skipped.contains(&input.action) {
            input.relation = OrderingFlags::empty();
        }
    }
    for first in &kept {
        cluster.actions.order_fully(*first, then, INHERITED);
    }
    kept.intersection(waiting).copied().collect()
}

/// Whether an action prepares or executes a stop or demotion, and presumes nothing about an unclean
/// node.
fn can_precede_fencing(cluster: &Cluster, idx: ActionIdx) -> bool {
    let action = &cluster.actions[idx];
    let is_of_collective = action.rsc.is_some_and(|rsc| !cluster[rsc].children.is_empty());
    // The stop of a migrating resource must follow its migration.
    let is_executed = !action.flags.intersects(ActionFlags::PSEUDO | ActionFlags::MIGRATABLE)
        && action.node.is_some_and(|node| cluster[node].online && !cluster[node].unclean);
    let takes_down = matches!(action.task, Task::Stop | Task::Demote | Task::Cancel)
        || ["pre_notify_stop_0", "pre_notify_demote_0"].iter().any(|it| action.key.ends_with(it));
    takes_down && (is_of_collective || is_executed)
}
