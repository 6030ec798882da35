//! Remembers how the previous ring ended, for the event journal. The protocol does not use this.

use std::collections::BTreeSet;

use sansio::Mono;
use sansio::cluster::Node;

/// How the previous ring ended.
#[derive(Clone, Debug, Default)]
pub struct RingEnd {
    /// The nodes that have left without a leave message.
    pub failed: BTreeSet<Node>,
    /// When the token's last complete rotation began. Every member has forwarded it since.
    pub last_rotation: Mono,
    /// When this node gave up the ring.
    pub suspected: Mono,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RingEndTracker {
    /// The last two arrivals of a token, the earlier one first.
    arrivals: [Mono; 2],
    /// Set while the next ring is forming.
    forming: Option<RingEnd>,
    previous: RingEnd,
}

impl RingEndTracker {
    pub(crate) fn previous(&self) -> &RingEnd {
        &self.previous
    }

    pub(crate) fn on_token(&mut self, now: Mono) {
        self.arrivals = [self.arrivals[1], now];
    }

    pub(crate) fn on_gather(&mut self, now: Mono) {
        let end = RingEnd { last_rotation: self.arrivals[0], suspected: now, ..RingEnd::default() };
        self.forming.get_or_insert(end);
    }

    pub(crate) fn on_install(&mut self, failed: BTreeSet<Node>) {
        self.previous = RingEnd { failed, ..self.forming.take().unwrap_or_default() };
    }
}
