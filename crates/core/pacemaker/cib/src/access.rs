//! What a user may see and do, by the access control lists of the CIB.

use std::collections::BTreeSet;

use crate::acl::Acl;
use ha_xml::{Changes, Document, NodeId, NodeRef};
use sansio::mutant;

use crate::call::{Call, CallOptions, Operation, Refusal, errno};
use crate::editor::has_values;

/// [CIB-10] What the asker sees of a document, where it is not all of it.
/// Everything that is searched or answered comes from there, so that no
/// expression and no section tells what is hidden.
pub(crate) fn view(document: &Document, call: &Call<'_>) -> Result<Option<Document>, Refusal> {
    let Some(acl) = restricted(document, call) else { return Ok(None) };
    if mutant::active("CIB-10/remove") {
        return Ok(None);
    }
    if mutant::active("CIB-10/weaken") && call.has(CallOptions::XPATH) {
        return Ok(None);
    }
    match acl.readable(document) {
        Some(view) => Ok(Some(view)),
        None => Err(denied(format!(
            "ACLs do not allow user {} to read any part of the CIB",
            acl.user()
        ))),
    }
}

/// [CIB-10] What a change of a restricted asker is searched in, where it asks
/// of attributes: whether something is found, changed or refused would tell
/// what they are. Names and ids are no secret.
pub(crate) fn search(document: &Document, call: &Call<'_>) -> Result<Option<Document>, Refusal> {
    let asks_of_attributes = match call.operation {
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
    if asks_of_attributes { view(document, call) } else { Ok(None) }
}

/// Whether an expression may depend on more than names and ids.
fn reads_attributes(expression: &str) -> bool {
    let is_id = |text: &str| {
        let behind = text.trim_start().strip_prefix("id");
        behind.is_some_and(|rest| {
            !rest.starts_with(|c: char| c.is_alphanumeric() || "-._:".contains(c))
        })
    };
    expression.split('@').skip(1).any(|text| !is_id(text)) || expression.contains("attribute")
}

/// [CIB-11] Whether what was done may be the asker's, by the permissions of the
/// document before: what was asked for does not matter, only what came of it.
pub(crate) fn permit(log: &Changes, after: &Document, call: &Call<'_>) -> Result<(), Refusal> {
    let Some(acl) = restricted(log.before(), call) else { return Ok(()) };
    let is_status = call.section == Some("status") && mutant::active("CIB-11/weaken");
    if is_status || mutant::active("CIB-11/remove") {
        return Ok(());
    }
    acl.judge(after, log).map_err(|why| denied(why.to_string()))
}

/// [CIB-13] What a restricted asker may not read he cannot guess: a request that
/// says what it is is refused, whether it says so rightly or not. `said` are the
/// elements of which it said what they were; what it took out and put in again is
/// seen in the log.
pub(crate) fn guess(
    log: &Changes,
    after: &Document,
    said: Option<Vec<NodeId>>,
    call: &Call<'_>,
) -> Result<(), Refusal> {
    let Some(mut said) = said.filter(|_| !mutant::active("CIB-13/remove")) else { return Ok(()) };
    if !mutant::active("CIB-13/weaken") {
        said.extend(put_again(log, after));
    }
    let Some(acl) = restricted(log.before(), call).filter(|_| !said.is_empty()) else {
        return Ok(());
    };
    match acl.reads(log.before(), said) {
        true => Ok(()),
        false => Err(denied(format!(
            "ACLs do not allow user {} to read an element that the request refers to",
            acl.user()
        ))),
    }
}

/// The elements with values that a change took out and put in again in the same
/// place, with what was in them.
fn put_again(log: &Changes, after: &Document) -> Vec<NodeId> {
    let place = |node: NodeRef<'_>| {
        let parent = node.parent().map(|parent| parent.id().number());
        (parent, node.name().to_string(), node.xml_id().map(str::to_string))
    };
    let new: BTreeSet<_> = log.created(after).filter(|n| n.is_element()).map(place).collect();
    let old = log.deleted().filter(|node| node.is_element() && new.contains(&place(*node)));
    let inside = old.flat_map(|node| std::iter::once(node).chain(node.descendants()));
    inside.filter(|node| node.is_element() && has_values(*node)).map(NodeRef::id).collect()
}

/// Whether the asker's rights are bounded.
pub(crate) fn is_restricted(document: &Document, call: &Call<'_>) -> bool {
    call.user.is_some_and(|user| crate::acl::needed(document, user))
}

/// The part of a refused document that the asker is shown.
pub(crate) fn shown(log: &Changes, refused: &Document, call: &Call<'_>) -> Option<Document> {
    match restricted(log.before(), call) {
        Some(acl) => acl.readable(refused),
        None => Some(refused.snapshot()),
    }
}

fn restricted(document: &Document, call: &Call<'_>) -> Option<Acl> {
    let user = call.user.filter(|user| crate::acl::needed(document, user))?;
    Some(Acl::of(document, user, call.groups))
}

fn denied(why: String) -> Refusal {
    Refusal::new(errno::EACCES, why)
}
