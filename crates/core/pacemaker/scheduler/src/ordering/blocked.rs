//! Blocks the actions that depend on an unrunnable start or promotion.

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, Role, RscIdx};

use super::Orderer;
use crate::common::graph_filter::belongs_in_graph;
use crate::constraints::ColocationLists;

/// Identifies a search for dependents to block. Each member of a group or clone would repeat the
/// same search, so the last search is remembered and its repetitions are skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlockingSearch {
    primary: RscIdx,
    starts: bool,
    /// The number of actions, and the number of recorded changes to them, before the search.
    version: (usize, usize),
}

/// [SCHED-140] Blocks the completion of a bundle's promotion if that of its primitive is blocked.
/// The flags that the bundle derives from its replicas can miss that, because the optional promotion
/// of any replica makes them runnable.
pub(super) fn block_promoted_bundles(cluster: &mut Cluster) {
    for bundle in cluster.top_level.clone() {
        let promoted = |rsc| cluster.latest_action(rsc, &Task::Promoted, None);
        let Some(inner) = cluster.bundled_resource(bundle).and_then(promoted) else { continue };
        let is_blocked =
            !cluster.actions[inner].flags.intersects(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL);
        if let Some(own) = promoted(bundle).filter(|_| is_blocked) {
            cluster.actions.set_flag(own, ActionFlags::RUNNABLE, false);
        }
    }
}

impl Orderer<'_> {
    /// If this start or promotion is unrunnable, blocks the mandatory colocation dependents of its
    /// top-level resource. A group or clone blocks them only if all of its children are blocked.
    pub(super) fn block_colocation_dependents(&mut self, idx: ActionIdx) {
        let action = &self.cluster.actions[idx];
        let starts = action.task == Task::Start;
        if action.is(ActionFlags::RUNNABLE) || (!starts && action.task != Task::Promote) {
            return;
        }
        let (Some(reason), task) = (action.rsc, action.task.clone()) else {
            return;
        };
        let outer = self.cluster.uber_parent(reason);
        let rsc = self.cluster[outer].parent.unwrap_or(outer);
        let version = (self.cluster.actions.len(), self.cluster.actions.changes().len());
        let blocking = BlockingSearch { primary: rsc, starts, version };
        if self.cluster.actions.tracks_changes()
            && self.last_blocking.replace(blocking) == Some(blocking)
        {
            return;
        }
        let is_unblocked = |child: &RscIdx| {
            let found = self.cluster.latest_action(*child, &task, None);
            found.is_none_or(|found| self.cluster.actions[found].is(ActionFlags::RUNNABLE))
                || starts && self.is_running_group(*child)
        };
        if self.cluster[rsc].children.iter().any(is_unblocked) {
            return;
        }
        for index in ColocationLists::new(self.cluster, self.colocations).with_this(rsc) {
            let colocation = &self.colocations[index];
            if colocation.score < INFINITY || (!starts && colocation.primary_role != Role::Promoted)
            {
                continue;
            }
            let promotes = colocation.dependent_role == Role::Promoted;
            let blocked = if promotes { Task::Promote } else { Task::Start };
            self.block_task(colocation.dependent, &blocked, reason);
        }
    }

    /// [SCHED-101] Whether the members of a cloned group keep running. A one-way order can block
    /// the group's start without affecting them.
    fn is_running_group(&self, rsc: RscIdx) -> bool {
        let keeps_running = |member: &RscIdx| {
            let start = self.cluster.latest_action(*member, &Task::Start, None);
            let flags = ActionFlags::RUNNABLE | ActionFlags::OPTIONAL;
            start.is_some_and(|it| self.cluster.actions[it].flags.contains(flags))
        };
        let members = &self.cluster[rsc].children;
        self.cluster.verdict.is_planned && !members.is_empty() && members.iter().all(keeps_running)
    }

    /// [SCHED-34] Blocks what follows a start or promotion that was found to be unrunnable only
    /// after its successors had been evaluated.
    pub(super) fn block_ordered_after(&mut self) {
        let blocks = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS | OrderingFlags::ASYMMETRIC;
        let mut worklist: Vec<ActionIdx> = self.cluster.actions.latest_first().collect();
        while let Some(first) = worklist.pop() {
            let action = &self.cluster.actions[first];
            if action
                .flags
                .intersects(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL | ActionFlags::PSEUDO)
                || !matches!(action.task, Task::Start | Task::Promote)
                || mutant::active("SCHED-34/remove")
            {
                continue;
            }
            for then in action.after.clone() {
                let is_missed = mutant::active("SCHED-34/weaken")
                    && self.cluster.actions[then.action].is_recurring();
                if then.relation.intersects(blocks)
                    && belongs_in_graph(self.cluster, then.action)
                    && !is_missed
                {
                    self.update_for_orderings(then.action);
                    worklist.extend(
                        Some(then.action).filter(|it| !belongs_in_graph(self.cluster, *it)),
                    );
                }
            }
        }
    }

    /// Makes a task of a resource and its children unrunnable because of a colocation with
    /// `reason`.
    fn block_task(&mut self, rsc: RscIdx, task: &Task, reason: RscIdx) {
        for idx in self.cluster[rsc].actions.iter().rev().copied().collect::<Vec<_>>() {
            let action = &self.cluster.actions[idx];
            if action.is(ActionFlags::RUNNABLE) && action.task == *task {
                let text = format!("colocation with {}", self.cluster[reason].id);
                let action = &mut self.cluster.actions[idx];
                action.flags.remove(ActionFlags::RUNNABLE);
                action.set_reason(Some(&text), false);
                self.block_colocation_dependents(idx);
                self.update_for_orderings(idx);
            }
        }
        for child in self.cluster[rsc].children.clone() {
            self.block_task(child, task, reason);
        }
    }
}
