//! [STO-15] An error in a hand-edited `cib.xml` never starts a node without resources.

use cib_store::{CibSource, names, text};
use ha_xml::Document;
use sim::cib_disk::{Bench, EMPTY_CIB};
use testkit::disk::SimDirectory;

const RESOURCES: &str =
    "<resources><primitive id=\"web\" class=\"ocf\" type=\"Dummy\"/></resources>";

fn configured() -> String {
    EMPTY_CIB.replace("<resources/>", RESOURCES)
}

/// A directory with this `cib.xml`, and perhaps a stale digest and an archive.
fn disk(edited: &str, stale_digest: bool, archive: Option<&str>) -> SimDirectory {
    let mut disk = SimDirectory::new();
    disk.put(names::XML, edited.as_bytes());
    if stale_digest {
        disk.put(names::SIG, "0".repeat(32).as_bytes());
    }
    if let Some(archive) = archive {
        let file = text::base_text(&Document::parse(archive.as_bytes()).expect("well-formed"));
        disk.put("cib-0.raw", &file.text);
        disk.put("cib-0.raw.sig", file.digest.as_bytes());
    }
    disk
}

/// Edited files that cannot be used, each with whether its old digest is still there.
fn unusable() -> Vec<(String, bool)> {
    let cib = configured();
    let unvalidated = cib.replace("pacemaker-3.9", "none");
    vec![
        (cib.clone(), true),
        (String::new(), true),
        (String::new(), false),
        (cib[..cib.len() / 2].to_owned(), false),
        (cib.replace("\"web\"", "\"web"), false),
        (cib.replace("<resources>", "<resources><!-- web"), false),
        (cib.replace("cib ", "CIB ").replace("/cib", "/CIB"), false),
        (unvalidated.replace("resources>", "resource>"), false),
    ]
}

#[test]
fn an_unambiguous_error_is_repaired_and_logged() {
    let edited = configured().replace("<resources>", "<resources><!-- keep -- see ticket 7 -->");
    let bench = Bench::start(disk(&edited, false, None), 1).expect("it starts");
    assert_eq!(bench.started().source, CibSource::File);
    assert_eq!(bench.started().cib.by_id("web").count(), 1);
    assert!(bench.log.iter().any(|(_, text)| text.contains("repaired")), "{:?}", bench.log);
}

#[test]
fn the_node_does_not_start_when_no_archive_has_resources() {
    for (edited, stale_digest) in unusable() {
        for archive in [None, Some(EMPTY_CIB)] {
            let Err(why) = Bench::start(disk(&edited, stale_digest, archive), 1) else {
                panic!("started on {edited}");
            };
            assert!(why.to_string().contains("this node does not start"), "{edited}: {why}");
        }
    }
}

#[test]
fn an_archive_with_resources_is_the_fallback() {
    for (edited, stale_digest) in unusable() {
        let disk = disk(&edited, stale_digest, Some(&configured()));
        let bench = Bench::start(disk, 1).expect("it starts");
        assert_eq!(bench.started().source, CibSource::Archive("cib-0.raw".into()), "{edited}");
        assert_eq!(bench.started().cib.by_id("web").count(), 1);
    }
}

#[test]
fn a_signed_file_with_a_namespace_declaration_is_still_used() {
    let cib = configured().replace("<cib ", "<cib xmlns:x=\"u\" ");
    let file = text::base_text(&Document::parse(cib.as_bytes()).expect("well-formed"));
    assert!(text::read(Some(&file.text), Some(file.digest.as_bytes())).is_ok());
}

#[test]
fn a_digest_may_end_with_a_line_break() {
    let file = text::base_text(&Document::parse(configured().as_bytes()).expect("well-formed"));
    for end in ["\n", "\r\n"] {
        let signature = format!("{}{end}", file.digest);
        assert!(text::read(Some(&file.text), Some(signature.as_bytes())).is_ok());
        assert!(text::read(Some(&file.text), Some(end.as_bytes())).is_err());
    }
}
