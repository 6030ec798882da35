//! [FENCE-35] Repeats a topology level if an unfencing of the same target overlaps it.
//!
//! An unfencing can switch one power feed on again before a fencing has switched the next one off.
//! All devices then report success, but the target has never lost power.

use std::sync::Arc;

use sansio::edge::Level;
use sansio::{Now, mutant};

use super::Operation;
use crate::engine::{Engine, duration_s};

/// A pending unfencing is ignored once it is older than this many times its per-device timeout,
/// which is enough for all its devices. It may never complete if its originator's fencer has
/// crashed.
const STALE_TIMEOUT_FACTOR: i64 = 10;
/// The delay of a repetition, so that fast agents do not run in a tight loop.
const REPEAT_DELAY_S: i64 = 1;

impl Operation {
    fn switches_several_off(&self) -> bool {
        self.current_action() == "off" && self.progress.devices.len() > 1
    }

    fn has_same_target(&self, other: &Self) -> bool {
        self.target_name().eq_ignore_ascii_case(other.target_name())
    }
}

impl Engine {
    /// If an operation that has completed is an unfencing, marks the operations that are switching
    /// its target off with several devices.
    pub(super) fn note_unfencing(&mut self, id: &Arc<str>) {
        let Some(unfencing) = self.operations.get(id).filter(|it| it.is_unfencing()) else {
            return;
        };
        for id in
            self.operation_ids(|it| it.switches_several_off() && it.has_same_target(unfencing))
        {
            if let Some(operation) = self.operations.get_mut(&id) {
                operation.progress.was_unfenced = !mutant::active("FENCE-35/weaken");
            }
        }
    }

    /// [FENCE-35] Restarts a level after its last `off` if an unfencing of the target has completed
    /// during the level or is still pending. Returns whether it did.
    ///
    /// The unfencing may have switched an earlier power feed on again, so the level's success would
    /// not prove that the target has lost power.
    pub(super) fn repeat_if_unfenced(&mut self, now: Now, id: &Arc<str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let is_unfencing = |other: &Operation| {
            other.is_unfencing()
                && other.state.is_active()
                && other.has_same_target(operation)
                && self.nodes.is_peer(&other.originator)
                && now.mono
                    < other.created
                        + duration_s(other.timeout_s.saturating_mul(STALE_TIMEOUT_FACTOR))
        };
        let is_repeated = operation.switches_several_off()
            && operation.progress.device_index + 1 == operation.progress.devices.len()
            && (operation.progress.was_unfenced || self.operations.values().any(is_unfencing))
            && !mutant::active("FENCE-35/remove");
        let Some(operation) = self.operations.get_mut(id).filter(|_| is_repeated) else {
            return false;
        };
        let text =
            format!("Repeating 'off' targeting {} after an unfencing", operation.target_name());
        // A negative delay disables all delays, so it stays as it is.
        if operation.delay_s == 0 {
            operation.delay_s = REPEAT_DELAY_S;
        }
        let (phase, progress) = (operation.progress.phase, &mut operation.progress);
        (progress.device_index, progress.was_unfenced) = (0, false);
        for peer in &mut progress.capable_peers {
            let offers = peer.offers.iter_mut().filter(|(name, _)| progress.devices.contains(name));
            offers.for_each(|(_, offer)| offer.executed[phase.index()] = false);
        }
        self.log(Level::Notice, text);
        self.request_next_action(now, id, None);
        true
    }
}
