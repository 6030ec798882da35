//! Jobs run off the event loop, one of each kind at a time, and can be cancelled or panic.

use std::time::Duration;

use crate::daemon::Daemon;

#[test]
fn a_running_job_does_not_block_the_loop() {
    let daemon = Daemon::start(&["period=100"]);
    daemon.send("count 1 600000");
    for n in 0..20 {
        assert_eq!(daemon.request(&format!("echo {n}")), format!("echo {n}"));
    }
    assert_eq!(daemon.request("cancel 1"), "job 1 failed cancelled");
}

#[test]
fn a_panic_is_a_failed_job_and_no_more() {
    let daemon = Daemon::start(&[]);
    assert_eq!(daemon.request("panic-job 1"), "job 1 failed panicked: as asked");
    assert_eq!(daemon.request("panic-job 2"), "job 2 failed panicked: as asked");
    assert_eq!(daemon.request("count 3 1"), "job 3 done 1");
}

#[test]
fn a_cancelled_job_ends_early() {
    let daemon = Daemon::start(&[]);
    daemon.send("count 1 600000");
    assert_eq!(daemon.request("running"), "running");
    assert_eq!(daemon.request("cancel 1"), "job 1 failed cancelled");
    daemon.send("cancel 1");
    assert_eq!(daemon.request("count 2 1"), "job 2 done 1", "a late cancel spares other jobs");
}

#[test]
fn a_newer_job_cancels_the_running_one_of_its_kind() {
    let daemon = Daemon::start(&[]);
    daemon.send("count 1 600000");
    daemon.send("count 2 5");
    assert_eq!(daemon.receive(), "job 1 failed cancelled");
    assert_eq!(daemon.receive(), "job 2 done 5");
    // Another kind does not wait.
    daemon.send("count 3 600000");
    assert_eq!(daemon.request("panic-job 4"), "job 4 failed panicked: as asked");
    // A newer job cancels the running one of its kind.
    daemon.send("count 5 600000");
    assert_eq!(daemon.receive(), "job 3 failed cancelled");
    daemon.send("count 6 1");
    assert_eq!(daemon.receive(), "job 5 failed cancelled");
    assert_eq!(daemon.receive(), "job 6 done 1");
}

#[test]
fn a_running_job_does_not_delay_the_exit() {
    let mut daemon = Daemon::start(&[]);
    daemon.send("count 1 600000");
    assert_eq!(daemon.request("running"), "running");
    let started = std::time::Instant::now();
    daemon.send("exit 3");
    assert_eq!(daemon.wait().code(), Some(3));
    assert!(started.elapsed() < Duration::from_secs(20));
}
