//! Exits of subdaemons, liveness checks, shutdowns and panics.

use std::time::Duration;

use sansio::edge::{Input, ProcessEvent};

use super::machine::{Machine, REBOOT, config};
use crate::{Config, PanicAction, SUBDAEMONS};

const STOPS: [&str; 9] = [
    "Shutting down Pacemaker",
    "signal 15 to pacemaker-controld",
    "signal 15 to pacemaker-schedulerd",
    "signal 15 to pacemaker-attrd",
    "signal 15 to pacemaker-execd",
    "signal 15 to pacemaker-fenced",
    "signal 15 to pacemaker-based",
    "Shutdown complete",
    "exit 0",
];

/// The log without the messages that accompany each signal.
fn actions(machine: &Machine) -> Vec<&str> {
    let lines = machine.log.iter().map(String::as_str);
    lines.filter(|line| !line.starts_with("Stopping ") && !line.starts_with("Caught")).collect()
}

#[test]
fn subdaemons_stop_in_reverse_order() {
    let mut machine = Machine::running(config());
    machine.input(Input::Stop);
    assert_eq!(actions(&machine), STOPS);
    assert!(machine.alive().is_empty());
}

#[test]
fn subdaemons_stop_one_at_a_time_despite_a_repeated_request() {
    let mut machine = Machine::running(config());
    machine.process("pacemaker-controld").frozen = true;
    machine.process("pacemaker-controld").serves = true;
    machine.input(Input::Stop);
    machine.input(Input::Stop);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
    // The controller resumes, stops its resources and exits.
    machine.terminate("pacemaker-controld", Ok(0));
    assert!(machine.alive().is_empty());
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn daemons_are_respawned_until_the_controller_has_stopped() {
    let mut machine = Machine::running(config());
    machine.process("pacemaker-controld").ignores_sigterm = true;
    machine.process("pacemaker-fenced").ignores_sigterm = true;
    machine.input(Input::Stop);
    machine.terminate("pacemaker-attrd", Err(9));
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());

    machine.terminate("pacemaker-controld", Ok(0));
    machine.terminate("pacemaker-based", Err(9));
    assert_eq!(machine.alive(), ["pacemaker-fenced"]);
    machine.terminate("pacemaker-fenced", Ok(0));
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn a_shutdown_after_a_fatal_error_or_with_fail_fast_respawns_nothing() {
    for fail_fast in [false, true] {
        let mut machine = Machine::running(Config { fail_fast, ..config() });
        machine.process("pacemaker-controld").ignores_sigterm = true;
        machine.input(Input::Stop);
        if !fail_fast {
            machine.terminate("pacemaker-schedulerd", Ok(100));
        }
        machine.terminate("pacemaker-attrd", Err(9));
        assert!(!machine.alive().contains(&"pacemaker-attrd"));
        assert!(!machine.log.iter().any(|line| line.starts_with("reset")), "{:?}", machine.log);
    }
}

#[test]
fn a_stop_is_escalated_except_for_the_controller() {
    let mut machine = Machine::running(config());
    // These pass the liveness checks, but ignore SIGTERM.
    machine.process("pacemaker-controld").ignores_sigterm = true;
    machine.process("pacemaker-fenced").ignores_sigterm = true;
    machine.input(Input::Stop);
    machine.advance(3_600_000);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len(), "resources take their time");
    machine.terminate("pacemaker-controld", Ok(0));
    assert_eq!(machine.alive(), ["pacemaker-based", "pacemaker-fenced"]);
    machine.advance(179_000);
    assert_eq!(machine.alive().len(), 2);
    machine.advance(2_000);
    assert!(machine.alive().is_empty());
    assert!(machine.log.contains(&"signal 6 to pacemaker-fenced".to_string()));
}

