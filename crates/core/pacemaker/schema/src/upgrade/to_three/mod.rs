//! The transformation from schema 2.10 to 3.0, which renames, moves and drops legacy options.
//!
//! Every decision is based on a snapshot of the original document, so the order of the edits does
//! not matter. Where Pacemaker's transformation loses a setting, this one does too, because nodes
//! of both implementations may upgrade the same CIB and must agree.

mod operations;
mod options;
mod resources;
mod table;

use ha_xml::{Document, EditError, NodeId, NodeRef};

use table::Migration;

pub(super) fn upgrade(document: &mut Document, notes: &mut Vec<String>) -> Result<(), EditError> {
    let old = document.snapshot();
    let mut transform = Transform { document, notes };
    for node in old.root().descendants().filter(|node| node.is_element()) {
        match node.name() {
            "cluster_property_set" => options::convert_set(&mut transform, node)?,
            "node" => convert_node(&mut transform, node)?,
            "rsc_colocation" => convert_colocation(&mut transform, node)?,
            "primitive" | "template" => resources::convert_resource(&mut transform, node)?,
            "configuration" => options::fill_defaults(&mut transform, node)?,
            _ => {}
        }
    }
    Ok(())
}

/// The document that is being edited, and the log messages about the edits.
struct Transform<'d> {
    document: &'d mut Document,
    notes: &'d mut Vec<String>,
}

impl Transform<'_> {
    fn note(&mut self, message: impl Into<String>) {
        self.notes.push(message.into());
    }

    /// Renames an nvpair, and replaces its value if the migration has a new one.
    fn rename(&mut self, pair: NodeId, migration: &Migration, name: &str) -> Result<(), EditError> {
        self.document.set_attr(pair, "name", name)?;
        if let Some(value) = migration.new_value {
            self.document.set_attr(pair, "value", value)?;
        }
        Ok(())
    }

    /// Removes a set's comments. Pacemaker rebuilds the set from its pairs, which loses them.
    fn drop_comments(&mut self, set: NodeRef<'_>) -> Result<(), EditError> {
        let comments = set.children().filter(|child| child.kind() == ha_xml::Kind::Comment);
        for comment in comments {
            self.document.remove(comment.id())?;
        }
        Ok(())
    }
}

fn convert_node(transform: &mut Transform<'_>, node: NodeRef<'_>) -> Result<(), EditError> {
    if node.attr("type") == Some("normal") {
        transform.document.set_attr(node.id(), "type", "member")?;
        let name = node.attr("uname").unwrap_or_default();
        transform.note(format!("node {name}: changing type from normal to member"));
    }
    Ok(())
}

fn convert_colocation(transform: &mut Transform<'_>, node: NodeRef<'_>) -> Result<(), EditError> {
    for name in ["score-attribute", "score-attribute-mangle"] {
        if transform.document.remove_attr(node.id(), name) {
            let id = node.xml_id().unwrap_or_default();
            transform.note(format!("colocation {id}: dropping {name}, which never had an effect"));
        }
    }
    Ok(())
}

/// The nvpairs of a set, in order.
fn pairs<'d>(set: NodeRef<'d>) -> impl Iterator<Item = NodeRef<'d>> {
    set.elements().filter(|child| child.is("nvpair"))
}

fn name_of(pair: NodeRef<'_>) -> &str {
    pair.attr("name").unwrap_or_default()
}

fn has_rule(set: NodeRef<'_>) -> bool {
    set.child("rule").is_some()
}

/// Whether the resource sets this meta-attribute in a set without a rule.
fn resource_has(resource: NodeRef<'_>, name: &str) -> bool {
    let sets = resource.elements().filter(|set| set.is("meta_attributes") && !has_rule(*set));
    sets.into_iter().any(|set| pairs(set).any(|pair| name_of(pair) == name))
}
