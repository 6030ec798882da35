//! Actions on systemd units. The executor submits a job and then polls the unit's state, until that
//! shows the action's result or the action times out. A monitor only polls.
//!
//! ```text
//!   submit job ─▶ accepted ─▶ poll ─▶ poll … ─▶ result
//!       │                       └── repeats after 50 ms to 1 s while the unit changes state
//!       └── refused, timed out, or systemd is unreachable (retried)
//! ```
//!
//! D-Bus and systemd may restart during an action, as they do in an upgrade. An action retries
//! until its timeout, or only for [`UNREACHABLE_TIMEOUT`] if systemd has never replied to this
//! executor.

use std::time::Duration;

use agents::standard::Outcome;
use pcmk_types::{ExecStatus, ocf};
use sansio::edge::{
    ChildEvent, Level, Output, UnitAnswer, UnitCall, UnitError, UnitId, UnitState, UnitVerb,
};
use sansio::{Mono, Now};

use super::{Executor, OpId, Timer, seconds};
use crate::systemd::{
    Goal, Progress, UnitContext, drop_in, is_active, poll_delay, progress, settle_time, unit_name,
};

/// How long an action retries on a node that may have no systemd at all.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of each systemd call of an action that has no timeout itself.
const DEFAULT_CALL_TIMEOUT: Duration = Duration::from_secs(25);

/// The progress of a running action on a unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct UnitAction {
    unit: String,
    goal: Goal,
    /// When the action times out.
    deadline: Option<Mono>,
    /// The systemd call that awaits its reply.
    pending_call: Option<UnitId>,
    /// When systemd accepted the job.
    accepted_at: Option<Mono>,
    /// Since when systemd has been unreachable.
    unreachable_since: Option<Mono>,
    /// The number of polls and retries so far, which determines the next delay.
    polls: u32,
    /// The class is `service` and no LSB script has this name, so the first call checks whether the
    /// unit exists. If it does not, the action reports the missing script.
    may_be_script: bool,
}

impl UnitAction {
    /// Whether this is a monitor between two polls, which can be cancelled at once.
    pub(super) fn is_idle_monitor(&self) -> bool {
        self.goal.is_query() && self.pending_call.is_none()
    }
}

