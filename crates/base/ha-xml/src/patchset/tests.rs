use pcmk_types::FeatureSet;

use super::{
    ApplyChecks, AttrOrder, PatchError, Version, apply, diff, find, from_changes, versions,
};
use crate::Escaping;
use crate::{Document, Form, Kind};

fn doc(source: &str) -> Document {
    Document::parse(source.as_bytes()).unwrap()
}

fn text(doc: &Document) -> String {
    doc.to_text(Form::UNFORMATTED)
}

fn patch(changes: &str) -> Document {
    doc(&format!("<diff format='2'>{changes}</diff>"))
}

const VERSIONED: &str = "<cib admin_epoch='0' epoch='5' num_updates='3'><a/></cib>";

fn from_to(source: &str, target: &str) -> Document {
    let part = |name: &str, version: &str| {
        let mut numbers = version.split('.');
        let mut next = || numbers.next().unwrap();
        format!("<{name} admin_epoch='{}' epoch='{}' num_updates='{}'/>", next(), next(), next())
    };
    patch(&format!("<version>{}{}</version>", part("source", source), part("target", target)))
}

#[test]
fn a_change_becomes_a_patchset_in_the_references_order() {
    let mut cib =
        doc("<cib epoch='1'><r><!--x--><p id='1' a='1' b='2'/><p id='2'/><p id='3'/></r></cib>");
    let before = cib.snapshot();
    cib.begin();
    let at = |cib: &Document, id: &str| cib.by_id(id).next().unwrap().id();
    let (one, two, three) = (at(&cib, "1"), at(&cib, "2"), at(&cib, "3"));
    let r = cib.root().child("r").unwrap();
    let (comment, r) = (r.first_child().unwrap().id(), r.id());
    cib.set_attr(one, "c", "<").unwrap();
    cib.remove_attr(one, "a");
    cib.remove(two).unwrap();
    cib.remove(comment).unwrap();
    cib.reorder(three, Some(one)).unwrap();
    let new = cib.insert_element(r, Some(three), "q").unwrap();
    cib.insert_content(new, None, Kind::Comment, "y").unwrap();
    let scanned_ref = from_changes(&cib.commit().unwrap(), &cib).unwrap();
    assert_eq!(
        text(&scanned_ref),
        "<diff format=\"2\"><version><source admin_epoch=\"1\" epoch=\"1\" num_updates=\"1\"/>\
         <target admin_epoch=\"1\" epoch=\"1\" num_updates=\"1\"/></version>\
         <change operation=\"delete\" path=\"/cib/r/p[@id='2']\"/>\
         <change operation=\"delete\" path=\"/cib/r/comment\" position=\"0\"/>\
         <change operation=\"create\" path=\"/cib/r\" position=\"0\"><q><!--y--></q></change>\
         <change operation=\"move\" path=\"/cib/r/p[@id='3']\" position=\"1\"/>\
         <change operation=\"modify\" path=\"/cib/r/p[@id='1']\"><change-list>\
         <change-attr name=\"c\" operation=\"set\" value=\"&lt;\"/>\
         <change-attr name=\"a\" operation=\"unset\"/></change-list>\
         <change-result><p id=\"1\" b=\"2\" c=\"&lt;\"/></change-result></change></diff>"
    );
    let mut copy = before.snapshot();
    apply(&mut copy, scanned_ref.root(), ApplyChecks::default()).unwrap();
    assert!(copy.same_as(&cib));
}

#[test]
fn an_element_whose_id_changed_is_created_anew() {
    let mut cib = doc("<cib><r><p id='1' a='1'><q/></p><p id='2'/></r></cib>");
    let before = cib.snapshot();
    cib.begin();
    let one = cib.by_id("1").next().unwrap().id();
    cib.set_attr(one, "id", "7").unwrap();
    let scanned_ref = from_changes(&cib.commit().unwrap(), &cib).unwrap();
    let mut copy = before;
    apply(&mut copy, scanned_ref.root(), ApplyChecks::default()).unwrap();
    assert!(copy.same_as(&cib), "{}", text(&copy));
}

