//! Applies location constraints to the allowed nodes of resources.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::role::Discovery;
use sched_model::{Cluster, NodeIdx, ResourceKind, Role, RscIdx};

use super::NodeCriteria;
use crate::causes::location_cause;
use crate::common::resources::{is_colocated_group, replicas};
use crate::constraints::{Location, LocationIdx};

impl NodeCriteria<'_> {
    /// Applies a location to a resource and its children.
    pub(super) fn apply_location(&mut self, rsc: RscIdx, location: LocationIdx) {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => {
                apply_own_location(self.cluster, rsc, &self.locations[location]);
            }
            ResourceKind::Group => self.apply_group_location(rsc, location),
            ResourceKind::Clone => self.apply_clone_location(rsc, location),
            ResourceKind::Bundle => self.apply_bundle_location(rsc, location),
        }
    }

    fn apply_group_location(&mut self, rsc: RscIdx, location: LocationIdx) {
        let location = &self.locations[location];
        let nodes = &location.nodes;
        apply_location_nodes(self.cluster, rsc, location, nodes);
        // The later members follow the first through their colocations, which would multiply the
        // score. They get 0, which only allows the node.
        let colocated = is_colocated_group(self.cluster, rsc);
        // [SCHED-45] A member on a guest that uses its host's attributes would pull the next member
        // to that host. If the group has such a member, bans apply to all members.
        let follows_host = |member: &RscIdx| {
            self.cluster[*member].meta("container-attribute-target") == Some("host")
        };
        let keeps_bans = self.cluster.verdict.is_planned
            && self.cluster.have_remote_nodes
            && self.cluster[rsc].children.iter().any(follows_host);
        let later_score = |score| if keeps_bans && score == -INFINITY { score } else { 0 };
        let neutral: Vec<_> = nodes.iter().map(|(node, it)| (*node, later_score(*it))).collect();
        for (idx, member) in self.cluster[rsc].children.clone().into_iter().enumerate() {
            let nodes = if colocated && idx > 0 { &neutral } else { nodes };
            apply_location_nodes(self.cluster, member, location, nodes);
        }
    }

    fn apply_clone_location(&mut self, rsc: RscIdx, location: LocationIdx) {
        apply_own_location(self.cluster, rsc, &self.locations[location]);
        for instance in self.cluster[rsc].children.clone() {
            self.apply_location(instance, location);
        }
    }

    fn apply_bundle_location(&mut self, rsc: RscIdx, location: LocationIdx) {
        apply_own_location(self.cluster, rsc, &self.locations[location]);
        for replica in replicas(self.cluster, rsc) {
            self.apply_location(replica.container, location);
            if let Some(ip) = replica.ip {
                self.apply_location(ip, location);
            }
        }
        let role = self.locations[location].role;
        if matches!(role, Role::Unpromoted | Role::Promoted)
            && let Some(inner) = self.cluster.bundled_resource(rsc)
        {
            self.apply_location(inner, location);
            self.locations.extend_to(inner, location);
        }
    }
}

/// Applies a location with the scores in `nodes`, unless it is meant for another role.
fn apply_location_nodes(
    cluster: &mut Cluster,
    rsc: RscIdx,
    location: &Location,
    nodes: &[(NodeIdx, i32)],
) {
    let (role, discovery) = (location.role, location.discovery);
    if role > sched_model::Role::Unknown && role != cluster[rsc].next_role {
        return;
    }
    let cause = cluster.reasons.is_some().then(|| {
        let mut cause = location_cause(cluster, location);
        // Only the later members of a group get other scores than the configured ones.
        if nodes != location.nodes.as_slice() {
            cause.text.push_str(", whose score goes to the first member of the group");
        }
        cause
    });
    cluster.set_cause(|_| cause.unwrap_or_default());
    let names_node =
        location.source.is_some_and(|it| cluster.document.node(it).attr("node").is_some());
    for (node, score) in nodes.iter().copied() {
        // [SCHED-116] A rule or a health score does not admit a resource to a bundle node.
        let is_reserved = cluster.is_bundle_node(node) && !cluster[rsc].allowed.contains(node);
        if is_reserved && !names_node && cluster.verdict.is_planned {
            continue;
        }
        let of_node = cluster[node].discovery;
        let resource = &mut cluster[rsc];
        match resource.allowed.get_mut(node) {
            Some(entry) => {
                entry.score = add_scores(entry.score, score);
                cluster.record_score_added(rsc, node, score);
            }
            None => {
                let entry = sched_model::node_table::AllowedNode::new(score, of_node);
                resource.allowed.insert(node, entry);
                cluster.record_score_changes(rsc);
            }
        }
        let resource = &mut cluster[rsc];
        if let Some(entry) = resource.allowed.get_mut(node)
            && entry.discovery < discovery
        {
            entry.discovery = discovery;
            resource.exclusive_discovery |= discovery == Discovery::Exclusive;
        }
    }
}

/// Applies a location to one resource, but not to its children.
pub(crate) fn apply_own_location(cluster: &mut Cluster, rsc: RscIdx, location: &Location) {
    apply_location_nodes(cluster, rsc, location, &location.nodes);
}
