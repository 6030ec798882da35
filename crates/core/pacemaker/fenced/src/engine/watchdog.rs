//! The timing of watchdog fencing.
//!
//! A node with sbd resets itself when it loses quorum, so it is fenced once its watchdog timeout
//! has passed, without any device. The fencer may assume that only for the time in which the
//! target was absent and this node was quorate, because the target then cannot have had quorum.
//! This module tracks that time, and `operation/self_fencing.rs` makes the decision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use sansio::{Mono, Now, mutant};

use super::device::contains_ignore_case;
use super::nodes::NodeDirectory;

/// The configuration of watchdog fencing, and the history of membership and quorum that it needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Watchdog {
    /// `stonith-watchdog-timeout`, or 0 if watchdog fencing is disabled.
    timeout_ms: u64,
    /// The `pcmk_host_list` of the watchdog device. If it is empty, all nodes are covered.
    host_list: Vec<String>,
    /// When each node last left the CPG group or Corosync's membership, or lost its remote
    /// connection, by lowercase name.
    lost_at: BTreeMap<String, Mono>,
    /// When this node gained quorum, or `None` while it has none.
    quorum_gained_at: Option<Mono>,
    /// Corosync's members by node ID, with their names in the node list.
    ring: BTreeMap<u32, Option<String>>,
    /// The members that Corosync reports as idle (VQ-17).
    idle: BTreeSet<u32>,
    /// The nodes that were not idle when they last left the ring, and have not been idle since.
    left_while_active: BTreeSet<u32>,
}

impl Watchdog {
    /// Sets the timeout and clears the host list, which the watchdog device's registration sets.
    pub(super) fn configure(&mut self, timeout_ms: u64) {
        self.timeout_ms = timeout_ms;
        self.host_list.clear();
    }

    pub(super) fn set_host_list(&mut self, host_list: Vec<String>) {
        self.host_list = host_list;
    }

    pub(super) fn host_list(&self) -> &[String] {
        &self.host_list
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.timeout_ms > 0
    }

    /// Whether the configuration allows watchdog fencing of a node.
    pub(super) fn covers(&self, node: &str) -> bool {
        self.is_enabled()
            && (self.host_list.is_empty() || contains_ignore_case(&self.host_list, node))
    }

    pub(super) fn timeout_ms(&self) -> u64 {
        self.timeout_ms
    }

    /// The timeout, rounded down to seconds.
    pub(super) fn timeout_s(&self) -> i64 {
        i64::try_from(self.timeout_ms / 1000).unwrap_or(i64::MAX)
    }

    /// Records that a node was lost now, so that its absence is measured from this time.
    pub(super) fn record_loss(&mut self, now: Now, node: &str) {
        self.lost_at.insert(node.to_ascii_lowercase(), now.mono);
    }

    pub(super) fn set_quorum(&mut self, now: Now, quorate: bool) {
        self.quorum_gained_at = quorate.then(|| self.quorum_gained_at.unwrap_or(now.mono));
    }

    /// [FENCE-28] Sets Corosync's members, and records the loss of those that have left. A node
    /// whose fencer stopped earlier still had quorum until now, so its wait begins only here.
    pub(super) fn set_ring(
        &mut self,
        now: Now,
        members: BTreeMap<u32, Option<String>>,
        nodes: &NodeDirectory,
    ) {
        let left: BTreeSet<u32> =
            self.ring.keys().filter(|id| !members.contains_key(id)).copied().collect();
        let names: Vec<String> =
            left.iter().flat_map(|id| self.member_names(*id, nodes)).cloned().collect();
        self.left_while_active.extend(left.difference(&self.idle));
        if !mutant::active("FENCE-28/remove") && !mutant::active("FENCE-28/weaken") {
            for name in names {
                self.record_loss(now, &name);
            }
        }
        self.ring = members;
    }

    /// [FENCE-33] Sets the idle members, and returns the names of those that have rebooted. An idle
    /// node has run no resource manager since its boot or a clean shutdown. A node that was not
    /// idle when it left and is idle now therefore no longer runs the resources that it had then.
    pub(super) fn set_idle(&mut self, idle: BTreeSet<u32>, nodes: &NodeDirectory) -> Vec<String> {
        let rebooted: Vec<u32> =
            self.left_while_active.extract_if(.., |id| idle.contains(id)).collect();
        self.idle = idle;
        rebooted.iter().flat_map(|id| self.member_names(*id, nodes)).cloned().collect()
    }

    /// [FENCE-28] Whether a node is a Corosync member. A member is never assumed to have fenced
    /// itself: even without a fencer it is running, and it shares this node's quorum.
    pub(super) fn is_in_ring(&self, node: &str, nodes: &NodeDirectory) -> bool {
        let mut names = self.ring.keys().flat_map(|id| self.member_names(*id, nodes));
        names.any(|name| name.eq_ignore_ascii_case(node)) && !mutant::active("FENCE-28/remove")
    }

    /// [FENCE-26] Since when this node has been quorate without interruption, or `None` if it is
    /// not quorate. Only that time counts towards the wait for a watchdog. At any other time, the
    /// target may have been in the quorate partition, and feeding its watchdog.
    pub(super) fn quorate_since(&self) -> Option<Mono> {
        if mutant::active("FENCE-26/remove") {
            return Some(Mono(0));
        }
        if mutant::active("FENCE-26/weaken") {
            return self.quorum_gained_at.map(|_| Mono(0));
        }
        self.quorum_gained_at
    }

    /// The end of a wait for a node's watchdog that begins now.
    pub(super) fn wait_deadline(&self, now: Now, node: &str) -> Mono {
        // [FENCE-7] Time before the request does not count, because success must mean that the
        // target was down at some time after the operation began.
        self.isolated_since(node).max(now.mono) + Duration::from_millis(self.timeout_ms)
    }

    /// The time at which an absent node will have been isolated for the whole timeout, or `None` if
    /// that time has passed.
    pub(super) fn extended_deadline(&self, now: Now, node: &str) -> Option<Mono> {
        let deadline = self.isolated_since(node) + Duration::from_millis(self.timeout_ms);
        Some(deadline).filter(|deadline| *deadline > now.mono)
    }

    /// Since when an absent node is known to lack quorum: the later of its loss and of the time at
    /// which this node gained quorum.
    fn isolated_since(&self, node: &str) -> Mono {
        let lost_at = self.lost_at.get(&node.to_ascii_lowercase()).copied().unwrap_or(Mono(0));
        lost_at.max(self.quorate_since().unwrap_or(Mono(0)))
    }

    /// A member's names in the node list, in its own messages and in the CIB. Each may be missing.
    fn member_names<'a>(
        &'a self,
        id: u32,
        nodes: &'a NodeDirectory,
    ) -> impl Iterator<Item = &'a String> {
        let listed = self.ring.get(&id).and_then(Option::as_ref);
        listed.into_iter().chain(nodes.all_names_of(id))
    }
}
