//! Properties that hold for generated documents, permissions and changes.

use std::collections::BTreeMap;

use ha_xml::xpath::{XPath, XPathNode};
use ha_xml::{Document, NodeId, NodeRef};
use sansio::Rng;

use super::{by_id, changed, cib_for_alice};
use crate::acl::permissions::PermissionKind;
use crate::acl::{Acl, ReadablePatch, readable_patch};

const NAMES: [&str; 4] = ["a", "b", "c", "nvpair"];
const VALUES: [&str; 3] = ["1", "2", "3"];
const PATHS: [&str; 16] = [
    "/cib",
    "//resources",
    "//a",
    "//b",
    "//c",
    "//nvpair",
    "//a/b",
    "//a//nvpair",
    "//*[@x]",
    "//*[@x='1']",
    "//a[@x='2']/c",
    "//b[1]",
    "//c[last()]",
    "//nvpair[@x='3' or @y]",
    "//a/..",
    "//resources/*",
];

fn pick<'a>(rng: &mut Rng, of: &[&'a str]) -> &'a str {
    rng.pick(of).expect("some")
}

fn permissions(rng: &mut Rng) -> String {
    let lines = (0..rng.range(1, 7)).map(|_| {
        let kind = pick(rng, &["read", "write", "write", "deny"]);
        format!("{kind} {}\n", pick(rng, &PATHS))
    });
    lines.collect()
}

fn document(rng: &mut Rng) -> Document {
    let mut doc = cib_for_alice(&permissions(rng));
    let group = by_id(&doc, "g");
    doc.remove(group).expect("not the root");
    let resources = super::named(&doc, "resources");
    for _ in 0..rng.range(1, 5) {
        grow(&mut doc, rng, resources, 0);
    }
    doc
}

fn grow(doc: &mut Document, rng: &mut Rng, parent: NodeId, depth: usize) {
    let node = doc.add_element(parent, pick(rng, &NAMES)).expect("a name");
    let id = format!("i{}", rng.below(1_000_000));
    doc.set_attr(node, "id", &id).expect("a value");
    for name in ["x", "y"] {
        if rng.chance(400) {
            doc.set_attr(node, name, pick(rng, &VALUES)).expect("a value");
        }
    }
    if depth < 3 {
        for _ in 0..rng.below(4) {
            grow(doc, rng, node, depth + 1);
        }
    }
}

fn change(doc: &mut Document, rng: &mut Rng) {
    for _ in 0..rng.range(1, 4) {
        let resources = super::named(doc, "resources");
        let all: Vec<NodeId> = doc.node(resources).descendants().map(NodeRef::id).collect();
        let Some(&node) = rng.pick(&all) else { return grow(doc, rng, resources, 2) };
        match rng.below(6) {
            0 => doc.remove(node).expect("not the root"),
            1 => grow(doc, rng, node, 2),
            2 => {
                let parent = doc.node(node).parent().expect("inside");
                let others: Vec<NodeId> = parent.children().map(NodeRef::id).collect();
                let before = rng.pick(&others).copied();
                doc.reorder(node, before).expect("a sibling");
            }
            3 => {
                let name = pick(rng, &["x", "y"]);
                doc.remove_attr(node, name);
            }
            _ => {
                let name = pick(rng, &["x", "y"]);
                doc.set_attr(node, name, pick(rng, &VALUES)).expect("a value");
            }
        }
    }
}

/// An independent implementation of readability: it evaluates each XPath, then walks up from the
/// node.
fn readable_by_search(doc: &Document, node: NodeRef<'_>) -> bool {
    let acl = super::alice(doc);
    let mut kinds_by_node: BTreeMap<NodeId, Vec<PermissionKind>> = BTreeMap::new();
    let section = doc.root().descendants().filter(|node| node.is("acl_permission"));
    for (rule, permission) in acl.permissions.iter().zip(section) {
        let xpath = XPath::parse(permission.attr("xpath").expect("of the test")).expect("valid");
        for found in xpath.select(doc).expect("nodes") {
            let XPathNode::Node(found) = found else { panic!("not of the test") };
            kinds_by_node.entry(found.id()).or_default().push(rule.kind);
        }
    }
    let nothing = Vec::new();
    for node in std::iter::once(node).chain(node.ancestors()) {
        let kinds = kinds_by_node.get(&node.id()).unwrap_or(&nothing);
        if kinds.contains(&PermissionKind::Deny) {
            return false;
        }
        if !kinds.is_empty() {
            return true;
        }
    }
    false
}

