//! Tests the probe programs without a cluster. These tests also make cargo build both programs,
//! which other lab tests run on nodes.

use std::process::Command;

#[test]
fn a_probe_without_a_daemon_reports_it_and_exits_with_100() {
    let run = Command::new(env!("CARGO_BIN_EXE_cluster-probe")).output().unwrap();
    let stdout = String::from_utf8_lossy(&run.stdout);
    assert!(stdout.contains("CMAP service is unavailable"), "{stdout}");
    assert_eq!(run.status.code(), Some(100));
}

#[test]
fn a_probe_of_sockets_wants_to_know_which() {
    let run = Command::new(env!("CARGO_BIN_EXE_ipc-probe")).output().unwrap();
    assert!(String::from_utf8_lossy(&run.stderr).contains("ask SERVICE"));
    assert_eq!(run.status.code(), Some(1));
}
