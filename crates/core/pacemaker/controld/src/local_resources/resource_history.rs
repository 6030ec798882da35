//! The results that the controller keeps for one resource, and how a new result replaces them.

use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;

use crate::local_resources::entry::is_state;
use crate::local_resources::op::{Agent, Op, Parameters};

/// The cached results of one resource.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ResourceHistory {
    pub(crate) agent: Agent,
    /// The last action that failed.
    pub(crate) failed: Option<Op>,
    /// Whether the resource has recovered since the last failure, even if that has been cleared.
    pub(crate) has_recovered: bool,
    /// Whether a start has succeeded since the last failure.
    pub(crate) has_restarted: bool,
    /// The last non-recurring action, even if it failed. A failed action may have changed the
    /// resource, so it stays here when its failure is cleared.
    pub(crate) last: Option<Op>,
    /// The latest result of each recurring action, the newest first.
    pub(crate) recurring: Vec<Op>,
    pub(crate) last_call: i32,
    /// The parameters that the agent has last accepted.
    pub(crate) started_with: Option<Parameters>,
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
        let has_succeeded = |op: &Op| op.status == Some(ExecStatus::Done) && op.exit == ocf::OK;
        let is_promoted = self.last.as_ref().is_some_and(|last| match last.action {
            Task::Promote => has_succeeded(last),
            Task::Monitor => matches!(last.exit, ocf::PROMOTED | ocf::DEGRADED_PROMOTED),
            _ => last.keeps_promotion && !mutant::active("LRM-15/weaken"),
        });
        result.action.is_reload()
            && has_succeeded(result)
            && is_promoted
            && !mutant::active("LRM-15/remove")
    }

    /// [LRM-19] The value to record as `recovered` with a new result, or with the cached ones. A
    /// new failure empties it.
    pub(crate) fn recovery_mark(&self, result: Option<&Op>) -> Option<String> {
        if result.is_some_and(Op::has_failed) {
            return self.has_recovered.then(String::new);
        }
        let failure = self.failed.as_ref().filter(|it| !(it.is_probe() && found_active(it)))?;
        if mutant::active("LRM-19/remove")
            || mutant::active("LRM-19/weaken") && failure.interval_ms > 0
        {
            return None;
        }
        let ending = result.filter(|it| self.ends_failure(it));
        let has_restarted = self.has_restarted || ending.is_some_and(|it| it.action == Task::Start);
        let suffix = if has_restarted { cib_status::RESTARTED } else { "" };
        (self.has_recovered || ending.is_some()).then(|| {
            cib_status::failure_mark(failure.call_id, failure.recorded_change_s()) + suffix
        })
    }

    /// Whether the scheduler takes a result that has not failed for the end of the last failure.
    fn ends_failure(&self, result: &Op) -> bool {
        result.status == Some(ExecStatus::Done)
            && self.failed.as_ref().is_some_and(|failed| match &result.action {
                Task::Start | Task::Stop | Task::Promote | Task::MigrateFrom => true,
                Task::Demote => failed.has_on_fail("demote"),
                Task::Monitor => result.interval_ms > 0 && failed.op_key() == result.op_key(),
                other => other.is_reload(),
            })
    }

    /// [LRM-20] Another monitor that is still failing, if the last failure calls for no recovery.
    pub(crate) fn displaced_failure(&self) -> Option<&Op> {
        let last = self.failed.as_ref().filter(|it| self.has_recovered || !needs_recovery(it))?;
        self.recurring.iter().find(|it| needs_recovery(it) && it.op_key() != last.op_key())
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
        (self.failed, self.has_recovered, self.has_restarted) = (Some(failure), false, false);
    }

    pub(crate) fn update(&mut self, op: &Op) {
        self.last_call = op.call_id;
        if op.is_cancelled() && op.interval_ms > 0 {
            return self.drop_recurring(op);
        }
        if op.has_failed() {
            self.set_failure(op.clone());
        } else if self.ends_failure(op) {
            self.has_recovered = true;
            self.has_restarted |= op.action == Task::Start;
        }
        if op.interval_ms == 0 && !op.is_cancelled() {
            self.last = Some(op.clone());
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

/// Whether a monitor found the resource active in any role.
fn found_active(op: &Op) -> bool {
    let is_active = op.exit == ocf::OK || (is_state(op.exit) && op.exit != ocf::NOT_RUNNING);
    op.action == Task::Monitor && op.status == Some(ExecStatus::Done) && is_active
}

fn needs_recovery(op: &Op) -> bool {
    let is_degraded = [ocf::DEGRADED, ocf::DEGRADED_PROMOTED].contains(&op.exit);
    op.has_failed() && !is_degraded && !op.has_on_fail("ignore")
}
