//! The state that belongs to one graph.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeId, NodeRef};
use planner::{Doubts, Guard, Holder};
use sansio::Mono;
use transition::{
    ActionIndex, Graph, GraphExecution, JobCounts, PassStatus, ReadError, SynapseCounts,
};

use super::guests;
use super::index::GraphIndex;
use super::probe_windows::ProbeWindows;
use super::reconnects::Reconnects;
use crate::message::data;

#[derive(Debug, thiserror::Error)]
pub(super) enum GraphError {
    #[error("it has no transition graph")]
    Missing,
    #[error(transparent)]
    Invalid(ReadError),
}

/// A graph, and the progress of its execution.
#[derive(Debug)]
pub(super) struct GraphRun {
    pub(super) exec: GraphExecution,
    /// The graph as the scheduler wrote it. Nodes get their actions from it verbatim.
    pub(super) xml: Document,
    pub(super) elements: BTreeMap<u32, NodeId>,
    /// The name of the saved scheduler input.
    pub(super) source: String,
    pub(super) reconnects: Reconnects,
    pub(super) index: GraphIndex,
    pub(super) jobs: JobCounts,
    pub(super) deadlines: BTreeMap<ActionIndex, Mono>,
    /// Actions were pending after the last pass.
    pub(super) is_busy: bool,
    /// Set by an abort: the time after which no more probes are initiated.
    pub(super) probes_until: Option<Mono>,
    /// The pending probes that were sent to a queue and have not been recalled.
    pub(super) queued: BTreeSet<ActionIndex>,
    pub(super) windows: ProbeWindows,
    pub(super) guard: Guard,
    /// The actions that the guard has refused in the last pass, with the instances in their way.
    pub(super) refusals: BTreeMap<u32, Vec<Holder>>,
}

impl GraphRun {
    /// Reads the scheduler's reply. The transition gets a number of at least `first_unused`.
    pub(super) fn new(
        reply: NodeRef<'_>,
        first_unused: u32,
        doubts: &Doubts,
        guard: Guard,
    ) -> Result<Self, GraphError> {
        let element = data(reply).ok_or(GraphError::Missing)?;
        let mut graph = Graph::read(element).map_err(GraphError::Invalid)?;
        // A number that is far ahead comes from a scheduler whose counter has yet to wrap.
        if !(first_unused..first_unused + (1 << 30)).contains(&graph.settings.id) {
            graph.settings.id = first_unused;
        }
        guests::order_fencing_after_probes(&mut graph, doubts);
        let xml = Document::from_node(element);
        let synapses = xml.root().elements().filter(|synapse| synapse.is("synapse"));
        let sets = synapses.filter_map(|synapse| synapse.child("action_set"));
        let mut elements = BTreeMap::new();
        for action in sets.flat_map(NodeRef::elements) {
            if let Some(id) = action.xml_id().and_then(|id| id.parse().ok()) {
                elements.entry(id).or_insert(action.id());
            }
        }
        let exec = GraphExecution::new(graph);
        Ok(Self {
            reconnects: Reconnects::new(exec.graph(), doubts),
            index: GraphIndex::new(&exec),
            exec,
            xml,
            elements,
            source: reply.attr("crm-tgraph-in").unwrap_or("unknown").to_owned(),
            jobs: JobCounts::default(),
            deadlines: BTreeMap::new(),
            is_busy: false,
            probes_until: None,
            queued: BTreeSet::new(),
            windows: ProbeWindows::default(),
            guard,
            refusals: BTreeMap::new(),
        })
    }

    /// The log lines for a pass that has ended the transition, or none for any other pass.
    pub(super) fn report(&self, state: PassStatus, progress: SynapseCounts) -> Vec<String> {
        let summary = || self.exec.summary(state, progress, &self.source);
        match state {
            PassStatus::Active | PassStatus::Pending => Vec::new(),
            PassStatus::Complete => vec![summary()],
            PassStatus::Terminated => {
                std::iter::once(summary()).chain(self.exec.log_lines()).collect()
            }
        }
    }
}
