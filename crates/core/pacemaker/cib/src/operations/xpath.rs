//! Evaluates a request's XPath, and modifies, replaces or deletes its matches.

use std::cell::Cell;
use std::fmt::Display;

use ha_xml::xpath::{DEFAULT_STEP_BUDGET, Evaluation, Value, XPath, XPathError, XPathNode};
use ha_xml::{Document, NodeId, NodeRef};

use super::Applied;
use super::merge::{Merge, update_first};
use crate::call::{Call, CallOptions, Operation};
use crate::editor::Editor;
use crate::outcome::{Refusal, errno};

/// The evaluation steps that a privileged user's budget gains for each node of the CIB. They allow
/// about a thousand passes over the CIB.
const STEPS_PER_NODE: u64 = 1024;

/// The steps that one expression may take. Evaluation blocks the daemon, so only
/// privileged users get a budget that grows with the CIB.
pub(crate) fn budget(document: &Document, call: &Call<'_>) -> u64 {
    match call.user.is_none_or(crate::acl::is_privileged) {
        true => DEFAULT_STEP_BUDGET + STEPS_PER_NODE * document.count() as u64,
        false => DEFAULT_STEP_BUDGET,
    }
}

/// The elements that the request's XPath selects. As in Pacemaker 2.1, selecting an attribute, text
/// or comment selects the element that has it.
pub(super) fn select<'a>(
    document: &'a Document,
    call: &Call<'_>,
) -> Result<Vec<NodeRef<'a>>, Refusal> {
    let found = matches(document, call)?;
    Ok(found.into_iter().filter_map(|found| element_of(document, found)).collect())
}

/// [CIB-14] Refuses a deletion or replacement that would remove something other than what its XPath
/// selects.
pub(crate) fn check_removal(document: &Document, call: &Call<'_>) -> Result<(), Refusal> {
    let parsed = XPath::parse(call.section.unwrap_or(""));
    if parsed.is_ok_and(|xpath| xpath.selects_only_elements()) {
        return Ok(());
    }
    require_elements(&matches(document, call)?, call)
}

/// Whether the request deletes or replaces what an expression selects.
pub(crate) fn removes(call: &Call<'_>) -> bool {
    call.has(CallOptions::XPATH) && matches!(call.operation, Operation::Delete | Operation::Replace)
}

/// Evaluates the request's XPath, and returns the nodes that it selects. An exceeded limit is
/// always an error. An invalid expression selects nothing, as in Pacemaker. In a deletion it is an
/// error, because deleting nothing would be reported as success.
fn matches<'a>(document: &'a Document, call: &Call<'_>) -> Result<Vec<XPathNode<'a>>, Refusal> {
    let Some(text) = call.section else { return Ok(Vec::new()) };
    let steps = call.budget.map_or_else(|| budget(document, call), Cell::get);
    let evaluation = Evaluation::new(document, steps);
    let value = XPath::parse(text).and_then(|xpath| evaluation.value(&xpath));
    if let Some(budget) = call.budget {
        budget.set(evaluation.steps_left());
    }
    let invalid = |reason: &dyn Display| match call.operation {
        Operation::Delete => Err(Refusal::new(errno::EINVAL, format!("invalid XPath: {reason}"))),
        _ => Ok(Vec::new()),
    };
    match value {
        Ok(Value::Nodes(found)) => Ok(found),
        Ok(_) => invalid(&"it selects a value, not elements"),
        Err(error @ XPathError::TooCostly) => {
            Err(Refusal::new(errno::ETIME, format!("{error}; the limit is {steps}")))
        }
        Err(error) if error.is_limit() => Err(Refusal::new(errno::EMSGSIZE, error.to_string())),
        Err(error) => invalid(&error),
    }
}

fn element_of<'a>(document: &'a Document, found: XPathNode<'a>) -> Option<NodeRef<'a>> {
    match found {
        XPathNode::Document => Some(document.root()),
        XPathNode::Attr(node, _) => Some(node),
        XPathNode::Node(node) if node.is_element() => Some(node),
        XPathNode::Node(node) => node.parent(),
    }
}

