//! Edits of an XML document that cannot fail.

use ha_xml::{Document, NodeId};

/// Appends a child element. `name` must be a valid XML name.
pub fn add(doc: &mut Document, parent: NodeId, name: &str, attributes: &[(&str, &str)]) -> NodeId {
    let node = doc.add_element(parent, name).unwrap_or(parent);
    for (name, value) in attributes {
        set(doc, node, name, value);
    }
    node
}

/// Sets an attribute. Values may come from peers and files, so characters that XML cannot hold
/// are dropped.
pub fn set(doc: &mut Document, node: NodeId, name: &str, value: &str) {
    if doc.set_attr(node, name, value).is_err() {
        let clean: String = value.chars().filter(|c| *c >= ' ' || "\t\n\r".contains(*c)).collect();
        let _ = doc.set_attr(node, name, &clean);
    }
}
