//! Relations of what is made of others: flags summed up, and relations handed down.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::key::split_op_key;
use sched_model::reasons::Cause;
use sched_model::{
    ActionFlags, ActionIdx, Kind, NodeIdx, Relation, Role, RscFlags, RscIdx, Whence,
};

use super::Changed;
use crate::actions::atomic_task;
use crate::plan::Plan;

/// What is true of a group's or clone's action if it is of all in it.
const ALL: ActionFlags =
    ActionFlags::OPTIONAL.with(ActionFlags::RUNNABLE).with(ActionFlags::PSEUDO);

/// Groups.
impl Plan {
    pub(crate) fn group_action_flags(
        &mut self,
        rsc: RscIdx,
        action: ActionIdx,
        node: Option<NodeIdx>,
    ) -> ActionFlags {
        let (mut flags, members) = (ALL, self.member_tally(rsc, action, node));
        let task = atomic_task(&self.actions[action].task, true);
        if members.required > 0 {
            flags.clear(ActionFlags::OPTIONAL);
            self.actions.set_flag(action, ActionFlags::OPTIONAL, false);
        }
        if members.unrunnable > 0 && task != self.actions[action].task {
            flags.clear(ActionFlags::RUNNABLE);
            self.actions.set_flag(action, ActionFlags::RUNNABLE, false);
        }
        if members.is_incomplete {
            flags.clear(ActionFlags::RUNNABLE);
        }
        flags
    }

    pub(crate) fn update_group_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let mut changed = self.update_own_ordered(first, then, flags, filter, how);
        let Some(rsc) = self.actions[then].rsc else { return changed };
        // A mere ordering changes no flag.
        let is_done = how == Relation::ORDERED
            || (self[rsc].kind() == Kind::Group && !self.member_tally(rsc, then, None).shares_task);
        if is_done {
            return changed;
        }
        let task = self.actions[then].task.clone();
        for member in self[rsc].children.clone() {
            if let Some(found) = self.latest_action(member, &task, node) {
                changed.add(self.update_ordered(member, first, found, node, flags, filter, how));
            }
        }
        changed
    }
}

/// Clones and bundles.
impl Plan {
    /// The task of an instance that an action of the whole is about.
    pub(super) fn task_of_instance(&self, action: ActionIdx) -> Task {
        let action = &self.actions[action];
        let Some(rsc) = action.rsc else { return Task::NoAction };
        let first = self[rsc].children.first();
        let primitive = first.is_some_and(|first| self[*first].kind() == Kind::Primitive);
        let notifies =
            [Task::Notify, Task::Notified].iter().any(|name| action.task.eq_ignore_case(name));
        if !notifies {
            return atomic_task(&action.task, primitive);
        }
        let about = split_op_key(&action.key).and_then(|(_, task, _)| {
            let at = task.find("_notify_")?;
            Some(&task[at + "_notify_".len()..])
        });
        about.map_or(Task::NoAction, |about| atomic_task(&about.into(), primitive))
    }

    pub(crate) fn collective_action_flags(
        &mut self,
        action: ActionIdx,
        instances: &[RscIdx],
        node: Option<NodeIdx>,
    ) -> ActionFlags {
        let mut any_runnable = false;
        let task = self.task_of_instance(action);
        let mut flags = ALL;
        for instance in instances.iter().copied() {
            let primitive = self[instance].kind() == Kind::Primitive;
            let on = node.filter(|_| primitive);
            let Some(found) = self.latest_action(instance, &task, on) else { continue };
            let of_instance = self.action_flags(instance, found, node);
            if flags.has(ActionFlags::OPTIONAL) && !of_instance.has(ActionFlags::OPTIONAL) {
                flags.clear(ActionFlags::OPTIONAL);
                self.actions.set_flag(action, ActionFlags::OPTIONAL, false);
            }
            any_runnable |= of_instance.has(ActionFlags::RUNNABLE);
        }
        if !any_runnable {
            flags.clear(ActionFlags::RUNNABLE);
            if node.is_none() {
                self.actions.set_flag(action, ActionFlags::RUNNABLE, false);
            }
        }
        flags
    }

    pub(crate) fn bundle_action_flags(
        &mut self,
        rsc: RscIdx,
        action: ActionIdx,
        node: Option<NodeIdx>,
    ) -> ActionFlags {
        if let Some(inner) = self.bundled_resource(rsc) {
            let task = atomic_task(&self.actions[action].task, false);
            let of_inner = [
                Task::NoAction,
                Task::Notify,
                Task::Notified,
                Task::Promote,
                Task::Promoted,
                Task::Demote,
                Task::Demoted,
            ];
            if of_inner.contains(&task) {
                let instances = self[inner].children.clone();
                return self.collective_action_flags(action, &instances, node);
            }
        }
        let containers = self.instances_of(rsc);
        self.collective_action_flags(action, &containers, node)
    }

