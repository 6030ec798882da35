//! Safety checkers for the traces of simulated and real clusters.
//!
//! A checker reads only [`sansio::observe::Observation`]s in time order, never a core's state or
//! the scenario. [`check`] runs all checkers that [`Settings`] does not disable. Each [`Violation`]
//! includes the observations that prove it, and prints them in the trace format, so they can be
//! checked again on their own.
//!
//! | checker | invariant |
//! |---|---|
//! | `single-active` | No resource is active on two nodes at once. |
//! | `fence-before-start` | A lost node's resource starts elsewhere only after fencing or a confirmed stop. |
//! | `quorum` | A quorate node's membership has enough votes, and at most one partition is quorate. A node claims no quorum after a long pause, or while `wait_for_all` applies. |
//! | `views` | A ring ID has one set of members. A node's ring IDs increase and never repeat. |
//! | `order` | All nodes deliver a ring's messages in the same order. Nodes that move to the next ring together have delivered the same messages. |
//! | `state` | Within a ring, equal CIB versions have equal content. All nodes converge after the faults end. |
//! | `lost-write` | An acknowledged configuration change persists, apart from two permitted cases that are counted. |
//! | `minority-stops` | An inquorate node stops its resources within a time limit. |
//! | `fencing-truth` | A node that is reported as fenced really lost power. |
//!
//! `single-active` checks what really happened, and `fence-before-start` checks what the cluster
//! could know. Starting a resource without fencing violates only the second if the lost node
//! happens to be off.

mod activity;
mod fence_before_start;
mod fencing_truth;
mod lost_write;
mod minority_stops;
mod order;
mod quorum;
mod settings;
mod single_active;
mod state;
#[cfg(test)]
mod testing;
mod views;

use std::fmt;

use sansio::observe::{Node, Observation};

pub use lost_write::Losses;
pub use settings::{Interval, Settings};

/// The names of all checkers, as scenario files and settings use them.
pub const NAMES: &[&str] = &[
    single_active::NAME,
    fence_before_start::NAME,
    quorum::NAME,
    views::NAME,
    order::NAME,
    state::NAME,
    lost_write::NAME,
    minority_stops::NAME,
    fencing_truth::NAME,
];

/// A violation of a checker's invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// One of [`NAMES`].
    pub checker: &'static str,
    /// When the violation became visible, in nanoseconds on the clock of the observations.
    pub at: u64,
    /// What happened, in one sentence.
    pub what: String,
    /// The nodes involved.
    pub nodes: Vec<Node>,
    /// The resource involved, if any.
    pub rsc: Option<String>,
    /// The observations that prove the violation, in time order.
    pub evidence: Vec<Observation>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}", self.checker, seconds(self.at), self.what)?;
        for observation in &self.evidence {
            write!(f, "\n    {observation}")?;
        }
        Ok(())
    }
}

/// Runs every enabled checker over a trace, and returns the violations in time order. An unsorted
/// trace is sorted first; simultaneous observations keep their order.
pub fn check(settings: &Settings, trace: &[Observation]) -> Vec<Violation> {
    if trace.is_sorted_by_key(|observation| observation.at) {
        return check_sorted(settings, trace);
    }
    let mut sorted = trace.to_vec();
    sorted.sort_by_key(|observation| observation.at);
    check_sorted(settings, &sorted)
}

fn check_sorted(settings: &Settings, trace: &[Observation]) -> Vec<Violation> {
    let mut found = Vec::new();
    for mut checker in checkers(settings) {
        let mut report = Reporter { name: checker.name(), trace, found: &mut found };
        for (index, observation) in trace.iter().enumerate() {
            checker.observe(index, observation, &mut report);
        }
        checker.finish(trace.last().map_or(0, |observation| observation.at), &mut report);
    }
    found.sort_by_key(|violation| violation.at);
    found
}

