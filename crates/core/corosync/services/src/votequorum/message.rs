//! The ring messages of votequorum, in upstream's layout.

use std::fmt;

use corosync_proto::votequorum::DEVICE_NAME_LEN;
use corosync_proto::{Layout, Service, View};
use sansio::cluster::Node;
use sansio::wire::Malformed;

const NODEINFO: u16 = 0;
const RECONFIGURE: u16 = 1;
const QDEVICE_REG: u16 = 2;
const QDEVICE_RECONFIGURE: u16 = 3;

bitflags::bitflags! {
    /// The flags in a node's information. Unknown bits from a peer are kept.
    #[derive(Clone, Copy, PartialEq, Eq)]
    pub struct NodeFlags: u32 {
        const QUORATE = 1;
        /// The node is shutting down cleanly under `allow_downscale`.
        const LEAVING = 2;
        /// The node is waiting for all expected votes [VQ-2].
        const WAIT_FOR_ALL = 4;
        /// The node has not been in a ring with another node since it started.
        const FIRST = 8;
        const QDEVICE_REGISTERED = 16;
        /// The node's quorum device has polled within its timeout.
        const QDEVICE_ALIVE = 32;
        /// The quorum device votes for the node.
        const QDEVICE_CAST_VOTE = 64;
        /// The device's vote alone makes the node's partition quorate.
        const QDEVICE_MASTER_WINS = 128;

        // Systole's extensions, which upstream ignores.
        /// [VQ-15] The node's last quorate partition may continue without this ring.
        const SUPERSEDED = 1 << 24;
        /// [VQ-15] The node has not been quorate since it started.
        const NO_HISTORY = 1 << 25;
        /// [VQ-17] The node runs no resource manager and no resources.
        const IDLE = 1 << 26;
    }
}

/// Prints the number, which is what the daemon's state dump logs.
impl fmt::Debug for NodeFlags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.bits(), f)
    }
}

/// The setting that a [`Message::Reconfigure`] changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Param {
    /// The cluster's expected votes.
    ExpectedVotes,
    /// The votes of one node.
    NodeVotes,
    /// Ends the wait of `wait_for_all`.
    CancelWaitForAll,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// The votes and flags of the sender or, with node ID 0, the votes of its quorum device.
    NodeInfo {
        node: Node,
        votes: u32,
        expected_votes: u32,
        flags: NodeFlags,
        /// [VQ-16] The sequence number of the sender's ring, in an update between two
        /// synchronizations. The field is appended to upstream's layout, and upstream does not read
        /// it.
        ring: Option<u64>,
    },
    /// Changes a setting on all members. `node` matters only for [`Param::NodeVotes`].
    Reconfigure { node: Node, value: u32, param: Param },
    /// A quorum device registers or unregisters on the sender.
    Device { register: bool, name: String },
    /// Renames the quorum device.
    RenameDevice { old: String, new: String },
}

impl Message {
    /// # Errors
    /// The message is truncated, or has an unknown type or value.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (number, view) = View::service_message(bytes)?;
        match number {
            NODEINFO => Ok(Self::NodeInfo {
                node: Node(view.u32(16, "a node")?),
                votes: view.u32(20, "votes")?,
                expected_votes: view.u32(24, "expected votes")?,
                flags: NodeFlags::from_bits_retain(view.u32(28, "flags")?),
                ring: view.u64(32, "a ring").ok(),
            }),
            RECONFIGURE => Ok(Self::Reconfigure {
                node: Node(view.u32(16, "a node")?),
                value: view.u32(20, "a value")?,
                param: param(view.u8(24, "a parameter")?)?,
            }),
            QDEVICE_REG => Ok(Self::Device {
                register: operation(view.u32(16, "an operation")?)?,
                name: view.text(20, DEVICE_NAME_LEN, "a device's name")?.into(),
            }),
            QDEVICE_RECONFIGURE => Ok(Self::RenameDevice {
                old: view.text(16, DEVICE_NAME_LEN, "a device's name")?.into(),
                new: view.text(16 + DEVICE_NAME_LEN, DEVICE_NAME_LEN, "a device's name")?.into(),
            }),
            _ => Err(Malformed { at: 0, wanted: "a known votequorum message type" }),
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        let layout = |number, size| Layout::message(Service::VOTEQUORUM.message_id(number), size);
        match self {
            Self::NodeInfo { node, votes, expected_votes, flags, ring } => {
                let info = ring.map_or_else(
                    || layout(NODEINFO, 32),
                    |ring| layout(NODEINFO, 40).u64(32, ring),
                );
                let info = info.u32(16, node.0).u32(20, *votes);
                info.u32(24, *expected_votes).u32(28, flags.bits()).finish()
            }
            Self::Reconfigure { node, value, param } => layout(RECONFIGURE, 32)
                .u32(16, node.0)
                .u32(20, *value)
                .u8(24, param_number(*param))
                .finish(),
            Self::Device { register, name } => layout(QDEVICE_REG, 280)
                .u32(16, u32::from(*register))
                .text(20, DEVICE_NAME_LEN, name)
                .finish(),
            Self::RenameDevice { old, new } => layout(QDEVICE_RECONFIGURE, 528)
                .text(16, DEVICE_NAME_LEN, old)
                .text(16 + DEVICE_NAME_LEN, DEVICE_NAME_LEN, new)
                .finish(),
        }
    }
}

fn param(number: u8) -> Result<Param, Malformed> {
    match number {
        1 => Ok(Param::ExpectedVotes),
        2 => Ok(Param::NodeVotes),
        3 => Ok(Param::CancelWaitForAll),
        _ => Err(Malformed { at: 24, wanted: "a parameter" }),
    }
}

fn param_number(param: Param) -> u8 {
    match param {
        Param::ExpectedVotes => 1,
        Param::NodeVotes => 2,
        Param::CancelWaitForAll => 3,
    }
}

fn operation(number: u32) -> Result<bool, Malformed> {
    match number {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(Malformed { at: 16, wanted: "an operation" }),
    }
}
