//! Actions, and how they are related.

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::Task;

use crate::attributes::{Attrs, put, value};
use crate::flags::{ActionFlags, Relation};
use crate::ids::{ActionIdx, NodeIdx, RscIdx};
use crate::role::{OnFail, Requires, Role};

/// One side of a relation between two actions.
#[derive(Debug, Clone, Copy)]
pub struct Related {
    /// The other action.
    pub action: ActionIdx,
    /// How they are related.
    pub how: Relation,
    /// Whether the graph shows it.
    pub in_graph: bool,
}

/// An action that may be needed.
#[derive(Debug, Clone)]
pub struct Action {
    /// The resource.
    pub rsc: Option<RscIdx>,
    /// The node.
    pub node: Option<NodeIdx>,
    /// The key.
    pub key: Arc<str>,
    /// What is done.
    pub task: Task,
    /// What a cancel cancels.
    pub cancel_task: Option<Task>,
    /// Why.
    pub reason: Option<String>,
    /// What is decided about it.
    pub flags: ActionFlags,
    /// What it waits for.
    pub needs: Requires,
    /// What a failure leads to.
    pub on_fail: OnFail,
    /// The role after a failure.
    pub fail_role: Role,
    /// Meta-attributes.
    pub meta: Arc<Attrs>,
    /// The exit status that is expected of it, where that is not 0: the meta-attribute
    /// `op_target_rc`.
    pub expected_rc: Option<&'static str>,
    /// The node that the graph names with it: the meta-attributes `on_node` and `on_node_uuid`.
    pub graph_node: Option<NodeIdx>,
    /// Its own parameters.
    pub params: Attrs,
    /// Its operation's place among the resource's.
    pub op: Option<usize>,
    /// Its priority.
    pub priority: i32,
    /// How many of its inputs can run.
    pub runnable_before: i32,
    /// How many of them must.
    pub required_runnable_before: i32,
    /// What comes before it; the last added is looked at first.
    pub before: Vec<Related>,
    /// What comes after it; the last added is looked at first.
    pub after: Vec<Related>,
}

impl Action {
    /// A meta-attribute.
    pub fn meta(&self, name: &str) -> Option<&str> {
        value(&self.meta, name)
    }

    /// The task that a notification is about.
    pub fn notify_operation(&self) -> Task {
        self.meta("notify_operation").unwrap_or_default().into()
    }

    /// Sets a meta-attribute.
    pub fn set_meta(&mut self, name: &str, value: &str) {
        put(Arc::make_mut(&mut self.meta), name, value);
    }

    /// Whether all of these flags are set.
    #[inline]
    pub fn is(&self, flags: ActionFlags) -> bool {
        self.flags.has(flags)
    }

    /// Gives a reason where there is none, or instead of the one there is.
    pub fn because(&mut self, reason: Option<&str>, overwrite: bool) {
        if self.reason.is_none() || overwrite {
            self.reason = reason.map(str::to_owned);
        }
    }

    /// Whether it recurs.
    pub fn is_recurring(&self) -> bool {
        self.interval_ms() > 0
    }

    /// Its interval in milliseconds.
    pub fn interval_ms(&self) -> u32 {
        self.meta("interval").and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}

/// All actions, in the order in which they were made.
#[derive(Debug, Clone, Default)]
pub struct Actions {
    table: Vec<Action>,
    /// Those of no resource, by key.
    singletons: BTreeMap<Arc<str>, ActionIdx>,
    /// How pairs are related already.
    pairs: BTreeMap<(ActionIdx, ActionIdx), Relation>,
    /// The actions that were borrowed for a change, while that is tracked.
    changes: Option<Vec<ActionIdx>>,
}

impl std::ops::Index<ActionIdx> for Actions {
    type Output = Action;
    #[inline]
    fn index(&self, at: ActionIdx) -> &Action {
        &self.table[at.at()]
    }
}

impl std::ops::IndexMut<ActionIdx> for Actions {
    #[inline]
    fn index_mut(&mut self, at: ActionIdx) -> &mut Action {
        if let Some(changes) = &mut self.changes {
            changes.push(at);
        }
        &mut self.table[at.at()]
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
    pub fn set_flag(&mut self, at: ActionIdx, flag: ActionFlags, value: bool) {
        match (self[at].is(flag), value) {
            (false, true) => self[at].flags.set(flag),
            (true, false) => self[at].flags.clear(flag),
            _ => {}
        }
    }

    /// All of them, the last first, as the reference looks at them.
    pub fn latest_first(&self) -> impl Iterator<Item = ActionIdx> + use<> {
        (0..self.table.len()).rev().map(ActionIdx::new)
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Adds one.
    pub fn add(&mut self, action: Action) -> ActionIdx {
        let at = ActionIdx::new(self.table.len());
        if action.rsc.is_none() {
            self.singletons.insert(Arc::clone(&action.key), at);
        }
        self.table.push(action);
        at
    }

    /// The action of no resource that has this key.
    pub fn singleton(&self, key: &str) -> Option<ActionIdx> {
        self.singletons.get(key).copied()
    }

    /// Relates two actions; says whether that is new.
    pub fn order(&mut self, first: ActionIdx, then: ActionIdx, how: Relation) -> bool {
        if how.is_none() {
            return false;
        }
        let known = self.pairs.entry((first, then)).or_default();
        if known.any(how) {
            return false;
        }
        known.set(how);
        self[first].after.push(Related { action: then, how, in_graph: false });
        self[then].before.push(Related { action: first, how, in_graph: false });
        true
    }

    /// The latest action of these with this key or task, on this node where one is given.
    pub fn latest(
        &self,
        among: &[ActionIdx],
        key: Option<&str>,
        task: Option<&Task>,
        node: Option<NodeIdx>,
    ) -> Option<ActionIdx> {
        among.iter().rev().copied().find(|at| {
            let action = &self[*at];
            node.is_none_or(|node| action.node == Some(node))
                && key.is_none_or(|key| action.key.eq_ignore_ascii_case(key))
                && task.is_none_or(|task| action.task.eq_ignore_case(task))
        })
    }

    /// The actions of these on this node whose key fits, the first made first; one that
    /// has no node yet gets it.
    pub fn matching(
        &mut self,
        among: &[ActionIdx],
        fits: impl Fn(&str) -> bool,
        node: Option<NodeIdx>,
    ) -> Vec<ActionIdx> {
        let mut found = Vec::new();
        // The latest is looked at first, and only then has its node.
        for at in among.iter().rev().copied() {
            let action = &mut self[at];
            let is_elsewhere = node.is_some() && action.node.is_some() && action.node != node;
            if !is_elsewhere && fits(&action.key) {
                action.node = action.node.or(node);
                found.push(at);
            }
        }
        found.reverse();
        found
    }

    /// The actions of these that are on this node and whose key fits, the first made first.
    pub fn exactly(
        &self,
        among: &[ActionIdx],
        fits: impl Fn(&str) -> bool,
        node: NodeIdx,
    ) -> Vec<ActionIdx> {
        let is = |at: &ActionIdx| self[*at].node == Some(node) && fits(&self[*at].key);
        among.iter().copied().filter(is).collect()
    }
}
