//! What was acknowledged stays: a change of the configuration that a client was
//! told is done is in every later copy of the cluster.
//!
//! Two losses are allowed, and counted ([`Losses`]): the acknowledging node lost
//! its power before any other can have had the message, and a join of two
//! partitions, or with a node whose copy is newer, where one side's changes are
//! given up by rule (`docs/spec/cib.md`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sansio::observe::{Event, Node, Observation, Step};

use crate::checkers::{Checker, Finding, Interval, Report, Settings};

pub(crate) const NAME: &str = "lost-write";

/// From an acknowledgement until every copy must show the change: the probes
/// look now and then only.
const SPREAD_NS: u64 = 5_000_000_000;
/// How long before its death a node may have acknowledged what nobody else had.
const DEATH_NS: u64 = 1_000_000_000;

/// How many acknowledged changes there were, and what became of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// Changes that were asked for.
    pub asked: u64,
    /// Acknowledged ones.
    pub acknowledged: u64,
    /// Acknowledged and gone with the acknowledging node, before any other had them.
    pub died_with_node: u64,
    /// Acknowledged in what became the losing side of a join.
    pub lost_in_join: u64,
}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { asked, acknowledged, died_with_node, lost_in_join } = self;
        write!(
            f,
            "{asked} changes asked, {acknowledged} acknowledged; of these, as the rules allow, \
             {died_with_node} gone with their node and {lost_in_join} in a join"
        )
    }
}

impl Losses {
    /// Counts a trace, in order of time.
    pub fn of(settings: &Settings, trace: &[Observation]) -> Self {
        let mut writes = LostWrite::new(settings);
        for (index, seen) in trace.iter().enumerate() {
            writes.take(index, seen);
        }
        writes.judge();
        writes.losses
    }
}

type Version = (u64, u64, u64);

#[derive(Default)]
pub(crate) struct LostWrite {
    keys: BTreeMap<String, Key>,
    nodes: BTreeMap<Node, Copy>,
    end: u64,
    losses: Losses,
    /// Stretches in which a node stood still: its copy at the end is an old one.
    unable: Vec<Interval>,
    /// How long after a membership change its join may still replace a copy.
    join_ns: u64,
}

/// What is known of one client's writes.
#[derive(Default)]
struct Key {
    acknowledged: Vec<Acknowledged>,
}

struct Acknowledged {
    number: u64,
    at: u64,
    index: usize,
    node: Node,
}

/// One node's membership and copy.
#[derive(Default)]
struct Copy {
    members: BTreeSet<Node>,
    /// When it came together with a node that may have overruled it.
    overruled: Vec<u64>,
    died: Vec<u64>,
    version: Option<Version>,
    /// Whether its cluster software runs; its copy is then `held`.
    runs: bool,
    quorate: bool,
    held: BTreeMap<String, (u64, usize)>,
    /// The highest that it ever held.
    seen: BTreeMap<String, u64>,
}

/// An acknowledged change that a copy lacks: where, and the evidence.
struct Missing {
    key: String,
    node: Node,
    acknowledged: (u64, Node, usize),
    held: Option<usize>,
}

impl LostWrite {
    pub(crate) fn new(settings: &Settings) -> Self {
        let (unable, join_ns) = (settings.unable.clone(), settings.join_ns);
        Self { unable, join_ns, ..Self::default() }
    }

    fn stands_still(&self, node: Node) -> bool {
        self.unable.iter().any(|i| i.node == node && (i.from..i.to).contains(&self.end))
    }

    fn take(&mut self, index: usize, seen: &Observation) {
        self.end = seen.at;
        let node = seen.node;
        match &seen.event {
            Event::Write { step: Step::Begin, .. } => self.losses.asked += 1,
            Event::Write { key, number, step: Step::Ok } => {
                self.losses.acknowledged += 1;
                let key = self.keys.entry(key.clone()).or_default();
                key.acknowledged.push(Acknowledged { number: *number, at: seen.at, index, node });
            }
            Event::Holds { key, number } => {
                let copy = self.nodes.entry(node).or_default();
                copy.held.insert(key.clone(), (*number, index));
                let most = copy.seen.entry(key.clone()).or_default();
                *most = (*most).max(*number);
            }
            Event::View { members, .. } => self.view(seen.at, node, members),
            Event::Quorum { quorate, .. } => {
                self.nodes.entry(node).or_default().quorate = *quorate;
            }
            Event::State { version, .. } => {
                let copy = self.nodes.entry(node).or_default();
                (copy.version, copy.runs) = (Some(*version), true);
            }
            Event::RingUp | Event::Left => self.ends(node),
            Event::Power { target, on: false, .. } => {
                self.ends(*target);
                self.nodes.entry(*target).or_default().died.push(seen.at);
            }
            _ => {}
        }
    }

    fn ends(&mut self, node: Node) {
        let copy = self.nodes.entry(node).or_default();
        copy.members.clear();
        copy.held.clear();
        (copy.runs, copy.quorate) = (false, false);
    }

    /// A newcomer that ran apart, or whose copy was newer, may overrule this node.
    fn view(&mut self, at: u64, node: Node, members: &BTreeSet<Node>) {
        let own = self.nodes.entry(node).or_default();
        let before = std::mem::replace(&mut own.members, members.clone());
        let version = own.version;
        let may_overrule = |other: &Node| {
            let Some(other) = self.nodes.get(other) else { return false };
            other.runs || other.version > version
        };
        let newcomers = members.difference(&before).filter(|other| **other != node);
        if newcomers.into_iter().any(may_overrule) {
            self.nodes.entry(node).or_default().overruled.push(at);
        }
    }

