//! Checks that at most one partition is quorate.
//!
//! Two intact rings must never be quorate at the same time. A ring is intact while all its members
//! are still in it. Once the cluster has settled, all quorate nodes must be in the same ring.
//!
//! This holds for any votes and options, except those that permit a split (docs/spec/quorum.md).

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) struct Partitions {
    /// The times at which the cluster had settled, sorted.
    settled_at: Vec<u64>,
    next_settled: usize,
    /// Intervals in which a node could not act.
    unavailable: Vec<crate::checkers::Interval>,
    nodes: BTreeMap<Node, NodeQuorum>,
    members: BTreeMap<RingId, BTreeSet<Node>>,
    /// While the configuration permits a split, the size of the ring that ends this.
    awaited_size: Option<usize>,
}

/// A node's latest ring and quorum state, since its membership service last started.
struct NodeQuorum {
    ring: RingId,
    quorate: bool,
    /// The ring of the last quorum report. In a new ring, the node acts on that report until it
    /// makes the next one.
    reported_ring: Option<RingId>,
    index: usize,
}

impl Partitions {
    pub(crate) fn new(settings: &Settings) -> Self {
        let mut settled_at = settings.settled_at.clone();
        settled_at.sort_unstable();
        let unavailable = settings.unavailable.clone();
        Self {
            settled_at,
            next_settled: 0,
            unavailable,
            nodes: BTreeMap::new(),
            members: BTreeMap::new(),
            awaited_size: settings.expects_too_few.then_some(settings.votes.len()),
        }
    }

    /// The rings in which a node that passes the filter `counts` is quorate. Each has one such node
    /// and the trace index of its report.
    fn quorate_rings(
        &self,
        counts: impl Fn(Node, &NodeQuorum) -> bool,
    ) -> BTreeMap<RingId, (Node, usize)> {
        let claims = self.nodes.iter().filter(|(node, c)| c.quorate && counts(**node, c));
        claims.map(|(node, claim)| (claim.ring, (*node, claim.index))).collect()
    }

    fn is_intact(&self, ring: RingId) -> bool {
        let is_in = |node: &Node| self.nodes.get(node).is_some_and(|claim| claim.ring == ring);
        self.members.get(&ring).is_some_and(|members| members.iter().all(is_in))
    }

    fn report_if_split(
        &self,
        at: u64,
        how: &str,
        rings: &BTreeMap<RingId, (Node, usize)>,
        report: &mut Reporter<'_>,
    ) {
        if rings.len() < 2 || self.awaited_size.is_some() {
            return;
        }
        let claims = rings.iter().map(|(ring, (node, _))| format!("{node} calls {ring} quorate"));
        let what =
            format!("two partitions are quorate {how}: {}", claims.collect::<Vec<_>>().join(", "));
        let nodes = rings.values().map(|(node, _)| *node).collect();
        let evidence = rings.values().map(|(_, index)| *index).collect();
        report.add(Finding { at, what, nodes, evidence, ..Finding::default() });
    }

    fn check_intact_rings(&self, at: u64, report: &mut Reporter<'_>) {
        let mut rings = self.quorate_rings(|_, claim| claim.reported_ring == Some(claim.ring));
        if rings.len() > 1 {
            rings.retain(|ring, _| self.is_intact(*ring));
            self.report_if_split(at, "at one time", &rings, report);
        }
    }

    /// Checks each remaining settled time before `at`.
    fn check_settled_times(&mut self, at: u64, report: &mut Reporter<'_>) {
        while self.settled_at.get(self.next_settled).is_some_and(|settled| *settled < at) {
            let settled = self.settled_at[self.next_settled];
            self.next_settled += 1;
            let could_act = |node| {
                let mut intervals =
                    self.unavailable.iter().filter(|interval| interval.node == node);
                !intervals.any(|interval| (interval.from..=interval.to).contains(&settled))
            };
            let rings = self.quorate_rings(|node, _| could_act(node));
            self.report_if_split(settled, "at rest", &rings, report);
        }
    }
}

impl Checker for Partitions {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        self.check_settled_times(observation.at, report);
        match &observation.event {
            Event::View { ring, members } => {
                self.members.insert(*ring, members.clone());
                let before = self.nodes.get(&observation.node);
                let quorate = before.is_some_and(|claim| claim.quorate);
                let reported_ring = before.and_then(|claim| claim.reported_ring);
                self.nodes.insert(
                    observation.node,
                    NodeQuorum { ring: *ring, quorate, reported_ring, index },
                );
            }
            Event::Quorum { ring, quorate } => {
                let (ring, quorate) = (*ring, *quorate);
                self.nodes.insert(
                    observation.node,
                    NodeQuorum { ring, quorate, reported_ring: Some(ring), index },
                );
                if quorate {
                    let size = self.members.get(&ring).map_or(0, BTreeSet::len);
                    self.awaited_size.take_if(|awaited| size >= *awaited);
                    self.check_intact_rings(observation.at, report);
                }
            }
            Event::RingUp | Event::Left => {
                self.nodes.remove(&observation.node);
            }
            Event::Power { target, on: false, .. } => {
                self.nodes.remove(target);
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        self.check_settled_times(at.saturating_add(1), report);
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings, trace};
    use crate::checkers::{Interval, Settings, check};
    use sansio::observe::Node;

    /// Settings in which votequorum options decide quorum, without a fixed number of votes.
    fn by_options(count: u32) -> Settings {
        let mut settings = settings(count);
        settings.quorum = 0;
        settings
    }

    const BOTH: &str = "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n2 n1 quorum 1.1 yes\n\
                        2 n2 quorum 1.1 yes\n";

    #[test]
    fn two_concurrent_rings_may_not_both_be_quorate() {
        let apart = "5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n7 n2 view 2.5 2\n";
        let fine = format!("{BOTH}{apart}8 n2 quorum 2.5 no\n");
        assert_eq!(caught(&by_options(2), &fine), [""; 0]);
        let two = format!("{BOTH}{apart}8 n2 quorum 2.5 yes\n");
        assert_eq!(caught(&by_options(2), &two), ["quorum"]);
    }

    #[test]
    fn too_few_expected_votes_permit_a_split_only_until_all_nodes_have_met() {
        let settings = Settings { expects_too_few: true, ..by_options(2) };
        let split = "5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n7 n2 view 2.5 2\n8 n2 quorum 2.5 yes\n";
        assert_eq!(caught(&settings, split), [""; 0]);
        assert_eq!(caught(&settings, &format!("{BOTH}{split}")), ["quorum"]);
    }

    #[test]
    fn a_ring_that_a_member_has_left_is_not_counted() {
        let left = "5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n";
        assert_eq!(caught(&by_options(2), &format!("{BOTH}{left}")), [""; 0]);
    }

    #[test]
    fn no_node_may_keep_a_stale_quorum_after_the_cluster_settles() {
        let text = format!("{BOTH}5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n99 n1 left\n");
        let mut settings = by_options(2);
        settings.settled_at = vec![50];
        assert_eq!(caught(&settings, &text), ["quorum"]);
        assert_eq!(check(&settings, &trace(&text))[0].at, 50);
        settings.unavailable.push(Interval { node: Node(2), from: 4, to: 60 });
        assert_eq!(caught(&settings, &text), [""; 0], "it cannot act");
    }
}
