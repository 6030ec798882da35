//! The reverse direction of mandatory orders: a dependent goes down before its prerequisite.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Kind, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::plan::{End, Plan};

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;
const RUNNABLE: ActionFlags = ActionFlags::RUNNABLE;

/// The role that a stop or demotion ends.
fn role_ended_by(task: &Task) -> Option<Role> {
    match task {
        Task::Stop | Task::Stopped => Some(Role::Started),
        Task::Demote | Task::Demoted => Some(Role::Promoted),
        _ => None,
    }
}

fn resource_and_role(end: &End) -> Option<(RscIdx, Role)> {
    end.rsc.zip(role_ended_by(end.task.as_ref()?))
}

impl Plan {
    /// [SCHED-18] Requires the stops and demotions that mandatory orders call for.
    /// Returns whether an action has become required.
    pub(super) fn interrupt_dependents(&mut self) -> bool {
        if mutant::active("SCHED-18/remove") {
            return false;
        }
        let reversed: Vec<_> = (self.orders.iter())
            .filter(|order| order.is_dependency)
            .filter_map(|order| resource_and_role(&order.first).zip(resource_and_role(&order.then)))
            .collect();
        let mut has_changed = false;
        for ((dependent, role), (prerequisite, needed)) in reversed {
            let interleaves = self[dependent].kind() == Kind::Clone
                && self[prerequisite].kind() == Kind::Clone
                && is_true(self[dependent].meta("interleave"));
            if !interleaves && !self.loses_role(prerequisite, needed, None) {
                continue;
            }
            // The forward order already restarts a clone's instances, except with a minimum.
            let has_minimum = self[prerequisite].meta("clone-min").is_some_and(|it| it != "0");
            let loses_minimum = has_minimum
                && self.verdict.is_planned
                && self.loses_role(prerequisite, needed, None);
            let has_minimum = has_minimum && needed == Role::Promoted || loses_minimum;
            let may_restart =
                (has_minimum || !self.has_instances(dependent)) && self.is_fully_managed(dependent);
            for rsc in self.primitives_in_role(dependent, role) {
                let keeps_partner = interleaves
                    && !loses_minimum
                    && !self.loses_role(prerequisite, needed, self.current_node(rsc));
                if !self[rsc].is(RscFlags::MANAGED) || keeps_partner {
                    continue;
                }
                if role == Role::Promoted {
                    has_changed |= !mutant::active("SCHED-18/weaken") && self.require_demotion(rsc);
                } else if may_restart && self.stays_active(rsc) {
                    has_changed |= self.require(rsc, &Task::Start);
                }
                // [SCHED-44] The orders of a group or clone do not keep its members from migrating.
                has_changed |= self.verdict.is_planned && self.cancel_migration(rsc);
            }
        }
        has_changed
    }

    /// Whether a resource that depends on this one's promoted role stays active or is activated.
    pub(super) fn is_promotion_needed(&self, rsc: RscIdx) -> bool {
        (self.orders.iter())
            .filter(|it| {
                it.is_dependency && resource_and_role(&it.then) == Some((rsc, Role::Promoted))
            })
            .filter_map(|order| resource_and_role(&order.first))
            .any(|(dependent, role)| {
                self.stays_active(dependent) || self.gains_role(dependent, role)
            })
    }

    fn gains_role(&self, rsc: RscIdx, role: Role) -> bool {
        if self[rsc].kind() != Kind::Primitive {
            return self[rsc].children.iter().any(|child| self.gains_role(*child, role));
        }
        let task = if role == Role::Promoted { Task::Promote } else { Task::Start };
        self.latest_action(rsc, &task, None)
            .is_some_and(|at| self.actions[at].is(RUNNABLE) && !self.actions[at].is(OPTIONAL))
    }

    /// The active primitives of a resource that currently have at least this role.
    fn primitives_in_role(&self, rsc: RscIdx, role: Role) -> Vec<RscIdx> {
        let resource = &self[rsc];
        if resource.kind() == Kind::Primitive {
            let has_role = resource.role >= role && !resource.running_on.is_empty();
            return Vec::from_iter(has_role.then_some(rsc));
        }
        resource.children.iter().flat_map(|child| self.primitives_in_role(*child, role)).collect()
    }

