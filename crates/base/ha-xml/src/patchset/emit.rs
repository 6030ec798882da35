//! The document of a patchset, format 2.

use std::collections::{BTreeMap, BTreeSet};

use super::marks::{AttrChange, Marks};
use super::version::FIELDS;
use crate::document::{Document, NodeId, NodeRef};
use crate::error::EditError;

/// Writes what differs as a patchset.
pub(super) fn patchset(
    marks: &Marks<'_>,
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
            // What the new document lacks is told as it was, as in the reference.
            let value = cib.attr(field).or_else(|| old.attr(field)).unwrap_or("1");
            patch.set_attr(part, field, value)?;
        }
    }
    for deletion in &marks.deleted {
        let change = add_change(&mut patch, "delete", &deletion.path)?;
        if let Some(position) = deletion.position {
            patch.set_attr(change, "position", &position.to_string())?;
        }
    }
    let mut last_created: Option<(NodeRef<'_>, usize)> = None;
    for node in in_order(marks, new) {
        match node {
            Visit::Enter(node) if marks.created.contains(&node.id()) => {
                // Counting the siblings again for each of many new neighbours would be quadratic.
                let neighbour = last_created.filter(|last| node.prev_sibling() == Some(last.0));
                let position = neighbour.map_or_else(|| node.position(), |last| last.1 + 1);
                create(&mut patch, node, position)?;
                last_created = node.is_element().then_some((node, position));
            }
            Visit::Enter(node) => {
                if let Some(changes) = marks.attrs.get(&node.id()) {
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
    patch.add_shallow_copy(result, node)
}

/// A touched node when it is come to, and a moved one when it is left.
enum Visit<'a> {
    Enter(NodeRef<'a>),
    Leave(NodeRef<'a>),
}

/// The touched nodes in the order of the document. Only children of elements
/// with something touched inside are looked at.
fn in_order<'a>(marks: &Marks<'_>, new: &'a Document) -> Vec<Visit<'a>> {
    let touched: BTreeSet<NodeId> = marks.touched().collect();
    // The children of each element that are touched or lead to a touched node.
    let mut inside: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for mut child in touched.iter().copied() {
        for above in new.node(child).ancestors() {
            if !inside.entry(above.id()).or_default().insert(child) {
                break;
            }
            child = above.id();
        }
    }
    let mut out = Vec::new();
    let mut waiting = vec![Visit::Enter(new.root())];
    while let Some(visit) = waiting.pop() {
        let Visit::Enter(node) = visit else {
            out.push(visit);
            continue;
        };
        let is_new = marks.created.contains(&node.id());
        if marks.moved.contains(&node.id()) && !is_new {
            waiting.push(Visit::Leave(node));
        }
        match inside.get(&node.id()).filter(|_| !is_new) {
            Some(only) if only.len() == 1 => {
                waiting.extend(only.iter().map(|child| Visit::Enter(new.node(*child))));
            }
            Some(wanted) => {
                // New children are usually the last ones, so this search ends early.
                let backwards = std::iter::successors(node.last_child(), |it| it.prev_sibling());
                let found = backwards.filter(|child| wanted.contains(&child.id()));
                waiting.extend(found.take(wanted.len()).map(Visit::Enter));
            }
            None => {}
        }
        if touched.contains(&node.id()) {
            out.push(Visit::Enter(node));
        }
    }
    out
}
