//! The cluster's status as `crm_mon` reports it.

use ha_xml::{Document, NodeRef};

use super::fixture::DatabaseLab;

/// All lists of nodes are sorted.
#[derive(Debug)]
pub(crate) struct ClusterStatus {
    pub(crate) dc: Option<u32>,
    pub(crate) online: Vec<u32>,
    pub(crate) promoted: Vec<u32>,
    pub(super) unpromoted: Vec<u32>,
    /// The nodes that run the floating address.
    pub(super) address: Vec<u32>,
    pub(crate) failures: Vec<FailedAction>,
}

#[derive(Debug)]
pub(crate) struct FailedAction {
    pub(crate) summary: String,
    pub(crate) exit_reason: String,
}

impl ClusterStatus {
    pub(crate) fn query(lab: &DatabaseLab, node: u32) -> Result<Self, String> {
        let xml = lab.run(node, "crm_mon --output-as=xml")?;
        let document = Document::parse(xml.as_bytes()).unwrap();
        let root = document.root();
        let elements = |name| root.descendants().filter(move |element| element.is(name));
        let running = |id, role| {
            let instances = elements("resource")
                .filter(|rsc| rsc.attr("id") == Some(id) && rsc.attr("role") == Some(role));
            node_numbers(instances.flat_map(NodeRef::children))
        };
        Ok(ClusterStatus {
            dc: node_numbers(elements("current_dc")).pop(),
            online: node_numbers(elements("node").filter(|n| n.attr("online") == Some("true"))),
            promoted: running("db", "Promoted"),
            unpromoted: running("db", "Unpromoted"),
            address: running("address", "Started"),
            failures: elements("failure").map(FailedAction::from_xml).collect(),
        })
    }
}

impl FailedAction {
    fn from_xml(failure: NodeRef<'_>) -> Self {
        let attr = |name| failure.attr(name).unwrap_or_default();
        FailedAction {
            summary: format!("{} on {}: {}", attr("op_key"), attr("node"), attr("exitstatus")),
            exit_reason: attr("exitreason").to_owned(),
        }
    }
}

fn node_numbers<'a>(elements: impl Iterator<Item = NodeRef<'a>>) -> Vec<u32> {
    let number = |element: NodeRef<'a>| element.attr("name")?.strip_prefix('n')?.parse().ok();
    let mut numbers: Vec<u32> = elements.filter_map(number).collect();
    numbers.sort_unstable();
    numbers
}
