//! The rules of each operation. `tests/it` compares the same requests with Debian's `cibadmin`.

mod access;
mod corpus;
mod expressions;
mod transactions;

use ha_xml::{Document, Escaping, Form, ParseOptions, patchset};
use pcmk_types::FeatureSet;
use pcmk_types::codes::LegacyCode;

use crate::{Call, CallOptions, ChangedSections, Cib, Operation, Outcome};

const NEWEST: schema::Version = schema::Version::new(3, 9);

const CIB: &str = r#"<cib crm_feature_set="3.19.6" validate-with="pacemaker-3.9" epoch="5" num_updates="7" admin_epoch="1">
  <configuration>
    <crm_config/>
    <nodes><node id="1" uname="alice"/><node id="2" uname="bob"/></nodes>
    <resources><primitive id="p" class="ocf" provider="pacemaker" type="Dummy"/></resources>
    <constraints/>
  </configuration>
  <status><node_state id="1" uname="alice" join="member"/></status>
</cib>"#;

fn cib() -> Cib {
    let mut cib = Cib::parse(CIB.as_bytes()).unwrap();
    cib.index_ids(7);
    cib
}

fn element(text: &str) -> Document {
    Document::parse_with(text.as_bytes(), ParseOptions::keeping_text()).unwrap()
}

/// A request with an input, at the highest level.
fn run(cib: &mut Cib, operation: Operation, section: &'static str, input: &str) -> Outcome {
    run_with(cib, input, |call| Call {
        section: Some(section).filter(|section| !section.is_empty()),
        operation,
        ..call
    })
}

