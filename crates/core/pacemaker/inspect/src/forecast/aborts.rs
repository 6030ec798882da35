//! Finds the actions that the DC does not initiate, because their own transition causes an abort.
//! The next transition may decide differently.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use sched_model::RscFlags;
use scheduler::Plan;
use transition::{
    Action, ActionIndex, ActionKind, Executor, Graph, GraphExecution, InitiateOutcome, PassStatus,
    SynapseInput,
};

use super::simulation::{is_unfencing, resource_of, started_connection};

/// The graph's actions, by their IDs.
type Actions<'a> = BTreeMap<u32, &'a Action>;

/// The IDs of the actions that an abort rules out, however fast the agents are. `down` has the
/// nodes that cannot be reached.
pub(super) fn aborted_actions(
    plan: &Plan,
    actions: &Actions<'_>,
    down: &BTreeSet<String>,
) -> BTreeSet<u32> {
    let mut aborted = direct_successors(plan, actions);
    aborted.extend(after_immediate_abort(plan, actions, down));
    aborted
}

/// The actions that wait for an unfencing or for a new remote connection.
fn direct_successors(plan: &Plan, actions: &Actions<'_>) -> BTreeSet<u32> {
    let connects = |action: &Action| started_connection(plan, action).is_some();
    let aborts = |input: &SynapseInput| match input {
        SynapseInput::Action(id) => {
            actions.get(id).is_some_and(|it| is_unfencing(it) || connects(it))
        }
        SynapseInput::Inline(_) => false,
    };
    let waiting = plan.graph().synapses.iter().filter(|it| it.inputs.iter().any(aborts));
    waiting.flat_map(|it| &it.actions).map(|it| it.header.id).collect()
}

/// If the cause of an abort waits for no agent, it rules out the actions that do wait for one.
fn after_immediate_abort(plan: &Plan, actions: &Actions<'_>, down: &BTreeSet<String>) -> Vec<u32> {
    let all = || actions.values().copied();
    let started = resources_with(actions, &Task::Start);
    let aborts = |action: &&Action| match action.header.operation {
        // [CTRL-72] Any other deletion leaves the transition running.
        Task::Delete => instance_of(action).is_some_and(|it| started.contains(it)),
        _ => started_connection(plan, action).is_some_and(|id| !down.contains(id)),
    };
    let causes: BTreeSet<u32> = all().filter(aborts).map(|it| it.header.id).collect();
    if causes.is_empty() {
        return Vec::new();
    }
    let mut first = FirstActions { plan, initiated: BTreeSet::new() };
    let mut execution = GraphExecution::new(plan.graph().clone());
    while execution.run_pass(&mut first).0 == PassStatus::Active {}
    if causes.is_disjoint(&first.initiated) {
        return Vec::new();
    }
    let migrating = resources_with(actions, &Task::MigrateFrom);
    // [CTRL-70] A migration that has begun is completed.
    let survives = |action: &Action| match action.header.operation {
        Task::MigrateFrom | Task::Notify => true,
        Task::Stop if instance_of(action).is_some_and(|it| migrating.contains(it)) => true,
        _ => action.header.kind == ActionKind::Pseudo,
    };
    let abortable = all().filter(|it| !survives(it)).map(|it| it.header.id);
    abortable.filter(|id| !first.initiated.contains(id)).collect()
}

/// The resources whose agents are to execute `task`.
fn resources_with<'a>(actions: &Actions<'a>, task: &Task) -> BTreeSet<&'a str> {
    let matching = actions.values().copied().filter(|it| it.header.operation == *task);
    matching.filter_map(instance_of).collect()
}

fn instance_of(action: &Action) -> Option<&str> {
    let resource = action.resource.as_ref()?;
    Some(&**resource.long_id.as_ref().unwrap_or(&resource.id))
}

/// Collects the actions that are initiated before any agent has exited.
struct FirstActions<'a> {
    plan: &'a Plan,
    initiated: BTreeSet<u32>,
}

impl Executor for FirstActions<'_> {
    fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _: &Graph, _: ActionIndex, action: &Action) -> InitiateOutcome {
        self.initiated.insert(action.header.id);
        let is_immediate = match action.header.operation {
            _ if action.header.kind == ActionKind::Pseudo => true,
            Task::Cancel | Task::ClearFailcount | Task::Delete => true,
            Task::Stop => resource_of(self.plan, action).is_some_and(|rsc| {
                self.plan[rsc].is_remote_connection || self.plan[rsc].is(RscFlags::FENCE_DEVICE)
            }),
            _ => false,
        };
        if is_immediate { InitiateOutcome::Done } else { InitiateOutcome::Sent }
    }
}
