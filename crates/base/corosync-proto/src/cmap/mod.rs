//! The messages of the cmap service, from `corosync/ipc_cmap.h`.

mod reply;
mod value;

use std::borrow::Cow;

use sansio::edge::Frame;
use sansio::wire::Malformed;

use crate::{Layout, View, frame, until_nul};
pub use reply::{Entry, GetReply, HandleReply, Notification, RawValue, ack, error_reply};
pub use value::{MAX_VALUE_LEN, Type, Value};

/// The size of the field for a key, including the NUL. The field follows a `u16` length that is
/// padded to eight bytes.
pub const KEY_FIELD_LEN: usize = 256;
/// The longest key, in bytes.
pub const MAX_KEY_LEN: usize = KEY_FIELD_LEN - 1;

numbered_enum! {
    /// The maps that a connection can select.
    pub enum Map {
        /// Configuration and runtime state. This is the default.
        Icmap = 0,
        Stats = 1,
    }
}

numbered_enum! {
    /// What has happened to a key.
    pub enum Event {
        Delete = 1,
        /// The key has a new value or a new type.
        Modify = 2,
        Add = 4,
    }
}

bitflags::bitflags! {
    /// The changes that a tracker subscribes to (`CMAP_TRACK_*`).
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct TrackFlags: i32 {
        const DELETE = Event::Delete.code();
        const MODIFY = Event::Modify.code();
        const ADD = Event::Add.code();
        const ALL_EVENTS = Self::DELETE.bits() | Self::MODIFY.bits() | Self::ADD.bits();
        /// Also track all keys that start with the given one.
        const PREFIX = 8;
    }
}

impl TrackFlags {
    /// Whether a tracker of `tracked` with these flags is notified of `event` on `key`. A tracker
    /// without a key gets the events of all keys, but only with [`Self::PREFIX`].
    pub fn matches(self, tracked: Option<&str>, event: Event, key: &str) -> bool {
        let is_prefix = self.contains(Self::PREFIX);
        let is_tracked = match tracked {
            Some(tracked) => key == tracked || is_prefix && key.starts_with(tracked),
            None => is_prefix,
        };
        is_tracked && self.contains(Self::from(event.code()))
    }
}

/// Keeps unknown bits, so that the daemon can reject them.
impl From<i32> for TrackFlags {
    fn from(bits: i32) -> Self {
        Self::from_bits_retain(bits)
    }
}

numbered_enum! {
    pub enum RequestId {
        Set = 0,
        Delete = 1,
        Get = 2,
        Adjust = 3,
        IterInit = 4,
        IterNext = 5,
        IterFinalize = 6,
        TrackAdd = 7,
        TrackDelete = 8,
        SetMap = 9,
    }
}

/// A client's request. Keys must not be longer than [`MAX_KEY_LEN`]. The decoder ends a key at its
/// first NUL, and leaves all other validation of keys and values to the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request<'a> {
    /// `len` is the length that the client declares, which may differ from that of the bytes.
    Set {
        key: &'a [u8],
        len: u64,
        value: RawValue<'a>,
    },
    Delete {
        key: &'a [u8],
    },
    /// `capacity` is the size of the client's buffer. With 0, the reply has only type and length.
    Get {
        key: &'a [u8],
        capacity: u64,
    },
    /// Adds `step` to an integer value.
    Adjust {
        key: &'a [u8],
        step: i32,
    },
    IterInit {
        prefix: &'a [u8],
    },
    IterNext {
        handle: u64,
    },
    IterFinalize {
        handle: u64,
    },
    /// `None` tracks all keys. Each notification returns `instance` to the client.
    TrackAdd {
        key: Option<&'a [u8]>,
        flags: TrackFlags,
        instance: u64,
    },
    TrackDelete {
        handle: u64,
    },
    /// Selects the [`Map`] with this code.
    SetMap {
        map: i32,
    },
}

