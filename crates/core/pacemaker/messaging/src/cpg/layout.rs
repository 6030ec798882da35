//! The structures of the membership daemon's local services, as far as they are
//! used here: `corosync/ipc_{cpg,quorum,cmap,cfg}.h`. Offsets count from the
//! start of the C structure, header included.

use crate::cluster::{Leaving, Member, Reason};
use corosync_proto::{Layout, NODES_MAX, View};
use sansio::cluster::Node;
use sansio::wire::Malformed;

/// A node's number; 0 is none.
fn node(view: &View<'_>, at: usize) -> Result<Node, Malformed> {
    let wanted = "a nonzero node ID";
    match view.u32(at, wanted)? {
        0 => Err(Malformed { at, wanted }),
        number => Ok(Node(number)),
    }
}

pub(crate) mod cpg {
    //! Requests and events of the service `cpg`.

    use super::{Layout, Leaving, Malformed, Member, NODES_MAX, Node, Reason, View, node};

    pub(crate) const JOIN: i32 = 0;
    pub(crate) const LEAVE: i32 = 1;
    pub(crate) const MCAST: i32 = 2;
    pub(crate) const LOCAL_GET: i32 = 4;
    pub(crate) const PARTIAL_MCAST: i32 = 12;

    pub(crate) const CONFCHG: i32 = 4;
    pub(crate) const DELIVER: i32 = 5;
    pub(crate) const TOTEM_CONFCHG: i32 = 13;
    pub(crate) const PARTIAL_DELIVER: i32 = 17;

    /// In the same order everywhere.
    const AGREED: u32 = 2;
    pub(crate) const FIRST: u32 = 1;
    pub(crate) const CONTINUED: u32 = 2;
    pub(crate) const LAST: u32 = 3;

    /// Longer messages are sent in parts of this length; bytes.
    pub(crate) const PART_MAX: usize = (1 << 20) - 1024;

    const NAME_MAX: usize = 128;

    fn put_name(layout: Layout, at: usize, group: &str) -> Layout {
        // The name's NUL counts, as Pacemaker's daemons have it.
        layout.count(at, group.len() + 1).text(at + 8, NAME_MAX, group)
    }

    pub(crate) fn join(group: &str, pid: u32) -> Vec<u8> {
        put_name(Layout::request(168), 16, group).u32(152, pid).finish()
    }

    pub(crate) fn leave(group: &str, pid: u32) -> Vec<u8> {
        put_name(Layout::request(160), 16, group).u32(152, pid).finish()
    }

    pub(crate) fn mcast(bytes: &[u8]) -> Vec<u8> {
        Layout::request(40).u32(24, AGREED).count(32, bytes.len()).then(bytes).finish()
    }

    pub(crate) fn partial(whole_len: usize, kind: u32, part: &[u8]) -> Vec<u8> {
        let layout = Layout::request(56).u32(24, AGREED).count(32, whole_len);
        layout.count(40, part.len()).u32(48, kind).then(part).finish()
    }

    pub(crate) fn local_node(body: &[u8]) -> Result<Node, Malformed> {
        node(&View::response(body), 24)
    }

    /// A message, or a part of one.
    pub(crate) struct Delivery<'a> {
        pub(crate) from: Member,
        pub(crate) bytes: &'a [u8],
        pub(crate) part: Option<Part>,
    }

    #[derive(Clone, Copy)]
    pub(crate) struct Part {
        pub(crate) whole_len: usize,
        pub(crate) kind: u32,
    }

    fn len(view: &View<'_>, at: usize, wanted: &'static str) -> Result<usize, Malformed> {
        usize::try_from(view.u32(at, wanted)?).map_err(|_| Malformed { at, wanted })
    }

    pub(crate) fn delivery(body: &[u8]) -> Result<Delivery<'_>, Malformed> {
        let view = View::response(body);
        let bytes = view.raw(184, len(&view, 160, "a message's length")?, "a message")?;
        let from = Member { node: node(&view, 168)?, pid: view.u32(176, "a process ID")? };
        Ok(Delivery { from, bytes, part: None })
    }

    pub(crate) fn partial_delivery(body: &[u8]) -> Result<Delivery<'_>, Malformed> {
        let view = View::response(body);
        let bytes = view.raw(200, len(&view, 168, "a fragment's length")?, "a fragment")?;
        let from = Member { node: node(&view, 176)?, pid: view.u32(184, "a process ID")? };
        let whole_len = len(&view, 160, "a message's length")?;
        let part = Part { whole_len, kind: view.u32(192, "a fragment type")? };
        Ok(Delivery { from, bytes, part: Some(part) })
    }

    pub(crate) struct Change {
        pub(crate) members: Vec<Member>,
        pub(crate) left: Vec<Leaving>,
        pub(crate) joined: Vec<Leaving>,
    }

    pub(crate) fn change(body: &[u8]) -> Result<Change, Malformed> {
        let view = View::response(body);
        let count = |at| -> Result<usize, Malformed> {
            let wanted = "a process count within the limit";
            let count = len(&view, at, wanted)?;
            if count > 4 * NODES_MAX { Err(Malformed { at, wanted }) } else { Ok(count) }
        };
        let (members, joined, left) = (count(160)?, count(168)?, count(176)?);
        let list = |from: usize, count: usize| -> Result<Vec<Leaving>, Malformed> {
            (from..from + count).map(|i| address(&view, 184 + 24 * i)).collect()
        };
        Ok(Change {
            members: list(0, members)?.into_iter().map(|entry| entry.member).collect(),
            left: list(members, left)?,
            joined: list(members + left, joined)?,
        })
    }

    fn address(view: &View<'_>, at: usize) -> Result<Leaving, Malformed> {
        let member = Member { node: node(view, at)?, pid: view.u32(at + 8, "a process ID")? };
        Ok(Leaving { member, reason: Reason::from_number(view.u32(at + 16, "a reason")?) })
    }
}

