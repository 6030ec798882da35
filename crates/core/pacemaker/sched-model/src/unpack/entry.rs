//! One entry of the history: what it says of the resource.

use std::sync::Arc;

use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::score::INFINITY;
use pcmk_types::{ExecStatus, Task};

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, FailedOp};
use crate::ids::{NodeIdx, RscIdx};
use crate::role::{OnFail, Role};

/// An entry that is being looked at.
#[derive(Debug, Clone)]
pub(super) struct Look {
    pub(super) rsc: RscIdx,
    pub(super) node: NodeIdx,
    pub(super) entry: EntryId,
    pub(super) task: Task,
    pub(super) interval_ms: u32,
    pub(super) expected: i32,
    pub(super) rc: i32,
    pub(super) status: ExecStatus,
}

/// The exit status that takes the place of one that could be read as none.
const UNREADABLE: i32 = ocf::UNKNOWN_ERROR;

/// The actions whose results Pacemaker 3 uses to determine a resource's state.
const STATEFUL: [Task; 8] = [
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
    pub(super) fn unpack_entry(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        entry: EntryId,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let Some(mut look) = self.look_at(rsc, node, entry) else { return };
        let expired = self.check_expiry(&look);
        let recorded_rc = look.rc;
        self.remap(&mut look, on_fail, expired);
        if expired && self.is_ignored_as_expired(&look, recorded_rc) {
            return;
        }
        // Nearly all entries of a large cluster are probes that found nothing, and cause nothing.
        if look.status != ExecStatus::Done || recorded_rc != ocf::NOT_RUNNING {
            self.because(|cluster| cluster.cause_of_entry(entry, rsc, node));
        }
        let bundled = self.is_bundled(rsc);
        if !bundled && self.histories[entry].is_masked_probe() {
            self.reports.log_notice("mask_probe_failure", || {
                let result = agent_status_text(recorded_rc);
                let (id, node) = (&self[rsc].id, &self[node].name);
                format!("Treating probe result '{result}' for {id} on {node} as 'not running'")
            });
            self.mask_probe(&look, *last_failure, on_fail);
            return;
        }
        let parent = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
        match look.status {
            ExecStatus::Pending => self.note_pending(&look, *last_failure),
            ExecStatus::Done => self.update_role(&look, look.rc, *last_failure, on_fail),
            ExecStatus::NotInstalled => {
                let (strategy, role) = self.failure_handling(&look);
                if strategy == OnFail::Ignore {
                    let text = format!(
                        "Cannot ignore failed {} of {} on {}: Resource agent doesn't exist | \
                         status={} rc={} id={}",
                        look.task,
                        self[rsc].id,
                        self[node].name,
                        look.status.number(),
                        look.rc,
                        self.histories[entry].id().unwrap_or_default()
                    );
                    self.reports.remark("unpack_rsc_op", text);
                    *on_fail = OnFail::Ban;
                }
                self.add_score(parent, node, -INFINITY);
                self.unpack_failure(&look, strategy, role, last_failure, on_fail);
            }
            _ => self.handle_error(&look, parent, last_failure, on_fail),
        }
    }

    pub(super) fn look_at(&self, rsc: RscIdx, node: NodeIdx, entry: EntryId) -> Option<Look> {
        let read = &self.histories[entry];
        let ignored = |why: &str| {
            let which = read.id().map(|id| format!(" {id}")).unwrap_or_default();
            let (rsc, node) = (&self[rsc].id, &self[node].name);
            let text = format!("Ignoring resource history entry{which} for {rsc} on {node} {why}");
            self.reports.tolerated_error("unpack_rsc_op", text);
        };
        if !read.has_id {
            ignored("without ID");
            return None;
        }
        let Some(task) = read.task.clone() else {
            ignored("without operation");
            return None;
        };
        let is_strict = self.feature_set.ignores_invalid_input();
        if matches!(task, Task::Notify | Task::MetaData) || (is_strict && !STATEFUL.contains(&task))
        {
            return None;
        }
        let Some(status) = read.status.filter(|status| status.is_valid_in_history()) else {
            let word = read.status.map(|status| status.number().to_string()).unwrap_or_default();
            ignored(&format!("with invalid op-status '{word}'"));
            return None;
        };
        let rc = read.rc.filter(|rc| (0..=255).contains(rc));
        if is_strict && rc.is_none() {
            ignored("with invalid rc-code");
            return None;
        }
        Some(Look {
            rsc,
            node,
            entry,
            task,
            interval_ms: read.interval_ms,
            expected: read.target_rc(),
            rc: rc.unwrap_or(UNREADABLE),
            status,
        })
    }

    fn handle_error(
        &mut self,
        look: &Look,
        parent: RscIdx,
        last_failure: &mut Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let Look { rsc, node, .. } = *look;
        if look.status == ExecStatus::NotConnected
            && self[node].is_remote()
            && let Some(connection) = self[node].connection
            && self[connection].is(RscFlags::MANAGED)
        {
            self[connection].flags.set(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        }
        let (strategy, role) = self.failure_handling(look);
        let restarts_container = strategy == OnFail::RestartContainer && look.task == Task::Stop;
        if strategy == OnFail::Ignore || restarts_container {
            let text = format!(
                "Pretending failed {} ({}) of {} on {} at {} succeeded | {}",
                look.task,
                self.result_of(look),
                self[rsc].id,
                self[node].name,
                self.when(look),
                self.histories[look.entry].id().unwrap_or_default()
            );
            self.reports.remark("unpack_rsc_op", text);
            self.update_role(look, look.expected, *last_failure, on_fail);
            self[rsc].flags.set(RscFlags::IGNORE_FAILURE);
            self.record_failed(look);
            if restarts_container && on_fail.gravity() <= OnFail::Restart.gravity() {
                *on_fail = strategy;
            }
            return;
        }
        self.unpack_failure(look, strategy, role, last_failure, on_fail);
        let why = |cluster: &Self, place: &str, what: &str| {
            format!(
                "Preventing {} from restarting {place} because of {what} failure ({}) | {}",
                cluster[parent].id,
                cluster.result_of(look),
                cluster.histories[look.entry].id().unwrap_or_default()
            )
        };
        if look.status == ExecStatus::ErrorHard {
            let place = format!("on {}", self[node].name);
            let text = why(self, &place, "hard");
            if look.rc == ocf::NOT_INSTALLED {
                self.reports.notice("unpack_rsc_op", text);
            } else {
                self.reports.complaint("unpack_rsc_op", text);
            }
            self.add_score(parent, node, -INFINITY);
        } else if look.status == ExecStatus::ErrorFatal {
            self.reports.error("unpack_rsc_op", why(self, "anywhere", "fatal"));
            self.add_score_everywhere(parent, -INFINITY);
        }
    }

    /// A result and its reason, for people.
    pub(super) fn result_of(&self, look: &Look) -> String {
        let text = agent_status_text(look.rc);
        match self.histories[look.entry].exit_reason().filter(|why| !why.is_empty()) {
            Some(why) => format!("{text}: {why}"),
            None => text.to_owned(),
        }
    }

    /// When a result changed last, for people.
    pub(super) fn when(&self, look: &Look) -> String {
        let Some(epoch_s) = self.histories[look.entry].recorded_change() else {
            return "unknown time".into();
        };
        let here = pcmk_types::time::Here { epoch_s, utc_offset_s: self.utc_offset_s };
        let text = pcmk_types::time::Time::at(here).show_like_ctime();
        text.split_once(' ').map_or(text.clone(), |(_, date)| date.to_owned())
    }

    /// Notes a failure, once for each operation and node.
    pub(super) fn record_failed(&mut self, look: &Look) {
        if !self[look.node].online {
            return;
        }
        let name = Arc::clone(&self[look.node].name);
        let key = self.histories[look.entry].history_key();
        let known = self.failed.iter().any(|failed| {
            failed.entry.history_key() == key && failed.node.eq_ignore_ascii_case(&name)
        });
        if !known {
            let entry = self.histories[look.entry].clone();
            let rsc = Arc::clone(&self[look.rsc].id);
            self.failed.push(FailedOp { entry, node: name, rsc });
        }
    }

    fn set_active(&mut self, rsc: RscIdx) {
        let promotable = self.top_is_promotable(rsc);
        self[rsc].role = if promotable { Role::Unpromoted } else { Role::Started };
    }

    /// A resource that something failed for counts as active, if nothing else is known.
    pub(super) fn set_active_if_not(&mut self, rsc: RscIdx) {
        if self[rsc].role < Role::Started {
            self.set_active(rsc);
        }
    }

    /// What a result says of the role.
    pub(super) fn update_role(
        &mut self,
        look: &Look,
        rc: i32,
        last_failure: Option<EntryId>,
        on_fail: &mut OnFail,
    ) {
        let rsc = look.rsc;
        let masked = !self.is_bundled(rsc) && self.histories[look.entry].is_masked_probe();
        let forgiven = if rc == ocf::NOT_INSTALLED || masked {
            self[rsc].role = Role::Stopped;
            false
        } else if rc == ocf::NOT_RUNNING {
            true
        } else {
            self.update_role_by_task(look, last_failure, *on_fail)
        };
        if !forgiven {
            return;
        }
        match *on_fail {
            OnFail::Stop | OnFail::Ban | OnFail::Standby | OnFail::Fence => {}
            OnFail::ResetRemote if self[rsc].remote_reconnect_ms != 0 => {}
            _ => {
                *on_fail = OnFail::Ignore;
                self[rsc].next_role = Role::Unknown;
            }
        }
    }

    /// The role after a task; says whether earlier failures are forgiven.
    fn update_role_by_task(
        &mut self,
        look: &Look,
        last_failure: Option<EntryId>,
        on_fail: OnFail,
    ) -> bool {
        let rsc = look.rsc;
        let (role, forgiven) = match look.task {
            Task::Monitor => {
                self.set_active_if_not(rsc);
                let key = self.histories[look.entry].history_key();
                return last_failure
                    .is_some_and(|failure| self.histories[failure].history_key() == key);
            }
            Task::Start | Task::MigrateFrom => (Role::Started, true),
            Task::Stop => (Role::Stopped, true),
            Task::Promote => (Role::Promoted, true),
            Task::Demote => (Role::Unpromoted, on_fail == OnFail::Demote),
            Task::MigrateTo => {
                self.unpack_migrate_to_success(look);
                return false;
            }
            _ => {
                self.set_active_if_not(rsc);
                return false;
            }
        };
        self[rsc].role = role;
        forgiven
    }

    /// A probe that failed where the agent is not installed: nothing can run there.
    fn mask_probe(&mut self, look: &Look, last_failure: Option<EntryId>, on_fail: &mut OnFail) {
        let rsc = look.rsc;
        let banned = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
        self.update_role(look, look.expected, last_failure, on_fail);
        self.record_failed(look);
        self.add_score(banned, look.node, -INFINITY);
    }

    fn is_newer_failure(&self, look: &Look, failure: Option<EntryId>) -> bool {
        let Some(failure) = failure else { return false };
        let (failure, this) = (&self.histories[failure], &self.histories[look.entry]);
        failure.task.as_ref() == Some(&look.task)
            && failure.interval_ms == look.interval_ms
            && match (failure.last_change, this.last_change) {
                (Some(failed), Some(changed)) => failed >= changed,
                // An entry without a time counts as the oldest.
                (_, None) => self.feature_set.drops_pacemaker_1_status(),
                (None, Some(_)) => false,
            }
    }

    fn note_pending(&mut self, look: &Look, last_failure: Option<EntryId>) {
        if self.is_newer_failure(look, last_failure) {
            return;
        }
        let rsc = look.rsc;
        match look.task {
            Task::Start => {
                self[rsc].flags.set(RscFlags::START_PENDING);
                self.set_active(rsc);
            }
            Task::Promote => self[rsc].role = Role::Promoted,
            Task::MigrateTo if self[look.node].unclean => {
                let target = self.histories[look.entry].migrate_target();
                if let Some(target) = target.and_then(|name| self.node_named(name)) {
                    self.task_action(rsc, Task::Stop, Some(target), false);
                }
            }
            _ => {}
        }
        let is_probe = look.task == Task::Monitor && look.interval_ms == 0;
        if self[rsc].pending_task.is_none() && !is_probe {
            self[rsc].pending_task = Some(look.task.clone());
            self[rsc].pending_node = Some(look.node);
        }
    }
}