    /// Compares the copies at the end with what was acknowledged.
    fn judge(&mut self) -> Vec<Missing> {
        let mut losses = self.losses;
        let mut missing = Vec::new();
        for (node, copy) in self.copies() {
            for (name, key) in &self.keys {
                let held = copy.held.get(name).copied();
                let gone = self.gone(key, held.map_or(0, |(number, _)| number));
                let excuses: Vec<_> = gone.iter().map(|change| self.excuse(name, change)).collect();
                let count =
                    |wanted| excuses.iter().filter(|found| **found == wanted).count() as u64;
                losses.died_with_node = losses.died_with_node.max(count(Some(Excuse::Died)));
                losses.lost_in_join = losses.lost_in_join.max(count(Some(Excuse::Join)));
                let first = gone.iter().zip(&excuses).find(|(_, excuse)| excuse.is_none());
                missing.extend(first.map(|(change, _)| Missing {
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

    /// The copies that count at the end: of those who are quorate and not frozen.
    fn copies(&self) -> impl Iterator<Item = (Node, &Copy)> {
        let counts =
            |node: Node, copy: &Copy| copy.runs && copy.quorate && !self.stands_still(node);
        let all = self.nodes.iter().map(|(node, copy)| (*node, copy));
        all.filter(move |(node, copy)| counts(*node, copy))
    }

    /// What was acknowledged long enough before the end, and is newer than `held`.
    fn gone<'a>(&self, key: &'a Key, held: u64) -> Vec<&'a Acknowledged> {
        let is_gone = |a: &&Acknowledged| a.number > held && a.at + SPREAD_NS <= self.end;
        key.acknowledged.iter().filter(is_gone).collect()
    }

    fn excuse(&self, key: &str, change: &Acknowledged) -> Option<Excuse> {
        let writer = self.nodes.get(&change.node)?;
        let after = |times: &[u64], within: u64| {
            times.iter().any(|at| (change.at..=change.at.saturating_add(within)).contains(at))
        };
        let is_overruled = after(&writer.overruled, u64::MAX)
            || writer.overruled.iter().any(|at| *at <= change.at && change.at < at + self.join_ns);
        if is_overruled {
            return Some(Excuse::Join);
        }
        let had = |(node, copy): (&Node, &Copy)| {
            *node != change.node && copy.seen.get(key).is_some_and(|most| *most >= change.number)
        };
        let only_writer = !self.nodes.iter().any(had);
        (only_writer && after(&writer.died, DEATH_NS)).then_some(Excuse::Died)
    }
}

/// Why an acknowledged change may be gone.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Excuse {
    Died,
    Join,
}

impl Checker for LostWrite {
    fn name(&self) -> &'static str {
        NAME
    }

    fn see(&mut self, index: usize, seen: &Observation, _: &mut Report<'_>) {
        self.take(index, seen);
    }

    fn finish(&mut self, at: u64, report: &mut Report<'_>) {
        for Missing { key, node, acknowledged: (number, writer, index), held } in self.judge() {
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
    fn what_was_acknowledged_is_held_by_all() {
        assert_eq!(verdict(&format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}")), [""; 0]);
        let lost =
            format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}7 n1 write ok 9 w1\n8 n1 holds 9 w1\n");
        assert_eq!(verdict(&lost), [NAME]);
        assert_eq!(verdict("3 n1 write ok 7 w1\n"), [NAME, NAME]);
        assert_eq!(verdict("3 n1 write failed 7 w1\n"), [""; 0]);
        assert_eq!(verdict(&format!("{BOTH_HOLD_7}29000000000 n1 write ok 8 w1\n")), [""; 0]);
    }

    #[test]
    fn a_copy_that_goes_back_has_lost_it() {
        let back = format!("3 n1 write ok 7 w1\n{BOTH_HOLD_7}9 n2 holds 5 w1\n");
        assert_eq!(verdict(&back), [NAME]);
    }

    #[test]
    fn who_stands_still_at_the_end_is_not_asked() {
        let text = format!("{RING}3 n1 write ok 7 w1\n6 n1 holds 7 w1\n{LATER}");
        let mut settings = settings(3);
        assert_eq!(caught(&settings, &text), [NAME]);
        settings.unable = vec![Interval { node: Node(2), from: 2, to: u64::MAX }];
        assert_eq!(caught(&settings, &text), [""; 0]);
    }

    #[test]
    fn who_dies_at_once_may_take_it_along() {
        let dies =
            "3 n1 write begin 7 w1\n5 n1 write ok 7 w1\n6 n1 holds 7 w1\n8 n0 power n1 off fault\n";
        assert_eq!(verdict(dies), [""; 0]);
        let counted = losses(dies);
        assert_eq!((counted.asked, counted.acknowledged, counted.died_with_node), (1, 1, 1));
        // The other one had it, and has it no more.
        let had =
            format!("5 n1 write ok 7 w1\n{BOTH_HOLD_7}8 n0 power n1 off fault\n9 n2 holds 3 w1\n");
        assert_eq!(verdict(&had), [NAME]);
        // He lived on for long.
        let late = "5 n1 write ok 7 w1\n2000000000 n0 power n1 off fault\n";
        assert_eq!(verdict(late), [NAME]);
    }

    #[test]
    fn the_losing_side_of_a_join_loses() {
        let apart = "3 n1 view 1.2 1\n3 n2 view 2.2 2\n4 n1 write ok 7 w1\n4 n1 holds 7 w1\n";
        let joined = "9 n1 view 1.3 1,2\n9 n2 view 1.3 1,2\n10 n1 holds 0 w1\n";
        assert_eq!(verdict(&format!("{apart}{joined}")), [""; 0]);
        assert_eq!(losses(&format!("{apart}{joined}")).lost_in_join, 1);
        // Nobody came from elsewhere.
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
