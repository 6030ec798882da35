//! Unpacks one history entry, and updates the resource's role from it.

use std::sync::Arc;

use cib_status::Recovery;
use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::score::INFINITY;
use pcmk_types::{ExecStatus, Task};

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, FailedOp};
use crate::ids::{NodeIdx, RscIdx};
use crate::role::{OnFail, Role};

/// A validated history entry that is being unpacked, like upstream's `action_history`. `rc` and
/// `status` start as recorded, and [`Cluster::remap_result`] adjusts them.
#[derive(Debug, Clone)]
pub(super) struct RecordedOp {
    pub(super) rsc: RscIdx,
    pub(super) node: NodeIdx,
    pub(super) entry: EntryId,
    pub(super) task: Task,
    pub(super) interval_ms: u32,
    pub(super) expected: i32,
    pub(super) rc: i32,
    pub(super) status: ExecStatus,
}

/// The exit status that is assumed if `rc-code` is missing or invalid.
const FALLBACK_RC: i32 = ocf::UNKNOWN_ERROR;

/// The actions whose results Pacemaker 3 uses to determine a resource's state.
const STATEFUL_TASKS: [Task; 8] = [
    Task::Monitor,
    Task::Start,
    Task::Stop,
    Task::Promote,
    Task::Demote,
    Task::MigrateTo,
    Task::MigrateFrom,
    Task::Asyncmon,
];

impl Cluster {
    /// Applies one entry to the resource. Entries are passed oldest first, and `last_failure` and
    /// `on_fail` carry the state from one to the next.
    pub(super) fn unpack_entry(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        entry: EntryId,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let Some(mut op) = self.read_recorded_op(rsc, node, entry) else { return };
        if op.status == ExecStatus::Pending && !self.histories[entry].is_pending() {
            return;
        }
        if self.is_outdated_success(&op) {
            return;
        }
        let expired = self.check_expiry(&op);
        let recorded_rc = op.rc;
        self.remap_result(&mut op, on_fail, expired);
        if expired && self.is_ignored_as_expired(&op, recorded_rc) {
            return self.unpack_expired(&op, *last_failure, on_fail);
        }
        // Nearly all entries of a large cluster are probes that found nothing, which need no cause.
        if op.status != ExecStatus::Done || recorded_rc != ocf::NOT_RUNNING {
            self.set_cause(|cluster| cluster.cause_of_entry(entry, rsc, node));
        }
        let bundled = self.is_bundled(rsc);
        if !bundled && self.histories[entry].is_masked_probe() {
            self.reports.daemon_notice("mask_probe_failure", || {
                let result = agent_status_text(recorded_rc);
                let (id, node) = (&self[rsc].id, &self[node].name);
                format!("Treating probe result '{result}' for {id} on {node} as 'not running'")
            });
            self.mask_probe(&op, *last_failure, on_fail);
            return;
        }
        let parent = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
        match op.status {
            ExecStatus::Pending => self.unpack_pending(&op, *last_failure),
            ExecStatus::Done => self.update_role(&op, op.rc, *last_failure, on_fail),
            ExecStatus::NotInstalled => {
                let (strategy, role) = self.failure_handling(&op);
                if strategy == OnFail::Ignore {
                    let text = format!(
                        "Cannot ignore failed {} of {} on {}: Resource agent doesn't exist | \
                         status={} rc={} id={}",
                        op.task,
                        self[rsc].id,
                        self[node].name,
                        op.status.number(),
                        op.rc,
                        self.histories[entry].id().unwrap_or_default()
                    );
                    self.reports.log_only_warning("unpack_rsc_op", text);
                    *on_fail = OnFail::Ban;
                }
                self.add_score(parent, node, -INFINITY);
                self.unpack_failure(&op, strategy, role, last_failure, on_fail);
            }
            _ => {
                self.handle_error(&op, parent, last_failure, on_fail);
                let is_demoted = self.histories[entry].recovery() == Some(Recovery::Demoted);
                if self.histories[entry].is_recovered() || is_demoted && *on_fail == OnFail::Demote
                {
                    self.end_failure(rsc, on_fail);
                }
            }
        }
        self.keep_promoted_role(&op);
    }

