//! Busy-waits briefly for a message in shared memory before sleeping.
//!
//! Waking a process takes several microseconds, and a response often arrives sooner. A side that
//! expects a message therefore polls for a short time. After consecutive failures it stops doing so
//! for a while, so that it wastes little CPU on a slow peer or on a machine without a free
//! processor.

use std::time::{Duration, Instant};

/// The upper limit, regardless of the configured time and the message length.
const MAX_SPIN_TIME: Duration = Duration::from_micros(100);
/// The number of consecutive failures after which busy-waiting pauses.
const MAX_FAILURES: u32 = 2;
/// The number of waits that the first pause skips. Each further pause is twice as long, because a
/// busy machine tends to stay busy.
const FIRST_PAUSE: u32 = 32;
const MAX_PAUSE: u32 = 2048;
const CHECKS_PER_CLOCK_READ: u32 = 32;

/// The default busy-wait time, which is zero on a single processor.
pub(crate) fn default_time() -> Duration {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    if processors > 1 { Duration::from_micros(25) } else { Duration::ZERO }
}

/// Adaptive busy-waiting.
#[derive(Debug)]
pub(crate) struct SpinWait {
    time: Duration,
    failures: u32,
    pause: u32,
    next_pause: u32,
}

impl SpinWait {
    pub(crate) fn new(time: Duration) -> Self {
        Self { time: time.min(MAX_SPIN_TIME), failures: 0, pause: 0, next_pause: FIRST_PAUSE }
    }

    /// Polls `ready`, and returns false if the caller should sleep instead. The time is extended by
    /// about a microsecond for each KiB of `bytes`, which the peer has to copy first.
    pub(crate) fn until(&mut self, bytes: usize, mut ready: impl FnMut() -> bool) -> bool {
        if ready() {
            return true;
        }
        if self.time.is_zero() || self.pausing() {
            return false;
        }
        let copying = Duration::from_nanos(bytes as u64);
        let time = (self.time + copying).min(MAX_SPIN_TIME);
        let start = Instant::now();
        loop {
            for _ in 0..CHECKS_PER_CLOCK_READ {
                std::hint::spin_loop();
                if ready() {
                    self.failures = 0;
                    self.next_pause = FIRST_PAUSE.max(self.next_pause / 2);
                    return true;
                }
            }
            if start.elapsed() >= time {
                break;
            }
        }
        self.failures += 1;
        if self.failures >= MAX_FAILURES {
            self.failures = 0;
            self.pause = self.next_pause;
            self.next_pause = (self.next_pause * 2).min(MAX_PAUSE);
        }
        false
    }

    fn pausing(&mut self) -> bool {
        let pausing = self.pause > 0;
        self.pause = self.pause.saturating_sub(1);
        pausing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_make_it_pause() {
        let mut spin = SpinWait::new(Duration::from_nanos(1));
        let mut checks = 0;
        for _ in 0..MAX_FAILURES + FIRST_PAUSE {
            assert!(!spin.until(0, || {
                checks += 1;
                false
            }));
        }
        assert!(checks <= MAX_FAILURES * (2 * CHECKS_PER_CLOCK_READ + 1) + FIRST_PAUSE, "{checks}");
        assert!(spin.until(0, || true));
    }

    #[test]
    fn success_is_seen_at_once() {
        let mut checks = 0;
        let third = || {
            checks += 1;
            checks == 3
        };
        assert!(SpinWait::new(MAX_SPIN_TIME).until(0, third));
    }
}
