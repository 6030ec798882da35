//! Compares the validator with libxml2, using both Debian's schema files and the generated ones.
//! Needs the packages libxml2-utils and pacemaker.

#![allow(clippy::disallowed_methods, reason = "a test's shell runs the judge")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use ha_xml::{Document, Form};
use sansio::Rng;
use schema::{VERSIONS, Validator, Version};

use crate::mutate::Mutator;

const DEBIAN: &str = "/usr/share/pacemaker";
/// The newest schema in Debian 12.
const NEWEST_IN_DEBIAN: Version = Version::new(3, 9);
const PER_VERSION: usize = 60;

#[test]
fn verdicts_on_mutated_documents_are_libxml2s() {
    let dir = TempDir::new("mutated");
    let ours = dir.0.join("rng");
    std::fs::create_dir(&ours).unwrap();
    for (name, text) in schema::files() {
        std::fs::write(ours.join(name), text).unwrap();
    }
    let (mutator, mut rng) = (Mutator::new(), Rng::new(11));
    let mut valid = 0;
    for version in VERSIONS.into_iter().filter(|version| *version <= NEWEST_IN_DEBIAN) {
        let mut validator = Validator::new(version);
        let next = |_| mutator.document(&mut validator, &mut rng);
        let documents: Vec<_> = (0..PER_VERSION).map(next).collect();
        let files = dir.write(&documents);
        let name = format!("{}.rng", version.name());
        let debians = verdicts(&Path::new(DEBIAN).join(&name), &files);
        let of_our_file = verdicts(&ours.join(&name), &files);
        for (file, document) in files.iter().zip(&documents) {
            let judged = validator.validate(document);
            let text = || document.to_text(Form::FORMATTED);
            assert_eq!(judged.is_ok(), debians[file], "{version} {judged:?}\n{}", text());
            assert_eq!(of_our_file[file], debians[file], "{version}\n{}", text());
            valid += usize::from(judged.is_ok());
        }
    }
    assert!(valid > 200, "only {valid} were valid: the mutations are too rough");
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn verdicts_on_scheduler_cases_are_libxml2s() {
    let cases = testkit::scheduler_inputs();
    let mut by_version = BTreeMap::<Version, Vec<PathBuf>>::new();
    for case in cases {
        let text = std::fs::read(&case).unwrap();
        let Ok(document) = Document::parse(&text) else { continue };
        let named = document.root().attr("validate-with").and_then(Version::from_name);
        if let Some(version) = named.filter(|v| *v <= NEWEST_IN_DEBIAN && VERSIONS.contains(v)) {
            by_version.entry(version).or_default().push(case);
        }
    }
    assert!(!by_version.is_empty());
    for (version, files) in by_version {
        let schema = Path::new(DEBIAN).join(format!("{}.rng", version.name()));
        let debians = verdicts(&schema, &files);
        let mut validator = Validator::new(version);
        for file in &files {
            let document = Document::parse(&std::fs::read(file).unwrap()).unwrap();
            let judged = validator.validate(&document);
            assert_eq!(judged.is_ok(), debians[file], "{}: {judged:?}", file.display());
        }
    }
}

/// Whether libxml2 accepts each file.
fn verdicts(schema: &Path, files: &[PathBuf]) -> BTreeMap<PathBuf, bool> {
    let run =
        Command::new("xmllint").arg("--noout").arg("--relaxng").arg(schema).args(files).output();
    let run = run.expect("xmllint: install the package libxml2-utils");
    let stderr = String::from_utf8_lossy(&run.stderr);
    let mut verdicts = BTreeMap::new();
    for line in stderr.lines() {
        if let Some(file) = line.strip_suffix(" fails to validate") {
            verdicts.insert(PathBuf::from(file), false);
        } else if let Some(file) = line.strip_suffix(" validates") {
            verdicts.insert(PathBuf::from(file), true);
        }
    }
    assert_eq!(verdicts.len(), files.len(), "{}: {stderr}", schema.display());
    verdicts
}

pub(crate) struct TempDir(pub(crate) PathBuf);

impl TempDir {
    pub(crate) fn new(name: &str) -> Self {
        let path =
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    fn write(&self, documents: &[Document]) -> Vec<PathBuf> {
        let numbered = documents.iter().enumerate();
        numbered
            .map(|(number, document)| {
                let file = self.0.join(format!("{number}.xml"));
                std::fs::write(&file, document.to_text(Form::FORMATTED)).unwrap();
                file
            })
            .collect()
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
