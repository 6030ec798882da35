//! What of a change a user may be told.

use ha_xml::Document;
use ha_xml::patchset::{AttrOrder, diff};

use crate::acl::rules::Acl;

/// What a user is told of a change.
#[derive(Debug)]
pub enum ReadablePatch {
    /// The change as it is: nothing of either document is hidden from him.
    Whole,
    /// What turns his view of the document before into his view of the one
    /// after. It has no digest.
    Part(Document),
    /// Nothing: he sees nothing before or after, or no difference.
    Nothing,
}

/// The patchset of a change for a user, from the documents before and after
/// with his permissions in each; without permissions he is not restricted.
///
/// It costs two views of the documents and their comparison where anything is
/// hidden from him.
pub fn readable_patch(
    before: (&Document, Option<&Acl>),
    after: (&Document, Option<&Acl>),
) -> ReadablePatch {
    let view = |(doc, acl): (&Document, Option<&Acl>)| match acl {
        Some(acl) => acl.readable(doc),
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
