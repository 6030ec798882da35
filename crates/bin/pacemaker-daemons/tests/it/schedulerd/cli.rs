//! The commands that print something and exit, compared with Debian's scheduler.

use std::process::Command;

use ha_xml::Document;

use crate::schedulerd::sandbox::{OURS, REFERENCE};

fn metadata(program: &str) -> Vec<(String, String, String, Vec<String>)> {
    let output = Command::new(program).arg("metadata").output().expect("it runs");
    assert!(output.status.success());
    let text = String::from_utf8_lossy(&output.stdout).replace("<?xml version=\"1.0\"?>", "");
    let document = Document::parse(text.as_bytes()).expect("XML");
    let parameters = document.root().child("parameters").expect("parameters");
    let options = parameters.elements().map(|parameter| {
        let content = parameter.child("content").expect("content");
        let attr = |name| content.attr(name).unwrap_or_default().to_owned();
        assert!(parameter.child("shortdesc").is_some() && parameter.child("longdesc").is_some());
        let values = content.elements().filter_map(|value| value.attr("value")).map(str::to_owned);
        let name = parameter.attr("name").unwrap_or_default().to_owned();
        (name, attr("type"), attr("default"), values.collect())
    });
    let mut options: Vec<_> = options.collect();
    options.sort();
    options
}

/// The options and values that 2.1.9 adds to those of 2.1.5 are excluded.
#[test]
fn metadata_names_the_same_options() {
    let mut ours = metadata(OURS);
    ours.retain(|(name, ..)| name != "node-pending-timeout");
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
        let run = |program| Command::new(program).args(arguments).output().expect("it runs");
        assert_eq!(run(REFERENCE).status.code(), Some(code), "{arguments:?}");
        assert_eq!(run(OURS).status.code(), Some(code), "{arguments:?}");
    }
}
