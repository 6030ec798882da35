//! The empty `lrm_resource` elements that stand for the outstanding probes of a remote node.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeRef;

use super::status::{is_member, resources_of};

/// The resources without entries on each of these nodes, if the configuration limits probes.
/// Otherwise the scheduler probes them all sooner or later.
pub(super) fn find(
    cib: NodeRef<'_>,
    remotes: &[NodeRef<'_>],
) -> BTreeMap<String, BTreeSet<String>> {
    let of_node = |state: &NodeRef<'_>| {
        let empty = resources_of(*state).filter(|resource| resource.elements().next().is_none());
        let ids: BTreeSet<String> = empty.filter_map(NodeRef::xml_id).map(str::to_owned).collect();
        Some((state.xml_id()?.to_owned(), ids)).filter(|(_, ids)| !ids.is_empty())
    };
    let found: BTreeMap<_, _> =
        remotes.iter().filter(|state| is_member(**state)).filter_map(of_node).collect();
    if !found.is_empty() && limits_probes(cib) { found } else { BTreeMap::new() }
}

fn limits_probes(cib: NodeRef<'_>) -> bool {
    let mut configuration = cib.child("configuration").into_iter().flat_map(NodeRef::descendants);
    configuration.any(|element| {
        element.attr("resource-discovery").is_some_and(|value| value != "always")
            || matches!(
                element.attr("name"),
                Some("enable-startup-probes" | "resource-discovery-enabled")
            )
    })
}
