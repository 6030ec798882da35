//! Relations of what is made of others: flags summed up, and relations handed down.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::reasons::Cause;
use sched_model::{
    ActionFlags, ActionIdx, Kind, NodeIdx, Relation, Role, RscFlags, RscIdx, Whence,
};

use super::flags::{action_flags, task_of_instance};
use super::{Changed, Orderer};
use crate::assignment::primitive::force_stop;
use crate::common::resources::{compatible_instance, has_instances, instances_of};

/// Groups.
impl Orderer<'_> {
    fn update_group_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let mut changed = self.update_own_ordered(first, then, flags, filter, how);
        let Some(rsc) = self.cluster.actions[then].rsc else { return changed };
        // A mere ordering changes no flag.
        let is_done = how == Relation::ORDERED
            || (self.cluster[rsc].kind() == Kind::Group
                && !self.tallies.member_tally(self.cluster, rsc, then, None).shares_task);
        if is_done {
            return changed;
        }
        let task = self.cluster.actions[then].task.clone();
        for member in self.cluster[rsc].children.clone() {
            if let Some(found) = self.cluster.latest_action(member, &task, node) {
                changed.add(self.update_ordered(member, first, found, node, flags, filter, how));
            }
        }
        changed
    }
}

/// Clones and bundles.
impl Orderer<'_> {
    fn update_instances_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let Some(rsc) = self.cluster.actions[then].rsc else { return Changed::default() };
        if let Some(first_rsc) = self.interleaves(first, then, rsc) {
            return self.update_interleaved(first, then, (first_rsc, rsc), node, filter, how);
        }
        let instances = instances_of(self.cluster, rsc);
        let mut changed = self.update_own_ordered(first, then, flags, filter, how);
        let task = self.cluster.actions[then].task.clone();
        for instance in instances {
            let Some(found) = self.cluster.latest_action(instance, &task, node) else { continue };
            if !action_flags(self.cluster, self.tallies, instance, found, node)
                .has(ActionFlags::RUNNABLE)
            {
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
        let first_rsc = self.cluster.actions[first].rsc?;
        if first_rsc == then_rsc
            || !has_instances(self.cluster, first_rsc)
            || !has_instances(self.cluster, then_rsc)
        {
            return None;
        }
        let key = &self.cluster.actions[then].key;
        let down = key.ends_with("_stop_0") || key.ends_with("_demote_0");
        let asked = if down { first_rsc } else { then_rsc };
        is_true(self.cluster[asked].meta("interleave")).then_some(first_rsc)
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
        let first_task = task_of_instance(self.cluster, first);
        let key = &self.cluster.actions[first].key;
        let current = key.ends_with("_stopped_0") || key.ends_with("_demoted_0");
        let then_task = self.cluster.actions[then].task.clone();
        let whole_first = self.cluster.actions[first].task.clone();
        for then_instance in instances_of(self.cluster, then_rsc) {
            let paired =
                compatible_instance(self.cluster, then_instance, first_rsc, Role::Unknown, current);
            let Some(first_instance) = paired else {
                let binds = Relation::UNRUNNABLE_FIRST_BLOCKS | Relation::FIRST_IMPLIES_THEN;
                let assigned = self.cluster.location(then_instance, Whence::Assigned);
                if !current && how.any(binds) && force_stop(self.cluster, then_instance) {
                    self.unpaired.extend(
                        assigned.map(|node| (then_instance, node, (first_rsc, Role::Started))),
                    );
                    self.cluster.because(|cluster| {
                        let (first, then) = (&cluster[first_rsc].id, &cluster[then_rsc].id);
                        let text = format!(
                            "{then} is interleaved after {first}, which has no instance on its node"
                        );
                        Cause::new("order", text).of(cluster, first_rsc).of(cluster, then_rsc)
                    });
                    self.cluster.reports.info("unassign_if_mandatory", || {
                        format!(
                            "Inhibiting {} from being active because there is no {} instance to \
                             interleave",
                            self.cluster[then_instance].id, self.cluster[first_rsc].id
                        )
                    });
                    self.cluster.refuse(then_instance);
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
            if self.cluster.actions.order(one, two, how) {
                changed.add(Changed { first: true, then: true });
            }
            let flags = action_flags(self.cluster, self.tallies, first_instance, one, node);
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
        let inside = if in_container && self.cluster[instance].is(RscFlags::REPLICA_CONTAINER) {
            self.cluster.in_container(instance)
        } else {
            None
        };
        match inside {
            Some(inside) => self.cluster.latest_action(inside, task, None),
            None => self.cluster.latest_action(instance, task, node),
        }
    }

    /// Draws from one of two related actions what it means for the other.
    #[expect(clippy::too_many_arguments, reason = "what the relation is looked at with")]
    pub(super) fn update_ordered(
        &mut self,
        rsc: RscIdx,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        match self.cluster[rsc].kind() {
            Kind::Primitive => self.update_own_ordered(first, then, flags, filter, how),
            Kind::Group => self.update_group_ordered(first, then, node, flags, filter, how),
            Kind::Clone | Kind::Bundle => {
                self.update_instances_ordered(first, then, node, flags, filter, how)
            }
        }
    }
}
