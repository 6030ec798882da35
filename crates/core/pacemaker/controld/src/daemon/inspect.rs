//! The controller's state and last timer, for the simulator's coverage.

use messaging::cpg::Cluster;
use sansio::{Inspect, TimerId};

use super::Controller;
use crate::runtime::Timer;

const STATES: &[&str] = &[
    "S_STARTING",
    "S_PENDING",
    "S_ELECTION",
    "S_NOT_DC",
    "S_INTEGRATION",
    "S_FINALIZE_JOIN",
    "S_POLICY_ENGINE",
    "S_TRANSITION_ENGINE",
    "S_IDLE",
    "S_STOPPING",
];

impl Inspect for Controller {
    fn states() -> &'static [&'static str] {
        STATES
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).chain(Cluster::timers()).collect()
    }

    fn state(&self) -> &'static str {
        self.fsm.state().name()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
