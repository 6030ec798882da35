//! Finds the placeholders for probes that will never run.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use planner::Doubts;
use transition::{Action, Graph};

use super::action::target;

/// Keeps the expression far below the limits of XPath parsers. A deletion aborts the transition,
/// so the next one deletes more.
const PATHS_MAX: usize = 200;

/// [REM-8] An XPath expression for the empty `lrm_resource` elements of resources that the graph
/// does not probe on their connected remote node. If they stayed, they would hold those resources
/// back whenever the node is disconnected.
pub(super) fn obsolete(graph: &Graph, doubts: &Doubts) -> Option<String> {
    if doubts.placeholders().is_empty() {
        return None;
    }
    let actions = || graph.synapses.iter().flat_map(|synapse| &synapse.actions);
    let disturbed: BTreeSet<&str> = actions().filter_map(disturbed_node).collect();
    let probed: BTreeSet<(&str, &str)> = actions()
        .filter(|action| action.is_probe())
        .filter_map(|probe| Some((target(probe), clone_strip(&probe.resource.as_ref()?.id))))
        .collect();
    let mut paths = Vec::new();
    for (node, ids) in doubts.placeholders() {
        let is_obsolete = |id: &&String| {
            !disturbed.contains(node.as_str()) && !probed.contains(&(node, clone_strip(id)))
        };
        paths.extend(ids.iter().filter(is_obsolete).map(|id| {
            format!("/cib/status/node_state[@id='{node}']//lrm_resource[@id='{id}'][not(*)]")
        }));
    }
    paths.truncate(PATHS_MAX);
    (!paths.is_empty()).then(|| paths.join("|"))
}

/// The node that an action fences, or whose connection it changes or probes. The scheduler may
/// leave such a node's probes to a later transition.
fn disturbed_node(action: &Action) -> Option<&str> {
    if action.header.operation == Task::Stonith {
        return Some(target(action));
    }
    let changes_connection = action.is_connection() && action.interval_ms() == 0;
    action.resource.as_ref().filter(|_| changes_connection).map(|connection| &*connection.id)
}
