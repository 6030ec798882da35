//! Changes of the configuration: what runs with other parameters is restarted, reloaded,
//! or its monitors are set up anew.

use pcmk_types::Task;
use pcmk_types::interval::readable_interval;
use pcmk_types::key::op_key;
use sansio::mutant;
use sched_model::digest::{Digest, Verdict};
use sched_model::history::EntryId;
use sched_model::{ActionFlags, Kind, NodeIdx, Relation, RscFlags, RscIdx};

use crate::plan::{End, Plan};

impl Plan {
    /// Compares what the history says with what is configured.
    pub(crate) fn handle_config_changes(&mut self) {
        for node in self.node_order.clone() {
            if !self[node].maintenance && !self.is_available(node) {
                continue;
            }
            let name = std::sync::Arc::clone(&self[node].name);
            let states = &self.histories.states;
            let Some(at) = states.iter().position(|state| state.name.as_ref() == Some(&name))
            else {
                continue;
            };
            for entry in 0..self.histories.states[at].resources.len() {
                let history = &self.histories.states[at].resources[entry];
                let Some(id) = history.id.clone().filter(|_| history.entries().len() > 0) else {
                    continue;
                };
                // The last of those that have the name is looked at first.
                let named = self.names.of(&id).to_vec();
                for rsc in named.into_iter().rev() {
                    if self[rsc].kind() == Kind::Primitive {
                        self.compare_history(rsc, node, (at, entry));
                    }
                }
            }
        }
    }

    fn compare_history(&mut self, rsc: RscIdx, node: NodeIdx, place: (usize, usize)) {
        if self[rsc].is(RscFlags::REMOVED) {
            if !self.is_anonymous_clone(self.uber_parent(rsc)) {
                self.schedule_cleanup(rsc, node, false);
            }
            return;
        }
        // The probe of a claim shows which agent and parameters the resource has.
        if self.is_claimed_on(rsc, node) {
            return;
        }
        let active = self[rsc].running_on.contains(&node);
        if self.agent_changed(rsc, node, place, active) {
            self.schedule_cleanup(rsc, node, false);
        }
        if !active {
            return;
        }
        let (state, entry) = place;
        let sorted = self.histories.sorted(self.histories.states[state].resources[entry].entries());
        let (start, stop) = self.histories.active_range(&sorted);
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
        let history = &self.histories.states[state].resources[entry];
        let def = &self[rsc].def;
        let mut changes = 0;
        for (name, old) in history.agent() {
            let new = def.attr(name);
            changes += usize::from(old != new);
            if old != new && active {
                self.reports.log_notice("pcmk__rsc_agent_changed", || {
                    let (old, new) = (old.unwrap_or_default(), new.unwrap_or_default());
                    let (id, node) = (&self[rsc].id, &self[node].name);
                    format!(
                        "Forcing restart of {id} on {node} because {name} changed from '{old}' \
                         to '{new}'"
                    )
                });
            }
        }
        for _ in 0..changes {
            self.trigger_unfencing(Some(rsc), Some(node), "Device definition changed", None);
        }
        if changes > 0 && active {
            self.task_action(rsc, Task::Stop, Some(node), false);
            self[rsc].flags.set(RscFlags::START_PENDING);
        }
        changes > 0
    }

    fn compare_operation(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) {
        let entry = &self.histories[id];
        let interval_ms = entry.interval_ms;
        let task = entry.task.clone().unwrap_or_default();
        let maintained = self[rsc].is(RscFlags::MAINTENANCE) || self[node].maintenance;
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
        if self.needs_replica_address(rsc) {
            let check =
                sched_model::cluster::ParamCheck { rsc, node, entry: id, last_failure: false };
            self.param_checks.push(check);
        } else {
            self.forget_if_changed(rsc, node, id);
        }
    }

    /// [SCHED-37] A demotion replaces the entry of the start or promotion, and is then the only
    /// record of the instance's parameters.
    fn is_last_demotion(&self, rsc: RscIdx, id: EntryId) -> bool {
        let entry = &self.histories[id];
        let is_missed = mutant::active("SCHED-37/remove")
            || mutant::active("SCHED-37/weaken") && entry.restart_digest().is_none();
        entry.task == Some(Task::Demote) && !self[rsc].is(RscFlags::FAILED) && !is_missed
    }