fn checkers(settings: &Settings) -> Vec<Box<dyn Checker>> {
    let mut all: Vec<Box<dyn Checker>> = vec![
        Box::<single_active::SingleActive>::default(),
        Box::new(fence_before_start::FenceBeforeStart::new(settings)),
        Box::new(quorum::Quorum::new(settings)),
        Box::new(quorum::Stale::new(settings)),
        Box::new(views::Views::new(settings)),
        match settings.separate_observers {
            true => Box::<order::Watched>::default(),
            false => Box::new(order::Order::new(settings)),
        },
        Box::new(state::State::new(settings)),
        Box::new(lost_write::LostWrite::new(settings)),
        Box::new(minority_stops::MinorityStops::new(settings)),
        Box::new(fencing_truth::FencingTruth::new(settings)),
    ];
    if let Some(waiting) = quorum::Waiting::new(settings) {
        all.push(Box::new(waiting));
    }
    // A fixed majority already rules out two simultaneous quorate partitions. The check is then
    // needed only at the times when the cluster had settled.
    if (settings.quorum == 0 || !settings.settled_at.is_empty()) && !settings.may_split {
        all.push(Box::new(quorum::Partitions::new(settings)));
    }
    all.into_iter().filter(|checker| !settings.disabled.contains_key(checker.name())).collect()
}

/// A test oracle that receives each observation of a trace once, in time order.
trait Checker {
    fn name(&self) -> &'static str;

    /// Processes the observation at position `index` of the trace.
    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>);

    /// Runs the final checks. `at` is the time of the last observation.
    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        let _ = (at, report);
    }
}

/// Collects one checker's violations.
struct Reporter<'a> {
    name: &'static str,
    trace: &'a [Observation],
    found: &'a mut Vec<Violation>,
}

/// A [`Violation`] as a checker reports it, with trace indices as `evidence`.
#[derive(Default)]
struct Finding {
    at: u64,
    what: String,
    nodes: Vec<Node>,
    rsc: Option<String>,
    evidence: Vec<usize>,
}

/// The limit of violations for each checker, because one fault usually causes many.
const MAX_FINDINGS: usize = 20;

impl Reporter<'_> {
    fn add(&mut self, finding: Finding) {
        let earlier = self.found.iter().filter(|v| v.checker == self.name).count();
        if earlier >= MAX_FINDINGS {
            return;
        }
        let Finding { at, what, nodes, rsc, mut evidence } = finding;
        evidence.sort_unstable();
        evidence.dedup();
        let evidence = evidence.into_iter().map(|index| self.trace[index].clone()).collect();
        self.found.push(Violation { checker: self.name, at, what, nodes, rsc, evidence });
    }
}

/// `12.034s`, for people.
fn seconds(nanos: u64) -> String {
    format!("{}.{:03}s", nanos / 1_000_000_000, nanos / 1_000_000 % 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{caught, settings, trace};

    #[test]
    fn each_plant_has_a_checker_and_each_checker_a_plant() {
        let mut planted: Vec<&str> = crate::PLANTS.iter().map(|(_, _, name)| *name).collect();
        let mut names = NAMES.to_vec();
        planted.sort_unstable();
        names.sort_unstable();
        assert_eq!(planted, names);
    }

    #[test]
    fn a_trace_out_of_order_is_sorted_first() {
        let late = "5 n1 stop ok a\n1 n1 start begin a\n9 n2 start begin a\n";
        assert_eq!(caught(&settings(2), late), [""; 0]);
    }

    #[test]
    fn a_checker_can_be_switched_off_with_a_reason() {
        let double = "1 n1 start begin a\n9 n2 start begin a\n";
        assert_eq!(caught(&settings(2), double), ["single-active"]);
        let mut lax = settings(2);
        lax.disabled.insert("single-active", "the variant shows what is lost".into());
        assert_eq!(caught(&lax, double), [""; 0]);
    }

    #[test]
    fn a_violation_reads_as_a_sentence_with_its_evidence() {
        let trace = trace("1000000000 n1 start begin a\n2500000000 n2 start begin a\n");
        let text = check(&settings(2), &trace)[0].to_string();
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "single-active at 2.500s: a starts on n2 while it is active on n1");
        assert_eq!(lines[1].trim(), "1000000000 n1 start begin a");
        assert_eq!(lines[2].trim(), "2500000000 n2 start begin a");
    }

    #[test]
    fn a_rule_that_stays_broken_is_listed_so_often_only() {
        let starts = (0..100).map(|i| format!("{i} n{} start begin a\n", 1 + i % 2));
        let trace = trace(&starts.collect::<String>());
        assert_eq!(check(&settings(2), &trace).len(), MAX_FINDINGS);
    }
}
