//! Creates the actions of groups, clones and bundles: those of their members, and the
//! pseudo-actions that mark the beginning and completion of a task.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, ResourceKind, RscFlags, RscIdx};

use super::ActionScheduler;
use crate::common::resources::{instances_of, replicas};

/// Whether any instance of a clone or bundle starts, stops, restarts or is active.
#[derive(Debug, Clone, Copy, Default)]
struct InstanceActivity {
    starting: bool,
    stopping: bool,
    restarting: bool,
    active: bool,
}

impl ActionScheduler<'_> {
    pub(super) fn create_group_actions(&mut self, rsc: RscIdx) {
        for member in self.cluster[rsc].children.clone() {
            self.create_actions(member);
        }
        let mut tasks = vec![Task::Start, Task::Running, Task::Stop, Task::Stopped];
        if is_true(self.cluster[rsc].meta("promotable")) {
            tasks.extend([Task::Demote, Task::Demoted, Task::Promote, Task::Promoted]);
        }
        for task in tasks {
            self.cluster.pseudo_action(rsc, task, true, true);
        }
    }

    pub(super) fn create_clone_actions(&mut self, rsc: RscIdx) {
        let instances = self.cluster[rsc].children.clone();
        self.create_instance_actions(rsc, &instances);
        if !self.cluster[rsc].is(RscFlags::PROMOTABLE) {
            return;
        }
        let (mut promoting, mut demoting) = (false, false);
        for instance in instances.iter().copied() {
            self.create_actions(instance);
            self.find_role_changes(instance, &mut promoting, &mut demoting);
        }
        self.notifications.add_promote_and_demote(self.cluster, rsc, promoting, demoting);
        for instance in instances {
            self.cluster[instance].priority = self.cluster[rsc].priority;
        }
    }

    pub(super) fn create_bundle_actions(&mut self, rsc: RscIdx) {
        for replica in replicas(self.cluster, rsc) {
            let parts = [replica.ip, Some(replica.container), replica.remote];
            for part in parts.into_iter().flatten() {
                self.create_actions(part);
            }
        }
        let containers = instances_of(self.cluster, rsc);
        self.create_instance_actions(rsc, &containers);
        let Some(inner) = self.cluster.bundled_resource(rsc) else { return };
        self.create_actions(inner);
        if self.cluster[inner].is(RscFlags::PROMOTABLE) {
            for (task, done) in [(Task::Promote, Task::Promoted), (Task::Demote, Task::Demoted)] {
                self.cluster.pseudo_action(rsc, task, true, true);
                let done = self.cluster.pseudo_action(rsc, done, true, true);
                self.cluster.actions[done].priority = INFINITY;
            }
        }
    }

    /// Creates the actions of the instances, and the start and stop pseudo-actions of `rsc`.
    fn create_instance_actions(&mut self, rsc: RscIdx, instances: &[RscIdx]) {
        let mut activity = InstanceActivity::default();
        for instance in instances.iter().copied() {
            self.create_actions(instance);
            self.add_instance_activity(instance, &mut activity);
        }
        let start = self.cluster.pseudo_action(rsc, Task::Start, !activity.starting, true);
        let started = self.cluster.pseudo_action(rsc, Task::Running, !activity.starting, false);
        self.cluster.actions[started].priority = INFINITY;
        if activity.active || activity.starting {
            self.cluster.actions[started].flags.insert(ActionFlags::RUNNABLE);
        }
        let stop = self.cluster.pseudo_action(rsc, Task::Stop, !activity.stopping, true);
        let stopped = self.cluster.pseudo_action(rsc, Task::Stopped, !activity.stopping, true);
        self.cluster.actions[stopped].priority = INFINITY;
        if !activity.restarting {
            self.cluster.actions[stop].flags.insert(ActionFlags::MIGRATABLE);
        }
        if self.cluster[rsc].kind() == ResourceKind::Clone {
            self.notifications.add_start_and_stop(
                self.cluster,
                rsc,
                (start, started),
                (stop, stopped),
            );
        }
    }

    fn add_instance_activity(&self, instance: RscIdx, activity: &mut InstanceActivity) {
        if activity.starting && activity.stopping && activity.restarting && activity.active {
            return;
        }
        let resource = &self.cluster[instance];
        if resource.kind() > ResourceKind::Primitive {
            for child in &resource.children {
                self.add_instance_activity(*child, activity);
            }
            return;
        }
        let (mut starting, mut stopping) = (false, false);
        for action in resource.actions.iter().rev() {
            if starting && stopping {
                break;
            }
            let action = &self.cluster.actions[*action];
            let needed = !action.is(ActionFlags::OPTIONAL);
            let can_complete = ActionFlags::PSEUDO | ActionFlags::RUNNABLE;
            match action.task {
                Task::Start => starting |= needed && action.is(ActionFlags::RUNNABLE),
                Task::Stop => stopping |= needed && action.flags.intersects(can_complete),
                _ => {}
            }
        }
        activity.active |= !resource.running_on.is_empty();
        activity.starting |= starting;
        activity.stopping |= stopping;
        activity.restarting |= starting && stopping;
    }

    /// Sets `promoting` or `demoting` if a primitive in `rsc` has a required promotion or demotion.
    fn find_role_changes(&self, rsc: RscIdx, promoting: &mut bool, demoting: &mut bool) {
        let resource = &self.cluster[rsc];
        for child in &resource.children {
            self.find_role_changes(*child, promoting, demoting);
        }
        if !resource.children.is_empty() {
            return;
        }
        let needed = |task: Task| {
            resource.actions.iter().any(|idx: &ActionIdx| {
                let action = &self.cluster.actions[*idx];
                !action.is(ActionFlags::OPTIONAL) && action.task == task
            })
        };
        *promoting |= needed(Task::Promote);
        *demoting |= needed(Task::Demote);
    }
}
