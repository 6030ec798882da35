//! Nodes that end themselves: a watchdog resets a node that has lost the cluster, so
//! after long enough it is off without anybody having done anything.
//!
//! That is claimed only of a node whose watchdog is known to be shorter than the wait, and
//! which has been gone for all of it while this node was one of the majority: as long as that is
//! so, the other one is not.

use std::collections::{BTreeMap, BTreeSet};

use sansio::{Mono, Now, mutant};

use super::Engine;
use super::device::contains_ignore_case;

/// What is known of the nodes' watchdogs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Watchdog {
    /// `stonith-watchdog-timeout`; 0: there is no such fencing.
    pub(super) timeout_ms: u64,
    /// The nodes that have one; all where the configuration lists none.
    pub(super) nodes: Vec<String>,
    /// When peers went away, by their names in lower case.
    lost: BTreeMap<String, Mono>,
    /// Since when this node has been one of a majority.
    quorate_since: Option<Mono>,
    /// Corosync's members by node ID, with their names in the node list.
    ring: BTreeMap<u32, Option<String>>,
    /// The members that Corosync reports as idle (VQ-17).
    idle: BTreeSet<u32>,
    /// The nodes that were not idle when they last left the ring, and have not been since.
    left_busy: BTreeSet<u32>,
}

impl Engine {
    /// Sets Corosync's members, whether or not they run a fencer: each node ID with its name in
    /// the node list, if it has one.
    pub fn ring(&mut self, now: Now, members: BTreeMap<u32, Option<String>>) {
        let left = self.watchdog.ring.keys().filter(|id| !members.contains_key(id));
        let left: BTreeSet<u32> = left.copied().collect();
        let names: Vec<String> =
            left.iter().flat_map(|id| self.member_names(*id)).cloned().collect();
        self.watchdog.left_busy.extend(left.difference(&self.watchdog.idle));
        if !mutant::active("FENCE-28/remove") && !mutant::active("FENCE-28/weaken") {
            for name in names {
                self.watchdog.lost(now, &name);
            }
        }
        self.watchdog.ring = members;
    }

    /// [FENCE-33] Sets the idle members. One that was busy when it left the ring has rebooted.
    pub fn idle_members(&mut self, now: Now, idle: BTreeSet<u32>) {
        let rebooted: Vec<u32> =
            self.watchdog.left_busy.extract_if(.., |id| idle.contains(id)).collect();
        self.watchdog.idle = idle;
        let names: Vec<String> =
            rebooted.iter().flat_map(|id| self.member_names(*id)).cloned().collect();
        names.iter().for_each(|name| self.on_rebooted(now, name));
    }

    /// [FENCE-28] Whether a node is a Corosync member, which proves that it is running.
    pub(super) fn is_in_ring(&self, node: &str) -> bool {
        let mut names = self.watchdog.ring.keys().flat_map(|id| self.member_names(*id));
        names.any(|name| name.eq_ignore_ascii_case(node)) && !mutant::active("FENCE-28/remove")
    }

    /// A member's names in the node list, in its own messages and in the CIB. Each may be missing.
    fn member_names(&self, id: u32) -> impl Iterator<Item = &String> {
        let listed = self.watchdog.ring.get(&id).and_then(Option::as_ref);
        [listed, self.peer_names.get(&id), self.nodes.names.get(&id)].into_iter().flatten()
    }
}

impl Watchdog {
    /// Whether a node ends itself by a watchdog.
    pub(super) fn covers(&self, node: &str) -> bool {
        self.timeout_ms > 0 && (self.nodes.is_empty() || contains_ignore_case(&self.nodes, node))
    }

    /// The timeout, rounded down to seconds.
    pub(super) fn timeout_s(&self) -> i64 {
        i64::try_from(self.timeout_ms / 1000).unwrap_or(i64::MAX)
    }

    /// A peer is gone.
    pub(super) fn lost(&mut self, now: Now, node: &str) {
        self.lost.insert(node.to_ascii_lowercase(), now.mono);
    }

    /// Whether this node is one of a majority: who is not with it has none.
    pub(super) fn quorum(&mut self, now: Now, quorate: bool) {
        self.quorate_since = quorate.then(|| self.quorate_since.unwrap_or(now.mono));
    }

    /// [FENCE-26] Since when this node has been one of a majority, if it is: only as long as that
    /// is so, who is not with it is none.
    pub(super) fn majority_since(&self) -> Option<Mono> {
        if mutant::active("FENCE-26/remove") {
            return Some(Mono(0));
        }
        if mutant::active("FENCE-26/weaken") {
            return self.quorate_since.map(|_| Mono(0));
        }
        self.quorate_since
    }

    /// Since when a node has been without the majority, as far as is known here.
    fn alone_since(&self, node: &str) -> Mono {
        let lost = self.lost.get(&node.to_ascii_lowercase()).copied().unwrap_or(Mono(0));
        lost.max(self.majority_since().unwrap_or(Mono(0)))
    }

    /// When a node's watchdog must have ended it, if it is gone.
    pub(super) fn ended_by(&self, now: Now, node: &str) -> Mono {
        let timeout = std::time::Duration::from_millis(self.timeout_ms);
        // What happened before anybody asked for it is no answer to the question.
        self.alone_since(node).max(now.mono) + timeout
    }

    /// When a node that is gone will have been without the majority for its whole timeout, if
    /// that is to come.
    pub(super) fn still_until(&self, now: Now, node: &str) -> Option<Mono> {
        let timeout = std::time::Duration::from_millis(self.timeout_ms);
        Some(self.alone_since(node) + timeout).filter(|until| *until > now.mono)
    }
}
