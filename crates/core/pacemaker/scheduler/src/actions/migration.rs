//! Live migration.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, Relation, RscFlags, RscIdx};

use crate::plan::Plan;

impl Plan {
    /// Whether a resource can be migrated from where it is to where it will be.
    pub(super) fn can_migrate(&self, rsc: RscIdx, current: Option<NodeIdx>) -> bool {
        let resource = &self[rsc];
        let clean = |node: Option<NodeIdx>| node.is_some_and(|node| !self[node].unclean);
        resource.is(RscFlags::MIGRATABLE | RscFlags::MANAGED)
            && !resource.flags.any(RscFlags::FAILED | RscFlags::START_PENDING)
            && clean(current)
            && clean(resource.assigned_node())
            && !self.has_sibling_on_target(rsc)
            && !self.is_fence_device(rsc)
    }

    /// [SCHED-26] An agent cannot tell two anonymous instances on one node apart, so stopping the
    /// one that is there would also stop the one that arrives.
    fn has_sibling_on_target(&self, rsc: RscIdx) -> bool {
        let (clone, target) = (self.uber_parent(rsc), self[rsc].assigned_node());
        let is_there = |instance: &RscIdx| {
            self.in_instance(*instance, &self[rsc].def.id).is_some_and(|other| {
                other != rsc && target.is_some_and(|node| self[other].running_on.contains(&node))
            })
        };
        self.is_anonymous_clone(clone)
            && self[clone].children.iter().any(is_there)
            && !mutant::active("SCHED-26/weaken")
    }

    /// [SCHED-27] Replaces a migration that would wait for itself with a stop and a start. Returns
    /// whether there was one. The orders must then be evaluated again.
    pub(crate) fn cancel_looping_migration(&mut self) -> bool {
        for at in self.actions.latest_first() {
            let action = &self.actions[at];
            let Some(rsc) = action.rsc.filter(|_| action.task == Task::MigrateTo) else { continue };
            let is_missed = mutant::active("SCHED-27/remove")
                || mutant::active("SCHED-27/weaken") && self[rsc].parent.is_none();
            if !is_missed
                && self.belongs_in_graph(at)
                && (0..self.actions[at].before.len()).any(|input| self.has_loop(at, at, input))
                && self.cancel_migration(rsc)
            {
                return true;
            }
        }
        false
    }

    /// Returns whether the resource was to migrate. The orders then make its start and stop real.
    pub(crate) fn cancel_migration(&mut self, rsc: RscIdx) -> bool {
        let start = self.latest_action(rsc, &Task::Start, self[rsc].assigned_node());
        let start = start.filter(|at| self.actions[*at].is(ActionFlags::MIGRATABLE));
        start.inspect(|at| self.actions.set_flag(*at, ActionFlags::MIGRATABLE, false)).is_some()
    }

    /// [SCHED-35] A fence device inherits `allow-migrate` from the defaults, but has no such action.
    fn is_fence_device(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::FENCE_DEVICE)
            && !mutant::active("SCHED-35/remove")
            && !(mutant::active("SCHED-35/weaken") && self[rsc].parent.is_none())
    }

    /// Stops what a migration left where it came from.
    pub(super) fn abort_migration(&mut self, rsc: RscIdx, source: NodeIdx) {
        let stop = self.task_action(rsc, Task::Stop, Some(source), false);
        self.actions[stop].flags.set(ActionFlags::MIGRATION_ABORT);
        if self.removes_after_stop(rsc) {
            self.schedule_cleanup(rsc, source, false);
        }
    }

    pub(super) fn create_migration(&mut self, rsc: RscIdx, current: NodeIdx) {
        let Some(target) = self[rsc].assigned_node() else { return };
        let begun = self[rsc].partial_target.is_some();
        let start = self.task_action(rsc, Task::Start, Some(target), true);
        let stop = self.task_action(rsc, Task::Stop, Some(current), true);
        let to = (!begun).then(|| self.task_action(rsc, Task::MigrateTo, Some(current), true));
        let from = self.task_action(rsc, Task::MigrateFrom, Some(target), true);
        self.actions[start].flags.set(ActionFlags::MIGRATABLE | ActionFlags::PSEUDO);
        self.actions[stop].flags.set(ActionFlags::MIGRATABLE);
        self.actions[from].flags.set(ActionFlags::MIGRATABLE);
        let needs = self.actions[start].needs;
        let blocks = Relation::ORDERED | Relation::UNMIGRATABLE_THEN_BLOCKS;
        match to {
            Some(to) => {
                self.actions[to].flags.set(ActionFlags::MIGRATABLE);
                self.actions[to].needs = needs;
                self.order_own(rsc, Task::Monitor, Task::MigrateTo, Relation::ORDERED);
                // A stop of the target's connection can make only `migrate_to` unrunnable, and
                // `migrate_from` alone would activate the resource on a second node.
                let both = blocks | Relation::UNRUNNABLE_FIRST_BLOCKS;
                self.order_own(rsc, Task::MigrateTo, Task::MigrateFrom, both);
            }
            None => {
                self.actions[from].needs = needs;
                self.order_own(rsc, Task::Monitor, Task::MigrateFrom, Relation::ORDERED);
            }
        }
        self.order_own(rsc, Task::MigrateFrom, Task::Stop, blocks);
        self.order_own(rsc, Task::MigrateFrom, Task::Start, blocks | Relation::FIRST_ELSE_THEN);
        if let Some(to) = to {
            self.name_migration(to, current, target);
            if !self[rsc].is_remote_node {
                self.actions[to].set_meta("record-pending", "true");
            }
        }
        self.name_migration(from, current, target);
    }

    fn name_migration(&mut self, action: ActionIdx, source: NodeIdx, target: NodeIdx) {
        let names = [source, target].map(|node| self[node].name.to_string());
        self.actions[action].set_meta("migrate_source", &names[0]);
        self.actions[action].set_meta("migrate_target", &names[1]);
    }
}
