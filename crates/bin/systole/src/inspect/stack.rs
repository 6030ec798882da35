//! Threads for the scheduler, which recurses once for each member of a group or chain.

use std::thread::{Builder, scope};

use super::InspectError;

pub(crate) fn builder() -> Builder {
    Builder::new().stack_size(sansio::STACK_BYTES)
}

/// Runs `work` on a large stack, and waits for its result.
pub(crate) fn run<T: Send>(
    work: impl FnOnce() -> Result<T, InspectError> + Send,
) -> Result<T, InspectError> {
    scope(|scope| {
        let result = builder().spawn_scoped(scope, work)?.join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
