//! Compares upgrades with Debian's `cibadmin --upgrade`.
//! Needs the package pacemaker-cli-utils.

#![allow(clippy::disallowed_methods, reason = "a test's shell runs the judge")]

use std::path::{Path, PathBuf};
use std::process::Command;

use ha_xml::{Document, Form, NodeId};
use sansio::Rng;
use schema::{UpgradeError, Validator, Version, upgrade};

use crate::mutate::DOCUMENTS;
use crate::xmllint::TempDir;

/// The newest schema in Debian 12.
const NEWEST: Version = Version::new(3, 9);
const BASE: &str = include_str!("../documents/upgrade.xml");
const NAMES: &[&str] = &[
    "cluster-infrastructure",
    "cluster_recheck_interval",
    "default-action-timeout",
    "default_action_timeout",
    "default-migration-threshold",
    "default-resource-stickiness",
    "default_resource_stickiness",
    "default-resource-failure-stickiness",
    "default_resource_failure_stickiness",
    "expected-quorum-votes",
    "is-managed-default",
    "no_quorum_policy",
    "transition_idle_timeout",
    "notification-agent",
    "isolation",
    "isolation-host",
    "isolation-wrapper",
    "resource-failure-stickiness",
    "resource_failure_stickiness",
    "target-role",
    "migration-threshold",
    "pcmk_arg_map",
    "pcmk_list_cmd",
    "pcmk_off_cmd",
    "requires",
    "requires",
    "requires",
    "timeout",
    "role",
    "enabled",
    "on-fail",
    "start-delay",
    "interval-origin",
    "record-pending",
    "resource-stickiness",
    "is-managed",
    "other",
];
const VALUES: &[&str] = &[
    "-INFINITY",
    "1",
    "port:hostname",
    "port:a,user:b",
    "cman",
    "corosync",
    "fencing",
    "openais",
    "",
];

#[test]
#[ignore = "long: runs Debian's programs hundreds of times"]
fn results_are_cibadmins() {
    let dir = TempDir::new("upgrade");
    let mut rng = Rng::new(5);
    let (mut done, mut refused) = (0, 0);
    for round in 0..110 {
        let mut document = Document::parse(BASE.as_bytes()).unwrap();
        if round % 13 == 1 {
            document = Document::parse(DOCUMENTS[round / 13 % 2].as_bytes()).unwrap();
        }
        for _ in 0..rng.below(9) {
            change(&mut document, &mut rng);
        }
        if Validator::new(Version::new(2, 10)).validate(&document).is_err() && round % 13 != 1 {
            continue;
        }
        let before = document.to_text(Form::FORMATTED);
        match (upgrade(&mut document, NEWEST), cibadmin(&dir.0, &before)) {
            (Ok(report), Some(theirs)) => {
                let theirs = Document::parse(theirs.as_bytes()).unwrap();
                assert_eq!(
                    upgraded_parts(&document),
                    upgraded_parts(&theirs),
                    "{report:?}\n{before}"
                );
                done += 1;
            }
            (Err(_), None) => refused += 1,
            (ours, theirs) => panic!("ours {ours:?}\ntheirs {theirs:?}\n{before}"),
        }
    }
    assert!(done > 50, "{done} done, {refused} refused");
}

/// Covers the cases with old schemas and a sample of the others. `UPGRADE_CASES=all` covers all.
#[test]
#[ignore = "long: needs upstream's scheduler cases"]
fn scheduler_cases_are_upgraded_as_by_cibadmin() {
    let cases = testkit::scheduler_inputs();
    let all = std::env::var_os("UPGRADE_CASES").is_some();
    let dir = TempDir::new("cases");
    let (mut done, mut refused) = (0, 0);
    for (at, case) in cases.iter().enumerate() {
        let Ok(mut document) = Document::parse(&std::fs::read(case).unwrap()) else { continue };
        let named = document.root().attr("validate-with").and_then(Version::from_name);
        let is_old = named.is_none_or(|version| version.major < 3);
        if named > Some(NEWEST) || !(all || is_old || at % 25 == 0) {
            continue;
        }
        // Debian's cibadmin rejects CIBs of later feature sets, whatever their schema.
        document.set_attr(document.root().id(), "crm_feature_set", "3.0.10").unwrap();
        let before = document.to_text(Form::FORMATTED);
        match (upgrade(&mut document, NEWEST), cibadmin(&dir.0, &before)) {
            (Ok(report), Some(theirs)) => {
                let theirs = Document::parse(theirs.as_bytes()).unwrap();
                assert_eq!(
                    upgraded_parts(&document),
                    upgraded_parts(&theirs),
                    "{}: {report:?}",
                    case.display()
                );
                done += 1;
            }
            (Err(_), None) => refused += 1,
            (ours, theirs) => panic!("{}: ours {ours:?}, theirs {theirs:?}", case.display()),
        }
    }
    println!("{done} upgraded, {refused} refused by both");
    assert!(done > 20, "{done} done, {refused} refused");
}

