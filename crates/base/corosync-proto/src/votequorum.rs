//! The messages of the votequorum service, from `corosync/ipc_votequorum.h`.

use sansio::cluster::{Node, RingId};
use sansio::edge::Frame;
use sansio::wire::Malformed;

use crate::quorum::TrackFlags;
use crate::{Layout, Status, View, frame, until_nul};

/// The size of the field for a quorum device's name, including the NUL.
pub const DEVICE_NAME_LEN: usize = 255;

numbered_enum! {
    pub enum RequestId {
        GetInfo = 0,
        SetExpected = 1,
        SetVotes = 2,
        TrackStart = 3,
        TrackStop = 4,
        DeviceRegister = 5,
        DeviceUnregister = 6,
        DeviceUpdate = 7,
        DevicePoll = 8,
        DeviceMasterWins = 9,
    }
}

/// A client's request. Node 0 means the local node.
///
/// Device names are bytes, because a client may return any name that upstream's daemon gave it.
/// The decoder accepts only UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request<'a> {
    GetInfo {
        node: Node,
    },
    SetExpected {
        votes: u32,
    },
    SetVotes {
        node: Node,
        votes: u32,
    },
    /// Each notification returns `context` to the client.
    TrackStart {
        context: u64,
        flags: TrackFlags,
    },
    TrackStop,
    DeviceRegister {
        name: &'a [u8],
    },
    DeviceUnregister {
        name: &'a [u8],
    },
    /// Renames the quorum device on all nodes.
    DeviceUpdate {
        old_name: &'a [u8],
        new_name: &'a [u8],
    },
    /// The quorum device's heartbeat, with its vote for the given ring.
    DevicePoll {
        name: &'a [u8],
        cast_vote: bool,
        ring: RingId,
    },
    /// Sets whether the device's vote alone makes a partition quorate.
    DeviceMasterWins {
        name: &'a [u8],
        allow: bool,
    },
}

impl<'a> Request<'a> {
    pub fn encode(&self) -> Frame {
        let named = |size, name| Layout::request(size).padded(16, DEVICE_NAME_LEN, name);
        let (id, body) = match *self {
            Self::GetInfo { node } => (RequestId::GetInfo, Layout::request(24).u32(16, node.0)),
            Self::SetExpected { votes } => {
                (RequestId::SetExpected, Layout::request(24).u32(16, votes))
            }
            Self::SetVotes { node, votes } => {
                (RequestId::SetVotes, Layout::request(24).u32(16, votes).u32(20, node.0))
            }
            Self::TrackStart { context, flags } => {
                (RequestId::TrackStart, Layout::request(32).u64(16, context).u32(24, flags.bits()))
            }
            Self::TrackStop => (RequestId::TrackStop, Layout::empty_request()),
            Self::DeviceRegister { name } => (RequestId::DeviceRegister, named(272, name)),
            Self::DeviceUnregister { name } => (RequestId::DeviceUnregister, named(272, name)),
            Self::DeviceUpdate { old_name, new_name } => {
                let body = named(528, old_name);
                (RequestId::DeviceUpdate, body.padded(271, DEVICE_NAME_LEN, new_name))
            }
            Self::DevicePoll { name, cast_vote, ring } => {
                (RequestId::DevicePoll, named(296, name).u32(272, cast_vote.into()).ring(280, ring))
            }
            Self::DeviceMasterWins { name, allow } => {
                (RequestId::DeviceMasterWins, named(280, name).u32(272, allow.into()))
            }
        };
        frame::request(id.code(), body)
    }

    pub fn decode(id: RequestId, body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::request(body);
        let name = |at| view.text(at, DEVICE_NAME_LEN, "a device's name").map(str::as_bytes);
        Ok(match id {
            RequestId::GetInfo => Self::GetInfo { node: Node(view.u32(16, "a node")?) },
            RequestId::SetExpected => Self::SetExpected { votes: view.u32(16, "expected votes")? },
            RequestId::SetVotes => Self::SetVotes {
                node: Node(view.u32(20, "a node")?),
                votes: view.u32(16, "votes")?,
            },
            RequestId::TrackStart => Self::TrackStart {
                context: view.u64(16, "a context")?,
                flags: TrackFlags::from_bits_retain(view.u32(24, "flags")?),
            },
            RequestId::TrackStop => Self::TrackStop,
            RequestId::DeviceRegister => Self::DeviceRegister { name: name(16)? },
            RequestId::DeviceUnregister => Self::DeviceUnregister { name: name(16)? },
            RequestId::DeviceUpdate => {
                Self::DeviceUpdate { new_name: name(271)?, old_name: name(16)? }
            }
            RequestId::DevicePoll => Self::DevicePoll {
                ring: view.ring(280)?,
                cast_vote: view.u32(272, "a vote")? != 0,
                name: name(16)?,
            },
            RequestId::DeviceMasterWins => {
                Self::DeviceMasterWins { name: name(16)?, allow: view.u32(272, "a switch")? != 0 }
            }
        })
    }
}

