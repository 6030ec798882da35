//! Nodes that end themselves: a watchdog resets a node that has lost the cluster, so
//! after long enough it is off without anybody having done anything.
//!
//! That is claimed only of a node whose watchdog is known to be shorter than the wait, and
//! which has been gone for all of it while this node was one of the majority: as long as that is
//! so, the other one is not.

use std::collections::BTreeMap;

use sansio::{Mono, Now, mutant};

use super::device::contains;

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
}

impl Watchdog {
    /// Whether a node ends itself by a watchdog.
    pub(super) fn covers(&self, node: &str) -> bool {
        self.timeout_ms > 0 && (self.nodes.is_empty() || contains(&self.nodes, node))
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
