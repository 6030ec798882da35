//! Applies format 1 patchsets, which have a `diff-removed` and a `diff-added` tree.
//!
//! An element that is removed or added as a whole has a marker attribute. The unmarked elements
//! around it carry the changed attributes. Removed attributes are not applied.

use super::{MalformedPatch, PatchError};
use crate::document::{Document, Kind, NodeId, NodeRef};
use crate::error::EditError;

const MARKER: &str = "__crm_diff_marker__";

pub(super) fn apply(doc: &mut Document, patch: NodeRef<'_>) -> Result<(), PatchError> {
    let part = |name: &'static str| -> Result<Option<NodeRef<'_>>, PatchError> {
        let Some(part) = patch.child(name) else { return Ok(None) };
        let mut elements = part.elements();
        let first = elements.next();
        if elements.next().is_some() {
            return Err(MalformedPatch::SeveralRoots { part: name }.into());
        }
        Ok(first)
    };
    let root = doc.root().id();
    if let Some(removed) = part("diff-removed")? {
        remove(doc, root, removed)?;
    }
    if let Some(added) = part("diff-added")? {
        add(doc, root, added)?;
    }
    Ok(())
}

fn is_same(node: NodeRef<'_>, other: NodeRef<'_>) -> bool {
    node.is_element() && node.name() == other.name() && node.xml_id() == other.xml_id()
}

/// Removes the elements that the patch marks. The patch's nesting limit bounds the recursion.
fn remove(doc: &mut Document, node: NodeId, patch: NodeRef<'_>) -> Result<(), EditError> {
    if !is_same(doc.node(node), patch) {
        return Ok(());
    }
    if patch.attr(MARKER) == Some("removed:top") {
        return doc.remove(node);
    }
    let children: Vec<NodeId> = doc.node(node).elements().map(NodeRef::id).collect();
    for child in children {
        if let Some(other) = matching(patch, doc.node(child)) {
            remove(doc, child, other)?;
        }
    }
    Ok(())
}

fn add(doc: &mut Document, node: NodeId, patch: NodeRef<'_>) -> Result<(), EditError> {
    if !is_same(doc.node(node), patch) {
        return Ok(());
    }
    for attr in patch.attrs().filter(|attr| attr.name != MARKER) {
        // Remove it first, so that the attributes end up in the patch's order.
        doc.remove_attr(node, attr.name);
        doc.set_attr(node, attr.name, attr.value)?;
    }
    for child in patch.children() {
        let found = matching(doc.node(node), child).map(NodeRef::id);
        match found {
            Some(found) => add(doc, found, child)?,
            None if child.attr(MARKER) == Some("added:top") => {
                let new = doc.insert_copy(node, None, child)?;
                unmark(doc, new);
            }
            None => {}
        }
    }
    Ok(())
}

/// The first child of `parent` that matches `child`: an element by its name and any `id`, and a
/// comment by its text.
fn matching<'a>(parent: NodeRef<'a>, child: NodeRef<'_>) -> Option<NodeRef<'a>> {
    match (child.kind(), child.xml_id()) {
        (Kind::Element, Some(id)) => parent.child_with_id(child.name(), id),
        (Kind::Element, None) => parent.child(child.name()),
        (Kind::Comment, _) => parent.children().find(|other| {
            other.kind() == Kind::Comment && other.content().eq_ignore_ascii_case(child.content())
        }),
        (Kind::Text | Kind::CData, _) => None,
    }
}

fn unmark(doc: &mut Document, top: NodeId) {
    let mut all = vec![top];
    all.extend(doc.node(top).descendants().map(NodeRef::id));
    for node in all {
        doc.remove_attr(node, MARKER);
    }
}
