//! The walk over a graph: what is begun when.

mod failure;
mod ready;

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use pcmk_types::score::INFINITY;

use self::ready::ReadyQueues;
use crate::graph::{Action, Graph, Input, Kind};

/// An action by its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActionIx {
    synapse: usize,
    action: usize,
}

/// What carries actions out.
pub trait Executor {
    /// Whether an action may begin now; asked again in a later pass.
    fn allows(&mut self, walk: &Walk, action: &Action) -> bool;

    /// Whether a node is at its job limit, so that none of its resource actions is allowed.
    fn is_full(&self, _node: &str) -> bool {
        false
    }

    /// Whether an action that is ready is initiated even after an abort. A refusal is final.
    fn survives_abort(&self, action: &Action) -> bool {
        action.header.kind == Kind::Pseudo
    }

    /// Begins an action.
    fn initiate(&mut self, graph: &Graph, at: ActionIx, action: &Action) -> Initiated;
}

/// What became of beginning an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initiated {
    /// It is under way; [`Walk::confirm`] will say how it ended.
    Sent,
    /// It is done.
    Done,
    /// It is done and failed, which aborts the transition.
    Failed,
    /// It cannot even be begun, which aborts the transition.
    Refused,
}

/// What follows when the walk has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Next {
    /// Nothing.
    #[default]
    Done,
    /// Waiting for more to change.
    Wait,
    /// Another transition.
    Restart,
    /// Shutting down.
    Shutdown,
}

/// How a walk stands after a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pass {
    /// Something was begun.
    Active,
    /// Nothing was begun, but something is under way.
    Pending,
    /// It has ended, with all that it had to do or by an abort.
    Complete,
    /// Something was left that nothing leads to.
    Terminated,
}

/// Synapses by how they stand after a pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Confirmed before the pass.
    pub completed: usize,
    /// Under way.
    pub pending: usize,
    /// Begun in the pass.
    pub fired: usize,
    /// Failed, or below the priority of the abort.
    pub skipped: usize,
    /// Not begun.
    pub incomplete: usize,
}

