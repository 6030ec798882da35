//! Patchsets carried out on the CIB.

use ha_xml::patchset::{self, Check, PatchError};
use ha_xml::{Escaping, NodeId, NodeRef};
use pcmk_types::codes::ReturnCode;

use super::Done;
use crate::call::{Call, Refusal, errno};
use crate::editor::Editor;

pub(super) fn apply(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let done = Done { compares: true, ..Done::default() };
    // No patchset is one that changes nothing.
    let Some(patch) = call.input else { return Ok(done) };
    // A digest of the whole would tell a restricted user whether he guessed right.
    let digest = Some(Escaping::of(editor.level)).filter(|_| editor.said.is_none());
    let check = Check { version: true, digest };
    say(editor, patch);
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
    Ok(done)
}

/// What a patchset says of elements that are there: format 2 by their paths; of
/// format 1 it is not looked at, and is all.
fn say(editor: &mut Editor<'_>, patch: NodeRef<'_>) {
    if editor.said.is_none() {
        return;
    }
    let spoken_of: Vec<NodeId> = if patch.attr("format") == Some("2") {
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
    spoken_of.into_iter().for_each(|node| editor.say(node));
}
