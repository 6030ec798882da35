//! Counting votes.

use corosync_proto::{MapValue, Output, QuorumView};
use sansio::cluster::Node;
use sansio::edge::Level;

use crate::votequorum::config::TieBreaker;
use crate::votequorum::message::{Param, flags};
use crate::votequorum::{FILE, NodeState, NodeVotes, VoteQuorum};

impl VoteQuorum {
    /// A node says how it or its device stands. False: it speaks for another.
    pub(crate) fn node_info(&mut self, from: Node, node: Node, told: NodeVotes) -> bool {
        if node.0 == 0 {
            return self.device_info(from, told.votes);
        }
        if node != from {
            return false;
        }
        let old = self.nodes.get(&node).copied();
        let leaving = told.flags & flags::LEAVING != 0;
        let acts = told.flags & flags::QUORATE != 0;
        let theirs_acts = !self.quorate && acts;
        let news = node != self.me && acts && !self.synchronizing && !self.vouching.acts;
        self.vouching.acted |= theirs_acts && self.synchronizing;
        self.vouching.acts |= news;
        if theirs_acts && !self.config.highest_seen {
            self.own_mut().expected_votes = told.expected_votes;
        }
        self.learn_highest_seen(from, &told);
        // What this node said may be older than what it has learnt since.
        let is_old = self.config.highest_seen && node == self.me;
        let believed = !is_old && (told.flags & flags::QUORATE != 0 || self.tracks());
        let expected = if believed { told.expected_votes } else { self.own().expected_votes };
        let state = if leaving { NodeState::Leaving } else { NodeState::Member };
        let new = NodeVotes { state, expected_votes: expected, ..told };
        self.nodes.insert(node, new);
        if self.last_man_standing && new.votes > 1 {
            self.stop_last_man();
        }
        if old != Some(new) || node == self.me || new.flags & flags::FIRST != 0 || news {
            self.recalculate(leaving || theirs_acts, leaving);
        }
        self.stop_waiting_with(&new);
        true
    }

    /// A member that acts and does not wait has seen all: nobody needs to wait.
    fn stop_waiting_with(&mut self, told: &NodeVotes) {
        let acts = told.flags & flags::QUORATE != 0 && told.flags & flags::WAIT_FOR_ALL == 0;
        if self.wait_for_all && acts {
            self.set_waiting(false);
        }
    }

    pub(crate) fn reconfigured(&mut self, from: Node, node: Node, value: u32, param: Param) {
        match param {
            Param::ExpectedVotes => {
                self.expect_of_members(value);
                self.tell_expected_votes();
                self.barrier = value;
                self.publish("ev_barrier", MapValue::U32(value));
                if self.tracks() && !self.config.highest_seen {
                    let tracked = self.tracked;
                    let own = self.own_mut();
                    own.expected_votes = own.expected_votes.max(tracked);
                }
                self.recalculate(true, false);
            }
            Param::NodeVotes => {
                let Some(known) = self.nodes.get_mut(&node) else { return };
                known.votes = value;
                self.recalculate(true, false);
            }
            Param::CancelWaitForAll => {
                self.set_waiting(false);
                let text = format!("wait_for_all_status reset by user on node {}.", from.0);
                self.log(Level::Info, text);
                self.recalculate(false, false);
            }
        }
    }

    /// Counts anew and tells who must know. `may_shrink`: the quorum may become
    /// smaller; `by_members`: the members of now are all that is expected.
    pub(crate) fn recalculate(&mut self, may_shrink: bool, by_members: bool) {
        let (votes, members) = self.votes_with_device();
        if votes > self.own().expected_votes {
            self.own_mut().expected_votes = votes;
            self.tell_expected_votes();
        }
        self.track_expected_votes();
        let wanted = if by_members && !self.config.highest_seen { members } else { 0 };
        let (quorum, votes) = self.calculate(may_shrink, wanted);
        self.quorum = quorum;
        self.expect_of_members(wanted);
        self.decide(votes);
    }

    /// All votes, a configured device's among them, and how many give them.
    fn votes_with_device(&self) -> (u32, u32) {
        let (votes, members) = self.member_votes();
        if self.device.votes == 0 {
            return (votes, members);
        }
        (votes.saturating_add(self.device.votes), members + 1)
    }

