//! Migrations that the history tells of, whole or in part.

use std::sync::Arc;

use pcmk_types::boolean::is_true;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;

use super::entry::Look;
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::role::{MultiplyActive, Role};

/// Source and target of a migration, by name.
struct Ends {
    source: Arc<str>,
    target: Arc<str>,
}

impl Cluster {
    /// [SCHED-26] The history of an anonymous instance has no instance number.
    fn name_in_history(&self, rsc: RscIdx) -> Arc<str> {
        let name = self[rsc].history_name.as_deref().filter(|_| !mutant::active("SCHED-26/remove"));
        name.map_or_else(|| Arc::clone(&self[rsc].id), Arc::from)
    }

    /// [SCHED-28] Whether a resource is active only on the two ends of its migration.
    pub(super) fn is_only_migrating(&self, rsc: RscIdx) -> bool {
        let resource = &self[rsc];
        let ends = [resource.partial_source, resource.partial_target];
        resource.running_on.iter().all(|node| ends.contains(&Some(*node)))
            && !mutant::active("SCHED-28/remove")
            && !(mutant::active("SCHED-28/weaken")
                && resource.multiply_active == MultiplyActive::Block)
    }

    /// Whether a migration's other node is online. [PLAN-9] That is decided for a remote node only
    /// after its host's history has been read, so until then its recorded state counts.
    fn is_reachable_end(&self, node: NodeIdx) -> bool {
        let is_undecided =
            self.verdict.is_planned && self[node].is_remote() && !self[node].unpacked;
        let mut states = self.histories.states.iter().filter(|_| is_undecided);
        let state = states.find(|state| state.id.as_ref() == Some(&self[node].id));
        self[node].online || state.is_some_and(|state| is_member(state.attr("in_ccm")))
    }

    /// The ends of a migration, where the entry is on the one it should be on.
    fn ends(
        &self,
        entry: EntryId,
        source: Option<NodeIdx>,
        target: Option<NodeIdx>,
    ) -> Option<Ends> {
        let read = &self.histories[entry];
        let complain = |why: &str| {
            let id = read.id().unwrap_or_default();
            let text = format!("Ignoring resource history entry {id} {why}");
            self.reports.tolerated_error("get_migration_node_names", text);
        };
        let (Some(source_name), Some(target_name)) = (read.migrate_source(), read.migrate_target())
        else {
            complain("without migrate_source and migrate_target");
            return None;
        };
        let ends = [("source", source_name, source), ("target", target_name, target)];
        for (end, name, node) in ends {
            if let Some(node) = node.filter(|node| !self[*node].name.eq_ignore_ascii_case(name)) {
                let node = &self[node].name;
                complain(&format!("because migrate_{end}='{name}' does not match {node}"));
                return None;
            }
        }
        Some(Ends { source: source_name.into(), target: target_name.into() })
    }

    fn find_migrate_from(&self, rsc: &str, ends: &Ends) -> Option<EntryId> {
        self.histories.find(&ends.target, rsc, |entry| {
            entry.task == Some(Task::MigrateFrom) && entry.migrate_source() == Some(&*ends.source)
        })
    }

    fn find_migrate_to(&self, rsc: &str, ends: &Ends) -> Option<EntryId> {
        self.histories.find(&ends.source, rsc, |entry| {
            entry.task == Some(Task::MigrateTo) && entry.migrate_target() == Some(&*ends.target)
        })
    }

    /// The entry, if it is of an operation that ended well.
    fn if_done(&self, entry: Option<EntryId>) -> Option<EntryId> {
        entry.filter(|entry| {
            let read = &self.histories[*entry];
            read.rc == Some(ocf::OK) && read.status == Some(ExecStatus::Done)
        })
    }

    /// Whether nothing is known of a resource on a node.
    fn is_unknown_on(&self, rsc: &str, node: &str) -> bool {
        let mut entries = self.histories.of(node, rsc).flat_map(RscHistory::entries);
        !entries.any(|entry| self.histories[entry].rc.is_some_and(|rc| rc != ocf::UNKNOWN))
    }

    /// Whether something other than a monitor was done after an entry.
    fn non_monitor_after(&self, rsc: &str, node: &str, entry: EntryId, same_node: bool) -> bool {
        let mut histories = self.histories.of(node, rsc);
        let (Some(history), None) = (histories.next(), histories.next()) else { return false };
        history.entries().any(|other| {
            let task = self.histories[other].task.as_ref();
            other != entry
                && matches!(
                    task,
                    Some(Task::Start | Task::Stop | Task::MigrateTo | Task::MigrateFrom)
                )
                && self.histories.compare(other, entry, same_node).is_gt()
        })
    }

    /// Whether the source of a migration has begun anew after it: whatever the target had was
    /// stopped before. The reference looks only for something newer on the target, which
    /// clocks that differ hide, and then ends a migration that never goes on.
    fn began_anew_after(&self, rsc: &str, source: &str, migrate_to: EntryId) -> bool {
        let mut entries = self.histories.of(source, rsc).flat_map(RscHistory::entries);
        entries.any(|entry| {
            self.histories[entry].task == Some(Task::Start)
                && self.histories.compare(entry, migrate_to, true).is_gt()
        })
    }