#[test]
fn the_killed_are_replaced_at_once_and_a_hundred_times() {
    let mut machine = Machine::running(config());
    for round in 0..=100 {
        assert_eq!(machine.alive().len(), SUBDAEMONS.len(), "round {round}");
        machine.terminate("pacemaker-schedulerd", Err(9));
    }
    assert_eq!(machine.alive().len(), SUBDAEMONS.len() - 1);
    let last = machine.log.last().map(String::as_str);
    assert_eq!(last, Some("Child respawn count exceeded by pacemaker-schedulerd"));
}

#[test]
fn a_hung_subdaemon_is_killed_after_five_checks() {
    let mut machine = Machine::running(config());
    let pid = machine.pid_of("pacemaker-fenced");
    machine.process("pacemaker-fenced").frozen = true;
    machine.advance(26_000);
    assert_eq!(machine.pid_of("pacemaker-fenced"), pid);
    machine.advance(12_000);
    assert_ne!(machine.pid_of("pacemaker-fenced"), pid);
    let prefix = format!("pacemaker-fenced[{pid}] is unresponsive to IPC after ");
    let attempts = machine.log.iter().filter(|line| line.starts_with(&prefix)).count();
    assert_eq!(attempts, 5, "{:?}", machine.log);
    assert!(machine.journal.iter().any(|it| it.contains("so pacemakerd killed it")));
}

#[test]
fn a_subdaemon_that_answers_late_is_not_killed() {
    let mut machine = Machine::running(config());
    let pid = machine.pid_of("pacemaker-fenced");
    machine.process("pacemaker-fenced").frozen = true;
    for _ in 0..120 {
        let late = std::mem::take(&mut machine.backlog);
        machine.advance(3_000);
        late.into_iter().for_each(|answer| machine.input(answer));
    }
    assert_eq!(machine.pid_of("pacemaker-fenced"), pid);
    assert!(machine.log.iter().any(|line| line.contains("unresponsive")));
}

#[test]
fn a_new_subdaemon_has_two_minutes_to_open_its_endpoint() {
    let mut machine = Machine::running(config());
    machine.terminate("pacemaker-fenced", Err(9));
    let pid = machine.pid_of("pacemaker-fenced");
    machine.process("pacemaker-fenced").serves = false;
    machine.advance(110_000);
    assert_eq!(machine.pid_of("pacemaker-fenced"), pid);
    machine.advance(20_000);
    assert_ne!(machine.pid_of("pacemaker-fenced"), pid);
}

#[test]
fn a_full_dev_shm_kills_only_a_daemon_that_hangs() {
    let mut machine = Machine::running(config());
    let before: Vec<u32> = machine.processes.keys().copied().collect();
    machine.refusal = Some("No space left on device (os error 28)");
    machine.advance(120_000);
    assert_eq!(machine.processes.keys().copied().collect::<Vec<_>>(), before);
    assert_eq!(machine.log.len(), SUBDAEMONS.len(), "{:?}", machine.log);
    assert!(machine.log.iter().all(|line| line.ends_with("Check the space in /dev/shm")));
    assert!(machine.core.liveness.last_progress_s() >= 119, "sbd would reset the node");

    let hung = machine.pid_of("pacemaker-execd");
    machine.process("pacemaker-execd").frozen = true;
    machine.advance(40_000);
    assert_ne!(machine.pid_of("pacemaker-execd"), hung);
}

#[test]
fn other_refusals_count_as_no_answer() {
    let mut machine = Machine::running(config());
    // The first answer ends a daemon's startup.
    machine.advance(7_000);
    let pid = machine.pid_of("pacemaker-based");
    machine.refusal = Some("Resource temporarily unavailable (os error 11)");
    machine.advance(40_000);
    assert!(!machine.processes.contains_key(&pid));
}

#[test]
fn without_corosync_its_clients_wait_for_it() {
    let mut machine = Machine::running(config());
    machine.set_corosync(false);
    machine.terminate("pacemaker-based", Ok(102));
    machine.terminate("pacemaker-execd", Err(9));
    assert_eq!(machine.alive().len(), SUBDAEMONS.len() - 1, "execd needs no cluster");
    machine.advance(20_000);
    let waits = "Not respawning pacemaker-based subdaemon until cluster returns";
    assert_eq!(machine.log.iter().filter(|line| *line == waits).count(), 1);
    let lost = "Lost connection to cluster layer";
    assert!(machine.log.iter().any(|line| line.starts_with(lost)), "{:?}", machine.log);
    machine.set_corosync(true);
    machine.advance(10_000);
    assert_eq!(machine.alive().len(), SUBDAEMONS.len());
}

