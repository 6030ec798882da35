//! Resolves the resource, node and tag names that a user gives.
//!
//! Source: `crm_mon` and `crm_resource` of Pacemaker 2.1.9, as observed with the names of clones,
//! instances and tags.

use pcmk_types::key::clone_strip;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};
use status::{NameFilter, StatusFilter};

/// When a name without an instance number, such as `web`, matches a clone instance, such as
/// `web:1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BaseNameMatch {
    Never,
    /// Only for an instance of an anonymous clone.
    Anonymous,
    Always,
}

/// Finds the first resource that has this name as its ID or as the name in its history.
pub(crate) fn find(cluster: &Cluster, name: &str, base: BaseNameMatch) -> Option<RscIdx> {
    cluster.top_level.iter().find_map(|rsc| find_in(cluster, *rsc, name, base))
}

fn find_in(cluster: &Cluster, rsc: RscIdx, name: &str, base: BaseNameMatch) -> Option<RscIdx> {
    let resource = &cluster[rsc];
    let by_base = match base {
        BaseNameMatch::Never => false,
        BaseNameMatch::Anonymous => !resource.is(RscFlags::UNIQUE),
        BaseNameMatch::Always => true,
    };
    let is_match = *resource.id == *name
        || resource.history_name.as_deref() == Some(name)
        || (by_base && clone_strip(&resource.id) == name);
    if is_match {
        return Some(rsc);
    }
    resource.children.iter().find_map(|child| find_in(cluster, *child, name, base))
}

/// The status filter for `--node` and `--resource`. A name that is not a node's or resource's is
/// taken for a tag.
pub(crate) fn status_filter(
    cluster: &Cluster,
    node: Option<&str>,
    resource: Option<&str>,
) -> StatusFilter {
    let nodes = node.map_or(NameFilter::All, |name| {
        NameFilter::Only(match cluster.node_named(name) {
            Some(_) => vec![name.to_owned()],
            None => tagged_nodes(cluster, name),
        })
    });
    let resources = resource.map_or(NameFilter::All, |name| {
        NameFilter::Only(match find(cluster, name, BaseNameMatch::Always) {
            Some(rsc) if name.contains(':') => vec![cluster[rsc].id.to_string()],
            Some(rsc) => vec![cluster[rsc].display_id().to_owned()],
            None => tagged_resources(cluster, name),
        })
    });
    StatusFilter { nodes, resources }
}

fn tagged_nodes(cluster: &Cluster, tag: &str) -> Vec<String> {
    let ids = cluster.tags.get(tag).into_iter().flatten();
    let nodes = ids.filter_map(|id| cluster.find_node(id, None));
    nodes.map(|node| cluster[node].name.to_string()).collect()
}

fn tagged_resources(cluster: &Cluster, tag: &str) -> Vec<String> {
    let ids = cluster.tags.get(tag).into_iter().flatten();
    let resources = ids.filter_map(|id| find(cluster, id, BaseNameMatch::Always));
    resources.map(|rsc| cluster[rsc].display_id().to_owned()).collect()
}

/// The node of each promoted instance, or the host of each promoted replica. Returns `None` if the
/// resource is not promotable.
pub(crate) fn promoted_nodes(cluster: &Cluster, rsc: RscIdx) -> Option<Vec<Option<NodeIdx>>> {
    let clone = cluster.bundled_resource(rsc).unwrap_or(rsc);
    let instances = cluster[clone].children.iter().copied();
    let promoted = instances.filter(|instance| cluster.state(*instance, true) == Role::Promoted);
    let nodes = promoted.map(|instance| match cluster.current_node(instance) {
        Some(node) if clone != rsc => cluster.current_node(cluster.current_guest_container(node)?),
        node => node,
    });
    cluster[clone].is(RscFlags::PROMOTABLE).then(|| nodes.collect())
}
