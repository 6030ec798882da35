//! Full, read-only and slow disks: the nodes that have them stay in the cluster while a peer
//! with a healthy disk is lost and returns.

use observe::{Event, Node, Observation, PowerCause};
use world::DiskWeather;
use world::campaign::{Fault, Maker, Plan};

use super::menu::SECOND;

/// By then the cluster has formed and started its resources.
const FORMED: u64 = 8 * SECOND;

/// Whether the plan of this seed is drawn by [`draw`].
pub(super) fn is_drawn(seed: u64) -> bool {
    seed % 11 == 7
}

pub(super) fn draw(maker: &mut Maker) {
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
    let is_healthy = |node: Node| plan.faults.iter().all(|it| it.fault != Fault::Kill(node));
    let mut later = seen.iter().filter(|seen| is_drawn(plan.seed) && seen.at >= FORMED);
    later.find_map(|seen| {
        let (node, what) = match seen.event {
            Event::Power { target, on: false, cause: PowerCause::Fence } => (target, "is fenced"),
            Event::Left | Event::RingUp => (seen.node, "loses its corosync"),
            _ => return None,
        };
        let at = seen.at / SECOND;
        is_healthy(node).then(|| format!("{node} {what} at {at} s, although only disks are bad"))
    })
}
