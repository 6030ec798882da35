//! Creates the daemon's helper threads.

use std::thread::Builder;

/// Enough for a thread that writes to files and sockets. A daemon that locks its memory keeps every
/// page of a stack resident, used or not.
const SMALL_STACK_BYTES: usize = 256 << 10;

/// A builder for a long-lived thread that needs only a small stack.
pub(crate) fn small(name: &str) -> Builder {
    Builder::new().name(name.into()).stack_size(SMALL_STACK_BYTES)
}
