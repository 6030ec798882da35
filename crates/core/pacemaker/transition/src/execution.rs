//! Executes a transition graph: tracks the state of each synapse, and fires those that are ready.

mod failure;
mod ready;

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use pcmk_types::score::INFINITY;

use self::ready::ReadyQueues;
use crate::graph::{Action, ActionKind, Graph, SynapseInput};

/// The position of an action in its graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActionIndex {
    synapse: usize,
    action: usize,
}

/// Initiates actions on behalf of a [`GraphExecution`].
pub trait Executor {
    /// Whether an action may be initiated now. If not, a later pass asks again.
    fn allows(&mut self, execution: &GraphExecution, action: &Action) -> bool;

    /// Whether a node is at its job limit, so that none of its resource actions is allowed.
    fn is_full(&self, _node: &str) -> bool {
        false
    }

    /// Whether a ready action is initiated even after an abort. If not, its synapse is abandoned,
    /// and no later pass asks again.
    fn survives_abort(&self, action: &Action) -> bool {
        action.header.kind == ActionKind::Pseudo
    }

    /// Whether the next transition may begin while this action of an aborted one is in flight.
    fn may_outlast(&self, _action: &Action) -> bool {
        false
    }

    /// Whether an action of an earlier transition is in flight. Only an abort or a shutdown then ends
    /// this one.
    fn has_earlier_actions(&self) -> bool {
        false
    }

    fn initiate(&mut self, graph: &Graph, at: ActionIndex, action: &Action) -> InitiateOutcome;
}

/// The immediate result of initiating an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitiateOutcome {
    /// The action is in flight, and its result will be passed to [`GraphExecution::confirm`].
    Sent,
    /// The action has succeeded.
    Done,
    /// The action has failed, which aborts the transition.
    Failed,
    /// The action could not be initiated, which aborts the transition.
    Refused,
}

/// What the controller does after the transition, from the least to the most drastic. The
/// controller logs the names of the variants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum NextStep {
    /// Nothing further.
    #[default]
    Done,
    /// Stay idle until the next event.
    Wait,
    /// Calculate a new transition.
    Restart,
    /// Shut down.
    Shutdown,
}

/// The status of a transition after a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PassStatus {
    /// At least one synapse has fired.
    Active,
    /// No synapse has fired, but the transition waits for an action.
    Pending,
    /// The transition has ended, normally or after an abort.
    Complete,
    /// The transition has ended without an abort, but some synapses can never fire.
    Terminated,
}

/// The numbers of synapses in each state after a pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SynapseCounts {
    /// Confirmed before the pass.
    pub completed: usize,
    /// In flight.
    pub pending: usize,
    /// Fired in this pass.
    pub fired: usize,
    /// Failed, or ruled out by an abort or a failure.
    pub skipped: usize,
    /// Not fired yet.
    pub incomplete: usize,
}

