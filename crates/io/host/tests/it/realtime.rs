//! Real-time settings that are granted, and refusals that cause a warning or a failed start.

use std::process::Stdio;

use crate::daemon::{Daemon, Scratch, command, wait_for};

#[test]
fn granted_realtime_settings_take_effect() {
    let daemon = Daemon::start(&["rr=3", "mlock=1", "oom=300"]);
    assert_eq!(daemon.proc("oom_score_adj").trim(), "300");
    assert_ne!(daemon.status("VmLck"), "0 kB");
    let policy = |stat: &str| stat.rsplit(' ').nth(11).unwrap_or_default().to_string();
    assert_eq!(policy(&daemon.proc("stat")), "2", "SCHED_RR");
    // The log and disk threads must not compete with the event loops of other daemons.
    let tasks = std::fs::read_dir(format!("/proc/{}/task", daemon.pid())).expect("tasks");
    for task in tasks.flatten().filter(|t| t.file_name() != *daemon.pid().to_string()) {
        let stat = std::fs::read_to_string(task.path().join("stat")).expect("a thread");
        assert_eq!(policy(stat.trim_end()), "0", "{stat}");
    }
}

#[test]
fn a_refused_setting_is_a_warning_or_fatal() {
    let scratch = Scratch::new();
    let (log, mount) = (scratch.at("log"), scratch.at("no-cgroups"));
    let setting = format!("cgroup={mount}");
    let daemon = Daemon::start(&[&setting, &format!("file={log}")]);
    assert_eq!(daemon.request("hello"), "hello");
    wait_for("a line about it", || {
        let text = std::fs::read_to_string(&log).ok()?;
        text.contains("Cannot move to the root control group: no control groups are mounted")
            .then_some(())
    });
    let output =
        command(&[&setting, "required=1"]).stderr(Stdio::piped()).output().expect("it starts");
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("root control group"));
}
