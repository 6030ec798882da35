//! The orderings, colocations and bans that follow from the structure of a resource, such as "stop
//! before start" or the order of a group's members. Pacemaker calls them internal constraints.

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sched_model::options::PlacementStrategy;
use sched_model::reasons::Cause;
use sched_model::resource::Replica;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags, RscIdx,
};

use super::colocations::Colocations;
use super::orderings::{AddOrderings, Endpoint, Orderings};
use crate::common::nodes::allowed_by_name;
use crate::common::resources::{instances_of, max_per_node, replicas, sort_instances_by_number};
use crate::common::unfencing::unfencing_relation;

const GRAPHED_FIRST: OrderingFlags = OrderingFlags::THEN_IMPLIES_FIRST_GRAPHED;

const GRAPHED_THEN: OrderingFlags = OrderingFlags::FIRST_IMPLIES_THEN_GRAPHED;

const BLOCKS: OrderingFlags = OrderingFlags::UNRUNNABLE_FIRST_BLOCKS;

const IMPLIES: OrderingFlags = OrderingFlags::FIRST_IMPLIES_THEN;

const ORDERED: OrderingFlags = OrderingFlags::ORDERED;

/// A group's settings, and the state of the iteration over its members.
struct GroupProgress {
    ordered: bool,
    colocated: bool,
    promotable: bool,
    last_active: Option<RscIdx>,
    previous: Option<RscIdx>,
}

/// Adds the implicit constraints of all resources.
pub(crate) fn add_implicit_constraints(
    cluster: &mut Cluster,
    colocations: &mut Colocations,
    orderings: &mut Orderings,
) {
    let mut implicit = ImplicitConstraints { cluster, colocations, orderings };
    for rsc in implicit.cluster.top_level.clone() {
        implicit.add_for_resource(rsc);
    }
}

struct ImplicitConstraints<'a> {
    cluster: &'a mut Cluster,
    colocations: &'a mut Colocations,
    orderings: &'a mut Orderings,
}

impl AddOrderings for ImplicitConstraints<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

impl ImplicitConstraints<'_> {
    fn add_for_resource(&mut self, rsc: RscIdx) {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => self.add_for_primitive(rsc),
            ResourceKind::Group => self.add_for_group(rsc),
            ResourceKind::Clone => self.add_for_clone(rsc),
            ResourceKind::Bundle => self.add_for_bundle(rsc),
        }
    }
}

