//! Expires failures, and remaps the results of operations.

use pcmk_types::{ExecStatus, Task, ocf};

use super::history_entry::RecordedOp;
use crate::cluster::{Cluster, ParamCheck};
use crate::digest::DigestComparison;
use crate::failcount::FailCountOptions;
use crate::flags::{OrderingFlags, RscFlags};
use crate::history::RscHistory;
use crate::role::{OnFail, Role};

impl Cluster {
    /// Whether an entry has expired. If its failure has expired, or the resource's parameters have
    /// changed since, this also schedules the clearing of the fail count.
    pub(super) fn check_expiry(&mut self, op: &RecordedOp) -> bool {
        let RecordedOp { rsc, node, entry, .. } = *op;
        if op.status == ExecStatus::NotInstalled {
            return false;
        }
        let is_last_failure = self.histories[entry].is_last_failure;
        let (mut expired, mut unexpired) = (false, 0);
        let effective = FailCountOptions { effective: true, fillers: false };
        if self[rsc].failure_timeout > 0
            && let Some(last_run) = self.histories[entry].last_change
        {
            let timeout = self[rsc].failure_timeout;
            expired = self.now >= last_run.saturating_add(timeout)
                && !self.ignores_failure_timeout(op)
                && !self.outlasts_failure_timeout(op);
            let failures = self.fail_count(node, rsc, effective, Some(entry));
            unexpired = failures.count;
            let until = failures.last.saturating_add(self[rsc].failure_timeout + 1);
            if unexpired != 0 && self.now < until {
                self.recheck_at(until);
            }
            let is_overdue =
                self.verdict.is_planned && is_last_failure && !expired && unexpired == 0;
            self.overdue_failures.extend(is_overdue.then_some(rsc));
        }
        let mut clear_reason = None;
        if expired {
            if self.fail_count(node, rsc, FailCountOptions::default(), Some(entry)).count != 0 {
                clear_reason = (unexpired == 0).then_some("it expired");
                expired = clear_reason.is_some();
            } else if is_last_failure && self[rsc].remote_reconnect_ms != 0 {
                clear_reason = Some("reconnect interval is set");
            }
        }
        if !expired && is_last_failure && self.parameters_changed(op) {
            clear_reason = Some("resource parameters have changed");
        }
        if let Some(reason) = clear_reason {
            let action = self.clear_failcount(rsc, node, reason);
            if self.options.fencing_enabled
                && self[rsc].remote_reconnect_ms != 0
                && let Some(remote_node) = self.node_named(&self[rsc].id)
            {
                let fence = self.fence_op(remote_node, None, true, None, false);
                self.actions.order(fence, action, OrderingFlags::FIRST_IMPLIES_THEN);
            }
        }
        let is_conclusive = matches!(
            op.rc,
            ocf::OK | ocf::NOT_RUNNING | ocf::PROMOTED | ocf::DEGRADED | ocf::DEGRADED_PROMOTED
        );
        // A probe that determined the resource's state never expires.
        expired && !(op.interval_ms == 0 && op.task == Task::Monitor && is_conclusive)
    }

    /// [SCHED-53] Whether the resource's failure on the node has not ended, so that it cannot expire.
    fn outlasts_failure_timeout(&mut self, op: &RecordedOp) -> bool {
        self.verdict.is_planned_or_observed()
            && !(self[op.rsc].is(RscFlags::MAINTENANCE) || self[op.node].maintenance)
            && (self.is_still_failing(op) || self.awaits_stop_after_demotion(op))
    }

    /// [SCHED-53] Whether the resource's history on the node has an enabled recurring operation
    /// that still fails. No entry of that history may expire then, because any expiry clears the
    /// failure. The operation would be repeated endlessly, and a recovery would never complete.
    fn is_still_failing(&self, op: &RecordedOp) -> bool {
        let RecordedOp { rsc, node, .. } = *op;
        let resource = &self[rsc];
        let name = resource.history_name.as_deref().unwrap_or(&resource.id);
        (self.histories.for_resource(&self[node].name, name))
            .flat_map(RscHistory::entries)
            .map(|entry| &self.histories[entry])
            .filter(|entry| entry.is_still_failing())
            .filter_map(|entry| entry.task.as_ref().zip(Some(entry.interval_ms)))
            .any(|(task, interval_ms)| resource.def.op(task, interval_ms, false).is_some())
    }

