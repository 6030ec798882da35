//! Checks that every acknowledged configuration change is in the final CIB of each quorate node.
//!
//! `docs/spec/cib.md` allows two kinds of loss, which are counted in [`Losses`]:
//! - The acknowledging node lost power before any other node had the change.
//! - Two partitions merged, or a node with a newer CIB joined, and one side's changes were
//!   discarded.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sansio::observe::{Event, Node, Observation, Step};

use crate::checkers::{Checker, Finding, Interval, Reporter, Settings};

pub(crate) const NAME: &str = "lost-write";

/// How long an acknowledged change may take to appear in every copy. The observers only poll.
const PROPAGATION_NS: u64 = 5_000_000_000;
/// A change that no other node has may be lost if its node loses power within this time.
const POWER_LOSS_WINDOW_NS: u64 = 1_000_000_000;

/// Counts of the writes in a trace, and of their permitted losses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// Changes that clients requested.
    pub requested: u64,
    pub acknowledged: u64,
    /// Acknowledged changes that only the acknowledging node had when it lost power.
    pub died_with_node: u64,
    /// Acknowledged changes that were made on the losing side of a join.
    pub lost_in_join: u64,
}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { requested: asked, acknowledged, died_with_node, lost_in_join } = self;
        write!(
            f,
            "{asked} changes asked, {acknowledged} acknowledged; of these, as the rules allow, \
             {died_with_node} gone with their node and {lost_in_join} in a join"
        )
    }
}

impl Losses {
    /// Counts the writes in a trace, which must be sorted by time.
    pub fn of(settings: &Settings, trace: &[Observation]) -> Self {
        let mut writes = LostWrite::new(settings);
        for (index, observation) in trace.iter().enumerate() {
            writes.record(index, observation);
        }
        writes.find_missing();
        writes.losses
    }
}

type Version = (u64, u64, u64);

#[derive(Default)]
pub(crate) struct LostWrite {
    keys: BTreeMap<String, KeyWrites>,
    nodes: BTreeMap<Node, NodeCopy>,
    /// The time of the latest observation.
    end: u64,
    losses: Losses,
    /// Intervals in which a node could not act. If one covers the end, that node's copy is stale.
    unavailable: Vec<Interval>,
    /// How long after a membership change the join may still replace a node's copy.
    join_ns: u64,
}

/// The acknowledged writes of one client. Each writes a higher number to the client's key.
#[derive(Default)]
struct KeyWrites {
    acknowledged: Vec<AcknowledgedWrite>,
}

struct AcknowledgedWrite {
    number: u64,
    at: u64,
    index: usize,
    node: Node,
}

/// One node's membership and CIB copy.
#[derive(Default)]
struct NodeCopy {
    members: BTreeSet<Node>,
    /// The times of joins in which another node's copy may have replaced this one.
    replaced_at: Vec<u64>,
    power_losses: Vec<u64>,
    version: Option<Version>,
    /// Whether the node has reported a CIB since it started. Only then is `held` meaningful.
    is_running: bool,
    quorate: bool,
    /// The current number of each key, with the trace index of its report.
    held: BTreeMap<String, (u64, usize)>,
    /// The highest number that the node ever held for each key.
    highest_held: BTreeMap<String, u64>,
}

/// An acknowledged change that `node` lacks without a permitted reason.
struct MissingWrite {
    key: String,
    node: Node,
    /// The change's number, the acknowledging node and the trace index of the acknowledgement.
    acknowledged: (u64, Node, usize),
    /// The trace index of the node's last report of the key.
    held: Option<usize>,
}

impl LostWrite {
    pub(crate) fn new(settings: &Settings) -> Self {
        let (unavailable, join_ns) = (settings.unavailable.clone(), settings.join_ns);
        Self { unavailable, join_ns, ..Self::default() }
    }

    fn is_unavailable_at_end(&self, node: Node) -> bool {
        self.unavailable.iter().any(|i| i.node == node && (i.from..i.to).contains(&self.end))
    }

    fn record(&mut self, index: usize, observation: &Observation) {
        self.end = observation.at;
        let node = observation.node;
        match &observation.event {
            Event::Write { step: Step::Begin, .. } => self.losses.requested += 1,
            Event::Write { key, number, step: Step::Ok } => {
                self.losses.acknowledged += 1;
                let key = self.keys.entry(key.clone()).or_default();
                key.acknowledged.push(AcknowledgedWrite {
                    number: *number,
                    at: observation.at,
                    index,
                    node,
                });
            }
            Event::Holds { key, number } => {
                let copy = self.nodes.entry(node).or_default();
                copy.held.insert(key.clone(), (*number, index));
                let highest = copy.highest_held.entry(key.clone()).or_default();
                *highest = (*highest).max(*number);
            }
            Event::View { members, .. } => self.view(observation.at, node, members),
            Event::Quorum { quorate, .. } => {
                self.nodes.entry(node).or_default().quorate = *quorate;
            }
            Event::State { version, .. } => {
                let copy = self.nodes.entry(node).or_default();
                (copy.version, copy.is_running) = (Some(*version), true);
            }
            Event::RingUp | Event::Left => self.on_node_down(node),
            Event::Power { target, on: false, .. } => {
                self.on_node_down(*target);
                self.nodes.entry(*target).or_default().power_losses.push(observation.at);
            }
            _ => {}
        }
    }

