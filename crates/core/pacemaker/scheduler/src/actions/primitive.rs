//! Actions of a primitive: from its role to its next, step by step.

use pcmk_types::Task;
use sched_model::role::MultiplyActive;
use sched_model::{ActionFlags, NodeIdx, Relation, Role, RscFlags, RscIdx};

use crate::plan::Plan;

/// What changes a role by one step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Stop,
    Start,
    Promote,
    Demote,
    /// The roles make no sense, and nothing is done.
    Nonsense,
}

/// The role that is the next on the way to another.
fn role_on_the_way(from: Role, to: Role) -> Role {
    use Role::{Promoted, Started, Stopped, Unknown, Unpromoted};
    match (from, to) {
        (Unknown, Unknown) => Unknown,
        (Unknown, _) | (_, Unknown) => Stopped,
        (Stopped | Promoted, Unpromoted) | (Stopped, Promoted) => Unpromoted,
        (Promoted, Stopped | Started) => Unpromoted,
        (Unpromoted, Started) => Stopped,
        (_, to) => to,
    }
}

/// What brings a role to the next; nothing where it is there.
fn step(from: Role, to: Role) -> Option<Step> {
    use Role::{Promoted, Started, Stopped, Unknown, Unpromoted};
    match (from, to) {
        (Stopped, Stopped)
        | (Started, Started | Unpromoted)
        | (Unpromoted, Unpromoted)
        | (Promoted, Promoted) => None,
        (Unknown | Started | Unpromoted, Stopped) | (Unpromoted, Started) => Some(Step::Stop),
        (Stopped, Started | Unpromoted) => Some(Step::Start),
        (Started | Unpromoted, Promoted) => Some(Step::Promote),
        (Promoted, Stopped | Started | Unpromoted) => Some(Step::Demote),
        _ => Some(Step::Nonsense),
    }
}

/// What is found out about a resource before its actions are made.
struct Move {
    current: Option<NodeIdx>,
    moving: bool,
    migrates: bool,
    stop: bool,
    promote: bool,
}

impl Plan {
    pub(crate) fn create_primitive_actions(&mut self, rsc: RscIdx) {
        if self[rsc].next_role == Role::Unknown {
            let placed = self[rsc].assigned.is_some();
            self[rsc].next_role = if placed { Role::Started } else { Role::Stopped };
        }
        let mut plan = self.look_at_move(rsc);
        if self[rsc].is(RscFlags::START_PENDING) {
            let node = self[rsc].assigned_node();
            let start = self.task_action(rsc, Task::Start, node, true);
            self.actions[start].flags.set(ActionFlags::ALWAYS_IN_GRAPH);
        }
        if plan.moving {
            // Stopped where it is anyway.
        } else if self[rsc].is(RscFlags::FAILED) {
            if self[rsc].is(RscFlags::STOP_IF_FAILED) {
                plan.stop = true;
            } else {
                plan.promote = self[rsc].next_role == Role::Promoted;
            }
        } else if self[rsc].is(RscFlags::BLOCKED) {
            plan.stop = true;
        } else if self[rsc].role > Role::Started
            && plan.current.is_some()
            && self[rsc].assigned.is_some()
        {
            let node = self[rsc].assigned_node();
            let start = self.task_action(rsc, Task::Start, node, true);
            plan.stop |= !self.actions[start].is(ActionFlags::OPTIONAL);
        }
        plan.promote |= self.repeats_promotion(rsc);
        self.restart(rsc, &plan);
        self.go_to_next_role(rsc);
        self.create_recurring(rsc);
        if let Some(current) = plan.current.filter(|_| plan.migrates) {
            self.create_migration(rsc, current);
        }
    }

