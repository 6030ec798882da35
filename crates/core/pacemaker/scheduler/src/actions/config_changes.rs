//! Detects configuration changes by comparing the operation history with the configuration.
//!
//! A resource whose agent or parameters have changed is restarted or reloaded. A recurring
//! operation is rescheduled if it has changed, and cancelled if it was removed.

use std::cell::OnceCell;

use pcmk_types::Task;
use pcmk_types::interval::readable_interval;
use pcmk_types::key::op_key;
use sansio::mutant;
use sched_model::cluster::ParamCheck;
use sched_model::digest::{DigestComparison, OpDigests};
use sched_model::failcount::FailCountOptions;
use sched_model::history::{EntryId, RscHistory};
use sched_model::{
    ActionFlags, Cluster, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags, RscIdx,
};

use super::primitive::schedule_cleanup;
use super::recurring::cancel_action;
use crate::constraints::{AddOrderings, Endpoint, Orderings};
use crate::detail_log::log_cancel;

/// Compares the history of each available node with the configuration.
pub(crate) fn check_config_changes(cluster: &mut Cluster, orderings: &mut Orderings) {
    ConfigChecker { cluster, orderings }.check_all_nodes();
}

/// Runs the parameter checks that had to wait for the assignment of a bundle's containers.
pub(crate) fn run_deferred_checks(cluster: &mut Cluster, orderings: &mut Orderings) {
    let checks = std::mem::take(&mut cluster.param_checks);
    let mut checker = ConfigChecker { cluster, orderings };
    // Upstream runs the newest check first.
    for check in checks.into_iter().rev() {
        checker.run_deferred_check(check);
    }
}

/// Clears the fail counts of the resources that were removed from the configuration.
pub(crate) fn clear_removed_failures(cluster: &mut Cluster, orderings: &mut Orderings) {
    if cluster.options.stop_removed {
        let mut checker = ConfigChecker { cluster, orderings };
        for rsc in checker.cluster.top_level.clone() {
            checker.clear_failures_of_removed(rsc);
        }
    }
}

struct ConfigChecker<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
}

impl AddOrderings for ConfigChecker<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