pub(crate) mod quorum {
    //! Requests and events of the service `quorum`.

    use super::{Layout, Malformed, NODES_MAX, Node, View, node};

    pub(crate) const IS_QUORATE: i32 = 0;
    pub(crate) const TRACK_START: i32 = 1;
    pub(crate) const KIND: i32 = 3;
    pub(crate) const NOTIFICATION: i32 = 3;

    /// A provider decides (votequorum).
    pub(crate) const KIND_SET: u32 = 1;
    const CURRENT_AND_CHANGES: u32 = 3;

    pub(crate) fn track_start() -> Vec<u8> {
        Layout::request(24).u32(16, CURRENT_AND_CHANGES | corosync_proto::TRACK_IDLE_NODES).finish()
    }

    pub(crate) fn number(body: &[u8]) -> Result<u32, Malformed> {
        View::response(body).u32(24, "a reply")
    }

    pub(crate) struct Seen {
        pub(crate) quorate: bool,
        pub(crate) ring_seq: u64,
        pub(crate) members: Vec<Node>,
        pub(crate) idle: Vec<Node>,
    }

    pub(crate) fn view(body: &[u8]) -> Result<Seen, Malformed> {
        let view = View::response(body);
        let wanted = "a member count within the limit";
        let count = usize::try_from(view.u32(40, wanted)?).unwrap_or(usize::MAX);
        if count > NODES_MAX {
            return Err(Malformed { at: 40, wanted });
        }
        // The list follows its length without padding.
        let member = |i| node(&view, 44 + 4 * i);
        // Only Systole's Corosync sends the second list, after the structure's padding.
        let idle_count = view.u32(48 + 4 * count, wanted).map_or(0, |it| count.min(it as usize));
        let idle = |i| node(&view, 52 + 4 * (count + i));
        Ok(Seen {
            quorate: view.u32(24, "the quorate flag")? != 0,
            ring_seq: view.u64(32, "a ring ID")?,
            members: (0..count).map(member).collect::<Result<_, _>>()?,
            idle: (0..idle_count).map(idle).collect::<Result<_, _>>()?,
        })
    }
}

pub(crate) mod cmap {
    //! Requests and events of the service `cmap`.

    use super::{Layout, Malformed, View};

    pub(crate) const SET: i32 = 0;
    pub(crate) const GET: i32 = 2;
    pub(crate) const TRACK_ADD: i32 = 7;
    pub(crate) const CHANGED: i32 = 9;

    const U8: u8 = 2;
    const U32: u8 = 6;
    const TEXT: u8 = 11;
    /// Created, deleted, modified; all keys that begin so.
    const ALL_CHANGES_OF_PREFIX: u32 = 1 | 2 | 4 | 8;
    /// Longer values are none that are asked for; bytes.
    const VALUE_MAX: u64 = 4096;

    fn with_key(size: usize, key: &str) -> Layout {
        // The length is a u16 in eight bytes.
        Layout::request(size).count(16, key.len()).text(24, 256, key)
    }

    pub(crate) fn get(key: &str) -> Vec<u8> {
        with_key(288, key).u64(280, VALUE_MAX).finish()
    }

    pub(crate) fn set_u8(key: &str, value: u8) -> Vec<u8> {
        with_key(296, key).u64(280, 1).u8(288, U8).then(&[value]).finish()
    }

    pub(crate) fn track(prefix: &str) -> Vec<u8> {
        with_key(296, prefix).u32(280, ALL_CHANGES_OF_PREFIX).finish()
    }

    /// A value that is asked for; none of another type.
    pub(crate) enum Value {
        Number(u32),
        Text(String),
        Other,
    }

    pub(crate) fn value(body: &[u8]) -> Result<Value, Malformed> {
        let view = View::response(body);
        let len = usize::try_from(view.u64(24, "a length")?).unwrap_or(usize::MAX);
        let bytes = view.raw(40, len, "a value")?;
        Ok(match view.u8(32, "a type")? {
            U32 => Value::Number(view.u32(40, "a number")?),
            TEXT => {
                let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
                let wanted = "UTF-8 text";
                let text = std::str::from_utf8(text);
                Value::Text(text.map_err(|_| Malformed { at: 40, wanted })?.to_string())
            }
            _ => Value::Other,
        })
    }
}

pub(crate) mod cfg {
    //! Requests and events of the service `cfg`.

    use super::Layout;

    pub(crate) const TRY_SHUTDOWN: i32 = 3;
    pub(crate) const REPLY_TO_SHUTDOWN: i32 = 4;
    pub(crate) const TRACK_START: i32 = 10;
    pub(crate) const TEST_SHUTDOWN: i32 = 10;

    const IMMEDIATE: u32 = 2;
    const NO: u32 = 0;

    pub(crate) fn track_start() -> Vec<u8> {
        Layout::request(24).finish()
    }

    pub(crate) fn reply_no() -> Vec<u8> {
        Layout::request(24).u32(16, NO).finish()
    }

    pub(crate) fn shut_down() -> Vec<u8> {
        Layout::request(24).u32(16, IMMEDIATE).finish()
    }
}
