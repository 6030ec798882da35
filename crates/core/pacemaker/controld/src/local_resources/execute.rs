//! Starts and cancels agents' actions through the executor, and synthesizes the results of those
//! that cannot be executed.

use agents::Uniqueness;
use pcmk_types::boolean::is_true;
use pcmk_types::codes::LegacyCode;
use pcmk_types::key::op_key;
use pcmk_types::secret::is_secret;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::entry::mark_pending;
use crate::local_resources::link::State;
use crate::local_resources::op::{ActiveOp, Agent, Op, Parameters};
use crate::local_resources::output::Output;
use crate::local_resources::request::QueuedRequest;
use crate::local_resources::resources::{LocalResources, seconds};

/// [LRM-17] A recurring action with a longer start delay is confirmed at once, because no recovery
/// can begin while the transition waits for it.
const MAX_AWAITED_DELAY_MS: i32 = 5000;
/// The call ID of a synthesized result if the resource has no history.
const FALLBACK_CALL_ID: i32 = 999_999_999;

impl Op {
    /// Whether this is a recurring action whose start delay is too long for a transition to await.
    pub(crate) fn is_postponed(&self) -> bool {
        self.interval_ms > 0 && self.delay_ms > MAX_AWAITED_DELAY_MS
    }
}

impl LocalResources {
    /// The number of requested actions that have no result yet.
    pub(crate) fn pending_actions(&self) -> usize {
        let running =
            self.active.values().filter(|active| !active.has_result && !active.op.is_postponed());
        self.queue.len() + self.link.unconfirmed().count() + running.count()
    }

    /// Sends an action to the executor, or to the `remote` module if it is for a connection.
    pub(crate) fn execute(&mut self, now: Now, queued: &QueuedRequest, agent: &Agent) {
        let action = queued.action.root();
        let rsc = queued.rsc.as_str();
        let task = self.task_for_agent(queued.task(), agent);
        let migrating_parameters = self.migration_parameters(rsc, &task);
        let parameters = self.active_parameters(rsc, &task).or(migrating_parameters);
        // [LRM-6] After a password has changed, the service may no longer accept the former one.
        let parameters = parameters.filter(|former| {
            let configured = || Op::read(action, rsc, &task, None).agent_parameters();
            !(matches!(task, Task::Demote | Task::Notify)
                && self.differ_only_in_credentials(agent, former, &configured()))
        });
        let mut op = Op::read(action, rsc, &task, parameters.as_ref());
        self.log(
            Level::Notice,
            format!(
                "Requesting local execution of {} operation for {rsc} on {} | transition_key={} \
                 op_key={}",
                op.display_name(),
                self.node.name,
                op.transition_key.as_deref().unwrap_or_default(),
                op.op_key()
            ),
        );
        if let Some(reason) = self.refusal_reason(&op, agent) {
            return self.refuse_action(op, agent, reason);
        }
        if self.is_already_postponed(&op) {
            return self.confirm_postponed(&op);
        }
        let is_connection = self.is_own_connection(agent);
        // A connection is monitored until its migration has completed.
        let keeps_monitors = matches!(task, Task::Monitor | Task::Notify)
            || (is_connection && task == Task::MigrateTo);
        if op.interval_ms == 0 && !keeps_monitors {
            self.cancel_where(false, |active| active.rsc == rsc);
        }
        if self.should_query_metadata(agent, &task) {
            self.query_metadata(agent);
        }
        self.update_arrival(&op, agent);
        let second_probe = self.choose_probe_parameters(&mut op, agent, queued.agent());
        self.journal_start(&op, agent);
        self.announce_wait(now, &op);
        self.record_pending(now, &op, agent);
        self.update_claim(&Op { started_s: seconds(now), ..op.clone() }, agent);
        if op.interval_ms > 0 {
            let name = op.op_key();
            self.cancel_where(false, |active| active.op_key() == name);
        }
        let lock_s = action.attr("shutdown-lock").and_then(|text| text.parse().ok());
        let lock_s = lock_s.unwrap_or(0);
        let active =
            ActiveOp { op, agent: agent.clone(), lock_s, second_probe, ..ActiveOp::default() };
        if is_connection {
            return self.execute_connection_action(now, active);
        }
        self.link.execute(&mut self.out, active);
    }