    pub(crate) fn update_instances_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let Some(rsc) = self.actions[then].rsc else { return Changed::default() };
        if let Some(first_rsc) = self.interleaves(first, then, rsc) {
            return self.update_interleaved(first, then, (first_rsc, rsc), node, filter, how);
        }
        let instances = self.instances_of(rsc);
        let mut changed = self.update_own_ordered(first, then, flags, filter, how);
        let task = self.actions[then].task.clone();
        for instance in instances {
            let Some(found) = self.latest_action(instance, &task, node) else { continue };
            if !self.action_flags(instance, found, node).has(ActionFlags::RUNNABLE) {
                continue;
            }
            let more = self.update_ordered(instance, first, found, node, flags, filter, how);
            if more.then {
                self.update_all_after(found);
            }
            changed.add(more);
        }
        changed
    }

    /// Whether instances are related one by one; the other resource, if so.
    fn interleaves(&self, first: ActionIdx, then: ActionIdx, then_rsc: RscIdx) -> Option<RscIdx> {
        let first_rsc = self.actions[first].rsc?;
        if first_rsc == then_rsc || !self.has_instances(first_rsc) || !self.has_instances(then_rsc)
        {
            return None;
        }
        let key = &self.actions[then].key;
        let down = key.ends_with("_stop_0") || key.ends_with("_demote_0");
        let asked = if down { first_rsc } else { then_rsc };
        is_true(self[asked].meta("interleave")).then_some(first_rsc)
    }

    fn update_interleaved(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        (first_rsc, then_rsc): (RscIdx, RscIdx),
        node: Option<NodeIdx>,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let mut changed = Changed::default();
        let first_task = self.task_of_instance(first);
        let key = &self.actions[first].key;
        let current = key.ends_with("_stopped_0") || key.ends_with("_demoted_0");
        let then_task = self.actions[then].task.clone();
        let whole_first = self.actions[first].task.clone();
        for then_instance in self.instances_of(then_rsc) {
            let paired = self.compatible_instance(then_instance, first_rsc, Role::Unknown, current);
            let Some(first_instance) = paired else {
                let binds = Relation::UNRUNNABLE_FIRST_BLOCKS | Relation::FIRST_IMPLIES_THEN;
                let assigned = self.location(then_instance, Whence::Assigned);
                if !current && how.any(binds) && self.assign_to(then_instance, None, true, true) {
                    self.unpaired.extend(
                        assigned.map(|node| (then_instance, node, (first_rsc, Role::Started))),
                    );
                    self.because(|cluster| {
                        let (first, then) = (&cluster[first_rsc].id, &cluster[then_rsc].id);
                        let text = format!(
                            "{then} is interleaved after {first}, which has no instance on its node"
                        );
                        Cause::new("order", text).of(cluster, first_rsc).of(cluster, then_rsc)
                    });
                    self.reports.info("unassign_if_mandatory", || {
                        format!(
                            "Inhibiting {} from being active because there is no {} instance to \
                             interleave",
                            self[then_instance].id, self[first_rsc].id
                        )
                    });
                    self.refuse(then_instance);
                    (self.tracked_inputs, self.last_blocking) = Default::default();
                    changed.then = true;
                }
                continue;
            };
            let in_container = !matches!(whole_first, Task::Stop | Task::Stopped);
            let Some(one) = self.instance_action(first_instance, &first_task, node, in_container)
            else {
                continue;
            };
            let in_container =
                matches!(then_task, Task::Promote | Task::Promoted | Task::Demote | Task::Demoted);
            let Some(two) = self.instance_action(then_instance, &then_task, node, in_container)
            else {
                continue;
            };
            if self.actions.order(one, two, how) {
                changed.add(Changed { first: true, then: true });
            }
            let flags = self.action_flags(first_instance, one, node);
            changed.add(self.update_ordered(then_instance, one, two, node, flags, filter, how));
        }
        changed
    }

    fn instance_action(
        &self,
        instance: RscIdx,
        task: &Task,
        node: Option<NodeIdx>,
        in_container: bool,
    ) -> Option<ActionIdx> {
        let inside = if in_container && self[instance].is(RscFlags::REPLICA_CONTAINER) {
            self.in_container(instance)
        } else {
            None
        };
        match inside {
            Some(inside) => self.latest_action(inside, task, None),
            None => self.latest_action(instance, task, node),
        }
    }
}
