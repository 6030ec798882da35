//! Unpacks a failed operation: the role that it implies, and the response that it requires.

use pcmk_types::score::INFINITY;
use pcmk_types::{Task, ocf};
use sansio::mutant;

use super::history_entry::RecordedOp;
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, HistoryEntry, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::reasons::Cause;
use crate::role::{OnFail, Role};

impl Cluster {
    pub(super) fn unpack_failure(
        &mut self,
        op: &RecordedOp,
        strategy: OnFail,
        fail_role: Role,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let rsc = op.rsc;
        *last_failure = Some(op.entry);
        self.record_failure_cause(rsc, op.node);
        let not_installed = op.rc == ocf::NOT_INSTALLED;
        if self.options.symmetric || !not_installed {
            self.log_unexpected_result(op);
            self.record_failed(op);
        }
        if on_fail.severity() < strategy.severity() {
            *on_fail = strategy;
        }
        match op.task {
            Task::Stop => {
                // [SCHED-68] Another anonymous instance would start the same service there.
                let top = self.uber_parent(rsc);
                let bans_clone = self.verdict.is_planned && self.is_anonymous_clone(top);
                self.add_score(if bans_clone { top } else { rsc }, op.node, -INFINITY);
                if strategy == OnFail::Block && self.stays_promoted(op) {
                    (self[rsc].role, self[rsc].next_role) = (Role::Promoted, Role::Stopped);
                } else if strategy == OnFail::Block
                    && self.histories[op.entry].is_stop_after_demotion()
                {
                    // The entry of the promoted role's monitor has outlasted that of the demotion.
                    self[rsc].role = self[rsc].role.min(Role::Unpromoted);
                }
            }
            Task::MigrateTo => self.unpack_migrate_to_failure(op),
            Task::MigrateFrom => self.unpack_migrate_from_failure(op),
            Task::Promote => self[rsc].role = Role::Promoted,
            Task::Demote if strategy == OnFail::Block => {
                self[rsc].role = Role::Promoted;
                self[rsc].next_role = Role::Stopped;
            }
            Task::Demote if op.rc == ocf::NOT_RUNNING => self[rsc].role = Role::Stopped,
            Task::Demote => {
                self[rsc].role = Role::Unpromoted;
                self[rsc].flags.insert(RscFlags::DEMOTION_FAILED);
            }
            _ => {}
        }
        if not_installed && self.histories[op.entry].is_probe() {
            self[rsc].role = Role::Stopped;
        } else {
            self.ensure_active(rsc);
        }
        if fail_role != Role::Started && self[rsc].next_role < fail_role {
            self[rsc].next_role = fail_role;
        }
        if fail_role == Role::Stopped {
            if strategy == OnFail::Stop {
                self.set_cause(|cluster| {
                    let failure = cluster.cause_of_entry(op.entry, rsc, op.node);
                    let text = format!("{}, and on-fail for that operation is stop", failure.text);
                    Cause { text, ..failure }
                });
            }
            self.ban_everywhere(rsc);
        }
    }

    /// [SCHED-134] Whether a resource counts as active on a node only because its probe has failed.
    pub fn has_only_failed_probe(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let name = self.name_in_history(rsc);
        let histories = self.histories.for_resource(&self[node].name, &name);
        let entries = histories.flat_map(RscHistory::entries).map(|it| &self.histories[it]);
        let others = Vec::from_iter(entries.filter(|it| it.task != Some(Task::Stop)));
        let is_failed_probe = |entry: &&HistoryEntry| {
            let states = [
                ocf::OK,
                ocf::PROMOTED,
                ocf::FAILED_PROMOTED,
                ocf::DEGRADED,
                ocf::DEGRADED_PROMOTED,
            ];
            entry.is_probe()
                && !(entry.is_pending() || entry.is_recovered())
                && entry.rc.is_some_and(|rc| !states.contains(&rc))
        };
        self.verdict.is_planned && !others.is_empty() && others.iter().all(is_failed_probe)
    }

    /// [CLAIM-17] Whether an instance counts for `promoted-max` after this failure.
    fn stays_promoted(&self, failure: &RecordedOp) -> bool {
        self.histories[failure.entry].has_failed_while_promoted()
            && !mutant::active("CLAIM-17/remove")
            && !(mutant::active("CLAIM-17/weaken") && self.options.fencing_enabled)
    }

    /// [CLAIM-17] Restores the promoted role, if the last action is a failed reload or probe whose
    /// entry has replaced that of the promotion.
    pub(super) fn keep_promoted_role(&mut self, op: &RecordedOp) {
        let is_last = !self.histories[op.entry].is_last_failure;
        let is_active = self[op.rsc].role > Role::Stopped && self.top_is_promotable(op.rsc);
        if op.task != Task::Stop && is_last && is_active && self.stays_promoted(op) {
            self[op.rsc].role = Role::Promoted;
        }
    }

    fn log_unexpected_result(&self, op: &RecordedOp) {
        const FUNCTION: &str = "unpack_rsc_op_failure";
        let entry = &self.histories[op.entry];
        let (rsc, node) = (&self[op.rsc].id, &self[op.node].name);
        let is_probe = entry.is_probe();
        let text = format!(
            "Unexpected result ({}) was recorded for {} of {rsc} on {node} at {} | exit-status={} \
             id={}",
            self.describe_result(op),
            if is_probe { "probe" } else { op.task.as_str() },
            self.describe_time(op),
            op.rc,
            entry.id().unwrap_or_default()
        );
        self.reports.warning(FUNCTION, text);
        if is_probe && !matches!(op.rc, ocf::OK | ocf::NOT_RUNNING | ocf::PROMOTED) {
            let text = format!(
                "If it is not possible for {rsc} to run on {node}, see the resource-discovery \
                 option for location constraints"
            );
            self.reports.notice(FUNCTION, text);
        }
    }

    /// Bans a resource from all nodes. For an instance of an anonymous clone, the whole clone is
    /// banned, because another instance would take its place.
    fn ban_everywhere(&mut self, rsc: RscIdx) {
        let parent = self.uber_parent(rsc);
        let banned = self.banned_everywhere();
        let target = if self.is_anonymous_clone(parent) { parent } else { rsc };
        self[target].allowed = banned;
        self.record_score_changes(target);
    }
}
