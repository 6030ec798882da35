//! Ordering: orders are applied to the actions that were made, and what each action
//! means for those related to it is worked out.
//!
//! An action has three questions to answer: can it be run, is it needed, is it replaced
//! by a migration. Each relation carries answers from one end to the other
//! ([`Plan::update_for_orderings`]); what has changed is looked at again, until nothing
//! changes.

mod blocked;
mod claims;
mod clearing;
mod collective;
mod demotion;
mod dependents;
mod holds;
mod inputs;
mod invalid;
mod members;
mod pending;
mod probes;
mod update;

use std::collections::BTreeSet;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Relation, Role, RscIdx};

pub(crate) use self::blocked::Blocking;
pub(crate) use self::inputs::TrackedInputs;
pub(crate) use self::members::MemberTallies;
use crate::plan::{End, Order, Plan};

/// Which ends of a relation have changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Changed {
    /// The first.
    pub(crate) first: bool,
    /// The second.
    pub(crate) then: bool,
}

impl Changed {
    /// Adds what else has changed.
    pub(crate) fn add(&mut self, other: Self) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

impl Plan {
    /// Applies all orders.
    pub(crate) fn apply_orderings(&mut self) {
        let orders = std::mem::take(&mut self.orders);
        for order in &orders {
            self.apply_order(order);
        }
        self.order_clearing_after_stops();
        self.apply_holds();
        self.track_changes(true);
        for action in self.actions.latest_first() {
            self.block_colocation_dependents(action);
        }
        self.track_changes(false);
        self.order_probes(&orders);
        self.track_changes(true);
        self.orders = orders;
        self.evaluate_orders();
        self.block_ordered_after();
        self.name_missing_probes();
        self.skip_unreachable_dependents();
        self.monitor_blocked_promotions();
        self.order_after_pending_starts();
        self.disable_invalid_orderings();
        while self.cancel_looping_migration() {
            self.evaluate_orders();
        }
        self.order_after_claim_probes();
    }

    /// The inputs of an action, and those of each input that `is_passed` selects.
    fn inputs_through(
        &self,
        then: ActionIdx,
        is_passed: impl Fn(ActionIdx) -> bool,
    ) -> BTreeSet<ActionIdx> {
        let (mut found, mut open) = (BTreeSet::new(), vec![then]);
        while let Some(action) = open.pop() {
            let inputs = self.actions[action].before.iter().map(|edge| edge.action);
            open.extend(inputs.filter(|input| found.insert(*input) && is_passed(*input)));
        }
        found
    }

    fn evaluate_orders(&mut self) {
        loop {
            for action in self.actions.latest_first() {
                self.update_for_orderings(action);
            }
            if !self.require_promotions_after_restarts() && !self.interrupt_dependents() {
                break;
            }
        }
    }

    /// The results that are kept to save time rely on the record of changes, and end with it.
    fn track_changes(&mut self, is_on: bool) {
        self.actions.track_changes(is_on);
        (self.tallies, self.tracked_inputs, self.last_blocking) = Default::default();
    }

    fn apply_order(&mut self, order: &Order) {
        if let Some(rsc) = order.first.rsc {
            self.order_from(rsc, order);
        } else if let Some(rsc) = order.then.rsc {
            self.order_to(order.first.action, rsc, order);
        } else if let (Some(first), Some(then)) = (order.first.action, order.then.action) {
            self.actions.order(first, then, order.how);
        }
    }

    /// The actions that one end of an order means.
    fn actions_meant(&mut self, rsc: RscIdx, end: &End) -> Vec<ActionIdx> {
        match (end.action, &end.task) {
            (Some(action), _) => vec![action],
            (None, Some(task)) => {
                let found = self.actions_for(rsc, task, None);
                // Histories are deleted by actions of either name.
                let is_short = found.is_empty() && *task == Task::LrmDelete;
                if is_short { self.actions_for(rsc, &Task::Delete, None) } else { found }
            }
            (None, None) => Vec::new(),
        }
    }

    fn order_from(&mut self, rsc: RscIdx, order: &Order) {
        let mut firsts = self.actions_meant(rsc, &order.first);
        if firsts.is_empty() && order.then.rsc != Some(rsc) {
            firsts.extend(self.first_to_be(rsc, order.first.task.as_ref()));
        }
        let then_rsc = match (order.then.rsc, order.then.action) {
            (Some(rsc), _) => Some(rsc),
            (None, Some(action)) => self.actions[action].rsc,
            (None, None) => return,
        };
        for first in firsts {
            match (then_rsc, order.then.action) {
                (Some(rsc), _) => self.order_to(Some(first), rsc, order),
                (None, Some(then)) => {
                    self.actions.order(first, then, order.how);
                }
                (None, None) => {}
            }
        }
    }

    /// An action that was not made yet; made, unless the resource is where it leads.
    fn first_to_be(&mut self, rsc: RscIdx, task: Option<&Task>) -> Option<ActionIdx> {
        let task = task?;
        let role = self.state(rsc, true);
        if (role == Role::Stopped && *task == Task::Stop)
            || (role == Role::Unpromoted && *task == Task::Demote)
        {
            return None;
        }
        Some(self.task_action(rsc, task.clone(), None, true))
    }

    fn order_to(&mut self, first: Option<ActionIdx>, rsc: RscIdx, order: &Order) {
        let thens = self.actions_meant(rsc, &order.then);
        let mut how = order.how;
        let Some(first) = first else {
            if how.has(Relation::FIRST_IMPLIES_THEN) {
                for then in thens {
                    self.actions[then].flags.clear(ActionFlags::RUNNABLE);
                }
            }
            return;
        };
        let action = &self.actions[first];
        if action.rsc == Some(rsc) && action.is(ActionFlags::MIGRATION_ABORT) {
            how.clear(Relation::FIRST_IMPLIES_THEN);
        }
        for then in thens {
            self.actions.order(first, then, how);
        }
    }
}