fn run_with(
    cib: &mut Cib,
    input: &str,
    with: impl FnOnce(Call<'static>) -> Call<'static>,
) -> Outcome {
    let call = with(Call { stamp: "now", newest_schema: NEWEST, ..Call::new(Operation::Modify) });
    let before = cib.document().to_text(Form::FORMATTED);
    let input = (!input.is_empty()).then(|| element(input));
    let call = Call { input: input.as_ref().map(Document::root), ..call };
    let outcome = cib.perform(&call);
    if !outcome.is_ok() {
        assert_eq!(cib.document().to_text(Form::FORMATTED), before, "a refusal changed something");
        assert!(outcome.reason.is_some() && !outcome.changed);
    }
    outcome
}

fn code(outcome: &Outcome) -> i32 {
    let LegacyCode(code) = outcome.code;
    code
}

/// The increment does not hide a decreased version, and the outcome has the patchset of the refused
/// change.
#[test]
fn a_lower_version_is_refused_before_it_is_incremented() {
    let input = "<cib epoch='4'><configuration><nodes><node id='1' uname='anna'/></nodes>\
                 </configuration></cib>";
    for level in [FeatureSet::PACEMAKER_2_1_5, FeatureSet::HIGHEST] {
        let mut cib = cib();
        let outcome = run_with(&mut cib, input, |call| Call { level, ..call });
        assert_eq!(code(&outcome), -205, "{level}");
        assert!(outcome.patch.is_some());
        assert_eq!(cib.version().0, [1, 5, 7]);
    }
}

#[test]
fn the_configuration_raises_the_epoch_and_the_status_the_updates() {
    let mut cib = cib();
    let outcome = run(&mut cib, Operation::Modify, "nodes", "<node id='1' uname='anna'/>");
    assert!(outcome.is_ok() && outcome.configuration_changed);
    assert_eq!(cib.version().0, [1, 6, 0]);
    let outcome = run(&mut cib, Operation::Modify, "status", "<node_state id='1' join='down'/>");
    assert!(outcome.is_ok() && outcome.changed && !outcome.configuration_changed);
    assert_eq!(cib.version().0, [1, 6, 1]);
    let outcome = run(&mut cib, Operation::Modify, "status", "<node_state id='1' join='down'/>");
    assert!(outcome.is_ok() && !outcome.changed && outcome.patch.is_none());
    assert_eq!(cib.version().0, [1, 6, 1]);
}

#[test]
fn a_copy_raises_the_epoch_from_2_1_9_on() {
    let input = "<node id='3' uname='carol'/>";
    for (level, version) in
        [(FeatureSet::PACEMAKER_2_1_5, [1, 5, 8]), (FeatureSet::HIGHEST, [1, 6, 0])]
    {
        let mut cib = cib();
        let outcome = run_with(&mut cib, input, |call| Call {
            section: Some("nodes"),
            options: CallOptions::CAN_CREATE,
            level,
            ..call
        });
        assert!(outcome.is_ok() && outcome.configuration_changed, "it is kept on disk either way");
        assert_eq!(cib.version().0, version, "{level}");
    }
}

#[test]
fn the_same_section_again_counts_from_2_1_9_on() {
    let nodes = "<nodes><node id='1' uname='alice'/><node id='2' uname='bob'/></nodes>";
    let mut cib = cib();
    let old = run_with(&mut cib, nodes, |call| Call {
        operation: Operation::Replace,
        section: Some("nodes"),
        level: FeatureSet::PACEMAKER_2_1_5,
        ..call
    });
    assert!(old.is_ok() && !old.changed);
    let new = run(&mut cib, Operation::Replace, "nodes", nodes);
    assert!(new.is_ok() && new.changed);
    assert_eq!(cib.version().0, [1, 6, 0]);
}

#[test]
fn stamps_record_the_change_and_are_omitted_from_patches() {
    let mut cib = cib();
    let outcome = run_with(&mut cib, "<node id='1' uname='anna'/>", |call| Call {
        user: Some("root"),
        origin: Some("alice"),
        client: Some("cibadmin"),
        stamp: "Sat Nov 28 18:43:12 2026",
        ..call
    });
    let root = cib.document().root();
    let stamp = |name| root.attr(name);
    assert_eq!(stamp("cib-last-written"), Some("Sat Nov 28 18:43:12 2026"));
    assert_eq!(stamp("update-origin"), Some("alice"));
    assert_eq!(stamp("update-client"), Some("cibadmin"));
    assert_eq!(stamp("update-user"), Some("root"));
    assert!(!outcome.patch.unwrap().to_text(Form::UNFORMATTED).contains("cib-last-written"));
    let quiet = run_with(&mut cib, "<node id='1' uname='eve'/>", |call| Call {
        options: CallOptions::NO_MTIME,
        stamp: "later",
        ..call
    });
    assert!(quiet.is_ok());
    assert_eq!(cib.document().root().attr("cib-last-written"), Some("Sat Nov 28 18:43:12 2026"));
}

#[test]
fn a_schema_violation_is_refused_with_the_reasons() {
    let mut cib = cib();
    let outcome = run(&mut cib, Operation::Modify, "nodes", "<node id='1' color='red'/>");
    assert_eq!(code(&outcome), -203);
    assert!(outcome.violations[0].to_string().contains("color"), "{:?}", outcome.violations);
    let refused = outcome.answer.unwrap().to_text(Form::UNFORMATTED);
    assert!(refused.contains("color=\"red\"") && refused.contains("epoch=\"6\""));
    // The same with a cached validation state.
    assert!(cib.validate(NEWEST).is_ok());
    assert_eq!(
        code(&run(&mut cib, Operation::Modify, "nodes", "<node id='1' color='red'/>")),
        -203
    );
    let twice = "<group id='p'><primitive id='q' class='lsb' type='y'/></group>";
    assert_eq!(code(&run(&mut cib, Operation::Create, "resources", twice)), -203);
    let unknown = run(&mut cib, Operation::Modify, "", "<cib validate-with='pacemaker-9.9'/>");
    assert_eq!(code(&unknown), -203);
    assert_eq!(code(&run(&mut cib, Operation::Modify, "", "<cib validate-with='None'/>")), 0);
    assert_eq!(code(&run(&mut cib, Operation::Modify, "nodes", "<node id='1' color='red'/>")), 0);
}

#[test]
fn creating_an_existing_element_or_modifying_a_missing_one_fails() {
    let mut cib = cib();
    let outcome = run(&mut cib, Operation::Create, "nodes", "<node id='1' uname='x'/>");
    assert_eq!(code(&outcome), -17);
    let answer = outcome.answer.unwrap().to_text(Form::UNFORMATTED);
    assert_eq!(
        answer,
        "<failed><failed_update id=\"1\" object-type=\"node\" operation=\"cib_create\" \
         reason=\"File exists\"><node id=\"1\" uname=\"x\"/></failed_update></failed>"
    );
    assert_eq!(code(&run(&mut cib, Operation::Modify, "nodes", "<node id='9' uname='x'/>")), -6);
    assert_eq!(code(&run(&mut cib, Operation::Modify, "nodes", "")), -22);
    assert_eq!(code(&run(&mut cib, Operation::Replace, "alerts", "<alert id='a'/>")), -22);
    assert!(run(&mut cib, Operation::Delete, "nodes", "<node id='9'/>").is_ok());
}

#[test]
fn a_whole_cib_is_taken_when_it_is_not_older() {
    let mut cib = cib();
    let other = |epoch: u32| {
        CIB.replace("epoch=\"5\"", &format!("epoch=\"{epoch}\"")).replace("bob", "bert")
    };
    assert_eq!(code(&run(&mut cib, Operation::Replace, "", &other(4))), -205);
    let older = other(5).replace("num_updates=\"7\"", "num_updates=\"6\"");
    assert_eq!(code(&run(&mut cib, Operation::Replace, "", &older)), -205);
    let outcome = run(&mut cib, Operation::Replace, "", &other(6));
    assert!(outcome.is_ok() && outcome.configuration_changed);
    assert_eq!(outcome.refresh, ChangedSections::NODES);
    assert_eq!(cib.version().0, [1, 7, 0], "a client's is counted on top");
    let digest = element(&other(9));
    let digest =
        patchset::digest_for(digest.root(), Some("3.19.6"), Escaping::of(FeatureSet::HIGHEST));
    let from_peer = |digest: &'static str| {
        move |call| Call {
            operation: Operation::Replace,
            digest: Some((digest, "3.19.6")),
            increments_version: false,
            ..call
        }
    };
    assert_eq!(code(&run_with(&mut cib, &other(9), from_peer("0123"))), -205);
    let digest: &'static str = Box::leak(digest.into_boxed_str());
    assert!(run_with(&mut cib, &other(9), from_peer(digest)).is_ok());
    assert_eq!(cib.version().0, [1, 9, 7], "a peer's is as it is");
    assert_eq!(cib.digest(FeatureSet::HIGHEST), digest);
}

