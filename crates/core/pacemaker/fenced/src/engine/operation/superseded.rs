//! [FENCE-37] Handles the operations that are still pending when their target has been fenced.
//!
//! The target may return at any time from then on, and run services.

use std::sync::Arc;

use pcmk_proto::fencer::{ActionResult, MANUAL_DELEGATE};
use pcmk_types::ExecStatus;
use sansio::Now;

use super::{Operation, Phase, Progress, State};
use crate::engine::Engine;

impl Operation {
    /// Whether this is a remapped reboot with a device that it has to switch on again.
    fn has_cut_power(&self) -> bool {
        let Progress { phase, device_index, .. } = self.progress;
        phase == Phase::On || phase == Phase::Off && device_index > 0
    }

    fn is_confirmation(&self) -> bool {
        self.state == State::Done && self.delegate.as_deref() == Some(MANUAL_DELEGATE)
    }
}

impl Engine {
    /// Applies a final result to the other operations for its target, or else completes a
    /// cancellation.
    pub(super) fn settle_superseded(&mut self, now: Now, id: &Arc<str>) {
        let is_cancelled = |it: &&Operation| it.result.status == Some(ExecStatus::Cancelled);
        let Some(cancelled) = self.operations.get(id).filter(is_cancelled) else {
            return self.supersede_pending(now, id);
        };
        let confirmed_at = (self.operations.values())
            .filter(|it| it.is_confirmation() && it.has_target(cancelled.target_name()))
            .map(|it| it.completed_at)
            .max();
        // Clients take the latest entry for the target's state, which must be the confirmation.
        if let Some((operation, (s, ns))) = self.operations.get_mut(id).zip(confirmed_at) {
            operation.completed_at = if ns > 0 { (s, ns - 1) } else { (s - 1, 999_999_999) };
        }
        self.cancel_commands(now, id);
    }

    /// If `id` has fenced its target, excludes the other operations for that target from merging.
    /// After a manual confirmation, their originator also cancels them, unless that would leave a
    /// power feed off.
    fn supersede_pending(&mut self, now: Now, id: &Arc<str>) {
        let has_fenced = |it: &&Operation| it.state == State::Done && !it.is_unfencing();
        let Some(done) = self.operations.get(id).filter(has_fenced) else { return };
        let is_manual = done.is_confirmation();
        let has_same_target =
            |it: &Operation| !it.is_unfencing() && it.has_target(done.target_name());
        for id in self.operation_ids(has_same_target) {
            let Some(operation) = self.operations.get_mut(&id) else { continue };
            operation.has_target_returned = true;
            if is_manual && operation.state == State::Failed {
                // Its agent can outlast the originator or a timeout.
                self.cancel_commands(now, &id);
            } else if is_manual && operation.is_pending_here() && !operation.has_cut_power() {
                let reason = "An administrator has confirmed that the target is fenced";
                self.fail(now, &id, ActionResult::failed(ExecStatus::Cancelled, reason));
            }
        }
    }
}
