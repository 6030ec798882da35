//! Finds the action in progress that a resource waits for.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::interval::readable_interval;
use pcmk_types::{ExecStatus, Task};
use sched_model::history::{EntryId, RscHistory};
use sched_model::reasons::Cause;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, RscIdx};
use scheduler::Plan;

use crate::diagnosis::{Diagnosis, Subject};

/// An operation that an online node has begun, and that has no result yet.
#[derive(Clone, Copy, Debug)]
struct PendingAction {
    rsc: RscIdx,
    node: NodeIdx,
    entry: EntryId,
}

#[derive(Debug, Default)]
pub(crate) struct PendingActions {
    oldest: Option<PendingAction>,
    /// For each resource, its own pending action, or else the oldest one that it is ordered after.
    awaited: BTreeMap<RscIdx, PendingAction>,
}

impl Diagnosis {
    pub(crate) fn has_pending_action(&self, rsc: RscIdx) -> bool {
        self.pending_actions().awaited.get(&rsc).is_some_and(|it| it.rsc == rsc)
    }

    /// The cause for a resource that has a pending action, or whose planned change waits for one.
    pub(crate) fn awaited_action(&self, rsc: RscIdx) -> Option<Cause> {
        let (plan, all) = (&self.plan, self.pending_actions());
        let related = all.awaited.get(&rsc).copied();
        let pending = related
            .or(all.oldest)
            .filter(|it| it.rsc == rsc || self.is_changed(Subject::Resource(rsc)))?;
        let (entry, node) = (&plan.histories[pending.entry], &plan[pending.node].name);
        let task = if entry.is_probe() { "probe" } else { entry.task.as_ref()?.as_str() };
        let action = format!("the {task} of {} on {node}", plan[pending.rsc].id);
        // A file does not say when it was saved, unless it is a scheduler input.
        let has_clock = !self.cites_lines || plan.document.root().attr("execution-date").is_some();
        let began = entry.recorded_change().filter(|_| has_clock);
        let mut state = match began.and_then(|it| u32::try_from(plan.now.checked_sub(it)?).ok()) {
            Some(age_s @ 1..) => {
                format!("has been pending for {}", readable_interval(u64::from(age_s) * 1000))
            }
            _ => "is pending".to_owned(),
        };
        let timeout = pending
            .planned(plan)
            .find_map(|it| plan.actions[it].meta("timeout")?.parse::<u64>().ok());
        state.extend(timeout.map(|ms| format!(" (timeout {})", readable_interval(ms))));
        let text = match related {
            Some(_) if pending.rsc == rsc => format!("{action} {state}"),
            Some(_) => format!("it waits for {action}, which {state}"),
            None => format!("{action} {state}, and the next transition waits for the result"),
        };
        let remedy = format!(
            "Wait until {action} completes or times out, or find out on {node} whether the agent is slow \
             or a daemon is stuck."
        );
        Some(Cause::new("pending", text).with_history_origin(node, entry.id()?).with_remedy(remedy))
    }

    fn pending_actions(&self) -> &PendingActions {
        self.pending.get_or_init(|| PendingActions::of(&self.plan))
    }
}

impl PendingActions {
    fn of(plan: &Plan) -> Self {
        let mut all = Vec::new();
        for state in &plan.histories.states {
            let node = state.id.as_deref().and_then(|id| plan.find_node(id, state.name.as_deref()));
            if let Some(node) = node.filter(|node| plan[*node].online && !plan[*node].unclean) {
                all.extend(
                    state.resources.iter().filter_map(|it| PendingAction::of(plan, node, it)),
                );
            }
        }
        all.sort_by_key(|it| plan.histories[it.entry].recorded_change());
        let mut awaited: BTreeMap<_, _> = all.iter().rev().map(|it| (it.rsc, *it)).collect();
        let mut seen = BTreeSet::new();
        for pending in &all {
            let mut next: Vec<ActionIdx> = pending.planned(plan).collect();
            while let Some(first) = next.pop() {
                for then in plan.actions[first].after.iter().filter(|it| !it.relation.is_empty()) {
                    let action = &plan.actions[then.action];
                    if action.is(ActionFlags::ADDED_TO_GRAPH) && seen.insert(then.action) {
                        next.push(then.action);
                        if let Some(rsc) = action.rsc {
                            awaited.entry(rsc).or_insert(*pending);
                        }
                    }
                }
            }
        }
        Self { oldest: all.first().copied(), awaited }
    }
}

impl PendingAction {
    fn of(plan: &Plan, node: NodeIdx, history: &RscHistory) -> Option<Self> {
        let is_open = |id: &EntryId| plan.histories[*id].status == Some(ExecStatus::Pending);
        let entry = history.entries().filter(is_open).find(|id| {
            let entry = &plan.histories[*id];
            // The entry of a recurring operation can outlive it, and a claim is no action.
            let mut results = history.entries().filter(|it| !is_open(it));
            entry.interval_ms == 0
                && entry.claim().is_none()
                && entry.id().is_some_and(|id| !id.ends_with("_last_failure_0"))
                && results.all(|it| plan.histories[it].transition_key() != entry.transition_key())
        })?;
        let id = history.id.as_deref()?;
        let named = plan.names.get(id).iter().copied();
        let rsc = named.min_by_key(|it| {
            (plan[*it].pending_node != Some(node), !plan[*it].running_on.contains(&node))
        });
        Some(Self { rsc: rsc.or_else(|| plan.first_instances.get(id).copied())?, node, entry })
    }

    /// The actions of the plan that stand for this operation.
    fn planned(self, plan: &Plan) -> impl Iterator<Item = ActionIdx> {
        let task: Option<&Task> = plan.histories[self.entry].task.as_ref();
        plan[self.rsc].actions.iter().copied().filter(move |idx| {
            let action = &plan.actions[*idx];
            Some(&action.task) == task && action.node == Some(self.node) && !action.is_recurring()
        })
    }
}
