//! [SCHED-46] A failure is cleared only after the recovery has stopped its resource.

use pcmk_types::Task;
use sansio::mutant;
use sched_model::{Cluster, OrderingFlags, RscFlags};

/// Orders each clearing of a fail count after the resource's stops on that node. Otherwise an abort
/// between the two actions would leave a failed resource that seems healthy. So would a clearing
/// that runs although the stop is blocked.
///
/// A removed resource is exempt because it stops anyway, and a remote connection because its start
/// waits for the clearing.
pub(super) fn order_clearing_after_stops(cluster: &mut Cluster) {
    if !cluster.verdict.is_planned || mutant::active("SCHED-46/remove") {
        return;
    }
    for clear in cluster.actions.latest_first() {
        let action = &cluster.actions[clear];
        let rsc = action.rsc.filter(|rsc| {
            let resource = &cluster[*rsc];
            let is_exempt = resource.is(RscFlags::REMOVED)
                || resource.is_remote_connection
                || resource.parent.is_some() && mutant::active("SCHED-46/weaken");
            action.task == Task::ClearFailcount && !is_exempt
        });
        let Some((rsc, node)) = rsc.zip(action.node) else { continue };
        let needs_stop = cluster[rsc].flags.contains(RscFlags::FAILED | RscFlags::MANAGED);
        for stop in cluster.actions_on(rsc, &Task::Stop, node) {
            let mut relation = OrderingFlags::ORDERED;
            relation.set(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS, needs_stop);
            cluster.actions.order(stop, clear, relation);
        }
    }
}
