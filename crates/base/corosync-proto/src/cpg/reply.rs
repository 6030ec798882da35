//! The replies and events of the CPG service.
//!
//! Events name their group. A connection is in at most one group, so the decoders skip the name.

use sansio::cluster::{Node, RingId};
use sansio::edge::Frame;
use sansio::wire::Malformed;

use super::{Fragment, FragmentKind, GroupName};
use crate::{Layout, MAX_NODES, Status, View, frame};

numbered_enum! {
    /// The replies that carry only a status.
    pub enum Ack {
        Join = 0,
        Leave = 1,
        ZeroCopyMcast = 2,
        IterationFinalize = 11,
        Finalize = 12,
        PartialMcast = 18,
    }
}

impl Ack {
    pub fn encode(self, status: Status) -> Frame {
        frame::ack(self.code(), status)
    }
}

/// A process in a list of members (`cpg_address`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    pub node: Node,
    pub pid: u32,
    /// The code of a [`super::Reason`] in the lists of joined and left processes, and otherwise 0.
    pub reason: u32,
}

impl Member {
    const LEN: usize = 24;

    fn write_list<'a>(body: Layout, at: usize, list: impl Iterator<Item = &'a Self>) -> Layout {
        list.enumerate().fold(body, |body, (i, member)| {
            let at = at + i * Self::LEN;
            body.u32(at, member.node.0).u32(at + 8, member.pid).u32(at + 16, member.reason)
        })
    }

    fn read_list(view: &View<'_>, at: usize, count: usize) -> Result<Vec<Self>, Malformed> {
        let read = |at: usize| {
            Ok(Self {
                node: view.nonzero_node(at)?,
                pid: view.u32(at + 8, "a process ID")?,
                reason: view.u32(at + 16, "a reason")?,
            })
        };
        (0..count).map(|i| read(at + i * Self::LEN)).collect()
    }
}

/// The reply to `Request::Membership`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembershipReply {
    /// The structure has space for only 384.
    pub members: Vec<Member>,
}

impl MembershipReply {
    const ID: i32 = 3;

    pub fn encode(&self) -> Frame {
        let members = self.members.iter().take(MAX_NODES);
        let body = Layout::response(32 + MAX_NODES * Member::LEN).count(24, members.len());
        frame::reply(Self::ID, Status::Ok, Member::write_list(body, 32, members))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self { members: Member::read_list(&view, 32, view.count(24, "a process count")?)? })
    }
}

/// The reply to `Request::LocalNode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalNodeReply(pub Node);

impl LocalNodeReply {
    const ID: i32 = 7;

    pub fn encode(self) -> Frame {
        frame::reply(Self::ID, Status::Ok, Layout::response(32).u32(24, self.0.0))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        View::response(body).nonzero_node(24).map(Self)
    }
}

/// The reply to `Request::IterationInit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IterationHandle(pub u64);

impl IterationHandle {
    const ID: i32 = 9;

    pub fn encode(self) -> Frame {
        frame::reply(Self::ID, Status::Ok, Layout::response(32).u64(24, self.0))
    }

    pub fn error(status: Status) -> Frame {
        frame::reply(Self::ID, status, Layout::response(32))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        View::response(body).u64(24, "a handle").map(Self)
    }
}

/// The reply to `Request::IterationNext`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IterationEntry {
    pub group: GroupName,
    pub node: Node,
    pub pid: u32,
}

impl IterationEntry {
    const ID: i32 = 10;

    pub fn encode(&self) -> Frame {
        let body = self.group.write(Layout::response(168), 24);
        frame::reply(Self::ID, Status::Ok, body.u32(160, self.node.0).u32(164, self.pid))
    }

    pub fn error(status: Status) -> Frame {
        frame::reply(Self::ID, status, Layout::response(168))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            group: GroupName::read(&view, 24)?,
            node: Node(view.u32(160, "a node")?),
            pid: view.u32(164, "a process")?,
        })
    }
}

/// The event that reports a change of a group's membership (the `confchg` callback).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigChange {
    /// All members after the change.
    pub members: Vec<Member>,
    pub left: Vec<Member>,
    pub joined: Vec<Member>,
}

impl ConfigChange {
    pub const ID: i32 = 4;
    /// The decoder's limit for each list.
    const MAX_PROCESSES: usize = 4 * MAX_NODES;

    pub fn encode(&self, group: &GroupName) -> Frame {
        let Self { members, left, joined } = self;
        let size = 184 + (members.len() + left.len() + joined.len()) * Member::LEN;
        // The counts and the lists are in different orders.
        let body = group.write(Layout::response(size), 24).count(160, members.len());
        let body = body.count(168, joined.len()).count(176, left.len());
        let lists = members.iter().chain(left).chain(joined);
        frame::event(Self::ID, Member::write_list(body, 184, lists))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let count = |at| {
            let wanted = "a process count within the limit";
            let count = view.count(at, wanted)?;
            if count > Self::MAX_PROCESSES { Err(Malformed { at, wanted }) } else { Ok(count) }
        };
        let (members, joined, left) = (count(160)?, count(168)?, count(176)?);
        let list = |first: usize, count| Member::read_list(&view, 184 + first * Member::LEN, count);
        Ok(Self {
            members: list(0, members)?,
            left: list(members, left)?,
            joined: list(members + left, joined)?,
        })
    }
}

/// The event that delivers a message, or one fragment of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery<'a> {
    /// The sender's node.
    pub node: Node,
    pub pid: u32,
    pub payload: &'a [u8],
    pub fragment: Option<Fragment>,
}

impl<'a> Delivery<'a> {
    pub const ID: i32 = 5;
    pub const FRAGMENT_ID: i32 = 17;

    #[inline]
    pub fn encode(&self, group: &GroupName) -> Frame {
        let Self { node, pid, payload, fragment } = *self;
        let start = |size| group.write(Layout::response(size).reserve(payload.len()), 24);
        let Some(fragment) = fragment else {
            let body = start(184).count(160, payload.len()).u32(168, node.0).u32(176, pid);
            return frame::event(Self::ID, body.append(payload));
        };
        let body = start(200).u32(160, fragment.total_len).count(168, payload.len());
        let body = body.u32(176, node.0).u32(184, pid).u32(192, fragment.kind.0);
        frame::event(Self::FRAGMENT_ID, body.append(payload))
    }

    /// Decodes an event with [`Self::ID`].
    pub fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            payload: view.raw(184, view.count(160, "a message's length")?, "a message")?,
            node: view.nonzero_node(168)?,
            pid: view.u32(176, "a process ID")?,
            fragment: None,
        })
    }

    /// Decodes an event with [`Self::FRAGMENT_ID`].
    pub fn decode_fragment(body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            payload: view.raw(200, view.count(168, "a fragment's length")?, "a fragment")?,
            node: view.nonzero_node(176)?,
            pid: view.u32(184, "a process ID")?,
            fragment: Some(Fragment {
                total_len: view.u32(160, "a message's length")?,
                kind: FragmentKind(view.u32(192, "a fragment type")?),
            }),
        })
    }
}

/// The event that reports a synchronized ring (the `totem_confchg` callback).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RingChange {
    pub ring: RingId,
    pub members: Vec<Node>,
}

impl RingChange {
    pub const ID: i32 = 13;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(48).ring(24, self.ring).count(40, self.members.len());
        frame::event(Self::ID, body.overlapping_nodes(44, &self.members))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let members = view.nodes(44, view.count(40, "a member count")?)?;
        Ok(Self { ring: view.ring(24)?, members })
    }
}
