//! Creates probes, which find out a resource's state on the nodes where it is unknown.

use pcmk_types::Task;
use pcmk_types::key::op_key;
use sched_model::node_table::AllowedNode;
use sched_model::resource::Replica;
use sched_model::role::Discovery;
use sched_model::{
    ActionFlags, ActionIdx, Cluster, LocationKind, NodeIdx, OrderingFlags, ResourceKind, Role,
    RscFlags, RscIdx,
};

use super::order_after_unfencing;
use super::remote::is_failed_remote;
use crate::common::remote::{is_hold_stuck, is_out_of_reach};
use crate::common::resources::{
    is_known_in_clone, max_per_node, replicas, sort_instances_by_number,
};
use crate::common::unfencing::is_locked_out;
use crate::constraints::{AddOrderings, Endpoint, Orderings};

/// Creates the probes, and returns those among them that verify claims.
pub(crate) fn schedule_probes(cluster: &mut Cluster, orderings: &mut Orderings) -> Vec<ActionIdx> {
    if !cluster.options.startup_probes && !cluster.has_claims() {
        return Vec::new();
    }
    let mut scheduler = ProbeScheduler { cluster, orderings, claim_probes: Vec::new() };
    scheduler.probe_nodes();
    scheduler.claim_probes
}

struct ProbeScheduler<'a> {
    cluster: &'a mut Cluster,
    orderings: &'a mut Orderings,
    claim_probes: Vec<ActionIdx>,
}

impl AddOrderings for ProbeScheduler<'_> {
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags) {
        self.orderings.add(self.cluster, first, then, relation);
    }
}

