//! What this node has observed of one member since that member's last message.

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
    /// When the last of the links was refused.
    refused_at: Option<Mono>,
}

impl Evidence {
    pub(crate) fn on_probe(&mut self, now: Mono) {
        self.first_probe.get_or_insert(now);
    }

    /// A firewall on one link must not turn a short pause into a failure, so all `links` count.
    pub(crate) fn on_refusal(&mut self, now: Mono, link: u8, links: usize) {
        self.refused_links.insert(link);
        if self.refused_links.len() >= links || mutant::active("FAST-1/weaken") {
            self.refused_at.get_or_insert(now);
        }
    }

    /// Leaves out a time in which this process did not run. An answer may be waiting in its socket.
    pub(crate) fn on_own_pause(&mut self, now: Mono, pause: Duration) {
        for time in [&mut self.first_probe, &mut self.refused_at].into_iter().flatten() {
            *time = now.min(*time + pause + MARGIN);
        }
    }

    pub(crate) fn is_suspicious(&self, now: Mono) -> bool {
        self.refused_at.is_some() || self.first_probe.is_some_and(|at| at + INTERVAL <= now)
    }

    /// Evidence that has excluded no member for a token timeout shows only a broken path.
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
