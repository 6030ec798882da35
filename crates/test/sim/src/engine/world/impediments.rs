//! The periods in which a node cannot act, which the checkers exclude from their time limits.

use std::collections::BTreeSet;

use sansio::observe::Node;
use scenario::checkers::Interval;

use super::World;

/// A reason why a node with power cannot act. The numbers are daemon slots.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Impediment {
    Frozen,
    Paused(usize),
    /// The daemon exited without a stop request, and has not been restarted.
    Down(usize),
}

/// The current impediments of one node.
#[derive(Default)]
pub(super) struct Impediments {
    current: BTreeSet<Impediment>,
    /// The time at which `current` last stopped being empty.
    since: u64,
}

impl World {
    /// The periods in which nodes could not act, up to now.
    pub fn unable(&self) -> Vec<Interval> {
        let open = self.nodes.iter().filter(|(_, state)| !state.impediments.current.is_empty());
        let open = open.map(|(node, state)| Interval {
            node: *node,
            from: state.impediments.since,
            to: self.now,
        });
        self.unable.iter().copied().chain(open).collect()
    }

    pub(super) fn add_impediment(&mut self, node: Node, impediment: Impediment) {
        let now = self.now;
        let impediments = &mut self.node(node).impediments;
        if impediments.current.is_empty() {
            impediments.since = now;
        }
        impediments.current.insert(impediment);
    }

    /// Does nothing if the node does not have this impediment.
    pub(super) fn remove_impediment(&mut self, node: Node, impediment: Impediment) {
        let impediments = &mut self.node(node).impediments;
        if impediments.current.remove(&impediment) && impediments.current.is_empty() {
            let from = impediments.since;
            self.unable.push(Interval { node, from, to: self.now });
        }
    }

    pub(super) fn clear_impediments(&mut self, node: Node) {
        for impediment in self.node(node).impediments.current.clone() {
            self.remove_impediment(node, impediment);
        }
    }
}
