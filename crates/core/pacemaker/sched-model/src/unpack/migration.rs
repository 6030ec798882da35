//! Unpacks complete, partial and failed live migrations.
//!
//! A migration consists of `migrate_to` on the source, `migrate_from` on the target, and a stop on
//! the source. It is *partial* if only the first has completed, and *dangling* if only the stop is
//! missing.

use std::cmp::Ordering;
use std::sync::Arc;

use pcmk_types::boolean::is_true;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;

use super::history_entry::RecordedOp;
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, HistoryEntry, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::reasons::Cause;
use crate::role::{MultiplyActive, Role};

/// The names of a migration's source and target nodes.
struct MigrationEnds {
    source: Arc<str>,
    target: Arc<str>,
}

impl Cluster {
    /// [SCHED-26] The ID under which a resource's history is recorded. For an anonymous instance,
    /// it has no instance number.
    pub(crate) fn name_in_history(&self, rsc: RscIdx) -> Arc<str> {
        let name = self[rsc].history_name.as_deref().filter(|_| !mutant::active("SCHED-26/remove"));
        name.map_or_else(|| Arc::clone(&self[rsc].id), Arc::from)
    }

    /// [MIGRATE-7] Whether the histories of a migration's two nodes go to different instances, so
    /// that each instance stands for its own node only.
    fn has_instance_per_history(&self, rsc: RscIdx) -> bool {
        self.verdict.is_planned && self.is_anonymous_clone(self.uber_parent(rsc))
    }

    /// [MIGRATE-7] Whether the history of a migration's target has been read already, and has shown
    /// another instance of the anonymous clone as active there.
    fn has_other_instance(&self, rsc: RscIdx, target: NodeIdx) -> bool {
        let is_sibling = |other: &RscIdx| *other != rsc && self[*other].def.id == self[rsc].def.id;
        self.has_instance_per_history(rsc) && self[target].running.iter().any(is_sibling)
    }

    /// [MIGRATE-7] Whether a `migrate_from` has failed on a node, and neither end has acted since.
    pub(super) fn is_failed_target(&self, rsc: &str, node: NodeIdx) -> bool {
        let target = &self[node].name;
        let is_failed = |entry: &HistoryEntry| {
            entry.task == Some(Task::MigrateFrom)
                && !entry.is_pending()
                && entry.rc != Some(ocf::OK)
        };
        let find_source = || {
            let migrate_from = self.histories.find(target, rsc, is_failed)?;
            let source = self.histories[migrate_from].migrate_source()?;
            let ends = MigrationEnds { source: source.into(), target: Arc::clone(target) };
            let migrate_to = self.find_migrate_to(rsc, &ends)?;
            Some(
                self.is_last_action(rsc, target, migrate_from)
                    && self.is_last_action(rsc, source, migrate_to),
            )
        };
        self.verdict.is_planned && find_source() == Some(true)
    }

    /// [SCHED-28] Whether a resource is active only on the two ends of its migration.
    pub(super) fn is_only_migrating(&self, rsc: RscIdx) -> bool {
        let resource = &self[rsc];
        let migration_ends = [resource.partial_source, resource.partial_target];
        resource.running_on.iter().all(|node| migration_ends.contains(&Some(*node)))
            && !mutant::active("SCHED-28/remove")
            && !(mutant::active("SCHED-28/weaken")
                && resource.multiply_active == MultiplyActive::Block)
    }

    /// Whether the source or target of a migration is online. [PLAN-9] For a remote node, that is
    /// known only after its host's history has been read, so until then its recorded `in_ccm`
    /// counts.
    fn is_reachable_end(&self, node: NodeIdx) -> bool {
        let is_undecided =
            self.verdict.is_planned && self[node].is_remote() && !self[node].unpacked;
        let mut states = self.histories.states.iter().filter(|_| is_undecided);
        let state = states.find(|state| state.id.as_ref() == Some(&self[node].id));
        self[node].online || state.is_some_and(|state| is_member(state.attr("in_ccm")))
    }

    /// Reads the source and target from an entry. An entry that lacks them, or does not match the
    /// node whose history contains it, is reported and ignored.
    fn migration_ends(
        &self,
        entry: EntryId,
        source: Option<NodeIdx>,
        target: Option<NodeIdx>,
    ) -> Option<MigrationEnds> {
        let recorded = &self.histories[entry];
        let report_ignored = |reason: &str| {
            let id = recorded.id().unwrap_or_default();
            let text = format!("Ignoring resource history entry {id} {reason}");
            self.reports.tolerated_error("get_migration_node_names", text);
        };
        let (Some(source_name), Some(target_name)) =
            (recorded.migrate_source(), recorded.migrate_target())
        else {
            report_ignored("without migrate_source and migrate_target");
            return None;
        };
        let migration_ends = [("source", source_name, source), ("target", target_name, target)];
        for (end, name, node) in migration_ends {
            if let Some(node) = node.filter(|node| !self[*node].name.eq_ignore_ascii_case(name)) {
                let node = &self[node].name;
                report_ignored(&format!("because migrate_{end}='{name}' does not match {node}"));
                return None;
            }
        }
        Some(MigrationEnds { source: source_name.into(), target: target_name.into() })
    }