/// Primitives.
impl ImplicitConstraints<'_> {
    fn add_for_primitive(&mut self, rsc: RscIdx) {
        if !self.cluster[rsc].is(RscFlags::MANAGED) {
            return;
        }
        let check_unfencing = !self.cluster[rsc].is(RscFlags::FENCE_DEVICE)
            && self.cluster.options.unfencing_enabled
            && self.cluster[rsc].is(RscFlags::NEEDS_UNFENCING);
        let check_utilization = !self.cluster[rsc].utilization.is_empty()
            && self.cluster.options.placement != PlacementStrategy::Default;
        self.order_own(
            rsc,
            Task::Stop,
            Task::Start,
            ORDERED | IMPLIES | OrderingFlags::INTERMEDIATE_STOP,
        );
        if self.cluster.top_is_promotable(rsc) || self.cluster[rsc].role > Role::Unpromoted {
            let mut relation = OrderingFlags::PROMOTED_THEN_IMPLIES_FIRST;
            // [SCHED-19] All instances of a removed clone are one orphan, and the promoted one may
            // be on a node that this partition cannot fence.
            let is_cut_off = self.cluster.verdict.is_planned && !self.cluster.quorate;
            if is_cut_off && self.cluster[rsc].is(RscFlags::REMOVED) {
                relation |= OrderingFlags::IF_ON_SAME_NODE;
            }
            self.order_own(rsc, Task::Demote, Task::Stop, relation);
            self.order_own(rsc, Task::Start, Task::Promote, BLOCKS);
        }
        let cancels = OrderingFlags::IF_ON_SAME_NODE | OrderingFlags::THEN_CANCELS_FIRST;
        self.order_own(rsc, Task::LrmDelete, Task::Monitor, cancels);
        let allowed = allowed_by_name(self.cluster, rsc);
        if check_unfencing {
            for node in allowed.iter().copied() {
                self.order_restart_and_unfencing(rsc, node);
            }
        }
        if check_utilization {
            self.order_loads(rsc, &allowed);
        }
        if let Some(container) = self.cluster[rsc].container {
            self.relate_to_container(rsc, container, &allowed);
        }
        // [SCHED-81] The stops in a container are sent to its address.
        for container in self.cluster.users_of_removed_address(rsc) {
            self.order_tasks(container, Task::Stop, rsc, Task::Stop, ORDERED);
        }
        if self.cluster[rsc].is_remote_connection || self.cluster[rsc].is(RscFlags::FENCE_DEVICE) {
            self.avoid_remote_nodes(rsc);
        }
    }

    fn avoid_remote_nodes(&mut self, rsc: RscIdx) {
        for node in self.cluster[rsc].allowed.nodes() {
            if self.cluster[node].connection.is_some()
                && let Some(entry) = self.cluster[rsc].allowed.get_mut(node)
            {
                entry.score = -INFINITY;
            }
        }
        self.cluster.set_cause(|cluster| {
            let text = "it cannot run on Pacemaker Remote nodes";
            Cause::new("remote", text).with_resource_origin(cluster, rsc)
        });
        self.cluster.record_score_changes(rsc);
    }

    /// Ties a resource to its `container`. If that is or holds a guest node, the resource may run
    /// only on that node. Otherwise it is ordered after the container and colocated with it.
    fn relate_to_container(&mut self, rsc: RscIdx, container: RscIdx, allowed: &[NodeIdx]) {
        let remote = if self.cluster[rsc].is_remote_connection {
            if !self.cluster[rsc].is(RscFlags::REMOTE_NESTING_ALLOWED) {
                self.avoid_remote_nodes(container);
            }
            self.order_tasks(container, Task::Monitor, rsc, Task::Stop, ORDERED);
            None
        } else if self.cluster[container].is_remote_connection {
            Some(container)
        } else {
            self.cluster.guest_connection(container)
        };
        if let Some(remote) = remote {
            for node in allowed.iter().copied() {
                if self.cluster[node].connection != Some(remote)
                    && let Some(entry) = self.cluster[rsc].allowed.get_mut(node)
                {
                    entry.score = -INFINITY;
                }
            }
            self.cluster.set_cause(|cluster| {
                let text = format!("it can run only in container {}", cluster[container].id);
                Cause::new("container", text).with_resource_origin(cluster, container)
            });
            self.cluster.record_score_changes(rsc);
            return;
        }
        self.order_tasks(container, Task::Start, rsc, Task::Start, IMPLIES | BLOCKS);
        self.order_tasks(rsc, Task::Stop, container, Task::Stop, OrderingFlags::THEN_IMPLIES_FIRST);
        let nested = self.cluster[rsc].is(RscFlags::REMOTE_NESTING_ALLOWED);
        let score = if nested { 10_000 } else { INFINITY };
        self.colocations.add_implicit(self.cluster, rsc, container, score, true);
    }

    /// With utilization, the starts on a node wait for the stops that free its capacity.
    fn order_loads(&mut self, rsc: RscIdx, allowed: &[NodeIdx]) {
        let relation = OrderingFlags::IF_ON_SAME_NODE_OR_TARGET;
        for node in self.cluster[rsc].running_on.clone() {
            let stopped = self.load_stopped(node);
            self.order_before(rsc, Task::Stop, stopped, relation);
        }
        for node in allowed.iter().copied() {
            let stopped = self.load_stopped(node);
            self.order_action(stopped, rsc, Task::Start, relation);
            self.order_action(stopped, rsc, Task::MigrateTo, relation);
        }
    }

    /// The pseudo-action that follows all stops on a node.
    fn load_stopped(&mut self, node: NodeIdx) -> ActionIdx {
        let task = Task::load_stopped(&self.cluster[node].name);
        let action = self.cluster.cluster_pseudo(&task);
        if self.cluster.actions[action].node.is_none() {
            self.cluster.actions[action].node = Some(node);
            self.cluster.actions[action].flags.remove(ActionFlags::OPTIONAL);
        }
        action
    }
}

