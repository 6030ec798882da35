//! Instances of clones, and containers of bundles: which goes where.

use std::cmp::Ordering;

use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::node_table::{Entry, NodeTable};
use sched_model::{Kind, NodeIdx, Role, RscFlags, RscIdx, Whence};

use crate::causes;
use crate::plan::Plan;

impl Plan {
    /// The entry that a node has for what an instance belongs to.
    pub(crate) fn top_entry(&self, instance: RscIdx, node: NodeIdx) -> Option<&Entry> {
        let top = self[instance].parent.unwrap_or(instance);
        self[top].allowed.get(node)
    }

    fn can_run_instance(&self, instance: RscIdx, node: NodeIdx, per_node: i32) -> bool {
        !self[instance].is(RscFlags::REMOVED)
            && self.is_available(node)
            && self
                .top_entry(instance, node)
                .is_some_and(|entry| entry.score >= 0 && entry.count < per_node)
    }

    fn ban_unavailable(&mut self, instance: RscIdx, per_node: i32) {
        for node in self[instance].allowed.nodes() {
            if self.can_run_instance(instance, node, per_node) {
                continue;
            }
            let mut banned = vec![instance];
            banned.extend(self[instance].children.iter().copied());
            for rsc in banned {
                if let Some(entry) = self[rsc].allowed.get_mut(node) {
                    entry.score = -INFINITY;
                    let cause = self.reasons.is_some();
                    let cause = cause.then(|| self.no_instance_cause(instance, node));
                    self.because(|_| cause.unwrap_or_default());
                    self.entered(rsc, node, -INFINITY);
                }
            }
        }
    }

    fn did_fail(&self, rsc: RscIdx) -> bool {
        self.any_has(rsc, RscFlags::FAILED)
    }

