//! Adds to a CIB file the nodes and the status that a newly started cluster would have.

use std::collections::BTreeSet;

use ha_xml::{Document, NodeId, NodeRef};

use crate::facts::CorosyncFacts;

const ONLINE: [(&str, &str); 4] =
    [("in_ccm", "true"), ("crmd", "online"), ("join", "member"), ("expected", "member")];

/// Returns the CIB with the nodes of corosync.conf added, and with a status if it has none.
pub(crate) fn completed(cib: &Document, conf: Option<&CorosyncFacts>) -> Document {
    let with_all_nodes =
        conf.and_then(|conf| with_nodes(cib, conf)).unwrap_or_else(|| cib.snapshot());
    as_started(&with_all_nodes).unwrap_or(with_all_nodes)
}

pub(crate) fn has_status(cib: &Document) -> bool {
    cib.root().child("status").is_some_and(|status| status.child("node_state").is_some())
}

/// Removes the constraints that need a ticket, or a node attribute that an agent would set, such as
/// `pingd`. Returns the rest of the CIB and the IDs of the removed constraints, or `None` if there
/// are no such constraints.
pub(crate) fn without_runtime_constraints(cib: &Document) -> Option<(Document, Vec<&str>)> {
    let permanent = permanent_attributes(cib);
    let is_unknown = |it: NodeRef<'_>| {
        let name = it.attr("attribute").filter(|_| it.is("expression"));
        name.is_some_and(|name| !name.starts_with('#') && !permanent.contains(name))
    };
    let (mut rest, mut ids) = (cib.snapshot(), Vec::new());
    for constraint in cib.root().child("configuration")?.child("constraints")?.elements() {
        if constraint.is("rsc_ticket") || constraint.descendants().any(is_unknown) {
            rest.remove(constraint.id()).ok()?;
            ids.extend(constraint.xml_id());
        }
    }
    (!ids.is_empty()).then_some((rest, ids))
}

/// Returns the CIB with a `node` entry for each node of Corosync's node list, as the DC would add.
fn with_nodes(cib: &Document, conf: &CorosyncFacts) -> Option<Document> {
    let (mut copy, nodes) = (cib.snapshot(), cib.root().child("configuration")?.child("nodes")?);
    for entry in conf.nodes() {
        let field = |name: &str| conf.settings.get(&format!("{entry}.{name}"));
        let (id, name) = (field("nodeid")?, field("name").or(field("ring0_addr"))?);
        if !nodes
            .elements()
            .any(|node| node.xml_id() == Some(id) || node.attr("uname") == Some(name))
        {
            let node = copy.add_element(nodes.id(), "node").ok()?;
            copy.replace_attrs(node, [("id", id.as_str()), ("uname", name)].into_iter()).ok()?;
        }
    }
    Some(copy)
}

/// Adds a status to a CIB that has none, such as cib.xml, as if all its cluster nodes had just
/// joined and could promote every clone. Returns `None` for a CIB that has a status.
pub fn as_started(cib: &Document) -> Option<Document> {
    let (mut copy, root) = (cib.snapshot(), cib.root());
    let status = match root.child("status") {
        _ if has_status(cib) => return None,
        Some(status) => status.id(),
        None => copy.add_element(root.id(), "status").ok()?,
    };
    copy.set_attr(root.id(), "have-quorum", "1").ok()?;
    let scores = promotion_attributes(cib);
    let nodes = root.child("configuration")?.child("nodes")?.elements();
    for node in nodes.filter(|it| it.attr("type") != Some("remote")) {
        let (id, name) = (node.xml_id()?, node.attr("uname")?);
        let attrs = [&[("id", id), ("uname", name)][..], &ONLINE].concat();
        let state = add(&mut copy, status, "node_state", &attrs)?;
        let sets = add(&mut copy, state, "transient_attributes", &[("id", id)])?;
        let set = add(&mut copy, sets, "instance_attributes", &[("id", &format!("status-{id}"))])?;
        for score in &scores {
            let pair = format!("assumed-{id}-{score}");
            add(&mut copy, set, "nvpair", &[("id", &pair), ("name", score), ("value", "1")])?;
        }
    }
    Some(copy)
}

/// The names of the promotion scores that agents would set. Only promotable clones read them.
fn promotion_attributes(cib: &Document) -> Vec<String> {
    let permanent = permanent_attributes(cib);
    let resources = cib.root().child("configuration").and_then(|it| it.child("resources"));
    let clones = resources
        .into_iter()
        .flat_map(NodeRef::elements)
        .filter(|it| ["clone", "master", "bundle"].contains(&it.name()));
    let primitives = clones.flat_map(NodeRef::descendants).filter(|it| it.is("primitive"));
    let names = primitives.filter_map(|it| Some(format!("master-{}", it.xml_id()?)));
    names.filter(|name| !permanent.contains(name.as_str())).collect()
}

fn permanent_attributes(cib: &Document) -> BTreeSet<&str> {
    let nodes = cib.root().child("configuration").and_then(|it| it.child("nodes"));
    nodes.into_iter().flat_map(NodeRef::descendants).filter_map(|it| it.attr("name")).collect()
}

fn add(cib: &mut Document, parent: NodeId, name: &str, attrs: &[(&str, &str)]) -> Option<NodeId> {
    let element = cib.add_element(parent, name).ok()?;
    cib.replace_attrs(element, attrs.iter().copied()).ok()?;
    Some(element)
}
