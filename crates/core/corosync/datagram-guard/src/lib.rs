//! Which authenticated datagrams are fresh.
//!
//! The ciphers live in the io crate `crypto`; what is decided here stands behind
//! a verified MAC: a sender's node, its *start* (a number that grows with each
//! life of the sender's process) and its *counter* (which grows with each
//! datagram). A datagram is taken once, and none of an earlier life is taken
//! after one of a later life. [`Gate`] puts that together for a receiver, with
//! counts and reports; [`Life`] and [`Stamper`] are the sender's side.
//! Requirements: docs/spec/crypto.md, CRYPT-4 to CRYPT-7. [`MUTANTS`] lists the
//! mistakes that a campaign plants.

mod filter;
mod incarnation;
mod log_limiter;
mod window;

use std::collections::BTreeMap;

use sansio::cluster::Node;
use sansio::mutant;

pub use filter::{Gate, Refusal, Why};
pub use incarnation::{Life, Stamper, start_file};
pub use log_limiter::Reports;
use window::Window;

/// The mistakes that can be planted.
pub const MUTANTS: &[&str] = &[
    "CRYPT-4/remove",
    "CRYPT-4/weaken",
    "CRYPT-5/remove",
    "CRYPT-5/weaken",
    "CRYPT-6/remove",
    "CRYPT-6/weaken",
];

/// Senders that a guard remembers; a key holder that invents node numbers
/// cannot make it grow beyond.
const MAX_SENDERS: usize = 1024;

/// What stands under the MAC beside the payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The sender's node number.
    pub sender: Node,
    /// Grows with each life of the sender.
    pub start: u64,
    /// Grows with each datagram of a life, from 1.
    pub counter: u64,
}

/// What becomes of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Not seen before: take it.
    Fresh,
    /// Seen before, or so old that nobody can tell.
    Repeated,
    /// From an earlier life of its sender than one that was heard already.
    EarlierLife,
    /// From a sender beyond the number that is remembered.
    TooManySenders,
}

/// A sender's last known life.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Sender {
    start: u64,
    window: Window,
}

impl Sender {
    fn take(&mut self, counter: u64) -> Verdict {
        if self.window.take(counter) { Verdict::Fresh } else { Verdict::Repeated }
    }
}

/// The receiver's memory of what it has taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Guard {
    senders: BTreeMap<Node, Sender>,
}

impl Guard {
    /// Remembers nothing yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Judges a datagram whose MAC has been verified, and remembers it if it is
    /// fresh [CRYPT-4] [CRYPT-5].
    pub fn admit(&mut self, stamp: Stamp) -> Verdict {
        let full = self.senders.len() >= MAX_SENDERS;
        match self.senders.get_mut(&stamp.sender) {
            None if full => Verdict::TooManySenders,
            None => self.new_life(stamp),
            Some(known) if stamp.start > known.start => self.new_life(stamp),
            Some(known) if stamp.start < known.start => {
                if mutant::active("CRYPT-5/remove") {
                    return self.new_life(stamp);
                }
                if mutant::active("CRYPT-5/weaken") && stamp.counter > known.window.highest() {
                    return known.take(stamp.counter);
                }
                Verdict::EarlierLife
            }
            Some(known) => known.take(stamp.counter),
        }
    }

    fn new_life(&mut self, stamp: Stamp) -> Verdict {
        let mut life = Sender { start: stamp.start, window: Window::default() };
        let verdict = life.take(stamp.counter);
        if verdict == Verdict::Fresh {
            self.senders.insert(stamp.sender, life);
        }
        verdict
    }

    /// Forgets nodes that are no longer configured.
    pub fn retain(&mut self, is_configured: impl Fn(Node) -> bool) {
        self.senders.retain(|node, _| is_configured(*node));
    }
}

#[cfg(test)]
mod tests {
    use sansio::Rng;

    use super::*;

    fn stamp(start: u64, counter: u64) -> Stamp {
        Stamp { sender: Node(1), start, counter }
    }

    #[test]
    fn a_datagram_is_taken_once_in_whatever_order() {
        let mut guard = Guard::new();
        let mut counters: Vec<u64> = (1..=500).collect();
        let mut rng = Rng::new(3);
        for at in (1..counters.len()).rev() {
            let other = usize::try_from(rng.below(at as u64 + 1)).unwrap();
            counters.swap(at, other);
        }
        for counter in &counters {
            assert_eq!(guard.admit(stamp(9, *counter)), Verdict::Fresh);
        }
        for counter in &counters {
            assert_eq!(guard.admit(stamp(9, *counter)), Verdict::Repeated);
        }
    }

    #[test]
    fn what_is_older_than_the_window_is_refused() {
        let mut guard = Guard::new();
        assert_eq!(guard.admit(stamp(9, 5000)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(9, 5000 - window::SIZE)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(9, 5001 - window::SIZE)), Verdict::Fresh);
    }

    #[test]
    fn a_later_life_ends_the_earlier_one() {
        let mut guard = Guard::new();
        assert_eq!(guard.admit(stamp(9, 100)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(10, 1)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(9, 101)), Verdict::EarlierLife);
        assert_eq!(guard.admit(stamp(10, 1)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(10, 2)), Verdict::Fresh);
    }

    #[test]
    fn counter_zero_is_refused_and_the_last_is_taken_once() {
        let mut guard = Guard::new();
        assert_eq!(guard.admit(stamp(1, 0)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(1, u64::MAX)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(1, u64::MAX)), Verdict::Repeated);
    }

    #[test]
    fn invented_senders_cannot_fill_the_memory() {
        let mut guard = Guard::new();
        for node in 0..1024 {
            let stamp = Stamp { sender: Node(node), start: 1, counter: 1 };
            assert_eq!(guard.admit(stamp), Verdict::Fresh);
        }
        let more = Stamp { sender: Node(5000), start: 1, counter: 1 };
        assert_eq!(guard.admit(more), Verdict::TooManySenders);
        guard.retain(|node| node.0 < 3);
        assert_eq!(guard.admit(more), Verdict::Fresh);
    }
}
