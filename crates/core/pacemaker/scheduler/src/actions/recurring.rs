//! Starts and cancels recurring operations, which are usually monitors.

use pcmk_types::Task;
use pcmk_types::key::op_key;
use sansio::mutant;
use sched_model::definition::OpConfig;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, Role, RscFlags, RscIdx,
};

use super::ActionScheduler;
use super::fallback_ops::{MissingOp, UnpromotedOp};
use crate::constraints::{AddOrderings, Endpoint};

/// A valid recurring operation from a resource's configuration.
#[derive(Debug, Clone)]
pub(super) struct RecurringOp {
    pub(super) name: Task,
    pub(super) key: String,
    role: Role,
    interval_ms: u32,
}

impl RecurringOp {
    pub(super) fn is_for(&self, role: Role) -> bool {
        match self.role {
            Role::Unknown => role != Role::Promoted,
            own => own == role,
        }
    }
}

const STARTED_FIRST: OrderingFlags =
    OrderingFlags::FIRST_IMPLIES_THEN.union(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);

pub(super) const AFTER: OrderingFlags =
    OrderingFlags::ORDERED.union(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);

const NON_RECURRING_TASKS: [Task; 7] = [
    Task::Stop,
    Task::Start,
    Task::Demote,
    Task::Promote,
    Task::ReloadAgent,
    Task::MigrateTo,
    Task::MigrateFrom,
];