/// Encodes the reply to any request other than [`Request::GetInfo`].
pub fn ack(status: Status) -> Frame {
    frame::ack(0, status)
}

bitflags::bitflags! {
    /// The options and states that [`NodeInfo`] reports (`VOTEQUORUM_INFO_*`).
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct InfoFlags: u32 {
        const TWO_NODE = 1;
        const QUORATE = 2;
        const WAIT_FOR_ALL = 4;
        const LAST_MAN_STANDING = 8;
        const AUTO_TIE_BREAKER = 16;
        const ALLOW_DOWNSCALE = 32;
        const DEVICE_REGISTERED = 64;
        /// The node's quorum device has polled within its timeout.
        const DEVICE_ALIVE = 128;
        /// The quorum device votes for the node.
        const DEVICE_CAST_VOTE = 256;
        const DEVICE_MASTER_WINS = 512;
    }
}

/// The reply to [`Request::GetInfo`]: the votes of one node, and the totals of the local partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeInfo {
    pub node_id: u32,
    /// `VOTEQUORUM_NODESTATE_*`
    pub state: u32,
    pub votes: u32,
    pub expected_votes: u32,
    /// The highest expected votes of any member.
    pub highest_expected: u32,
    /// The votes that are present.
    pub total_votes: u32,
    /// The votes that are needed.
    pub quorum: u32,
    pub flags: InfoFlags,
    pub device_votes: u32,
    pub device_name: Vec<u8>,
}

impl NodeInfo {
    pub const ID: i32 = 1;
    const SIZE: usize = 320;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(Self::SIZE)
            .u32(24, self.node_id)
            .u32(28, self.state)
            .u32(32, self.votes)
            .u32(36, self.expected_votes)
            .u32(40, self.highest_expected)
            .u32(44, self.total_votes)
            .u32(48, self.quorum)
            .u32(52, self.flags.bits())
            .u32(56, self.device_votes)
            .text(60, DEVICE_NAME_LEN, &self.device_name);
        frame::reply(Self::ID, Status::Ok, body)
    }

    pub fn error(status: Status) -> Frame {
        frame::reply(Self::ID, status, Layout::response(Self::SIZE))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let field = |at| view.u32(at, "a node's numbers");
        Ok(Self {
            node_id: field(24)?,
            state: field(28)?,
            votes: field(32)?,
            expected_votes: field(36)?,
            highest_expected: field(40)?,
            total_votes: field(44)?,
            quorum: field(48)?,
            flags: InfoFlags::from_bits_retain(field(52)?),
            device_votes: field(56)?,
            device_name: until_nul(view.raw(60, DEVICE_NAME_LEN, "a device's name")?).to_vec(),
        })
    }
}

/// The event that reports whether the partition is quorate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumNotification {
    pub context: u64,
    pub quorate: bool,
    /// Each known node with its `VOTEQUORUM_NODESTATE_*`. A quorum device is node 0 with state 0.
    pub nodes: Vec<(Node, u32)>,
}

impl QuorumNotification {
    pub const ID: i32 = 3;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(48).u32(24, self.quorate.into()).u64(32, self.context);
        let mut body = body.count(40, self.nodes.len());
        for (node, state) in &self.nodes {
            body = body.append(&node.0.to_le_bytes()).append(&state.to_le_bytes());
        }
        frame::event(Self::ID, body)
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let entry = |at| Ok((Node(view.u32(at, "a node")?), view.u32(at + 4, "a state")?));
        let nodes = (0..view.count(40, "a node count")?).map(|i| entry(48 + 8 * i));
        Ok(Self {
            context: view.u64(32, "a context")?,
            quorate: view.u32(24, "the quorate flag")? != 0,
            nodes: nodes.collect::<Result<_, Malformed>>()?,
        })
    }
}

/// The event that reports a change of the expected votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedVotesNotification {
    pub context: u64,
    pub expected_votes: u32,
}

impl ExpectedVotesNotification {
    pub const ID: i32 = 4;

    pub fn encode(self) -> Frame {
        let body = Layout::response(40).u64(24, self.context).u32(32, self.expected_votes);
        frame::event(Self::ID, body)
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let context = view.u64(24, "a context")?;
        Ok(Self { context, expected_votes: view.u32(32, "expected votes")? })
    }
}

/// The event that reports a new ring, before its votes have been counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeListNotification {
    pub context: u64,
    pub ring: RingId,
    pub members: Vec<Node>,
}

impl NodeListNotification {
    pub const ID: i32 = 5;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(56).u64(24, self.context).ring(32, self.ring);
        frame::event(Self::ID, body.count(48, self.members.len()).append_nodes(&self.members))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            context: view.u64(24, "a context")?,
            ring: Self::decode_ring(body)?,
            members: view.nodes(56, view.count(48, "a member count")?)?,
        })
    }

    /// Decodes only the ring ID, and does not check the rest of the event.
    pub fn decode_ring(body: &[u8]) -> Result<RingId, Malformed> {
        View::response(body).ring(32)
    }
}
