//! The reverse direction of mandatory orders: a dependent goes down before its prerequisite.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sansio::mutant;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags, RscIdx,
};

use super::demotion::require_role_events;
use super::flags::task_of_instance;
use super::inputs_through;
use super::migration::cancel_migration;
use super::roles::{
    loses_role, primitives_in_role, resource_and_role, role_ended_by, stays_active,
    stays_without_role,
};
use crate::common::graph_filter::belongs_in_graph;
use crate::common::remote::stays_disconnected;
use crate::common::resources::{has_instances, is_fully_managed, service_of};
use crate::constraints::Orderings;

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;

const RUNNABLE: ActionFlags = ActionFlags::RUNNABLE;

/// [SCHED-18] Requires the stops and demotions that mandatory orders call for.
/// Returns whether an action has become required.
pub(super) fn interrupt_dependents(cluster: &mut Cluster, orderings: &Orderings) -> bool {
    if mutant::active("SCHED-18/remove") {
        return false;
    }
    let reversed: Vec<_> = orderings
        .iter()
        .filter(|order| order.is_dependency)
        .filter_map(|order| resource_and_role(&order.first).zip(resource_and_role(&order.then)))
        .collect();
    let mut has_changed = false;
    for ((dependent, role), (prerequisite, needed)) in reversed {
        if role == Role::Promoted
            && cluster.verdict.is_planned
            && stays_without_role(cluster, prerequisite, needed)
        {
            has_changed |= demote_blocked_instances(cluster, dependent);
        }
        let interleaves = cluster[dependent].kind() == ResourceKind::Clone
            && cluster[prerequisite].kind() == ResourceKind::Clone
            && is_true(cluster[dependent].meta("interleave"));
        if !interleaves && !loses_role(cluster, prerequisite, needed, None) {
            continue;
        }
        // The forward order already restarts a clone's instances, except with a minimum.
        let has_minimum = cluster[prerequisite].meta("clone-min").is_some_and(|it| it != "0");
        let loses_minimum = has_minimum
            && cluster.verdict.is_planned
            && loses_role(cluster, prerequisite, needed, None);
        let has_minimum = has_minimum && needed == Role::Promoted || loses_minimum;
        // [SCHED-117] Nor does it if only the primitive of a bundle restarts.
        let is_in_containers = service_of(cluster, prerequisite) != prerequisite;
        let may_restart = (has_minimum || is_in_containers || !has_instances(cluster, dependent))
            && is_fully_managed(cluster, dependent);
        for rsc in primitives_in_role(cluster, dependent, role) {
            let keeps_partner = interleaves
                && !loses_minimum
                && !loses_role(cluster, prerequisite, needed, cluster.current_node(rsc));
            if !cluster[rsc].is(RscFlags::MANAGED) || keeps_partner {
                continue;
            }
            if role == Role::Promoted {
                has_changed |= !mutant::active("SCHED-18/weaken") && require_demotion(cluster, rsc);
            } else if may_restart && stays_active(cluster, rsc) {
                has_changed |= require(cluster, rsc, &Task::Start);
            }
            // [SCHED-44] The orders of a group or clone do not keep its members from migrating.
            has_changed |= cluster.verdict.is_planned && cancel_migration(cluster, rsc);
        }
    }
    has_changed
}

/// Demotes the instances whose promotion an order would block now. Unlike a blocked start, a
/// blocked promotion does not end its role by itself. Returns whether a demotion was optional before.
fn demote_blocked_instances(cluster: &mut Cluster, dependent: RscIdx) -> bool {
    let mut instances = primitives_in_role(cluster, dependent, Role::Promoted);
    instances.retain(|rsc| {
        let promote = cluster.latest_action(*rsc, &Task::Promote, None);
        cluster[*rsc].is(RscFlags::MANAGED)
            && promote.is_some_and(|idx| !cluster.actions[idx].is(RUNNABLE))
    });
    instances.into_iter().filter(|rsc| require_demotion(cluster, *rsc)).count() > 0
}

/// Requires the demotion of an instance that was to stay promoted, and its promotion afterwards.
/// Returns whether the demotion was optional before.
fn require_demotion(cluster: &mut Cluster, rsc: RscIdx) -> bool {
    if !require(cluster, rsc, &Task::Demote) {
        return false;
    }
    require(cluster, rsc, &Task::Promote);
    require_role_events(cluster, rsc);
    // A demotion cancels the recurring monitors of the promoted role (exit status 8), so they must
    // be started again.
    for idx in cluster[rsc].actions.clone() {
        if cluster.actions[idx].is_recurring() && cluster.actions[idx].expected_rc == Some("8") {
            cluster.actions.set_flag(idx, OPTIONAL, false);
        }
    }
    true
}

