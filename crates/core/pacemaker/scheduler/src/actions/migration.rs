//! Creates the actions of live migrations.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, OrderingFlags, Role, RscFlags, RscIdx};

use super::ActionScheduler;
use super::primitive::schedule_cleanup;
use crate::common::remote::is_readdressed;
use crate::constraints::AddOrderings;

impl ActionScheduler<'_> {
    /// Whether a resource can migrate live from `current` to its assigned node.
    pub(super) fn can_migrate(&self, rsc: RscIdx, current: Option<NodeIdx>) -> bool {
        let resource = &self.cluster[rsc];
        let clean = |node: Option<NodeIdx>| node.is_some_and(|node| !self.cluster[node].unclean);
        resource.is(RscFlags::MIGRATABLE | RscFlags::MANAGED)
            && !resource.flags.intersects(RscFlags::FAILED | RscFlags::START_PENDING)
            && !is_readdressed(self.cluster, rsc)
            && clean(current)
            && clean(resource.assigned_node())
            && !self.has_sibling_on_target(rsc)
            && !self.is_fence_device(rsc)
    }

    /// [SCHED-26] Whether another instance of the same anonymous clone is active on the migration
    /// target. An agent cannot tell two anonymous instances on one node apart, so stopping that
    /// instance would also stop the migrated one.
    fn has_sibling_on_target(&self, rsc: RscIdx) -> bool {
        let (clone, target) = (self.cluster.uber_parent(rsc), self.cluster[rsc].assigned_node());
        let is_on_target = |instance: &RscIdx| {
            self.cluster.find_in_instance(*instance, &self.cluster[rsc].def.id).is_some_and(
                |other| {
                    other != rsc
                        && target.is_some_and(|node| self.cluster[other].running_on.contains(&node))
                },
            )
        };
        self.cluster.is_anonymous_clone(clone)
            && self.cluster[clone].children.iter().any(is_on_target)
            && !mutant::active("SCHED-26/weaken")
    }

    /// [SCHED-35] Whether the resource is a fence device, which must not migrate. It inherits
    /// `allow-migrate` from the defaults, but has no migration actions.
    fn is_fence_device(&self, rsc: RscIdx) -> bool {
        self.cluster[rsc].is(RscFlags::FENCE_DEVICE)
            && !mutant::active("SCHED-35/remove")
            && !(mutant::active("SCHED-35/weaken") && self.cluster[rsc].parent.is_none())
    }

    /// Stops the resource on the source of a migration that has completed except for that stop.
    pub(super) fn stop_dangling_migration(&mut self, rsc: RscIdx, source: NodeIdx) {
        let stop = self.cluster.task_action(rsc, Task::Stop, Some(source), false);
        self.cluster.actions[stop].flags.insert(ActionFlags::MIGRATION_ABORT);
        if self.removes_after_stop(rsc) {
            schedule_cleanup(self.cluster, self.orderings, rsc, source, false);
        }
    }

    /// Creates `migrate_to` and `migrate_from`, or only the latter for a partial migration. The
    /// start becomes a pseudo-action, and the ordering phase makes it real again if the migration
    /// is blocked.
    pub(super) fn create_migration(&mut self, rsc: RscIdx, current: NodeIdx) {
        let Some(target) = self.cluster[rsc].assigned_node() else { return };
        let is_partial = self.cluster[rsc].partial_target.is_some();
        let start = self.cluster.task_action(rsc, Task::Start, Some(target), true);
        let stop = self.cluster.task_action(rsc, Task::Stop, Some(current), true);
        let to = (!is_partial)
            .then(|| self.cluster.task_action(rsc, Task::MigrateTo, Some(current), true));
        let from = self.cluster.task_action(rsc, Task::MigrateFrom, Some(target), true);
        self.cluster.actions[start].flags.insert(ActionFlags::MIGRATABLE | ActionFlags::PSEUDO);
        self.cluster.actions[stop].flags.insert(ActionFlags::MIGRATABLE);
        self.cluster.actions[from].flags.insert(ActionFlags::MIGRATABLE);
        // [MIGRATE-5] Nothing else requires the start of an instance that moves and loses its
        // promotion. Its monitor, the notifications and its dependents wait for that start.
        if self.cluster.verdict.is_planned && self.cluster[rsc].role == Role::Promoted {
            self.cluster.actions.set_flag(start, ActionFlags::OPTIONAL, false);
        }
        let needs = self.cluster.actions[start].needs;
        let blocks = OrderingFlags::ORDERED | OrderingFlags::UNMIGRATABLE_THEN_BLOCKS;
        match to {
            Some(to) => {
                self.cluster.actions[to].flags.insert(ActionFlags::MIGRATABLE);
                self.cluster.actions[to].needs = needs;
                self.order_own(rsc, Task::Monitor, Task::MigrateTo, OrderingFlags::ORDERED);
                self.demote_before_migration(rsc);
                // A stop of the target's connection can make only `migrate_to` unrunnable, and
                // `migrate_from` alone would activate the resource on a second node.
                let both = blocks | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
                self.order_own(rsc, Task::MigrateTo, Task::MigrateFrom, both);
            }
            None => {
                self.cluster.actions[from].needs = needs;
                self.order_own(rsc, Task::Monitor, Task::MigrateFrom, OrderingFlags::ORDERED);
            }
        }
        self.order_own(rsc, Task::MigrateFrom, Task::Stop, blocks);
        self.order_own(
            rsc,
            Task::MigrateFrom,
            Task::Start,
            blocks | OrderingFlags::FIRST_ELSE_THEN,
        );
        if let Some(to) = to {
            self.set_migration_nodes(to, current, target);
            if !self.cluster[rsc].is_remote_connection {
                self.cluster.actions[to].set_meta("record-pending", "true");
            }
        }
        self.set_migration_nodes(from, current, target);
    }

    /// [MIGRATE-5] After `migrate_to`, the source has nothing left to demote.
    fn demote_before_migration(&mut self, rsc: RscIdx) {
        if self.cluster.verdict.is_planned && self.cluster[rsc].role == Role::Promoted {
            let relation = OrderingFlags::ORDERED | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
            self.order_own(rsc, Task::Demote, Task::MigrateTo, relation);
        }
    }

    fn set_migration_nodes(&mut self, action: ActionIdx, source: NodeIdx, target: NodeIdx) {
        let names = [source, target].map(|node| self.cluster[node].name.to_string());
        self.cluster.actions[action].set_meta("migrate_source", &names[0]);
        self.cluster.actions[action].set_meta("migrate_target", &names[1]);
    }
}