    /// [LRM-17] Whether an equivalent monitor is already waiting for its start delay. Every
    /// transition requests a monitor until it has run. Replacing it would restart its delay, so
    /// frequent transitions would keep it from ever running.
    fn is_already_postponed(&self, request: &Op) -> bool {
        let is_agent_parameter = |(name, _): &(&String, &String)| !name.starts_with("CRM_meta_");
        let mut waiting = self.active.values().filter(|it| !it.has_result && !it.is_cancelled);
        request.is_postponed()
            && waiting.any(|ActiveOp { op, .. }| {
                op.op_key() == request.op_key()
                    && (op.timeout_ms, op.expected_exit())
                        == (request.timeout_ms, request.expected_exit())
                    && op.delay_ms.saturating_sub(request.delay_ms) <= op.interval_ms.cast_signed()
                    && op
                        .parameters
                        .iter()
                        .filter(is_agent_parameter)
                        .eq(request.parameters.iter().filter(is_agent_parameter))
            })
    }

    fn confirm_postponed(&mut self, op: &Op) {
        let mut confirmation = op.clone();
        confirmation.set_result(op.expected_exit(), ExecStatus::Done, None);
        let agent = self.registered_agent(&op.rsc).cloned();
        self.reply_to_dc(&confirmation, agent.as_ref());
    }

    /// [LRM-6] The parameters of the active instance, if `task` must use those instead of the
    /// configured ones.
    fn active_parameters(&self, rsc: &str, task: &Task) -> Option<Parameters> {
        let acts_on_instance = match task {
            Task::Stop => true,
            Task::Demote => !mutant::active("LRM-6/remove"),
            Task::Notify => !mutant::active("LRM-6/remove") && !mutant::active("LRM-6/weaken"),
            _ => false,
        };
        if !acts_on_instance {
            return None;
        }
        let claim = self.claims.get(rsc)?;
        // [LRM-13] The agent would reject these parameters in a stop too, and the node would be
        // fenced.
        let is_rejected = claim.state == claims::State::Rejected;
        let accepted = self.history.get(rsc).and_then(|record| record.started_with.as_ref());
        Some(accepted.filter(|_| is_rejected).unwrap_or(&claim.parameters).clone())
    }

    /// Whether two sets of parameters differ at most in secrets and their users. A user that changes
    /// alone may be the service's system account, and a unique parameter may identify the service.
    pub(super) fn differ_only_in_credentials(
        &self,
        agent: &Agent,
        one: &Parameters,
        other: &Parameters,
    ) -> bool {
        let metadata = self.metadata.get(&agent.key());
        let described = |name: &str| metadata.and_then(|it| it.parameter(name));
        let is_private =
            |name: &str| described(name).is_some_and(|it| it.private) || is_secret(Some(name), "");
        let has_new_secret =
            other.iter().any(|(name, value)| is_private(name) && one.get(name) != Some(value));
        let is_credential = |name: &str| {
            let is_user = name.ends_with("user") || name.ends_with("username");
            (is_private(name) || is_user && has_new_secret)
                && described(name).is_none_or(|it| it.uniqueness == Uniqueness::None)
        };
        let [mut one, mut other] = [one.clone(), other.clone()];
        one.retain(|name, _| !is_credential(name));
        other.retain(|name, _| !is_credential(name));
        claims::same_parameters(&one, &other)
    }

    /// The action's name for this agent. Since OCF 1.1, the action that applies changed parameters
    /// is `reload-agent`, and `reload` has another meaning.
    fn task_for_agent(&self, task: Task, agent: &Agent) -> Task {
        if !task.is_reload() {
            return task;
        }
        let metadata = self.metadata.get(&agent.key());
        let is_old = metadata.is_some_and(agents::Metadata::supports_legacy_reload);
        if is_old { Task::Reload } else { Task::ReloadAgent }
    }