/// Compares the transformations to 2.0 and 3.0, one at a time, with Debian's XSLT style sheets.
#[test]
fn steps_match_the_style_sheets() {
    compare_steps(&TempDir::new("sheets"), Vec::new());
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn steps_on_scheduler_cases_match_the_style_sheets() {
    let cases = testkit::scheduler_inputs().iter().filter_map(old).collect();
    compare_steps(&TempDir::new("sheets-of-cases"), cases);
}

/// Compares the steps on `documents` and on generated ones.
fn compare_steps(dir: &TempDir, mut documents: Vec<Document>) {
    let mut rng = Rng::new(17);
    for _ in 0..25 {
        let mut document = Document::parse(BASE.as_bytes()).unwrap();
        (0..rng.below(9)).for_each(|_| change(&mut document, &mut rng));
        documents.push(document);
    }
    documents.extend(DOCUMENTS.iter().map(|text| Document::parse(text.as_bytes()).unwrap()));
    for (from, to, sheets) in [
        (Version::new(1, 3), Version::new(2, 0), &["1.3"][..]),
        (Version::new(2, 10), Version::new(3, 0), &["2.10-enter", "2.10", "2.10-leave"]),
    ] {
        let mut compared = 0;
        for document in &documents {
            let mut own = document.snapshot();
            let named = own.root().attr("validate-with").and_then(Version::from_name);
            let takes_step = named.is_some_and(|version| version.major == from.major)
                && Validator::new(from).validate(&own).is_ok()
                && Validator::new(to).validate(&own).is_err();
            if !takes_step || upgrade(&mut own, to).is_err() {
                continue;
            }
            let theirs = xsltproc(&dir.0, document.snapshot(), sheets);
            let text = || document.to_text(Form::FORMATTED);
            assert_eq!(upgraded_parts(&own).1, upgraded_parts(&theirs).1, "{}", text());
            compared += 1;
        }
        println!("{compared} documents stepped from {from} to {to}");
        assert!(compared > 0, "no document takes the step from {from}");
    }
}

#[test]
fn a_document_that_is_valid_nowhere_stays_as_it_is() {
    let text = BASE.replace("uname=\"two\"", "colour=\"red\"");
    let mut document = Document::parse(text.as_bytes()).unwrap();
    let before = document.snapshot();
    assert!(matches!(upgrade(&mut document, NEWEST), Err(UpgradeError::Invalid(_))));
    assert!(document.same_as(&before));
}

#[test]
fn an_upgrade_ends_at_its_limit() {
    let mut document = Document::parse(BASE.as_bytes()).unwrap();
    let report = upgrade(&mut document, Version::new(3, 4)).unwrap();
    assert_eq!(report.to, Some(Version::new(3, 4)));
    assert_eq!(document.root().attr("validate-with"), Some("pacemaker-3.4"));
    let before = document.snapshot();
    let report = upgrade(&mut document, Version::new(3, 4)).unwrap();
    assert_eq!((report.from, report.to), (Some(Version::new(3, 4)), Some(Version::new(3, 4))));
    assert!(document.same_as(&before));
}

/// The parts that an upgrade changes: the schema name and the configuration.
fn upgraded_parts(document: &Document) -> (String, String) {
    let root = document.root();
    let schema = root.attr("validate-with").unwrap_or_default().to_string();
    (schema, root.child("configuration").unwrap().to_text(Form::FORMATTED))
}

/// The document of a shared scheduler case, if its schema is older than 3.0.
fn old(case: &PathBuf) -> Option<Document> {
    let document = Document::parse(&std::fs::read(case).ok()?).ok()?;
    let named = document.root().attr("validate-with").and_then(Version::from_name);
    named.is_some_and(|version| version.major < 3).then_some(document)
}

/// Applies Debian's style sheets in order. The input has no indentation, as when Pacemaker parses
/// it, because some of them test whether an element is empty.
fn xsltproc(dir: &Path, mut document: Document, sheets: &[&str]) -> Document {
    let file = dir.join("document.xml");
    for sheet in sheets {
        std::fs::write(&file, document.to_text(Form::UNFORMATTED)).unwrap();
        let sheet = format!("/usr/share/pacemaker/upgrade-{sheet}.xsl");
        let run = Command::new("xsltproc").args(["--nonet", &sheet]).arg(&file).output();
        let run = run.expect("xsltproc: install the package xsltproc");
        assert!(run.status.success(), "{sheet}: {}", String::from_utf8_lossy(&run.stderr));
        document = Document::parse(&run.stdout).unwrap();
    }
    document
}

/// The result of Debian's `cibadmin --upgrade`, or `None` if that fails.
fn cibadmin(dir: &Path, text: &str) -> Option<String> {
    let file = dir.join("cib.xml");
    let _ = std::fs::remove_file(dir.join("cib.xml.sig"));
    std::fs::write(&file, text).unwrap();
    let run =
        Command::new("cibadmin").args(["--upgrade", "--force"]).env("CIB_file", &file).output();
    let run = run.expect("cibadmin: install the package pacemaker-cli-utils");
    run.status.success().then(|| std::fs::read_to_string(&file).unwrap())
}

fn change(document: &mut Document, rng: &mut Rng) {
    let is_set = |name: &str| name.ends_with("_attributes") || name == "cluster_property_set";
    let nodes: Vec<(NodeId, String)> = document
        .root()
        .descendants()
        .filter(|node| node.is_element())
        .map(|node| (node.id(), node.name().to_string()))
        .collect();
    let ops: Vec<_> = nodes.iter().filter(|(_, name)| name == "op").collect();
    let sets: Vec<_> = nodes.iter().filter(|(_, name)| is_set(name)).collect();
    let fresh = format!("n{}", rng.below(1 << 40));
    match rng.below(10) {
        0..=5 => {
            let Some((set, _)) = rng.pick(&sets) else { return };
            if document.node(*set).attr("id-ref").is_some() {
                return;
            }
            let pair = document.add_element(*set, "nvpair").unwrap();
            document.set_attr(pair, "id", &fresh).unwrap();
            document.set_attr(pair, "name", rng.pick(NAMES).unwrap()).unwrap();
            document.set_attr(pair, "value", rng.pick(VALUES).unwrap()).unwrap();
        }
        6 => {
            if let Some((op, _)) = rng.pick(&ops) {
                document.set_attr(*op, "requires", "quorum").unwrap();
            }
        }
        7 => {
            if let Some((op, _)) = rng.pick(&ops) {
                let kind = if rng.chance(500) { "meta_attributes" } else { "instance_attributes" };
                let set = document.add_element(*op, kind).unwrap();
                document.set_attr(set, "id", &fresh).unwrap();
            }
        }
        8 => {
            if let Some((set, _)) = rng.pick(&sets) {
                document.remove(*set).unwrap();
            }
        }
        _ => {
            if let Some((set, name)) = rng.pick(&sets) {
                let others = sets.iter().filter(|(_, other)| other == name);
                let others: Vec<_> = others
                    .filter_map(|(other, _)| Some(document.node(*other).xml_id()?.to_string()))
                    .collect();
                let own = document.node(*set).xml_id().map(String::from);
                if let Some(other) = rng.pick(&others).filter(|other| own.as_ref() != Some(other)) {
                    let children: Vec<_> =
                        document.node(*set).children().map(ha_xml::NodeRef::id).collect();
                    children.into_iter().for_each(|child| document.remove(child).unwrap());
                    document.clear_attrs(*set);
                    document.set_attr(*set, "id-ref", other).unwrap();
                }
            }
        }
    }
}
