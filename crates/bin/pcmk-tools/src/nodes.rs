//! Resolves node names.

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;

use crate::cib_source::{CibSource, query_xpath};
use crate::errno::ENXIO;

/// A node that the CIB knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    /// The ID of its entries in the CIB. For a remote or guest node, this is its name.
    pub(crate) id: String,
    /// The name in the CIB's spelling, which may differ in case from the one that was looked up.
    pub(crate) name: Option<String>,
    /// Whether it is a remote or guest node.
    pub(crate) is_remote: bool,
}

/// Looks a node up by its name, ignoring case. The node may be in the `nodes` section, be defined
/// by a remote or guest resource, or be a remote node that only the status section has.
///
/// # Errors
/// `ENXIO` if there is no such node or the query fails.
pub(crate) fn find(cib: &mut CibSource, name: &str) -> Result<Node, ReturnCode> {
    let found = query_xpath(cib, &definitions_xpath(name)).map_err(|_| ENXIO)?;
    let root = found.root();
    let is_list = root.name().eq_ignore_ascii_case("xpath-query");
    let node = if is_list { root.first_child().ok_or(ENXIO)? } else { root };
    from_element(node).ok_or(ENXIO)
}

/// An XPath predicate that compares an attribute with a node name, ignoring case.
pub(crate) fn name_predicate(attribute: &str, name: &str) -> String {
    let upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    let (lower, name) = (upper.to_ascii_lowercase(), name.to_ascii_lowercase());
    format!("[translate(@{attribute},'{upper}','{lower}')='{name}']")
}

fn definitions_xpath(name: &str) -> String {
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

fn from_element(found: NodeRef<'_>) -> Option<Node> {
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
pub(crate) fn is_local_alias(name: &str) -> bool {
    name.eq_ignore_ascii_case("auto") || name.eq_ignore_ascii_case("localhost")
}

/// The node on whose behalf a resource agent is calling the tool, from the agent's environment.
///
/// Returns `None` if `requested` is a real node name. Otherwise it is absent or an alias of the
/// local node, and is returned unchanged outside an agent. With `container-attribute-target=host`,
/// the result is the host of the bundle's container.
pub(crate) fn from_agent_environment(requested: Option<&str>) -> Option<String> {
    if !requested.is_none_or(is_local_alias) {
        return None;
    }
    let var = |name: &str| std::env::var(name).ok();
    // Agents receive these variables with the prefix, and Pacemaker 2.1.9 reads them so. Pacemaker
    // 2.1.5 reads them without it.
    let meta = |name: &str| var(&format!("OCF_RESKEY_{name}")).or_else(|| var(name));
    let host = meta("CRM_meta_physical_host");
    let wants_host = meta("CRM_meta_container_attribute_target")
        .is_some_and(|target| target.eq_ignore_ascii_case("host"));
    let named =
        if wants_host && host.is_some() { host } else { var("OCF_RESKEY_CRM_meta_on_node") };
    named.or_else(|| requested.map(str::to_owned))
}
