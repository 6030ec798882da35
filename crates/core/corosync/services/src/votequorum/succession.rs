//! Which part of a quorate partition succeeds it when members leave and others join [VQ-15].
//!
//! Two majorities always overlap. `auto_tie_breaker` and `last_man_standing` grant quorum to
//! less than a majority, so counting votes is not enough: each node also has to consider
//! whether the members that it has lost can still be quorate without it.

use std::collections::BTreeSet;

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::mutant;

use crate::votequorum::config::TieBreaker;
use crate::votequorum::message::flags;
use crate::votequorum::{NodeState, VoteQuorum};

impl VoteQuorum {
    /// Runs when a new ring begins, before this node sends its node information.
    pub(crate) fn check_succession(&mut self, came_along: &BTreeSet<Node>) {
        // Without newcomers, the votes alone show which part continues.
        let has_newcomers = self.members != *came_along;
        if self.quorate && self.wait_for_all && has_newcomers && self.lost_ones_go_on(came_along) {
            self.quorate = false;
            self.own_mut().flags &= !flags::QUORATE;
            self.set_waiting(true);
            let text = "Quorum lost: the members that have left can keep quorum among themselves";
            self.log(Level::Warning, text.into());
        }
        self.vouching.was_quorate = self.quorate;
        let is_superseded =
            !self.quorate && (self.lost_ones_go_on(&self.members) || self.has_outlived_the_list());
        let is_new = self.last_man_standing && self.last_quorate.is_empty();
        let own = self.own_mut();
        own.flags &= !(flags::SUPERSEDED | flags::NO_HISTORY);
        own.flags |= if is_superseded { flags::SUPERSEDED } else { 0 };
        own.flags |= if is_new && has_newcomers { flags::NO_HISTORY } else { 0 };
    }

    /// [VQ-15] Whether this ring must not gain quorum with less than a majority of all votes.
    pub(crate) fn may_be_superseded(&self) -> bool {
        if self.vouching.was_quorate || self.vouching.acts || mutant::active("VQ-15/remove") {
            return false;
        }
        let members = || self.nodes.iter().filter(|(_, node)| node.state == NodeState::Member);
        // A member that has restarted cannot know whom it left behind.
        let witnesses = members().filter(|(_, node)| node.flags & flags::NO_HISTORY == 0);
        let witnesses: BTreeSet<Node> = witnesses.map(|(node, _)| *node).collect();
        let is_reported = members().any(|(_, node)| node.flags & flags::SUPERSEDED != 0);
        let is_reported = is_reported && !mutant::active("VQ-15/weaken");
        !self.heard_all || is_reported || self.lost_ones_go_on(&witnesses)
    }

    /// Whether last_man_standing has lowered the expected votes.
    pub(crate) fn is_reduced(&self) -> bool {
        self.last_man_standing && self.own().expected_votes < self.barrier
    }

    /// Whether the rest of this node's last quorate partition can be quorate without `kept`.
    fn lost_ones_go_on(&self, kept: &BTreeSet<Node>) -> bool {
        let lost = &self.last_quorate - kept;
        if lost.is_empty() || mutant::active("VQ-15/remove") {
            return false;
        }
        let (ours, theirs) = (self.votes_of(&(&self.last_quorate & kept)), self.votes_of(&lost));
        let breaker = self.last_tie_breaker();
        let is_breaker_lost = breaker.is_some_and(|node| lost.contains(&node));
        if self.last_man_standing {
            let is_tie_ours = breaker.is_some_and(|node| kept.contains(&node));
            if theirs > ours || (theirs == ours && !is_tie_ours) {
                return true;
            }
        }
        is_breaker_lost && ours < self.quorum
    }

    /// Whether this node has lost members of a quorate partition that had no listed node. The
    /// listed nodes then remember older partitions, and each may take itself for the tie breaker.
    fn has_outlived_the_list(&self) -> bool {
        let TieBreaker::List(list) = &self.tie_breaker else { return false };
        !self.is_fixed_tie_breaker(list)
            && self.last_tie_breaker().is_none()
            && !self.last_quorate.is_subset(&self.members)
    }

    /// The node that breaks a tie among the members of the last quorate partition.
    pub(crate) fn last_tie_breaker(&self) -> Option<Node> {
        match &self.tie_breaker {
            TieBreaker::None => None,
            TieBreaker::Lowest => self.lowest,
            TieBreaker::Highest => self.highest,
            TieBreaker::List(list) => {
                list.iter().map(|id| Node(*id)).find(|node| self.last_quorate.contains(node))
            }
        }
    }

    pub(crate) fn votes_of(&self, nodes: &BTreeSet<Node>) -> u32 {
        let known = nodes.iter().filter_map(|node| self.nodes.get(node));
        known.map(|node| node.votes).fold(0, u32::saturating_add)
    }
}