    /// [SCHED-53] Whether the recovery from a failed promotion has demoted the instance, and has yet
    /// to restart it. The instance would otherwise be promoted again in its failed state.
    fn awaits_stop_after_demotion(&mut self, op: &RecordedOp) -> bool {
        let RecordedOp { rsc, node, .. } = *op;
        let resource = &self[rsc];
        let name = resource.history_name.as_deref().unwrap_or(&resource.id);
        let find = |task: Task, is_failure: bool| {
            let histories = self.histories.for_resource(&self[node].name, name);
            histories.flat_map(RscHistory::entries).find(|it| {
                let entry = &self.histories[*it];
                entry.task.as_ref() == Some(&task)
                    && entry.is_last_failure == is_failure
                    && !entry.is_recovered()
            })
        };
        let failure = find(Task::Promote, true).filter(|_| find(Task::Demote, false).is_some());
        failure.is_some_and(|entry| {
            let promotion = RecordedOp { entry, task: Task::Promote, interval_ms: 0, ..op.clone() };
            self.failure_handling(&promotion).0 == OnFail::Restart
        })
    }

    /// Whether `failure-timeout` does not apply to an entry yet. With `reconnect_interval`, a
    /// connection's monitor failure does not expire before its node has been fenced.
    fn ignores_failure_timeout(&self, op: &RecordedOp) -> bool {
        let resource = &self[op.rsc];
        resource.remote_reconnect_ms != 0
            && self.options.fencing_enabled
            && op.interval_ms != 0
            && op.task.eq_ignore_case(&Task::Monitor)
            && self.node_named(&resource.id).is_some_and(|node| !self[node].remote_was_fenced)
    }

    /// Whether the resource's parameters have changed since a start or monitor failed.
    fn parameters_changed(&mut self, op: &RecordedOp) -> bool {
        let RecordedOp { rsc, node, entry, .. } = *op;
        if !matches!(op.task, Task::Start | Task::Monitor) {
            return false;
        }
        if self.needs_replica_address(rsc) {
            self.param_checks.push(ParamCheck { rsc, node, entry, last_failure: true });
            return false;
        }
        let comparison = self.compare_digest(rsc, entry, node).comparison;
        !matches!(comparison, DigestComparison::Unknown | DigestComparison::Match)
    }

    /// Whether an expired entry is skipped. An expired failure of a recurring operation also causes
    /// that operation to be rescheduled.
    pub(super) fn is_ignored_as_expired(&mut self, op: &RecordedOp, recorded_rc: i32) -> bool {
        let RecordedOp { rsc, node, entry, .. } = *op;
        let masked = !self.is_bundled(rsc) && self.histories[entry].is_masked_probe();
        if masked && recorded_rc != op.expected {
            if self[rsc].role <= Role::Stopped {
                self[rsc].role = Role::Unknown;
            }
            return true;
        }
        if op.rc == op.expected {
            return false;
        }
        if op.interval_ms == 0 {
            return true;
        }
        if self[node].online && !self[node].unclean {
            self.reports.daemon_notice("process_expired_result", || {
                let interval = pcmk_types::interval::readable_interval(op.interval_ms);
                let (task, id, node) = (&op.task, &self[rsc].id, &self[node].name);
                format!(
                    "Rescheduling {interval}-interval {task} of {id} on {node} after failure expired"
                )
            });
            // The restart digest no longer matches, so the operation is rescheduled.
            self.histories[entry].is_outdated = true;
            return true;
        }
        false
    }

    /// Derives the effective execution status from the exit status and the expected one, as
    /// upstream's `remap_operation` does.
    pub(super) fn remap_result(
        &mut self,
        op: &mut RecordedOp,
        on_fail: &mut OnFail,
        expired: bool,
    ) {
        let rsc = op.rsc;
        let effective = ocf::without_degradation(op.rc);
        if effective != op.rc {
            op.rc = effective;
            if !expired && (!self[op.node].shutdown || self[op.node].online) {
                self.record_failed(op);
            }
        }
        if !self.is_bundled(rsc)
            && self.histories[op.entry].is_masked_probe()
            && (op.status != ExecStatus::Done || op.rc != ocf::NOT_RUNNING)
        {
            op.status = ExecStatus::Done;
            op.rc = ocf::NOT_RUNNING;
        }
        match op.status {
            ExecStatus::Done | ExecStatus::Error => {}
            ExecStatus::NoFenceDevice | ExecStatus::NoSecrets => {
                op.status = ExecStatus::ErrorHard;
                return;
            }
            _ => return,
        }
        if op.expected < 0 {
            let key = self.histories[op.entry].history_key().unwrap_or_default();
            let text = format!(
                "Expected result not found for {key} on {} (corrupt or obsolete CIB?)",
                self[op.node].name
            );
            self.reports.tolerated_warning("remap_operation", text);
        }
        let as_expected = op.expected >= 0 && op.rc == op.expected;
        op.status = if as_expected { ExecStatus::Done } else { ExecStatus::Error };
        self.remap_by_rc(op, on_fail, expired);
    }

