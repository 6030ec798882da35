//! The messages of the CPG service, from `corosync/ipc_cpg.h`.

mod name;
mod reply;
pub mod zero_copy;

use sansio::edge::Frame;
use sansio::wire::Malformed;

use crate::{Layout, View, frame};
pub use name::GroupName;
pub use reply::{
    Ack, ConfigChange, Delivery, IterationEntry, IterationHandle, LocalNodeReply, Member,
    MembershipReply, RingChange,
};

/// The largest message that libcpg sends in one piece, and the size of its fragments.
pub const MAX_FRAGMENT_LEN: usize = (1 << 20) - 1024;

/// Why a process joined or left a group (`cpg_reason_t`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The process called `cpg_join`.
    Join = 1,
    /// The process called `cpg_leave`.
    Leave = 2,
    /// The process's node left the ring.
    NodeDown = 3,
    /// The process's node joined the ring.
    NodeUp = 4,
    /// The process exited or closed its connection.
    ProcDown = 5,
}

impl Reason {
    /// The number on the wire.
    pub fn code(self) -> u32 {
        self as u32
    }
}

/// The ordering that a sender requests (`cpg_guarantee_t`). The daemon always uses agreed order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ordering(u32);

impl Ordering {
    pub const UNORDERED: Self = Self(0);
    pub const AGREED: Self = Self(2);
}

/// Describes one fragment of a message that is too long for a single request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fragment {
    /// The length of the whole message.
    pub total_len: u32,
    pub kind: FragmentKind,
}

/// A fragment's position in its message. The daemon forwards an unknown number unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FragmentKind(pub u32);

impl FragmentKind {
    pub const FIRST: Self = Self(1);
    pub const CONTINUED: Self = Self(2);
    pub const LAST: Self = Self(3);
}

impl Fragment {
    /// Returns the fragment of `message` that starts at `offset` and has at most `max_len` bytes.
    pub fn of(message: &[u8], offset: usize, max_len: usize) -> (Self, &[u8]) {
        let end = message.len().min(offset + max_len);
        let kind = match (offset, end == message.len()) {
            (0, _) => FragmentKind::FIRST,
            (_, true) => FragmentKind::LAST,
            (_, false) => FragmentKind::CONTINUED,
        };
        let total_len = u32::try_from(message.len()).unwrap_or(u32::MAX);
        (Self { total_len, kind }, &message[offset..end])
    }
}

bitflags::bitflags! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct JoinFlags: u32 {
        /// Send a [`RingChange`] for the current ring after the first [`ConfigChange`].
        const DELIVER_INITIAL_TOTEM_CONF = 1;
    }
}

/// What an iteration returns (`cpg_iteration_type_t`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IterationScope {
    /// Each group once, with node ID and PID 0.
    Names,
    /// The members of one group.
    Group(GroupName),
    /// The members of all groups. An unknown number also decodes as this.
    All,
}

numbered_enum! {
    pub enum RequestId {
        Join = 0,
        Leave = 1,
        Mcast = 2,
        Membership = 3,
        LocalNode = 4,
        IterationInit = 5,
        IterationNext = 6,
        IterationFinalize = 7,
        Finalize = 8,
        ZeroCopyAlloc = 9,
        ZeroCopyFree = 10,
        ZeroCopyMcast = 11,
        PartialMcast = 12,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request<'a> {
    Join {
        group: GroupName,
        pid: u32,
        flags: JoinFlags,
    },
    Leave {
        group: GroupName,
        pid: u32,
    },
    /// Sends a message to the connection's group. This is the only request without a reply.
    Mcast {
        ordering: Ordering,
        payload: &'a [u8],
    },
    Membership {
        group: GroupName,
    },
    LocalNode,
    IterationInit(IterationScope),
    IterationNext {
        handle: u64,
    },
    IterationFinalize {
        handle: u64,
    },
    /// Stops the connection's events before the client disconnects.
    Finalize,
    /// The daemon's driver handles this request and decodes its body with [`zero_copy`].
    ZeroCopyAlloc,
    /// As `ZeroCopyAlloc`.
    ZeroCopyFree,
    /// The request after the driver has replaced its body with a copy of the client's buffer, which
    /// has the layout of `Mcast` [CPG-11].
    ZeroCopyMcast {
        ordering: Ordering,
        payload: &'a [u8],
    },
    PartialMcast {
        ordering: Ordering,
        fragment: Fragment,
        payload: &'a [u8],
    },
}

/// Why a request cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// [CPG-7] Only a join reports this separately, because it has its own status.
    #[error("the group name is too long")]
    NameTooLong,
}

