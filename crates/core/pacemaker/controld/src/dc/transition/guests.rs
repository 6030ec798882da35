//! Makes the fencing of a guest node wait for the probes of its container.

use pcmk_types::Task;
use planner::Doubts;
use sansio::mutant;
use transition::{Action, ActionKind, Graph, SynapseInput};

use super::action::target;
use super::reconnects::prerequisites;

/// [REM-18] Adds the probes of a guest's container to the inputs of the guest's fencing. A
/// container seems stopped while its probes are outstanding, as after a restart of its host's
/// controller. The graph would then consider the guest fenced at once, although it may be running.
pub(super) fn order_fencing_after_probes(graph: &mut Graph, doubts: &Doubts) {
    let is_guest_fencing = |action: &&Action| {
        action.header.kind == ActionKind::Pseudo && action.header.operation == Task::Stonith
    };
    for index in 0..graph.synapses.len() {
        let fencing = graph.synapses[index].actions.iter().find(is_guest_fencing);
        let Some(fencing) = fencing.filter(|_| !mutant::active("REM-18/remove")) else { continue };
        let Some(container) = doubts.container_of(target(fencing)) else { continue };
        let mut probes = probes_of(graph, container);
        // A bundle's container is also probed on remote nodes, which may wait for this fencing.
        probes.retain(|probe| !prerequisites(graph, vec![*probe]).contains(&fencing.header.id));
        graph.synapses[index].inputs.extend(probes.into_iter().map(SynapseInput::Action));
    }
}

/// The IDs of a resource's probes.
fn probes_of(graph: &Graph, resource: &str) -> Vec<u32> {
    let actions = graph.synapses.iter().flat_map(|synapse| &synapse.actions);
    let probes = actions.filter(|action| {
        action.resource.as_ref().is_some_and(|own| *own.id == *resource) && action.is_probe()
    });
    let limit = if mutant::active("REM-18/weaken") { 1 } else { usize::MAX };
    probes.take(limit).map(|probe| probe.header.id).collect()
}
