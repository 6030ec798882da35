//! Assigns the members of a group in linear time.
//!
//! Each member adds the scores of all later members to its own. Where the order of these additions
//! cannot matter, their sums are computed once, from the end of the group. The result is the same.

use std::collections::BTreeMap;

use pcmk_types::score::INFINITY;
use sched_model::{RscFlags, RscIdx};

use super::Assigner;
use super::score_walk::ScoreWalk;
use crate::common::resources::is_colocated_group;

/// The precomputed sums for the group that is being assigned.
#[derive(Debug)]
pub(crate) struct GroupTail {
    pub(super) group: RscIdx,
    last: RscIdx,
    /// For each middle member, the sums by node of its scores and those of all later members except
    /// the last. `None` is a ban.
    sums: BTreeMap<RscIdx, Vec<Option<i64>>>,
}

impl Assigner<'_> {
    /// Precomputes the sums for a group. Returns `None` if the scores of the later members could
    /// change before they are assigned. Call this after assigning the first member, because that
    /// may assign other resources.
    pub(super) fn group_tail_of(&self, group: RscIdx) -> Option<GroupTail> {
        let [first, middle @ .., last] = self.cluster[group].children.as_slice() else {
            return None;
        };
        let is_simple = is_colocated_group(self.cluster, group)
            && self.cluster[group].parent.is_none()
            && !self.cluster.have_remote_nodes
            && self.cluster[*first].is(RscFlags::MANAGED)
            && middle.iter().chain([last]).all(|member| self.only_follows_its_group(*member))
            // Otherwise a walk could return to the group through one of its dependents.
            && (self.this_with(*first).is_empty() || self.with_this(*last).is_empty());
        if !is_simple {
            return None;
        }
        let (mut sums, mut later) = (BTreeMap::new(), vec![Some(0); self.cluster.nodes.len()]);
        for member in middle.iter().rev() {
            let Some(sum) = self.add_member(*member, &later) else { break };
            later.clone_from(&sum);
            sums.insert(*member, sum);
        }
        Some(GroupTail { group, last: *last, sums })
    }

    /// Adds the precomputed sums from `member` onwards to the walk, and returns the last member, at
    /// which the walk continues. Returns `None` if the shortcut does not apply.
    pub(super) fn skip_to_last_member(
        &self,
        member: RscIdx,
        walk: &mut ScoreWalk,
    ) -> Option<RscIdx> {
        let tail = self.group_tail.as_ref()?;
        let (sums, mut nodes) = (tail.sums.get(&member)?, walk.nodes.clone()?);
        // A full walk would stop at a member that leaves no usable node, so the shortcut needs one
        // to remain.
        nodes.iter().find(|(node, entry)| entry.score >= 0 && sums[node.index()].is_some())?;
        for (node, entry) in nodes.iter_mut() {
            let sum = sums[node.index()].filter(|_| entry.score > -INFINITY);
            let total = sum.map(|sum| i32::try_from(sum + i64::from(entry.score)));
            entry.score = total.map_or(-INFINITY, |total| total.unwrap_or(INFINITY).min(INFINITY));
        }
        walk.colocation = Some(*self.colocations.with_dependent(tail.last).first()?);
        walk.nodes = Some(nodes);
        Some(tail.last)
    }

    /// Whether a member is managed and unassigned, and is colocated only with its neighbours.
    fn only_follows_its_group(&self, member: RscIdx) -> bool {
        let (this_with, with_this) =
            (self.colocations.with_dependent(member), self.colocations.with_primary(member));
        self.cluster[member].is(RscFlags::MANAGED)
            && self.cluster[member].is(RscFlags::UNASSIGNED)
            && this_with.len() == 1
            && with_this.len() <= 1
            && this_with.iter().chain(with_this).all(|index| {
                let colocation = &self.colocations[*index];
                let parent = |rsc: RscIdx| self.cluster[rsc].parent;
                !colocation.explicit && parent(colocation.primary) == parent(colocation.dependent)
            })
    }

    /// Adds a member's scores to the sums of the later members. Returns `None` if a walk would end
    /// at this member, or if it has a finite negative score. Scores saturate, so the order would
    /// matter then.
    fn add_member(&self, member: RscIdx, later: &[Option<i64>]) -> Option<Vec<Option<i64>>> {
        self.colocations
            .with_primary(member)
            .first()
            .filter(|next| self.has_influence(**next, None))?;
        let mut sums = vec![None; later.len()];
        for (node, entry) in self.cluster[member].allowed.iter() {
            let score = match entry.score {
                score if score <= -INFINITY || !self.cluster.is_available(node) => continue,
                ..0 => return None,
                // This outweighs any finite score.
                INFINITY.. => 2 * INFINITY,
                score => score,
            };
            sums[node.index()] = later[node.index()].map(|sum| sum + i64::from(score));
        }
        Some(sums)
    }
}