    fn log_probe_found(&self, op: &RecordedOp, state: &str) {
        self.reports.info("remap_operation", || {
            let (rsc, node) = (&self[op.rsc].id, &self[op.node].name);
            format!("Probe found {rsc} {state} on {node} at {}", self.describe_time(op))
        });
    }

    fn remap_by_rc(&mut self, op: &mut RecordedOp, on_fail: &mut OnFail, expired: bool) {
        let rsc = op.rsc;
        let is_probe = self.histories[op.entry].is_probe();
        match op.rc {
            ocf::OK => {
                // [CLAIM-5] An upstream node does not change the expected result of a claim's probe.
                let is_demoted =
                    op.expected == ocf::PROMOTED && self.verdict.is_planned_or_observed();
                if is_probe && (op.expected == ocf::NOT_RUNNING || is_demoted) {
                    op.status = ExecStatus::Done;
                    self.log_probe_found(op, "active");
                }
            }
            // [LRM-19] The result that shows the service as running again may have been deleted.
            ocf::NOT_RUNNING
                if op.interval_ms > 0
                    && !self[rsc].is(RscFlags::MANAGED)
                    && self.histories[op.entry].is_recovered() =>
            {
                (op.status, op.rc) = (ExecStatus::Done, op.expected);
            }
            ocf::NOT_RUNNING => {
                let expected = op.expected == op.rc;
                if is_probe || expected || !self[rsc].is(RscFlags::MANAGED) {
                    op.status = ExecStatus::Done;
                    self[rsc].role = Role::Stopped;
                    // [SCHED-72] A monitor for the `Stopped` role resolves no more than a stop does.
                    if !(self.verdict.is_planned && expected && op.interval_ms > 0) {
                        *on_fail = OnFail::Ignore;
                        self[rsc].next_role = Role::Unknown;
                    }
                }
            }
            ocf::PROMOTED => {
                if is_probe && op.rc != op.expected {
                    op.status = ExecStatus::Done;
                    self.log_probe_found(op, "active and promoted");
                }
                if !expired || op.rc == op.expected {
                    self[rsc].role = Role::Promoted;
                }
            }
            ocf::FAILED_PROMOTED => {
                if !expired {
                    self[rsc].role = Role::Promoted;
                }
                op.status = ExecStatus::Error;
            }
            ocf::NOT_CONFIGURED => op.status = ExecStatus::ErrorFatal,
            ocf::UNIMPLEMENT_FEATURE if op.interval_ms != 0 => {
                op.status = ExecStatus::NotSupported;
            }
            ocf::UNIMPLEMENT_FEATURE
            | ocf::NOT_INSTALLED
            | ocf::INVALID_PARAM
            | ocf::INSUFFICIENT_PRIV => {
                if !expired {
                    self.block_if_unrecoverable(op);
                }
                op.status = ExecStatus::ErrorHard;
            }
            _ => {
                if op.status == ExecStatus::Done {
                    op.status = ExecStatus::Error;
                }
            }
        }
    }

    /// Blocks a resource whose stop had a hard failure on a node that cannot be fenced.
    fn block_if_unrecoverable(&mut self, op: &RecordedOp) {
        if op.task == Task::Stop && !self.can_fence(op.node) {
            let text = format!(
                "No further recovery can be attempted for {} because stop on {} failed ({}) at \
                 {} | rc={} id={}",
                self[op.rsc].id,
                self[op.node].name,
                self.describe_result(op),
                self.describe_time(op),
                op.rc,
                self.histories[op.entry].id().unwrap_or_default()
            );
            self.reports.error("block_if_unrecoverable", text);
            self[op.rsc].flags.remove(RscFlags::MANAGED);
            self[op.rsc].flags.insert(RscFlags::BLOCKED);
        }
    }
}
