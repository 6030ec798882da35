//! `cib_modify`: merges the input into the first element in the section that has its name and ID.

use ha_xml::{NodeId, NodeRef};

use super::merge::{Merge, update_first};
use super::{Applied, not_found, require_input};
use crate::call::{Call, CallOptions};
use crate::editor::Editor;
use crate::outcome::{Refusal, errno};
use crate::section;

pub(super) fn modify(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let input = require_input(call)?;
    let top = find_or_create_section(editor, call)?;
    if !update_first(editor, top, input, Merge::for_call(call))? {
        if !call.has(CallOptions::CAN_CREATE) {
            return Err(not_found(call));
        }
        editor.add_copy(top, input)?;
    }
    if call.has(CallOptions::MIXED_UPDATE) {
        delete_marked(editor)?;
    }
    Ok(Applied::default())
}

/// Finds the section, or creates it if it is missing and its parent exists.
fn find_or_create_section(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<NodeId, Refusal> {
    if let Some(found) = section::find(editor.document, call.section) {
        return Ok(found.id());
    }
    let name = call.section.unwrap_or("cib");
    let section_error =
        |problem: &str| Refusal::new(errno::EINVAL, format!("section {name} {problem}"));
    if !section::has_parent(name) {
        return Err(section_error("is missing or duplicated"));
    }
    let parent = section::parent(editor.document, name).map(NodeRef::id);
    let parent = parent.ok_or_else(|| section_error("is missing, and so is its parent"))?;
    if editor.node(parent).child(name).is_some() {
        return Err(section_error("is duplicated"));
    }
    Ok(editor.add_element(parent, name)?)
}

/// Removes all elements that have a `__delete__` attribute.
fn delete_marked(editor: &mut Editor<'_>) -> Result<(), Refusal> {
    let Some(mark) = editor.document.find_name("__delete__") else { return Ok(()) };
    let all = editor.document.root().descendants();
    let marked: Vec<_> = all.filter(|n| n.attr_by(mark).is_some()).map(NodeRef::id).collect();
    if editor.document.root().attr_by(mark).is_some() {
        return Err(Refusal::new(errno::EINVAL, "the whole CIB cannot be deleted"));
    }
    super::xpath::remove_all(editor, &marked)
}