    fn on_node_down(&mut self, node: Node) {
        let copy = self.nodes.entry(node).or_default();
        copy.members.clear();
        copy.held.clear();
        (copy.is_running, copy.quorate) = (false, false);
    }

    /// Records a view. A new member's copy may replace this node's if the member was running in
    /// another partition or has a newer version.
    fn view(&mut self, at: u64, node: Node, members: &BTreeSet<Node>) {
        let own = self.nodes.entry(node).or_default();
        let before = std::mem::replace(&mut own.members, members.clone());
        let version = own.version;
        let may_replace = |other: &Node| {
            let Some(other) = self.nodes.get(other) else { return false };
            other.is_running || other.version > version
        };
        let newcomers = members.difference(&before).filter(|other| **other != node);
        if newcomers.into_iter().any(may_replace) {
            self.nodes.entry(node).or_default().replaced_at.push(at);
        }
    }

    /// Compares the final copies with the acknowledged changes, and counts the permitted losses.
    fn find_missing(&mut self) -> Vec<MissingWrite> {
        let mut losses = self.losses;
        let mut missing = Vec::new();
        for (node, copy) in self.copies() {
            for (name, key) in &self.keys {
                let held = copy.held.get(name).copied();
                let absent_writes = self.absent_writes(key, held.map_or(0, |(number, _)| number));
                let reasons: Vec<_> =
                    absent_writes.iter().map(|change| self.permitted_loss(name, change)).collect();
                let count =
                    |wanted| reasons.iter().filter(|found| **found == wanted).count() as u64;
                losses.died_with_node =
                    losses.died_with_node.max(count(Some(PermittedLoss::PowerLoss)));
                losses.lost_in_join = losses.lost_in_join.max(count(Some(PermittedLoss::Join)));
                let first = absent_writes
                    .iter()
                    .zip(&reasons)
                    .find(|(_, permitted_loss)| permitted_loss.is_none());
                missing.extend(first.map(|(change, _)| MissingWrite {
                    key: name.clone(),
                    node,
                    acknowledged: (change.number, change.node, change.index),
                    held: held.map(|(_, index)| index),
                }));
            }
        }
        self.losses = losses;
        missing
    }

    /// The copies that are checked at the end: those of running, quorate nodes that can act.
    fn copies(&self) -> impl Iterator<Item = (Node, &NodeCopy)> {
        let counts = |node: Node, copy: &NodeCopy| {
            copy.is_running && copy.quorate && !self.is_unavailable_at_end(node)
        };
        let all = self.nodes.iter().map(|(node, copy)| (*node, copy));
        all.filter(move |(node, copy)| counts(*node, copy))
    }

    /// The changes newer than `held` that were acknowledged early enough to have propagated.
    fn absent_writes<'a>(&self, key: &'a KeyWrites, held: u64) -> Vec<&'a AcknowledgedWrite> {
        let is_absent =
            |a: &&AcknowledgedWrite| a.number > held && a.at + PROPAGATION_NS <= self.end;
        key.acknowledged.iter().filter(is_absent).collect()
    }

    fn permitted_loss(&self, key: &str, change: &AcknowledgedWrite) -> Option<PermittedLoss> {
        let writer = self.nodes.get(&change.node)?;
        let after = |times: &[u64], within: u64| {
            times.iter().any(|at| (change.at..=change.at.saturating_add(within)).contains(at))
        };
        let is_replaced = after(&writer.replaced_at, u64::MAX)
            || writer
                .replaced_at
                .iter()
                .any(|at| *at <= change.at && change.at < at + self.join_ns);
        if is_replaced {
            return Some(PermittedLoss::Join);
        }
        let had = |(node, copy): (&Node, &NodeCopy)| {
            *node != change.node
                && copy.highest_held.get(key).is_some_and(|highest| *highest >= change.number)
        };
        let only_writer = !self.nodes.iter().any(had);
        (only_writer && after(&writer.power_losses, POWER_LOSS_WINDOW_NS))
            .then_some(PermittedLoss::PowerLoss)
    }
}

/// A permitted reason for the loss of an acknowledged change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PermittedLoss {
    PowerLoss,
    Join,
}