impl ConfigChecker<'_> {
    fn check_all_nodes(&mut self) {
        let unchanged = vec![OnceCell::new(); self.cluster.histories.subject_count()];
        for node in self.cluster.node_order.clone() {
            let is_unavailable =
                !self.cluster[node].maintenance && !self.cluster.is_available(node);
            // [SCHED-75] A connection that leaves such a node must not migrate to a new address.
            let has_connections = self.cluster.verdict.is_planned && self.cluster.have_remote_nodes;
            if is_unavailable && !(has_connections && self.cluster[node].online) {
                continue;
            }
            let name = std::sync::Arc::clone(&self.cluster[node].name);
            let states = &self.cluster.histories.states;
            let Some(idx) = states.iter().position(|state| state.name.as_ref() == Some(&name))
            else {
                continue;
            };
            for entry in 0..self.cluster.histories.states[idx].resources.len() {
                let history = &self.cluster.histories.states[idx].resources[entry];
                // Only the agent matters on a node where the resource is inactive.
                let rsc =
                    unchanged[history.subject()].get_or_init(|| self.with_same_agent(history));
                if rsc.is_some_and(|rsc| !self.cluster[rsc].running_on.contains(&node)) {
                    continue;
                }
                let Some(id) = history.id.clone().filter(|_| history.entries().len() > 0) else {
                    continue;
                };
                // Several instances may share a history name. Upstream checks the last one first.
                let instances = self.cluster.names.get(&id).to_vec();
                for rsc in instances.into_iter().rev() {
                    let resource = &self.cluster[rsc];
                    let is_connection = resource.is_remote_connection
                        && resource.container.is_none()
                        && !resource.is(RscFlags::REMOVED);
                    if resource.kind() == ResourceKind::Primitive
                        && (is_connection || !is_unavailable)
                    {
                        self.compare_history(rsc, node, (idx, entry));
                    }
                }
            }
        }
    }

    /// The only resource with a history's ID, if it is still configured with the recorded agent.
    fn with_same_agent(&self, history: &RscHistory) -> Option<RscIdx> {
        let [rsc] = *self.cluster.names.get(history.id.as_deref()?) else { return None };
        let resource = &self.cluster[rsc];
        let is_same = history.agent().all(|(name, old)| resource.def.attr(name) == old);
        (is_same && !resource.is(RscFlags::REMOVED)).then_some(rsc)
    }

    /// Checks one resource's history on a node. `position` holds the indices of the node's state
    /// and of the resource's history in it.
    fn compare_history(&mut self, rsc: RscIdx, node: NodeIdx, position: (usize, usize)) {
        if self.cluster[rsc].is(RscFlags::REMOVED) {
            if !self.cluster.is_anonymous_clone(self.cluster.uber_parent(rsc))
                && !self.has_lasting_migration_to(rsc, node)
            {
                schedule_cleanup(self.cluster, self.orderings, rsc, node, false);
            }
            return;
        }
        // Skip a claimed resource. Its probe will show which agent and parameters it has.
        if self.cluster.is_claimed_on(rsc, node) {
            return;
        }
        let active = self.cluster[rsc].running_on.contains(&node);
        if self.check_agent(rsc, node, position, active) {
            schedule_cleanup(self.cluster, self.orderings, rsc, node, false);
        }
        if !active {
            return;
        }
        let (state, entry) = position;
        let sorted = self
            .cluster
            .histories
            .sorted(self.cluster.histories.states[state].resources[entry].entries());
        let (start, stop) =
            self.cluster.histories.active_range(&sorted, self.cluster.verdict.is_planned);
        if start < stop {
            return;
        }
        for (offset, entry) in (0_i64..).zip(sorted) {
            if offset >= start && !self.cluster.histories[entry].is_superseded() {
                self.compare_operation(rsc, node, entry);
            }
        }
    }

    /// [PLAN-9] Whether a node whose history is not cleaned up, such as one in standby, records a
    /// migration to `target`. Only the target's history shows that the resource has stopped there.
    fn has_lasting_migration_to(&self, rsc: RscIdx, target: NodeIdx) -> bool {
        let cluster = &*self.cluster;
        let sources = cluster.node_order.iter().copied().filter(|node| {
            cluster[*node].online && !cluster[*node].maintenance && !cluster.is_available(*node)
        });
        cluster.verdict.is_planned
            && sources
                .flat_map(|node| {
                    cluster.histories.for_resource(&cluster[node].name, &cluster[rsc].id)
                })
                .flat_map(RscHistory::entries)
                .any(|entry| {
                    cluster.histories[entry].migrate_target() == Some(&*cluster[target].name)
                })
    }

    /// Schedules a restart if the class, provider or type of an active resource has changed.
    /// Returns whether any of them has changed, even if the resource is inactive.
    fn check_agent(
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
                self.cluster.reports.daemon_notice("pcmk__rsc_agent_changed", || {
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
            self.cluster[rsc].flags.insert(RscFlags::START_PENDING);
        }
        changes > 0
    }

    /// Checks one history entry of an active resource.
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
        // The address of a bundle's connection is known only after its container is assigned.
        if self.cluster.needs_replica_address(rsc) {
            let check =
                sched_model::cluster::ParamCheck { rsc, node, entry: id, last_failure: false };
            self.cluster.param_checks.push(check);
        } else {
            self.clear_failures_if_changed(rsc, node, id);
        }
    }

    /// [SCHED-37] Whether an entry is the demotion of an instance that has not failed. A demotion
    /// replaces the entry of the start or promotion, and is then the only record of the instance's
    /// parameters.
    fn is_last_demotion(&self, rsc: RscIdx, id: EntryId) -> bool {
        let entry = &self.cluster.histories[id];
        let is_missed = mutant::active("SCHED-37/remove")
            || mutant::active("SCHED-37/weaken") && entry.restart_digest().is_none();
        entry.task == Some(Task::Demote) && !self.cluster[rsc].is(RscFlags::FAILED) && !is_missed
    }

    /// Cancels the recurring operation of a history entry, after the resource's stop if there is
    /// one.
    fn schedule_cancel(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) {
        let entry = &self.cluster.histories[id];
        let task = entry.task.clone().unwrap_or_default();
        let (interval_ms, call_id) = (entry.interval_ms, entry.call_id_text().map(str::to_owned));
        log_cancel(self.cluster, rsc, node, &task, interval_ms);
        let cancel = cancel_action(self.cluster, rsc, &task, interval_ms, Some(node));
        if let Some(call_id) = call_id {
            self.cluster.actions[cancel].set_meta("call-id", &call_id);
        }
        self.order_before(rsc, Task::Stop, cancel, OrderingFlags::ORDERED);
    }

    /// Schedules a restart, reload, new monitor or cancellation if an operation was executed with a
    /// definition other than the current one. Returns whether the definition has changed.
    fn check_parameters_of_entry(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) -> bool {
        let entry = &self.cluster.histories[id];
        let interval_ms = entry.interval_ms;
        let task = entry.task.clone().unwrap_or_default();
        if interval_ms > 0 && self.cluster[rsc].def.op(&task, interval_ms, false).is_none() {
            if self.cluster.options.cancel_removed {
                self.schedule_cancel(rsc, node, id);
            }
            return true;
        }
        let counts_as_start =
            matches!(task, Task::Monitor | Task::MigrateFrom | Task::Promote | Task::Demote);
        let task = if interval_ms == 0 && counts_as_start { &Task::Start } else { &task };
        let digest = self.cluster.compare_digest(rsc, id, node);
        if self.only_private_changed(id, &digest) {
            let message = format!(
                "Only 'private' parameters to {}-interval {task} for {} on {} changed: {}",
                readable_interval(interval_ms),
                self.cluster[rsc].id,
                self.cluster[node].name,
                self.cluster.histories[id].magic().unwrap_or("(null)")
            );
            self.cluster.messages.push(message);
            return false;
        }
        if matches!(digest.comparison, DigestComparison::Restart | DigestComparison::Mismatch) {
            self.cluster.reports.info("rsc_action_digest_cmp", || {
                let (id, node) = (&self.cluster[rsc].id, &self.cluster[node].name);
                format!(
                    "Parameters to {interval_ms}ms-interval {task} action for {id} on {node} \
                     changed"
                )
            });
        }
        match digest.comparison {
            DigestComparison::Match => return false,
            DigestComparison::Restart => self.force_restart(rsc, task, interval_ms, node),
            DigestComparison::Unknown | DigestComparison::Mismatch => {
                if interval_ms > 0 {
                    self.reschedule(rsc, task, interval_ms, node);
                } else if self.is_reloadable(id) && !self.needs_restart_after_reload(rsc, node) {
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

    /// [SCHED-37] Whether a reload can apply changed parameters. After an ignored failure of a
    /// demotion it cannot, because that demotion may have begun the recovery of a failed reload.
    fn is_reloadable(&self, id: EntryId) -> bool {
        let entry = &self.cluster.histories[id];
        let is_failed_demotion = entry.task == Some(Task::Demote) && entry.rc != Some(0);
        entry.restart_digest().is_some() && !is_failed_demotion
    }

    /// [SCHED-149] A reload is recorded as a start or promotion, but lacks that operation's own
    /// parameters. If it has some, a later transition would restart the resource after all.
    fn needs_restart_after_reload(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self.cluster[rsc];
        let task = if resource.role == Role::Promoted { Task::Promote } else { Task::Start };
        self.cluster.verdict.is_planned
            && !self.cluster.own_parameters(rsc, (&task, 0), node).is_empty()
    }

    /// Whether the input is sanitized and the digests differ only in private parameters. Such an
    /// input has masked secrets, so that difference is not a change.
    fn only_private_changed(&self, id: EntryId, digest: &OpDigests) -> bool {
        let recorded = self.cluster.histories[id].secure_digest();
        self.cluster.sanitized
            && digest.comparison != DigestComparison::Match
            && recorded.is_some()
            && digest.secure.as_deref() == recorded
    }

    fn force_restart(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let key = op_key(&self.cluster[rsc].id, task, interval_ms);
        // [SCHED-146] A required start would make the actions after it required, although it cannot run.
        let is_optional =
            self.cluster.verdict.is_planned && !self.cluster[rsc].is(RscFlags::MANAGED);
        let action = self.cluster.rsc_action(rsc, &key, task.clone(), None, is_optional);
        self.cluster.actions[action].set_reason(Some("resource definition change"), true);
        self.cluster.trigger_unfencing(Some(rsc), Some(node), "Device parameters changed", None);
        self.cluster[rsc].flags.insert(RscFlags::REDEFINED);
    }

    fn reschedule(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let reason = "Device parameters changed (reschedule)";
        self.cluster.trigger_unfencing(Some(rsc), Some(node), reason, None);
        let key = op_key(&self.cluster[rsc].id, task, interval_ms);
        let action = self.cluster.rsc_action(rsc, &key, task.clone(), Some(node), true);
        self.cluster.actions[action].flags.insert(ActionFlags::RESCHEDULE);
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
        self.cluster[rsc].flags.insert(RscFlags::RELOAD);
        let reload = self.cluster.task_action(rsc, Task::ReloadAgent, Some(node), false);
        self.cluster.actions[reload].set_reason(Some("resource definition change"), false);
        let relation = OrderingFlags::ORDERED | OrderingFlags::THEN_CANCELS_FIRST;
        for task in [Task::Stop, Task::Demote] {
            let then = Endpoint::of_task(rsc, task);
            self.add_order(Endpoint::of_action(reload), then, relation);
        }
    }

    fn run_deferred_check(&mut self, check: ParamCheck) {
        let ParamCheck { rsc, node, entry, last_failure } = check;
        if !last_failure {
            self.clear_failures_if_changed(rsc, node, entry);
        } else if !matches!(
            self.cluster.compare_digest(rsc, entry, node).comparison,
            DigestComparison::Unknown | DigestComparison::Match
        ) {
            self.cluster.clear_failcount(rsc, node, "resource parameters have changed");
        }
    }

    /// Checks an entry's parameters, and schedules the clearing of the resource's fail count on the
    /// node if they have changed. Failures under the old definition no longer count.
    fn clear_failures_if_changed(&mut self, rsc: RscIdx, node: NodeIdx, entry: EntryId) {
        if self.check_parameters_of_entry(rsc, node, entry)
            && self.cluster.fail_count(node, rsc, OWN_FAILURES, None).count != 0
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
                && self.cluster.fail_count(node, rsc, OWN_FAILURES, None).count != 0
            {
                let clear = self.cluster.clear_failcount(rsc, node, "it is orphaned");
                let stop = Endpoint::of_task(rsc, Task::Stop);
                self.add_order(Endpoint::of_action(clear), stop, OrderingFlags::ORDERED);
            }
        }
    }
}

/// Counts the unexpired failures of a resource, without those of the resources that it contains.
const OWN_FAILURES: FailCountOptions = FailCountOptions { effective: true, fillers: false };
