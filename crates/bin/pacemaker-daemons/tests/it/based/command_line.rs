//! The command line: the output and exit status of invocations that start no daemon.

use std::process::Command;

/// Debian's daemon, for comparison.
const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-based";

fn run(args: &[&str]) -> (Option<i32>, String, String) {
    run_of(env!("CARGO_BIN_EXE_pacemaker-based"), args)
}

/// Runs Systole's or Debian's daemon in isolation from any other.
fn run_of(program: &str, args: &[&str]) -> (Option<i32>, String, String) {
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", program]).args(args);
    let output = command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none").output();
    let output = output.expect("it runs");
    let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// The name, type and default of each option in the metadata.
fn options(metadata: &str) -> Vec<[Option<String>; 3]> {
    let doc = ha_xml::Document::parse(metadata.as_bytes()).expect("XML");
    let parameters = doc.root().child("parameters").expect("there are some");
    let option = |parameter: ha_xml::NodeRef<'_>| {
        let content = parameter.child("content").expect("it has a type");
        [parameter.attr("name"), content.attr("type"), content.attr("default")]
            .map(|text| text.map(str::to_owned))
    };
    parameters.elements().map(option).collect()
}

#[test]
fn metadata_names_the_options_that_it_reads() {
    for args in [&["metadata"][..], &["METADATA"], &["-V", "metadata"]] {
        let (ours, theirs) = (run(args), run_of(REFERENCE, args));
        assert_eq!((ours.0, theirs.0), (Some(0), Some(0)));
        let found = options(&ours.1);
        assert_eq!(found, options(&theirs.1));
        assert_eq!(found.len(), 2);
    }
}

#[test]
fn errors_give_the_same_exit_status_as_upstream() {
    let folder = std::env::temp_dir().join(format!("based-words-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("made");
    let folder_name = folder.to_str().expect("plain");
    for (args, expected) in [
        (&["--bogus"][..], 64),
        (&["-x"], 64),
        (&["-r"], 64),
        (&["-s", "-r", "/nowhere/at/all"], 100),
        (&["-s", "-r", "/etc/passwd"], 100),
        // Only root can write to this directory.
        (&["-s", "-r", folder_name], 100),
    ] {
        let (ours, theirs) = (run(args), run_of(REFERENCE, args));
        assert_eq!((ours.0, theirs.0), (Some(expected), Some(expected)), "{args:?}: {ours:?}");
        assert_eq!(ours.1, "", "{args:?}");
        if expected == 100 {
            let reports_error =
                |text: &str| text.lines().any(|line| line.starts_with("ERROR: Bad perm"));
            assert!(
                reports_error(&ours.2) && reports_error(&theirs.2),
                "{args:?}: {ours:?} {theirs:?}"
            );
        }
    }
    std::fs::remove_dir(&folder).expect("empty");
}

#[test]
fn an_unknown_option_is_a_usage_error() {
    let (code, out, err) = run(&["--bogus"]);
    assert_eq!((code, out.as_str()), (Some(64), ""));
    assert!(err.contains("--bogus") && err.contains("Usage:"), "{err}");
    let (code, out, _) = run(&["--version"]);
    assert_eq!(code, Some(0));
    assert!(out.starts_with("Pacemaker 2.1.9 "), "{out}");
}
