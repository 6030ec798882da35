//! Scheduled actions and the ordering relations between them.

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::Task;

use crate::attributes::{Attrs, get_attr, set_attr};
use crate::flags::{ActionFlags, OrderingFlags};
use crate::ids::{ActionIdx, NodeIdx, RscIdx};
use crate::role::{OnFail, Requires, Role};

/// One end of an ordering between two actions, as the action at the other end stores it.
#[derive(Debug, Clone, Copy)]
pub struct RelatedAction {
    pub action: ActionIdx,
    /// The ordering's flags.
    pub relation: OrderingFlags,
    /// Whether the ordering is included in the transition graph.
    pub in_graph: bool,
}

/// An action that the scheduler considers. Only required and runnable actions are executed.
#[derive(Debug, Clone)]
pub struct Action {
    pub rsc: Option<RscIdx>,
    pub node: Option<NodeIdx>,
    /// The operation key, such as `web_monitor_10000`.
    pub key: Arc<str>,
    pub task: Task,
    /// For a `cancel` action, the task of the recurring operation that it cancels.
    pub cancel_task: Option<Task>,
    /// The reason that the transition summary shows for the action.
    pub reason: Option<String>,
    pub flags: ActionFlags,
    /// The cluster condition that the action requires, such as quorum.
    pub needs: Requires,
    pub on_fail: OnFail,
    /// The role that the resource takes if the action fails.
    pub fail_role: Role,
    /// The operation's meta-attributes, shared with the resource's cache until they are changed.
    pub meta: Arc<Attrs>,
    /// The expected exit status, if it is not 0. The graph has it as the meta-attribute
    /// `op_target_rc`.
    pub expected_rc: Option<&'static str>,
    /// The node to write into the meta-attributes `on_node` and `on_node_uuid` of the graph.
    pub graph_node: Option<NodeIdx>,
    /// The operation's own instance attributes, without those of the resource.
    pub params: Attrs,
    /// The index of the action's configuration in the `ops` of the resource's definition.
    pub op: Option<usize>,
    pub priority: i32,
    /// The number of inputs that are runnable, for `clone-min` and `require-all=false`.
    pub runnable_before: i32,
    /// The number of inputs that must be runnable for this action to be.
    pub required_runnable_before: i32,
    /// The actions that are ordered before this one. Iterate in reverse for upstream's order.
    pub before: Vec<RelatedAction>,
    /// The actions that are ordered after this one. Iterate in reverse for upstream's order.
    pub after: Vec<RelatedAction>,
}

impl Action {
    pub fn meta(&self, name: &str) -> Option<&str> {
        get_attr(&self.meta, name)
    }

    /// For a notification, the task that it announces.
    pub fn notify_operation(&self) -> Task {
        self.meta("notify_operation").unwrap_or_default().into()
    }

    pub fn set_meta(&mut self, name: &str, value: &str) {
        set_attr(Arc::make_mut(&mut self.meta), name, value);
    }

    /// Whether all of these flags are set.
    #[inline]
    pub fn is(&self, flags: ActionFlags) -> bool {
        self.flags.contains(flags)
    }

    /// Sets the reason. An existing reason is kept unless `overwrite` is true.
    pub fn set_reason(&mut self, reason: Option<&str>, overwrite: bool) {
        if self.reason.is_none() || overwrite {
            self.reason = reason.map(str::to_owned);
        }
    }

    pub fn is_recurring(&self) -> bool {
        self.interval_ms() > 0
    }

