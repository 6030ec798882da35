//! Compares ACL enforcement with Debian's `cibadmin`: what a user can read, and which changes are
//! accepted.

use cib::acl::{AccessDenied, Acl, DeniedAction};
use compare::xml::random::{self, DocumentFeatures, Rng};
use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, Escaping, Form};

use super::reference::{InputDir, ToolOutput, run_with, seeds};

const FEATURES: DocumentFeatures =
    DocumentFeatures { specials: false, comments: true, twins: false };
const USER: &str = "alice";

/// A random CIB with ACLs for [`USER`].
fn cib(rng: &mut Rng) -> Document {
    let mut doc = random::cib(rng, FEATURES);
    let configuration = doc.root().child("configuration").expect("generated");
    let (configuration, options) =
        (configuration.id(), configuration.child("crm_config").expect("generated").id());
    let first = doc.node(options).first_child().map(ha_xml::NodeRef::id);
    let set = doc.insert_element(options, first, "cluster_property_set").expect("a name");
    attrs(&mut doc, set, &[("id", "cib-bootstrap-options")]);
    let pair = doc.add_element(set, "nvpair").expect("a name");
    attrs(&mut doc, pair, &[("id", "enable"), ("name", "enable-acl"), ("value", "yes")]);
    let acls = doc.add_element(configuration, "acls").expect("a name");
    let target = doc.add_element(acls, "acl_target").expect("a name");
    attrs(&mut doc, target, &[("id", USER)]);
    for role in ["r1", "r2"] {
        let reference = doc.add_element(target, "role").expect("a name");
        attrs(&mut doc, reference, &[("id", role)]);
        if rng.once_in(9) {
            continue;
        }
        let node = doc.add_element(acls, "acl_role").expect("a name");
        attrs(&mut doc, node, &[("id", role)]);
        for number in 0..rng.below(4) + 1 {
            let rule = doc.add_element(node, "acl_permission").expect("a name");
            attrs(&mut doc, rule, &[("id", &format!("{role}-{number}"))]);
            permission(&mut doc, rng, rule);
        }
    }
    doc
}

fn attrs(doc: &mut Document, node: ha_xml::NodeId, attrs: &[(&str, &str)]) {
    for (name, value) in attrs {
        doc.set_attr(node, name, value).expect("a value");
    }
}

fn permission(doc: &mut Document, rng: &mut Rng, rule: ha_xml::NodeId) {
    const TYPES: [&str; 7] =
        ["configuration", "resources", "primitive", "nvpair", "nodes", "status", "meta_attributes"];
    const PATHS: [&str; 6] = [
        "/cib",
        "/cib/configuration",
        "//resources",
        "/cib/configuration/resources/primitive",
        "//nvpair[@name='a']",
        "//*[@type]",
    ];
    let kind = rng.one(&["read", "read", "write", "write", "write", "deny"]);
    attrs(doc, rule, &[("kind", kind)]);
    match rng.below(6) {
        0 => {
            let all: Vec<String> =
                doc.root().descendants().filter_map(|n| n.xml_id().map(str::to_owned)).collect();
            let id = all[rng.below(all.len())].clone();
            attrs(doc, rule, &[("reference", &id)]);
            if rng.once_in(3) {
                attrs(doc, rule, &[("object-type", rng.one(&TYPES))]);
            }
        }
        1 => attrs(doc, rule, &[("object-type", rng.one(&TYPES))]),
        2 => attrs(doc, rule, &[("object-type", rng.one(&TYPES)), ("attribute", "name")]),
        3 => attrs(doc, rule, &[("xpath", &random::xpath(rng))]),
        _ => attrs(doc, rule, &[("xpath", rng.one(&PATHS))]),
    }
}

fn cibadmin(path: &str, args: &[&str]) -> ToolOutput {
    let env = [("CIB_file", path), ("CIB_user", USER)];
    run_with("/usr/sbin/cibadmin", args, "", &env)
}

fn printed(doc: &Document) -> String {
    doc.to_text(Form::FORMATTED.escaped(Escaping::Legacy))
}

#[test]
fn read_access_matches_cibadmin() {
    let directory = InputDir::new();
    let mut shown = 0;
    for seed in seeds(40) {
        let doc = cib(&mut Rng::new(seed));
        let path = directory.file("cib.xml", &printed(&doc));
        let output = cibadmin(&path, &["-Q"]);
        assert!(cib::acl::is_required(&doc, USER), "seed {seed}");
        let view = Acl::for_user(&doc, USER, &[]).readable_view(&doc);
        let ours = view.as_ref().map(printed);
        let theirs = match output.code {
            Some(0) => Some(output.out),
            Some(4) => None,
            // cibadmin crashes with a use after free when one denied element is inside another.
            None => continue,
            code => panic!("seed {seed}: {code:?} {}", output.err),
        };
        assert_eq!(ours, theirs, "seed {seed}");
        shown += usize::from(theirs.is_some());
    }
    assert!(shown > 10, "only {shown} were shown anything");
}

struct Change {
    old: Document,
    new: Document,
    patch: Document,
    ours: Result<(), AccessDenied>,
    replaced: Result<(), AccessDenied>,
}

