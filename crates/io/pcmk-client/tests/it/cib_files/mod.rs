//! Tests of `settle` and `read_current` on real files.

mod disk_store;
mod reference;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use cib_store::journal::{self, Base, Header, Payload, Record};
use cib_store::{names, text};
use ha_xml::Document;
use ha_xml::patchset::Version;
use host::files::StateDirectory;
use pcmk_client::cib_files::{SettleOutcome, read_current, settle};
use sansio::edge::{FileStep, Level};

const NO_WAIT: Duration = Duration::ZERO;
const CIB: &str = r#"<cib crm_feature_set="3.16.1" epoch="4" num_updates="0" admin_epoch="0"><configuration><crm_config><x id="o"/></crm_config></configuration></cib>"#;

struct CibDirectory(tempfile::TempDir);

impl CibDirectory {
    /// A directory with a `cib.xml`, and a journal with one further change.
    fn new() -> Self {
        let directory = Self(tempfile::tempdir().expect("a new directory"));
        let file = text::base_text(&Document::parse(CIB.as_bytes()).expect("XML"));
        directory.write(names::XML, &file.text);
        directory.write(names::SIG, file.digest.as_bytes());
        let digest = text::read(Some(&file.text), None).expect("usable").digest;
        let base = Base { digest, number: 0 };
        let (mut bytes, check) =
            journal::encode_header(&Header { id: [1; 16], base, version: file.version });
        let (before, after) = (file.version, Version([0, 5, 0]));
        let what =
            Payload::Whole(CIB.replace("epoch=\"4\"", "epoch=\"5\"").replace("\"o\"", "\"new\""));
        let body = journal::encode_body(&Record { number: 1, before, after, payload: what });
        journal::encode_record(&mut bytes, [1; 16], check, &body);
        directory.write(names::JOURNAL, &bytes);
        directory
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.path().join(name);
        fs::write(&path, bytes).expect("a file");
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).expect("mine");
    }

    fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(self.path()).expect("readable");
        let names = entries.map(|entry| entry.expect("readable").file_name());
        let mut names: Vec<String> = names.map(|name| name.into_string().expect("UTF-8")).collect();
        names.sort();
        names
    }

    fn xml(&self) -> String {
        fs::read_to_string(self.path().join(names::XML)).expect("cib.xml")
    }
}

#[test]
fn settling_brings_the_file_up_to_date_and_takes_the_journal_away() {
    let directory = CibDirectory::new();
    let Ok(SettleOutcome::Done(log)) = settle(directory.path(), None, NO_WAIT) else {
        panic!("there is a journal")
    };
    assert!(log.iter().all(|(level, _)| *level == Level::Notice), "{log:?}");
    assert!(directory.xml().contains("id=\"new\"") && directory.xml().contains("epoch=\"5\""));
    let names = ["cib-0.raw", "cib-0.raw.sig", "cib.last", "cib.xml", "cib.xml.sig"];
    assert_eq!(directory.files(), names);
    let mode =
        |name: &str| fs::metadata(directory.path().join(name)).expect("it").permissions().mode();
    assert_eq!(names.map(|name| mode(name) & 0o777), [0o600, 0o600, 0o640, 0o600, 0o600]);
    assert_eq!(fs::read_to_string(directory.path().join(names::LAST)).expect("it"), "1");
    text::read(
        Some(directory.xml().as_bytes()),
        fs::read(directory.path().join(names::SIG)).ok().as_deref(),
    )
    .expect("its digest fits");
    assert_eq!(
        settle(directory.path(), None, NO_WAIT).expect("no error"),
        SettleOutcome::NoJournal
    );
}

#[test]
fn the_configuration_can_be_read_without_touching_anything() {
    let directory = CibDirectory::new();
    let before = (directory.files(), directory.xml());
    let cib = read_current(directory.path()).expect("readable").expect("a usable one");
    assert_eq!(cib.root().attr("epoch"), Some("5"));
    assert_eq!((directory.files(), directory.xml()), before);
    fs::remove_file(directory.path().join(names::XML)).expect("it was there");
    assert!(read_current(directory.path()).expect("readable").is_none());
}

#[test]
fn a_daemon_that_runs_is_left_alone() {
    let directory = CibDirectory::new();
    let daemon = StateDirectory::locked(directory.path());
    daemon.execute(&[FileStep::List { prefix: "cib".into() }]).expect("readable");
    assert_eq!(settle(directory.path(), None, NO_WAIT).expect("no error"), SettleOutcome::InUse);
    assert!(read_current(directory.path()).expect("readable").is_some());
    drop(daemon);
    assert!(matches!(settle(directory.path(), None, NO_WAIT), Ok(SettleOutcome::Done(_))));
}

#[test]
fn no_files_are_created_without_a_cib() {
    let path = std::env::temp_dir().join("cib-files-missing");
    assert_eq!(settle(&path, None, NO_WAIT).expect("no error"), SettleOutcome::NoJournal);
    assert!(!path.exists());
}
