//! [REM-35] Finds the actions of a graph that must wait for an earlier attempt to connect.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use planner::{Attempt, Doubts};
use sansio::mutant;
use transition::{Action, ActionKind, Graph};

use crate::dc::transition::action::{clone_name, started_connection, target};
use crate::dc::transition::reconnects::prerequisites;

/// The IDs of the actions that depend on the result of an attempt, and of the interruptions of
/// resources that could not be started or promoted again before that result.
pub(super) fn find(graph: &Graph, attempts: &[Attempt], doubts: &Doubts) -> BTreeSet<u32> {
    let mut open: Vec<u32> = attempts.iter().flat_map(|it| conflicts(graph, it, doubts)).collect();
    let mut delayed = BTreeSet::new();
    if open.is_empty() {
        return delayed;
    }
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for synapse in &graph.synapses {
        for input in &synapse.inputs {
            let ids = synapse.actions.iter().map(|action| action.header.id);
            followers.entry(input.id()).or_default().extend(ids);
        }
    }
    let mut interruptions: BTreeMap<String, Vec<u32>> = BTreeMap::new();
    let mut activations = BTreeMap::new();
    for action in actions(graph).filter(|action| action.header.kind == ActionKind::Resource) {
        let Some(name) = action.resource.as_ref().map(clone_name) else { continue };
        if interrupts(action) {
            interruptions.entry(name).or_default().push(action.header.id);
        } else if matches!(action.header.operation, Task::Start | Task::Promote | Task::MigrateFrom)
        {
            activations.insert(action.header.id, name);
        }
    }
    while let Some(id) = open.pop() {
        if delayed.insert(id) {
            open.extend(followers.remove(&id).unwrap_or_default());
            let stops = activations.get(&id).and_then(|name| interruptions.remove(name));
            open.extend(stops.unwrap_or_default());
        }
    }
    delayed
}

/// The actions that are valid only if the attempt fails.
fn conflicts(graph: &Graph, attempt: &Attempt, doubts: &Doubts) -> Vec<u32> {
    let Attempt { connection, host, .. } = attempt;
    let starts = actions(graph).filter(|action| started_connection(action) == Some(connection));
    let before_start = prerequisites(graph, starts.map(|action| action.header.id).collect());
    let is_conflict = |action: &&Action| match (&action.header.operation, &action.resource) {
        (Task::Stonith, _) => target(action).eq_ignore_ascii_case(connection),
        (Task::DoShutdown, _) => target(action).eq_ignore_ascii_case(host),
        (Task::Monitor, _) | (_, None) => false,
        (task, Some(resource)) => {
            // [REM-9] The wait continues in the transitions after the one that began the attempt.
            let may_run_there = matches!(task, Task::Start | Task::Promote)
                && !["REM-9/remove", "REM-9/weaken"].into_iter().any(mutant::active)
                && doubts.may_be_on(connection, &resource.id, *task == Task::Promote);
            *resource.id == **connection
                || doubts.container_of(connection) == Some(&*resource.id)
                || before_start.contains(&action.header.id)
                || may_run_there
        }
    };
    actions(graph).filter(is_conflict).map(|action| action.header.id).collect()
}

/// A pre-notification counts too, because a database may close its connections then.
fn interrupts(action: &Action) -> bool {
    match action.header.operation {
        Task::Stop | Task::Demote | Task::MigrateTo => true,
        Task::Notify => {
            action.meta("notify_type") == Some("pre")
                && matches!(action.meta("notify_operation"), Some("stop" | "demote"))
        }
        _ => false,
    }
}

fn actions(graph: &Graph) -> impl Iterator<Item = &Action> {
    graph.synapses.iter().flat_map(|synapse| &synapse.actions)
}
