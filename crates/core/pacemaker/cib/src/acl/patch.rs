//! Filters a change for a user who subscribes to notifications.

use ha_xml::Document;
use ha_xml::patchset::{AttrOrder, diff};

use crate::acl::permissions::Acl;

/// The part of a change that a user may be notified of.
#[derive(Debug)]
pub enum ReadablePatch {
    /// The original patchset, because nothing in either document is hidden from the user.
    Whole,
    /// The patchset from the user's old view to the user's new view. It has no digest.
    Part(Document),
    /// No notification: one of the views is empty, or they are equal.
    Nothing,
}

/// Computes a user's patchset from the documents before and after a change. Each document comes
/// with the user's permissions in it, or with `None` if ACLs do not apply there.
///
/// This builds both views, and compares them if anything is hidden.
pub fn readable_patch(
    before: (&Document, Option<&Acl>),
    after: (&Document, Option<&Acl>),
) -> ReadablePatch {
    let view = |(doc, acl): (&Document, Option<&Acl>)| match acl {
        Some(acl) => acl.readable_view(doc),
        None => Some(doc.snapshot()),
    };
    let (Some(old), Some(new)) = (view(before), view(after)) else { return ReadablePatch::Nothing };
    if old.count() == before.0.count() && new.count() == after.0.count() {
        let hidden = |view: &Document, doc: &Document| !view.same_as(doc);
        if !hidden(&old, before.0) && !hidden(&new, after.0) {
            return ReadablePatch::Whole;
        }
    }
    match diff(&old, &new, AttrOrder::Ignored) {
        Some(patch) => ReadablePatch::Part(patch),
        None => ReadablePatch::Nothing,
    }
}