/// Requires an action, and returns whether it was optional.
fn require(cluster: &mut Cluster, rsc: RscIdx, task: &Task) -> bool {
    let found = cluster.latest_action(rsc, task, None);
    let Some(idx) = found.filter(|idx| cluster.actions[*idx].is(OPTIONAL)) else { return false };
    cluster.actions.set_flag(idx, OPTIONAL, false);
    cluster.actions[idx].set_reason(Some("a mandatory order"), false);
    true
}

/// [SCHED-19] Disables the edges that make a stop or demotion wait for dependents on lost nodes, if
/// the partition has no quorum. Such a partition can neither reach nor fence those nodes.
pub(super) fn skip_unreachable_dependents(cluster: &mut Cluster) {
    if cluster.quorate || mutant::active("SCHED-19/remove") {
        return;
    }
    for then in cluster.actions.latest_first() {
        if !matches!(cluster.actions[then].task, Task::Stop | Task::Demote)
            || !belongs_in_graph(cluster, then)
        {
            continue;
        }
        for idx in 0..cluster.actions[then].before.len() {
            let input = cluster.actions[then].before[idx];
            if input.relation.contains(OrderingFlags::THEN_IMPLIES_FIRST)
                && is_unreachable(cluster, input.action)
            {
                cluster.actions[then].before[idx].relation = OrderingFlags::empty();
                inherit_inputs(cluster, input.action, then);
            } else if cluster.verdict.is_planned {
                skip_unrunnable_fencing(cluster, then, idx);
            }
        }
    }
}

/// Lets the stop of a clone begin without the fencing of a guest that this partition cannot reach.
/// The stops and demotions that this fencing would have implied become unrunnable instead.
fn skip_unrunnable_fencing(cluster: &mut Cluster, then: ActionIdx, input: usize) {
    let fencing = &cluster.actions[cluster.actions[then].before[input].action];
    let clone = cluster.actions[then].rsc.filter(|it| has_instances(cluster, *it));
    let (Some(clone), Some(guest)) = (clone, fencing.node) else { return };
    // A container on a remote node cannot be stopped without the connection to that node.
    let hosts = cluster.guest_container(guest).into_iter().flat_map(|it| &cluster[it].running_on);
    let can_run = fencing.is(RUNNABLE) && hosts.copied().all(|it| !stays_disconnected(cluster, it));
    if fencing.task != Task::Stonith || can_run || !cluster.is_guest(guest) {
        return;
    }
    cluster.actions[then].before[input].relation = OrderingFlags::empty();
    for rsc in primitives_in_role(cluster, clone, Role::Started) {
        for task in [Task::Stop, Task::Demote] {
            for implied in cluster.actions_for(rsc, &task, Some(guest)) {
                cluster.actions.set_flag(implied, RUNNABLE, false);
            }
        }
    }
}

/// Whether a stop or demotion is unrunnable, and has nothing to do on an online node.
fn is_unreachable(cluster: &Cluster, idx: ActionIdx) -> bool {
    let action = &cluster.actions[idx];
    let Some((rsc, role)) = action.rsc.zip(role_ended_by(&task_of_instance(cluster, idx))) else {
        return false;
    };
    let is_offline = |node: &NodeIdx| !cluster[*node].online || stays_disconnected(cluster, *node);
    let is_lost = |rsc: &RscIdx| cluster[*rsc].running_on.iter().all(is_offline);
    !action.is(RUNNABLE)
        && (role == Role::Promoted || !mutant::active("SCHED-19/weaken"))
        && primitives_in_role(cluster, rsc, role).iter().all(is_lost)
}

fn waits_for(cluster: &Cluster, action: ActionIdx, other: ActionIdx) -> bool {
    inputs_through(cluster, action, |it| belongs_in_graph(cluster, it)).contains(&other)
}

/// Orders `then` after the runnable actions that `skipped` would have waited for.
fn inherit_inputs(cluster: &mut Cluster, skipped: ActionIdx, then: ActionIdx) {
    let (mut worklist, mut seen) = (vec![skipped], BTreeSet::from([skipped, then]));
    while let Some(idx) = worklist.pop() {
        for input in cluster.actions[idx].before.clone() {
            if input.relation.is_empty() || !seen.insert(input.action) {
                continue;
            }
            let flags = cluster.actions[input.action].flags;
            // A guest's container stops after the guest's resources.
            if flags.contains(RUNNABLE) && waits_for(cluster, input.action, then) {
                continue;
            }
            let is_ordered = flags.contains(RUNNABLE)
                && cluster.actions.order(input.action, then, OrderingFlags::ORDERED);
            // Look further back if no edge was added, because the existing edge may be disabled. Do
            // the same for a migratable stop, because the graph omits an edge from it.
            if !is_ordered || flags.contains(ActionFlags::MIGRATABLE) {
                worklist.push(input.action);
            }
        }
    }
}
