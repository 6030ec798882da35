//! Recognizes updates of permanent promotion scores, which a failing disk must not block
//! [BASED-32].

use cib::{CallOptions, Operation};
use ha_xml::{Document, Form, NodeRef};

use crate::request::Request;

/// Whether a request has the form with which `crm_attribute` sets or deletes a permanent score.
/// It may still change something else, for example through the ID of another attribute.
pub(crate) fn is_update(request: &Request) -> bool {
    matches!(request.operation(), Some(Operation::Modify | Operation::Delete))
        && request.attr("cib_section") == Some("nodes")
        && !request.has(CallOptions::XPATH)
        && request.data().is_some_and(|data| is_score(data) || data.descendants().any(is_score))
}

/// Whether the nodes sections of two CIBs are equal apart from promotion scores.
pub(crate) fn is_only_difference(before: &Document, after: &Document) -> bool {
    nodes_without_scores(before).is_some_and(|nodes| Some(nodes) == nodes_without_scores(after))
}

fn nodes_without_scores(cib: &Document) -> Option<String> {
    let mut nodes = Document::from_node(cib.root().child("configuration")?.child("nodes")?);
    let ids: Vec<_> = nodes.root().descendants().map(NodeRef::id).collect();
    // In reverse order, a container is checked after its scores have been removed.
    for id in ids.into_iter().rev() {
        let element = nodes.node(id);
        let is_attribute = element.parent().is_some_and(|set| set.is("instance_attributes"));
        if (is_attribute && is_score(element)) || is_empty_container(element) {
            nodes.remove(id).ok()?;
        }
    }
    Some(nodes.to_text(Form::UNFORMATTED))
}

fn is_score(element: NodeRef<'_>) -> bool {
    element.is("nvpair") && element.attr("name").is_some_and(|name| name.starts_with("master-"))
}

/// A node's first score also creates its attribute set and, for a remote node, its entry.
fn is_empty_container(element: NodeRef<'_>) -> bool {
    let is_remote_node = element.is("node") && element.attr("type") == Some("remote");
    (element.is("instance_attributes") || is_remote_node)
        && element.first_child().is_none()
        && element.attrs().all(|attr| matches!(attr.name, "id" | "uname" | "type"))
}
