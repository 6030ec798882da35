//! The names of the engine's states and timers, with which the simulator measures its coverage.

use super::operation::State;
use super::{Engine, Timer};

impl Timer {
    /// The timer's name in [`Engine::TIMERS`].
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Delay(_) => "delay",
            Self::Retry(_) => "retry",
            Self::MetadataRetry(_) => "agent",
            Self::Query(_) => "query",
            Self::Delegate(_) => "peer",
            Self::Watchdog(_) => "watchdog",
            Self::Total(_) => "total",
            Self::FirstConfig => "first",
        }
    }
}

impl Engine {
    /// Every state that an operation can be in.
    pub const OPERATION_STATES: [&'static str; 5] =
        ["querying", "executing", "completed", "duplicate", "failed"];

    /// Every kind of timer.
    pub const TIMERS: [&'static str; 8] =
        ["delay", "retry", "agent", "query", "peer", "watchdog", "total", "first"];

    /// The distinct states of the operations that this node knows.
    pub fn operation_states(&self) -> impl Iterator<Item = &'static str> {
        let all = [State::Querying, State::Executing, State::Done, State::Duplicate, State::Failed];
        let is_present = |state: &State| self.operations.values().any(|o| o.state == *state);
        all.into_iter().filter(is_present).map(State::name)
    }

    /// The kind of timer that the latest call of [`Engine::handle_timeout`] handled.
    pub fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
