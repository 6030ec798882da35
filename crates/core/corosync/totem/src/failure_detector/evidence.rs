//! The evidence that one member has failed, which this node has collected since that member's last
//! message.

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::{Mono, mutant};

use crate::failure_detector::{INTERVAL, MARGIN};

/// How long probes must stay unanswered after a "port unreachable" on every link.
const AFTER_REFUSAL: Duration = Duration::from_millis(300);

#[derive(Clone, Debug, Default)]
pub(crate) struct Evidence {
    first_probe: Option<Mono>,
    refused_links: BTreeSet<u8>,
    /// When "port unreachable" had been received on every link.
    refused_at: Option<Mono>,
}

impl Evidence {
    pub(crate) fn on_probe(&mut self, now: Mono) {
        self.first_probe.get_or_insert(now);
    }

    /// Records an ICMP "port unreachable". It counts only when all `links` have had one, because a
    /// firewall on one link must not turn a short pause into a failure.
    pub(crate) fn on_refusal(&mut self, now: Mono, link: u8, links: usize) {
        self.refused_links.insert(link);
        if self.refused_links.len() >= links || mutant::active("FAST-1/weaken") {
            self.refused_at.get_or_insert(now);
        }
    }

    /// Discounts a time in which this process did not run. An answer may be waiting in its socket.
    pub(crate) fn on_own_pause(&mut self, now: Mono, pause: Duration) {
        for time in [&mut self.first_probe, &mut self.refused_at].into_iter().flatten() {
            *time = now.min(*time + pause + MARGIN);
        }
    }

    /// Whether a probe is overdue, or "port unreachable" has been received on every link.
    pub(crate) fn is_suspicious(&self, now: Mono) -> bool {
        self.refused_at.is_some() || self.first_probe.is_some_and(|at| at + INTERVAL <= now)
    }

    /// Whether all members should probe each other. The alarm ends a token timeout after the
    /// evidence is complete: if the member has not been excluded by then, only the path to it is
    /// broken.
    pub(crate) fn is_alarming(&self, now: Mono, token: Duration) -> bool {
        self.is_suspicious(now) && self.complete_at(token).is_none_or(|at| now < at + token)
    }

    /// [FAST-1] The time from which the member counts as failed, unless it answers.
    pub(crate) fn complete_at(&self, token: Duration) -> Option<Mono> {
        let first_probe = self.first_probe?;
        let timeout = if mutant::active("FAST-1/remove") { AFTER_REFUSAL } else { token + MARGIN };
        let after_refusal = self.refused_at.map(|at| at.max(first_probe) + AFTER_REFUSAL);
        after_refusal.into_iter().chain([first_probe + timeout]).min()
    }
}