    /// [SCHED-144] An expired failure has no effect, except that a stop or demotion with
    /// `on-fail=ignore` remains a success. Older entries would show the role that it has ended.
    fn unpack_expired(
        &mut self,
        op: &RecordedOp,
        last_failure: Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        if self.verdict.is_planned_or_observed()
            && matches!(op.task, Task::Stop | Task::Demote)
            && self.failure_handling(op).0 == OnFail::Ignore
        {
            self.update_role(op, op.expected, last_failure, on_fail);
        }
    }

    /// [SCHED-135] Whether a monitor has succeeded before another found the unmanaged service stopped.
    /// Monitors are sorted by their call IDs, which show only when they were started.
    fn is_outdated_success(&self, op: &RecordedOp) -> bool {
        let applies = self.verdict.is_planned_or_observed() && !self[op.rsc].is(RscFlags::MANAGED);
        if !applies || op.interval_ms == 0 || op.rc != op.expected {
            return false;
        }
        let (name, success) = (self.name_in_history(op.rsc), &self.histories[op.entry]);
        let failure = self.histories.find(&self[op.node].name, &name, |it| it.is_last_failure);
        failure.map(|it| &self.histories[it]).is_some_and(|failure| {
            failure.interval_ms > 0
                && failure.rc == Some(ocf::NOT_RUNNING)
                && failure.last_change > success.last_change
                && !failure.is_recovered()
        })
    }

    /// Validates an entry. Returns `None` if it is invalid or does not affect the resource's state.
    pub(super) fn read_recorded_op(
        &self,
        rsc: RscIdx,
        node: NodeIdx,
        entry: EntryId,
    ) -> Option<RecordedOp> {
        let recorded = &self.histories[entry];
        let report_ignored = |reason: &str| {
            let which = recorded.id().map(|id| format!(" {id}")).unwrap_or_default();
            let (rsc, node) = (&self[rsc].id, &self[node].name);
            let text =
                format!("Ignoring resource history entry{which} for {rsc} on {node} {reason}");
            self.reports.tolerated_error("unpack_rsc_op", text);
        };
        if !recorded.has_id {
            report_ignored("without ID");
            return None;
        }
        let Some(task) = recorded.task.clone() else {
            report_ignored("without operation");
            return None;
        };
        let is_strict = self.feature_set.ignores_invalid_input();
        if matches!(task, Task::Notify | Task::MetaData)
            || (is_strict && !STATEFUL_TASKS.contains(&task))
        {
            return None;
        }
        let Some(status) = recorded.status.filter(|status| status.is_valid_in_history()) else {
            let number =
                recorded.status.map(|status| status.number().to_string()).unwrap_or_default();
            report_ignored(&format!("with invalid op-status '{number}'"));
            return None;
        };
        let rc = recorded.rc.filter(|rc| (0..=255).contains(rc));
        if is_strict && rc.is_none() {
            report_ignored("with invalid rc-code");
            return None;
        }
        Some(RecordedOp {
            rsc,
            node,
            entry,
            task,
            interval_ms: recorded.interval_ms,
            expected: recorded.target_rc(),
            rc: rc.unwrap_or(FALLBACK_RC),
            status,
        })
    }

    fn handle_error(
        &mut self,
        op: &RecordedOp,
        parent: RscIdx,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let RecordedOp { rsc, node, .. } = *op;
        if op.status == ExecStatus::NotConnected
            && self[node].is_remote()
            && let Some(connection) = self[node].connection
            && self[connection].is(RscFlags::MANAGED)
        {
            self[connection].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        }
        let (strategy, role) = self.failure_handling(op);
        let restarts_container = strategy == OnFail::RestartContainer && op.task == Task::Stop;
        if strategy == OnFail::Ignore || restarts_container {
            let text = format!(
                "Pretending failed {} ({}) of {} on {} at {} succeeded | {}",
                op.task,
                self.describe_result(op),
                self[rsc].id,
                self[node].name,
                self.describe_time(op),
                self.histories[op.entry].id().unwrap_or_default()
            );
            self.reports.log_only_warning("unpack_rsc_op", text);
            self.update_role(op, op.expected, *last_failure, on_fail);
            self[rsc].flags.insert(RscFlags::IGNORE_FAILURE);
            self.record_failed(op);
            if restarts_container && on_fail.severity() <= OnFail::Restart.severity() {
                *on_fail = strategy;
            }
            return;
        }
        self.unpack_failure(op, strategy, role, last_failure, on_fail);
        let ban_message = |cluster: &Self, scope: &str, severity: &str| {
            format!(
                "Preventing {} from restarting {scope} because of {severity} failure ({}) | {}",
                cluster[parent].id,
                cluster.describe_result(op),
                cluster.histories[op.entry].id().unwrap_or_default()
            )
        };
        if op.status == ExecStatus::ErrorHard {
            let scope = format!("on {}", self[node].name);
            let text = ban_message(self, &scope, "hard");
            if op.rc == ocf::NOT_INSTALLED {
                self.reports.notice("unpack_rsc_op", text);
            } else {
                self.reports.log_only_error("unpack_rsc_op", text);
            }
            self.add_score(parent, node, -INFINITY);
        } else if op.status == ExecStatus::ErrorFatal {
            self.reports.error("unpack_rsc_op", ban_message(self, "anywhere", "fatal"));
            self.add_score_everywhere(parent, -INFINITY);
        }
    }