/// A transition graph and the state of its execution.
#[derive(Clone, Debug)]
pub struct GraphExecution {
    graph: Graph,
    synapses: Vec<SynapseState>,
    actions: Vec<Vec<ActionState>>,
    /// The synapses that are still waiting for each action ID.
    waiters: BTreeMap<u32, Vec<usize>>,
    /// The position of each action ID.
    positions: BTreeMap<u32, ActionIndex>,
    /// The synapses that have not fired and whose inputs are all confirmed.
    ready: ReadyQueues,
    /// The synapses that were initiated and have neither completed nor failed.
    pending: BTreeSet<usize>,
    /// The ready synapses that an abort has ruled out. Later passes do not visit them again.
    abandoned: BTreeSet<usize>,
    confirmed_count: usize,
    failed_count: usize,
    batch_limit: i32,
    abort: AbortState,
    complete: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct SynapseState {
    /// The number of distinct inputs that are not confirmed.
    open_inputs: usize,
    /// Whether an action that precedes the synapse, directly or indirectly, has failed.
    follows_failure: bool,
    executed: bool,
    confirmed: bool,
    failed: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct ActionState {
    executed: bool,
    confirmed: bool,
    failed: bool,
}

#[derive(Clone, Debug, Default)]
struct AbortState {
    priority: i32,
    next: NextStep,
    reason: Option<String>,
}

impl GraphExecution {
    /// An execution in which no synapse has fired.
    pub fn new(graph: Graph) -> Self {
        let mut execution = Self {
            synapses: vec![SynapseState::default(); graph.synapses.len()],
            actions: graph
                .synapses
                .iter()
                .map(|synapse| vec![ActionState::default(); synapse.actions.len()])
                .collect(),
            waiters: BTreeMap::new(),
            positions: BTreeMap::new(),
            ready: ReadyQueues::new(&graph),
            pending: BTreeSet::new(),
            abandoned: BTreeSet::new(),
            confirmed_count: 0,
            failed_count: 0,
            batch_limit: graph.settings.batch_limit(),
            abort: AbortState::default(),
            complete: false,
            graph,
        };
        for (index, synapse) in execution.graph.synapses.iter().enumerate() {
            let inputs: BTreeSet<u32> = synapse.inputs.iter().map(SynapseInput::id).collect();
            execution.synapses[index].open_inputs = inputs.len();
            if inputs.is_empty() {
                execution.ready.insert(index);
            }
            for input in inputs {
                execution.waiters.entry(input).or_default().push(index);
            }
            for (action, entry) in synapse.actions.iter().enumerate() {
                let position = ActionIndex { synapse: index, action };
                execution.positions.entry(entry.header.id).or_insert(position);
            }
        }
        execution
    }

    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    pub fn action(&self, at: ActionIndex) -> &Action {
        &self.graph.synapses[at.synapse].actions[at.action]
    }

    /// Finds an action by its ID.
    pub fn find(&self, id: u32) -> Option<ActionIndex> {
        self.positions.get(&id).copied()
    }

    /// Whether an action was initiated and has no result yet.
    pub fn is_in_flight(&self, at: ActionIndex) -> bool {
        let state = self.actions[at.synapse][at.action];
        state.executed && !state.confirmed && !state.failed
    }

    /// Whether an action has a result, which may be a failure.
    pub fn is_confirmed(&self, at: ActionIndex) -> bool {
        self.actions[at.synapse][at.action].confirmed
    }

    pub fn is_failed(&self, at: ActionIndex) -> bool {
        self.actions[at.synapse][at.action].failed
    }

    /// Whether an action's synapse has neither completed nor failed.
    pub fn is_outstanding(&self, at: ActionIndex) -> bool {
        let state = self.synapses[at.synapse];
        !state.confirmed && !state.failed
    }

    /// Whether an action has inputs that are not confirmed.
    pub fn is_waiting(&self, at: ActionIndex) -> bool {
        self.synapses[at.synapse].open_inputs > 0
    }

    /// The priority of an action's synapse, as it is compared with an abort's.
    pub fn priority(&self, at: ActionIndex) -> i32 {
        failure::effective_priority(&self.graph.synapses[at.synapse])
    }

    /// All actions, in the order of the graph.
    pub fn actions(&self) -> impl Iterator<Item = (ActionIndex, &Action)> {
        (0..self.synapses.len()).flat_map(|synapse| self.actions_of(synapse))
    }

    /// The actions that were initiated and have not completed.
    pub fn pending_actions(&self) -> impl Iterator<Item = &Action> {
        let all = self.pending.iter().flat_map(|synapse| self.actions_of(*synapse));
        all.filter(|(at, _)| self.is_in_flight(*at)).map(|(_, action)| action)
    }

    fn actions_of(&self, synapse: usize) -> impl Iterator<Item = (ActionIndex, &Action)> {
        let actions = self.graph.synapses[synapse].actions.iter().enumerate();
        actions.map(move |(action, entry)| (ActionIndex { synapse, action }, entry))
    }

    /// Replaces the graph's `batch-limit`, the maximum number of synapses in flight. A value below
    /// 1 means no limit.
    pub fn set_batch_limit(&mut self, limit: i32) {
        self.batch_limit = limit;
    }

    /// Whether a pass has found that the transition has ended.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// The highest priority of any abort. Synapses with a lower priority do not fire.
    pub fn abort_priority(&self) -> i32 {
        self.abort.priority
    }

    /// The step after the transition, and the reason for the abort with the highest priority.
    pub fn next_step(&self) -> (NextStep, Option<&str>) {
        (self.abort.next, self.abort.reason.as_deref())
    }

    /// [TRANS-14] Aborts the synapses with a lower priority. Of several aborts, the highest
    /// priority and the most drastic next step apply. Returns whether this one changed either.
    pub fn abort(&mut self, priority: i32, next: NextStep, reason: &str) -> bool {
        let higher = priority > self.abort.priority;
        if higher {
            self.abort.priority = priority;
            self.abort.reason = Some(reason.to_string());
        }
        let further = next > self.abort.next;
        self.abort.next = self.abort.next.max(next);
        higher || further
    }

    /// Records an action's result. Only pseudo-events and post-notifications can follow a failure.
    pub fn confirm(&mut self, at: ActionIndex, failed: bool) {
        let state = &mut self.actions[at.synapse][at.action];
        state.confirmed = true;
        state.failed |= failed;
        self.propagate_result(at);
    }

    /// [TRANS-17] Fails the unconfirmed actions, except for fencing, that run on a lost node or are
    /// routed through it. If there are any, the transition is aborted. Returns those actions.
    ///
    /// `lost_id` is the node's ID, and `node_id_of` maps a router node's name to its ID.
    pub fn fail_actions_on(
        &mut self,
        lost_id: &str,
        node_id_of: impl Fn(&str) -> Option<String>,
    ) -> Vec<ActionIndex> {
        self.fail_actions_on_except(lost_id, None, node_id_of)
    }

    /// As [`GraphExecution::fail_actions_on`], but spares the action `shutdown`, which the lost
    /// node is completing by leaving the cluster.
    pub fn fail_actions_on_except(
        &mut self,
        lost_id: &str,
        shutdown: Option<ActionIndex>,
        node_id_of: impl Fn(&str) -> Option<String>,
    ) -> Vec<ActionIndex> {
        if self.complete {
            return Vec::new();
        }
        let mut failed = Vec::new();
        for synapse in 0..self.graph.synapses.len() {
            let state = self.synapses[synapse];
            if state.confirmed || state.failed {
                continue;
            }
            for action in 0..self.actions[synapse].len() {
                let at = ActionIndex { synapse, action };
                let is_open = !self.actions[synapse][action].confirmed && shutdown != Some(at);
                if is_open && self.depends_on_node(at, lost_id, &node_id_of) {
                    self.actions[synapse][action].failed = true;
                    self.fail_synapse(synapse);
                    self.propagate_result(at);
                    failed.push(at);
                }
            }
        }
        if !failed.is_empty() {
            self.abort(INFINITY, NextStep::Restart, "Node failure");
        }
        failed
    }

    /// [TRANS-12] Fires the ready synapses in graph order. An action that completes immediately
    /// lets later synapses fire in the same pass.
    pub fn run_pass(&mut self, executor: &mut impl Executor) -> (PassStatus, SynapseCounts) {
        let mut counts = SynapseCounts {
            completed: self.confirmed_count,
            pending: self.pending.len(),
            skipped: self.failed_count,
            ..SynapseCounts::default()
        };
        let mut refused = 0;
        let mut from = 0;
        self.ready.resume_all();
        while let Some(mut synapse) = self.ready.next(from, |node| executor.is_full(node)) {
            let limit = usize::try_from(self.batch_limit).unwrap_or(0);
            if limit > 0 && counts.pending >= limit {
                let Some(fencing) = self.ready.next_fencing(from) else { break };
                synapse = fencing;
            }
            from = synapse + 1;
            if !self.may_fire(synapse, executor) {
                continue;
            }
            match self.fire(synapse, executor) {
                true => counts.fired += 1,
                false => refused += 1,
            }
            counts.pending += usize::from(!self.synapses[synapse].confirmed);
        }
        counts.skipped += self.abandoned.len();
        let started = self.confirmed_count + self.failed_count + self.pending.len();
        counts.incomplete = refused + self.synapses.len() - started;
        (self.conclude_pass(counts, executor), counts)
    }

    /// Undoes the initiation of an action, so that a later pass fires it again. Returns false and
    /// changes nothing unless the action is in flight and alone in its synapse.
    pub fn undo_initiation(&mut self, at: ActionIndex) -> bool {
        let applies = self.is_in_flight(at) && self.actions[at.synapse].len() == 1;
        if applies {
            self.actions[at.synapse][at.action].executed = false;
            self.synapses[at.synapse].executed = false;
            self.pending.remove(&at.synapse);
            self.ready.insert(at.synapse);
        }
        applies
    }

    /// [TRANS-16] Derives the status from the counts of a pass, and records the transition's end.
    fn conclude_pass(&mut self, counts: SynapseCounts, executor: &impl Executor) -> PassStatus {
        if counts.fired > 0 {
            return PassStatus::Active;
        }
        let is_aborted = self.abort.priority > 0;
        let waits = if is_aborted && self.abort.next == NextStep::Restart {
            self.pending_actions().any(|action| !executor.may_outlast(action))
        } else {
            let may_end = is_aborted || self.abort.next == NextStep::Shutdown;
            counts.pending > 0 || !may_end && executor.has_earlier_actions()
        };
        if waits {
            return PassStatus::Pending;
        }
        self.complete = true;
        if counts.incomplete > 0 && !is_aborted {
            PassStatus::Terminated
        } else {
            PassStatus::Complete
        }
    }

    /// Whether a ready synapse may fire in this pass. One that an abort or a failure rules out is
    /// abandoned for good.
    fn may_fire(&mut self, synapse: usize, executor: &mut impl Executor) -> bool {
        let Some(candidate) = self.graph.synapses.get(synapse) else { return false };
        let is_blocked = self.synapses[synapse].follows_failure && !failure::may_follow(candidate);
        let is_aborted = failure::effective_priority(candidate) < self.abort.priority;
        for action in &candidate.actions {
            if is_blocked || (is_aborted && !executor.survives_abort(action)) {
                self.ready.remove(synapse);
                self.abandoned.insert(synapse);
                return false;
            }
            if !executor.allows(self, action) {
                return false;
            }
        }
        true
    }

    /// Initiates the actions of a synapse. Returns false if the executor refused one.
    fn fire(&mut self, synapse: usize, executor: &mut impl Executor) -> bool {
        let state = &mut self.synapses[synapse];
        debug_assert_eq!(state.open_inputs, 0, "[TRANS-10] a synapse waits for all its inputs");
        debug_assert!(!state.executed && !state.failed, "[TRANS-10] a synapse fires only once");
        state.executed = true;
        self.ready.remove(synapse);
        self.pending.insert(synapse);
        for action in 0..self.actions[synapse].len() {
            let at = ActionIndex { synapse, action };
            self.actions[synapse][action].executed = true;
            match executor.initiate(&self.graph, at, self.action(at)) {
                InitiateOutcome::Sent => {}
                InitiateOutcome::Done => self.confirm(at, false),
                InitiateOutcome::Failed => {
                    self.abort.priority = self.abort.priority.max(INFINITY);
                    self.confirm(at, true);
                }
                InitiateOutcome::Refused => {
                    let state = &mut self.actions[synapse][action];
                    (state.confirmed, state.failed) = (true, true);
                    self.complete_synapse(synapse);
                    self.abort.priority = self.abort.priority.max(INFINITY);
                    return false;
                }
            }
        }
        self.confirm_synapse(synapse);
        true
    }

    /// Propagates an action's result to the synapses that wait for it, and to its own synapse.
    fn propagate_result(&mut self, at: ActionIndex) {
        let id = self.action(at).header.id;
        let failed = self.actions[at.synapse][at.action].failed;
        let follows_failure = failed || self.synapses[at.synapse].follows_failure;
        if let Some(mut waiting) = self.waiters.remove(&id) {
            waiting.retain(|synapse| {
                self.synapses[*synapse].follows_failure |= follows_failure;
                // [TRANS-11] A failed action satisfies only the inputs of harmless synapses with
                // infinite priority. The others never fire.
                let is_satisfied = !failed
                    || failure::satisfies_input(self.action(at), &self.graph.synapses[*synapse]);
                if is_satisfied {
                    self.input_confirmed(*synapse);
                }
                !is_satisfied
            });
            if !waiting.is_empty() {
                self.waiters.insert(id, waiting);
            }
        }
        if self.synapses[at.synapse].executed {
            self.confirm_synapse(at.synapse);
        }
    }

    /// Counts one input of a synapse as confirmed. The synapse becomes ready after the last one.
    fn input_confirmed(&mut self, synapse: usize) {
        let state = &mut self.synapses[synapse];
        if state.executed || state.confirmed || state.failed {
            return;
        }
        debug_assert!(state.open_inputs > 0, "each input is confirmed only once");
        state.open_inputs = state.open_inputs.saturating_sub(1);
        if state.open_inputs == 0 {
            self.ready.insert(synapse);
        }
    }

    fn confirm_synapse(&mut self, synapse: usize) {
        let all = self.actions[synapse].iter().all(|action| action.confirmed);
        if all && !self.synapses[synapse].failed {
            self.complete_synapse(synapse);
        }
    }

    fn complete_synapse(&mut self, synapse: usize) {
        self.confirmed_count += usize::from(!self.synapses[synapse].confirmed);
        self.synapses[synapse].confirmed = true;
        self.pending.remove(&synapse);
    }

    fn fail_synapse(&mut self, synapse: usize) {
        self.failed_count += usize::from(!self.synapses[synapse].failed);
        self.synapses[synapse].failed = true;
        self.ready.remove(synapse);
        self.abandoned.remove(&synapse);
        self.pending.remove(&synapse);
    }

    /// Whether an action cannot complete without the node that has this ID.
    fn depends_on_node(
        &self,
        at: ActionIndex,
        node: &str,
        node_id_of: impl Fn(&str) -> Option<String>,
    ) -> bool {
        let header = &self.action(at).header;
        let is = |id: &str| id.eq_ignore_ascii_case(node);
        let on = header.node.as_ref().is_some_and(|target| is(&target.uuid));
        match header.kind {
            ActionKind::Pseudo => false,
            ActionKind::Cluster if header.operation.eq_ignore_case(&Task::Stonith) => false,
            ActionKind::Cluster | ActionKind::Resource => {
                let router = header.router.as_deref().and_then(node_id_of);
                on || router.is_some_and(|id| is(&id))
            }
        }
    }

    /// The name of a synapse's state, for the log.
    pub(crate) fn synapse_state(&self, synapse: usize) -> &'static str {
        let state = self.synapses[synapse];
        if state.failed {
            "Failed"
        } else if state.confirmed {
            "Completed"
        } else if state.executed {
            "In-flight"
        } else if state.open_inputs == 0 {
            "Ready"
        } else {
            "Pending"
        }
    }

    pub(crate) fn has_fired(&self, synapse: usize) -> bool {
        self.synapses[synapse].executed
    }

    /// Whether a synapse still waits for an action.
    pub(crate) fn waits_for(&self, synapse: usize, id: u32) -> bool {
        self.waiters.get(&id).is_some_and(|waiting| waiting.contains(&synapse))
    }
}

impl SynapseInput {
    pub fn id(&self) -> u32 {
        match self {
            Self::Action(id) => *id,
            Self::Inline(header) => header.id,
        }
    }
}

#[cfg(test)]
mod tests;
