//! Scenario files on simulated clusters of the whole resource manager.

use checkers::{Settings, Violation};
use scenario::{Failure, Fencing, Scenario};
use world::{Config, Keep, Sim, World};

use crate::{RESOURCE, Whole};

/// A node without quorum has so long to stop its resource.
const MINORITY_STOP_NS: u64 = 60_000_000_000;
const FENCE_WINDOW_NS: u64 = 120_000_000_000;

/// What a scenario gave.
#[derive(Debug)]
pub struct Outcome {
    /// The step that failed, if one did.
    pub failure: Option<Failure>,
    /// What the checkers found.
    pub violations: Vec<Violation>,
    /// The world's own trace, as far as it was kept.
    pub lines: Vec<String>,
}

impl Outcome {
    /// Whether every step came true and no rule was broken.
    pub fn passed(&self) -> bool {
        self.failure.is_none() && self.violations.is_empty()
    }
}

/// What the file calls the resource, or the group of all resources.
fn unit(scenario: &Scenario) -> (String, Vec<String>) {
    let all: Vec<String> = scenario.resources.iter().map(|rsc| rsc.id.clone()).collect();
    match scenario.groups.first() {
        Some((group, members)) => (group.clone(), members.clone()),
        None => (all.first().cloned().unwrap_or_else(|| RESOURCE.into()), all),
    }
}

/// Runs a scenario on `whole`, with all checkers after it.
pub fn run(scenario: &Scenario, mut whole: Whole, seed: u64, keep: Keep) -> Outcome {
    let (rsc, members) = unit(scenario);
    whole.shape.options.extend(scenario.properties.iter().cloned());
    let mut settings = Settings::majority(scenario.nodes);
    (settings.minority_stop_ns, settings.fence_window_ns) = (MINORITY_STOP_NS, FENCE_WINDOW_NS);
    if let Fencing::Off { because } = &scenario.fencing {
        whole.shape.options.push(("stonith-enabled".into(), "false".into()));
        settings = settings.without_fencing(because);
        // The majority starts what it believes lost, and until the next join two
        // parts of the cluster keep two copies of the configuration.
        for checker in ["single-active", "state"] {
            settings.off.insert(checker, because.clone());
        }
    }
    let off = whole.off.iter().map(|(checker, why)| (*checker, (*why).to_owned()));
    settings.off.extend(off);
    whole.resource.clone_from(&rsc);
    let config = Config { keep, members, ..Config::new(seed, scenario.nodes, &rsc) };
    let mut sim = Sim::of(World::new(config, Box::new(whole)));
    let report = scenario::run(scenario, &mut sim);
    settings.unable = sim.world().unable();
    Outcome {
        failure: report.failure,
        violations: checkers::check(&settings, &report.trace),
        lines: sim.world().trace().lines().map(str::to_owned).collect(),
    }
}

pub(crate) fn run_scenario(_: &Scenario, _: u64, _: Keep) -> Result<world::Outcome, String> {
    Err("the stack whole cannot run scenario files".into())
}
