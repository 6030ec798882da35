//! Turns a change into a journal record, and replays a record at startup.
//!
//! A record holds a patchset if that reproduces the change exactly, and otherwise the whole CIB.

use ha_xml::patchset::{self, PatchError, Version};
use ha_xml::{Document, EditError, Form, NodeRef, ParseError};

use crate::journal::{Payload, Record};
use crate::text;

/// A configuration change that has been executed.
#[derive(Clone, Debug)]
pub struct Change {
    /// A snapshot of the CIB before the change.
    pub before: Document,
    pub after: Document,
    /// The patchset from `before` to `after`, if there is one.
    pub patch: Option<Document>,
}

/// The journal record for the change with this number.
pub(crate) fn record(change: &Change, number: u64) -> Record {
    let before = Version::of(change.before.root());
    let after = Version::of(change.after.root());
    let patch = change.patch.as_ref().filter(|patch| is_exact(patch, change, before, after));
    let payload = match patch {
        Some(patch) => Payload::Patch(stored_patch(patch, &change.after)),
        None => Payload::Whole(text::whole_text(&change.after)),
    };
    Record { number, before, after, payload }
}

/// [STO-11] Whether applying the patchset to the stored CIB, which has no status section, is
/// certain to reproduce the change.
fn is_exact(patch: &Document, change: &Change, before: Version, after: Version) -> bool {
    let root = patch.root();
    let versions = patchset::versions(root).ok();
    let has_matching_versions = root.attr("format") == Some("2")
        && versions.is_some_and(|versions| versions.source == before && versions.target == after)
        && before < after;
    has_matching_versions
        && root.elements().filter(|change| change.name() == "change").all(|entry| {
            is_status_entry(entry) || (is_unambiguous(entry, change) && !rearranges_sections(entry))
        })
}

/// Whether a patchset entry's path identifies one node. Applying a patchset picks the first of
/// several matching siblings, which may be the wrong one.
fn is_unambiguous(entry: NodeRef<'_>, change: &Change) -> bool {
    let Some(steps) = entry.attr("path").and_then(parse_path) else { return false };
    is_unique_path(&steps, &change.before) && is_unique_path(&steps, &change.after)
}

/// One step of a path in a patchset: an element's name, and its ID if it has one.
type Step<'a> = (&'a str, Option<&'a str>);

/// Splits the path of an element into steps. Returns `None` for any other path, such as a
/// comment's.
fn parse_path(path: &str) -> Option<Vec<Step<'_>>> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        rest = rest.strip_prefix('/')?;
        let (name, tail) = rest.split_at(rest.find(['/', '[']).unwrap_or(rest.len()));
        if name.is_empty() || name == "comment" {
            return None;
        }
        let quoted = tail.strip_prefix("[@id='").and_then(|id| id.split_once("']"));
        rest = quoted.map_or(tail, |(_, rest)| rest);
        steps.push((name, quoted.map(|(id, _)| id)));
    }
    Some(steps)
}

/// Whether no step of a path matches several nodes. A path that matches nothing is fine: its
/// element exists only on the other side of the change.
fn is_unique_path(steps: &[Step<'_>], cib: &Document) -> bool {
    let Some((_, below)) = steps.split_first() else { return false };
    let mut parent = cib.root();
    for step in below {
        let mut found = matching_children(cib, parent, *step);
        let first = found.next();
        if found.next().is_some() {
            return false;
        }
        match first {
            Some(node) => parent = node,
            None => return true,
        }
    }
    true
}

/// The children of `parent` that match a step.
fn matching_children<'a>(
    cib: &'a Document,
    parent: NodeRef<'a>,
    (name, id): Step<'a>,
) -> Box<dyn Iterator<Item = NodeRef<'a>> + 'a> {
    match id {
        Some(id) if cib.has_id_index() => Box::new(cib.by_id(id).filter(move |node| {
            node.is(name)
                && node.parent().is_some_and(|node_parent| node_parent.id() == parent.id())
        })),
        _ => Box::new(
            parent
                .elements()
                .filter(move |node| node.is(name) && id.is_none_or(|id| node.xml_id() == Some(id))),
        ),
    }
}

