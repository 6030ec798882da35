//! Processes the result of an action: records it in the CIB or replies directly, logs it, and runs
//! the alerts.

use agents::alerts::{Event, ResourceResult};
use pcmk_types::interval::readable_interval;
use pcmk_types::key::last_failure_id;
use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::{ExecStatus, FeatureSet, Task};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::cib::UPDATE_ORIGIN;
use crate::local_resources::entry::is_state;
use crate::local_resources::history;
use crate::local_resources::op::{ActiveOp, Agent, DeferredResult, Op};
use crate::local_resources::resources::LocalResources;

/// DCs before feature set 3.2.0 lack the execution statuses "not connected" and "invalid", and
/// expect these exit statuses instead.
const CONNECTION_DIED: i32 = 189;
const NOT_ATTEMPTED: i32 = 99;
/// How many lines of one action's output are logged.
const MAX_LOGGED_LINES: usize = 1000;

impl LocalResources {
    /// Processes a real or synthesized result. `agent` is needed if the resource is not registered,
    /// and `active` if the action has already been removed from the table of active ones.
    pub(crate) fn on_result(
        &mut self,
        now: Now,
        mut op: Op,
        agent: Option<Agent>,
        active: Option<ActiveOp>,
    ) {
        let lost_failure = self.lost_failure(&op);
        let requested = || {
            Some(active.as_ref().or(self.active.get(&(op.rsc.clone(), op.call_id)))?.agent.clone())
        };
        if let Some(agent) = requested()
            .or_else(|| self.registered_agent(&op.rsc).cloned())
            .or_else(|| self.claimed_agent(&op.rsc))
        {
            self.update_claim(&op, &agent);
        }
        if self.probe_again(now, &op) {
            return;
        }
        self.conclude_probe(&mut op);
        self.distrust_probe(&mut op, lost_failure.as_ref());
        self.translate_status(&mut op);
        self.discard_outdated_probe(&mut op);
        self.note_failure(&op);
        let agent = self.registered_agent(&op.rsc).cloned().or(agent);
        if !op.is_cancelled() && self.awaits_metadata(&op, agent.as_ref()) {
            return self.deferred_results.push(DeferredResult { op, agent, active });
        }
        // The results of one resource must be written in order.
        self.flush_deferred(now, |earlier| earlier.op.rsc == op.rsc);
        self.finish_result(now, op, agent, active);
    }

    /// Records and reports a result that no longer waits for metadata.
    fn finish_result(
        &mut self,
        now: Now,
        mut op: Op,
        agent: Option<Agent>,
        active: Option<ActiveOp>,
    ) {
        if let Some(history) = self.history.get(&op.rsc) {
            op.keeps_promotion = history.keeps_promotion(&op);
            op.keeps_failure = history.keeps_failure(&op);
        }
        let op = &op;
        let at = (op.rsc.clone(), op.call_id);
        let active = active.or_else(|| self.active.get(&at).cloned());
        let needs_reply = if op.is_cancelled() {
            self.on_action_cancelled(op, active.as_ref())
        } else {
            !self.record_result(op, agent.as_ref(), active.as_ref())
        };
        if needs_reply {
            self.reply_to_dc(op, None);
        }
        if is_over(op) {
            self.active.remove(&at);
        } else if let Some(active) = self.active.get_mut(&at) {
            active.has_result = true;
        }
        self.log_result(op, active.is_some() && is_over(op));
        self.journal_result(op);
        self.alert_result(now, op);
        self.complete_waiting_deletions(now, op);
        if let Some(agent) = agent.filter(|_| !op.is_deleted) {
            self.cache_result(&agent, op);
            self.restore_displaced_failure(op, &agent);
        }
    }

    /// [LRM-20] Records a monitor's failure again, if that of another monitor has replaced its entry
    /// and causes a weaker response or none. The executor reports a result only when it changes.
    fn restore_displaced_failure(&mut self, latest: &Op, agent: &Agent) {
        let history = self.history.get(&latest.rsc).filter(|_| !is_over(latest));
        let Some(failure) = history.and_then(|it| it.displaced_failure()).cloned() else { return };
        self.write_entry_from(&failure, agent, 0, history::ORIGIN);
        if let Some(history) = self.history.get_mut(&latest.rsc) {
            history.set_failure(failure);
        }
    }

