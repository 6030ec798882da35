//! Applying patchsets. All of it or nothing.

use super::version::{self, Format};
use super::{PatchError, digest_for, path, v1};
use crate::document::{Document, NodeId, NodeRef};
use crate::error::EditError;
use crate::write::Escaping;

/// What is checked of a patchset beyond its being carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Check {
    /// That it starts from the document's version and raises it.
    pub version: bool,
    /// That the outcome has the patchset's digest, where it has one, escaped so.
    pub digest: Option<Escaping>,
}

impl Default for Check {
    /// The digest, not the version.
    fn default() -> Self {
        Self { version: false, digest: Some(Escaping::default()) }
    }
}

/// Applies a patchset of format 1 or 2 to a document.
///
/// # Errors
/// When it does not fit; the document and its open change are as before then.
pub fn apply(doc: &mut Document, patch: NodeRef<'_>, check: Check) -> Result<(), PatchError> {
    if check.version {
        version::check(doc.root(), patch)?;
    }
    let before = doc.savepoint();
    let outcome = apply_checked(doc, patch, check);
    if outcome.is_err() {
        doc.rollback_to(before);
    }
    outcome
}

fn apply_checked(doc: &mut Document, patch: NodeRef<'_>, check: Check) -> Result<(), PatchError> {
    match version::format(patch)? {
        Format::V1 => v1::apply(doc, patch)?,
        Format::V2 => apply_v2(doc, patch)?,
    }
    let (Some(escaping), Some(expected)) = (check.digest, patch.attr("digest")) else {
        return Ok(());
    };
    let root = doc.root();
    let calculated = digest_for(root, root.attr("crm_feature_set"), escaping);
    if calculated.eq_ignore_ascii_case(expected) {
        return Ok(());
    }
    let expected = expected.chars().take(64).collect();
    Err(PatchError::WrongDigest { expected, calculated })
}

/// A creation or move that waits until everything else was done.
struct Placement<'p> {
    /// The parent of what is created, or the node that is moved.
    node: NodeId,
    create: Option<NodeRef<'p>>,
    position: usize,
}

fn apply_v2(doc: &mut Document, patch: NodeRef<'_>) -> Result<(), PatchError> {
    let mut placements = Vec::new();
    for change in patch.elements().filter(|change| change.name() != "version") {
        let Some(operation) = change.attr("operation") else { continue };
        let Some(at) = change.attr("path") else {
            return Err(malformed(format!("a {operation} change has no path")));
        };
        let position = change.attr("position").and_then(|text| text.trim().parse().ok());
        let found = path::find(doc, at, position.filter(|_| operation == "delete"));
        let Some(node) = found.map(NodeRef::id) else {
            if operation == "delete" {
                continue;
            }
            let (operation, path) = (operation.to_owned(), at.to_owned());
            return Err(PatchError::NotFound { operation, path });
        };
        match operation {
            "delete" => doc.remove(node).map_err(refused)?,
            "modify" => modify(doc, node, change)?,
            "create" => {
                let new = change.children().find(super::marks::counts);
                let new = new.ok_or_else(|| malformed("a create change has no content"))?;
                placements.push(Placement {
                    node,
                    create: Some(new),
                    position: position.unwrap_or(0),
                });
            }
            "move" => {
                // Out of the way: those that stay keep their order.
                doc.reorder(node, None).map_err(refused)?;
                placements.push(Placement { node, create: None, position: position.unwrap_or(0) });
            }
            other => {
                let shown: String = other.chars().take(40).collect();
                return Err(malformed(format!("unknown operation {shown:?}")));
            }
        }
    }
    placements.sort_by_key(|placement| placement.position);
    placements.iter().try_for_each(|placement| place(doc, placement))
}

fn modify(doc: &mut Document, node: NodeId, change: NodeRef<'_>) -> Result<(), PatchError> {
    let result = change.child("change-result").and_then(|result| result.elements().next());
    let result = result.ok_or_else(|| malformed("a modify change has no result"))?;
    let attrs = result.attrs().map(|attr| (attr.name, attr.value));
    doc.replace_attrs(node, attrs).map_err(refused)?;
    Ok(())
}

fn place(doc: &mut Document, placement: &Placement<'_>) -> Result<(), PatchError> {
    let Placement { node, create, position } = *placement;
    if let Some(new) = create {
        let before = nth(doc.node(node), position, None);
        doc.insert_copy(node, before, new).map_err(refused)?;
        return Ok(());
    }
    let parent = doc.node(node).parent().ok_or_else(|| malformed("it moves the root element"))?;
    let before = nth(parent, position, Some(node));
    doc.reorder(node, before).map_err(refused)?;
    let now = doc.node(node).position();
    if now == position {
        return Ok(());
    }
    Err(malformed(format!("move to position {position}, but the last position is {now}")))
}

/// The child that counts and has so many before it, one of them left out.
fn nth(parent: NodeRef<'_>, position: usize, without: Option<NodeId>) -> Option<NodeId> {
    let children = parent.children().filter(super::marks::counts).map(NodeRef::id);
    children.filter(|child| Some(*child) != without).nth(position)
}

fn malformed(what: impl Into<String>) -> PatchError {
    PatchError::Malformed(what.into())
}

pub(super) fn refused(error: EditError) -> PatchError {
    let what = match error {
        EditError::Misplaced => "it moves or removes the root element".to_owned(),
        error => error.to_string(),
    };
    malformed(what)
}
