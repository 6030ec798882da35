//! Never two quorate partitions: at no time two rings, each with all its members
//! in it, that both call themselves quorate; and whenever the cluster has been
//! left alone for a while, all that say quorate are in one ring.
//!
//! This holds whatever the votes and options are, but for the options that
//! allow it (docs/spec/quorum.md).

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Report, Settings};

pub(crate) struct Partitions {
    /// Times at which the cluster had been at rest, in order.
    rests: Vec<u64>,
    next_rest: usize,
    /// Who could not act, and when.
    unable: Vec<crate::checkers::Interval>,
    nodes: BTreeMap<Node, Claim>,
    members: BTreeMap<RingId, BTreeSet<Node>>,
}

/// What a node says of itself in this life.
struct Claim {
    /// The ring that it is in.
    ring: RingId,
    quorate: bool,
    /// The ring of which it said so: until the next verdict it acts by the last.
    judged: Option<RingId>,
    index: usize,
}

impl Partitions {
    pub(crate) fn new(settings: &Settings) -> Self {
        let mut rests = settings.rests.clone();
        rests.sort_unstable();
        let unable = settings.unable.clone();
        Self { rests, next_rest: 0, unable, nodes: BTreeMap::new(), members: BTreeMap::new() }
    }

    /// Rings in which somebody acts, each with who does.
    fn claimed(&self, counts: impl Fn(Node, &Claim) -> bool) -> BTreeMap<RingId, (Node, usize)> {
        let claims = self.nodes.iter().filter(|(node, c)| c.quorate && counts(**node, c));
        claims.map(|(node, claim)| (claim.ring, (*node, claim.index))).collect()
    }

    fn stands(&self, ring: RingId) -> bool {
        let is_in = |node: &Node| self.nodes.get(node).is_some_and(|claim| claim.ring == ring);
        self.members.get(&ring).is_some_and(|members| members.iter().all(is_in))
    }

    fn report_two(
        &self,
        at: u64,
        how: &str,
        rings: &BTreeMap<RingId, (Node, usize)>,
        report: &mut Report<'_>,
    ) {
        if rings.len() < 2 {
            return;
        }
        let said = rings.iter().map(|(ring, (node, _))| format!("{node} calls {ring} quorate"));
        let what =
            format!("two partitions are quorate {how}: {}", said.collect::<Vec<_>>().join(", "));
        let nodes = rings.values().map(|(node, _)| *node).collect();
        let evidence = rings.values().map(|(_, index)| *index).collect();
        report.add(Finding { at, what, nodes, evidence, ..Finding::default() });
    }

    fn judge_standing(&self, at: u64, report: &mut Report<'_>) {
        let mut rings = self.claimed(|_, claim| claim.judged == Some(claim.ring));
        if rings.len() > 1 {
            rings.retain(|ring, _| self.stands(*ring));
            self.report_two(at, "at one time", &rings, report);
        }
    }

    /// Judges the rests that are over at `at`.
    fn judge_rests(&mut self, at: u64, report: &mut Report<'_>) {
        while self.rests.get(self.next_rest).is_some_and(|rest| *rest < at) {
            let rest = self.rests[self.next_rest];
            self.next_rest += 1;
            let could_act = |node| {
                let mut mine = self.unable.iter().filter(|stretch| stretch.node == node);
                !mine.any(|stretch| (stretch.from..=stretch.to).contains(&rest))
            };
            let rings = self.claimed(|node, _| could_act(node));
            self.report_two(rest, "at rest", &rings, report);
        }
    }
}

impl Checker for Partitions {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn see(&mut self, index: usize, seen: &Observation, report: &mut Report<'_>) {
        self.judge_rests(seen.at, report);
        match &seen.event {
            Event::View { ring, members } => {
                self.members.insert(*ring, members.clone());
                let before = self.nodes.get(&seen.node);
                let quorate = before.is_some_and(|claim| claim.quorate);
                let judged = before.and_then(|claim| claim.judged);
                self.nodes.insert(seen.node, Claim { ring: *ring, quorate, judged, index });
            }
            Event::Quorum { ring, quorate } => {
                let (ring, quorate) = (*ring, *quorate);
                self.nodes.insert(seen.node, Claim { ring, quorate, judged: Some(ring), index });
                if quorate {
                    self.judge_standing(seen.at, report);
                }
            }
            Event::RingUp | Event::Left => {
                self.nodes.remove(&seen.node);
            }
            Event::Power { target, on: false, .. } => {
                self.nodes.remove(target);
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Report<'_>) {
        self.judge_rests(at.saturating_add(1), report);
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings, trace};
    use crate::checkers::{Interval, Settings, check};
    use sansio::observe::Node;

    /// Options decide, not majorities.
    fn by_options(count: u32) -> Settings {
        let mut settings = settings(count);
        settings.quorum = 0;
        settings
    }

    const BOTH: &str = "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n2 n1 quorum 1.1 yes\n\
                        2 n2 quorum 1.1 yes\n";

    #[test]
    fn two_rings_that_stand_may_not_both_act() {
        let apart = "5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n7 n2 view 2.5 2\n";
        let fine = format!("{BOTH}{apart}8 n2 quorum 2.5 no\n");
        assert_eq!(caught(&by_options(2), &fine), [""; 0]);
        let two = format!("{BOTH}{apart}8 n2 quorum 2.5 yes\n");
        assert_eq!(caught(&by_options(2), &two), ["quorum"]);
    }

    #[test]
    fn a_ring_that_a_member_has_left_does_not_stand() {
        let left = "5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n";
        assert_eq!(caught(&by_options(2), &format!("{BOTH}{left}")), [""; 0]);
    }

    #[test]
    fn at_rest_nobody_else_may_still_call_itself_quorate() {
        let text = format!("{BOTH}5 n1 view 1.5 1\n6 n1 quorum 1.5 yes\n99 n1 left\n");
        let mut settings = by_options(2);
        settings.rests = vec![50];
        assert_eq!(caught(&settings, &text), ["quorum"]);
        assert_eq!(check(&settings, &trace(&text))[0].at, 50);
        settings.unable.push(Interval { node: Node(2), from: 4, to: 60 });
        assert_eq!(caught(&settings, &text), [""; 0], "it cannot act");
    }
}
