//! Calculates the quorum, and decides whether this node is quorate.

use corosync_proto::{MapValue, Output, QuorumView};
use sansio::edge::Level;
use sansio::mutant;

use super::{NodeFlags, NodeState, TRACKING_FILE, VoteQuorum};

/// How far a recalculation may lower the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recalculation {
    /// The quorum may only stay or rise. This applies to every ordinary membership change, so a
    /// minority cannot become quorate by forgetting the nodes that it has lost.
    NoDecrease,
    /// The quorum follows the expected votes, which an administrator or a quorate partition has
    /// set.
    AllowDecrease,
    /// The expected votes become the number of current members, and the quorum follows them. Only
    /// `last_man_standing` and `allow_downscale` do this.
    ShrinkToMembers,
}

impl VoteQuorum {
    /// Updates the expected votes and the quorum, and then whether this node is quorate.
    pub(super) fn recalculate(&mut self, mode: Recalculation) {
        // A cluster has at least as many votes as are present, whatever is configured.
        let (votes, voters) = self.votes_with_device();
        if votes > self.own().expected_votes {
            self.own_mut().expected_votes = votes;
            self.notify_expected_votes();
        }
        self.track_expected_votes();
        // [VQ-12] Only an administrator may lower the highest number seen.
        let shrinks = mode == Recalculation::ShrinkToMembers && !self.config.highest_seen;
        let new_expected = if shrinks { voters } else { 0 };
        let (quorum, votes) = self.calculate(mode != Recalculation::NoDecrease, new_expected);
        self.quorum = quorum;
        self.set_members_expected_votes(new_expected);
        self.decide(votes);
    }

    /// [VQ-1] The quorum is more than half of the highest expected votes of any member, and more
    /// than half of the votes present. Two disjoint partitions cannot both have such a majority.
    ///
    /// A nonzero `new_expected` replaces the members' expected votes. Returns the quorum and the
    /// votes present.
    pub(super) fn calculate(&self, allow_decrease: bool, new_expected: u32) -> (u32, u32) {
        // [VQ-11] Downscaling stops at the configured votes, or the nodes that have left could
        // restart and form a majority of that number.
        let has_floor = self.config.allow_downscale && allow_decrease && new_expected > 0;
        let new_expected = if has_floor { new_expected.max(self.ev_barrier) } else { new_expected };
        let (mut votes, mut voters) = self.member_votes();
        if self.own().flags.contains(NodeFlags::QDEVICE_CAST_VOTE) {
            votes = votes.saturating_add(self.device.votes);
            voters += 1;
        }
        let expected = if new_expected > 0 { new_expected } else { self.highest_expected_votes() };
        let majority = |of: u32| of.saturating_add(2) / 2;
        let mut quorum = majority(expected).max(majority(votes));
        if mutant::active("VQ-1/remove") {
            quorum = 1;
        }
        if mutant::active("VQ-1/weaken") {
            quorum = expected.div_ceil(2).max(1);
        }
        if !allow_decrease {
            quorum = quorum.max(self.quorum);
        }
        if self.two_node_applies(voters) {
            quorum = 1;
        }
        debug_assert!(quorum > 0, "a partition without votes must not reach the quorum");
        (quorum, votes)
    }

    /// [VQ-3] With `two_node`, one vote is enough, because otherwise neither node could survive
    /// the other's failure. Fencing then decides a split. With a third member, majorities work, so
    /// the exception ends.
    fn two_node_applies(&self, voters: u32) -> bool {
        if mutant::active("VQ-3/remove") {
            return voters <= 2;
        }
        let max_voters = if mutant::active("VQ-3/weaken") { 3 } else { 2 };
        self.two_node && voters <= max_voters
    }

    /// Decides whether `votes` make this node quorate. An early return keeps the current state.
    fn decide(&mut self, votes: u32) {
        // [VQ-12] The members that have reported so far may form a majority of all the votes that
        // they have seen, although the next member has seen more.
        let is_premature = self.config.highest_seen && !self.all_reported;
        // [VQ-7] After a pause, the recorded votes may be those of a ring that no longer exists.
        if self.paused_in.is_some() || is_premature || self.must_wait_for_all(votes) {
            return;
        }
        let mut quorate = self.quorum <= votes;
        if quorate {
            self.record_extreme_nodes();
        }
        if !quorate && self.wins_tie(votes) {
            quorate = true;
            // [VQ-15] The members may remember different quorate partitions. Recording this one
            // makes them agree on the next tie breaker.
            if self.all_reported {
                self.record_extreme_nodes();
            }
        }
        quorate = quorate || self.master_wins();
        // [VQ-6], [VQ-13] The expected votes must be on disk before they are relied on.
        if quorate && !self.quorate && self.awaits_disk() {
            let text = format!("Waiting for {TRACKING_FILE} to be written before becoming quorate");
            return self.log(Level::Notice, text);
        }
        self.set_quorate(quorate);
    }

