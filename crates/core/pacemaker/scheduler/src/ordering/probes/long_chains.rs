//! Orders the probes of a long group or ordering chain with a linear number of edges.
//!
//! A probe precedes the stop of every later resource. These edges change no flags, so they can be
//! added once it is known which stops execute. A stop needs no edge if it does not execute, or if
//! it waits for another stop that follows the probe.

use std::collections::BTreeMap;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, ResourceKind, RscIdx};

use super::{inverse_actions, is_followed_member, is_interleaved};
use crate::common::graph_filter::belongs_in_graph;

/// A chain of up to this many active resources has all of upstream's edges.
const MAX_SHORT_CHAIN: usize = 100;

/// The actions that the probed resources' starts imply. This is a copy of the edges before their
/// evaluation, which moves some of them.
#[derive(Debug, Default)]
pub(crate) struct RestartChains {
    /// Each step comes after those that it leads to.
    steps: Vec<RestartStep>,
    /// The step for each searched action, by the probed resource's group. It is `None` if the action
    /// leads to a loop or an interleaved clone, where the result differs between probes.
    positions: BTreeMap<(Option<RscIdx>, ActionIdx), Option<usize>>,
}

#[derive(Debug, Default)]
struct RestartStep {
    /// The stops or demotions that precede this step's action.
    stops: Vec<ActionIdx>,
    next: Vec<usize>,
    /// The highest number of steps with stops on a path from here.
    length: usize,
    is_in_long_chain: bool,
    /// The probes that must precede the stops of all later steps.
    probes: Vec<ActionIdx>,
}

impl RestartChains {
    /// Searches from the start of each probed primitive that is not in a clone or bundle.
    pub(super) fn find(cluster: &mut Cluster, restarts: &[bool]) -> Self {
        let mut chains = Self::default();
        // SCHED-19 also reads the inputs of stops that do not execute. CLAIM-6 finds the earlier
        // resources of a chain through their starts.
        if !cluster.quorate || cluster.resources.len() <= MAX_SHORT_CHAIN {
            return chains;
        }
        for rsc in (0..cluster.resources.len()).map(RscIdx::new) {
            if cluster[rsc].kind() == ResourceKind::Primitive
                && cluster[cluster.uber_parent(rsc)].kind() <= ResourceKind::Group
                && !cluster.actions_for(rsc, &Task::Monitor, None).is_empty()
                && let [start] = cluster.actions_for(rsc, &Task::Start, None)[..]
            {
                chains.search(cluster, rsc, start, restarts);
            }
        }
        for position in (0..chains.steps.len()).rev() {
            let (later, rest) = chains.steps.split_at_mut(position);
            let step = &mut rest[0];
            step.is_in_long_chain |= step.length > MAX_SHORT_CHAIN;
            for next in &step.next {
                later[*next].is_in_long_chain |= step.is_in_long_chain;
            }
        }
        chains
    }

    /// Leaves a probe's edges to [`Self::order_deferred_probes`] if `after` is the start of its
    /// resource in a long chain. Returns whether it is deferred.
    pub(super) fn defer(&mut self, cluster: &Cluster, probe: ActionIdx, after: ActionIdx) -> bool {
        let (first, then) = (&cluster.actions[probe], &cluster.actions[after]);
        // A probe with inputs may be in a loop, which loses only some of its edges (SCHED-41).
        let applies = first.before.is_empty() && first.rsc == then.rsc && then.task == Task::Start;
        if let Some(rsc) = first.rsc.filter(|_| applies)
            && let Some(Some(position)) = self.positions.get(&(cluster[rsc].parent, after))
            && self.steps[*position].is_in_long_chain
        {
            self.steps[*position].probes.push(probe);
            return true;
        }
        false
    }

    /// Orders each deferred probe before the earliest stops of the later resources. The flags and
    /// edges of the stops must be final.
    pub(crate) fn order_deferred_probes(&self, cluster: &mut Cluster) {
        let mut earliest: Vec<Vec<ActionIdx>> = vec![Vec::new(); self.steps.len()];
        for (position, step) in self.steps.iter().enumerate().filter(|it| it.1.is_in_long_chain) {
            let mut stops: Vec<_> =
                step.next.iter().flat_map(|next| &earliest[*next]).copied().collect();
            stops.sort_unstable();
            stops.dedup();
            for probe in &step.probes {
                for stop in &stops {
                    order_on_any_node(cluster, *probe, *stop);
                }
            }
            stops.extend(step.stops.iter().filter(|stop| self.needs_edge(cluster, step, **stop)));
            earliest[position] = stops;
        }
    }

    /// Follows the same edges as [`super::order_before_restart`], and returns the action's step.
    fn search(
        &mut self,
        cluster: &mut Cluster,
        probed: RscIdx,
        action: ActionIdx,
        restarts: &[bool],
    ) -> Option<usize> {
        let key = (cluster[probed].parent, action);
        if let Some(known) = self.positions.get(&key) {
            return *known;
        }
        self.positions.insert(key, None);
        let rsc = cluster.actions[action].rsc;
        if rsc.is_some_and(|rsc| is_interleaved(cluster, rsc)) {
            return None;
        }
        let mut next = Vec::new();
        for edge in cluster.actions[action].after.clone() {
            let is_followed = edge.relation.contains(OrderingFlags::FIRST_IMPLIES_THEN)
                || is_followed_member(cluster, probed, rsc, edge.action, None);
            if is_followed && restarts[edge.action.index()] {
                next.push(self.search(cluster, probed, edge.action, restarts)?);
            }
        }
        let stops = inverse_actions(cluster, action);
        let later = next.iter().map(|next| self.steps[*next].length).max().unwrap_or(0);
        let (length, position) = (later + usize::from(!stops.is_empty()), self.steps.len());
        self.steps.push(RestartStep { stops, next, length, ..RestartStep::default() });
        self.positions.insert(key, Some(position));
        Some(position)
    }

    /// Whether a step's stop may execute without waiting for a stop of one of the next steps.
    fn needs_edge(&self, cluster: &Cluster, step: &RestartStep, stop: ActionIdx) -> bool {
        let stop = &cluster.actions[stop];
        let is_required = !stop.is(ActionFlags::OPTIONAL) || stop.is(ActionFlags::ALWAYS_IN_GRAPH);
        let waits = OrderingFlags::ORDERED | OrderingFlags::THEN_IMPLIES_FIRST;
        is_required
            && stop.is(ActionFlags::RUNNABLE)
            && !stop.before.iter().any(|input| {
                input.relation.intersects(waits)
                    && step.next.iter().any(|next| self.steps[*next].stops.contains(&input.action))
                    && belongs_in_graph(cluster, input.action)
                    // The graph may omit an edge from the stop of a migration.
                    && !cluster.actions[input.action].is(ActionFlags::MIGRATABLE)
            })
    }
}

/// Orders two actions, even if an edge between them was disabled because their nodes differ.
fn order_on_any_node(cluster: &mut Cluster, probe: ActionIdx, stop: ActionIdx) {
    if !cluster.actions.order(probe, stop, OrderingFlags::ORDERED) {
        for input in cluster.actions[stop].before.iter_mut().filter(|it| it.action == probe) {
            input.relation.insert(OrderingFlags::ORDERED);
        }
    }
}
