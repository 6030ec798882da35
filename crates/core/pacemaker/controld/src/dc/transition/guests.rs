//! Makes the fencing of a guest node wait for the probes of its container.

use transition::{Action, Graph, Input, Kind};

use super::gate::target;

/// A container seems stopped while its probes are outstanding, as after a restart of its host's
/// controller. The graph then takes the guest for fenced at once, although it may be running.
pub(super) fn order_fencing_after_probes(graph: &mut Graph) {
    for index in 0..graph.synapses.len() {
        let is_guest_fencing = |action: &&Action| {
            action.header.kind == Kind::Pseudo && &*action.header.operation == "stonith"
        };
        let fencing = graph.synapses[index].actions.iter().find(is_guest_fencing);
        let probes = fencing.map(|fencing| container_probes(graph, target(fencing)));
        graph.synapses[index].inputs.extend(probes.into_iter().flatten().map(Input::Action));
    }
}

/// The IDs of the probes on cluster nodes of the resource that contains this guest.
fn container_probes(graph: &Graph, guest: &str) -> Vec<u32> {
    let actions_of = |id: &str| {
        let all = graph.synapses.iter().flat_map(|synapse| &synapse.actions);
        all.filter(|action| action.resource.as_ref().is_some_and(|own| *own.id == *id))
            .collect::<Vec<_>>()
    };
    let container = actions_of(guest).into_iter().find_map(|action| action.meta("container"));
    let is_probe = |action: &&Action| {
        &*action.header.operation == "monitor"
            && action.interval_ms() == 0
            && action.header.router.is_none()
    };
    container
        .into_iter()
        .flat_map(actions_of)
        .filter(is_probe)
        .map(|probe| probe.header.id)
        .collect()
}
