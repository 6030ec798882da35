//! Queries on groups, clones and bundles, and on their members and instances.

use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use sched_model::node_table::AllowedNode;
use sched_model::resource::{Replica, VariantData};
use sched_model::{Cluster, LocationKind, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::nodes::preferred_nodes;

/// The task of a member that corresponds to a task of its group or clone. A primitive has no
/// completion pseudo-actions, so for a primitive `running` maps to `start`, `stopped` to `stop`,
/// and so on.
pub(crate) fn member_task(task: &Task, primitive: bool) -> Task {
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

/// The number at the end of an instance's or a replica's ID.
pub(crate) fn instance_number(id: &str) -> i64 {
    let idx = id.rfind(':').or_else(|| id.rfind('-'));
    idx.map_or(0, |idx| pcmk_types::number::integer(&id[idx + 1..]).unwrap_or(0))
}

/// A resource and its ancestors, innermost first.
pub(crate) fn lineage(cluster: &Cluster, rsc: RscIdx) -> impl Iterator<Item = RscIdx> {
    std::iter::successors(Some(rsc), move |rsc| cluster[*rsc].parent)
}

/// All resources that have no children.
pub(crate) fn primitives(cluster: &Cluster) -> Vec<RscIdx> {
    let (mut worklist, mut found) = (cluster.top_level.clone(), Vec::new());
    while let Some(rsc) = worklist.pop() {
        worklist.extend(&cluster[rsc].children);
        found.extend(cluster[rsc].children.is_empty().then_some(rsc));
    }
    found
}

/// A copy of a bundle's replicas, so that the caller can change the cluster while it iterates.
pub(crate) fn replicas(cluster: &Cluster, bundle: RscIdx) -> Vec<Replica> {
    cluster[bundle].as_bundle().map(|bundle| bundle.replicas.clone()).unwrap_or_default()
}

/// The instances of a clone, or the containers of a bundle.
pub(crate) fn instances_of(cluster: &Cluster, rsc: RscIdx) -> Vec<RscIdx> {
    match cluster[rsc].as_bundle() {
        Some(bundle) => bundle.replicas.iter().map(|replica| replica.container).collect(),
        None => cluster[rsc].children.clone(),
    }
}

/// [SCHED-117] The resource whose instances provide a bundle's service: its clone if it has a primitive,
/// and otherwise `rsc` itself.
pub(crate) fn service_of(cluster: &Cluster, rsc: RscIdx) -> RscIdx {
    let is_bundle = cluster.verdict.is_planned && cluster[rsc].kind() == ResourceKind::Bundle;
    is_bundle.then(|| cluster.bundled_resource(rsc)).flatten().unwrap_or(rsc)
}

/// Whether a resource is a clone or a bundle.
pub(crate) fn has_instances(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].kind() >= ResourceKind::Clone
}

/// The maximum number of a resource's instances on one node.
pub(crate) fn max_per_node(cluster: &Cluster, rsc: RscIdx) -> i32 {
    match &cluster[rsc].variant {
        VariantData::Primitive | VariantData::Group(_) => 1,
        VariantData::Clone(clone) => clone.node_max,
        VariantData::Bundle(bundle) => bundle.per_host,
    }
}

/// Whether a resource is a group whose members must run on the same node.
pub(crate) fn is_colocated_group(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].as_group().is_some_and(|group| group.colocated)
}

/// Whether any resource is managed. Otherwise no node is fenced.
pub(crate) fn has_managed_resource(cluster: &Cluster) -> bool {
    cluster.top_level.iter().any(|rsc| cluster.any_has(*rsc, RscFlags::MANAGED))
}

pub(crate) fn is_fully_managed(cluster: &Cluster, rsc: RscIdx) -> bool {
    cluster[rsc].is(RscFlags::MANAGED)
        && cluster[rsc].children.iter().all(|child| is_fully_managed(cluster, *child))
}

pub(crate) fn sort_instances_by_number(cluster: &mut Cluster, clone: RscIdx) {
    let instances = &cluster[clone].children;
    let numbered = instances.iter().map(|rsc| (instance_number(&cluster[*rsc].id), *rsc));
    let mut numbered: Vec<(i64, RscIdx)> = numbered.collect();
    numbered.sort_by_key(|(number, _)| *number);
    cluster[clone].children = numbered.into_iter().map(|(_, rsc)| rsc).collect();
}

/// A node's entry in the allowed nodes of an instance's clone or bundle.
pub(crate) fn parent_entry(
    cluster: &Cluster,
    instance: RscIdx,
    node: NodeIdx,
) -> Option<&AllowedNode> {
    let top = cluster[instance].parent.unwrap_or(instance);
    cluster[top].allowed.get(node)
}