    pub fn interval_ms(&self) -> u32 {
        self.meta("interval").and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

/// The table of all actions, in order of creation.
#[derive(Debug, Clone, Default)]
pub struct Actions {
    table: Vec<Action>,
    /// The actions that belong to no resource, such as fencing, by key.
    singletons: BTreeMap<Arc<str>, ActionIdx>,
    /// The union of the ordering flags of each (first, then) pair, to detect duplicates.
    pairs: BTreeMap<(ActionIdx, ActionIdx), OrderingFlags>,
    /// The actions that were borrowed mutably, or `None` while changes are not tracked.
    changes: Option<Vec<ActionIdx>>,
}

impl std::ops::Index<ActionIdx> for Actions {
    type Output = Action;
    #[inline]
    fn index(&self, index: ActionIdx) -> &Action {
        &self.table[index.index()]
    }
}

impl std::ops::IndexMut<ActionIdx> for Actions {
    #[inline]
    fn index_mut(&mut self, index: ActionIdx) -> &mut Action {
        if let Some(changes) = &mut self.changes {
            changes.push(index);
        }
        &mut self.table[index.index()]
    }
}

impl Actions {
    /// Starts or stops the recording of [`Actions::changes`].
    pub fn track_changes(&mut self, is_on: bool) {
        self.changes = is_on.then(Vec::new);
    }

    /// The actions that may have changed, oldest first and with repetitions.
    pub fn changes(&self) -> &[ActionIdx] {
        self.changes.as_deref().unwrap_or_default()
    }

    /// Whether [`Actions::changes`] are being recorded.
    pub fn tracks_changes(&self) -> bool {
        self.changes.is_some()
    }

    /// Sets or clears a flag, which counts as a change only if it had the other value.
    pub fn set_flag(&mut self, index: ActionIdx, flag: ActionFlags, value: bool) {
        match (self[index].is(flag), value) {
            (false, true) => self[index].flags.insert(flag),
            (true, false) => self[index].flags.remove(flag),
            _ => {}
        }
    }

    /// All actions, newest first, which is the order of upstream's list.
    pub fn latest_first(&self) -> impl Iterator<Item = ActionIdx> + use<> {
        (0..self.table.len()).rev().map(ActionIdx::new)
    }

    pub fn len(&self) -> usize {
        self.table.len()
    }

    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    pub fn add(&mut self, action: Action) -> ActionIdx {
        let index = ActionIdx::new(self.table.len());
        if action.rsc.is_none() {
            self.singletons.insert(Arc::clone(&action.key), index);
        }
        self.table.push(action);
        index
    }

    /// Finds an action that belongs to no resource, such as a fencing, by its key.
    pub fn singleton(&self, key: &str) -> Option<ActionIdx> {
        self.singletons.get(key).copied()
    }

    /// Orders `first` before `then`, and returns whether an ordering was added. None is added if
    /// the pair already has any of these flags.
    pub fn order(&mut self, first: ActionIdx, then: ActionIdx, relation: OrderingFlags) -> bool {
        let existing = self.pairs.get(&(first, then));
        !existing.is_some_and(|it| it.intersects(relation))
            && self.order_fully(first, then, relation)
    }

    /// As [`Self::order`], but adds the ordering unless the pair already has all of these flags.
    pub fn order_fully(
        &mut self,
        first: ActionIdx,
        then: ActionIdx,
        relation: OrderingFlags,
    ) -> bool {
        let existing = self.pairs.entry((first, then)).or_default();
        if existing.contains(relation) {
            return false;
        }
        existing.insert(relation);
        self[first].after.push(RelatedAction { action: then, relation, in_graph: false });
        self[then].before.push(RelatedAction { action: first, relation, in_graph: false });
        true
    }

    /// The newest action in `among` that matches the key, task and node, as far as they are given.
    pub fn find_latest(
        &self,
        among: &[ActionIdx],
        key: Option<&str>,
        task: Option<&Task>,
        node: Option<NodeIdx>,
    ) -> Option<ActionIdx> {
        among.iter().rev().copied().find(|index| {
            let action = &self[*index];
            node.is_none_or(|node| action.node == Some(node))
                && key.is_none_or(|key| action.key.eq_ignore_ascii_case(key))
                && task.is_none_or(|task| action.task.eq_ignore_case(task))
        })
    }

    /// The actions in `among` whose key matches and that are not on another node, oldest first.
    ///
    /// As upstream's `find_actions` does, this assigns `node` to each match that has no node yet.
    pub fn find_and_assign_node(
        &mut self,
        among: &[ActionIdx],
        matches_key: impl Fn(&str) -> bool,
        node: Option<NodeIdx>,
    ) -> Vec<ActionIdx> {
        let mut found = Vec::new();
        // Visit the newest first, as upstream does.
        for index in among.iter().rev().copied() {
            let action = &mut self[index];
            let is_elsewhere = node.is_some() && action.node.is_some() && action.node != node;
            if !is_elsewhere && matches_key(&action.key) {
                action.node = action.node.or(node);
                found.push(index);
            }
        }
        found.reverse();
        found
    }

    /// The actions in `among` whose key matches and that are on exactly this node, oldest first.
    pub fn find_on_node(
        &self,
        among: &[ActionIdx],
        matches_key: impl Fn(&str) -> bool,
        node: NodeIdx,
    ) -> Vec<ActionIdx> {
        let is_match =
            |index: &ActionIdx| self[*index].node == Some(node) && matches_key(&self[*index].key);
        among.iter().copied().filter(is_match).collect()
    }
}
