//! Orders probes before the actions that their results could make unnecessary or wrong.

mod long_chains;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, ResourceKind, Role, RscIdx};

use self::long_chains::RestartChains;
use crate::common::resources::{compatible_instance, has_instances};
use crate::constraints::{ActionOrdering, Endpoint, Orderings};

/// Adds the edges from probes, except those that the returned chains add later.
pub(super) fn order_probes(cluster: &mut Cluster, orderings: &Orderings) -> RestartChains {
    let restarts = actions_that_lead_to_restarts(cluster);
    let mut chains = RestartChains::find(cluster, &restarts);
    for rsc in cluster.top_level.clone() {
        order_probes_before_starts(cluster, rsc, &restarts, &mut chains);
    }
    for order in orderings.iter() {
        order_probes_before_stops(cluster, order);
    }
    chains
}

/// For each action, whether [`order_before_restart`] can reach a stop or demotion from it. Without
/// this table, each probe in a long ordering chain would search the rest of the chain in vain.
fn actions_that_lead_to_restarts(cluster: &mut Cluster) -> Vec<bool> {
    let mut leads = vec![false; cluster.actions.len()];
    let all = cluster.actions.latest_first();
    let mut worklist: Vec<_> =
        all.filter(|idx| !inverse_actions(cluster, *idx).is_empty()).collect();
    while let Some(action) = worklist.pop() {
        if !std::mem::replace(&mut leads[action.index()], true) {
            worklist.extend(cluster.actions[action].before.iter().map(|edge| edge.action));
        }
    }
    leads
}

/// The stops that precede a primitive's start, or the demotions that precede its promotion.
fn inverse_actions(cluster: &mut Cluster, action: ActionIdx) -> Vec<ActionIdx> {
    let rsc =
        cluster.actions[action].rsc.filter(|rsc| cluster[*rsc].kind() == ResourceKind::Primitive);
    let mut found = match (rsc, &cluster.actions[action].task) {
        (Some(rsc), Task::Start) => cluster.actions_for(rsc, &Task::Stop, None),
        (Some(rsc), Task::Promote) => cluster.actions_for(rsc, &Task::Demote, None),
        _ => Vec::new(),
    };
    found.retain(|inverse| !cluster.actions[*inverse].is(ActionFlags::PSEUDO));
    found
}

fn order_probes_before_starts(
    cluster: &mut Cluster,
    rsc: RscIdx,
    restarts: &[bool],
    chains: &mut RestartChains,
) {
    if cluster[rsc].kind() != ResourceKind::Primitive {
        for child in cluster[rsc].children.clone() {
            order_probes_before_starts(cluster, child, restarts, chains);
        }
        return;
    }
    for probe in cluster.actions_for(rsc, &Task::Monitor, None) {
        let precedes_stops = !awaits_unfencing(cluster, probe);
        for idx in (0..cluster.actions[probe].after.len()).rev() {
            let after = cluster.actions[probe].after[idx];
            order_before_instances(cluster, probe, after.action, after.relation);
            if !precedes_stops
                || !restarts[after.action.index()]
                || chains.defer(cluster, probe, after.action)
            {
                continue;
            }
            let mut visited = Vec::new();
            order_before_restart(cluster, probe, after.action, &mut visited);
            for action in visited {
                cluster.actions[action].flags.remove(ActionFlags::DETECT_LOOP);
            }
        }
    }
}

/// An unrunnable probe blocks the starts of its clone's inactive instances.
fn order_before_instances(
    cluster: &mut Cluster,
    probe: ActionIdx,
    after: ActionIdx,
    relation: OrderingFlags,
) {
    let (Some(clone), Some(probed)) = (cluster.actions[after].rsc, cluster.actions[probe].rsc)
    else {
        return;
    };
    if cluster[clone].kind() <= ResourceKind::Group
        || cluster.actions[probe].is(ActionFlags::RUNNABLE)
        || relation.contains(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS)
        || cluster.uber_parent(probed) != clone
        || cluster.actions[after].task != Task::Start
    {
        return;
    }
    for idx in (0..cluster.actions[after].after.len()).rev() {
        let then = cluster.actions[after].after[idx].action;
        let Some(rsc) = cluster.actions[then].rsc else { continue };
        if cluster[rsc].running_on.is_empty()
            && cluster.uber_parent(rsc) == clone
            && cluster.actions[then].task == Task::Start
        {
            let relation = OrderingFlags::ORDERED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
            cluster.actions.order(probe, then, relation);
        }
    }
}

