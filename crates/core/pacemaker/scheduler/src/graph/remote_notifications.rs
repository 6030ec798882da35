//! [SCHED-42] Notifications on a remote node whose connection changes.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, OrderingFlags};

use super::{GraphBuilder, Route};
use crate::common::remote::{is_known_to_be_down, scheduled_action};

impl GraphBuilder<'_> {
    /// Orders the notifications on a remote node relative to the actions of its connection.
    /// Notifications of stops and demotions precede the connection's stop or migration, unless it
    /// is known to be down. All others wait for its start.
    pub(super) fn order_remote_notifications(&mut self) {
        if !self.cluster.have_remote_nodes
            || mutant::active("SCHED-42/remove")
            || mutant::active("SCHED-42/weaken")
        {
            return;
        }
        let mut edges = Vec::new();
        for notification in self.drafts.iter().map(|draft| draft.action) {
            let action = &self.cluster.actions[notification];
            let node = action.node.filter(|_| action.task == Task::Notify);
            let Some(connection) = node.and_then(|node| self.cluster[node].connection) else {
                continue;
            };
            let is_early = matches!(action.notify_operation(), Task::Stop | Task::Demote);
            if is_early && !is_known_to_be_down(self.cluster, connection) {
                let ends = [Task::Stop, Task::MigrateTo]
                    .map(|task| scheduled_action(self.cluster, connection, &task));
                edges.extend(ends.into_iter().flatten().map(|end| (notification, end)));
            } else {
                edges.extend(
                    scheduled_action(self.cluster, connection, &Task::Start)
                        .map(|start| (start, notification)),
                );
            }
        }
        let drafts = self.drafts.iter().enumerate();
        let drafts_by_action: BTreeMap<ActionIdx, (usize, Route)> =
            drafts.map(|(idx, draft)| (draft.action, (idx, draft.route))).collect();
        for (first, then) in edges {
            let Some(((_, route), (idx, _))) =
                drafts_by_action.get(&first).zip(drafts_by_action.get(&then))
            else {
                continue;
            };
            if self.cluster.actions.order(first, then, OrderingFlags::ORDERED) {
                self.cluster.actions[then]
                    .before
                    .last_mut()
                    .into_iter()
                    .for_each(|it| it.in_graph = true);
                self.drafts[*idx].inputs.push((first, *route));
            }
        }
    }
}
