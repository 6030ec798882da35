//! Creation: the input, or what is in it, where nothing of its name and id is.

use ha_xml::{Document, EditError, Kind, NodeId, NodeRef};

use super::merge::Merge;
use super::{Done, find, modify, named, need_input};
use crate::call::{Call, CallOptions, Refusal, errno};
use crate::editor::Editor;
use crate::section;

/// An attribute that once named children to leave out of a merge; it is never
/// kept.
const REPLACE: &str = "__crm_replace__";

pub(super) fn create(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let is = |name: &str| call.section.is_some_and(|section| section.eq_ignore_ascii_case(name));
    let input = need_input(call)?;
    let section = call.section.filter(|_| !is("all") && !is("cib") && !input.is("cib"));
    let Some(section) = section else {
        if call.has(CallOptions::XPATH) {
            // What the expression selects is not looked for, and so not found.
            return Err(Refusal::new(errno::ENXIO, "a create request cannot use an XPath"));
        }
        let call = Call { section: None, ..*call };
        return modify::modify(editor, &call);
    };
    let top = section::find(editor.document, Some(section)).map(NodeRef::id);
    let is_section = input.is(section)
        || (editor.level.edits_leniently() && input.name().eq_ignore_ascii_case(section));
    if !is_section {
        add(editor, call, top, input)?;
        return Ok(Done::default());
    }
    for child in input.children().filter(|child| child.kind() != Kind::Text) {
        add(editor, call, top, child)?;
    }
    Ok(Done::default())
}

fn add(
    editor: &mut Editor<'_>,
    call: &Call<'_>,
    top: Option<NodeId>,
    new: NodeRef<'_>,
) -> Result<(), Refusal> {
    let Some(top) = top else {
        let what = format!("section {} is missing or duplicated", call.section.unwrap_or(""));
        return Err(refused(call, new, Refusal::new(errno::EINVAL, what)));
    };
    let id = editor.document.find_name("id").zip(new.xml_id());
    let can_be_there = new.is_element() && (new.xml_id().is_none() || id.is_some());
    // Comments are one of a kind until 2.1.7.
    let has_comment = || editor.node(top).children().any(|child| child.kind() == Kind::Comment);
    let is_comment = !new.is_element() && editor.level.edits_leniently();
    if can_be_there && find::child(editor.document, top, new.name(), id).is_some()
        || is_comment && has_comment()
    {
        let what = format!("{} already exists", named(new));
        return Err(refused(call, new, Refusal::new(errno::EEXIST, what)));
    }
    if editor.level.edits_leniently() {
        return grow(editor, Merge::of(call), top, new);
    }
    let copy = editor.add_copy(top, new)?;
    let mut line: Vec<_> = editor.node(copy).descendants().map(NodeRef::id).collect();
    line.push(copy);
    for node in line {
        editor.document.remove_attr(node, REPLACE);
    }
    Ok(())
}

/// Creation as 2.1.7 and older do it: element by element, children of one name
/// that no id tells apart in one, comments as elements.
fn grow(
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
    editor.document.remove_attr(target, REPLACE);
    for child in new.children() {
        if matches!(child.kind(), Kind::Element | Kind::Comment) {
            grow(editor, merge, target, child)?;
        }
    }
    Ok(())
}

/// What could not be created, as it is answered.
fn refused(call: &Call<'_>, new: NodeRef<'_>, refusal: Refusal) -> Refusal {
    Refusal { answer: failed(call, new, &refusal).ok().map(Box::new), ..refusal }
}

fn failed(call: &Call<'_>, new: NodeRef<'_>, refusal: &Refusal) -> Result<Document, EditError> {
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