fn change(seed: u64) -> Option<Change> {
    let mut rng = Rng::new(seed);
    let old = cib(&mut rng);
    let mut new = old.snapshot();
    new.begin();
    random::change(&mut new, &mut rng, FEATURES, 2);
    let changes = new.commit().expect("begun");
    let mut patch = patchset::diff(&old, &new, AttrOrder::Ignored)?;
    // A patchset represents a move across a comment as deleting and recreating the comment.
    let is_of_comment = |node: ha_xml::NodeRef<'_>| {
        node.attr("path").is_some_and(|path| path.ends_with("/comment"))
    };
    if patch.root().elements().any(is_of_comment) {
        return None;
    }
    let version = patch.root().child("version").map(ha_xml::NodeRef::id);
    if let Some(version) = version {
        patch.remove(version).expect("not the root");
    }
    let acl = Acl::for_user(&old, USER, &[]);
    let (ours, replaced) = (acl.check_changes(&new, &changes), acl.check_replacement(&old, &new));
    Some(Change { old, new, patch, ours, replaced })
}

/// Whether cibadmin accepted a change, or `None` if it crashed.
fn is_accepted(output: &ToolOutput, context: &str) -> Option<bool> {
    match output.code {
        Some(0) => Some(true),
        Some(4) => Some(false),
        None => None,
        code => panic!("{context}: {code:?} {}", output.err),
    }
}

/// Upstream checks a patch or a replacement against the permissions that apply after the change. A
/// user who may write elements with some attribute can therefore add it to any element. Upstream
/// also lets any user move elements.
fn is_known_to_differ(old: &Document, ours: &Result<(), AccessDenied>) -> bool {
    let by_attribute = || {
        let rules = old.root().descendants().filter(|node| node.is("acl_permission"));
        let has = |text: Option<&str>| text.is_some_and(|text| text.contains('@'));
        rules.into_iter().any(|rule| rule.attr("attribute").is_some() || has(rule.attr("xpath")))
    };
    match ours {
        Err(AccessDenied { action: DeniedAction::Move, .. }) => true,
        Err(AccessDenied { action: DeniedAction::Change { .. }, rule: None, .. }) => by_attribute(),
        _ => false,
    }
}

#[test]
fn patch_and_replace_access_matches_cibadmin() {
    let directory = InputDir::new();
    let (mut same, mut differ) = ([0, 0], 0);
    for seed in seeds(40) {
        let Some(Change { old, new, patch, ours, replaced }) = change(seed) else { continue };
        let new = directory.file("new", &printed(&new));
        let patch = directory.file("patch", &printed(&patch));
        for (how, input, ours) in [("--patch", patch, ours), ("--replace", new, replaced)] {
            let path = directory.file("cib.xml", &printed(&old));
            let output = cibadmin(&path, &[how, "-x", &input]);
            let Some(accepted) = is_accepted(&output, &format!("seed {seed}, {how}")) else {
                continue;
            };
            if ours.is_ok() == accepted {
                same[usize::from(accepted)] += 1;
            } else {
                assert!(
                    accepted && is_known_to_differ(&old, &ours),
                    "seed {seed}, {how}: {ours:?}"
                );
                differ += 1;
            }
        }
    }
    assert!(same.iter().all(|n| *n > 10 && *n > 2 * differ), "{same:?} alike, {differ} not");
}

/// Makes one direct change, and returns the new document and the equivalent `cibadmin` arguments.
fn in_place(old: &Document, rng: &mut Rng) -> (Document, Vec<String>) {
    let mut new = old.snapshot();
    let elements: Vec<_> = old.root().descendants().filter(|n| n.xml_id().is_some()).collect();
    let node = rng.one(&elements);
    let mut item = Document::new(node.name()).expect("a name");
    let root = item.root().id();
    attrs(&mut item, root, &[("id", node.xml_id().expect("filtered"))]);
    new.begin();
    let operation = match rng.below(3) {
        0 => {
            new.remove(node.id()).expect("not the root");
            "--delete"
        }
        1 => {
            let (name, value) = (rng.one(&["name", "score", "value"]), rng.one(&["a", "b", "ocf"]));
            attrs(&mut new, node.id(), &[(name, value)]);
            attrs(&mut item, root, &[(name, value)]);
            "--modify"
        }
        _ => {
            let name = rng.one(&["nvpair", "rule", "meta_attributes"]);
            for (doc, parent) in [(&mut new, node.id()), (&mut item, root)] {
                let mut rng = rng.clone();
                let outer = doc.add_element(parent, name).expect("a name");
                attrs(doc, outer, &[("id", "new-outer")]);
                let inner = doc.add_element(outer, "nvpair").expect("a name");
                attrs(doc, inner, &[("id", "new-inner")]);
                let named = if rng.once_in(2) { inner } else { outer };
                attrs(doc, named, &[("name", rng.one(&["a", "b"]))]);
            }
            "--modify"
        }
    };
    let text = item.to_text(Form::UNFORMATTED);
    (new, vec![operation.to_owned(), "-X".to_owned(), text])
}

#[test]
fn modify_access_matches_cibadmin() {
    let directory = InputDir::new();
    let mut same = [0, 0];
    for seed in seeds(60) {
        let mut rng = Rng::new(seed);
        let old = cib(&mut rng);
        let (mut new, args) = in_place(&old, &mut rng);
        let changes = new.commit().expect("begun");
        let ours = Acl::for_user(&old, USER, &[]).check_changes(&new, &changes);
        let path = directory.file("cib.xml", &printed(&old));
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let output = cibadmin(&path, &args);
        let Some(accepted) = is_accepted(&output, &format!("seed {seed}, {args:?}")) else {
            continue;
        };
        let hides = matches!(ours, Err(AccessDenied { action: DeniedAction::Hide { .. }, .. }));
        assert!(ours.is_ok() == accepted || hides, "seed {seed}, {args:?}: {ours:?}");
        same[usize::from(accepted)] += 1;
    }
    assert!(same.iter().all(|n| *n > 10), "{same:?}");
}