/// Groups.
impl ImplicitConstraints<'_> {
    fn add_for_group(&mut self, rsc: RscIdx) {
        self.order_own(rsc, Task::Stop, Task::Stopped, BLOCKS);
        self.order_own(rsc, Task::Stopped, Task::Start, ORDERED);
        self.order_own(rsc, Task::Start, Task::Running, BLOCKS);
        let group = self.cluster[rsc].as_group().copied().unwrap_or_default();
        let mut progress = GroupProgress {
            ordered: group.ordered,
            colocated: group.colocated,
            promotable: self.cluster.top_is_promotable(rsc),
            last_active: None,
            previous: None,
        };
        for member in self.cluster[rsc].children.clone() {
            self.add_for_resource(member);
            self.add_for_member(rsc, member, &progress);
            if !self.cluster[member].running_on.is_empty() {
                self.order_after_gap(member, &progress);
                progress.last_active = Some(member);
            }
            progress.previous = Some(member);
        }
    }

    fn add_for_member(&mut self, group: RscIdx, member: RscIdx, progress: &GroupProgress) {
        let (mut down, mut post_down) = (GRAPHED_FIRST, GRAPHED_THEN);
        match progress.previous {
            None if progress.ordered => {
                down.insert(ORDERED);
                post_down = IMPLIES;
            }
            Some(previous) if progress.colocated => {
                let critical = self.cluster[member].is(RscFlags::CRITICAL);
                self.colocations.add_implicit(self.cluster, member, previous, INFINITY, critical);
            }
            _ => {}
        }
        let up = BLOCKS | IMPLIES | GRAPHED_THEN;
        if progress.promotable {
            self.order_tasks(group, Task::Demote, member, Task::Demote, down);
            self.order_tasks(member, Task::Demote, group, Task::Demoted, post_down);
            self.order_tasks(member, Task::Promote, group, Task::Promoted, up);
            self.order_tasks(group, Task::Promote, member, Task::Promote, GRAPHED_FIRST);
        }
        self.order_tasks(group, Task::Stop, member, Task::Stop, down);
        self.order_tasks(member, Task::Stop, group, Task::Stopped, post_down);
        self.order_tasks(group, Task::Start, member, Task::Start, GRAPHED_FIRST);
        self.order_tasks(member, Task::Start, group, Task::Running, up);
        match progress.previous {
            _ if !progress.ordered => {
                let all = IMPLIES | BLOCKS | GRAPHED_FIRST;
                self.order_tasks(group, Task::Start, member, Task::Start, all);
                if progress.promotable {
                    self.order_tasks(group, Task::Promote, member, Task::Promote, all);
                }
            }
            None => {
                self.order_tasks(group, Task::Start, member, Task::Start, OrderingFlags::empty());
                if progress.promotable {
                    self.order_tasks(
                        group,
                        Task::Promote,
                        member,
                        Task::Promote,
                        OrderingFlags::empty(),
                    );
                }
            }
            Some(previous) => self.order_after_previous(member, previous, progress.promotable),
        }
    }

    fn order_after_previous(&mut self, member: RscIdx, previous: RscIdx, promotable: bool) {
        self.order_tasks(previous, Task::Start, member, Task::Start, IMPLIES | BLOCKS);
        let down = ORDERED | OrderingFlags::INTERMEDIATE_STOP;
        self.order_tasks(member, Task::Stop, previous, Task::Stop, down);
        if !self.cluster[member].running_on.is_empty()
            && self.cluster[previous].running_on.is_empty()
        {
            let relation = OrderingFlags::THEN_IMPLIES_FIRST | BLOCKS;
            self.order_tasks(member, Task::Stop, previous, Task::Start, relation);
        }
        if promotable {
            self.order_tasks(previous, Task::Promote, member, Task::Promote, IMPLIES | BLOCKS);
            self.order_tasks(member, Task::Demote, previous, Task::Demote, ORDERED);
        }
    }

    /// Orders a member's stop before that of the nearest earlier active member, if the member
    /// directly before it is inactive and so breaks the chain of stops.
    fn order_after_gap(&mut self, member: RscIdx, progress: &GroupProgress) {
        let gap = progress.previous.is_some_and(|rsc| self.cluster[rsc].running_on.is_empty());
        if progress.ordered
            && gap
            && let Some(last) = progress.last_active
        {
            self.order_tasks(member, Task::Stop, last, Task::Stop, ORDERED);
        }
    }
}