#[test]
fn a_newer_feature_set_and_lower_epochs_are_refused() {
    let mut cib = cib();
    let limited = |call| Call { max_feature_set: Some(FeatureSet::new(3, 16, 1)), ..call };
    assert_eq!(code(&run_with(&mut cib, "<node id='1' uname='x'/>", limited)), -93);
    assert_eq!(code(&run(&mut cib, Operation::Modify, "", "<cib epoch='4'/>")), -205);
    assert_eq!(code(&run(&mut cib, Operation::Modify, "", "<cib admin_epoch='0'/>")), -205);
}

#[test]
fn our_patchsets_lead_from_each_document_to_the_next() {
    let mut cib = cib();
    let requests = [
        (Operation::Modify, "", "<node id='1' uname='anna'/>"),
        (Operation::Create, "nodes", "<node id='3' uname='carol'>text</node>"),
        (
            Operation::Replace,
            "nodes",
            "<nodes><node id='3' uname='carol'/><node id='1' uname='a'/></nodes>",
        ),
        (Operation::Delete, "status", "<node_state/>"),
        (Operation::Bump, "", ""),
        (Operation::Erase, "", ""),
    ];
    for (operation, section, input) in requests {
        let mut copy = cib.document().snapshot();
        let outcome = run_with(&mut cib, input, |call| Call {
            operation,
            section: Some(section).filter(|section| !section.is_empty()),
            options: CallOptions::NO_MTIME,
            wants_digest: true,
            ..call
        });
        assert!(outcome.is_ok(), "{operation:?} {:?}", outcome.reason);
        let patch = outcome.patch.unwrap();
        let check = patchset::ApplyChecks { version: true, ..patchset::ApplyChecks::default() };
        assert!(patch.root().attr("digest").is_some());
        patchset::apply(&mut copy, patch.root(), check).unwrap();
        assert!(copy.same_as(cib.document()), "{operation:?}");
    }
}

