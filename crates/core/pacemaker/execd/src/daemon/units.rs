//! Actions on systemd's units: the order is given, then the unit is looked at
//! until it is what the action wants, or until its time is over.
//!
//! ```text
//!   launch ─▶ order ─▶ accepted ─▶ look ─▶ look ... ─▶ ended
//!                │                  └── again in 50 ms to 1 s while it changes
//!                └── refused, unreachable (tried again for some seconds), too late
//! ```
//!
//! The bus and systemd may go away and come back, as they do when they are
//! upgraded. An action retries until its timeout, or only for [`PATIENCE`] if systemd has never
//! answered this executor.

use std::time::Duration;

use agents::standard::Outcome;
use pcmk_types::{ExecStatus, ocf};
use sansio::edge::{
    ChildEvent, Level, Output, UnitAnswer, UnitCall, UnitId, UnitRefusal, UnitState, UnitVerb,
};
use sansio::{Mono, Now};

use super::op::OpId;
use super::{Executor, Wake, seconds};
use crate::systemd::{Goal, Verdict, drop_in, look_again_in, settle_time, unit_name, verdict};

/// How long an action retries on a node that may have no systemd at all.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long an answer may take where the action itself has no limit.
const ANSWER: Duration = Duration::from_secs(25);

/// An action on a unit, on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct UnitWork {
    unit: String,
    goal: Goal,
    /// When its time is over.
    deadline: Option<Mono>,
    /// What is asked and not answered.
    asked: Option<UnitId>,
    /// When the order was accepted.
    accepted: Option<Mono>,
    /// Since when systemd has been out of reach.
    away_since: Option<Mono>,
    looks: u32,
    /// The resource's class is `service`, and there is no script of the name: if
    /// there is no unit either, it is a script that is missing.
    may_be_script: bool,
}

impl UnitWork {
    /// Whether giving it up leaves nothing behind: it only looks, and nobody is
    /// about to answer.
    pub(super) fn is_idle_look(&self) -> bool {
        self.goal == Goal::Status && self.asked.is_none()
    }
}

