//! Checks on the product's daemons that the engine's plants and disk faults take effect.

use sansio::observe::{Node, PowerCause};
use scenario::PLANTS;
use scenario::checkers::Settings;
use sim::stacks::corosync::CorosyncStack;
use sim::stacks::corosync::shape::Shape;
use sim::stacks::whole::run_scenario;
use sim::{Config, DiskWeather, TraceRetention, World};

use crate::scenario_files::{assert_passes, directory};

const SECOND: u64 = 1_000_000_000;

#[test]
fn every_plant_is_caught_by_its_checker_and_by_no_other() {
    for (_, name, checker) in PLANTS {
        let file = directory("plants").join(format!("{name}.scn"));
        for seed in 1..=3 {
            let outcome = assert_passes("whole", &file, seed);
            let caught: Vec<&str> = outcome.violations.iter().map(|v| v.checker).collect();
            assert!(
                !caught.is_empty() && caught.iter().all(|c| c == checker),
                "{name}: {caught:?}"
            );
        }
    }
}

#[test]
fn a_step_that_names_an_unknown_daemon_fails_with_those_there_are() {
    let text = "title t\nnodes 1\nstart all\nkill-daemon n1 keeper\n";
    let outcome = run_scenario(&scenario::parse(text).unwrap(), 1, TraceRetention::Hash).unwrap();
    let why = outcome.failure.expect("it fails").why;
    assert!(why.contains("corosync, pacemaker-based"), "{why}");
}

/// The checkers that report a violation when n1 loses power repeatedly. A lying disk acknowledges
/// writes that a power loss can still undo.
fn after_power_losses(seed: u64, lying: bool) -> Vec<&'static str> {
    let stack = CorosyncStack { shape: Shape::plain() };
    let mut world = World::new(Config::new(seed, 3, "none"), Box::new(stack));
    world.set_disk(Node(1), DiskWeather { lying, ..DiskWeather::default() });
    world.nodes().into_iter().for_each(|node| world.start(node));
    for round in 1..=6 {
        world.run_until(round * 3 * SECOND);
        world.power_off(Node(1), PowerCause::Fault);
        // The node returns alone, so only its disk can keep it from reusing a ring ID.
        world.network.partition(vec![[Node(1)].into(), [Node(2), Node(3)].into()]);
        world.power_on(Node(1), PowerCause::Operator);
    }
    world.run_until(22 * SECOND);
    let mut settings = Settings::majority(3);
    settings.separate_observers = true;
    // [TOTEM-3] After a crash, a node may use a lower ring ID that it has never used.
    settings.may_restart_lower = settings.votes.keys().copied().collect();
    let found = scenario::checkers::check(&settings, world.observations());
    found.into_iter().map(|violation| violation.checker).collect()
}

#[test]
fn a_disk_that_loses_synced_writes_violates_the_views_check() {
    assert!((1..=10).all(|seed| after_power_losses(seed, false).is_empty()));
    let broken = (1..=10).flat_map(|seed| after_power_losses(seed, true));
    assert!(broken.collect::<Vec<_>>().contains(&"views"));
}
