//! Merges one element into another. Attributes are set, and each child is merged into the first
//! matching child or appended.

use ha_xml::{Kind, NodeId, NodeRef};

use super::find;
use crate::call::{Call, CallOptions};
use crate::editor::Editor;
use crate::outcome::Refusal;
use crate::score;

/// Merges `input` into the first element at or below `top` that has its name and ID. Returns
/// whether there is one.
pub(super) fn update_first(
    editor: &mut Editor<'_>,
    top: NodeId,
    input: NodeRef<'_>,
    merge: Merge,
) -> Result<bool, Refusal> {
    let found = find::first_same(editor.document, top, input.name(), input.xml_id());
    let Some(found) = found.map(NodeRef::id) else { return Ok(false) };
    merge.element(editor, found, input)?;
    Ok(true)
}

/// The options of a merge.
#[derive(Debug, Clone, Copy)]
pub(super) struct Merge {
    /// Whether increments such as `x++` are evaluated instead of being stored.
    increments: bool,
}

impl Merge {
    pub(super) fn for_call(call: &Call<'_>) -> Self {
        let is_requested = call.has(CallOptions::SCORE_UPDATE);
        Self { increments: is_requested || call.level.edits_leniently() }
    }

    /// Merges `update` into `target`, which has the same name. The parser's depth limit bounds the
    /// recursion.
    pub(super) fn element(
        self,
        editor: &mut Editor<'_>,
        target: NodeId,
        update: NodeRef<'_>,
    ) -> Result<(), Refusal> {
        self.attrs(editor, target, update)?;
        self.children(editor, target, update)
    }

    fn children(
        self,
        editor: &mut Editor<'_>,
        target: NodeId,
        update: NodeRef<'_>,
    ) -> Result<(), Refusal> {
        for child in update.children() {
            match child.kind() {
                Kind::Element => match matching_child(editor, target, child) {
                    Some(found) => self.element(editor, found, child)?,
                    None => {
                        let new = editor.add_shallow_copy(target, child)?;
                        self.children(editor, new, child)?;
                    }
                },
                Kind::Comment if !has_comment(editor.node(target), child) => {
                    editor.add_copy(target, child)?;
                }
                Kind::Comment | Kind::Text | Kind::CData => {}
            }
        }
        Ok(())
    }

    /// Sets the attributes that `update` has.
    pub(super) fn attrs(
        self,
        editor: &mut Editor<'_>,
        target: NodeId,
        update: NodeRef<'_>,
    ) -> Result<(), Refusal> {
        for attr in update.attrs() {
            let expanded = if self.increments {
                let old = editor.node(target).attr(attr.name);
                score::expand(editor.feature_set, attr.name, attr.value, old)
            } else {
                None
            };
            editor.set_attr(target, attr.name, expanded.as_deref().unwrap_or(attr.value))?;
        }
        Ok(())
    }
}

/// The child of `parent` that `update` is merged into: the first with the same name and `id`, or
/// `id-ref` if `update` has no `id`.
fn matching_child(editor: &Editor<'_>, parent: NodeId, update: NodeRef<'_>) -> Option<NodeId> {
    let document = &*editor.document;
    let key = ["id", "id-ref"].iter().find_map(|attr| Some((*attr, update.attr(attr)?)));
    let key = match key {
        Some((attr, value)) => Some((document.find_name(attr)?, value)),
        None => None,
    };
    find::child(document, parent, update.name(), key)
}

fn has_comment(parent: NodeRef<'_>, comment: NodeRef<'_>) -> bool {
    let mut comments = parent.children().filter(|child| child.kind() == Kind::Comment);
    comments.any(|other| other.content().eq_ignore_ascii_case(comment.content()))
}
