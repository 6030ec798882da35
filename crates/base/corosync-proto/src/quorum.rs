//! The messages of the quorum service, from `corosync/ipc_quorum.h`.

use sansio::cluster::{Node, RingId};
use sansio::edge::Frame;
use sansio::wire::Malformed;

use crate::{Layout, MAX_NODES, Status, View, frame};

/// The original API model. Its notifications carry only the ring's sequence number.
pub const MODEL_V0: u32 = 0;
/// The API model that adds full ring IDs and the lists of nodes that joined and left.
pub const MODEL_V1: u32 = 1;

bitflags::bitflags! {
    /// The notifications that a client of quorum or votequorum requests (`CS_TRACK_*`).
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct TrackFlags: u32 {
        /// The current state, once.
        const CURRENT = 1;
        /// The current state, and then every change.
        const CHANGES = 2;
        /// Every change, without the current state.
        const CHANGES_ONLY = 4;
        /// [VQ-17] Systole's extension of the quorum service: each notification ends with the
        /// number of idle members and their IDs. Upstream ignores the flag.
        const IDLE_NODES = 1 << 24;
    }
}

impl TrackFlags {
    pub fn wants_current_state(self) -> bool {
        self.intersects(Self::CURRENT | Self::CHANGES)
    }

    pub fn wants_changes(self) -> bool {
        self.intersects(Self::CHANGES | Self::CHANGES_ONLY)
    }
}

numbered_enum! {
    pub enum RequestId {
        GetQuorate = 0,
        TrackStart = 1,
        TrackStop = 2,
        GetType = 3,
        ModelGetType = 4,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    GetQuorate,
    TrackStart(TrackFlags),
    TrackStop,
    /// Queries whether a quorum provider is configured.
    GetType,
    /// Like `GetType`, and also selects the API model of this connection's notifications.
    ModelGetType {
        model: u32,
    },
}

impl Request {
    pub fn encode(&self) -> Frame {
        let one_field = |value| Layout::request(24).u32(16, value);
        let (id, body) = match *self {
            Self::GetQuorate => (RequestId::GetQuorate, Layout::empty_request()),
            Self::TrackStart(flags) => (RequestId::TrackStart, one_field(flags.bits())),
            Self::TrackStop => (RequestId::TrackStop, Layout::empty_request()),
            Self::GetType => (RequestId::GetType, Layout::empty_request()),
            Self::ModelGetType { model } => (RequestId::ModelGetType, one_field(model)),
        };
        frame::request(id.code(), body)
    }

    pub fn decode(id: RequestId, body: &[u8]) -> Result<Self, Malformed> {
        let view = View::request(body);
        Ok(match id {
            RequestId::GetQuorate => Self::GetQuorate,
            RequestId::TrackStart => {
                Self::TrackStart(TrackFlags::from_bits_retain(view.u32(16, "flags")?))
            }
            RequestId::TrackStop => Self::TrackStop,
            RequestId::GetType => Self::GetType,
            RequestId::ModelGetType => Self::ModelGetType { model: view.u32(16, "a model")? },
        })
    }
}

numbered_enum! {
    /// The replies that carry only a status.
    pub enum Ack {
        TrackStart = 1,
        TrackStop = 2,
    }
}

impl Ack {
    pub fn encode(self, status: Status) -> Frame {
        frame::ack(self.code(), status)
    }
}

/// The reply to [`Request::GetQuorate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorateReply {
    pub quorate: bool,
}

impl QuorateReply {
    const ID: i32 = 0;

    pub fn encode(self) -> Frame {
        frame::reply(Self::ID, Status::Ok, Layout::response(32).u32(24, self.quorate.into()))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        Ok(Self { quorate: View::response(body).u32(24, "a reply")? != 0 })
    }
}

/// The reply to [`Request::GetType`] and [`Request::ModelGetType`]. It has the raw number, because
/// clients differ in how they treat an unknown one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumType(u32);

impl QuorumType {
    /// No provider is configured, so the node is always quorate.
    pub const FREE: Self = Self(0);
    /// A provider, such as votequorum, calculates quorum.
    pub const SET: Self = Self(1);

    const ID: i32 = 4;
    const MODEL_ID: i32 = 5;

    /// Encodes the reply to [`Request::GetType`].
    pub fn encode(self) -> Frame {
        frame::reply(Self::ID, Status::Ok, self.body())
    }