impl<'a> Request<'a> {
    /// The request that sets a key. As in libcmap, a string is sent without its NUL.
    pub fn set(key: &'a [u8], value: &Value) -> Self {
        let bytes = match value {
            Value::Text(text) => text.clone(),
            other => other.to_bytes(),
        };
        let len = bytes.len() as u64;
        let value = RawValue { value_type: Some(value.value_type()), bytes: Cow::Owned(bytes) };
        Self::Set { key, len, value }
    }

    pub fn encode(&self) -> Frame {
        let with_key = |size, key: &[u8]| write_key(Layout::request(size), 16, key);
        let with_handle = |handle: &u64| Layout::request(24).u64(16, *handle);
        let (id, body) = match self {
            Self::Set { key, len, value } => {
                let body = with_key(296, key).u64(280, *len).u8(288, type_code(value.value_type));
                (RequestId::Set, body.append(&value.bytes))
            }
            Self::Delete { key } => (RequestId::Delete, with_key(280, key)),
            Self::Get { key, capacity } => (RequestId::Get, with_key(288, key).u64(280, *capacity)),
            Self::Adjust { key, step } => (RequestId::Adjust, with_key(288, key).i32(280, *step)),
            Self::IterInit { prefix } => (RequestId::IterInit, with_key(280, prefix)),
            Self::IterNext { handle } => (RequestId::IterNext, with_handle(handle)),
            Self::IterFinalize { handle } => (RequestId::IterFinalize, with_handle(handle)),
            Self::TrackAdd { key, flags, instance } => {
                let body = with_key(296, key.unwrap_or_default());
                (RequestId::TrackAdd, body.i32(280, flags.bits()).u64(288, *instance))
            }
            Self::TrackDelete { handle } => (RequestId::TrackDelete, with_handle(handle)),
            Self::SetMap { map } => (RequestId::SetMap, Layout::request(24).i32(16, *map)),
        };
        frame::request(id.code(), body)
    }

    pub fn decode(id: RequestId, body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::request(body);
        let key = || view.raw(24, KEY_FIELD_LEN, "a key").map(until_nul);
        // The length field matters only in that 0 means no key.
        let optional_key = || -> Result<_, Malformed> {
            Ok((view.u16(16, "a key's length")? > 0).then_some(key()?))
        };
        let handle = || view.u64(16, "a handle");
        Ok(match id {
            RequestId::Set => Self::Set {
                key: key()?,
                len: view.u64(280, "a value's length")?,
                value: RawValue {
                    value_type: Type::from_number(view.u8(288, "a type")?),
                    bytes: Cow::Borrowed(view.tail(296, "a value")?),
                },
            },
            RequestId::Delete => Self::Delete { key: key()? },
            RequestId::Get => Self::Get { key: key()?, capacity: view.u64(280, "a length")? },
            RequestId::Adjust => Self::Adjust { key: key()?, step: view.i32(280, "a step")? },
            RequestId::IterInit => Self::IterInit { prefix: optional_key()?.unwrap_or_default() },
            RequestId::IterNext => Self::IterNext { handle: handle()? },
            RequestId::IterFinalize => Self::IterFinalize { handle: handle()? },
            RequestId::TrackAdd => Self::TrackAdd {
                key: optional_key()?,
                flags: view.i32(280, "flags")?.into(),
                instance: view.u64(288, "a handle")?,
            },
            RequestId::TrackDelete => Self::TrackDelete { handle: handle()? },
            RequestId::SetMap => Self::SetMap { map: view.i32(16, "a map")? },
        })
    }
}

fn write_key(body: Layout, at: usize, key: &[u8]) -> Layout {
    body.count(at, key.len()).padded(at + 8, KEY_FIELD_LEN, key)
}

/// A missing value has type 0.
fn type_code(value_type: Option<Type>) -> u8 {
    value_type.map_or(0, |value_type| value_type as u8)
}
