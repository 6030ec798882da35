//! What a campaign wants to know: the state the daemon is in, and what woke it.

use messaging::cpg::Cluster;
use sansio::{Inspect, TimerId};

use crate::Based;
use crate::daemon::Timer;

const STATES: &[&str] = &["starting", "secondary", "resync", "primary", "leaving"];

impl Inspect for Based {
    fn states() -> &'static [&'static str] {
        STATES
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).chain(Cluster::timers()).collect()
    }

    fn state(&self) -> &'static str {
        match () {
            () if self.leaving.is_some() => "leaving",
            () if self.own.is_empty() => "starting",
            () if self.primary => "primary",
            () if self.resync > 0 => "resync",
            () => "secondary",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