    fn found_stopped_after(&self, rsc: &str, node: &str, entry: EntryId, same_node: bool) -> bool {
        let monitor = self.histories.find(node, rsc, |e| e.task == Some(Task::Monitor));
        monitor.is_some_and(|monitor| {
            let read = &self.histories[monitor];
            read.rc == Some(ocf::NOT_RUNNING)
                && read.status == Some(ExecStatus::Done)
                && self.histories.compare(monitor, entry, same_node).is_gt()
        })
    }

    /// Whether something happened on a node after a migration.
    fn changed_after_migration(
        &self,
        rsc: &str,
        node: &str,
        migrate_to: Option<EntryId>,
        migrate_from: Option<EntryId>,
    ) -> bool {
        let Some(mut entry) = migrate_from.or(migrate_to) else { return false };
        let read = &self.histories[entry];
        let is = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(node));
        let mut same_node = false;
        if is(read.migrate_target()) {
            same_node = migrate_from.is_some();
        } else if is(read.migrate_source())
            && let Some(migrate_to) = migrate_to
        {
            (entry, same_node) = (migrate_to, true);
        }
        self.non_monitor_after(rsc, node, entry, same_node)
            || self.found_stopped_after(rsc, node, entry, same_node)
    }

    pub(super) fn unpack_migrate_to_success(&mut self, look: &Look) {
        let Look { rsc, node, entry, .. } = *look;
        let Some(ends) = self.ends(entry, Some(node), None) else { return };
        let id = self.name_in_history(rsc);
        if self.began_anew_after(&id, &ends.source, entry) {
            return;
        }
        let source_newer = self.non_monitor_after(&id, &ends.source, entry, true);
        let migrate_from = self.find_migrate_from(&id, &ends);
        let (mut from_rc, mut from_status) = (ocf::OK, ExecStatus::Pending);
        if let Some(from) = migrate_from {
            if source_newer {
                return;
            }
            let read = &self.histories[from];
            from_rc = read.rc.unwrap_or(from_rc);
            from_status = read.status.unwrap_or(from_status);
        }
        let target_newer =
            self.changed_after_migration(&id, &ends.target, Some(entry), migrate_from);
        if source_newer && target_newer {
            return;
        }
        if from_rc == ocf::OK && from_status == ExecStatus::Done {
            self[rsc].role = Role::Stopped;
            self[rsc].dangling.insert(0, node);
            return;
        }
        self[rsc].role = Role::Started;
        let target = self.node_named(&ends.target);
        let active = target.filter(|target| !target_newer && self.is_reachable_end(*target));
        if from_status != ExecStatus::Pending {
            match active {
                Some(target) => self.add_running(rsc, target, true),
                None => self.fail_migration(look),
            }
            return;
        }
        let online = target.is_some_and(|target| self.is_reachable_end(target));
        if online && self.is_unknown_on(&id, &ends.target) {
            return;
        }
        if let Some(target) = active {
            let source = self.node_named(&ends.source);
            if let Some(source) = source.filter(|source| self.is_reachable_end(*source)) {
                self[rsc].partial_target = Some(target);
                self[rsc].partial_source = Some(source);
            }
            self.add_running(rsc, target, false);
        } else if !source_newer {
            self.fail_migration(look);
        }
    }

    fn fail_migration(&mut self, look: &Look) {
        let resource = &mut self[look.rsc];
        resource.flags.set(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        resource.flags.clear(RscFlags::MIGRATABLE);
    }

    pub(super) fn unpack_migrate_to_failure(&mut self, look: &Look) {
        let Look { rsc, node, entry, .. } = *look;
        let Some(ends) = self.ends(entry, Some(node), None) else { return };
        let id = self.name_in_history(rsc);
        self[rsc].role = Role::Started;
        let from = self.if_done(self.find_migrate_from(&id, &ends));
        if !self.is_unknown_on(&id, &ends.target)
            && !self.changed_after_migration(&id, &ends.target, Some(entry), from)
        {
            let target = self.node_named(&ends.target);
            if let Some(target) = target.filter(|target| self.is_reachable_end(*target)) {
                self.add_running(rsc, target, false);
            }
        } else if !self.non_monitor_after(&id, &ends.source, entry, true) {
            self[rsc].dangling.insert(0, node);
        }
    }

    pub(super) fn unpack_migrate_from_failure(&mut self, look: &Look) {
        let Look { rsc, node, entry, .. } = *look;
        let Some(ends) = self.ends(entry, None, Some(node)) else { return };
        let id = self.name_in_history(rsc);
        self[rsc].role = Role::Started;
        let to = self.if_done(self.find_migrate_to(&id, &ends));
        if !self.is_unknown_on(&id, &ends.source)
            && !self.changed_after_migration(&id, &ends.source, to, Some(entry))
        {
            let source = self.node_named(&ends.source);
            if let Some(source) = source.filter(|source| self.is_reachable_end(*source)) {
                self.add_running(rsc, source, true);
            }
        }
    }
}

/// `in_ccm` is a boolean, or the time since which the node has been a member.
fn is_member(in_ccm: Option<&str>) -> bool {
    is_true(in_ccm) || in_ccm.and_then(|time| time.parse::<i64>().ok()).is_some_and(|time| time > 0)
}