    /// [VQ-2] With `wait_for_all`, a node that has started or has lost quorum stays inquorate until
    /// all expected votes are present. It cannot know whether the missing nodes are quorate under
    /// `two_node`, a tie breaker or reduced expected votes, none of which needs a majority.
    ///
    /// Ends the wait if all votes are present, and logs a notice otherwise.
    fn must_wait_for_all(&mut self, votes: u32) -> bool {
        if !self.wait_for_all || !self.is_waiting_for_all || mutant::active("VQ-2/remove") {
            return false;
        }
        let expected = self.own().expected_votes;
        let is_weakened = mutant::active("VQ-2/weaken") && votes > expected / 2;
        // [VQ-15] Reduced expected votes can be reached by a different set of nodes than the
        // partition that reduced them, so reaching them does not prove that no other partition is
        // quorate.
        let are_all_present =
            votes == expected && !(self.has_reduced_expected_votes() && self.may_be_superseded());
        if are_all_present || is_weakened {
            self.set_waiting_for_all(false);
            return false;
        }
        let text = format!(
            "Waiting for all cluster members. Current votes: {votes} expected_votes: {expected}"
        );
        self.log(Level::Notice, text);
        true
    }

    pub(super) fn set_waiting_for_all(&mut self, is_waiting: bool) {
        self.is_waiting_for_all = is_waiting;
        self.own_mut().flags.set(NodeFlags::WAIT_FOR_ALL, is_waiting);
        self.publish("wait_for_all_status", MapValue::U8(is_waiting.into()));
    }

    /// Records and announces the decision. This is the only function in which a node becomes
    /// quorate.
    fn set_quorate(&mut self, quorate: bool) {
        let changed = quorate != self.quorate;
        if changed && quorate {
            debug_assert!(self.paused_in.is_none(), "[VQ-7] quorum gained after a pause");
            debug_assert!(!self.awaits_disk(), "[VQ-6] quorum gained before the write");
            debug_assert!(
                self.all_reported || !self.config.highest_seen,
                "[VQ-12] quorum gained before all members have reported"
            );
        }
        self.quorate = quorate;
        self.own_mut().flags.set(NodeFlags::QUORATE, quorate);
        // [VQ-2] Losing quorum restarts the wait.
        if self.wait_for_all {
            self.set_waiting_for_all(!quorate);
        }
        // During a synchronization the count is incomplete, so only its final result is announced.
        if changed && !self.synchronizing {
            self.announce_decision();
        }
    }

    /// Reports the current result to the quorum service and to the tracking clients.
    pub(super) fn announce_decision(&mut self) {
        if self.quorate {
            self.last_quorate_members.clone_from(&self.members);
        }
        self.out.push_back(Output::Quorum(QuorumView {
            members: self.members.clone(),
            quorate: self.quorate,
            ring: self.ring,
        }));
        self.notify_quorum();
    }

    /// Sets the expected votes of all members, unless `expected` is 0.
    pub(super) fn set_members_expected_votes(&mut self, expected: u32) {
        if expected == 0 {
            return;
        }
        for info in self.nodes.values_mut().filter(|info| info.state == NodeState::Member) {
            info.expected_votes = expected;
        }
    }

    pub(super) fn highest_expected_votes(&self) -> u32 {
        self.voters().map(|(_, info)| info.expected_votes).max().unwrap_or(0)
    }

    /// Returns the sum of the members' votes, which saturates [VQ-8], and the number of members.
    pub(super) fn member_votes(&self) -> (u32, u32) {
        let add = |(votes, voters): (u32, u32), own: u32| (votes.saturating_add(own), voters + 1);
        self.voters().map(|(_, info)| info.votes).fold((0, 0), add)
    }

    /// Like `member_votes`, but includes a configured quorum device even if it does not vote.
    pub(super) fn votes_with_device(&self) -> (u32, u32) {
        let (votes, voters) = self.member_votes();
        if self.device.votes == 0 {
            return (votes, voters);
        }
        (votes.saturating_add(self.device.votes), voters + 1)
    }
}
