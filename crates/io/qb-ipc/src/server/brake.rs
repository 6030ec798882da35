//! Slows down a client that sends faster than it reads, before its backlog gets it disconnected.
//!
//! A CPG client receives its own messages. If one of its threads sends and another reads, the
//! sender can outpace the reader. While the *brake* is applied, the client sees flow control level
//! 2, but the server still serves the requests that have already been sent.

use std::time::{Duration, Instant};

/// A braked client may send one request for this many messages that it reads. The traffic of others
/// thus cannot silence it, and the backlogs shrink even if a client floods on each of 16 nodes.
const READS_PER_REQUEST: usize = 32;

/// The brake of one connection. It is reset whenever the client's queue becomes empty.
#[derive(Debug, Default)]
pub(super) struct Brake {
    /// How many messages the client must read to make up for the requests it has sent.
    required_reads: usize,
    /// While the brake is applied: when the client last read a message.
    last_read: Option<Instant>,
    /// Whether the brake was released because the client stopped reading. Such a client probably
    /// retries its request in the thread that reads, and would otherwise wait forever.
    is_abandoned: bool,
}

impl Brake {
    pub(super) fn is_applied(&self) -> bool {
        self.last_read.is_some()
    }

    /// Counts a request that was received while messages were queued for the client.
    pub(super) fn on_request(&mut self) {
        self.required_reads += READS_PER_REQUEST;
    }

    /// Updates the brake after an attempt to empty the queue. `read` is the number of messages that
    /// left the queue.
    pub(super) fn on_flush(&mut self, read: usize, limits: BrakeLimits, now: Instant) {
        self.required_reads = self.required_reads.saturating_sub(read);
        if read == 0 && self.last_read.is_some_and(|at| now - at > limits.timeout) {
            self.is_abandoned = true;
        }
        if self.is_abandoned || self.required_reads <= limits.requests * READS_PER_REQUEST {
            self.last_read = None;
        } else if read > 0 {
            self.last_read = Some(now);
        }
    }
}

/// When a client that sends faster than it reads gets flow control level 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrakeLimits {
    /// How many requests the client may send freely while messages are queued for it.
    pub requests: usize,
    /// A client that reads nothing for this long may send again, until its queue has been empty.
    pub timeout: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: BrakeLimits = BrakeLimits { requests: 10, timeout: Duration::from_secs(1) };

    fn after_requests(count: usize) -> Brake {
        let mut brake = Brake::default();
        (0..count).for_each(|_| brake.on_request());
        brake
    }

    #[test]
    fn a_client_is_braked_until_it_has_read_enough() {
        let (mut brake, now) = (after_requests(11), Instant::now());
        let applied = [1, 0, 30, 1].map(|read| {
            brake.on_flush(read, LIMITS, now);
            brake.is_applied()
        });
        assert_eq!(applied, [true, true, true, false]);
    }

    #[test]
    fn a_client_that_sends_everything_before_it_reads_is_not_braked() {
        let mut brake = after_requests(1000);
        brake.on_flush(0, LIMITS, Instant::now());
        assert!(!brake.is_applied());
    }

    #[test]
    fn a_client_that_stops_reading_is_released_and_not_braked_again() {
        let (mut brake, start) = (after_requests(1000), Instant::now());
        let applied = [(0, 1), (900, 1), (1800, 0), (2000, 0), (2001, 1)].map(|(ms, read)| {
            brake.on_flush(read, LIMITS, start + Duration::from_millis(ms));
            brake.is_applied()
        });
        assert_eq!(applied, [true, true, true, false, false]);
    }
}
