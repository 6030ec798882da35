//! Scenario files on the miniature.

use scenario::Scenario;
use sim::TraceRetention;
use sim::stacks::miniature::run_scenario;

use crate::scenario_files::{assert_passes, files, read};

fn is_for_the_miniature(scenario: &Scenario) -> bool {
    scenario.stacks.is_empty() || scenario.stacks.iter().any(|stack| stack == "miniature")
}

#[test]
fn every_scenario_passes_on_the_miniature() {
    let mut ran = 0;
    for file in ["", "simulated", "miniature"].into_iter().flat_map(files) {
        if is_for_the_miniature(&read(&file)) {
            ran += 1;
            for seed in 1..=3 {
                assert_passes("miniature", &file, seed);
            }
        }
    }
    assert!(ran >= 5, "only {ran} scenario files for the miniature");
}

#[test]
fn an_unsupported_scenario_is_refused_with_the_reason() {
    let refuse = |text: &str| {
        let scenario = scenario::parse(text).expect("it is well-formed");
        run_scenario(&scenario, 1, TraceRetention::Hash).unwrap_err()
    };
    let two = "title t\nnodes 1\nresource a x:y:z\nresource b x:y:z\nstart all\n";
    assert!(refuse(two).contains("one resource"));
    let other = "title t\nnodes 1\nstacks reference\nstart all\n";
    assert_eq!(refuse(other), "it is for the stacks reference");
}