/// The instance of `rsc` that `match_rsc` is interleaved with: the one in this role on the same
/// node. If `match_rsc` has no node, its allowed nodes are tried in order of preference. `current`
/// selects the current nodes and roles instead of the assigned ones.
pub(crate) fn compatible_instance(
    cluster: &Cluster,
    match_rsc: RscIdx,
    rsc: RscIdx,
    role: Role,
    current: bool,
) -> Option<RscIdx> {
    let instances = instances_of(cluster, rsc);
    let kind = if current { LocationKind::Current } else { LocationKind::Assigned };
    // The parts of one bundle are ordered replica by replica already.
    let is_internal = cluster.outermost(match_rsc) == cluster.outermost(rsc);
    let on = |node: NodeIdx| {
        let is_beside =
            |own| if is_internal { own == node } else { are_paired(cluster, own, node, kind) };
        let mut instances = instances.iter().copied();
        instances.find(|it| node_in_role(cluster, *it, role, current).is_some_and(is_beside))
    };
    if let Some(node) = cluster.location(match_rsc, kind) {
        return on(node);
    }
    let nodes = preferred_nodes(cluster, &cluster[match_rsc].allowed, None);
    nodes.into_iter().find_map(on)
}

/// [SCHED-88] Whether instances on these nodes are partners. In an input from the planner, a bundle
/// node stands for its host.
pub(crate) fn are_paired(
    cluster: &Cluster,
    one: NodeIdx,
    two: NodeIdx,
    kind: LocationKind,
) -> bool {
    one == two
        || cluster.verdict.is_planned
            && host_of(cluster, one, kind).is_some_and(|it| host_of(cluster, two, kind) == Some(it))
}

/// The host of a bundle node, or the node itself if it is not a bundle node.
pub(crate) fn host_of(cluster: &Cluster, node: NodeIdx, kind: LocationKind) -> Option<NodeIdx> {
    match cluster.guest_container(node).filter(|_| cluster.is_bundle_node(node)) {
        Some(container) => cluster.location(container, kind),
        None => Some(node),
    }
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

/// The node of an instance that has this role and is not blocked. `Role::Unknown` matches any role.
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
    cluster.location(instance, if current { LocationKind::Current } else { LocationKind::Assigned })
}

/// Whether the state of the primitive `name` on a node is known for any instance of a clone.
pub(crate) fn is_known_in_clone(
    cluster: &Cluster,
    clone: RscIdx,
    name: &str,
    node: NodeIdx,
) -> bool {
    cluster[clone].children.iter().any(|child| {
        let inside = cluster.find_in_instance(*child, name);
        inside.is_some_and(|rsc| cluster[rsc].known_on.contains(node))
    })
}

/// Whether a resource cannot be stopped, and so blocks the stops that must follow its own.
pub(crate) fn is_blocked(cluster: &Cluster, rsc: RscIdx) -> bool {
    !cluster[rsc].is(RscFlags::MANAGED) && cluster[rsc].is(RscFlags::BLOCKED)
}

/// [SCHED-49] Whether an instance of a unique clone is beyond `clone-max`, and is left running,
/// as with `stop-orphan-resources=false`.
pub(crate) fn is_left_surplus(cluster: &Cluster, instance: RscIdx) -> bool {
    cluster.verdict.is_planned
        && cluster[instance].is(RscFlags::REMOVED)
        && !cluster[instance].is(RscFlags::MANAGED)
        && cluster[instance].parent.is_some_and(|it| cluster.is_unique_clone(it))
}

/// [CLAIM-17] Whether a cloned group has a member that may be promoted and cannot leave that role:
/// it is blocked, or its demotion has failed and a later member blocks its stop.
pub(crate) fn is_stuck_promoted(cluster: &Cluster, instance: RscIdx) -> bool {
    let members = &cluster[instance].children;
    let Some(last_blocked) = members.iter().rposition(|it| is_blocked(cluster, *it)) else {
        return false;
    };
    cluster.verdict.is_planned
        && members[..=last_blocked].iter().any(|&member| {
            cluster[member].is(RscFlags::DEMOTION_FAILED)
                || is_blocked(cluster, member) && cluster[member].role == Role::Promoted
        })
}

/// The node attribute in which a primitive's agent stores its promotion score. `is_assigned` selects
/// a guest's next host instead of its current one.
pub(crate) fn promotion_attr(
    cluster: &Cluster,
    rsc: RscIdx,
    node: NodeIdx,
    is_assigned: bool,
) -> Option<&str> {
    let resource = &cluster[rsc];
    let target = resource.meta("container-attribute-target");
    let value = |id: &str| cluster.node_attr(node, &format!("master-{id}"), target, is_assigned);
    let base = (!resource.is(RscFlags::UNIQUE)).then(|| clone_strip(&resource.id));
    value(resource.history_name.as_deref().unwrap_or(&resource.id)).or_else(|| value(base?))
}
