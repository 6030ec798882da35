//! Assigns a group member by member, and applies the colocations that involve a group.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::{NodeIdx, RscFlags, RscIdx};

use super::Assigner;
use super::score_walk::ScoreWalk;
use crate::common::resources::is_colocated_group;
use crate::constraints::ColocationIdx;

impl Assigner<'_> {
    /// Assigns each member in order. Returns the node of the first assigned member if the members
    /// are colocated.
    pub(super) fn assign_group(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if !self.cluster[rsc].is(RscFlags::UNASSIGNED) {
            return self.cluster[rsc].assigned_node();
        }
        if self.cluster[rsc].is(RscFlags::ASSIGNING) {
            return None;
        }
        let Some(first) = self.cluster[rsc].children.first().copied() else {
            self.cluster[rsc].flags.remove(RscFlags::UNASSIGNED);
            return None;
        };
        self.cluster[rsc].flags.insert(RscFlags::ASSIGNING);
        self.cluster[rsc].role = self.cluster[first].role;
        self.score_log.record_scores(self.cluster, rsc, "pcmk__group_assign");
        let mut assigned = None;
        for member in self.cluster[rsc].children.clone() {
            let node = self.assign(member, prefer, stop_if_fail);
            assigned = assigned.or(node);
            if member == first {
                self.group_tail = self.group_tail_of(rsc);
            }
        }
        self.group_tail = None;
        self.cluster[rsc].next_role = self.cluster[first].next_role;
        self.cluster[rsc].flags.remove(RscFlags::ASSIGNING | RscFlags::UNASSIGNED);
        assigned.filter(|_| is_colocated_group(self.cluster, rsc))
    }

    /// Applies a colocation whose dependent is a group. Returns the change of its priority.
    pub(super) fn colocate_group_with(
        &mut self,
        group: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        let Some(first) = self.cluster[group].children.first().copied() else { return 0 };
        let mut delta = 0;
        if is_colocated_group(self.cluster, group) {
            delta = self.apply_colocation(first, primary, colocation);
        } else {
            if self.colocations[colocation].score >= INFINITY {
                return 0;
            }
            for member in self.cluster[group].children.clone() {
                let more = self.colocate_primitives(member, primary, colocation);
                delta = add_scores(delta, more);
            }
        }
        if delta != 0 {
            self.cluster[group].priority = add_scores(delta, self.cluster[group].priority);
        }
        delta
    }

    /// Applies a colocation whose primary is a group. A mandatory colocation needs the whole group
    /// to run, so it is applied with the last member. Returns the change of the dependent's
    /// priority.
    pub(super) fn colocate_with_group(
        &mut self,
        dependent: RscIdx,
        group: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        if self.cluster[group].is(RscFlags::UNASSIGNED) {
            return 0;
        }
        let mandatory = self.colocations[colocation].score >= INFINITY;
        let members = self.cluster[group].children.clone();
        if is_colocated_group(self.cluster, group) {
            let member = if mandatory { members.last() } else { members.first() };
            return member
                .map_or(0, |member| self.colocate_with_primary(dependent, *member, colocation));
        }
        if mandatory {
            return 0;
        }
        members.into_iter().fold(0, |delta, member| {
            add_scores(delta, self.colocate_with_primary(dependent, member, colocation))
        })
    }

    /// Visits a group through one member, whose implicit colocations lead to the others.
    pub(super) fn add_group_scores(&mut self, group: RscIdx, walk: &mut ScoreWalk) {
        if self.cluster[group].is(RscFlags::UPDATING_NODES) {
            return;
        }
        self.cluster[group].flags.insert(RscFlags::UPDATING_NODES);
        let children = &self.cluster[group].children;
        let member = if walk.nodes.is_none() { children.last() } else { children.first() };
        let Some(member) = member.copied() else { return };
        self.add_colocated_scores(member, walk);
        self.cluster[group].flags.remove(RscFlags::UPDATING_NODES);
    }
}