    /// [LRM-1] Why the controller's state does not allow this action, if it does not.
    fn refusal_reason(&self, op: &Op, agent: &Agent) -> Option<&'static str> {
        let (controller_state, task) = (&self.controller_state, &op.action);
        if mutant::active("LRM-1/remove") {
            return None;
        }
        // [SCHED-100] A remote node can depend on a host whose shutdown is blocked.
        // [REM-15] A guest's resources can be stopped cleanly only through its connection.
        let is_guest_connection = agent.is_connection() && op.meta("container").is_some();
        if controller_state.is_shutting_down
            && !(self.node.is_remote || is_guest_connection)
            && *task == Task::Start
            && !mutant::active("LRM-1/weaken")
        {
            return Some("Not attempting start due to shutdown in progress");
        }
        let is_allowed =
            controller_state.is_settled || *task == Task::Stop || self.accepts_notification(task);
        (!is_allowed).then_some("Controller cannot attempt actions at this time")
    }

    /// [LRM-14] Whether a task is a notification, which runs in any state: a join waits for the
    /// transition, and no later transition repeats its notifications.
    fn accepts_notification(&self, task: &Task) -> bool {
        let is_dropped = self.controller_state.is_shutting_down && mutant::active("LRM-14/weaken");
        *task == Task::Notify && !is_dropped && !mutant::active("LRM-14/remove")
    }

    fn refuse_action(&mut self, mut op: Op, agent: &Agent, reason: &str) {
        let text =
            format!("Discarding attempt to perform action {} on {}: {reason}", op.action, op.rsc);
        self.log(Level::Notice, text);
        op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::Invalid, Some(reason));
        self.reply_to_dc(&op, Some(agent));
    }

    /// Records an action as pending in the CIB, so that a new DC knows of it.
    fn record_pending(&mut self, now: Now, op: &Op, agent: &Agent) {
        // [LRM-17] Without an entry, the scheduler could not cancel a monitor that is confirmed already.
        let is_enabled = op.meta("record_pending").is_none_or(is_true) || op.is_postponed();
        // A claim's entry is a pending probe already, and carries more information.
        if op.is_recorded() && is_enabled && !(op.is_probe() && self.claims.get(&op.rsc).is_some())
        {
            let mut op = op.clone();
            mark_pending(&mut op, seconds(now));
            self.write_entry(&op, agent, 0);
        }
    }

    /// Handles the executor's reply to an action's request. `rc` is the call ID, or an error code
    /// if it is not positive.
    pub(crate) fn on_execute_reply(&mut self, now: Now, mut active: ActiveOp, rc: i32) {
        let op = &mut active.op;
        if rc <= 0 {
            let reason = LegacyCode(rc).text();
            let text = format!(
                "Could not initiate {} action for resource {} on {}: {reason}",
                op.action, op.rsc, self.node.name
            );
            self.log(Level::Error, text.clone());
            self.synthesize_result(now, op, ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, &reason);
            self.on_result(now, active.op, None, None);
            if !self.node.is_remote {
                self.out.push_back(Output::Failed { why: text });
            }
            return;
        }
        op.call_id = rc;
        op.started_s = seconds(now);
        if op.is_postponed() {
            self.confirm_postponed(op);
        }
        let early = self.early_results.iter().position(|it| it.call_id == rc && it.rsc == op.rsc);
        self.active.insert((op.rsc.clone(), rc), active);
        if let Some(at) = early {
            let op = self.early_results.remove(at);
            self.on_result(now, op, None, None);
        }
    }

    /// Fails an action that was pending when the connection to the executor was lost.
    pub(crate) fn fail_pending(
        &mut self,
        now: Now,
        mut op: Op,
        agent: Option<Agent>,
        active: Option<ActiveOp>,
    ) {
        if op.started_s == 0 {
            op.started_s = seconds(now);
        }
        op.changed_s = op.started_s;
        op.timeout_ms = 0;
        let reason = "Action was pending when executor connection was dropped";
        op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, Some(reason));
        self.on_result(now, op, agent, active);
    }

    /// Records a simulated failure of a resource, for `crm_resource --fail`.
    pub(crate) fn fail(&mut self, now: Now, queued: &QueuedRequest, agent: &Agent) {
        let mut op = Op::read(queued.action.root(), &queued.rsc, &Task::Asyncmon, None);
        op.transition_key = None;
        op.interval_ms = 0;
        if queued.requester.is_privileged() {
            self.log(Level::Info, format!("Failing resource {}...", queued.rsc));
            let (exit, status) = (ocf::UNKNOWN_ERROR, ExecStatus::Done);
            self.synthesize_result(now, &mut op, exit, status, "Simulated failure");
            self.on_result(now, op.clone(), Some(agent.clone()), None);
            op.exit = ocf::OK; // The request itself has succeeded.
        } else {
            let user = queued.requester.user.as_deref().unwrap_or_default();
            let text = format!("{user} does not have permission to fail {}", queued.rsc);
            self.log(Level::Error, text);
            let (exit, status) = (ocf::INSUFFICIENT_PRIV, ExecStatus::Error);
            let reason = "Unprivileged user cannot fail resources";
            self.synthesize_result(now, &mut op, exit, status, reason);
        }
        self.reply(&queued.requester, &op, None);
    }

    /// Completes a request with a synthesized result, without executing it. A notification always
    /// succeeds.
    pub(crate) fn complete_unexecuted(
        &mut self,
        now: Now,
        queued: &QueuedRequest,
        exit: i32,
        status: ExecStatus,
        reason: &str,
    ) {
        let mut op = Op::read(queued.action.root(), &queued.rsc, &queued.task(), None);
        if op.action == Task::Notify {
            self.synthesize_result(now, &mut op, ocf::OK, ExecStatus::Done, "");
        } else {
            self.synthesize_result(now, &mut op, exit, status, reason);
        }
        let agent = queued.action.root().child("primitive").and_then(Agent::read);
        self.on_result(now, op, agent, None);
    }

    /// Sets a synthesized result. Its call ID follows the resource's last one, because the
    /// scheduler would ignore a failure that is sorted before the start.
    fn synthesize_result(
        &self,
        now: Now,
        op: &mut Op,
        exit: i32,
        status: ExecStatus,
        reason: &str,
    ) {
        let last = self.history.get(&op.rsc).map(|record| record.last_call);
        op.call_id = last.map_or(FALLBACK_CALL_ID, |last| last.checked_add(1).unwrap_or(1));
        (op.started_s, op.changed_s) = (seconds(now), seconds(now));
        op.set_result(exit, status, Some(reason).filter(|reason| !reason.is_empty()));
    }

    /// Handles a request to cancel a recurring action.
    pub(crate) fn cancel(&mut self, queued: &QueuedRequest) {
        let request = Op::read(queued.action.root(), &queued.rsc, &Task::Cancel, None);
        let Some(task) = request.meta("operation").map(Task::from) else {
            return self.log(
                Level::Error,
                format!("Ignoring cancel request for {}: it names no operation", queued.rsc),
            );
        };
        let call = request.meta("call_id").and_then(|text| text.parse::<i32>().ok()).unwrap_or(0);
        let name = op_key(&queued.rsc, &task, request.interval_ms);
        let is_match = |op: &Op| {
            if call > 0 { op.rsc == queued.rsc && op.call_id == call } else { op.op_key() == name }
        };
        if self.cancel_where(true, is_match) {
            return;
        }
        self.log(Level::Info, format!("Nothing known about operation {call} for {name}"));
        self.delete_entry(&queued.rsc, &name, call);
        let mut op = Op::read(queued.action.root(), &queued.rsc, &task, None);
        if self.node.is_remote && self.link.state != State::Off {
            // The action may date from before the connection migrated here.
            self.link.cancel(&mut self.out, &op);
        }
        op.succeed();
        let agent = self.registered_agent(&queued.rsc).cloned();
        self.reply(&queued.requester, &op, agent.as_ref());
    }

    /// Cancels the recurring actions that match, and returns whether there were any. With
    /// `deletes_entry`, their history entries are deleted when the cancellation completes.
    pub(crate) fn cancel_where(
        &mut self,
        deletes_entry: bool,
        is_match: impl Fn(&Op) -> bool,
    ) -> bool {
        let mut found = false;
        let mut to_cancel = Vec::new();
        // The executor cancels by name and interval, so this includes actions without a call ID
        // yet.
        for active in self.active.values_mut().chain(self.link.unconfirmed_mut()) {
            if active.op.interval_ms == 0 || !is_match(&active.op) {
                continue;
            }
            found = true;
            active.deletes_entry |= deletes_entry;
            if !active.is_cancelled {
                active.is_cancelled = true;
                to_cancel.push((active.op.clone(), active.agent.clone()));
            }
        }
        for (op, agent) in to_cancel {
            if self.is_own_connection(&agent) {
                self.cancel_connection(&op);
            } else {
                self.link.cancel(&mut self.out, &op);
            }
        }
        found
    }

    /// Handles the executor's reply to a cancellation. After an error, no result will follow, so
    /// the action is completed as cancelled here.
    pub(crate) fn on_cancel_reply(&mut self, now: Now, rsc: String, call: i32, rc: i32) {
        if rc != 0 {
            self.complete_cancellation(now, rsc, call);
        }
    }

    /// Completes a recurring action as cancelled, without a result from the executor.
    pub(crate) fn complete_cancellation(&mut self, now: Now, rsc: String, call: i32) {
        let Some(active) = self.active.get(&(rsc, call)) else { return };
        let mut op = active.op.clone();
        op.status = Some(ExecStatus::Cancelled);
        self.on_result(now, op, None, None);
    }
}
