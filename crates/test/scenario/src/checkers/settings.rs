//! The checkers' settings for one run.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::Node;

/// A time interval on one node, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interval {
    pub node: Node,
    /// Inclusive.
    pub from: u64,
    /// Exclusive.
    pub to: u64,
}

/// The configuration that the checkers depend on, and the runner's actions that observations do not
/// show. All times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Votes of each configured node.
    pub votes: BTreeMap<Node, u32>,
    /// The votes needed for quorum, or 0 if votequorum options decide instead of a fixed number.
    pub quorum: u32,
    /// Changes of `quorum` through a nodelist reload, as time and new value, sorted by time.
    pub quorum_changes: Vec<(u64, u32)>,
    /// Whether an option permits two partitions to be quorate at the same time.
    pub may_split: bool,
    /// Whether the configuration expects fewer votes than the nodes have, so that partitions can be
    /// quorate at the same time until all nodes have met.
    pub expects_too_few: bool,
    /// Whether quorum first requires all nodes to be present (see votequorum(5)).
    pub wait_for_all: bool,
    /// Times at which the cluster had been free of faults long enough for every partition to have
    /// formed its ring.
    pub settled_at: Vec<u64>,
    /// Intervals in which a node's membership service was paused.
    pub paused: Vec<Interval>,
    /// A pause of at least this length makes the other nodes declare the node lost.
    pub pause_ns: u64,
    /// The disabled checkers, each with a reason for the report.
    pub disabled: BTreeMap<&'static str, String>,
    /// How long a node without quorum may take to stop its resources.
    pub minority_stop_ns: u64,
    /// Resources that `minority-stops` exempts, without their `:` or `@` suffix. They are ordered
    /// to stop after others, which may be on lost nodes that an inquorate partition cannot fence.
    pub blocked_stops: BTreeSet<String>,
    /// The guest nodes, by the resource that runs each.
    pub containers: BTreeMap<String, Node>,
    /// How long before reporting success a fence agent may have cut the power.
    pub fence_window_ns: u64,
    /// Intervals in which a node could not act, because it was frozen or its daemons were killed
    /// and had not restarted.
    pub unavailable: Vec<Interval>,
    /// If the run ended with a healed cluster that had time to converge, when that period began.
    pub quiet_from: Option<u64>,
    /// How long after a membership change a CIB copy may differ from others of the same version. A
    /// joining node applies updates to its old copy until it receives a full sync. 0 allows no
    /// difference.
    pub join_ns: u64,
    /// When the daemon that holds a node's state was killed. Its successor joins without a
    /// membership change, and has [`Settings::join_ns`] like any other copy that joins.
    pub state_restarts: Vec<(u64, Node)>,
    /// Whether an observer of deliveries may start after its ring has formed, as on real nodes.
    pub late_observers: bool,
    /// Whether the observers of deliveries start and exit independently of the membership service,
    /// and report their memberships with `Watch` events.
    pub separate_observers: bool,
    /// Nodes that may restart with a ring ID below their last one, provided that they never used
    /// it. Systole's totem does so after a crash with an unwritten reservation (TOTEM-3).
    pub may_restart_lower: BTreeSet<Node>,
}

/// How long after a reload nodes may still use the previous nodelist.
const RELOAD_GRACE_NS: u64 = 5_000_000_000;

impl Settings {
    /// Nodes 1 to `count` with one vote each and every checker on.
    pub fn majority(count: u32) -> Self {
        Self {
            votes: (1..=count).map(|n| (Node(n), 1)).collect(),
            quorum: count / 2 + 1,
            quorum_changes: Vec::new(),
            may_split: false,
            expects_too_few: false,
            wait_for_all: false,
            settled_at: Vec::new(),
            paused: Vec::new(),
            pause_ns: 0,
            disabled: BTreeMap::new(),
            minority_stop_ns: 60_000_000_000,
            blocked_stops: BTreeSet::new(),
            containers: BTreeMap::new(),
            fence_window_ns: 120_000_000_000,
            unavailable: Vec::new(),
            quiet_from: None,
            join_ns: 0,
            state_restarts: Vec::new(),
            late_observers: false,
            separate_observers: false,
            may_restart_lower: BTreeSet::new(),
        }
    }

    /// Disables `fence-before-start` for a run without fencing.
    pub fn without_fencing(mut self, because: &str) -> Self {
        self.disabled.insert(crate::checkers::fence_before_start::NAME, because.to_string());
        self
    }

    /// The votes that a quorum claim at time `at` needs. This is the lowest value in effect during
    /// the last [`RELOAD_GRACE_NS`], because a change takes time to reach all nodes.
    pub(crate) fn quorum_at(&self, at: u64) -> u32 {
        let since = at.saturating_sub(RELOAD_GRACE_NS);
        let begins = std::iter::once((0, self.quorum)).chain(self.quorum_changes.iter().copied());
        let ends = self.quorum_changes.iter().map(|(begin, _)| *begin).chain([u64::MAX]);
        let in_effect = begins.zip(ends).filter(|((begin, _), end)| *begin <= at && since < *end);
        in_effect.map(|((_, quorum), _)| quorum).min().unwrap_or(self.quorum)
    }

    /// Nanoseconds of `[from, to)` in which `node` could not act.
    pub(crate) fn unavailable_ns(&self, node: Node, from: u64, to: u64) -> u64 {
        let intervals = self.unavailable.iter().filter(|i| i.node == node);
        intervals.map(|i| i.to.min(to).saturating_sub(i.from.max(from))).sum()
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
        settings.unavailable.push(Interval { node: Node(1), from: 10, to: 20 });
        settings.unavailable.push(Interval { node: Node(2), from: 0, to: 99 });
        assert_eq!(settings.unavailable_ns(Node(1), 0, 15), 5);
        assert_eq!(settings.unavailable_ns(Node(1), 12, 15), 3);
        assert_eq!(settings.unavailable_ns(Node(1), 20, 30), 0);
    }
}