impl Executor {
    /// Begins an action on a unit.
    pub(super) fn launch_unit(&mut self, now: Now, id: OpId, may_be_script: bool) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let action = op.agent.get().map_or(&op.action, |agent| agent.standard.action(&op.action));
        let Some(goal) = Goal::of(action) else {
            let reason = format!("Action {action} not implemented for systemd resources");
            let failed = Outcome::failed(ocf::UNIMPLEMENT_FEATURE, ExecStatus::Error, reason);
            return self.unit_ended(now, id, failed);
        };
        let time = u64::try_from(op.timeout_ms).ok().filter(|ms| *ms > 0);
        let deadline = time.map(|ms| now.mono + Duration::from_millis(ms));
        op.unit = Some(UnitWork {
            unit: unit_name(&op.agent.name),
            goal,
            deadline,
            asked: None,
            accepted: None,
            away_since: None,
            looks: 0,
            may_be_script,
        });
        if let Some(deadline) = deadline {
            self.arm(deadline, Wake::UnitDeadline(id));
        }
        self.ask_of_unit(now, id);
    }

    /// The next question, or the order.
    fn ask_of_unit(&mut self, now: Now, id: OpId) {
        self.next_unit_call += 1;
        let call = UnitId(self.next_unit_call);
        let Some(op) = self.ops.get_mut(&id) else { return };
        let agent = &op.agent.name;
        let Some(work) = op.unit.as_mut() else { return };
        let verb = match work.goal {
            _ if work.accepted.is_some() || work.may_be_script => UnitVerb::Look,
            Goal::Status => UnitVerb::Look,
            Goal::Start => UnitVerb::Start { drop_in: drop_in(agent, &work.unit) },
            Goal::Stop => UnitVerb::Stop,
            Goal::Restart => UnitVerb::Restart,
        };
        work.asked = Some(call);
        let left = work.deadline.map_or(ANSWER, |deadline| deadline.since(now.mono));
        let timeout_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        let unit = work.unit.clone();
        self.unit_calls.insert(call, id);
        self.out.push(Output::Unit { id: call, call: UnitCall { unit, verb, timeout_ms } });
    }

    /// The time of the next look has come.
    pub(super) fn look_at_unit(&mut self, now: Now, id: OpId) {
        if self.ops.get(&id).and_then(|op| op.unit.as_ref()).is_some() {
            self.ask_of_unit(now, id);
        }
    }

    /// The service manager has answered.
    pub(super) fn unit_answered(&mut self, now: Now, call: UnitId, answer: UnitAnswer) {
        let Some(id) = self.unit_calls.remove(&call) else { return };
        let Some(op) = self.ops.get_mut(&id) else { return };
        let cancelled = op.cancelled;
        let Some(work) = op.unit.as_mut().filter(|work| work.asked == Some(call)) else { return };
        work.asked = None;
        if cancelled && work.goal == Goal::Status {
            return self.unit_ended(now, id, Outcome::default());
        }
        if !matches!(answer, UnitAnswer::Refused(UnitRefusal::Unreachable(_))) {
            work.away_since = None;
        }
        self.has_systemd |= matches!(answer, UnitAnswer::Accepted | UnitAnswer::State(_));
        match answer {
            UnitAnswer::Accepted => {
                work.accepted = Some(now.mono);
                self.ask_of_unit(now, id);
            }
            UnitAnswer::State(state) => self.unit_seen(now, id, &state),
            UnitAnswer::Refused(UnitRefusal::Unreachable(why)) => self.unit_away(now, id, &why),
            UnitAnswer::Refused(UnitRefusal::NoAnswer) => self.unit_too_late(now, id),
            UnitAnswer::Refused(UnitRefusal::NoName(why)) => self.no_unit_name(now, id, &why),
            UnitAnswer::Refused(UnitRefusal::NoSuchUnit(why)) => self.no_such_unit(now, id, &why),
            UnitAnswer::Refused(UnitRefusal::Other(why)) => {
                self.log(Level::Warning, format!("{}: {why}", self.unit_label(id)));
                let reason = "Unable to invoke systemd DBus method";
                let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
                self.unit_ended(now, id, failed);
            }
        }
    }

    fn unit_label(&self, id: OpId) -> String {
        let Some(op) = self.ops.get(&id) else { return String::new() };
        let unit = op.unit.as_ref().map_or("", |work| work.unit.as_str());
        format!("{} of {} (systemd unit {unit})", op.action, op.rsc)
    }

    fn unit_seen(&mut self, now: Now, id: OpId, state: &UnitState) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let settle = settle_time(op.timeout_ms);
        let Some(work) = op.unit.as_mut() else { return };
        if std::mem::take(&mut work.may_be_script) {
            if !matches!(state.load.as_str(), "loaded" | "masked") {
                return self.no_such_script(now, id);
            }
            if work.goal != Goal::Status {
                return self.ask_of_unit(now, id);
            }
        }
        let settled_at = work.accepted.map(|accepted| accepted + settle);
        let settled = settled_at.is_some_and(|at| at <= now.mono);
        let was_up = matches!(state.active.as_str(), "active" | "reloading" | "refreshing");
        if !was_up && (settled || work.goal == Goal::Stop) {
            // The reference looks for the first time by then, and tells of this.
            op.changed_wall_s = seconds(now);
        }
        let again = match verdict(work.goal, state, settled) {
            Verdict::Ended(outcome) => return self.unit_ended(now, id, outcome),
            Verdict::Settling => settled_at.unwrap_or(now.mono),
            Verdict::Changing => now.mono + look_again_in(work.looks),
        };
        work.looks += 1;
        self.arm(again, Wake::Unit(id));
    }

    /// Tries again for a while: nothing is known of the unit meanwhile.
    fn unit_away(&mut self, now: Now, id: OpId, why: &str) {
        let Some(work) = self.ops.get_mut(&id).and_then(|op| op.unit.as_mut()) else { return };
        let since = *work.away_since.get_or_insert(now.mono);
        let waits_for_deadline = self.has_systemd && work.deadline.is_some();
        if waits_for_deadline || now.mono.since(since) < PATIENCE {
            let again = now.mono + look_again_in(work.looks);
            work.looks += 1;
            return self.arm(again, Wake::Unit(id));
        }
        let is_script = work.may_be_script;
        self.log(Level::Error, format!("{}: could not reach systemd: {why}", self.unit_label(id)));
        if is_script {
            return self.no_such_script(now, id);
        }
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, "No DBus connection");
        self.unit_ended(now, id, failed);
    }

    fn no_such_unit(&mut self, now: Now, id: OpId, why: &str) {
        self.log(Level::Info, format!("{}: {why}", self.unit_label(id)));
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Some(work) = op.unit.as_mut() else { return };
        if work.goal == Goal::Stop {
            // What is not there does not run; a look will tell.
            work.accepted = Some(now.mono);
            return self.ask_of_unit(now, id);
        }
        let reason = format!("systemd unit {} not found", op.agent.name);
        let failed = Outcome::failed(ocf::NOT_INSTALLED, ExecStatus::NotInstalled, reason);
        self.unit_ended(now, id, failed);
    }

    fn no_unit_name(&mut self, now: Now, id: OpId, why: &str) {
        self.log(Level::Warning, format!("{}: {why}", self.unit_label(id)));
        let Some(op) = self.ops.get(&id) else { return };
        if op.unit.as_ref().is_some_and(|work| work.may_be_script) {
            return self.no_such_script(now, id);
        }
        let reason = format!("No DBus object found for systemd unit {}", op.agent.name);
        let failed = Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason);
        self.unit_ended(now, id, failed);
    }

    /// Neither a script nor a unit: the reference takes it for a script.
    fn no_such_script(&mut self, now: Now, id: OpId) {
        self.forget_unit(id);
        let missing = ChildEvent::SpawnFailed { errno: 2, found: false };
        self.agent_really_ended(now, id, &missing);
    }

    /// The time of an action is over, or an answer did not come in its time.
    pub(super) fn unit_too_late(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let Some(work) = &op.unit else { return };
        let cause = if work.away_since.is_some() { " while systemd was unreachable" } else { "" };
        let reason = if work.accepted.is_some() {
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
        self.unit_ended(now, id, failed);
    }

    pub(super) fn unit_ended(&mut self, now: Now, id: OpId, outcome: Outcome) {
        self.forget_unit(id);
        if let Some(op) = self.ops.get_mut(&id)
            && outcome.exit != ocf::OK
        {
            op.changed_wall_s = seconds(now);
        }
        self.ended(now, id, outcome);
    }

    fn forget_unit(&mut self, id: OpId) {
        self.disarm(Wake::Unit(id));
        self.disarm(Wake::UnitDeadline(id));
        let work = self.ops.get_mut(&id).and_then(|op| op.unit.take());
        if let Some(asked) = work.and_then(|work| work.asked) {
            // An answer that still comes is nobody's.
            self.unit_calls.remove(&asked);
        }
    }
}
