//! Messages that wait, and those under way.
//!
//! A message is under way until it comes back in the group's order. That is the
//! window: the membership daemon's own queue stays short, and whoever does not
//! get his messages back stops sending instead of filling memory.

use std::collections::VecDeque;

/// Messages under way at once.
const WINDOW: usize = 256;
/// Bytes under way at once; a longer message goes alone.
const WINDOW_BYTES: usize = 2 << 20;
/// Messages that may wait.
const WAITING_MAX: usize = 20_000;
/// Bytes that may wait.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// From here on it is said that they are many; at a quarter, no longer.
const MANY: usize = 1_000;
/// The same in bytes.
const MANY_BYTES: usize = 16 << 20;

/// See the module's header.
#[derive(Clone, Debug, Default)]
pub(crate) struct Queue {
    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    under_way: VecDeque<usize>,
    under_way_bytes: usize,
    congested: bool,
}

impl Queue {
    /// Adds a message; `false` if there is no room.
    pub(crate) fn push(&mut self, bytes: Vec<u8>) -> bool {
        let total = self.waiting_bytes + bytes.len();
        if self.waiting.len() >= WAITING_MAX || total > WAITING_BYTES_MAX {
            return false;
        }
        self.waiting_bytes = total;
        self.waiting.push_back(bytes);
        true
    }

    /// The next message to send, if the window lets it.
    pub(crate) fn next(&mut self) -> Option<Vec<u8>> {
        let len = self.waiting.front()?.len();
        let room = self.under_way.len() < WINDOW && self.under_way_bytes + len <= WINDOW_BYTES;
        if !room && !self.under_way.is_empty() {
            return None;
        }
        self.waiting_bytes -= len;
        self.waiting.pop_front()
    }

    /// A message of `len` bytes has been handed over.
    pub(crate) fn sent(&mut self, len: usize) {
        self.under_way.push_back(len);
        self.under_way_bytes += len;
    }

    /// The first of those under way has come back.
    pub(crate) fn came_back(&mut self) {
        self.under_way_bytes -= self.under_way.pop_front().unwrap_or(0);
    }

    /// Whether there are many, if that has changed.
    pub(crate) fn congestion(&mut self) -> Option<bool> {
        let many =
            |share| self.waiting.len() >= MANY / share || self.waiting_bytes >= MANY_BYTES / share;
        let now = if self.congested { many(4) } else { many(1) };
        (std::mem::replace(&mut self.congested, now) != now).then_some(now)
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn under_way(&self) -> usize {
        self.under_way.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_bounds_what_is_under_way() {
        let mut queue = Queue::default();
        for _ in 0..WINDOW + 1 {
            assert!(queue.push(vec![0; 10]));
        }
        for _ in 0..WINDOW {
            let len = queue.next().expect("room").len();
            queue.sent(len);
        }
        assert_eq!(queue.next(), None);
        queue.came_back();
        assert!(queue.next().is_some());
        assert_eq!((queue.waiting(), queue.under_way()), (0, WINDOW - 1));
    }

    #[test]
    fn a_long_message_goes_alone() {
        let mut queue = Queue::default();
        assert!(queue.push(vec![0; 10]));
        assert!(queue.push(vec![0; WINDOW_BYTES + 1]));
        assert!(queue.next().is_some());
        queue.sent(10);
        assert_eq!(queue.next(), None);
        queue.came_back();
        assert!(queue.next().is_some());
    }

    #[test]
    fn what_waits_is_bounded_and_many_is_said() {
        let mut queue = Queue::default();
        let mut said = Vec::new();
        for _ in 0..WAITING_MAX {
            assert!(queue.push(vec![0; 1]));
            said.extend(queue.congestion());
        }
        assert!(!queue.push(vec![0; 1]));
        while let Some(bytes) = queue.next() {
            queue.sent(bytes.len());
            queue.came_back();
            said.extend(queue.congestion());
        }
        assert_eq!(said, [true, false]);
        let megabyte = || vec![0; 1 << 20];
        assert_eq!((0..100).filter(|_| queue.push(megabyte())).count(), 64);
    }
}
