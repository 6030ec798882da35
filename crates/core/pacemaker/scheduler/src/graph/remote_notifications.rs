//! [SCHED-42] Notifications on a remote node whose connection changes.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, Relation};

use super::{Face, GraphBuilder};
use crate::common::remote::{due_action, is_known_to_be_down};

impl GraphBuilder<'_> {
    /// The notifications of stops and demotions use the old connection while it works. All others
    /// wait for the new one.
    pub(super) fn order_remote_notifications(&mut self) {
        if !self.cluster.have_remote_nodes
            || mutant::active("SCHED-42/remove")
            || mutant::active("SCHED-42/weaken")
        {
            return;
        }
        let mut edges = Vec::new();
        for note in self.drafts.iter().map(|draft| draft.action) {
            let action = &self.cluster.actions[note];
            let node = action.node.filter(|_| action.task == Task::Notify);
            let Some(connection) = node.and_then(|node| self.cluster[node].connection) else {
                continue;
            };
            let is_early = matches!(action.notify_operation(), Task::Stop | Task::Demote);
            if is_early && !is_known_to_be_down(self.cluster, connection) {
                let ends = [Task::Stop, Task::MigrateTo]
                    .map(|task| due_action(self.cluster, connection, &task));
                edges.extend(ends.into_iter().flatten().map(|end| (note, end)));
            } else {
                edges.extend(
                    due_action(self.cluster, connection, &Task::Start).map(|start| (start, note)),
                );
            }
        }
        let drafts = self.drafts.iter().enumerate();
        let places: BTreeMap<ActionIdx, (usize, Face)> =
            drafts.map(|(at, draft)| (draft.action, (at, draft.face))).collect();
        for (first, then) in edges {
            let Some(((_, face), (at, _))) = places.get(&first).zip(places.get(&then)) else {
                continue;
            };
            if self.cluster.actions.order(first, then, Relation::ORDERED) {
                self.cluster.actions[then]
                    .before
                    .last_mut()
                    .into_iter()
                    .for_each(|it| it.in_graph = true);
                self.drafts[*at].inputs.push((first, *face));
            }
        }
    }
}
