//! Deletion of the first element in the section that has the input's name and
//! all its attributes. That nothing fits is no error.

use std::collections::BTreeSet;

use ha_xml::{Document, Kind, NodeId, NodeRef};
use pcmk_types::FeatureSet;

use super::{Done, find, need_input};
use crate::call::{Call, Refusal};
use crate::editor::Editor;
use crate::section;

pub(super) fn delete(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let input = need_input(call)?;
    let Some(top) = section::find(editor.document, call.section).map(NodeRef::id) else {
        return Ok(Done::default());
    };
    let lenient = editor.level.edits_leniently();
    let is_section = call.section.is_some_and(|section| {
        input.is(section) || (lenient && input.name().eq_ignore_ascii_case(section))
    });
    if !is_section {
        delete_first(editor, top, input)?;
        return Ok(Done::default());
    }
    for child in input.children() {
        match child.kind() {
            Kind::Element => delete_first(editor, top, child)?,
            // Whatever it says, the first one goes until 2.1.7.
            Kind::Comment if lenient => {
                let mut inside = editor.node(top).descendants();
                let first = inside.find(|node| node.kind() == Kind::Comment).map(NodeRef::id);
                if let Some(first) = first {
                    editor.remove(first)?;
                }
            }
            Kind::Comment | Kind::Text | Kind::CData => {}
        }
    }
    Ok(Done::default())
}

fn delete_first(editor: &mut Editor<'_>, top: NodeId, search: NodeRef<'_>) -> Result<(), Refusal> {
    let level = editor.level;
    let shown = editor.view.as_ref().map(|view| shown(editor.document, view));
    let is_hidden = |node: NodeRef<'_>| shown.as_ref().is_some_and(|all| !all.contains(&node.id()));
    let found = find::first(editor.node(top), false, |node| match is_hidden(node) {
        false => fits(level, node, search),
        // Its attributes are nobody's business; that it is not to be deleted is told.
        true => {
            node.is(search.name()) && search.xml_id().is_some_and(|id| node.xml_id() == Some(id))
        }
    });
    if let Some(found) = found.map(NodeRef::id) {
        editor.remove(found)?;
    }
    Ok(())
}

/// The elements of a document of which a view shows all attributes.
fn shown(document: &Document, view: &Document) -> BTreeSet<NodeId> {
    let all = std::iter::once(view.root()).chain(view.root().descendants());
    let whole = all.filter(|node| document.node(node.id()).attrs().eq(node.attrs()));
    whole.map(NodeRef::id).collect()
}

/// Values are compared without regard to case; the id with it, but only until
/// 2.1.7, where names are without.
fn fits(level: FeatureSet, node: NodeRef<'_>, search: NodeRef<'_>) -> bool {
    let named = if level.edits_leniently() {
        let ids = search.xml_id().is_none_or(|id| node.xml_id() == Some(id));
        ids && node.name().eq_ignore_ascii_case(search.name())
    } else {
        node.name() == search.name()
    };
    let alike = |value: &str, name: &str| {
        node.attr(name).is_some_and(|other| other.eq_ignore_ascii_case(value))
    };
    named && search.attrs().all(|attr| alike(attr.value, attr.name))
}
