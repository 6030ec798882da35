//! Checks that a node which is reported as fenced really lost power.
//!
//! A report of successful fencing is correct if the target is off, or lost power at most
//! [`Settings::fence_window_ns`] earlier. The window allows for a reboot.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation};

use crate::checkers::{Checker, Finding, Reporter, Settings};

pub(crate) const NAME: &str = "fencing-truth";

pub(crate) struct FencingTruth {
    window_ns: u64,
    power: BTreeMap<Node, Power>,
}

/// The power state and last power loss of a node that has lost power at least once.
struct Power {
    on: bool,
    lost_at: u64,
    /// The position of that power loss in the observation stream, which a finding cites.
    index: usize,
}

impl FencingTruth {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self { window_ns: settings.fence_window_ns, power: BTreeMap::new() }
    }
}

impl Checker for FencingTruth {
    fn name(&self) -> &'static str {
        NAME
    }

    fn observe(&mut self, index: usize, observation: &Observation, report: &mut Reporter<'_>) {
        match &observation.event {
            Event::Power { target, on: false, .. } => {
                self.power.insert(*target, Power { on: false, lost_at: observation.at, index });
            }
            Event::Power { target, on: true, .. } => {
                if let Some(power) = self.power.get_mut(target) {
                    power.on = true;
                }
            }
            Event::Fenced { target, ok: true } => {
                let power = self.power.get(target);
                let is_true = power.is_some_and(|power| {
                    !power.on || power.lost_at.saturating_add(self.window_ns) >= observation.at
                });
                if !is_true {
                    let last = power.map(|power| power.index);
                    report.add(Finding {
                        at: observation.at,
                        what: format!(
                            "{} was told that {target} is fenced, which did not lose its power",
                            observation.node
                        ),
                        nodes: vec![observation.node, *target],
                        rsc: None,
                        evidence: last.into_iter().chain([index]).collect(),
                    });
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::checkers::testing::{caught, settings};

    fn verdict(text: &str) -> Vec<&'static str> {
        caught(&settings(3), text)
    }

    #[test]
    fn a_node_without_power_is_fenced() {
        assert_eq!(verdict("1 n0 power n1 off fence\n2 n2 fenced n1 yes\n"), [""; 0]);
        assert_eq!(verdict("1 n0 power n1 off fault\n900 n2 fenced n1 yes\n"), [""; 0]);
    }

    #[test]
    fn a_reboot_counts_for_as_long_as_an_agent_may_take() {
        let reboot = "1 n0 power n1 off fence\n5 n0 power n1 on fence\n";
        assert_eq!(verdict(&format!("{reboot}101 n2 fenced n1 yes\n")), [""; 0]);
        assert_eq!(verdict(&format!("{reboot}102 n2 fenced n1 yes\n")), ["fencing-truth"]);
    }

    #[test]
    fn a_lie_is_caught_and_a_failure_is_none() {
        assert_eq!(verdict("2 n2 fenced n1 yes\n"), ["fencing-truth"]);
        let other = "1 n0 power n3 off fence\n2 n2 fenced n1 yes\n";
        assert_eq!(verdict(other), ["fencing-truth"]);
        assert_eq!(verdict("2 n2 fenced n1 no\n"), [""; 0]);
    }
}
