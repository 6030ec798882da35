//! [CTRL-87] Monitors that were confirmed before their first run, because of a start delay (LRM-17).
//!
//! Their history entries change during a later transition, which has no reason to abort for that.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::key::parse_op_key;

use super::Transition;

#[derive(Debug, Default)]
pub(crate) struct DelayedMonitors {
    /// The node ID and operation key of each one that has had no result since its confirmation.
    pending: BTreeSet<(String, String)>,
    /// One has had its first result during the running transition.
    pub(super) has_new_result: bool,
}

impl DelayedMonitors {
    pub(crate) fn add(&mut self, node_id: &str, key: &str) {
        self.pending.insert((node_id.to_owned(), key.to_owned()));
    }

    /// Handles a result or the deletion of an entry. Returns whether the monitor was listed.
    pub(crate) fn remove(&mut self, node_id: Option<&str>, key: &str) -> bool {
        !self.pending.is_empty()
            && node_id.is_some_and(|id| self.pending.remove(&(id.to_owned(), key.to_owned())))
    }

    /// Makes the scheduler run after the current transition, so that it sees a first result.
    pub(crate) fn request_follow_up(&mut self) {
        self.has_new_result = true;
    }
}

impl Transition {
    /// [CTRL-87] Whether a pending action of this transition cancels the recurring operation with
    /// this key, on the node with this ID.
    pub(crate) fn cancels_implicitly(&self, key: &str, node_id: &str) -> bool {
        let Some((resource, _, 1..)) = parse_op_key(key) else { return false };
        let mut pending = self.current.iter().flat_map(|run| run.exec.pending_actions());
        pending.any(|action| {
            let task = &action.header.operation;
            (matches!(task, Task::Stop | Task::Demote | Task::Promote | Task::MigrateTo)
                || task.is_reload())
                && action.resource.as_ref().is_some_and(|it| *it.id == *resource)
                && action.header.node.as_ref().is_some_and(|it| *it.uuid == *node_id)
        })
    }
}
