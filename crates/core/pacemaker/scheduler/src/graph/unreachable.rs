//! [SCHED-40] Removes the actions that wait for an input which is not in the graph.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionFlags, ActionIdx};

use super::GraphBuilder;

impl GraphBuilder<'_> {
    /// Removes each action that waits for an input outside the graph, directly or indirectly, and
    /// renumbers the synapses. Such an action would never run, so the tools must not predict it.
    pub(super) fn drop_unreachable_actions(&mut self) {
        let is_missing =
            |input: &ActionIdx| !self.cluster.actions[*input].is(ActionFlags::ADDED_TO_GRAPH);
        let edges = || {
            self.drafts.iter().flat_map(|it| it.inputs.iter().map(|(input, _)| (*input, it.action)))
        };
        let mut worklist: Vec<_> = edges().filter(|(input, _)| is_missing(input)).collect();
        if worklist.is_empty() || mutant::active("SCHED-40/remove") {
            return;
        }
        let mut dependents: BTreeMap<ActionIdx, Vec<ActionIdx>> = BTreeMap::new();
        edges().for_each(|(input, action)| dependents.entry(input).or_default().push(action));
        while let Some((input, idx)) = worklist.pop() {
            let reason = self.reason_for_missing(input);
            self.cluster.actions[idx]
                .flags
                .remove(ActionFlags::RUNNABLE | ActionFlags::ADDED_TO_GRAPH);
            self.cluster.actions[idx].set_reason(Some(&reason), false);
            self.dropped.push(idx);
            let next = dependents.remove(&idx).filter(|_| !mutant::active("SCHED-40/weaken"));
            worklist.extend(next.into_iter().flatten().map(|then| (idx, then)));
        }
        let all = std::mem::take(&mut self.drafts)
            .into_iter()
            .zip(std::mem::take(&mut self.graph.synapses));
        let kept = all.filter(|(draft, _)| {
            self.cluster.actions[draft.action].is(ActionFlags::ADDED_TO_GRAPH)
        });
        let (drafts, mut synapses): (Vec<_>, Vec<_>) = kept.unzip();
        synapses.iter_mut().zip(0..).for_each(|(synapse, id)| synapse.id = id);
        (self.drafts, self.graph.synapses) = (drafts, synapses);
    }

    /// A guest is fenced by the stop of its container, so the reason names that stop.
    fn reason_for_missing(&self, input: ActionIdx) -> String {
        let action = &self.cluster.actions[input];
        let target = action.node.filter(|_| action.task == Task::Stonith);
        match target.and_then(|node| self.cluster.guest_container(node)) {
            Some(container) => format!("unrunnable {} stop", self.cluster[container].id),
            None => format!("blocked {}", action.key),
        }
    }
}
