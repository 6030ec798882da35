//! Relations that cannot be kept.

use sched_model::{ActionFlags, ActionIdx, NodeIdx, Relation, RscIdx};

use crate::plan::Plan;

impl Plan {
    pub(super) fn disable_invalid_orderings(&mut self) {
        let stops_connection = self.have_remote_nodes
            && self
                .node_order
                .iter()
                .filter_map(|node| self[*node].connection)
                .any(|rsc| self.must_stop(rsc));
        for action in self.actions.latest_first() {
            for at in (0..self.actions[action].before.len()).rev() {
                if self.is_invalid(action, at)
                    || (stops_connection && self.blocks_reconnect(action, at))
                {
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
            && &*self.actions[action].task == "migrate_to"
            && self.has_loop(action, action, at)
    }

    /// A connection's restart waits for the stops on its node, and the probes there wait for the
    /// restart. So such a stop cannot wait for one of these probes, nor for the connection to the
    /// resource's next node if that waits for them. Upstream's graph has these loops.
    fn blocks_reconnect(&mut self, action: ActionIdx, at: usize) -> bool {
        let input = self.actions[action].before[at];
        let first = &self.actions[input.action];
        let is_late_probe = &*first.task == "monitor"
            && !first.is_recurring()
            && first
                .node
                .and_then(|node| self[node].connection)
                .is_some_and(|rsc| self.must_stop(rsc));
        let connects_target = &*first.task == "start"
            && input.how == Relation::ORDERED
            && first.rsc.is_some_and(|rsc| self[rsc].is_remote_node);
        (is_late_probe || connects_target)
            && self.is_stop(action)
            && self.has_loop(action, action, at)
    }

    fn must_stop(&self, rsc: RscIdx) -> bool {
        let mut required =
            self[rsc].actions.iter().filter(|own| !self.actions[**own].is(ActionFlags::OPTIONAL));
        required.any(|own| self.is_stop(*own))
    }

    fn is_stop(&self, action: ActionIdx) -> bool {
        matches!(&*self.actions[action].task, "stop" | "stopped" | "demote" | "demoted")
    }
}
