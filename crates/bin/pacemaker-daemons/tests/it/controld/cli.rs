//! The commands that print something and exit, compared with Debian's controller.

use std::process::Command;

use ha_xml::Document;

const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-controld");
const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-controld";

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
        let run = |program| Command::new(program).args(arguments).output().expect("it runs");
        assert_eq!(run(REFERENCE).status.code(), Some(code), "{arguments:?}");
        assert_eq!(run(OURS).status.code(), Some(code), "{arguments:?}");
    }
}

/// crmsh reads the version from the third word.
#[test]
fn the_version_has_the_format_that_crmsh_parses() {
    for program in [OURS, REFERENCE] {
        let output = Command::new(program).arg("version").output().expect("it runs");
        let text = String::from_utf8(output.stdout).expect("text");
        assert!(text.starts_with("CRM Version: 2.1."), "{text}");
    }
}