/// A graph with how far it has come.
#[derive(Clone, Debug)]
pub struct Walk {
    graph: Graph,
    synapses: Vec<SynapseState>,
    actions: Vec<Vec<ActionState>>,
    /// Which synapses still wait for an action.
    waiters: BTreeMap<u32, Vec<usize>>,
    /// Where the actions are.
    places: BTreeMap<u32, ActionIx>,
    /// Not begun, and waiting for nothing.
    ready: ReadyQueues,
    /// The synapses that were initiated and have neither completed nor failed.
    pending: BTreeSet<usize>,
    /// The ready synapses that an abort has ruled out. Later passes do not visit them again.
    abandoned: BTreeSet<usize>,
    confirmed_count: usize,
    failed_count: usize,
    batch_limit: i32,
    abort: Abort,
    complete: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct SynapseState {
    /// How many different inputs are not confirmed.
    waits_for: usize,
    /// An input has failed, or follows a failure itself.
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
struct Abort {
    priority: i32,
    next: Next,
    reason: Option<String>,
}

impl Walk {
    /// At the beginning.
    pub fn new(graph: Graph) -> Self {
        let mut walk = Self {
            synapses: vec![SynapseState::default(); graph.synapses.len()],
            actions: graph
                .synapses
                .iter()
                .map(|synapse| vec![ActionState::default(); synapse.actions.len()])
                .collect(),
            waiters: BTreeMap::new(),
            places: BTreeMap::new(),
            ready: ReadyQueues::new(&graph),
            pending: BTreeSet::new(),
            abandoned: BTreeSet::new(),
            confirmed_count: 0,
            failed_count: 0,
            batch_limit: graph.settings.batch_limit(),
            abort: Abort::default(),
            complete: false,
            graph,
        };
        for (index, synapse) in walk.graph.synapses.iter().enumerate() {
            let inputs: BTreeSet<u32> = synapse.inputs.iter().map(Input::id).collect();
            walk.synapses[index].waits_for = inputs.len();
            if inputs.is_empty() {
                walk.ready.insert(index);
            }
            for input in inputs {
                walk.waiters.entry(input).or_default().push(index);
            }
            for (action, of) in synapse.actions.iter().enumerate() {
                let place = ActionIx { synapse: index, action };
                walk.places.entry(of.header.id).or_insert(place);
            }
        }
        walk
    }

    /// The graph.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// An action.
    pub fn action(&self, at: ActionIx) -> &Action {
        &self.graph.synapses[at.synapse].actions[at.action]
    }

    /// Where the action of a number is.
    pub fn find(&self, id: u32) -> Option<ActionIx> {
        self.places.get(&id).copied()
    }

    /// Whether an action was begun and has not ended.
    pub fn is_under_way(&self, at: ActionIx) -> bool {
        let state = self.actions[at.synapse][at.action];
        state.executed && !state.confirmed && !state.failed
    }

    /// Whether an action has ended.
    pub fn is_confirmed(&self, at: ActionIx) -> bool {
        self.actions[at.synapse][at.action].confirmed
    }

    /// Whether an action has failed.
    pub fn is_failed(&self, at: ActionIx) -> bool {
        self.actions[at.synapse][at.action].failed
    }

    /// Whether an action's synapse has neither completed nor failed.
    pub fn is_outstanding(&self, at: ActionIx) -> bool {
        let state = self.synapses[at.synapse];
        !state.confirmed && !state.failed
    }

    /// Whether an action has inputs that are not confirmed.
    pub fn is_waiting(&self, at: ActionIx) -> bool {
        self.synapses[at.synapse].waits_for > 0
    }

    /// The priority of an action's synapse, as it is compared with an abort's.
    pub fn priority(&self, at: ActionIx) -> i32 {
        failure::effective_priority(&self.graph.synapses[at.synapse])
    }

    /// All actions, in the order of the graph.
    pub fn actions(&self) -> impl Iterator<Item = (ActionIx, &Action)> {
        (0..self.synapses.len()).flat_map(|synapse| self.actions_of(synapse))
    }

    /// The actions that were initiated and have not completed.
    pub fn pending_actions(&self) -> impl Iterator<Item = &Action> {
        let all = self.pending.iter().flat_map(|synapse| self.actions_of(*synapse));
        all.filter(|(at, _)| self.is_under_way(*at)).map(|(_, action)| action)
    }

    fn actions_of(&self, synapse: usize) -> impl Iterator<Item = (ActionIx, &Action)> {
        let actions = self.graph.synapses[synapse].actions.iter().enumerate();
        actions.map(move |(action, of)| (ActionIx { synapse, action }, of))
    }

    /// How many synapses may be under way at once; no limit below 1. From the
    /// graph, until the executor says otherwise.
    pub fn limit_batch(&mut self, limit: i32) {
        self.batch_limit = limit;
    }

    /// Whether the last pass was the last.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// What is below this priority is not begun any more.
    pub fn abort_priority(&self) -> i32 {
        self.abort.priority
    }

    /// What follows the end, and why.
    pub fn next(&self) -> (Next, Option<&str>) {
        (self.abort.next, self.abort.reason.as_deref())
    }

    /// Aborts what has a lower priority. Of several aborts the highest priority
    /// and the furthest next step count. Tells whether this one changed anything.
    pub fn abort(&mut self, priority: i32, next: Next, reason: &str) -> bool {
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
    pub fn confirm(&mut self, at: ActionIx, failed: bool) {
        let state = &mut self.actions[at.synapse][at.action];
        state.confirmed = true;
        state.failed |= failed;
        self.update(at);
    }

    /// What is still to be done on a node that is gone fails, but for fencing.
    /// `through` tells the id of the cluster node of a name. Aborts the walk where
    /// there was something, and returns it.
    pub fn fail_on(
        &mut self,
        gone: &str,
        through: impl Fn(&str) -> Option<String>,
    ) -> Vec<ActionIx> {
        self.fail_on_except(gone, None, through)
    }

    /// As [`Walk::fail_on`], for a node that is completing the `shutdown` action.
    pub fn fail_on_except(
        &mut self,
        gone: &str,
        shutdown: Option<ActionIx>,
        through: impl Fn(&str) -> Option<String>,
    ) -> Vec<ActionIx> {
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
                let at = ActionIx { synapse, action };
                let is_open = !self.actions[synapse][action].confirmed && shutdown != Some(at);
                if is_open && self.needs(at, gone, &through) {
                    self.actions[synapse][action].failed = true;
                    self.fail_synapse(synapse);
                    self.update(at);
                    failed.push(at);
                }
            }
        }
        if !failed.is_empty() {
            self.abort(INFINITY, Next::Restart, "Node failure");
        }
        failed
    }

    /// Begins what can be begun, in the order of the synapses. What is done at
    /// once lets later ones begin in the same pass.
    pub fn pass(&mut self, executor: &mut impl Executor) -> (Pass, Progress) {
        let mut progress = Progress {
            completed: self.confirmed_count,
            pending: self.pending.len(),
            skipped: self.failed_count,
            ..Progress::default()
        };
        let mut refused = 0;
        let mut from = 0;
        self.ready.resume_all();
        while let Some(synapse) = self.ready.next(from, |node| executor.is_full(node)) {
            let limit = usize::try_from(self.batch_limit).unwrap_or(0);
            if limit > 0 && progress.pending >= limit {
                break;
            }
            from = synapse + 1;
            if !self.may_fire(synapse, executor) {
                continue;
            }
            match self.fire(synapse, executor) {
                true => progress.fired += 1,
                false => refused += 1,
            }
            progress.pending += usize::from(!self.synapses[synapse].confirmed);
        }
        progress.skipped += self.abandoned.len();
        let begun = self.confirmed_count + self.failed_count + self.pending.len();
        progress.incomplete = refused + self.synapses.len() - begun;
        (self.judge(progress), progress)
    }

    /// Undoes the initiation of a pending action that is alone in its synapse. Returns whether it was one.
    pub fn take_back(&mut self, at: ActionIx) -> bool {
        let applies = self.is_under_way(at) && self.actions[at.synapse].len() == 1;
        if applies {
            self.actions[at.synapse][at.action].executed = false;
            self.synapses[at.synapse].executed = false;
            self.pending.remove(&at.synapse);
            self.ready.insert(at.synapse);
        }
        applies
    }

    fn judge(&mut self, progress: Progress) -> Pass {
        if progress.fired > 0 {
            return Pass::Active;
        }
        if progress.pending > 0 {
            return Pass::Pending;
        }
        self.complete = true;
        if progress.incomplete > 0 && self.abort.priority <= 0 {
            Pass::Terminated
        } else {
            Pass::Complete
        }
    }

    fn may_fire(&mut self, synapse: usize, executor: &mut impl Executor) -> bool {
        let Some(of) = self.graph.synapses.get(synapse) else { return false };
        let is_blocked = self.synapses[synapse].follows_failure && !failure::may_follow(of);
        let is_aborted = failure::effective_priority(of) < self.abort.priority;
        for action in &of.actions {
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

    /// Begins the actions of a synapse; tells whether all could be.
    fn fire(&mut self, synapse: usize, executor: &mut impl Executor) -> bool {
        self.synapses[synapse].executed = true;
        self.ready.remove(synapse);
        self.pending.insert(synapse);
        for action in 0..self.actions[synapse].len() {
            let at = ActionIx { synapse, action };
            self.actions[synapse][action].executed = true;
            match executor.initiate(&self.graph, at, self.action(at)) {
                Initiated::Sent => {}
                Initiated::Done => self.confirm(at, false),
                Initiated::Failed => {
                    self.abort.priority = self.abort.priority.max(INFINITY);
                    self.confirm(at, true);
                }
                Initiated::Refused => {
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

    /// What waits for an action goes on, and its synapse may have ended.
    fn update(&mut self, at: ActionIx) {
        let id = self.action(at).header.id;
        let failed = self.actions[at.synapse][at.action].failed;
        let follows_failure = failed || self.synapses[at.synapse].follows_failure;
        if let Some(mut waiting) = self.waiters.remove(&id) {
            waiting.retain(|synapse| {
                self.synapses[*synapse].follows_failure |= follows_failure;
                failed && !failure::satisfies_input(self.action(at), &self.graph.synapses[*synapse])
                    || !self.input_confirmed(*synapse)
            });
            if !waiting.is_empty() {
                self.waiters.insert(id, waiting);
            }
        }
        if self.synapses[at.synapse].executed {
            self.confirm_synapse(at.synapse);
        }
    }

    /// One input less to wait for, in a synapse that has not begun.
    fn input_confirmed(&mut self, synapse: usize) -> bool {
        let state = &mut self.synapses[synapse];
        if state.executed || state.confirmed || state.failed {
            return true;
        }
        state.waits_for = state.waits_for.saturating_sub(1);
        if state.waits_for == 0 {
            self.ready.insert(synapse);
        }
        true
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

    fn needs(&self, at: ActionIx, node: &str, through: impl Fn(&str) -> Option<String>) -> bool {
        let header = &self.action(at).header;
        let is = |id: &str| id.eq_ignore_ascii_case(node);
        let on = header.node.as_ref().is_some_and(|place| is(&place.uuid));
        match header.kind {
            Kind::Pseudo => false,
            Kind::Cluster if header.operation.eq_ignore_case(&Task::Stonith) => false,
            Kind::Cluster | Kind::Resource => {
                let router = header.router.as_deref().and_then(through);
                on || router.is_some_and(|id| is(&id))
            }
        }
    }

    /// How a synapse stands, for people.
    pub(crate) fn synapse_state(&self, synapse: usize) -> &'static str {
        let state = self.synapses[synapse];
        if state.failed {
            "Failed"
        } else if state.confirmed {
            "Completed"
        } else if state.executed {
            "In-flight"
        } else if state.waits_for == 0 {
            "Ready"
        } else {
            "Pending"
        }
    }

    /// Whether a synapse has begun.
    pub(crate) fn has_begun(&self, synapse: usize) -> bool {
        self.synapses[synapse].executed
    }

    /// Whether a synapse still waits for an action.
    pub(crate) fn waits_for(&self, synapse: usize, id: u32) -> bool {
        self.waiters.get(&id).is_some_and(|waiting| waiting.contains(&synapse))
    }
}

impl Input {
    /// The number of the action.
    pub fn id(&self) -> u32 {
        match self {
            Self::Action(id) => *id,
            Self::Other(header) => header.id,
        }
    }
}

#[cfg(test)]
mod tests;
