//! Returns free memory to the kernel after large messages.
//!
//! A CIB or a transition graph needs many times its size while it is parsed, and the allocator
//! would keep those pages for good.

use std::time::Duration;

use sansio::Mono;

/// How many bytes of messages trigger a trim.
const THRESHOLD_BYTES: usize = 64 << 10;
/// How long after the trigger the trim runs. Under steady load, this is also the interval between
/// trims.
const DELAY: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct HeapTrim {
    bytes: usize,
    deadline: Option<Mono>,
}

impl HeapTrim {
    pub(crate) fn count(&mut self, now: Mono, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes >= THRESHOLD_BYTES {
            self.deadline.get_or_insert(now + DELAY);
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.deadline
    }

    pub(crate) fn run_if_due(&mut self, now: Mono) {
        if self.deadline.is_some_and(|deadline| deadline <= now) {
            *self = Self::default();
            crate::sys::trim_heap();
        }
    }
}
