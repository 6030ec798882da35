//! Detects the end of a burst of traffic, after which the allocator holds unused memory.

use std::time::Duration;

use sansio::Mono;

const PERIOD: Duration = Duration::from_secs(1);
/// A period with more bytes than this belongs to a burst.
const QUIET_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct BurstMeter {
    period_end: Mono,
    bytes: usize,
    is_in_burst: bool,
}

impl BurstMeter {
    pub(super) fn count(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Returns true once, after the first quiet period that follows a burst.
    pub(super) fn has_ended(&mut self, now: Mono) -> bool {
        if now < self.period_end {
            return false;
        }
        self.period_end = now + PERIOD;
        let is_busy = std::mem::take(&mut self.bytes) > QUIET_BYTES;
        std::mem::replace(&mut self.is_in_burst, is_busy) && !is_busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_ends_once_after_a_quiet_period() {
        let (mut meter, mut now) = (BurstMeter::default(), Mono(1));
        let ended = [10, 2 << 20, 2 << 20, 10, 10].map(|bytes| {
            meter.count(bytes);
            now = now + PERIOD;
            meter.has_ended(now)
        });
        assert_eq!(ended, [false, false, false, true, false]);
    }
}
