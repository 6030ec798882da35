//! The actions of the transition, each with its subject and cause.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use sched_model::reasons::Cause;
use sched_model::{ActionIdx, RscIdx};
use scheduler::Plan;
use serde::Serialize;
use transition::{ActionHeader, ActionKind, SynapseInput};

use crate::diagnosis::{Diagnosis, PlannedAction, Subject};

/// The tasks that change the state of a resource or node.
const CHANGES: [Task; 10] = [
    Task::Start,
    Task::Stop,
    Task::Promote,
    Task::Demote,
    Task::MigrateTo,
    Task::MigrateFrom,
    Task::Reload,
    Task::ReloadAgent,
    Task::Stonith,
    Task::DoShutdown,
];

/// A vertex of the transition graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GraphAction {
    /// Its ID in the graph.
    pub id: u32,
    /// For example "start of web on n1".
    pub name: String,
    /// The resource or node that it acts on.
    pub subject: String,
    /// The IDs of the actions that it waits for.
    pub after: BTreeSet<u32>,
}

/// Groups the actions of the transition graph by the resource or node that they act on.
pub(crate) fn by_subject(plan: &Plan) -> BTreeMap<Subject, Vec<ActionIdx>> {
    let headers =
        plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions).map(|it| &it.header);
    // The fencing of a guest node is a pseudo-action, because stopping its container does the work.
    let is_real = |header: &&ActionHeader| {
        header.kind != ActionKind::Pseudo || header.operation == Task::Stonith
    };
    let graph_ids: BTreeSet<u32> = headers.filter(is_real).map(|header| header.id).collect();
    let mut found: BTreeMap<Subject, Vec<ActionIdx>> = BTreeMap::new();
    for index in (0..plan.actions.len())
        .map(ActionIdx::new)
        .filter(|index| graph_ids.contains(&index.graph_id()))
    {
        let action = &plan.actions[index];
        if let Some(subject) = action.rsc.map(Subject::Resource).or(action.node.map(Subject::Node))
        {
            found.entry(subject).or_default().push(index);
        }
    }
    found
}

impl Diagnosis {
    /// The resources and nodes that have an action in the transition.
    pub fn busy_subjects(&self) -> impl Iterator<Item = Subject> {
        self.actions.keys().copied()
    }

    /// Whether the transition changes the state of a subject. Probes and monitors do not.
    pub fn is_changed(&self, subject: Subject) -> bool {
        // Fencing stops a resource without an action of its own.
        let is_lost = matches!(subject, Subject::Resource(rsc)
            if self.plan[rsc].running_on.iter().any(|node| self.plan[*node].unclean));
        is_lost || self.actions_of(subject).iter().any(|index| self.is_change(*index))
    }

    /// The graph of the first `limit` actions that change a state. A dependency through actions
    /// that are left out becomes a direct one.
    pub fn graph(&self, limit: usize) -> Vec<GraphAction> {
        let vertices: BTreeMap<u32, (Subject, ActionIdx)> =
            self.changes().take(limit).map(|it| (it.1.graph_id(), it)).collect();
        let synapses = self.plan.graph().synapses.iter();
        let inputs: BTreeMap<u32, &[SynapseInput]> = synapses
            .filter_map(|it| Some((it.actions.first()?.header.id, &it.inputs[..])))
            .collect();
        let vertex = |(&id, &(subject, index)): (&u32, &(Subject, ActionIdx))| {
            let (mut after, mut to_visit) = (BTreeSet::new(), vec![id]);
            while let Some(next) = to_visit.pop() {
                for input in inputs.get(&next).copied().unwrap_or_default() {
                    let before = match input {
                        SynapseInput::Action(id) => *id,
                        SynapseInput::Inline(header) => header.id,
                    };
                    if after.insert(before) && !vertices.contains_key(&before) {
                        to_visit.push(before);
                    }
                }
            }
            after.retain(|id| vertices.contains_key(id));
            GraphAction {
                id,
                name: self.action_name(index),
                subject: self.name(subject).to_owned(),
                after,
            }
        };
        vertices.iter().map(vertex).collect()
    }

    /// The names of all actions that change a state.
    pub fn change_names(&self) -> BTreeSet<String> {
        self.changes().map(|(_, index)| self.action_name(index)).collect()
    }

    pub(crate) fn actions_of(&self, subject: Subject) -> &[ActionIdx] {
        self.actions.get(&subject).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn planned_actions(&self, subject: Subject) -> Vec<PlannedAction> {
        let planned = |index: &ActionIdx| {
            let action = &self.plan.actions[*index];
            let cause = match subject {
                Subject::Resource(rsc) => self.housekeeping_cause(rsc, *index),
                Subject::Node(_) if action.meta("stonith_action") == Some("on") => {
                    Some(Cause::new(
                        "unfencing",
                        action.reason.as_deref().unwrap_or("a resource requires it"),
                    ))
                }
                Subject::Node(_) => None,
            };
            let cause = cause.map(|cause| self.cite(subject, &cause));
            PlannedAction { id: index.graph_id(), name: self.action_name(*index), cause }
        };
        self.actions_of(subject).iter().map(planned).collect()
    }

    /// The cause of an action that does not follow from the placement of its resource.
    fn housekeeping_cause(&self, rsc: RscIdx, index: ActionIdx) -> Option<Cause> {
        let (plan, action) = (&self.plan, &self.plan.actions[index]);
        let (kind, text) = match action.task {
            Task::Cancel => (
                "operation",
                "the operation is removed, disabled, for another role, or suspended for \
                 maintenance",
            ),
            _ if action.is_recurring() => ("operation", "this recurring operation is configured"),
            Task::Monitor => ("probe", "its state on this node is not known"),
            Task::Notify => {
                ("notify", "its clone has notify set, and an instance changes its role")
            }
            Task::ClearFailcount => {
                ("cleanup", "its failure-timeout has expired, or its definition has changed")
            }
            Task::Delete | Task::LrmDelete => ("cleanup", "its history on this node is obsolete"),
            _ => return None,
        };
        let operation = action
            .op
            .filter(|_| kind == "operation")
            .and_then(|op| plan[rsc].def.ops.get(op)?.id.as_deref());
        Some(operation.into_iter().fold(
            Cause::new(kind, text).with_resource_origin(plan, rsc),
            Cause::with_config_origin,
        ))
    }

    pub(super) fn changes(&self) -> impl Iterator<Item = (Subject, ActionIdx)> {
        let all = self
            .actions
            .iter()
            .flat_map(|(subject, all)| all.iter().map(|index| (*subject, *index)));
        all.filter(|(_, index)| self.is_change(*index))
    }

    fn is_change(&self, index: ActionIdx) -> bool {
        CHANGES.contains(&self.plan.actions[index].task)
    }

    fn action_name(&self, index: ActionIdx) -> String {
        let (action, name) = (&self.plan.actions[index], self.plan.action_name(index));
        match action.task {
            Task::Stonith if action.meta("stonith_action") == Some("on") => {
                name.replacen("stonith on", "unfencing of", 1)
            }
            Task::Stonith => name.replacen("stonith on", "fencing of", 1),
            Task::DoShutdown => name.replacen("do_shutdown on", "shutdown of", 1),
            Task::Monitor if !action.is_recurring() => name.replacen("monitor", "probe", 1),
            _ => name,
        }
    }
}
