//! Operations on the CIB as a whole: erase, upgrade, bump.

use ha_xml::{EditError, NodeId};
use pcmk_types::codes::ReturnCode;
use pcmk_types::number::clipped_integer;
use schema::UpgradeError;

use super::Done;
use crate::call::{Call, Refusal};
use crate::document::skeleton;
use crate::editor::Editor;
use crate::version::FIELDS;

/// Everything goes but the attributes, and `admin_epoch` rises.
pub(super) fn erase(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let mut empty = skeleton(call.level, call.newest_schema, 0)?;
    let top = empty.root().id();
    for attr in editor.document.root().attrs() {
        empty.set_attr(top, attr.name, attr.value)?;
    }
    let root = editor.document.root().id();
    editor.become_like(root, empty.root())?;
    raise(editor, root, FIELDS[0])?;
    Ok(Done { compares: true, whole: true, ..Done::default() })
}

/// The newest schema that the CIB is valid in and that all nodes of its level
/// know, unless the request names another limit; a step to a newer one raises
/// `admin_epoch` and sets the rest to 1, and what is counted then comes on top.
pub(super) fn upgrade(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let limit = call.schema_max.unwrap_or_else(|| crate::newest_schema(call.level));
    let limit = limit.min(call.newest_schema);
    let mut upgraded = editor.document.snapshot();
    let done = schema::upgrade(&mut upgraded, limit).map_err(refused)?;
    if done.to <= done.from {
        return Ok(Done { compares: true, ..Done::default() });
    }
    let root = editor.document.root().id();
    editor.become_like(root, upgraded.root())?;
    raise(editor, root, FIELDS[0])?;
    editor.set_attr(root, FIELDS[1], "1")?;
    editor.set_attr(root, FIELDS[2], "1")?;
    Ok(Done { compares: true, whole: true, ..Done::default() })
}

fn refused(error: UpgradeError) -> Refusal {
    let reason = error.to_string();
    match error {
        UpgradeError::Invalid(violations) => {
            Refusal { violations, ..Refusal::new(ReturnCode::SCHEMA_VALIDATION, reason) }
        }
        UpgradeError::Impossible(_) => Refusal::new(ReturnCode::TRANSFORM_FAILED, reason),
    }
}

/// The epoch rises, and nothing else.
pub(super) fn bump(editor: &mut Editor<'_>) -> Result<Done, Refusal> {
    let root = editor.document.root().id();
    raise(editor, root, FIELDS[1])?;
    Ok(Done::default())
}

/// One more; 1 where there is none.
fn raise(editor: &mut Editor<'_>, root: NodeId, field: &str) -> Result<(), EditError> {
    let old = editor.node(root).attr(field).map(|value| clipped_integer(value).unwrap_or(0));
    let new = old.map_or(1, |old| old.saturating_add(1));
    editor.set_attr(root, field, &new.to_string())
}