/// Clones.
impl ImplicitConstraints<'_> {
    fn add_for_clone(&mut self, rsc: RscIdx) {
        self.order_own(rsc, Task::Stopped, Task::Start, ORDERED);
        self.order_own(rsc, Task::Start, Task::Running, BLOCKS);
        self.order_own(rsc, Task::Stop, Task::Stopped, BLOCKS);
        let promotable = self.cluster[rsc].is(RscFlags::PROMOTABLE);
        if promotable {
            self.order_own(rsc, Task::Demoted, Task::Stop, ORDERED);
            self.order_own(rsc, Task::Running, Task::Promote, BLOCKS);
        }
        let ordered = self.cluster[rsc].as_clone().is_some_and(|clone| clone.ordered);
        if ordered {
            sort_instances_by_number(self.cluster, rsc);
        }
        let instances = self.cluster[rsc].children.clone();
        for (idx, instance) in instances.iter().copied().enumerate() {
            self.add_for_resource(instance);
            self.order_tasks(rsc, Task::Start, instance, Task::Start, BLOCKS | GRAPHED_FIRST);
            self.order_tasks(instance, Task::Start, rsc, Task::Running, GRAPHED_THEN);
            self.order_tasks(rsc, Task::Stop, instance, Task::Stop, GRAPHED_FIRST);
            self.order_tasks(instance, Task::Stop, rsc, Task::Stopped, GRAPHED_THEN);
            if ordered {
                for later in instances[idx + 1..].iter().copied() {
                    self.order_tasks(instance, Task::Start, later, Task::Start, ORDERED);
                    self.order_tasks(later, Task::Stop, instance, Task::Stop, ORDERED);
                }
            }
        }
        if promotable {
            self.order_promotion(rsc, ordered);
        }
    }

    /// Orders the promotions and demotions of the instances with the clone's pseudo-actions.
    fn order_promotion(&mut self, clone: RscIdx, ordered: bool) {
        self.order_promotable_restart(clone);
        for former in self.former_anonymous_instances(clone) {
            self.order_tasks(former, Task::Stop, clone, Task::Promote, BLOCKS);
        }
        let mut previous: Option<RscIdx> = None;
        for instance in self.cluster[clone].children.clone() {
            let last = previous.filter(|_| ordered);
            self.order_own(instance, Task::Demote, Task::Promote, ORDERED);
            self.order_tasks(clone, Task::Promote, instance, Task::Promote, ORDERED);
            self.order_tasks(instance, Task::Promote, clone, Task::Promoted, ORDERED);
            if let Some(last) = last {
                self.order_tasks(last, Task::Promote, instance, Task::Promote, ORDERED);
            }
            self.order_tasks(clone, Task::Demote, instance, Task::Demote, GRAPHED_FIRST);
            self.order_tasks(instance, Task::Demote, clone, Task::Demoted, GRAPHED_THEN);
            if let Some(last) = last {
                self.order_tasks(instance, Task::Demote, last, Task::Demote, ORDERED);
            }
            previous = Some(instance);
        }
    }

    /// [SCHED-130] The orphans that stand for a unique clone's promoted instances from the time when
    /// it was anonymous. They count for `promoted-max` until they have stopped.
    fn former_anonymous_instances(&self, clone: RscIdx) -> Vec<RscIdx> {
        let cluster = &*self.cluster;
        let is_former = |rsc: &RscIdx| {
            cluster[*rsc].is(RscFlags::REMOVED)
                && cluster[*rsc].role == Role::Promoted
                && cluster
                    .find(&format!("{}:0", cluster[*rsc].id))
                    .is_some_and(|instance| cluster.uber_parent(instance) == clone)
        };
        let candidates = cluster.top_level.iter().copied().filter(|_| cluster.verdict.is_planned);
        candidates.filter(is_former).collect()
    }

    fn order_promotable_restart(&mut self, rsc: RscIdx) {
        let pairs = [
            (Task::Stopped, Task::Start),
            (Task::Stopped, Task::Promote),
            (Task::Demoted, Task::Stop),
            (Task::Demoted, Task::Start),
            (Task::Demoted, Task::Promote),
            (Task::Running, Task::Promote),
            (Task::Demote, Task::Demoted),
        ];
        for (first, then) in pairs {
            self.order_own(rsc, first, then, ORDERED);
        }
    }
}

