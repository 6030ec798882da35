//! [TOTEM-19] Limits the rate of joins, which every node sends to every other.

use std::time::Duration;

/// Up to this many nodes send their joins at the configured interval.
const UNPACED_NODES: u32 = 16;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct JoinPace {
    /// The time until the join is repeated.
    pub(super) interval: Duration,
    /// How long the join waits for further changes of the lists.
    pub(super) delay: Duration,
}

/// `left` is the time until the consensus timeout. Towards its end, the configured interval applies
/// again, so that a node that has been cut off has as long to return as in a small ring.
pub(super) fn pace(join_ms: u32, nodes: usize, left: Duration) -> JoinPace {
    let configured = Duration::from_millis(join_ms.into());
    let pairs = u32::try_from(nodes * nodes).unwrap_or(u32::MAX);
    let stretched = configured.saturating_mul(pairs) / UNPACED_NODES.pow(2);
    let interval = stretched.min(left / 8).max(configured);
    JoinPace { interval, delay: interval.saturating_sub(configured) / 4 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_ring_with_time_left_sends_fewer_joins() {
        let ms = |nodes, left_ms| {
            let JoinPace { interval, delay } = pace(50, nodes, Duration::from_millis(left_ms));
            (interval.as_millis(), delay.as_millis())
        };
        assert_eq!([ms(3, 9000), ms(16, 9000), ms(64, 400)], [(50, 0); 3]);
        assert_eq!([ms(32, 9000), ms(64, 9000), ms(64, 2000)], [(200, 37), (800, 187), (250, 50)]);
    }
}
