//! The empty `lrm_resource` elements that stand for the outstanding probes of a remote node.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::NodeState;
use ha_xml::NodeRef;

/// The resources without entries on each of these nodes, if the configuration limits probes.
/// Otherwise the scheduler probes them all sooner or later.
pub(crate) fn find(
    cib: NodeRef<'_>,
    remotes: &[NodeState<'_>],
) -> BTreeMap<String, BTreeSet<String>> {
    let of_node = |node: &NodeState<'_>| {
        let empty = node.histories().filter(|history| history.entries().next().is_none());
        let ids: BTreeSet<String> = empty.map(|history| history.id().to_owned()).collect();
        Some((node.id().to_owned(), ids)).filter(|(_, ids)| !ids.is_empty())
    };
    let found: BTreeMap<_, _> =
        remotes.iter().filter(|node| node.is_member()).filter_map(of_node).collect();
    if !found.is_empty() && limits_probes(cib) { found } else { BTreeMap::new() }
}

/// Whether any setting in the configuration may exempt a resource from probes on some node.
pub(crate) fn limits_probes(cib: NodeRef<'_>) -> bool {
    let mut configuration = cib.child("configuration").into_iter().flat_map(NodeRef::descendants);
    configuration.any(|element| {
        element.attr("resource-discovery").is_some_and(|value| value != "always")
            || matches!(
                element.attr("name"),
                Some("enable-startup-probes" | "resource-discovery-enabled")
            )
    })
}
