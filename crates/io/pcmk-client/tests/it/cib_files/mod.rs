//! Settling on real files, and Debian's pacemaker-based on the same files.

mod disk_store;
mod reference;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cib_store::journal::{self, Base, Head, Record, What};
use cib_store::{names, text};
use ha_xml::Document;
use ha_xml::patchset::Version;
use host::files::Folder;
use pcmk_client::cib_files::{Settled, current, settle};
use sansio::edge::{FileStep, Level};

const NOW: Duration = Duration::ZERO;
const CIB: &str = r#"<cib crm_feature_set="3.16.1" epoch="4" num_updates="0" admin_epoch="0"><configuration><crm_config><x id="o"/></crm_config></configuration></cib>"#;

struct Scratch(PathBuf);

impl Scratch {
    /// A directory with a `cib.xml` in it, and a journal with one change more.
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("cib-files-{name}-{}", std::process::id()));
        fs::create_dir(&path).expect("a new directory");
        let scratch = Self(path);
        let file = text::base_text(&Document::parse(CIB.as_bytes()).expect("XML"));
        scratch.write(names::XML, &file.text);
        scratch.write(names::SIG, file.digest.as_bytes());
        let digest = text::read(Some(&file.text), None).expect("usable").digest;
        let base = Base { digest, number: 0 };
        let (mut bytes, check) =
            journal::encode_head(&Head { id: [1; 16], base, version: file.version });
        let (before, after) = (file.version, Version([0, 5, 0]));
        let what =
            What::Whole(CIB.replace("epoch=\"4\"", "epoch=\"5\"").replace("\"o\"", "\"new\""));
        let body = journal::encode_body(&Record { number: 1, before, after, what });
        journal::encode_record(&mut bytes, [1; 16], check, &body);
        scratch.write(names::JOURNAL, &bytes);
        scratch
    }

    fn path(&self) -> &Path {
        &self.0
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.0.join(name);
        fs::write(&path, bytes).expect("a file");
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).expect("mine");
    }

    fn files(&self) -> Vec<String> {
        let entries = fs::read_dir(&self.0).expect("readable");
        let names = entries.map(|entry| entry.expect("readable").file_name());
        let mut names: Vec<String> = names.map(|name| name.into_string().expect("UTF-8")).collect();
        names.sort();
        names
    }

    fn xml(&self) -> String {
        fs::read_to_string(self.0.join(names::XML)).expect("cib.xml")
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[test]
fn settling_brings_the_file_up_to_date_and_takes_the_journal_away() {
    let scratch = Scratch::new("settle");
    let Ok(Settled::Done(said)) = settle(scratch.path(), None, NOW) else {
        panic!("there is a journal")
    };
    assert!(said.iter().all(|(level, _)| *level == Level::Notice), "{said:?}");
    assert!(scratch.xml().contains("id=\"new\"") && scratch.xml().contains("epoch=\"5\""));
    let names = ["cib-0.raw", "cib-0.raw.sig", "cib.last", "cib.xml", "cib.xml.sig"];
    assert_eq!(scratch.files(), names);
    let mode =
        |name: &str| fs::metadata(scratch.path().join(name)).expect("it").permissions().mode();
    assert_eq!(names.map(|name| mode(name) & 0o777), [0o600, 0o600, 0o640, 0o600, 0o600]);
    assert_eq!(fs::read_to_string(scratch.path().join(names::LAST)).expect("it"), "1");
    text::read(
        Some(scratch.xml().as_bytes()),
        fs::read(scratch.path().join(names::SIG)).ok().as_deref(),
    )
    .expect("its digest fits");
    assert_eq!(settle(scratch.path(), None, NOW), Ok(Settled::Nothing));
}

#[test]
fn the_configuration_can_be_read_without_touching_anything() {
    let scratch = Scratch::new("current");
    let before = (scratch.files(), scratch.xml());
    let cib = current(scratch.path()).expect("readable").expect("a usable one");
    assert_eq!(cib.root().attr("epoch"), Some("5"));
    assert_eq!((scratch.files(), scratch.xml()), before);
    fs::remove_file(scratch.path().join(names::XML)).expect("it was there");
    assert!(current(scratch.path()).expect("readable").is_none());
}

#[test]
fn a_daemon_that_runs_is_left_alone() {
    let scratch = Scratch::new("busy");
    let daemon = Folder::locked(scratch.path());
    daemon.perform(&[FileStep::List { prefix: "cib".into() }]).expect("readable");
    assert_eq!(settle(scratch.path(), None, NOW), Ok(Settled::InUse));
    assert!(current(scratch.path()).expect("readable").is_some());
    drop(daemon);
    assert!(matches!(settle(scratch.path(), None, NOW), Ok(Settled::Done(_))));
}

#[test]
fn where_nothing_is_nothing_is_made() {
    let path = std::env::temp_dir().join("cib-files-missing");
    assert_eq!(settle(&path, None, NOW), Ok(Settled::Nothing));
    assert!(!path.exists());
}
