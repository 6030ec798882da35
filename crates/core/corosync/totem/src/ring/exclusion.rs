//! [TOTEM-18] Spaces out the attempts to merge with a node that keeps being excluded.

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::Mono;
use sansio::cluster::Node;

use crate::message::Join;

/// The longest pause is the consensus timeout times 2 to this power.
const MAX_DOUBLINGS: u32 = 3;

/// The back-off after merge attempts that ended with the same members as before.
#[derive(Clone, Debug, Default)]
pub(crate) struct MergeBackoff {
    /// The nodes that the latest attempt has excluded.
    nodes: BTreeSet<Node>,
    /// The number of consecutive failed attempts. The pauses begin with the second one.
    attempts: u32,
    paused_until: Mono,
    /// Whether an excluded node has shown that it receives this node's messages.
    reaches_excluded: bool,
    /// The nodes whose joins have had this node in their proc list since the last ring was
    /// installed. They evidently receive this node's messages.
    reached_nodes: BTreeSet<Node>,
}

impl MergeBackoff {
    pub(crate) fn on_join(&mut self, me: Node, join: &Join) {
        if join.proc_list.contains(&me) && self.reached_nodes.len() < crate::message::MAX_NODES {
            self.reached_nodes.insert(join.from);
        }
    }

    /// Records the outcome of a membership change. `excluded` is empty if the members have changed,
    /// which ends the back-off. Returns the length of the pause that begins now, if any.
    pub(crate) fn on_ring(
        &mut self,
        now: Mono,
        excluded: BTreeSet<Node>,
        consensus: Duration,
    ) -> Option<Duration> {
        let previous = std::mem::take(self);
        if excluded.is_empty() {
            return None;
        }
        // An attempt long after the last pause starts a new series.
        let is_repeated = !excluded.is_disjoint(&previous.nodes)
            && now < previous.paused_until + consensus * (1 << MAX_DOUBLINGS);
        self.attempts = if is_repeated { previous.attempts.saturating_add(1) } else { 1 };
        self.reaches_excluded = !excluded.is_disjoint(&previous.reached_nodes);
        self.nodes = excluded;
        let doublings = self.attempts.checked_sub(2);
        let pause = doublings.map(|doublings| consensus * (1 << doublings.min(MAX_DOUBLINGS)));
        self.paused_until = now + pause.unwrap_or_default();
        pause
    }

    /// Whether merge detects and ordered messages from `node` are ignored. Its joins never are.
    pub(crate) fn ignores(&self, now: Mono, node: Node) -> bool {
        now < self.paused_until && self.nodes.contains(&node)
    }

    /// Whether this ring must not announce itself to other rings, because an excluded node would
    /// answer with a join.
    pub(crate) fn is_silent(&self, now: Mono) -> bool {
        now < self.paused_until && self.reaches_excluded
    }
}