    fn look_at_move(&mut self, rsc: RscIdx) -> Move {
        let (current, all, clean) = self.active_node(rsc);
        for node in self[rsc].dangling.clone() {
            self.abort_migration(rsc, node);
        }
        let assigned = self[rsc].assigned_node();
        let moving = current.is_some()
            && assigned.is_some()
            && current != assigned
            && self[rsc].next_role >= Role::Started;
        let migrates = moving && self.can_migrate(rsc, current);
        let mut plan = Move { current, moving, migrates, stop: moving, promote: false };
        let resource = &self[rsc];
        let (source, target) = (resource.partial_source, resource.partial_target);
        let mut multiply = false;
        if source.is_some()
            && target.is_some()
            && migrates
            && all == 2
            && current == source
            && assigned == target
        {
            // The migration goes on.
        } else if source.is_some() || target.is_some() {
            self.log_broken_migration(rsc, all);
            plan.stop = true;
            plan.migrates = false;
            let resource = &mut self[rsc];
            (resource.partial_source, resource.partial_target) = (None, None);
        } else {
            let counted = if resource.is(RscFlags::NEEDS_FENCING) { all } else { clean };
            multiply = counted > 1;
        }
        if multiply {
            self.tell_multiply_active(
                rsc,
                if self[rsc].is(RscFlags::NEEDS_FENCING) { all } else { clean },
            );
            match self[rsc].multiply_active {
                MultiplyActive::Restart => plan.stop = true,
                MultiplyActive::Unexpected => {
                    plan.stop = true;
                    self[rsc].flags.set(RscFlags::STOP_UNEXPECTED);
                }
                _ => {}
            }
        } else {
            self[rsc].flags.clear(RscFlags::STOP_UNEXPECTED);
        }
        plan
    }

    fn tell_multiply_active(&self, rsc: RscIdx, count: usize) {
        let resource = &self[rsc];
        let class = resource.def.class().unwrap_or("Untyped");
        let how = match resource.multiply_active {
            MultiplyActive::Restart => "attempting recovery",
            MultiplyActive::Stop => "stopping all active instances",
            MultiplyActive::Block => "waiting for an administrator",
            MultiplyActive::Unexpected => "stopping unexpected instances",
        };
        let text =
            format!("{class} resource {} might be active on {count} nodes ({how})", resource.id);
        self.reports.error("pcmk__primitive_create_actions", text);
        let text = "For more information, see \"What are multiply active resources?\" at \
                    https://projects.clusterlabs.org/w/clusterlabs/faq/";
        self.reports.notice("pcmk__primitive_create_actions", text);
    }

    /// Stops a resource where it is, and brings it back to its role where it will be.
    fn restart(&mut self, rsc: RscIdx, plan: &Move) {
        self[rsc].flags.set(RscFlags::RESTARTING);
        let mut role = self[rsc].role;
        while role != Role::Stopped {
            let next = role_on_the_way(role, Role::Stopped);
            let Some(step) = step(role, next) else { break };
            self.take(step, rsc, plan.current, !plan.stop);
            role = next;
        }
        while self[rsc].role <= self[rsc].next_role
            && role != self[rsc].role
            && !self[rsc].is(RscFlags::BLOCKED)
        {
            let next = role_on_the_way(role, self[rsc].role);
            let required = plan.stop || (next == Role::Promoted && plan.promote);
            let Some(step) = step(role, next) else { break };
            let node = self[rsc].assigned_node();
            self.take(step, rsc, node, !required);
            role = next;
        }
        self[rsc].flags.clear(RscFlags::RESTARTING);
    }

    fn go_to_next_role(&mut self, rsc: RscIdx) {
        let mut role = self[rsc].role;
        while role != self[rsc].next_role {
            let next = role_on_the_way(role, self[rsc].next_role);
            let Some(step) = step(role, next) else { break };
            let node = self[rsc].assigned_node();
            self.take(step, rsc, node, false);
            role = next;
        }
    }

    fn take(&mut self, step: Step, rsc: RscIdx, node: Option<NodeIdx>, optional: bool) {
        match step {
            Step::Stop => self.stop(rsc, optional),
            Step::Start => self.start(rsc, node, optional),
            Step::Promote => self.promote(rsc, node, optional),
            Step::Demote => {
                for node in self[rsc].running_on.clone() {
                    if !self.is_expected_on(rsc, Some(node)) {
                        self.task_action(rsc, Task::Demote, Some(node), optional);
                    }
                }
            }
            Step::Nonsense => {}
        }
    }