#[test]
fn reverted_edits_give_no_patchset() {
    let mut cib = doc("<cib a='1'><b/></cib>");
    let root = cib.root().id();
    cib.begin();
    cib.set_attr(root, "a", "2").unwrap();
    cib.set_attr(root, "a", "1").unwrap();
    let new = cib.add_element(root, "c").unwrap();
    cib.remove(new).unwrap();
    assert!(from_changes(&cib.commit().unwrap(), &cib).is_none());
    assert!(diff(&cib, &cib, AttrOrder::Significant).is_none());
}

#[test]
fn another_order_of_attributes_counts_where_it_is_asked_for() {
    let (old, new) = (doc("<a x='1' y='2' z='3'/>"), doc("<a z='3' x='1' y='2'/>"));
    assert!(diff(&old, &new, AttrOrder::Ignored).is_none());
    let scanned_ref = diff(&old, &new, AttrOrder::Significant).unwrap();
    let mut copy = old;
    apply(&mut copy, scanned_ref.root(), ApplyChecks::default()).unwrap();
    assert!(copy.same_as(&new));
    assert!(diff(&doc("<a/>"), &doc("<b/>"), AttrOrder::Ignored).is_none());
}

#[test]
fn versions_are_checked_number_by_number() {
    let check = ApplyChecks { version: true, digest: None };
    let outcome = |source: &str, target: &str| {
        let mut cib = doc(VERSIONED);
        apply(&mut cib, from_to(source, target).root(), check)
    };
    assert_eq!(outcome("0.5.3", "0.5.4"), Ok(()));
    assert!(matches!(outcome("0.5.4", "0.5.5"), Err(PatchError::TooNew { .. })));
    assert!(matches!(outcome("1.0.0", "1.0.1"), Err(PatchError::TooNew { .. })));
    assert!(matches!(outcome("0.5.2", "0.5.3"), Err(PatchError::TooOld { .. })));
    assert!(matches!(outcome("0.5.3", "0.5.3"), Err(PatchError::TooOld { .. })));
    let read = versions(from_to("0.5.3", "0.6.0").root()).unwrap();
    assert_eq!(
        (read.source.to_string(), read.target.to_string()),
        ("0.5.3".into(), "0.6.0".into())
    );
    let mut cib = doc(VERSIONED);
    assert_eq!(apply(&mut cib, patch("").root(), check), Ok(()));
}

#[test]
fn a_patchset_that_does_not_fit_changes_nothing() {
    let good = "<change operation='delete' path='/cib/a'/>";
    let cases = [
        (
            "<change operation='modify' path='/cib/zz'/>",
            "cannot apply a modify change: /cib/zz does not exist",
        ),
        (
            "<change operation='modify' path='/cib'/>",
            "the patch is malformed: a modify change has no result",
        ),
        (
            "<change operation='create' path='/cib'/>",
            "the patch is malformed: a create change has no content",
        ),
        (
            "<change operation='frob' path='/cib'/>",
            "the patch is malformed: unknown operation \"frob\"",
        ),
        ("<change operation='move'/>", "the patch is malformed: a move change has no path"),
        (
            "<change operation='move' path='/cib' position='0'/>",
            "the patch is malformed: it moves or removes the root element",
        ),
        (
            "<change operation='delete' path='/cib'/>",
            "the patch is malformed: it moves or removes the root element",
        ),
        (
            "<change operation='move' path='/cib/b' position='9'/>",
            "the patch is malformed: move to position 9, but the last position is 0",
        ),
    ];
    for (bad, error) in cases {
        let mut cib = doc("<cib><a/><b/></cib>");
        let refused =
            apply(&mut cib, patch(&format!("{good}{bad}")).root(), ApplyChecks::default());
        assert_eq!(refused.unwrap_err().to_string(), error);
        assert_eq!(text(&cib), "<cib><a/><b/></cib>");
    }
    let mut cib = doc("<cib><a/><b/></cib>");
    let strange = doc("<diff format='3'/>");
    let refused = apply(&mut cib, strange.root(), ApplyChecks::default());
    assert_eq!(refused, Err(PatchError::UnknownFormat("3".into())));
    apply(
        &mut cib,
        patch("<change operation='delete' path='/cib/zz'/>").root(),
        ApplyChecks::default(),
    )
    .unwrap();
}

