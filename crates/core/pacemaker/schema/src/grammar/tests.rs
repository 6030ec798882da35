use super::*;
use crate::VERSIONS;

const NEWEST: Version = Version::new(3, 10);

fn path(grammar: &Grammar, names: &[&str]) -> ElementId {
    names.iter().fold(grammar.root(), |at, name| grammar.child(at, name).expect(name))
}

/// The state after these attributes, each given as `name=value`.
fn with(
    grammar: &mut Grammar,
    element: ElementId,
    attributes: &[&str],
) -> Result<State, AttributeError> {
    let begin = grammar.begin(element);
    attributes.iter().try_fold(begin, |state, attribute| {
        let (name, value) = attribute.split_once('=').unwrap();
        grammar.attribute(element, state, name, value)
    })
}

#[test]
fn every_version_compiles() {
    for version in VERSIONS {
        let grammar = Grammar::new(version);
        assert_eq!(grammar.name(grammar.root()), "cib", "{version}");
        assert!(grammar.is_open(path(&grammar, &["status"])), "{version}");
    }
}

#[test]
fn alternatives_exclude_each_other() {
    let mut grammar = Grammar::new(NEWEST);
    let primitive = path(&grammar, &["configuration", "resources", "primitive"]);
    let mut ends = |attributes: &[&str]| {
        let state = with(&mut grammar, primitive, attributes)?;
        let closed = grammar.close(state);
        Ok(closed.is_some_and(|closed| grammar.may_end(closed)))
    };
    assert_eq!(ends(&["id=a", "class=ocf", "provider=p", "type=t"]), Ok(true));
    assert_eq!(ends(&["type=t", "class=lsb", "id=a"]), Ok(true), "attributes have no order");
    assert_eq!(ends(&["id=a", "template=t"]), Ok(true));
    assert_eq!(ends(&["id=a", "class=ocf", "type=t"]), Ok(false), "no provider");
    assert_eq!(ends(&["id=a", "class=lsb", "provider=p"]), Err(AttributeError::Combination));
    assert_eq!(ends(&["id=a", "template=t", "type=t"]), Err(AttributeError::Combination));
    assert_eq!(ends(&["id=a", "class=what"]), Err(AttributeError::Value));
    assert_eq!(ends(&["id=a", "colour=red"]), Err(AttributeError::Unknown));
}

#[test]
fn children_have_the_order_that_is_described() {
    let mut grammar = Grammar::new(NEWEST);
    let order = path(&grammar, &["configuration", "constraints", "rsc_order"]);
    let set = grammar.child(order, "resource_set").unwrap();
    let state = with(&mut grammar, order, &["id=o"]).unwrap();
    let state = grammar.close(state).unwrap();
    assert!(!grammar.may_end(state), "a set is missing");
    let after = grammar.after(state, set).unwrap();
    assert!(grammar.may_end(after));
    let lifetime = grammar.child(order, "lifetime").unwrap();
    assert!(grammar.after(after, lifetime).is_none(), "it comes first");
    assert!(grammar.after(state, lifetime).is_some());
}

#[test]
fn a_long_list_stays_in_one_state() {
    let mut grammar = Grammar::new(NEWEST);
    let resources = path(&grammar, &["configuration", "resources"]);
    let primitive = grammar.child(resources, "primitive").unwrap();
    let begin = grammar.begin(resources);
    let begin = grammar.close(begin).unwrap();
    let first = grammar.after(begin, primitive).unwrap();
    assert_eq!(grammar.after(first, primitive), Some(first));
}

#[test]
fn versions_differ() {
    for (version, is_there) in [(Version::new(2, 7), false), (Version::new(2, 8), true)] {
        let grammar = Grammar::new(version);
        let resources = path(&grammar, &["configuration", "resources"]);
        assert_eq!(grammar.child(resources, "bundle").is_some(), is_there, "{version}");
    }
}

#[test]
fn only_names_of_elements_are_ids() {
    let grammar = Grammar::new(NEWEST);
    let set = path(&grammar, &["configuration", "constraints", "rsc_order", "resource_set"]);
    assert!(grammar.is_id(set, "id") && !grammar.is_id(set, "id-ref"));
    let reference = grammar.child(set, "resource_ref").unwrap();
    assert!(!grammar.is_id(reference, "id"));
    let node = path(&grammar, &["configuration", "nodes", "node"]);
    assert!(!grammar.is_id(node, "id"), "a node's number is any text");
}

#[test]
fn missing_content_is_named() {
    let mut grammar = Grammar::new(NEWEST);
    let order = path(&grammar, &["configuration", "constraints", "rsc_order"]);
    let state = with(&mut grammar, order, &["id=o", "first=a"]).unwrap();
    let missing = grammar.missing_attributes(state);
    assert!(missing.all);
    assert_eq!(missing.names.into_iter().collect::<Vec<_>>(), ["then"]);
    let state = with(&mut grammar, order, &["id=o"]).unwrap();
    let state = grammar.close(state).unwrap();
    let missing = grammar.missing_children(state);
    assert_eq!(missing.names.into_iter().collect::<Vec<_>>(), ["resource_set"]);
    let on_fail = path(&grammar, &["configuration", "resources", "primitive", "operations", "op"]);
    assert!(grammar.values_of(on_fail, "on-fail").starts_with("one of ignore, block, demote"));
}