    /// Whether a resource that is active more than once is left alone on a node.
    fn is_expected_on(&self, rsc: RscIdx, node: Option<NodeIdx>) -> bool {
        let resource = &self[rsc];
        resource.is(RscFlags::STOP_UNEXPECTED | RscFlags::RESTARTING)
            && resource.next_role > Role::Stopped
            && node.is_some()
            && resource.assigned_node() == node
    }

    fn stop(&mut self, rsc: RscIdx, optional: bool) {
        let mut optional = optional;
        for node in self[rsc].running_on.clone() {
            if self.is_expected_on(rsc, Some(node)) {
                continue;
            }
            if let Some(target) = self[rsc].partial_target {
                if node == target && self[rsc].assigned_node() == Some(node) {
                    continue;
                }
                optional = false;
            }
            let stop = self.task_action(rsc, Task::Stop, Some(node), optional);
            if self[rsc].assigned.is_none() {
                self.actions[stop].because(Some("node availability"), true);
            } else if self[rsc].is(RscFlags::RESTARTING | RscFlags::STOP_UNEXPECTED) {
                self.actions[stop].because(Some("being multiply active"), true);
            }
            if !self[rsc].is(RscFlags::MANAGED) {
                self.actions[stop].flags.clear(ActionFlags::RUNNABLE);
            }
            if self.removes_after_stop(rsc) {
                self.schedule_cleanup(rsc, node, optional);
            }
            if self[rsc].is(RscFlags::NEEDS_UNFENCING) {
                let unfence = self.fence_op(node, Some("on"), true, None, false);
                self.actions.order(stop, unfence, Relation::THEN_IMPLIES_FIRST);
                if !optional {
                    self.log_if_not_unfenced(rsc, node);
                }
            }
        }
    }

    fn start(&mut self, rsc: RscIdx, node: Option<NodeIdx>, optional: bool) {
        let start = self.task_action(rsc, Task::Start, node, true);
        if let Some(node) = node {
            self.order_after_unfencing(rsc, node, start, Relation::FIRST_IMPLIES_THEN);
        }
        if self.actions[start].is(ActionFlags::RUNNABLE) && !optional {
            self.actions[start].flags.clear(ActionFlags::OPTIONAL);
        }
        if self.is_expected_on(rsc, node) {
            self.actions[start].flags.set(ActionFlags::PSEUDO);
        }
    }

    fn promote(&mut self, rsc: RscIdx, node: Option<NodeIdx>, optional: bool) {
        let of = |plan: &Self, task: &Task| {
            node.map(|node| plan.actions_on(rsc, task, node)).unwrap_or_default()
        };
        let starts = of(self, &Task::Start);
        if starts.iter().all(|start| self.actions[*start].is(ActionFlags::RUNNABLE)) {
            let promote = self.task_action(rsc, Task::Promote, node, optional);
            if self.is_expected_on(rsc, node) {
                self.actions[promote].flags.set(ActionFlags::PSEUDO);
            }
        } else {
            for promote in of(self, &Task::Promote) {
                self.actions[promote].flags.clear(ActionFlags::RUNNABLE);
            }
        }
    }

    /// [SCHED-48] After a migration, the source's history may be the only record of the target.
    pub(super) fn removes_after_stop(&self, rsc: RscIdx) -> bool {
        self.options.remove_after_stop
            && !(self.verdict.is_planned && self[rsc].is(RscFlags::MIGRATABLE))
    }

    /// Forgets the history of a resource once it has been stopped.
    pub(crate) fn schedule_cleanup(&mut self, rsc: RscIdx, node: NodeIdx, optional: bool) {
        if self[rsc].is(RscFlags::FAILED) || self[node].unclean || !self[node].online {
            return;
        }
        self.reports.log_notice("pcmk__schedule_cleanup", || {
            format!("Scheduling clean-up of {} on {}", self[rsc].id, self[node].name)
        });
        let how = if optional { Relation::FIRST_IMPLIES_THEN } else { Relation::ORDERED };
        self.task_action(rsc, Task::Delete, Some(node), optional);
        self.order_own(rsc, Task::Stop, Task::Delete, how);
        self.order_own(rsc, Task::Delete, Task::Start, how);
    }
}
