//! Adds the fields of libqb's header to an encoded body.

use sansio::edge::{Channel, Frame};

use crate::{Layout, Status};

/// The reply to a request that is rejected before it is executed, for example because it is
/// unknown, malformed or flow controlled. Its ID is 0 in every service.
pub fn error_reply(status: Status) -> Frame {
    ack(0, status)
}

#[inline]
pub(crate) fn request(id: i32, body: Layout) -> Frame {
    Frame { channel: Channel::Request, id, error: 0, body: body.finish() }
}

/// A reply without a body.
pub(crate) fn ack(id: i32, status: Status) -> Frame {
    Frame { channel: Channel::Response, id, error: status.code(), body: Vec::new() }
}

pub(crate) fn reply(id: i32, status: Status, body: Layout) -> Frame {
    Frame { body: body.finish(), ..ack(id, status) }
}

#[inline]
pub(crate) fn event(id: i32, body: Layout) -> Frame {
    Frame { channel: Channel::Event, id, error: Status::Ok.code(), body: body.finish() }
}
