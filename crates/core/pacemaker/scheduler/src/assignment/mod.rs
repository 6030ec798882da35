//! Assignment: chooses a node for each primitive, and the instances to promote.
//!
//! Assignment is recursive. A resource first assigns the primaries that it is colocated with, and a
//! member is assigned through its group or clone. The `ASSIGNING` flag breaks cycles.

mod bundle;
mod chain;
mod clone;
pub(crate) mod colocation;
mod deferral;
pub(crate) mod found_promotions;
mod group;
mod group_tail;
mod influence;
mod instances;
pub(crate) mod interleave;
mod later_members;
mod neutral;
mod pins;
pub(crate) mod primitive;
mod promotable;
mod role_colocations;
mod score_walk;
mod utilization;
mod walks;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::score::INFINITY;
use sched_model::node_table::NodeTable;
use sched_model::options::PlacementStrategy;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};

use self::chain::ChainSums;
use self::group_tail::GroupTail;
use self::score_walk::ScoreWalk;
use self::walks::WalkBudget;
use crate::common::nodes::compare_nodes;
use crate::constraints::{
    ColocationIdx, ColocationLists, Colocations, Constraints, Locations, Orderings,
    TicketConstraints,
};
use crate::exclusions::Exclusions;
use crate::score_log::ScoreLog;

/// Assigns every resource to a node, or to none, and chooses the instances to promote.
///
/// Of the constraints, only the colocations change: the connection of a bundle replica on a remote
/// node is colocated with that node's connection.
///
/// Returns the clones whose promotion has yielded to a dependent, with that colocation (SCHED-111).
pub(crate) fn assign_resources(
    cluster: &mut Cluster,
    constraints: &mut Constraints,
    exclusions: &Exclusions,
    score_log: &mut ScoreLog,
) -> BTreeMap<RscIdx, ColocationIdx> {
    let mut assigner = Assigner::new(cluster, constraints, exclusions, score_log);
    assigner.assign_all();
    debug_assert!(assigner.group_tail.is_none(), "every group's assignment has completed");
    let yielded_promotions = assigner.yielded_promotions;
    debug_assert!(
        cluster.resources.iter().all(|resource| !resource.is(RscFlags::ASSIGNING)),
        "every assignment that has begun has completed"
    );
    yielded_promotions
}

struct Assigner<'a> {
    cluster: &'a mut Cluster,
    colocations: &'a mut Colocations,
    score_log: &'a mut ScoreLog,
    locations: &'a Locations,
    orderings: &'a Orderings,
    tickets: &'a TicketConstraints,
    exclusions: &'a Exclusions,
    /// The top-level resources whose preferences do not count for their primaries (SCHED-39).
    without_influence: BTreeSet<RscIdx>,
    walks: WalkBudget,
    /// Set while the later members of a simple group are being assigned.
    group_tail: Option<GroupTail>,
    chains: ChainSums,
    /// Set when an optional colocation is dropped because it would leave its dependent no node.
    has_rolled_back: bool,
    /// The scores of promotable instances before their colocations were applied (SCHED-95).
    own_scores: BTreeMap<RscIdx, NodeTable>,
    /// The instances that a colocation forbids to be unpromoted on their nodes (SCHED-90).
    only_promotable: BTreeMap<RscIdx, ColocationIdx>,
    yielded_promotions: BTreeMap<RscIdx, ColocationIdx>,
}

impl<'a> Assigner<'a> {
    fn new(
        cluster: &'a mut Cluster,
        constraints: &'a mut Constraints,
        exclusions: &'a Exclusions,
        score_log: &'a mut ScoreLog,
    ) -> Self {
        let Constraints { locations, colocations, orderings, tickets } = constraints;
        Self {
            without_influence: exclusions.without_influence(cluster),
            cluster,
            colocations,
            score_log,
            locations,
            orderings,
            tickets,
            exclusions,
            walks: WalkBudget::default(),
            group_tail: None,
            chains: ChainSums::default(),
            has_rolled_back: false,
            own_scores: BTreeMap::new(),
            only_promotable: BTreeMap::new(),
            yielded_promotions: BTreeMap::new(),
        }
    }

    /// Assigns all top-level resources. Remote connections come first, because they decide which
    /// remote nodes are available.
    fn assign_all(&mut self) {
        if self.cluster.options.placement != PlacementStrategy::Default {
            self.sort_resources();
        }
        self.score_log.record_capacities(self.cluster, "Original");
        if self.cluster.have_remote_nodes {
            for rsc in self.cluster.top_level.clone() {
                if self.cluster[rsc].is_remote_connection {
                    let target = self.cluster[rsc].partial_target;
                    self.assign(rsc, target, true);
                }
            }
        }
        for rsc in self.assignment_order() {
            if !self.cluster[rsc].is_remote_connection {
                self.assign(rsc, None, true);
            }
        }
        self.score_log.record_capacities(self.cluster, "Remaining");
    }

    /// Sorts the top-level resources for a placement strategy that considers utilization.
    fn sort_resources(&mut self) {
        let order = self.cluster.node_order.clone();
        let nodes = merge_sort(&order, &mut |a, b| {
            compare_nodes(self.cluster, a, b, &|node| self.cluster[node].score, None)
        });
        let top = self.cluster.top_level.clone();
        self.cluster.top_level = merge_sort(&top, &mut |a, b| self.compare_resources(a, b, &nodes));
    }

    /// Orders by priority, then by the score on the current node, then by the scores on `nodes`.
    fn compare_resources(&mut self, one: RscIdx, two: RscIdx, nodes: &[NodeIdx]) -> Ordering {
        let by_priority = self.cluster[two].priority.cmp(&self.cluster[one].priority);
        if by_priority != Ordering::Equal || nodes.is_empty() {
            return by_priority;
        }
        let mut tables = [one, two].map(|rsc| {
            let mut walk = ScoreWalk::over_primaries();
            self.walk_colocations(rsc, &mut walk);
            walk.nodes.unwrap_or_default()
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

    /// Assigns a resource. Returns its node if it is a primitive or a colocated group that got one.
    ///
    /// `prefer` wins if no node has a higher score. With `stop_if_fail`, a resource that gets no
    /// node is stopped. Without it, the caller may undo the assignment and try again.
    fn assign(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => self.assign_primitive(rsc, prefer, stop_if_fail),
            ResourceKind::Group => self.assign_group(rsc, prefer, stop_if_fail),
            ResourceKind::Clone => self.assign_clone(rsc, prefer, stop_if_fail),
            ResourceKind::Bundle => self.assign_bundle(rsc, prefer, stop_if_fail),
        }
    }

    /// Applies a colocation to the dependent's scores or promotion priority, and returns the change
    /// of that priority.
    fn apply_colocation(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self.cluster[dependent].kind() {
            ResourceKind::Group => self.colocate_group_with(dependent, primary, colocation),
            _ => self.colocate_with_primary(dependent, primary, colocation),
        }
    }

    /// Like [`Self::apply_colocation`], once a dependent group has been resolved to a member.
    fn colocate_with_primary(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self.cluster[primary].kind() {
            ResourceKind::Primitive => self.colocate_primitives(dependent, primary, colocation),
            ResourceKind::Group => self.colocate_with_group(dependent, primary, colocation),
            ResourceKind::Clone => self.colocate_with_clone(dependent, primary, colocation),
            ResourceKind::Bundle => self.colocate_with_bundle(dependent, primary, colocation),
        }
    }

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
