//! The ring messages of the CPG service, in upstream's layout.

use corosync_proto::cpg::{Fragment, FragmentKind, GroupName, Reason};
use corosync_proto::{Layout, MAX_NODES, Service, View};
use sansio::cluster::Node;
use sansio::edge::Conn;
use sansio::wire::Malformed;

const PROCJOIN: u16 = 0;
const PROCLEAVE: u16 = 1;
const JOINLIST: u16 = 2;
const MCAST: u16 = 3;
const DOWNLIST_OLD: u16 = 4;
const DOWNLIST: u16 = 5;
const PARTIAL_MCAST: u16 = 6;

const JOINLIST_HEADER: usize = 24;
const JOINLIST_ENTRY: usize = 8 + GroupName::ENCODED_LEN;
const DOWNLIST_LEN: usize = 1568;

/// A borrowed [`Message::Mcast`]. Most messages are multicasts and some are large, so their payload
/// is not copied.
#[derive(Clone, Debug)]
pub(super) struct Multicast<'a> {
    pub(super) group: GroupName,
    pub(super) pid: u32,
    pub(super) payload: &'a [u8],
    /// `None` if the message is not fragmented.
    pub(super) fragment: Option<Fragment>,
}

impl<'a> Multicast<'a> {
    /// Returns `None` for any other type of message.
    pub(super) fn decode(bytes: &'a [u8]) -> Result<Option<Self>, Malformed> {
        let (number, view) = View::service_message(bytes)?;
        match number {
            MCAST => decode_mcast(&view).map(Some),
            PARTIAL_MCAST => decode_partial_mcast(&view).map(Some),
            _ => Ok(None),
        }
    }

    pub(super) fn encode(&self, me: Node, source: Conn) -> Vec<u8> {
        encode_mcast(&self.group, self.pid, self.payload, self.fragment.as_ref(), (me, source))
    }
}

impl From<Multicast<'_>> for Message {
    fn from(Multicast { group, pid, payload, fragment }: Multicast<'_>) -> Self {
        Self::Mcast { group, pid, payload: payload.to_vec(), fragment }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A process on the sending node joins a group.
    Join { group: GroupName, pid: u32 },
    /// A process on the sending node leaves a group.
    Leave {
        group: GroupName,
        pid: u32,
        /// The code of a [`Reason`]. Clients get it unchanged, even if it is unknown.
        reason: u32,
    },
    /// The PID and group of every process on the sending node. It is sent during a synchronization.
    JoinList(Vec<(u32, GroupName)>),
    /// A message to a group, or one fragment of it.
    Mcast {
        group: GroupName,
        pid: u32,
        payload: Vec<u8>,
        /// `None` if the message is not fragmented.
        fragment: Option<Fragment>,
    },
    /// The nodes that the sender has lost. Receivers ignore it, because each computes its own list.
    DownList {
        /// The number of members in the sender's last synchronized ring.
        old_members: u32,
        /// Those of them that did not come directly into the new ring.
        left: Vec<Node>,
    },
    /// The down list of versions before 2.0, which is also ignored.
    DownListOld,
}

impl Message {
    /// # Errors
    /// The message is truncated, has a count that does not fit its size, or has an unknown type.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let (number, view) = View::service_message(bytes)?;
        match number {
            PROCJOIN | PROCLEAVE => decode_process(number, &view),
            JOINLIST => decode_join_list(&view),
            MCAST => decode_mcast(&view).map(Self::from),
            PARTIAL_MCAST => decode_partial_mcast(&view).map(Self::from),
            DOWNLIST => decode_down_list(&view),
            DOWNLIST_OLD => Ok(Self::DownListOld),
            _ => Err(Malformed { at: 0, wanted: "a known cpg message type" }),
        }
    }

    /// `source` is the local connection on whose behalf the node `me` sends.
    pub fn encode(&self, me: Node, source: Conn) -> Vec<u8> {
        match self {
            Self::Join { group, pid } => encode_process(PROCJOIN, group, *pid, Reason::Join.code()),
            Self::Leave { group, pid, reason } => encode_process(PROCLEAVE, group, *pid, *reason),
            Self::JoinList(entries) => encode_join_list(entries),
            Self::Mcast { group, pid, payload, fragment } => {
                encode_mcast(group, *pid, payload, fragment.as_ref(), (me, source))
            }
            Self::DownList { old_members, left } => {
                let layout = Layout::message(Service::CPG.message_id(DOWNLIST), DOWNLIST_LEN);
                let layout = layout.u32(16, *old_members).count(24, left.len());
                let write = |l: Layout, (i, node): (usize, &Node)| l.u32(32 + 4 * i, node.0);
                left.iter().enumerate().fold(layout, write).finish()
            }
            Self::DownListOld => {
                Layout::message(Service::CPG.message_id(DOWNLIST_OLD), 1560).finish()
            }
        }
    }
}

