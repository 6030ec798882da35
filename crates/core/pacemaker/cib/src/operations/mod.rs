//! What each operation does to the document, before the version is counted
//! and the schema asked. A file for each.
//!
//! Behaviour: Pacemaker's lib/cib/cib_ops.c and lib/common/xml.c (2.1.5 and
//! 2.1.9), and what Debian's `cibadmin` 2.1.5 was observed to do.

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

use crate::call::{Call, CallOptions, Operation, Refusal, errno};
use crate::editor::Editor;
use crate::section;

pub(crate) use query::query;
pub(crate) use xpath::{budget, check_removal, removes};

/// What an operation did.
#[derive(Debug, Default)]
pub(crate) struct Done {
    /// What is answered.
    pub(crate) answer: Option<Document>,
    /// Whether it is compared with the document before what counts, as for
    /// operations that bring a whole new document: the changes on the way do
    /// not.
    pub(crate) compares: bool,
    /// Whether a whole new document came: the patchset is then what differs
    /// between both, by the rules of comparing.
    pub(crate) whole: bool,
}

/// Carries an operation out.
pub(crate) fn carry_out(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Done, Refusal> {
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
            let what = format!("operation {} is not supported as a CIB change", other.name());
            Err(Refusal::new(errno::EPROTONOSUPPORT, what))
        }
    }
}

/// The part of a whole CIB that the section names, where a request brings one.
fn input<'a>(call: &Call<'a>) -> Option<NodeRef<'a>> {
    let input = call.input?;
    let takes_part = call.operation != Operation::ApplyPatch && call.section.is_some();
    if !takes_part || !input.is("cib") || !is_expression_free(call) {
        return Some(input);
    }
    section::find_in(input, call.section)
}

fn is_expression_free(call: &Call<'_>) -> bool {
    !call.has(CallOptions::XPATH)
}

fn need_input<'a>(call: &Call<'a>) -> Result<NodeRef<'a>, Refusal> {
    call.input.ok_or_else(|| {
        let what =
            format!("{} requires XML input, but the request has none", call.operation.name());
        Refusal::new(errno::EINVAL, what)
    })
}

fn missing(call: &Call<'_>) -> Refusal {
    let section = call.section.unwrap_or("the CIB");
    let what = match call.input {
        Some(input) => format!("{} does not exist in {section}", named(input)),
        None => format!("{section} does not exist"),
    };
    Refusal::new(errno::ENXIO, what)
}

/// An element as it is called in messages.
fn named(node: NodeRef<'_>) -> String {
    match node.xml_id() {
        Some(id) => format!("<{} id=\"{id}\">", node.name()),
        None => format!("<{}>", node.name()),
    }
}
