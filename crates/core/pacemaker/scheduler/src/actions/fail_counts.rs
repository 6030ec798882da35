//! [SCHED-138] Expires the fail counts whose history entries are gone.
//!
//! A failure normally expires when its entry is unpacked. A restart of the node's controller erases
//! that entry, and leaves the fail count.

use std::collections::BTreeSet;

use pcmk_types::{Task, ocf};
use sched_model::history::RscHistory;
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx};

use crate::common::resources::primitives;

/// Clears each such fail count if its `failure-timeout` has passed, and otherwise requests a run of
/// the scheduler for that time.
pub(crate) fn expire_fail_counts(cluster: &mut Cluster) {
    let mut nodes = cluster.node_order.clone();
    nodes.retain(|it| cluster[*it].online && !cluster[*it].unclean && cluster.has_failures(*it));
    if nodes.is_empty() || !cluster.verdict.is_planned {
        return;
    }
    let mut expiring = primitives(cluster);
    // A connection's failure also ends its `reconnect_interval`, which waits for the fencing.
    expiring.retain(|it| {
        let resource = &cluster[*it];
        resource.failure_timeout > 0
            && !(resource.is(RscFlags::REMOVED) || resource.is_remote_connection)
    });
    for node in nodes {
        // The instances of an anonymous clone share one fail count.
        let has_clearing =
            |it: &&RscIdx| !cluster.actions_on(**it, &Task::ClearFailcount, node).is_empty();
        let mut seen = BTreeSet::from_iter(
            expiring.iter().filter(has_clearing).map(|it| counted_name(cluster, *it)),
        );
        for rsc in expiring.iter().copied() {
            let failures = cluster.recorded_failures(node, rsc);
            if failures.count <= 0
                || failures.last == 0
                || !seen.insert(counted_name(cluster, rsc))
                || has_failure_entry(cluster, rsc, node)
            {
                continue;
            }
            let expiry_s = failures.last.saturating_add(cluster[rsc].failure_timeout + 1);
            if cluster.now < expiry_s {
                cluster.recheck_at(expiry_s);
            } else {
                cluster.clear_failcount(rsc, node, "it expired");
            }
        }
    }
}

/// The name that a primitive has in fail counts and histories.
fn counted_name(cluster: &Cluster, rsc: RscIdx) -> String {
    let resource = &cluster[rsc];
    if resource.is(RscFlags::UNIQUE) { &resource.id } else { &resource.def.id }.to_string()
}

/// Whether the node has recorded a failure, other than a probe's unexpected finding.
fn has_failure_entry(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> bool {
    let name = counted_name(cluster, rsc);
    let histories = cluster.histories.for_resource(&cluster[node].name, &name);
    histories.flat_map(RscHistory::entries).map(|it| &cluster.histories[it]).any(|entry| {
        let is_state = matches!(entry.rc, Some(ocf::OK | ocf::NOT_RUNNING | ocf::PROMOTED));
        entry.is_last_failure && !(entry.is_probe() && is_state)
    })
}
