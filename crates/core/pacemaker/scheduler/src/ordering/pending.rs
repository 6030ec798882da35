//! [SCHED-15] Makes dependents wait for a start that an earlier transition left pending.
//!
//! A graph can wait only for its own actions, so it repeats the pending one. The executor runs
//! the repetition after the original.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, RscIdx};

use super::implied::graph_actions;
use super::order_unless_loop;
use crate::common::graph_filter::{belongs_in_graph, is_only_serialized};
use crate::common::resources::lineage;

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
            if cluster.verdict.is_planned {
                precede_serialized_starts(cluster, rsc, start);
            }
        }
    }
}

/// [SCHED-29] Reverses the `Serialize` orders before a start that has begun already.
fn precede_serialized_starts(cluster: &mut Cluster, rsc: RscIdx, start: ActionIdx) {
    let owners = lineage(cluster, rsc).filter(|it| *it != rsc);
    let parents = owners.filter_map(|it| cluster.latest_action(it, &Task::Start, None));
    for then in Vec::from_iter(parents.chain([start])) {
        for input in cluster.actions[then].before.clone() {
            let first = &cluster.actions[input.action];
            let is_start = is_only_serialized(input.relation, &first.task)
                && matches!(first.task, Task::Start | Task::Running);
            let Some(other) = first.rsc.filter(|_| is_start) else { continue };
            cluster.actions[then].before.retain(|it| it.action != input.action);
            cluster.actions[input.action].after.retain(|it| it.action != then);
            for later in graph_actions(cluster, other, &Task::Start) {
                order_unless_loop(cluster, start, later);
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