#[test]
fn a_wrong_digest_is_reported_and_rolled_back() {
    let mut cib = doc("<cib><a/></cib>");
    cib.begin();
    let mut wrong = patch("<change operation='delete' path='/cib/a'/>");
    super::set_digest(&mut wrong, "00");
    let refused = apply(&mut cib, wrong.root(), ApplyChecks::default());
    assert!(matches!(refused, Err(PatchError::WrongDigest { .. })));
    assert!(text(&cib) == "<cib><a/></cib>" && cib.changes().unwrap().is_empty());
    let digest = super::digest_for(doc("<cib/>").root(), None, crate::Escaping::Current);
    super::set_digest(&mut wrong, &digest.to_uppercase());
    apply(&mut cib, wrong.root(), ApplyChecks::default()).unwrap();
    assert_eq!(text(&cib), "<cib/>");
}

#[test]
fn paths_lead_where_the_reference_goes() {
    let cib = doc("<cib><!--1--><p id='a/b'/><p id='c'><q/></p><!--2--></cib>");
    let name = |path: &str, position| find(&cib, path, position).map(crate::NodeRef::position);
    assert_eq!(name("/cib/p[@id='a/b']", None), Some(1));
    assert_eq!(name("/cib/p", None), Some(1));
    assert_eq!(name("/cib/p[@id='c']/q", None), Some(0));
    assert_eq!(name("/cib/comment", Some(3)), Some(3));
    assert_eq!(name("/cib/comment", None), Some(0));
    for wrong in ["", "cib", "/cib/", "/cib/p[1]", "/cib/p[@id='c", "/x", "//p", "/cib/p[@id='c']q"]
    {
        assert_eq!(name(wrong, None), None, "{wrong}");
    }
}

#[test]
fn format_1_is_applied() {
    let mut cib = doc("<cib epoch='1'><r><p id='1' a='1'/><p id='2'/></r></cib>");
    let old = doc("<diff><diff-removed><cib epoch='1'><r><p id='1' a='1'/>\
         <p id='2' __crm_diff_marker__='removed:top'/></r></cib></diff-removed>\
         <diff-added><cib epoch='2'><r><p id='1' a='2'/>\
         <p id='3' __crm_diff_marker__='added:top'><q/></p></r></cib></diff-added></diff>");
    apply(&mut cib, old.root(), ApplyChecks { version: true, digest: None }).unwrap();
    let wanted = "<cib epoch=\"2\"><r><p id=\"1\" a=\"2\"/><p id=\"3\"><q/></p></r></cib>";
    assert_eq!(text(&cib), wanted);
}

#[test]
fn numbers_of_versions_are_what_they_begin_with() {
    let doc = Document::parse(b"<cib admin_epoch=' 7x' epoch='x' num_updates='-2'/>").unwrap();
    assert_eq!(Version::of(doc.root()), Version([7, -1, -2]));
    let doc = Document::parse(b"<cib epoch='99999999999'/>").unwrap();
    assert_eq!(Version::of(doc.root()), Version([0, -1, 0]));
}

#[test]
fn the_feature_set_selects_the_escaping() {
    for (text, expected) in [
        (None, Escaping::Legacy),
        (Some("3.16.1"), Escaping::Legacy),
        (Some("3.19.10"), Escaping::Current),
        (Some("3.19.6x"), Escaping::Current),
        (Some("3.9.5"), Escaping::Octal),
        (Some("3.15.0"), Escaping::Legacy),
        (Some("3.0.14"), Escaping::Legacy),
        (Some("nonsense"), Escaping::Legacy),
    ] {
        assert_eq!(Escaping::of(FeatureSet::parse_or_zero(text)), expected, "{text:?}");
    }
}
