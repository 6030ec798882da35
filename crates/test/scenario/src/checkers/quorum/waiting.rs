//! Checks `wait_for_all`. After starting or losing quorum, a node may become quorate only if all
//! nodes are present or another member is already quorate.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Interval, Reporter, Settings};

pub(crate) struct Waiting {
    votes: BTreeMap<Node, u32>,
    members: BTreeMap<RingId, BTreeSet<Node>>,
    /// The nodes that have finished waiting and are quorate.
    quorate_nodes: BTreeSet<Node>,
    paused: Vec<Interval>,
}

impl Waiting {
    /// Returns `None` if `wait_for_all` is off.
    pub(crate) fn new(settings: &Settings) -> Option<Self> {
        let (members, quorate_nodes) = (BTreeMap::new(), BTreeSet::new());
        let votes = settings.votes.clone();
        let paused = settings.paused.clone();
        settings.wait_for_all.then_some(Self { votes, members, quorate_nodes, paused })
    }

    fn resumes_at(&self, node: Node, at: u64) -> bool {
        self.paused.iter().any(|pause| pause.node == node && pause.to == at)
    }
}

impl Checker for Waiting {
    fn name(&self) -> &'static str {
        super::NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        let node = observation.node;
        match &observation.event {
            Event::View { ring, members } => {
                self.members.insert(*ring, members.clone());
            }
            // Losing quorum on resuming from a pause does not make the node wait again.
            Event::Quorum { quorate: false, .. } if self.resumes_at(node, observation.at) => {}
            Event::Quorum { quorate: false, .. } | Event::RingUp | Event::Left => {
                self.quorate_nodes.remove(&node);
            }
            Event::Power { target, on: false, .. } => {
                self.quorate_nodes.remove(target);
            }
            Event::Quorum { ring, quorate: true } => {
                let none = BTreeSet::new();
                let members = self.members.get(ring).unwrap_or(&none);
                let all = self.votes.keys().all(|node| members.contains(node));
                let has_quorate_member =
                    members.iter().any(|member| self.quorate_nodes.contains(member));
                if !all && !has_quorate_member && !self.quorate_nodes.contains(&node) {
                    let what = format!("{node} acts in ring {ring} and should wait for all");
                    let (at, nodes, evidence) = (observation.at, vec![node], vec![index]);
                    report.add(Finding { at, what, nodes, evidence, rsc: None });
                }
                self.quorate_nodes.insert(node);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    fn verdict(text: &str) -> Vec<&'static str> {
        let mut settings = settings(3);
        settings.wait_for_all = true;
        caught(&settings, text)
    }

    const PAIR: &str = "1 n1 view 1.1 1,2\n1 n2 view 1.1 1,2\n";

    #[test]
    fn a_majority_that_has_started_waits() {
        assert_eq!(verdict(&format!("{PAIR}2 n1 quorum 1.1 yes\n")), ["quorum"]);
        assert_eq!(verdict(&format!("{PAIR}2 n1 quorum 1.1 no\n")), [""; 0]);
    }

    #[test]
    fn a_quorate_node_satisfies_wait_for_all_for_a_restarted_peer() {
        let all = "1 n1 view 1.1 1,2,3\n1 n2 view 1.1 1,2,3\n1 n3 view 1.1 1,2,3\n\
                   2 n1 quorum 1.1 yes\n2 n2 quorum 1.1 yes\n2 n3 quorum 1.1 yes\n";
        let back = "5 n2 ring-up\n6 n1 view 1.5 1,2\n6 n2 view 1.5 1,2\n7 n2 quorum 1.5 yes\n";
        assert_eq!(verdict(&format!("{all}{back}")), [""; 0]);
        let lost = "4 n1 quorum 1.1 no\n";
        assert_eq!(verdict(&format!("{all}{lost}{back}")), ["quorum"]);
    }
}