    /// Encodes the reply to [`Request::ModelGetType`], which has the type even after an error.
    pub fn encode_for_model(self, status: Status) -> Frame {
        frame::reply(Self::MODEL_ID, status, self.body())
    }

    fn body(self) -> Layout {
        Layout::response(32).u32(24, self.0)
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        View::response(body).u32(24, "a reply").map(Self)
    }
}

/// The event that reports quorum and membership to a client of [`MODEL_V0`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    pub quorate: bool,
    pub ring_seq: u64,
    /// In ring order.
    pub members: Vec<Node>,
    /// Present only with [`TrackFlags::IDLE_NODES`], and only from Systole's daemon.
    pub idle: Option<Vec<Node>>,
}

impl Notification {
    pub const ID: i32 = 3;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(48).u32(24, self.quorate.into()).u64(32, self.ring_seq);
        let body = body.count(40, self.members.len()).overlapping_nodes(44, &self.members);
        frame::event(Self::ID, append_idle_nodes(body, self.idle.as_deref()))
    }

    /// Decodes upstream's fields, and checks only that they are complete.
    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Self::with_lists(&view, view.nodes(44, view.count(40, "a member count")?)?, None)
    }

    /// Also decodes the idle nodes, and rejects node ID 0 and an excessive number of members.
    pub fn decode_strict(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let wanted = "a member count within the limit";
        let count = view.count(40, wanted)?;
        if count > MAX_NODES {
            return Err(Malformed { at: 40, wanted });
        }
        let list = |at: usize, count: usize| -> Result<Vec<Node>, Malformed> {
            (0..count).map(|i| view.nonzero_node(at + 4 * i)).collect()
        };
        let members = list(44, count)?;
        // The second list follows the structure's padding.
        let idle_count = view.count(48 + 4 * count, wanted).ok();
        let idle = idle_count.map(|idle| list(52 + 4 * count, idle.min(count))).transpose()?;
        Self::with_lists(&view, members, idle)
    }

    fn with_lists(
        view: &View<'_>,
        members: Vec<Node>,
        idle: Option<Vec<Node>>,
    ) -> Result<Self, Malformed> {
        let quorate = view.u32(24, "the quorate flag")? != 0;
        Ok(Self { quorate, ring_seq: view.u64(32, "a ring ID")?, members, idle })
    }
}

/// The event that reports quorum and membership to a client of [`MODEL_V1`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotificationV1 {
    pub quorate: bool,
    pub ring: RingId,
    pub members: Vec<Node>,
    /// As in [`Notification`]. The decoder skips it.
    pub idle: Option<Vec<Node>>,
}

impl NotificationV1 {
    pub const ID: i32 = 6;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(56).u32(24, self.quorate.into()).ring(32, self.ring);
        let body = body.count(48, self.members.len()).overlapping_nodes(52, &self.members);
        frame::event(Self::ID, append_idle_nodes(body, self.idle.as_deref()))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            quorate: view.u32(24, "the quorate flag")? != 0,
            ring: view.ring(32)?,
            members: view.nodes(52, view.count(48, "a member count")?)?,
            idle: None,
        })
    }
}

fn append_idle_nodes(body: Layout, idle: Option<&[Node]>) -> Layout {
    let Some(idle) = idle else { return body };
    let count = u32::try_from(idle.len()).unwrap_or(0);
    body.append(&count.to_le_bytes()).append_nodes(idle)
}

/// The event that reports a membership change to a client of [`MODEL_V1`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeListNotification {
    pub ring: RingId,
    pub members: Vec<Node>,
    pub joined: Vec<Node>,
    pub left: Vec<Node>,
}

impl NodeListNotification {
    pub const ID: i32 = 7;

    pub fn encode(&self) -> Frame {
        let Self { ring, members, joined, left } = self;
        let body = Layout::response(64).ring(24, *ring).count(40, members.len());
        let body = body.count(48, joined.len()).count(56, left.len());
        frame::event(Self::ID, body.overlapping_nodes(60, members.iter().chain(joined).chain(left)))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let count = |at| view.count(at, "a node count");
        let members = view.nodes(60, count(40)?)?;
        let joined = view.nodes(60 + 4 * members.len(), count(48)?)?;
        let left = view.nodes(60 + 4 * (members.len() + joined.len()), count(56)?)?;
        Ok(Self { ring: view.ring(24)?, members, joined, left })
    }
}
