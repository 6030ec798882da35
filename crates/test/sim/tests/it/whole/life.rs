//! Scenario files on simulated clusters, and the DC killed in each of its states.

use sansio::observe::{Event, Node, PowerCause, Step};
use scenario::Scenario;
use sim::stacks::whole::campaign::ELECTION_AND_DC_STATES;
use sim::stacks::whole::{RESOURCE, WholeStack, run_scenario};
use sim::{Config, Outcome, TraceRetention, World};

use crate::scenario_files;

const SECOND: u64 = 1_000_000_000;

/// The seeds of each test. `WHOLE_SEEDS` sets their number.
fn seeds() -> std::ops::RangeInclusive<u64> {
    let count = std::env::var("WHOLE_SEEDS").ok().and_then(|text| text.parse().ok());
    1..=count.unwrap_or(4)
}

fn scenario(name: &str) -> Scenario {
    scenario_files::read(&scenario_files::directory("").join(name))
}

/// Saves the trace if `WHOLE_TRACE` is set. The test's name is appended to that path.
fn save_trace<'a>(lines: impl Iterator<Item = &'a str>) {
    if let Ok(file) = std::env::var("WHOLE_TRACE") {
        let lines: Vec<&str> = lines.collect();
        let name = std::thread::current().name().unwrap_or("x").replace("::", ".");
        let file = format!("{file}.{name}");
        std::fs::write(file, lines.join("\n")).expect("the trace is written");
    }
}

fn assert_file_passes(name: &str) {
    for seed in seeds() {
        assert_passes(&scenario(name), seed);
    }
}

fn assert_passes(scenario: &Scenario, seed: u64) -> Outcome {
    let outcome = run_scenario(scenario, seed, TraceRetention::All).expect("it can be simulated");
    save_trace(outcome.lines.iter().map(String::as_str));
    let (title, Outcome { failure, violations, missed, .. }) = (&scenario.title, &outcome);
    assert!(
        outcome.passed(),
        "{title}, seed {seed}: {failure:?}, {violations:?}, missed {missed:?}"
    );
    outcome
}

#[test]
fn nodes_form_a_cluster() {
    assert_file_passes("01-quorum.scn");
}

#[test]
fn a_service_starts() {
    assert_file_passes("02-service.scn");
}

#[test]
fn a_killed_node_is_fenced_and_comes_back() {
    assert_file_passes("03-node-killed.scn");
}

#[test]
fn a_minority_is_fenced() {
    assert_file_passes("04-minority-cut.scn");
}

#[test]
fn a_minority_gives_its_resources_up() {
    assert_file_passes("05-minority-no-fencing.scn");
}

#[test]
fn each_daemon_is_killed() {
    assert_file_passes("daemons/01-killed.scn");
}

#[test]
fn nodes_stop_and_start() {
    assert_file_passes("daemons/02-stop-and-start.scn");
}

fn three_nodes(text: &str) -> Scenario {
    scenario::parse(&format!("title inline\nnodes 3\n{text}")).expect("it is a scenario")
}

#[test]
fn the_members_of_a_group_start_in_order() {
    let trace = assert_passes(&scenario("02-service.scn"), 1).trace;
    let starts = trace.iter().filter_map(|seen| match &seen.event {
        Event::Start { rsc, step } => Some(format!("{rsc} {step:?}")),
        _ => None,
    });
    assert_eq!(starts.collect::<Vec<_>>(), ["dummy Begin", "dummy Ok", "vip Begin", "vip Ok"]);
}

#[test]
fn clones_run_everywhere_and_a_lost_promoted_instance_is_replaced() {
    let text = "resource a ocf:heartbeat:Dummy
        resource b ocf:pacemaker:Stateful
        clone a-clone a
        promotable b-clone b
        start all
        within 60s active a:n1
        within 60s active a:n2
        within 60s active a:n3
        within 60s active b@promoted
        name victim = holder(b@promoted)
        kill $victim
        within 60s fenced $victim
        within 60s active b@promoted";
    assert_passes(&three_nodes(text), 1);
}

