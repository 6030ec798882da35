//! `shutdown-lock`: the resources of a node that shuts down cleanly stay stopped until it rejoins.

use pcmk_types::number::integer;
use pcmk_types::score::INFINITY;
use sched_model::{Cluster, ResourceKind, RscFlags, RscIdx};

use crate::causes;
use crate::detail_log::log_shutdown_lock;

/// Applies shutdown locks to a primitive or group. Clones and bundles are never locked.
pub(super) fn lock_for_shutdown(cluster: &mut Cluster, rsc: RscIdx) {
    match cluster[rsc].kind() {
        ResourceKind::Primitive => lock_primitive(cluster, rsc),
        ResourceKind::Group => lock_group(cluster, rsc),
        ResourceKind::Clone | ResourceKind::Bundle => {}
    }
}

fn lock_group(cluster: &mut Cluster, rsc: RscIdx) {
    for member in cluster[rsc].children.clone() {
        lock_for_shutdown(cluster, member);
    }
}

/// Creates, keeps or releases a primitive's lock. A locked primitive is banned from all other
/// nodes.
fn lock_primitive(cluster: &mut Cluster, rsc: RscIdx) {
    if cluster[rsc].is(RscFlags::FENCE_DEVICE) || cluster[rsc].is_remote_connection {
        return;
    }
    if let Some(lock) = cluster[rsc].lock_node {
        if !cluster[rsc].running_on.is_empty() {
            // The resource is active again, so the lock is released.
            cluster.clear_history(rsc, lock);
            cluster[rsc].lock_node = None;
            cluster[rsc].lock_time = 0;
        }
    } else if let [node] = cluster[rsc].running_on[..]
        && cluster[node].shutdown
        && !cluster[node].unclean
    {
        cluster[rsc].lock_node = Some(node);
        let since = cluster.own_attr(node, "shutdown").and_then(integer);
        cluster[rsc].lock_time = since.filter(|since| *since != 0).unwrap_or(cluster.now);
    }
    let Some(lock) = cluster[rsc].lock_node else { return };
    log_shutdown_lock(cluster, rsc, lock);
    let limit = cluster.options.shutdown_lock_limit;
    if limit > 0 {
        let until = cluster[rsc].lock_time.saturating_add(limit).saturating_add(1);
        cluster.recheck_at(until);
    }
    for node in cluster.node_order.clone() {
        if node != lock {
            cluster.set_cause(|cluster| causes::shutdown_lock(cluster, rsc, lock));
            cluster.add_score(rsc, node, -INFINITY);
        }
    }
}
