//! Placement: which node each resource is to run on.

mod bundle;
mod clone;
mod colocation;
mod group;
mod group_tail;
mod influence;
mod instances;
pub(crate) mod interleave;
mod neutral;
pub(crate) mod primitive;
mod promotable;
mod utilization;
mod walks;

use std::cmp::Ordering;
use std::collections::BTreeSet;

use pcmk_types::score::INFINITY;
use sched_model::node_table::NodeTable;
use sched_model::options::Placement;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, Kind, NodeIdx, RscIdx};

use self::colocation::Gather;
use self::group_tail::GroupTail;
use self::walks::Walks;
use crate::common::nodes::compare_nodes;
use crate::constraints::{
    ColocationIdx, ColocationLists, Colocations, Constraints, Locations, Orderings, TicketNeeds,
};
use crate::score_log::ScoreLog;

/// Assigns every resource to a node, or to none, and chooses the instances to promote.
///
/// Of the constraints, only the colocations change: the connection of a bundle replica on a remote
/// node is colocated with that node's connection.
pub(crate) fn assign_resources(
    cluster: &mut Cluster,
    constraints: &mut Constraints,
    deferred: &BTreeSet<RscIdx>,
    score_log: &mut ScoreLog,
) {
    let Constraints { locations, colocations, orderings, ticket_needs } = constraints;
    let mut assigner = Assigner {
        cluster,
        colocations,
        score_log,
        locations,
        orderings,
        ticket_needs,
        deferred,
        walks: Walks::default(),
        group_tail: None,
    };
    assigner.assign_all();
    debug_assert!(assigner.group_tail.is_none(), "every group's assignment has completed");
}

struct Assigner<'a> {
    cluster: &'a mut Cluster,
    colocations: &'a mut Colocations,
    score_log: &'a mut ScoreLog,
    locations: &'a Locations,
    orderings: &'a Orderings,
    ticket_needs: &'a TicketNeeds,
    /// The top-level resources that are assigned last, and influence no other (SCHED-39).
    deferred: &'a BTreeSet<RscIdx>,
    walks: Walks,
    /// Set while the later members of a simple group are being assigned.
    group_tail: Option<GroupTail>,
}

impl Assigner<'_> {
    /// Places all resources: connections to remote nodes first.
    fn assign_all(&mut self) {
        if self.cluster.options.placement != Placement::Default {
            self.sort_resources();
        }
        self.score_log.tell_capacities(self.cluster, "Original");
        if self.cluster.have_remote_nodes {
            for rsc in self.cluster.top.clone() {
                if self.cluster[rsc].is_remote_node {
                    let target = self.cluster[rsc].partial_target;
                    self.assign(rsc, target, true);
                }
            }
        }
        let mut in_order = self.cluster.top.clone();
        in_order.sort_by_key(|rsc| self.deferred.contains(rsc));
        for rsc in in_order {
            if !self.cluster[rsc].is_remote_node {
                self.assign(rsc, None, true);
            }
        }
        self.score_log.tell_capacities(self.cluster, "Remaining");
    }

    /// Sorts resources for placement with regard to utilization.
    fn sort_resources(&mut self) {
        let order = self.cluster.node_order.clone();
        let score = |this: &Self, node: NodeIdx| this.cluster[node].score;
        let nodes = merge_sort(&order, &mut |a, b| {
            compare_nodes(self.cluster, a, b, &|node| score(self, node), None)
        });
        let top = self.cluster.top.clone();
        self.cluster.top = merge_sort(&top, &mut |a, b| self.compare_resources(a, b, &nodes));
    }

    fn compare_resources(&mut self, one: RscIdx, two: RscIdx, nodes: &[NodeIdx]) -> Ordering {
        let by_priority = self.cluster[two].priority.cmp(&self.cluster[one].priority);
        if by_priority != Ordering::Equal || nodes.is_empty() {
            return by_priority;
        }
        let mut tables = [one, two].map(|rsc| {
            let mut gather = Gather::of_itself();
            self.walk_colocations(rsc, &mut gather);
            gather.nodes.unwrap_or_default()
        });
        let [first, second] = &mut tables;
        let score = |table: &NodeTable, node: Option<NodeIdx>| {
            node.and_then(|node| table.get(node)).map_or(-INFINITY, |entry| entry.score)
        };
        let current = |rsc: RscIdx| match self.cluster[rsc].running_on.is_empty() {
            true => None,
            false => self.cluster.current_node(rsc),
        };
        let by_current = score(second, current(two)).cmp(&score(first, current(one)));
        nodes.iter().fold(by_current, |order, node| {
            order.then_with(|| score(second, Some(*node)).cmp(&score(first, Some(*node))))
        })
    }

    /// Places a resource; says where, if that is one node.
    fn assign(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        match self.cluster[rsc].kind() {
            Kind::Primitive => self.assign_primitive(rsc, prefer, stop_if_fail),
            Kind::Group => self.assign_group(rsc, prefer, stop_if_fail),
            Kind::Clone => self.assign_clone(rsc, prefer, stop_if_fail),
            Kind::Bundle => self.assign_bundle(rsc, prefer, stop_if_fail),
        }
    }

    /// What a colocation adds to a resource's scores or priority, seen from the dependent.
    fn apply_coloc_to(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self.cluster[dependent].kind() {
            Kind::Group => self.colocate_group_with(dependent, primary, colocation),
            _ => self.apply_coloc_from(dependent, primary, colocation),
        }
    }

    /// What a colocation adds to a resource's scores or priority, seen from the other.
    fn apply_coloc_from(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self.cluster[primary].kind() {
            Kind::Primitive => self.colocate_primitives(dependent, primary, colocation),
            Kind::Group => self.colocate_with_group(dependent, primary, colocation),
            Kind::Clone => self.colocate_with_clone(dependent, primary, colocation),
            Kind::Bundle => self.colocate_with_bundle(dependent, primary, colocation),
        }
    }
}

impl Assigner<'_> {
    /// The colocations that apply to `rsc` as a dependent.
    fn this_with(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        self.colocation_lists().this_with(rsc)
    }

    /// The colocations that apply to `rsc` as a primary.
    fn with_this(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        self.colocation_lists().with_this(rsc)
    }

    fn colocation_lists(&self) -> ColocationLists<'_> {
        let simple_group = self.group_tail.as_ref().map(|tail| tail.group);
        ColocationLists::new(self.cluster, self.colocations).with_simple_group(simple_group)
    }
}