#[test]
fn a_header_changes_the_result() {
    let (dummy, two_start) = ("resource a ocf:heartbeat:Dummy", "start n1,n2\npass 10s");
    for (header, rest) in [
        ("property stop-all-resources=true", format!("{dummy}\nstart all\nhold 20s inactive a")),
        (
            "corosync quorum.wait_for_all=1",
            format!("pacemaker off\n{two_start}\nnow inquorate all"),
        ),
        ("members n1", "start n1\nwithin 10s quorate n1".into()),
        ("fencing off because test", "start all\npass 10s\nkill n3\nhold 20s down n3".into()),
        ("pacemaker off", "start all\npass 10s\nkill n3\nhold 20s down n3".into()),
    ] {
        assert_passes(&three_nodes(&format!("{header}\n{rest}")), 1);
        let without = run_scenario(&three_nodes(&rest), 1, TraceRetention::Hash).unwrap();
        assert!(without.failure.is_some(), "{header}");
    }
}

#[test]
fn each_transport_forms_a_ring_with_its_own_packets() {
    let [knet, udpu, udp] = ["knet", "udpu", "udp"].map(|transport| {
        let text = format!("transport {transport}\npacemaker off\nstart all\nwithin 20s view all");
        assert_passes(&three_nodes(&text), 1).hash
    });
    assert!(knet != udpu && udpu != udp && udp != knet);
}

#[test]
fn only_the_chosen_nodes_write() {
    let text = "start all\npass 10s\nwrite n2\npass 3s\nwrite nobody\npass 6s";
    let mut writes = assert_passes(&three_nodes(text), 1).trace;
    writes.retain(|seen| matches!(seen.event, Event::Write { step: Step::Ok, .. }));
    assert!((5..10).contains(&writes.len()), "{writes:?}");
    assert!(writes.iter().all(|seen| seen.node == Node(2)), "{writes:?}");
}

/// [CTRL-82] Each node is the minority once, so that the DC is on either side.
#[test]
fn the_quorate_partition_keeps_its_changes_although_the_other_has_more() {
    for (minority, writer, other) in [(1, 2, 3), (2, 3, 1), (3, 1, 2)] {
        let text = format!(
            "fencing off because test
            start all
            pass 15s
            cut n{minority} / n{writer},n{other}
            within 60s inquorate n{minority}
            pass 10s
            write n{minority}
            pass 6s
            write n{writer}
            pass 2s
            write nobody
            pass 2s
            heal
            within 60s view all
            pass 20s
            now agree all"
        );
        let trace = assert_passes(&three_nodes(&text), 1).trace;
        let last_write = trace.iter().rev().find_map(|seen| match &seen.event {
            Event::Write { key, number, step: Step::Ok } if seen.node == Node(writer) => {
                Some(Event::Holds { key: key.clone(), number: *number })
            }
            _ => None,
        });
        let last_write = last_write.expect("the majority has written");
        let has_arrived =
            trace.iter().any(|it| it.node == Node(minority) && it.event == last_write);
        assert!(has_arrived, "n{minority} never got {last_write:?}");
    }
}

#[test]
fn an_unsupported_scenario_is_an_error() {
    for (text, expected) in [
        ("stacks reference", "only for the stacks reference"),
        ("within 5s run n1 true", "line 3 (within 5s run n1 true): simulated nodes cannot run"),
        ("ambush n1 power text", "no log files"),
        ("upgrade n1", "only the current programs"),
        ("pacemaker off\nwrite all", "no CIB without Pacemaker"),
        ("plant double-start n1", "needs a first resource"),
        ("resource a systemd:cron", "the agent systemd:cron is not simulated"),
        ("resource a ocf:pacemaker:Dummy op_sleep=5", "the parameter op_sleep is not simulated"),
        ("resource a ocf:pacemaker:Dummy\npromotable b a", "cannot be promoted"),
        ("resource a ocf:pacemaker:Dummy\ngroup b a\nclone c a", "valid CIB"),
        ("corosync logging.debug=on", "logging.debug is not simulated"),
        ("corosync totem.token=soon\nstart all", "n1 rejects corosync.conf"),
        ("members n1,n2\nstart n3", "n3 rejects corosync.conf"),
        ("kill-daemon n1 pacemakerd", "no daemon is called"),
    ] {
        let why = match run_scenario(&three_nodes(text), 1, TraceRetention::Hash) {
            Ok(outcome) => outcome.failure.expect(text).why,
            Err(why) => why,
        };
        assert!(why.contains(expected), "{text}: {why}");
    }
}

