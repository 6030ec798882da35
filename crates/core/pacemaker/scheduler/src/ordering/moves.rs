//! [SCHED-80] Keeps a healthy resource running and monitored until the fencing or unfencing that
//! its next start or promotion waits for.
//!
//! A stop does not wait for a fencing by itself. If that fencing fails, a resource that only had to
//! move would stay down.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags, RscIdx,
};

use super::implied::graph_actions;
use crate::assignment::colocation::{attr_for, same_attr_value};
use crate::common::graph_filter::belongs_in_graph;
use crate::common::resources::{lineage, primitives};
use crate::constraints::{Colocation, Colocations};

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
    let is_stopped = |rsc: &RscIdx| !graph_actions(cluster, *rsc, &Task::Stop).is_empty();
    let stopped = Vec::from_iter(may_stay.iter().copied().filter(is_stopped));
    if stopped.is_empty() {
        return;
    }
    for fencing in fencings(cluster) {
        let waiting = actions_after(cluster, fencing);
        let start_waits = |rsc: &RscIdx| {
            graph_actions(cluster, *rsc, &Task::Start).iter().any(|it| waiting.contains(it))
        };
        let moving = stopped.iter().copied().filter(start_waits);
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

/// [SCHED-137] Keeps an instance's monitor active until each fencing that its promotion or demotion
/// waits for has succeeded.
pub(super) fn order_cancellations_after_fencing(cluster: &mut Cluster) {
    // Following each unfencing through the graph would slow down the start of a large cluster.
    if cluster.actions.latest_first().all(|idx| cluster.actions[idx].task != Task::Cancel) {
        return;
    }
    for fencing in fencings(cluster) {
        let waiting = actions_after(cluster, fencing);
        let changes_role =
            |idx: &&ActionIdx| matches!(cluster.actions[**idx].task, Task::Promote | Task::Demote);
        let inputs = waiting
            .iter()
            .filter(changes_role)
            .flat_map(|it| &cluster.actions[*it].before)
            .map(|it| it.action);
        let can_wait = |idx: &ActionIdx| {
            cluster.actions[*idx].task == Task::Cancel
                && actions_after(cluster, *idx).is_subset(&waiting)
        };
        for cancel in Vec::from_iter(inputs.filter(can_wait)) {
            cluster.actions.order(fencing, cancel, OrderingFlags::ORDERED);
        }
    }
}

/// The fencings and unfencings that a fence device executes.
pub(super) fn fencings(cluster: &Cluster) -> Vec<ActionIdx> {
    let is_fencing = |idx: &ActionIdx| {
        let action = &cluster.actions[*idx];
        action.task == Task::Stonith
            && !action.is(ActionFlags::PSEUDO)
            && belongs_in_graph(cluster, *idx)
    };
    cluster.actions.latest_first().filter(is_fencing).collect()
}

/// The actions of the graph that wait for `first`, directly or through others.
pub(super) fn actions_after(cluster: &Cluster, first: ActionIdx) -> BTreeSet<ActionIdx> {
    let (mut found, mut worklist) = (BTreeSet::new(), vec![first]);
    let same_node_only =
        OrderingFlags::IF_ON_SAME_NODE_OR_TARGET | OrderingFlags::IF_REQUIRED_ON_SAME_NODE;
    while let Some(idx) = worklist.pop() {
        let action = &cluster.actions[idx];
        let edges = action.after.iter().filter(|edge| {
            let then = &cluster.actions[edge.action];
            // An order between two nodes is disabled only in the later action's copy.
            let is_disabled = edge.relation.contains(OrderingFlags::IF_ON_SAME_NODE)
                && then.before.iter().all(|it| it.action != idx || it.relation.is_empty());
            !edge.relation.is_empty()
                && !is_disabled
                && (then.node == action.node || !edge.relation.intersects(same_node_only))
        });
        let next = edges.map(|edge| edge.action);
        worklist.extend(next.filter(|it| belongs_in_graph(cluster, *it) && found.insert(*it)));
    }
    found
}

/// Whether two nodes are the same location for a colocation.
fn is_same_location(cluster: &Cluster, colocation: &Colocation, nodes: [NodeIdx; 2]) -> bool {
    let value = |node| attr_for(cluster, colocation.dependent, node, &colocation.attribute, false);
    same_attr_value(value(nodes[0]), value(nodes[1]))
}

/// The nodes on which a resource is active in this role.
fn nodes_in_role(cluster: &Cluster, rsc: RscIdx, role: Role) -> Vec<NodeIdx> {
    let resource = &cluster[rsc];
    if !resource.children.is_empty() {
        return resource.children.iter().flat_map(|it| nodes_in_role(cluster, *it, role)).collect();
    }
    let has_role = !matches!(role, Role::Promoted | Role::Unpromoted) || resource.role == role;
    if has_role { resource.running_on.clone() } else { Vec::new() }
}

/// Whether an active resource meets its mandatory colocations where it is.
fn meets_colocations(cluster: &Cluster, colocations: &Colocations, rsc: RscIdx) -> bool {
    let is_own = |named: RscIdx| lineage(cluster, rsc).any(|it| it == named);
    colocations.iter().filter(|it| it.score.abs() >= INFINITY).all(|it| {
        let is_beside = |other: RscIdx, role: Role| {
            let is_here = |node| is_same_location(cluster, it, [node, cluster[rsc].running_on[0]]);
            nodes_in_role(cluster, other, role).into_iter().any(is_here)
        };
        if is_own(it.dependent) {
            is_beside(it.primary, it.primary_role) == (it.score > 0)
        } else {
            it.score > 0 || !is_own(it.primary) || !is_beside(it.dependent, it.dependent_role)
        }
    })
}

/// Whether an action stops or demotes a primitive.
fn ends_a_role(cluster: &Cluster, idx: ActionIdx) -> bool {
    let action = &cluster.actions[idx];
    matches!(action.task, Task::Stop | Task::Demote)
        && action.rsc.is_some_and(|rsc| cluster[rsc].kind() == ResourceKind::Primitive)
}

/// Whether an action ends a role that the resource's dependents have already lost: it has failed, or
/// its node is being fenced. A lost instance does not count while its clone has one on a healthy node.
fn ends_a_lost_role(cluster: &Cluster, idx: ActionIdx) -> bool {
    let action = &cluster.actions[idx];
    let Some(rsc) = action.rsc.filter(|_| ends_a_role(cluster, idx)) else { return false };
    if !action.is(ActionFlags::PSEUDO) {
        return cluster[rsc].is(RscFlags::FAILED);
    }
    let top = &cluster[cluster.uber_parent(rsc)];
    let has_spare = top.kind() == ResourceKind::Clone
        && top.running_on.iter().any(|node| cluster.is_available(*node));
    action.task == Task::Demote || !has_spare
}

/// Those of `stops` whose resources must run with the one that `idx` stops or demotes.
fn dependent_stops(
    cluster: &Cluster,
    colocations: &Colocations,
    idx: ActionIdx,
    stops: &BTreeSet<ActionIdx>,
) -> Vec<ActionIdx> {
    let is_part_of = |action: ActionIdx, named: RscIdx| {
        cluster.actions[action].rsc.is_some_and(|rsc| lineage(cluster, rsc).any(|it| it == named))
    };
    let mandatory = colocations.iter().filter(|it| it.score >= INFINITY);
    let dependents = mandatory.filter(|it| is_part_of(idx, it.primary)).flat_map(|colocation| {
        stops.iter().copied().filter(move |stop| {
            let nodes = cluster.actions[idx].node.zip(cluster.actions[*stop].node);
            is_part_of(*stop, colocation.dependent)
                && nodes.is_some_and(|it| is_same_location(cluster, colocation, it.into()))
        })
    });
    dependents.collect()
}

/// The actions that must not be delayed: the real ones that do not wait for the fencing, except
/// `stops`, those that end a lost role, and whatever these need. The fencing is one of them, so no
/// loop can arise.
fn urgent_actions(
    cluster: &Cluster,
    colocations: &Colocations,
    waiting: &BTreeSet<ActionIdx>,
    stops: &BTreeSet<ActionIdx>,
) -> BTreeSet<ActionIdx> {
    let is_urgent = |idx: &ActionIdx| {
        let is_free = !cluster.actions[*idx].is(ActionFlags::PSEUDO) && !waiting.contains(idx);
        belongs_in_graph(cluster, *idx)
            && !stops.contains(idx)
            && (is_free || ends_a_lost_role(cluster, *idx))
    };
    let owner = |idx: ActionIdx| cluster.actions[idx].rsc.map(|rsc| cluster.uber_parent(rsc));
    let mut worklist = Vec::from_iter(cluster.actions.latest_first().filter(is_urgent));
    let mut found = BTreeSet::from_iter(worklist.iter().copied());
    while let Some(idx) = worklist.pop() {
        // An action that waits anyway is not held up. Its dependents have lost a prerequisite.
        let inputs = cluster.actions[idx].before.iter().filter(|it| {
            !waiting.contains(&idx)
                || it.relation.contains(OrderingFlags::THEN_IMPLIES_FIRST)
                || owner(it.action) == owner(idx)
        });
        let mut next =
            Vec::from_iter(inputs.filter(|it| !it.relation.is_empty()).map(|it| it.action));
        if ends_a_role(cluster, idx) {
            next.extend(dependent_stops(cluster, colocations, idx, stops));
        }
        next.retain(|it| belongs_in_graph(cluster, *it) && found.insert(*it));
        worklist.extend(next);
    }
    found
}
