//! Placing a group: its members one after the other.

use pcmk_types::score::{INFINITY, add_scores};
use sched_model::{NodeIdx, RscFlags, RscIdx};

use super::colocation::Gather;
use crate::plan::{ColocationIdx, Plan};

impl Plan {
    pub(crate) fn assign_group(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if !self[rsc].is(RscFlags::UNASSIGNED) {
            return self[rsc].assigned_node();
        }
        if self[rsc].is(RscFlags::ASSIGNING) {
            return None;
        }
        let Some(first) = self[rsc].children.first().copied() else {
            self[rsc].flags.clear(RscFlags::UNASSIGNED);
            return None;
        };
        self[rsc].flags.set(RscFlags::ASSIGNING);
        self[rsc].role = self[first].role;
        self.tell_scores(rsc, "pcmk__group_assign");
        let mut assigned = None;
        for member in self[rsc].children.clone() {
            let node = self.assign(member, prefer, stop_if_fail);
            assigned = assigned.or(node);
            if member == first {
                self.group_tail = self.group_tail_of(rsc);
            }
        }
        self.group_tail = None;
        self[rsc].next_role = self[first].next_role;
        self[rsc].flags.clear(RscFlags::ASSIGNING | RscFlags::UNASSIGNED);
        assigned.filter(|_| self.is_colocated_group(rsc))
    }

    /// Whether a group's members run on one node.
    pub(crate) fn is_colocated_group(&self, rsc: RscIdx) -> bool {
        self[rsc].as_group().is_some_and(|group| group.colocated)
    }

    pub(crate) fn colocate_group_with(
        &mut self,
        group: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        let Some(first) = self[group].children.first().copied() else { return 0 };
        let mut delta = 0;
        if self.is_colocated_group(group) {
            delta = self.apply_coloc_to(first, primary, colocation);
        } else {
            if self.colocations[colocation].score >= INFINITY {
                return 0;
            }
            for member in self[group].children.clone() {
                let more = self.colocate_primitives(member, primary, colocation);
                delta = add_scores(delta, more);
            }
        }
        if delta != 0 {
            self[group].priority = add_scores(delta, self[group].priority);
        }
        delta
    }

    pub(crate) fn colocate_with_group(
        &mut self,
        dependent: RscIdx,
        group: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        if self[group].is(RscFlags::UNASSIGNED) {
            return 0;
        }
        let mandatory = self.colocations[colocation].score >= INFINITY;
        let members = self[group].children.clone();
        if self.is_colocated_group(group) {
            let member = if mandatory { members.last() } else { members.first() };
            return member
                .map_or(0, |member| self.apply_coloc_from(dependent, *member, colocation));
        }
        if mandatory {
            return 0;
        }
        members.into_iter().fold(0, |delta, member| {
            add_scores(delta, self.apply_coloc_from(dependent, member, colocation))
        })
    }

    pub(crate) fn apply_group_location(&mut self, rsc: RscIdx, location: usize) {
        let nodes = self.locations[location].nodes.clone();
        self.apply_group_nodes(rsc, location, &nodes);
    }

    fn apply_group_nodes(&mut self, rsc: RscIdx, location: usize, nodes: &[(NodeIdx, i32)]) {
        self.apply_location_nodes(rsc, location, nodes);
        // Later members follow the first: what counts for them is only that there is one.
        let colocated = self.is_colocated_group(rsc);
        // [SCHED-45] A member that counts a guest as its host would take the next one there.
        let follows_host =
            |member: &RscIdx| self[*member].meta("container-attribute-target") == Some("host");
        let keeps_bans = self.verdict.is_planned
            && self.have_remote_nodes
            && self[rsc].children.iter().any(follows_host);
        let later_score = |score| if keeps_bans && score == -INFINITY { score } else { 0 };
        let neutral: Vec<_> = nodes.iter().map(|(node, it)| (*node, later_score(*it))).collect();
        for (at, member) in self[rsc].children.clone().into_iter().enumerate() {
            let nodes = if colocated && at > 0 { &neutral } else { nodes };
            self.apply_location_nodes(member, location, nodes);
        }
    }

    pub(crate) fn add_group_coloc_scores(&mut self, group: RscIdx, gather: &mut Gather) {
        if self[group].is(RscFlags::UPDATING_NODES) {
            return;
        }
        self[group].flags.set(RscFlags::UPDATING_NODES);
        let children = &self[group].children;
        let member = if gather.nodes.is_none() { children.last() } else { children.first() };
        let Some(member) = member.copied() else { return };
        self.add_coloc_scores(member, gather);
        self[group].flags.clear(RscFlags::UPDATING_NODES);
    }

    /// Colocations in which a group, or a member for it, is depended on.
    pub(crate) fn with_group(&self, group: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(last) = self[group].children.last().copied() else { return };
        if whose != group && whose != last {
            return;
        }
        self.join_with_this(list, &self.of[group.at()].with_this);
        if let Some(parent) = self[group].parent {
            self.add_with_this(parent, whose, list);
        }
        if !self.is_colocated_group(group) {
            return;
        }
        let count = if self.has_simple_tail(group) { 1 } else { usize::MAX };
        for member in self[group].children.iter().take(count).filter(|member| **member != whose) {
            self.add_with_this(*member, whose, list);
        }
    }

    /// Colocations in which a group, or a member for it, depends on something.
    pub(crate) fn group_with(&self, group: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(first) = self[group].children.first().copied() else { return };
        if whose == group || whose == first {
            self.join_this_with(list, &self.of[group.at()].this_with);
            if let Some(parent) = self[group].parent {
                self.add_this_with(parent, whose, list);
            }
            if self.is_colocated_group(group) {
                for member in self[group].children.iter().filter(|member| **member != whose) {
                    self.add_this_with(*member, whose, list);
                }
            }
            return;
        }
        if self.has_simple_tail(group) || self.of[group.at()].this_with.is_empty() {
            return;
        }
        // A later member depends for the group where an earlier one is left alone.
        let before = self[group].children.iter().take_while(|member| **member != whose);
        let mut before = before;
        if before.any(|member| !self[*member].is(RscFlags::MANAGED)) {
            for index in &self.of[group.at()].this_with {
                if self.colocations[*index].score == INFINITY {
                    self.insert_this_with(list, *index);
                }
            }
        }
    }
}