#[test]
fn patchsets_with_the_wrong_version_or_content_are_refused() {
    let version = |from: &str, to: &str| {
        format!(
            "<diff format='2'><version><source {from}/><target {to}/></version>\
             <change operation='modify' path=\"/cib/configuration/nodes/node[@id='9']\">\
             <change-result><node id='9'/></change-result></change></diff>"
        )
    };
    let mut cib = cib();
    let at = "admin_epoch='1' epoch='5' num_updates='7'";
    let mut refused =
        |from, to| code(&run(&mut cib, Operation::ApplyPatch, "", &version(from, to)));
    assert_eq!(refused("admin_epoch='1' epoch='6' num_updates='0'", at), -207);
    assert_eq!(refused("admin_epoch='1' epoch='4' num_updates='0'", at), -205);
    assert_eq!(refused(at, "admin_epoch='1' epoch='6' num_updates='0'"), -206);
    assert_eq!(code(&run(&mut cib, Operation::ApplyPatch, "", "<diff format='7'/>")), -22);
}

#[test]
fn a_dry_run_returns_the_patch_and_changes_nothing() {
    let mut cib = cib();
    let before = cib.document().snapshot();
    let outcome = run_with(&mut cib, "<node id='1' uname='anna'/>", |call| Call {
        options: CallOptions::DRY_RUN,
        ..call
    });
    assert!(outcome.is_ok() && !outcome.changed && outcome.patch.is_some());
    assert!(cib.document().same_as(&before));
}

#[test]
fn a_clone_does_not_change_with_its_original() {
    let mut cib = cib();
    assert!(cib.validate(NEWEST).is_ok());
    let mut copy = cib.clone();
    assert!(
        run(&mut cib, Operation::Create, "resources", "<primitive id='q' class='lsb' type='y'/>")
            .is_ok()
    );
    assert!(
        run(
            &mut copy,
            Operation::Create,
            "resources",
            "<primitive id='q' class='systemd' type='y'/>"
        )
        .is_ok()
    );
    assert_eq!(
        code(&run(&mut copy, Operation::Create, "constraints", "<rsc_location id='p' rsc='q'/>")),
        -203
    );
    assert_eq!(cib.version(), copy.version());
    assert!(!cib.document().same_as(copy.document()));
}

#[test]
fn increments_are_executed_when_asked_for_and_always_below_3_19_5() {
    let input = "<node_state id='1' join='2'/>";
    let increment = "<node_state id='1' join='join+=3' x='x++'/>";
    for (level, options, join, x) in [
        (FeatureSet::HIGHEST, CallOptions::NONE, "join+=3", "x++"),
        (FeatureSet::HIGHEST, CallOptions::SCORE_UPDATE, "5", "x++"),
        (FeatureSet::PACEMAKER_2_1_5, CallOptions::NONE, "5", "1"),
    ] {
        let mut cib = cib();
        let status = |call| Call { section: Some("status"), level, options, ..call };
        assert!(run_with(&mut cib, input, status).is_ok());
        assert!(run_with(&mut cib, increment, status).is_ok());
        let state = cib.document().root().child("status").unwrap().child("node_state").unwrap();
        assert_eq!((state.attr("join"), state.attr("x")), (Some(join), Some(x)), "{level}");
    }
}

