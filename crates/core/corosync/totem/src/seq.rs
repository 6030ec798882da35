//! Comparison of the 32-bit sequence numbers of messages and tokens, which wrap around.
//!
//! Two numbers are compared by the sign of their difference. That is correct while they are less
//! than half the range apart, and valid numbers lie within one sort queue of 16,384.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::panic::Location;

thread_local! {
    static ORIGIN: Cell<u32> = const { Cell::new(0) };
    static WRAPS: RefCell<BTreeSet<Location<'static>>> = const { RefCell::new(BTreeSet::new()) };
}

/// For tests: makes every new ring on this thread start its sequence numbers `headroom` below
/// their limit. Like a mutant, this has no effect in a build without debug assertions.
pub fn start_near_limit(headroom: u32) {
    ORIGIN.set(u32::MAX - headroom);
}

/// For tests: the call sites at which a sequence number has wrapped on this thread since the last
/// call. A build without debug assertions records none.
pub fn take_wraps() -> BTreeSet<Location<'static>> {
    WRAPS.take()
}

/// The `seq` and `token_seq` of a ring's first token.
pub(crate) fn origin() -> u32 {
    if cfg!(debug_assertions) { ORIGIN.get() } else { 0 }
}

/// Increments a counter, and records its wrap for [`take_wraps`].
#[cfg_attr(debug_assertions, track_caller)]
pub(crate) fn advance(counter: &mut u32) {
    *counter = counter.wrapping_add(1);
    if cfg!(debug_assertions) && *counter == 0 {
        let site = *Location::caller();
        WRAPS.with_borrow_mut(|sites| sites.insert(site));
    }
}

pub(crate) fn before(a: u32, b: u32) -> bool {
    a != b && b.wrapping_sub(a) < 1 << 31
}

pub(crate) fn before_or_at(a: u32, b: u32) -> bool {
    a == b || before(a, b)
}

pub(crate) fn earlier(a: u32, b: u32) -> u32 {
    if before(a, b) { a } else { b }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_survives_the_wrap() {
        assert!(before(1, 2) && !before(2, 1) && !before(2, 2));
        assert!(before(u32::MAX, 0) && !before(0, u32::MAX));
        assert!(before_or_at(7, 7));
        assert_eq!(earlier(u32::MAX - 1, 3), u32::MAX - 1);
    }
}
