//! Sends and handles the ring messages of votequorum.

use corosync_proto::{MapValue, Output};
use sansio::cluster::Node;
use sansio::edge::Level;

use super::{
    DEVICE_NODE, Message, NodeFlags, NodeState, NodeVotes, Param, Recalculation, VoteQuorum,
};

impl VoteQuorum {
    /// Handles a ring message. [VQ-8] An invalid one is dropped, counted and logged, because one
    /// peer must not be able to stop another.
    pub fn deliver(&mut self, from: Node, bytes: &[u8]) {
        let is_valid = match Message::decode(bytes) {
            // [VQ-16] Ignore an update that was queued in an earlier ring. Totem sends it after the
            // synchronization, in which its sender has already reported a newer state.
            Ok(Message::NodeInfo { node, ring: Some(ring), .. }) if ring != self.ring.seq => {
                // Members that do not read the ring's number have applied the update.
                if from == self.me {
                    self.send_node_info(node);
                }
                true
            }
            Ok(Message::NodeInfo { node, votes, expected_votes, flags, .. }) => {
                let flags = self.take_idle_flag(from, node, flags);
                let reported = NodeVotes { state: NodeState::Member, votes, expected_votes, flags };
                self.on_node_info(from, node, reported)
            }
            Ok(Message::Reconfigure { node, value, param }) => {
                self.on_reconfigure(from, node, value, param);
                true
            }
            Ok(Message::Device { register, name }) => {
                self.on_device_registration(from, register, &name);
                true
            }
            Ok(Message::RenameDevice { old, new }) => {
                self.on_device_rename(&old, new);
                true
            }
            Err(_) => false,
        };
        if !is_valid {
            self.dropped += 1;
            self.log(Level::Warning, format!("Dropping an invalid votequorum message from {from}"));
        }
    }

    /// Records the votes and flags that a member reports. Returns whether the report is valid.
    fn on_node_info(&mut self, from: Node, node: Node, reported: NodeVotes) -> bool {
        if node == DEVICE_NODE {
            return self.on_device_info(from, reported.votes);
        }
        // [VQ-8] A node that reported on others could add votes that are not present.
        if node != from {
            return false;
        }
        let old = self.nodes.get(&node).copied();
        let is_leaving = reported.flags.contains(NodeFlags::LEAVING);
        let is_quorate = reported.flags.contains(NodeFlags::QUORATE);
        let joins_quorate_partition = !self.quorate && is_quorate;
        // [VQ-15] The first confirmation of quorum in this ring can decide a tie.
        let confirms_quorum =
            node != self.me && is_quorate && !self.synchronizing && !self.evidence.peer_is_quorate;
        self.evidence.peer_was_quorate |= joins_quorate_partition && self.synchronizing;
        self.evidence.peer_is_quorate |= confirms_quorum;

        // An inquorate node adopts the expected votes of a quorate partition, which may have been
        // changed at run time. [VQ-12] The highest number seen is never lowered in this way.
        if joins_quorate_partition && !self.config.highest_seen {
            self.own_mut().expected_votes = reported.expected_votes;
        }
        self.adopt_highest_seen(from, &reported);
        // [VQ-12] This node's own report may predate a higher number that it has adopted since.
        let is_outdated = self.config.highest_seen && node == self.me;
        // Without tracking, an inquorate member's expected votes do not affect this partition.
        let is_trusted = !is_outdated && (is_quorate || self.tracks_expected_votes());
        let expected_votes =
            if is_trusted { reported.expected_votes } else { self.own().expected_votes };
        let state = if is_leaving { NodeState::Leaving } else { NodeState::Member };
        let flags =
            if node == self.me { self.with_own_device(reported.flags) } else { reported.flags };
        let new = NodeVotes { state, expected_votes, flags, ..reported };
        self.nodes.insert(node, new);

        if self.last_man_standing && new.votes > 1 {
            self.disable_last_man_standing();
        }
        let is_first = new.flags.contains(NodeFlags::FIRST);
        if old != Some(new) || node == self.me || is_first || confirms_quorum {
            self.recalculate(if is_leaving {
                Recalculation::ShrinkToMembers
            } else if joins_quorate_partition {
                Recalculation::AllowDecrease
            } else {
                Recalculation::NoDecrease
            });
        }
        // [VQ-2] A member that is quorate and not waiting belongs to a partition that has already
        // completed the wait, so a node that joins it need not wait for all nodes again.
        if self.wait_for_all && is_quorate && !new.flags.contains(NodeFlags::WAIT_FOR_ALL) {
            let was_waiting = self.is_waiting_for_all;
            self.set_waiting_for_all(false);
            if was_waiting && !self.synchronizing {
                self.recalculate(Recalculation::NoDecrease);
            }
        }
        true
    }

    /// Applies a change that an administrator or a reload has made on the node `from`.
    fn on_reconfigure(&mut self, from: Node, node: Node, value: u32, param: Param) {
        match param {
            Param::ExpectedVotes => {
                self.set_members_expected_votes(value);
                self.notify_expected_votes();
                self.ev_barrier = value;
                self.publish("ev_barrier", MapValue::U32(value));
                // [VQ-6] The tracked number remains a lower bound. [VQ-12] The highest number seen
                // does not, because this is the only way to lower it.
                if self.tracks_expected_votes() && !self.config.highest_seen {
                    let tracked_votes = self.tracked_votes;
                    let own = self.own_mut();
                    own.expected_votes = own.expected_votes.max(tracked_votes);
                }
                self.recalculate(Recalculation::AllowDecrease);
            }
            Param::NodeVotes => {
                let Some(info) = self.nodes.get_mut(&node) else { return };
                info.votes = value;
                self.recalculate(Recalculation::AllowDecrease);
            }
            Param::CancelWaitForAll => {
                self.set_waiting_for_all(false);
                let text = format!("wait_for_all_status reset by user on node {}.", from.0);
                self.log(Level::Info, text);
                self.recalculate(Recalculation::NoDecrease);
            }
        }
    }

    /// Sends the votes and flags of this node, or the votes of the quorum device.
    pub(super) fn send_node_info(&mut self, node: Node) {
        let info = if node == DEVICE_NODE {
            Some(self.device.node_votes())
        } else {
            self.nodes.get(&node).copied()
        };
        let Some(NodeVotes { votes, expected_votes, flags, .. }) = info else { return };
        // [VQ-16] An update between two synchronizations is valid only in the current ring.
        let ring = (self.all_reported && !self.synchronizing).then_some(self.ring.seq);
        let flags = flags | self.idle_flag(node);
        self.send(&Message::NodeInfo { node, votes, expected_votes, flags, ring });
    }

    pub(super) fn send_reconfigure(&mut self, param: Param, node: Node, value: u32) {
        self.send(&Message::Reconfigure { node, value, param });
    }

    pub(super) fn send(&mut self, message: &Message) {
        self.out.push_back(Output::agreed(message.encode()));
    }
}
