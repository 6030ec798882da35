//! Queries on groups, clones and bundles, and on their members and instances.

use pcmk_types::Task;
use sched_model::node_table::Entry;
use sched_model::resource::{Replica, Variant};
use sched_model::{Cluster, Kind, NodeIdx, Role, RscFlags, RscIdx, Whence};

use super::nodes::preferred_nodes;

/// The task of a member that corresponds to a task of its group or clone. A primitive has no
/// completion events, so the action itself takes their place.
pub(crate) fn atomic_task(task: &Task, primitive: bool) -> Task {
    match task {
        Task::Stopped if primitive => Task::Stop,
        Task::Running if primitive => Task::Start,
        Task::Promoted if primitive => Task::Promote,
        Task::Demoted if primitive => Task::Demote,
        Task::Stop
        | Task::Stopped
        | Task::Start
        | Task::Running
        | Task::Promote
        | Task::Promoted
        | Task::Demote
        | Task::Demoted
        | Task::Notify
        | Task::Notified
        | Task::Monitor
        | Task::DoShutdown
        | Task::Stonith => task.clone(),
        _ => Task::NoAction,
    }
}

/// The number of an instance, from its id.
pub(crate) fn instance_number(id: &str) -> i64 {
    let at = id.rfind(':').or_else(|| id.rfind('-'));
    at.map_or(0, |at| pcmk_types::number::integer(&id[at + 1..]).unwrap_or(0))
}

/// A resource and those that contain it, from the inside out.
pub(crate) fn lineage(cluster: &Cluster, rsc: RscIdx) -> impl Iterator<Item = RscIdx> {
    std::iter::successors(Some(rsc), move |rsc| cluster[*rsc].parent)
}

pub(crate) fn primitives(cluster: &Cluster) -> Vec<RscIdx> {
    let (mut open, mut found) = (cluster.top.clone(), Vec::new());
    while let Some(rsc) = open.pop() {
        open.extend(&cluster[rsc].children);
        found.extend(cluster[rsc].children.is_empty().then_some(rsc));
    }
    found
}

/// The replicas of a bundle.
pub(crate) fn replicas(cluster: &Cluster, bundle: RscIdx) -> Vec<Replica> {
    cluster[bundle].as_bundle().map(|bundle| bundle.replicas.clone()).unwrap_or_default()
}

/// What stands for instances: of a bundle, its containers.
pub(crate) fn instances_of(cluster: &Cluster, rsc: RscIdx) -> Vec<RscIdx> {
    match cluster[rsc].as_bundle() {
        Some(bundle) => bundle.replicas.iter().map(|replica| replica.container).collect(),
        None => cluster[rsc].children.clone(),
    }
}

/// Whether a resource is a clone or a bundle.
pub(crate) fn has_instances(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].kind() >= Kind::Clone
}

/// How many instances of a resource may be on a node.
pub(crate) fn max_per_node(cluster: &Cluster, rsc: RscIdx) -> i32 {
    match &cluster[rsc].variant {
        Variant::Primitive | Variant::Group(_) => 1,
        Variant::Clone(clone) => clone.node_max,
        Variant::Bundle(bundle) => bundle.per_host,
    }
}

/// Whether a group's members run on one node.
pub(crate) fn is_colocated_group(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].as_group().is_some_and(|group| group.colocated)
}

pub(crate) fn is_fully_managed(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].is(RscFlags::MANAGED)
        && cluster[rsc].children.iter().all(|child| is_fully_managed(cluster, *child))
}

/// Sorts a clone's instances by their numbers.
pub(crate) fn sort_instances_by_number(cluster: &mut Cluster, clone: RscIdx) {
    let instances = &cluster[clone].children;
    let numbered = instances.iter().map(|rsc| (instance_number(&cluster[*rsc].id), *rsc));
    let mut numbered: Vec<(i64, RscIdx)> = numbered.collect();
    numbered.sort_by_key(|(number, _)| *number);
    cluster[clone].children = numbered.into_iter().map(|(_, rsc)| rsc).collect();
}

/// The entry that a node has for what an instance belongs to.
pub(crate) fn top_entry(cluster: &Cluster, instance: RscIdx, node: NodeIdx) -> Option<&Entry> {
    let top = cluster[instance].parent.unwrap_or(instance);
    cluster[top].allowed.get(node)
}

/// The instance that another resource's instance is paired with.
pub(crate) fn compatible_instance(
    cluster: &Cluster,
    match_rsc: RscIdx,
    rsc: RscIdx,
    role: Role,
    current: bool,
) -> Option<RscIdx> {
    let instances = instances_of(cluster, rsc);
    let on = |node: NodeIdx| {
        let mut instances = instances.iter().copied();
        instances.find(|instance| instance_matches(cluster, *instance, node, role, current))
    };
    let whence = if current { Whence::Current } else { Whence::Assigned };
    if let Some(node) = cluster.location(match_rsc, whence) {
        return on(node);
    }
    let nodes = preferred_nodes(cluster, &cluster[match_rsc].allowed, None);
    nodes.into_iter().find_map(on)
}

pub(crate) fn instance_matches(
    cluster: &Cluster,
    instance: RscIdx,
    node: NodeIdx,
    role: Role,
    current: bool,
) -> bool {
    node_in_role(cluster, instance, role, current) == Some(node)
}

/// The node of an instance, if the instance has this role and is not blocked.
pub(crate) fn node_in_role(
    cluster: &Cluster,
    instance: RscIdx,
    role: Role,
    current: bool,
) -> Option<NodeIdx> {
    let has_role = role == Role::Unknown || role == cluster.state(instance, current);
    if !has_role || cluster.any_has(instance, RscFlags::BLOCKED) {
        return None;
    }
    cluster.location(instance, if current { Whence::Current } else { Whence::Assigned })
}
