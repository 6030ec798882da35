//! Assignment decisions that anticipate how interleaved instances will be paired.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::{
    Cluster, LocationKind, NodeIdx, OrderingFlags, ResourceKind, Role, RscFlags, RscIdx,
};

use super::Assigner;
use crate::common::nodes::preferred_nodes;
use crate::common::resources::{
    are_paired, compatible_instance, instance_matches, instances_of, is_fully_managed, service_of,
};
use crate::constraints::{Colocation, Orderings};
use crate::exclusions::is_promotion_pinned;

impl Assigner<'_> {
    /// [SCHED-22] The instances in the order in which they are offered the promoted role. Those
    /// that an interleaved order will keep from running come last. [SCHED-52] Of the others, those
    /// with a pinned promotion come first, and [SCHED-111] those that hinder a dependent last.
    pub(super) fn promotion_candidates(&mut self, clone: RscIdx) -> Vec<RscIdx> {
        let mut instances = self.cluster[clone].children.clone();
        self.rank_for_dependents(clone, &mut instances);
        for pins in [&self.exclusions.pins, &self.exclusions.kept_promotions] {
            instances.sort_by_key(|instance| !is_promotion_pinned(self.cluster, pins, *instance));
        }
        if mutant::active("SCHED-22/remove") {
            return instances;
        }
        let prerequisites = self.interleaved_prerequisites(clone);
        instances.sort_by_cached_key(|instance| {
            is_fully_managed(self.cluster, *instance)
                && self.cluster.location(*instance, LocationKind::Assigned).is_some_and(|node| {
                    prerequisites.iter().any(|first| self.will_be_absent(*first, node))
                        || missing_partner(
                            self.cluster,
                            self.orderings,
                            clone,
                            &Task::Promote,
                            node,
                        )
                        .is_some()
                })
        });
        instances
    }

    /// Assigns the clones that must be promoted on a node before `clone` can be promoted there.
    pub(super) fn assign_promotion_prerequisites(&mut self, clone: RscIdx) {
        for (first, role) in
            partners(self.cluster, self.orderings, clone, &Task::Promote, false).collect::<Vec<_>>()
        {
            if role == Role::Promoted && !self.cluster[first].is(RscFlags::ASSIGNING) {
                self.assign(first, None, true);
            }
        }
    }

    /// The clones that must run on a node, directly or indirectly, for a promotion there.
    fn interleaved_prerequisites(&self, clone: RscIdx) -> Vec<RscIdx> {
        let (mut found, mut visited) = (vec![clone], 0);
        while let Some(&then) = found.get(visited) {
            visited += 1;
            if !is_true(self.cluster[then].meta("interleave")) {
                continue;
            }
            for order in self.orderings.iter().filter(|order| order.then.rsc == Some(then)) {
                if let Some(first) = order.first.rsc
                    && self.cluster[first].kind() == ResourceKind::Clone
                    && order.relation.contains(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS)
                    && matches!(order.then.task.as_ref(), Some(Task::Start | Task::Promote))
                    && !found.contains(&first)
                {
                    found.push(first);
                }
            }
        }
        found.split_off(1)
    }

    /// Whether a clone is certain to have no instance on a node. Until it is assigned, only its
    /// bans are known.
    fn will_be_absent(&self, clone: RscIdx, node: NodeIdx) -> bool {
        if !self.cluster[clone].is(RscFlags::UNASSIGNED) {
            let nodes = self.cluster.locations(clone, LocationKind::Assigned);
            return !nodes.iter().any(|it| is_beside(self.cluster, *it, node));
        }
        let mut allowed = self.cluster[clone].allowed.iter();
        !allowed.any(|(it, entry)| entry.score > -INFINITY && is_beside(self.cluster, it, node))
            && is_fully_managed(self.cluster, clone)
            && !mutant::active("SCHED-22/weaken")
    }

    /// [SCHED-23] The instance of `clone` that an interleaved dependent is colocated with. The
    /// choice ties the dependent to one node, which its other colocations must therefore permit.
    /// [SCHED-43] The node must also have the capacity for the dependent, and if possible for its
    /// whole group.
    pub(super) fn colocation_partner(&self, dependent: RscIdx, clone: RscIdx) -> Option<RscIdx> {
        let best = compatible_instance(self.cluster, dependent, clone, Role::Unknown, false)?;
        let colocations = self.this_with(self.cluster.uber_parent(dependent));
        let is_permitted = |node: NodeIdx| {
            !self.is_too_full(node, dependent)
                && !colocations.iter().any(|index| self.excludes(&self.colocations[*index], node))
        };
        let fits_group = |node: NodeIdx| !self.truncates_group(node, dependent);
        let best_node =
            self.cluster.location(best, LocationKind::Assigned).filter(|node| is_permitted(*node));
        if !self.cluster[dependent].is(RscFlags::UNASSIGNED)
            || best_node.is_some_and(fits_group)
            || mutant::active("SCHED-23/remove")
        {
            return Some(best);
        }
        let allowed = &self.cluster[dependent].allowed;
        let partner_on = |node: NodeIdx| {
            allowed
                .get(node)
                .filter(|entry| self.cluster.is_usable(node, entry) && is_permitted(node))?;
            let mut instances = self.cluster[clone].children.iter().copied();
            instances.find(|instance| {
                instance_matches(self.cluster, *instance, node, Role::Unknown, false)
            })
        };
        let nodes = preferred_nodes(self.cluster, allowed, None);
        let for_group = nodes.iter().copied().filter(|node| fits_group(*node)).find_map(partner_on);
        for_group
            .or(best_node.and(Some(best)))
            .or_else(|| nodes.into_iter().find_map(partner_on))
            .or(Some(best))
    }

    /// Whether a mandatory colocation with an assigned primary keeps its dependent off a node.
    fn excludes(&self, colocation: &Colocation, node: NodeIdx) -> bool {
        let Colocation { primary, primary_role, dependent_role, score, .. } = *colocation;
        if score.abs() < INFINITY
            || dependent_role != Role::Unknown
            || !colocation.is_by_node()
            || self.cluster[primary].is(RscFlags::UNASSIGNED)
            || (score < 0 && mutant::active("SCHED-23/weaken"))
        {
            return false;
        }
        let matches =
            |rsc: &RscIdx| instance_matches(self.cluster, *rsc, node, primary_role, false);
        let is_there = match self.cluster[primary].kind() {
            ResourceKind::Primitive | ResourceKind::Group => matches(&primary),
            ResourceKind::Clone => self.cluster[primary].children.iter().any(matches),
            ResourceKind::Bundle => return false,
        };
        is_there != (score > 0)
    }
}

