//! Watchdog fencing: operations that wait for the target to reset itself, and the conditions under
//! which that counts as success.

use std::sync::Arc;

use pcmk_proto::fencer::ActionResult;
use pcmk_types::ExecStatus;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Operation, State};
use crate::engine::{Engine, Timer};

impl Engine {
    /// Starts the wait for the target's watchdog.
    pub(super) fn wait_for_watchdog(&mut self, now: Now, id: &Arc<str>) {
        debug_assert!(
            self.operations.get(id).is_none_or(|operation| {
                self.can_use_watchdog(operation, operation.progress.current_device())
            }),
            "[FENCE-5] the configuration must allow watchdog fencing of the target"
        );
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.state = State::Executing;
        let target = operation.target_name().to_owned();
        let (action, client) =
            (operation.current_action().to_owned(), operation.requester.label().to_owned());
        let wait_s = self.watchdog.timeout_s();
        let text =
            format!("Waiting {wait_s}s for {target} to self-fence ({action}) for client {client}");
        self.log(Level::Notice, text);
        self.request_disconnect(&target);
        let deadline = self.watchdog.wait_deadline(now, &target);
        self.timers.arm(Timer::Watchdog(Arc::clone(id)), deadline);
    }

    /// [FENCE-5] Decides, at the end of the wait, whether the target has reset itself.
    ///
    /// No device confirms a self-fencing, so success is assumed only if all of these hold:
    /// - The target is not a peer, a Corosync member (FENCE-28) or a connected remote node. Any of
    ///   these may still be feeding its watchdog.
    /// - It is known to have a watchdog (FENCE-32).
    /// - This node is quorate (FENCE-26), which proves that the target is not.
    /// - The target has been absent, and this node quorate, for all of `stonith-watchdog-timeout`.
    ///   If that began after the request, the wait is extended.
    /// - That timeout is longer than sbd's, so the watchdog has had time to fire.
    pub(in crate::engine) fn on_watchdog_timeout(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        let (target, client) =
            (operation.target_name().to_owned(), operation.requester.label().to_owned());
        let is_member = self.nodes.is_peer(&target)
            || self.watchdog.is_in_ring(&target, &self.nodes)
            || self.evidence.is_connected_remote(&target);
        let is_present = is_member && !mutant::active("FENCE-5/remove");
        let deadline = self.watchdog.extended_deadline(now, &target).filter(|_| !is_present);
        if let Some(deadline) = deadline.filter(|_| !mutant::active("FENCE-5/weaken")) {
            return self.timers.arm(Timer::Watchdog(Arc::clone(id)), deadline);
        }
        let is_wait_long_enough =
            self.settings.sbd_timeout_ms.is_none_or(|sbd| sbd < self.watchdog.timeout_ms());
        let obstacle = if is_present {
            Some("The target is still connected to the cluster, so its watchdog has not reset it")
        } else if !self.evidence.is_known_to_have_watchdog(&target) {
            Some(
                "The target is not known to have a watchdog. If it is off, confirm that with \
                 stonith_admin --confirm",
            )
        } else if self.watchdog.quorate_since().is_none() {
            Some("This node has no quorum, so the target may be quorate and still running")
        } else if !is_wait_long_enough {
            Some("stonith-watchdog-timeout must be longer than SBD_WATCHDOG_TIMEOUT")
        } else {
            None
        };
        if let Some(reason) = obstacle {
            let result = ActionResult::failed(ExecStatus::Error, reason);
            if operation.has_topology() && self.next_level(id) {
                return self.request_next_action(now, id, None);
            }
            return self.fail(now, id, result);
        }
        let text = format!("Self-fencing by {target} for {client} assumed complete | id={id}");
        self.log(Level::Notice, text);
        self.complete_self_fencing(now, id);
    }

    /// [FENCE-33] Completes the operations that wait for the watchdog of a node that has rebooted.
    pub(in crate::engine) fn on_rebooted(&mut self, now: Now, node: &str) {
        for id in self.operation_ids(|it| it.target_name().eq_ignore_ascii_case(node)) {
            if self.timers.disarm(&Timer::Watchdog(Arc::clone(&id))) {
                let text = format!("Self-fencing by {node} is complete: it has rebooted | id={id}");
                self.log(Level::Notice, text);
                self.complete_self_fencing(now, &id);
            }
        }
    }

    fn complete_self_fencing(&mut self, now: Now, id: &Arc<str>) {
        if self.operations.get(id).is_some_and(Operation::has_topology) {
            self.advance_in_level(now, id);
        } else {
            self.succeed(now, id);
        }
    }
}