    /// The exit status and the exit reason, for log messages.
    pub(super) fn describe_result(&self, op: &RecordedOp) -> String {
        let text = agent_status_text(op.rc);
        match self.histories[op.entry].exit_reason().filter(|reason| !reason.is_empty()) {
            Some(reason) => format!("{text}: {reason}"),
            None => text.to_owned(),
        }
    }

    /// The time of the last change of the result, for log messages.
    pub(super) fn describe_time(&self, op: &RecordedOp) -> String {
        let Some(epoch_s) = self.histories[op.entry].recorded_change() else {
            return "unknown time".into();
        };
        let clock = pcmk_types::time::LocalClock { epoch_s, utc_offset_s: self.utc_offset_s };
        let text = pcmk_types::time::Time::at(clock).format_ctime();
        text.split_once(' ').map_or(text.clone(), |(_, date)| date.to_owned())
    }

    /// Adds a failure to the list for status output, once for each operation and online node.
    pub(super) fn record_failed(&mut self, op: &RecordedOp) {
        if !self[op.node].online {
            return;
        }
        let name = Arc::clone(&self[op.node].name);
        let key = self.histories[op.entry].history_key();
        let is_listed = self.failed_ops.iter().any(|failed| {
            failed.entry.history_key() == key && failed.node.eq_ignore_ascii_case(&name)
        });
        if !is_listed {
            let entry = self.histories[op.entry].clone();
            let rsc = Arc::clone(&self[op.rsc].id);
            self.failed_ops.push(FailedOp { entry, node: name, rsc });
        }
    }

    fn set_active(&mut self, rsc: RscIdx) {
        let promotable = self.top_is_promotable(rsc);
        self[rsc].role = if promotable { Role::Unpromoted } else { Role::Started };
    }

    /// Raises the role to that of an active resource, unless it is active already.
    pub(super) fn ensure_active(&mut self, rsc: RscIdx) {
        if self[rsc].role < Role::Started {
            self.set_active(rsc);
        }
    }

    /// Updates the role after an operation that ended with `rc` and is not handled as a failure. A
    /// result that shows a recovery also resets `on_fail`.
    pub(super) fn update_role(
        &mut self,
        op: &RecordedOp,
        rc: i32,
        last_failure: Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let rsc = op.rsc;
        let masked = !self.is_bundled(rsc) && self.histories[op.entry].is_masked_probe();
        let clears_failure = if rc == ocf::NOT_INSTALLED || masked {
            self[rsc].role = Role::Stopped;
            false
        } else if rc == ocf::NOT_RUNNING {
            true
        } else {
            self.update_role_by_task(op, last_failure, *on_fail)
        };
        if clears_failure {
            self.end_failure(rsc, on_fail);
        }
    }

    /// Withdraws the response to a recovered failure, unless it lasts until a cleanup.
    fn end_failure(&mut self, rsc: RscIdx, on_fail: &mut OnFail) {
        match *on_fail {
            OnFail::Stop | OnFail::Ban | OnFail::Standby | OnFail::Fence => {}
            OnFail::ResetRemote if self[rsc].remote_reconnect_ms != 0 => {}
            _ => {
                *on_fail = OnFail::Ignore;
                self[rsc].next_role = Role::Unknown;
            }
        }
    }