/// Bundles.
impl ImplicitConstraints<'_> {
    fn add_for_bundle(&mut self, rsc: RscIdx) {
        for replica in replicas(self.cluster, rsc) {
            self.add_for_replica(rsc, &replica);
        }
        if self.cluster.verdict.is_planned && max_per_node(self.cluster, rsc) == 1 {
            self.order_successors_on_host(rsc);
        }
        let Some(inner) = self.cluster.bundled_resource(rsc) else { return };
        // [SCHED-83] An order that blocks the bundle's start or promotion blocks that of its primitive.
        let blocks = if self.cluster.verdict.is_planned { BLOCKS } else { OrderingFlags::empty() };
        self.order_tasks(rsc, Task::Start, inner, Task::Start, GRAPHED_FIRST | blocks);
        self.order_tasks(inner, Task::Running, rsc, Task::Running, GRAPHED_THEN);
        self.order_tasks(rsc, Task::Stop, inner, Task::Stop, GRAPHED_FIRST);
        self.order_tasks(inner, Task::Stopped, rsc, Task::Stopped, GRAPHED_THEN);
        self.add_for_resource(inner);
        if !self.cluster[inner].is(RscFlags::PROMOTABLE) {
            return;
        }
        self.order_promotable_restart(rsc);
        self.order_tasks(rsc, Task::Demote, inner, Task::Demote, GRAPHED_FIRST);
        self.order_tasks(inner, Task::Demoted, rsc, Task::Demoted, GRAPHED_THEN);
        self.order_tasks(rsc, Task::Promote, inner, Task::Promote, GRAPHED_FIRST | blocks);
        self.order_tasks(inner, Task::Promoted, rsc, Task::Promoted, GRAPHED_THEN);
    }

    fn add_for_replica(&mut self, bundle: RscIdx, replica: &Replica) {
        let container = replica.container;
        self.add_for_resource(container);
        self.order_tasks(bundle, Task::Start, container, Task::Start, BLOCKS | GRAPHED_FIRST);
        if let Some(child) = replica.child {
            self.order_tasks(bundle, Task::Stop, child, Task::Stop, GRAPHED_FIRST);
        }
        self.order_tasks(bundle, Task::Stop, container, Task::Stop, GRAPHED_FIRST);
        self.order_tasks(container, Task::Start, bundle, Task::Running, GRAPHED_THEN);
        self.order_tasks(container, Task::Stop, bundle, Task::Stopped, GRAPHED_THEN);
        if let Some(ip) = replica.ip {
            self.add_for_resource(ip);
            let guests = OrderingFlags::GUEST_ALLOWED;
            self.order_tasks(ip, Task::Start, container, Task::Start, BLOCKS | guests);
            let down = OrderingFlags::THEN_IMPLIES_FIRST | guests;
            self.order_tasks(container, Task::Stop, ip, Task::Stop, down);
            self.colocations.add_implicit(self.cluster, ip, container, INFINITY, true);
        }
        if let Some(remote) = replica.remote {
            self.add_for_resource(remote);
        }
        for former in self.cluster.former_containers(container) {
            self.order_former_container(replica, former);
        }
    }

    /// [SCHED-120] A failed or removed container keeps the ports of its host until it has stopped.
    fn order_successors_on_host(&mut self, bundle: RscIdx) {
        let containers = instances_of(self.cluster, bundle);
        let mut leaving = self.cluster.removed_containers(bundle);
        leaving.extend(containers.iter().filter(|it| self.cluster[**it].is(RscFlags::FAILED)));
        let relation = ORDERED | BLOCKS | OrderingFlags::IF_ON_SAME_NODE;
        for first in leaving {
            for then in containers.iter().copied() {
                let hosts = &self.cluster[first].running_on;
                if !self.cluster[then].running_on.iter().any(|host| hosts.contains(host)) {
                    self.order_tasks(first, Task::Stop, then, Task::Start, relation);
                }
            }
        }
    }

    /// [SCHED-81] A container of another runtime stops where the replica's own container would.
    fn order_former_container(&mut self, replica: &Replica, former: RscIdx) {
        if let Some(remote) = replica.remote {
            self.order_tasks(remote, Task::Stop, former, Task::Stop, ORDERED);
        }
        if let Some(ip) = replica.ip {
            self.order_tasks(former, Task::Stop, ip, Task::Stop, ORDERED);
        }
        self.order_tasks(former, Task::Stop, replica.container, Task::Start, ORDERED | BLOCKS);
    }
}

/// Unfencing.
impl ImplicitConstraints<'_> {
    /// Orders the unfencing of a node between the resource's stop and its start, so that a new
    /// unfencing restarts the resource there.
    fn order_restart_and_unfencing(&mut self, rsc: RscIdx, node: NodeIdx) {
        let unfence = self.cluster.fence_op(node, Some("on"), true, None, false);
        let same_node = OrderingFlags::IF_ON_SAME_NODE;
        self.order_before(rsc, Task::Stop, unfence, ORDERED | same_node);
        let relation = unfencing_relation(
            self.cluster,
            rsc,
            node,
            OrderingFlags::FIRST_IMPLIES_SAME_NODE_THEN,
        );
        self.order_action(unfence, rsc, Task::Start, relation | same_node);
    }
}
