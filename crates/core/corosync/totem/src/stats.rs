//! The statistics that cmap shows as `stats.srp.*`.

use std::collections::VecDeque;

use sansio::Mono;

/// The number of token visits over which the averages are computed.
const MAX_VISITS: usize = 100;
/// More consecutive failed GATHER rounds than this suggest a network fault.
const MAX_CONTINUOUS_GATHERS: u32 = 3;

macro_rules! counters {
    ($($(#[$meta:meta])* $name:ident),+ $(,)?) => {
        /// The counters since the start. The fields have the names of their cmap keys.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct Stats {
            $($(#[$meta])* pub $name: u64,)+
            /// The number of consecutive GATHER rounds that ended without a commit token.
            pub continuous_gather: u32,
            visits: VecDeque<TokenVisit>,
        }

        impl Stats {
            /// Every counter with its name.
            pub fn counters(&self) -> Vec<(&'static str, u64)> {
                vec![$((stringify!($name), self.$name)),+]
            }
        }
    };
}

counters! {
    /// Tokens sent.
    orf_token_tx,
    /// Tokens received.
    orf_token_rx,
    /// Merge detect messages sent.
    memb_merge_detect_tx,
    /// Merge detect messages received.
    memb_merge_detect_rx,
    /// Joins sent.
    memb_join_tx,
    /// Joins received.
    memb_join_rx,
    /// Ordered messages sent.
    mcast_tx,
    /// Ordered messages retransmitted.
    mcast_retx,
    /// Ordered messages received.
    mcast_rx,
    /// Commit tokens sent.
    memb_commit_token_tx,
    /// Commit tokens received.
    memb_commit_token_rx,
    /// Hold cancel messages sent.
    token_hold_cancel_tx,
    /// Hold cancel messages received.
    token_hold_cancel_rx,
    /// Rings installed.
    operational_entered,
    /// Tokens lost in OPERATIONAL.
    operational_token_lost,
    /// Times that GATHER was entered or restarted.
    gather_entered,
    /// Times that no commit token followed a consensus.
    gather_token_lost,
    /// Times that COMMIT was entered.
    commit_entered,
    /// Tokens lost in COMMIT.
    commit_token_lost,
    /// Times that RECOVERY was entered.
    recovery_entered,
    /// Times that RECOVERY was abandoned, because of a lost token or a join.
    recovery_token_lost,
    /// Timeouts in GATHER, while waiting for consensus or for the commit token.
    consensus_timeouts,
    /// Messages dropped because they were malformed, invalid, stale or from another ring.
    rx_msg_dropped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TokenVisit {
    received: Mono,
    sent: Option<Mono>,
    backlog: u32,
}

/// Averages over the last visits of the token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TokenAverages {
    /// `mtt_rx_token`: mean time between two visits, in milliseconds.
    pub mtt_rx_token_ms: u64,
    /// `avg_token_workload`: mean time that the token stayed at this node, in milliseconds.
    pub avg_token_workload_ms: u64,
    /// `avg_backlog_calc`: mean number of frames that were waiting when the token arrived.
    pub avg_backlog_calc: u64,
}

impl Stats {
    /// Whether GATHER has failed so often that a firewall is the likely cause
    /// (`firewall_enabled_or_nic_failure`).
    pub fn is_firewall_likely(&self) -> bool {
        self.continuous_gather > MAX_CONTINUOUS_GATHERS
    }

    /// When the token last arrived (for `time_since_token_last_received`).
    pub fn token_received_at(&self) -> Option<Mono> {
        self.visits.back().map(|visit| visit.received)
    }

    pub fn averages(&self) -> TokenAverages {
        let pairs = self.visits.iter().zip(self.visits.iter().skip(1));
        let mut sums = TokenAverages::default();
        let mut count = 0;
        let ms = |from: Mono, to: Mono| u64::try_from((to - from).as_millis()).unwrap_or(u64::MAX);
        for (earlier, visit) in pairs {
            sums.mtt_rx_token_ms += ms(earlier.received, visit.received);
            sums.avg_token_workload_ms += visit.sent.map_or(0, |sent| ms(visit.received, sent));
            sums.avg_backlog_calc += u64::from(visit.backlog);
            count += 1;
        }
        let mean = |sum: u64| sum / u64::max(count, 1);
        TokenAverages {
            mtt_rx_token_ms: mean(sums.mtt_rx_token_ms),
            avg_token_workload_ms: mean(sums.avg_token_workload_ms),
            avg_backlog_calc: mean(sums.avg_backlog_calc),
        }
    }

    pub(crate) fn token_received(&mut self, now: Mono, backlog: u32) {
        if self.visits.len() == MAX_VISITS {
            self.visits.pop_front();
        }
        self.visits.push_back(TokenVisit { received: now, sent: None, backlog });
    }

    pub(crate) fn token_sent(&mut self, now: Mono) {
        self.orf_token_tx += 1;
        if let Some(visit) = self.visits.back_mut() {
            visit.sent = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn averages_are_over_the_last_visits() {
        let mut stats = Stats::default();
        assert_eq!(stats.averages(), TokenAverages::default());
        for visit in 0..200 {
            stats.token_received(Mono(visit * 10_000_000), 4);
            stats.token_sent(Mono(visit * 10_000_000 + 3_000_000));
        }
        let expected =
            TokenAverages { mtt_rx_token_ms: 10, avg_token_workload_ms: 3, avg_backlog_calc: 4 };
        assert_eq!(stats.averages(), expected);
        assert_eq!(stats.orf_token_tx, 200);
        assert!(stats.counters().contains(&("orf_token_tx", 200)));
    }
}
