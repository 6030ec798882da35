//! Changes of the configuration: what runs with other parameters is restarted, reloaded,
//! or its monitors are set up anew.

use pcmk_types::Task;
use pcmk_types::interval::readable_interval;
use pcmk_types::key::op_key;
use sansio::mutant;
use sched_model::cluster::ParamCheck;
use sched_model::digest::{Digest, Verdict};
use sched_model::failcount::Counting;
use sched_model::history::EntryId;
use sched_model::{ActionFlags, Cluster, Kind, NodeIdx, Relation, RscFlags, RscIdx};

use super::primitive::schedule_cleanup;
use super::recurring::cancel_action;
use crate::constraints::{AddOrderings, End, Orderings};
use crate::detail_log::log_cancel;

/// Compares the history of each available node with the configuration.
pub(crate) fn check_config_changes(cluster: &mut Cluster, orderings: &mut Orderings) {
    ConfigChecker { cluster, orderings }.handle_config_changes();
}

/// Runs the parameter checks that had to wait for the assignment of a bundle's containers.
pub(crate) fn run_deferred_checks(cluster: &mut Cluster, orderings: &mut Orderings) {
    let checks = std::mem::take(&mut cluster.param_checks);
    let mut checker = ConfigChecker { cluster, orderings };
    // Upstream runs the newest check first.
    for check in checks.into_iter().rev() {
        checker.check_parameters(check);
    }
}

/// Clears the fail counts of the resources that were removed from the configuration.
pub(crate) fn clear_removed_failures(cluster: &mut Cluster, orderings: &mut Orderings) {
    if cluster.options.stop_removed {
        let mut checker = ConfigChecker { cluster, orderings };
        for rsc in checker.cluster.top.clone() {
            checker.clear_failures_of_removed(rsc);
        }
    }
}

struct ConfigChecker<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
}

impl AddOrderings for ConfigChecker<'_> {
    fn add_order(&mut self, first: End, then: End, how: Relation) {
        self.orderings.add(self.cluster, first, then, how);
    }
}

