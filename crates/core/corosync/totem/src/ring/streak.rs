//! [TOTEM-16] Recognizes a node that sends one message after another while no other node sends.

use std::time::Duration;

use sansio::Mono;

/// So many such visits of the token make a streak.
const VISITS: u32 = 4;
/// A longer time without a message ends it.
const GAP: Duration = Duration::from_millis(2);

#[derive(Clone, Debug, Default)]
pub(super) struct SendingStreak {
    visits: u32,
    last_seq: u32,
    last_at: Mono,
}

impl SendingStreak {
    /// Notes that this node has moved the token's sequence. Returns whether that continues a streak.
    pub(super) fn on_sent(&mut self, now: Mono, from: u32, to: u32) -> bool {
        if from == to {
            return false;
        }
        let continues =
            from == self.last_seq && to == from.wrapping_add(1) && now < self.last_at + GAP;
        let visits = if continues { self.visits.saturating_add(1) } else { 0 };
        *self = Self { visits, last_seq: to, last_at: now };
        visits >= VISITS
    }

    pub(super) fn end(&mut self) {
        self.visits = 0;
    }
}
