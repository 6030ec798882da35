//! Finds the ordering loops that keep a start from running. The scheduler does not notice such a
//! loop, and the transition never gets past it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use sched_model::reasons::Cause;
use sched_model::{ActionIdx, RscIdx};

use super::join_with_and;
use crate::plan::Plan;

impl Plan {
    /// The cause for a start that is part of an ordering loop, or waits for one.
    pub(super) fn ordering_loop(&self, rsc: RscIdx, start: ActionIdx) -> Option<Cause> {
        let stuck = self.diagnostics.deadlocked.get_or_init(|| self.deadlocked_actions());
        if !stuck.contains(&start) {
            return None;
        }
        let cause = self.own_loop(rsc, start).unwrap_or_else(|| self.earlier_loop(start, stuck));
        Some(cause.with_remedy("Remove or reverse an order constraint in the loop."))
    }

    /// The cause for a start that waits for itself through the actions of other resources.
    fn own_loop(&self, rsc: RscIdx, start: ActionIdx) -> Option<Cause> {
        // Maps each action that the start waits for to the one through which it was reached.
        let mut waiter: BTreeMap<ActionIdx, ActionIdx> = BTreeMap::new();
        let mut next = vec![start];
        while let Some(then) = next.pop() {
            for input in self.graph_inputs(then) {
                if let Entry::Vacant(entry) = waiter.entry(input) {
                    entry.insert(then);
                    next.push(input);
                }
            }
        }
        let first = waiter.get(&start).copied();
        let cycle = std::iter::successors(first, |idx| waiter.get(idx).copied());
        let mut cycle = cycle.take_while(|idx| *idx != start);
        let (idx, other) = cycle.find_map(|idx| Some((idx, self.foreign_action(rsc, idx)?)))?;
        let text = format!("its start and {other} wait for each other in an ordering loop");
        Some(Cause::new("order", text).depending_on(self.actions[idx].rsc))
    }

    /// Follows the deadlocked inputs of a start until an action repeats, and names that loop.
    fn earlier_loop(&self, start: ActionIdx, stuck: &BTreeSet<ActionIdx>) -> Cause {
        let input = |idx: &ActionIdx| self.graph_inputs(*idx).find(|it| stuck.contains(it));
        let mut seen = BTreeSet::new();
        let repeated = std::iter::successors(Some(start), input).find(|idx| !seen.insert(*idx));
        seen.clear();
        let cycle = std::iter::successors(repeated, input).take_while(|idx| seen.insert(*idx));
        let resources = cycle.filter_map(|idx| self.actions[idx].rsc);
        let names: BTreeSet<String> =
            resources.map(|rsc| self[self.outermost(rsc)].id.to_string()).collect();
        let names = join_with_and(&Vec::from_iter(names));
        Cause::new("order", format!("it waits for an ordering loop in the actions of {names}"))
    }

    /// The actions that remain after those without a remaining input are removed one by one.
    fn deadlocked_actions(&self) -> BTreeSet<ActionIdx> {
        let mut waiters = vec![Vec::new(); self.actions.len()];
        let mut missing = vec![0_usize; self.actions.len()];
        for then in self.actions.latest_first() {
            for input in self.graph_inputs(then) {
                waiters[input.index()].push(then);
                missing[then.index()] += 1;
            }
        }
        let mut free: Vec<ActionIdx> =
            self.actions.latest_first().filter(|idx| missing[idx.index()] == 0).collect();
        while let Some(idx) = free.pop() {
            for then in &waiters[idx.index()] {
                missing[then.index()] -= 1;
                free.extend((missing[then.index()] == 0).then_some(*then));
            }
        }
        self.actions.latest_first().filter(|idx| missing[idx.index()] > 0).collect()
    }

    fn graph_inputs(&self, idx: ActionIdx) -> impl Iterator<Item = ActionIdx> {
        self.actions[idx].before.iter().filter(|it| it.in_graph).map(|it| it.action)
    }
}
