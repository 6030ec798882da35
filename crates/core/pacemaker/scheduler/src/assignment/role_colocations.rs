//! The effects of colocations on the choice of the promoted instances.

use pcmk_types::score::INFINITY;
use sched_model::{LocationKind, NodeIdx, Role, RscFlags, RscIdx};

use super::Assigner;
use super::colocation::same_attr_value;
use super::primitive::force_stop;
use crate::common::resources::is_fully_managed;
use crate::constraints::{Colocation, ColocationIdx};

impl Assigner<'_> {
    /// Applies the colocations of an assigned instance to its promotion priority. [SCHED-90] In an
    /// input from the planner, only a mandatory one decides whether the instance can be promoted.
    /// Returns whether the instance can, although its priority is now negative.
    pub(super) fn apply_role_colocations(&mut self, instance: RscIdx) -> bool {
        let own = self.cluster[instance].priority;
        let (mut is_required, mut is_forbidden) = (false, false);
        for index in self.this_with(instance) {
            let Colocation { primary, dependent_role, .. } = self.colocations[index];
            let change = self.apply_colocation(instance, primary, index);
            self.because_of_colocation(index);
            self.cluster.record_score_changes_recursive(instance);
            is_forbidden |= change <= -INFINITY;
            if change >= INFINITY && dependent_role == Role::Unpromoted {
                self.only_promotable.insert(instance, index);
            } else {
                is_required |= change >= INFINITY;
            }
        }
        if !self.cluster.verdict.is_planned {
            return false;
        }
        let priority = &mut self.cluster[instance].priority;
        if own < 0 && !is_required {
            *priority = own.min(*priority);
        }
        own >= 0 && !is_forbidden && (1 - INFINITY..0).contains(priority)
    }

    /// Raises a negative promotion priority to 0, also that of a group's members.
    pub(super) fn keep_eligible(&mut self, rsc: RscIdx) {
        let resource = &mut self.cluster[rsc];
        resource.priority = resource.priority.max(0);
        resource.sort_index = resource.sort_index.max(0);
        for child in resource.children.clone() {
            self.keep_eligible(child);
        }
    }

    /// [SCHED-90] Stops an instance that was not chosen, if it must not be unpromoted on its node.
    pub(super) fn stop_if_only_promotable(&mut self, instance: RscIdx) {
        if let Some(index) = self.only_promotable.remove(&instance)
            && self.cluster.verdict.is_planned
            && self.cluster[instance].is(RscFlags::MANAGED)
            && self.cluster[instance].next_role == Role::Unpromoted
        {
            self.because_of_colocation(index);
            self.cluster.record_blocker(instance);
            force_stop(self.cluster, instance);
        }
    }

    /// [SCHED-111] Reorders the candidates for promotion, so that the promoted role avoids a
    /// dependent that the cluster cannot demote, and makes way for one that is banned beside it.
    pub(super) fn rank_for_dependents(&mut self, clone: RscIdx, candidates: &mut [RscIdx]) {
        // An instance that the cluster cannot demote must keep its rank.
        if !self.cluster.verdict.is_planned || !is_fully_managed(self.cluster, clone) {
            return;
        }
        let node_of = |it: &RscIdx| self.cluster.location(*it, LocationKind::Assigned);
        for index in self.with_this(clone) {
            let Colocation { dependent_role, primary_role, score, .. } = self.colocations[index];
            if [dependent_role, primary_role] != [Role::Promoted; 2] {
                continue;
            }
            let best = candidates.first().copied();
            let may_yield = |it: RscIdx| {
                self.cluster[it].sort_index < INFINITY
                    && node_of(&it).is_some_and(|node| self.is_banned_beside(index, node))
            };
            if score <= -INFINITY {
                let is_taken = |node| self.has_unmanaged_promotion_beside(index, node);
                candidates.sort_by_cached_key(|it| node_of(it).is_some_and(is_taken));
            } else if score >= INFINITY && best.is_some_and(may_yield) {
                let suits = |node| self.can_promote_beside(index, node);
                candidates.sort_by_cached_key(|it| !node_of(it).is_some_and(suits));
            }
            if candidates.first().copied() != best {
                self.yielded_promotions.insert(clone, index);
            }
        }
    }

    fn is_promotion_banned(&self, clone: RscIdx, node: NodeIdx) -> bool {
        let locations = self.locations.of(clone).iter().map(|it| &self.locations[*it]);
        let mut scores = locations.filter_map(|it| it.promotion_score(self.cluster, clone, node));
        scores.any(|score| score <= -INFINITY)
    }

    /// Whether a dependent with influence is banned from the promoted role beside a node.
    fn is_banned_beside(&self, index: ColocationIdx, node: NodeIdx) -> bool {
        let dependent = self.colocations[index].dependent;
        let nodes = self.cluster.node_order.iter();
        let mut matching = nodes.filter(|it| self.is_beside(index, **it, node));
        self.has_influence(index, None)
            && matching.all(|it| self.is_promotion_banned(dependent, *it))
    }

    /// Whether a dependent has a healthy instance with a promotion score beside a node.
    fn can_promote_beside(&self, index: ColocationIdx, node: NodeIdx) -> bool {
        let dependent = self.colocations[index].dependent;
        self.cluster[dependent].children.iter().any(|&instance| {
            let suits = |own: &NodeIdx| {
                self.is_beside(index, *own, node)
                    && !self.is_promotion_banned(dependent, *own)
                    && self.offers_promotion(instance, *own)
            };
            self.cluster.state(instance, false) == Role::Unknown
                && is_fully_managed(self.cluster, instance)
                && !self.cluster.any_has(instance, RscFlags::FAILED)
                && self.cluster.locations(instance, LocationKind::Current).iter().any(suits)
        })
    }

    fn has_unmanaged_promotion_beside(&self, index: ColocationIdx, node: NodeIdx) -> bool {
        self.cluster[self.colocations[index].dependent].children.iter().any(|instance| {
            let mut nodes = self.cluster[*instance].running_on.iter();
            !self.cluster[*instance].is(RscFlags::MANAGED)
                && self.cluster.state(*instance, true) == Role::Promoted
                && nodes.any(|it| self.is_beside(index, *it, node))
        })
    }

    /// Whether a colocation takes the nodes of its dependent and its primary for one location.
    fn is_beside(&self, index: ColocationIdx, own: NodeIdx, other: NodeIdx) -> bool {
        let Colocation { dependent, primary, attribute, .. } = &self.colocations[index];
        same_attr_value(
            self.colocation_attr(own, attribute, *dependent),
            self.colocation_attr(other, attribute, *primary),
        )
    }
}