    fn schedule_cancel(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) {
        let entry = &self.histories[id];
        let task = entry.task.clone().unwrap_or_default();
        let (interval_ms, call_id) = (entry.interval_ms, entry.call_id_text().map(str::to_owned));
        self.log_cancel(rsc, node, &task, interval_ms);
        let cancel = self.cancel_action(rsc, &task, interval_ms, Some(node));
        if let Some(call_id) = call_id {
            self.actions[cancel].set_meta("call-id", &call_id);
        }
        self.order_before(rsc, Task::Stop, cancel, Relation::ORDERED);
    }

    /// Acts on it where an operation ran with other parameters than are configured.
    pub(super) fn operation_changed(&mut self, rsc: RscIdx, node: NodeIdx, id: EntryId) -> bool {
        let entry = &self.histories[id];
        let interval_ms = entry.interval_ms;
        let task = entry.task.clone().unwrap_or_default();
        if interval_ms > 0 && self[rsc].def.op(&task, interval_ms, false).is_none() {
            if self.options.cancel_removed {
                self.schedule_cancel(rsc, node, id);
            }
            return true;
        }
        let once = matches!(task, Task::Monitor | Task::MigrateFrom | Task::Promote | Task::Demote);
        let task = if interval_ms == 0 && once { &Task::Start } else { &task };
        let digest = self.compare_digest(rsc, id, node);
        if self.only_private_changed(id, &digest) {
            let told = format!(
                "Only 'private' parameters to {}-interval {task} for {} on {} changed: {}",
                readable_interval(interval_ms),
                self[rsc].id,
                self[node].name,
                self.histories[id].magic().unwrap_or("(null)")
            );
            self.messages.push(told);
            return false;
        }
        if matches!(digest.verdict, Verdict::Restart | Verdict::Mismatch) {
            self.reports.info("rsc_action_digest_cmp", || {
                let (id, node) = (&self[rsc].id, &self[node].name);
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
                } else if self.histories[id].restart_digest().is_some() {
                    let reason = "Device parameters changed (reload)";
                    self.trigger_unfencing(Some(rsc), Some(node), reason, None);
                    self.schedule_reload(rsc, node);
                } else {
                    self.force_restart(rsc, task, interval_ms, node);
                }
            }
        }
        true
    }

    fn only_private_changed(&self, id: EntryId, digest: &Digest) -> bool {
        let was = self.histories[id].secure_digest();
        self.sanitized
            && digest.verdict != Verdict::Match
            && was.is_some()
            && digest.secure.as_deref() == was
    }

    fn force_restart(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let key = op_key(&self[rsc].id, task, interval_ms);
        let action = self.rsc_action(rsc, &key, task.clone(), None, false);
        self.actions[action].because(Some("resource definition change"), true);
        self.trigger_unfencing(Some(rsc), Some(node), "Device parameters changed", None);
    }

    fn reschedule(&mut self, rsc: RscIdx, task: &Task, interval_ms: u32, node: NodeIdx) {
        let reason = "Device parameters changed (reschedule)";
        self.trigger_unfencing(Some(rsc), Some(node), reason, None);
        let key = op_key(&self[rsc].id, task, interval_ms);
        let action = self.rsc_action(rsc, &key, task.clone(), Some(node), true);
        self.actions[action].flags.set(ActionFlags::RESCHEDULE);
    }

    fn schedule_reload(&mut self, rsc: RscIdx, node: NodeIdx) {
        let resource = &self[rsc];
        if !resource.is(RscFlags::MANAGED) || resource.is(RscFlags::FAILED) {
            return;
        }
        if resource.is(RscFlags::START_PENDING) {
            self.task_action(rsc, Task::Stop, Some(node), false);
            return;
        }
        self[rsc].flags.set(RscFlags::RELOAD);
        let reload = self.task_action(rsc, Task::ReloadAgent, Some(node), false);
        self.actions[reload].because(Some("resource definition change"), false);
        let how = Relation::ORDERED | Relation::THEN_CANCELS_FIRST;
        for task in [Task::Stop, Task::Demote] {
            let then = End::of_task(rsc, task);
            self.add_order(End::of(reload), then, how);
        }
    }
}
