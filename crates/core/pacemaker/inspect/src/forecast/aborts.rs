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
/// nodes that cannot be reached. With `is_aborted`, an outside event aborts the transition as soon
/// as it has begun.
pub(super) fn aborted_actions(
    plan: &Plan,
    actions: &Actions<'_>,
    down: &BTreeSet<String>,
    is_aborted: bool,
) -> BTreeSet<u32> {
    let mut aborted = direct_successors(plan, actions);
    let mut late = after_immediate_abort(plan, actions, down);
    late.extend(after_deletions(plan, actions));
    if is_aborted {
        let first = first_actions(plan);
        late.extend(actions.keys().copied().filter(|id| !first.contains(id)));
    }
    let migrating = resources_with(actions, &Task::MigrateFrom, instance_of);
    // [CTRL-70] A migration that has begun is completed.
    let survives = |action: &Action| match action.header.operation {
        Task::MigrateFrom | Task::Notify => true,
        Task::Stop if instance_of(action).is_some_and(|it| migrating.contains(it)) => true,
        _ => action.header.kind == ActionKind::Pseudo,
    };
    aborted.extend(late.into_iter().filter(|id| !survives(actions[id])));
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
    let connects =
        |action: &&Action| started_connection(plan, action).is_some_and(|id| !down.contains(id));
    let mut causes = aborting_deletions(actions);
    causes.extend(actions.values().copied().filter(connects).map(|it| it.header.id));
    if causes.is_empty() {
        return Vec::new();
    }
    let first = first_actions(plan);
    if causes.is_disjoint(&first) {
        return Vec::new();
    }
    actions.keys().copied().filter(|id| !first.contains(id)).collect()
}

/// The IDs of the actions that wait neither for an agent nor for a fencing.
pub(super) fn first_actions(plan: &Plan) -> BTreeSet<u32> {
    let mut first = FirstActions { plan, initiated: BTreeSet::new() };
    let mut execution = GraphExecution::new(plan.graph().clone());
    while execution.run_pass(&mut first).0 == PassStatus::Active {}
    first.initiated
}

/// The actions that wait for an agent which begins no earlier than a deletion that aborts.
fn after_deletions(plan: &Plan, actions: &Actions<'_>) -> BTreeSet<u32> {
    let deletions = aborting_deletions(actions).into_iter();
    let mut agents: BTreeSet<u32> = deletions.flat_map(|id| not_before(plan.graph(), id)).collect();
    agents.retain(|id| !is_immediate(plan, actions[id]));
    all_successors(plan.graph(), agents)
}

/// [CTRL-72] A deletion aborts only a transition that also starts the resource.
fn aborting_deletions(actions: &Actions<'_>) -> BTreeSet<u32> {
    let started = resources_with(actions, &Task::Start, history_id);
    let aborts = |action: &&Action| {
        action.header.operation == Task::Delete
            && history_id(action).is_some_and(|it| started.contains(it))
    };
    actions.values().copied().filter(aborts).map(|it| it.header.id).collect()
}

/// The actions that wait for every input of the action `id`, and so cannot begin before it.
/// An action without inputs yields none, because [`after_immediate_abort`] covers it.
fn not_before(graph: &Graph, id: u32) -> BTreeSet<u32> {
    let own = graph.synapses.iter().filter(|it| it.actions.iter().any(|it| it.header.id == id));
    own.flat_map(|it| &it.inputs)
        .map(|input| all_successors(graph, BTreeSet::from([input.id()])))
        .reduce(|common, next| &common & &next)
        .unwrap_or_default()
}

/// The actions that wait for one of `sources`, directly or indirectly.
fn all_successors(graph: &Graph, mut sources: BTreeSet<u32>) -> BTreeSet<u32> {
    let mut found = BTreeSet::new();
    while !sources.is_empty() {
        let is_source = |input: &SynapseInput| sources.contains(&input.id());
        let waiting = graph.synapses.iter().filter(|it| it.inputs.iter().any(is_source));
        let ids = waiting.flat_map(|it| &it.actions).map(|it| it.header.id);
        sources = ids.filter(|id| found.insert(*id)).collect();
    }
    found
}

/// Whether an action completes without running an agent.
fn is_immediate(plan: &Plan, action: &Action) -> bool {
    match action.header.operation {
        _ if action.header.kind == ActionKind::Pseudo => true,
        Task::Cancel | Task::ClearFailcount | Task::Delete => true,
        Task::Stop => resource_of(plan, action).is_some_and(|rsc| {
            plan[rsc].is_remote_connection || plan[rsc].is(RscFlags::FENCE_DEVICE)
        }),
        _ => false,
    }
}

/// The resources whose agents are to execute `task`.
fn resources_with<'a>(
    actions: &Actions<'a>,
    task: &Task,
    id_of: fn(&Action) -> Option<&str>,
) -> BTreeSet<&'a str> {
    let matching = actions.values().copied().filter(|it| it.header.operation == *task);
    matching.filter_map(id_of).collect()
}

/// The ID by which the DC matches a deletion. All instances of an anonymous clone share it.
fn history_id(action: &Action) -> Option<&str> {
    action.resource.as_ref().map(|it| &*it.id)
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
        if is_immediate(self.plan, action) { InitiateOutcome::Done } else { InitiateOutcome::Sent }
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::{Actions, Graph, aborting_deletions};

    /// [CTRL-72]
    #[test]
    fn a_deletion_aborts_if_another_anonymous_instance_starts() {
        for (deleted, started, aborts) in [
            ("id='db' long-id='db:0'", "id='db' long-id='db:1'", true),
            ("id='db:0'", "id='db:1'", false),
        ] {
            let xml = format!(
                "<transition_graph transition_id='1' cluster-delay='60s'><synapse id='0'>\
                 <action_set><rsc_op id='1' operation='delete'><primitive {deleted}/></rsc_op>\
                 <rsc_op id='2' operation='start'><primitive {started}/></rsc_op>\
                 </action_set></synapse></transition_graph>"
            );
            let document = Document::parse(xml.as_bytes()).unwrap();
            let graph = Graph::read(document.root()).unwrap();
            let actions: Actions<'_> =
                graph.synapses[0].actions.iter().map(|it| (it.header.id, it)).collect();
            assert_eq!(aborting_deletions(&actions).contains(&1), aborts, "{deleted}");
        }
    }
}
