//! Makes a failing plan smaller.

use super::run::run;
use super::{Plan, TimedFault};
use crate::TraceRetention;

/// Removes faults as long as the plan fails in the same way, first in large chunks and then one by
/// one. Uses at most `tries` runs.
pub fn shrink(plan: &Plan, failure: &str, tries: u32) -> Plan {
    shrink_by(plan, tries, |smaller| {
        run(smaller, TraceRetention::Hash).fault.is_some_and(|fault| fault.name() == failure)
    })
}

fn shrink_by(plan: &Plan, mut tries: u32, mut fails: impl FnMut(&Plan) -> bool) -> Plan {
    let mut best = plan.clone();
    let mut chunk_len = best.faults.len().div_ceil(2);
    while chunk_len > 0 {
        let mut start = 0;
        while start < best.faults.len() {
            if tries == 0 {
                return best;
            }
            tries -= 1;
            let smaller = Plan { faults: without(&best.faults, start, chunk_len), ..best.clone() };
            if fails(&smaller) {
                best = smaller;
            } else {
                start += chunk_len;
            }
        }
        chunk_len = if chunk_len == 1 { 0 } else { chunk_len.div_ceil(2) };
    }
    best
}

fn without(faults: &[TimedFault], start: usize, count: usize) -> Vec<TimedFault> {
    let end = (start + count).min(faults.len());
    [&faults[..start], &faults[end..]].concat()
}

#[cfg(test)]
mod tests {
    use sansio::observe::Node;

    use super::*;
    use crate::campaign::Fault;

    #[test]
    fn only_the_faults_that_matter_stay() {
        let faults = (1..=40).map(|n| TimedFault { at: n, fault: Fault::Kill(Node(1)) }).collect();
        let plan = Plan { faults, ..crate::stacks::find("corosync").unwrap().plan(1, None) };
        let fails = |plan: &Plan| {
            let has = |at| plan.faults.iter().any(|timed| timed.at == at);
            has(7) && has(31)
        };
        let small = shrink_by(&plan, 1000, fails);
        assert_eq!(small.faults.iter().map(|timed| timed.at).collect::<Vec<_>>(), [7, 31]);
        let tried = shrink_by(&plan, 1, fails);
        assert!(tried.faults.len() >= 20, "one try drops at most a half");
    }
}
