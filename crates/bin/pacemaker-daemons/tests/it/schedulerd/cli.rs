//! The commands that print something and exit, compared with Debian's scheduler.

use crate::cli::{assert_exit_status, metadata};
use crate::schedulerd::sandbox::{OURS, REFERENCE};

/// The options and values that 2.1.10 adds to those of 2.1.5 are excluded.
#[test]
fn metadata_names_the_same_options() {
    let mut ours = metadata(OURS);
    let added = ["node-pending-timeout", "fence-remote-without-quorum"];
    ours.retain(|(name, ..)| !added.contains(&name.as_str()));
    for (name, _, _, values) in &mut ours {
        if name == "no-quorum-policy" {
            values.retain(|value| value != "fence");
        }
    }
    assert_eq!(ours, metadata(REFERENCE));
}

#[test]
fn exit_statuses_match_upstream() {
    for (arguments, code) in [
        (&["--version"][..], 0),
        (&["metadata"], 0),
        (&["metadata", "--output-as=xml"], 0),
        (&["file"], 64),
        (&["--bogus"], 64),
        (&["metadata", "metadata"], 64),
    ] {
        assert_exit_status([REFERENCE, OURS], arguments, code);
    }
}
