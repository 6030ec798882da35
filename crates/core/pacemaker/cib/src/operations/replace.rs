//! Replacement of the whole CIB, or of the first element in the section that
//! has the input's name and id.

use std::fmt::Write as _;

use ha_xml::{EditError, Escaping, NodeId, NodeRef, patchset};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ReturnCode;
use sansio::mutant;

use super::{Done, find, missing, need_input};
use crate::call::{Call, Refusal, errno};
use crate::editor::{Editor, is_configuration};
use crate::section;
use crate::version::full_version;

pub(super) fn replace(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
    let input = need_input(call)?;
    if input.is("cib") {
        return replace_all(editor, call, input);
    }
    let lenient = editor.level.edits_leniently();
    let names_input = |section: &&str| {
        section.eq_ignore_ascii_case("all")
            || input.is(section)
            || (lenient && input.name().eq_ignore_ascii_case(section))
    };
    let section = call.section.filter(|section| !names_input(section));
    let Some(top) = section::find(editor.document, section).map(NodeRef::id) else {
        let code = if lenient { errno::ENXIO } else { errno::EINVAL };
        return Err(Refusal { code, ..missing(call) });
    };
    let same = |node: NodeRef<'_>| {
        let ids = input.xml_id().is_none_or(|id| node.xml_id() == Some(id));
        let names =
            node.is(input.name()) || (lenient && node.name().eq_ignore_ascii_case(input.name()));
        ids && names
    };
    let found = find::first(editor.node(top), false, same).map(NodeRef::id);
    let found = found.ok_or_else(|| missing(call))?;
    if editor.node(found).is(input.name()) {
        replace_one(editor, found, input)?;
    } else {
        // Only the case of the name differs, which one element cannot change.
        let parent = editor.node(found).parent().expect("below the section").id();
        editor.remove(found)?;
        editor.add_copy(parent, input)?;
    }
    Ok(Done::default())
}

/// Whether it counts differs from release to release: until 2.1.7 when
/// something differs and the input says the id that is there, in 2.1.8 always,
/// as a change of the configuration when something differs, from 2.1.9 on
/// always as a change of the section.
fn replace_one(editor: &mut Editor<'_>, node: NodeId, input: NodeRef<'_>) -> Result<(), EditError> {
    let says_id = editor.node(node).xml_id() == input.xml_id();
    let before = (editor.dirty, editor.counts_as_configuration);
    editor.become_like(node, input)?;
    if editor.level.edits_leniently() {
        if !says_id {
            (editor.dirty, editor.counts_as_configuration) = before;
        }
        return Ok(());
    }
    editor.dirty = true;
    let keeps_epoch =
        input.is("configuration") && editor.level.keeps_epoch_of_equal_configuration();
    if editor.level.counts_copies() && !keeps_epoch {
        editor.counts_as_configuration |= is_configuration(editor.node(node));
    }
    Ok(())
}

/// [CIB-12] A whole CIB is taken when its version is not below ours and its digest,
/// where it comes with one, is right.
fn replace_all(
    editor: &mut Editor<'_>,
    call: &Call<'_>,
    input: NodeRef<'_>,
) -> Result<Done, Refusal> {
    let (have, new) = (full_version(editor.document.root()), full_version(input));
    let mut refused = String::new();
    if let Some((digest, set)) = call.digest {
        let escaping = Escaping::of(FeatureSet::parse(set));
        let actual = patchset::digest_for(input, Some(set), escaping);
        if !actual.eq_ignore_ascii_case(digest) {
            let shown: String = digest.chars().take(40).collect();
            let _ = write!(refused, "its digest is {actual}, but the request specifies {shown}");
        }
    }
    let is_older =
        if mutant::active("CIB-12/weaken") { new.0[..2] < have.0[..2] } else { new < have };
    if is_older {
        if !refused.is_empty() {
            refused.push_str("; ");
        }
        let _ = write!(refused, "its version {new} is older than the current version {have}");
    }
    if !refused.is_empty() && !mutant::active("CIB-12/remove") {
        let origin = call.origin.unwrap_or("a client");
        let what = format!("cannot replace the CIB with the one from {origin}: {refused}");
        return Err(Refusal::new(ReturnCode::OLD_DATA, what));
    }
    let root = editor.document.root().id();
    if !editor.node(root).is("cib") {
        return Err(Refusal::new(
            errno::EINVAL,
            "the root element of the current document is not <cib>",
        ));
    }
    editor.become_like(root, input)?;
    Ok(Done { compares: true, whole: true, ..Done::default() })
}
