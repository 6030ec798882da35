//! Decides which actions, and which of their inputs, belong in the transition graph.
//!
//! The ordering phase uses the same rules to predict what the graph will contain.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, ResourceKind, RscFlags};

/// Relations that only order actions or show them in the graph, and never block one.
const ORDER_ONLY: OrderingFlags = OrderingFlags::ORDERED
    .union(OrderingFlags::THEN_IMPLIES_FIRST_GRAPHED)
    .union(OrderingFlags::FIRST_IMPLIES_THEN_GRAPHED);

/// [SCHED-29] Whether an edge comes only from a `Serialize` ordering, which keeps two actions from
/// overlapping but requires neither.
pub(crate) fn is_only_serialized(relation: OrderingFlags, first_task: &Task) -> bool {
    relation.difference(ORDER_ONLY) == OrderingFlags::SERIALIZE
        && !mutant::active("SCHED-29/remove")
        && !(mutant::active("SCHED-29/weaken") && *first_task == Task::Start)
}

/// Whether an action is required and runnable, and its node can execute it.
pub(crate) fn belongs_in_graph(cluster: &Cluster, idx: ActionIdx) -> bool {
    let action = &cluster.actions[idx];
    let optional = action.is(ActionFlags::OPTIONAL) && !action.is(ActionFlags::ALWAYS_IN_GRAPH);
    if !action.is(ActionFlags::RUNNABLE) || optional {
        return false;
    }
    let unmanaged = action.rsc.is_some_and(|rsc| !cluster[rsc].is(RscFlags::MANAGED));
    let once = action.meta("interval").is_none_or(|interval| interval == "0");
    if unmanaged && action.task != Task::Monitor && once {
        return false;
    }
    let of_cluster =
        [Task::Stonith, Task::DoShutdown].iter().any(|name| action.task.eq_ignore_case(name));
    if action.is(ActionFlags::PSEUDO) || of_cluster {
        return true;
    }
    let Some(node) = action.node else { return false };
    action.is(ActionFlags::ON_DC)
        || (cluster.is_guest(node) && !cluster[node].remote_requires_reset)
        || (cluster[node].online && !cluster[node].unclean)
}

/// Whether the graph has the edge at position `input` of an action's `before` list. As a side
/// effect, an edge that is limited to one node is permanently disabled if its condition is not met.
pub(crate) fn input_belongs_in_graph(cluster: &mut Cluster, idx: ActionIdx, input: usize) -> bool {
    let action = &cluster.actions[idx];
    let related = action.before[input];
    if related.in_graph {
        return true;
    }
    let other = &cluster.actions[related.action];
    let relation = related.relation;
    let runnable = other.is(ActionFlags::RUNNABLE);
    let migratable = other.is(ActionFlags::MIGRATABLE);
    let stops = other.key.ends_with("_stop_0");
    // [SCHED-64] This flag only limits an edge to a start that is not replaced by a migration.
    let mut order_only = ORDER_ONLY;
    let is_planned_start = cluster.verdict.is_planned && other.task == Task::Start;
    order_only.set(OrderingFlags::IF_FIRST_UNMIGRATABLE, is_planned_start);
    let blocks =
        !relation.difference(order_only).is_empty() && !is_only_serialized(relation, &other.task);
    let is_ignorable = !runnable
        && (!blocks
            || relation
                .intersects(OrderingFlags::MIN_RUNNABLE | OrderingFlags::UNMIGRATABLE_THEN_BLOCKS));
    let is_replaced_by_migration = migratable
        && (relation.contains(OrderingFlags::IF_FIRST_UNMIGRATABLE)
            || (relation == OrderingFlags::ORDERED && stops));
    if relation.is_empty()
        || is_ignorable
        || is_replaced_by_migration
        || is_abandoned_migration(cluster, idx, related.action)
    {
        return false;
    }
    let same = |one: Option<_>, two: Option<_>| one.is_some() && one == two;
    let optional = other.is(ActionFlags::OPTIONAL);
    if relation == OrderingFlags::IF_ON_SAME_NODE_OR_TARGET {
        let migrates = action.task == Task::MigrateTo;
        let keep = match action.rsc {
            Some(rsc) if migrates => same(other.node, cluster[rsc].assigned_node()),
            _ => same(other.node, action.node) && !optional,
        };
        return keep_input(cluster, idx, input, keep);
    }
    if relation == OrderingFlags::IF_REQUIRED_ON_SAME_NODE {
        let apart = other.node.is_some() && action.node.is_some() && other.node != action.node;
        return keep_input(cluster, idx, input, !apart && !optional);
    }
    let failed = other.rsc.filter(|rsc| {
        action.rsc != Some(*rsc)
            && cluster[*rsc].is(RscFlags::FAILED)
            && !cluster[*rsc].is(RscFlags::MANAGED)
    });
    let of_clone = action.rsc.is_some_and(|rsc| cluster[rsc].kind() == ResourceKind::Clone);
    if failed.is_some() && stops && of_clone {
        return false;
    }
    let graphed = ActionFlags::ALWAYS_IN_GRAPH | ActionFlags::ADDED_TO_GRAPH;
    !optional || other.flags.intersects(graphed) || belongs_in_graph(cluster, related.action)
}

/// Disables an edge unless `keep` is set, and returns `keep`.
fn keep_input(cluster: &mut Cluster, idx: ActionIdx, input: usize, keep: bool) -> bool {
    if !keep {
        cluster.actions[idx].before[input].relation = OrderingFlags::empty();
    }
    keep
}

/// [SCHED-24] Whether `then` is an action of a remote connection, and `first` is another resource's
/// migration that was replaced with a stop and a start. The edge can be omitted, because `then` is
/// also ordered after that stop.
fn is_abandoned_migration(cluster: &Cluster, then: ActionIdx, first: ActionIdx) -> bool {
    let (then, first) = (&cluster.actions[then], &cluster.actions[first]);
    let is_kept = mutant::active("SCHED-24/remove")
        || then.task == Task::Stop && mutant::active("SCHED-24/weaken");
    !first.is(ActionFlags::RUNNABLE)
        && first.task == Task::MigrateTo
        && then
            .rsc
            .is_some_and(|rsc| first.rsc != Some(rsc) && cluster[rsc].def.is_remote_connection())
        && !is_kept
}

/// Whether `begin` can be reached by following one input of an action backwards.
pub(crate) fn has_loop(
    cluster: &mut Cluster,
    begin: ActionIdx,
    idx: ActionIdx,
    input: usize,
) -> bool {
    leads_back(cluster, begin, idx, input, &mut std::collections::BTreeSet::new())
}

/// The recursive step of [`has_loop`]. `searched` keeps the search linear where many paths lead to
/// one action.
fn leads_back(
    cluster: &mut Cluster,
    begin: ActionIdx,
    idx: ActionIdx,
    input: usize,
    searched: &mut std::collections::BTreeSet<ActionIdx>,
) -> bool {
    let other = cluster.actions[idx].before[input].action;
    if cluster.actions[other].is(ActionFlags::DETECT_LOOP)
        || !input_belongs_in_graph(cluster, idx, input)
    {
        return false;
    }
    if other == begin {
        return true;
    }
    if !searched.insert(other) {
        return false;
    }
    cluster.actions[other].flags.insert(ActionFlags::DETECT_LOOP);
    let inputs = cluster.actions[other].before.len();
    let found = (0..inputs).rev().any(|input| leads_back(cluster, begin, other, input, searched));
    cluster.actions[other].flags.remove(ActionFlags::DETECT_LOOP);
    found
}
