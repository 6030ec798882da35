//! Holds back starts and promotions until a remote node that has lost its host is reconnected.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use planner::Doubts;
use sansio::mutant;
use transition::{Action, Graph, GraphExecution, Synapse, SynapseInput};

use super::action::{started_connection, target};

/// What one graph does to reconnect, fence and probe remote nodes.
#[derive(Debug, Default)]
pub(super) struct Reconnects {
    /// For each remote node without a host, the IDs of the actions that start its connection or
    /// fence it.
    recoveries: BTreeMap<String, Vec<u32>>,
    /// The actions in `recoveries` and all that they wait for. Holding one back would be a
    /// deadlock.
    prerequisites: BTreeSet<u32>,
    /// The probes on remote nodes and all actions that they wait for.
    before_probes: BTreeSet<u32>,
    /// The guests that the graph connects to. Their probes must wait until they have booted.
    booting: BTreeSet<String>,
}

impl Reconnects {
    pub(super) fn new(graph: &Graph, doubts: &Doubts) -> Self {
        let mut recoveries: BTreeMap<String, Vec<u32>> = BTreeMap::new();
        let (mut probes, mut booting) = (Vec::new(), BTreeSet::new());
        for action in graph.synapses.iter().flat_map(|synapse| &synapse.actions) {
            if action.is_probe() && action.header.router.is_some() {
                probes.push(action.header.id);
            }
            let guest = recovered_node(action).filter(|_| action.meta("container").is_some());
            booting.extend(guest.map(str::to_owned));
            let node = recovered_node(action).filter(|node| doubts.has_no_host(node));
            if let Some(node) = node.filter(|_| !connects_to_new_guest(graph, action)) {
                recoveries.entry(node.to_owned()).or_default().push(action.header.id);
            }
        }
        let before_probes = prerequisites(graph, probes);
        let prerequisites = prerequisites(graph, recoveries.values().flatten().copied().collect());
        Self { recoveries, prerequisites, before_probes, booting }
    }

    pub(super) fn precedes_remote_probe(&self, action: &Action) -> bool {
        self.before_probes.contains(&action.header.id)
    }

    pub(super) fn is_booting(&self, node: &str) -> bool {
        self.booting.contains(node)
    }

    pub(super) fn is_prerequisite(&self, action: &Action) -> bool {
        self.prerequisites.contains(&action.header.id)
    }

    /// The actions that connect to a remote node without a host, or fence it.
    pub(super) fn recoveries(&self) -> impl Iterator<Item = u32> {
        self.recoveries.values().flatten().copied()
    }

    /// [REM-9] The nodes that the graph has yet to reconnect or fence. The lost host may have
    /// started resources there whose results reached no surviving node.
    pub(super) fn outstanding<'a>(
        &'a self,
        execution: &'a GraphExecution,
    ) -> impl Iterator<Item = &'a str> {
        let is_done = |id: &u32| {
            execution.find(*id).is_some_and(|at| {
                let is_early = mutant::active("REM-9/weaken") && execution.is_in_flight(at);
                is_early || (execution.is_confirmed(at) && !execution.is_failed(at))
            })
        };
        let open = self.recoveries.iter().filter(move |(_, ids)| !ids.iter().any(is_done));
        open.filter(|_| !mutant::active("REM-9/remove")).map(|(node, _)| node.as_str())
    }
}

/// The node that an action connects to or fences.
fn recovered_node(action: &Action) -> Option<&str> {
    match action.header.operation {
        Task::Stonith if !action.downed.is_empty() => Some(target(action)),
        _ => started_connection(action),
    }
}

/// Whether an action connects to a guest whose container the graph starts, and need not probe. Such
/// a guest has nothing left from its lost host, and may take minutes to boot.
fn connects_to_new_guest(graph: &Graph, action: &Action) -> bool {
    action.meta("container").is_some_and(|container| {
        let actions = graph.synapses.iter().flat_map(|synapse| &synapse.actions);
        let own =
            actions.filter(|other| other.resource.as_ref().is_some_and(|r| *r.id == *container));
        let has = |task: Task| {
            own.clone().any(|other| other.header.operation == task && other.interval_ms() == 0)
        };
        has(Task::Start) && !has(Task::Monitor)
    })
}

/// The given actions, and all that they wait for.
pub(super) fn prerequisites(graph: &Graph, mut open: Vec<u32>) -> BTreeSet<u32> {
    let mut found = BTreeSet::new();
    if open.is_empty() {
        return found;
    }
    let by_action: BTreeMap<u32, &Synapse> = graph
        .synapses
        .iter()
        .flat_map(|synapse| synapse.actions.iter().map(move |action| (action.header.id, synapse)))
        .collect();
    while let Some(id) = open.pop() {
        if let Some(synapse) = by_action.get(&id).filter(|_| found.insert(id)) {
            open.extend(synapse.inputs.iter().map(SynapseInput::id));
        }
    }
    found
}
