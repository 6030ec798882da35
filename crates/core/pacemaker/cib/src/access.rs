//! Applies the ACLs to a request: filters what it reads, and authorizes what it changes.

use std::collections::BTreeSet;

use crate::acl::Acl;
use ha_xml::{Changes, Document, NodeId, NodeRef};
use sansio::mutant;

use crate::call::{Call, CallOptions, Operation};
use crate::editor::has_values;
use crate::outcome::{Refusal, errno};

/// [CIB-10] The view that a restricted user's request is evaluated on, or `None` for an
/// unrestricted user. Searches and replies use only this view, so that no XPath or section can
/// reveal hidden data.
pub(crate) fn user_view(document: &Document, call: &Call<'_>) -> Result<Option<Document>, Refusal> {
    let Some(acl) = acl_for(document, call) else { return Ok(None) };
    if mutant::active("CIB-10/remove") {
        return Ok(None);
    }
    if mutant::active("CIB-10/weaken") && call.has(CallOptions::XPATH) {
        return Ok(None);
    }
    match acl.readable_view(document) {
        Some(readable) => Ok(Some(readable)),
        None => Err(denied(format!(
            "ACLs do not allow user {} to read any part of the CIB",
            acl.user()
        ))),
    }
}

/// [CIB-10] Returns the view in which a restricted user's change searches for its target, if the
/// request selects that target by attribute values. A search of the whole document would reveal
/// hidden values through the difference between "not found", success and "refused". Returns `None`
/// for any other request, which searches the whole document because element names and IDs are not
/// secret.
pub(crate) fn search_view(
    document: &Document,
    call: &Call<'_>,
) -> Result<Option<Document>, Refusal> {
    let selects_by_attributes = match call.operation {
        Operation::Modify | Operation::Replace | Operation::Delete
            if call.has(CallOptions::XPATH) =>
        {
            call.section.is_some_and(reads_attributes)
        }
        Operation::Delete => call.input.is_some_and(|input| {
            let all = std::iter::once(input).chain(input.elements());
            all.flat_map(NodeRef::attrs).any(|attr| attr.name != "id")
        }),
        _ => false,
    };
    if selects_by_attributes { user_view(document, call) } else { Ok(None) }
}

/// Whether an XPath may depend on more than element names and IDs. False positives are harmless.
fn reads_attributes(expression: &str) -> bool {
    let is_id = |text: &str| {
        let rest = text.trim_start().strip_prefix("id");
        rest.is_some_and(|rest| {
            !rest.starts_with(|c: char| c.is_alphanumeric() || "-._:".contains(c))
        })
    };
    expression.split('@').skip(1).any(|text| !is_id(text)) || expression.contains("attribute")
}

/// [CIB-11] Authorizes a change by its effect, using the permissions from before the change. The
/// form of the request does not matter.
pub(crate) fn authorize(
    change_log: &Changes,
    after: &Document,
    call: &Call<'_>,
) -> Result<(), Refusal> {
    let Some(acl) = acl_for(change_log.before(), call) else { return Ok(()) };
    let is_status = call.section == Some("status") && mutant::active("CIB-11/weaken");
    if is_status || mutant::active("CIB-11/remove") {
        return Ok(());
    }
    acl.check_changes(after, change_log).map_err(|reason| denied(reason.to_string()))
}

/// [CIB-13] Refuses a request that states the values of an element that the user may not read, even
/// if they are correct. Otherwise the user could test guesses, because a correct guess changes
/// nothing and would succeed.
///
/// `stated` lists the elements whose values the request stated without changing them, and is `None`
/// for an unrestricted user. Elements that were deleted and created again also count as stated, and
/// are found in `change_log`.
pub(crate) fn refuse_guesses(
    change_log: &Changes,
    after: &Document,
    stated: Option<Vec<NodeId>>,
    call: &Call<'_>,
) -> Result<(), Refusal> {
    let Some(mut stated) = stated.filter(|_| !mutant::active("CIB-13/remove")) else {
        return Ok(());
    };
    if !mutant::active("CIB-13/weaken") {
        stated.extend(recreated(change_log, after));
    }
    let Some(acl) = acl_for(change_log.before(), call).filter(|_| !stated.is_empty()) else {
        return Ok(());
    };
    match acl.can_read_all(change_log.before(), stated) {
        true => Ok(()),
        false => Err(denied(format!(
            "ACLs do not allow user {} to read an element that the request refers to",
            acl.user()
        ))),
    }
}

/// The elements with values that a change deleted and created again under the same parent,
/// including those among their descendants.
fn recreated(change_log: &Changes, after: &Document) -> Vec<NodeId> {
    let key = |node: NodeRef<'_>| {
        let parent = node.parent().map(|parent| parent.id().number());
        (parent, node.name().to_string(), node.xml_id().map(str::to_string))
    };
    let new: BTreeSet<_> = change_log.created(after).filter(|n| n.is_element()).map(key).collect();
    let old = change_log.deleted().filter(|node| node.is_element() && new.contains(&key(*node)));
    let subtrees = old.flat_map(|node| std::iter::once(node).chain(node.descendants()));
    subtrees.filter(|node| node.is_element() && has_values(*node)).map(NodeRef::id).collect()
}

pub(crate) fn is_restricted(document: &Document, call: &Call<'_>) -> bool {
    call.user.is_some_and(|user| crate::acl::is_required(document, user))
}

/// The part of a rejected document that may be returned to the user, under the ACLs from before the
/// change.
pub(crate) fn readable_part(
    change_log: &Changes,
    rejected: &Document,
    call: &Call<'_>,
) -> Option<Document> {
    match acl_for(change_log.before(), call) {
        Some(acl) => acl.readable_view(rejected),
        None => Some(rejected.snapshot()),
    }
}

/// The user's permissions in `document`, or `None` if ACLs do not apply.
fn acl_for(document: &Document, call: &Call<'_>) -> Option<Acl> {
    let user = call.user.filter(|user| crate::acl::is_required(document, user))?;
    Some(Acl::for_user(document, user, call.groups))
}

fn denied(reason: String) -> Refusal {
    Refusal::new(errno::EACCES, reason)
}
