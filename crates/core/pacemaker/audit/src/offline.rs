//! Completes a CIB file to what a started cluster would have.

use ha_xml::Document;

use crate::CorosyncFacts;

const ONLINE: [(&str, &str); 4] =
    [("in_ccm", "true"), ("crmd", "online"), ("join", "member"), ("expected", "member")];

pub(crate) fn completed(cib: &Document, conf: Option<&CorosyncFacts>) -> Document {
    with_status(conf.and_then(|conf| with_nodes(cib, conf)).as_ref().unwrap_or(cib))
}

/// The DC adds each node of Corosync's node list.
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

/// A CIB without a status, such as cib.xml, is checked as if all its cluster nodes had just joined.
fn with_status(cib: &Document) -> Document {
    let started = || {
        let (mut copy, root) = (cib.snapshot(), cib.root());
        let status = match root.child("status") {
            Some(status) if status.child("node_state").is_some() => return None,
            Some(status) => status.id(),
            None => copy.add_element(root.id(), "status").ok()?,
        };
        copy.set_attr(root.id(), "have-quorum", "1").ok()?;
        for node in root
            .child("configuration")?
            .child("nodes")?
            .elements()
            .filter(|it| it.attr("type") != Some("remote"))
        {
            let state = copy.add_element(status, "node_state").ok()?;
            for (name, value) in
                [("id", node.xml_id()?), ("uname", node.attr("uname")?)].into_iter().chain(ONLINE)
            {
                copy.set_attr(state, name, value).ok()?;
            }
        }
        Some(copy)
    };
    started().unwrap_or_else(|| cib.snapshot())
}
