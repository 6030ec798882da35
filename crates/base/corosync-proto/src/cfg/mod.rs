//! The messages of the cfg service, from `corosync/ipc_cfg.h`.

mod reply;

use sansio::cluster::Node;
use sansio::edge::Frame;
use sansio::wire::Malformed;

use crate::{Layout, View, frame, until_nul};
pub use reply::{
    Ack, LinkStatus, LocalNodeReply, MAX_LINKS, NodeAddressesReply, NodeStatus, NodeStatusReply,
    RingStatusReply, TestShutdown,
};

/// The size of the field for the reason of a kill request, including the NUL.
pub const REASON_LEN: usize = 256;

/// How a shutdown request treats the clients that may veto it. The daemon handles an unknown
/// number like `REQUEST`, and passes it on to those clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShutdownMode(pub u32);

impl ShutdownMode {
    /// Shut down unless a client vetoes.
    pub const REQUEST: Self = Self(0);
    /// Ask the clients, but ignore their answers.
    pub const REGARDLESS: Self = Self(1);
    /// Do not ask the clients.
    pub const IMMEDIATE: Self = Self(2);
}

numbered_enum! {
    pub enum RequestId {
        RingStatus = 0,
        RingReenable = 1,
        KillNode = 2,
        TryShutdown = 3,
        ReplyToShutdown = 4,
        NodeAddresses = 5,
        LocalNode = 6,
        Reload = 7,
        ReopenLogs = 8,
        NodeStatus = 9,
        TrackStart = 10,
        TrackStop = 11,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    RingStatus,
    /// Obsolete. The daemon replies that it is not supported.
    RingReenable,
    /// Makes Corosync exit on a member. The reason must be shorter than [`REASON_LEN`].
    KillNode {
        node: Node,
        reason: String,
    },
    TryShutdown(ShutdownMode),
    /// Answers a [`TestShutdown`] event.
    ReplyToShutdown {
        agrees: bool,
    },
    /// Node 0 means the local node.
    NodeAddresses {
        node: Node,
    },
    LocalNode,
    /// Makes every member reload its configuration.
    Reload,
    ReopenLogs,
    /// The only supported `version` is [`NodeStatusReply::VERSION`].
    NodeStatus {
        node: Node,
        version: u32,
    },
    /// Subscribes to [`TestShutdown`] events.
    TrackStart,
    TrackStop,
}

impl Request {
    pub fn encode(&self) -> Frame {
        let one_field = |value| Layout::request(24).u32(16, value);
        let (id, body) = match self {
            Self::RingStatus => (RequestId::RingStatus, Layout::empty_request()),
            Self::RingReenable => (RequestId::RingReenable, Layout::empty_request()),
            Self::KillNode { node, reason } => {
                // The length includes the NUL.
                let len = u16::try_from(reason.len() + 1).unwrap_or(u16::MAX);
                let body = Layout::request(288).u32(16, node.0).raw(24, &len.to_le_bytes());
                (RequestId::KillNode, body.text(26, REASON_LEN, reason))
            }
            Self::TryShutdown(mode) => (RequestId::TryShutdown, one_field(mode.0)),
            Self::ReplyToShutdown { agrees } => {
                (RequestId::ReplyToShutdown, one_field(u32::from(*agrees)))
            }
            Self::NodeAddresses { node } => (RequestId::NodeAddresses, one_field(node.0)),
            Self::LocalNode => (RequestId::LocalNode, Layout::empty_request()),
            Self::Reload => (RequestId::Reload, Layout::empty_request()),
            Self::ReopenLogs => (RequestId::ReopenLogs, Layout::empty_request()),
            Self::NodeStatus { node, version } => {
                (RequestId::NodeStatus, Layout::request(32).u32(16, node.0).u32(24, *version))
            }
            Self::TrackStart => (RequestId::TrackStart, one_field(0)),
            Self::TrackStop => (RequestId::TrackStop, Layout::empty_request()),
        };
        frame::request(id.code(), body)
    }

    pub fn decode(id: RequestId, body: &[u8]) -> Result<Self, Malformed> {
        let view = View::request(body);
        let node = || view.u32(16, "a node").map(Node);
        Ok(match id {
            RequestId::RingStatus => Self::RingStatus,
            RequestId::RingReenable => Self::RingReenable,
            RequestId::KillNode => {
                Self::KillNode { node: node()?, reason: read_kill_reason(&view, 24, 26)? }
            }
            RequestId::TryShutdown => Self::TryShutdown(ShutdownMode(view.u32(16, "flags")?)),
            RequestId::ReplyToShutdown => {
                Self::ReplyToShutdown { agrees: view.u32(16, "an answer")? != 0 }
            }
            RequestId::NodeAddresses => Self::NodeAddresses { node: node()? },
            RequestId::LocalNode => Self::LocalNode,
            RequestId::Reload => Self::Reload,
            RequestId::ReopenLogs => Self::ReopenLogs,
            RequestId::NodeStatus => {
                Self::NodeStatus { node: node()?, version: view.u32(24, "a version")? }
            }
            RequestId::TrackStart => Self::TrackStart,
            RequestId::TrackStop => Self::TrackStop,
        })
    }
}

/// Reads the reason of a kill request or of its ring message: a `u16` length, and a field of
/// [`REASON_LEN`] bytes. The text ends at that length or at the first NUL.
pub fn read_kill_reason(
    view: &View<'_>,
    len_at: usize,
    text_at: usize,
) -> Result<String, Malformed> {
    let len = usize::from(view.u16(len_at, "a length")?);
    let text = view.raw(text_at, REASON_LEN, "a reason")?.get(..len);
    let text = text.ok_or(Malformed { at: len_at, wanted: "at most 256 bytes" })?;
    Ok(String::from_utf8_lossy(until_nul(text)).into_owned())
}
