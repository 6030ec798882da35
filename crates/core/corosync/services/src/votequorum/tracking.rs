//! Expected votes that nobody has configured.
//!
//! A file of 1.x names no votes: there Pacemaker counted the nodes that it had
//! ever seen. Here each node expects the most votes that it or a member of its
//! ring has ever seen together, and tells the others so by the expected votes of
//! its node information, as the reference would [VQ-12], [VQ-13].

use corosync_proto::{MapValue, Output};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::Level;

use crate::votequorum::{FILE, NodeVotes, RETRY, Timer, VoteQuorum};

/// A cluster has at least so many nodes: one that starts alone for the first
/// time does not act.
const LEAST: u32 = 2;

impl VoteQuorum {
    /// [VQ-12] What is expected where no number is configured: what has been
    /// seen, never less.
    pub(crate) fn expect_highest_seen(&self) -> u32 {
        if sansio::mutant::active("VQ-12/remove") {
            return LEAST;
        }
        self.own().expected_votes.max(self.tracked).max(LEAST)
    }

    /// A member has seen more than we have.
    pub(crate) fn learn_highest_seen(&mut self, from: Node, told: &NodeVotes) {
        let (mine, theirs) = (self.own().expected_votes, told.expected_votes);
        if !self.config.highest_seen || theirs <= mine || sansio::mutant::active("VQ-12/weaken") {
            return;
        }
        self.own_mut().expected_votes = theirs;
        let text = format!(
            "Raising expected votes from {mine} to {theirs}, the most that node {from} has seen. \
             If nodes were removed permanently, lower the number with corosync-quorumtool -e"
        );
        self.log(Level::Notice, text);
    }

    /// [VQ-13] What has been seen is on disk before a node that did not act
    /// does, also when it is less since an administrator has said so.
    pub(crate) fn keep_highest_seen(&mut self) {
        let seen = self.own().expected_votes;
        if seen == self.tracked {
            return;
        }
        self.tracked = seen;
        self.publish("ev_tracking_barrier", MapValue::U32(seen));
        if sansio::mutant::active("VQ-13/remove") {
            return;
        }
        self.write_highest_seen();
    }

    fn write_highest_seen(&mut self) {
        if !sansio::mutant::active("VQ-13/weaken") {
            self.unwritten += 1;
        }
        let bytes = self.tracked.to_le_bytes().to_vec();
        self.out.push_back(Output::Persist { name: FILE, bytes });
    }

    /// Whether something that a decision depends on is not on disk.
    pub(crate) fn awaits_disk(&self) -> bool {
        self.unwritten > 0 || self.is_unkept
    }

    /// A disk that fails would let a node forget how many others there are.
    pub(crate) fn highest_seen_written(&mut self, now: Now, written: bool) {
        if written {
            self.is_unkept &= self.unwritten > 0;
            return;
        }
        self.timers.arm_if_idle(Timer::Rewrite, now.mono + RETRY);
        if !std::mem::replace(&mut self.is_unkept, !sansio::mutant::active("VQ-13/weaken")) {
            let text = format!(
                "Cannot write {FILE}, so this node cannot become quorate. Repair the disk of the \
                 state directory, or set quorum.expected_votes"
            );
            self.log(Level::Error, text);
        }
    }

    pub(crate) fn rewrite_highest_seen(&mut self) {
        if self.config.highest_seen {
            self.write_highest_seen();
        }
    }

    /// Once at each start, in one line.
    pub(crate) fn say_highest_seen(&mut self) {
        let expected = self.own().expected_votes;
        let text = format!(
            "No quorum section in this Corosync 1.x configuration: using votequorum with \
             wait_for_all and {expected} expected votes. This is the most that any member has \
             seen, and at least {LEAST}; it is stored in {FILE} and lowered only by \
             corosync-quorumtool -e. If the network is split when the nodes start for the first \
             time, both partitions can become quorate. Set expected_votes in a quorum section to \
             prevent this"
        );
        self.log(Level::Warning, text);
    }
}