    /// Sets the role that a successful task implies. Returns whether it resolves earlier failures.
    fn update_role_by_task(
        &mut self,
        op: &RecordedOp,
        last_failure: Option<EntryId>,
        on_fail: OnFail,
    ) -> bool {
        let rsc = op.rsc;
        let (role, clears_failure) = match op.task {
            Task::Monitor => {
                self.ensure_active(rsc);
                // [SCHED-91] The probe's entry may have replaced that of a demotion.
                let is_unpromoted = op.interval_ms == 0 && op.rc == ocf::OK;
                if is_unpromoted && last_failure.is_none() && self.verdict.is_planned {
                    self.set_active(rsc);
                }
                let key = self.histories[op.entry].history_key();
                return last_failure
                    .is_some_and(|failure| self.histories[failure].history_key() == key);
            }
            Task::Start | Task::MigrateFrom => (Role::Started, true),
            Task::Stop => (Role::Stopped, true),
            Task::Promote => (Role::Promoted, true),
            Task::Demote => (Role::Unpromoted, on_fail == OnFail::Demote),
            Task::MigrateTo => {
                self.unpack_migrate_to_success(op);
                return false;
            }
            _ => {
                self.ensure_active(rsc);
                return false;
            }
        };
        let is_planned = self.verdict.is_planned;
        let resource = &mut self[rsc];
        resource.role = role;
        // [SCHED-73] If a monitor's first run fails, its pending entry stays. This action has
        // cancelled that monitor.
        if is_planned
            && resource.pending_task == Some(Task::Monitor)
            && resource.pending_node == Some(op.node)
        {
            (resource.pending_task, resource.pending_node) = (None, None);
        }
        clears_failure
    }

    /// Treats a probe that could not run as "not running", and bans the resource from the node.
    fn mask_probe(&mut self, op: &RecordedOp, last_failure: Option<EntryId>, on_fail: &mut OnFail) {
        let rsc = op.rsc;
        let banned = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
        self.update_role(op, op.expected, last_failure, on_fail);
        self.record_failed(op);
        self.add_score(banned, op.node, -INFINITY);
    }

    /// Whether `failure` is a result of the same operation that is not older than this entry.
    fn is_newer_failure(&self, op: &RecordedOp, failure: Option<EntryId>) -> bool {
        let Some(failure) = failure else { return false };
        let (failure, this) = (&self.histories[failure], &self.histories[op.entry]);
        failure.task.as_ref() == Some(&op.task)
            && failure.interval_ms == op.interval_ms
            && match (failure.last_change, this.last_change) {
                (Some(failed), Some(changed)) => failed >= changed,
                // An entry without a time counts as the oldest.
                (_, None) => self.feature_set.drops_pacemaker_1_status(),
                (None, Some(_)) => false,
            }
    }

    fn unpack_pending(&mut self, op: &RecordedOp, last_failure: Option<EntryId>) {
        if self.is_newer_failure(op, last_failure) {
            return;
        }
        let rsc = op.rsc;
        let is_shown = self.verdict.is_observed && self[op.node].online;
        match op.task {
            Task::Start => {
                self[rsc].flags.insert(RscFlags::START_PENDING);
                self.set_active(rsc);
            }
            Task::Promote => self[rsc].role = Role::Promoted,
            // [SCHED-15] The entry has replaced that of the promotion.
            Task::Demote if self.verdict.is_planned || is_shown => self[rsc].role = Role::Promoted,
            Task::Stop if is_shown => self.set_active(rsc),
            // [SCHED-84] Otherwise its guest would count as fenced before the container has ended.
            Task::Stop if self.verdict.is_planned && self[rsc].is(RscFlags::REPLICA_CONTAINER) => {
                self.set_active(rsc);
            }
            Task::MigrateTo if self[op.node].unclean => {
                let target = self.histories[op.entry].migrate_target();
                let target = target.and_then(|name| self.node_named(name));
                if target.is_some() && self.verdict.is_planned {
                    self.deferred_stops.push((rsc, target));
                } else if target.is_some() {
                    self.task_action(rsc, Task::Stop, target, false);
                }
            }
            _ => {}
        }
        let is_probe = op.task == Task::Monitor && op.interval_ms == 0;
        if self[rsc].pending_task.is_none() && !is_probe {
            self[rsc].pending_task = Some(op.task.clone());
            self[rsc].pending_node = Some(op.node);
        }
    }
}
