//! Tests of the `pacemakerd` executable that need no cluster.

use std::process::{Command, Output};

fn pacemakerd(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_pacemakerd")).args(args).output().expect("it runs")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn informational_options_print_and_exit() {
    let version = pacemakerd(&["--version"]);
    assert!(text(&version.stdout).starts_with("Pacemaker 2.1.9 "));
    let features = pacemakerd(&["-F"]);
    assert!(text(&features.stdout).contains("\n Supporting v3.19.6: "));
    let xml = pacemakerd(&["-F", "--output-as=xml"]);
    assert!(text(&xml.stdout).starts_with("<pacemaker-result api-version=\""));
    let unknown = pacemakerd(&["--bogus"]);
    assert_eq!(unknown.status.code(), Some(64));
    assert!(text(&unknown.stderr).starts_with("pacemakerd: "));
}

#[test]
fn the_format_none_prints_nothing() {
    for option in ["--features", "--version"] {
        let output = pacemakerd(&[option, "--output-as=none"]);
        assert!(output.status.success() && output.stdout.is_empty(), "{option}: {output:?}");
    }
}

/// As with Debian's, the request fails if no pacemakerd is running.
#[test]
fn shutdown_without_a_daemon_is_a_connection_error() {
    let output = pacemakerd(&["--shutdown"]);
    assert_eq!(output.status.code(), Some(102));
    let stderr = text(&output.stderr);
    assert!(stderr.starts_with("Could not request shutdown of existing Pacemaker instance: "));
}

/// The core learns of a refusal only through the transport's text.
#[test]
fn the_core_recognizes_a_refusal_for_lack_of_memory() {
    use nix::errno::Errno;

    let is_recognized = |errno: Errno| {
        supervisor::is_refused_for_memory(&qb_ipc::Error::Refused(errno as i32).to_string())
    };
    assert!(is_recognized(Errno::ENOSPC) && is_recognized(Errno::ENOMEM));
    assert!(!is_recognized(Errno::EACCES) && !is_recognized(Errno::EAGAIN));
    let local = qb_ipc::Error::Io(std::io::Error::from_raw_os_error(Errno::ENOMEM as i32));
    assert!(supervisor::is_refused_for_memory(&local.to_string()));
    assert!(!supervisor::is_refused_for_memory(&qb_ipc::Error::TimedOut.to_string()));
}
