//! Stores the expected votes in the tracking file, so that a restart cannot lower the quorum.
//!
//! There are two modes:
//! - With `expected_votes_tracking` or `allow_downscale`, the file has the highest number of
//!   expected votes so far [VQ-6].
//! - A Corosync 1.x file may give no number of votes, because Pacemaker used to count the nodes
//!   that it had seen. Each node then expects the most votes that it or any member of its rings has
//!   seen at once (`Config::highest_seen`). Members exchange that number in the expected-votes
//!   field of upstream's node information [VQ-12], [VQ-13].

use std::time::Duration;

use corosync_proto::{MapValue, Output};
use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{NodeVotes, Recalculation, TRACKING_FILE, Timer, VoteQuorum};

/// [VQ-12] The lower bound of the highest number seen. It keeps a node that starts alone for the
/// first time from becoming quorate.
const MIN_EXPECTED_VOTES: u32 = 2;
/// [VQ-13] The delay before a failed write is retried.
const WRITE_RETRY: Duration = Duration::from_secs(5);

impl VoteQuorum {
    /// Handles the completion of the oldest pending write of the tracking file.
    pub fn on_persisted(&mut self, now: Now, written: bool) {
        self.pending_writes = self.pending_writes.saturating_sub(1);
        if self.config.highest_seen {
            self.on_highest_seen_persisted(now, written);
        } else if !written {
            // [VQ-6] The configured votes remain as a lower bound, so the cluster continues.
            let text = format!(
                "Cannot write {TRACKING_FILE}: a minority may become quorate after all nodes \
                 restart. Check the disk of the state directory"
            );
            self.log(Level::Warning, text);
        }
        if !self.awaits_disk() {
            self.recalculate(Recalculation::NoDecrease);
        }
    }

    pub(super) fn tracks_expected_votes(&self) -> bool {
        let config = &self.config;
        config.expected_votes_tracking || config.allow_downscale || config.highest_seen
    }

    /// Whether a pending or failed write keeps this node from becoming quorate.
    pub(super) fn awaits_disk(&self) -> bool {
        self.pending_writes > 0 || self.write_failed
    }

    /// [VQ-6] Persist a new highest number of expected votes before becoming quorate. Otherwise a
    /// restart would fall back to a lower number, and could give a minority quorum.
    pub(super) fn track_expected_votes(&mut self) {
        if self.config.highest_seen {
            return self.persist_highest_seen();
        }
        let expected = self.own().expected_votes;
        if !self.tracks_expected_votes() || expected <= self.tracked_votes {
            return;
        }
        self.set_tracked_votes(expected);
        if mutant::active("VQ-6/remove") {
            return;
        }
        if !mutant::active("VQ-6/weaken") {
            self.pending_writes += 1;
        }
        self.write_tracking_file();
    }

    /// [VQ-12] Without a configured number, expect the most votes ever seen, including before the
    /// last restart. That is the only evidence of the cluster's size, and with a lower number a
    /// minority could count as a majority.
    pub(super) fn highest_seen_votes(&self) -> u32 {
        if mutant::active("VQ-12/remove") {
            return MIN_EXPECTED_VOTES;
        }
        self.own().expected_votes.max(self.tracked_votes).max(MIN_EXPECTED_VOTES)
    }

    /// [VQ-12] Adopt a higher number from a member. Otherwise new nodes that join one old node
    /// would consider themselves the whole cluster.
    pub(super) fn adopt_highest_seen(&mut self, from: Node, reported: &NodeVotes) {
        let (old, new) = (self.own().expected_votes, reported.expected_votes);
        if !self.config.highest_seen || new <= old || mutant::active("VQ-12/weaken") {
            return;
        }
        self.own_mut().expected_votes = new;
        let text = format!(
            "Raising expected votes from {old} to {new}, the most that node {from} has seen. \
             If nodes were removed permanently, lower the number with corosync-quorumtool -e"
        );
        self.log(Level::Notice, text);
    }

    /// [VQ-13] Persist the highest vote count before becoming quorate. Otherwise a restart could
    /// forget nodes and give a minority quorum. A number that an administrator has lowered is
    /// persisted too.
    fn persist_highest_seen(&mut self) {
        let highest = self.own().expected_votes;
        if highest == self.tracked_votes {
            return;
        }
        self.set_tracked_votes(highest);
        if mutant::active("VQ-13/remove") {
            return;
        }
        self.write_highest_seen();
    }

    /// [VQ-13] After a failed write, the node cannot become quorate until a retry succeeds, because
    /// the file is its only record of the cluster's size.
    fn on_highest_seen_persisted(&mut self, now: Now, written: bool) {
        if written {
            // The failure is repaired only once the newest number is on disk.
            self.write_failed &= self.pending_writes > 0;
            return;
        }
        self.timers.arm_if_idle(Timer::RetryWrite, now.mono + WRITE_RETRY);
        if !std::mem::replace(&mut self.write_failed, !mutant::active("VQ-13/weaken")) {
            let text = format!(
                "Cannot write {TRACKING_FILE}, so this node cannot become quorate. Repair the \
                 disk of the state directory, or set quorum.expected_votes"
            );
            self.log(Level::Error, text);
        }
    }

    pub(super) fn retry_write(&mut self) {
        if self.config.highest_seen {
            self.write_highest_seen();
        }
    }

    /// [VQ-14] Logs that votequorum was enabled implicitly, and the risk that remains.
    pub(super) fn warn_of_implicit_quorum(&mut self) {
        let expected = self.own().expected_votes;
        let text = format!(
            "No quorum section in this Corosync 1.x configuration: using votequorum with \
             wait_for_all and {expected} expected votes. This is the most that any member has \
             seen, and at least {MIN_EXPECTED_VOTES}; it is stored in {TRACKING_FILE} and lowered \
             only by corosync-quorumtool -e. If the network is split when the nodes start for the \
             first time, both partitions can become quorate. Set expected_votes in a quorum \
             section to prevent this"
        );
        self.log(Level::Warning, text);
    }

    fn set_tracked_votes(&mut self, votes: u32) {
        self.tracked_votes = votes;
        self.publish("ev_tracking_barrier", MapValue::U32(votes));
    }

    fn write_highest_seen(&mut self) {
        if !mutant::active("VQ-13/weaken") {
            self.pending_writes += 1;
        }
        self.write_tracking_file();
    }

    fn write_tracking_file(&mut self) {
        let bytes = self.tracked_votes.to_le_bytes().to_vec();
        self.out.push_back(Output::Persist { name: TRACKING_FILE, bytes });
    }
}
