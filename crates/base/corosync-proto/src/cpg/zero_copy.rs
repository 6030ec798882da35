//! [CPG-11] The requests and the shared buffer of libcpg's zero-copy calls.
//!
//! ```text
//!  buffer:  size, handle | multicast request: header, ordering, length | payload
//! ```

use super::{MCAST_LEN, MCAST_PAYLOAD};
use crate::layout::REQUEST_HEADER;
use crate::{View, until_nul};

/// The offset in the buffer at which the daemon stores its handle: a `uint64_t` after an `int`.
pub const HANDLE_OFFSET: u64 = align_of::<u64>() as u64;
/// The offset in the buffer of the multicast request's body.
pub const BODY_OFFSET: u64 = HANDLE_OFFSET + 8 + REQUEST_HEADER as u64;
/// The size of the part of that body that precedes the payload.
pub const BODY_HEADER_LEN: usize = MCAST_PAYLOAD - REQUEST_HEADER;

/// Decodes the buffer's path from the body of a `ZeroCopyAlloc` request.
pub fn alloc_path(body: &[u8]) -> Option<&[u8]> {
    View::request(body).tail(24, "a path").ok().map(until_nul)
}

/// Decodes the buffer's handle from the body of a `ZeroCopyFree` request.
pub fn free_handle(body: &[u8]) -> Option<u64> {
    View::request(body).u64(24, "a handle").ok()
}

/// Decodes the buffer's handle from the body that libcpg sends for `ZeroCopyMcast`.
pub fn mcast_handle(body: &[u8]) -> Option<u64> {
    View::request(body).u64(16, "a handle").ok()
}

/// Decodes the payload's length from the [`BODY_HEADER_LEN`] bytes at [`BODY_OFFSET`].
pub fn payload_len(body: &[u8]) -> Option<u32> {
    View::request(body).u32(MCAST_LEN, "a length").ok()
}
