//! Turns orderings, which may name the tasks of resources, into edges between actions.

use pcmk_types::Task;
use sched_model::action::Actions;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, Role, RscIdx};

use crate::constraints::{ActionOrdering, Endpoint};

pub(super) fn resolve_ordering(cluster: &mut Cluster, order: &ActionOrdering) {
    if let Some(rsc) = order.first.rsc {
        order_from(cluster, rsc, order);
    } else if let Some(rsc) = order.then.rsc {
        order_to(cluster, order.first.action, rsc, order);
    } else if let (Some(first), Some(then)) = (order.first.action, order.then.action) {
        cluster.actions.order(first, then, order.relation);
    }
}

/// The existing actions that one side of an ordering refers to.
fn actions_of_endpoint(cluster: &mut Cluster, rsc: RscIdx, end: &Endpoint) -> Vec<ActionIdx> {
    match (end.action, &end.task) {
        (Some(action), _) => vec![action],
        (None, Some(task)) => {
            let found = cluster.actions_for(rsc, task, None);
            // Both `lrm_delete` and `delete` remove a resource's history.
            let uses_alias = found.is_empty() && *task == Task::LrmDelete;
            if uses_alias { cluster.actions_for(rsc, &Task::Delete, None) } else { found }
        }
        (None, None) => Vec::new(),
    }
}

/// Resolves an ordering whose first side belongs to `rsc`.
fn order_from(cluster: &mut Cluster, rsc: RscIdx, order: &ActionOrdering) {
    let mut firsts = actions_of_endpoint(cluster, rsc, &order.first);
    if firsts.is_empty() && order.then.rsc != Some(rsc) {
        firsts.extend(create_missing_first(cluster, rsc, order.first.task.as_ref()));
    }
    let then_rsc = match (order.then.rsc, order.then.action) {
        (Some(rsc), _) => Some(rsc),
        (None, Some(action)) => cluster.actions[action].rsc,
        (None, None) => return,
    };
    for first in firsts {
        match (then_rsc, order.then.action) {
            (Some(rsc), _) => order_to(cluster, Some(first), rsc, order),
            (None, Some(then)) => {
                cluster.actions.order(first, then, order.relation);
            }
            (None, None) => {}
        }
    }
}

/// Creates an optional action for a first side that has none, unless the resource already has the
/// role that the stop or demotion would lead to.
fn create_missing_first(
    cluster: &mut Cluster,
    rsc: RscIdx,
    task: Option<&Task>,
) -> Option<ActionIdx> {
    let task = task?;
    let role = cluster.state(rsc, true);
    if (role == Role::Stopped && *task == Task::Stop)
        || (role == Role::Unpromoted && *task == Task::Demote)
    {
        return None;
    }
    Some(cluster.task_action(rsc, task.clone(), None, true))
}

/// Orders `first` before the actions of `rsc` that the ordering names. Without `first`, the actions
/// that it would imply become unrunnable.
fn order_to(cluster: &mut Cluster, first: Option<ActionIdx>, rsc: RscIdx, order: &ActionOrdering) {
    let thens = actions_of_endpoint(cluster, rsc, &order.then);
    let mut relation = order.relation;
    let Some(first) = first else {
        if relation.contains(OrderingFlags::FIRST_IMPLIES_THEN) {
            for then in thens {
                cluster.actions[then].flags.remove(ActionFlags::RUNNABLE);
            }
        }
        return;
    };
    let action = &cluster.actions[first];
    if action.rsc == Some(rsc) && action.is(ActionFlags::MIGRATION_ABORT) {
        relation.remove(OrderingFlags::FIRST_IMPLIES_THEN);
    }
    let add = if order.overrides { Actions::order_fully } else { Actions::order };
    for then in thens {
        add(&mut cluster.actions, first, then, relation);
    }
}
