//! [SCHED-94] Lets the colocations of a group's later members guide its first member.
//!
//! The first member chooses the group's node, but does not depend on the others. Their colocations
//! therefore count only where following them lets more of the group run.

use std::collections::BTreeSet;

use pcmk_types::score::INFINITY;
use sched_model::{Role, RscFlags, RscIdx};

use super::Assigner;
use crate::constraints::ColocationIdx;

impl Assigner<'_> {
    /// The colocations to apply to a primitive: its own, and then those of later members, in the
    /// members' order.
    pub(super) fn guiding_colocations(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        let mut all = self.this_with(rsc);
        all.retain(|index| {
            let members = self.members_until_dependent(*index, rsc);
            members.is_empty()
                || members.iter().all(|it| self.is_needed(*it)) && !self.follows_group(*index, rsc)
        });
        all.sort_by_key(|index| self.members_until_dependent(*index, rsc).len());
        all
    }

    /// Applies colocations that are in the members' order. If a later member cannot run with
    /// `first`, none of its own count, nor those of the members after it. Returns its position.
    pub(super) fn apply_by_member(
        &mut self,
        all: &[ColocationIdx],
        first: RscIdx,
    ) -> Option<usize> {
        let (mut position, mut saved) = (0, None);
        for &index in all {
            let member = self.members_until_dependent(index, first).len();
            if member > position {
                position = member;
                let checkpoint = self.cluster.score_checkpoint(first);
                saved = Some((self.cluster[first].allowed.clone(), checkpoint));
            }
            let colocation = &self.colocations[index];
            let is_required =
                colocation.score.abs() >= INFINITY && colocation.dependent_role < Role::Promoted;
            if !self.apply_this_with(index, first)
                && is_required
                && let Some((scores, checkpoint)) = saved
            {
                self.cluster[first].allowed = scores;
                self.cluster.rollback_score_history(first, checkpoint);
                return Some(position);
            }
        }
        None
    }

    /// If `first` has a colocation on behalf of a later member, the members after `first` up to that
    /// one. Otherwise the result is empty.
    pub(super) fn members_until_dependent(&self, index: ColocationIdx, first: RscIdx) -> &[RscIdx] {
        let group = self.cluster[first].parent.map(|it| &self.cluster[it]);
        let group = group.filter(|it| self.cluster.verdict.is_planned && it.as_group().is_some());
        let members = group.map_or(&[][..], |it| &it.children);
        let dependent = self.colocations[index].dependent;
        let position = members.iter().position(|it| *it == dependent && dependent != first);
        position.map_or(&[], |position| &members[1..=position])
    }

    /// Whether `first` has a node left on which these later members can run with it.
    pub(super) fn has_node_with(&self, first: RscIdx, members: &[RscIdx]) -> bool {
        self.cluster[first].allowed.iter().any(|(node, entry)| {
            let allows =
                |it: &RscIdx| self.cluster[*it].allowed.get(node).is_some_and(|it| it.score >= 0);
            self.cluster.is_usable(node, entry)
                && members.iter().all(allows)
                && self.holds_all(node, first, members)
        })
    }

    /// Whether a member is worth moving its group for. This must not depend on whether the group is
    /// active, or an aborted move would be reversed.
    fn is_needed(&self, member: RscIdx) -> bool {
        let member = &self.cluster[member];
        member.next_role != Role::Stopped
            && member.is(RscFlags::CRITICAL)
            && (member.is(RscFlags::MANAGED) || !member.running_on.is_empty())
    }

    /// Whether a colocation's primary has yet to be assigned, and depends on the group of `first`
    /// itself. Assigning it now would ignore that dependency.
    fn follows_group(&self, index: ColocationIdx, first: RscIdx) -> bool {
        let primary = self.colocations[index].primary;
        if !self.cluster[primary].is(RscFlags::UNASSIGNED) {
            return false;
        }
        let (mut worklist, mut seen) = (vec![self.cluster.uber_parent(primary)], BTreeSet::new());
        while let Some(rsc) = worklist.pop() {
            if rsc == self.cluster.uber_parent(first) {
                return true;
            }
            if seen.insert(rsc) {
                let own = self.colocations.with_dependent(rsc).iter();
                worklist
                    .extend(own.map(|it| self.cluster.uber_parent(self.colocations[*it].primary)));
                worklist.extend(&self.cluster[rsc].children);
            }
        }
        false
    }
}
