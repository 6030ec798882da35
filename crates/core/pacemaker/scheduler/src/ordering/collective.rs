//! Passes an ordering of a group, clone or bundle on to its members and instances.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::reasons::Cause;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, LocationKind, NodeIdx, OrderingFlags, ResourceKind, Role,
    RscFlags, RscIdx,
};

use super::flags::{action_flags, task_of_instance};
use super::{ChangedEnds, Orderer, Unpaired};
use crate::assignment::primitive::force_stop;
use crate::common::resources::{compatible_instance, has_instances, instances_of};

impl Orderer<'_> {
    /// Applies one relation to two actions, as the kind of `rsc` requires.
    ///
    /// `flags` are the effective flags of `first`, and `filter` selects the flags that may change.
    /// `node` limits the effect on members and instances to those on one node.
    #[expect(clippy::too_many_arguments, reason = "what the relation is looked at with")]
    pub(super) fn update_ordered(
        &mut self,
        rsc: RscIdx,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => {
                self.update_own_ordered(first, then, flags, filter, relation)
            }
            ResourceKind::Group => {
                self.update_group_ordered(first, then, node, flags, filter, relation)
            }
            ResourceKind::Clone | ResourceKind::Bundle => {
                self.update_instances_ordered(first, then, node, flags, filter, relation)
            }
        }
    }

    /// Applies a relation to a group's action, and to the same task of each member.
    fn update_group_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        let mut changed = self.update_own_ordered(first, then, flags, filter, relation);
        let Some(rsc) = self.cluster.actions[then].rsc else { return changed };
        // A plain `ORDERED` relation changes no flag, so the members need not be visited.
        let is_done = relation == OrderingFlags::ORDERED
            || (self.cluster[rsc].kind() == ResourceKind::Group
                && !self.tallies.tally(self.cluster, rsc, then, None).shares_task);
        if is_done {
            return changed;
        }
        let task = self.cluster.actions[then].task.clone();
        for member in self.cluster[rsc].children.clone() {
            if let Some(found) = self.cluster.latest_action(member, &task, node) {
                changed
                    .add(self.update_ordered(member, first, found, node, flags, filter, relation));
            }
        }
        changed
    }

    /// Applies a relation to the action of a clone or bundle, and to the same task of each
    /// instance.
    fn update_instances_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        let Some(rsc) = self.cluster.actions[then].rsc else { return ChangedEnds::default() };
        if let Some(first_rsc) = self.interleaves(first, then, rsc) {
            return self.update_interleaved(first, then, (first_rsc, rsc), node, filter, relation);
        }
        let mut changed = self.update_own_ordered(first, then, flags, filter, relation);
        if !self.tallies.tally(self.cluster, rsc, then, node).shares_task {
            return changed;
        }
        let task = self.cluster.actions[then].task.clone();
        for instance in instances_of(self.cluster, rsc) {
            let Some(found) = self.cluster.latest_action(instance, &task, node) else { continue };
            if !action_flags(self.cluster, self.tallies, instance, found, node)
                .contains(ActionFlags::RUNNABLE)
            {
                continue;
            }
            let more = self.update_ordered(instance, first, found, node, flags, filter, relation);
            if more.then {
                self.update_all_after(found);
            }
            changed.add(more);
        }
        changed
    }

    /// Returns the resource of `first` if the two actions are ordered instance by instance. The
    /// dependent's `interleave` decides, and for a stop or demotion the dependent comes first.
    fn interleaves(&self, first: ActionIdx, then: ActionIdx, then_rsc: RscIdx) -> Option<RscIdx> {
        let first_rsc = self.cluster.actions[first].rsc?;
        // [SCHED-83] A bundle's start or promotion concerns all instances of its own clone.
        let is_own_clone = matches!(self.cluster.actions[then].task, Task::Start | Task::Promote)
            && self.cluster.bundled_resource(first_rsc) == Some(then_rsc)
            && self.cluster.verdict.is_planned;
        if first_rsc == then_rsc
            || is_own_clone
            || !has_instances(self.cluster, first_rsc)
            || !has_instances(self.cluster, then_rsc)
        {
            return None;
        }
        let key = &self.cluster.actions[then].key;
        let is_stop_or_demote = key.ends_with("_stop_0") || key.ends_with("_demote_0");
        let dependent = if is_stop_or_demote { first_rsc } else { then_rsc };
        is_true(self.cluster[dependent].meta("interleave")).then_some(first_rsc)
    }

    /// Orders each instance of `then_rsc` after its partner on the same node. If a mandatory
    /// ordering finds no partner, the instance is taken off its node.
    fn update_interleaved(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        (first_rsc, then_rsc): (RscIdx, RscIdx),
        node: Option<NodeIdx>,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        let mut changed = ChangedEnds::default();
        let first_task = task_of_instance(self.cluster, first);
        let key = &self.cluster.actions[first].key;
        let current = key.ends_with("_stopped_0") || key.ends_with("_demoted_0");
        let then_task = self.cluster.actions[then].task.clone();
        let collective_task = self.cluster.actions[first].task.clone();
        // [SCHED-22] Of several instances on a node, the promoted one is the partner for that role.
        let needs_promoted = self.cluster.verdict.is_planned
            && self.cluster[first_rsc].is(RscFlags::UNIQUE)
            && matches!(first_task, Task::Promote | Task::Demote);
        for then_instance in instances_of(self.cluster, then_rsc) {
            let partner =
                |role| compatible_instance(self.cluster, then_instance, first_rsc, role, current);
            let paired = needs_promoted
                .then(|| partner(Role::Promoted))
                .flatten()
                .or_else(|| partner(Role::Unknown));
            let Some(first_instance) = paired else {
                let mandatory =
                    OrderingFlags::UNRUNNABLE_FIRST_BLOCKS | OrderingFlags::FIRST_IMPLIES_THEN;
                if !current && relation.intersects(mandatory) {
                    changed.then |= self.stop_unpaired(then_instance, then, first_rsc, then_rsc);
                } else if relation.contains(OrderingFlags::ASYMMETRIC)
                    && matches!(first_task, Task::Start | Task::Promote)
                    && matches!(then_task, Task::Start | Task::Promote)
                    && self.cluster.verdict.is_planned
                {
                    changed.then |= self.block_unpaired(first, then_instance, &then_task);
                }
                continue;
            };
            let in_container = !matches!(collective_task, Task::Stop | Task::Stopped);
            let Some(first_action) =
                self.instance_action(first_instance, &first_task, node, in_container)
            else {
                continue;
            };
            let in_container =
                matches!(then_task, Task::Promote | Task::Promoted | Task::Demote | Task::Demoted);
            let Some(then_action) =
                self.instance_action(then_instance, &then_task, node, in_container)
            else {
                continue;
            };
            let ends = [(first_instance, first_action), (then_instance, then_action)];
            changed.add(self.order_partners(ends, node, filter, relation));
        }
        changed
    }

    /// Orders the actions of two paired instances, and applies the relation to them.
    fn order_partners(
        &mut self,
        [(first_instance, first), (then_instance, then)]: [(RscIdx, ActionIdx); 2],
        node: Option<NodeIdx>,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        if relation == OrderingFlags::FIRST_IMPLIES_THEN && self.is_unwanted(then) {
            return ChangedEnds::default();
        }
        let is_new = self.cluster.actions.order(first, then, relation);
        let mut changed = ChangedEnds { first: is_new, then: is_new };
        let flags = action_flags(self.cluster, self.tallies, first_instance, first, node);
        changed.add(self.update_ordered(then_instance, first, then, node, flags, filter, relation));
        changed
    }

    /// [SCHED-142] Whether an action is the promotion of an instance that was not chosen for that
    /// role. It exists only as the end of an ordering. If it became required, so would the clone's
    /// promotion, which restarts the dependents of the promoted role.
    fn is_unwanted(&self, action: ActionIdx) -> bool {
        let action = &self.cluster.actions[action];
        self.cluster.verdict.is_planned
            && action.task == Task::Promote
            && action.rsc.is_some_and(|rsc| self.cluster.state(rsc, false) != Role::Promoted)
    }

    /// [SCHED-51] Blocks a task of an instance that has no partner to complete `first` on its node.
    /// Returns whether that has changed an action.
    fn block_unpaired(&mut self, first: ActionIdx, instance: RscIdx, task: &Task) -> bool {
        let mut has_changed = false;
        for member in self.cluster[instance].children.clone() {
            has_changed |= self.block_unpaired(first, member, task);
        }
        let then = self.instance_action(instance, task, None, *task == Task::Promote);
        let Some(then) = then.filter(|_| self.cluster[instance].children.is_empty()) else {
            return has_changed;
        };
        let flags = self.cluster.actions[then].flags;
        self.block_unless_reached(first, then);
        if flags == self.cluster.actions[then].flags {
            return false;
        }
        self.update_for_orderings(then);
        self.update_all_after(then);
        true
    }

    /// Takes an instance of `then_rsc` off its node because `first_rsc` has no instance there.
    /// Returns whether it had a node.
    fn stop_unpaired(
        &mut self,
        then_instance: RscIdx,
        then: ActionIdx,
        first_rsc: RscIdx,
        then_rsc: RscIdx,
    ) -> bool {
        let assigned = self.cluster.location(then_instance, LocationKind::Assigned);
        // [SCHED-142] Only the promoted role needs the partner. The next plan withholds that role.
        let is_for_role = self.cluster.actions[then].task == Task::Promote
            && self.cluster[then_rsc].kind() == ResourceKind::Clone
            && self.cluster.verdict.is_planned;
        let may_run = is_for_role && self.cluster.state(then_instance, false) != Role::Promoted;
        if may_run || !force_stop(self.cluster, then_instance) {
            return false;
        }
        let Unpaired { instances, promotions } = &mut self.unpaired;
        let list = if is_for_role { promotions } else { instances };
        list.extend(assigned.map(|node| (then_instance, node, (first_rsc, Role::Started))));
        self.cluster.set_cause(|cluster| {
            let (first, then) = (&cluster[first_rsc].id, &cluster[then_rsc].id);
            let text =
                format!("{then} is interleaved after {first}, which has no instance on its node");
            Cause::new("order", text)
                .with_resource_origin(cluster, first_rsc)
                .with_resource_origin(cluster, then_rsc)
                .depending_on(Some(first_rsc))
        });
        self.cluster.reports.info("unassign_if_mandatory", || {
            format!(
                "Inhibiting {} from being active because there is no {} instance to \
                 interleave",
                self.cluster[then_instance].id, self.cluster[first_rsc].id
            )
        });
        self.cluster.record_blocker(then_instance);
        // The cached evaluations assume that no assignment changes.
        (self.tracked_inputs, self.last_blocking) = Default::default();
        true
    }

    /// An instance's action for a task. With `in_container`, a container stands for the primitive
    /// in it.
    fn instance_action(
        &self,
        instance: RscIdx,
        task: &Task,
        node: Option<NodeIdx>,
        in_container: bool,
    ) -> Option<ActionIdx> {
        let inside = if in_container && self.cluster[instance].is(RscFlags::REPLICA_CONTAINER) {
            self.cluster.primitive_in_container(instance)
        } else {
            None
        };
        match inside {
            Some(inside) => self.cluster.latest_action(inside, task, None),
            None => self.cluster.latest_action(instance, task, node),
        }
    }
}

/// [SCHED-74] The optional starts in clones. An interleaved order, an unfencing or a connection
/// makes such a start required without changing the clone's own actions, so the clone's dependents
/// are not evaluated again.
pub(super) fn optional_instance_starts(cluster: &Cluster) -> Vec<ActionIdx> {
    let is_cloned = |rsc| cluster[cluster.uber_parent(rsc)].as_clone().is_some();
    let is_wanted = |idx: &ActionIdx| {
        let action = &cluster.actions[*idx];
        action.task == Task::Start
            && action.is(ActionFlags::OPTIONAL)
            && action.node.is_some()
            && action.rsc.is_some_and(is_cloned)
    };
    cluster
        .actions
        .latest_first()
        .filter(|it| cluster.verdict.is_planned && is_wanted(it))
        .collect()
}
