//! Placing a bundle: containers, then what goes with each, then what is inside.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::resource::Replica;
use sched_model::sort::merge_sort;
use sched_model::{Kind, NodeIdx, Role, RscFlags, RscIdx, Whence};

use crate::causes;
use crate::plan::{ColocationIdx, Plan};

impl Plan {
    /// The replicas of a bundle.
    pub(crate) fn replicas(&self, bundle: RscIdx) -> Vec<Replica> {
        self[bundle].as_bundle().map(|bundle| bundle.replicas.clone()).unwrap_or_default()
    }

    pub(crate) fn assign_bundle(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        self[rsc].flags.set(RscFlags::ASSIGNING);
        self.tell_scores(rsc, "pcmk__bundle_assign");
        let containers = self.instances_of(rsc);
        let containers = merge_sort(&containers, &mut |a, b| self.compare_instances(a, b));
        let max = i32::try_from(containers.len()).unwrap_or(i32::MAX);
        let per_node = self.max_per_node(rsc);
        self.assign_instances(rsc, &containers, max, per_node);
        let replicas = self.replicas(rsc);
        for replica in &replicas {
            self.assign_replica(replica, prefer, stop_if_fail);
        }
        if let Some(inner) = self.bundled_resource(rsc) {
            for (node, entry) in self[inner].allowed.iter_mut() {
                let own = replicas.iter().any(|replica| replica.node == Some(node));
                entry.score = if own { 0 } else { -INFINITY };
            }
            self.because(|cluster| causes::bundle(cluster, rsc));
            self.settle(inner);
            self.assign(inner, prefer, stop_if_fail);
        }
        self[rsc].flags.clear(RscFlags::ASSIGNING | RscFlags::UNASSIGNED);
        None
    }

    fn assign_replica(&mut self, replica: &Replica, prefer: Option<NodeIdx>, stop_if_fail: bool) {
        if let Some(ip) = replica.ip {
            self.assign(ip, prefer, stop_if_fail);
        }
        let host = self[replica.container].assigned_node();
        if let Some(remote) = replica.remote {
            if let Some(host) = host.filter(|host| self[*host].is_remote())
                && let Some(connection) = self[host].connection
            {
                self.colocate_internally(remote, connection, INFINITY, true);
            }
            self.assign(remote, prefer, stop_if_fail);
        }
        let Some(child) = replica.child else { return };
        for node in self[child].allowed.nodes() {
            let score = if replica.node != Some(node) {
                -INFINITY
            } else if self.threshold_reached(child, node).is_none() {
                INFINITY
            } else {
                continue;
            };
            if let Some(entry) = self[child].allowed.get_mut(node) {
                entry.score = score;
            }
        }
        self.because(|cluster| causes::bundle(cluster, cluster.uber_parent(child)));
        self.settle(child);
        let Some(clone) = self[child].parent else { return };
        self[clone].flags.set(RscFlags::ASSIGNING);
        self.assign(child, replica.node, stop_if_fail);
        self[clone].flags.clear(RscFlags::ASSIGNING);
    }

    pub(crate) fn apply_bundle_location(&mut self, rsc: RscIdx, location: usize) {
        self.apply_own_location(rsc, location);
        for replica in self.replicas(rsc) {
            self.apply_location(replica.container, location);
            if let Some(ip) = replica.ip {
                self.apply_location(ip, location);
            }
        }
        let role = self.locations[location].role;
        if matches!(role, Role::Unpromoted | Role::Promoted)
            && let Some(inner) = self.bundled_resource(rsc)
        {
            self.apply_location(inner, location);
            self.of[inner.at()].locations.push(location);
        }
    }

    /// The node that a bundle's replica runs on, or the node itself.
    fn host_of(&self, node: NodeIdx) -> Option<NodeIdx> {
        match self.guest_container(node).filter(|_| self.is_bundle_node(node)) {
            Some(container) => self.location(container, Whence::Assigned),
            None => Some(node),
        }
    }

    fn compatible_container(&self, dependent: RscIdx, bundle: RscIdx) -> Option<RscIdx> {
        let containers = self.instances_of(bundle);
        let on = |node: NodeIdx| {
            let mut containers = containers.iter().copied();
            containers.find(|c| self.instance_matches(*c, node, Role::Unknown, false))
        };
        let own = self.location(dependent, Whence::Assigned);
        if let Some(node) = own.and_then(|node| self.host_of(node)) {
            return on(node);
        }
        let nodes = self.preferred_nodes(&self[dependent].allowed, None);
        nodes.into_iter().filter_map(|node| self.host_of(node)).find_map(on)
    }

    pub(crate) fn colocate_with_bundle(
        &mut self,
        dependent: RscIdx,
        bundle: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        if self[bundle].is(RscFlags::UNASSIGNED) {
            return 0;
        }
        let colocation = self.colocations[index].clone();
        let mandatory = colocation.score >= INFINITY;
        if self[colocation.dependent].kind() > Kind::Group {
            if let Some(container) = self.compatible_container(dependent, bundle) {
                return self.apply_coloc_to(dependent, container, index);
            }
            if mandatory {
                self.because_of_colocation(index);
                self.refuse(dependent);
                self.assign_to(dependent, None, true, true);
            }
            return 0;
        }
        let replicas = self.replicas(bundle);
        if !mandatory {
            return replicas.iter().fold(0, |delta, replica| {
                add_scores(delta, self.apply_coloc_from(dependent, replica.container, index))
            });
        }
        let needs_promoted = colocation.primary_role >= Role::Promoted;
        let hosts: Vec<(NodeIdx, i32)> = replicas
            .iter()
            .filter(|replica| !self.any_has(replica.container, RscFlags::BLOCKED))
            .filter(|replica| {
                !needs_promoted
                    || replica.child.is_some_and(|c| self[c].next_role >= Role::Promoted)
            })
            .filter_map(|replica| self.location(replica.container, Whence::Assigned))
            .map(|node| (node, 0))
            .collect();
        self.intersect_nodes(dependent, &hosts, false);
        self.because_of_colocation(index);
        self.settle(dependent);
        0
    }
}
