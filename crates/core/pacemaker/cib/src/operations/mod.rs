//! The edits that each operation makes. The caller then increments the version and validates the
//! result.
//!
//! Sources: `lib/cib/cib_ops.c` and `lib/common/xml.c` of Pacemaker 2.1.5 and 2.1.9, and the
//! observed behaviour of Debian's `cibadmin` 2.1.5.

mod create;
mod delete;
mod find;
mod merge;
mod modify;
mod patch;
mod query;
mod replace;
mod whole;
mod xpath;

use ha_xml::{Document, NodeRef};

use crate::call::{Call, CallOptions, Operation};
use crate::editor::Editor;
use crate::outcome::{Refusal, errno};
use crate::section;

pub(crate) use query::query;
pub(crate) use xpath::{budget, check_removal, removes};

/// How to evaluate the edits of an operation that succeeded.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    /// The XML for the reply.
    pub(crate) answer: Option<Document>,
    /// Whether the version follows from comparing the old and new documents, instead of from the
    /// individual edits.
    pub(crate) compares_documents: bool,
    /// Whether the operation supplied a whole new document. The patchset is then computed by
    /// comparing the documents, instead of from the change log.
    pub(crate) is_whole_document: bool,
}

/// Applies an operation's edits to the document.
pub(crate) fn apply(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    let mut call = *call;
    call.input = input(&call);
    let call = &call;
    if call.has(CallOptions::XPATH)
        && matches!(call.operation, Operation::Modify | Operation::Replace | Operation::Delete)
    {
        return xpath::change(editor, call);
    }
    match call.operation {
        Operation::Create => create::create(editor, call),
        Operation::Modify => modify::modify(editor, call),
        Operation::Replace => replace::replace(editor, call),
        Operation::Delete => delete::delete(editor, call),
        Operation::Erase => whole::erase(editor, call),
        Operation::Upgrade => whole::upgrade(editor, call),
        Operation::Bump => whole::bump(editor),
        Operation::ApplyPatch => patch::apply(editor, call),
        Operation::AbsoluteDelete => {
            Err(Refusal::new(errno::EINVAL, "cib_delete_alt is not supported"))
        }
        other => {
            let reason = format!("operation {} is not supported as a CIB change", other.name());
            Err(Refusal::new(errno::EPROTONOSUPPORT, reason))
        }
    }
}

/// The request's input. If that is a whole CIB and the request names a section, only that section
/// is used.
fn input<'a>(call: &Call<'a>) -> Option<NodeRef<'a>> {
    let input = call.input?;
    let selects_section = call.operation != Operation::ApplyPatch && call.section.is_some();
    if !selects_section || !input.is("cib") || call.has(CallOptions::XPATH) {
        return Some(input);
    }
    section::find_in(input, call.section)
}

fn require_input<'a>(call: &Call<'a>) -> Result<NodeRef<'a>, Refusal> {
    call.input.ok_or_else(|| {
        let reason =
            format!("{} requires XML input, but the request has none", call.operation.name());
        Refusal::new(errno::EINVAL, reason)
    })
}

fn not_found(call: &Call<'_>) -> Refusal {
    let section = call.section.unwrap_or("the CIB");
    let reason = match call.input {
        Some(input) => format!("{} does not exist in {section}", describe(input)),
        None => format!("{section} does not exist"),
    };
    Refusal::new(errno::ENXIO, reason)
}

/// Names an element in a message, such as `<node id="1">`.
fn describe(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("<{} id=\"{id}\">", node.name()),
        None => format!("<{}>", node.name()),
    }
}
