//! Actions of what is made of others: groups, clones, bundles.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::score::INFINITY;
use sched_model::{ActionFlags, ActionIdx, Kind, RscFlags, RscIdx};

use crate::plan::Plan;

/// What instances are about to do.
#[derive(Debug, Clone, Copy, Default)]
struct Doing {
    starting: bool,
    stopping: bool,
    restarting: bool,
    active: bool,
}

impl Plan {
    pub(crate) fn create_group_actions(&mut self, rsc: RscIdx) {
        for member in self[rsc].children.clone() {
            self.create_actions(member);
        }
        let mut tasks = vec![Task::Start, Task::Running, Task::Stop, Task::Stopped];
        if is_true(self[rsc].meta("promotable")) {
            tasks.extend([Task::Demote, Task::Demoted, Task::Promote, Task::Promoted]);
        }
        for task in tasks {
            self.pseudo_action(rsc, task, true, true);
        }
    }

    pub(crate) fn create_clone_actions(&mut self, rsc: RscIdx) {
        let instances = self[rsc].children.clone();
        self.create_instance_actions(rsc, &instances);
        if !self[rsc].is(RscFlags::PROMOTABLE) {
            return;
        }
        let (mut promoting, mut demoting) = (false, false);
        for instance in instances.iter().copied() {
            self.create_actions(instance);
            self.look_for_role_changes(instance, &mut promoting, &mut demoting);
        }
        self.create_promotable_actions(rsc, promoting, demoting);
        for instance in instances {
            self[instance].priority = self[rsc].priority;
        }
    }

    pub(crate) fn create_bundle_actions(&mut self, rsc: RscIdx) {
        for replica in self.replicas(rsc) {
            let parts = [replica.ip, Some(replica.container), replica.remote];
            for part in parts.into_iter().flatten() {
                self.create_actions(part);
            }
        }
        let containers = self.instances_of(rsc);
        self.create_instance_actions(rsc, &containers);
        let Some(inner) = self.bundled_resource(rsc) else { return };
        self.create_actions(inner);
        if self[inner].is(RscFlags::PROMOTABLE) {
            for (task, done) in [(Task::Promote, Task::Promoted), (Task::Demote, Task::Demoted)] {
                self.pseudo_action(rsc, task, true, true);
                let done = self.pseudo_action(rsc, done, true, true);
                self.actions[done].priority = INFINITY;
            }
        }
    }

    fn create_instance_actions(&mut self, rsc: RscIdx, instances: &[RscIdx]) {
        let mut doing = Doing::default();
        for instance in instances.iter().copied() {
            self.create_actions(instance);
            self.look_at_instance(instance, &mut doing);
        }
        let start = self.pseudo_action(rsc, Task::Start, !doing.starting, true);
        let started = self.pseudo_action(rsc, Task::Running, !doing.starting, false);
        self.actions[started].priority = INFINITY;
        if doing.active || doing.starting {
            self.actions[started].flags.set(ActionFlags::RUNNABLE);
        }
        let stop = self.pseudo_action(rsc, Task::Stop, !doing.stopping, true);
        let stopped = self.pseudo_action(rsc, Task::Stopped, !doing.stopping, true);
        self.actions[stopped].priority = INFINITY;
        if !doing.restarting {
            self.actions[stop].flags.set(ActionFlags::MIGRATABLE);
        }
        if self[rsc].kind() == Kind::Clone {
            self.notify_starts_and_stops(rsc, (start, started), (stop, stopped));
        }
    }

    fn look_at_instance(&self, instance: RscIdx, doing: &mut Doing) {
        if doing.starting && doing.stopping && doing.restarting && doing.active {
            return;
        }
        let resource = &self[instance];
        if resource.kind() > Kind::Primitive {
            for child in &resource.children {
                self.look_at_instance(*child, doing);
            }
            return;
        }
        let (mut starting, mut stopping) = (false, false);
        for action in resource.actions.iter().rev() {
            if starting && stopping {
                break;
            }
            let action = &self.actions[*action];
            let needed = !action.is(ActionFlags::OPTIONAL);
            let can_be = ActionFlags::PSEUDO | ActionFlags::RUNNABLE;
            match action.task {
                Task::Start => starting |= needed && action.is(ActionFlags::RUNNABLE),
                Task::Stop => stopping |= needed && action.flags.any(can_be),
                _ => {}
            }
        }
        doing.active |= !resource.running_on.is_empty();
        doing.starting |= starting;
        doing.stopping |= stopping;
        doing.restarting |= starting && stopping;
    }

    fn look_for_role_changes(&self, rsc: RscIdx, promoting: &mut bool, demoting: &mut bool) {
        let resource = &self[rsc];
        for child in &resource.children {
            self.look_for_role_changes(*child, promoting, demoting);
        }
        if !resource.children.is_empty() {
            return;
        }
        let needed = |task: Task| {
            resource.actions.iter().any(|at: &ActionIdx| {
                let action = &self.actions[*at];
                !action.is(ActionFlags::OPTIONAL) && action.task == task
            })
        };
        *promoting |= needed(Task::Promote);
        *demoting |= needed(Task::Demote);
    }
}
