//! Orders that a constraint implies only in a particular situation. They apply to an input from the
//! planner. An edge that would close a loop is omitted.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use super::order_unless_loop;
use super::roles::{has_role, primitives_in_role, resource_and_role};
use crate::common::graph_filter::belongs_in_graph;
use crate::common::resources::{lineage, primitives};
use crate::constraints::{ColocationLists, Colocations, Orderings};

/// [SCHED-67] Makes whatever waits for a demotion wait for the instance's stop, if that demotion has
/// failed. The instance counts as unpromoted, but may hold the promoted role until it has stopped.
/// So may the primitive of a lost replica, until its container has stopped.
pub(super) fn order_after_failed_demotions(cluster: &mut Cluster, orderings: &Orderings) {
    for rsc in primitives(cluster) {
        let has_failed = cluster[rsc].flags.contains(RscFlags::FAILED | RscFlags::DEMOTION_FAILED);
        let Some(stopping) = container_of_lost_promoted(cluster, rsc).or(has_failed.then_some(rsc))
        else {
            continue;
        };
        let is_demotion = |first| lineage(cluster, rsc).any(|it| first == (it, Role::Promoted));
        let waiting = orderings
            .iter()
            .filter(|it| it.is_dependency && resource_and_role(&it.first).is_some_and(is_demotion))
            .filter_map(|it| Some(graph_actions(cluster, it.then.rsc?, it.then.task.as_ref()?)));
        let waiting: Vec<ActionIdx> = waiting.flatten().collect();
        for stop in graph_actions(cluster, stopping, &Task::Stop) {
            waiting.iter().for_each(|then| order_unless_loop(cluster, stop, *then));
        }
    }
}

/// [SCHED-125] Makes the implied demotion of a lost replica wait for the fencing of its host, so that
/// the other replicas are not notified of it earlier.
pub(super) fn order_lost_demotions_after_fencing(cluster: &mut Cluster) {
    for rsc in primitives(cluster) {
        let Some(container) = container_of_lost_promoted(cluster, rsc) else { continue };
        for host in cluster[container].running_on.clone() {
            let Some(fencing) = cluster.fencing_of(host) else { continue };
            for demote in graph_actions(cluster, rsc, &Task::Demote) {
                order_unless_loop(cluster, fencing, demote);
            }
        }
    }
}

/// The container of a bundle's promoted instance, if that replica is to be fenced.
fn container_of_lost_promoted(cluster: &Cluster, rsc: RscIdx) -> Option<RscIdx> {
    let is_promoted = cluster[rsc].role == Role::Promoted && cluster.is_bundled(rsc);
    let is_lost = |node: NodeIdx| cluster[node].unclean || cluster[node].remote_requires_reset;
    let guest = cluster[rsc].running_on.first().filter(|it| is_promoted && is_lost(**it))?;
    cluster.guest_container(*guest)
}

/// [SCHED-109] Makes a prerequisite that lacks its role wait until its dependents have left theirs.
/// Once it has the role, nothing shows that they are from before, so an abort would end their restart.
pub(super) fn order_returns_after_dependents(cluster: &mut Cluster, orderings: &Orderings) {
    let reversed = orderings.iter().filter(|order| order.is_dependency);
    for ((dependent, role), (prerequisite, needed)) in
        reversed.filter_map(|it| resource_and_role(&it.first).zip(resource_and_role(&it.then)))
    {
        let enters = if needed == Role::Promoted { Task::Promote } else { Task::Start };
        let returns = graph_actions(cluster, prerequisite, &enters);
        if returns.is_empty() || has_role(cluster, prerequisite, needed) {
            continue;
        }
        let leaves = if role == Role::Promoted { Task::Demote } else { Task::Stop };
        for rsc in primitives_in_role(cluster, dependent, role) {
            let mut firsts = graph_actions(cluster, rsc, &leaves);
            firsts.retain(|idx| !cluster.actions[*idx].is(ActionFlags::PSEUDO));
            for first in firsts {
                returns.iter().for_each(|then| order_unless_loop(cluster, first, *then));
            }
        }
    }
}

/// [SCHED-69] Makes a start wait for an unfencing, if the resource must run with one whose start
/// waits for it. After a failed unfencing, the dependent would otherwise run alone.
pub(super) fn order_dependents_after_unfencing(cluster: &mut Cluster, colocations: &Colocations) {
    for unfence in cluster.actions.latest_first() {
        let action = &cluster.actions[unfence];
        if action.task != Task::Stonith
            || action.meta("stonith_action") != Some("on")
            || !belongs_in_graph(cluster, unfence)
        {
            continue;
        }
        let (mut worklist, mut seen, mut added) = (vec![unfence], BTreeSet::new(), Vec::new());
        while let Some(first) = worklist.pop() {
            let action = &cluster.actions[first];
            let waiting = action.after.iter().map(|it| it.action);
            worklist
                .extend(waiting.filter(|it| belongs_in_graph(cluster, *it) && seen.insert(*it)));
            if action.task == Task::Start && action.node.is_some() {
                let mut starts = dependent_starts(cluster, colocations, first);
                starts.retain(|it| seen.insert(*it));
                added.extend(&starts);
                worklist.extend(starts);
            }
        }
        added.into_iter().for_each(|start| order_unless_loop(cluster, unfence, start));
    }
}

/// The starts on the same node of the resources that must run with the one that `start` starts.
fn dependent_starts(
    cluster: &Cluster,
    colocations: &Colocations,
    start: ActionIdx,
) -> Vec<ActionIdx> {
    let action = &cluster.actions[start];
    let lists = ColocationLists::new(cluster, colocations);
    let mut dependents: Vec<RscIdx> = (action.rsc.into_iter())
        .flat_map(|rsc| lineage(cluster, rsc))
        .flat_map(|rsc| lists.with_this(rsc))
        .map(|index| &colocations[index])
        .filter(|it| it.score >= INFINITY && it.dependent_role != Role::Promoted)
        .map(|it| it.dependent)
        .collect();
    let mut starts = Vec::new();
    while let Some(rsc) = dependents.pop() {
        dependents.extend(&cluster[rsc].children);
        starts.extend(graph_actions(cluster, rsc, &Task::Start));
    }
    starts.retain(|idx| cluster.actions[*idx].node == action.node);
    starts
}

/// A resource's own actions with this task that will be in the graph.
pub(super) fn graph_actions(cluster: &Cluster, rsc: RscIdx, task: &Task) -> Vec<ActionIdx> {
    let all = cluster[rsc].actions.iter().copied();
    all.filter(|idx| cluster.actions[*idx].task == *task && belongs_in_graph(cluster, *idx))
        .collect()
}
