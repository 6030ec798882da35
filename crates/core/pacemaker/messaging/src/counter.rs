//! The 32-bit counters that number messages, calls and rounds (`docs/spec/counters.md`).
//!
//! A counter is 0 before its first use, and continues at 1 after its limit.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::panic::Location;

/// The limit of a counter that upstream reads into an `int`.
pub const INT_MAX: u32 = i32::MAX.cast_unsigned();

thread_local! {
    static HEADROOM: Cell<Option<u32>> = const { Cell::new(None) };
    static WRAPS: RefCell<BTreeSet<Location<'static>>> = const { RefCell::new(BTreeSet::new()) };
}

/// The ID after `last`. It is always positive, because other values mean errors.
#[cfg_attr(debug_assertions, track_caller)]
pub fn next(last: i32) -> i32 {
    next_up_to(last.cast_unsigned(), INT_MAX).cast_signed()
}

/// The number after `last`, from 1 to `limit`.
#[cfg_attr(debug_assertions, track_caller)]
pub fn next_up_to(last: u32, limit: u32) -> u32 {
    if cfg!(debug_assertions)
        && last == 0
        && let Some(headroom) = HEADROOM.get()
    {
        return limit - headroom;
    }
    if cfg!(debug_assertions) && last >= limit {
        let site = *Location::caller();
        WRAPS.with_borrow_mut(|sites| sites.insert(site));
    }
    if last < limit { last + 1 } else { 1 }
}

/// For tests: makes every new counter on this thread start `headroom` below its limit. Like a
/// mutant, this has no effect in a build without debug assertions.
pub fn start_near_limit(headroom: u32) {
    HEADROOM.set(Some(headroom));
}

/// For tests: the call sites at which a counter has wrapped on this thread since the last
/// call. A build without debug assertions records none.
pub fn take_wraps() -> BTreeSet<Location<'static>> {
    WRAPS.take()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_continues_at_1_after_its_limit() {
        assert_eq!([0, 1, i32::MAX - 1, i32::MAX].map(next), [1, 2, i32::MAX, 1]);
        assert_eq!(next_up_to(u32::MAX, u32::MAX), 1);
    }

    #[test]
    fn headroom_changes_only_the_first_number() {
        start_near_limit(3);
        assert_eq!([0, 1, i32::MAX].map(next), [i32::MAX - 3, 2, 1]);
    }
}