    pub(crate) fn member_votes(&self) -> (u32, u32) {
        let members = self.nodes.values().filter(|node| node.state == NodeState::Member);
        members.fold((0, 0), |(votes, n), node| (node.votes.saturating_add(votes), n + 1))
    }

    /// [VQ-6] The highest number ever expected is on disk before a partition
    /// that counts with it acts.
    fn track_expected_votes(&mut self) {
        if self.config.highest_seen {
            return self.keep_highest_seen();
        }
        let expected = self.own().expected_votes;
        if !self.tracks() || expected <= self.tracked {
            return;
        }
        self.tracked = expected;
        self.publish("ev_tracking_barrier", MapValue::U32(expected));
        if sansio::mutant::active("VQ-6/remove") {
            return;
        }
        if !sansio::mutant::active("VQ-6/weaken") {
            self.unwritten += 1;
        }
        let bytes = expected.to_le_bytes().to_vec();
        self.out.push_back(Output::Persist { name: FILE, bytes });
    }

    /// [VQ-1] More than half of what is expected and of what is there. Returns
    /// the quorum and the votes that are there.
    pub(crate) fn calculate(&self, may_shrink: bool, wanted: u32) -> (u32, u32) {
        let floor = self.config.allow_downscale && may_shrink && wanted > 0;
        let wanted = if floor { wanted.max(self.barrier) } else { wanted };
        let (mut votes, mut members) = self.member_votes();
        if self.own().flags & flags::QDEVICE_CAST_VOTE != 0 {
            votes = votes.saturating_add(self.device.votes);
            members += 1;
        }
        let present = self.nodes.values().filter(|node| node.state == NodeState::Member);
        let expected = present.map(|node| node.expected_votes).max().unwrap_or(0);
        let expected = if wanted > 0 { wanted } else { expected };
        let half = |of: u32| of.saturating_add(2) / 2;
        let mut quorum = half(expected).max(half(votes));
        if sansio::mutant::active("VQ-1/remove") {
            quorum = 1;
        }
        if sansio::mutant::active("VQ-1/weaken") {
            quorum = expected.div_ceil(2).max(1);
        }
        if !may_shrink {
            quorum = quorum.max(self.quorum);
        }
        if self.two_node_counts(members) {
            quorum = 1;
        }
        (quorum, votes)
    }

    /// [VQ-3] One of two is enough, as long as there have been no more.
    fn two_node_counts(&self, members: u32) -> bool {
        if sansio::mutant::active("VQ-3/remove") {
            return members <= 2;
        }
        let most = if sansio::mutant::active("VQ-3/weaken") { 3 } else { 2 };
        self.two_node && members <= most
    }

    pub(crate) fn expect_of_members(&mut self, expected: u32) {
        if expected == 0 {
            return;
        }
        for node in self.nodes.values_mut().filter(|node| node.state == NodeState::Member) {
            node.expected_votes = expected;
        }
    }

    /// Whether the votes that are there suffice.
    fn decide(&mut self, votes: u32) {
        // Those who have spoken so far may be all that they have seen, until the
        // next one says that he has seen more.
        let is_early = self.config.highest_seen && !self.heard_all;
        if self.stale.is_some() || is_early || self.must_wait(votes) {
            return;
        }
        let mut quorate = self.quorum <= votes;
        if quorate {
            self.note_extremes();
        }
        if !quorate && self.wins_tie(votes) {
            quorate = true;
            // [VQ-15] The members may remember different majorities. From now on they agree.
            if self.heard_all {
                self.note_extremes();
            }
        }
        quorate = quorate || self.master_wins();
        if quorate && !self.quorate && self.awaits_disk() {
            let text = format!("Waiting for {FILE} to be written before becoming quorate");
            return self.log(Level::Notice, text);
        }
        self.install(quorate);
    }

    /// [VQ-2] After a start nobody acts before all expected votes were there.
    fn must_wait(&mut self, votes: u32) -> bool {
        if !self.wait_for_all || !self.waiting || sansio::mutant::active("VQ-2/remove") {
            return false;
        }
        let expected = self.own().expected_votes;
        let enough = sansio::mutant::active("VQ-2/weaken") && votes > expected / 2;
        // Other nodes than those that were counted may be making up a reduced number.
        if (votes == expected && !(self.is_reduced() && self.may_be_superseded())) || enough {
            self.set_waiting(false);
            return false;
        }
        let text = format!(
            "Waiting for all cluster members. Current votes: {votes} expected_votes: {expected}"
        );
        self.log(Level::Notice, text);
        true
    }

