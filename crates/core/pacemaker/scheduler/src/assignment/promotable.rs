//! Chooses the instances of a promotable clone to promote, once they have been assigned.
//!
//! An instance's `priority` starts as its promotion score, and role constraints change it. Its
//! `sort_index` then adds the clone's score on that node, and the best instances are promoted.

use std::cmp::Ordering;

use pcmk_types::key::clone_strip;
use pcmk_types::score::{INFINITY, add_scores};
use sched_model::resource::VariantData;
use sched_model::role::NoQuorumPolicy;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, LocationKind, NodeIdx, Role, RscFlags, RscIdx};

use super::Assigner;
use super::colocation::same_attr_value;
use super::found_promotions::{PRESUMED_SCORE, awaits_score};
use crate::causes;
use crate::common::nodes::parse_score_or_zero;
use crate::common::resources::promotion_attr;
use crate::common::resources::{
    compatible_instance, is_known_in_clone, is_left_surplus, is_stuck_promoted, node_in_role,
};
use crate::constraints::tickets::ticket_cause;
use crate::constraints::{Colocation, ColocationIdx};
use crate::exclusions::promotion_ban;

#[derive(Debug, Clone, Copy, Default)]
struct PromotionScore {
    score: i32,
    /// A node attribute provides the score, which is not just the default of 0.
    is_set: bool,
}

