//! Checks that a node without quorum stops its resources within a time limit.
//!
//! The time starts when the node reports that it is inquorate, and excludes intervals in which it
//! could not act. A resource whose stop failed is exempt, because an inquorate partition cannot
//! fence.

use std::collections::{BTreeMap, BTreeSet};

use sansio::observe::{Event, Node, Observation, Step};

use crate::checkers::activity::{Activity, Change};
use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "minority-stops";

pub(crate) struct MinorityStops {
    settings: Settings,
    activity: Activity,
    inquorate: BTreeMap<Node, InquoratePeriod>,
}

/// A period in which a node has no quorum.
struct InquoratePeriod {
    since: u64,
    index: usize,
    /// Resources whose stop failed during the period.
    failed_stops: BTreeSet<String>,
}

impl MinorityStops {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            settings: settings.clone(),
            activity: Activity::default(),
            inquorate: BTreeMap::new(),
        }
    }

    /// Ends the node's inquorate period, and checks the resources that are still active on it.
    fn end_period(&mut self, node: Node, at: u64, report: &mut Reporter<'_>) {
        let active: Vec<(String, usize)> =
            self.activity.on(node).map(|(rsc, since)| (rsc.clone(), since)).collect();
        self.check_deadline(node, &active, at, report);
        self.inquorate.remove(&node);
    }

    fn check_deadline(
        &self,
        node: Node,
        active: &[(String, usize)],
        at: u64,
        report: &mut Reporter<'_>,
    ) {
        let Some(period) = self.inquorate.get(&node) else { return };
        let unavailable = self.settings.unavailable_ns(node, period.since, at);
        let elapsed = (at - period.since).saturating_sub(unavailable);
        if elapsed <= self.settings.minority_stop_ns {
            return;
        }
        let is_blocked = |rsc: &str| {
            let name = rsc.split([':', '@']).next().unwrap_or_default();
            self.settings.blocked_stops.contains(name)
        };
        let counts = |rsc: &str| !period.failed_stops.contains(rsc) && !is_blocked(rsc);
        for (rsc, since) in active.iter().filter(|(rsc, _)| counts(rsc)) {
            report.add(Finding {
                at,
                what: format!(
                    "{rsc} is active on {node} {} after it lost quorum",
                    crate::checkers::seconds(elapsed)
                ),
                nodes: vec![node],
                rsc: Some(rsc.clone()),
                evidence: vec![*since, period.index],
            });
        }
    }
}

impl Checker for MinorityStops {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        if let Change::Ended(node, ended) = self.activity.apply(index, observation) {
            self.check_deadline(node, &ended, observation.at, report);
        }
        match &observation.event {
            Event::Quorum { quorate: false, .. } => {
                let fresh = || InquoratePeriod {
                    since: observation.at,
                    index,
                    failed_stops: BTreeSet::new(),
                };
                self.inquorate.entry(observation.node).or_insert_with(fresh);
            }
            Event::Quorum { quorate: true, .. } | Event::RingUp | Event::Left => {
                self.end_period(observation.node, observation.at, report);
            }
            Event::Power { target, on: false, .. } => {
                self.end_period(*target, observation.at, report);
            }
            Event::Stop { rsc, step: Step::Failed } => {
                if let Some(period) = self.inquorate.get_mut(&observation.node) {
                    period.failed_stops.insert(rsc.clone());
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, at: u64, report: &mut Reporter<'_>) {
        let nodes: Vec<Node> = self.inquorate.keys().copied().collect();
        for node in nodes {
            self.end_period(node, at, report);
        }
    }
}

#[cfg(test)]
mod tests {
    use sansio::observe::Node;

    use crate::checkers::Interval;
    use crate::checkers::testing::{caught, settings};

    const LOST: &str =
        "1 n1 view 1.1 1\n1 n1 start begin a\n2 n1 start ok a\n10 n1 quorum 1.1 no\n";

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), &format!("{LOST}{text}"))
    }

    #[test]
    fn a_stop_within_the_bound_is_fine() {
        assert_eq!(verdict("20 n1 stop begin a\n110 n1 stop ok a\n500 n0 mark end\n"), [""; 0]);
    }

    #[test]
    fn a_late_stop_and_none_are_caught() {
        assert_eq!(verdict("20 n1 stop begin a\n111 n1 stop ok a\n"), ["minority-stops"]);
        assert_eq!(verdict("500 n0 mark end\n"), ["minority-stops"]);
        assert_eq!(verdict("500 n0 power n1 off fence\n"), ["minority-stops"]);
    }

    #[test]
    fn power_or_quorum_in_time_ends_it() {
        assert_eq!(verdict("50 n0 power n1 off fence\n500 n0 mark end\n"), [""; 0]);
        assert_eq!(verdict("50 n1 view 1.2 1,2\n50 n1 quorum 1.2 yes\n500 n0 mark end\n"), [""; 0]);
    }

    #[test]
    fn quorum_that_comes_too_late_excuses_nothing() {
        assert_eq!(verdict("500 n1 view 1.2 1,2\n500 n1 quorum 1.2 yes\n"), ["minority-stops"]);
    }

    #[test]
    fn saying_it_again_does_not_start_the_clock_again() {
        assert_eq!(verdict("90 n1 quorum 1.1 no\n150 n0 mark end\n"), ["minority-stops"]);
    }

    #[test]
    fn a_failed_stop_is_excused() {
        assert_eq!(verdict("20 n1 stop begin a\n30 n1 stop failed a\n500 n0 mark end\n"), [""; 0]);
    }

    #[test]
    fn a_start_without_quorum_is_caught() {
        let started = "20 n1 stop ok a\n200 n1 start begin a\n210 n0 mark end\n";
        assert_eq!(verdict(started), ["minority-stops"]);
    }

    #[test]
    fn time_in_which_it_could_not_act_does_not_count() {
        let mut settings = settings(3);
        settings.unavailable.push(Interval { node: Node(1), from: 50, to: 400 });
        let frozen = format!("{LOST}450 n1 stop ok a\n");
        assert_eq!(caught(&settings, &frozen), [""; 0]);
        let slow = format!("{LOST}600 n1 stop ok a\n");
        assert_eq!(caught(&settings, &slow), ["minority-stops"]);
    }
}
