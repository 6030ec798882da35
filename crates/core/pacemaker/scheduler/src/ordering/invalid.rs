//! Relations that cannot be kept.

use pcmk_types::Task;
use sched_model::{ActionIdx, NodeIdx, Relation, RscIdx};

use crate::plan::Plan;

impl Plan {
    pub(super) fn disable_invalid_orderings(&mut self) {
        for action in self.actions.latest_first() {
            for at in (0..self.actions[action].before.len()).rev() {
                if self.is_invalid(action, at) {
                    self.actions[action].before[at].how = Relation::NONE;
                }
            }
        }
    }

    fn is_invalid(&mut self, action: ActionIdx, at: usize) -> bool {
        let input = self.actions[action].before[at];
        let rsc = self.actions[action].rsc;
        let other = &self.actions[input.action];
        let between = (other.rsc, rsc);
        // What counts is the connection, also where the configuration calls the node a member.
        let container = |node: NodeIdx| self[self[node].connection?].container;
        let own_guest = |rsc: RscIdx| {
            !self[rsc].fillers.is_empty() && other.node.and_then(container) == Some(rsc)
        };
        if !input.how.has(Relation::GUEST_ALLOWED)
            && other.rsc.is_some()
            && rsc.is_some_and(own_guest)
        {
            if let (Some(first), Some(then)) = between {
                let text = format!(
                    "Invalid ordering constraint between {} and {}",
                    self[first].id, self[then].id
                );
                self.reports.tolerated_warning("ordering_is_invalid", text);
            }
            return true;
        }
        input.how == Relation::IF_ON_SAME_NODE_OR_TARGET
            && rsc.is_some()
            && self.actions[action].task == Task::MigrateTo
            && self.has_loop(action, action, at)
    }
}
