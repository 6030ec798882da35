//! Resources and nodes by the names that people type.
//!
//! Source: `crm_mon` and `crm_resource` of Pacemaker 2.1.9 with names of clones,
//! instances, tags.

use pcmk_types::key::clone_strip;
use sched_model::{Cluster, RscFlags, RscIdx};
use status::{NameFilter, StatusFilter};

/// For which instances the name without their number stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BaseName {
    /// None.
    Nothing,
    /// Those that cannot be told apart.
    Anonymous,
    /// All.
    Every,
}

/// The first resource of this name, or that has it in its history.
pub(crate) fn find(cluster: &Cluster, name: &str, base: BaseName) -> Option<RscIdx> {
    cluster.top_level.iter().find_map(|rsc| find_in(cluster, *rsc, name, base))
}

fn find_in(cluster: &Cluster, rsc: RscIdx, name: &str, base: BaseName) -> Option<RscIdx> {
    let resource = &cluster[rsc];
    let by_base = match base {
        BaseName::Nothing => false,
        BaseName::Anonymous => !resource.is(RscFlags::UNIQUE),
        BaseName::Every => true,
    };
    let is = *resource.id == *name
        || resource.history_name.as_deref() == Some(name)
        || (by_base && clone_strip(&resource.id) == name);
    if is {
        return Some(rsc);
    }
    resource.children.iter().find_map(|child| find_in(cluster, *child, name, base))
}

/// What is shown where these were asked for: a node, a resource, or what has a tag.
pub(crate) fn only(cluster: &Cluster, node: Option<&str>, resource: Option<&str>) -> StatusFilter {
    let nodes = node.map_or(NameFilter::All, |name| {
        NameFilter::Only(match cluster.node_named(name) {
            Some(_) => vec![name.to_owned()],
            None => tagged_nodes(cluster, name),
        })
    });
    let resources = resource.map_or(NameFilter::All, |name| {
        NameFilter::Only(match find(cluster, name, BaseName::Every) {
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
    let resources = ids.filter_map(|id| find(cluster, id, BaseName::Every));
    resources.map(|rsc| cluster[rsc].display_id().to_owned()).collect()
}
