//! Probes: where a resource's state is not known, it is looked for.

use pcmk_types::Task;
use sched_model::node_table::Entry;
use sched_model::resource::Replica;
use sched_model::role::Discovery;
use sched_model::{ActionFlags, ActionIdx, NodeIdx, Relation, Role, RscFlags, RscIdx, Whence};

use crate::plan::{End, Plan};

impl Plan {
    pub(super) fn schedule_probes(&mut self) {
        for node in self.node_order.clone() {
            if !self[node].online {
                if self.options.probe && self.is_failed_remote(node) {
                    self.fence_node(node, "the connection is unrecoverable", false);
                }
                continue;
            }
            if self[node].unclean || self.verdict.idle_nodes.contains(&*self[node].name) {
                continue;
            }
            self.probe_claims(node);
            if !self.options.probe || !self[node].discovery_enabled {
                continue;
            }
            let probed = self.own_attr(node, "probe_complete");
            let probed = probed.filter(|_| !self.feature_set.drops_pacemaker_1_status());
            if probed.is_some_and(|word| !pcmk_types::boolean::is_true(word)) {
                let key = format!("probe_again-{}", self[node].name);
                let reprobe = self.cluster_action(&key, Task::ProbeAgain, Some(node), false);
                self.actions[reprobe].set_meta("op_no_wait", "true");
                continue;
            }
            for rsc in self.top.clone() {
                if !self.is_out_of_reach(rsc, node) {
                    self.create_probe(rsc, node);
                }
            }
        }
    }

    /// [PLAN-2] Whether a resource need not wait for the connection or the fencing of a remote node.
    pub(super) fn is_out_of_reach(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let Some(banned) = self.verdict.banned.get(&*self[node].name) else { return false };
        let resource = &self[rsc];
        if resource.children.is_empty() {
            let is_here = resource.running_on.contains(&node) || resource.is_remote_node;
            return banned.contains(&*resource.def.id) && !is_here;
        }
        resource.children.iter().all(|child| self.is_out_of_reach(*child, node))
    }

    /// [CLAIM-6] A claimed resource is probed even where the configuration disables probes.
    fn probe_claims(&mut self, node: NodeIdx) {
        if !self.has_claims()
            || self.guest_container(node).is_some_and(|it| self.is_going_down(it, node))
        {
            return;
        }
        let mut open = self.top.clone();
        while let Some(rsc) = open.pop() {
            let children = &self[rsc].children;
            if self.is_anonymous_clone(rsc) {
                let is_here = |it: &&RscIdx| self[**it].running_on.contains(&node);
                open.extend(children.iter().find(is_here).or(children.first()));
                continue;
            }
            open.extend(children);
            if children.is_empty()
                && self.is_claimed_on(rsc, node)
                && !self[rsc].is(RscFlags::REMOVED)
            {
                let probe = self.probe_action(rsc, node);
                self.order_probe(rsc, probe);
                self.claim_probes.push(probe);
            }
        }
    }

    fn probe_all(&mut self, list: &[RscIdx], node: NodeIdx) -> bool {
        let mut any = false;
        for rsc in list.iter().copied() {
            any |= self.create_probe(rsc, node);
        }
        any
    }

    /// Whether a resource cannot be on a node that pacemaker-remoted runs on.
    fn never_on_remote(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        self[node].is_remote()
            && (self[rsc].is(RscFlags::FENCE_DEVICE)
                || (self.is_guest(node) && self.guest_in(rsc).is_some())
                || self[rsc].is_remote_node)
    }

    pub(crate) fn probe_on_node(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        if !self.options.probe || self.never_on_remote(rsc, node) {
            return false;
        }
        if !self[rsc].children.is_empty() {
            let children = self[rsc].children.clone();
            return self.probe_all(&children, node);
        }
        let resource = &self[rsc];
        let inside = resource.container.is_some() && !resource.is_remote_node;
        if inside || resource.is(RscFlags::REMOVED) || resource.known_on.contains(node) {
            return false;
        }
        if self.is_claimed_on(rsc, node) {
            return false;
        }
        if self.probe_would_block_guest_fencing(rsc, node) {
            return false;
        }
        let top = self.uber_parent(rsc);
        let allowed = self[rsc].allowed.get(node).copied();
        let exclusive = self[rsc].exclusive_discovery || self[top].exclusive_discovery;
        let here = |entry: Entry| entry.discovery == Discovery::Exclusive;
        if exclusive && !allowed.is_some_and(here) {
            return false;
        }
        let discovery = allowed.map_or(self[node].discovery, |entry| entry.discovery);
        if discovery == Discovery::Never || self.guest_says_no(node, top) {
            return false;
        }
        let probe = self.probe_action(rsc, node);
        self.order_after_unfencing(rsc, node, probe, Relation::ORDERED);
        self.order_probe(rsc, probe);
        true
    }

