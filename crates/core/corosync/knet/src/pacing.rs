//! Chooses how large the local node's messages should be.

use std::time::Duration;

use sansio::Mono;

/// A message that fits into one Ethernet frame.
const SMALLEST: usize = 1300;
/// The size limit after packet loss. It is four packets, so 1% packet loss affects 4% of the
/// messages.
const UNDER_LOSS: usize = 5500;
const LARGEST: usize = 32 << 10;
/// The least time between two changes, so that the effect of one can be seen.
const STEP_INTERVAL: Duration = Duration::from_millis(100);
/// How long the size does not grow after congestion.
const RECOVERY: Duration = Duration::from_secs(2);
/// Queueing delays below and above which the size grows and shrinks.
const SHORT_DELAY: Duration = Duration::from_millis(25);
const LONG_DELAY: Duration = Duration::from_millis(100);

/// [KNET-14] Adapts the advised message size to the network. Totem counts its window in messages,
/// and retransmits a whole message for one lost packet. Large messages are cheap on a good network,
/// but on a slow one the token times out while it is queued behind them.
#[derive(Clone, Debug)]
pub(crate) struct Pacing {
    size: usize,
    changed_at: Mono,
    grows_from: Mono,
    /// Whether a message has exceeded half the size since the last change.
    is_used: bool,
}

impl Default for Pacing {
    fn default() -> Self {
        Self { size: UNDER_LOSS, changed_at: Mono(0), grows_from: Mono(0), is_used: false }
    }
}

impl Pacing {
    pub(crate) fn size(&self) -> usize {
        self.size
    }

    pub(crate) fn on_message(&mut self, len: usize) {
        self.is_used |= len > self.size / 2;
    }

    /// Grows or shrinks the size according to `delay`, the time by which a ping's round trip
    /// exceeded that of the idle link.
    pub(crate) fn on_queueing_delay(&mut self, now: Mono, delay: Duration) {
        if delay > LONG_DELAY {
            self.on_congestion(now);
        } else if delay < SHORT_DELAY && self.is_used && now >= self.grows_from {
            self.change(now, (self.size * 2).min(LARGEST));
        }
    }

    pub(crate) fn on_congestion(&mut self, now: Mono) {
        self.grows_from = now + RECOVERY;
        self.change(now, (self.size / 4).max(SMALLEST));
    }

    /// Caps the size at [`UNDER_LOSS`] and stops it from growing for `duration`. This follows
    /// packet loss, and the appearance of a peer whose link has not carried load yet.
    pub(crate) fn cap_size(&mut self, now: Mono, duration: Duration) {
        self.grows_from = self.grows_from.max(now + duration);
        self.size = self.size.min(UNDER_LOSS);
    }

    fn change(&mut self, now: Mono, size: usize) {
        if now - self.changed_at >= STEP_INTERVAL {
            (self.size, self.changed_at, self.is_used) = (size, now, false);
        }
    }
}
