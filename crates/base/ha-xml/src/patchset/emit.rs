//! Writes a [`Delta`] as a format 2 patchset.

use std::collections::{BTreeMap, BTreeSet};

use super::delta::{AttrChange, Delta};
use super::version::FIELDS;
use crate::document::{Document, NodeId, NodeRef};
use crate::error::EditError;

pub(super) fn patchset(
    delta: &Delta<'_>,
    old: NodeRef<'_>,
    new: &Document,
) -> Result<Document, EditError> {
    let mut patch = Document::new("diff")?;
    patch.raise_depth_limit(new);
    let top = patch.root().id();
    patch.set_attr(top, "format", "2")?;
    let version = patch.add_element(top, "version")?;
    for (name, cib) in [("source", old), ("target", new.root())] {
        let part = patch.add_element(version, name)?;
        for field in FIELDS {
            // As in Pacemaker, a version field that the new document lacks keeps its old value.
            let value = cib.attr(field).or_else(|| old.attr(field)).unwrap_or("1");
            patch.set_attr(part, field, value)?;
        }
    }
    for deletion in &delta.deleted {
        let change = add_change(&mut patch, "delete", &deletion.path)?;
        if let Some(position) = deletion.position {
            patch.set_attr(change, "position", &position.to_string())?;
        }
    }
    let mut last_created: Option<(NodeRef<'_>, usize)> = None;
    for node in visits_in_order(delta, new) {
        match node {
            Visit::Enter(node) if delta.created.contains(&node.id()) => {
                // Counting the siblings again for each of many new neighbours would be quadratic.
                let neighbour = last_created.filter(|last| node.prev_sibling() == Some(last.0));
                let position = neighbour.map_or_else(|| node.position(), |last| last.1 + 1);
                create(&mut patch, node, position)?;
                last_created = node.is_element().then_some((node, position));
            }
            Visit::Enter(node) => {
                if let Some(changes) = delta.attrs.get(&node.id()) {
                    modify(&mut patch, node, changes)?;
                }
            }
            Visit::Leave(node) => {
                let change = add_change(&mut patch, "move", &node.path())?;
                patch.set_attr(change, "position", &node.position().to_string())?;
            }
        }
    }
    Ok(patch)
}

fn add_change(patch: &mut Document, operation: &str, path: &str) -> Result<NodeId, EditError> {
    let top = patch.root().id();
    let change = patch.add_element(top, "change")?;
    patch.set_attr(change, "operation", operation)?;
    patch.set_attr(change, "path", path)?;
    Ok(change)
}

fn create(patch: &mut Document, node: NodeRef<'_>, position: usize) -> Result<(), EditError> {
    let parent = node.parent().map_or_else(String::new, NodeRef::path);
    let change = add_change(patch, "create", &parent)?;
    patch.set_attr(change, "position", &position.to_string())?;
    patch.insert_copy(change, None, node)?;
    Ok(())
}

fn modify(
    patch: &mut Document,
    node: NodeRef<'_>,
    changes: &[AttrChange<'_>],
) -> Result<(), EditError> {
    let change = add_change(patch, "modify", &node.path())?;
    let list = patch.add_element(change, "change-list")?;
    for AttrChange { name, value } in changes {
        let attr = patch.add_element(list, "change-attr")?;
        patch.set_attr(attr, "name", name)?;
        patch.set_attr(attr, "operation", if value.is_some() { "set" } else { "unset" })?;
        if let Some(value) = value {
            patch.set_attr(attr, "value", value)?;
        }
    }
    let result = patch.add_element(change, "change-result")?;
    patch.add_shallow_copy(result, node).map(drop)
}

/// A step of the walk. A creation or modification is written on entering a node, and a move on
/// leaving it.
enum Visit<'a> {
    Enter(NodeRef<'a>),
    Leave(NodeRef<'a>),
}

/// The touched nodes in document order. The walk descends only into elements that have a touched
/// descendant.
fn visits_in_order<'a>(delta: &Delta<'_>, new: &'a Document) -> Vec<Visit<'a>> {
    let touched: BTreeSet<NodeId> = delta.touched().collect();
    // The children of each element that are touched or lead to a touched node.
    let mut relevant_children: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for mut child in touched.iter().copied() {
        for ancestor in new.node(child).ancestors() {
            if !relevant_children.entry(ancestor.id()).or_default().insert(child) {
                break;
            }
            child = ancestor.id();
        }
    }
    let mut out = Vec::new();
    let mut stack = vec![Visit::Enter(new.root())];
    while let Some(visit) = stack.pop() {
        let Visit::Enter(node) = visit else {
            out.push(visit);
            continue;
        };
        let is_new = delta.created.contains(&node.id());
        if delta.moved.contains(&node.id()) && !is_new {
            stack.push(Visit::Leave(node));
        }
        match relevant_children.get(&node.id()).filter(|_| !is_new) {
            Some(only) if only.len() == 1 => {
                stack.extend(only.iter().map(|child| Visit::Enter(new.node(*child))));
            }
            Some(relevant) => {
                // New children are usually the last ones, so this search ends early.
                let backwards = std::iter::successors(node.last_child(), |it| it.prev_sibling());
                let found = backwards.filter(|child| relevant.contains(&child.id()));
                stack.extend(found.take(relevant.len()).map(Visit::Enter));
            }
            None => {}
        }
        if touched.contains(&node.id()) {
            out.push(Visit::Enter(node));
        }
    }
    out
}
