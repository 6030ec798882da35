//! One element merged into another: attributes set, children merged into the
//! first that is the same or added.

use ha_xml::{Kind, NodeId, NodeRef};

use super::find;
use crate::call::{Call, CallOptions, Refusal};
use crate::editor::Editor;
use crate::score;

/// How a merge reads values.
#[derive(Debug, Clone, Copy)]
pub(super) struct Merge {
    increments: bool,
}

impl Merge {
    pub(super) fn of(call: &Call<'_>) -> Self {
        let asked = call.has(CallOptions::SCORE_UPDATE);
        Self { increments: asked || call.level.edits_leniently() }
    }

    /// Merges `update` into `target`, an element of its name. As deep as the
    /// update is nested, which is bounded.
    pub(super) fn into(
        self,
        editor: &mut Editor<'_>,
        target: NodeId,
        update: NodeRef<'_>,
    ) -> Result<(), Refusal> {
        self.attrs(editor, target, update)?;
        for child in update.children() {
            match child.kind() {
                Kind::Element => {
                    let found = same_child(editor, target, child);
                    let into = match found {
                        Some(found) => found,
                        None => editor.add_element(target, child.name())?,
                    };
                    self.into(editor, into, child)?;
                }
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
                score::expand(editor.level, attr.name, attr.value, old)
            } else {
                None
            };
            editor.set_attr(target, attr.name, expanded.as_deref().unwrap_or(attr.value))?;
        }
        Ok(())
    }
}

/// The child that an update of this name and `id`, or else `id-ref`, is for.
fn same_child(editor: &Editor<'_>, parent: NodeId, update: NodeRef<'_>) -> Option<NodeId> {
    let document = &*editor.document;
    let by = ["id", "id-ref"].iter().find_map(|attr| Some((*attr, update.attr(attr)?)));
    let by = match by {
        Some((attr, value)) => Some((document.find_name(attr)?, value)),
        None => None,
    };
    find::child(document, parent, update.name(), by)
}

fn has_comment(parent: NodeRef<'_>, comment: NodeRef<'_>) -> bool {
    let mut comments = parent.children().filter(|child| child.kind() == Kind::Comment);
    comments.any(|other| other.content().eq_ignore_ascii_case(comment.content()))
}
