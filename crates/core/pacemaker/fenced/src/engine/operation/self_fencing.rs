//! Operations that wait for the target's watchdog.

use std::sync::Arc;

use pcmk_proto::fencer::Verdict;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Operation, State};
use crate::engine::{Engine, Wake};

impl Engine {
    /// Starts the wait for the target's watchdog.
    pub(super) fn wait_for_watchdog(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.state = State::Executing;
        let target = operation.target().to_owned();
        let (action, by) = (operation.current().to_owned(), operation.asker.label().to_owned());
        let wait_s = self.watchdog.timeout_s();
        let text =
            format!("Waiting {wait_s}s for {target} to self-fence ({action}) for client {by}");
        self.log(Level::Notice, text);
        self.request_disconnect(&target);
        let at = self.watchdog.ended_by(now, &target);
        self.alarms.arm(Wake::Watchdog(Arc::clone(id)), at);
    }

    /// [FENCE-5] The target has self-fenced if its watchdog timeout is shorter than the wait, and
    /// it has been absent from this node's quorate partition for the whole wait.
    pub(in crate::engine) fn watchdog_had_time(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        let (target, by) = (operation.target().to_owned(), operation.asker.label().to_owned());
        let is_member =
            self.is_there(&target) || self.is_in_ring(&target) || self.is_hosted(&target);
        let is_there = is_member && !mutant::active("FENCE-5/remove");
        let until = self.watchdog.still_until(now, &target).filter(|_| !is_there);
        if let Some(until) = until.filter(|_| !mutant::active("FENCE-5/weaken")) {
            return self.alarms.arm(Wake::Watchdog(Arc::clone(id)), until);
        }
        let shorter = self.settings.sbd_timeout_ms.is_none_or(|sbd| sbd < self.watchdog.timeout_ms);
        let why_not = if is_there {
            Some("The target is still connected to the cluster, so its watchdog has not reset it")
        } else if !self.is_known_to_have_watchdog(&target) {
            Some(
                "The target is not known to have a watchdog. If it is off, confirm that with \
                 stonith_admin --confirm",
            )
        } else if self.watchdog.majority_since().is_none() {
            Some("This node has no quorum, so the target may be quorate and still running")
        } else if !shorter {
            Some("stonith-watchdog-timeout must be longer than SBD_WATCHDOG_TIMEOUT")
        } else {
            None
        };
        if let Some(reason) = why_not {
            let verdict = Verdict::failed(pcmk_types::ExecStatus::Error, reason);
            if operation.has_topology() && self.next_level(id) {
                return self.ask_peer(now, id, None);
            }
            return self.fail(now, id, verdict);
        }
        let text = format!("Self-fencing by {target} for {by} assumed complete | id={id}");
        self.log(Level::Notice, text);
        self.complete_self_fencing(now, id);
    }

    /// Completes the operations that wait for the watchdog of a node that has booted again.
    pub(in crate::engine) fn on_rebooted(&mut self, now: Now, node: &str) {
        let concerned =
            self.operations.values().filter(|it| it.target().eq_ignore_ascii_case(node));
        for id in concerned.map(|it| Arc::clone(&it.id)).collect::<Vec<_>>() {
            if self.alarms.disarm(&Wake::Watchdog(Arc::clone(&id))) {
                let text = format!("Self-fencing by {node} is complete: it has rebooted | id={id}");
                self.log(Level::Notice, text);
                self.complete_self_fencing(now, &id);
            }
        }
    }

    fn complete_self_fencing(&mut self, now: Now, id: &Arc<str>) {
        if self.operations.get(id).is_some_and(Operation::has_topology) {
            self.device_done(now, id);
        } else {
            self.succeed(now, id);
        }
    }
}
