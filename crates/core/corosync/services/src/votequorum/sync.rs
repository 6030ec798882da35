//! Votequorum's synchronization steps after a membership change, and its reaction to a pause.

use corosync_proto::SyncStart;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{
    DEVICE_NODE, Message, NodeFlags, NodeState, QuorumEvidence, Recalculation, VoteQuorum,
};

impl VoteQuorum {
    /// Starts the synchronization of a new ring. The votes of the nodes that have left stop
    /// counting at once, and those of newcomers count when their node information is delivered.
    pub fn sync_init(&mut self, now: Now, start: &SyncStart) {
        self.synchronizing = true;
        self.has_sent_sync_info = false;
        self.all_reported = false;
        self.device.blocks_sync = false;
        let has_newcomers = start.members != start.transitional_members;
        self.evidence = QuorumEvidence { has_newcomers, ..QuorumEvidence::default() };
        if start.members.len() > 1 {
            self.own_mut().flags.remove(NodeFlags::FIRST);
        }
        let lost = &self.members - &start.members;
        for node in &lost {
            if let Some(info) = self.nodes.get_mut(node) {
                info.state = NodeState::Dead;
            }
        }
        self.arm_last_man_standing(now, start.members.len(), !lost.is_empty());
        self.previous_members = std::mem::replace(&mut self.members, start.members.clone());
        // [VQ-17] The other members report their idle flag again in this synchronization.
        self.idle.retain(|node| *node == self.me);
        self.ring = start.ring;
        self.check_succession(&start.transitional_members);
        self.await_device_poll(now);
    }

    /// Sends this node's state, once per synchronization. Returns `false` while the synchronization
    /// must wait for the quorum device [VQ-10]. The caller then retries.
    pub fn sync_process(&mut self) -> bool {
        if !self.has_sent_sync_info {
            self.has_sent_sync_info = true;
            self.send_node_info(self.me);
            self.send_node_info(DEVICE_NODE);
            if !self.device.name.is_empty() {
                let name = self.device.name.clone();
                self.send(&Message::Device { register: true, name });
            }
            self.notify_node_list();
        }
        !(self.has_device() && self.device.blocks_sync)
    }

    /// Decides and announces quorum, after the node information of all members has been delivered.
    pub fn sync_activate(&mut self) {
        debug_assert!(self.synchronizing && self.has_sent_sync_info);
        // [VQ-7] Messages that were buffered during the pause can complete the synchronization of
        // the ring in which it happened. Only a later ring shows that the membership is current.
        let has_resumed = self.paused_in.take_if(|ring| *ring != self.ring).is_some();
        self.all_reported = true;
        self.recalculate(Recalculation::NoDecrease);
        self.announce_decision();
        self.synchronizing = false;
        // [VQ-4] Without a majority, newcomers wait for a member to confirm quorum in this ring.
        let has_no_majority = self.quorum > self.member_votes().0;
        // [VQ-15] With reduced expected votes, all members must adopt the same quorum, and learn
        // that this ring is their last quorate partition.
        let is_reduced = self.has_reduced_expected_votes();
        // [VQ-7] A paused node could not report its quorum, so other members may still be waiting.
        let ends_waits = has_resumed && self.wait_for_all;
        // A member that was paused knows as little as a newcomer.
        let has_undecided = self.evidence.has_newcomers
            || self.voters().any(|(_, it)| !it.flags.contains(NodeFlags::QUORATE));
        if self.quorate && has_undecided && (has_no_majority || is_reduced || ends_waits) {
            self.send_node_info(self.me);
        }
    }

    /// [VQ-7] After a pause of at least the token timeout, stay inquorate until a later ring has
    /// been synchronized. The other nodes may have formed a ring without this one, and taken over
    /// its resources. Messages do not restore quorum, because they may predate the pause.
    pub fn on_paused(&mut self) {
        if mutant::active("VQ-7/remove") {
            return;
        }
        self.paused_in = (!mutant::active("VQ-7/weaken")).then_some(self.ring);
        if self.quorate {
            self.quorate = false;
            self.own_mut().flags.remove(NodeFlags::QUORATE);
            let text = "Quorum lost until a new membership forms: this process was paused for \
                        longer than the token timeout";
            self.log(Level::Warning, text.into());
            self.announce_decision();
        }
    }
}
