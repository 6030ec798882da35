//! Whether a failure still counts, and what a result really means.

use std::sync::Arc;

use pcmk_types::{ExecStatus, Task, ocf};

use super::entry::Look;
use crate::cluster::{Cluster, ParamCheck};
use crate::digest::Verdict;
use crate::failcount::Counting;
use crate::flags::{Relation, RscFlags};
use crate::history::RscHistory;
use crate::role::{OnFail, Role};

impl Cluster {
    /// Whether an entry tells of a failure that has expired.
    pub(super) fn check_expiry(&mut self, look: &Look) -> bool {
        let Look { rsc, node, entry, .. } = *look;
        if look.status == ExecStatus::NotInstalled {
            return false;
        }
        let is_last_failure = self.histories[entry].is_last_failure;
        let (mut expired, mut unexpired) = (false, 0);
        let effective = Counting { effective: true, fillers: false };
        if self[rsc].failure_timeout > 0
            && let Some(last_run) = self.histories[entry].last_change
        {
            let timeout = self[rsc].failure_timeout;
            expired = self.now >= last_run.saturating_add(timeout)
                && !self.ignores_failure_timeout(look)
                && !self.awaits_recovery(look);
            let failures = self.failures(node, rsc, effective, Some(entry));
            unexpired = failures.count;
            let until = failures.last + self[rsc].failure_timeout + 1;
            if unexpired != 0 && self.now < until {
                self.recheck_at(until);
            }
        }
        let mut clear = None;
        if expired {
            if self.failures(node, rsc, Counting::default(), Some(entry)).count != 0 {
                clear = (unexpired == 0).then_some("it expired");
                expired = clear.is_some();
            } else if is_last_failure && self[rsc].remote_reconnect_ms != 0 {
                clear = Some("reconnect interval is set");
            }
        }
        if !expired && is_last_failure && self.parameters_changed(look) {
            clear = Some("resource parameters have changed");
        }
        if let Some(why) = clear {
            let action = self.clear_failcount(rsc, node, why);
            if self.options.fencing
                && self[rsc].remote_reconnect_ms != 0
                && let Some(own) = self.node_named(&self[rsc].id)
            {
                let fence = self.fence_op(own, None, true, None, false);
                self.actions.order(fence, action, Relation::FIRST_IMPLIES_THEN);
            }
        }
        let found_out = matches!(
            look.rc,
            ocf::OK | ocf::NOT_RUNNING | ocf::PROMOTED | ocf::DEGRADED | ocf::DEGRADED_PROMOTED
        );
        // What a probe found stays true.
        expired && !(look.interval_ms == 0 && look.task == Task::Monitor && found_out)
    }

    /// [SCHED-53] A failed monitor that expired before its recovery would fail again, and the
    /// recovery would never complete. The expiry of any entry of its history would clear it.
    fn awaits_recovery(&mut self, look: &Look) -> bool {
        let Look { rsc, node, .. } = *look;
        let resource = &self[rsc];
        if !self.verdict.is_planned || !resource.is(RscFlags::MANAGED) || self[node].maintenance {
            return false;
        }
        let name = resource.history_name.as_deref().unwrap_or(&resource.id);
        let failure = (self.histories.of(&self[node].name, name))
            .flat_map(RscHistory::entries)
            .find(|entry| self.histories[*entry].is_still_failing());
        let failure = failure.and_then(|entry| self.look_at(rsc, node, entry));
        failure.is_some_and(|failure| self.failure_handling(&failure).0 != OnFail::Ignore)
    }

    /// The failures of a connection do not expire before its node has been fenced.
    fn ignores_failure_timeout(&self, look: &Look) -> bool {
        let resource = &self[look.rsc];
        resource.remote_reconnect_ms != 0
            && self.options.fencing
            && look.interval_ms != 0
            && look.task.eq_ignore_case(&Task::Monitor)
            && self.node_named(&resource.id).is_some_and(|node| !self[node].remote_was_fenced)
    }

    /// Whether a resource has other parameters than when it failed.
    fn parameters_changed(&mut self, look: &Look) -> bool {
        let Look { rsc, node, entry, .. } = *look;
        if !matches!(look.task, Task::Start | Task::Monitor) {
            return false;
        }
        if self.needs_replica_address(rsc) {
            self.param_checks.push(ParamCheck { rsc, node, entry, last_failure: true });
            return false;
        }
        let verdict = self.compare_digest(rsc, entry, node).verdict;
        !matches!(verdict, Verdict::Unknown | Verdict::Match)
    }

    /// Whether an expired result means nothing any more.
    pub(super) fn is_ignored_as_expired(&mut self, look: &Look, recorded_rc: i32) -> bool {
        let Look { rsc, node, entry, .. } = *look;
        let masked = !self.is_bundled(rsc) && self.histories[entry].is_masked_probe();
        if masked && recorded_rc != look.expected {
            if self[rsc].role <= Role::Stopped {
                self[rsc].role = Role::Unknown;
            }
            return true;
        }
        if look.rc == look.expected {
            return false;
        }
        if look.interval_ms == 0 {
            return true;
        }
        if self[node].online && !self[node].unclean {
            self.reports.log_notice("process_expired_result", || {
                let interval = pcmk_types::interval::readable_interval(look.interval_ms);
                let (task, id, node) = (&look.task, &self[rsc].id, &self[node].name);
                format!(
                    "Rescheduling {interval}-interval {task} of {id} on {node} after failure expired"
                )
            });
            // Another digest makes the operation be set up anew.
            self.histories[entry].is_outdated = true;
            return true;
        }
        false
    }

