//! Replay protection for authenticated datagrams.
//!
//! The I/O crate `crypto` verifies the MAC, and this crate then checks the datagram's [`Stamp`]. A
//! datagram is accepted at most once. None from an earlier *incarnation*, which is one run of the
//! sender's process, is accepted after one from a later incarnation.
//!
//! [`DatagramFilter`] is the receiver's side, and adds counters and log rate limits.
//! [`Incarnation`] and [`Stamper`] are the sender's side. The requirements are CRYPT-4 to CRYPT-7
//! in `docs/spec/crypto.md`.

mod filter;
mod incarnation;
mod log_limiter;
mod window;

use std::collections::BTreeMap;

use sansio::cluster::Node;
use sansio::mutant;

pub use filter::{DatagramFilter, RejectReason, Rejection};
pub use incarnation::{Incarnation, Stamper, StartFileError, start_file_name};
pub use log_limiter::RejectionLogLimiter;
use window::ReplayWindow;

/// The mutants that the tests must detect.
pub const MUTANTS: &[&str] = &[
    "CRYPT-4/remove",
    "CRYPT-4/weaken",
    "CRYPT-5/remove",
    "CRYPT-5/weaken",
    "CRYPT-6/remove",
    "CRYPT-6/weaken",
];

/// The most senders that are tracked, so that a key holder cannot exhaust memory with invented node
/// IDs.
const MAX_SENDERS: usize = 1024;

/// The header fields that identify a datagram. The MAC covers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    pub sender: Node,
    /// Identifies the sender's incarnation, and increases with each restart.
    pub start: u64,
    /// Numbers the datagrams of an incarnation, from 1.
    pub counter: u64,
}

/// The result of the replay check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The datagram is new, and is accepted.
    Fresh,
    /// It was accepted before, or is too old for the replay window.
    Repeated,
    /// A datagram from a later incarnation of its sender has already been accepted.
    EarlierIncarnation,
    /// Its sender is new, and the limit on tracked senders has been reached.
    TooManySenders,
}

/// The latest known incarnation of a sender.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SenderState {
    start: u64,
    window: ReplayWindow,
}

impl SenderState {
    fn accept(&mut self, counter: u64) -> Verdict {
        if self.window.accept(counter) { Verdict::Fresh } else { Verdict::Repeated }
    }
}

/// Tracks the datagrams that have been accepted from each sender.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplayGuard {
    senders: BTreeMap<Node, SenderState>,
}

impl ReplayGuard {
    pub fn new() -> Self {
        Self::default()
    }

    /// [CRYPT-4] [CRYPT-5] Checks a datagram whose MAC has been verified, and records it if it is
    /// fresh.
    pub fn admit(&mut self, stamp: Stamp) -> Verdict {
        let is_full = self.senders.len() >= MAX_SENDERS;
        match self.senders.get_mut(&stamp.sender) {
            None if is_full => Verdict::TooManySenders,
            None => self.start_incarnation(stamp),
            Some(sender) if stamp.start > sender.start => self.start_incarnation(stamp),
            Some(sender) if stamp.start < sender.start => {
                if mutant::active("CRYPT-5/remove") {
                    return self.start_incarnation(stamp);
                }
                if mutant::active("CRYPT-5/weaken") && stamp.counter > sender.window.highest() {
                    return sender.accept(stamp.counter);
                }
                Verdict::EarlierIncarnation
            }
            Some(sender) => sender.accept(stamp.counter),
        }
    }

    fn start_incarnation(&mut self, stamp: Stamp) -> Verdict {
        let mut sender = SenderState { start: stamp.start, window: ReplayWindow::default() };
        let verdict = sender.accept(stamp.counter);
        if verdict == Verdict::Fresh {
            self.senders.insert(stamp.sender, sender);
        }
        verdict
    }

    /// Removes the state of nodes that are no longer configured.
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
        let mut guard = ReplayGuard::new();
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
        let mut guard = ReplayGuard::new();
        assert_eq!(guard.admit(stamp(9, 5000)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(9, 5000 - window::SIZE)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(9, 5001 - window::SIZE)), Verdict::Fresh);
    }

    #[test]
    fn a_later_incarnation_supersedes_the_earlier_one() {
        let mut guard = ReplayGuard::new();
        assert_eq!(guard.admit(stamp(9, 100)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(10, 1)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(9, 101)), Verdict::EarlierIncarnation);
        assert_eq!(guard.admit(stamp(10, 1)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(10, 2)), Verdict::Fresh);
    }

    #[test]
    fn counter_zero_is_refused_and_the_last_is_taken_once() {
        let mut guard = ReplayGuard::new();
        assert_eq!(guard.admit(stamp(1, 0)), Verdict::Repeated);
        assert_eq!(guard.admit(stamp(1, u64::MAX)), Verdict::Fresh);
        assert_eq!(guard.admit(stamp(1, u64::MAX)), Verdict::Repeated);
    }

    #[test]
    fn invented_senders_cannot_fill_the_memory() {
        let mut guard = ReplayGuard::new();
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
