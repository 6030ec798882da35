//! The placement of resources before and after a plan's transition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use sched_model::history::NodeState;
use sched_model::{ActionFlags, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use crate::common::resources::primitives;
use crate::exclusions::{Layout, layout_id};
use crate::plan::Plan;

/// Compares two layouts of one cluster without their promotions, which may take one more
/// transition.
pub(super) fn has_same_nodes(one: &Layout, other: &Layout) -> bool {
    one.iter().all(|(id, placement)| placement.nodes == other[id].nodes)
}

/// Whether `one` has at least as many active and promoted instances of each resource as `other`.
pub(super) fn runs_as_much(one: &Layout, other: &Layout) -> bool {
    // A switchover gives the role to another instance of a unique clone.
    let promotions = |layout: &Layout| {
        let mut counts = BTreeMap::<String, usize>::new();
        for (id, placement) in layout.iter().filter(|(_, it)| !it.promoted.is_empty()) {
            *counts.entry(clone_strip(id).to_owned()).or_default() += placement.promoted.len();
        }
        counts
    };
    let own = promotions(one);
    one.iter().all(|(id, it)| it.nodes.len() >= other[id].nodes.len())
        && promotions(other).iter().all(|(id, count)| own.get(id) >= Some(count))
}

/// The number of resources that lose an instance or a promotion on the way from `from` to `to`.
pub(super) fn interruptions(from: &Layout, to: &Layout) -> usize {
    let loses = |old: &[NodeIdx], new: &[NodeIdx]| old.iter().any(|node| !new.contains(node));
    from.iter()
        .filter(|(id, it)| {
            loses(&it.nodes, &to[*id].nodes) || loses(&it.promoted, &to[*id].promoted)
        })
        .count()
}

impl Plan {
    /// The placement after this plan's transition.
    pub(crate) fn outcome(&self) -> Layout {
        self.layout(|rsc| self.nodes_afterwards(rsc), |rsc| self.role_afterwards(rsc))
    }

    /// The placement in `cluster`, for which this plan was made.
    pub(super) fn layout_before(&self, cluster: &Cluster) -> Layout {
        self.layout(|rsc| self[rsc].running_on.clone(), |rsc| cluster[rsc].role)
    }

    fn layout(
        &self,
        nodes_of: impl Fn(RscIdx) -> Vec<NodeIdx>,
        role_of: impl Fn(RscIdx) -> Role,
    ) -> Layout {
        let mut layout = Layout::new();
        for rsc in primitives(self) {
            let placement = layout.entry(Arc::clone(layout_id(self, rsc))).or_default();
            let nodes = nodes_of(rsc);
            if role_of(rsc) == Role::Promoted {
                placement.promoted.extend(&nodes);
            }
            placement.nodes.extend(nodes);
        }
        for placement in layout.values_mut() {
            placement.nodes.sort_unstable();
            placement.promoted.sort_unstable();
        }
        layout
    }

    pub(super) fn executes(&self, rsc: RscIdx, task: &Task, node: NodeIdx) -> bool {
        self.latest_action(rsc, task, Some(node)).is_some_and(|idx| {
            let action = &self.actions[idx];
            action.is(ActionFlags::RUNNABLE) && !action.is(ActionFlags::OPTIONAL)
        })
    }

    /// Where a primitive is active once the graph has been executed.
    pub(crate) fn nodes_afterwards(&self, rsc: RscIdx) -> Vec<NodeIdx> {
        let is_executed = |task, node| self.executes(rsc, &task, node);
        let started = self[rsc].assigned_node().filter(|node| is_executed(Task::Start, *node));
        let staying =
            self[rsc].running_on.iter().copied().filter(|it| !is_executed(Task::Stop, *it));
        Vec::from_iter(started.into_iter().chain(staying).collect::<BTreeSet<_>>())
    }

    /// A primitive's next role, unless its promotion is blocked.
    pub(super) fn role_afterwards(&self, rsc: RscIdx) -> Role {
        let is_blocked = |idx| {
            !self.actions[idx].flags.intersects(ActionFlags::RUNNABLE | ActionFlags::OPTIONAL)
        };
        let promotion = || self.latest_action(rsc, &Task::Promote, self[rsc].assigned_node());
        match self[rsc].next_role {
            Role::Promoted if promotion().is_some_and(is_blocked) => Role::Unpromoted,
            role => role,
        }
    }

    /// A copy of `cluster` in which the resources are where this plan's transition leaves them.
    pub(super) fn executed_on(&self, cluster: &Cluster) -> Cluster {
        self.placed_on(cluster, |rsc| self.nodes_afterwards(rsc), |rsc| self.role_afterwards(rsc))
    }

    /// A copy of `cluster` in which each primitive is active on these nodes. One that is on its
    /// assigned node has this role.
    pub(super) fn placed_on(
        &self,
        cluster: &Cluster,
        nodes_of: impl Fn(RscIdx) -> Vec<NodeIdx>,
        role_of: impl Fn(RscIdx) -> Role,
    ) -> Cluster {
        let mut next = cluster.clone();
        next.reasons = None;
        next.resources.iter_mut().for_each(|rsc| rsc.running_on.clear());
        self.node_order.iter().for_each(|node| next[*node].running.clear());
        let mut active = Vec::new();
        for rsc in primitives(self).into_iter().rev() {
            let nodes = nodes_of(rsc);
            let is_placed = self[rsc].assigned_node().is_some_and(|node| nodes == [node]);
            if is_placed || nodes.is_empty() {
                let resource = &mut next[rsc];
                resource.role = if is_placed { role_of(rsc) } else { Role::Stopped };
                resource.flags.remove(RscFlags::FAILED | RscFlags::START_PENDING);
                (resource.partial_source, resource.partial_target) = (None, None);
            }
            active.extend(nodes.into_iter().map(|node| (node, rsc)));
        }
        // A clone is ranked by its first node, so add the nodes in the order in which unpacking
        // would.
        active.sort_by_cached_key(|(node, _)| {
            let is_own = |state: &NodeState| state.id.as_ref() == Some(&self[*node].id);
            (self[*node].is_remote(), self.histories.states.iter().position(is_own))
        });
        for (node, rsc) in active {
            next[node].running.push(rsc);
            for holder in std::iter::successors(Some(rsc), |it| self[*it].parent) {
                if !next[holder].running_on.contains(&node) {
                    next[holder].running_on.push(node);
                }
            }
        }
        next
    }
}
