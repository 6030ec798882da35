//! A patchset from the log of a change: it costs what was touched.

use std::collections::BTreeMap;

use super::emit;
use super::marks::{AttrChange, Deletion, Marks, counts};
use crate::document::{Changes, Document, Kind, NodeId, NodeRef};

/// The patchset that turns the document before a change into `after`, or
/// nothing when nothing differs.
///
/// An element whose own `id` changed is deleted and created: paths name
/// elements by id, and no peer would find it.
///
/// # Panics
/// When `after` is not the document that the log belongs to.
pub fn from_changes(changes: &Changes, after: &Document) -> Option<Document> {
    let mut marks = Marks::default();
    let before = changes.before();
    let mut gone: Vec<NodeRef<'_>> = changes.deleted().filter(counts).collect();
    marks.created.extend(changes.created(after).filter(counts).map(NodeRef::id));
    for node in changes.with_attrs_changed(after) {
        let old = before.node(node.id());
        if old.xml_id() != node.xml_id() && node.parent().is_some() {
            gone.push(old);
            marks.created.insert(node.id());
            continue;
        }
        let differing = attr_changes(old, node);
        if !differing.is_empty() {
            marks.attrs.insert(node.id(), differing);
        }
    }
    marks.moved.extend(changes.moved(after).filter(counts).map(NodeRef::id));
    marks.deleted = deletions(&gone);
    if marks.is_empty() {
        return None;
    }
    Some(emit::patchset(&marks, before.root(), after).expect("names and values of a document"))
}

/// What differs in the attributes: those set in their order, then those gone.
/// Where only the order differs, the first that stands elsewhere is set anew,
/// so that the result is told.
fn attr_changes<'a>(old: NodeRef<'a>, new: NodeRef<'a>) -> Vec<AttrChange<'a>> {
    let set = new.attrs().filter(|attr| old.attr(attr.name) != Some(attr.value));
    let unset = old.attrs().filter(|attr| new.attr(attr.name).is_none());
    let mut changes: Vec<AttrChange<'a>> = set
        .map(|attr| AttrChange { name: attr.name, value: Some(attr.value) })
        .chain(unset.map(|attr| AttrChange { name: attr.name, value: None }))
        .collect();
    if changes.is_empty() {
        let moved = new.attrs().zip(old.attrs()).find(|(new, old)| new != old);
        changes.extend(moved.map(|(new, _)| AttrChange { name: new.name, value: Some(new.value) }));
    }
    changes
}

/// Paths in the document before, and positions of comments as they are when
/// the deletions before them have been carried out.
fn deletions(gone: &[NodeRef<'_>]) -> Vec<Deletion> {
    let mut earlier: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    let mut out = Vec::new();
    let needs_positions = gone.iter().any(|node| node.kind() == Kind::Comment);
    for node in gone {
        let siblings = node.parent().map(|parent| earlier.entry(parent.id()).or_default());
        let has_comments = needs_positions
            && node
                .parent()
                .is_some_and(|parent| parent.children().any(|child| child.kind() == Kind::Comment));
        let mut position = None;
        if has_comments && let Some(siblings) = siblings {
            let at = node.position();
            if node.kind() == Kind::Comment {
                position = Some(at - siblings.iter().filter(|other| **other < at).count());
            }
            siblings.push(at);
        }
        out.push(Deletion { path: node.path(), position });
    }
    out
}
