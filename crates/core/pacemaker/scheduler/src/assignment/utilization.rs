//! Utilization: whether there is room.

use std::cmp::Ordering;
use std::sync::Arc;

use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::node::Capacity;
use sched_model::options::Placement;
use sched_model::{Kind, NodeIdx, RscFlags, RscIdx};

use crate::causes;
use crate::plan::{Plan, Told};

fn amount(capacity: &Capacity, name: &str) -> i32 {
    capacity.get(name).copied().unwrap_or(0)
}

fn add(capacity: &mut Capacity, what: &Capacity) {
    for (name, value) in what {
        let slot = capacity.entry(Arc::clone(name)).or_insert(0);
        *slot = slot.saturating_add(*value);
    }
}

fn take(capacity: &mut Capacity, what: &Capacity) {
    for (name, value) in what {
        let slot = capacity.entry(Arc::clone(name)).or_insert(0);
        *slot = slot.saturating_sub(*value);
    }
}

impl Plan {
    /// Which of two nodes has more left; the one with more comes first.
    pub(crate) fn compare_capacities(&self, one: NodeIdx, two: NodeIdx) -> Ordering {
        let (one, two) = (&self[one].capacity, &self[two].capacity);
        let mut balance = 0;
        for (name, value) in one {
            balance += order_of(amount(two, name).cmp(value));
        }
        for (_, value) in two.iter().filter(|(name, _)| !one.contains_key(*name)) {
            balance += order_of(value.cmp(&0));
        }
        balance.cmp(&0)
    }

    pub(super) fn consume_capacity(&mut self, node: NodeIdx, rsc: RscIdx) {
        let what = self[rsc].utilization.clone();
        take(&mut self[node].capacity, &what);
    }

    pub(super) fn release_capacity(&mut self, node: NodeIdx, rsc: RscIdx) {
        let what = self[rsc].utilization.clone();
        add(&mut self[node].capacity, &what);
    }

    fn has_room(&self, node: NodeIdx, needed: &Capacity) -> bool {
        needed.iter().all(|(name, value)| *value <= amount(&self[node].capacity, name))
    }

    /// [SCHED-43] Bans the nodes without room for the resource alone. An optional colocation can
    /// then not rule out all the others. Returns whether there were such nodes.
    pub(super) fn ban_full_nodes(&mut self, rsc: RscIdx) -> bool {
        let is_skipped = mutant::active("SCHED-43/remove") || mutant::active("SCHED-43/weaken");
        let applies = self.options.placement != Placement::Default && self.verdict.is_planned;
        if !applies || !self[rsc].is(RscFlags::MANAGED) || is_skipped {
            return false;
        }
        let needed = self[rsc].utilization.clone();
        let usable = self[rsc].allowed.iter().filter(|(_, entry)| entry.score > -INFINITY);
        let full = usable.map(|(node, _)| node).filter(|node| !self.has_room(*node, &needed));
        let full: Vec<_> = full.collect();
        for &node in &full {
            self.because(|cluster| causes::capacity(cluster, rsc, node, &needed));
            self.add_score(rsc, node, -INFINITY);
        }
        !full.is_empty()
    }

    /// Keeps a resource from nodes without room; hands back the node with the most room
    /// where none has enough for all that goes with it.
    pub(super) fn ban_insufficient_capacity(&mut self, rsc: RscIdx) -> Option<NodeIdx> {
        if self.options.placement == Placement::Default {
            return None;
        }
        let mut together = Vec::new();
        self.colocated_resources(rsc, rsc, &mut together);
        together.reverse();
        if together.is_empty() {
            return None;
        }
        if !together.contains(&rsc) {
            together.push(rsc);
        }
        let mut needed = Capacity::new();
        for other in together.clone() {
            self.add_utilization(other, &together, &mut needed);
        }
        let usable: Vec<NodeIdx> = self[rsc]
            .allowed
            .iter()
            .filter(|(node, entry)| self.is_usable(*node, entry))
            .map(|(node, _)| node)
            .collect();
        let mut most_capable: Option<NodeIdx> = None;
        for node in &usable {
            if most_capable.is_none_or(|most| self.compare_capacities(*node, most).is_lt()) {
                most_capable = Some(*node);
            }
        }
        let any_capable = usable.iter().any(|node| self.has_room(*node, &needed));
        let needed = if any_capable { needed } else { self[rsc].utilization.clone() };
        for node in usable {
            if !self.has_room(node, &needed) {
                self.because(|cluster| causes::capacity(cluster, rsc, node, &needed));
                self.add_score(rsc, node, -INFINITY);
            }
        }
        most_capable.filter(|_| !any_capable)
    }

    fn add_utilization(&self, rsc: RscIdx, all: &[RscIdx], sum: &mut Capacity) {
        if !self[rsc].is(RscFlags::UNASSIGNED) {
            return;
        }
        let children = &self[rsc].children;
        match self[rsc].kind() {
            Kind::Primitive => add(sum, &self[rsc].utilization),
            Kind::Group => {
                let in_clone =
                    self[rsc].parent.is_some_and(|parent| self[parent].kind() == Kind::Clone);
                let whole = self.is_colocated_group(rsc) || in_clone;
                let counted = if whole { children.len() } else { 1 };
                for member in children.iter().take(counted) {
                    if self[*member].is(RscFlags::UNASSIGNED) && !all.contains(member) {
                        self.add_utilization(*member, all, sum);
                    }
                }
            }
            Kind::Clone => {
                let mut existing = false;
                for child in children {
                    if all.contains(child) {
                        existing = true;
                    } else if self[*child].children.iter().any(|member| all.contains(member)) {
                        self.add_utilization(*child, all, sum);
                        existing = true;
                    }
                }
                if let Some(first) = children.first().filter(|_| !existing) {
                    self.add_utilization(*first, all, sum);
                }
            }
            Kind::Bundle => {
                let first = self[rsc].as_bundle().and_then(|bundle| bundle.replicas.first());
                if let Some(first) = first {
                    self.add_utilization(first.container, all, sum);
                }
            }
        }
    }

    /// Tells what all nodes have left.
    pub(crate) fn tell_capacities(&mut self, when: &'static str) {
        if !self.telling.utilization {
            return;
        }
        for node in self.node_order.clone() {
            if self.feature_set.hides_bundle_capacities() && self.is_bundle_node(node) {
                continue;
            }
            let (node, left) = (Arc::clone(&self[node].name), self[node].capacity.clone());
            self.tell(Told::Capacity { when, node, left });
        }
    }

    /// Tells what a resource takes.
    pub(super) fn tell_utilization(&mut self, rsc: RscIdx, node: NodeIdx) {
        if !self.telling.utilization {
            return;
        }
        let (taken, node) = (self[rsc].utilization.clone(), Arc::clone(&self[node].name));
        let (phase, rsc) = ("pcmk__assign_resource", Arc::clone(&self[rsc].id));
        self.tell(Told::Utilization { phase, rsc, node, taken });
    }
}

fn order_of(order: Ordering) -> i32 {
    match order {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }
}