impl Checker for LostWrite {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, _: &mut Reporter<'_>) {
        self.record(index, observation);
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        for MissingWrite { key, node, acknowledged: (number, writer, index), held } in
            self.find_missing()
        {
            let what = format!(
                "{node} lacks the change {number} of {key}, which {writer} had acknowledged"
            );
            let evidence = [Some(index), held].into_iter().flatten().collect();
            report.add(Finding { at, what, nodes: vec![writer, node], rsc: None, evidence });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{caught, settings, trace};

    const RING: &str = "1 n1 view 1.1 1,2\n1 n1 quorum 1.1 yes\n1 n2 view 1.1 1,2\n\
                        1 n2 quorum 1.1 yes\n2 n1 state 0.1.0 aa\n2 n2 state 0.1.0 aa\n";
    const LATER: &str = "30000000000 n0 mark end\n";

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), &format!("{RING}{text}{LATER}"))
    }

    fn losses(text: &str) -> Losses {
        Losses::of(&settings(3), &trace(&format!("{RING}{text}{LATER}")))
    }

    const BOTH_HOLD_7: &str = "6 n1 holds 7 w1\n6 n2 holds 7 w1\n";

    #[test]
    fn every_node_must_hold_an_acknowledged_write() {
        assert_eq!(verdict(&format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}")), [""; 0]);
        let lost =
            format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}7 n1 write ok 9 w1\n8 n1 holds 9 w1\n");
        assert_eq!(verdict(&lost), [NAME]);
        assert_eq!(verdict("3 n1 write ok 7 w1\n"), [NAME, NAME]);
        assert_eq!(verdict("3 n1 write failed 7 w1\n"), [""; 0]);
        assert_eq!(verdict(&format!("{BOTH_HOLD_7}29000000000 n1 write ok 8 w1\n")), [""; 0]);
    }

    #[test]
    fn a_rolled_back_copy_is_a_lost_write() {
        let back = format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}9 n2 holds 5 w1\n");
        assert_eq!(verdict(&back), [NAME]);
    }

    #[test]
    fn a_node_that_is_unavailable_at_the_end_is_not_checked() {
        let text = format!("{RING}3 n1 write ok 7 w1\n6 n1 holds 7 w1\n{LATER}");
        let mut settings = settings(3);
        assert_eq!(caught(&settings, &text), [NAME]);
        settings.unavailable = vec![Interval { node: Node(2), from: 2, to: u64::MAX }];
        assert_eq!(caught(&settings, &text), [""; 0]);
    }

    #[test]
    fn a_write_may_be_lost_if_its_node_dies_immediately() {
        let dies =
            "3 n1 write begin 7 w1\n5 n1 write ok 7 w1\n6 n1 holds 7 w1\n8 n0 power n1 off fault\n";
        assert_eq!(verdict(dies), [""; 0]);
        let counted = losses(dies);
        assert_eq!((counted.requested, counted.acknowledged, counted.died_with_node), (1, 1, 1));
        // The other node had the change and lost it.
        let had =
            format!("5 n1 write ok 7 w1\n{BOTH_HOLD_7}8 n0 power n1 off fault\n9 n2 holds 3 w1\n");
        assert_eq!(verdict(&had), [NAME]);
        // The writer lost power long after the acknowledgement.
        let late = "5 n1 write ok 7 w1\n2000000000 n0 power n1 off fault\n";
        assert_eq!(verdict(late), [NAME]);
    }

    #[test]
    fn the_losing_side_of_a_join_loses() {
        let apart = "3 n1 view 1.2 1\n3 n2 view 2.2 2\n4 n1 write ok 7 w1\n4 n1 holds 7 w1\n";
        let joined = "9 n1 view 1.3 1,2\n9 n2 view 1.3 1,2\n10 n1 holds 0 w1\n";
        assert_eq!(verdict(&format!("{apart}{joined}")), [""; 0]);
        assert_eq!(losses(&format!("{apart}{joined}")).lost_in_join, 1);
        // No node joined from another partition.
        assert_eq!(verdict("4 n1 write ok 7 w1\n9 n1 view 1.3 1,2\n"), [NAME, NAME]);
    }

    #[test]
    fn a_node_that_was_off_overrules_only_with_a_newer_copy() {
        let back = |version: &str| {
            format!(
                "3 n2 state {version} aa\n4 n0 power n2 off fault\n4 n1 view 1.2 1\n5 n1 write ok 7 w1\n\
                 6 n1 holds 7 w1\n7 n0 power n2 on operator\n8 n1 view 1.3 1,2\n8 n2 view 1.3 1,2\n\
                 8 n2 quorum 1.3 yes\n9 n2 state 0.1.0 aa\n9 n1 holds 0 w1\n"
            )
        };
        assert_eq!(verdict(&back("0.1.0")), [NAME, NAME]);
        assert_eq!(verdict(&back("0.9.0")), [""; 0]);
    }
}
