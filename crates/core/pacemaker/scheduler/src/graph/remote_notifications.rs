//! [SCHED-42] Notifications on a remote node whose connection changes.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, NodeIdx, Relation, RscFlags, RscIdx};

use super::Face;
use crate::plan::Plan;

impl Plan {
    /// Whether a remote node has no usable connection, and will not get one in this transition.
    pub(crate) fn stays_disconnected(&self, node: NodeIdx) -> bool {
        self[node].connection.is_some_and(|connection| {
            self.is_known_to_be_down(connection)
                && self.due_action(connection, &Task::Start).is_none()
        })
    }

    /// Upstream sends notifications even through a connection that is not usable.
    pub(crate) fn is_known_to_be_down(&self, connection: RscIdx) -> bool {
        let host = self.current_node(connection);
        let has_host = host.is_some_and(|host| self[host].online && !self[host].unclean);
        self.verdict.is_planned
            && (!has_host || self[connection].is(RscFlags::FAILED))
            && !mutant::active("SCHED-42/remove")
    }

    /// The notifications of stops and demotions use the old connection while it works. All others
    /// wait for the new one.
    pub(super) fn order_remote_notifications(&mut self) {
        if !self.have_remote_nodes
            || mutant::active("SCHED-42/remove")
            || mutant::active("SCHED-42/weaken")
        {
            return;
        }
        let mut edges = Vec::new();
        for note in self.drafts.iter().map(|draft| draft.action) {
            let action = &self.actions[note];
            let node = action.node.filter(|_| action.task == Task::Notify);
            let Some(connection) = node.and_then(|node| self[node].connection) else { continue };
            let is_early = matches!(action.notify_operation(), Task::Stop | Task::Demote);
            if is_early && !self.is_known_to_be_down(connection) {
                let ends =
                    [Task::Stop, Task::MigrateTo].map(|task| self.due_action(connection, &task));
                edges.extend(ends.into_iter().flatten().map(|end| (note, end)));
            } else {
                edges.extend(self.due_action(connection, &Task::Start).map(|start| (start, note)));
            }
        }
        let drafts = self.drafts.iter().enumerate();
        let places: BTreeMap<ActionIdx, (usize, Face)> =
            drafts.map(|(at, draft)| (draft.action, (at, draft.face))).collect();
        for (first, then) in edges {
            let Some(((_, face), (at, _))) = places.get(&first).zip(places.get(&then)) else {
                continue;
            };
            if self.actions.order(first, then, Relation::ORDERED) {
                self.actions[then].before.last_mut().into_iter().for_each(|it| it.in_graph = true);
                self.drafts[*at].inputs.push((first, *face));
            }
        }
    }

    fn due_action(&self, rsc: RscIdx, task: &Task) -> Option<ActionIdx> {
        self.latest_action(rsc, task, None).filter(|at| self.belongs_in_graph(*at))
    }
}
