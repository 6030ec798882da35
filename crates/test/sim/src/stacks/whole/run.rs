//! Runs scenario files on the product's daemons.
//!
//! The cluster has the same defaults as the lab's, so a file means the same in both. A header or
//! step that the simulator cannot honour is an error.

mod cluster;
mod corosync;
mod initial_cib;
mod stack;
mod support;
mod writer;

use scenario::Scenario;

use crate::{Outcome, TraceRetention};
use cluster::ScenarioCluster;

/// Runs a scenario, and then all checkers on its trace.
///
/// # Errors
/// The scenario needs something that is not simulated, or its configuration is invalid.
pub fn run_scenario(
    scenario: &Scenario,
    seed: u64,
    keep: TraceRetention,
) -> Result<Outcome, String> {
    support::check(scenario)?;
    let mut cluster = ScenarioCluster::new(scenario, seed, keep)?;
    let report = scenario::run(scenario, &mut cluster);
    Ok(cluster.judge(report))
}
