//! Checks that a random cluster settles: after a few simulated transitions, the scheduler plans
//! nothing new.
//!
//! For a longer campaign, set `SYSTOLE_SCHED_SEEDS` to the number of clusters.

use std::path::Path;

use compare::based::ScratchDir;
use sched_cases::campaign::generate_cib;

use crate::{OURS, run};

/// One transition may not be enough: resources on a remote node are probed only after its
/// connection has started, and failed actions are retried.
const MAX_TRANSITIONS: usize = 9;

enum Outcome {
    /// The cluster is idle after this many transitions.
    Settled(usize),
    /// A transition repeats, as it does with upstream. Either its actions leave no trace in a
    /// simulation, such as cancellations and the clearing of failures, or the constraints cannot be
    /// satisfied.
    Repeats,
    /// Every transition differs from all earlier ones.
    NeverSettles,
    /// Order constraints make actions wait for each other.
    OrderingLoop,
}

#[test]
fn repeated_transitions_converge() {
    let seeds = std::env::var("SYSTOLE_SCHED_SEEDS").ok().and_then(|text| text.parse().ok());
    let seeds = seeds.unwrap_or(60);
    let scratch = ScratchDir::new().expect("a directory");
    let (mut settled, mut repeating, mut loops, mut unsettled) = (0, 0, 0, Vec::new());
    for seed in 0..seeds {
        match transitions(scratch.path(), &generate_cib(seed).text()) {
            Outcome::Settled(0) => {}
            Outcome::Settled(_) => settled += 1,
            Outcome::Repeats => repeating += 1,
            Outcome::OrderingLoop => loops += 1,
            Outcome::NeverSettles => unsettled.push(seed),
        }
    }
    assert!(unsettled.is_empty(), "there is always something else to do: seeds {unsettled:?}");
    assert!(settled > seeds / 4, "{settled} settled, {repeating} repeat, {loops} circles");
}

/// Simulates transitions until one is empty or repeats an earlier one.
fn transitions(scratch: &Path, cib: &str) -> Outcome {
    let [input, output, graph] = ["in.xml", "out.xml", "graph.xml"].map(|name| scratch.join(name));
    std::fs::write(&input, cib).expect("a file");
    let mut seen = Vec::new();
    for count in 0..=MAX_TRANSITIONS {
        let [from, to, plan] = [&input, &output, &graph].map(|path| path.to_str().expect("a name"));
        let result = run(OURS, "crm_simulate", &["-x", from, "-SQ", "-O", to, "-G", plan]);
        let error = String::from_utf8_lossy(&result.stderr);
        if error.contains("An invalid transition was produced") {
            return Outcome::OrderingLoop;
        }
        assert!(result.status.success(), "{error}");
        let plan = std::fs::read_to_string(&graph).expect("a graph");
        if !plan.contains("<rsc_op ") && !plan.contains("<crm_event ") {
            return Outcome::Settled(count);
        }
        // The attributes contain call IDs, which differ in each transition.
        let actions: Vec<&str> =
            plan.lines().filter(|line| !line.contains("<attributes ")).collect();
        let actions = actions.join("\n");
        if seen.contains(&actions) {
            return Outcome::Repeats;
        }
        seen.push(actions);
        std::fs::rename(&output, &input).expect("the next input");
    }
    Outcome::NeverSettles
}
