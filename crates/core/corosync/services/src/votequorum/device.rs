//! [VQ-10] The quorum device: a local client, usually corosync-qdevice, that adds votes to this
//! node's partition for as long as it keeps polling.

use std::time::Duration;

use corosync_proto::{MapValue, Status};
use sansio::Now;
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Level};

use super::{
    DEVICE_NODE, Message, NodeFlags, NodeState, NodeVotes, Recalculation, Timer, VoteQuorum,
};

/// The flags that describe a node's quorum device.
const DEVICE_FLAGS: NodeFlags = NodeFlags::QDEVICE_REGISTERED
    .union(NodeFlags::QDEVICE_ALIVE)
    .union(NodeFlags::QDEVICE_CAST_VOTE)
    .union(NodeFlags::QDEVICE_MASTER_WINS);

/// The cluster's quorum device. Whether it is registered, alive and voting on a particular node is
/// in that node's flags.
#[derive(Clone, Debug, Default)]
pub(super) struct DeviceState {
    /// The device's name, which is the same on all members. It is empty if no device is known.
    pub(super) name: String,
    pub(super) votes: u32,
    /// `false` if other options contradict the use of a device [VQ-9].
    pub(super) can_operate: bool,
    pub(super) master_wins: bool,
    /// The client whose registration has been sent to the ring, and not delivered yet.
    pub(super) registering: Option<Conn>,
    /// Whether the synchronization waits for the device's next poll.
    pub(super) blocks_sync: bool,
}

impl DeviceState {
    /// The node information that is sent for the device.
    pub(super) fn node_votes(&self) -> NodeVotes {
        let flags = NodeFlags::empty();
        NodeVotes { state: NodeState::Member, votes: self.votes, expected_votes: 0, flags }
    }
}

impl VoteQuorum {
    /// Whether a quorum device is registered on this node.
    pub fn has_device(&self) -> bool {
        self.own().flags.contains(NodeFlags::QDEVICE_REGISTERED)
    }

    /// The flags of this node's own report, with the device's current state. The device may have
    /// withdrawn its vote since the report was sent.
    pub(super) fn with_own_device(&self, reported: NodeFlags) -> NodeFlags {
        reported.difference(DEVICE_FLAGS) | self.own().flags.intersection(DEVICE_FLAGS)
    }

    /// Whether `master_wins` makes the partition quorate, which it does if the device votes for any
    /// member that has the option set. The device is trusted to vote for only one partition.
    pub(super) fn master_wins(&self) -> bool {
        let winning = NodeFlags::QDEVICE_MASTER_WINS | NodeFlags::QDEVICE_CAST_VOTE;
        self.device.master_wins && self.voters().any(|(_, info)| info.flags.contains(winning))
    }

    /// Makes the synchronization wait for a live device's next poll, for at most `sync_timeout`.
    /// Its last vote was for the previous ring, and after a split both sides would count that vote.
    pub(super) fn await_device_poll(&mut self, now: Now) {
        if !self.own().flags.contains(NodeFlags::QDEVICE_REGISTERED | NodeFlags::QDEVICE_ALIVE) {
            return;
        }
        let timeout_ms = self.config.device.unwrap_or_default().sync_timeout_ms;
        self.timers.arm(Timer::Device, now.mono + Duration::from_millis(timeout_ms.into()));
        self.device.blocks_sync = true;
        let name = &self.device.name;
        let text = format!("waiting for quorum device {name} (at most {timeout_ms} ms)");
        self.log(Level::Info, text);
    }

    /// Withdraws the vote of a device that has not polled in time, because the arbiter may have
    /// given it to another partition since.
    pub(super) fn on_device_timeout(&mut self) {
        self.device.blocks_sync = false;
        if !self.own().flags.contains(NodeFlags::QDEVICE_ALIVE) {
            return;
        }
        self.own_mut().flags.remove(NodeFlags::QDEVICE_ALIVE | NodeFlags::QDEVICE_CAST_VOTE);
        let text = format!("lost contact with quorum device {}", self.device.name);
        self.log(Level::Info, text);
        self.send_node_info(self.me);
    }

    /// Records the device's votes as a member reports them. Returns `false` if that member has not
    /// sent its own node information [VQ-8].
    pub(super) fn on_device_info(&mut self, from: Node, votes: u32) -> bool {
        let Some(sender) = self.nodes.get(&from) else { return false };
        let old = self.device.votes;
        // An inquorate node adopts the number of a quorate partition. Otherwise the highest wins.
        let joins_quorate_partition = !self.quorate && sender.flags.contains(NodeFlags::QUORATE);
        self.device.votes = if joins_quorate_partition { votes } else { old.max(votes) };
        if self.device.votes != old {
            self.recalculate(Recalculation::NoDecrease);
        }
        true
    }

