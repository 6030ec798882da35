//! Full, read-only and slow disks: the nodes that have them stay in the cluster while a peer
//! with a healthy disk is lost and returns.

use sansio::observe::{Event, Node, Observation, PowerCause};
use scenario::checkers::Settings;

use super::faults::SECOND;
use crate::DiskWeather;
use crate::campaign::{Fault, FaultGenerator, Plan};

/// By then the cluster has formed and started its resources.
const FORMED: u64 = 8 * SECOND;

/// Whether the plan of this seed is drawn by [`draw`].
pub(super) fn is_drawn(seed: u64) -> bool {
    seed % 11 == 7
}

pub(super) fn draw(maker: &mut FaultGenerator) {
    let lost = maker.node();
    for node in maker.nodes.clone().into_iter().filter(|node| *node != lost) {
        let healthy = DiskWeather::default();
        let weather = match maker.rng.below(4) {
            0 => DiskWeather { full: true, ..healthy },
            1 => DiskWeather { fail: 1000, ..healthy },
            2 => DiskWeather { latency_ns: (SECOND, 8 * SECOND), ..healthy },
            _ => continue,
        };
        maker.add(FORMED, Fault::Disk(node, weather));
    }
    let at = maker.later(FORMED, 1, 5_000);
    maker.add(at, Fault::Kill(lost));
    let back = maker.later(at, 50, 12_000);
    maker.add(back, Fault::Boot(lost));
    maker.length = back + 30 * SECOND;
}

/// A healthy member that left the cluster or was fenced.
pub(super) fn lost_member(plan: &Plan, seen: &[Observation]) -> Option<String> {
    let mut later = seen.iter().filter(|seen| is_drawn(plan.seed) && seen.at >= FORMED);
    later.find_map(|seen| {
        let (node, what) = match seen.event {
            Event::Power { target, on: false, cause: PowerCause::Fence } => (target, "is fenced"),
            Event::Left | Event::RingUp => (seen.node, "loses its corosync"),
            _ => return None,
        };
        let at = seen.at / SECOND;
        is_healthy(plan, node)
            .then(|| format!("{node} {what} at {at} s, although only disks are bad"))
    })
}

/// A healthy member on which any daemon exited.
pub(super) fn exited_daemon(plan: &Plan, settings: &Settings) -> Option<String> {
    let mut outages = settings.unavailable.iter().filter(|_| is_drawn(plan.seed));
    let outage = outages.find(|outage| outage.from >= FORMED && is_healthy(plan, outage.node))?;
    let (node, at) = (outage.node, outage.from / SECOND);
    Some(format!("a daemon of {node} exits at {at} s, although only disks are bad"))
}

fn is_healthy(plan: &Plan, node: Node) -> bool {
    plan.faults.iter().all(|timed| timed.fault != Fault::Kill(node))
}

#[cfg(test)]
mod tests {
    use crate::TraceRetention;
    use crate::campaign::{Subject, TimedFault, run};

    use super::*;
    use crate::stacks::whole::campaign::WholeCampaign;

    #[test]
    fn the_exit_of_a_daemon_on_a_healthy_member_fails_the_seed() {
        let mut plan = WholeCampaign.plan(7, None);
        let node = (1..=plan.nodes).map(Node).find(|node| is_healthy(&plan, *node)).unwrap();
        let fault = Fault::KillDaemon(node, "pacemaker-schedulerd");
        plan.faults.push(TimedFault { at: FORMED, fault });
        plan.faults.sort_by_key(|timed| timed.at);
        let found = run(&plan, TraceRetention::Hash).fault.expect("the seed fails").to_string();
        assert!(found.contains(&format!("a daemon of {node} exits at 8 s")), "{found}");
    }
}
