//! `cib_create`: adds the input to a section, or its children if the input is the section itself.
//! It fails if an element with the same name and ID exists.

use ha_xml::{Document, EditError, Kind, NodeId, NodeRef};

use super::merge::Merge;
use super::{Applied, describe, find, modify, require_input};
use crate::call::{Call, CallOptions};
use crate::editor::Editor;
use crate::outcome::{Refusal, errno};
use crate::section;

/// An obsolete attribute that listed children to replace instead of merging them. It is never
/// stored.
const REPLACE_ATTR: &str = "__crm_replace__";

pub(super) fn create(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let section_is =
        |name: &str| call.section.is_some_and(|section| section.eq_ignore_ascii_case(name));
    let input = require_input(call)?;
    let section =
        call.section.filter(|_| !section_is("all") && !section_is("cib") && !input.is("cib"));
    let Some(section) = section else {
        if call.has(CallOptions::XPATH) {
            // The XPath is never evaluated, so the error is that of a missing target.
            return Err(Refusal::new(errno::ENXIO, "a create request cannot use an XPath"));
        }
        let call = Call { section: None, ..*call };
        return modify::modify(editor, &call);
    };
    let top = section::find(editor.document, Some(section)).map(NodeRef::id);
    let is_section = input.is(section)
        || (editor.feature_set.edits_leniently() && input.name().eq_ignore_ascii_case(section));
    if !is_section {
        create_child(editor, call, top, input)?;
        return Ok(Applied::default());
    }
    for child in input.children().filter(|child| child.kind() != Kind::Text) {
        create_child(editor, call, top, child)?;
    }
    Ok(Applied::default())
}

fn create_child(
    editor: &mut Editor<'_>,
    call: &Call<'_>,
    top: Option<NodeId>,
    new: NodeRef<'_>,
) -> Result<(), Refusal> {
    let Some(top) = top else {
        let reason = format!("section {} is missing or duplicated", call.section.unwrap_or(""));
        return Err(with_failure_reply(call, new, Refusal::new(errno::EINVAL, reason)));
    };
    let id = editor.document.find_name("id").zip(new.xml_id());
    let may_exist = new.is_element() && (new.xml_id().is_none() || id.is_some());
    // Up to Pacemaker 2.1.7, all comments count as equal, so a section can have only one.
    let has_comment = || editor.node(top).children().any(|child| child.kind() == Kind::Comment);
    let is_comment = !new.is_element() && editor.feature_set.edits_leniently();
    if may_exist && find::child(editor.document, top, new.name(), id).is_some()
        || is_comment && has_comment()
    {
        let reason = format!("{} already exists", describe(new));
        return Err(with_failure_reply(call, new, Refusal::new(errno::EEXIST, reason)));
    }
    if editor.feature_set.edits_leniently() {
        return create_by_merging(editor, Merge::for_call(call), top, new);
    }
    let copy = editor.add_copy(top, new)?;
    let mut subtree: Vec<_> = editor.node(copy).descendants().map(NodeRef::id).collect();
    subtree.push(copy);
    for node in subtree {
        editor.document.remove_attr(node, REPLACE_ATTR);
    }
    Ok(())
}

/// Creates an element as Pacemaker 2.1.7 and earlier do. Siblings with the same name that no ID
/// distinguishes are merged into one, and comments become `comment` elements.
fn create_by_merging(
    editor: &mut Editor<'_>,
    merge: Merge,
    parent: NodeId,
    new: NodeRef<'_>,
) -> Result<(), Refusal> {
    let name = if new.is_element() { new.name() } else { "comment" };
    let id = editor.document.find_name("id").zip(new.xml_id());
    let found = if new.xml_id().is_some() && id.is_none() {
        None
    } else {
        find::child(editor.document, parent, name, id)
    };
    let target = match found {
        Some(found) => found,
        None => editor.add_element(parent, name)?,
    };
    merge.attrs(editor, target, new)?;
    editor.document.remove_attr(target, REPLACE_ATTR);
    for child in new.children() {
        if matches!(child.kind(), Kind::Element | Kind::Comment) {
            create_by_merging(editor, merge, target, child)?;
        }
    }
    Ok(())
}

/// Adds the `<failed>` reply to a refusal. It lists the element that could not be created.
fn with_failure_reply(call: &Call<'_>, new: NodeRef<'_>, refusal: Refusal) -> Refusal {
    Refusal { answer: failure_reply(call, new, &refusal).ok().map(Box::new), ..refusal }
}

fn failure_reply(
    call: &Call<'_>,
    new: NodeRef<'_>,
    refusal: &Refusal,
) -> Result<Document, EditError> {
    let mut answer = Document::new("failed")?;
    let top = answer.root().id();
    let update = answer.add_element(top, "failed_update")?;
    answer.insert_copy(update, None, new)?;
    if let Some(id) = new.xml_id() {
        answer.set_attr(update, "id", id)?;
    }
    let name = if new.is_element() { new.name() } else { "comment" };
    // Pacemaker 2.1.8 changed the spelling.
    let attribute = if call.level.edits_leniently() { "object_type" } else { "object-type" };
    answer.set_attr(update, attribute, name)?;
    answer.set_attr(update, "operation", "cib_create")?;
    answer.set_attr(update, "reason", &refusal.code.legacy().text())?;
    Ok(answer)
}
