//! [FENCE-35] An unfencing can switch one power feed on again before a fencing has switched the
//! next one off. All devices then report success, but the target has never lost power.

use std::sync::Arc;

use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Operation, State};
use crate::engine::{Engine, span};

/// A pending operation of a peer whose fencer has crashed may never end. This many of its timeouts
/// cover all its devices.
const TIMEOUTS_MAX: i64 = 10;
/// The delay of a repetition, so that fast agents do not run in a tight loop.
const PAUSE_S: i64 = 1;

impl Operation {
    fn switches_several_off(&self) -> bool {
        self.current() == "off" && self.work.devices.len() > 1
    }

    fn has_target_of(&self, other: &Self) -> bool {
        self.target().eq_ignore_ascii_case(other.target())
    }
}

impl Engine {
    /// Tells the fencings of the same target that an operation has ended, if it was an unfencing.
    pub(super) fn note_unfencing(&mut self, id: &Arc<str>) {
        let Some(unfencing) = self.operations.get(id).filter(|it| it.action == "on") else {
            return;
        };
        let all = self.operations.values();
        let overlapped = all.filter(|it| it.switches_several_off() && it.has_target_of(unfencing));
        for id in overlapped.map(|it| Arc::clone(&it.id)).collect::<Vec<_>>() {
            if let Some(operation) = self.operations.get_mut(&id) {
                operation.work.was_unfenced = !mutant::active("FENCE-35/weaken");
            }
        }
    }

    /// Begins a level again if its last device is off and an unfencing may have undone an earlier
    /// one. Returns whether it did.
    pub(super) fn repeat_if_unfenced(&mut self, now: Now, id: &Arc<str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let is_unfencing = |other: &Operation| {
            other.action == "on"
                && matches!(other.state, State::Querying | State::Executing)
                && other.has_target_of(operation)
                && self.is_there(&other.origin)
                && now.mono < other.created + span(other.timeout_s.saturating_mul(TIMEOUTS_MAX))
        };
        let is_repeated = operation.switches_several_off()
            && operation.work.at + 1 == operation.work.devices.len()
            && (operation.work.was_unfenced || self.operations.values().any(is_unfencing))
            && !mutant::active("FENCE-35/remove");
        let Some(operation) = self.operations.get_mut(id).filter(|_| is_repeated) else {
            return false;
        };
        let text = format!("Repeating 'off' targeting {} after an unfencing", operation.target());
        // A negative delay asks for no delays at all.
        if operation.delay_s == 0 {
            operation.delay_s = PAUSE_S;
        }
        let (phase, work) = (operation.work.phase, &mut operation.work);
        (work.at, work.was_unfenced) = (0, false);
        for helper in &mut work.helpers {
            let offers = helper.offers.iter_mut().filter(|(name, _)| work.devices.contains(name));
            offers.for_each(|(_, offer)| offer.used[phase.at()] = false);
        }
        self.log(Level::Notice, text);
        self.ask_peer(now, id, None);
        true
    }
}
