//! The probes by themselves. With these tests cargo builds both programs, which
//! the lab's tests start on real nodes.

use std::process::Command;

#[test]
fn a_probe_without_a_daemon_says_so_and_ends_as_pacemakers_do() {
    let run = Command::new(env!("CARGO_BIN_EXE_cluster-probe")).output().unwrap();
    let said = String::from_utf8_lossy(&run.stdout);
    assert!(said.contains("CMAP service is unavailable"), "{said}");
    assert_eq!(run.status.code(), Some(100));
}

#[test]
fn a_probe_of_sockets_wants_to_know_which() {
    let run = Command::new(env!("CARGO_BIN_EXE_ipc-probe")).output().unwrap();
    assert!(String::from_utf8_lossy(&run.stderr).contains("ask SERVICE"));
    assert_eq!(run.status.code(), Some(1));
}