    /// [LRM-19] Marks the failure of a cancelled monitor. The scheduler would take its entry for a
    /// monitor that is still active.
    fn mark_cancelled_failure(&mut self, cancelled: &Op) {
        let Some(history) = self.history.get_mut(&cancelled.rsc) else { return };
        let is_own = history.failed.as_ref().is_some_and(|it| it.op_key() == cancelled.op_key());
        if history.recovery.is_some() || !is_own {
            return;
        }
        history.recovery = Some(cib_status::Recovery::Cancelled);
        let (agent, mark) = (history.agent.clone(), history.recovery_mark(None));
        let (mut xml, resource) = self.history_update(&cancelled.rsc, &agent);
        xml.set_on(resource, cib_status::RECOVERED, &mark.unwrap_or_default());
        self.modify_status(xml);
    }

    /// Adapts a result's statuses to what the DC's scheduler expects.
    fn translate_status(&self, op: &mut Op) {
        let feature_set = FeatureSet::parse(&self.controller_state.dc_feature_set);
        let is_old = !feature_set.has_not_connected_status();
        let exit = match op.status {
            // An older scheduler would skip the entry. Newer ones treat these as hard errors.
            Some(ExecStatus::NoFenceDevice | ExecStatus::NoSecrets)
                if !feature_set.has_no_secrets_status() =>
            {
                op.status = Some(ExecStatus::ErrorHard);
                return;
            }
            Some(ExecStatus::NotConnected) if is_old => CONNECTION_DIED,
            Some(ExecStatus::Invalid) if is_old => NOT_ATTEMPTED,
            // The scheduler decides whether this state is a failure.
            Some(ExecStatus::Error) if is_state(op.exit) => {
                op.status = Some(ExecStatus::Done);
                return;
            }
            _ => return,
        };
        (op.exit, op.status) = (exit, Some(ExecStatus::Error));
    }

    /// Records a result in the CIB, where the DC sees it. Returns `false` if it is not recorded, so
    /// that the DC needs a direct reply.
    fn record_result(&mut self, op: &Op, agent: Option<&Agent>, active: Option<&ActiveOp>) -> bool {
        if !op.is_recorded() {
            return false;
        }
        if let Some(agent) = agent.filter(|_| !op.is_deleted) {
            if op.interval_ms > 0 && op.has_failed() && active.is_some_and(|it| !it.has_result) {
                self.record_failing_monitor(op, agent);
            }
            self.write_entry(op, agent, active.map_or(0, |active| active.lock_s));
            return true;
        }
        let reason = "resource information was removed since it was initiated";
        let text = format!("Not recording {} result in CIB because {reason}", op.op_key());
        self.log(Level::Notice, text);
        false
    }

    /// [LRM-21] Shows that a monitor whose first run has failed is active, if another monitor can
    /// replace that failure. The scheduler would otherwise request the two in turn, without end.
    fn record_failing_monitor(&mut self, op: &Op, agent: &Agent) {
        if self.in_flight(&op.rsc).any(|it| it.interval_ms > 0 && it.op_key() != op.op_key()) {
            let (mut xml, resource) = self.history_update(&op.rsc, agent);
            self.entry_writer(agent, op, UPDATE_ORIGIN).add_failing_monitor(&mut xml, resource, op);
            self.modify_status(xml);
        }
    }

    /// Deletes the entry of a cancelled action where that is due. Returns whether the DC needs a
    /// direct reply, because no change of the history will confirm the cancellation.
    fn on_action_cancelled(&mut self, op: &Op, active: Option<&ActiveOp>) -> bool {
        if op.interval_ms == 0 {
            return true;
        }
        let Some(active) = active else { return false };
        // [LRM-17] The entry of a monitor that has never run is pending, or absent. It must not
        // stay, because the scheduler would take the monitor for active after the next start.
        if !active.has_result && op.transition_key.is_some() {
            self.delete_recurring_entry(op);
            // The DC waits for a monitor's first result, unless it is postponed.
            return !active.op.is_postponed() || active.deletes_entry || op.is_deleted;
        }
        if active.deletes_entry && op.transition_key.is_some() {
            self.delete_recurring_entry(op);
            if self.delete_degraded_result(op) {
                return true;
            }
            self.mark_cancelled_failure(op);
            // The entry of the last failure stays, so the DC might see no deletion.
            return self.history.get(&op.rsc).is_some_and(|it| it.has_failure_of(&op.op_key()));
        }
        op.is_deleted
    }

