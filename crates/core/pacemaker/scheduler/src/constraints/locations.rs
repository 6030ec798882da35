//! The table of location constraints.

use std::ops::{Index, IndexMut};

use ha_xml::NodeId;
use sched_model::role::Discovery;
use sched_model::{Cluster, LocationKind, NodeIdx, Role, RscIdx};

use crate::common::resources::replicas;

/// The scores that a location constraint, one of its rules, or node health gives to a resource.
#[derive(Debug, Clone)]
pub(crate) struct Location {
    pub(crate) rsc: RscIdx,
    /// The nodes that it applies to, each with its score.
    pub(crate) nodes: Vec<(NodeIdx, i32)>,
    /// `Role::Unknown` matches any role.
    pub(crate) role: Role,
    /// The `resource-discovery` setting, which controls probes on these nodes.
    pub(crate) discovery: Discovery,
    /// The `rsc_location` or `rule` element. `None` for node health.
    pub(crate) source: Option<NodeId>,
}

impl Location {
    /// The score for promoting an instance of `clone` on a node, if this location gives one.
    pub(crate) fn promotion_score(
        &self,
        cluster: &Cluster,
        clone: RscIdx,
        node: NodeIdx,
    ) -> Option<i32> {
        if self.role != Role::Promoted {
            return None;
        }
        let container = cluster.guest_container(node).filter(|_| {
            cluster.verdict.is_planned
                && cluster.is_bundle_node(node)
                && self.is_about_hosts(cluster, clone)
        });
        let host = container.and_then(|rsc| cluster.location(rsc, LocationKind::Assigned));
        self.score_on(host.unwrap_or(node))
    }

    /// [SCHED-82] Whether the location is about the hosts of a bundle's replicas. It then names a
    /// host, or its rule distinguishes between the hosts but not between the replicas.
    fn is_about_hosts(&self, cluster: &Cluster, clone: RscIdx) -> bool {
        if !self.source.is_some_and(|source| cluster.document.node(source).is("rule")) {
            return self.nodes.iter().all(|(named, _)| !cluster.is_bundle_node(*named));
        }
        let is_uniform = |nodes: &[NodeIdx]| {
            nodes.windows(2).all(|pair| self.score_on(pair[0]) == self.score_on(pair[1]))
        };
        let (mut hosts, replicas) =
            (cluster.node_order.clone(), replicas(cluster, cluster.outermost(clone)));
        hosts.retain(|node| !cluster.is_bundle_node(*node));
        !is_uniform(&hosts) && is_uniform(&Vec::from_iter(replicas.iter().filter_map(|it| it.node)))
    }

    /// Upstream builds a rule's node list in reverse, so the last entry wins.
    fn score_on(&self, node: NodeIdx) -> Option<i32> {
        self.nodes.iter().rev().find(|(other, _)| *other == node).map(|(_, score)| *score)
    }
}

/// An index into [`Locations`].
pub(crate) type LocationIdx = usize;

/// All locations, in the order in which they were unpacked. They are applied in reverse order.
#[derive(Debug)]
pub(crate) struct Locations {
    all: Vec<Location>,
    by_resource: Vec<Vec<LocationIdx>>,
}

impl Locations {
    pub(super) fn new(resource_count: usize) -> Self {
        Self { all: Vec::new(), by_resource: vec![Vec::new(); resource_count] }
    }

    pub(super) fn add(&mut self, location: Location) -> LocationIdx {
        let index = self.all.len();
        self.extend_to(location.rsc, index);
        self.all.push(location);
        index
    }

    /// Lists a location among those of `rsc`, which need not be the resource that it names.
    pub(crate) fn extend_to(&mut self, rsc: RscIdx, index: LocationIdx) {
        self.by_resource[rsc.index()].push(index);
    }

    /// The locations of a resource, oldest first, without those of its parents.
    pub(crate) fn of(&self, rsc: RscIdx) -> &[LocationIdx] {
        &self.by_resource[rsc.index()]
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Location> {
        self.all.iter()
    }
}

impl Index<LocationIdx> for Locations {
    type Output = Location;

    fn index(&self, index: LocationIdx) -> &Location {
        &self.all[index]
    }
}

impl IndexMut<LocationIdx> for Locations {
    fn index_mut(&mut self, index: LocationIdx) -> &mut Location {
        &mut self.all[index]
    }
}
