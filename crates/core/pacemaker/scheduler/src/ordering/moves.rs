//! [SCHED-80] Keeps a healthy resource running until the fencing that its next start waits for.
//!
//! A stop does not wait for a fencing by itself. If that fencing fails, a resource that only had to
//! move would stay down.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, ResourceKind, RscFlags, RscIdx};

use super::implied::{dependent_actions, graph_actions};
use crate::common::graph_filter::belongs_in_graph;
use crate::common::resources::{lineage, primitives};
use crate::constraints::Colocations;

/// The healthy primitives, alone or in a group, that their node could keep. Assignment adds the
/// scores of colocations to those of bans, so this must be called before it.
pub(crate) fn resources_that_may_stay(cluster: &Cluster) -> BTreeSet<RscIdx> {
    let may_stay = |rsc: &RscIdx| {
        let [node] = cluster[*rsc].running_on[..] else { return false };
        let is_usable = |it: RscIdx| {
            cluster[it].allowed.get(node).is_some_and(|it| cluster.is_usable(node, it))
        };
        let kind = cluster[cluster.uber_parent(*rsc)].kind();
        matches!(kind, ResourceKind::Primitive | ResourceKind::Group)
            && !cluster[*rsc].is(RscFlags::FAILED)
            && lineage(cluster, *rsc).all(is_usable)
    };
    if !cluster.verdict.is_planned {
        return BTreeSet::new();
    }
    primitives(cluster).into_iter().filter(may_stay).collect()
}

/// Orders the stops of the resources in `may_stay` after each fencing that their starts wait for,
/// unless that would hold up an action that can run without the fencing.
pub(super) fn order_moves_after_fencing(
    cluster: &mut Cluster,
    colocations: &Colocations,
    may_stay: &BTreeSet<RscIdx>,
) {
    let is_fencing = |idx: &ActionIdx| {
        let action = &cluster.actions[*idx];
        action.task == Task::Stonith
            && action.meta("stonith_action") != Some("on")
            && !action.is(ActionFlags::PSEUDO)
            && belongs_in_graph(cluster, *idx)
    };
    for fencing in Vec::from_iter(cluster.actions.latest_first().filter(is_fencing)) {
        let waiting = actions_after(cluster, fencing);
        let start_waits = |rsc: &RscIdx| {
            graph_actions(cluster, *rsc, &Task::Start).iter().any(|it| waiting.contains(it))
        };
        let moving = may_stay.iter().copied().filter(start_waits);
        let stops: BTreeSet<ActionIdx> = moving
            .filter(|rsc| meets_colocations(cluster, colocations, *rsc))
            .flat_map(|rsc| graph_actions(cluster, rsc, &Task::Stop))
            .collect();
        let urgent = urgent_actions(cluster, colocations, &waiting, &stops);
        for stop in stops.difference(&urgent).filter(|it| !waiting.contains(it)) {
            cluster.actions.order(fencing, *stop, OrderingFlags::ORDERED);
        }
    }
}

/// The actions of the graph that wait for `first`, directly or through others.
fn actions_after(cluster: &Cluster, first: ActionIdx) -> BTreeSet<ActionIdx> {
    let (mut found, mut worklist) = (BTreeSet::new(), vec![first]);
    let same_node_only =
        OrderingFlags::IF_ON_SAME_NODE_OR_TARGET | OrderingFlags::IF_REQUIRED_ON_SAME_NODE;
    while let Some(idx) = worklist.pop() {
        let action = &cluster.actions[idx];
        let edges = action.after.iter().filter(|edge| {
            let is_same_node = cluster.actions[edge.action].node == action.node;
            !edge.relation.is_empty() && (is_same_node || !edge.relation.intersects(same_node_only))
        });
        let next = edges.map(|edge| edge.action);
        worklist.extend(next.filter(|it| belongs_in_graph(cluster, *it) && found.insert(*it)));
    }
    found
}

/// Whether an active resource is on a node with each resource that it must run with, and on none
/// with a resource that it must avoid.
fn meets_colocations(cluster: &Cluster, colocations: &Colocations, rsc: RscIdx) -> bool {
    let is_beside = |other: RscIdx| {
        cluster[rsc].running_on.iter().any(|it| cluster[other].running_on.contains(it))
    };
    let is_own = |named: RscIdx| lineage(cluster, rsc).any(|it| it == named);
    colocations.iter().filter(|it| it.score.abs() >= INFINITY).all(|it| match it.score > 0 {
        true => !is_own(it.dependent) || is_beside(it.primary),
        false if is_own(it.dependent) => !is_beside(it.primary),
        false => !is_own(it.primary) || !is_beside(it.dependent),
    })
}

/// The actions that must not be delayed: the real ones that do not wait for the fencing, each stop
/// or demotion except `stops`, and whatever these wait for. The fencing is one of them, so no loop
/// can arise. A resource that must run with one that stops is not delayed either.
fn urgent_actions(
    cluster: &Cluster,
    colocations: &Colocations,
    waiting: &BTreeSet<ActionIdx>,
    stops: &BTreeSet<ActionIdx>,
) -> BTreeSet<ActionIdx> {
    let ends_a_role = |idx: ActionIdx| {
        let action = &cluster.actions[idx];
        matches!(action.task, Task::Stop | Task::Demote)
            && action.rsc.is_some_and(|rsc| cluster[rsc].kind() == ResourceKind::Primitive)
    };
    let is_urgent = |idx: &ActionIdx| {
        let is_free = !cluster.actions[*idx].is(ActionFlags::PSEUDO) && !waiting.contains(idx);
        belongs_in_graph(cluster, *idx) && !stops.contains(idx) && (is_free || ends_a_role(*idx))
    };
    let mut worklist = Vec::from_iter(cluster.actions.latest_first().filter(is_urgent));
    let mut found = BTreeSet::from_iter(worklist.iter().copied());
    while let Some(action) = worklist.pop() {
        let mut next = Vec::from_iter(cluster.actions[action].before.iter().map(|it| it.action));
        if ends_a_role(action) {
            next.extend(dependent_actions(cluster, colocations, action, &Task::Stop));
        }
        next.retain(|it| belongs_in_graph(cluster, *it) && found.insert(*it));
        worklist.extend(next);
    }
    found
}
