//! The results that the controller keeps for one resource, and how a new result replaces them.

use cib_status::Recovery;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;
use sched_model::role::OnFail;

use crate::local_resources::entry::is_state;
use crate::local_resources::op::{Agent, Op, Parameters};

/// The cached results of one resource.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ResourceHistory {
    pub(crate) agent: Agent,
    /// The last action that failed.
    pub(crate) failed: Option<Op>,
    /// What has been done about the last failure, even if that has been cleared.
    pub(crate) recovery: Option<Recovery>,
    /// The last non-recurring action, even if it failed. A failed action may have changed the
    /// resource, so it stays here when its failure is cleared.
    pub(crate) last: Option<Op>,
    /// The latest result of each recurring action, the newest first.
    pub(crate) recurring: Vec<Op>,
    pub(crate) last_call: i32,
    /// The parameters that the agent has last accepted.
    pub(crate) started_with: Option<Parameters>,
    /// Whether the last non-recurring action other than a reload has left the instance promoted.
    pub(crate) is_promoted: bool,
    /// Whether a result other than that of a stop or demotion has shown the resource's state.
    pub(crate) is_verified: bool,
}

impl ResourceHistory {
    /// Whether the resource may be active, according to its last non-recurring action.
    pub(crate) fn is_active(&self) -> bool {
        let Some(last) = &self.last else { return false };
        match last.exit {
            ocf::OK => !matches!(last.action, Task::Stop | Task::MigrateTo),
            ocf::NOT_RUNNING | ocf::NOT_CONFIGURED | ocf::NOT_INSTALLED => false,
            _ => true,
        }
    }

    /// [LRM-15] Whether the result is a successful reload of a promoted instance.
    pub(crate) fn keeps_promotion(&self, result: &Op) -> bool {
        result.action.is_reload()
            && has_succeeded(result)
            && self.is_promoted
            && !mutant::active("LRM-15/remove")
    }

    /// [LRM-22] Whether the result is an ignored failure of a demotion or stop that is recovering
    /// from the last failure.
    pub(crate) fn keeps_failure(&self, result: &Op) -> bool {
        matches!(result.action, Task::Demote | Task::Stop)
            && result.has_failed()
            && result.has_on_fail("ignore")
            // The scheduler does not ignore a missing agent.
            && result.status != Some(ExecStatus::NotInstalled)
            && self.recovery < Some(Recovery::Complete)
            && self.real_failure().is_some_and(|it| severity(it) > 0)
    }

    /// The last failure, unless it is only a probe that has found the service.
    fn real_failure(&self) -> Option<&Op> {
        self.failed.as_ref().filter(|it| !(it.is_probe() && found_active(it)))
    }

    /// [LRM-19] The value to record as `recovered` with a new result, or with the cached ones. A
    /// new failure empties it.
    pub(crate) fn recovery_mark(&self, result: Option<&Op>) -> Option<String> {
        if result.is_some_and(Op::replaces_failure) {
            return self.recovery.map(|_| String::new());
        }
        let failure = self.real_failure()?;
        if mutant::active("LRM-19/remove")
            || mutant::active("LRM-19/weaken") && failure.interval_ms > 0
        {
            return None;
        }
        let recovery = self.recovery.max(result.and_then(|it| self.recovery_by(it)))?;
        Some(recovery.mark(failure.call_id, failure.recorded_change_s()))
    }

    /// What a result that counts as a success does about the last failure.
    fn recovery_by(&self, result: &Op) -> Option<Recovery> {
        let has_ended = result.status == Some(ExecStatus::Done) || result.keeps_failure;
        let failed = self.failed.as_ref().filter(|_| has_ended)?;
        let is_complete = match &result.action {
            Task::Start => return Some(Recovery::Restarted),
            Task::Demote => return Some(Recovery::Demoted),
            Task::Stop | Task::Promote | Task::MigrateFrom => true,
            Task::Monitor => result.interval_ms > 0 && failed.op_key() == result.op_key(),
            other => other.is_reload(),
        };
        is_complete.then_some(Recovery::Complete)
    }

