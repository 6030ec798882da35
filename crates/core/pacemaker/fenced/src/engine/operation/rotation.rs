//! [FENCE-36] Gives a repeated request to another delegate than the one that has failed.
//!
//! An operation does not try another peer after an agent's timeout, or within a topology level. An
//! agent may fail on one node only, as when that node cannot reach the device.

use std::collections::BTreeSet;

use super::{CapablePeer, Operation, State};
use crate::engine::Engine;

/// An action that has failed, and for which its operation tried no other peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FailedAttempt {
    delegate: String,
    /// The device of a topology level. Without a topology, a delegate tries all its devices.
    device: Option<String>,
}

impl Operation {
    /// Records that the latest request to a delegate has failed.
    pub(super) fn record_failed_attempt(&mut self) {
        let device = self.progress.requested_device.clone();
        let delegate = self.progress.last_delegate.clone();
        self.failed_attempts.extend(delegate.map(|delegate| FailedAttempt { delegate, device }));
    }
}

impl Engine {
    /// The attempts of this node's earlier operations with the same target and action, since the
    /// last one that succeeded.
    pub(super) fn earlier_failures(&self, operation: &Operation) -> Vec<&FailedAttempt> {
        let similar = || {
            let all = self.operations.values();
            all.filter(|it| it.action == operation.action && it.has_target(operation.target_name()))
        };
        let last_success =
            similar().filter(|it| it.state == State::Done).map(|it| it.created).max();
        let failed =
            similar().filter(|it| it.state == State::Failed && Some(it.created) > last_success);
        failed.flat_map(|it| &it.failed_attempts).collect()
    }

    /// The names of those among `peers` that have failed more often with the next device than
    /// another of them.
    pub(super) fn worse_delegates<'a>(
        &self,
        operation: &Operation,
        peers: &[&'a CapablePeer],
    ) -> BTreeSet<&'a str> {
        let mut failures = self.earlier_failures(operation);
        failures.retain(|it| it.device.as_deref() == operation.progress.current_device());
        let count =
            |peer: &CapablePeer| failures.iter().filter(|it| it.delegate == peer.name).count();
        let fewest = peers.iter().map(|peer| count(peer)).min();
        peers.iter().filter(|it| Some(count(it)) > fewest).map(|it| it.name.as_str()).collect()
    }
}
