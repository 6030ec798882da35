//! The timeouts and limits of the protocol, which the `totem` section of corosync.conf sets.
//!
//! Their defaults, their minimums and the formulas that derive one from another are defined here,
//! and the option table of `corosync-conf` refers to them. All of them are upstream's, including
//! the rounding, so that all nodes of a mixed ring detect a lost token at the same time [CONF-7].

use std::time::Duration;

/// The protocol's timeouts and limits. corosync.conf(5) describes the option behind each field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long the token may be absent before it is considered lost. This includes
    /// `token_coefficient`.
    pub token_ms: u32,
    /// The percentage of `token_ms` after which a late token is logged. 0 disables the warning.
    pub token_warning_percent: u32,
    /// How long a node waits for evidence that its token has arrived before it sends it again.
    pub token_retransmit_ms: u32,
    /// How long the representative holds the token of an idle ring.
    pub hold_ms: u32,
    /// How many retransmissions of the token fit into `token_ms` by default.
    pub retransmits_before_loss: u32,
    /// The interval between the join messages of a node in the gather state.
    pub join_ms: u32,
    /// The longest random delay before a join is sent, which avoids bursts in large rings.
    pub send_join_ms: u32,
    /// How long the nodes may take to agree on a membership.
    pub consensus_ms: u32,
    /// How long a ring may be idle before it sends a message to detect other rings.
    pub merge_ms: u32,
    /// The interval at which the daemon checks its network interface. The ring does not use it.
    pub downcheck_ms: u32,
    /// How many token rotations a node may fail to receive messages before it leaves the ring.
    pub fail_recv_const: u32,
    /// How many token rotations without a message make the representative hold the token.
    pub seqno_unchanged_const: u32,
    /// How many messages all nodes together may send in one rotation.
    pub window_size: u32,
    /// How many messages one node may send in one rotation.
    pub max_messages: u32,
    /// How many rotations a message must be missing before its retransmission is requested.
    pub miss_count_const: u32,
    /// How many heartbeats may be missed. 0 disables the heartbeat.
    pub heartbeat_failures_allowed: u32,
    /// The network delay that is added to the heartbeat timeout.
    pub max_network_delay_ms: u32,
    /// Whether a retransmission request keeps the representative from holding the token.
    pub cancel_token_hold_on_retransmit: bool,
}

/// The kernel tick that upstream assumes.
const TICK_MS: u32 = 10;
/// Flow control keeps up to two windows of the sort queue free. This limit leaves the other half of
/// the queue for messages that have not been released.
const MAX_WINDOW_SIZE: u32 = 4096;

impl Default for Timing {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl Timing {
    /// The defaults for a ring of up to two nodes.
    pub const DEFAULT: Self = Self::of_token(3000);
    /// What each node after the second adds to the token timeout by default.
    pub const DEFAULT_TOKEN_COEFFICIENT_MS: u32 = 650;
    /// The minimum of every timeout except `hold`.
    pub const MIN_TIMEOUT_MS: u32 = 3 * TICK_MS;
    /// The hold time that results from the shortest retransmit timeout.
    pub const MIN_HOLD_MS: u32 = Self::default_hold_ms(Self::MIN_TIMEOUT_MS);

    /// The defaults for a token timeout of `token_ms`.
    pub const fn of_token(token_ms: u32) -> Self {
        let retransmits_before_loss = 4;
        let token_retransmit_ms = Self::default_retransmit_ms(token_ms, retransmits_before_loss);
        Self {
            token_ms,
            token_warning_percent: 75,
            token_retransmit_ms,
            hold_ms: Self::default_hold_ms(token_retransmit_ms),
            retransmits_before_loss,
            join_ms: 50,
            send_join_ms: 0,
            consensus_ms: Self::default_consensus_ms(token_ms),
            merge_ms: 200,
            downcheck_ms: 1000,
            fail_recv_const: 2500,
            seqno_unchanged_const: 30,
            window_size: 50,
            max_messages: 17,
            miss_count_const: 5,
            heartbeat_failures_allowed: 0,
            max_network_delay_ms: 50,
            cancel_token_hold_on_retransmit: false,
        }
    }

    /// The token timeout of a cluster of `nodes` nodes. It wraps on overflow, as upstream's does.
    pub const fn scaled_token_ms(token_ms: u32, coefficient_ms: u32, nodes: u32) -> u32 {
        token_ms.wrapping_add(nodes.saturating_sub(2).wrapping_mul(coefficient_ms))
    }

    pub const fn default_retransmit_ms(token_ms: u32, retransmits_before_loss: u32) -> u32 {
        cast_like_c(token_ms as f64 / (retransmits_before_loss as f64 + 0.2))
    }

    pub const fn default_hold_ms(token_retransmit_ms: u32) -> u32 {
        cast_like_c(token_retransmit_ms as f64 * 0.8 - TICK_MS as f64)
    }

    /// 1.2 times the token timeout. Upstream rounds the product to single precision.
    #[allow(clippy::cast_possible_truncation)]
    pub const fn default_consensus_ms(token_ms: u32) -> u32 {
        cast_like_c((1.2 * token_ms as f64) as f32 as f64)
    }

    /// [TOTEM-12] The `window_size` that flow control uses.
    pub fn effective_window_size(&self) -> u32 {
        self.window_size.min(MAX_WINDOW_SIZE)
    }

    /// The heartbeat timeout, which detects the loss of a circulating token early. `None` if the
    /// heartbeat is disabled, or would not expire before the token timeout.
    pub(crate) fn heartbeat(&self) -> Option<Duration> {
        if self.heartbeat_failures_allowed == 0 {
            return None;
        }
        let timeout_ms = u64::from(self.heartbeat_failures_allowed)
            * u64::from(self.token_retransmit_ms)
            + u64::from(self.max_network_delay_ms);
        (timeout_ms < u64::from(self.token_ms)).then(|| Duration::from_millis(timeout_ms))
    }

    /// How long the token may be absent before a warning is logged. `None` if that is disabled.
    pub(crate) fn warning(&self) -> Option<Duration> {
        let delay_ms = u64::from(self.token_warning_percent) * u64::from(self.token_ms) / 100;
        (delay_ms > 0).then(|| Duration::from_millis(delay_ms))
    }
}

/// Converts as C does on x86 when it casts to `int` and stores the result in an `unsigned`: a
/// negative value becomes a large one, and a value out of range becomes `0x8000_0000`.
#[allow(clippy::cast_possible_truncation)]
const fn cast_like_c(value: f64) -> u32 {
    let fits = value > i32::MIN as f64 - 1.0 && value < i32::MAX as f64 + 1.0;
    let truncated = if fits { value as i32 } else { i32::MIN };
    truncated.cast_unsigned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn computed_defaults_are_the_reference_s() {
        let timing = Timing::of_token(1000);
        let computed = (timing.token_retransmit_ms, timing.hold_ms, timing.consensus_ms);
        assert_eq!(computed, (238, 180, 1200));
        assert_eq!(Timing::default().consensus_ms, 3600);
        assert_eq!(Timing::MIN_HOLD_MS, 14);
    }

    #[test]
    fn a_heartbeat_longer_than_the_token_is_off() {
        let mut timing = Timing::of_token(1000);
        assert_eq!(timing.heartbeat(), None);
        timing.heartbeat_failures_allowed = 2;
        assert_eq!(timing.heartbeat(), Some(Duration::from_millis(526)));
        timing.heartbeat_failures_allowed = 5;
        assert_eq!(timing.heartbeat(), None);
    }
}
