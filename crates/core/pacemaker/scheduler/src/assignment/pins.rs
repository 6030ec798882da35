//! [SCHED-139] Decides where the score that keeps an unmanaged resource on its node counts.
//!
//! That score of `INFINITY`, the *pin*, passes through mandatory colocations. An optional primary,
//! and the promotion of a clone that is a primary in any role, get the score that the resource would
//! have if it were managed.

use pcmk_types::score::INFINITY;
use sched_model::node_table::NodeTable;
use sched_model::{NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::Assigner;
use super::score_walk::ScoreWalk;
use crate::constraints::ColocationIdx;

impl Assigner<'_> {
    /// Whether pins count in a walk that begins with a colocation. `is_ranking` says that the scores
    /// will rank a clone's instances for promotion.
    pub(super) fn begins_with_pins(&self, index: ColocationIdx, is_ranking: bool) -> bool {
        let colocation = &self.colocations[index];
        self.cluster.pins.is_empty()
            || colocation.score.abs() >= INFINITY
                && (!is_ranking || colocation.primary_role == Role::Promoted)
    }

    /// Whether a walk has reached a clone's promoted role, and goes on to a dependent that may run
    /// with any of its instances.
    pub(super) fn leaves_promoted_role(&self, walk: &ScoreWalk, next: ColocationIdx) -> bool {
        let next = &self.colocations[next];
        !(self.cluster.pins.is_empty() || walk.follows_primaries)
            && walk
                .colocation
                .is_some_and(|it| self.colocations[it].dependent_role == Role::Promoted)
            && next.primary_role != Role::Promoted
            && self.cluster.outermost(next.dependent) != self.cluster.outermost(next.primary)
    }

    /// Whether the scores of a resource rank instances for promotion.
    pub(super) fn is_ranking(&self, target: RscIdx) -> bool {
        self.cluster[target].kind() == ResourceKind::Clone
            && self.cluster[target].is(RscFlags::PROMOTABLE)
    }

    /// The scores that a walk would give its target without pins. They are needed only if a primary
    /// of the target has yet to be assigned, and will read the target's scores.
    pub(super) fn scores_without_pins(
        &mut self,
        dependent: RscIdx,
        target: RscIdx,
        walk: &ScoreWalk,
    ) -> Option<NodeTable> {
        let is_open = |it: &ColocationIdx| {
            self.cluster[self.colocations[*it].primary].is(RscFlags::UNASSIGNED)
        };
        if self.cluster.pins.is_empty() || !self.this_with(target).iter().any(is_open) {
            return None;
        }
        let mut unpinned = ScoreWalk { has_pins: false, ..walk.clone() };
        let mut nodes = unpinned.nodes.take()?;
        for (node, entry) in nodes.iter_mut() {
            entry.score = self.score_in(&unpinned, target, node, entry.score);
        }
        unpinned.nodes = Some(nodes);
        self.walk_colocations(dependent, &mut unpinned);
        unpinned.nodes
    }

    /// Records each score of `INFINITY` that a resource has from the pin of a dependent.
    pub(super) fn save_inherited_pins(&mut self, rsc: RscIdx, unpinned: Option<&NodeTable>) {
        for (node, entry) in unpinned.into_iter().flat_map(NodeTable::iter) {
            if self.cluster[rsc].allowed.get(node).is_some_and(|it| it.score >= INFINITY) {
                self.cluster.pins.insert((rsc, node), entry.score);
            }
        }
    }

    /// What a resource's score on a node contributes to a walk.
    pub(super) fn score_in(&self, walk: &ScoreWalk, rsc: RscIdx, node: NodeIdx, score: i32) -> i32 {
        if walk.has_pins || score < INFINITY {
            return score;
        }
        self.cluster.pins.get(&(rsc, node)).copied().unwrap_or(score)
    }
}
