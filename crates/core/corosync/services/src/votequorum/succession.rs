//! [VQ-15] Which part of a quorate partition succeeds it when members leave and others join.
//!
//! Two majorities always overlap. `auto_tie_breaker` and `last_man_standing` grant quorum to
//! less than a majority, so counting votes is not enough: each node also has to consider
//! whether the members that it has lost can still be quorate without it.

use std::collections::BTreeSet;

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::mutant;

use super::{NodeFlags, TieBreaker, VoteQuorum};

/// What this node knows about the quorum that the members have brought into the current ring. It
/// is reset at the start of each synchronization.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct QuorumEvidence {
    /// Whether some member was not in this node's previous ring.
    pub(super) has_newcomers: bool,
    /// Whether a member reported quorum during the synchronization, while this node was inquorate.
    /// Such a report describes that member's previous ring.
    pub(super) peer_was_quorate: bool,
    /// Whether another member has reported quorum since the synchronization, and so for this ring.
    pub(super) peer_is_quorate: bool,
    /// Whether this node was quorate in its previous ring, and `check_succession` let it stay so.
    pub(super) kept_quorum: bool,
}

impl VoteQuorum {
    /// Checks whether the members that this node has lost can continue without it, and sets the
    /// flags that report this to the new ring. It runs before this node sends its node information.
    pub(super) fn check_succession(&mut self, transitional_members: &BTreeSet<Node>) {
        // Without newcomers, the votes alone show which part continues. With them, both parts
        // could have enough votes, so the part that is not the successor gives up its quorum.
        let has_newcomers = self.members != *transitional_members;
        // A pause has only suspended the quorum, which the votes alone would restore.
        let is_suspended = self.paused_in.is_some() && !self.is_waiting_for_all;
        if (self.quorate || is_suspended)
            && self.wait_for_all
            && has_newcomers
            && self.lost_members_can_continue(transitional_members)
        {
            self.quorate = false;
            self.own_mut().flags.remove(NodeFlags::QUORATE);
            self.set_waiting_for_all(true);
            let text = "Quorum lost: the members that have left can keep quorum among themselves";
            self.log(Level::Warning, text.into());
        }
        self.evidence.kept_quorum = self.quorate;
        let is_superseded = !self.quorate
            && (self.lost_members_can_continue(&self.members) || self.is_tie_breaker_ambiguous());
        let has_no_history = self.last_man_standing && self.last_quorate_members.is_empty();
        let flags = &mut self.own_mut().flags;
        flags.set(NodeFlags::SUPERSEDED, is_superseded);
        flags.set(NodeFlags::NO_HISTORY, has_no_history && has_newcomers);
    }

    /// [VQ-15] Whether another partition may have succeeded the last quorate partition of any
    /// member. If so, this ring must not gain quorum with less than a majority of all votes, since
    /// both could then be quorate. A member that has stayed quorate proves that this ring is the
    /// successor.
    pub(super) fn may_be_superseded(&self) -> bool {
        let is_successor = self.evidence.kept_quorum || self.evidence.peer_is_quorate;
        if is_successor || mutant::active("VQ-15/remove") {
            return false;
        }
        // A member that has restarted does not know which nodes it left behind, so it counts as
        // lost.
        let members_with_history =
            self.voters().filter(|(_, it)| !it.flags.contains(NodeFlags::NO_HISTORY));
        let members_with_history: BTreeSet<Node> =
            members_with_history.map(|(node, _)| node).collect();
        let is_reported = self.voters().any(|(_, it)| it.flags.contains(NodeFlags::SUPERSEDED));
        let is_reported = is_reported && !mutant::active("VQ-15/weaken");
        // Until all members have reported, any of them could still set the flag.
        !self.all_reported || is_reported || self.lost_members_can_continue(&members_with_history)
    }

    /// Whether the rest of this node's last quorate partition can be quorate without `kept`.
    fn lost_members_can_continue(&self, kept: &BTreeSet<Node>) -> bool {
        let lost = &self.last_quorate_members - kept;
        if lost.is_empty() || mutant::active("VQ-15/remove") {
            return false;
        }
        let kept_votes = self.votes_of(&(&self.last_quorate_members & kept));
        let lost_votes = self.votes_of(&lost);
        let tie_breaker = self.last_tie_breaker();
        // The expected votes may have shrunk to that partition, in which the larger part continues.
        if self.last_man_standing {
            let kept_wins_tie = tie_breaker.is_some_and(|node| kept.contains(&node));
            if lost_votes > kept_votes || (lost_votes == kept_votes && !kept_wins_tie) {
                return true;
            }
        }
        // The part with the tie breaker can win a tie, unless the kept part is a majority.
        tie_breaker.is_some_and(|node| lost.contains(&node)) && kept_votes < self.quorum
    }

    /// Whether this node has lost members of a quorate partition that had no listed node. The
    /// listed nodes then remember older partitions, and each may consider itself the tie breaker.
    fn is_tie_breaker_ambiguous(&self) -> bool {
        let TieBreaker::List(list) = &self.tie_breaker else { return false };
        !self.is_fixed_tie_breaker(list)
            && self.last_tie_breaker().is_none()
            && !self.last_quorate_members.is_subset(&self.members)
    }

    /// The sum of the last known votes of these nodes, whether or not they are members.
    pub(super) fn votes_of(&self, nodes: &BTreeSet<Node>) -> u32 {
        let infos = nodes.iter().filter_map(|node| self.nodes.get(node));
        infos.map(|info| info.votes).fold(0, u32::saturating_add)
    }
}
