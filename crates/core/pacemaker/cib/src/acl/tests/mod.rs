//! Helpers for the ACL tests, and the test of the mutants.
mod changes;
mod properties;
mod rules;
mod views;

use ha_xml::{Changes, Document, Form, NodeId};

use crate::acl::{AccessDenied, Acl};

/// A CIB with ACLs enabled. `acls` is the content of that section.
fn cib(acls: &str) -> Document {
    let text = format!(
        "<cib epoch='1'><configuration>\
         <crm_config><cluster_property_set id='o'><nvpair id='o-acl' name='enable-acl' value='true'/>\
         </cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/></nodes>\
         <resources><group id='g'>\
         <primitive id='a' class='ocf' type='Dummy'><meta_attributes id='a-meta'>\
         <nvpair id='a-role' name='target-role' value='Started'/>\
         <nvpair id='a-secret' name='password' value='swordfish'/></meta_attributes></primitive>\
         <primitive id='b' class='ocf' type='Dummy'><!--second--></primitive>\
         <primitive id='c' class='ocf' type='Dummy'/>\
         </group></resources><constraints/><acls>{acls}</acls></configuration><status/></cib>"
    );
    Document::parse(text.as_bytes()).expect("a document of the test")
}

/// A CIB in which `alice` has these permissions. Each line has a kind and an XPath.
fn cib_for_alice(permissions: &str) -> Document {
    let lines = permissions.lines().map(str::trim).filter(|line| !line.is_empty()).enumerate();
    let permissions: String = lines
        .map(|(number, line)| {
            let (kind, xpath) = line.split_once(' ').expect("kind and expression");
            let xpath = xpath.replace('"', "&quot;");
            format!("<acl_permission id='p{number}' kind='{kind}' xpath=\"{xpath}\"/>")
        })
        .collect();
    cib(&format!(
        "<acl_target id='alice'><role id='r'/></acl_target><acl_role id='r'>{permissions}</acl_role>"
    ))
}

fn alice(doc: &Document) -> Acl {
    Acl::for_user(doc, "alice", &[])
}

fn view(doc: &Document) -> Option<String> {
    alice(doc).readable_view(doc).map(|view| view.to_text(Form::UNFORMATTED))
}

fn by_id(doc: &Document, id: &str) -> NodeId {
    let all = std::iter::once(doc.root()).chain(doc.root().descendants());
    let mut found = all.filter(|node| node.xml_id() == Some(id));
    found.next().unwrap_or_else(|| panic!("{id} is not there")).id()
}

fn named(doc: &Document, name: &str) -> NodeId {
    doc.root().descendants().find(|node| node.is(name)).expect("it is there").id()
}

/// Applies a change to a copy of the document. Returns the copy and the change log.
fn changed(doc: &Document, change: impl FnOnce(&mut Document)) -> (Document, Changes) {
    let mut after = doc.snapshot();
    after.begin();
    change(&mut after);
    let changes = after.commit().expect("begun");
    (after, changes)
}

/// Checks a change by alice, both from its log and as a replacement. The results must agree.
fn check_change(doc: &Document, change: impl FnOnce(&mut Document)) -> Result<(), AccessDenied> {
    let (after, changes) = changed(doc, change);
    let verdict = alice(doc).check_changes(&after, &changes);
    let replaced = alice(doc).check_replacement(doc, &after);
    assert_eq!(verdict.is_ok(), replaced.is_ok(), "{verdict:?}, replaced: {replaced:?}");
    verdict
}

fn refusal(doc: &Document, change: impl FnOnce(&mut Document)) -> String {
    check_change(doc, change).expect_err("refused").to_string()
}

fn set(doc: &mut Document, id: &str, name: &str, value: &str) {
    let node = by_id(doc, id);
    doc.set_attr(node, name, value).expect("a value");
}

fn add(doc: &mut Document, parent: NodeId, name: &str, attrs: &[(&str, &str)]) -> NodeId {
    let node = doc.add_element(parent, name).expect("a name");
    for (name, value) in attrs {
        doc.set_attr(node, name, value).expect("a value");
    }
    node
}

/// The tests that detect the mutants.
#[cfg(debug_assertions)]
const RULES: &[fn()] = &[
    rules::who_is_restricted,
    views::the_nearest_permission_counts_and_one_that_denies_most,
    changes::deleting_needs_permission_to_write,
    changes::attributes_need_permission_to_write,
    changes::an_attribute_cannot_be_used_to_forge_what_is_denied,
    changes::who_may_only_read_gives_himself_nothing,
    changes::creating_needs_permission_in_the_document_after,
    changes::what_is_not_his_keeps_its_order,
];

/// Every mutant makes one of the tests fail.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    for mutant in crate::acl::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = RULES.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}
