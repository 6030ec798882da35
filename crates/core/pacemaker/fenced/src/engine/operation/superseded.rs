//! [FENCE-37] Handles the operations that are still pending when their target has been fenced.
//!
//! The target may return at any time from then on, and run services.

use std::sync::Arc;

use pcmk_proto::fencer::{ActionResult, MANUAL_DELEGATE};
use pcmk_types::ExecStatus;
use sansio::Now;

use super::{Operation, Phase, State};
use crate::engine::Engine;

impl Engine {
    /// If `id` has fenced its target, excludes the other operations for that target from merging.
    /// After a manual confirmation, their originator also cancels them, unless a reboot is already
    /// switching the power on again.
    pub(super) fn supersede_pending(&mut self, now: Now, id: &Arc<str>) {
        let has_fenced = |it: &&Operation| it.state == State::Done && !it.is_unfencing();
        let Some(done) = self.operations.get(id).filter(has_fenced) else { return };
        let is_manual = done.delegate.as_deref() == Some(MANUAL_DELEGATE);
        let has_same_target =
            |it: &Operation| !it.is_unfencing() && it.has_target(done.target_name());
        for id in self.operation_ids(has_same_target) {
            let Some(operation) = self.operations.get_mut(&id) else { continue };
            operation.has_target_returned = true;
            if is_manual && operation.state == State::Failed {
                // Its agent can outlast the originator or a timeout.
                self.cancel_commands(now, &id);
            } else if is_manual
                && operation.is_pending_here()
                && operation.progress.phase != Phase::On
            {
                let reason = "An administrator has confirmed that the target is fenced";
                self.fail(now, &id, ActionResult::failed(ExecStatus::Cancelled, reason));
            }
        }
    }
}