    fn install(&mut self, quorate: bool) {
        let changed = quorate != self.quorate;
        self.quorate = quorate;
        let own = self.own_mut();
        own.flags &= !flags::QUORATE;
        if quorate {
            own.flags |= flags::QUORATE;
        }
        if self.wait_for_all {
            self.set_waiting(!quorate);
        }
        if changed && !self.synchronizing {
            self.tell_decision();
        }
    }

    pub(crate) fn tell_decision(&mut self) {
        if self.quorate {
            self.last_quorate.clone_from(&self.members);
        }
        self.out.push_back(Output::Quorum(QuorumView {
            members: self.members.clone(),
            quorate: self.quorate,
            ring: self.ring,
        }));
        self.tell_quorum();
    }

    /// Remembers the extreme members of the last quorate partition.
    fn note_extremes(&mut self) {
        // Node numbers above 2^31 are negative to the reference, and whoever
        // breaks ties must not differ between nodes of one cluster.
        let members = self.nodes.iter().filter(|(_, node)| node.state == NodeState::Member);
        let mut members: Vec<Node> = members.map(|(node, _)| *node).chain([self.me]).collect();
        members.sort_by_key(|node| node.0.cast_signed());
        (self.lowest, self.highest) = (members.first().copied(), members.last().copied());
        for (key, node) in [("lowest_node_id", self.lowest), ("highest_node_id", self.highest)] {
            let node = node.unwrap_or(self.me);
            self.publish(key, MapValue::U32(node.0));
        }
    }

    /// [VQ-4] Of two equal halves the one with the tie breaker acts, unless the
    /// other side could have a majority without us.
    fn wins_tie(&self, votes: u32) -> bool {
        if self.tie_breaker == TieBreaker::None || votes != self.own().expected_votes / 2 {
            return false;
        }
        // Who did not act cannot know whom those have lost that did.
        if !self.quorate && self.vouching.acted && !self.vouching.acts {
            return false;
        }
        // Those who came in their stead don't make up for them.
        let gone = self.votes_of(&(&self.previous_members - &self.members));
        // A node that has adopted reduced expected votes may still have the higher quorum.
        let theirs = self.quorum.min(self.own().expected_votes / 2 + 1);
        if gone >= theirs && !sansio::mutant::active("VQ-4/weaken") {
            return false;
        }
        sansio::mutant::active("VQ-4/remove")
            || (self.has_tie_breaker() && !self.may_be_superseded())
    }

    pub(crate) fn has_tie_breaker(&self) -> bool {
        match &self.tie_breaker {
            TieBreaker::None => false,
            TieBreaker::Lowest => self.lowest.is_some_and(|node| self.is_member(node)),
            TieBreaker::Highest => self.highest.is_some_and(|node| self.is_member(node)),
            TieBreaker::List(list) => self.has_listed_tie_breaker(list),
        }
    }

    /// Whether the ring has the one node of `auto_tie_breaker_node` that may break this tie.
    fn has_listed_tie_breaker(&self, list: &[u32]) -> bool {
        let is_here = |node: &u32| self.members.contains(&Node(*node));
        // A member that has kept quorum knows the last quorate partition better than a newcomer.
        if self.vouching.acts && list.iter().any(is_here) {
            return true;
        }
        if let Some(node) = self.last_tie_breaker() {
            return self.members.contains(&node);
        }
        self.is_fixed_tie_breaker(list) && list.first().is_some_and(is_here)
    }

    /// Whether the first listed node wins every tie, whatever the history: the rest is no
    /// majority, and no other listed node can have become the tie breaker.
    pub(crate) fn is_fixed_tie_breaker(&self, list: &[u32]) -> bool {
        let expected = self.own().expected_votes;
        expected.is_multiple_of(2) && (list.len() == 1 || expected == 2)
    }

    pub(crate) fn lowest_is_here(&self) -> bool {
        self.lowest.is_some_and(|node| self.is_member(node))
    }

    fn is_member(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.state == NodeState::Member)
    }
}
