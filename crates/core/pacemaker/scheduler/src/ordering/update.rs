//! Propagates the optional, runnable and migratable flags along the edges between actions.

use pcmk_types::Task;
use pcmk_types::key::{notify_key, op_key, parse_op_key};
use sched_model::{
    ActionFlags, ActionIdx, LocationKind, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags,
    RscIdx,
};

use super::demotion::is_already_satisfied;
use super::flags::action_flags;
use super::migration::is_cleanup_of_source;
use super::roles::is_met_in_maintenance;
use super::{ChangedEnds, Orderer};
use crate::common::resources::{is_blocked, member_task};

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;

const RUNNABLE: ActionFlags = ActionFlags::RUNNABLE;

const MIGRATABLE: ActionFlags = ActionFlags::MIGRATABLE;

/// An edge that is being evaluated, with the effective flags of its actions.
#[derive(Debug, Clone, Copy)]
struct Edge {
    first: ActionIdx,
    then: ActionIdx,
    first_flags: ActionFlags,
    then_flags: ActionFlags,
    /// The edge's position in the `before` list of `then`.
    position: usize,
}

impl Orderer<'_> {
    /// Evaluates the inputs of an action, and recursively the neighbours of each action that
    /// changes.
    pub(super) fn update_for_orderings(&mut self, then: ActionIdx) {
        let old_flags = self.cluster.actions[then].flags;
        let has_minimum = self.cluster.actions[then].is(ActionFlags::MIN_RUNNABLE);
        if has_minimum {
            let action = &mut self.cluster.actions[then];
            action.runnable_before = 0;
            action.required_runnable_before = action.required_runnable_before.max(1);
            action.flags.remove(RUNNABLE);
        }
        let mut changed = ChangedEnds::default();
        let mut end = self.cluster.actions[then].before.len();
        while let Some(position) = self.next_input(then, end) {
            self.evaluate_input(then, position, &mut changed);
            end = position;
        }
        if has_minimum {
            changed.then = old_flags != self.cluster.actions[then].flags;
        }
        if changed.then {
            if old_flags.contains(RUNNABLE) && !self.cluster.actions[then].is(RUNNABLE) {
                self.block_colocation_dependents(then);
            }
            self.update_for_orderings(then);
            self.update_all_after(then);
        }
    }

    pub(super) fn update_all_after(&mut self, action: ActionIdx) {
        for position in (0..self.cluster.actions[action].after.len()).rev() {
            let after = self.cluster.actions[action].after[position].action;
            self.update_for_orderings(after);
        }
    }

    /// Evaluates one input of `then`. An edge from a group, clone or bundle is first moved to the
    /// pseudo-action that marks its completion.
    fn evaluate_input(&mut self, then: ActionIdx, position: usize, changed: &mut ChangedEnds) {
        let related = self.cluster.actions[then].before[position];
        let original = related.action;
        // Finding a group's node reads all its members, and only these cases use the nodes.
        let kind_of = |action| self.cluster.actions[action].rsc.map(|rsc| self.cluster[rsc].kind());
        let needs_nodes = related.relation.contains(OrderingFlags::IF_ON_SAME_NODE)
            || matches!(kind_of(original), Some(ResourceKind::Clone | ResourceKind::Bundle))
            || kind_of(then) == Some(ResourceKind::Clone);
        let [first_node, then_node] = [original, then]
            .map(|action| if needs_nodes { self.node_for_order(action) } else { None });
        if related.relation.contains(OrderingFlags::IF_ON_SAME_NODE)
            && first_node.is_some()
            && then_node.is_some()
            && first_node != then_node
        {
            self.cluster.actions[then].before[position].relation = OrderingFlags::empty();
            return;
        }
        changed.first = false;
        let first_rsc = self.cluster.actions[original].rsc;
        if let Some(rsc) = first_rsc
            && related.relation.contains(OrderingFlags::THEN_CANCELS_FIRST)
            && !self.cluster.actions[then].is(OPTIONAL)
        {
            self.cluster.actions[original].flags.insert(OPTIONAL);
            if self.cluster.actions[original].task == Task::ReloadAgent {
                self.cluster[rsc].flags.remove(RscFlags::RELOAD);
            }
        }
        let mut first = original;
        if let (Some(first_rsc), Some(then_rsc)) = (first_rsc, self.cluster.actions[then].rsc)
            && first_rsc != then_rsc
            && !self.cluster.is_inside(then_rsc, first_rsc)
        {
            first = self.completion_action(original, first_rsc);
        }
        if first == original {
            let first_flags = self.flags_for_order(first, then_node);
            let then_flags = self.flags_for_order(then, first_node);
            let edge = Edge { first, then, first_flags, then_flags, position };
            let more = self.evaluate_edge(edge);
            changed.add(more);
        } else if self.cluster.actions.order(first, then, related.relation) {
            changed.then = true;
            self.cluster.actions[then].before[position].relation = OrderingFlags::empty();
        }
        if changed.first {
            self.update_all_after(first);
            self.update_for_orderings(first);
        }
    }

    /// The node of an action. The start of a group counts as being on the group's assigned node.
    fn node_for_order(&self, action: ActionIdx) -> Option<NodeIdx> {
        let action = &self.cluster.actions[action];
        match action.rsc {
            Some(rsc)
                if self.cluster[rsc].kind() == ResourceKind::Group
                    && action.task == Task::Start =>
            {
                self.cluster.location(rsc, LocationKind::Assigned)
            }
            _ => action.node,
        }
    }

    /// The action that others must wait for in place of this one. For the start of a group, clone
    /// or bundle, that is `running`, or the confirmation of its post-notifications.
    fn completion_action(&self, action: ActionIdx, rsc: RscIdx) -> ActionIdx {
        if self.cluster[rsc].kind() == ResourceKind::Primitive {
            return action;
        }
        let key = &self.cluster.actions[action].key;
        let found = self.completion_key(key, rsc).and_then(|key| {
            self.cluster.actions.find_latest(&self.cluster[rsc].actions, Some(&key), None, None)
        });
        let same =
            || self.cluster.actions.find_latest(&self.cluster[rsc].actions, Some(key), None, None);
        match self.completion_key(key, rsc) {
            Some(_) => found.unwrap_or(action),
            None => same().unwrap_or(action),
        }
    }

    /// The key of the pseudo-action that completes the action with `key`, if its task has one.
    fn completion_key(&self, key: &str, rsc: RscIdx) -> Option<String> {
        if key.contains("notify") {
            return None;
        }
        let (id, task, interval_ms) = parse_op_key(key)?;
        if interval_ms > 0 {
            return None;
        }
        let done = match task {
            Task::Stop | Task::Stopped => Task::Stopped,
            Task::Start | Task::Running => Task::Running,
            Task::Promote | Task::Promoted => Task::Promoted,
            Task::Demote | Task::Demoted => Task::Demoted,
            Task::Notified => Task::Notified,
            _ => return None,
        };
        let notifies = self.cluster[rsc].is(RscFlags::NOTIFY)
            && (self.cluster[rsc].kind() == ResourceKind::Clone || self.cluster.is_bundled(rsc));
        Some(if notifies { notify_key(id, "confirmed-post", &done) } else { op_key(id, &done, 0) })
    }

    /// The effective flags of an action. A clone's action is judged by its instances on `node`, but
    /// stays runnable if it is runnable anywhere.
    fn flags_for_order(&mut self, action: ActionIdx, node: Option<NodeIdx>) -> ActionFlags {
        let Some(rsc) = self.cluster.actions[action].rsc else {
            return self.cluster.actions[action].flags;
        };
        let flags = action_flags(self.cluster, self.tallies, rsc, action, None);
        let is_judged_by_node = match self.cluster[rsc].kind() {
            ResourceKind::Clone => true,
            // [SCHED-117] One replica's start or promotion does not restart dependents on other hosts.
            ResourceKind::Bundle => {
                let task = member_task(&self.cluster.actions[action].task, true);
                self.cluster.verdict.is_planned && matches!(task, Task::Start | Task::Promote)
            }
            ResourceKind::Primitive | ResourceKind::Group => false,
        };
        if node.is_none() || !is_judged_by_node {
            return flags;
        }
        let on_node = action_flags(self.cluster, self.tallies, rsc, action, node);
        if flags.contains(RUNNABLE) { on_node | RUNNABLE } else { on_node }
    }

    /// Applies each relation of an edge.
    fn evaluate_edge(&mut self, edge: Edge) -> ChangedEnds {
        let Edge { first, then, first_flags, then_flags, position } = edge;
        let mut node = self.cluster.actions[then].node;
        if self.cluster.actions[then].before[position]
            .relation
            .contains(OrderingFlags::FIRST_IMPLIES_SAME_NODE_THEN)
        {
            let relation = &mut self.cluster.actions[then].before[position].relation;
            relation.remove(OrderingFlags::FIRST_IMPLIES_SAME_NODE_THEN);
            relation.insert(OrderingFlags::FIRST_IMPLIES_THEN);
            node = self.cluster.actions[first].node;
        }
        let mut changed = self.propagate_required(edge, node);
        changed.add(self.propagate_runnable(edge, node));
        let relation = self.cluster.actions[then].before[position].relation;
        if self.cluster.actions[first].is(RUNNABLE)
            && relation.contains(OrderingFlags::FIRST_IMPLIES_THEN_GRAPHED)
            && !first_flags.contains(OPTIONAL)
        {
            self.cluster.actions.set_flag(then, ActionFlags::ALWAYS_IN_GRAPH, true);
        }
        if relation.contains(OrderingFlags::THEN_IMPLIES_FIRST_GRAPHED)
            && !then_flags.contains(OPTIONAL)
        {
            self.cluster.actions.set_flag(first, ActionFlags::ALWAYS_IN_GRAPH, true);
        }
        let mandatory = OrderingFlags::FIRST_IMPLIES_THEN
            | OrderingFlags::THEN_IMPLIES_FIRST
            | OrderingFlags::INTERMEDIATE_STOP;
        if relation.intersects(mandatory)
            && self.stop_is_blocked(first)
            && self.cluster.actions[then].is(RUNNABLE)
        {
            self.cluster.actions[then].flags.remove(RUNNABLE);
            changed.then = true;
        }
        changed
    }

    fn stop_is_blocked(&self, action: ActionIdx) -> bool {
        let action = &self.cluster.actions[action];
        action.rsc.is_some_and(|rsc| is_blocked(self.cluster, rsc))
            && !action.is(RUNNABLE)
            && action.task == Task::Stop
    }

    /// Applies the relations by which a required action makes the other one required.
    fn propagate_required(&mut self, edge: Edge, node: Option<NodeIdx>) -> ChangedEnds {
        let Edge { first, then, first_flags, position, .. } = edge;
        let relation = self.cluster.actions[then].before[position].relation;
        let then_rsc = self.cluster.actions[then].rsc;
        let mut changed = ChangedEnds::default();
        let optional = first_flags.intersection(OPTIONAL);
        if relation.contains(OrderingFlags::FIRST_IMPLIES_THEN) {
            if let Some(rsc) = then_rsc {
                let relation = OrderingFlags::FIRST_IMPLIES_THEN;
                changed
                    .add(self.update_ordered(rsc, first, then, node, optional, OPTIONAL, relation));
            } else if !first_flags.contains(OPTIONAL) && self.cluster.actions[then].is(OPTIONAL) {
                self.cluster.actions[then].flags.remove(OPTIONAL);
                changed.then = true;
            }
        }
        if relation.contains(OrderingFlags::INTERMEDIATE_STOP)
            && let Some(rsc) = then_rsc
        {
            let filter = OPTIONAL | RUNNABLE;
            let relation = OrderingFlags::INTERMEDIATE_STOP;
            changed.add(self.update_ordered(rsc, first, then, node, first_flags, filter, relation));
        }
        if relation.contains(OrderingFlags::THEN_IMPLIES_FIRST) {
            if let Some(rsc) = self.cluster.actions[first].rsc {
                let relation = OrderingFlags::THEN_IMPLIES_FIRST;
                let more =
                    self.update_ordered(rsc, first, then, node, first_flags, OPTIONAL, relation);
                changed.add(more);
            } else if !first_flags.contains(OPTIONAL) && self.cluster.actions[first].is(RUNNABLE) {
                self.cluster.actions[first].flags.remove(RUNNABLE);
                changed.first = true;
            }
        }
        if relation.contains(OrderingFlags::PROMOTED_THEN_IMPLIES_FIRST)
            && let Some(rsc) = then_rsc
        {
            let relation = OrderingFlags::PROMOTED_THEN_IMPLIES_FIRST;
            changed.add(self.update_ordered(rsc, first, then, node, optional, OPTIONAL, relation));
        }
        changed
    }

    /// Applies the relations by which an unrunnable or unmigratable action blocks the other one.
    fn propagate_runnable(&mut self, edge: Edge, node: Option<NodeIdx>) -> ChangedEnds {
        let Edge { first, then, first_flags, position, .. } = edge;
        let then_rsc = self.cluster.actions[then].rsc;
        let mut changed = ChangedEnds::default();
        if self.cluster.actions[then].before[position]
            .relation
            .contains(OrderingFlags::MIN_RUNNABLE)
        {
            changed.add(self.count_runnable(edge, node));
        }
        if self.cluster.actions[then].before[position]
            .relation
            .contains(OrderingFlags::NESTED_REMOTE_PROBE)
            && let Some(rsc) = then_rsc
        {
            let runs = self.cluster.actions[first]
                .rsc
                .is_some_and(|rsc| !self.cluster[rsc].running_on.is_empty());
            if !first_flags.contains(RUNNABLE) && runs {
                self.cluster.actions[then].before[position].relation = OrderingFlags::empty();
            } else {
                let relation = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;
                let more =
                    self.update_ordered(rsc, first, then, node, first_flags, RUNNABLE, relation);
                changed.add(more);
            }
        }
        let relation = self.cluster.actions[then].before[position].relation;
        let Some(rsc) = then_rsc else {
            if relation.contains(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS)
                && !first_flags.contains(RUNNABLE)
                && self.cluster.actions[then].is(RUNNABLE)
            {
                self.cluster.actions[then].flags.remove(RUNNABLE);
                changed.then = true;
            }
            return changed;
        };
        let kinds = [
            (OrderingFlags::UNRUNNABLE_FIRST_BLOCKS, RUNNABLE),
            (OrderingFlags::UNMIGRATABLE_THEN_BLOCKS, OPTIONAL),
            (OrderingFlags::FIRST_ELSE_THEN, OPTIONAL),
            (OrderingFlags::ORDERED, RUNNABLE),
            (OrderingFlags::ASYMMETRIC, RUNNABLE),
        ];
        for (kind, filter) in kinds {
            if relation.contains(kind) {
                let more = self.update_ordered(rsc, first, then, node, first_flags, filter, kind);
                changed.add(more);
            }
        }
        changed
    }

    /// Counts `first` towards the minimum number of runnable inputs that `then` needs.
    fn count_runnable(&mut self, edge: Edge, node: Option<NodeIdx>) -> ChangedEnds {
        let Edge { first, then, first_flags, .. } = edge;
        if let Some(rsc) = self.cluster.actions[then].rsc {
            let relation = OrderingFlags::MIN_RUNNABLE;
            return self.update_ordered(rsc, first, then, node, first_flags, RUNNABLE, relation);
        }
        let mut changed = ChangedEnds::default();
        let mut dependents = self.cluster.actions[then].after.iter().peekable();
        let is_met = dependents.peek().is_some()
            && dependents.all(|it| is_met_in_maintenance(self.cluster, first, it.action));
        if first_flags.contains(RUNNABLE) || is_met {
            let action = &mut self.cluster.actions[then];
            action.runnable_before += 1;
            if action.runnable_before >= action.required_runnable_before && !action.is(RUNNABLE) {
                action.flags.insert(RUNNABLE);
                changed.then = true;
            }
        }
        changed
    }

    /// Clears a flag. If `reason` belongs to another resource, it is recorded as the action's
    /// reason.
    fn clear_because(&mut self, action: ActionIdx, flag: ActionFlags, reason: ActionIdx) {
        if !self.cluster.actions[action].is(flag) {
            return;
        }
        self.cluster.actions[action].flags.remove(flag);
        let reason_action = &self.cluster.actions[reason];
        if self.cluster.actions[action].rsc == reason_action.rsc {
            return;
        }
        let change = match flag {
            RUNNABLE => "unrunnable",
            MIGRATABLE => "unmigrateable",
            _ => "required",
        };
        let text = match reason_action.rsc {
            Some(rsc) => format!("{change} {} {}", self.cluster[rsc].id, reason_action.task),
            None => format!("{change} {}", reason_action.task),
        };
        self.cluster.actions[action].set_reason(Some(&text), false);
    }

    /// Applies one relation to the two actions themselves, without regard to members or instances.
    pub(super) fn update_own_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        flags: ActionFlags,
        filter: ActionFlags,
        relation: OrderingFlags,
    ) -> ChangedEnds {
        let (first_was, then_was) =
            (self.cluster.actions[first].flags, self.cluster.actions[then].flags);
        if relation.contains(OrderingFlags::ASYMMETRIC) {
            self.update_asymmetric(first, then);
        }
        let may_require = filter.contains(OPTIONAL);
        let is = |this: &Self, action: ActionIdx, flags| this.cluster.actions[action].is(flags);
        self.update_first(first, then, (flags, may_require), relation);
        if relation.contains(OrderingFlags::FIRST_ELSE_THEN)
            && may_require
            && !is(self, first, RUNNABLE)
        {
            self.clear_because(then, MIGRATABLE, first);
            self.cluster.actions[then].flags.remove(ActionFlags::PSEUDO);
        }
        if relation.contains(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS)
            && filter.contains(RUNNABLE)
            && is(self, then, RUNNABLE)
            && !flags.contains(RUNNABLE)
            && !is_met_in_maintenance(self.cluster, first, then)
        {
            self.clear_because(then, RUNNABLE, first);
            self.clear_because(then, MIGRATABLE, first);
        }
        if relation.contains(OrderingFlags::FIRST_IMPLIES_THEN)
            && may_require
            && is(self, then, OPTIONAL)
            && !flags.contains(OPTIONAL)
            && !is(self, first, MIGRATABLE)
        {
            self.clear_because(then, OPTIONAL, first);
        }
        if relation.contains(OrderingFlags::INTERMEDIATE_STOP) {
            self.update_restart(first, then, filter);
        }
        let changed = ChangedEnds {
            first: first_was != self.cluster.actions[first].flags,
            then: then_was != self.cluster.actions[then].flags,
        };
        let has_parent =
            self.cluster.actions[then].rsc.is_some_and(|rsc| self.cluster[rsc].parent.is_some());
        if changed.then && has_parent {
            self.update_for_orderings(then);
            return ChangedEnds {
                first: first_was != self.cluster.actions[first].flags,
                then: true,
            };
        }
        changed
    }

    /// Applies the relations by which `then` makes `first` required, unrunnable or unmigratable.
    fn update_first(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        (flags, may_require): (ActionFlags, bool),
        relation: OrderingFlags,
    ) {
        let is = |this: &Self, action: ActionIdx, flags| this.cluster.actions[action].is(flags);
        if relation.contains(OrderingFlags::THEN_IMPLIES_FIRST)
            && !is(self, then, OPTIONAL)
            && !is_cleanup_of_source(self.cluster, then)
        {
            if may_require && !flags.contains(OPTIONAL) && is(self, first, OPTIONAL) {
                self.clear_because(first, OPTIONAL, then);
            }
            if flags.contains(MIGRATABLE) && !is(self, then, MIGRATABLE) {
                self.clear_because(first, MIGRATABLE, then);
            }
        }
        let promoted = self.cluster.actions[then]
            .rsc
            .is_some_and(|rsc| self.cluster[rsc].role == Role::Promoted);
        if relation.contains(OrderingFlags::PROMOTED_THEN_IMPLIES_FIRST)
            && promoted
            && may_require
            && !is(self, then, OPTIONAL)
        {
            self.clear_because(first, OPTIONAL, then);
            if is(self, first, MIGRATABLE) && !is(self, then, MIGRATABLE) {
                self.clear_because(first, MIGRATABLE, then);
            }
        }
        if relation.contains(OrderingFlags::UNMIGRATABLE_THEN_BLOCKS) && may_require {
            if !is(self, then, MIGRATABLE | RUNNABLE) {
                self.clear_because(first, RUNNABLE, then);
            }
            if !is(self, then, OPTIONAL) {
                self.clear_because(first, OPTIONAL, then);
            }
        }
    }

    /// Applies an asymmetric ordering: an unrunnable `first` blocks `then`, unless the resource is
    /// already in the state that `then` leads to.
    fn update_asymmetric(&mut self, first: ActionIdx, then: ActionIdx) {
        if !self.cluster.actions[first].is(RUNNABLE)
            && !is_already_satisfied(self.cluster, first, then)
        {
            self.block_unless_reached(first, then);
        }
    }

    /// Blocks `then` because of `first`, unless its resource is in the state that it leads to.
    pub(super) fn block_unless_reached(&mut self, first: ActionIdx, then: ActionIdx) {
        let action = &self.cluster.actions[then];
        let Some(rsc) = action.rsc else { return };
        if action.is(OPTIONAL) {
            let role = self.cluster.state(rsc, true);
            let only_there = action.node.is_some_and(|node| self.cluster[rsc].running_on == [node]);
            let is_in_target_state = match action.task {
                Task::Stop => role == Role::Stopped,
                Task::Start => role >= Role::Started && only_there,
                Task::Promote => {
                    role == Role::Promoted && only_there && self.cluster.verdict.is_planned
                }
                _ => false,
            };
            if is_in_target_state {
                return;
            }
            // [SCHED-112] The order only forbids the action, which nothing has required so far.
            if self.cluster.verdict.is_planned && matches!(action.task, Task::Stop | Task::Demote) {
                return self.clear_because(then, RUNNABLE, first);
            }
        }
        self.clear_because(then, OPTIONAL, first);
        self.clear_because(then, RUNNABLE, first);
    }

    /// Applies the ordering within a restart, where `first` is the stop. The stop becomes required
    /// if `then` is required, or if a managed resource cannot start again.
    fn update_restart(&mut self, first: ActionIdx, then: ActionIdx, filter: ActionFlags) {
        let restarts = filter.contains(OPTIONAL)
            && !self.cluster.actions[then].is(OPTIONAL)
            && !is_cleanup_of_source(self.cluster, then);
        let rsc = self.cluster.actions[then].rsc;
        let stops = filter.contains(RUNNABLE)
            && !self.cluster.actions[then].is(RUNNABLE)
            && rsc.is_some_and(|rsc| self.cluster[rsc].is(RscFlags::MANAGED))
            && self.cluster.actions[first].rsc == rsc;
        if !restarts && !stops {
            return;
        }
        if self.cluster.actions[first].is(RUNNABLE) {
            self.clear_because(first, OPTIONAL, then);
        }
        if !self.cluster.actions[then].is(OPTIONAL) {
            self.clear_because(first, OPTIONAL, then);
        }
        if !self.cluster.actions[then].is(MIGRATABLE) {
            self.clear_because(first, MIGRATABLE, then);
        }
        if !self.cluster.actions[first].flags.intersects(OPTIONAL | RUNNABLE) {
            self.clear_because(then, RUNNABLE, first);
        }
    }
}
