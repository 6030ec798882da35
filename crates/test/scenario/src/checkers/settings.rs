//! What the checkers are told about a run.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::Node;

/// A stretch of time of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    /// The node.
    pub node: Node,
    /// Its first nanosecond.
    pub from: u64,
    /// The nanosecond after its last.
    pub to: u64,
}

/// What the checkers are told about a run: the configuration that the rules
/// depend on, and what the runner did that observations don't show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Votes of each configured node.
    pub votes: BTreeMap<Node, u32>,
    /// How many votes make a partition quorate; 0: options decide, no number does.
    pub quorum: u32,
    /// Since when another number is needed, in order of time: a reload changed
    /// the nodelist.
    pub quorum_changes: Vec<(u64, u32)>,
    /// Two partitions may act at the same time: an option allows it.
    pub may_split: bool,
    /// Nobody acts before all votes were there (see votequorum(5)).
    pub wait_for_all: bool,
    /// Times at which nothing had happened to the cluster for so long that every
    /// partition has found itself.
    pub rests: Vec<u64>,
    /// Stretches in which the membership service stood still.
    pub paused: Vec<Interval>,
    /// For how long the others wait for it at most.
    pub pause_ns: u64,
    /// Checkers that are off, each with the reason that the report repeats.
    pub off: BTreeMap<&'static str, String>,
    /// How long a node without quorum may take to stop its resources.
    pub minority_stop_ns: u64,
    /// Resources, without what follows a colon, that stop after others. Those may be on nodes
    /// that are lost, and without quorum nobody ends them there.
    pub held_up: BTreeSet<String>,
    /// The guest nodes, by the resource that runs each.
    pub containers: BTreeMap<String, Node>,
    /// How long before its answer a fence agent may have switched the power.
    pub fence_window_ns: u64,
    /// Stretches in which a node could not act: frozen, or its cluster software
    /// killed and not yet back.
    pub unable: Vec<Interval>,
    /// Since when the cluster has been healed and left alone long enough to
    /// agree, if the run ended so.
    pub quiet_from: Option<u64>,
    /// How long after a membership change a copy of the state may differ from
    /// others of its version: a node that joins applies what it hears to what it
    /// has, until it is given the state whole. 0: never.
    pub join_ns: u64,
    /// When the daemon that holds a node's state was killed. Its successor joins without a
    /// membership change, and has [`Settings::join_ns`] like any other copy that joins.
    pub state_restarts: Vec<(u64, Node)>,
    /// Whether an observer of deliveries may have come up later than the
    /// membership in which it delivers, as on real nodes.
    pub late_observers: bool,
    /// Whether the observers of deliveries say which membership they have been
    /// told of (`Watch`), and come and go apart from the membership service.
    pub watched: bool,
    /// Nodes that may restart with a ring ID below their last one, provided that they never used
    /// it. Systole's totem does so after a crash with an unwritten reservation (TOTEM-3).
    pub may_restart_lower: BTreeSet<Node>,
}

/// How long nodes may go on by the nodelist before a reload.
const CHANGE_NS: u64 = 5_000_000_000;

impl Settings {
    /// Nodes 1 to `count` with one vote each and every checker on.
    pub fn majority(count: u32) -> Self {
        Self {
            votes: (1..=count).map(|n| (Node(n), 1)).collect(),
            quorum: count / 2 + 1,
            quorum_changes: Vec::new(),
            may_split: false,
            wait_for_all: false,
            rests: Vec::new(),
            paused: Vec::new(),
            pause_ns: 0,
            off: BTreeMap::new(),
            minority_stop_ns: 60_000_000_000,
            held_up: BTreeSet::new(),
            containers: BTreeMap::new(),
            fence_window_ns: 120_000_000_000,
            unable: Vec::new(),
            quiet_from: None,
            join_ns: 0,
            state_restarts: Vec::new(),
            late_observers: false,
            watched: false,
            may_restart_lower: BTreeSet::new(),
        }
    }

    /// Switches off what needs fencing, because the run has none.
    pub fn without_fencing(mut self, because: &str) -> Self {
        self.off.insert(crate::checkers::fence_before_start::NAME, because.to_string());
        self
    }

    /// The votes that a claim at this time needs: the least that was right in
    /// the seconds that a change may take to be known everywhere.
    pub(crate) fn quorum_at(&self, at: u64) -> u32 {
        let since = at.saturating_sub(CHANGE_NS);
        let begins = std::iter::once((0, self.quorum)).chain(self.quorum_changes.iter().copied());
        let ends = self.quorum_changes.iter().map(|(begin, _)| *begin).chain([u64::MAX]);
        let right = begins.zip(ends).filter(|((begin, _), end)| *begin <= at && since < *end);
        right.map(|((_, quorum), _)| quorum).min().unwrap_or(self.quorum)
    }

    /// Nanoseconds of `[from, to)` in which `node` could not act.
    pub(crate) fn unable_ns(&self, node: Node, from: u64, to: u64) -> u64 {
        let mine = self.unable.iter().filter(|i| i.node == node);
        mine.map(|i| i.to.min(to).saturating_sub(i.from.max(from))).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_the_quorum_is_known_everywhere_after_a_while() {
        let mut settings = Settings::majority(5);
        let second = 1_000_000_000;
        settings.quorum_changes = vec![(10 * second, 2), (20 * second, 4)];
        let at = |seconds: u64| settings.quorum_at(seconds * second);
        assert_eq!([0, 9, 10, 14, 19].map(at), [3, 3, 2, 2, 2]);
        assert_eq!([20, 24, 26].map(at), [2, 2, 4]);
    }

    #[test]
    fn unable_time_is_cut_to_the_stretch_asked_for() {
        let mut settings = Settings::majority(3);
        settings.unable.push(Interval { node: Node(1), from: 10, to: 20 });
        settings.unable.push(Interval { node: Node(2), from: 0, to: 99 });
        assert_eq!(settings.unable_ns(Node(1), 0, 15), 5);
        assert_eq!(settings.unable_ns(Node(1), 12, 15), 3);
        assert_eq!(settings.unable_ns(Node(1), 20, 30), 0);
    }
}
