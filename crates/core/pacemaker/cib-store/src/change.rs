//! A change on its way into the journal: as a patch where that says exactly
//! what was done, else as the whole CIB.

use ha_xml::patchset::{self, Version};
use ha_xml::{Document, EditError, Form, NodeRef};

use crate::journal::{Record, What};
use crate::text;

/// A change of the configuration that has been carried out.
#[derive(Clone, Debug)]
pub struct Change {
    /// The CIB before it; a snapshot, which costs nothing.
    pub before: Document,
    /// The CIB after it.
    pub after: Document,
    /// The patchset from the one to the other, where there is one.
    pub patch: Option<Document>,
}

/// What of a change the journal gets, under a number.
pub(crate) fn record(change: &Change, number: u64) -> Record {
    let before = Version::of(change.before.root());
    let after = Version::of(change.after.root());
    let patch = change.patch.as_ref().filter(|patch| says_exactly(patch, change, before, after));
    let what = match patch {
        Some(patch) => What::Patch(stored_patch(patch, &change.after)),
        None => What::Whole(text::whole_text(&change.after)),
    };
    Record { number, before, after, what }
}

/// Whether the patch, carried out on the CIB without its status, makes what
/// this change has made [STO-11].
fn says_exactly(patch: &Document, change: &Change, before: Version, after: Version) -> bool {
    let root = patch.root();
    let versions = patchset::versions(root).ok();
    let fits = root.attr("format") == Some("2")
        && versions.is_some_and(|of| of.source == before && of.target == after)
        && before < after;
    fits && root.elements().filter(|change| change.name() == "change").all(|step| {
        is_about_status(step) || (is_unambiguous(step, change) && !moves_sections(step))
    })
}

/// The format of patchsets takes the first of several siblings that look alike.
fn is_unambiguous(step: NodeRef<'_>, change: &Change) -> bool {
    let Some(steps) = step.attr("path").and_then(steps) else { return false };
    is_the_only_one(&steps, &change.before) && is_the_only_one(&steps, &change.after)
}

/// A step of a patchset's path: the element's name and its id, where it has one.
type Step<'a> = (&'a str, Option<&'a str>);

/// The steps of a path that leads to an element; none for any other path.
fn steps(path: &str) -> Option<Vec<Step<'_>>> {
    let mut steps = Vec::new();
    let mut rest = path;
    while !rest.is_empty() {
        rest = rest.strip_prefix('/')?;
        let (name, behind) = rest.split_at(rest.find(['/', '[']).unwrap_or(rest.len()));
        if name.is_empty() || name == "comment" {
            return None;
        }
        let quoted = behind.strip_prefix("[@id='").and_then(|id| id.split_once("']"));
        rest = quoted.map_or(behind, |(_, rest)| rest);
        steps.push((name, quoted.map(|(id, _)| id)));
    }
    Some(steps)
}

/// Whether no step of a path could mean another node as well. A path that ends
/// before its last step is as good: it was there on the other side of the change.
fn is_the_only_one(steps: &[Step<'_>], cib: &Document) -> bool {
    let Some((_, below)) = steps.split_first() else { return false };
    let mut parent = cib.root();
    for step in below {
        let mut found = children(cib, parent, *step);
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

/// What a step from `parent` can mean.
fn children<'a>(
    cib: &'a Document,
    parent: NodeRef<'a>,
    (name, id): Step<'a>,
) -> Box<dyn Iterator<Item = NodeRef<'a>> + 'a> {
    match id {
        Some(id) if cib.has_id_index() => Box::new(cib.by_id(id).filter(move |node| {
            node.is(name) && node.parent().is_some_and(|of| of.id() == parent.id())
        })),
        _ => Box::new(
            parent
                .elements()
                .filter(move |node| node.is(name) && id.is_none_or(|id| node.xml_id() == Some(id))),
        ),
    }
}

/// Creating, moving and deleting what stands directly in the CIB depends on
/// where its status stands.
fn moves_sections(step: NodeRef<'_>) -> bool {
    let parts = step.attr("path").map_or(0, |path| path.matches('/').count());
    match step.attr("operation") {
        Some("modify") => false,
        Some("create") => parts < 2,
        _ => parts < 3,
    }
}

fn is_about_status(step: NodeRef<'_>) -> bool {
    let path = step.attr("path").unwrap_or_default();
    let below = path.strip_prefix("/cib/status");
    below.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '[']))
}

/// The patch without what is about status [STO-10], and without its digest,
/// which covers status; but with all attributes of the CIB's element, of which
/// patchsets leave out who changed it when.
fn stored_patch(patch: &Document, after: &Document) -> String {
    let mut stored = patch.snapshot();
    stored.commit();
    let status: Vec<_> =
        stored.root().elements().filter(|step| is_about_status(*step)).map(NodeRef::id).collect();
    for step in status {
        stored.remove(step).expect("a child of the patchset");
    }
    let root = stored.root().id();
    stored.remove_attr(root, "digest");
    tell_head(&mut stored, after.root()).expect("names and values of a document");
    stored.root().to_text(Form::UNFORMATTED)
}

/// Makes the attributes of the CIB's element those that it has.
fn tell_head(patch: &mut Document, cib: NodeRef<'_>) -> Result<(), EditError> {
    let is_about_head = |step: &NodeRef<'_>| {
        step.attr("operation") == Some("modify") && step.attr("path") == Some("/cib")
    };
    let told = patch.root().elements().filter(is_about_head).last();
    let told = told.and_then(|step| step.child("change-result")?.elements().next());
    let result = match told.map(NodeRef::id) {
        Some(result) => result,
        None => {
            let step = patch.add_element(patch.root().id(), "change")?;
            patch.set_attr(step, "operation", "modify")?;
            patch.set_attr(step, "path", "/cib")?;
            let result = patch.add_element(step, "change-result")?;
            patch.add_element(result, cib.name())?
        }
    };
    patch.replace_attrs(result, cib.attrs().map(|attr| (attr.name, attr.value)))?;
    Ok(())
}

/// Why a journal's record cannot be carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DoesNotFit(pub(crate) String);

/// Carries a record out on the CIB that stands before it.
pub(crate) fn replay(cib: &mut Document, record: &Record) -> Result<(), DoesNotFit> {
    let Version([admin_epoch, epoch, _]) = Version::of(cib.root());
    if [admin_epoch, epoch] != record.before.0[..2] {
        let have = Version::of(cib.root());
        return Err(DoesNotFit(format!(
            "a record applies to version {}, but the CIB has version {have}",
            record.before
        )));
    }
    match &record.what {
        What::Patch(text) => {
            let patch = parse(text)?;
            let before = cib.snapshot();
            // Status changes have counted meanwhile, and are not kept.
            text::set(cib, "num_updates", &record.before.0[2].to_string());
            let check = patchset::Check { version: true, digest: None };
            if let Err(error) = patchset::apply(cib, patch.root(), check) {
                *cib = before;
                return Err(DoesNotFit(error.to_string()));
            }
        }
        What::Whole(text) => {
            let mut whole = parse(text)?;
            text::take_up(&mut whole, false);
            *cib = whole;
        }
    }
    text::set(cib, "num_updates", "0");
    Ok(())
}

fn parse(text: &str) -> Result<Document, DoesNotFit> {
    Document::parse(text.as_bytes()).map_err(|error| DoesNotFit(error.to_string()))
}
