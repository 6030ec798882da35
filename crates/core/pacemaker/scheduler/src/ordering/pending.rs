//! [SCHED-15] Makes dependents wait for a start that an earlier transition left pending.
//!
//! A graph can wait only for its own actions, so it repeats the pending one. The executor runs
//! the repetition after the original.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, RscIdx};

use crate::common::graph_filter::belongs_in_graph;

/// Orders the dependents of a group or clone directly after a member's repeated start.
///
/// The repeated start is optional, because a required one would restart the resource. The graph
/// therefore omits the `running` pseudo-actions that the dependents would normally wait for.
pub(super) fn order_after_pending_starts(cluster: &mut Cluster) {
    if mutant::active("SCHED-15/remove") || mutant::active("SCHED-15/weaken") {
        return;
    }
    let repeated = ActionFlags::OPTIONAL | ActionFlags::ALWAYS_IN_GRAPH;
    for start in cluster.actions.latest_first() {
        let action = &cluster.actions[start];
        if let Some(rsc) = action.rsc.filter(|_| action.is(repeated) && action.task == Task::Start)
            && cluster[rsc].pending_task == Some(Task::Start)
            && belongs_in_graph(cluster, start)
        {
            for dependent in dependents_of_parents(cluster, rsc, start) {
                cluster.actions.order(start, dependent, OrderingFlags::ORDERED);
            }
        }
    }
}

/// The required actions that follow a start through optional pseudo-actions: the `running` of the
/// resource's ancestors, and those that stand for `clone-min` or `require-all=false`.
fn dependents_of_parents(cluster: &Cluster, rsc: RscIdx, start: ActionIdx) -> Vec<ActionIdx> {
    let (mut events, mut dependents) = (vec![start], Vec::new());
    let mut visited = 0;
    while let Some(&event) = events.get(visited) {
        visited += 1;
        for next in cluster.actions[event].after.iter().map(|related| related.action) {
            let action = &cluster.actions[next];
            let is_running_event = action.key.ends_with("_running_0")
                && action.rsc.is_some_and(|parent| cluster.is_inside(rsc, parent));
            if !action.is(ActionFlags::OPTIONAL) {
                dependents.extend((event != start).then_some(next));
            } else if (is_running_event || action.is(ActionFlags::MIN_RUNNABLE))
                && !events.contains(&next)
            {
                events.push(next);
            }
        }
    }
    dependents
}
