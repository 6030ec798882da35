//! Which node a name means.

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;

use crate::attributes::{ENXIO, search};
use crate::cib_source::CibSource;

/// A node of the CIB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    /// Its id there.
    pub(crate) id: String,
    /// Its name as the CIB spells it.
    pub(crate) name: Option<String>,
    /// It is one of Pacemaker Remote.
    pub(crate) is_remote: bool,
}

/// The node of a name, in whatever case: one of the section of nodes, a remote
/// one or a guest among the resources, or one that only the status has.
///
/// # Errors
/// [`ENXIO`] when there is none.
pub(crate) fn named(cib: &mut CibSource, name: &str) -> Result<Node, ReturnCode> {
    let found = search(cib, &places(name)).map_err(|_| ENXIO)?;
    let root = found.root();
    let is_list = root.name().eq_ignore_ascii_case("xpath-query");
    let node = if is_list { root.first_child().ok_or(ENXIO)? } else { root };
    read(node).ok_or(ENXIO)
}

/// An XPath predicate that compares an attribute with a node name, ignoring case.
pub(crate) fn name_predicate(attribute: &str, name: &str) -> String {
    let upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    let (lower, name) = (upper.to_ascii_lowercase(), name.to_ascii_lowercase());
    format!("[translate(@{attribute},'{upper}','{lower}')='{name}']")
}

fn places(name: &str) -> String {
    let lower = |attribute: &str| name_predicate(attribute, name);
    let resources = "/cib/configuration/resources/primitive";
    let remote = "[@class='ocf'][@provider='pacemaker'][@type='remote']";
    [
        format!("/cib/configuration/nodes/node{}", lower("uname")),
        format!("{resources}{remote}{}", lower("id")),
        format!("{resources}/meta_attributes/nvpair[@name='remote-node']{}", lower("value")),
        format!("/cib/status/node_state[@remote_node='true']{}", lower("id")),
    ]
    .join("|")
}

fn read(found: NodeRef<'_>) -> Option<Node> {
    let attr = |name: &str| found.attr(name).map(str::to_owned);
    let is_remote_type = || attr("type").is_some_and(|kind| kind.eq_ignore_ascii_case("remote"));
    let (id, is_remote) = match found.name() {
        "node" if is_remote_type() => (attr("uname"), true),
        "node" => (attr("id"), false),
        "primitive" => (attr("id"), true),
        "nvpair" => (attr("value"), true),
        "node_state" => (attr("uname"), true),
        _ => return None,
    };
    let name = if is_remote { id.clone() } else { attr("uname") };
    Some(Node { id: id?, name, is_remote })
}

/// Whether a name is one of the two aliases of the local node.
pub(crate) fn means_local(name: &str) -> bool {
    name.eq_ignore_ascii_case("auto") || name.eq_ignore_ascii_case("localhost")
}

/// The node that a resource agent runs for, from what the cluster gave it in the
/// environment, when the node is left open (`auto`, `localhost`, or not said).
pub(crate) fn of_environment(given: Option<&str>) -> Option<String> {
    if !given.is_none_or(means_local) {
        return None;
    }
    let var = |name: &str| std::env::var(name).ok();
    // Agents have them with the prefix, as 2.1.9 reads them; 2.1.5 reads them without.
    let meta = |name: &str| var(&format!("OCF_RESKEY_{name}")).or_else(|| var(name));
    let host = meta("CRM_meta_physical_host");
    let wants_host = meta("CRM_meta_container_attribute_target")
        .is_some_and(|target| target.eq_ignore_ascii_case("host"));
    let named =
        if wants_host && host.is_some() { host } else { var("OCF_RESKEY_CRM_meta_on_node") };
    named.or_else(|| given.map(str::to_owned))
}