#[test]
fn expressions_change_one_match_or_all() {
    let changed = |options: CallOptions, operation, input: &str| {
        let mut cib = cib();
        let outcome = run_with(&mut cib, input, |call| Call {
            operation,
            section: Some("//nodes/node"),
            options: options.union(CallOptions::XPATH),
            ..call
        });
        let nodes = cib.document().root().child("configuration").unwrap().child("nodes").unwrap();
        (code(&outcome), nodes.to_text(Form::UNFORMATTED))
    };
    let (one, all) = (CallOptions::NONE, CallOptions::MULTIPLE);
    let (fine, nodes) = changed(one, Operation::Delete, "");
    assert_eq!((fine, nodes.as_str()), (0, "<nodes><node id=\"2\" uname=\"bob\"/></nodes>"));
    assert_eq!(changed(all, Operation::Delete, ""), (0, "<nodes/>".to_owned()));
    let (fine, nodes) = changed(one, Operation::Replace, "<node id='9' uname='new'/>");
    let expected = "<nodes><node id=\"2\" uname=\"bob\"/><node id=\"9\" uname=\"new\"/></nodes>";
    assert_eq!((fine, nodes.as_str()), (0, expected), "the new one comes last");
    let (fine, nodes) = changed(one, Operation::Modify, "<node id='1' uname='anna'/>");
    assert!(fine == 0 && nodes.contains("anna"));
    // The first match is not the one to be modified, which is an error by itself.
    assert_eq!(changed(one, Operation::Modify, "<node id='2' uname='x'/>").0, -6);
    assert_eq!(changed(all, Operation::Modify, "<node id='1' uname='x'/>").0, -6);
    let whole = |operation| {
        run_with(&mut cib(), "<cib/>", |call| Call {
            operation,
            section: Some("/cib"),
            options: CallOptions::XPATH,
            ..call
        })
    };
    assert_eq!(code(&whole(Operation::Delete)), -22);
    assert_eq!(code(&whole(Operation::Replace)), -22);
    let costly = run_with(&mut cib(), "<x/>", |call| Call {
        section: Some("//*[//*[//*[//*[//*[//*[//*[//*[@nosuch]]]]]]]]"),
        options: CallOptions::XPATH,
        ..call
    });
    assert_eq!(code(&costly), -62, "{:?}", costly.reason);
}

#[test]
fn a_mixed_update_deletes_marked_elements() {
    let mut cib = cib();
    let input =
        "<nodes><node id='1' uname='alice' __delete__='1'/><node id='2' uname='bert'/></nodes>";
    let mixed = |call| Call { section: Some("nodes"), options: CallOptions::MIXED_UPDATE, ..call };
    assert!(run_with(&mut cib, input, mixed).is_ok());
    let nodes = cib.document().root().child("configuration").unwrap().child("nodes").unwrap();
    assert_eq!(nodes.to_text(Form::UNFORMATTED), "<nodes><node id=\"2\" uname=\"bert\"/></nodes>");
    assert_eq!(cib.version().0, [1, 6, 0]);
}

#[test]
fn an_upgrade_raises_admin_epoch_and_is_none_when_there_is_nothing_newer() {
    let old = CIB.replace("pacemaker-3.9", "pacemaker-3.0");
    let mut cib = Cib::parse(old.as_bytes()).unwrap();
    let to = |max: u8| {
        move |call| Call {
            operation: Operation::Upgrade,
            schema_max: Some(schema::Version::new(3, max)),
            ..call
        }
    };
    assert!(run_with(&mut cib, "", to(2)).is_ok());
    assert_eq!(cib.document().root().attr("validate-with"), Some("pacemaker-3.2"));
    assert_eq!(cib.version().0, [2, 1, 2], "the attribute alone counts as an update");
    let again = run_with(&mut cib, "", to(2));
    assert!(again.is_ok() && again.patch.is_none());
    assert_eq!(cib.version().0, [2, 1, 2]);
    // Later changes are validated against the new schema.
    assert_eq!(code(&run(&mut cib, Operation::Modify, "nodes", "<node id='1' color='x'/>")), -203);
}

