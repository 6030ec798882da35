//! [SCHED-52] Plans directly for the placement that later transitions would end in.
//!
//! With capacities, optional colocations or dependents without influence, a resource's best node
//! can depend on where it and others are active. One transition's result is then moved again by the
//! next, sometimes forever. So is a switchover that a resource's stickiness has caused, if it stops
//! that resource.

use std::collections::BTreeSet;
use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::history::NodeState;
use sched_model::options::PlacementStrategy;
use sched_model::{ActionFlags, Cluster, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use crate::common::resources::primitives;
use crate::exclusions::{Layout, layout_id};
use crate::plan::Plan;
use crate::revision;
use crate::score_log::ScoreLogOptions;

/// The number of later transitions that are simulated.
const MAX_TRANSITIONS: usize = 6;

/// Whether a plan for this cluster could be undone by the next one.
pub(crate) fn may_be_needed(cluster: &Cluster) -> bool {
    let constraints = cluster.document.root().child("configuration");
    let constraints = constraints.and_then(|it| it.child("constraints"));
    cluster.verdict.is_planned
        && (cluster.options.placement != PlacementStrategy::Default
            || constraints.is_some_and(|it| it.child("rsc_colocation").is_some())
            || has_noncritical_member(cluster))
        && cluster.resources.iter().all(|rsc| rsc.kind() != ResourceKind::Bundle)
        && !mutant::active("SCHED-52/remove")
}

/// Whether a group has a member whose implicit colocation has no influence.
fn has_noncritical_member(cluster: &Cluster) -> bool {
    let groups = cluster.resources.iter().filter(|rsc| rsc.kind() == ResourceKind::Group);
    let mut dependents = groups.flat_map(|group| group.children.iter().skip(1));
    dependents.any(|member| !cluster[*member].is(RscFlags::CRITICAL))
}

/// Simulates the following transitions, and plans for the placement that they end in. If they form
/// a cycle, the placement in it that needs the fewest changes is chosen.
pub(crate) fn plan(cluster: &Cluster, log_options: ScoreLogOptions) -> Plan {
    let first = revision::plan(cluster, log_options, &Layout::new());
    let is_optional = |score: i32| score.abs() < INFINITY;
    let may_change = first.options.placement != PlacementStrategy::Default
        || first.constraints.colocations.iter().any(|it| is_optional(it.score) || !it.influence);
    let current = first.layout(|rsc| first[rsc].running_on.clone(), |rsc| cluster[rsc].role);
    let is_switchover = first.has_switchover();
    if !is_switchover && (!may_change || has_same_nodes(&first.outcome(), &current)) {
        return first;
    }
    let is_same = |one: &Layout, other: &Layout| match is_switchover {
        true => one == other,
        false => has_same_nodes(one, other),
    };
    let (layouts, cycle_start) = simulate_transitions(cluster, &first);
    let changes = |layout: &&Layout| layout.iter().filter(|(id, it)| current[*id] != **it).count();
    let Some(direct) = layouts[cycle_start..].iter().min_by_key(changes) else { return first };
    let after_abort = layouts_after_abort(cluster, &first, direct);
    let alternatives = after_abort.iter().filter(|it| runs_as_much(it, direct));
    let Some(target) = std::iter::once(direct)
        .chain(alternatives)
        .min_by_key(changes)
        .filter(|it| !is_same(it, &layouts[0]))
    else {
        return first;
    };
    let mut pins = target.clone();
    pins.retain(|id, _| layouts.iter().chain([target]).any(|it| !it[id].nodes.is_empty()));
    // First try without pinning the resources that are stopped in every layout, because a pin hides
    // why they are stopped. If one of them then takes another resource's capacity, pin them too.
    let mut plans =
        [&pins, target].into_iter().map(|pins| revision::plan(cluster, log_options, pins));
    plans.find(|it| has_same_nodes(&it.outcome(), target)).unwrap_or(first)
}

/// Compares two layouts of one cluster without their promotions, which may take one more
/// transition.
fn has_same_nodes(one: &Layout, other: &Layout) -> bool {
    one.iter().all(|(id, placement)| placement.nodes == other[id].nodes)
}

/// Whether `one` has at least as many active and promoted instances of each resource as `other`.
fn runs_as_much(one: &Layout, other: &Layout) -> bool {
    one.iter().all(|(id, it)| {
        it.nodes.len() >= other[id].nodes.len() && it.promoted.len() >= other[id].promoted.len()
    })
}

/// The layouts in which the cluster ends if the transition to `target` is aborted after its stops.
/// The result is empty unless a healthy resource or promotion moves away from an available node.
fn layouts_after_abort(cluster: &Cluster, first: &Plan, target: &Layout) -> Vec<Layout> {
    let next_nodes = |rsc: RscIdx| &target[layout_id(first, rsc)].nodes;
    let moves = |rsc: RscIdx| {
        let leaves = |node: &NodeIdx| first.is_available(*node) && !next_nodes(rsc).contains(node);
        !first[rsc].is(RscFlags::FAILED)
            && !next_nodes(rsc).is_empty()
            && first[rsc].running_on.iter().any(leaves)
    };
    if !primitives(first).into_iter().any(moves) && !first.has_switchover() {
        return Vec::new();
    }
    let staying = |rsc: RscIdx| {
        let restarts = |node: NodeIdx| {
            [Task::Stop, Task::Start].iter().all(|task| first.executes(rsc, task, node))
        };
        let nodes = first[rsc].running_on.iter().copied();
        nodes.filter(|node| next_nodes(rsc).contains(node) && !restarts(*node)).collect()
    };
    let stopped = first.placed_on(cluster, staying, |rsc| cluster[rsc].role);
    let resumed = revision::plan(&stopped, ScoreLogOptions::default(), &Layout::new());
    if first.has_switchover() {
        // The later transitions would only begin the switchover again.
        return vec![resumed.outcome()];
    }
    let (mut layouts, cycle_start) = simulate_transitions(&stopped, &resumed);
    layouts.split_off(cycle_start)
}

/// The layouts after this transition and the following ones, and the index from which they repeat.
fn simulate_transitions(cluster: &Cluster, first: &Plan) -> (Vec<Layout>, usize) {
    let (mut layouts, mut next) = (vec![first.outcome()], first.executed_on(cluster));
    for _ in 0..MAX_TRANSITIONS {
        let plan = revision::plan(&next, ScoreLogOptions::default(), &Layout::new());
        let outcome = plan.outcome();
        if let Some(index) = layouts.iter().position(|layout| *layout == outcome) {
            let is_cycle = index + 1 < layouts.len();
            let is_missed = is_cycle && mutant::active("SCHED-52/weaken");
            layouts.truncate(if is_missed { 1 } else { layouts.len() });
            return (layouts, if is_missed { 0 } else { index });
        }
        layouts.push(outcome);
        next = plan.executed_on(cluster);
    }
    (layouts, 0)
}

impl Plan {
    /// The placement after this plan's transition.
    pub(crate) fn outcome(&self) -> Layout {
        self.layout(|rsc| self.nodes_afterwards(rsc), |rsc| self.role_afterwards(rsc))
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

    fn executes(&self, rsc: RscIdx, task: &Task, node: NodeIdx) -> bool {
        self.latest_action(rsc, task, Some(node)).is_some_and(|idx| {
            let action = &self.actions[idx];
            action.is(ActionFlags::RUNNABLE) && !action.is(ActionFlags::OPTIONAL)
        })
    }

    /// Whether a healthy instance loses the promoted role, although it keeps running on its node.
    fn has_switchover(&self) -> bool {
        primitives(self).into_iter().any(|rsc| {
            let resource = &self[rsc];
            (resource.role, resource.next_role) == (Role::Promoted, Role::Unpromoted)
                && !resource.is(RscFlags::FAILED)
                && resource.assigned_node().is_some_and(|node| resource.running_on == [node])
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
    fn role_afterwards(&self, rsc: RscIdx) -> Role {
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
    fn executed_on(&self, cluster: &Cluster) -> Cluster {
        self.placed_on(cluster, |rsc| self.nodes_afterwards(rsc), |rsc| self.role_afterwards(rsc))
    }

    /// A copy of `cluster` in which each primitive is active on these nodes. One that is on its
    /// assigned node has this role.
    fn placed_on(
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
