//! Measures the loss of data packets on one link. A Systole peer's pong reports a *deficit*: the
//! number of data packets sent to it on the link minus the number that it has received.

use std::time::Duration;

use sansio::Mono;

/// How long a link is avoided after it has lost packets.
const QUARANTINE: Duration = Duration::from_secs(30);
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// A link is lossy if it loses this many packets, and more than one in `RATIO`.
const LOST_MIN: u32 = 3;
const RATIO: u32 = 400;
/// A sample with less loss ends after this many packets.
const SAMPLE_MAX: u32 = 4000;

#[derive(Clone, Debug, Default)]
pub(super) struct LossMeter {
    /// The peer's deficit and the number of sent packets at the start of the sample.
    baseline: Option<(u32, u32)>,
    /// The deficit in the latest pong.
    last_deficit: u32,
    lossy_until: Mono,
    logged_at: Option<Mono>,
}

/// A sample with too much loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Loss {
    pub(crate) lost: u32,
    pub(crate) sent: u32,
    pub(crate) is_to_be_logged: bool,
}

impl LossMeter {
    pub(super) fn is_lossy(&self, now: Mono) -> bool {
        now < self.lossy_until
    }

    /// Records a deficit, and returns whether any packet has been lost since the last one.
    pub(super) fn has_grown(&mut self, deficit: u32) -> bool {
        let last = std::mem::replace(&mut self.last_deficit, deficit);
        deficit.wrapping_sub(last).cast_signed() > 0
    }

    /// Discards the current sample, so that packets lost in an outage do not count as random loss.
    pub(super) fn restart(&mut self) {
        self.baseline = None;
    }

    /// [KNET-13] Updates the sample. If it shows too much loss, marks the link as lossy and returns
    /// the sample. `deficit` and `total_sent` are wrapping totals, so lost pongs do not matter.
    pub(super) fn on_deficit(&mut self, now: Mono, deficit: u32, total_sent: u32) -> Option<Loss> {
        let (first_deficit, first_sent) = *self.baseline.get_or_insert((deficit, total_sent));
        let (lost, sent) =
            (deficit.wrapping_sub(first_deficit), total_sent.wrapping_sub(first_sent));
        // More lost than sent means duplicates, or a peer that has restarted its count.
        let is_valid = lost <= sent;
        let is_lossy = is_valid && lost >= LOST_MIN && lost > sent / RATIO;
        if is_lossy || !is_valid || sent > SAMPLE_MAX {
            self.baseline = Some((deficit, total_sent));
        }
        is_lossy.then(|| {
            self.lossy_until = now + QUARANTINE;
            let is_to_be_logged = self.logged_at.is_none_or(|at| now - at >= LOG_INTERVAL);
            if is_to_be_logged {
                self.logged_at = Some(now);
            }
            Loss { lost, sent, is_to_be_logged }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_is_measured_across_the_wrap() {
        let mut meter = LossMeter::default();
        assert_eq!(meter.on_deficit(Mono(0), u32::MAX, u32::MAX - 9), None);
        assert_eq!(meter.on_deficit(Mono(0), u32::MAX, 40), None);
        let loss = Loss { lost: 5, sent: 100, is_to_be_logged: true };
        assert_eq!(meter.on_deficit(Mono(0), 4, 90), Some(loss));
    }
}
