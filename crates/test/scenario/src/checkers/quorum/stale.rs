//! Checks that a node claims no quorum after a long pause until it is in a new ring. The other
//! nodes have declared it lost in the meantime, and may have fenced it.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Interval, Reporter, Settings};

/// How long a node may take after resuming to report that it is inquorate.
const GRACE_NS: u64 = 1_000_000;

pub(crate) struct Stale {
    /// The pauses of at least [`Settings::pause_ns`], sorted by start time.
    pauses: Vec<Interval>,
    next: usize,
    nodes: BTreeMap<Node, LastReport>,
    /// Intervals in which a node could not act. A daemon that exits on resuming reports nothing.
    unavailable: Vec<Interval>,
    /// For each paused node, the ring that it must not report as quorate again, and the time at
    /// which the pause ends.
    stale: BTreeMap<Node, (RingId, u64)>,
}

struct LastReport {
    ring: RingId,
    quorate: bool,
    index: usize,
}

impl Stale {
    pub(crate) fn new(settings: &Settings) -> Self {
        let is_long = |pause: &&Interval| pause.to - pause.from >= settings.pause_ns;
        let mut pauses: Vec<Interval> = settings.paused.iter().filter(is_long).copied().collect();
        pauses.sort_by_key(|pause| pause.from);
        let (nodes, stale) = (BTreeMap::new(), BTreeMap::new());
        Self { pauses, next: 0, nodes, unavailable: settings.unavailable.clone(), stale }
    }

    /// Marks the rings as stale for all pauses that began before `at`.
    fn start_pauses(&mut self, at: u64) {
        while let Some(pause) = self.pauses.get(self.next).filter(|pause| pause.from < at) {
            self.next += 1;
            if let Some(last) = self.nodes.get(&pause.node) {
                self.stale.insert(pause.node, (last.ring, pause.to));
            }
        }
    }

    /// Reports nodes that are still quorate in their stale ring after the grace period.
    fn check_resumed(&mut self, at: u64, report: &mut Reporter<'_>) {
        let is_unavailable = |node: Node| {
            let mut intervals = self.unavailable.iter().filter(|interval| interval.node == node);
            intervals.any(|interval| interval.from < at && at <= interval.to)
        };
        let over = |since: u64| since + GRACE_NS < at;
        let late: Vec<(Node, RingId, u64)> = self
            .stale
            .iter()
            .filter(|(node, (_, since))| over(*since) && !is_unavailable(**node))
            .map(|(node, (ring, since))| (*node, *ring, *since))
            .collect();
        for (node, ring, since) in late {
            let last = self.nodes.get(&node);
            let Some(last) = last.filter(|last| last.quorate && last.ring == ring) else {
                continue;
            };
            self.stale.remove(&node);
            let what = format!("{node} stood still and still calls ring {ring} quorate");
            let (nodes, evidence) = (vec![node], vec![last.index]);
            report.add(Finding { at: since, what, nodes, evidence, rsc: None });
        }
    }
}

impl Checker for Stale {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        self.start_pauses(observation.at);
        self.check_resumed(observation.at, report);
        let node = observation.node;
        match &observation.event {
            Event::View { ring, .. } => {
                let quorate = self.nodes.get(&node).is_some_and(|last| last.quorate);
                self.nodes.insert(node, LastReport { ring: *ring, quorate, index });
            }
            Event::Quorum { ring, quorate } => {
                let stale = self.stale.get(&node);
                // Reports that were already due may still appear at the instant of resuming.
                let stale = stale.filter(|(_, to)| *quorate && *to < observation.at);
                if stale.is_some_and(|(stale, _)| stale == ring) {
                    self.stale.remove(&node);
                    let what = format!("{node} stood still and calls ring {ring} quorate again");
                    let (at, nodes, evidence) = (observation.at, vec![node], vec![index]);
                    report.add(Finding { at, what, nodes, evidence, rsc: None });
                }
                self.nodes.insert(node, LastReport { ring: *ring, quorate: *quorate, index });
            }
            Event::RingUp | Event::Left => {
                self.nodes.remove(&node);
                self.stale.remove(&node);
            }
            Event::Power { target, on: false, .. } => {
                self.nodes.remove(target);
                self.stale.remove(target);
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        self.start_pauses(at);
        self.check_resumed(at, report);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{caught, settings};

    const MS: u64 = 1_000_000;

    fn verdict(after: &str) -> Vec<&'static str> {
        let mut settings = settings(2);
        settings.paused.push(Interval { node: Node(2), from: 10, to: 100 * MS });
        let text = format!(
            "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n2 n1 quorum 1.1 yes\n2 n2 quorum 1.1 yes\n\
             {after}900000000 n1 left\n"
        );
        caught(&settings, &text)
    }

    #[test]
    fn a_thawed_node_must_report_the_loss_of_quorum_at_once() {
        assert_eq!(verdict("100000001 n2 quorum 1.1 no\n"), [""; 0]);
        assert_eq!(verdict("100000001 n2 ring-up\n"), [""; 0], "or starts again");
        assert_eq!(verdict(""), ["quorum"]);
    }

    #[test]
    fn it_may_act_again_in_a_new_ring_only() {
        let no = "100000001 n2 quorum 1.1 no\n";
        let ring = "300000000 n1 view 1.5 1,2\n300000000 n2 view 1.5 1,2\n";
        assert_eq!(verdict(&format!("{no}{ring}310000000 n2 quorum 1.5 yes\n")), [""; 0]);
        assert_eq!(verdict(&format!("{no}200000000 n2 quorum 1.1 yes\n")), ["quorum"]);
    }
}