/// [CIB-14] Refuses to remove an element in place of its attribute, text or comment.
fn require_elements(found: &[XPathNode<'_>], call: &Call<'_>) -> Result<(), Refusal> {
    let affected = if call.has(CallOptions::MULTIPLE) { found.len() } else { 1 };
    for found in found.iter().take(affected) {
        let selection = match found {
            XPathNode::Attr(_, attr) => format!("the attribute {}", attr.name),
            XPathNode::Node(node) if !node.is_element() => "a comment or text".to_owned(),
            XPathNode::Node(_) | XPathNode::Document => continue,
        };
        let reason = format!(
            "the XPath selects {selection}, but only elements can be deleted or replaced; replace the \
             element that contains it instead"
        );
        return Err(Refusal::new(errno::EINVAL, reason));
    }
    Ok(())
}

pub(super) fn change(editor: &mut Editor<'_>, call: &Call<'_>) -> Result<Applied, Refusal> {
    // A view keeps the node IDs of its document, so its matches can be edited in the document.
    let document = editor.view.as_ref().unwrap_or(editor.document);
    let found = matches(document, call)?;
    if removes(call) && !call.admitted {
        require_elements(&found, call)?;
    }
    let elements = found.into_iter().filter_map(|found| element_of(document, found));
    let mut found: Vec<NodeId> = elements.map(NodeRef::id).collect();
    if found.is_empty() && call.operation != Operation::Delete {
        let reason = format!("no element matches XPath {}", call.section.unwrap_or(""));
        return Err(Refusal::new(errno::ENXIO, reason));
    }
    let multiple = call.has(CallOptions::MULTIPLE);
    if !multiple && call.operation != Operation::Modify {
        found.truncate(1);
    }
    match call.operation {
        Operation::Modify => update(editor, call, &found, multiple)?,
        Operation::Replace => replace(editor, call, &found)?,
        _ => remove_all(editor, &found)?,
    }
    Ok(Applied::default())
}

/// Merges the input into the first element with its name and ID at or below each match. Without
/// `multiple`, it stops at the first success. A match without such an element is an error, even if
/// a later one succeeds.
fn update(
    editor: &mut Editor<'_>,
    call: &Call<'_>,
    found: &[NodeId],
    multiple: bool,
) -> Result<(), Refusal> {
    let mut all_updated = true;
    for node in found {
        let updated = match call.input {
            Some(input) => update_first(editor, *node, input, Merge::for_call(call))?,
            None => false,
        };
        all_updated &= updated;
        if updated && !multiple {
            break;
        }
    }
    if all_updated {
        return Ok(());
    }
    let reason = format!(
        "an element selected by XPath {} does not match the input",
        call.section.unwrap_or("")
    );
    Err(Refusal::new(errno::ENXIO, reason))
}

/// Removes each match, and appends the input to its parent.
fn replace(editor: &mut Editor<'_>, call: &Call<'_>, found: &[NodeId]) -> Result<(), Refusal> {
    for node in outermost(editor, found) {
        let parent = editor.node(node).parent().map(NodeRef::id).ok_or_else(root_selected)?;
        remove_all(editor, &[node])?;
        if let Some(input) = call.input {
            editor.add_copy(parent, input)?;
        }
    }
    Ok(())
}

/// Removes nodes. The list may have duplicates, and descendants of other nodes in it.
pub(super) fn remove_all(editor: &mut Editor<'_>, nodes: &[NodeId]) -> Result<(), Refusal> {
    for node in outermost(editor, nodes) {
        if editor.node(node).parent().is_none() {
            return Err(root_selected());
        }
        editor.remove(node)?;
    }
    Ok(())
}

/// The nodes without duplicates, and without those that are descendants of others.
fn outermost(editor: &Editor<'_>, nodes: &[NodeId]) -> Vec<NodeId> {
    let all: std::collections::BTreeSet<NodeId> = nodes.iter().copied().collect();
    let mut seen = std::collections::BTreeSet::new();
    let is_inside = |node: NodeId| editor.node(node).ancestors().any(|n| all.contains(&n.id()));
    let mut remaining: Vec<NodeId> = nodes.to_vec();
    remaining.retain(|node| !is_inside(*node) && seen.insert(*node));
    remaining
}

fn root_selected() -> Refusal {
    Refusal::new(
        errno::EINVAL,
        "the XPath selects the whole CIB, which cannot be deleted or replaced this way",
    )
}
