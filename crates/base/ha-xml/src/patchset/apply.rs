//! Applies a patchset, completely or not at all [XML-22].

use super::version::{self, Format};
use super::{MalformedPatch, PatchError, digest_for, path, v1};
use crate::document::{Document, NodeId, NodeRef};
use crate::write::Escaping;

/// The optional checks of [`apply`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApplyChecks {
    /// Require that the patchset starts from the document's version and increases it.
    pub version: bool,
    /// If the patchset has a digest, require that the result matches it under this escaping.
    pub digest: Option<Escaping>,
}

impl Default for ApplyChecks {
    /// Checks the digest but not the version.
    fn default() -> Self {
        Self { version: false, digest: Some(Escaping::default()) }
    }
}

/// Applies a patchset of format 1 or 2 to a document.
///
/// # Errors
/// If the patchset does not apply or a check fails. The document and its open change are then
/// unchanged.
pub fn apply(doc: &mut Document, patch: NodeRef<'_>, check: ApplyChecks) -> Result<(), PatchError> {
    if check.version {
        version::check(doc.root(), patch)?;
    }
    let before = doc.savepoint();
    let result = apply_checked(doc, patch, check);
    if result.is_err() {
        doc.rollback_to(before);
    }
    result
}

fn apply_checked(
    doc: &mut Document,
    patch: NodeRef<'_>,
    check: ApplyChecks,
) -> Result<(), PatchError> {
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

/// A creation or move, deferred until all deletions and modifications are done [XML-24].
struct Placement<'p> {
    /// The parent of the new node, or the node to move.
    node: NodeId,
    create: Option<NodeRef<'p>>,
    position: usize,
}

fn apply_v2(doc: &mut Document, patch: NodeRef<'_>) -> Result<(), PatchError> {
    let mut placements = Vec::new();
    for change in patch.elements().filter(|change| change.name() != "version") {
        let Some(operation) = change.attr("operation") else { continue };
        let Some(at) = change.attr("path") else {
            return Err(MalformedPatch::MissingPath { operation: operation.to_owned() }.into());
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
            "delete" => doc.remove(node)?,
            "modify" => modify(doc, node, change)?,
            "create" => {
                let new = change.children().find(super::delta::has_position);
                let new = new.ok_or(MalformedPatch::MissingContent)?;
                placements.push(Placement {
                    node,
                    create: Some(new),
                    position: position.unwrap_or(0),
                });
            }
            "move" => {
                // Park the node at the end, so that the positions of the other placements count
                // only the siblings that stay.
                doc.reorder(node, None)?;
                placements.push(Placement { node, create: None, position: position.unwrap_or(0) });
            }
            other => {
                let operation = other.chars().take(40).collect();
                return Err(MalformedPatch::UnknownOperation { operation }.into());
            }
        }
    }
    placements.sort_by_key(|placement| placement.position);
    placements.iter().try_for_each(|placement| place(doc, placement))
}

fn modify(doc: &mut Document, node: NodeId, change: NodeRef<'_>) -> Result<(), PatchError> {
    let result = change.child("change-result").and_then(|result| result.elements().next());
    let result = result.ok_or(MalformedPatch::MissingResult)?;
    let attrs = result.attrs().map(|attr| (attr.name, attr.value));
    doc.replace_attrs(node, attrs)?;
    Ok(())
}

fn place(doc: &mut Document, placement: &Placement<'_>) -> Result<(), PatchError> {
    let Placement { node, create, position } = *placement;
    if let Some(new) = create {
        let before = child_at(doc.node(node), position, None);
        doc.insert_copy(node, before, new)?;
        return Ok(());
    }
    let parent = doc.node(node).parent().ok_or(MalformedPatch::MovesRoot)?;
    let before = child_at(parent, position, Some(node));
    doc.reorder(node, before)?;
    let actual = doc.node(node).position();
    if actual == position {
        return Ok(());
    }
    Err(MalformedPatch::PositionOutOfRange { position, last: actual }.into())
}

/// The element or comment at `position` among the children, not counting `without`.
fn child_at(parent: NodeRef<'_>, position: usize, without: Option<NodeId>) -> Option<NodeId> {
    let children = parent.children().filter(super::delta::has_position).map(NodeRef::id);
    children.filter(|child| Some(*child) != without).nth(position)
}
