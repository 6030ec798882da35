//! `cib_replace`: replaces the whole CIB, or the first element in the section that has the input's
//! name and ID.

use std::fmt::Write as _;

use ha_xml::{EditError, Escaping, NodeId, NodeRef, patchset};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ReturnCode;
use sansio::mutant;

use super::{Applied, find, not_found, require_input};
use crate::call::Call;
use crate::editor::{Editor, is_configuration};
use crate::outcome::{Refusal, errno};
use crate::section;
use crate::version::full_version;

pub(super) fn replace(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let input = require_input(call)?;
    if input.is("cib") {
        return replace_all(editor, call, input);
    }
    let lenient = editor.feature_set.edits_leniently();
    let names_input = |section: &&str| {
        section.eq_ignore_ascii_case("all")
            || input.is(section)
            || (lenient && input.name().eq_ignore_ascii_case(section))
    };
    let section = call.section.filter(|section| !names_input(section));
    let Some(top) = section::find(editor.document, section).map(NodeRef::id) else {
        let code = if lenient { errno::ENXIO } else { errno::EINVAL };
        return Err(Refusal { code, ..not_found(call) });
    };
    let is_target = |node: NodeRef<'_>| {
        let ids = input.xml_id().is_none_or(|id| node.xml_id() == Some(id));
        let names =
            node.is(input.name()) || (lenient && node.name().eq_ignore_ascii_case(input.name()));
        ids && names
    };
    let found = find::first(editor.node(top), false, is_target).map(NodeRef::id);
    let found = found.ok_or_else(|| not_found(call))?;
    if editor.node(found).is(input.name()) {
        replace_one(editor, found, input)?;
    } else {
        // The names differ in case, and an element cannot be renamed in place.
        let parent = editor.node(found).parent().expect("below the section").id();
        editor.remove(found)?;
        editor.add_copy(parent, input)?;
    }
    Ok(Applied::default())
}

/// Replaces one element. The effect on the version depends on the Pacemaker release:
/// - Up to 2.1.7, it is incremented only if something differs and the input has the element's ID.
/// - In 2.1.8, it is always incremented, but the epoch is raised only if something differs.
/// - From 2.1.9 on, a replacement always counts as a change of its section.
fn replace_one(editor: &mut Editor<'_>, node: NodeId, input: NodeRef<'_>) -> Result<(), EditError> {
    let has_same_id = editor.node(node).xml_id() == input.xml_id();
    let before = (editor.dirty, editor.raises_epoch);
    editor.make_equal(node, input)?;
    if editor.feature_set.edits_leniently() {
        if !has_same_id {
            (editor.dirty, editor.raises_epoch) = before;
        }
        return Ok(());
    }
    editor.dirty = true;
    let keeps_epoch =
        input.is("configuration") && editor.feature_set.keeps_epoch_of_equal_configuration();
    if editor.feature_set.counts_copies() && !keeps_epoch {
        editor.raises_epoch |= is_configuration(editor.node(node));
    }
    Ok(())
}

/// [CIB-12] Replaces the whole CIB. The new version must not be lower than the current one, and the
/// input must match the request's digest if there is one.
fn replace_all(
    editor: &mut Editor<'_>,
    call: &Call<'_>,
    input: NodeRef<'_>,
) -> Result<Applied, Refusal> {
    let (current, new) = (full_version(editor.document.root()), full_version(input));
    let mut problems = String::new();
    if let Some((digest, digest_feature_set)) = call.digest {
        let escaping = Escaping::of(FeatureSet::parse(digest_feature_set));
        let actual = patchset::digest_for(input, Some(digest_feature_set), escaping);
        if !actual.eq_ignore_ascii_case(digest) {
            let truncated: String = digest.chars().take(40).collect();
            let _ =
                write!(problems, "its digest is {actual}, but the request specifies {truncated}");
        }
    }
    let is_older =
        if mutant::active("CIB-12/weaken") { new.0[..2] < current.0[..2] } else { new < current };
    if is_older {
        if !problems.is_empty() {
            problems.push_str("; ");
        }
        let _ = write!(problems, "its version {new} is older than the current version {current}");
    }
    if !problems.is_empty() && !mutant::active("CIB-12/remove") {
        let origin = call.origin.unwrap_or("a client");
        let reason = format!("cannot replace the CIB with the one from {origin}: {problems}");
        return Err(Refusal::new(ReturnCode::OLD_DATA, reason));
    }
    let root = editor.document.root().id();
    if !editor.node(root).is("cib") {
        return Err(Refusal::new(
            errno::EINVAL,
            "the root element of the current document is not <cib>",
        ));
    }
    editor.make_equal(root, input)?;
    Ok(Applied { compares_documents: true, is_whole_document: true, ..Applied::default() })
}
