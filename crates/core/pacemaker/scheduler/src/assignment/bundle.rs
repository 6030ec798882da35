//! Assigns a bundle: first its containers, then each replica's IP address and connection, and then
//! the primitive inside.

use pcmk_types::score::INFINITY;
use sched_model::resource::Replica;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, LocationKind, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::Assigner;
use crate::causes;
use crate::common::nodes::preferred_nodes;
use crate::common::resources::{host_of, instance_matches, instances_of, max_per_node, replicas};
use crate::constraints::ColocationIdx;
use crate::constraints::tickets::ticket_cause;
use crate::criteria::threshold_reached;
use crate::exclusions::start_ban;

impl Assigner<'_> {
    pub(super) fn assign_bundle(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if self.cluster[rsc].is(RscFlags::ASSIGNING) {
            return None;
        }
        self.cluster[rsc].flags.insert(RscFlags::ASSIGNING);
        self.score_log.record_scores(self.cluster, rsc, "pcmk__bundle_assign");
        let containers = instances_of(self.cluster, rsc);
        let containers = merge_sort(&containers, &mut |a, b| self.compare_instances(a, b));
        let max = i32::try_from(containers.len()).unwrap_or(i32::MAX);
        let per_node = max_per_node(self.cluster, rsc);
        self.assign_instances(rsc, &containers, max, per_node);
        let replicas = replicas(self.cluster, rsc);
        for replica in &replicas {
            self.assign_replica(replica, prefer, stop_if_fail);
        }
        if let Some(inner) = self.cluster.bundled_resource(rsc) {
            for (node, entry) in self.cluster[inner].allowed.iter_mut() {
                let own = replicas.iter().any(|replica| replica.node == Some(node));
                entry.score = if own { 0 } else { -INFINITY };
            }
            self.cluster.set_cause(|cluster| causes::bundle(cluster, rsc));
            self.cluster.record_score_changes(inner);
            self.assign(inner, prefer, stop_if_fail);
        }
        self.cluster[rsc].flags.remove(RscFlags::ASSIGNING | RscFlags::UNASSIGNED);
        None
    }

    /// Assigns the rest of a replica whose container has been assigned.
    fn assign_replica(&mut self, replica: &Replica, prefer: Option<NodeIdx>, stop_if_fail: bool) {
        if let Some(ip) = replica.ip {
            self.assign(ip, prefer, stop_if_fail);
        }
        let host = self.cluster[replica.container].assigned_node();
        if let Some(remote) = replica.remote {
            if let Some(host) = host.filter(|host| self.cluster[*host].is_remote())
                && let Some(connection) = self.cluster[host].connection
            {
                // A container on a remote node is reached from the host of that node's connection.
                // [SCHED-124] Another host can take over if the replica's connection is banned there.
                let is_optional = self.cluster.verdict.is_planned;
                let score = if is_optional { INFINITY - 1 } else { INFINITY };
                self.colocations.add_implicit(self.cluster, remote, connection, score, true);
            }
            self.defer_reconnect(remote, replica.node);
            self.assign(remote, prefer, stop_if_fail);
        }
        let Some(child) = replica.child else { return };
        for node in self.cluster[child].allowed.nodes() {
            let score = if replica.node != Some(node) {
                -INFINITY
            } else if threshold_reached(self.cluster, child, node).is_none() {
                INFINITY
            } else {
                continue;
            };
            if let Some(entry) = self.cluster[child].allowed.get_mut(node) {
                entry.score = score;
            }
        }
        self.cluster.set_cause(|cluster| causes::bundle(cluster, cluster.outermost(child)));
        self.cluster.record_score_changes(child);
        if let Some(constraint) = self.tickets.ban_of(child) {
            self.cluster.set_cause(|cluster| ticket_cause(cluster, constraint));
            self.cluster.add_score_everywhere(child, -INFINITY);
        }
        // [SCHED-39] The scores above have replaced the ban of a start that an order blocks.
        let guest = replica.node.filter(|_| self.cluster[child].running_on.is_empty());
        if let Some(cause) =
            guest.and_then(|it| start_ban(self.cluster, self.exclusions, child, it))
        {
            self.cluster.set_cause(|_| cause);
            self.cluster.add_score_everywhere(child, -INFINITY);
        }
        let Some(clone) = self.cluster[child].parent else { return };
        self.cluster[clone].flags.insert(RscFlags::ASSIGNING);
        self.assign(child, replica.node, stop_if_fail);
        self.cluster[clone].flags.remove(RscFlags::ASSIGNING);
    }

    /// [SCHED-84] Keeps an ended connection stopped while the container's host is in maintenance. The
    /// container cannot be recovered then, so failed attempts would ban the connection from all hosts.
    fn defer_reconnect(&mut self, connection: RscIdx, guest: Option<NodeIdx>) {
        let resource = &self.cluster[connection];
        let has_ended = resource.running_on.is_empty() || resource.is(RscFlags::FAILED);
        let guest = guest.filter(|it| !self.cluster.is_unprobed_guest(*it));
        let host = guest.and_then(|it| self.cluster.guest_host_in_maintenance(it));
        if let Some(host) = host.filter(|_| has_ended && self.cluster.verdict.is_planned) {
            self.cluster.set_cause(|cluster| causes::unavailable(cluster, host));
            self.cluster.add_score_everywhere(connection, -INFINITY);
        }
    }

    /// [`host_of`], with containers on their assigned nodes.
    pub(super) fn host_of(&self, node: NodeIdx) -> Option<NodeIdx> {
        host_of(self.cluster, node, LocationKind::Assigned)
    }

    /// The container of `bundle` on the dependent's node. If the dependent is not assigned yet, its
    /// allowed nodes are tried in order of preference.
    fn compatible_container(&self, dependent: RscIdx, bundle: RscIdx) -> Option<RscIdx> {
        let containers = instances_of(self.cluster, bundle);
        let on = |node: NodeIdx| {
            let mut containers = containers.iter().copied();
            containers.find(|c| instance_matches(self.cluster, *c, node, Role::Unknown, false))
        };
        let own = self.cluster.location(dependent, LocationKind::Assigned);
        if let Some(node) = own.and_then(|node| self.host_of(node)) {
            return on(node);
        }
        let nodes = preferred_nodes(self.cluster, &self.cluster[dependent].allowed, None);
        nodes.into_iter().filter_map(|node| self.host_of(node)).find_map(on)
    }

    /// Applies a colocation whose primary is a bundle. Returns the change of the dependent's
    /// priority.
    pub(super) fn colocate_with_bundle(
        &mut self,
        dependent: RscIdx,
        bundle: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        if self.cluster[bundle].is(RscFlags::UNASSIGNED) {
            return 0;
        }
        let colocation = self.colocations[index].clone();
        let mandatory = colocation.score >= INFINITY;
        let needs_promoted = colocation.primary_role >= Role::Promoted;
        let needs_role = needs_promoted || self.needs_unpromoted(index);
        // [SCHED-82] Pairing considers one replica only, whatever its role and the dependent's other
        // colocations. It remains for a dependent's promotion, which does not choose a node.
        let chooses_node = colocation.dependent_role != Role::Promoted
            && self.cluster[dependent].is(RscFlags::UNASSIGNED);
        let considers_all =
            self.cluster.verdict.is_planned && (chooses_node || colocation.score <= -INFINITY);
        let replicas = replicas(self.cluster, bundle);
        let has_role = |cluster: &Cluster, replica: &Replica| {
            let is_promoted = |child: RscIdx| cluster[child].next_role >= Role::Promoted;
            !needs_role || replica.child.is_some_and(is_promoted) == needs_promoted
        };
        if self.cluster[colocation.dependent].kind() > ResourceKind::Group && !considers_all {
            let suits = |container: &RscIdx| {
                !(self.cluster.verdict.is_planned && mandatory)
                    || replicas
                        .iter()
                        .any(|it| it.container == *container && has_role(self.cluster, it))
            };
            if let Some(container) = self.compatible_container(dependent, bundle).filter(suits) {
                return self.apply_colocation(dependent, container, index);
            }
            return if mandatory { self.deny_unpaired(dependent, index) } else { 0 };
        }
        if !mandatory {
            let containers: Vec<_> = replicas.iter().map(|replica| replica.container).collect();
            return self.colocate_with_each(dependent, &containers, index);
        }
        let hosts: Vec<(NodeIdx, i32)> = replicas
            .iter()
            .filter(|replica| !self.cluster.any_has(replica.container, RscFlags::BLOCKED))
            // [SCHED-117] A container whose primitive cannot run provides no service.
            .filter(|replica| {
                let is_empty = |child: RscIdx| self.cluster[child].assigned.is_none();
                !(self.cluster.verdict.is_planned && replica.child.is_some_and(is_empty))
            })
            .filter(|replica| has_role(self.cluster, replica))
            .filter_map(|replica| self.cluster.location(replica.container, LocationKind::Assigned))
            .map(|node| (node, 0))
            .collect();
        self.intersect_nodes(dependent, &hosts, index, false);
        self.because_of_colocation(index);
        self.cluster.record_score_changes(dependent);
        0
    }
}