#[test]
fn fatal_subdaemon_exits_stop_the_node() {
    fatal_exits();
}

/// [PCMKD-2]
pub(super) fn fatal_exits() {
    let mut machine = Machine::running(config());
    machine.terminate("pacemaker-controld", Ok(100));
    assert!(machine.alive().is_empty());
    let last: Vec<&str> = machine.log.iter().rev().take(3).map(String::as_str).collect();
    let expected = [
        "exit 100",
        "corosync is asked to end",
        "Shutting down and staying down after fatal error",
    ];
    assert_eq!(last, expected);

    let mut machine = Machine::running(config());
    machine.terminate("pacemaker-controld", Ok(101));
    assert!(machine.log.contains(&format!("reset {REBOOT:?}")), "{:?}", machine.log);
    assert!(machine.log.contains(&"exit 100".to_string()));
}

#[test]
fn a_panic_kills_sbd_and_resets_the_node() {
    let mut machine = Machine::new(config(), &["sbd"]);
    machine.run();
    machine.log.clear();
    machine.input(Input::Process(ProcessEvent::Panic));
    let expected = ["Signaling sbd[101] to panic the system: SIGQUIT", "signal 9 to sbd"];
    assert_eq!(machine.log[..2], expected);
    assert!(machine.log.contains(&format!("reset {REBOOT:?}")), "{:?}", machine.log);
}

#[test]
fn a_panic_resets_the_node_directly_after_sbd_has_exited() {
    for (reports_status, status) in [(false, Ok(0)), (true, Ok(0)), (true, Err(9))] {
        let mut machine = Machine::new(config(), &["sbd"]);
        machine.reports_adopted_status = reports_status;
        machine.run();
        machine.terminate("sbd", status);
        machine.log.clear();
        machine.input(Input::Process(ProcessEvent::Panic));
        assert!(machine.log.contains(&format!("reset {REBOOT:?}")), "{:?}", machine.log);
    }
}

#[test]
fn ways_to_panic() {
    let action = PanicAction::parse(Some("sync-off"));
    let mut machine =
        Machine::running(Config { fail_fast: true, panic_action: action, ..config() });
    machine.terminate("pacemaker-attrd", Err(6));
    let at = machine.log.iter().position(|line| line == "flush").expect("disks first");
    assert_eq!(machine.log[at + 1], "reset PowerOffNow");
    for (value, expected) in [
        (None, "RebootNow"),
        (Some("crash"), "CrashNow"),
        (Some("Off"), "PowerOffNow"),
        (Some("nonsense"), "RebootNow"),
    ] {
        assert_eq!(format!("{:?}", PanicAction::parse(value).reset), expected);
    }
}

#[test]
fn the_shutdown_delay_precedes_the_exit() {
    let shutdown_delay = Some(Duration::from_secs(5));
    let mut machine = Machine::running(Config { shutdown_delay, ..config() });
    machine.input(Input::Stop);
    assert_eq!(machine.log.last().map(String::as_str), Some("flush"));
    machine.advance(4_900);
    assert_eq!(machine.log.last().map(String::as_str), Some("flush"));
    machine.advance(200);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 0"));
}

#[test]
fn a_fatal_shutdown_stops_corosync_after_the_shutdown_delay() {
    let shutdown_delay = Some(Duration::from_secs(5));
    let mut machine = Machine::running(Config { shutdown_delay, ..config() });
    machine.terminate("pacemaker-controld", Ok(100));
    machine.advance(4_900);
    assert!(machine.corosync);
    machine.advance(200);
    assert!(!machine.corosync, "{:?}", machine.log);
    assert_eq!(machine.log.last().map(String::as_str), Some("exit 100"));
}