#[test]
fn a_view_shows_what_is_readable_and_no_more() {
    for seed in 0..60 {
        let doc = document(&mut Rng::new(seed));
        let view = super::alice(&doc).readable_view(&doc);
        let shown: BTreeMap<String, NodeRef<'_>> = view
            .iter()
            .flat_map(|view| std::iter::once(view.root()).chain(view.root().descendants()))
            .map(|node| (node.path(), node))
            .collect();
        for node in std::iter::once(doc.root()).chain(doc.root().descendants()) {
            let path = node.path();
            let readable = readable_by_search(&doc, node);
            let seen = shown.get(&path);
            assert!(!readable || seen.is_some(), "seed {seed}: {path} is missing");
            let Some(seen) = seen else { continue };
            let has_more = seen.attrs().any(|attr| attr.name != "id");
            let is_whole = seen.attrs().eq(node.attrs());
            assert!(if readable { is_whole } else { !has_more }, "seed {seed}: {path}");
            let is_for_something = readable || seen.first_child().is_some();
            assert!(is_for_something, "seed {seed}: {path} should not be there");
        }
    }
}

#[test]
fn a_view_of_a_view_is_the_same_and_the_verdict_is_of_the_outcome() {
    let mut verdicts = [0, 0];
    for seed in 0..400 {
        let mut rng = Rng::new(seed);
        let doc = document(&mut rng);
        let (after, changes) = changed(&doc, |doc| change(doc, &mut rng));
        let acl = super::alice(&doc);
        let (logged, replaced) =
            (acl.check_changes(&after, &changes), acl.check_replacement(&doc, &after));
        assert_eq!(logged.is_ok(), replaced.is_ok(), "seed {seed}: {logged:?} {replaced:?}");
        verdicts[usize::from(logged.is_ok())] += 1;
        // The result is the same if all resources are deleted and created again.
        let (again, changes) = changed(&doc, |doc| {
            let resources = super::named(doc, "resources");
            let old: Vec<NodeId> = doc.node(resources).children().map(NodeRef::id).collect();
            for node in old {
                doc.remove(node).expect("not the root");
            }
            for node in after.node(super::named(&after, "resources")).children() {
                doc.insert_copy(resources, None, node).expect("fits");
            }
        });
        assert!(again.same_as(&after));
        let rebuilt = acl.check_changes(&again, &changes);
        assert_eq!(logged.is_ok(), rebuilt.is_ok(), "seed {seed}: {logged:?} {rebuilt:?}");
        // A user without permissions may change nothing.
        let no_permissions = Acl::for_user(&doc, "bob", &[]);
        assert_eq!(
            no_permissions.check_changes(&again, &changes).is_ok(),
            again.same_as(&doc),
            "seed {seed}"
        );
    }
    assert!(verdicts.iter().all(|n| *n > 40), "{verdicts:?}");
}

#[test]
fn patches_lead_from_view_to_view() {
    let mut partial_patches = 0;
    for seed in 0..200 {
        let mut rng = Rng::new(seed);
        let doc = document(&mut rng);
        let (after, _) = changed(&doc, |doc| change(doc, &mut rng));
        let acl = super::alice(&doc);
        let (old, new) = (acl.readable_view(&doc), acl.readable_view(&after));
        match readable_patch((&doc, Some(&acl)), (&after, Some(&acl))) {
            ReadablePatch::Part(patch) => {
                let mut view = old.expect("a readable view");
                ha_xml::patchset::apply(&mut view, patch.root(), Default::default()).expect("fits");
                assert!(view.same_as(&new.expect("a readable view")), "seed {seed}");
                partial_patches += 1;
            }
            ReadablePatch::Whole => {
                assert!(old.is_some_and(|old| old.same_as(&doc)));
                assert!(new.is_some_and(|new| new.same_as(&after)));
            }
            ReadablePatch::Nothing => {
                let (Some(old), Some(new)) = (old, new) else { continue };
                assert!(old.same_as(&new), "seed {seed}");
            }
        }
    }
    assert!(partial_patches > 50, "{partial_patches}");
}
