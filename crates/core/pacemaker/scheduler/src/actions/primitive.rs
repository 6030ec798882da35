//! Actions of a primitive: from its role to its next, step by step.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::role::MultiplyActive;
use sched_model::{ActionFlags, Cluster, NodeIdx, Relation, Role, RscFlags, RscIdx};

use super::{ActionScheduler, order_after_unfencing};
use crate::constraints::{End, Orderings};
use crate::detail_log::{log_broken_migration, log_if_not_unfenced};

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

impl ActionScheduler<'_> {
    pub(super) fn create_primitive_actions(&mut self, rsc: RscIdx) {
        if self.cluster[rsc].next_role == Role::Unknown {
            let placed = self.cluster[rsc].assigned.is_some();
            self.cluster[rsc].next_role = if placed { Role::Started } else { Role::Stopped };
        }
        let mut decision = self.look_at_move(rsc);
        if self.cluster[rsc].is(RscFlags::START_PENDING) {
            let node = self.cluster[rsc].assigned_node();
            let start = self.cluster.task_action(rsc, Task::Start, node, true);
            self.cluster.actions[start].flags.set(ActionFlags::ALWAYS_IN_GRAPH);
        }
        if decision.moving {
            // Stopped where it is anyway.
        } else if self.cluster[rsc].is(RscFlags::FAILED) {
            if self.cluster[rsc].is(RscFlags::STOP_IF_FAILED) {
                decision.stop = true;
            } else {
                decision.promote = self.cluster[rsc].next_role == Role::Promoted;
            }
        } else if self.cluster[rsc].is(RscFlags::BLOCKED) {
            decision.stop = true;
        } else if self.cluster[rsc].role > Role::Started
            && decision.current.is_some()
            && self.cluster[rsc].assigned.is_some()
        {
            let node = self.cluster[rsc].assigned_node();
            let start = self.cluster.task_action(rsc, Task::Start, node, true);
            decision.stop |= !self.cluster.actions[start].is(ActionFlags::OPTIONAL);
        }
        decision.promote |= self.repeats_promotion(rsc);
        self.restart(rsc, &decision);
        self.go_to_next_role(rsc);
        self.create_recurring(rsc);
        if let Some(current) = decision.current.filter(|_| decision.migrates) {
            self.create_migration(rsc, current);
        }
    }

    fn look_at_move(&mut self, rsc: RscIdx) -> Move {
        let (current, all, clean) = self.cluster.active_node(rsc);
        for node in self.cluster[rsc].dangling.clone() {
            self.abort_migration(rsc, node);
        }
        let assigned = self.cluster[rsc].assigned_node();
        let moving = current.is_some()
            && assigned.is_some()
            && current != assigned
            && self.cluster[rsc].next_role >= Role::Started;
        let migrates = moving && self.can_migrate(rsc, current);
        let mut decision = Move { current, moving, migrates, stop: moving, promote: false };
        let resource = &self.cluster[rsc];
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
            log_broken_migration(self.cluster, rsc, all);
            decision.stop = true;
            decision.migrates = false;
            let resource = &mut self.cluster[rsc];
            (resource.partial_source, resource.partial_target) = (None, None);
        } else {
            let counted = if resource.is(RscFlags::NEEDS_FENCING) { all } else { clean };
            multiply = counted > 1;
        }
        if multiply {
            self.tell_multiply_active(
                rsc,
                if self.cluster[rsc].is(RscFlags::NEEDS_FENCING) { all } else { clean },
            );
            match self.cluster[rsc].multiply_active {
                MultiplyActive::Restart => decision.stop = true,
                MultiplyActive::Unexpected => {
                    decision.stop = true;
                    self.cluster[rsc].flags.set(RscFlags::STOP_UNEXPECTED);
                }
                _ => {}
            }
        } else {
            self.cluster[rsc].flags.clear(RscFlags::STOP_UNEXPECTED);
        }
        decision
    }

    fn tell_multiply_active(&self, rsc: RscIdx, count: usize) {
        let resource = &self.cluster[rsc];
        let class = resource.def.class().unwrap_or("Untyped");
        let how = match resource.multiply_active {
            MultiplyActive::Restart => "attempting recovery",
            MultiplyActive::Stop => "stopping all active instances",
            MultiplyActive::Block => "waiting for an administrator",
            MultiplyActive::Unexpected => "stopping unexpected instances",
        };
        let text =
            format!("{class} resource {} might be active on {count} nodes ({how})", resource.id);
        self.cluster.reports.error("pcmk__primitive_create_actions", text);
        let text = "For more information, see \"What are multiply active resources?\" at \
                    https://projects.clusterlabs.org/w/clusterlabs/faq/";
        self.cluster.reports.notice("pcmk__primitive_create_actions", text);
    }

    /// Stops a resource where it is, and brings it back to its role where it will be.
    fn restart(&mut self, rsc: RscIdx, decision: &Move) {
        self.cluster[rsc].flags.set(RscFlags::RESTARTING);
        let mut role = self.cluster[rsc].role;
        while role != Role::Stopped {
            let next = role_on_the_way(role, Role::Stopped);
            let Some(step) = step(role, next) else { break };
            self.take(step, rsc, decision.current, !decision.stop);
            role = next;
        }
        while self.cluster[rsc].role <= self.cluster[rsc].next_role
            && role != self.cluster[rsc].role
            && !self.cluster[rsc].is(RscFlags::BLOCKED)
        {
            let next = role_on_the_way(role, self.cluster[rsc].role);
            let required = decision.stop || (next == Role::Promoted && decision.promote);
            let Some(step) = step(role, next) else { break };
            let node = self.cluster[rsc].assigned_node();
            self.take(step, rsc, node, !required);
            role = next;
        }
        self.cluster[rsc].flags.clear(RscFlags::RESTARTING);
    }

    fn go_to_next_role(&mut self, rsc: RscIdx) {
        let mut role = self.cluster[rsc].role;
        while role != self.cluster[rsc].next_role {
            let next = role_on_the_way(role, self.cluster[rsc].next_role);
            let Some(step) = step(role, next) else { break };
            let node = self.cluster[rsc].assigned_node();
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
                for node in self.cluster[rsc].running_on.clone() {
                    if !self.is_expected_on(rsc, Some(node)) {
                        self.cluster.task_action(rsc, Task::Demote, Some(node), optional);
                    }
                }
            }
            Step::Nonsense => {}
        }
    }

    /// Whether a resource that is active more than once is left alone on a node.
    fn is_expected_on(&self, rsc: RscIdx, node: Option<NodeIdx>) -> bool {
        let resource = &self.cluster[rsc];
        resource.is(RscFlags::STOP_UNEXPECTED | RscFlags::RESTARTING)
            && resource.next_role > Role::Stopped
            && node.is_some()
            && resource.assigned_node() == node
    }

    fn stop(&mut self, rsc: RscIdx, optional: bool) {
        let mut optional = optional;
        for node in self.cluster[rsc].running_on.clone() {
            if self.is_expected_on(rsc, Some(node)) {
                continue;
            }
            if let Some(target) = self.cluster[rsc].partial_target {
                if node == target && self.cluster[rsc].assigned_node() == Some(node) {
                    continue;
                }
                optional = false;
            }
            let stop = self.cluster.task_action(rsc, Task::Stop, Some(node), optional);
            if self.cluster[rsc].assigned.is_none() {
                self.cluster.actions[stop].because(Some("node availability"), true);
            } else if self.cluster[rsc].is(RscFlags::RESTARTING | RscFlags::STOP_UNEXPECTED) {
                self.cluster.actions[stop].because(Some("being multiply active"), true);
            }
            if !self.cluster[rsc].is(RscFlags::MANAGED) {
                self.cluster.actions[stop].flags.clear(ActionFlags::RUNNABLE);
            }
            if self.removes_after_stop(rsc) {
                schedule_cleanup(self.cluster, self.orderings, rsc, node, optional);
            }
            if self.cluster[rsc].is(RscFlags::NEEDS_UNFENCING) {
                let unfence = self.cluster.fence_op(node, Some("on"), true, None, false);
                self.cluster.actions.order(stop, unfence, Relation::THEN_IMPLIES_FIRST);
                if !optional {
                    log_if_not_unfenced(self.cluster, rsc, node);
                }
            }
        }
    }

    fn start(&mut self, rsc: RscIdx, node: Option<NodeIdx>, optional: bool) {
        let start = self.cluster.task_action(rsc, Task::Start, node, true);
        if let Some(node) = node {
            order_after_unfencing(self.cluster, rsc, node, start, Relation::FIRST_IMPLIES_THEN);
        }
        if self.cluster.actions[start].is(ActionFlags::RUNNABLE) && !optional {
            self.cluster.actions[start].flags.clear(ActionFlags::OPTIONAL);
        }
        if self.is_expected_on(rsc, node) {
            self.cluster.actions[start].flags.set(ActionFlags::PSEUDO);
        }
    }

    fn promote(&mut self, rsc: RscIdx, node: Option<NodeIdx>, optional: bool) {
        let of = |this: &Self, task: &Task| {
            node.map(|node| this.cluster.actions_on(rsc, task, node)).unwrap_or_default()
        };
        let starts = of(self, &Task::Start);
        if starts.iter().all(|start| self.cluster.actions[*start].is(ActionFlags::RUNNABLE)) {
            let promote = self.cluster.task_action(rsc, Task::Promote, node, optional);
            if self.is_expected_on(rsc, node) {
                self.cluster.actions[promote].flags.set(ActionFlags::PSEUDO);
            }
        } else {
            for promote in of(self, &Task::Promote) {
                self.cluster.actions[promote].flags.clear(ActionFlags::RUNNABLE);
            }
        }
    }

    /// [SCHED-48] After a migration, the source's history may be the only record of the target.
    pub(super) fn removes_after_stop(&self, rsc: RscIdx) -> bool {
        self.cluster.options.remove_after_stop
            && !(self.cluster.verdict.is_planned && self.cluster[rsc].is(RscFlags::MIGRATABLE))
    }

    /// Whether a resource counts as promoted only because its promotion is pending.
    pub(super) fn repeats_promotion(&self, rsc: RscIdx) -> bool {
        self.cluster[rsc].pending_task == Some(Task::Promote) && !mutant::active("SCHED-15/remove")
    }
}

/// Forgets the history of a resource once it has been stopped.
pub(super) fn schedule_cleanup(
    cluster: &mut Cluster,
    orderings: &mut Orderings,
    rsc: RscIdx,
    node: NodeIdx,
    optional: bool,
) {
    if cluster[rsc].is(RscFlags::FAILED) || cluster[node].unclean || !cluster[node].online {
        return;
    }
    cluster.reports.log_notice("pcmk__schedule_cleanup", || {
        format!("Scheduling clean-up of {} on {}", cluster[rsc].id, cluster[node].name)
    });
    let how = if optional { Relation::FIRST_IMPLIES_THEN } else { Relation::ORDERED };
    cluster.task_action(rsc, Task::Delete, Some(node), optional);
    let end = |task| End::of_task(rsc, task);
    orderings.add(cluster, end(Task::Stop), end(Task::Delete), how);
    orderings.add(cluster, end(Task::Delete), end(Task::Start), how);
}
