//! Assigns the instances of a clone, or the containers of a bundle, to nodes.

use std::cmp::Ordering;

use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::node_table::{AllowedNode, NodeTable};
use sched_model::{NodeIdx, RscFlags, RscIdx};

use super::Assigner;
use super::primitive::unassign;
use crate::causes;
use crate::causes::no_instance_cause;
use crate::common::resources::{instance_number, is_fully_managed, is_left_surplus, parent_entry};

impl Assigner<'_> {
    fn can_run_instance(&self, instance: RscIdx, node: NodeIdx, per_node: i32) -> bool {
        !self.cluster[instance].is(RscFlags::REMOVED)
            && self.cluster.is_available(node)
            && parent_entry(self.cluster, instance, node)
                .is_some_and(|entry| entry.score >= 0 && entry.count < per_node)
    }

    /// Bans an instance from the nodes that are unavailable, are banned for its parent, or already
    /// have `per_node` instances.
    fn ban_unavailable(&mut self, instance: RscIdx, per_node: i32) {
        for node in self.cluster[instance].allowed.nodes() {
            if self.can_run_instance(instance, node, per_node) {
                continue;
            }
            let mut banned = vec![instance];
            banned.extend(self.cluster[instance].children.iter().copied());
            for rsc in banned {
                if let Some(entry) = self.cluster[rsc].allowed.get_mut(node) {
                    entry.score = -INFINITY;
                    let cause = self.cluster.reasons.is_some();
                    let cause = cause.then(|| no_instance_cause(self.cluster, instance, node));
                    self.cluster.set_cause(|_| cause.unwrap_or_default());
                    self.cluster.record_score_added(rsc, node, -INFINITY);
                }
            }
        }
    }

    fn has_failed(&self, rsc: RscIdx) -> bool {
        self.cluster.any_has(rsc, RscFlags::FAILED)
    }

    /// [SCHED-43] Colocations may outweigh a negative score, as they would for a new instance.
    fn may_be_outweighed(&self, entry: &AllowedNode) -> bool {
        self.cluster.verdict.is_planned
            && entry.score > -INFINITY
            && !mutant::active("SCHED-43/remove")
    }

    /// The order in which instances are assigned. It favours the instances that can stay where they
    /// are, so that the others are the ones to move or stop.
    pub(super) fn compare_instances(&mut self, one: RscIdx, two: RscIdx) -> Ordering {
        let (node1, count1, _) = self.cluster.active_node(one);
        let (node2, count2, _) = self.cluster.active_node(two);
        if count1 > 0 && count2 > 0 && count1 != count2 {
            return count1.cmp(&count2);
        }
        // An inactive instance must not take the place of one that may stay.
        let has_inactive = node1.is_none() || node2.is_none();
        let allowed = |rsc: RscIdx, node: Option<NodeIdx>| match node {
            None => (true, None),
            Some(node) => {
                let is_allowed = self.cluster[rsc].allowed.get(node).is_some_and(|entry| {
                    entry.score >= 0 || has_inactive && self.may_be_outweighed(entry)
                });
                (is_allowed, is_allowed.then_some(node))
            }
        };
        let ((can1, node1), (can2, node2)) = (allowed(one, node1), allowed(two, node2));
        let order = can2
            .cmp(&can1)
            .then_with(|| self.cluster[two].priority.cmp(&self.cluster[one].priority));
        if order != Ordering::Equal {
            return order;
        }
        let (node1, node2) = match (node1, node2) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Greater,
            (Some(_), None) => return Ordering::Less,
            (Some(node1), Some(node2)) => (node1, node2),
        };
        let order = self.cluster.is_available(node2).cmp(&self.cluster.is_available(node1));
        if order != Ordering::Equal {
            return order;
        }
        let entries =
            (parent_entry(self.cluster, one, node1), parent_entry(self.cluster, two, node2));
        let order = match entries {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Greater,
            (Some(_), None) => return Ordering::Less,
            (Some(entry1), Some(entry2)) => entry1.count.cmp(&entry2.count),
        };
        order
            .then_with(|| self.has_failed(one).cmp(&self.has_failed(two)))
            .then_with(|| self.compare_by_colocation(one, two))
            .then_with(|| {
                instance_number(&self.cluster[one].id).cmp(&instance_number(&self.cluster[two].id))
            })
    }

    /// Prefers the instance whose current node gets the higher score from colocations.
    fn compare_by_colocation(&mut self, one: RscIdx, two: RscIdx) -> Ordering {
        let mut score = |rsc: RscIdx| -> i32 {
            let Some(node) = self.cluster.current_node(rsc) else { return 0 };
            let mut table = NodeTable::default();
            table.insert(
                node,
                AllowedNode::new(self.cluster[node].score, self.cluster[node].discovery),
            );
            let table = self.add_instance_colocations(rsc, table);
            table.get(node).map_or(0, |entry| entry.score)
        };
        let (one, two) = (score(one), score(two));
        two.cmp(&one)
    }

    fn add_instance_colocations(&mut self, rsc: RscIdx, table: NodeTable) -> NodeTable {
        let mut table = table;
        for index in self.this_with(rsc) {
            let other = self.colocations[index].primary;
            table = self.add_scores_to_table(table, rsc, other, index, false, false);
        }
        // [SCHED-95] Assigned instances are compared for their promotion.
        let is_assigned = !self.cluster[rsc].is(RscFlags::UNASSIGNED);
        for index in self.with_this(rsc) {
            if self.has_influence(index, Some(rsc))
                && !(is_assigned && self.needs_unpromoted(index))
            {
                let other = self.colocations[index].dependent;
                table = self.add_scores_to_table(table, rsc, other, index, true, false);
            }
        }
        table
    }

    /// Counts an assigned instance towards the parent's limit on that node.
    fn count_instance(&mut self, instance: RscIdx, node: Option<NodeIdx>) {
        let top = self.cluster[instance].parent.unwrap_or(instance);
        if let Some(node) = node
            && let Some(entry) = self.cluster[top].allowed.get_mut(node)
        {
            entry.count += 1;
        }
    }

    /// Assigns one instance. With a preferred node, this is a trial whose failure does not stop it.
    fn assign_instance(
        &mut self,
        instance: RscIdx,
        prefer: Option<NodeIdx>,
        per_node: i32,
    ) -> Option<NodeIdx> {
        if self.cluster[instance].is(RscFlags::ASSIGNING) {
            return None;
        }
        self.ban_unavailable(instance, per_node);
        let chosen = self.assign(instance, prefer, prefer.is_none());
        self.count_instance(instance, chosen);
        chosen
    }

    /// Saves the allowed nodes and the ledger position of a resource and its children.
    fn save_scores(&self, rsc: RscIdx, into: &mut Vec<(RscIdx, NodeTable, usize)>) {
        into.push((rsc, self.cluster[rsc].allowed.clone(), self.cluster.score_checkpoint(rsc)));
        for child in &self.cluster[rsc].children {
            self.save_scores(*child, into);
        }
    }

    /// Restores the saved scores after a trial that has chosen this node, and unassigns the instance.
    fn revert_trial(
        &mut self,
        instance: RscIdx,
        chosen: Option<NodeIdx>,
        saved: &[(RscIdx, NodeTable, usize)],
    ) {
        for (rsc, table, checkpoint) in saved {
            self.cluster[*rsc].allowed.clone_from(table);
            self.cluster.rollback_score_history(*rsc, *checkpoint);
        }
        match chosen {
            Some(_) => unassign(self.cluster, instance),
            None => self.cluster[instance].flags.insert(RscFlags::UNASSIGNED),
        }
    }

    /// Tries to keep an instance on its current node, and returns whether that succeeded.
    ///
    /// The instance stays only if its node would be among those chosen for the `available`
    /// instances that are still to be assigned.
    fn assign_early(
        &mut self,
        instance: RscIdx,
        current: NodeIdx,
        per_node: i32,
        available: i32,
    ) -> bool {
        let entry = self.cluster[instance].allowed.get(current);
        if !entry.is_some_and(|entry| {
            self.cluster.is_usable(current, entry) || self.may_be_outweighed(entry)
        }) {
            return false;
        }
        let mut saved = Vec::new();
        self.save_scores(instance, &mut saved);
        let parent = self.cluster[instance].parent;
        let saved_parent = parent.map(|parent| {
            (self.cluster[parent].allowed.clone(), self.cluster.score_checkpoint(parent))
        });
        let mut chosen = None;
        let mut reserved = 0;
        while reserved < available {
            chosen = self.assign_instance(instance, Some(current), per_node);
            if chosen == Some(current) {
                break;
            }
            self.revert_trial(instance, chosen, &saved);
            if chosen.is_none() {
                break;
            }
            // A better node exists. Leave it counted as reserved for another instance, and retry.
            reserved += 1;
            chosen = None;
        }
        if let (Some(parent), Some((saved, checkpoint))) = (parent, saved_parent) {
            self.cluster[parent].allowed = saved;
            self.cluster.rollback_score_history(parent, checkpoint);
        }
        if chosen.is_none() {
            return false;
        }
        self.count_instance(instance, chosen);
        true
    }

    /// The current node of a healthy, unassigned instance, unless the node already has its even
    /// share.
    fn preferred_node(&self, instance: RscIdx, optimal_per_node: i32) -> Option<NodeIdx> {
        let resource = &self.cluster[instance];
        if resource.running_on.is_empty()
            || !resource.is(RscFlags::UNASSIGNED)
            || resource.is(RscFlags::FAILED)
        {
            return None;
        }
        let node = self.cluster.current_node(instance)?;
        if !self.cluster.is_available(node) || self.cluster[node].score < 0 {
            return None;
        }
        let full = parent_entry(self.cluster, instance, node)
            .is_some_and(|entry| entry.count >= optimal_per_node);
        (!full).then_some(node)
    }

    fn is_immovable(&self, instance: RscIdx) -> bool {
        self.cluster.verdict.is_planned
            && !self.cluster[instance].running_on.is_empty()
            && !self.cluster[instance].is(RscFlags::REMOVED)
            && !is_fully_managed(self.cluster, instance)
    }

    /// [SCHED-105] The healthy instance among `others` whose place this one would take. Only the
    /// instances beyond a node's even share are still unassigned, so this needs a `per_node` above 1.
    fn displaced_by(
        &mut self,
        instance: RscIdx,
        others: &[RscIdx],
        per_node: i32,
    ) -> Option<RscIdx> {
        let may_stay = |other: &RscIdx| Some((*other, self.preferred_node(*other, per_node)?));
        let others = others.iter().filter(|_| self.cluster.verdict.is_planned && per_node > 1);
        let residents = Vec::from_iter(others.rev().filter_map(may_stay));
        if residents.is_empty() || self.cluster[instance].is(RscFlags::ASSIGNING) {
            return None;
        }
        let mut saved = Vec::new();
        self.save_scores(instance, &mut saved);
        self.ban_unavailable(instance, per_node);
        let chosen = self.assign(instance, None, false);
        self.revert_trial(instance, chosen, &saved);
        let target = chosen.filter(|node| !self.cluster[instance].running_on.contains(node))?;
        residents.into_iter().find(|(_, node)| *node == target).map(|(other, _)| other)
    }

    /// Assigns up to `max` instances, beginning with those that can stay on their nodes.
    pub(super) fn assign_instances(
        &mut self,
        collective: RscIdx,
        instances: &[RscIdx],
        max: i32,
        per_node: i32,
    ) {
        let mut available = 0;
        for node in self.cluster[collective].allowed.nodes() {
            if let Some(entry) = self.cluster[collective].allowed.get_mut(node) {
                entry.count = 0;
            }
            available += i32::from(self.cluster.is_available(node));
        }
        let optimal = if available > 0 { (max / available).max(1) } else { 1 };
        let mut assigned = 0;
        // [SCHED-49] A surplus instance that is left running takes no other instance's place.
        for instance in instances.iter().copied() {
            if is_left_surplus(self.cluster, instance) {
                self.assign_instance(instance, None, per_node);
            }
        }
        for instance in instances.iter().copied() {
            if assigned >= max {
                break;
            }
            if !self.cluster[instance].is(RscFlags::UNASSIGNED) {
                continue;
            }
            if let Some(current) = self.preferred_node(instance, optimal)
                && self.assign_early(instance, current, per_node, max - assigned)
            {
                assigned += 1;
            }
        }
        let mut remaining = Vec::from_iter(instances.iter().rev().copied());
        // [SCHED-68] An instance that cannot be stopped must keep any other from taking its place.
        remaining.sort_by_key(|instance| self.is_immovable(*instance));
        while let Some(mut instance) = remaining.pop() {
            if !self.cluster[instance].is(RscFlags::UNASSIGNED) {
                continue;
            }
            if assigned < max
                && let Some(displaced) = self.displaced_by(instance, &remaining, per_node)
            {
                remaining.push(std::mem::replace(&mut instance, displaced));
            }
            if assigned >= max {
                self.cluster.set_cause(|cluster| causes::instance_limit(cluster, collective));
                self.cluster.add_score_everywhere(instance, -INFINITY);
            } else if self.assign_instance(instance, None, per_node).is_some() {
                assigned += 1;
            }
        }
    }
}
