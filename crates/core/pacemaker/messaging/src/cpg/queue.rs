//! [LINK-3] The queue of outgoing messages, and the window of those in flight.
//!
//! A message is in flight until it is delivered back to its sender. The window keeps Corosync's own
//! queue short, and a daemon whose messages are not delivered stops sending instead of filling
//! memory.

use std::collections::VecDeque;

/// The limit for the messages in flight.
const WINDOW: usize = 256;
/// The limit for the bytes in flight. A longer message is sent when nothing else is in flight.
const WINDOW_BYTES: usize = 2 << 20;
/// The limit for the queued messages.
const MAX_WAITING: usize = 20_000;
/// The limit for the queued bytes.
const MAX_WAITING_BYTES: usize = 64 << 20;
/// The queue is congested from this many messages, until it has fallen to a quarter of that.
const CONGESTED_AT: usize = 1_000;
/// The same threshold in bytes.
const CONGESTED_AT_BYTES: usize = 16 << 20;

#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    /// The length of each message in flight, oldest first.
    in_flight: VecDeque<usize>,
    in_flight_bytes: usize,
    congested: bool,
}

impl Queue {
    /// Adds a message. Returns `false` if the queue is full.
    pub(super) fn push(&mut self, bytes: Vec<u8>) -> bool {
        let total = self.waiting_bytes + bytes.len();
        if self.waiting.len() >= MAX_WAITING || total > MAX_WAITING_BYTES {
            return false;
        }
        self.waiting_bytes = total;
        self.waiting.push_back(bytes);
        true
    }

    /// Takes the next message, if it fits in the window.
    pub(super) fn next(&mut self) -> Option<Vec<u8>> {
        let len = self.waiting.front()?.len();
        let fits = self.in_flight.len() < WINDOW && self.in_flight_bytes + len <= WINDOW_BYTES;
        if !fits && !self.in_flight.is_empty() {
            return None;
        }
        self.waiting_bytes -= len;
        self.waiting.pop_front()
    }

    /// Records that a message of `len` bytes has been sent to Corosync.
    pub(super) fn sent(&mut self, len: usize) {
        self.in_flight.push_back(len);
        self.in_flight_bytes += len;
    }

    /// Records the delivery of the oldest message in flight.
    pub(super) fn on_delivered(&mut self) {
        self.in_flight_bytes -= self.in_flight.pop_front().unwrap_or(0);
        debug_assert!(self.in_flight_bytes == 0 || !self.in_flight.is_empty());
    }

    /// Returns whether the queue is congested, but only if that has changed.
    pub(super) fn congestion(&mut self) -> Option<bool> {
        let exceeds = |divisor| {
            self.waiting.len() >= CONGESTED_AT / divisor
                || self.waiting_bytes >= CONGESTED_AT_BYTES / divisor
        };
        let is_congested = if self.congested { exceeds(4) } else { exceeds(1) };
        (std::mem::replace(&mut self.congested, is_congested) != is_congested)
            .then_some(is_congested)
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn in_flight(&self) -> usize {
        self.in_flight.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_bounds_the_messages_in_flight() {
        let mut queue = Queue::default();
        for _ in 0..WINDOW + 1 {
            assert!(queue.push(vec![0; 10]));
        }
        for _ in 0..WINDOW {
            let len = queue.next().expect("room").len();
            queue.sent(len);
        }
        assert_eq!(queue.next(), None);
        queue.on_delivered();
        assert!(queue.next().is_some());
        assert_eq!((queue.waiting(), queue.in_flight()), (0, WINDOW - 1));
    }

    #[test]
    fn a_long_message_goes_alone() {
        let mut queue = Queue::default();
        assert!(queue.push(vec![0; 10]));
        assert!(queue.push(vec![0; WINDOW_BYTES + 1]));
        assert!(queue.next().is_some());
        queue.sent(10);
        assert_eq!(queue.next(), None);
        queue.on_delivered();
        assert!(queue.next().is_some());
    }

    #[test]
    fn the_queue_is_bounded_and_reports_congestion() {
        let mut queue = Queue::default();
        let mut changes = Vec::new();
        for _ in 0..MAX_WAITING {
            assert!(queue.push(vec![0; 1]));
            changes.extend(queue.congestion());
        }
        assert!(!queue.push(vec![0; 1]));
        while let Some(bytes) = queue.next() {
            queue.sent(bytes.len());
            queue.on_delivered();
            changes.extend(queue.congestion());
        }
        assert_eq!(changes, [true, false]);
        let megabyte = || vec![0; 1 << 20];
        assert_eq!((0..100).filter(|_| queue.push(megabyte())).count(), 64);
    }
}
