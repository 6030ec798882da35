//! [FENCE-37] Cancels the operations that a manual confirmation has made unnecessary.
//!
//! They continue until the target returns, because the confirmation may be wrong.

use std::sync::Arc;

use pcmk_proto::fencer::{ActionResult, MANUAL_DELEGATE};
use pcmk_types::ExecStatus;
use sansio::Now;

use super::{Operation, Phase};
use crate::engine::Engine;

impl Engine {
    /// If the completed operation `id` is a manual confirmation, marks the pending operations of
    /// this node that fence the same target.
    pub(super) fn note_confirmation(&mut self, id: &Arc<str>) {
        let is_manual = |it: &&Operation| it.delegate.as_deref() == Some(MANUAL_DELEGATE);
        let Some(confirmation) = self.operations.get(id).filter(is_manual) else { return };
        let target = confirmation.target_name().to_owned();
        for operation in self.operations.values_mut() {
            if operation.is_pending_here()
                && !operation.is_unfencing()
                && operation.has_target(&target)
            {
                operation.progress.is_confirmed = true;
            }
        }
    }

    /// Cancels the marked operations whose target has joined. A reboot that is switching the power
    /// on again continues.
    pub(in crate::engine) fn cancel_confirmed(&mut self, now: Now, joined: &[String]) {
        let is_obsolete = |it: &Operation| {
            it.progress.is_confirmed
                && it.progress.phase != Phase::On
                && joined.iter().any(|name| it.has_target(name))
        };
        for id in self.operation_ids(is_obsolete) {
            let reason = "The target was manually confirmed as fenced, and has since rejoined";
            self.fail(now, &id, ActionResult::failed(ExecStatus::Cancelled, reason));
        }
    }
}
