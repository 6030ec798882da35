//! Checks that each partition has at most one DC, and that the DC has to refuse no action.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};
use scenario::checkers::{Interval, Settings};

use super::faults::SECOND;
use crate::stacks::whole::dc_reporter;

/// Two DCs must detect each other within this time. It allows for a message, an election and a
/// paused process.
const MAX_DUAL_DC_NS: u64 = 45 * SECOND;

/// Tracks which pairs of nodes are DCs in the same ring, and since when.
#[derive(Default)]
struct DcTracker {
    rings: BTreeMap<Node, RingId>,
    dcs: BTreeSet<Node>,
    since: BTreeMap<(Node, Node), u64>,
}

/// Describes two nodes that were DCs in one partition for longer than [`MAX_DUAL_DC_NS`]. Time in
/// which either could not act does not count.
pub(super) fn duplicate_dc(seen: &[Observation], settings: &Settings) -> Option<String> {
    let mut tracker = DcTracker::default();
    let judge = |(one, other): (Node, Node), from: u64, to: u64| {
        let idle = |node| unable_ns(&settings.unavailable, node, from, to);
        let together = (to - from).saturating_sub(idle(one) + idle(other));
        let text = format!("{one} and {other} decide since {} s", from / SECOND);
        (together >= MAX_DUAL_DC_NS).then_some(text)
    };
    for observation in seen {
        if tracker.apply(observation) {
            let ended = tracker.update_pairs(observation.at);
            if let Some(text) =
                ended.into_iter().find_map(|(pair, since)| judge(pair, since, observation.at))
            {
                return Some(text);
            }
        }
    }
    let end = seen.last()?.at;
    tracker.since.into_iter().find_map(|(pair, since)| judge(pair, since, end))
}

/// Describes the first action that the DC has refused. The service is unharmed, but the rule that
/// should have kept the action out of the transition has failed.
pub(super) fn refused_action(seen: &[Observation]) -> Option<String> {
    seen.iter().find_map(|observation| match &observation.event {
        Event::Mark { text } if text.starts_with(dc_reporter::REFUSAL) => Some(text.clone()),
        _ => None,
    })
}

fn unable_ns(unable: &[Interval], node: Node, from: u64, to: u64) -> u64 {
    let mine = unable.iter().filter(|interval| interval.node == node);
    mine.map(|interval| interval.to.min(to).saturating_sub(interval.from.max(from))).sum()
}

impl DcTracker {
    /// Applies an observation. Returns false if it is irrelevant.
    fn apply(&mut self, seen: &Observation) -> bool {
        let node = seen.node;
        match &seen.event {
            Event::View { ring, .. } => {
                self.rings.insert(node, *ring);
            }
            Event::RingUp | Event::Left => {
                self.rings.remove(&node);
            }
            Event::Power { target, on: false, .. } => {
                self.rings.remove(target);
                self.dcs.remove(target);
            }
            Event::Mark { text } if text == dc_reporter::DC_MARK => {
                self.dcs.insert(node);
            }
            Event::Mark { text } if text == dc_reporter::NOT_DC_MARK => {
                self.dcs.remove(&node);
            }
            _ => return false,
        }
        true
    }

    /// Updates the pairs of DCs that share a ring. Returns the pairs that have ended, with their
    /// start times.
    fn update_pairs(&mut self, at: u64) -> BTreeMap<(Node, Node), u64> {
        let mut before = std::mem::take(&mut self.since);
        for one in &self.dcs {
            for other in self.dcs.range(*one..).skip(1) {
                let ring = self.rings.get(one);
                if ring.is_some() && ring == self.rings.get(other) {
                    let pair = (*one, *other);
                    self.since.insert(pair, before.remove(&pair).unwrap_or(at));
                }
            }
        }
        before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both nodes are in one ring. n1 is always a DC, and n2 from 10 s until `end`.
    fn verdict(end: u64, unable: Vec<Interval>) -> Option<String> {
        let text = format!(
            "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n2 n1 mark decides\n{} n2 mark decides\n\
             {} n2 mark follows\n{} n1 mark later\n",
            10 * SECOND,
            end * SECOND,
            200 * SECOND
        );
        let seen: Vec<Observation> = text.lines().map(|line| line.parse().unwrap()).collect();
        duplicate_dc(&seen, &Settings { unavailable: unable, ..Settings::majority(2) })
    }

    #[test]
    fn two_may_decide_until_they_find_out() {
        assert_eq!(verdict(54, Vec::new()), None);
        assert_eq!(verdict(56, Vec::new()).as_deref(), Some("n1 and n2 decide since 10 s"));
        let frozen = Interval { node: Node(1), from: 12 * SECOND, to: 20 * SECOND };
        assert_eq!(verdict(56, vec![frozen]), None);
    }
}
