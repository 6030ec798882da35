//! Finds the `on-fail` that applies to a recorded failure.

use std::sync::Arc;

use pcmk_types::{ExecStatus, Task, ocf};

use super::history_entry::RecordedOp;
use crate::cluster::Cluster;
use crate::definition::OpConfig;
use crate::flags::RscFlags;
use crate::history::{EntryId, RscHistory};
use crate::ids::RscIdx;
use crate::role::{OnFail, Role};

impl Cluster {
    /// The operation's `on-fail`, and the role that the resource takes after the failure.
    pub(super) fn failure_handling(&mut self, op: &RecordedOp) -> (OnFail, Role) {
        let RecordedOp { rsc, node, interval_ms, .. } = *op;
        let def = Arc::clone(&self[rsc].def);
        let config = def.op(&op.task, interval_ms, true);
        let inherited = config.is_none().then(|| self.former_on_fail(op)).flatten();
        let meta = self.op_meta(rsc, Some(node), &op.task, interval_ms, config);
        let configured = crate::attributes::get_attr(&meta, "on-fail");
        let on_fail =
            inherited.unwrap_or_else(|| self.parse_on_fail(rsc, &op.task, interval_ms, configured));
        // [LRM-19] These responses prevent a restart, so they were configured after it.
        let is_late = matches!(on_fail, OnFail::Stop | OnFail::Standby | OnFail::Fence)
            && self.histories[op.entry].is_restarted();
        let on_fail = if is_late { OnFail::Restart } else { on_fail };
        let role = self.role_after_failure(rsc, &op.task, on_fail, &meta);
        // [REM-12] These responses repeat the stop, which cannot succeed without a connection. The
        // connection's recovery in turn waits for the stop.
        let is_futile = self.verdict.is_planned
            && op.task == Task::Stop
            && op.status == ExecStatus::NotConnected
            && self[node].is_remote()
            && matches!(on_fail, OnFail::Restart | OnFail::Demote | OnFail::Ban | OnFail::Stop);
        if is_futile {
            return (self.parse_on_fail(rsc, &op.task, interval_ms, None), role);
        }
        (on_fail, role)
    }

    /// The response to the failure of an operation that is no longer configured, if it forbids the
    /// default recovery.
    fn former_on_fail(&mut self, op: &RecordedOp) -> Option<OnFail> {
        let successors = self.successor_on_fails(op);
        let recorded = self.recorded_on_fail(op.rsc, op.entry);
        let is_kept = |it: &OnFail| successors.is_empty() || successors.contains(it);
        let on_fail = recorded.filter(is_kept).or(successors.first().copied());
        on_fail.filter(|it| matches!(it, OnFail::Ignore | OnFail::Block))
    }

    /// [SCHED-131] The `on-fail` with which a deleted monitor, or the stop of a deleted resource, has
    /// failed.
    pub(crate) fn recorded_on_fail(&self, rsc: RscIdx, entry: EntryId) -> Option<OnFail> {
        let entry = &self.histories[entry];
        let is_deleted = match self[rsc].is(RscFlags::REMOVED) {
            true => entry.task == Some(Task::Stop),
            false => entry.interval_ms > 0,
        };
        match entry.on_fail().filter(|_| is_deleted)? {
            "ignore" => Some(OnFail::Ignore),
            "block" => Some(OnFail::Block),
            _ => None,
        }
    }

    /// [SCHED-113] The `on-fail` of each monitor for the same role that has not run yet.
    fn successor_on_fails(&mut self, op: &RecordedOp) -> Vec<OnFail> {
        let RecordedOp { rsc, node, .. } = *op;
        if !self.verdict.is_planned || op.interval_ms == 0 || op.expected == ocf::NOT_RUNNING {
            return Vec::new();
        }
        let def = Arc::clone(&self[rsc].def);
        let name = self[rsc].history_name.as_deref().unwrap_or(&self[rsc].id);
        let has_run = |config: &OpConfig| {
            let histories = self.histories.for_resource(&self[node].name, name);
            let mut entries = histories.flat_map(RscHistory::entries).map(|it| &self.histories[it]);
            entries.any(|it| it.interval_ms == config.interval_ms && !it.is_pending())
        };
        let successors = Vec::from_iter(def.ops.iter().filter(|config| {
            let role = Role::parse(config.role.as_deref());
            config.enabled
                && config.name.as_ref() == Some(&op.task)
                && config.interval_ms > 0
                && role != Role::Stopped
                && (role == Role::Promoted) == (op.expected == ocf::PROMOTED)
                && !has_run(config)
        }));
        let on_fail = |config: &OpConfig| {
            let meta = self.op_meta(rsc, Some(node), &op.task, config.interval_ms, Some(config));
            let configured = crate::attributes::get_attr(&meta, "on-fail");
            self.parse_on_fail(rsc, &op.task, config.interval_ms, configured)
        };
        successors.into_iter().map(on_fail).collect()
    }
}
