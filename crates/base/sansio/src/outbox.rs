//! The queue of a core's outputs.

use std::collections::VecDeque;

/// A bounded queue of outputs.
///
/// The driver drains it after each input, so the bound must cover the worst case of *one* handler.
/// Exceeding it is a bug in the core, and panics. A list whose length peers or clients control
/// needs its own limit before it is turned into outputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outbox<O> {
    queue: VecDeque<O>,
    bound: usize,
}

impl<O> Outbox<O> {
    /// Creates an outbox that holds at most `bound` outputs.
    pub fn with_bound(bound: usize) -> Self {
        Self { queue: VecDeque::new(), bound }
    }

    /// Appends an output.
    ///
    /// # Panics
    /// If the outbox is full.
    pub fn push(&mut self, output: O) {
        assert!(self.queue.len() < self.bound, "one input gave more than {} outputs", self.bound);
        self.queue.push_back(output);
    }

    /// Takes the oldest output.
    pub fn pop(&mut self) -> Option<O> {
        self.queue.pop_front()
    }

    pub fn len(&self) -> usize {
        self.queue.len()
    }

    /// Whether at least half of the bound is used. One message can cause any number of log lines,
    /// so a core drops further lines from then on, to keep room for essential outputs.
    pub fn is_half_full(&self) -> bool {
        self.queue.len() >= self.bound / 2
    }

    /// Always true when a handler starts.
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_in_first_out() {
        let mut outbox = Outbox::with_bound(2);
        outbox.push('a');
        outbox.push('b');
        assert_eq!(outbox.len(), 2);
        assert_eq!((outbox.pop(), outbox.pop(), outbox.pop()), (Some('a'), Some('b'), None));
        assert!(outbox.is_empty());
    }

    #[test]
    #[should_panic(expected = "more than 1 outputs")]
    fn the_bound_is_asserted() {
        let mut outbox = Outbox::with_bound(1);
        outbox.push(1);
        outbox.push(2);
    }
}