/// Whether an entry creates, moves or deletes a child of the root. Its effect depends on the
/// position of the status section, which is not stored.
fn rearranges_sections(entry: NodeRef<'_>) -> bool {
    let parts = entry.attr("path").map_or(0, |path| path.matches('/').count());
    match entry.attr("operation") {
        Some("modify") => false,
        Some("create") => parts < 2,
        _ => parts < 3,
    }
}

fn is_status_entry(entry: NodeRef<'_>) -> bool {
    let path = entry.attr("path").unwrap_or_default();
    let below = path.strip_prefix("/cib/status");
    below.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '[']))
}

/// The patchset as the journal stores it. It has no changes to the status section [STO-10], and no
/// digest, because that would cover the status. It has all attributes of the `cib` element, because
/// patchsets omit the stamps.
fn stored_patch(patch: &Document, after: &Document) -> String {
    let mut stored = patch.snapshot();
    stored.commit();
    let status: Vec<_> =
        stored.root().elements().filter(|entry| is_status_entry(*entry)).map(NodeRef::id).collect();
    for entry in status {
        stored.remove(entry).expect("a child of the patchset");
    }
    let root = stored.root().id();
    stored.remove_attr(root, "digest");
    set_root_attributes(&mut stored, after.root()).expect("names and values of a document");
    stored.root().to_text(Form::UNFORMATTED)
}

/// Makes the patchset set all attributes of the `cib` element to those of `cib`.
fn set_root_attributes(patch: &mut Document, cib: NodeRef<'_>) -> Result<(), EditError> {
    let modifies_root = |entry: &NodeRef<'_>| {
        entry.attr("operation") == Some("modify") && entry.attr("path") == Some("/cib")
    };
    let existing = patch.root().elements().filter(modifies_root).last();
    let existing = existing.and_then(|entry| entry.child("change-result")?.elements().next());
    let result = match existing.map(NodeRef::id) {
        Some(result) => result,
        None => {
            let entry = patch.add_element(patch.root().id(), "change")?;
            patch.set_attr(entry, "operation", "modify")?;
            patch.set_attr(entry, "path", "/cib")?;
            let result = patch.add_element(entry, "change-result")?;
            patch.add_element(result, cib.name())?
        }
    };
    patch.replace_attrs(result, cib.attrs().map(|attr| (attr.name, attr.value)))?;
    Ok(())
}

/// Why a journal record cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReplayError {
    #[error("a record applies to version {expected}, but the CIB has version {actual}")]
    WrongVersion { expected: Version, actual: Version },
    #[error(transparent)]
    Malformed(#[from] ParseError),
    #[error(transparent)]
    Patch(#[from] PatchError),
}

/// Applies a record to the CIB that precedes it. After an error, the CIB is unchanged.
pub(crate) fn replay(cib: &mut Document, record: &Record) -> Result<(), ReplayError> {
    let Version([admin_epoch, epoch, _]) = Version::of(cib.root());
    if [admin_epoch, epoch] != record.before.0[..2] {
        let actual = Version::of(cib.root());
        return Err(ReplayError::WrongVersion { expected: record.before, actual });
    }
    match &record.payload {
        Payload::Patch(text) => {
            let patch = Document::parse(text.as_bytes())?;
            let before = cib.snapshot();
            // Status updates have incremented `num_updates` since the previous record, and they are
            // not stored.
            text::set(cib, "num_updates", &record.before.0[2].to_string());
            let check = patchset::ApplyChecks { version: true, digest: None };
            if let Err(error) = patchset::apply(cib, patch.root(), check) {
                *cib = before;
                return Err(error.into());
            }
        }
        Payload::Whole(text) => {
            let mut whole = Document::parse(text.as_bytes())?;
            text::prepare_for_use(&mut whole, false);
            *cib = whole;
        }
    }
    text::set(cib, "num_updates", "0");
    Ok(())
}