    /// Whether the transition takes a resource out of a role, if only for a while. A clone loses
    /// the role if all instances that have it do; `node` limits that to the instances there.
    fn loses_role(&self, rsc: RscIdx, role: Role, node: Option<NodeIdx>) -> bool {
        let task = if role == Role::Promoted { Task::Demote } else { Task::Stop };
        let goes_down = |member: &RscIdx| {
            self.latest_action(*member, &task, None).is_some_and(|at| {
                let flags = self.actions[at].flags;
                flags.has(RUNNABLE) && !flags.any(OPTIONAL | ActionFlags::MIGRATABLE)
            })
        };
        let instances = match self[rsc].kind() {
            Kind::Primitive | Kind::Group => vec![rsc],
            Kind::Bundle if role == Role::Promoted => {
                self.bundled_resource(rsc).map(|inner| self.instances_of(inner)).unwrap_or_default()
            }
            Kind::Clone | Kind::Bundle => self.instances_of(rsc),
        };
        let counts = |member: &RscIdx| node.is_none_or(|on| self[*member].running_on.contains(&on));
        let mut holders = (instances.into_iter())
            .map(|instance| self.primitives_in_role(instance, role))
            .filter(|members| members.iter().any(counts))
            .peekable();
        holders.peek().is_some() && holders.all(|members| members.iter().any(goes_down))
    }

    /// Demotes an instance that was to stay promoted, and promotes it again if that is possible.
    fn require_demotion(&mut self, rsc: RscIdx) -> bool {
        if !self.require(rsc, &Task::Demote) {
            return false;
        }
        self.require(rsc, &Task::Promote);
        self.require_role_events(rsc);
        // A demotion cancels the instance's recurring operations.
        for at in self[rsc].actions.clone() {
            if self.actions[at].is_recurring() && self.actions[at].expected_rc == Some("8") {
                self.actions.set_flag(at, OPTIONAL, false);
            }
        }
        true
    }

    /// Requires an action, and returns whether it was optional.
    fn require(&mut self, rsc: RscIdx, task: &Task) -> bool {
        let found = self.latest_action(rsc, task, None);
        let Some(at) = found.filter(|at| self.actions[*at].is(OPTIONAL)) else { return false };
        self.actions.set_flag(at, OPTIONAL, false);
        self.actions[at].because(Some("a mandatory order"), false);
        true
    }

    /// [SCHED-19] A partition without quorum can neither reach nor fence a lost node, so its stops
    /// and demotions cannot wait for the dependents there.
    pub(super) fn skip_unreachable_dependents(&mut self) {
        if self.quorate || mutant::active("SCHED-19/remove") {
            return;
        }
        for then in self.actions.latest_first() {
            if !matches!(self.actions[then].task, Task::Stop | Task::Demote)
                || !self.belongs_in_graph(then)
            {
                continue;
            }
            for at in 0..self.actions[then].before.len() {
                let input = self.actions[then].before[at];
                if input.how.has(Relation::THEN_IMPLIES_FIRST) && self.is_unreachable(input.action)
                {
                    self.actions[then].before[at].how = Relation::NONE;
                    self.inherit_inputs(input.action, then);
                }
            }
        }
    }

    /// Whether a stop or demotion is unrunnable, and has nothing to do on an online node.
    fn is_unreachable(&self, at: ActionIdx) -> bool {
        let action = &self.actions[at];
        let Some((rsc, role)) = action.rsc.zip(role_ended_by(&self.task_of_instance(at))) else {
            return false;
        };
        let is_away = |node: &NodeIdx| !self[*node].online || self.stays_disconnected(*node);
        let is_lost = |rsc: &RscIdx| self[*rsc].running_on.iter().all(is_away);
        !action.is(RUNNABLE)
            && (role == Role::Promoted || !mutant::active("SCHED-19/weaken"))
            && self.primitives_in_role(rsc, role).iter().all(is_lost)
    }

    fn waits_for(&self, action: ActionIdx, other: ActionIdx) -> bool {
        self.inputs_through(action, |it| self.belongs_in_graph(it)).contains(&other)
    }

    /// Orders `then` after the runnable actions that `skipped` would have waited for.
    fn inherit_inputs(&mut self, skipped: ActionIdx, then: ActionIdx) {
        let (mut open, mut seen) = (vec![skipped], BTreeSet::from([skipped, then]));
        while let Some(at) = open.pop() {
            for input in self.actions[at].before.clone() {
                if input.how.is_none() || !seen.insert(input.action) {
                    continue;
                }
                let flags = self.actions[input.action].flags;
                // A guest's container stops after the guest's resources.
                if flags.has(RUNNABLE) && self.waits_for(input.action, then) {
                    continue;
                }
                let is_ordered = flags.has(RUNNABLE)
                    && self.actions.order(input.action, then, Relation::ORDERED);
                // An existing order may be disabled, and the graph drops one after a migratable stop.
                if !is_ordered || flags.has(ActionFlags::MIGRATABLE) {
                    open.push(input.action);
                }
            }
        }
    }
}