/// Runs until `condition` holds, in steps that are shorter than the phases of a join.
fn wait_until(world: &mut World, seconds: u64, what: &str, condition: impl Fn(&World) -> bool) {
    let end = world.now() + seconds * SECOND;
    while !condition(world) {
        if world.now() >= end {
            save_trace(world.trace().lines());
            panic!("{what}: not within {seconds} s");
        }
        world.run_until(world.now() + 20_000);
    }
}

/// Whether one controller is an idle DC, and all others have joined it.
fn is_settled(world: &World) -> bool {
    let nodes = world.nodes();
    let state = |node: &Node| world.daemon_state(*node, "pacemaker-controld");
    let idle = nodes.iter().filter(|node| state(node) == Some("S_IDLE")).count();
    let members = nodes.iter().filter(|node| state(node) == Some("S_NOT_DC")).count();
    idle == 1 && members + 1 == nodes.len()
}

fn killed_in(state: &str, kill: impl Fn(&mut World, Node)) {
    for seed in seeds() {
        let config = Config { keep: TraceRetention::All, ..Config::new(seed, 3, RESOURCE) };
        let mut world = World::new(config, Box::new(WholeStack::default()));
        world.nodes().into_iter().for_each(|node| world.start(node));
        let find = |world: &World| {
            let nodes = world.nodes();
            nodes
                .into_iter()
                .find(|node| world.daemon_state(*node, "pacemaker-controld") == Some(state))
        };
        wait_until(&mut world, 60, state, |world| find(world).is_some());
        let victim = find(&world).expect("it is in this state");
        kill(&mut world, victim);
        world.run_until(world.now() + 10 * SECOND);
        // A node that was lost before it had ever joined is not fenced, so nothing else powers it
        // on.
        if !world.has_power(victim) {
            world.power_on(victim, PowerCause::Operator);
            world.run_until(world.now() + SECOND);
        }
        wait_until(&mut world, 120, &format!("seed {seed}: settled after {state}"), is_settled);
        let violations = scenario::checkers::check(
            &scenario::checkers::Settings::majority(3),
            world.observations(),
        );
        assert!(violations.is_empty(), "seed {seed}, {state}: {violations:?}");
    }
}

#[test]
fn the_dc_loses_its_power_in_each_state() {
    for state in ELECTION_AND_DC_STATES {
        killed_in(state, |world, node| world.power_off(node, PowerCause::Fault));
    }
}

#[test]
fn the_dc_process_is_killed_in_each_state() {
    for state in ELECTION_AND_DC_STATES {
        killed_in(state, |world, node| {
            world.kill_daemon(node, "pacemaker-controld").expect("it is a daemon");
        });
    }
}

fn holders(world: &World) -> Vec<Node> {
    let mut picture = scenario::ObservedState::default();
    world.observations().iter().for_each(|seen| picture.apply(seen));
    picture.holders(RESOURCE).into_iter().collect()
}

/// [ATTR-17] Every node is in standby until it reboots, so a lost attribute starts the resource.
#[test]
fn transient_attributes_survive_a_respawn_of_attrd_but_not_a_reboot() {
    for seed in seeds() {
        let mut world = World::new(Config::new(seed, 3, RESOURCE), Box::new(WholeStack::default()));
        world.nodes().into_iter().for_each(|node| world.start(node));
        wait_until(&mut world, 60, "a settled cluster", is_settled);
        for node in world.nodes() {
            world.order(node, sim::stacks::corosync::CLIENT, "standby-until-reboot").unwrap();
        }
        world.run_until(world.now() + 10 * SECOND);
        assert_eq!(holders(&world), [], "seed {seed}");

        let in_standby = world.observations().len();
        for node in world.nodes() {
            world.kill_daemon(node, "pacemaker-attrd").unwrap();
            world.run_until(world.now() + 10 * SECOND);
        }
        let mut since = world.observations()[in_standby..].iter();
        let start = since.find(|seen| matches!(seen.event, Event::Start { .. }));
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
