//! CLOCK_MONOTONIC, which all nodes of one machine share.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// The time since an arbitrary fixed point.
pub(super) fn now() -> Duration {
    clock_gettime(ClockId::CLOCK_MONOTONIC).map(Duration::from).unwrap_or_default()
}
