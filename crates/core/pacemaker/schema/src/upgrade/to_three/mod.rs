//! From 2.10 to 3.0: names that changed, options that moved or went.
//!
//! Every decision looks at the document as it was, so that the order in which
//! parts are written does not matter. Where Pacemaker's own step loses
//! something, so does this one: the two must agree on the result, since nodes
//! of both may upgrade the same document.

mod operations;
mod options;
mod resources;
mod table;

use ha_xml::{Document, EditError, NodeId, NodeRef};

use table::Rule;

pub(super) fn upgrade(document: &mut Document, notes: &mut Vec<String>) -> Result<(), EditError> {
    let old = document.snapshot();
    let mut work = Work { document, notes };
    for node in old.root().descendants().filter(|node| node.is_element()) {
        match node.name() {
            "cluster_property_set" => options::of_set(&mut work, node)?,
            "node" => of_node(&mut work, node)?,
            "rsc_colocation" => of_colocation(&mut work, node)?,
            "primitive" | "template" => resources::of_resource(&mut work, node)?,
            "configuration" => options::of_defaults(&mut work, node)?,
            _ => {}
        }
    }
    Ok(())
}

/// The document that is written, and what is said about it.
struct Work<'d> {
    document: &'d mut Document,
    notes: &'d mut Vec<String>,
}

impl Work<'_> {
    fn note(&mut self, what: impl Into<String>) {
        self.notes.push(what.into());
    }

    /// Gives a pair the name, and the value, that a rule says.
    fn rename(&mut self, pair: NodeId, rule: &Rule, name: &str) -> Result<(), EditError> {
        self.document.set_attr(pair, "name", name)?;
        if let Some(value) = rule.new_value {
            self.document.set_attr(pair, "value", value)?;
        }
        Ok(())
    }

    /// Takes comments out of a set: what is rebuilt from its pairs has none.
    fn drop_comments(&mut self, set: NodeRef<'_>) -> Result<(), EditError> {
        let comments = set.children().filter(|child| child.kind() == ha_xml::Kind::Comment);
        for comment in comments {
            self.document.remove(comment.id())?;
        }
        Ok(())
    }
}

fn of_node(work: &mut Work<'_>, node: NodeRef<'_>) -> Result<(), EditError> {
    if node.attr("type") == Some("normal") {
        work.document.set_attr(node.id(), "type", "member")?;
        let name = node.attr("uname").unwrap_or_default();
        work.note(format!("node {name}: changing type from normal to member"));
    }
    Ok(())
}

fn of_colocation(work: &mut Work<'_>, node: NodeRef<'_>) -> Result<(), EditError> {
    for name in ["score-attribute", "score-attribute-mangle"] {
        if work.document.remove_attr(node.id(), name) {
            let id = node.xml_id().unwrap_or_default();
            work.note(format!("colocation {id}: dropping {name}, which never had an effect"));
        }
    }
    Ok(())
}

/// Pairs in a set, in order.
fn pairs<'d>(set: NodeRef<'d>) -> impl Iterator<Item = NodeRef<'d>> {
    set.elements().filter(|child| child.is("nvpair"))
}

fn name_of(pair: NodeRef<'_>) -> &str {
    pair.attr("name").unwrap_or_default()
}

fn has_rule(set: NodeRef<'_>) -> bool {
    set.child("rule").is_some()
}

/// Whether one of a resource's own sets without a rule has a pair of a name.
fn resource_has(resource: NodeRef<'_>, name: &str) -> bool {
    let sets = resource.elements().filter(|set| set.is("meta_attributes") && !has_rule(*set));
    sets.into_iter().any(|set| pairs(set).any(|pair| name_of(pair) == name))
}
