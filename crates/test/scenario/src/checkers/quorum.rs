//! Checks that a node which reports quorum belongs to a membership with enough votes.
//!
//! The members come from a view of the ring that the report names, which any node may supply. A
//! ring that no node ever installed cannot be quorate. The submodules add further rules under the
//! same checker name.

mod partitions;
mod stale;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, RingId};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "quorum";

pub(crate) use partitions::Partitions;
pub(crate) use stale::Stale;
pub(crate) use waiting::Waiting;

pub(crate) struct Quorum {
    settings: Settings,
    rings: BTreeMap<(Node, RingId), InstalledView>,
    /// The first view of each ring, which is used if the claiming node reported none of its own.
    first: BTreeMap<RingId, InstalledView>,
    /// Claims for rings that no node has reported yet.
    pending: Vec<QuorumClaim>,
}

#[derive(Clone)]
struct InstalledView {
    members: BTreeSet<Node>,
    index: usize,
}

/// A node's report that a ring is quorate.
#[derive(Clone, Copy)]
struct QuorumClaim {
    at: u64,
    node: Node,
    ring: RingId,
    index: usize,
}

impl Quorum {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            settings: settings.clone(),
            rings: BTreeMap::new(),
            first: BTreeMap::new(),
            pending: Vec::new(),
        }
    }

    /// Checks a claim. Returns false if the ring's members are not known yet.
    fn check_claim(&self, claim: QuorumClaim, report: &mut Reporter<'_>) -> bool {
        let own = self.rings.get(&(claim.node, claim.ring));
        let Some(installed) = own.or_else(|| self.first.get(&claim.ring)) else { return false };
        let all = &self.settings.votes;
        let votes: u32 = installed.members.iter().filter_map(|n| all.get(n)).sum();
        let needed = self.settings.quorum_at(claim.at);
        if votes < needed || !installed.members.contains(&claim.node) {
            let what = format!(
                "{} says that ring {} is quorate, which has {votes} of {} votes ({needed} needed)",
                claim.node,
                claim.ring,
                all.values().sum::<u32>()
            );
            let evidence = vec![installed.index, claim.index];
            let nodes = vec![claim.node];
            report.add(Finding { at: claim.at, what, nodes, evidence, ..Finding::default() });
        }
        true
    }
}

impl Checker for Quorum {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        match &observation.event {
            Event::View { ring, members } => {
                let installed = InstalledView { members: members.clone(), index };
                self.first.entry(*ring).or_insert_with(|| installed.clone());
                self.rings.insert((observation.node, *ring), installed);
                let waiting = std::mem::take(&mut self.pending);
                for claim in waiting {
                    if claim.ring != *ring || !self.check_claim(claim, report) {
                        self.pending.push(claim);
                    }
                }
            }
            Event::Quorum { ring, quorate: true } => {
                let claim =
                    QuorumClaim { at: observation.at, node: observation.node, ring: *ring, index };
                if !self.check_claim(claim, report) {
                    self.pending.push(claim);
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, _: u64, report: &mut Reporter<'_>) {
        for claim in std::mem::take(&mut self.pending) {
            let what =
                format!("{} says that ring {} is quorate: nobody saw it", claim.node, claim.ring);
            let (nodes, evidence) = (vec![claim.node], vec![claim.index]);
            report.add(Finding { at: claim.at, what, nodes, evidence, ..Finding::default() });
        }
    }
}

#[cfg(test)]
mod tests {
    use sansio::observe::Node;

    use crate::checkers::testing::{caught, settings};

    #[test]
    fn a_majority_may_claim_quorum() {
        let majority = "1 n1 view 1.1 1,2\n2 n1 quorum 1.1 yes\n3 n2 view 1.1 1,2\n\
                        4 n2 quorum 1.1 yes\n5 n3 view 3.1 3\n6 n3 quorum 3.1 no\n";
        assert_eq!(caught(&settings(3), majority), [""; 0]);
    }

    #[test]
    fn a_minority_and_a_half_may_not() {
        assert_eq!(caught(&settings(3), "1 n3 view 3.1 3\n2 n3 quorum 3.1 yes\n"), ["quorum"]);
        assert_eq!(caught(&settings(4), "1 n1 view 1.1 1,2\n2 n1 quorum 1.1 yes\n"), ["quorum"]);
    }

    #[test]
    fn votes_count_not_heads() {
        let mut weighted = settings(3);
        weighted.votes.insert(Node(1), 3);
        weighted.quorum = 3;
        assert_eq!(caught(&weighted, "1 n1 view 1.1 1\n2 n1 quorum 1.1 yes\n"), [""; 0]);
        assert_eq!(caught(&weighted, "1 n2 view 2.1 2,3\n2 n2 quorum 2.1 yes\n"), ["quorum"]);
    }

    #[test]
    fn a_reload_changes_the_required_votes() {
        let mut reloaded = settings(4);
        reloaded.quorum_changes = vec![(5, 2)];
        let two = |at: u64| format!("{at} n1 view 1.1 1,2\n{at} n1 quorum 1.1 yes\n");
        assert_eq!(caught(&reloaded, &two(4)), ["quorum"]);
        assert_eq!(caught(&reloaded, &two(6)), [""; 0]);
    }

    #[test]
    fn unlisted_nodes_have_no_votes() {
        assert_eq!(caught(&settings(3), "1 n1 view 1.1 1,8,9\n2 n1 quorum 1.1 yes\n"), ["quorum"]);
    }

    #[test]
    fn a_quorum_claim_needs_a_membership_which_may_follow_it() {
        let late = "1 n1 quorum 1.1 yes\n2 n1 view 1.1 1,2\n";
        assert_eq!(caught(&settings(3), late), [""; 0]);
        assert_eq!(caught(&settings(3), "1 n1 quorum 1.1 yes\n2 n1 view 1.1 1\n"), ["quorum"]);
        assert_eq!(caught(&settings(3), "1 n1 quorum 1.1 yes\n"), ["quorum"]);
    }

    #[test]
    fn a_ring_is_quorate_for_its_members_only() {
        let non_member = "1 n1 view 1.1 1,2\n2 n3 quorum 1.1 yes\n";
        assert_eq!(caught(&settings(3), non_member), ["quorum"]);
    }
}
