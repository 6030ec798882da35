//! [SCHED-41] Breaks the loops of a graph. No action in a loop would ever run.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, OrderingFlags};

use super::GraphBuilder;

/// The inputs that neither safety nor the configuration requires, the least important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Precaution {
    /// A notification on a remote node does not overlap with a change of its connection.
    SteadyConnection,
    /// A resource keeps running until the probes that might make its stop unnecessary are done.
    ProbeBeforeStop,
    /// A resource keeps running until its next node is connected.
    TargetBeforeStop,
    /// A node's stops free its capacity before its starts take it.
    FreeCapacity,
}

type Inputs = BTreeMap<ActionIdx, Vec<ActionIdx>>;

impl GraphBuilder<'_> {
    pub(super) fn break_loops(&mut self) {
        let mut stuck = self.stuck_actions();
        let mut candidates = Vec::new();
        for (then, inputs) in &stuck {
            let weighed =
                |first: &ActionIdx| Some((self.precaution(*first, *then)?, *first, *then));
            candidates.extend(inputs.iter().filter_map(weighed));
        }
        candidates.retain(|(precaution, ..)| {
            !mutant::active("SCHED-41/remove")
                && (*precaution == Precaution::ProbeBeforeStop
                    || !mutant::active("SCHED-41/weaken"))
        });
        candidates.sort_unstable();
        for (_, first, then) in candidates {
            if waits_for(&stuck, first, then) {
                stuck.entry(then).or_default().retain(|input| *input != first);
                self.remove_input(first, then);
            }
        }
    }

    /// The actions that are in a loop or wait for one, with their inputs.
    fn stuck_actions(&self) -> Inputs {
        let mut open_inputs = vec![0; self.cluster.actions.len()];
        let mut dependents = vec![Vec::new(); self.cluster.actions.len()];
        for draft in &self.drafts {
            open_inputs[draft.action.index()] = draft.inputs.len();
            draft.inputs.iter().for_each(|(input, _)| dependents[input.index()].push(draft.action));
        }
        let mut ready = Vec::from_iter((0..open_inputs.len()).filter(|idx| open_inputs[*idx] == 0));
        while let Some(idx) = ready.pop() {
            for then in &dependents[idx] {
                open_inputs[then.index()] -= 1;
                ready.extend((open_inputs[then.index()] == 0).then_some(then.index()));
            }
        }
        let stuck = self.drafts.iter().filter(|draft| open_inputs[draft.action.index()] > 0);
        stuck.map(|draft| (draft.action, draft.inputs.iter().map(|it| it.0).collect())).collect()
    }

    /// Classifies an edge. `None` if it must not be removed.
    fn precaution(&self, first: ActionIdx, then: ActionIdx) -> Option<Precaution> {
        let (one, two) = (&self.cluster.actions[first], &self.cluster.actions[then]);
        let [is_first_connection, is_then_connection] = [one, two]
            .map(|action| action.rsc.is_some_and(|rsc| self.cluster[rsc].is_remote_connection));
        let is_stop = matches!(two.task, Task::Stop | Task::Stopped | Task::Demote | Task::Demoted);
        let only_orders = || {
            two.before.iter().all(|it| it.action != first || it.relation == OrderingFlags::ORDERED)
        };
        let is_probe = one.task == Task::Monitor && !one.is_recurring();
        // The probe of a claim decides whether its own resource needs the stop.
        let verifies_claim = || one.rsc == two.rsc && self.claim_probes.contains(&first);
        if is_first_connection && two.task == Task::Notify
            || is_then_connection && one.task == Task::Notify
        {
            Some(Precaution::SteadyConnection)
        } else if is_probe && is_stop && !verifies_claim() {
            Some(Precaution::ProbeBeforeStop)
        } else if is_first_connection && one.task == Task::Start && is_stop && only_orders() {
            Some(Precaution::TargetBeforeStop)
        } else {
            one.task.is_load_stopped().then_some(Precaution::FreeCapacity)
        }
    }

    fn remove_input(&mut self, first: ActionIdx, then: ActionIdx) {
        for input in self.cluster.actions[then].before.iter_mut().filter(|it| it.action == first) {
            (input.relation, input.in_graph) = (OrderingFlags::empty(), false);
        }
        for draft in self.drafts.iter_mut().filter(|draft| draft.action == then) {
            draft.inputs.retain(|(input, _)| *input != first);
        }
    }
}

/// Whether `action` waits for `other`, directly or indirectly.
fn waits_for(inputs: &Inputs, action: ActionIdx, other: ActionIdx) -> bool {
    let (mut seen, mut open) = (BTreeSet::new(), vec![action]);
    while let Some(idx) = open.pop() {
        if idx == other {
            return true;
        }
        open.extend(inputs.get(&idx).into_iter().flatten().filter(|input| seen.insert(**input)));
    }
    false
}
