//! The replies and events of the cmap service.

use std::borrow::Cow;

use sansio::edge::Frame;
use sansio::wire::Malformed;

use super::{Event, KEY_FIELD_LEN, RequestId, Type, Value, type_code, write_key};
use crate::layout::RESPONSE_HEADER;
use crate::{Layout, Status, View, frame, until_nul};

impl RequestId {
    /// A reply has the ID of its request, except where [`Notification::ID`] has taken that number.
    pub const fn reply_id(self) -> i32 {
        if matches!(self, Self::SetMap) { 10 } else { self.code() }
    }
}

/// Encodes the successful reply to `Set`, `Delete`, `Adjust`, `IterFinalize` or `SetMap`.
pub fn ack(request: RequestId) -> Frame {
    frame::ack(request.reply_id(), Status::Ok)
}

/// Encodes the reply to a failed request, which is the request's usual reply filled with zeros.
pub fn error_reply(request: RequestId, status: Status) -> Frame {
    let size = match request {
        RequestId::Get => GetReply::BUFFER,
        RequestId::IterInit | RequestId::TrackAdd | RequestId::TrackDelete => HandleReply::SIZE,
        RequestId::IterNext => Entry::SIZE,
        _ => RESPONSE_HEADER,
    };
    frame::reply(request.reply_id(), status, Layout::response(size))
}

/// The reply to `IterInit` and `TrackAdd`, with the new handle, and to `TrackDelete`, with the
/// client's `instance`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HandleReply(pub u64);

impl HandleReply {
    const SIZE: usize = 32;

    pub fn encode(self, request: RequestId) -> Frame {
        frame::reply(request.reply_id(), Status::Ok, Layout::response(Self::SIZE).u64(24, self.0))
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        View::response(body).u64(24, "a handle").map(Self)
    }
}

/// The reply to `Get`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GetReply<'a> {
    /// `None` if the type is unknown.
    pub value_type: Option<Type>,
    pub len: u64,
    /// The value, padded with zeros to the capacity in the request.
    pub buffer: &'a [u8],
}

impl<'a> GetReply<'a> {
    pub const ID: i32 = RequestId::Get.reply_id();
    const BUFFER: usize = 40;

    pub fn encode(&self) -> Frame {
        let body = Layout::response(Self::BUFFER).u64(24, self.len);
        let body = body.u8(32, type_code(self.value_type)).append(self.buffer);
        frame::reply(Self::ID, Status::Ok, body)
    }

    /// Decodes a reply whose buffer must contain the whole value.
    pub fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        view.raw(Self::BUFFER, view.long_count(24, "a length")?, "a value")?;
        Ok(Self { buffer: view.tail(Self::BUFFER, "a value")?, ..Self::decode_header(body)? })
    }

    /// Decodes only the type and the length, which is all that a request with capacity 0 returns.
    pub fn decode_header(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let len = view.u64(24, "a length")?;
        Ok(Self { value_type: Type::from_number(view.u8(32, "a type")?), len, buffer: &[] })
    }

    /// The value without the padding.
    pub fn bytes(&self) -> &'a [u8] {
        let len = usize::try_from(self.len).unwrap_or(usize::MAX);
        self.buffer.get(..len).unwrap_or(self.buffer)
    }

    /// Reads the start of the buffer as a `u32`, whatever the type and the length.
    pub fn to_u32(&self) -> Result<u32, Malformed> {
        let error = Malformed { at: Self::BUFFER - RESPONSE_HEADER, wanted: "a number" };
        self.buffer.first_chunk().copied().map(u32::from_le_bytes).ok_or(error)
    }

    /// Reads the value as a string, up to its first NUL.
    pub fn to_str(&self) -> Result<&'a str, Malformed> {
        std::str::from_utf8(until_nul(self.bytes()))
            .map_err(|_| Malformed { at: Self::BUFFER, wanted: "UTF-8 text" })
    }
}

/// The reply to `IterNext`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub key: Vec<u8>,
    pub value_len: u64,
    /// `None` if the type is unknown.
    pub value_type: Option<Type>,
}

impl Entry {
    const SIZE: usize = 304;

    pub fn encode(&self) -> Frame {
        let body = write_key(Layout::response(Self::SIZE), 24, &self.key);
        let body = body.u64(288, self.value_len).u8(296, type_code(self.value_type));
        frame::reply(RequestId::IterNext.reply_id(), Status::Ok, body)
    }

    pub fn decode(body: &[u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        Ok(Self {
            key: read_key(&view, 24)?.to_vec(),
            value_len: view.u64(288, "a value's length")?,
            value_type: Type::from_number(view.u8(296, "a type")?),
        })
    }
}

/// A value whose bytes have not been checked against its type. The default is the missing value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawValue<'a> {
    /// `None` if the value is missing or its type is unknown.
    pub value_type: Option<Type>,
    pub bytes: Cow<'a, [u8]>,
}

impl From<&Value> for RawValue<'_> {
    fn from(value: &Value) -> Self {
        Self { value_type: Some(value.value_type()), bytes: Cow::Owned(value.to_bytes()) }
    }
}

/// The event that reports a change of a tracked key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification<'a> {
    /// The number that the client gave in its `TrackAdd` request.
    pub instance: u64,
    pub key: &'a [u8],
    pub event: Event,
    pub new: RawValue<'a>,
    pub old: RawValue<'a>,
}

impl<'a> Notification<'a> {
    pub const ID: i32 = 9;

    pub fn encode(&self) -> Frame {
        let Self { instance, key, event, new, old } = self;
        let body = write_key(Layout::response(336).u64(24, *instance), 32, key)
            .i32(296, event.code())
            .u8(304, type_code(new.value_type))
            .u8(312, type_code(old.value_type))
            .u64(320, new.bytes.len() as u64)
            .u64(328, old.bytes.len() as u64);
        frame::event(Self::ID, body.append(&new.bytes).append(&old.bytes))
    }

    pub fn decode(body: &'a [u8]) -> Result<Self, Malformed> {
        let view = View::response(body);
        let value = |type_at, len_at, at| -> Result<RawValue<'a>, Malformed> {
            let bytes = view.raw(at, view.long_count(len_at, "a value's length")?, "a value")?;
            let value_type = Type::from_number(view.u8(type_at, "a type")?);
            Ok(RawValue { value_type, bytes: Cow::Borrowed(bytes) })
        };
        let new = value(304, 320, 336)?;
        let old = value(312, 328, 336 + new.bytes.len())?;
        let event = Event::from_code(view.i32(296, "an event")?);
        let event = event.ok_or(Malformed { at: 296, wanted: "a known event" })?;
        Ok(Self { instance: view.u64(24, "a handle")?, key: read_key(&view, 32)?, event, new, old })
    }
}

fn read_key<'a>(view: &View<'a>, at: usize) -> Result<&'a [u8], Malformed> {
    let len = usize::from(view.u16(at, "a key's length")?);
    let key = view.raw(at + 8, KEY_FIELD_LEN, "a key")?.get(..len);
    key.ok_or(Malformed { at, wanted: "a key that fits its field" })
}