    /// [LRM-20] A monitor that is still failing, and calls for a stronger response than the last
    /// failure does.
    pub(crate) fn displaced_failure(&self) -> Option<&Op> {
        let last = self.failed.as_ref()?;
        let least = if self.recovery >= Some(Recovery::Complete) { 0 } else { severity(last) };
        let others = self.recurring.iter().filter(|it| it.op_key() != last.op_key());
        others.filter(|it| severity(it) > least).max_by_key(|it| severity(it))
    }

    /// [LRM-10] Whether a monitor is failing, and the last failure is not the one with this mark.
    pub(crate) fn fails_since(&self, mark: &str) -> bool {
        self.recurring.iter().any(|it| severity(it) > 0)
            && self.failed.as_ref().is_some_and(|it| {
                cib_status::failure_mark(it.call_id, it.recorded_change_s()) != mark
            })
    }

    /// [LRM-21] Whether a monitor's result is a failure whose entry shows another one.
    pub(crate) fn is_displaced(&self, result: &Op) -> bool {
        result.has_failed() && self.failed.as_ref().is_some_and(|it| it.op_key() != result.op_key())
    }

    /// Whether the CIB may have no entry under a monitor's own ID, because it has failed.
    pub(crate) fn has_failure_of(&self, key: &str) -> bool {
        let failing = self.recurring.iter().filter(|it| it.has_failed());
        failing.chain(&self.failed).any(|it| it.op_key() == key)
    }

    pub(crate) fn set_failure(&mut self, failure: Op) {
        (self.failed, self.recovery) = (Some(failure), None);
    }

    pub(crate) fn update(&mut self, op: &Op) {
        self.last_call = op.call_id;
        self.is_verified |= !matches!(op.action, Task::Stop | Task::Demote);
        if op.is_cancelled() && op.interval_ms > 0 {
            return self.drop_recurring(op);
        }
        if op.replaces_failure() {
            self.set_failure(op.clone());
        } else {
            self.recovery = self.recovery.max(self.recovery_by(op));
        }
        if op.interval_ms == 0 && !op.is_cancelled() {
            self.last = Some(op.clone());
            self.is_promoted = match op.action {
                Task::Promote => has_succeeded(op),
                Task::Monitor => matches!(op.exit, ocf::PROMOTED | ocf::DEGRADED_PROMOTED),
                _ => op.action.is_reload() && self.is_promoted && !mutant::active("LRM-15/weaken"),
            };
            let starts = [Task::Start, Task::Reload, Task::ReloadAgent, Task::Monitor];
            // A probe expects an inactive resource, so finding an active one counts as a failure.
            if (starts.contains(&op.action) && !op.has_failed()) || found_active(op) {
                self.started_with = Some(op.agent_parameters());
            }
        }
        if op.interval_ms > 0 {
            self.drop_recurring(op);
            self.recurring.insert(0, op.clone());
        } else if op.action != Task::Monitor {
            self.recurring.clear();
        }
    }

    fn drop_recurring(&mut self, op: &Op) {
        self.recurring.retain(|other| other.op_key() != op.op_key());
    }
}

fn has_succeeded(op: &Op) -> bool {
    op.status == Some(ExecStatus::Done) && op.exit == ocf::OK
}

/// Whether a monitor found the resource active in any role.
fn found_active(op: &Op) -> bool {
    let is_active = op.exit == ocf::OK || (is_state(op.exit) && op.exit != ocf::NOT_RUNNING);
    op.action == Task::Monitor && op.status == Some(ExecStatus::Done) && is_active
}

/// Ranks the response to a result by the `on-fail` with which it was requested. It is 0 if there is
/// no response.
fn severity(op: &Op) -> u32 {
    if !op.has_failed() || [ocf::DEGRADED, ocf::DEGRADED_PROMOTED].contains(&op.exit) {
        return 0;
    }
    let policies = [
        ("ignore", OnFail::Ignore),
        ("demote", OnFail::Demote),
        ("restart-container", OnFail::RestartContainer),
        ("block", OnFail::Block),
        ("stop", OnFail::Stop),
        ("standby", OnFail::Standby),
        ("fence", OnFail::Fence),
    ];
    let found = policies.into_iter().find(|(name, _)| op.has_on_fail(name));
    found.map_or(OnFail::Restart, |(_, on_fail)| on_fail).severity()
}
