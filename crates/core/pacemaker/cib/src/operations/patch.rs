//! `cib_apply_diff`: applies a patchset.

use ha_xml::patchset::{self, ApplyChecks, PatchError};
use ha_xml::{Escaping, NodeId, NodeRef};
use pcmk_types::codes::ReturnCode;

use super::Applied;
use crate::call::Call;
use crate::editor::Editor;
use crate::outcome::{Refusal, errno};

pub(super) fn apply(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let applied = Applied { compares_documents: true, ..Applied::default() };
    // A request without a patchset succeeds and changes nothing.
    let Some(patch) = call.input else { return Ok(applied) };
    // [CIB-13] Ignore a restricted user's digest. It covers the whole CIB, so checking it would
    // confirm a guess of the hidden values.
    let digest = editor.stated.is_none().then(|| Escaping::of(editor.feature_set));
    let check = ApplyChecks { version: true, digest };
    mark_stated(editor, patch);
    patchset::apply(editor.document, patch, check).map_err(|error| {
        let code = match error {
            PatchError::TooNew { .. } => ReturnCode::DIFF_RESYNC,
            PatchError::TooOld { .. } => ReturnCode::OLD_DATA,
            PatchError::UnknownFormat(_) => errno::EINVAL,
            PatchError::NotFound { .. }
            | PatchError::Malformed(_)
            | PatchError::WrongDigest { .. } => ReturnCode::DIFF_FAILED,
        };
        Refusal::new(code, error.to_string())
    })?;
    Ok(applied)
}

/// [CIB-13] Records the existing elements whose values a patchset states. For format 2, these are
/// the targets of its modifications. Format 1 is not analysed, and counts as stating every element.
fn mark_stated(editor: &mut Editor<'_>, patch: NodeRef<'_>) {
    if editor.stated.is_none() {
        return;
    }
    let elements: Vec<NodeId> = if patch.attr("format") == Some("2") {
        let changes = patch.elements().filter(|change| change.attr("operation") == Some("modify"));
        let found = changes.filter_map(|change| {
            patchset::find(editor.document, change.attr("path")?, None).map(NodeRef::id)
        });
        found.collect()
    } else {
        let root = editor.document.root();
        let all = std::iter::once(root).chain(root.descendants());
        all.filter(|node| node.is_element()).map(NodeRef::id).collect()
    };
    elements.into_iter().for_each(|node| editor.mark_stated(node));
}
