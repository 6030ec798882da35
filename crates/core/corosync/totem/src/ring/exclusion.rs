//! [TOTEM-18] Spaces out the attempts to merge with a node that keeps being excluded.

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::Mono;
use sansio::cluster::Node;

use crate::message::Join;

/// The longest pause is the consensus timeout times 2 to this power.
const DOUBLINGS_MAX: u32 = 3;

#[derive(Clone, Debug, Default)]
pub(crate) struct Exclusions {
    /// The nodes that the latest attempt has excluded.
    nodes: BTreeSet<Node>,
    /// The number of failed attempts in a row.
    attempts: u32,
    until: Mono,
    /// Whether an excluded node receives this node's messages.
    is_heard: bool,
    /// The nodes whose joins have named this node since the last ring was installed.
    listeners: BTreeSet<Node>,
}

impl Exclusions {
    pub(crate) fn on_join(&mut self, me: Node, join: &Join) {
        if join.proc_list.contains(&me) && self.listeners.len() < crate::message::MAX_NODES {
            self.listeners.insert(join.from);
        }
    }

    /// A ring has been installed. `excluded` is empty if its members have changed. Returns the
    /// pause that begins now.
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
        let is_repeated = !excluded.is_disjoint(&previous.nodes)
            && now < previous.until + consensus * (1 << DOUBLINGS_MAX);
        self.attempts = if is_repeated { previous.attempts.saturating_add(1) } else { 1 };
        self.is_heard = !excluded.is_disjoint(&previous.listeners);
        self.nodes = excluded;
        let doublings = self.attempts.checked_sub(2);
        let pause = doublings.map(|doublings| consensus * (1 << doublings.min(DOUBLINGS_MAX)));
        self.until = now + pause.unwrap_or_default();
        pause
    }

    /// Whether signs of this node's ring are ignored. Its joins never are.
    pub(crate) fn ignores(&self, now: Mono, node: Node) -> bool {
        now < self.until && self.nodes.contains(&node)
    }

    /// Whether this ring hides from other rings, because an excluded node would answer with a join.
    pub(crate) fn is_silent(&self, now: Mono) -> bool {
        now < self.until && self.is_heard
    }
}