    /// [LRM-16] Deletes the degraded result of a cancelled monitor, and returns whether it had one.
    /// Such a result is stored as the last failure, but the scheduler reads it as the success of a
    /// monitor that is still active.
    fn delete_degraded_result(&mut self, cancelled: &Op) -> bool {
        let is_degraded = |op: &mut Op| {
            op.op_key() == cancelled.op_key()
                && (op.exit == ocf::DEGRADED
                    || op.exit == ocf::DEGRADED_PROMOTED && !mutant::active("LRM-16/weaken"))
                && !mutant::active("LRM-16/remove")
        };
        let record = self.history.get_mut(&cancelled.rsc);
        let Some(result) = record.and_then(|it| it.failed.take_if(is_degraded)) else {
            return false;
        };
        self.delete_entry(&result.rsc, &last_failure_id(&result.rsc), result.call_id);
        true
    }

    /// Logs a result in upstream's format, which crmsh parses and administrators search for.
    fn log_result(&mut self, op: &Op, is_confirmed: bool) {
        let (rsc, node) = (&op.rsc, &self.node.name);
        let mut text = format!("Result of {} operation for {rsc} on {node}: ", op.display_name());
        let status = op.status.unwrap_or_default();
        let level = match status {
            ExecStatus::Done => {
                text.push_str(agent_status_text(op.exit));
                Level::Notice
            }
            ExecStatus::Timeout => {
                let within = readable_interval(u64::try_from(op.timeout_ms).unwrap_or(0));
                text.push_str(&format!("{status} after {within}"));
                Level::Error
            }
            ExecStatus::Cancelled => {
                text.push_str(&status.to_string());
                Level::Info
            }
            _ => {
                text.push_str(&status.to_string());
                Level::Error
            }
        };
        let has_failed = status != ExecStatus::Done || op.exit != ocf::OK;
        if let Some(reason) = op.reason.as_ref().filter(|_| has_failed) {
            text.push_str(&format!(" ({reason})"));
        }
        let confirmed = if is_confirmed { "confirmed" } else { "unconfirmed" };
        text.push_str(&format!(
            " | graph action {confirmed}; call={} key={}",
            op.call_id,
            op.op_key()
        ));
        if status == ExecStatus::Done {
            text.push_str(&format!(" rc={}", op.exit));
        }
        let node = node.clone();
        self.log(level, text);
        if let Some(output) = op.output.as_ref().filter(|_| op.exit != ocf::OK) {
            self.log_output(&format!("{}@{node}", op.op_key()), output);
        }
    }

    /// Logs the end of an agent's output. All of it could stall the event loop for seconds.
    fn log_output(&mut self, action: &str, output: &str) {
        let omitted = output.lines().count().saturating_sub(MAX_LOGGED_LINES);
        if omitted > 0 {
            let text = format!(
                "{action} printed {omitted} more lines; only the last {MAX_LOGGED_LINES} are logged"
            );
            self.log(Level::Notice, text);
        }
        for line in output.lines().skip(omitted) {
            self.log(Level::Notice, format!("{action} output [ {line} ]"));
        }
    }

    fn alert_result(&mut self, now: Now, op: &Op) {
        if op.action == Task::MetaData {
            return;
        }
        let node = self.node.name.clone();
        let unsigned = |number: i32| u32::try_from(number).unwrap_or(0);
        let result = ResourceResult {
            node: &node,
            rsc: &op.rsc,
            action: &op.action,
            interval_ms: op.interval_ms,
            expected: op.expected_exit(),
            exit: op.exit,
            status: op.status.unwrap_or_default(),
            exec_time_ms: unsigned(op.exec_ms),
            timeout_ms: unsigned(op.timeout_ms),
            feature_set: FeatureSet::parse(&self.controller_state.dc_feature_set),
        };
        self.send_alerts(now, &Event::Resource(result));
    }

    /// Records the results that were waiting for metadata and match `is_ready`.
    pub(crate) fn flush_deferred(&mut self, now: Now, is_ready: impl Fn(&DeferredResult) -> bool) {
        let (ready, waiting) =
            std::mem::take(&mut self.deferred_results).into_iter().partition(is_ready);
        self.deferred_results = waiting;
        let ready: Vec<DeferredResult> = ready;
        for DeferredResult { op, agent, active } in ready {
            self.finish_result(now, op, agent, active);
        }
    }
}

/// Whether an action will have no further result.
fn is_over(op: &Op) -> bool {
    op.interval_ms == 0 || op.is_cancelled()
}