    fn order_probe(&mut self, rsc: RscIdx, probe: ActionIdx) {
        let top = Some(self.uber_parent(rsc))
            .filter(|top| self[*top].kind() == sched_model::Kind::Clone)
            .unwrap_or(rsc);
        let mut how = Relation::ORDERED;
        if !self.actions[probe].is(ActionFlags::RUNNABLE) && self[top].running_on.is_empty() {
            how.set(Relation::UNRUNNABLE_FIRST_BLOCKS);
        }
        self.order_action(probe, top, Task::Start, how);
        let reload = End { rsc: Some(top), ..End::of_task(rsc, Task::ReloadAgent) };
        self.add_order(End::of(probe), reload, Relation::ORDERED);
    }

    /// Whether `rsc` holds a failed guest and `node` is a remote node that is not connected. The
    /// guest's fencing waits for the probes of `rsc`, and connecting waits for that fencing, so
    /// upstream's graph has a loop. The probe is left to the next transition.
    fn probe_would_block_guest_fencing(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let is_down =
            |own: RscIdx| self[own].running_on.is_empty() || self[own].is(RscFlags::FAILED);
        // An unmanaged resource is not stopped, so there is no loop to avoid.
        let may_stop = self[rsc].is(RscFlags::MANAGED) || !self.feature_set.has_pacemaker_3_graph();
        may_stop
            && self[node].connection.is_some_and(is_down)
            && self[rsc].is(RscFlags::FAILED)
            && self.guest_in(rsc).is_some()
    }

    /// Whether a guest node is not there, or soon will not be: nothing is looked for then.
    fn guest_says_no(&mut self, node: NodeIdx, top: RscIdx) -> bool {
        let Some(guest) = self.guest_container(node) else { return false };
        if self[guest].role == Role::Stopped {
            if self[guest].assigned_node().is_some_and(|node| !self[guest].known_on.contains(node))
            {
                self.order_tasks(guest, Task::Monitor, top, Task::Start, Relation::ORDERED);
            }
            return true;
        }
        let stops = self.is_going_down(guest, node);
        if stops {
            self.order_tasks(guest, Task::Stop, top, Task::Start, Relation::ORDERED);
        }
        stops
    }

    /// Whether the container of a guest node will be stopped.
    fn is_going_down(&self, container: RscIdx, node: NodeIdx) -> bool {
        let resource = &self[container];
        let moves = resource.role > Role::Stopped
            && resource.assigned_node().is_some_and(|node| !resource.running_on.contains(&node));
        self[node].remote_requires_reset
            || self[node].unclean
            || resource.is(RscFlags::FAILED)
            || resource.next_role == Role::Stopped
            || moves
    }

    fn probe_action(&mut self, rsc: RscIdx, node: NodeIdx) -> ActionIdx {
        let probe = self.task_action(rsc, Task::Monitor, Some(node), false);
        self.actions[probe].flags.clear(ActionFlags::OPTIONAL);
        if !self[rsc].running_on.contains(&node) {
            self.actions[probe].expected_rc = Some("7");
        } else if self[rsc].role == Role::Promoted {
            self.actions[probe].expected_rc = Some("8");
        }
        probe
    }

    pub(crate) fn probe_clone(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        if self[rsc].exclusive_discovery {
            let allowed = self[rsc].allowed.get(node);
            if allowed.is_none_or(|entry| entry.discovery != Discovery::Exclusive) {
                self[rsc].allowed.remove(node);
                return false;
            }
        }
        self.sort_instances_by_number(rsc);
        let instances = self[rsc].children.clone();
        if self[rsc].is(RscFlags::UNIQUE) {
            return self.probe_all(&instances, node);
        }
        let on = |instance: &RscIdx| self.location(*instance, Whence::Assigned) == Some(node);
        let chosen = instances
            .iter()
            .copied()
            .find(|instance| self.is_probed(*instance, node))
            .or_else(|| instances.iter().copied().find(on))
            .or_else(|| instances.first().copied());
        chosen.is_some_and(|instance| self.create_probe(instance, node))
    }

    fn is_probed(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self[rsc];
        if resource.children.is_empty() {
            return resource.known_on.contains(node);
        }
        resource.children.iter().any(|child| self.is_probed(*child, node))
    }

    pub(crate) fn probe_bundle(&mut self, rsc: RscIdx, node: NodeIdx) -> bool {
        let replicas = self.replicas(rsc);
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
            if self.max_per_node(bundle) == 1 {
                let how = Relation::ORDERED | Relation::IF_ON_SAME_NODE;
                for other in all.iter().filter(|other| other.container != container) {
                    self.order_tasks(container, Task::Monitor, other.container, Task::Start, how);
                }
            }
        }
        if let Some(remote) = replica.remote
            && self.create_probe(remote, node)
        {
            let key = self.key_of(remote, &Task::Monitor);
            let actions = &self[remote].actions;
            if let Some(probe) = self.actions.latest(actions, Some(&key), None, Some(node)) {
                any = true;
                let how = Relation::NESTED_REMOTE_PROBE;
                self.order_before(container, Task::Start, probe, how);
            }
        }
        any
    }
}
