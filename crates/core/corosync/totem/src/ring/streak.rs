//! [TOTEM-16] Detects a *streak*: this node sends one message after another while no other node
//! sends.

use std::time::Duration;

use sansio::Mono;

/// The number of consecutive single messages, after the first, that make a streak.
const MIN_VISITS: u32 = 4;
/// A streak ends after this time without a message.
const MAX_GAP: Duration = Duration::from_millis(2);

#[derive(Clone, Debug, Default)]
pub(super) struct SendingStreak {
    visits: u32,
    last_seq: u32,
    last_at: Mono,
}

impl SendingStreak {
    /// Records that this node has advanced the token's `seq` from `from` to `to`. Returns whether a
    /// streak is in progress.
    pub(super) fn on_sent(&mut self, now: Mono, from: u32, to: u32) -> bool {
        if from == to {
            return false;
        }
        // `from` equals `last_seq` only if no other node has sent since this node's last message.
        let continues =
            from == self.last_seq && to == from.wrapping_add(1) && now < self.last_at + MAX_GAP;
        let visits = if continues { self.visits.saturating_add(1) } else { 0 };
        *self = Self { visits, last_seq: to, last_at: now };
        visits >= MIN_VISITS
    }

    pub(super) fn end(&mut self) {
        self.visits = 0;
    }
}
