//! [SCHED-76] Keeps the probe of a renamed resource from finding the service that is being stopped
//! under its former ID. The resource would seem active, and would never be started.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, RscFlags};

use super::inputs_through;
use crate::common::graph_filter::belongs_in_graph;

/// A node, and an agent's class, provider and type.
type Place = (NodeIdx, String);

/// Orders each probe after the stops of the removed resources with the same agent on its node. An
/// edge that would close a loop is omitted.
pub(super) fn order_probes_after_removed(cluster: &mut Cluster) {
    let stops = actions_by_place(cluster, &Task::Stop, true);
    if stops.is_empty() {
        return;
    }
    for (place, probes) in actions_by_place(cluster, &Task::Monitor, false) {
        let Some(stops) = stops.get(&place) else { continue };
        // With a pseudo-action in between, the number of edges stays linear.
        let name = format!("removed-stopped:{}:{}", place.1, cluster[place.0].name);
        let stopped = cluster.cluster_pseudo(&name.as_str().into());
        cluster.actions[stopped].flags.remove(ActionFlags::OPTIONAL);
        for stop in stops {
            cluster.actions.order(*stop, stopped, OrderingFlags::ORDERED);
        }
        let earlier = inputs_through(cluster, stopped, |it| belongs_in_graph(cluster, it));
        for probe in probes.into_iter().filter(|probe| !earlier.contains(probe)) {
            cluster.actions.order(stopped, probe, OrderingFlags::ORDERED);
        }
    }
}

/// The graph's actions for a task that do not recur, of removed or of configured resources.
fn actions_by_place(
    cluster: &Cluster,
    task: &Task,
    is_removed: bool,
) -> BTreeMap<Place, Vec<ActionIdx>> {
    let mut found = BTreeMap::<Place, Vec<ActionIdx>>::new();
    for idx in cluster.actions.latest_first() {
        let action = &cluster.actions[idx];
        let Some((rsc, node)) = action.rsc.zip(action.node) else { continue };
        let resource = &cluster[rsc];
        let is_selected = action.task == *task
            && cluster[cluster.uber_parent(rsc)].is(RscFlags::REMOVED) == is_removed
            && !resource.is_remote_connection
            && !action.is_recurring()
            && !action.is(ActionFlags::PSEUDO)
            && belongs_in_graph(cluster, idx);
        if let Some((class, provider, name)) = resource.def.agent().filter(|_| is_selected) {
            let agent = format!("{class}:{}:{name}", provider.unwrap_or_default());
            found.entry((node, agent)).or_default().push(idx);
        }
    }
    found
}
