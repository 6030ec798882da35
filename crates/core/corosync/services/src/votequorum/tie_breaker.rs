//! `auto_tie_breaker`, which keeps one half of an evenly split cluster quorate.

use corosync_proto::MapValue;
use sansio::cluster::Node;
use sansio::mutant;

use super::{NodeState, TieBreaker, VoteQuorum};

impl VoteQuorum {
    /// [VQ-4] Whether the tie breaker makes this partition quorate. Half of the expected votes,
    /// rounded down, is enough for the partition that has the tie-breaker node, because the other
    /// half cannot have that node too. The rule does not apply if the nodes that left could reach
    /// the quorum themselves, as three of five can.
    pub(super) fn wins_tie(&self, votes: u32) -> bool {
        if self.tie_breaker == TieBreaker::None || votes != self.own().expected_votes / 2 {
            return false;
        }
        // Only a member that was quorate knows which nodes it has lost. An inquorate node therefore
        // waits until such a member confirms quorum in this ring.
        if !self.quorate && self.evidence.peer_was_quorate && !self.evidence.peer_is_quorate {
            return false;
        }
        // Count the nodes that left, and not the amount by which the ring shrank. Nodes that join
        // in the same change would otherwise hide a majority on the other side.
        let lost_votes = self.votes_of(&(&self.previous_members - &self.members));
        // A node that has adopted reduced expected votes may still have the old, higher quorum.
        // The other side may need only the lower one.
        let other_quorum = self.quorum.min(self.own().expected_votes / 2 + 1);
        if lost_votes >= other_quorum && !mutant::active("VQ-4/weaken") {
            return false;
        }
        mutant::active("VQ-4/remove") || (self.has_tie_breaker() && !self.may_be_superseded())
    }

    /// Whether the tie-breaker node is in this partition.
    fn has_tie_breaker(&self) -> bool {
        match &self.tie_breaker {
            TieBreaker::None => false,
            TieBreaker::Lowest => self.has_lowest_node(),
            TieBreaker::Highest => self.highest_node.is_some_and(|node| self.is_voter(node)),
            TieBreaker::List(list) => self.has_listed_tie_breaker(list),
        }
    }

    /// Whether the ring has the one node of `auto_tie_breaker_node` that may break this tie. Having
    /// just any listed node is not enough, because each half could have one.
    fn has_listed_tie_breaker(&self, list: &[u32]) -> bool {
        let is_member = |node: &u32| self.members.contains(&Node(*node));
        // A member that has kept quorum knows the last quorate partition better than a newcomer.
        if self.evidence.peer_is_quorate && list.iter().any(is_member) {
            return true;
        }
        if let Some(node) = self.last_tie_breaker() {
            return self.members.contains(&node);
        }
        self.is_fixed_tie_breaker(list) && list.first().is_some_and(is_member)
    }

    /// Whether the first listed node wins every tie, whatever the history. That holds if the rest
    /// of the cluster is no majority, and no other listed node can have become the tie breaker.
    pub(super) fn is_fixed_tie_breaker(&self, list: &[u32]) -> bool {
        let expected = self.own().expected_votes;
        expected.is_multiple_of(2) && (list.len() == 1 || expected == 2)
    }

    /// The node that breaks a tie among the members of the last quorate partition.
    pub(super) fn last_tie_breaker(&self) -> Option<Node> {
        match &self.tie_breaker {
            TieBreaker::None => None,
            TieBreaker::Lowest => self.lowest_node,
            TieBreaker::Highest => self.highest_node,
            TieBreaker::List(list) => {
                list.iter().map(|id| Node(*id)).find(|it| self.last_quorate_members.contains(it))
            }
        }
    }

    /// Records the lowest and highest node IDs of a quorate partition, for its next split.
    pub(super) fn record_extreme_nodes(&mut self) {
        // Upstream compares node IDs as signed numbers. A mixed cluster must choose one tie
        // breaker, so IDs from 2^31 up sort first here too.
        let mut members: Vec<Node> = self.voters().map(|(node, _)| node).chain([self.me]).collect();
        members.sort_by_key(|node| node.0.cast_signed());
        let (lowest, highest) = (members.first().copied(), members.last().copied());
        (self.lowest_node, self.highest_node) = (lowest, highest);
        for (key, node) in [("lowest_node_id", lowest), ("highest_node_id", highest)] {
            self.publish(key, MapValue::U32(node.unwrap_or(self.me).0));
        }
    }

    /// Whether the lowest node of the last quorate partition is still a member.
    fn has_lowest_node(&self) -> bool {
        self.lowest_node.is_some_and(|node| self.is_voter(node))
    }

    fn is_voter(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|info| info.state == NodeState::Member)
    }
}
