//! [SCHED-41] Breaks the loops of a graph. No action in a loop would ever run.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{ActionIdx, NodeIdx, OrderingFlags};

use super::GraphBuilder;
use crate::common::remote::is_known_to_be_down;

/// The kinds of edges that may be removed to break a loop, the least important first. Safety
/// requires none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Precaution {
    /// A notification on a remote node does not overlap with a change of its connection.
    SteadyConnection,
    /// A resource keeps running until the probes that might make its stop unnecessary are done.
    ProbeBeforeStop,
    /// An owed notification waits for the probe of its instance.
    ProbeBeforeNotification,
    /// A resource keeps running until the remote node that it moves to is connected.
    TargetBeforeStop,
    /// The dependents of a connection stop before it, although it has already failed.
    DependentsBeforeFailedConnection,
    /// A node's stops free its capacity before its starts take it.
    FreeCapacity,
    /// A stop or demotion on a remote node waits for the recovery of its failed connection.
    ReconnectBeforeStop,
}

type Inputs = BTreeMap<ActionIdx, Vec<ActionIdx>>;

impl GraphBuilder<'_> {
    pub(super) fn break_loops(&mut self) {
        let mut stuck = self.stuck_actions();
        let mut candidates = Vec::new();
        for (then, inputs) in &stuck {
            let candidate =
                |first: &ActionIdx| Some((self.precaution(*first, *then)?, *first, *then));
            candidates.extend(inputs.iter().filter_map(candidate));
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
        let mut unmet_inputs = vec![0; self.cluster.actions.len()];
        let mut dependents = vec![Vec::new(); self.cluster.actions.len()];
        for draft in &self.drafts {
            unmet_inputs[draft.action.index()] = draft.inputs.len();
            draft.inputs.iter().for_each(|(input, _)| dependents[input.index()].push(draft.action));
        }
        let mut ready =
            Vec::from_iter((0..unmet_inputs.len()).filter(|idx| unmet_inputs[*idx] == 0));
        while let Some(idx) = ready.pop() {
            for then in &dependents[idx] {
                unmet_inputs[then.index()] -= 1;
                ready.extend((unmet_inputs[then.index()] == 0).then_some(then.index()));
            }
        }
        let stuck = self.drafts.iter().filter(|draft| unmet_inputs[draft.action.index()] > 0);
        stuck.map(|draft| (draft.action, draft.inputs.iter().map(|it| it.0).collect())).collect()
    }

    /// Classifies an edge. `None` if it must not be removed.
    fn precaution(&self, first: ActionIdx, then: ActionIdx) -> Option<Precaution> {
        let (first_action, then_action) =
            (&self.cluster.actions[first], &self.cluster.actions[then]);
        let [is_first_connection, is_then_connection] = [first_action, then_action]
            .map(|action| action.rsc.is_some_and(|rsc| self.cluster[rsc].is_remote_connection));
        let [follows_stop, is_stop] = [first_action, then_action].map(|action| {
            matches!(action.task, Task::Stop | Task::Stopped | Task::Demote | Task::Demoted)
        });
        let only_orders = || {
            then_action
                .before
                .iter()
                .all(|it| it.action != first || it.relation == OrderingFlags::ORDERED)
        };
        let is_probe = first_action.task == Task::Monitor && !first_action.is_recurring();
        // The probe of a claim decides whether its own resource needs the stop.
        let verifies_claim =
            || first_action.rsc == then_action.rsc && self.claim_probes.contains(&first);
        if is_first_connection && then_action.task == Task::Notify
            || is_then_connection && first_action.task == Task::Notify
        {
            Some(Precaution::SteadyConnection)
        } else if is_probe && matches!(then_action.task, Task::Notify | Task::Notified) {
            Some(Precaution::ProbeBeforeNotification)
        } else if is_probe && is_stop && !verifies_claim() {
            Some(Precaution::ProbeBeforeStop)
        } else if is_first_connection
            && first_action.task == Task::Start
            && is_stop
            && only_orders()
        {
            Some(Precaution::TargetBeforeStop)
        } else if follows_stop && self.recovered_node(then, &Task::Stop).is_some() {
            Some(Precaution::DependentsBeforeFailedConnection)
        } else if is_stop
            && self
                .recovered_node(first, &Task::Start)
                .is_some_and(|it| then_action.node == Some(it))
        {
            Some(Precaution::ReconnectBeforeStop)
        } else {
            first_action.task.is_load_stopped().then_some(Precaution::FreeCapacity)
        }
    }

    /// [SCHED-42] The remote node, if `action` is this task of its failed connection and fencing is
    /// disabled.
    fn recovered_node(&self, action: ActionIdx, task: &Task) -> Option<NodeIdx> {
        let action = &self.cluster.actions[action];
        let rsc = action.rsc.filter(|rsc| self.cluster[*rsc].is_remote_connection)?;
        let node = self.cluster.node_named(&self.cluster[rsc].id)?;
        let is_recovered = action.task == *task
            && !self.cluster.options.fencing_enabled
            && self.cluster.is_remote_node(node)
            && is_known_to_be_down(self.cluster, rsc);
        is_recovered.then_some(node)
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
    let (mut seen, mut worklist) = (BTreeSet::new(), vec![action]);
    while let Some(idx) = worklist.pop() {
        if idx == other {
            return true;
        }
        worklist
            .extend(inputs.get(&idx).into_iter().flatten().filter(|input| seen.insert(**input)));
    }
    false
}