    /// What a result means, in the light of what was expected.
    pub(super) fn remap(&mut self, look: &mut Look, on_fail: &mut OnFail, expired: bool) {
        let rsc = look.rsc;
        let effective = match look.rc {
            ocf::DEGRADED => ocf::OK,
            ocf::DEGRADED_PROMOTED => ocf::PROMOTED,
            rc => rc,
        };
        if effective != look.rc {
            look.rc = effective;
            if !expired && (!self[look.node].shutdown || self[look.node].online) {
                self.record_failed(look);
            }
        }
        if !self.is_bundled(rsc)
            && self.histories[look.entry].is_masked_probe()
            && (look.status != ExecStatus::Done || look.rc != ocf::NOT_RUNNING)
        {
            look.status = ExecStatus::Done;
            look.rc = ocf::NOT_RUNNING;
        }
        match look.status {
            ExecStatus::Done | ExecStatus::Error => {}
            ExecStatus::NoFenceDevice | ExecStatus::NoSecrets => {
                look.status = ExecStatus::ErrorHard;
                return;
            }
            _ => return,
        }
        if look.expected < 0 {
            let key = self.histories[look.entry].history_key().unwrap_or_default();
            let text = format!(
                "Expected result not found for {key} on {} (corrupt or obsolete CIB?)",
                self[look.node].name
            );
            self.reports.tolerated_warning("remap_operation", text);
        }
        let as_expected = look.expected >= 0 && look.rc == look.expected;
        look.status = if as_expected { ExecStatus::Done } else { ExecStatus::Error };
        self.remap_by_rc(look, on_fail, expired);
    }

    fn log_probe_found(&self, look: &Look, state: &str) {
        self.reports.info("remap_operation", || {
            let (rsc, node) = (&self[look.rsc].id, &self[look.node].name);
            format!("Probe found {rsc} {state} on {node} at {}", self.when(look))
        });
    }

    fn remap_by_rc(&mut self, look: &mut Look, on_fail: &mut OnFail, expired: bool) {
        let rsc = look.rsc;
        let is_probe = self.histories[look.entry].is_probe();
        match look.rc {
            ocf::OK => {
                if is_probe && look.expected == ocf::NOT_RUNNING {
                    look.status = ExecStatus::Done;
                    self.log_probe_found(look, "active");
                }
            }
            ocf::NOT_RUNNING => {
                let expected = look.expected == look.rc;
                if is_probe || expected || !self[rsc].is(RscFlags::MANAGED) {
                    look.status = ExecStatus::Done;
                    self[rsc].role = Role::Stopped;
                    *on_fail = OnFail::Ignore;
                    self[rsc].next_role = Role::Unknown;
                }
            }
            ocf::PROMOTED => {
                if is_probe && look.rc != look.expected {
                    look.status = ExecStatus::Done;
                    self.log_probe_found(look, "active and promoted");
                }
                if !expired || look.rc == look.expected {
                    self[rsc].role = Role::Promoted;
                }
            }
            ocf::FAILED_PROMOTED => {
                if !expired {
                    self[rsc].role = Role::Promoted;
                }
                look.status = ExecStatus::Error;
            }
            ocf::NOT_CONFIGURED => look.status = ExecStatus::ErrorFatal,
            ocf::UNIMPLEMENT_FEATURE if look.interval_ms != 0 => {
                look.status = ExecStatus::NotSupported;
            }
            ocf::UNIMPLEMENT_FEATURE
            | ocf::NOT_INSTALLED
            | ocf::INVALID_PARAM
            | ocf::INSUFFICIENT_PRIV => {
                if !expired {
                    self.block_if_unrecoverable(look);
                }
                look.status = ExecStatus::ErrorHard;
            }
            _ => {
                if look.status == ExecStatus::Done {
                    look.status = ExecStatus::Error;
                }
            }
        }
    }

    /// A stop that failed for good, where no fencing can help.
    fn block_if_unrecoverable(&mut self, look: &Look) {
        if look.task == Task::Stop && !self.can_fence(look.node) {
            let text = format!(
                "No further recovery can be attempted for {} because stop on {} failed ({}) at \
                 {} | rc={} id={}",
                self[look.rsc].id,
                self[look.node].name,
                self.result_of(look),
                self.when(look),
                look.rc,
                self.histories[look.entry].id().unwrap_or_default()
            );
            self.reports.error("block_if_unrecoverable", text);
            self[look.rsc].flags.clear(RscFlags::MANAGED);
            self[look.rsc].flags.set(RscFlags::BLOCKED);
        }
    }

    /// What the configuration wants done about a failure, and the role after it.
    pub(super) fn failure_handling(&mut self, look: &Look) -> (OnFail, Role) {
        let Look { rsc, node, interval_ms, .. } = *look;
        let def = Arc::clone(&self[rsc].def);
        let config = def.op(&look.task, interval_ms, true);
        let meta = self.op_meta(rsc, Some(node), &look.task, interval_ms, config);
        let word = crate::attributes::value(&meta, "on-fail");
        let on_fail = self.parse_on_fail(rsc, &look.task, interval_ms, word);
        (on_fail, self.role_after_failure(rsc, &look.task, on_fail, &meta))
    }
}
