//! A new executor must kill the agents of a killed one before it serves any client.

use std::time::{Duration, Instant};

use compare::execd::{ExecdSession, is_process_running};

use crate::execd::sandbox::{OURS, isolated, log_with};

fn kill_the_executor_and_restart_it() {
    let mut first = ExecdSession::start(OURS);
    first.run(
        "register o ocf:testing:bad\nregister p ocf:testing:bad\nregister q ocf:testing:bad\n\
         register r ocf:testing:bad\nexec p start how=service\nawait 5\nthere sleep 7656\n\
         exec o start how=children\nexec q monitor how=deaf\nexec r start how=session\n\
         there sleep 7654\nthere sleep 7655\nthere sleep 7657",
    );
    drop(first);
    assert!(
        is_process_running("sleep 7654") && is_process_running("sleep 7655"),
        "agents go on without their executor"
    );
    let mut second = ExecdSession::start(OURS);
    // The new executor accepts connections, so the interrupted actions must be gone.
    assert!(!is_process_running("sleep 7654"), "children of the interrupted start");
    assert!(!is_process_running("sleep 7655"), "a monitor that ignores SIGTERM");
    assert!(
        !is_process_running("sleep 7657"),
        "what a start does in a session of its own, as `su -c` has it"
    );
    assert!(is_process_running("sleep 7656"), "a service that was started is no leftover");
    let transcript =
        second.run("register o ocf:testing:bad\nawait 1\nexec o monitor how=well\nawait 1");
    assert!(transcript.contains("exec_rc=\"0\""), "{transcript}");
    drop(second);
}

#[test]
fn agents_of_a_killed_executor_end_before_the_next_answers() {
    let begun = Instant::now();
    isolated(kill_the_executor_and_restart_it);
    assert!(begun.elapsed() < Duration::from_secs(60));
}

/// All actions that the cluster may request from an agent.
const ACTIONS: [&str; 10] = [
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "notify",
    "migrate_to",
    "migrate_from",
    "reload",
    "reload-agent",
];

/// Each resource is running a different action when the executor is killed.
fn kill_the_executor_in_each_action() {
    let mut first = ExecdSession::start(OURS);
    let marks = || ACTIONS.iter().zip(7700..).map(|(action, mark)| (*action, mark));
    for (action, mark) in marks() {
        first.run(&format!(
            "register {action} ocf:testing:bad\nexec {action} {action} how=marked mark={mark}\n\
             there sleep {mark}"
        ));
    }
    drop(first);
    assert!(
        marks().all(|(_, mark)| is_process_running(&format!("sleep {mark}"))),
        "agents outlive it"
    );
    let mut second = ExecdSession::start(OURS);
    for (action, mark) in marks() {
        assert!(
            !is_process_running(&format!("sleep {mark}")),
            "{action} goes on beside the new executor"
        );
    }
    for (action, _) in marks() {
        let transcript = second.run(&format!(
            "register {action} ocf:testing:bad\nawait 1\nexec {action} monitor how=well\nawait 1"
        ));
        assert!(transcript.contains("exec_rc=\"0\""), "a probe after {action}: {transcript}");
    }
    drop(second);
}

#[test]
fn no_action_outlives_its_killed_executor() {
    isolated(kill_the_executor_in_each_action);
}

const FILL_RUN: &str = "mount -o remount,size=1m /run && ! cat /dev/zero >/run/filler 2>/dev/null";

fn fill_run() {
    let status = std::process::Command::new("sh").args(["-c", FILL_RUN]).status();
    assert!(status.expect("a shell").success());
}

#[test]
fn agents_run_with_a_warning_when_run_is_full_from_the_start() {
    isolated(|| {
        fill_run();
        let mut talk = ExecdSession::start(OURS);
        let transcript =
            talk.run("register r ocf:testing:bad\nawait 1\nexec r start how=well\nawait 1");
        assert!(transcript.contains("exec_op_status=\"0\" exec_rc=\"0\""), "{transcript}");
        log_with("Cannot write the child registry");
    });
}

#[test]
fn agents_are_still_registered_when_run_fills_up_later() {
    isolated(|| {
        let mut first = ExecdSession::start(OURS);
        fill_run();
        first.run("register r ocf:testing:bad\nexec r start how=children\nthere sleep 7654");
        drop(first);
        assert!(is_process_running("sleep 7654"));
        let _second = ExecdSession::start(OURS);
        assert!(!is_process_running("sleep 7654"));
    });
}
