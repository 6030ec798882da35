//! [SCHED-52] Plans directly for the placement that later transitions would end in.
//!
//! With capacities, optional colocations or dependents without influence, a resource's best node
//! can depend on where it and others are active. One transition's result is then moved again by the
//! next, sometimes forever.

mod layout;
mod switchovers;

use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::options::PlacementStrategy;
use sched_model::{Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};

use self::layout::{has_same_nodes, interruptions, runs_as_much};
use crate::common::resources::primitives;
use crate::exclusions::{Exclusions, Layout, layout_id};
use crate::plan::Plan;
use crate::revision;
use crate::score_log::ScoreLogOptions;

/// The number of later transitions that are simulated.
const MAX_TRANSITIONS: usize = 6;

/// Whether a plan for this cluster could be undone by the next one.
pub(crate) fn may_be_needed(cluster: &Cluster) -> bool {
    let constraints = cluster.document.root().child("configuration");
    let constraints = constraints.and_then(|it| it.child("constraints"));
    cluster.verdict.is_planned
        && (cluster.options.placement != PlacementStrategy::Default
            || constraints.is_some_and(|it| it.child("rsc_colocation").is_some())
            || has_noncritical_member(cluster))
        && cluster.resources.iter().all(|rsc| rsc.kind() != ResourceKind::Bundle)
        && !mutant::active("SCHED-52/remove")
}

/// Whether a group has a member whose implicit colocation has no influence.
fn has_noncritical_member(cluster: &Cluster) -> bool {
    let groups = cluster.resources.iter().filter(|rsc| rsc.kind() == ResourceKind::Group);
    let mut dependents = groups.flat_map(|group| group.children.iter().skip(1));
    dependents.any(|member| !cluster[*member].is(RscFlags::CRITICAL))
}

/// Simulates the following transitions, and plans for the placement that they end in. If they form
/// a cycle, the placement in it that needs the fewest changes is chosen.
pub(crate) fn plan(cluster: &Cluster, log_options: ScoreLogOptions) -> Plan {
    let first = switchovers::plan(cluster, log_options);
    let is_optional = |score: i32| score.abs() < INFINITY;
    let may_change = first.options.placement != PlacementStrategy::Default
        || first.constraints.colocations.iter().any(|it| is_optional(it.score) || !it.influence);
    let current = first.layout_before(cluster);
    let is_switchover = !first.switching().is_empty();
    let is_final = !is_switchover && (!may_change || has_same_nodes(&first.outcome(), &current));
    // The later transitions depend on scores that are not known yet.
    if is_final || first.diagnostics.awaits_promotion_scores {
        return first;
    }
    let is_same = |one: &Layout, other: &Layout| match is_switchover {
        true => one == other,
        false => has_same_nodes(one, other),
    };
    let (layouts, cycle_start) = simulate_transitions(cluster, &first);
    let changes = |layout: &&Layout| layout.iter().filter(|(id, it)| current[*id] != **it).count();
    let Some(direct) = layouts[cycle_start..].iter().min_by_key(changes) else { return first };
    let after_abort = layouts_after_abort(cluster, &first, direct);
    let alternatives = after_abort.iter().filter(|it| runs_as_much(it, direct));
    let Some(target) = std::iter::once(direct)
        .chain(alternatives)
        .min_by_key(|layout| (interruptions(&current, layout), changes(layout)))
        .filter(|it| !is_same(it, &layouts[0]))
    else {
        return first;
    };
    let mut pins = target.clone();
    pins.retain(|id, _| layouts.iter().chain([target]).any(|it| !it[id].nodes.is_empty()));
    // First try without pinning the resources that are stopped in every layout, because a pin hides
    // why they are stopped. If one of them then takes another resource's capacity, pin them too.
    let mut plans = [pins, target.clone()].into_iter().map(|pins| {
        revision::plan(cluster, log_options, Exclusions { pins, ..Exclusions::default() })
    });
    let Some(mut plan) = plans.find(|it| has_same_nodes(&it.outcome(), target)) else {
        return first;
    };
    plan.diagnostics.kept_promotions = first.diagnostics.kept_promotions;
    plan
}

/// The layouts in which the cluster ends if the transition to `target` is aborted after its stops.
/// The result is empty unless a healthy resource moves away from an available node.
fn layouts_after_abort(cluster: &Cluster, first: &Plan, target: &Layout) -> Vec<Layout> {
    let next_nodes = |rsc: RscIdx| &target[layout_id(first, rsc)].nodes;
    let moves = |rsc: RscIdx| {
        let leaves = |node: &NodeIdx| first.is_available(*node) && !next_nodes(rsc).contains(node);
        !first[rsc].is(RscFlags::FAILED)
            && !next_nodes(rsc).is_empty()
            && first[rsc].running_on.iter().any(leaves)
    };
    if !primitives(first).into_iter().any(moves) {
        return Vec::new();
    }
    let staying = |rsc: RscIdx| {
        first[rsc].running_on.iter().copied().filter(|it| next_nodes(rsc).contains(it)).collect()
    };
    let stopped = first.placed_on(cluster, staying, |rsc| first.role_afterwards(rsc));
    let resumed = switchovers::plan(&stopped, ScoreLogOptions::default());
    let (mut layouts, cycle_start) = simulate_transitions(&stopped, &resumed);
    layouts.split_off(cycle_start)
}

/// The layouts after this transition and the following ones, and the index from which they repeat.
fn simulate_transitions(cluster: &Cluster, first: &Plan) -> (Vec<Layout>, usize) {
    let (mut layouts, mut next) = (vec![first.outcome()], first.executed_on(cluster));
    for _ in 0..MAX_TRANSITIONS {
        let plan = switchovers::plan(&next, ScoreLogOptions::default());
        let outcome = plan.outcome();
        if let Some(index) = layouts.iter().position(|layout| *layout == outcome) {
            let is_cycle = index + 1 < layouts.len();
            let is_missed = is_cycle && mutant::active("SCHED-52/weaken");
            layouts.truncate(if is_missed { 1 } else { layouts.len() });
            return (layouts, if is_missed { 0 } else { index });
        }
        layouts.push(outcome);
        next = plan.executed_on(cluster);
    }
    (layouts, 0)
}
