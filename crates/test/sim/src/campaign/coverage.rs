//! The coverage that a long campaign must reach.

use super::Subject;
use crate::Counters;

/// The names of the faults, states and timers that should have occurred and did not.
pub fn never_reached(subject: &dyn Subject, counters: &Counters) -> Vec<String> {
    let mut missing: Vec<String> = Vec::new();
    let unseen = |name: &&&str| !counters.events.contains_key(**name);
    missing.extend(subject.faults().iter().filter(unseen).map(ToString::to_string));
    let stack = subject.stack(&subject.plan(1, None));
    let excused = |daemon, name| subject.unreachable().contains(&(daemon, name));
    for (slot, daemon) in stack.daemons().iter().enumerate().filter(|_| subject.covers_daemons()) {
        let coverage = stack.coverage(slot);
        for state in coverage.states {
            let seen = counters.states.contains_key(&(daemon.name, state));
            if !seen && !excused(daemon.name, state) {
                missing.push(format!("state {state} of {}", daemon.name));
            }
        }
        for timer in coverage.timers {
            let seen = counters.timers.contains_key(&(daemon.name, timer));
            if !seen && !excused(daemon.name, timer) {
                missing.push(format!("timer {timer} of {}", daemon.name));
            }
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreached_coverage_points_are_listed() {
        let mut counters = Counters::default();
        counters.count("fault: cut");
        let missing = never_reached(crate::stacks::find("corosync").unwrap(), &counters);
        assert!(!missing.iter().any(|name| name == "fault: cut"));
        assert!(missing.iter().any(|name| name == "fault: disk full"));
        assert!(missing.iter().any(|name| name == "state gather of corosync"));
        assert!(missing.iter().any(|name| name == "timer downcheck of corosync"));
    }
}
