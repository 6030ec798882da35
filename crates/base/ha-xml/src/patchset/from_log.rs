//! Computes a patchset from a change log, in time proportional to what was touched [XML-20].

use std::collections::BTreeMap;

use super::delta::{AttrChange, Deletion, Delta, has_position};
use super::emit;
use crate::document::{Changes, Document, Kind, NodeId, NodeRef};

/// The patchset that turns the document before the change into `after`, or `None` if they do not
/// differ.
///
/// An element whose `id` changed is deleted and created, because paths identify elements by ID and
/// a peer would not find it under the new one.
///
/// # Panics
/// If `after` is not the document that the log belongs to.
pub fn from_changes(changes: &Changes, after: &Document) -> Option<Document> {
    let mut delta = Delta::default();
    let before = changes.before();
    let mut removed: Vec<NodeRef<'_>> = changes.deleted().filter(has_position).collect();
    delta.created.extend(changes.created(after).filter(has_position).map(NodeRef::id));
    for node in changes.with_attrs_changed(after) {
        let old = before.node(node.id());
        if old.xml_id() != node.xml_id() && node.parent().is_some() {
            removed.push(old);
            delta.created.insert(node.id());
            continue;
        }
        let differing = attr_changes(old, node);
        if !differing.is_empty() {
            delta.attrs.insert(node.id(), differing);
        }
    }
    delta.moved.extend(changes.moved(after).filter(has_position).map(NodeRef::id));
    delta.deleted = deletions(&removed);
    if delta.is_empty() {
        return None;
    }
    Some(emit::patchset(&delta, before.root(), after).expect("names and values of a document"))
}

/// The changed attributes in order, followed by the removed ones. If only the order differs, the
/// first displaced attribute is reported as set, so that the patchset carries the resulting
/// element.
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

/// The deletions, with paths in the old document. A comment's position is the one that it has after
/// the preceding deletions have been applied.
fn deletions(removed: &[NodeRef<'_>]) -> Vec<Deletion> {
    let mut earlier: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    let mut out = Vec::new();
    let needs_positions = removed.iter().any(|node| node.kind() == Kind::Comment);
    for node in removed {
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
