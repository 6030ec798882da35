//! What one end of a relation means for the other.

use pcmk_types::Task;
use pcmk_types::key::{notify_key, op_key, parse_op_key};
use sched_model::{
    ActionFlags, ActionIdx, Kind, NodeIdx, Relation, Role, RscFlags, RscIdx, Whence,
};

use super::demotion::is_already_satisfied;
use super::flags::action_flags;
use super::{Changed, Orderer};

const OPTIONAL: ActionFlags = ActionFlags::OPTIONAL;

const RUNNABLE: ActionFlags = ActionFlags::RUNNABLE;

const MIGRATABLE: ActionFlags = ActionFlags::MIGRATABLE;

/// A relation that is looked at: its ends, and what is known of the first.
#[derive(Debug, Clone, Copy)]
struct Pair {
    first: ActionIdx,
    then: ActionIdx,
    first_flags: ActionFlags,
    then_flags: ActionFlags,
    /// The relation's place among those before the second.
    at: usize,
}

impl Orderer<'_> {
    /// Works out what all that comes before an action means for it, and for them.
    pub(super) fn update_for_orderings(&mut self, then: ActionIdx) {
        let last = self.cluster.actions[then].flags;
        let counts = self.cluster.actions[then].is(ActionFlags::MIN_RUNNABLE);
        if counts {
            let action = &mut self.cluster.actions[then];
            action.runnable_before = 0;
            action.required_runnable_before = action.required_runnable_before.max(1);
            action.flags.clear(RUNNABLE);
        }
        let mut changed = Changed::default();
        let mut end = self.cluster.actions[then].before.len();
        while let Some(at) = self.next_input(then, end) {
            self.look_at(then, at, &mut changed);
            end = at;
        }
        if counts {
            changed.then = last != self.cluster.actions[then].flags;
        }
        if changed.then {
            if last.has(RUNNABLE) && !self.cluster.actions[then].is(RUNNABLE) {
                self.block_colocation_dependents(then);
            }
            self.update_for_orderings(then);
            self.update_all_after(then);
        }
    }

    pub(super) fn update_all_after(&mut self, action: ActionIdx) {
        for at in (0..self.cluster.actions[action].after.len()).rev() {
            let after = self.cluster.actions[action].after[at].action;
            self.update_for_orderings(after);
        }
    }

    fn look_at(&mut self, then: ActionIdx, at: usize, changed: &mut Changed) {
        let related = self.cluster.actions[then].before[at];
        let original = related.action;
        // Finding a group's node reads all its members, and only these cases use the nodes.
        let is_clone = |action: ActionIdx| {
            self.cluster.actions[action]
                .rsc
                .is_some_and(|rsc| self.cluster[rsc].kind() == Kind::Clone)
        };
        let needs_nodes =
            related.how.has(Relation::IF_ON_SAME_NODE) || is_clone(original) || is_clone(then);
        let [first_node, then_node] = [original, then]
            .map(|action| if needs_nodes { self.node_for_order(action) } else { None });
        if related.how.has(Relation::IF_ON_SAME_NODE)
            && first_node.is_some()
            && then_node.is_some()
            && first_node != then_node
        {
            self.cluster.actions[then].before[at].how = Relation::NONE;
            return;
        }
        changed.first = false;
        let first_rsc = self.cluster.actions[original].rsc;
        if let Some(rsc) = first_rsc
            && related.how.has(Relation::THEN_CANCELS_FIRST)
            && !self.cluster.actions[then].is(OPTIONAL)
        {
            self.cluster.actions[original].flags.set(OPTIONAL);
            if self.cluster.actions[original].task == Task::ReloadAgent {
                self.cluster[rsc].flags.clear(RscFlags::RELOAD);
            }
        }
        let mut first = original;
        if let (Some(first_rsc), Some(then_rsc)) = (first_rsc, self.cluster.actions[then].rsc)
            && first_rsc != then_rsc
            && !self.cluster.is_inside(then_rsc, first_rsc)
        {
            first = self.action_that_counts(original, first_rsc);
        }
        if first == original {
            let first_flags = self.flags_for_order(first, then_node);
            let then_flags = self.flags_for_order(then, first_node);
            let pair = Pair { first, then, first_flags, then_flags, at };
            let more = self.update_pair(pair);
            changed.add(more);
        } else if self.cluster.actions.order(first, then, related.how) {
            changed.then = true;
            self.cluster.actions[then].before[at].how = Relation::NONE;
        }
        if changed.first {
            self.update_all_after(first);
            self.update_for_orderings(first);
        }
    }

    /// Where an action is, a group's start counting as where the group will be.
    fn node_for_order(&self, action: ActionIdx) -> Option<NodeIdx> {
        let action = &self.cluster.actions[action];
        match action.rsc {
            Some(rsc) if self.cluster[rsc].kind() == Kind::Group && action.task == Task::Start => {
                self.cluster.location(rsc, Whence::Assigned)
            }
            _ => action.node,
        }
    }

    /// The action that stands for one of a group, clone or bundle: that all is done.
    fn action_that_counts(&self, action: ActionIdx, rsc: RscIdx) -> ActionIdx {
        if self.cluster[rsc].kind() == Kind::Primitive {
            return action;
        }
        let key = &self.cluster.actions[action].key;
        let found = self.key_that_counts(key, rsc).and_then(|key| {
            self.cluster.actions.latest(&self.cluster[rsc].actions, Some(&key), None, None)
        });
        let same =
            || self.cluster.actions.latest(&self.cluster[rsc].actions, Some(key), None, None);
        match self.key_that_counts(key, rsc) {
            Some(_) => found.unwrap_or(action),
            None => same().unwrap_or(action),
        }
    }

    fn key_that_counts(&self, key: &str, rsc: RscIdx) -> Option<String> {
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
            && (self.cluster[rsc].kind() == Kind::Clone || self.cluster.is_bundled(rsc));
        Some(if notifies { notify_key(id, "confirmed-post", &done) } else { op_key(id, &done, 0) })
    }

    fn flags_for_order(&mut self, action: ActionIdx, node: Option<NodeIdx>) -> ActionFlags {
        let Some(rsc) = self.cluster.actions[action].rsc else {
            return self.cluster.actions[action].flags;
        };
        let flags = action_flags(self.cluster, self.tallies, rsc, action, None);
        if node.is_none() || self.cluster[rsc].kind() != Kind::Clone {
            return flags;
        }
        let here = action_flags(self.cluster, self.tallies, rsc, action, node);
        if flags.has(RUNNABLE) { here | RUNNABLE } else { here }
    }

    /// Goes through all that a relation may say.
    fn update_pair(&mut self, pair: Pair) -> Changed {
        let Pair { first, then, first_flags, then_flags, at } = pair;
        let mut node = self.cluster.actions[then].node;
        if self.cluster.actions[then].before[at].how.has(Relation::FIRST_IMPLIES_SAME_NODE_THEN) {
            let how = &mut self.cluster.actions[then].before[at].how;
            how.clear(Relation::FIRST_IMPLIES_SAME_NODE_THEN);
            how.set(Relation::FIRST_IMPLIES_THEN);
            node = self.cluster.actions[first].node;
        }
        let mut changed = self.carry_need(pair, node);
        changed.add(self.carry_ability(pair, node));
        let how = self.cluster.actions[then].before[at].how;
        if self.cluster.actions[first].is(RUNNABLE)
            && how.has(Relation::FIRST_IMPLIES_THEN_GRAPHED)
            && !first_flags.has(OPTIONAL)
        {
            self.cluster.actions.set_flag(then, ActionFlags::ALWAYS_IN_GRAPH, true);
        }
        if how.has(Relation::THEN_IMPLIES_FIRST_GRAPHED) && !then_flags.has(OPTIONAL) {
            self.cluster.actions.set_flag(first, ActionFlags::ALWAYS_IN_GRAPH, true);
        }
        let binds = Relation::FIRST_IMPLIES_THEN
            | Relation::THEN_IMPLIES_FIRST
            | Relation::INTERMEDIATE_STOP;
        if how.any(binds) && self.stop_is_blocked(first) && self.cluster.actions[then].is(RUNNABLE)
        {
            self.cluster.actions[then].flags.clear(RUNNABLE);
            changed.then = true;
        }
        changed
    }

    fn stop_is_blocked(&self, action: ActionIdx) -> bool {
        let action = &self.cluster.actions[action];
        action.rsc.is_some_and(|rsc| {
            !self.cluster[rsc].is(RscFlags::MANAGED) && self.cluster[rsc].is(RscFlags::BLOCKED)
        }) && !action.is(RUNNABLE)
            && action.task == Task::Stop
    }

    /// Relations by which one action being needed makes the other needed.
    fn carry_need(&mut self, pair: Pair, node: Option<NodeIdx>) -> Changed {
        let Pair { first, then, first_flags, at, .. } = pair;
        let how = self.cluster.actions[then].before[at].how;
        let then_rsc = self.cluster.actions[then].rsc;
        let mut changed = Changed::default();
        let optional = first_flags.masked(OPTIONAL);
        if how.has(Relation::FIRST_IMPLIES_THEN) {
            if let Some(rsc) = then_rsc {
                let how = Relation::FIRST_IMPLIES_THEN;
                changed.add(self.update_ordered(rsc, first, then, node, optional, OPTIONAL, how));
            } else if !first_flags.has(OPTIONAL) && self.cluster.actions[then].is(OPTIONAL) {
                self.cluster.actions[then].flags.clear(OPTIONAL);
                changed.then = true;
            }
        }
        if how.has(Relation::INTERMEDIATE_STOP)
            && let Some(rsc) = then_rsc
        {
            let filter = OPTIONAL | RUNNABLE;
            let how = Relation::INTERMEDIATE_STOP;
            changed.add(self.update_ordered(rsc, first, then, node, first_flags, filter, how));
        }
        if how.has(Relation::THEN_IMPLIES_FIRST) {
            if let Some(rsc) = self.cluster.actions[first].rsc {
                let how = Relation::THEN_IMPLIES_FIRST;
                let more = self.update_ordered(rsc, first, then, node, first_flags, OPTIONAL, how);
                changed.add(more);
            } else if !first_flags.has(OPTIONAL) && self.cluster.actions[first].is(RUNNABLE) {
                self.cluster.actions[first].flags.clear(RUNNABLE);
                changed.first = true;
            }
        }
        if how.has(Relation::PROMOTED_THEN_IMPLIES_FIRST)
            && let Some(rsc) = then_rsc
        {
            let how = Relation::PROMOTED_THEN_IMPLIES_FIRST;
            changed.add(self.update_ordered(rsc, first, then, node, optional, OPTIONAL, how));
        }
        changed
    }

    /// Relations by which one action that cannot be run, or migrated, blocks the other.
    fn carry_ability(&mut self, pair: Pair, node: Option<NodeIdx>) -> Changed {
        let Pair { first, then, first_flags, at, .. } = pair;
        let then_rsc = self.cluster.actions[then].rsc;
        let mut changed = Changed::default();
        if self.cluster.actions[then].before[at].how.has(Relation::MIN_RUNNABLE) {
            changed.add(self.count_runnable(pair, node));
        }
        if self.cluster.actions[then].before[at].how.has(Relation::NESTED_REMOTE_PROBE)
            && let Some(rsc) = then_rsc
        {
            let runs = self.cluster.actions[first]
                .rsc
                .is_some_and(|rsc| !self.cluster[rsc].running_on.is_empty());
            if !first_flags.has(RUNNABLE) && runs {
                self.cluster.actions[then].before[at].how = Relation::NONE;
            } else {
                let how = Relation::UNRUNNABLE_FIRST_BLOCKS;
                let more = self.update_ordered(rsc, first, then, node, first_flags, RUNNABLE, how);
                changed.add(more);
            }
        }
        let how = self.cluster.actions[then].before[at].how;
        let Some(rsc) = then_rsc else {
            if how.has(Relation::UNRUNNABLE_FIRST_BLOCKS)
                && !first_flags.has(RUNNABLE)
                && self.cluster.actions[then].is(RUNNABLE)
            {
                self.cluster.actions[then].flags.clear(RUNNABLE);
                changed.then = true;
            }
            return changed;
        };
        let kinds = [
            (Relation::UNRUNNABLE_FIRST_BLOCKS, RUNNABLE),
            (Relation::UNMIGRATABLE_THEN_BLOCKS, OPTIONAL),
            (Relation::FIRST_ELSE_THEN, OPTIONAL),
            (Relation::ORDERED, RUNNABLE),
            (Relation::ASYMMETRIC, RUNNABLE),
        ];
        for (kind, filter) in kinds {
            if how.has(kind) {
                let more = self.update_ordered(rsc, first, then, node, first_flags, filter, kind);
                changed.add(more);
            }
        }
        changed
    }

    fn count_runnable(&mut self, pair: Pair, node: Option<NodeIdx>) -> Changed {
        let Pair { first, then, first_flags, .. } = pair;
        if let Some(rsc) = self.cluster.actions[then].rsc {
            let how = Relation::MIN_RUNNABLE;
            return self.update_ordered(rsc, first, then, node, first_flags, RUNNABLE, how);
        }
        let mut changed = Changed::default();
        if first_flags.has(RUNNABLE) {
            let action = &mut self.cluster.actions[then];
            action.runnable_before += 1;
            if action.runnable_before >= action.required_runnable_before && !action.is(RUNNABLE) {
                action.flags.set(RUNNABLE);
                changed.then = true;
            }
        }
        changed
    }

    /// Clears a flag and says why, where the reason is another resource.
    fn clear_because(&mut self, action: ActionIdx, flag: ActionFlags, reason: ActionIdx) {
        if !self.cluster.actions[action].is(flag) {
            return;
        }
        self.cluster.actions[action].flags.clear(flag);
        let why = &self.cluster.actions[reason];
        if self.cluster.actions[action].rsc == why.rsc {
            return;
        }
        let change = match flag {
            RUNNABLE => "unrunnable",
            MIGRATABLE => "unmigrateable",
            _ => "required",
        };
        let text = match why.rsc {
            Some(rsc) => format!("{change} {} {}", self.cluster[rsc].id, why.task),
            None => format!("{change} {}", why.task),
        };
        self.cluster.actions[action].because(Some(&text), false);
    }

    /// What a relation means for two actions themselves.
    pub(super) fn update_own_ordered(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        let (first_was, then_was) =
            (self.cluster.actions[first].flags, self.cluster.actions[then].flags);
        if how.has(Relation::ASYMMETRIC) {
            self.update_asymmetric(first, then);
        }
        let need = filter.has(OPTIONAL);
        let is = |this: &Self, action: ActionIdx, flags| this.cluster.actions[action].is(flags);
        self.update_first(first, then, (flags, need), how);
        if how.has(Relation::FIRST_ELSE_THEN) && need && !is(self, first, RUNNABLE) {
            self.clear_because(then, MIGRATABLE, first);
            self.cluster.actions[then].flags.clear(ActionFlags::PSEUDO);
        }
        if how.has(Relation::UNRUNNABLE_FIRST_BLOCKS)
            && filter.has(RUNNABLE)
            && is(self, then, RUNNABLE)
            && !flags.has(RUNNABLE)
        {
            self.clear_because(then, RUNNABLE, first);
            self.clear_because(then, MIGRATABLE, first);
        }
        if how.has(Relation::FIRST_IMPLIES_THEN)
            && need
            && is(self, then, OPTIONAL)
            && !flags.has(OPTIONAL)
            && !is(self, first, MIGRATABLE)
        {
            self.clear_because(then, OPTIONAL, first);
        }
        if how.has(Relation::INTERMEDIATE_STOP) {
            self.update_restart(first, then, filter);
        }
        let changed = Changed {
            first: first_was != self.cluster.actions[first].flags,
            then: then_was != self.cluster.actions[then].flags,
        };
        let in_other =
            self.cluster.actions[then].rsc.is_some_and(|rsc| self.cluster[rsc].parent.is_some());
        if changed.then && in_other {
            self.update_for_orderings(then);
            return Changed { first: first_was != self.cluster.actions[first].flags, then: true };
        }
        changed
    }

    /// What the second action means for the first: it is needed, blocked, or no longer
    /// to be migrated.
    fn update_first(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        (flags, need): (ActionFlags, bool),
        how: Relation,
    ) {
        let is = |this: &Self, action: ActionIdx, flags| this.cluster.actions[action].is(flags);
        if how.has(Relation::THEN_IMPLIES_FIRST) && !is(self, then, OPTIONAL) {
            if need && !flags.has(OPTIONAL) && is(self, first, OPTIONAL) {
                self.clear_because(first, OPTIONAL, then);
            }
            if flags.has(MIGRATABLE) && !is(self, then, MIGRATABLE) {
                self.clear_because(first, MIGRATABLE, then);
            }
        }
        let promoted = self.cluster.actions[then]
            .rsc
            .is_some_and(|rsc| self.cluster[rsc].role == Role::Promoted);
        if how.has(Relation::PROMOTED_THEN_IMPLIES_FIRST)
            && promoted
            && need
            && !is(self, then, OPTIONAL)
        {
            self.clear_because(first, OPTIONAL, then);
            if is(self, first, MIGRATABLE) && !is(self, then, MIGRATABLE) {
                self.clear_because(first, MIGRATABLE, then);
            }
        }
        if how.has(Relation::UNMIGRATABLE_THEN_BLOCKS) && need {
            if !is(self, then, MIGRATABLE | RUNNABLE) {
                self.clear_because(first, RUNNABLE, then);
            }
            if !is(self, then, OPTIONAL) {
                self.clear_because(first, OPTIONAL, then);
            }
        }
    }

    fn update_asymmetric(&mut self, first: ActionIdx, then: ActionIdx) {
        let action = &self.cluster.actions[then];
        let Some(rsc) = action.rsc.filter(|_| !self.cluster.actions[first].is(RUNNABLE)) else {
            return;
        };
        if is_already_satisfied(self.cluster, first, then) {
            return;
        }
        if action.is(OPTIONAL) {
            let role = self.cluster.state(rsc, true);
            let only_there = action.node.is_some_and(|node| self.cluster[rsc].running_on == [node]);
            let there = match action.task {
                Task::Stop => role == Role::Stopped,
                Task::Start => role >= Role::Started && only_there,
                Task::Promote => {
                    role == Role::Promoted && only_there && self.cluster.verdict.is_planned
                }
                _ => false,
            };
            if there {
                return;
            }
        }
        self.clear_because(then, OPTIONAL, first);
        self.clear_because(then, RUNNABLE, first);
    }

    fn update_restart(&mut self, first: ActionIdx, then: ActionIdx, filter: ActionFlags) {
        let restarts = filter.has(OPTIONAL) && !self.cluster.actions[then].is(OPTIONAL);
        let rsc = self.cluster.actions[then].rsc;
        let stops = filter.has(RUNNABLE)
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
        if !self.cluster.actions[first].flags.any(OPTIONAL | RUNNABLE) {
            self.clear_because(then, RUNNABLE, first);
        }
    }
}