impl ProbeScheduler<'_> {
    fn probe_nodes(&mut self) {
        for node in self.cluster.node_order.clone() {
            if !self.cluster[node].online {
                // [SCHED-58]
                let is_fenced =
                    self.cluster.verdict.is_planned && self.cluster[node].remote_was_fenced;
                if self.cluster.options.startup_probes
                    && !is_fenced
                    && (is_failed_remote(self.cluster, node) || is_hold_stuck(self.cluster, node))
                {
                    self.cluster.fence_node(node, "the connection is unrecoverable", false);
                }
                continue;
            }
            if self.cluster[node].unclean
                || self.cluster.verdict.idle_nodes.contains(&*self.cluster[node].name)
            {
                continue;
            }
            self.probe_claims(node);
            if !self.cluster.options.startup_probes || !self.cluster[node].discovery_enabled {
                continue;
            }
            let probed = self.cluster.own_attr(node, "probe_complete");
            let probed = probed.filter(|_| !self.cluster.feature_set.drops_pacemaker_1_status());
            if probed.is_some_and(|word| !pcmk_types::boolean::is_true(word)) {
                let key = format!("probe_again-{}", self.cluster[node].name);
                let reprobe =
                    self.cluster.cluster_action(&key, Task::ProbeAgain, Some(node), false);
                self.cluster.actions[reprobe].set_meta("op_no_wait", "true");
                continue;
            }
            for rsc in self.cluster.top_level.clone() {
                if !is_out_of_reach(self.cluster, rsc, node) {
                    self.create_probe(rsc, node);
                }
            }
        }
    }

    /// [CLAIM-6] A claimed resource is probed even where the configuration disables probes.
    fn probe_claims(&mut self, node: NodeIdx) {
        if !self.cluster.has_claims()
            || self.cluster.guest_container(node).is_some_and(|it| self.is_going_down(it, node))
        {
            return;
        }
        let mut worklist = self.cluster.top_level.clone();
        while let Some(rsc) = worklist.pop() {
            let children = &self.cluster[rsc].children;
            if self.cluster.is_anonymous_clone(rsc) {
                let is_active_on_node =
                    |it: &&RscIdx| self.cluster[**it].running_on.contains(&node);
                worklist.extend(children.iter().find(is_active_on_node).or(children.first()));
                continue;
            }
            worklist.extend(children);
            if children.is_empty()
                && self.cluster.is_claimed_on(rsc, node)
                && !self.cluster[rsc].is(RscFlags::REMOVED)
            {
                let probe = self.probe_action(rsc, node);
                self.order_probe(rsc, probe);
                self.claim_probes.push(probe);
            }
        }
    }

    /// Probes a resource on a node if that is needed. Returns whether a probe was created.
    fn create_probe(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive | ResourceKind::Group => {
                self.probe_primitive_or_group(rsc, node)
            }
            ResourceKind::Clone => self.probe_clone(rsc, node),
            ResourceKind::Bundle => self.probe_bundle(rsc, node),
        }
    }

    fn probe_all(&mut self, list: &[RscIdx], node: NodeIdx) -> bool {
        let mut any = false;
        for rsc in list.iter().copied() {
            any |= self.create_probe(rsc, node);
        }
        any
    }

    /// Whether the node is a Pacemaker Remote node that cannot run this resource: a fence device, a
    /// connection, or on a guest, the container of another guest.
    fn cannot_run_on_remote(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        self.cluster[node].is_remote()
            && (self.cluster[rsc].is(RscFlags::FENCE_DEVICE)
                || (self.cluster.is_guest(node) && self.cluster.guest_connection(rsc).is_some())
                || self.cluster[rsc].is_remote_connection)
    }

    fn probe_primitive_or_group(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        if !self.cluster.options.startup_probes || self.cannot_run_on_remote(rsc, node) {
            return false;
        }
        if !self.cluster[rsc].children.is_empty() {
            let children = self.cluster[rsc].children.clone();
            return self.probe_all(&children, node);
        }
        let resource = &self.cluster[rsc];
        let inside = resource.container.is_some() && !resource.is_remote_connection;
        if inside || resource.is(RscFlags::REMOVED) || self.is_known_on(rsc, node) {
            return false;
        }
        if self.cluster.is_claimed_on(rsc, node) || is_locked_out(self.cluster, rsc, node) {
            return false;
        }
        if self.probe_would_block_guest_fencing(rsc, node) {
            return false;
        }
        let top = self.cluster.uber_parent(rsc);
        let allowed = self.cluster[rsc].allowed.get(node).copied();
        let exclusive =
            self.cluster[rsc].exclusive_discovery || self.cluster[top].exclusive_discovery;
        let is_exclusive = |entry: AllowedNode| entry.discovery == Discovery::Exclusive;
        if exclusive && !allowed.is_some_and(is_exclusive) {
            return false;
        }
        let discovery = allowed.map_or(self.cluster[node].discovery, |entry| entry.discovery);
        if discovery == Discovery::Never || self.defer_probe_on_guest(node, top) {
            return false;
        }
        let probe = self.probe_action(rsc, node);
        order_after_unfencing(self.cluster, rsc, node, probe, OrderingFlags::ORDERED);
        self.order_probe(rsc, probe);
        true
    }

    /// Whether a node's history shows the state of a primitive. [MIGRATE-8] In an anonymous clone,
    /// that history may have gone to another instance.
    fn is_known_on(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let (resource, top) = (&self.cluster[rsc], self.cluster.uber_parent(rsc));
        let is_shared = self.cluster.verdict.is_planned && self.cluster.is_anonymous_clone(top);
        resource.known_on.contains(node)
            || is_shared && is_known_in_clone(self.cluster, top, &resource.def.id, node)
    }

    /// Orders a probe before the start and reload of its resource, or of the resource's clone.
    fn order_probe(&mut self, rsc: RscIdx, probe: ActionIdx) {
        let top = Some(self.cluster.uber_parent(rsc))
            .filter(|top| self.cluster[*top].kind() == sched_model::ResourceKind::Clone)
            .unwrap_or(rsc);
        let mut relation = OrderingFlags::ORDERED;
        if !self.cluster.actions[probe].is(ActionFlags::RUNNABLE)
            && self.cluster[top].running_on.is_empty()
        {
            relation.insert(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);
        }
        self.order_action(probe, top, Task::Start, relation);
        let reload = Endpoint { rsc: Some(top), ..Endpoint::of_task(rsc, Task::ReloadAgent) };
        self.add_order(Endpoint::of_action(probe), reload, OrderingFlags::ORDERED);
    }

    /// Whether `rsc` is the failed container of a guest, and `node` is a remote node that is not
    /// connected. The guest's fencing waits for the probes of `rsc`, and connecting waits for that
    /// fencing, so upstream's graph has a loop. The probe is left to the next transition.
    fn probe_would_block_guest_fencing(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let is_down = |connection: RscIdx| {
            self.cluster[connection].running_on.is_empty()
                || self.cluster[connection].is(RscFlags::FAILED)
        };
        // An unmanaged resource is not stopped, so there is no loop to avoid.
        let may_stop = self.cluster[rsc].is(RscFlags::MANAGED)
            || !self.cluster.feature_set.has_pacemaker_3_graph();
        may_stop
            && self.cluster[node].connection.is_some_and(is_down)
            && self.cluster[rsc].is(RscFlags::FAILED)
            && self.cluster.guest_connection(rsc).is_some()
    }

    /// Returns whether the node is a guest that is stopped or about to stop, where nothing can be
    /// probed. The start of `top` then waits for the probe or the stop of the guest's container.
    fn defer_probe_on_guest(&mut self, node: NodeIdx, top: RscIdx) -> bool {
        let Some(guest) = self.cluster.guest_container(node) else { return false };
        if self.cluster[guest].role == Role::Stopped {
            if self.cluster[guest]
                .assigned_node()
                .is_some_and(|node| !self.cluster[guest].known_on.contains(node))
            {
                self.order_tasks(guest, Task::Monitor, top, Task::Start, OrderingFlags::ORDERED);
            }
            return true;
        }
        let stops = self.is_going_down(guest, node);
        if stops {
            self.order_tasks(guest, Task::Stop, top, Task::Start, OrderingFlags::ORDERED);
        }
        stops
    }

    /// Whether the container of a guest node will be stopped.
    fn is_going_down(&self, container: RscIdx, node: NodeIdx) -> bool {
        let resource = &self.cluster[container];
        let moves = resource.role > Role::Stopped
            && resource.assigned_node().is_some_and(|node| !resource.running_on.contains(&node));
        self.cluster[node].remote_requires_reset
            || self.cluster[node].unclean
            || resource.is(RscFlags::FAILED)
            || resource.next_role == Role::Stopped
            || moves
    }

    /// Creates a probe that expects the resource's presumed state: 7 is "not running", and 8 is
    /// "promoted".
    fn probe_action(&mut self, rsc: RscIdx, node: NodeIdx) -> ActionIdx {
        let probe = self.cluster.task_action(rsc, Task::Monitor, Some(node), false);
        self.cluster.actions[probe].flags.remove(ActionFlags::OPTIONAL);
        if !self.cluster[rsc].running_on.contains(&node) {
            self.cluster.actions[probe].expected_rc = Some("7");
        } else if self.cluster[rsc].role == Role::Promoted {
            self.cluster.actions[probe].expected_rc = Some("8");
        }
        probe
    }

    /// Probes every instance of a unique clone, but only one instance of an anonymous clone.
    fn probe_clone(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        if self.cluster[rsc].exclusive_discovery {
            let allowed = self.cluster[rsc].allowed.get(node);
            if allowed.is_none_or(|entry| entry.discovery != Discovery::Exclusive) {
                self.cluster[rsc].allowed.remove(node);
                return false;
            }
        }
        sort_instances_by_number(self.cluster, rsc);
        let mut instances = self.cluster[rsc].children.clone();
        if self.cluster[rsc].is(RscFlags::UNIQUE) {
            return self.probe_all(&instances, node);
        }
        // [MIGRATE-8] A surplus instance is never probed, but may have some members' histories.
        if self.cluster.verdict.is_planned {
            instances.retain(|instance| !self.cluster[*instance].is(RscFlags::REMOVED));
        }
        let on = |instance: &RscIdx| {
            self.cluster.location(*instance, LocationKind::Assigned) == Some(node)
        };
        let chosen = instances
            .iter()
            .copied()
            .find(|instance| self.is_probed(*instance, node))
            .or_else(|| instances.iter().copied().find(on))
            .or_else(|| instances.first().copied());
        chosen.is_some_and(|instance| self.create_probe(instance, node))
    }

    fn is_probed(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self.cluster[rsc];
        if resource.children.is_empty() {
            return resource.known_on.contains(node);
        }
        resource.children.iter().any(|child| self.is_probed(*child, node))
    }

    fn probe_bundle(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        let replicas = replicas(self.cluster, rsc);
        let mut any = false;
        for replica in &replicas {
            any |= self.probe_replica(rsc, replica, &replicas, node);
        }
        any
    }

    fn probe_replica(
        &mut self,
        bundle: RscIdx,
        replica: &Replica,
        all: &[Replica],
        node: NodeIdx,
    ) -> bool {
        let mut any = replica.ip.is_some_and(|ip| self.create_probe(ip, node));
        if let Some(child) = replica.child
            && replica.node == Some(node)
        {
            any |= self.create_probe(child, node);
        }
        let container = replica.container;
        if self.create_probe(container, node) {
            any = true;
            if max_per_node(self.cluster, bundle) == 1 {
                let relation = OrderingFlags::ORDERED | OrderingFlags::IF_ON_SAME_NODE;
                for other in all.iter().filter(|other| other.container != container) {
                    self.order_tasks(
                        container,
                        Task::Monitor,
                        other.container,
                        Task::Start,
                        relation,
                    );
                }
            }
        }
        if let Some(remote) = replica.remote
            && self.create_probe(remote, node)
        {
            let key = op_key(&self.cluster[remote].id, &Task::Monitor, 0);
            let actions = &self.cluster[remote].actions;
            if let Some(probe) =
                self.cluster.actions.find_latest(actions, Some(&key), None, Some(node))
            {
                any = true;
                let relation = OrderingFlags::NESTED_REMOTE_PROBE;
                self.order_before(container, Task::Start, probe, relation);
            }
        }
        any
    }
}
