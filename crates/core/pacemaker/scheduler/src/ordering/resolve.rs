//! Turns orderings, which may name the tasks of resources, into edges between actions.

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, Relation, Role, RscIdx};

use crate::constraints::{End, Order};

pub(super) fn apply_order(cluster: &mut Cluster, order: &Order) {
    if let Some(rsc) = order.first.rsc {
        order_from(cluster, rsc, order);
    } else if let Some(rsc) = order.then.rsc {
        order_to(cluster, order.first.action, rsc, order);
    } else if let (Some(first), Some(then)) = (order.first.action, order.then.action) {
        cluster.actions.order(first, then, order.how);
    }
}

/// The actions that one end of an order means.
fn actions_meant(cluster: &mut Cluster, rsc: RscIdx, end: &End) -> Vec<ActionIdx> {
    match (end.action, &end.task) {
        (Some(action), _) => vec![action],
        (None, Some(task)) => {
            let found = cluster.actions_for(rsc, task, None);
            // Histories are deleted by actions of either name.
            let is_short = found.is_empty() && *task == Task::LrmDelete;
            if is_short { cluster.actions_for(rsc, &Task::Delete, None) } else { found }
        }
        (None, None) => Vec::new(),
    }
}

fn order_from(cluster: &mut Cluster, rsc: RscIdx, order: &Order) {
    let mut firsts = actions_meant(cluster, rsc, &order.first);
    if firsts.is_empty() && order.then.rsc != Some(rsc) {
        firsts.extend(first_to_be(cluster, rsc, order.first.task.as_ref()));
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
                cluster.actions.order(first, then, order.how);
            }
            (None, None) => {}
        }
    }
}

/// An action that was not made yet; made, unless the resource is where it leads.
fn first_to_be(cluster: &mut Cluster, rsc: RscIdx, task: Option<&Task>) -> Option<ActionIdx> {
    let task = task?;
    let role = cluster.state(rsc, true);
    if (role == Role::Stopped && *task == Task::Stop)
        || (role == Role::Unpromoted && *task == Task::Demote)
    {
        return None;
    }
    Some(cluster.task_action(rsc, task.clone(), None, true))
}

fn order_to(cluster: &mut Cluster, first: Option<ActionIdx>, rsc: RscIdx, order: &Order) {
    let thens = actions_meant(cluster, rsc, &order.then);
    let mut how = order.how;
    let Some(first) = first else {
        if how.has(Relation::FIRST_IMPLIES_THEN) {
            for then in thens {
                cluster.actions[then].flags.clear(ActionFlags::RUNNABLE);
            }
        }
        return;
    };
    let action = &cluster.actions[first];
    if action.rsc == Some(rsc) && action.is(ActionFlags::MIGRATION_ABORT) {
        how.clear(Relation::FIRST_IMPLIES_THEN);
    }
    for then in thens {
        cluster.actions.order(first, then, how);
    }
}
