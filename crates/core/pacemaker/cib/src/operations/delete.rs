//! `cib_delete`: removes the first element in the section that has the input's name and all its
//! attributes. It succeeds if nothing matches.

use std::collections::BTreeSet;

use ha_xml::{Document, Kind, NodeId, NodeRef};
use pcmk_types::FeatureSet;

use super::{Applied, find, require_input};
use crate::call::Call;
use crate::editor::Editor;
use crate::outcome::Refusal;
use crate::section;

pub(super) fn delete(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let input = require_input(call)?;
    let Some(top) = section::find(editor.document, call.section).map(NodeRef::id) else {
        return Ok(Applied::default());
    };
    let lenient = editor.feature_set.edits_leniently();
    let is_section = call.section.is_some_and(|section| {
        input.is(section) || (lenient && input.name().eq_ignore_ascii_case(section))
    });
    if !is_section {
        delete_first(editor, top, input)?;
        return Ok(Applied::default());
    }
    for child in input.children() {
        match child.kind() {
            Kind::Element => delete_first(editor, top, child)?,
            // Up to Pacemaker 2.1.7, the first comment is removed, whatever its text.
            Kind::Comment if lenient => {
                let mut descendants = editor.node(top).descendants();
                let first = descendants.find(|node| node.kind() == Kind::Comment).map(NodeRef::id);
                if let Some(first) = first {
                    editor.remove(first)?;
                }
            }
            Kind::Comment | Kind::Text | Kind::CData => {}
        }
    }
    Ok(Applied::default())
}

fn delete_first(editor: &mut Editor<'_>, top: NodeId, search: NodeRef<'_>) -> Result<(), Refusal> {
    let feature_set = editor.feature_set;
    let visible = editor.view.as_ref().map(|view| fully_visible(editor.document, view));
    let is_hidden =
        |node: NodeRef<'_>| visible.as_ref().is_some_and(|all| !all.contains(&node.id()));
    let found = find::first(editor.node(top), false, |node| match is_hidden(node) {
        false => matches_input(feature_set, node, search),
        // [CIB-10] Match a hidden element only by its name and ID, so that the result reveals no
        // attribute. The ACL check then decides on the deletion.
        true => {
            node.is(search.name()) && search.xml_id().is_some_and(|id| node.xml_id() == Some(id))
        }
    });
    if let Some(found) = found.map(NodeRef::id) {
        editor.remove(found)?;
    }
    Ok(())
}

/// The elements that appear in a view with all their attributes.
fn fully_visible(document: &Document, view: &Document) -> BTreeSet<NodeId> {
    let all = std::iter::once(view.root()).chain(view.root().descendants());
    let complete = all.filter(|node| document.node(node.id()).attrs().eq(node.attrs()));
    complete.map(NodeRef::id).collect()
}

/// Whether an element matches the input. Values are compared without regard to case. Up to
/// Pacemaker 2.1.7, so are names, but the ID must match exactly.
fn matches_input(feature_set: FeatureSet, node: NodeRef<'_>, search: NodeRef<'_>) -> bool {
    let name_matches = if feature_set.edits_leniently() {
        let ids = search.xml_id().is_none_or(|id| node.xml_id() == Some(id));
        ids && node.name().eq_ignore_ascii_case(search.name())
    } else {
        node.name() == search.name()
    };
    let has_value = |value: &str, name: &str| {
        node.attr(name).is_some_and(|other| other.eq_ignore_ascii_case(value))
    };
    name_matches && search.attrs().all(|attr| has_value(attr.value, attr.name))
}