    fn find_migrate_from(&self, rsc: &str, migration_ends: &MigrationEnds) -> Option<EntryId> {
        self.histories.find(&migration_ends.target, rsc, |entry| {
            entry.task == Some(Task::MigrateFrom)
                && entry.migrate_source() == Some(&*migration_ends.source)
        })
    }

    fn find_migrate_to(&self, rsc: &str, migration_ends: &MigrationEnds) -> Option<EntryId> {
        self.histories.find(&migration_ends.source, rsc, |entry| {
            entry.task == Some(Task::MigrateTo)
                && entry.migrate_target() == Some(&*migration_ends.target)
        })
    }

    /// The entry, if its operation succeeded.
    fn if_succeeded(&self, entry: Option<EntryId>) -> Option<EntryId> {
        entry.filter(|entry| {
            let recorded = &self.histories[*entry];
            recorded.rc == Some(ocf::OK) && recorded.status == Some(ExecStatus::Done)
        })
    }

    /// Whether a resource's history on a node has no result that shows its state.
    fn is_unknown_on(&self, rsc: &str, node: &str) -> bool {
        let mut entries = self.histories.for_resource(node, rsc).flat_map(RscHistory::entries);
        !entries.any(|entry| self.histories[entry].rc.is_some_and(|rc| rc != ocf::UNKNOWN))
    }

    /// Whether a node's history has a change of the role or a migration that is newer than `entry`.
    fn non_monitor_after(&self, rsc: &str, node: &str, entry: EntryId, same_node: bool) -> bool {
        let mut histories = self.histories.for_resource(node, rsc);
        let (Some(history), None) = (histories.next(), histories.next()) else { return false };
        history.entries().any(|other| {
            let task = self.histories[other].task.as_ref();
            other != entry
                && task.is_some_and(|it| {
                    follows_arrival(it) || matches!(it, Task::Stop | Task::MigrateTo)
                })
                && self.histories.is_requested_after(other, entry, same_node)
        })
    }

    /// [MIGRATE-1] Whether the resource has started on the source or migrated back to it after the
    /// migration, which implies that it has left the target. Upstream looks only for a newer entry
    /// on the target. Clock skew can hide that entry, and upstream then tries to complete an
    /// obsolete migration.
    fn source_restarted_after(&self, rsc: &str, source: &str, migrate_to: EntryId) -> bool {
        let mut entries = self.histories.for_resource(source, rsc).flat_map(RscHistory::entries);
        entries.any(|entry| {
            self.histories[entry].task.as_ref().is_some_and(follows_arrival)
                && self.histories.compare(entry, migrate_to, true).is_gt()
        })
    }

    /// [MIGRATE-4] Whether a probe has shown the resource's state on the source after the migration.
    /// Its entry has replaced that of any later stop or start.
    fn is_probed_after(&self, rsc: &str, source: &str, migrate_to: EntryId) -> bool {
        let mut entries = self.histories.for_resource(source, rsc).flat_map(RscHistory::entries);
        self.verdict.is_planned
            && entries.any(|entry| {
                let recorded = &self.histories[entry];
                (&recorded.task, recorded.interval_ms) == (&Some(Task::Monitor), 0)
                    && matches!(
                        recorded.rc,
                        Some(ocf::OK | ocf::NOT_RUNNING | ocf::NOT_INSTALLED | ocf::INVALID_PARAM)
                    )
                    && self.histories.compare(entry, migrate_to, true).is_gt()
            })
    }

    /// [MIGRATE-2] Whether a monitor has found the resource stopped since `entry`. Upstream reads a
    /// monitor only if it has the node's sole such entry, but an unexpected result has two, and a
    /// monitor of the stopped role adds another.
    fn found_stopped_after(&self, rsc: &str, node: &str, entry: EntryId, same_node: bool) -> bool {
        let entries = self.histories.for_resource(node, rsc).flat_map(RscHistory::entries);
        let monitors = entries.filter(|it| self.histories[*it].task == Some(Task::Monitor));
        let monitors = Vec::from_iter(monitors);
        monitors.iter().any(|monitor| {
            let recorded = &self.histories[*monitor];
            (monitors.len() == 1 || self.verdict.is_planned_or_observed() && recorded.is_probe())
                && recorded.rc == Some(ocf::NOT_RUNNING)
                && recorded.status == Some(ExecStatus::Done)
                && self.histories.is_requested_after(*monitor, entry, same_node)
        })
    }

