//! A node that stood still for longer than the others wait for it has been given
//! up, perhaps fenced: it claims no quorum before it is in a new ring.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Interval, Report, Settings};

/// How long after a thaw a node may take to say what it is not any more.
const GRACE_NS: u64 = 1_000_000;

pub(crate) struct Stale {
    /// Pauses that were too long, by their beginning.
    pauses: Vec<Interval>,
    next: usize,
    nodes: BTreeMap<Node, Last>,
    /// Who could not act, and when: a daemon that ends at its thaw says nothing.
    unable: Vec<Interval>,
    /// The ring in which a node stood still, of which it must not speak well
    /// from then on, and until when it could say nothing.
    stale: BTreeMap<Node, (RingId, u64)>,
}

struct Last {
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
        Self { pauses, next: 0, nodes, unable: settings.unable.clone(), stale }
    }

    /// Pauses that have begun before `at`.
    fn pause(&mut self, at: u64) {
        while let Some(pause) = self.pauses.get(self.next).filter(|pause| pause.from < at) {
            self.next += 1;
            if let Some(last) = self.nodes.get(&pause.node) {
                self.stale.insert(pause.node, (last.ring, pause.to));
            }
        }
    }

    /// Who has been thawed for long enough and still calls itself quorate.
    fn judge(&mut self, at: u64, report: &mut Report<'_>) {
        let is_gone = |node: Node| {
            let mut mine = self.unable.iter().filter(|stretch| stretch.node == node);
            mine.any(|stretch| stretch.from < at && at <= stretch.to)
        };
        let over = |since: u64| since + GRACE_NS < at;
        let late: Vec<(Node, RingId, u64)> = self
            .stale
            .iter()
            .filter(|(node, (_, since))| over(*since) && !is_gone(**node))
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

    fn see(&mut self, index: usize, seen: &Observation, report: &mut Report<'_>) {
        self.pause(seen.at);
        self.judge(seen.at, report);
        let node = seen.node;
        match &seen.event {
            Event::View { ring, .. } => {
                let quorate = self.nodes.get(&node).is_some_and(|last| last.quorate);
                self.nodes.insert(node, Last { ring: *ring, quorate, index });
            }
            Event::Quorum { ring, quorate } => {
                let stale = self.stale.get(&node);
                // What was due before comes first in the instant of the thaw.
                let stale = stale.filter(|(_, to)| *quorate && *to < seen.at);
                if stale.is_some_and(|(stale, _)| stale == ring) {
                    self.stale.remove(&node);
                    let what = format!("{node} stood still and calls ring {ring} quorate again");
                    let (at, nodes, evidence) = (seen.at, vec![node], vec![index]);
                    report.add(Finding { at, what, nodes, evidence, rsc: None });
                }
                self.nodes.insert(node, Last { ring: *ring, quorate: *quorate, index });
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

    fn finish(&mut self, at: u64, report: &mut Report<'_>) {
        self.pause(at);
        self.judge(at, report);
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
    fn a_thawed_node_says_at_once_that_it_is_not_quorate() {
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
