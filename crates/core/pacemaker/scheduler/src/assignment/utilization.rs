//! Utilization: keeps resources off the nodes that lack the capacity for them.

use std::sync::Arc;

use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::node::Capacity;
use sched_model::options::PlacementStrategy;
use sched_model::{Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};

use super::Assigner;
use crate::causes;
use crate::common::nodes::{capacity_of, compare_capacities};
use crate::common::resources::{is_colocated_group, is_fully_managed};

fn add_capacity(capacity: &mut Capacity, utilization: &Capacity) {
    for (name, value) in utilization {
        let slot = capacity.entry(Arc::clone(name)).or_insert(0);
        *slot = slot.saturating_add(*value);
    }
}

fn subtract_capacity(capacity: &mut Capacity, utilization: &Capacity) {
    for (name, value) in utilization {
        let slot = capacity.entry(Arc::clone(name)).or_insert(0);
        *slot = slot.saturating_sub(*value);
    }
}

impl Assigner<'_> {
    fn has_capacity(&self, node: NodeIdx, needed: &Capacity) -> bool {
        needed.iter().all(|(name, value)| *value <= capacity_of(&self.cluster[node].capacity, name))
    }

    /// [SCHED-43] Bans the nodes that lack the capacity for the resource alone, and returns whether
    /// there were any. Doing this early keeps an optional colocation from ruling out all the nodes
    /// that do have the capacity.
    pub(super) fn ban_full_nodes(&mut self, rsc: RscIdx) -> bool {
        if !self.checks_capacity_early(rsc) {
            return false;
        }
        let needed = self.cluster[rsc].utilization.clone();
        let usable = self.cluster[rsc].allowed.iter().filter(|(_, entry)| entry.score > -INFINITY);
        let full = usable.map(|(node, _)| node).filter(|node| !self.has_capacity(*node, &needed));
        let full: Vec<_> = full.collect();
        for &node in &full {
            self.cluster.set_cause(|cluster| causes::capacity(cluster, rsc, node, &needed));
            self.cluster.add_score(rsc, node, -INFINITY);
        }
        !full.is_empty()
    }

    /// [SCHED-43] Whether a node lacks the capacity for the resource alone, and must therefore not
    /// be chosen for it by a colocation.
    pub(super) fn is_too_full(&self, node: NodeIdx, rsc: RscIdx) -> bool {
        self.checks_capacity_early(rsc) && !self.has_capacity(node, &self.cluster[rsc].utilization)
    }

    /// [SCHED-43] Whether `rsc` chooses the node for a group, and only a part of that group could
    /// run on `node`. Free capacity is of no use to a member that is banned there.
    pub(super) fn truncates_group(&self, node: NodeIdx, rsc: RscIdx) -> bool {
        let group = self.cluster[rsc].parent.filter(|parent| {
            self.checks_capacity_early(rsc)
                && self.cluster[*parent].kind() == ResourceKind::Group
                && self.cluster[*parent].children.first() == Some(&rsc)
                && is_fully_managed(self.cluster, *parent)
        });
        let Some(group) = group else { return false };
        let is_banned = |member: &RscIdx| {
            self.cluster[*member].allowed.get(node).is_none_or(|entry| entry.score <= -INFINITY)
        };
        let mut needed = Capacity::new();
        self.add_utilization(group, &[], &mut needed);
        !self.has_capacity(node, &needed) || self.cluster[group].children.iter().any(is_banned)
    }

    /// Whether a node has the capacity for a group's first member together with these others.
    pub(super) fn holds_all(&self, node: NodeIdx, first: RscIdx, others: &[RscIdx]) -> bool {
        let mut needed = self.cluster[first].utilization.clone();
        others.iter().for_each(|it| add_capacity(&mut needed, &self.cluster[*it].utilization));
        !self.checks_capacity_early(first) || self.has_capacity(node, &needed)
    }

    pub(super) fn checks_capacity_early(&self, rsc: RscIdx) -> bool {
        let is_skipped = mutant::active("SCHED-43/remove") || mutant::active("SCHED-43/weaken");
        self.cluster.options.placement != PlacementStrategy::Default
            && self.cluster.verdict.is_planned
            && self.cluster[rsc].is(RscFlags::MANAGED)
            && !is_skipped
    }

    /// Bans the nodes that cannot hold the resource together with those that must run with it. If
    /// no node can, only the resource's own needs count, and the node with the most free capacity
    /// is returned as the preferred one.
    pub(super) fn ban_insufficient_capacity(&mut self, rsc: RscIdx) -> Option<NodeIdx> {
        if self.cluster.options.placement == PlacementStrategy::Default {
            return None;
        }
        let mut colocated = Vec::new();
        self.colocated_resources(rsc, rsc, &mut colocated);
        colocated.reverse();
        if colocated.is_empty() {
            return None;
        }
        if !colocated.contains(&rsc) {
            colocated.push(rsc);
        }
        let mut needed = Capacity::new();
        for other in colocated.clone() {
            self.add_utilization(other, &colocated, &mut needed);
        }
        let usable: Vec<NodeIdx> = self.cluster[rsc]
            .allowed
            .iter()
            .filter(|(node, entry)| self.cluster.is_usable(*node, entry))
            .map(|(node, _)| node)
            .collect();
        let mut most_capable: Option<NodeIdx> = None;
        for node in &usable {
            if most_capable.is_none_or(|most| compare_capacities(self.cluster, *node, most).is_lt())
            {
                most_capable = Some(*node);
            }
        }
        let any_capable = usable.iter().any(|node| self.has_capacity(*node, &needed));
        let needed = if any_capable { needed } else { self.cluster[rsc].utilization.clone() };
        for node in usable {
            if !self.has_capacity(node, &needed) {
                self.cluster.set_cause(|cluster| causes::capacity(cluster, rsc, node, &needed));
                self.cluster.add_score(rsc, node, -INFINITY);
            }
        }
        most_capable.filter(|_| !any_capable)
    }

    /// Adds the utilization of an unassigned resource to `sum`. Members that are in `all` are left
    /// to the caller. A clone or bundle counts as one instance.
    fn add_utilization(&self, rsc: RscIdx, all: &[RscIdx], sum: &mut Capacity) {
        if !self.cluster[rsc].is(RscFlags::UNASSIGNED) {
            return;
        }
        let children = &self.cluster[rsc].children;
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive => add_capacity(sum, &self.cluster[rsc].utilization),
            ResourceKind::Group => {
                let in_clone = self.cluster[rsc]
                    .parent
                    .is_some_and(|parent| self.cluster[parent].kind() == ResourceKind::Clone);
                let whole = is_colocated_group(self.cluster, rsc) || in_clone;
                let counted = if whole { children.len() } else { 1 };
                for member in children.iter().take(counted) {
                    if self.cluster[*member].is(RscFlags::UNASSIGNED) && !all.contains(member) {
                        self.add_utilization(*member, all, sum);
                    }
                }
            }
            ResourceKind::Clone => {
                let mut existing = false;
                for child in children {
                    if all.contains(child) {
                        existing = true;
                    } else if self.cluster[*child]
                        .children
                        .iter()
                        .any(|member| all.contains(member))
                    {
                        self.add_utilization(*child, all, sum);
                        existing = true;
                    }
                }
                if let Some(first) = children.first().filter(|_| !existing) {
                    self.add_utilization(*first, all, sum);
                }
            }
            ResourceKind::Bundle => {
                let first =
                    self.cluster[rsc].as_bundle().and_then(|bundle| bundle.replicas.first());
                if let Some(first) = first {
                    self.add_utilization(first.container, all, sum);
                }
            }
        }
    }

    /// Collects `rsc` and all resources that mandatory colocations tie to its node.
    fn colocated_resources(&self, rsc: RscIdx, origin: RscIdx, found: &mut Vec<RscIdx>) {
        if self.cluster[rsc].kind() == ResourceKind::Group {
            let in_clone = self.cluster[rsc]
                .parent
                .is_some_and(|parent| self.cluster[parent].kind() == ResourceKind::Clone);
            if is_colocated_group(self.cluster, rsc) || in_clone {
                found.push(rsc);
                for member in &self.cluster[rsc].children {
                    self.colocated_resources(*member, origin, found);
                }
                return;
            }
            if self.cluster[rsc].children.is_empty() {
                return;
            }
        }
        if found.contains(&rsc) {
            return;
        }
        found.push(rsc);
        for index in self.this_with(rsc) {
            let colocation = &self.colocations[index];
            let primary = colocation.primary;
            if primary != origin
                && colocation.score == INFINITY
                && self.affects_location(rsc, primary, index)
            {
                self.colocated_resources(primary, origin, found);
            }
        }
        for index in self.with_this(rsc) {
            let colocation = &self.colocations[index];
            let dependent = colocation.dependent;
            let is_clone = |rsc: RscIdx| self.cluster[rsc].kind() == ResourceKind::Clone;
            if dependent != origin
                && (!is_clone(rsc) || is_clone(dependent))
                && colocation.score == INFINITY
                && self.affects_location(dependent, rsc, index)
            {
                self.colocated_resources(dependent, origin, found);
            }
        }
    }
}

pub(super) fn consume_capacity(cluster: &mut Cluster, node: NodeIdx, rsc: RscIdx) {
    let utilization = cluster[rsc].utilization.clone();
    subtract_capacity(&mut cluster[node].capacity, &utilization);
}

pub(super) fn release_capacity(cluster: &mut Cluster, node: NodeIdx, rsc: RscIdx) {
    let utilization = cluster[rsc].utilization.clone();
    add_capacity(&mut cluster[node].capacity, &utilization);
}
