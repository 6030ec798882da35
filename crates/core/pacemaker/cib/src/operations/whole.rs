//! The operations on the CIB as a whole: erase, upgrade and bump.

use ha_xml::{EditError, NodeId};
use pcmk_types::codes::ReturnCode;
use pcmk_types::number::clipped_integer;
use schema::UpgradeError;

use super::Applied;
use crate::call::Call;
use crate::editor::Editor;
use crate::outcome::Refusal;
use crate::skeleton::skeleton;
use crate::version::{FIELDS, epoch_carries};

/// Removes everything except the root's attributes, and increments `admin_epoch`.
pub(super) fn erase(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let mut empty = skeleton(call.level, call.newest_schema, 0)?;
    let top = empty.root().id();
    for attr in editor.document.root().attrs() {
        empty.set_attr(top, attr.name, attr.value)?;
    }
    let root = editor.document.root().id();
    editor.make_equal(root, empty.root())?;
    increment(editor, root, FIELDS[0])?;
    Ok(Applied { compares_documents: true, is_whole_document: true, ..Applied::default() })
}

/// Upgrades to the newest schema that the CIB is valid in and that all nodes of the feature set
/// have, unless the request names another target. An upgrade increments `admin_epoch` and sets the
/// other two numbers to 1. The usual increment for a change is applied on top of that.
pub(super) fn upgrade(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let limit = call.schema_max.unwrap_or_else(|| crate::newest_schema(call.level));
    let limit = limit.min(call.newest_schema);
    let mut upgraded = editor.document.snapshot();
    let result = schema::upgrade(&mut upgraded, limit).map_err(upgrade_refusal)?;
    if result.to <= result.from {
        return Ok(Applied { compares_documents: true, ..Applied::default() });
    }
    let root = editor.document.root().id();
    editor.make_equal(root, upgraded.root())?;
    increment(editor, root, FIELDS[0])?;
    editor.set_attr(root, FIELDS[1], "1")?;
    editor.set_attr(root, FIELDS[2], "1")?;
    Ok(Applied { compares_documents: true, is_whole_document: true, ..Applied::default() })
}

fn upgrade_refusal(error: UpgradeError) -> Refusal {
    let reason = error.to_string();
    match error {
        UpgradeError::Invalid(violations) => {
            Refusal { violations, ..Refusal::new(ReturnCode::SCHEMA_VALIDATION, reason) }
        }
        UpgradeError::Impossible(_) => Refusal::new(ReturnCode::TRANSFORM_FAILED, reason),
    }
}

/// Increments the epoch and changes nothing else.
pub(super) fn bump(editor: &mut Editor<'_>) -> Result<Applied, Refusal> {
    let root = editor.document.root().id();
    if epoch_carries(editor.node(root)) {
        increment(editor, root, FIELDS[0])?;
        editor.set_attr(root, FIELDS[1], "0")?;
    }
    increment(editor, root, FIELDS[1])?;
    Ok(Applied::default())
}

/// Increments a version attribute. A missing one becomes 1.
fn increment(editor: &mut Editor<'_>, root: NodeId, field: &str) -> Result<(), EditError> {
    let old = editor.node(root).attr(field).map(|value| clipped_integer(value).unwrap_or(0));
    let new = old.map_or(1, |old| old.saturating_add(1));
    editor.set_attr(root, field, &new.to_string())
}
