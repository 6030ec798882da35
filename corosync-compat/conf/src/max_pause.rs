//! The timeouts that follow from `totem.max_pause` [CONF-24].
//!
//! A silent member is excluded after the token timeout plus the consensus timeout. Their sum exceeds
//! the pause only by what the member needs to be heard again.

/// A shorter pause would give timeouts that ordinary scheduling delays exceed.
pub(crate) const MIN_MS: u32 = 500;
/// The longest `hold`. A token timeout may have begun this long before the pause.
pub(crate) const HOLD_MS: u32 = 50;
/// The time between the pings to a peer whose knet links are all down.
pub(crate) const RECONNECT_MS: u32 = 25;
/// One default `join` interval, and some round trips.
const REJOIN_MS: u32 = 75;

/// The token timeout that leaves the usual 1.2 times as much for the consensus timeout.
pub(crate) fn token_ms(pause_ms: u32) -> u32 {
    total_ms(pause_ms) / 11 * 5
}

pub(crate) fn consensus_ms(pause_ms: u32) -> u32 {
    total_ms(pause_ms) - token_ms(pause_ms)
}

fn total_ms(pause_ms: u32) -> u32 {
    pause_ms.saturating_add(HOLD_MS + RECONNECT_MS + REJOIN_MS)
}