fn is_beside(cluster: &Cluster, one: NodeIdx, two: NodeIdx) -> bool {
    are_paired(cluster, one, two, LocationKind::Assigned)
}

/// The clones and bundles that an interleaved one's task needs on the same node, each with the role that it
/// must have. [SCHED-51] An asymmetric ordering counts only for a new start or promotion: it can
/// prevent one, but does not affect an instance that has the role already.
fn partners(
    cluster: &Cluster,
    orderings: &Orderings,
    clone: RscIdx,
    task: &Task,
    has_role: bool,
) -> impl Iterator<Item = (RscIdx, Role)> {
    let counts_one_way = cluster.verdict.is_planned && !has_role;
    let clone = if cluster.verdict.is_planned { cluster.outermost(clone) } else { clone };
    let is_paired = move |first: RscIdx| match cluster[first].kind() {
        _ if cluster.outermost(first) == clone => false,
        ResourceKind::Clone => true,
        ResourceKind::Bundle => cluster.verdict.is_planned,
        ResourceKind::Primitive | ResourceKind::Group => false,
    };
    let is_interleaved = is_true(cluster[clone].meta("interleave"));
    let orders = if is_interleaved { orderings.as_slice() } else { &[] };
    orders.iter().filter_map(move |order| {
        let first = order.first.rsc.filter(|it| is_paired(*it))?;
        let role = match order.first.task.as_ref()? {
            Task::Start | Task::Running => Role::Started,
            Task::Promote | Task::Promoted => Role::Promoted,
            _ => return None,
        };
        let is_mandatory = order.then.rsc == Some(clone)
            && order.then.task.as_ref() == Some(task)
            && (order.relation.contains(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS)
                || order.relation.contains(OrderingFlags::ASYMMETRIC) && counts_one_way);
        is_mandatory.then_some((first, role))
    })
}

/// Whether the start or promotion of an instance of `clone` needs one of `first` on its own node.
pub(crate) fn is_partner(
    cluster: &Cluster,
    orderings: &Orderings,
    clone: RscIdx,
    first: RscIdx,
) -> bool {
    [Task::Start, Task::Promote]
        .iter()
        .any(|task| partners(cluster, orderings, clone, task, false).any(|(it, _)| it == first))
}

/// Finds an assigned clone that will lack, on `node`, the role that `task` of `clone` needs there.
/// Returns that clone and the role.
pub(crate) fn missing_partner(
    cluster: &Cluster,
    orderings: &Orderings,
    clone: RscIdx,
    task: &Task,
    node: NodeIdx,
) -> Option<(RscIdx, Role)> {
    let has_role = instances_of(cluster, clone).iter().any(|instance| {
        cluster[*instance].running_on.contains(&node)
            && (*task != Task::Promote || cluster.state(*instance, true) == Role::Promoted)
    });
    partners(cluster, orderings, clone, task, has_role).find(|&(first, role)| {
        let serves =
            |instance: &RscIdx| role != Role::Promoted || cluster.state(*instance, false) == role;
        !cluster[first].is(RscFlags::UNASSIGNED)
            && !instances_beside(cluster, first, node).iter().any(serves)
    })
}

/// The instances of a clone, or of a bundle's service, that are assigned to `node` or beside it.
pub(crate) fn instances_beside(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> Vec<RscIdx> {
    let mut instances = instances_of(cluster, service_of(cluster, rsc));
    instances.retain(|instance| {
        let own = cluster.location(*instance, LocationKind::Assigned);
        own.is_some_and(|it| is_beside(cluster, it, node))
    });
    instances
}
