//! Checks that routine administration of a healthy cluster never causes fencing.

use sansio::observe::{Event, Node, Observation, PowerCause};

use super::faults::SECOND;
use crate::campaign::{Fault, HostFault, Plan};

/// By this time the cluster has formed. A node that leaves earlier is fenced, because the cluster
/// has never seen it.
pub(super) const FORMED_NS: u64 = 3 * SECOND;

/// A node that was fenced although nothing had failed, in a cluster that has formed by `formed_ns`.
pub(super) fn needless_fencing(
    plan: &Plan,
    seen: &[Observation],
    formed_ns: u64,
) -> Option<String> {
    let fenced = seen.iter().find_map(|seen| match seen.event {
        Event::Power { target, on: false, cause: PowerCause::Fence } => Some((target, seen.at)),
        _ => None,
    });
    let (node, at) = fenced.filter(|_| is_routine(plan, formed_ns))?;
    Some(format!("{node} is fenced at {} s, and nothing has failed", at / SECOND))
}

fn is_routine(plan: &Plan, formed_ns: u64) -> bool {
    let is_harmless = |fault: &Fault| match fault {
        Fault::Order(_, order) | Fault::OnHost(_, HostFault::Order(order)) => {
            !order.starts_with("ticket") && !order.starts_with("maintenance")
        }
        Fault::Agents(failures, _) => *failures == [0; 4],
        other => matches!(other, Fault::Stop(_) | Fault::Start(_)),
    };
    let stops = |node| plan.faults.iter().filter(|it| it.fault == Fault::Stop(Node(node))).count();
    // One node must stay, to remember which nodes have left cleanly. A node's second stop may
    // interrupt its first.
    let are_stops_clean = (1..=plan.nodes).any(|node| stops(node) == 0)
        && (1..=plan.nodes).all(|node| stops(node) <= 1)
        && super::shape(plan).option("shutdown-escalation").is_none();
    are_stops_clean && plan.faults.iter().all(|it| it.at >= formed_ns && is_harmless(&it.fault))
}