/// As in Pacemaker, a version attribute that a replacement lacks continues from its old value.
#[test]
fn a_replacement_without_num_updates_continues_the_count() {
    let replace = |updates: &str, name: &str| {
        let old = CIB.replace("num_updates=\"7\"", &format!("num_updates=\"{updates}\""));
        let mut cib = Cib::parse(old.as_bytes()).unwrap();
        let new = CIB.replace("num_updates=\"7\"", "").replace("epoch=\"5\"", "epoch=\"9\"");
        let outcome = run(&mut cib, Operation::Replace, "", &new.replace("bob", name));
        (code(&outcome), cib.document().root().attr("num_updates").map(str::to_owned))
    };
    assert_eq!(replace("7", "bob"), (0, Some("8".into())));
    assert_eq!(replace("7", "rob"), (0, Some("0".into())));
    // Resetting it to its old value of 0 does not restore it, and the schema requires it.
    assert_eq!(replace("0", "rob"), (-203, Some("0".into())));
}

#[test]
fn an_identically_recreated_part_is_not_reported() {
    let replace = |input: &str| {
        let mut cib = cib();
        let outcome = run_with(&mut cib, input, |call| Call {
            operation: Operation::Replace,
            section: Some("//node_state"),
            options: CallOptions::XPATH,
            level: FeatureSet::PACEMAKER_2_1_5,
            ..call
        });
        (code(&outcome), outcome.refresh)
    };
    let state = "<node_state id='1' uname='alice' join='member'/>";
    assert_eq!(replace(state), (0, ChangedSections::default()));
    assert_eq!(
        replace("<node_state id='1' uname='alice' join='down'/>"),
        (0, ChangedSections::STATUS)
    );
}

/// Subscribers apply the deletions in order, so the order must be that of Pacemaker.
#[test]
fn deletions_of_a_replacement_are_reported_in_document_order() {
    let mut cib = cib();
    let state = "<node_state id='1'><a id='a'><b id='b'/></a><c id='c'/></node_state>";
    assert!(run(&mut cib, Operation::Replace, "status", state).is_ok());
    let state = "<node_state id='1'><a id='a'/></node_state>";
    let patch = run(&mut cib, Operation::Replace, "status", state).patch.unwrap();
    let deleted =
        patch.root().elements().filter(|change| change.attr("operation") == Some("delete"));
    let paths: Vec<_> = deleted.filter_map(|change| change.attr("path")).collect();
    let state = "/cib/status/node_state[@id='1']";
    assert_eq!(paths, [format!("{state}/a[@id='a']/b[@id='b']"), format!("{state}/c[@id='c']")]);
}

/// The tests here must detect every mutant of the document's requirements.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let tests: [fn(); 4] = [
        creating_an_existing_element_or_modifying_a_missing_one_fails,
        a_schema_violation_is_refused_with_the_reasons,
        a_newer_feature_set_and_lower_epochs_are_refused,
        a_whole_cib_is_taken_when_it_is_not_older,
    ];
    let mutants = [
        "CIB-1/remove",
        "CIB-1/weaken",
        "CIB-5/remove",
        "CIB-5/weaken",
        "CIB-12/remove",
        "CIB-12/weaken",
    ];
    for mutant in mutants {
        sansio::mutant::set(Some(mutant));
        let found = tests.iter().any(|test| std::panic::catch_unwind(test).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