    /// Which of two instances is placed first.
    pub(crate) fn compare_instances(&mut self, one: RscIdx, two: RscIdx) -> Ordering {
        let (node1, count1, _) = self.active_node(one);
        let (node2, count2, _) = self.active_node(two);
        if count1 > 0 && count2 > 0 && count1 != count2 {
            return count1.cmp(&count2);
        }
        let allowed = |rsc: RscIdx, node: Option<NodeIdx>| match node {
            None => (true, None),
            Some(node) => {
                let fine = self[rsc].allowed.get(node).is_some_and(|entry| entry.score >= 0);
                (fine, Some(node).filter(|_| fine))
            }
        };
        let ((can1, node1), (can2, node2)) = (allowed(one, node1), allowed(two, node2));
        let order = can2.cmp(&can1).then_with(|| self[two].priority.cmp(&self[one].priority));
        if order != Ordering::Equal {
            return order;
        }
        let (node1, node2) = match (node1, node2) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Greater,
            (Some(_), None) => return Ordering::Less,
            (Some(node1), Some(node2)) => (node1, node2),
        };
        let order = self.is_available(node2).cmp(&self.is_available(node1));
        if order != Ordering::Equal {
            return order;
        }
        let entries = (self.top_entry(one, node1), self.top_entry(two, node2));
        let order = match entries {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Greater,
            (Some(_), None) => return Ordering::Less,
            (Some(entry1), Some(entry2)) => entry1.count.cmp(&entry2.count),
        };
        order
            .then_with(|| self.did_fail(one).cmp(&self.did_fail(two)))
            .then_with(|| self.compare_by_colocation(one, two))
            .then_with(|| instance_number(&self[one].id).cmp(&instance_number(&self[two].id)))
    }

    fn compare_by_colocation(&mut self, one: RscIdx, two: RscIdx) -> Ordering {
        let mut score = |rsc: RscIdx| -> i32 {
            let Some(node) = self.current_node(rsc) else { return 0 };
            let mut table = NodeTable::default();
            table.insert(node, Entry::scored(self[node].score, self[node].discovery));
            let table = self.with_parents_colocations(rsc, table);
            table.get(node).map_or(0, |entry| entry.score)
        };
        let (one, two) = (score(one), score(two));
        two.cmp(&one)
    }

    fn with_parents_colocations(&mut self, rsc: RscIdx, table: NodeTable) -> NodeTable {
        let mut table = table;
        for index in self.this_with(rsc) {
            let other = self.colocations[index].primary;
            table = self.gather_into(table, rsc, other, index, false, false);
        }
        for index in self.with_this(rsc) {
            if self.has_influence(index, Some(rsc)) {
                let other = self.colocations[index].dependent;
                table = self.gather_into(table, rsc, other, index, true, false);
            }
        }
        table
    }

    fn count_instance(&mut self, instance: RscIdx, node: Option<NodeIdx>) {
        let top = self[instance].parent.unwrap_or(instance);
        if let Some(node) = node
            && let Some(entry) = self[top].allowed.get_mut(node)
        {
            entry.count += 1;
        }
    }

    fn assign_instance(
        &mut self,
        instance: RscIdx,
        prefer: Option<NodeIdx>,
        per_node: i32,
    ) -> Option<NodeIdx> {
        if self[instance].is(RscFlags::ASSIGNING) {
            return None;
        }
        self.ban_unavailable(instance, per_node);
        let chosen = self.assign(instance, prefer, prefer.is_none());
        self.count_instance(instance, chosen);
        chosen
    }

    fn tables(&self, rsc: RscIdx, into: &mut Vec<(RscIdx, NodeTable, usize)>) {
        into.push((rsc, self[rsc].allowed.clone(), self.mark(rsc)));
        for child in &self[rsc].children {
            self.tables(*child, into);
        }
    }

    /// Keeps an instance where it is, if it is as good a place as any.
    fn assign_early(
        &mut self,
        instance: RscIdx,
        current: NodeIdx,
        per_node: i32,
        available: i32,
    ) -> bool {
        let entry = self[instance].allowed.get(current);
        // [SCHED-43] Colocations may outweigh a negative score, as they would for a new instance.
        let may_recover = |entry: &Entry| {
            self.verdict.is_planned && entry.score > -INFINITY && !mutant::active("SCHED-43/remove")
        };
        if !entry.is_some_and(|entry| self.is_usable(current, entry) || may_recover(entry)) {
            return false;
        }
        let mut saved = Vec::new();
        self.tables(instance, &mut saved);
        let parent = self[instance].parent;
        let saved_parent = parent.map(|parent| (self[parent].allowed.clone(), self.mark(parent)));
        let mut chosen = None;
        let mut reserved = 0;
        while reserved < available {
            chosen = self.assign_instance(instance, Some(current), per_node);
            if chosen == Some(current) {
                break;
            }
            for (rsc, table, mark) in &saved {
                self[*rsc].allowed.clone_from(table);
                self.take_back(*rsc, *mark);
            }
            if chosen.is_none() {
                self[instance].flags.set(RscFlags::UNASSIGNED);
                break;
            }
            // One more instance goes elsewhere: its place is kept while looking again.
            reserved += 1;
            self.unassign(instance);
            chosen = None;
        }
        if let (Some(parent), Some((saved, mark))) = (parent, saved_parent) {
            self[parent].allowed = saved;
            self.take_back(parent, mark);
        }
        if chosen.is_none() {
            return false;
        }
        self.count_instance(instance, chosen);
        true
    }

    fn preferred_node(&self, instance: RscIdx, optimal_per_node: i32) -> Option<NodeIdx> {
        let resource = &self[instance];
        if resource.running_on.is_empty()
            || !resource.is(RscFlags::UNASSIGNED)
            || resource.is(RscFlags::FAILED)
        {
            return None;
        }
        let node = self.current_node(instance)?;
        if !self.is_available(node) || self[node].score < 0 {
            return None;
        }
        let full =
            self.top_entry(instance, node).is_some_and(|entry| entry.count >= optimal_per_node);
        (!full).then_some(node)
    }

    /// Places instances: first those that can stay.
    pub(crate) fn assign_instances(
        &mut self,
        collective: RscIdx,
        instances: &[RscIdx],
        max: i32,
        per_node: i32,
    ) {
        let mut available = 0;
        for node in self[collective].allowed.nodes() {
            if let Some(entry) = self[collective].allowed.get_mut(node) {
                entry.count = 0;
            }
            available += i32::from(self.is_available(node));
        }
        let optimal = if available > 0 { (max / available).max(1) } else { 1 };
        let mut assigned = 0;
        for instance in instances.iter().copied() {
            if assigned >= max {
                break;
            }
            if !self[instance].is(RscFlags::UNASSIGNED) {
                continue;
            }
            if let Some(current) = self.preferred_node(instance, optimal)
                && self.assign_early(instance, current, per_node, max - assigned)
            {
                assigned += 1;
            }
        }
        for instance in instances.iter().copied() {
            if !self[instance].is(RscFlags::UNASSIGNED) {
                continue;
            }
            if assigned >= max {
                self.because(|cluster| causes::enough(cluster, collective));
                self.add_score_everywhere(instance, -INFINITY);
            } else if self.assign_instance(instance, None, per_node).is_some() {
                assigned += 1;
            }
        }
    }

    /// What stands for instances: of a bundle, its containers.
    pub(crate) fn instances_of(&self, rsc: RscIdx) -> Vec<RscIdx> {
        match self[rsc].as_bundle() {
            Some(bundle) => bundle.replicas.iter().map(|replica| replica.container).collect(),
            None => self[rsc].children.clone(),
        }
    }

    pub(crate) fn instance_matches(
        &self,
        instance: RscIdx,
        node: NodeIdx,
        role: Role,
        current: bool,
    ) -> bool {
        self.node_in_role(instance, role, current) == Some(node)
    }

    /// The node of an instance, if the instance has this role and is not blocked.
    pub(super) fn node_in_role(
        &self,
        instance: RscIdx,
        role: Role,
        current: bool,
    ) -> Option<NodeIdx> {
        let has_role = role == Role::Unknown || role == self.state(instance, current);
        if !has_role || self.any_has(instance, RscFlags::BLOCKED) {
            return None;
        }
        self.location(instance, if current { Whence::Current } else { Whence::Assigned })
    }

    /// The instance that another resource's instance is paired with.
    pub(crate) fn compatible_instance(
        &self,
        match_rsc: RscIdx,
        rsc: RscIdx,
        role: Role,
        current: bool,
    ) -> Option<RscIdx> {
        let instances = self.instances_of(rsc);
        let on = |node: NodeIdx| {
            let mut instances = instances.iter().copied();
            instances.find(|instance| self.instance_matches(*instance, node, role, current))
        };
        let whence = if current { Whence::Current } else { Whence::Assigned };
        if let Some(node) = self.location(match_rsc, whence) {
            return on(node);
        }
        let nodes = self.preferred_nodes(&self[match_rsc].allowed, None);
        nodes.into_iter().find_map(on)
    }

    /// Whether a resource is a clone or a bundle.
    pub(crate) fn has_instances(&self, rsc: RscIdx) -> bool {
        self[rsc].kind() >= Kind::Clone
    }
}

/// The number of an instance, from its id.
pub(crate) fn instance_number(id: &str) -> i64 {
    let at = id.rfind(':').or_else(|| id.rfind('-'));
    at.map_or(0, |at| pcmk_types::number::integer(&id[at + 1..]).unwrap_or(0))
}
