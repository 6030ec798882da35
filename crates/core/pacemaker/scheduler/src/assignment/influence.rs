//! [SCHED-47] Dependents whose preferences count only while their primary is stopped.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::{NodeIdx, RscIdx};

use crate::plan::{ColocationIdx, Plan};

impl Plan {
    /// Applies the colocations, but ignores the dependents without influence if they would start
    /// the resource on a node that it leaves as soon as it is active.
    pub(super) fn apply_lasting_colocations(&mut self, rsc: RscIdx) {
        let all = self.with_this(rsc);
        let is_new = self.verdict.is_planned && self[rsc].running_on.is_empty();
        if !is_new || all.iter().all(|index| self.colocations[*index].influence) {
            return self.apply_all_colocations(rsc, &all);
        }
        let has_influence = |index: &ColocationIdx| self.colocations[*index].influence;
        let lasting: Vec<_> = all.iter().copied().filter(has_influence).collect();
        let (scores, mark) = (self[rsc].allowed.clone(), self.mark(rsc));
        let attempt = |plan: &mut Self, dependents: &[ColocationIdx]| {
            plan[rsc].allowed.clone_from(&scores);
            plan.take_back(rsc, mark);
            plan.apply_all_colocations(rsc, dependents);
            plan.best_node(&plan[rsc].allowed, None)
        };
        let first_node = attempt(self, &all);
        attempt(self, &lasting);
        if first_node.is_none_or(|node| self.would_stay(rsc, node)) {
            attempt(self, &all);
        }
    }

    /// Whether the resource's present scores would keep it on a node once it is active there.
    fn would_stay(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        let mut scores = self[rsc].allowed.clone();
        if let Some(entry) = scores.get_mut(node) {
            entry.score = add_scores(entry.score, self[rsc].stickiness.max(0));
        }
        let score = |node| scores.get(node).map_or(-INFINITY, |entry| entry.score);
        let best = self.best_node(&scores, Some(node)).unwrap_or(node);
        score(node) >= 0 && (best == node || score(node) > 0 && score(node) == score(best))
    }
}
