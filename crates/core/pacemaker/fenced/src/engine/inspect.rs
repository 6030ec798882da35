//! What a campaign can see of an engine.

use super::operation::State;
use super::{Engine, Wake};

impl Wake {
    /// As [`Engine::TIMERS`] has it.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Delay(_) => "delay",
            Self::Retry(_) => "retry",
            Self::Agent(_) => "agent",
            Self::Query(_) => "query",
            Self::Peer(_) => "peer",
            Self::Watchdog(_) => "watchdog",
            Self::Total(_) => "total",
            Self::First => "first",
        }
    }
}

impl Engine {
    /// Every state that an operation can be in.
    pub const OPERATION_STATES: [&'static str; 5] =
        ["querying", "executing", "completed", "duplicate", "failed"];

    /// What deadlines are for.
    pub const TIMERS: [&'static str; 8] =
        ["delay", "retry", "agent", "query", "peer", "watchdog", "total", "first"];

    /// The states in which operations are now, each once.
    pub fn operation_states(&self) -> impl Iterator<Item = &'static str> {
        let all = [State::Querying, State::Executing, State::Done, State::Duplicate, State::Failed];
        let is_there = |state: &State| self.operations.values().any(|o| o.state == *state);
        all.into_iter().filter(is_there).map(State::name)
    }

    /// What the deadline was for that [`Engine::handle_timeout`] handled last.
    pub fn last_timer(&self) -> Option<&'static str> {
        self.fired
    }
}