    /// Handles the ring message for a registration or an unregistration. The first name that is
    /// delivered becomes the cluster's, until no member has a device.
    pub(super) fn on_device_registration(&mut self, from: Node, register: bool, name: &str) {
        if !register {
            if !self.voters().any(|(_, info)| info.flags.contains(NodeFlags::QDEVICE_REGISTERED)) {
                self.device.name.clear();
            }
            return;
        }
        if from != self.me {
            if self.device.name.is_empty() {
                name.clone_into(&mut self.device.name);
            }
            return;
        }
        if !self.has_device() {
            self.complete_registration(name);
        }
    }

    fn complete_registration(&mut self, name: &str) {
        let Some(conn) = self.device.registering.take() else { return };
        if self.device.name.is_empty() {
            name.clone_into(&mut self.device.name);
        }
        if self.device.name != name {
            let text = format!(
                "Refusing quorum device {name}: device {} is already registered",
                self.device.name
            );
            self.log(Level::Warning, text);
            return self.reply(conn, Status::Exist);
        }
        self.own_mut().flags.insert(NodeFlags::QDEVICE_REGISTERED);
        self.send_node_info(DEVICE_NODE);
        self.send_node_info(self.me);
        self.reply(conn, Status::Ok);
    }

    pub(super) fn on_device_rename(&mut self, old: &str, new: String) {
        if self.device.name == old {
            self.device.name = new;
        }
    }

    /// Sends a registration through the ring, so that all members agree on the name. Returns the
    /// status of the reply, or `None` if the reply is deferred until that message is delivered.
    pub(super) fn register_device(&mut self, conn: Conn, name: &str) -> Option<Status> {
        if !self.device.can_operate {
            return Some(Status::Access);
        }
        if self.has_device() {
            return Some(if self.device.name == name { Status::Ok } else { Status::Exist });
        }
        if self.device.registering.is_some() {
            return Some(Status::TryAgain);
        }
        self.device.registering = Some(conn);
        self.send(&Message::Device { register: true, name: name.into() });
        None
    }

    pub(super) fn unregister_device(&mut self, name: &str) -> Status {
        if let Err(status) = self.check_device(name) {
            return status;
        }
        self.timers.disarm(Timer::Device);
        self.device.blocks_sync = false;
        self.own_mut().flags.remove(DEVICE_FLAGS);
        self.send_node_info(self.me);
        self.send(&Message::Device { register: false, name: name.into() });
        Status::Ok
    }

    pub(super) fn update_device(&mut self, old: &str, new: &str) -> Status {
        if let Err(status) = self.check_device(old) {
            return status;
        }
        self.send(&Message::RenameDevice { old: old.into(), new: new.into() });
        Status::Ok
    }

    /// Records the device's vote, and restarts its timeout. A poll for another ring is refused,
    /// because the device chose that vote for different members.
    pub(super) fn poll_device(
        &mut self,
        now: Now,
        name: &str,
        cast_vote: bool,
        ring: RingId,
    ) -> Status {
        if !self.device.can_operate {
            return Status::Access;
        }
        if !self.has_device() {
            return Status::NotExist;
        }
        if ring != self.ring {
            return Status::MessageError;
        }
        if let Err(status) = self.check_device(name) {
            return status;
        }
        self.update_own_flags(|flags| {
            flags.insert(NodeFlags::QDEVICE_ALIVE);
            flags.set(NodeFlags::QDEVICE_CAST_VOTE, cast_vote);
        });
        let timeout_ms = self.config.device.unwrap_or_default().timeout_ms;
        self.timers.arm(Timer::Device, now.mono + Duration::from_millis(timeout_ms.into()));
        self.device.blocks_sync = false;
        Status::Ok
    }

    pub(super) fn set_master_wins(&mut self, name: &str, allow: bool) -> Status {
        if !self.device.can_operate {
            return Status::Access;
        }
        if let Err(status) = self.check_device(name) {
            return status;
        }
        self.update_own_flags(|flags| flags.set(NodeFlags::QDEVICE_MASTER_WINS, allow));
        self.device.master_wins = allow;
        self.publish("qdevice_master_wins", MapValue::U8(allow.into()));
        Status::Ok
    }

    /// Checks that a device with this name is registered on this node.
    fn check_device(&self, name: &str) -> Result<(), Status> {
        if !self.has_device() {
            return Err(Status::NotExist);
        }
        if self.device.name == name { Ok(()) } else { Err(Status::InvalidParam) }
    }

    /// Modifies this node's flags, and sends its node information if they have changed.
    fn update_own_flags(&mut self, update: impl FnOnce(&mut NodeFlags)) {
        let before = self.own().flags;
        update(&mut self.own_mut().flags);
        if self.own().flags != before {
            self.send_node_info(self.me);
        }
    }
}
