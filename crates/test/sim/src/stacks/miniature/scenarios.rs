//! Runs scenario files on the miniature.

use scenario::checkers::Settings;
use scenario::{Fencing, Scenario};

use super::{FENCE_WINDOW_NS, MINORITY_STOP_NS, Miniature};
use crate::{Config, Outcome, ScenarioWorld, TraceRetention, World};

/// How long the fence agent waits before it reports success if a scenario has no fencing. That is
/// longer than a healthy node without quorum needs to stop, and shorter than the agent's timeout.
const FAKE_FENCING_NS: u64 = 4_500_000_000;

/// Runs a scenario, and then all checkers on its trace.
///
/// # Errors
/// If the scenario is for other stacks, or has more resources than the miniature can manage.
pub fn run_scenario(
    scenario: &Scenario,
    seed: u64,
    keep: TraceRetention,
) -> Result<Outcome, String> {
    let stacks = &scenario.stacks;
    if !stacks.is_empty() && !stacks.iter().any(|name| name == "miniature") {
        return Err(format!("it is for the stacks {}", stacks.join(", ")));
    }
    let (rsc, members) = managed_resource(scenario)
        .ok_or("the miniature keeps one resource, or one group of all of them")?;
    let config = Config { keep, members, ..Config::new(seed, scenario.nodes, &rsc) };
    // The plant `reorder` needs the client's messages.
    let mut world = World::new(config, Box::new(Miniature { chatter_ms: Some(500) }));
    if let Fencing::Off { .. } = scenario.fencing {
        world.agents.fake_fencing_ns = Some(FAKE_FENCING_NS);
    }
    let mut sim = ScenarioWorld::new(world);
    let report = scenario::run(scenario, &mut sim);
    Ok(sim.judge(&settings(scenario, sim.world()), report))
}

/// The one resource that the keepers manage, with the names under which it is observed. It is the
/// scenario's only resource, a group of all its resources, or an unobserved placeholder.
fn managed_resource(scenario: &Scenario) -> Option<(String, Vec<String>)> {
    let all: Vec<String> = scenario.resources.iter().map(|rsc| rsc.id.clone()).collect();
    match (all.as_slice(), scenario.groups.as_slice()) {
        ([], []) => Some(("idle".into(), all)),
        ([one], []) => Some((one.clone(), all)),
        (_, [(group, members)]) if members.len() == all.len() => {
            Some((group.clone(), members.clone()))
        }
        _ => None,
    }
}

fn settings(scenario: &Scenario, world: &World) -> Settings {
    let mut settings = Settings::majority(scenario.nodes);
    settings.minority_stop_ns = MINORITY_STOP_NS;
    settings.fence_window_ns = FENCE_WINDOW_NS;
    settings.unavailable = world.unable();
    match &scenario.fencing {
        Fencing::On => settings,
        Fencing::Off { because } => settings.without_fencing(because),
    }
}