    /// Whether a node's history shows a state change after the migration.
    fn changed_after_migration(
        &self,
        rsc: &str,
        node: &str,
        migrate_to: Option<EntryId>,
        migrate_from: Option<EntryId>,
    ) -> bool {
        let Some(mut entry) = migrate_from.or(migrate_to) else { return false };
        let recorded = &self.histories[entry];
        let is = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(node));
        let mut same_node = false;
        if is(recorded.migrate_target()) {
            same_node = migrate_from.is_some();
        } else if is(recorded.migrate_source())
            && let Some(migrate_to) = migrate_to
        {
            (entry, same_node) = (migrate_to, true);
        }
        self.non_monitor_after(rsc, node, entry, same_node)
            || self.found_stopped_after(rsc, node, entry, same_node)
    }

    /// [MIGRATE-2] Whether the DC has had the target act no earlier than the source's stop after a
    /// `migrate_to`. That needs neither the clocks nor the transition of the migration.
    fn has_target_acted_since_stop(
        &self,
        rsc: &str,
        ends: &MigrationEnds,
        migrate_to: EntryId,
    ) -> bool {
        let entries = |node| self.histories.for_resource(node, rsc).flat_map(RscHistory::entries);
        let is_stop = |entry: &EntryId| self.histories[*entry].task == Some(Task::Stop);
        let mut stops = entries(&ends.source).filter(is_stop);
        let stop = stops.find(|it| self.histories.compare(*it, migrate_to, true).is_gt());
        stop.filter(|_| self.verdict.is_planned_or_observed()).is_some_and(|stop| {
            entries(&ends.target).any(|entry| {
                (is_stop(&entry)
                    || self.histories[entry].task.as_ref().is_some_and(follows_arrival))
                    && self.histories.transition_order(entry, stop).is_some_and(Ordering::is_ge)
            })
        })
    }

    pub(super) fn unpack_migrate_to_success(&mut self, op: &RecordedOp) {
        let RecordedOp { rsc, node, entry, .. } = *op;
        let Some(migration_ends) = self.migration_ends(entry, Some(node), None) else { return };
        let id = self.name_in_history(rsc);
        if self.source_restarted_after(&id, &migration_ends.source, entry) {
            return;
        }
        let source_newer = self.non_monitor_after(&id, &migration_ends.source, entry, true)
            || self.is_probed_after(&id, &migration_ends.source, entry);
        let migrate_from = self.find_migrate_from(&id, &migration_ends);
        let (mut from_rc, mut from_status) = (ocf::OK, ExecStatus::Pending);
        if let Some(from) = migrate_from {
            if source_newer {
                return;
            }
            let recorded = &self.histories[from];
            from_rc = recorded.rc.unwrap_or(from_rc);
            from_status = recorded.status.unwrap_or(from_status);
        }
        let target_newer =
            self.changed_after_migration(&id, &migration_ends.target, Some(entry), migrate_from)
                || self.has_target_acted_since_stop(&id, &migration_ends, entry);
        if source_newer && target_newer {
            return;
        }
        let target = self.node_named(&migration_ends.target);
        let was_found =
            migrate_from.is_none() && target.is_some_and(|it| self.has_other_instance(rsc, it));
        if was_found || from_rc == ocf::OK && from_status == ExecStatus::Done {
            // The resource has arrived, but the source has not stopped: the migration is dangling.
            self[rsc].role = Role::Stopped;
            self[rsc].dangling_migrations.insert(0, node);
            return;
        }
        self[rsc].role = Role::Started;
        let active = target.filter(|target| !target_newer && self.is_reachable_end(*target));
        if from_status != ExecStatus::Pending {
            // `migrate_from` failed, so the resource may be active on both nodes.
            match active.filter(|_| !self.has_instance_per_history(rsc)) {
                Some(target) => self.add_running(rsc, target, true),
                None => self.fail_migration(op),
            }
            return;
        }
        let online = target.is_some_and(|target| self.is_reachable_end(target));
        if online && self.is_unknown_on(&id, &migration_ends.target) {
            // The target has yet to be probed, and the probe will show its state.
            if self.is_last_action(&id, &migration_ends.source, entry)
                && target.is_some_and(|it| self.is_presumed_empty(&id, it))
            {
                self[rsc].unprobed_target = target;
                self.lose_migration(op, &migration_ends);
            }
            return;
        }
        if let Some(target) = active {
            let source = self.node_named(&migration_ends.source);
            if let Some(source) = source.filter(|source| self.is_reachable_end(*source)) {
                self[rsc].partial_target = Some(target);
                self[rsc].partial_source = Some(source);
            }
            self.add_running(rsc, target, false);
        } else if !source_newer {
            self.lose_migration(op, &migration_ends);
        }
    }

    /// Whether nothing follows an entry in its node's history. A probe may have replaced the entry
    /// of a later start or stop.
    fn is_last_action(&self, rsc: &str, node: &str, entry: EntryId) -> bool {
        let mut entries = self.histories.for_resource(node, rsc).flat_map(RscHistory::entries);
        !entries.any(|it| it != entry && self.histories.compare(it, entry, true).is_gt())
    }

    /// [MIGRATE-12] Whether a migration's target is idle, or gets a probe in this transition that
    /// expects to find nothing. So does the probe of a claim, because the source counts as active.
    fn is_presumed_empty(&self, rsc: &str, target: NodeIdx) -> bool {
        let node = &self[target];
        let mut entries =
            self.histories.for_resource(&node.name, rsc).flat_map(RscHistory::entries);
        let is_probed = !(node.is_remote() || node.pending || node.unclean);
        self.verdict.is_planned
            && entries.all(|entry| self.histories[entry].claim().is_some())
            && (is_probed || self.verdict.idle_nodes.contains(&*node.name))
    }

    /// Fails a migration whose `migrate_to` has succeeded, although no action has failed.
    fn lose_migration(&mut self, op: &RecordedOp, ends: &MigrationEnds) {
        self.fail_migration(op);
        self.set_cause(|cluster| {
            let MigrationEnds { source, target } = ends;
            let text = format!("it has left {source} for {target}, and is not known to run there");
            let entry = cluster.histories[op.entry].id().unwrap_or_default();
            Cause::new("failure", text).with_history_origin(source, entry)
        });
        self.record_failure_cause(op.rsc, op.node);
    }

    fn fail_migration(&mut self, op: &RecordedOp) {
        let resource = &mut self[op.rsc];
        resource.flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        resource.flags.remove(RscFlags::MIGRATABLE);
    }

    pub(super) fn unpack_migrate_to_failure(&mut self, op: &RecordedOp) {
        let RecordedOp { rsc, node, entry, .. } = *op;
        let Some(migration_ends) = self.migration_ends(entry, Some(node), None) else { return };
        let id = self.name_in_history(rsc);
        self[rsc].role = Role::Started;
        let from = self.if_succeeded(self.find_migrate_from(&id, &migration_ends));
        if !self.is_unknown_on(&id, &migration_ends.target)
            && !self.changed_after_migration(&id, &migration_ends.target, Some(entry), from)
            && !self.has_target_acted_since_stop(&id, &migration_ends, entry)
        {
            let target = self.node_named(&migration_ends.target);
            let target = target.filter(|target| !self.has_other_instance(rsc, *target));
            if let Some(target) = target.filter(|target| self.is_reachable_end(*target)) {
                self.add_running(rsc, target, false);
            }
        } else if !self.non_monitor_after(&id, &migration_ends.source, entry, true) {
            self[rsc].dangling_migrations.insert(0, node);
        }
    }

    pub(super) fn unpack_migrate_from_failure(&mut self, op: &RecordedOp) {
        let RecordedOp { rsc, node, entry, .. } = *op;
        let Some(migration_ends) = self.migration_ends(entry, None, Some(node)) else { return };
        let id = self.name_in_history(rsc);
        self[rsc].role = Role::Started;
        let to = self.if_succeeded(self.find_migrate_to(&id, &migration_ends));
        if !self.has_instance_per_history(rsc)
            && !self.is_unknown_on(&id, &migration_ends.source)
            && !self.changed_after_migration(&id, &migration_ends.source, to, Some(entry))
        {
            let source = self.node_named(&migration_ends.source);
            if let Some(source) = source.filter(|source| self.is_reachable_end(*source)) {
                self.add_running(rsc, source, true);
            }
        }
    }
}

/// Whether a task shows that the resource has started on its node or migrated there. The entry of a
/// promotion or demotion replaces that of the start.
fn follows_arrival(task: &Task) -> bool {
    matches!(task, Task::Start | Task::MigrateFrom | Task::Promote | Task::Demote)
}

/// Whether an `in_ccm` value means membership. The value is a boolean, or the time since which the
/// node has been a member.
fn is_member(in_ccm: Option<&str>) -> bool {
    is_true(in_ccm) || in_ccm.and_then(|time| time.parse::<i64>().ok()).is_some_and(|time| time > 0)
}
