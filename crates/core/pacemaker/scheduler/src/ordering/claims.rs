//! [CLAIM-6] Makes the actions that rely on a claim wait for the probe that verifies it.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, RscIdx};

use super::{inputs_through, order_unless_loop};
use crate::common::graph_filter::belongs_in_graph;

/// Orders the probe of each claimed resource before that resource's other actions, and before the
/// starts and promotions that assume its claimed role. An edge that would close a loop is omitted.
pub(super) fn order_after_claim_probes(cluster: &mut Cluster, claim_probes: &[ActionIdx]) {
    let mut probes: BTreeMap<RscIdx, Vec<ActionIdx>> = BTreeMap::new();
    for probe in claim_probes.iter().copied().filter(|it| belongs_in_graph(cluster, *it)) {
        cluster.actions[probe]
            .rsc
            .into_iter()
            .for_each(|it| probes.entry(it).or_default().push(probe));
    }
    if probes.is_empty() {
        return;
    }
    for then in cluster.actions.latest_first() {
        let action = &cluster.actions[then];
        let is_probe = action.task == Task::Monitor && !action.is_recurring();
        if is_probe || action.is(ActionFlags::PSEUDO) || !belongs_in_graph(cluster, then) {
            continue;
        }
        let mut relied_on = Vec::from_iter(action.rsc);
        if matches!(action.task, Task::Start | Task::Promote) {
            let implied = inputs_through(cluster, then, |it| {
                !belongs_in_graph(cluster, it) || cluster.actions[it].is(ActionFlags::PSEUDO)
            });
            relied_on.extend(implied.into_iter().filter_map(|it| cluster.actions[it].rsc));
        }
        for probe in relied_on.iter().filter_map(|rsc| probes.get(rsc)).flatten().copied() {
            order_unless_loop(cluster, probe, then);
        }
    }
}