impl ActionScheduler<'_> {
    pub(super) fn create_recurring(&mut self, rsc: RscIdx) {
        // [SCHED-147] A frozen resource is monitored like an unmanaged one.
        let is_blocked =
            self.cluster[rsc].is(RscFlags::BLOCKED) && !self.tickets.is_only_frozen(rsc);
        if is_blocked || self.cluster[rsc].is(RscFlags::MAINTENANCE) {
            return;
        }
        let node = self.cluster[rsc].assigned_node();
        let runs = node.is_some_and(|node| !self.cluster[node].maintenance)
            && (self.cluster[rsc].next_role != Role::Stopped
                || !self.cluster[rsc].is(RscFlags::MANAGED));
        let start = runs.then(|| self.cluster.task_action(rsc, Task::Start, node, true));
        let def = std::sync::Arc::clone(&self.cluster[rsc].def);
        for op in &def.ops {
            let Some(op) = self.validate_recurring(rsc, op, &def.ops) else { continue };
            if let [node] = self.cluster[rsc].running_on[..]
                && self.actions_with_key(rsc, &op.key, Some(node)).is_empty()
            {
                self.fallback_ops.missing.push(MissingOp { rsc, node, op: op.clone() });
            }
            if let Some(start) = start {
                self.schedule_on_active_node(rsc, start, node, &op);
            }
            if op.role == Role::Stopped && self.is_monitored_where_inactive(rsc) {
                self.schedule_on_inactive_nodes(rsc, node, &op);
            }
        }
    }

    /// [SCHED-30] Whether a resource's operations for the `Stopped` role are scheduled. That
    /// requires a unique resource that is not a surplus instance. The history of a surplus instance
    /// is deleted in each transition, so a monitor's new entry would cause another transition every
    /// time.
    fn is_monitored_where_inactive(&self, rsc: RscIdx) -> bool {
        let is_surplus = self.cluster[rsc].is(RscFlags::REMOVED)
            && !mutant::active("SCHED-30/remove")
            && !(mutant::active("SCHED-30/weaken") && self.cluster[rsc].running_on.is_empty());
        self.cluster[rsc].is(RscFlags::UNIQUE) && !is_surplus
    }

    /// Returns `None` for an operation that does not recur, is disabled, or is invalid. The last
    /// case is reported as a configuration error.
    fn validate_recurring(
        &self,
        rsc: RscIdx,
        op: &OpConfig,
        all: &[OpConfig],
    ) -> Option<RecurringOp> {
        const LOG_FUNCTION: &str = "is_recurring_history";
        if op.interval_ms == 0 {
            return None;
        }
        let Some(id) = op.id.as_deref().filter(|id| !id.is_empty()) else {
            let text = "Ignoring resource history entry without ID";
            self.cluster.reports.config_error(LOG_FUNCTION, text);
            return None;
        };
        let name = op.name.clone().unwrap_or_default();
        if name == Task::Unnamed || NON_RECURRING_TASKS.contains(&name) {
            let name = op.name.as_ref().map_or("unnamed", Task::as_str);
            let text = format!("Ignoring {id} because {name} action cannot be recurring");
            self.cluster.reports.config_error(LOG_FUNCTION, text);
            return None;
        }
        let same = |other: &&OpConfig| {
            other.name == op.name && other.interval_ms == op.interval_ms && other.id.is_some()
        };
        // [RECUR-1] Upstream ignores all operations that share a name and an interval.
        if all.iter().filter(same).count() > 1 {
            let mut duplicates = all.iter().filter(same).filter_map(|other| other.id.as_deref());
            let first = duplicates.next().unwrap_or_default();
            let text = format!(
                "Operation {} is duplicate of {first} (do not use same name and interval \
                 combination more than once per resource)",
                duplicates.next().unwrap_or(id)
            );
            self.cluster.reports.config_error("is_op_dup", text);
            return None;
        }
        let role = match op.role.as_deref() {
            None => Role::Unknown,
            Some(word) => match self.cluster.parse_role(Some(word)) {
                Role::Unknown => {
                    let text = format!("Ignoring {id} role because {word} is not a valid role");
                    self.cluster.reports.config_error(LOG_FUNCTION, text);
                    return None;
                }
                role => role,
            },
        };
        self.cluster[rsc].def.op(&name, op.interval_ms, false)?;
        let key = op_key(&self.cluster[rsc].id, &name, op.interval_ms);
        Some(RecurringOp { name, key, role, interval_ms: op.interval_ms })
    }

    /// The resource's existing actions with this key on a node.
    fn actions_with_key(&self, rsc: RscIdx, key: &str, node: Option<NodeIdx>) -> Vec<ActionIdx> {
        let actions = &self.cluster[rsc].actions;
        node.map(|node| {
            self.cluster.actions.find_on_node(
                actions,
                |action_key| action_key.eq_ignore_ascii_case(key),
                node,
            )
        })
        .unwrap_or_default()
    }

    /// Starts or keeps an operation on the assigned node if it is meant for the resource's next
    /// role, and otherwise cancels it. It is optional if it is already running and the resource
    /// does not restart.
    fn schedule_on_active_node(
        &mut self,
        rsc: RscIdx,
        start: ActionIdx,
        node: Option<NodeIdx>,
        op: &RecurringOp,
    ) {
        if op.role == Role::Stopped {
            return;
        }
        let existing = self.actions_with_key(rsc, &op.key, node);
        // A promotion cancels the recurring operations, also when it is repeated.
        let is_cancelled = op.role == Role::Promoted && self.repeats_promotion(rsc);
        let optional = self.cluster.actions[start].is(ActionFlags::OPTIONAL)
            && !existing.is_empty()
            && !is_cancelled
            && !existing
                .iter()
                .any(|existing| self.cluster.actions[*existing].is(ActionFlags::RESCHEDULE));
        let next_role = self.cluster[rsc].next_role;
        if !op.is_for(next_role) {
            if next_role == Role::Promoted && matches!(op.role, Role::Unknown | Role::Unpromoted) {
                self.fallback_ops.unpromoted.push(UnpromotedOp {
                    rsc,
                    start,
                    op: op.clone(),
                    is_active: optional,
                });
            }
            if optional {
                self.cancel_for_role(rsc, node, op);
            }
            return;
        }
        let optional = optional
            || (self.cluster.actions[start].is(ActionFlags::OPTIONAL)
                && self.is_migrating_from(rsc, node));
        let monitor = self.cluster.rsc_action(rsc, &op.key, op.name.clone(), node, optional);
        let up = node.is_some_and(|node| self.cluster[node].online && !self.cluster[node].unclean);
        if !up || !self.cluster.actions[start].is(ActionFlags::RUNNABLE) {
            self.cluster.actions[monitor].flags.remove(ActionFlags::RUNNABLE);
        } else if let (Some(node), false) = (node, optional) {
            self.cluster.reports.info("recurring_op_for_active", || {
                let interval = pcmk_types::interval::readable_interval(op.interval_ms);
                let (id, node) = (&self.cluster[rsc].id, &self.cluster[node].name);
                format!("Start {interval}-interval {} for {id} on {node}", op.name)
            });
        }
        if next_role == Role::Promoted {
            self.cluster.actions[monitor].expected_rc = Some("8");
        }
        if node.is_none() || self.cluster[rsc].is(RscFlags::MANAGED) {
            self.order_before(rsc, Task::Start, monitor, STARTED_FIRST);
            self.order_before(rsc, Task::ReloadAgent, monitor, STARTED_FIRST);
            if next_role == Role::Promoted {
                // [SCHED-70] An order can require the promotion of a promoted instance, and that
                // cancels the operation.
                let relation = if self.cluster.verdict.is_planned { STARTED_FIRST } else { AFTER };
                self.order_before(rsc, Task::Promote, monitor, relation);
            } else if self.cluster[rsc].role == Role::Promoted {
                self.order_before(rsc, Task::Demote, monitor, AFTER);
            }
        }
    }

    /// [SCHED-60] Whether an earlier transition's `migrate_to` is pending on `node`. A monitor would
    /// run after it, and fail because the resource has left.
    fn is_migrating_from(&self, rsc: RscIdx, node: Option<NodeIdx>) -> bool {
        let resource = &self.cluster[rsc];
        self.cluster.verdict.is_planned
            && resource.pending_task == Some(Task::MigrateTo)
            && resource.pending_node == node
    }

    /// Cancels an operation of the role that the resource leaves, before the role changes.
    fn cancel_for_role(&mut self, rsc: RscIdx, node: Option<NodeIdx>, op: &RecurringOp) {
        let cancel = cancel_action(self.cluster, rsc, &op.name, op.interval_ms, node);
        let after = match (self.cluster[rsc].role, self.cluster[rsc].next_role) {
            (Role::Unpromoted | Role::Started, Role::Promoted) => Task::Promote,
            (Role::Unpromoted | Role::Started, Role::Stopped) => Task::Stop,
            (Role::Promoted, _) => Task::Demote,
            _ => return,
        };
        if after == Task::Demote && op.role == Role::Promoted {
            self.fallback_ops.before_demotions.push((rsc, cancel));
        }
        self.order_action(cancel, rsc, after, OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);
    }

    /// Runs an operation for the `Stopped` role on every node except the assigned one.
    fn schedule_on_inactive_nodes(&mut self, rsc: RscIdx, node: Option<NodeIdx>, op: &RecurringOp) {
        for other in self.cluster.node_order.clone() {
            if node == Some(other) {
                if !self.actions_with_key(rsc, &op.key, node).is_empty() {
                    let cancel = cancel_action(self.cluster, rsc, &op.name, op.interval_ms, node);
                    self.order_before_arrival(cancel, rsc);
                }
                continue;
            }
            // [SCHED-116] A container has neither the service nor, as a rule, its agent.
            let is_foreign = self.cluster.is_bundle_node(other) && !self.cluster.is_bundled(rsc);
            if is_foreign && self.cluster.verdict.is_planned {
                continue;
            }
            let optional = !self.actions_with_key(rsc, &op.key, Some(other)).is_empty();
            let monitor =
                self.cluster.rsc_action(rsc, &op.key, op.name.clone(), Some(other), optional);
            self.cluster.actions[monitor].expected_rc = Some("7");
            if self.cluster[rsc].is(RscFlags::MANAGED) {
                for probe in self.cluster.actions_for(rsc, &Task::Monitor, Some(other)) {
                    self.cluster.actions.order(
                        probe,
                        monitor,
                        OrderingFlags::UNRUNNABLE_FIRST_BLOCKS,
                    );
                }
            }
            self.order_monitor_after_stops(rsc, other, monitor);
            // Do not start a monitor on a node that shuts down. Its controller cancels monitors
            // when it exits, and the DC would wait for their results.
            if !self.cluster[other].online
                || self.cluster[other].unclean
                || self.cluster[other].shutdown
            {
                self.cluster.actions[monitor].flags.remove(ActionFlags::RUNNABLE);
            }
        }
    }

    /// Cancels an operation for the `Stopped` role before the resource becomes active on its node.
    fn order_before_arrival(&mut self, cancel: ActionIdx, rsc: RscIdx) {
        // [SCHED-71] The resource also arrives by a migration, or by a start for a promotion.
        let is_planned = self.cluster.verdict.is_planned;
        if matches!(self.cluster[rsc].next_role, Role::Started | Role::Unpromoted) {
            self.order_action(cancel, rsc, Task::Start, OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);
        } else if is_planned {
            self.order_action(cancel, rsc, Task::Start, OrderingFlags::ORDERED);
        }
        if is_planned {
            self.order_action(cancel, rsc, Task::MigrateTo, OrderingFlags::ORDERED);
        }
    }

    fn order_monitor_after_stops(&mut self, rsc: RscIdx, node: NodeIdx, monitor: ActionIdx) {
        let managed = self.cluster[rsc].is(RscFlags::MANAGED);
        for stop in self.cluster.actions_on(rsc, &Task::Stop, node) {
            if !self.cluster.actions[stop].is(ActionFlags::OPTIONAL)
                && !self.cluster.actions[monitor].is(ActionFlags::OPTIONAL)
                && !managed
            {
                self.cluster.actions[monitor].flags.insert(ActionFlags::OPTIONAL);
            }
            if !self.cluster.actions[stop].is(ActionFlags::RUNNABLE) {
                self.cluster.actions[monitor].flags.remove(ActionFlags::RUNNABLE);
            }
            if managed {
                self.add_order(
                    Endpoint::of_action(stop),
                    Endpoint::of_action(monitor),
                    STARTED_FIRST,
                );
            }
        }
    }
}

/// Creates the action that cancels a recurring operation.
pub(super) fn cancel_action(
    cluster: &mut Cluster,
    rsc: RscIdx,
    task: &Task,
    interval_ms: u32,
    node: Option<NodeIdx>,
) -> ActionIdx {
    let key = op_key(&cluster[rsc].id, task, interval_ms);
    let cancel = cluster.rsc_action(rsc, &key, Task::Cancel, node, false);
    let action = &mut cluster.actions[cancel];
    action.task = Task::Cancel;
    action.cancel_task = Some(task.clone());
    action.set_meta("operation", task.as_str());
    action.set_meta("interval", &interval_ms.to_string());
    cancel
}
