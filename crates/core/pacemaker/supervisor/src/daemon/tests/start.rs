//! Startup, and the adoption of running subdaemons.

use sansio::edge::{Input, Level, Output};

use super::machine::{HACLIENT, HACLUSTER, Machine, config, now};
use crate::{Config, SUBDAEMONS};

const STARTS: [&str; 8] = [
    "start pacemaker-based as 115",
    "start pacemaker-fenced as 0",
    "start pacemaker-execd as 0",
    "start pacemaker-attrd as 115",
    "start pacemaker-schedulerd as 115",
    "start pacemaker-controld as 115",
    "ready",
    "Pacemaker daemon successfully started and accepting connections",
];

fn value<'a>(machine: &'a Machine, name: &str) -> Option<&'a str> {
    let mut found = machine.environment.iter().filter(|(known, _)| known == name);
    let value = found.next().map(|(_, value)| value.as_str());
    assert!(found.next().is_none(), "{name} is set only once");
    value
}

#[test]
fn daemons_start_in_order_with_their_environment() {
    let mut machine = Machine::new(config(), &[]);
    machine.debug = Some("on");
    machine.run();
    assert_eq!(machine.log, STARTS);
    let settings = [
        ("PATH", Some("/bin")),
        ("PCMK_cluster_type", Some("corosync")),
        ("HA_debug", Some("1")),
        ("PCMK_mcp", Some("true")),
        ("SYSTOLE_RECORDING", Some("/rec/pacemaker-controld")),
        ("PCMK_respawned", None),
    ];
    for (name, expected) in settings {
        assert_eq!(value(&machine, name), expected, "{name}");
    }
    machine.terminate("pacemaker-execd", Err(9));
    assert_eq!(value(&machine, "PCMK_respawned"), Some("true"));
}

#[test]
fn an_explicit_debug_setting_overrides_corosyncs() {
    let environment = vec![("PCMK_debug".into(), "pacemaker-execd".into())];
    let mut machine = Machine::new(Config { environment, ..config() }, &[]);
    machine.debug = Some("on");
    machine.run();
    assert_eq!(value(&machine, "PCMK_debug"), Some("pacemaker-execd"));
    assert_eq!(value(&machine, "HA_debug"), None);
}

#[test]
fn without_corosync_nothing_starts() {
    let mut machine = Machine::new(config(), &[]);
    machine.corosync = false;
    machine.advance(60_000);
    assert_eq!(machine.alive(), [""; 0]);
    let (last, before) = machine.log.split_last().expect("a log");
    assert_eq!(last, "exit 69");
    assert!(before.last().expect("a reason").starts_with("Could not connect to Corosync: "));
}

#[test]
fn a_stop_before_anything_has_started_is_quick() {
    let mut machine = Machine::new(config(), &[]);
    machine.corosync = false;
    machine.run();
    machine.input(Input::Stop);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn running_subdaemons_are_adopted() {
    let names: Vec<&str> = SUBDAEMONS.iter().map(|spec| spec.name).collect();
    let mut machine = Machine::new(config(), &names);
    machine.run();
    assert_eq!(machine.alive(), names);
    assert!(machine.log[0].starts_with("Tracking existing pacemaker-based process (pid=101)"));
    assert!(!machine.log.iter().any(|line| line.starts_with("start ")), "{:?}", machine.log);
    // Their exit is detected although they are not children of the supervisor.
    machine.log.clear();
    machine.terminate("pacemaker-attrd", Err(9));
    assert_eq!(
        machine.log,
        [
            "pacemaker-attrd[104] terminated",
            "Respawning pacemaker-attrd subdaemon after unexpected exit",
            "start pacemaker-attrd as 115",
        ]
    );
}

#[test]
fn a_hung_daemon_is_adopted_and_replaced_while_the_others_start() {
    let mut machine = Machine::new(config(), &["pacemaker-execd"]);
    machine.process("pacemaker-execd").frozen = true;
    machine.advance(10_000);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
    assert!(machine.process("pacemaker-execd").frozen);
    machine.advance(40_000);
    assert!(!machine.process("pacemaker-execd").frozen);
    assert!(machine.log.contains(&"signal 9 to pacemaker-execd".to_string()));
}

#[test]
fn a_program_that_only_prints_something_is_no_daemon() {
    let mut machine = Machine::new(config(), &["pacemaker-controld"]);
    machine.process("pacemaker-controld").serves = false;
    machine.run();
    assert_eq!(machine.alive(), ["pacemaker-controld"], "it is waited for");
    machine.terminate("pacemaker-controld", Ok(0));
    machine.advance(1_000);
    assert_eq!(machine.log, STARTS);
}

#[test]
fn users_that_may_serve_an_ipc_endpoint() {
    unauthorized_processes();
}

/// [PCMKD-1]
pub(super) fn unauthorized_processes() {
    for (uid, gid, daemon, is_allowed) in [
        (0, 0, "pacemaker-based", true),
        (HACLUSTER, HACLIENT, "pacemaker-based", true),
        (1000, 1000, "pacemaker-based", false),
        (1000, HACLIENT, "pacemaker-based", false),
        (HACLUSTER, HACLIENT, "pacemaker-execd", false),
        (1000, 1000, "pacemaker-execd", false),
    ] {
        let mut machine = Machine::new(config(), &[daemon]);
        let process = machine.process(daemon);
        (process.uid, process.gid) = (uid, gid);
        machine.run();
        let refused = machine.log.iter().any(|line| line == "exit 73");
        assert_eq!(refused, !is_allowed, "{uid}:{gid} as {daemon}: {:?}", machine.log);
    }
}

#[test]
fn startup_opens_two_corosync_connections_without_errors() {
    let mut core = crate::Supervisor::new(now(0), config());
    let mut outputs = Vec::new();
    while let Some(output) = sansio::Core::poll_output(&mut core) {
        outputs.push(output);
    }
    let connects = outputs.iter().filter(|output| matches!(output, Output::Connect { .. })).count();
    assert_eq!(connects, 2, "map and shutdowns");
    assert!(!outputs.iter().any(|o| matches!(o, Output::Log { level: Level::Error, .. })));
}