fn decode_process(number: u16, view: &View<'_>) -> Result<Message, Malformed> {
    let group = GroupName::read(view, 16)?;
    let pid = view.u32(152, "a process")?;
    let reason = view.u32(160, "a reason")?;
    Ok(match number {
        PROCJOIN => Message::Join { group, pid },
        _ => Message::Leave { group, pid, reason },
    })
}

fn decode_join_list(view: &View<'_>) -> Result<Message, Malformed> {
    let entries = view.tail(JOINLIST_HEADER, "a list of processes")?;
    if entries.len() % JOINLIST_ENTRY != 0 {
        return Err(Malformed { at: JOINLIST_HEADER, wanted: "whole entries" });
    }
    let read = |at: usize| Ok((view.u32(at, "a process")?, GroupName::read(view, at + 8)?));
    let offsets = (0..entries.len() / JOINLIST_ENTRY).map(|i| JOINLIST_HEADER + i * JOINLIST_ENTRY);
    Ok(Message::JoinList(offsets.map(read).collect::<Result<_, Malformed>>()?))
}

fn decode_mcast<'a>(view: &View<'a>) -> Result<Multicast<'a>, Malformed> {
    let len = view.count(152, "a length")?;
    let payload = view.raw(184, len, "a message")?;
    let pid = view.u32(160, "a process")?;
    Ok(Multicast { group: GroupName::read(view, 16)?, pid, payload, fragment: None })
}

fn decode_partial_mcast<'a>(view: &View<'a>) -> Result<Multicast<'a>, Malformed> {
    let len = view.count(160, "a length")?;
    let payload = view.raw(200, len, "a part of a message")?;
    let fragment = Fragment {
        total_len: view.u32(152, "a length")?,
        kind: FragmentKind(view.u32(176, "a kind")?),
    };
    let pid = view.u32(168, "a process")?;
    Ok(Multicast { group: GroupName::read(view, 16)?, pid, payload, fragment: Some(fragment) })
}

fn decode_down_list(view: &View<'_>) -> Result<Message, Malformed> {
    let count = view.count(24, "a number of nodes")?;
    if count > MAX_NODES {
        return Err(Malformed { at: 24, wanted: "at most 384 nodes" });
    }
    let left = view.nodes(32, count)?;
    Ok(Message::DownList { old_members: view.u32(16, "a number of nodes")?, left })
}

fn encode_process(number: u16, group: &GroupName, pid: u32, reason: u32) -> Vec<u8> {
    let layout = Layout::message(Service::CPG.message_id(number), 168);
    group.write(layout, 16).u32(152, pid).u32(160, reason).finish()
}

fn encode_join_list(entries: &[(u32, GroupName)]) -> Vec<u8> {
    let size = JOINLIST_HEADER + entries.len() * JOINLIST_ENTRY;
    let layout = Layout::message(Service::CPG.message_id(JOINLIST), size);
    let write = |layout: Layout, (i, (pid, group)): (usize, &(u32, GroupName))| {
        let at = JOINLIST_HEADER + i * JOINLIST_ENTRY;
        group.write(layout.u32(at, *pid), at + 8)
    };
    entries.iter().enumerate().fold(layout, write).finish()
}

fn encode_mcast(
    group: &GroupName,
    pid: u32,
    payload: &[u8],
    fragment: Option<&Fragment>,
    (me, source): (Node, Conn),
) -> Vec<u8> {
    let layout = match fragment {
        None => {
            let layout = Layout::message(Service::CPG.message_id(MCAST), 184);
            layout.count(152, payload.len()).u32(160, pid).u32(168, me.0).u64(176, source.0)
        }
        Some(fragment) => {
            let layout = Layout::message(Service::CPG.message_id(PARTIAL_MCAST), 200);
            let layout = layout.u32(152, fragment.total_len).count(160, payload.len());
            layout.u32(168, pid).u32(176, fragment.kind.0).u32(184, me.0).u64(192, source.0)
        }
    };
    group.write(layout.reserve(payload.len()), 16).append(payload).finish()
}