impl Executor {
    /// Begins an action on a unit.
    pub(super) fn launch_unit(&mut self, now: Now, id: OpId, may_be_script: bool) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let action =
            op.agent.resolve().map_or(&op.action, |agent| agent.standard.action(&op.action));
        let Some(goal) = Goal::of(action, op.recurs()) else {
            let reason = format!("Action {action} not implemented for systemd resources");
            let failed = Outcome::failed(ocf::UNIMPLEMENT_FEATURE, ExecStatus::Error, reason);
            return self.complete_unit_action(now, id, failed);
        };
        let timeout_ms = u64::try_from(op.timeout_ms).ok().filter(|ms| *ms > 0);
        let deadline = timeout_ms.map(|ms| now.mono + Duration::from_millis(ms));
        op.unit = Some(UnitAction {
            unit: unit_name(&op.agent.name),
            goal,
            deadline,
            pending_call: None,
            accepted_at: None,
            unreachable_since: None,
            polls: 0,
            may_be_script,
        });
        if let Some(deadline) = deadline {
            self.arm(deadline, Timer::UnitDeadline(id));
        }
        self.send_unit_call(now, id);
    }

    /// Sends the action's next call: the job if it has not been accepted yet, and otherwise a poll.
    fn send_unit_call(&mut self, now: Now, id: OpId) {
        self.next_unit_call += 1;
        let call = UnitId(self.next_unit_call);
        let Some(op) = self.ops.get_mut(&id) else { return };
        let agent = &op.agent.name;
        let Some(action) = op.unit.as_mut() else { return };
        let verb = match action.goal {
            _ if action.accepted_at.is_some() || action.may_be_script => UnitVerb::Status,
            Goal::Status | Goal::Probe => UnitVerb::Status,
            Goal::Start => UnitVerb::Start {
                drop_in: drop_in(agent, &action.unit),
                type_has_suffix: *agent == action.unit,
            },
            Goal::Stop => UnitVerb::Stop,
            Goal::Restart => UnitVerb::Restart,
        };
        action.pending_call = Some(call);
        let left =
            action.deadline.map_or(DEFAULT_CALL_TIMEOUT, |deadline| deadline.since(now.mono));
        let timeout_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let unit = action.unit.clone();
        self.unit_calls.insert(call, id);
        self.out.push(Output::Unit { id: call, call: UnitCall { unit, verb, timeout_ms } });
    }

    pub(super) fn on_unit_poll_timer(&mut self, now: Now, id: OpId) {
        if self.ops.get(&id).and_then(|op| op.unit.as_ref()).is_some() {
            self.send_unit_call(now, id);
        }
    }

    pub(super) fn on_unit_reply(&mut self, now: Now, call: UnitId, answer: UnitAnswer) {
        let Some(id) = self.unit_calls.remove(&call) else { return };
        let Some(op) = self.ops.get_mut(&id) else { return };
        let cancelled = op.cancelled;
        let Some(action) = op.unit.as_mut().filter(|action| action.pending_call == Some(call))
        else {
            return;
        };
        action.pending_call = None;
        if cancelled && action.goal.is_query() {
            return self.complete_unit_action(now, id, Outcome::default());
        }
        if !matches!(answer, UnitAnswer::Refused(UnitError::Unreachable(_))) {
            action.unreachable_since = None;
        }
        self.has_systemd |= matches!(answer, UnitAnswer::Accepted | UnitAnswer::State(_));
        match answer {
            UnitAnswer::Accepted => {
                action.accepted_at = Some(now.mono);
                self.send_unit_call(now, id);
            }
            UnitAnswer::State(state) => self.on_unit_state(now, id, &state),
            UnitAnswer::Refused(UnitError::Unreachable(message)) => {
                self.on_systemd_unreachable(now, id, &message);
            }
            UnitAnswer::Refused(UnitError::Timeout) => self.on_unit_timeout(now, id),
            UnitAnswer::Refused(UnitError::InvalidName(message)) => {
                self.on_invalid_unit_name(now, id, &message);
            }
            UnitAnswer::Refused(UnitError::NoSuchUnit(message)) => {
                self.on_no_such_unit(now, id, &message);
            }
            UnitAnswer::Refused(UnitError::MissingDependency(message)) => {
                self.fail_as_not_installed(now, id, &format!("cannot start: {message}"));
            }
            UnitAnswer::Refused(UnitError::Other(message)) => {
                self.log(Level::Warning, format!("{}: {message}", self.unit_label(id)));
                let reason = format!("Unable to invoke systemd DBus method: {message}");
                let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
                self.complete_unit_action(now, id, failed);
            }
        }
    }

    fn unit_label(&self, id: OpId) -> String {
        let Some(op) = self.ops.get(&id) else { return String::new() };
        let unit = op.unit.as_ref().map_or("", |action| action.unit.as_str());
        format!("{} of {} (systemd unit {unit})", op.action, op.rsc)
    }

    /// Completes the action if the unit's state shows its result, and otherwise schedules a poll.
    fn on_unit_state(&mut self, now: Now, id: OpId, state: &UnitState) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let settle = settle_time(op.timeout_ms);
        let Some(action) = op.unit.as_mut() else { return };
        if std::mem::take(&mut action.may_be_script) {
            if !matches!(state.load.as_str(), "loaded" | "masked") {
                return self.report_missing_script(now, id);
            }
            if !action.goal.is_query() {
                return self.send_unit_call(now, id);
            }
        }
        let settled_at = action.accepted_at.map(|accepted_at| accepted_at + settle);
        let has_settled = settled_at.is_some_and(|at| at <= now.mono);
        if !is_active(state) && (has_settled || action.goal == Goal::Stop) {
            // Upstream's first poll would have seen this state by now, and counted it as a change.
            op.changed_wall_s = seconds(now);
        }
        let rsc = self.resources.get_mut(&op.rsc);
        let was_active = is_active(state) || rsc.as_ref().is_some_and(|it| it.unit_was_active);
        let unit = UnitContext { name: &action.unit, has_settled, was_active };
        let progress = progress(action.goal, state, unit);
        if let Some(rsc) = rsc {
            let ends_stop = action.goal == Goal::Stop && matches!(progress, Progress::Completed(_));
            rsc.unit_was_active = was_active && !ends_stop;
        }
        let next_poll = match progress {
            Progress::Completed(outcome) => return self.complete_unit_action(now, id, outcome),
            Progress::Settling => settled_at.unwrap_or(now.mono),
            Progress::Changing => now.mono + poll_delay(action.polls),
            Progress::NeedsNewJob => {
                action.accepted_at = None;
                now.mono + poll_delay(action.polls)
            }
        };
        action.polls += 1;
        self.arm(next_poll, Timer::UnitPoll(id));
    }

    /// Retries a call that did not reach systemd, or fails the action if it has retried long
    /// enough.
    fn on_systemd_unreachable(&mut self, now: Now, id: OpId, message: &str) {
        let Some(action) = self.ops.get_mut(&id).and_then(|op| op.unit.as_mut()) else { return };
        let since = *action.unreachable_since.get_or_insert(now.mono);
        let waits_for_deadline = self.has_systemd && action.deadline.is_some();
        if waits_for_deadline || now.mono.since(since) < UNREACHABLE_TIMEOUT {
            let next_poll = now.mono + poll_delay(action.polls);
            action.polls += 1;
            return self.arm(next_poll, Timer::UnitPoll(id));
        }
        let is_script = action.may_be_script;
        self.log(
            Level::Error,
            format!("{}: could not reach systemd: {message}", self.unit_label(id)),
        );
        if is_script {
            return self.report_missing_script(now, id);
        }
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, "No DBus connection");
        self.complete_unit_action(now, id, failed);
    }

    fn on_no_such_unit(&mut self, now: Now, id: OpId, message: &str) {
        self.log(Level::Info, format!("{}: {message}", self.unit_label(id)));
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Some(action) = op.unit.as_mut() else { return };
        if action.goal == Goal::Stop {
            // A unit that does not exist is stopped. The poll confirms that.
            action.accepted_at = Some(now.mono);
            return self.send_unit_call(now, id);
        }
        self.fail_as_not_installed(now, id, "not found");
    }

    /// `problem` continues an exit reason that begins with the unit's name.
    fn fail_as_not_installed(&mut self, now: Now, id: OpId, problem: &str) {
        let Some(op) = self.ops.get(&id) else { return };
        let reason = format!("systemd unit {} {problem}", op.agent.name);
        let failed = Outcome::failed(ocf::NOT_INSTALLED, ExecStatus::NotInstalled, reason);
        self.complete_unit_action(now, id, failed);
    }

    fn on_invalid_unit_name(&mut self, now: Now, id: OpId, message: &str) {
        self.log(Level::Warning, format!("{}: {message}", self.unit_label(id)));
        let Some(op) = self.ops.get(&id) else { return };
        if op.unit.as_ref().is_some_and(|action| action.may_be_script) {
            return self.report_missing_script(now, id);
        }
        let reason = format!("No DBus object found for systemd unit {}", op.agent.name);
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
        self.complete_unit_action(now, id, failed);
    }

    /// Completes an action of the class `service` for which neither an LSB script nor a unit
    /// exists. As upstream, the result is that of a missing script.
    fn report_missing_script(&mut self, now: Now, id: OpId) {
        self.clear_unit_action(id);
        let missing = ChildEvent::SpawnFailed { errno: 2, found: false };
        self.complete_from_exit(now, id, &missing);
    }

    /// Fails an action that has timed out, or whose systemd call has.
    pub(super) fn on_unit_timeout(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let Some(action) = &op.unit else { return };
        let cause =
            if action.unreachable_since.is_some() { " while systemd was unreachable" } else { "" };
        let reason = if action.accepted_at.is_some() {
            "Investigate reason for timeout, and adjust configured operation timeout if necessary"
                .to_owned()
        } else {
            format!(
                "{} action for systemd unit {} did not complete in time",
                op.action, op.agent.name
            )
        };
        self.log(Level::Warning, format!("{}: timed out{cause}", self.unit_label(id)));
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Timeout, reason);
        self.complete_unit_action(now, id, failed);
    }

    pub(super) fn complete_unit_action(&mut self, now: Now, id: OpId, outcome: Outcome) {
        self.clear_unit_action(id);
        if let Some(op) = self.ops.get_mut(&id)
            && outcome.exit != ocf::OK
        {
            op.changed_wall_s = seconds(now);
        }
        self.complete_op(now, id, outcome);
    }

    fn clear_unit_action(&mut self, id: OpId) {
        self.disarm(Timer::UnitPoll(id));
        self.disarm(Timer::UnitDeadline(id));
        let action = self.ops.get_mut(&id).and_then(|op| op.unit.take());
        if let Some(pending_call) = action.and_then(|action| action.pending_call) {
            // A late reply is then ignored.
            self.unit_calls.remove(&pending_call);
        }
    }
}
