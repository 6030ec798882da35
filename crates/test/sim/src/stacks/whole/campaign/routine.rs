//! What administrators do to a healthy cluster costs no node its power.

use sansio::observe::{Event, Node, Observation, PowerCause};

use super::menu::SECOND;
use crate::campaign::{Fault, HostFault, Plan};

/// By then a cluster has formed; who leaves before is fenced as one that was never seen.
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
    // One that stays remembers who has left in order; a second order to stop is not waited for.
    let is_in_order = (1..=plan.nodes).any(|node| stops(node) == 0)
        && (1..=plan.nodes).all(|node| stops(node) <= 1)
        && super::shape(plan).option("shutdown-escalation").is_none();
    is_in_order && plan.faults.iter().all(|it| it.at >= formed_ns && is_harmless(&it.fault))
}
