//! Scenario files on simulated clusters, and the DC killed in each of its states.

use std::path::Path;

use observe::{Node, PowerCause};
use scenario::Scenario;
use whole::campaign::DECIDES;
use whole::{RESOURCE, Whole, run};
use world::{Config, Keep, World};

const SECOND: u64 = 1_000_000_000;

/// How many seeds each test plays; more by `WHOLE_SEEDS`.
fn seeds() -> std::ops::RangeInclusive<u64> {
    let count = std::env::var("WHOLE_SEEDS").ok().and_then(|text| text.parse().ok());
    1..=count.unwrap_or(4)
}

fn scenario(name: &str) -> Scenario {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/scenarios");
    let text = std::fs::read_to_string(folder.join(name)).expect("the file is there");
    scenario::parse(&text).expect("it is a scenario")
}

fn write_down<'a>(lines: impl Iterator<Item = &'a str>) {
    if let Ok(file) = std::env::var("WHOLE_TRACE") {
        let lines: Vec<&str> = lines.collect();
        let name = std::thread::current().name().unwrap_or("x").replace("::", ".");
        let file = format!("{file}.{name}");
        std::fs::write(file, lines.join("\n")).expect("the trace is written");
    }
}

fn plays(name: &str) {
    plays_without(name, &[]);
}

fn plays_without(name: &str, off: &[(&'static str, &'static str)]) {
    let scenario = scenario(name);
    for seed in seeds() {
        let outcome =
            run(&scenario, Whole { off: off.to_vec(), ..Whole::default() }, seed, Keep::All);
        write_down(outcome.lines.iter().map(String::as_str));
        if !outcome.passed() {
            let found: Vec<String> =
                outcome.violations.iter().map(|v| format!("{}: {}", v.checker, v.what)).collect();
            panic!("{name}, seed {seed}: {:?}; {}", outcome.failure, found.join("; "));
        }
    }
}

#[test]
fn nodes_form_a_cluster() {
    plays("01-quorum.scn");
}

#[test]
fn a_service_starts() {
    plays("02-service.scn");
}

#[test]
fn a_killed_node_is_fenced_and_comes_back() {
    plays("03-node-killed.scn");
}

#[test]
fn a_minority_is_fenced() {
    plays("04-minority-cut.scn");
}

#[test]
fn a_minority_gives_its_resources_up() {
    plays("05-minority-no-fencing.scn");
}

const BEGINS: &str = "a CIB manager that begins has another status, until the DC sends it one";

#[test]
fn each_daemon_is_killed() {
    plays_without("daemons/01-killed.scn", &[("state", BEGINS)]);
}

#[test]
fn nodes_stop_and_start() {
    plays_without("daemons/02-stop-and-start.scn", &[("state", BEGINS)]);
}

/// Lets time pass until `is`, in steps that are shorter than the steps of a join.
fn until(world: &mut World, seconds: u64, what: &str, is: impl Fn(&World) -> bool) {
    let end = world.now() + seconds * SECOND;
    while !is(world) {
        if world.now() >= end {
            write_down(world.trace().lines());
            panic!("{what}: not within {seconds} s");
        }
        world.run_until(world.now() + 20_000);
    }
}

/// The one that decides is idle, and all others follow.
fn is_settled(world: &World) -> bool {
    let nodes = world.nodes();
    let state = |node: &Node| world.daemon_state(*node, "pacemaker-controld");
    let idle = nodes.iter().filter(|node| state(node) == Some("S_IDLE")).count();
    let members = nodes.iter().filter(|node| state(node) == Some("S_NOT_DC")).count();
    idle == 1 && members + 1 == nodes.len()
}

fn killed_in(state: &str, kill: impl Fn(&mut World, Node)) {
    for seed in seeds() {
        let config = Config { keep: Keep::All, ..Config::new(seed, 3, RESOURCE) };
        let mut world = World::new(config, Box::new(Whole::default()));
        world.nodes().into_iter().for_each(|node| world.start(node));
        let find = |world: &World| {
            let nodes = world.nodes();
            nodes
                .into_iter()
                .find(|node| world.daemon_state(*node, "pacemaker-controld") == Some(state))
        };
        until(&mut world, 60, state, |world| find(world).is_some());
        let victim = find(&world).expect("it is in this state");
        kill(&mut world, victim);
        world.run_until(world.now() + 10 * SECOND);
        // Nobody fences a node that was lost before it had ever joined.
        if !world.has_power(victim) {
            world.power_on(victim, PowerCause::Operator);
            world.run_until(world.now() + SECOND);
        }
        until(&mut world, 120, &format!("seed {seed}: settled after {state}"), is_settled);
        let violations = checkers::check(&checkers::Settings::majority(3), world.observations());
        assert!(violations.is_empty(), "seed {seed}, {state}: {violations:?}");
    }
}

#[test]
fn the_dc_loses_its_power_in_each_state() {
    for state in DECIDES {
        killed_in(state, |world, node| world.power_off(node, PowerCause::Fault));
    }
}

#[test]
fn the_dc_process_is_killed_in_each_state() {
    for state in DECIDES {
        killed_in(state, |world, node| {
            world.kill_daemon(node, "pacemaker-controld").expect("it is a daemon");
        });
    }
}

fn holders(world: &World) -> Vec<Node> {
    let mut picture = scenario::Picture::default();
    world.observations().iter().for_each(|seen| picture.apply(seen));
    picture.holders(RESOURCE).into_iter().collect()
}

/// [ATTR-17] Every node is in standby until it reboots, so a lost attribute starts the resource.
#[test]
fn transient_attributes_survive_a_respawn_of_attrd_but_not_a_reboot() {
    for seed in seeds() {
        let mut world = World::new(Config::new(seed, 3, RESOURCE), Box::new(Whole::default()));
        world.nodes().into_iter().for_each(|node| world.start(node));
        until(&mut world, 60, "a settled cluster", is_settled);
        for node in world.nodes() {
            world.order(node, world::corosync::CLIENT, "standby-until-reboot").unwrap();
        }
        world.run_until(world.now() + 10 * SECOND);
        assert_eq!(holders(&world), [], "seed {seed}");

        let in_standby = world.observations().len();
        for node in world.nodes() {
            world.kill_daemon(node, "pacemaker-attrd").unwrap();
            world.run_until(world.now() + 10 * SECOND);
        }
        let mut since = world.observations()[in_standby..].iter();
        let start = since.find(|seen| matches!(seen.event, observe::Event::Start { .. }));
        assert_eq!(start, None, "seed {seed}");

        world.power_off(Node(2), PowerCause::Fault);
        world.run_until(world.now() + 20 * SECOND);
        if !world.has_power(Node(2)) {
            world.power_on(Node(2), PowerCause::Operator);
        }
        world.run_until(world.now() + 30 * SECOND);
        assert_eq!(holders(&world), [Node(2)], "seed {seed}");
    }
}
