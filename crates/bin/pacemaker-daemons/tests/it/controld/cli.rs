//! The commands that print something and exit, compared with Debian's controller.

use std::process::Command;

use crate::cli::{assert_exit_status, metadata};

const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-controld");
const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-controld";

/// The metadata is that of 2.1.9, which differs from 2.1.5's in three ways.
#[test]
fn metadata_names_the_same_options() {
    let mut expected = metadata(REFERENCE);
    // The scheduler's metadata lists these.
    expected.retain(|(name, ..)| !["no-quorum-policy", "shutdown-lock"].contains(&name.as_str()));
    for (name, kind, default, values) in &mut expected {
        match name.as_str() {
            // The cluster sets these itself.
            "dc-version" | "cluster-infrastructure" => default.clear(),
            "fence-reaction" => {
                *kind = "select".to_owned();
                *values = vec!["stop".to_owned(), "panic".to_owned()];
            }
            _ => {}
        }
    }
    assert_eq!(metadata(OURS), expected);
}

#[test]
fn exit_statuses_match_upstream() {
    for (arguments, code) in [(["metadata"], 0), (["version"], 0), (["--bogus"], 64)] {
        assert_exit_status([REFERENCE, OURS], &arguments, code);
    }
}

/// crmsh reads the version from the third word.
#[test]
fn the_version_has_the_format_that_crmsh_parses() {
    for program in [OURS, REFERENCE] {
        let output = Command::new(program).arg("version").output().expect("the program runs");
        let text = String::from_utf8(output.stdout).expect("text");
        assert!(text.starts_with("CRM Version: 2.1."), "{text}");
    }
}