/// Orders a probe before the stops and demotions that `after` implies, directly or indirectly. The
/// probe may find the resource active, and then its dependents need not restart. `visited` collects
/// the actions whose `DETECT_LOOP` flag the caller must clear.
fn order_before_restart(
    cluster: &mut Cluster,
    probe: ActionIdx,
    after: ActionIdx,
    visited: &mut Vec<ActionIdx>,
) {
    let Some(probed) = cluster.actions[probe].rsc else { return };
    if cluster[probed].kind() != ResourceKind::Primitive
        || cluster.actions[probe].task != Task::Monitor
        || cluster.actions[after].is(ActionFlags::DETECT_LOOP)
    {
        return;
    }
    cluster.actions[after].flags.insert(ActionFlags::DETECT_LOOP);
    visited.push(after);
    let rsc = cluster.actions[after].rsc;
    if rsc != Some(probed) {
        for then in inverse_actions(cluster, after) {
            cluster.actions.order(probe, then, OrderingFlags::ORDERED);
        }
    }
    let mut interleaved = None;
    if let Some(rsc) = rsc
        && is_interleaved(cluster, rsc)
    {
        interleaved = Some(compatible_instance(cluster, probed, rsc, Role::Unknown, false));
    }
    for idx in (0..cluster.actions[after].after.len()).rev() {
        let next = cluster.actions[after].after[idx];
        let implies = next.relation.contains(OrderingFlags::FIRST_IMPLIES_THEN);
        if implies || is_followed_member(cluster, probed, rsc, next.action, interleaved) {
            order_before_restart(cluster, probe, next.action, visited);
        }
    }
}

fn is_interleaved(cluster: &Cluster, rsc: RscIdx) -> bool {
    has_instances(cluster, rsc) && is_true(cluster[rsc].meta("interleave"))
}

/// Whether the search continues from a group or clone to an action of one of its children. In an
/// interleaved clone, only the partner of the probed instance counts.
fn is_followed_member(
    cluster: &Cluster,
    probed: RscIdx,
    collective: Option<RscIdx>,
    member: ActionIdx,
    interleaved: Option<Option<RscIdx>>,
) -> bool {
    let (Some(collective), Some(member)) = (collective, cluster.actions[member].rsc) else {
        return false;
    };
    if cluster[collective].kind() < ResourceKind::Group
        || cluster[probed].parent == Some(collective)
        || cluster[member].kind() > ResourceKind::Group
        || cluster[member].parent != Some(collective)
    {
        return false;
    }
    match interleaved {
        Some(paired) => paired == Some(member),
        None => true,
    }
}

/// An action that is ordered after a resource's stop also waits for that resource's probes, which
/// may show that a stop is needed.
fn order_probes_before_stops(cluster: &mut Cluster, order: &ActionOrdering) {
    let (Some(first_rsc), then_rsc) = (order.first.rsc, order.then.rsc) else { return };
    if order.relation.is_empty() || Some(first_rsc) == then_rsc {
        return;
    }
    let stops = |end: &Endpoint| end.task == Some(Task::Stop);
    if order.then.task.is_none() || !stops(&order.first) {
        return;
    }
    let is_in_container = then_rsc.is_some() && cluster[first_rsc].container == then_rsc;
    if is_in_container && stops(&order.then) {
        return;
    }
    let mut relation = OrderingFlags::ORDERED;
    for kept in [OrderingFlags::IF_FIRST_UNMIGRATABLE, OrderingFlags::IF_ON_SAME_NODE] {
        if order.relation.contains(kept) {
            relation.insert(kept);
        }
    }
    if order.relation == OrderingFlags::IF_REQUIRED_ON_SAME_NODE
        || order.relation == OrderingFlags::IF_ON_SAME_NODE_OR_TARGET
    {
        relation = order.relation;
    }
    let mut probes = cluster.actions_for(first_rsc, &Task::Monitor, None);
    probes.retain(|probe| !awaits_unfencing(cluster, *probe));
    if probes.is_empty() {
        return;
    }
    let thens = match (order.then.action, then_rsc, order.then.task.as_ref()) {
        (Some(then), ..) => vec![then],
        (None, Some(rsc), Some(task)) => cluster.actions_for(rsc, task, None),
        _ => Vec::new(),
    };
    for probe in probes {
        for then in thens.iter().copied() {
            if waits_for_probe(cluster, probe, then) {
                cluster.actions.order(probe, then, relation);
            }
        }
    }
}

/// [SCHED-55] Whether a probe waits for a required unfencing. No stop waits for such a probe,
/// because the unfencing may never succeed.
fn awaits_unfencing(cluster: &Cluster, probe: ActionIdx) -> bool {
    let mut inputs = cluster.actions[probe].before.iter().map(|edge| &cluster.actions[edge.action]);
    cluster.verdict.is_planned
        && inputs.any(|input| {
            input.task == Task::Stonith
                && input.meta("stonith_action") == Some("on")
                && !input.is(ActionFlags::OPTIONAL)
        })
}

/// Whether `then` must wait for the probe. The unfencing of the probe's node and the shutdown of
/// another node need not.
fn waits_for_probe(cluster: &Cluster, probe: ActionIdx, then: ActionIdx) -> bool {
    let (probe, then) = (&cluster.actions[probe], &cluster.actions[then]);
    let same = probe.node.is_some() && probe.node == then.node;
    match then.task {
        Task::Stonith if same => {
            !then.meta("stonith_action").is_some_and(|op| op.eq_ignore_ascii_case("on"))
        }
        Task::DoShutdown => probe.node.is_none() || then.node.is_none() || same,
        _ => true,
    }
}
