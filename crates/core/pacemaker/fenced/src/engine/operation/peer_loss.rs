//! Continues or fails the operations that depend on a peer whose fencer has left (FENCE-21).

use std::sync::Arc;

use pcmk_proto::fencer::ActionResult;
use pcmk_types::ExecStatus;
use sansio::Now;
use sansio::edge::Level;

use super::{Operation, State};
use crate::engine::{Engine, Timer, targeting, timestamp};

impl Engine {
    /// Handles the loss of a peer's fencer in each role that it may have had: as the receiver of a
    /// relayed request, as a delegate, and as an originator.
    pub(in crate::engine) fn on_peer_lost(&mut self, now: Now, name: &str) {
        let is_lost = |peer: &str| peer.eq_ignore_ascii_case(name);

        let was_relayed =
            |operation: &Operation| !operation.state.is_complete() && operation.is_relayed_to(name);
        for id in self.operation_ids(was_relayed) {
            let reason = format!("{name} left the cluster while handling the forwarded request");
            self.fail(now, &id, ActionResult::failed(ExecStatus::Error, reason));
        }

        let was_delegated = |operation: &Operation| {
            operation.is_coordinated_here
                && operation.state == State::Executing
                && operation.progress.awaited_delegate.as_deref().is_some_and(is_lost)
        };
        for id in self.operation_ids(was_delegated) {
            self.on_delegate_lost(now, &id, name);
        }

        let is_orphaned = |operation: &Operation| {
            !operation.is_coordinated_here
                && operation.state.is_active()
                && is_lost(&operation.originator)
                // If the originator is the target, its delegate broadcasts the result.
                && !is_lost(operation.target_name())
        };
        for id in self.operation_ids(is_orphaned) {
            self.fail_orphan(now, &id, name);
        }
    }

    /// Marks an operation whose originator has left as failed. There is no broadcast, because
    /// every node sees the loss itself.
    fn fail_orphan(&mut self, now: Now, id: &Arc<str>, name: &str) {
        let Some(orphan) = self.operations.get_mut(id) else { return };
        orphan.state = State::Failed;
        let reason = format!("Its originator {name} was lost before it reported a result");
        orphan.result = ActionResult::failed(ExecStatus::Error, &reason);
        orphan.completed_at = timestamp(now);
        let text = format!(
            "Failing action '{}'{} originating from client {}@{name}: Originator is dead | id={}",
            orphan.action,
            targeting(orphan.target.as_deref()),
            orphan.requester.label(),
            orphan.short_id()
        );
        let duplicates = std::mem::take(&mut orphan.duplicates);
        self.log(Level::Notice, text);
        for duplicate in duplicates {
            self.resume_duplicate(now, &duplicate);
        }
    }

    /// Merges a duplicate of an orphaned operation with another operation, or else executes it.
    fn resume_duplicate(&mut self, now: Now, id: &Arc<str>) {
        self.timers.disarm(&Timer::Total(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.state != State::Duplicate {
            return;
        }
        (operation.state, operation.total_timeout_s) = (State::Querying, 0);
        if !operation.is_coordinated_here {
            return;
        }
        if self.merge_if_duplicate(now, id) {
            self.limit_wait_for_original(now, id);
        } else {
            self.execute_separately(now, id);
        }
    }
}