/// The offsets of the length and the payload in a multicast request.
const MCAST_LEN: usize = 32;
const MCAST_PAYLOAD: usize = 40;

impl<'a> Request<'a> {
    pub fn encode(&self) -> Frame {
        let named = |size, group: &GroupName| group.write(Layout::request(size), 16);
        let with_handle = |handle: &u64| Layout::request(24).u64(16, *handle);
        let mcast = |ordering: &Ordering, payload: &[u8]| {
            let body = Layout::request(MCAST_PAYLOAD).u32(24, ordering.0);
            body.count(MCAST_LEN, payload.len()).append(payload)
        };
        let (id, body) = match self {
            Self::Join { group, pid, flags } => {
                (RequestId::Join, named(168, group).u32(152, *pid).u32(160, flags.bits()))
            }
            Self::Leave { group, pid } => (RequestId::Leave, named(160, group).u32(152, *pid)),
            Self::Mcast { ordering, payload } => (RequestId::Mcast, mcast(ordering, payload)),
            Self::Membership { group } => (RequestId::Membership, named(152, group)),
            Self::LocalNode => (RequestId::LocalNode, Layout::empty_request()),
            Self::IterationInit(scope) => {
                let body = match scope {
                    IterationScope::Names => Layout::request(160).u32(152, 1),
                    IterationScope::Group(group) => named(160, group).u32(152, 2),
                    IterationScope::All => Layout::request(160).u32(152, 3),
                };
                (RequestId::IterationInit, body)
            }
            Self::IterationNext { handle } => (RequestId::IterationNext, with_handle(handle)),
            Self::IterationFinalize { handle } => {
                (RequestId::IterationFinalize, with_handle(handle))
            }
            Self::Finalize => (RequestId::Finalize, Layout::empty_request()),
            Self::ZeroCopyAlloc => (RequestId::ZeroCopyAlloc, Layout::empty_request()),
            Self::ZeroCopyFree => (RequestId::ZeroCopyFree, Layout::empty_request()),
            Self::ZeroCopyMcast { ordering, payload } => {
                (RequestId::ZeroCopyMcast, mcast(ordering, payload))
            }
            Self::PartialMcast { ordering, fragment, payload } => {
                let body = Layout::request(56).u32(24, ordering.0).u32(32, fragment.total_len);
                let body = body.count(40, payload.len()).u32(48, fragment.kind.0);
                (RequestId::PartialMcast, body.append(payload))
            }
        };
        frame::request(id.code(), body)
    }

    #[inline]
    pub fn decode(id: RequestId, body: &'a [u8]) -> Result<Self, RequestError> {
        let view = View::request(body);
        let group = || GroupName::read(&view, 16);
        let pid = || view.u32(152, "a process");
        let handle = || view.u64(16, "a handle");
        let ordering = || view.u32(24, "an ordering").map(Ordering);
        let payload = || view.raw(MCAST_PAYLOAD, view.count(MCAST_LEN, "a length")?, "a message");
        Ok(match id {
            RequestId::Join => Self::Join {
                pid: pid()?,
                flags: JoinFlags::from_bits_retain(view.u32(160, "flags")?),
                // The name precedes those fields, so only its length can be wrong.
                group: group().map_err(|_| RequestError::NameTooLong)?,
            },
            RequestId::Leave => Self::Leave { group: group()?, pid: pid()? },
            RequestId::Mcast => Self::Mcast { payload: payload()?, ordering: ordering()? },
            RequestId::Membership => Self::Membership { group: group()? },
            RequestId::LocalNode => Self::LocalNode,
            // libcpg initializes the name only if it requests one group.
            RequestId::IterationInit => Self::IterationInit(match view.u32(152, "a kind")? {
                1 => IterationScope::Names,
                2 => IterationScope::Group(group()?),
                _ => IterationScope::All,
            }),
            RequestId::IterationNext => Self::IterationNext { handle: handle()? },
            RequestId::IterationFinalize => Self::IterationFinalize { handle: handle()? },
            RequestId::Finalize => Self::Finalize,
            RequestId::ZeroCopyAlloc => Self::ZeroCopyAlloc,
            RequestId::ZeroCopyFree => Self::ZeroCopyFree,
            RequestId::ZeroCopyMcast => {
                Self::ZeroCopyMcast { payload: payload()?, ordering: ordering()? }
            }
            RequestId::PartialMcast => Self::PartialMcast {
                payload: view.raw(56, view.count(40, "a length")?, "a part of a message")?,
                fragment: Fragment {
                    total_len: view.u32(32, "a length")?,
                    kind: FragmentKind(view.u32(48, "a kind")?),
                },
                ordering: ordering()?,
            },
        })
    }
}