impl Assigner<'_> {
    /// The instance of the primitive `name` that is active on a node.
    fn active_anonymous(&self, clone: RscIdx, name: &str, node: NodeIdx) -> Option<RscIdx> {
        self.cluster[clone].children.iter().find_map(|child| self.active_inside(*child, name, node))
    }

    fn active_inside(&self, rsc: RscIdx, name: &str, node: NodeIdx) -> Option<RscIdx> {
        let resource = &self.cluster[rsc];
        let has_name = &*resource.id == name || &*resource.def.id == name;
        if has_name && resource.running_on.contains(&node) {
            return Some(rsc);
        }
        resource.children.iter().find_map(|child| self.active_inside(*child, name, node))
    }

    /// Whether a node's promotion score counts for this instance: it must be allowed there, and be
    /// active or probed there, unless it has not been probed anywhere yet.
    fn promotion_applies(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let resource = &self.cluster[rsc];
        let allowed = || resource.allowed.get(node).is_some_and(|entry| entry.score >= 0);
        if !resource.is(RscFlags::UNIQUE) {
            let name = clone_strip(&resource.id);
            let clone = self.cluster.uber_parent(rsc);
            let active = self.active_anonymous(clone, name, node);
            if active == Some(rsc)
                || (active.is_none() && is_known_in_clone(self.cluster, clone, name, node))
            {
                return allowed();
            }
        }
        let unknown = resource.running_on.is_empty() && resource.known_on.is_empty();
        let known = resource.known_on.contains(node) || resource.running_on.contains(&node);
        (unknown || known) && allowed()
    }

    /// An instance's promotion score on a node. That of a group is the sum of its members' scores.
    fn promotion_score(&self, rsc: RscIdx, node: NodeIdx) -> PromotionScore {
        let resource = &self.cluster[rsc];
        if !resource.children.is_empty() {
            let mut sum = PromotionScore::default();
            for child in &resource.children {
                let one = self.promotion_score(*child, node);
                sum.score = sum.score.saturating_add(one.score);
                sum.is_set |= one.is_set;
            }
            return sum;
        }
        if !self.promotion_applies(rsc, node) {
            return PromotionScore::default();
        }
        if resource.running_on == [node] && awaits_score(self.cluster, rsc) {
            return PromotionScore { score: PRESUMED_SCORE, is_set: true };
        }
        let value = promotion_attr(self.cluster, rsc, node, !resource.is(RscFlags::UNASSIGNED));
        value.map_or_else(PromotionScore::default, |value| PromotionScore {
            score: parse_score_or_zero(self.cluster, value),
            is_set: true,
        })
    }

    /// Whether an instance has a promotion score on a node that allows its promotion.
    pub(super) fn offers_promotion(&self, instance: RscIdx, node: NodeIdx) -> bool {
        let promotion = self.promotion_score(instance, node);
        promotion.is_set && promotion.score >= 0 && self.cluster.is_available(node)
    }

    /// Adds positive promotion scores to the instances' node scores, once per clone.
    pub(super) fn add_promotion_scores(&mut self, clone: RscIdx) {
        match &mut self.cluster[clone].variant {
            VariantData::Clone(data) if !data.promotion_added => data.promotion_added = true,
            _ => return,
        }
        for child in self.cluster[clone].children.clone() {
            for node in self.cluster[child].allowed.nodes() {
                if !self.cluster.is_available(node) {
                    continue;
                }
                let score = self.promotion_score(child, node).score;
                let resource = &mut self.cluster[child];
                if score > 0
                    && let Some(entry) = resource.allowed.get_mut(node)
                {
                    entry.score = add_scores(entry.score, score);
                    self.cluster.set_cause(|cluster| causes::promotion(cluster, child));
                    self.cluster.record_score_added(child, node, score);
                }
                let resource = &mut self.cluster[child];
                resource.priority = resource.priority.max(score);
            }
        }
    }

    /// [SCHED-95] Whether a colocation is with the unpromoted role. The clone's scores rank the
    /// instances for promotion, so such a dependent would attract the role that it must avoid.
    pub(super) fn needs_unpromoted(&self, index: ColocationIdx) -> bool {
        self.cluster.verdict.is_planned && self.colocations[index].primary_role == Role::Unpromoted
    }

    /// [SCHED-95] Saves the instances' scores, if a resource must run with the unpromoted role.
    pub(super) fn save_own_scores(&mut self, clone: RscIdx) {
        if self.with_this(clone).into_iter().any(|index| self.needs_unpromoted(index)) {
            for &instance in &self.cluster[clone].children {
                self.own_scores.insert(instance, self.cluster[instance].allowed.clone());
            }
        }
    }

    /// Decides which instances are promoted.
    pub(super) fn set_instance_roles(&mut self, clone: RscIdx) {
        for (_, entry) in self.cluster[clone].allowed.iter_mut() {
            entry.count = 0;
        }
        let mut discouraged = self.cluster[clone].children.clone();
        discouraged.retain(|instance| self.set_instance_priority(*instance, clone));
        // [SCHED-90] Such an instance is the last choice. A bundle's replica competes with the others.
        let (replicas, last_choices): (Vec<_>, Vec<_>) =
            discouraged.into_iter().partition(|instance| self.cluster.is_bundled(*instance));
        replicas.into_iter().for_each(|replica| self.keep_eligible(replica));
        self.sort_promotable(clone);
        for instance in last_choices {
            self.keep_eligible(instance);
            self.set_sort_index(instance, clone);
        }
        self.assign_promotion_prerequisites(clone);
        let mut promoted = 0;
        let mut candidates = self.promotion_candidates(clone);
        candidates.sort_by_key(|instance| !keeps_promoted_role(self.cluster, *instance));
        for instance in candidates {
            let least = promoted + i32::from(keeps_promoted_role(self.cluster, instance));
            self.set_instance_role(instance, &mut promoted);
            promoted = promoted.max(least);
            self.stop_if_only_promotable(instance);
        }
        self.cluster.reports.info("pcmk__set_instance_roles", || {
            let max = self.cluster[clone].as_clone().map_or(0, |data| data.promoted_max);
            format!("{}: Promoted {promoted} instances of a possible {max}", self.cluster[clone].id)
        });
    }

    /// Computes an instance's promotion priority from its score, locations and colocations.
    /// Returns whether only optional colocations have made it negative, in an input from the planner.
    fn set_instance_priority(&mut self, instance: RscIdx, clone: RscIdx) -> bool {
        if self.cluster.state(instance, true) == Role::Started {
            self.mark_unpromoted(instance);
        }
        let Some(chosen) = self.cluster.location(instance, LocationKind::Assigned) else {
            return false;
        };
        let next_role = self.cluster.state(instance, false);
        match next_role {
            Role::Started | Role::Unknown => {
                let promotion = self.promotion_score(instance, chosen);
                self.cluster[instance].priority =
                    if promotion.is_set { promotion.score } else { -1 };
            }
            Role::Unpromoted | Role::Stopped => self.cluster[instance].priority = -INFINITY,
            Role::Promoted => {}
        }
        for owner in [instance, clone] {
            self.apply_promoted_locations(instance, owner, chosen);
        }
        if promotion_ban(self.cluster, &self.exclusions.unpromotable, instance, chosen).is_some() {
            self.cluster[instance].priority = -INFINITY;
        }
        let is_discouraged = self.apply_role_colocations(instance);
        let resource = &mut self.cluster[instance];
        resource.sort_index = resource.priority;
        if next_role == Role::Promoted {
            resource.sort_index = INFINITY;
        }
        is_discouraged
    }

    /// Changes the current role of a resource and its children from `Started` to `Unpromoted`,
    /// which is what it means in a promotable clone.
    fn mark_unpromoted(&mut self, rsc: RscIdx) {
        if self.cluster[rsc].role == Role::Started {
            self.cluster[rsc].role = Role::Unpromoted;
        }
        for child in self.cluster[rsc].children.clone() {
            self.mark_unpromoted(child);
        }
    }

    /// Adds the scores that the promoted-role locations of `owner` give to the instance's node.
    fn apply_promoted_locations(&mut self, instance: RscIdx, owner: RscIdx, chosen: NodeIdx) {
        let clone = self.cluster.uber_parent(instance);
        for &location in self.locations.of(owner).iter().rev() {
            if let Some(score) =
                self.locations[location].promotion_score(self.cluster, clone, chosen)
            {
                self.cluster[instance].priority =
                    add_scores(self.cluster[instance].priority, score);
            }
        }
    }

    /// Sorts the instances by their suitability for promotion, which includes the preferences of
    /// the dependents of the promoted role. It does so once per clone.
    fn sort_promotable(&mut self, clone: RscIdx) {
        match &mut self.cluster[clone].variant {
            VariantData::Clone(data) if !data.promotion_constrained => {
                data.promotion_constrained = true;
            }
            _ => return,
        }
        self.cluster[clone].flags.insert(RscFlags::UPDATING_NODES);
        for child in self.cluster[clone].children.clone() {
            let index = self.cluster[child].sort_index;
            let chosen = self.cluster.location(child, LocationKind::Assigned);
            if index >= 0
                && let Some(chosen) = chosen
                && let Some(entry) = self.cluster[clone].allowed.get_mut(chosen)
            {
                entry.score = add_scores(index, entry.score);
                self.cluster.set_cause(|cluster| causes::promotion(cluster, child));
                self.cluster.record_score_added(clone, chosen, index);
            }
        }
        for index in self.with_this(clone) {
            let Colocation { dependent, primary_role, .. } = self.colocations[index];
            if primary_role == Role::Promoted && self.has_influence(index, None) {
                let table = self.cluster[clone].allowed.clone();
                let table = self.add_scores_to_table(table, clone, dependent, index, true, true);
                self.cluster[clone].allowed = table;
                self.because_of_colocation(index);
                self.cluster.record_score_changes(clone);
            }
        }
        self.require_promotion_tickets(clone);
        for child in self.cluster[clone].children.clone() {
            self.set_sort_index(child, clone);
        }
        let children = self.cluster[clone].children.clone();
        let sorted = merge_sort(&children, &mut |a, b| self.compare_promotable(a, b));
        self.cluster[clone].children = sorted;
        self.cluster[clone].flags.remove(RscFlags::UPDATING_NODES);
    }

    fn set_sort_index(&mut self, child: RscIdx, clone: RscIdx) {
        let chosen = self.cluster.location(child, LocationKind::Assigned);
        let resource = &self.cluster[child];
        let index = if !resource.is(RscFlags::MANAGED) && resource.next_role == Role::Promoted {
            INFINITY
        } else {
            match chosen {
                None => -INFINITY,
                Some(_) if resource.sort_index < 0 => resource.sort_index,
                Some(chosen) => {
                    let entry = self.cluster[clone].allowed.get(chosen);
                    entry.map_or(resource.sort_index, |entry| entry.score)
                }
            }
        };
        self.cluster[child].sort_index = index;
    }

    fn compare_promotable(&mut self, one: RscIdx, two: RscIdx) -> Ordering {
        let by_index = self.cluster[two].sort_index.cmp(&self.cluster[one].sort_index);
        by_index
            .then_with(|| self.cluster.state(two, true).cmp(&self.cluster.state(one, true)))
            .then_with(|| self.compare_instances(one, two))
    }

    /// Promotes an instance if it qualifies and `promoted-max` allows it. Otherwise its next role
    /// is unpromoted or stopped.
    fn set_instance_role(&mut self, instance: RscIdx, promoted: &mut i32) {
        let clone = self.cluster.uber_parent(instance);
        self.score_log.record_promotion_score(self.cluster, instance);
        let max = self.cluster[clone].as_clone().map_or(0, |data| data.promoted_max);
        let may_promote = *promoted < max || !self.cluster[clone].is(RscFlags::MANAGED);
        let chosen = match self.cluster[instance].sort_index < 0 || !may_promote {
            true => None,
            false => self.promotion_node(instance),
        };
        let frozen = self.cluster[instance].role < Role::Promoted
            && !self.cluster.quorate
            && self.cluster.options.no_quorum == NoQuorumPolicy::Freeze;
        if frozen && chosen.is_some() {
            self.cluster.reports.daemon_notice("set_instance_role", || {
                format!(
                    "Clone instance {} cannot be promoted without quorum",
                    self.cluster[instance].id
                )
            });
        }
        match chosen.filter(|_| !frozen) {
            None => self.set_next_unpromoted(instance),
            Some(chosen) => {
                if let Some(entry) = self.cluster[clone].allowed.get_mut(chosen) {
                    entry.count += 1;
                }
                self.cluster.reports.info("set_instance_role", || {
                    let (id, role) =
                        (&self.cluster[instance].id, self.cluster[instance].role.text());
                    format!("Choosing {id} ({role}) on {} for promotion", self.cluster[chosen].name)
                });
                self.set_next_promoted(instance);
                *promoted += 1;
            }
        }
    }

    /// The node of an instance, if the instance can be promoted there.
    fn promotion_node(&self, rsc: RscIdx) -> Option<NodeIdx> {
        let resource = &self.cluster[rsc];
        if resource.children.iter().any(|child| self.promotion_node(*child).is_none()) {
            return None;
        }
        let node = self.cluster.location(rsc, LocationKind::Assigned)?;
        let managed = resource.is(RscFlags::MANAGED);
        if managed {
            let host_assigned = self.cluster.guest_container(node).is_none_or(|container| {
                self.cluster.location(container, LocationKind::Assigned).is_some()
            });
            if resource.priority < 0 || !self.cluster.is_available(node) || !host_assigned {
                return None;
            }
        } else if self.cluster.state(rsc, true) != Role::Promoted {
            return None;
        }
        let clone = self.cluster.uber_parent(rsc);
        let entry = self.cluster[clone].allowed.get(node)?;
        let per_node = self.cluster[clone].as_clone().map_or(0, |data| data.promoted_node_max);
        (entry.count < per_node || !managed).then_some(node)
    }

    fn set_next_unpromoted(&mut self, rsc: RscIdx) {
        let stopped = self.cluster.locations(rsc, LocationKind::Assigned).is_empty();
        self.cluster[rsc].next_role = if stopped { Role::Stopped } else { Role::Unpromoted };
        for child in self.cluster[rsc].children.clone() {
            self.set_next_unpromoted(child);
        }
    }

    fn set_next_promoted(&mut self, rsc: RscIdx) {
        if self.cluster[rsc].next_role == Role::Unknown {
            self.cluster[rsc].next_role = Role::Promoted;
        }
        for child in self.cluster[rsc].children.clone() {
            self.set_next_promoted(child);
        }
    }

    /// Applies a colocation with one role of a clone to the scores of an unassigned dependent.
    pub(super) fn colocate_with_role(
        &mut self,
        dependent: RscIdx,
        clone: RscIdx,
        index: ColocationIdx,
    ) {
        let Colocation { score, attribute, dependent_role, primary_role, .. } =
            self.colocations[index].clone();
        let mut affected = Vec::new();
        for instance in self.cluster[clone].children.clone() {
            let Some(node) = self.cluster.location(instance, LocationKind::Assigned) else {
                continue;
            };
            if self.cluster.state(instance, false) != primary_role {
                continue;
            }
            if score < INFINITY {
                let value = self.colocation_attr(node, &attribute, clone).map(str::to_owned);
                let mut allowed = self.cluster[dependent].allowed.clone();
                for (other, entry) in allowed.iter_mut() {
                    let own = self.colocation_attr(other, &attribute, dependent);
                    let same = match (&value, own) {
                        (None, None) => true,
                        (Some(value), Some(own)) => value.eq_ignore_ascii_case(own),
                        _ => false,
                    };
                    if same {
                        entry.score = add_scores(entry.score, score);
                    }
                }
                self.cluster[dependent].allowed = allowed;
                self.because_of_colocation(index);
                self.cluster.record_score_changes(dependent);
            }
            // [SCHED-95] The assigned score includes the preferences of the promoted role's dependents.
            let own = self.own_scores.get(&instance).filter(|_| primary_role == Role::Unpromoted);
            let own = own.and_then(|scores| scores.get(node)).map(|entry| entry.score.max(0));
            let node_score = own.unwrap_or_else(|| self.assigned_score(instance));
            affected.insert(0, (node, node_score));
        }
        if score >= INFINITY && (dependent_role != Role::Promoted || primary_role != Role::Promoted)
        {
            self.intersect_nodes(dependent, &affected, index, true);
            self.because_of_colocation(index);
            self.cluster.record_score_changes(dependent);
        }
    }

    /// The score with which an instance, or its first member, was assigned.
    fn assigned_score(&self, rsc: RscIdx) -> i32 {
        let resource = &self.cluster[rsc];
        if let Some(first) = resource.children.first() {
            return self.assigned_score(*first);
        }
        resource.assigned.map_or(0, |(_, score)| score)
    }

    /// Applies a colocation with one role of a clone to an assigned instance's promotion priority.
    /// Returns the change.
    pub(super) fn colocate_promotion_with_role(
        &mut self,
        dependent: RscIdx,
        clone: RscIdx,
        index: ColocationIdx,
    ) -> i32 {
        let score = self.colocations[index].score;
        if self.has_colocated_instance(dependent, clone, index) {
            self.cluster[dependent].priority = add_scores(self.cluster[dependent].priority, score);
            return score;
        }
        if score >= INFINITY {
            self.cluster[dependent].priority = -INFINITY;
            return -INFINITY;
        }
        0
    }

    /// Whether the clone has an instance in the colocation's primary role on the dependent's
    /// node, or on a node with the same value of the colocation's node attribute [PROMOTE-1].
    fn has_colocated_instance(
        &self,
        dependent: RscIdx,
        clone: RscIdx,
        index: ColocationIdx,
    ) -> bool {
        let colocation = &self.colocations[index];
        let role = colocation.primary_role;
        if colocation.is_by_node() {
            return compatible_instance(self.cluster, dependent, clone, role, false).is_some();
        }
        let candidates = match self.cluster.location(dependent, LocationKind::Assigned) {
            Some(node) => vec![node],
            None => self.cluster[dependent].allowed.nodes(),
        };
        self.cluster[clone].children.iter().any(|instance| {
            let value = |node| self.colocation_attr(node, &colocation.attribute, *instance);
            node_in_role(self.cluster, *instance, role, false).is_some_and(|own| {
                candidates.iter().any(|node| same_attr_value(value(own), value(*node)))
            })
        })
    }

    /// Bans the clone, and so prevents all promotions, if its promoted role lacks a ticket.
    fn require_promotion_tickets(&mut self, clone: RscIdx) {
        let constraints = self.tickets.of(clone);
        for constraint in constraints.iter().filter(|constraint| constraint.role == Role::Promoted)
        {
            let ticket = self.cluster.tickets.get(&constraint.ticket);
            if ticket.is_none_or(|ticket| !ticket.granted || ticket.standby) {
                self.cluster.set_cause(|cluster| ticket_cause(cluster, constraint));
                self.cluster.add_score_everywhere(clone, -INFINITY);
            }
        }
    }
}

/// Whether an instance counts for `promoted-max` whatever its score. [SCHED-49] That includes a
/// surplus instance that is left running.
fn keeps_promoted_role(cluster: &Cluster, instance: RscIdx) -> bool {
    is_stuck_promoted(cluster, instance)
        || is_left_surplus(cluster, instance) && cluster.state(instance, true) == Role::Promoted
}