impl ConfigChecker<'_> {
    /// Compares what the history says with what is configured.
    fn handle_config_changes(&mut self) {
        for node in self.cluster.node_order.clone() {
            if !self.cluster[node].maintenance && !self.cluster.is_available(node) {
                continue;
            }
            let name = std::sync::Arc::clone(&self.cluster[node].name);
            let states = &self.cluster.histories.states;
            let Some(at) = states.iter().position(|state| state.name.as_ref() == Some(&name))
            else {
                continue;
            };
            for entry in 0..self.cluster.histories.states[at].resources.len() {
                let history = &self.cluster.histories.states[at].resources[entry];
                let Some(id) = history.id.clone().filter(|_| history.entries().len() > 0) else {
                    continue;
                };
                // The last of those that have the name is looked at first.
                let named = self.cluster.names.of(&id).to_vec();
                for rsc in named.into_iter().rev() {
                    if self.cluster[rsc].kind() == Kind::Primitive {
                        self.compare_history(rsc, node, (at, entry));
                    }
                }
            }
        }
    }

    fn compare_history(&mut self, rsc: RscIdx, node: NodeIdx, place: (usize, usize)) {
        if self.cluster[rsc].is(RscFlags::REMOVED) {
            if !self.cluster.is_anonymous_clone(self.cluster.uber_parent(rsc)) {
                schedule_cleanup(self.cluster, self.orderings, rsc, node, false);
            }
            return;
        }
        // The probe of a claim shows which agent and parameters the resource has.
        if self.cluster.is_claimed_on(rsc, node) {
            return;
        }
        let active = self.cluster[rsc].running_on.contains(&node);
        if self.agent_changed(rsc, node, place, active) {
            schedule_cleanup(self.cluster, self.orderings, rsc, node, false);
        }
        if !active {
            return;
        }
        let (state, entry) = place;
        let sorted = self
            .cluster
            .histories
            .sorted(self.cluster.histories.states[state].resources[entry].entries());
        let (start, stop) = self.cluster.histories.active_range(&sorted);
        if start < stop {
            return;
        }
        for (offset, entry) in (0_i64..).zip(sorted) {
            if offset >= start {
                self.compare_operation(rsc, node, entry);
            }
        }
    }

    fn agent_changed(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        (state, entry): (usize, usize),
        active: bool,
    ) -> bool {
        let history = &self.cluster.histories.states[state].resources[entry];
        let def = &self.cluster[rsc].def;
        let mut changes = 0;
        for (name, old) in history.agent() {
            let new = def.attr(name);
            changes += usize::from(old != new);
            if old != new && active {
                self.cluster.reports.log_notice("pcmk__rsc_agent_changed", || {
                    let (old, new) = (old.unwrap_or_default(), new.unwrap_or_default());
                    let (id, node) = (&self.cluster[rsc].id, &self.cluster[node].name);
                    format!(
                        "Forcing restart of {id} on {node} because {name} changed from '{old}' \
                         to '{new}'"
                    )
                });
            }
        }
        for _ in 0..changes {
            self.cluster.trigger_unfencing(
                Some(rsc),
                Some(node),
                "Device definition changed",
                None,
            );
        }
        if changes > 0 && active {
            self.cluster.task_action(rsc, Task::Stop, Some(node), false);
            self.cluster[rsc].flags.set(RscFlags::START_PENDING);
        }
        changes > 0
    }

    fn compare_operation(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) {
        let entry = &self.cluster.histories[id];
        let interval_ms = entry.interval_ms;
        let task = entry.task.clone().unwrap_or_default();
        let maintained =
            self.cluster[rsc].is(RscFlags::MAINTENANCE) || self.cluster[node].maintenance;
        if interval_ms > 0 && maintained {
            self.schedule_cancel(rsc, node, id);
            return;
        }
        let starts = [Task::Monitor, Task::Start, Task::Promote, Task::MigrateFrom];
        let shows_parameters =
            starts.iter().any(|name| task.eq_ignore_case(name)) || self.is_last_demotion(rsc, id);
        if interval_ms == 0 && !shows_parameters {
            return;
        }
        if self.cluster.needs_replica_address(rsc) {
            let check =
                sched_model::cluster::ParamCheck { rsc, node, entry: id, last_failure: false };
            self.cluster.param_checks.push(check);
        } else {
            self.forget_if_changed(rsc, node, id);
        }
    }

    /// [SCHED-37] A demotion replaces the entry of the start or promotion, and is then the only
    /// record of the instance's parameters.
    fn is_last_demotion(&self, rsc: RscIdx, id: EntryId) -> bool {
        let entry = &self.cluster.histories[id];
        let is_missed = mutant::active("SCHED-37/remove")
            || mutant::active("SCHED-37/weaken") && entry.restart_digest().is_none();
        entry.task == Some(Task::Demote) && !self.cluster[rsc].is(RscFlags::FAILED) && !is_missed
    }

    fn schedule_cancel(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) {
        let entry = &self.cluster.histories[id];
        let task = entry.task.clone().unwrap_or_default();
        let (interval_ms, call_id) = (entry.interval_ms, entry.call_id_text().map(str::to_owned));
        log_cancel(self.cluster, rsc, node, &task, interval_ms);
        let cancel = cancel_action(self.cluster, rsc, &task, interval_ms, Some(node));
        if let Some(call_id) = call_id {
            self.cluster.actions[cancel].set_meta("call-id", &call_id);
        }
        self.order_before(rsc, Task::Stop, cancel, Relation::ORDERED);
    }

    /// Acts on it where an operation ran with other parameters than are configured.
    fn operation_changed(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) -> bool {
        let entry = &self.cluster.histories[id];
        let interval_ms = entry.interval_ms;
        let task = entry.task.clone().unwrap_or_default();
        if interval_ms > 0 && self.cluster[rsc].def.op(&task, interval_ms, false).is_none() {
            if self.cluster.options.cancel_removed {
                self.schedule_cancel(rsc, node, id);
            }
            return true;
        }
        let once = matches!(task, Task::Monitor | Task::MigrateFrom | Task::Promote | Task::Demote);
        let task = if interval_ms == 0 && once { &Task::Start } else { &task };
        let digest = self.cluster.compare_digest(rsc, id, node);
        if self.only_private_changed(id, &digest) {
            let told = format!(
                "Only 'private' parameters to {}-interval {task} for {} on {} changed: {}",
                readable_interval(interval_ms),
                self.cluster[rsc].id,
                self.cluster[node].name,
                self.cluster.histories[id].magic().unwrap_or("(null)")
            );
            self.cluster.messages.push(told);
            return false;
        }
        if matches!(digest.verdict, Verdict::Restart | Verdict::Mismatch) {
            self.cluster.reports.info("rsc_action_digest_cmp", || {
                let (id, node) = (&self.cluster[rsc].id, &self.cluster[node].name);
                format!(
                    "Parameters to {interval_ms}ms-interval {task} action for {id} on {node} \
                     changed"
                )
            });
        }
        match digest.verdict {
            Verdict::Match => return false,
            Verdict::Restart => self.force_restart(rsc, task, interval_ms, node),
            Verdict::Unknown | Verdict::Mismatch => {
                if interval_ms > 0 {
                    self.reschedule(rsc, task, interval_ms, node);
                } else if self.cluster.histories[id].restart_digest().is_some() {
                    let reason = "Device parameters changed (reload)";
                    self.cluster.trigger_unfencing(Some(rsc), Some(node), reason, None);
                    self.schedule_reload(rsc, node);
                } else {
                    self.force_restart(rsc, task, interval_ms, node);
                }
            }
        }
        true
    }

    fn only_private_changed(&self, id: EntryId, digest: &Digest) -> bool {
        let was = self.cluster.histories[id].secure_digest();
        self.cluster.sanitized
            && digest.verdict != Verdict::Match
            && was.is_some()
            && digest.secure.as_deref() == was
    }

    fn force_restart(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let key = op_key(&self.cluster[rsc].id, task, interval_ms);
        let action = self.cluster.rsc_action(rsc, &key, task.clone(), None, false);
        self.cluster.actions[action].because(Some("resource definition change"), true);
        self.cluster.trigger_unfencing(Some(rsc), Some(node), "Device parameters changed", None);
    }

    fn reschedule(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let reason = "Device parameters changed (reschedule)";
        self.cluster.trigger_unfencing(Some(rsc), Some(node), reason, None);
        let key = op_key(&self.cluster[rsc].id, task, interval_ms);
        let action = self.cluster.rsc_action(rsc, &key, task.clone(), Some(node), true);
        self.cluster.actions[action].flags.set(ActionFlags::RESCHEDULE);
    }

    fn schedule_reload(&mut self, rsc: RscIdx, node: NodeIdx) {
        let resource = &self.cluster[rsc];
        if !resource.is(RscFlags::MANAGED) || resource.is(RscFlags::FAILED) {
            return;
        }
        if resource.is(RscFlags::START_PENDING) {
            self.cluster.task_action(rsc, Task::Stop, Some(node), false);
            return;
        }
        self.cluster[rsc].flags.set(RscFlags::RELOAD);
        let reload = self.cluster.task_action(rsc, Task::ReloadAgent, Some(node), false);
        self.cluster.actions[reload].because(Some("resource definition change"), false);
        let how = Relation::ORDERED | Relation::THEN_CANCELS_FIRST;
        for task in [Task::Stop, Task::Demote] {
            let then = End::of_task(rsc, task);
            self.add_order(End::of(reload), then, how);
        }
    }

    fn check_parameters(&mut self, check: ParamCheck) {
        let ParamCheck { rsc, node, entry, last_failure } = check;
        if !last_failure {
            self.forget_if_changed(rsc, node, entry);
        } else if !matches!(
            self.cluster.compare_digest(rsc, entry, node).verdict,
            Verdict::Unknown | Verdict::Match
        ) {
            self.cluster.clear_failcount(rsc, node, "resource parameters have changed");
        }
    }

    /// Failures of an operation that was defined otherwise count no longer.
    fn forget_if_changed(&mut self, rsc: RscIdx, node: NodeIdx, entry: EntryId) {
        if self.operation_changed(rsc, node, entry)
            && self.cluster.failures(node, rsc, OWN_FAILURES, None).count != 0
        {
            self.cluster.clear_failcount(rsc, node, "action definition changed");
        }
    }

    fn clear_failures_of_removed(&mut self, rsc: RscIdx) {
        if !self.cluster[rsc].is(RscFlags::REMOVED) {
            return;
        }
        for node in self.cluster.node_order.clone() {
            if self.cluster[node].online
                && self.cluster.failures(node, rsc, OWN_FAILURES, None).count != 0
            {
                let clear = self.cluster.clear_failcount(rsc, node, "it is orphaned");
                let stop = End::of_task(rsc, Task::Stop);
                self.add_order(End::of(clear), stop, Relation::ORDERED);
            }
        }
    }
}

/// Failures that count, those of what is inside left out.
const OWN_FAILURES: Counting = Counting { effective: true, fillers: false };
