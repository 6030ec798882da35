//! [STATUS-14] Unmanaged members of groups, clones and bundles that were last seen on an offline
//! node.

use pcmk_types::key::clone_strip;
use pcmk_types::{Task, ocf};
use sched_model::definition::ResourceKind;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};

/// Records each group, clone and bundle as running on the offline nodes where one of its
/// unmanaged members was last seen, as Pacemaker 3.0.1 does (e1e330d6db).
///
/// Call this only on a model that is about to be displayed. The scheduler must keep the model of
/// 2.1.9, so that its decisions agree with those of an upstream DC.
pub fn include_offline_members(cluster: &mut Cluster) {
    for (node, name, role) in ignored_activity(cluster) {
        if let Some(rsc) = idle_member(cluster, &cluster.top_level, &name) {
            cluster[rsc].role = role;
            cluster[rsc].running_on.push(node);
            cluster[node].running.push(rsc);
        }
    }
    for rsc in cluster.top_level.clone() {
        offline_nodes(cluster, rsc);
    }
}

/// The resources that were last seen active on offline nodes whose history the model ignores,
/// which it does when fencing is disabled.
fn ignored_activity(cluster: &Cluster) -> Vec<(NodeIdx, String, Role)> {
    let histories = &cluster.histories;
    let mut active = Vec::new();
    for state in &histories.states {
        let Some(node) = state.id.as_deref().and_then(|id| cluster.find_node(id, None)) else {
            continue;
        };
        if cluster[node].online || cluster[node].unpacked || cluster[node].is_remote() {
            continue;
        }
        for history in &state.resources {
            let Some(name) = history.id.as_deref() else { continue };
            let Some(last) = histories.sorted(history.entries()).pop() else { continue };
            let role = match (histories[last].task.as_ref(), histories[last].rc) {
                (Some(Task::Stop | Task::MigrateTo), _) => continue,
                (Some(Task::Promote), Some(0)) | (_, Some(ocf::PROMOTED)) => Role::Promoted,
                (_, Some(0)) => Role::Started,
                _ => continue,
            };
            active.push((node, name.to_owned(), role));
        }
    }
    active
}

/// The first unmanaged member with this name, or instance of it, that is not active anywhere.
fn idle_member(cluster: &Cluster, among: &[RscIdx], name: &str) -> Option<RscIdx> {
    among.iter().find_map(|rsc| {
        let resource = &cluster[*rsc];
        if resource.kind() != ResourceKind::Primitive {
            return idle_member(cluster, &resource.children, name);
        }
        let is_named = &*resource.id == name || clone_strip(&resource.id) == name;
        let is_idle = !resource.is(RscFlags::MANAGED) && resource.running_on.is_empty();
        (is_named && is_idle && resource.parent.is_some()).then_some(*rsc)
    })
}

/// Updates a resource and its members, and returns the offline nodes found among them.
fn offline_nodes(cluster: &mut Cluster, rsc: RscIdx) -> Vec<NodeIdx> {
    let resource = &cluster[rsc];
    if resource.kind() == ResourceKind::Primitive {
        let is_unmanaged = !resource.is(RscFlags::MANAGED);
        let nodes = resource.running_on.iter().copied();
        return nodes.filter(|node| is_unmanaged && !cluster[*node].online).collect();
    }
    let children = resource.children.clone();
    let nodes: Vec<NodeIdx> =
        children.into_iter().flat_map(|child| offline_nodes(cluster, child)).collect();
    for node in &nodes {
        if !cluster[rsc].running_on.contains(node) {
            cluster[rsc].running_on.push(*node);
        }
    }
    nodes
}
