//! Lists of colocations: whose they are, and in which order they count.

use pcmk_types::score::INFINITY;
use sched_model::{Cluster, Kind, RscFlags, RscIdx};

use super::colocations::{ColocationIdx, Colocations};
use crate::common::resources::is_colocated_group;

/// Computes the colocations that apply to a resource, including those of its parents and members.
pub(crate) struct ColocationLists<'a> {
    cluster: &'a Cluster,
    colocations: &'a Colocations,
    simple_group: Option<RscIdx>,
}

impl<'a> ColocationLists<'a> {
    pub(crate) fn new(cluster: &'a Cluster, colocations: &'a Colocations) -> Self {
        Self { cluster, colocations, simple_group: None }
    }

    /// Names a group whose members need not be searched: all of them are managed, and only the
    /// first has colocations of its own.
    pub(crate) fn with_simple_group(self, simple_group: Option<RscIdx>) -> Self {
        Self { simple_group, ..self }
    }
}

impl ColocationLists<'_> {
    /// Colocations in which a resource depends on something.
    pub(crate) fn this_with(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        let mut list = Vec::new();
        self.add_this_with(rsc, rsc, &mut list);
        list
    }

    /// Colocations in which something depends on a resource.
    pub(crate) fn with_this(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        let mut list = Vec::new();
        self.add_with_this(rsc, rsc, &mut list);
        list
    }

    fn add_this_with(&self, rsc: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = self.colocations.with_dependent(rsc);
        match self.cluster[rsc].kind() {
            Kind::Primitive if rsc != whose => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.colocations.insert_this_with(self.cluster, list, *index);
                }
            }
            Kind::Primitive | Kind::Clone => {
                self.join_this_with(list, own);
                if let Some(parent) = self.cluster[rsc].parent {
                    self.add_this_with(parent, whose, list);
                }
            }
            Kind::Group => self.group_with(rsc, whose, list),
            Kind::Bundle => {
                if self.counts_for_bundle(rsc, whose) {
                    self.join_this_with(list, own);
                }
            }
        }
    }

    fn add_with_this(&self, rsc: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = self.colocations.with_primary(rsc);
        match self.cluster[rsc].kind() {
            Kind::Primitive if rsc != whose => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.colocations.insert_with_this(self.cluster, list, *index);
                }
            }
            Kind::Primitive | Kind::Clone => {
                self.join_with_this(list, own);
                if let Some(parent) = self.cluster[rsc].parent {
                    self.add_with_this(parent, whose, list);
                }
            }
            Kind::Group => self.with_group(rsc, whose, list),
            Kind::Bundle => {
                if self.counts_for_bundle(rsc, whose) {
                    self.join_with_this(list, own);
                }
            }
        }
    }

    /// Adds colocations to a list; where it has some already, the first of the added
    /// stands for each of them (quirk COLOCATION-1 in the specification).
    fn join_this_with(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else if let Some(first) = added.first() {
            for _ in added {
                self.colocations.insert_this_with(self.cluster, list, *first);
            }
        }
    }

    /// As [`Plan::join_this_with`], for the other list.
    fn join_with_this(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else if let Some(first) = added.first() {
            for _ in added {
                self.colocations.insert_with_this(self.cluster, list, *first);
            }
        }
    }

    /// Whether a bundle's colocations are those of a resource in it.
    fn counts_for_bundle(&self, bundle: RscIdx, whose: RscIdx) -> bool {
        if whose == bundle || self.cluster[whose].is(RscFlags::REPLICA_CONTAINER) {
            return true;
        }
        let Some(inner) = self.cluster.bundled_resource(bundle) else { return false };
        if !self.cluster[inner].is(RscFlags::PROMOTABLE) || self.cluster.uber_parent(whose) != inner
        {
            return false;
        }
        if whose == inner {
            self.cluster[inner].as_clone().is_some_and(|clone| clone.promotion_constrained)
        } else {
            !self.cluster[whose].is(RscFlags::UNASSIGNED)
        }
    }

    /// Colocations in which a group, or a member for it, is depended on.
    fn with_group(&self, group: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(last) = self.cluster[group].children.last().copied() else { return };
        if whose != group && whose != last {
            return;
        }
        self.join_with_this(list, self.colocations.with_primary(group));
        if let Some(parent) = self.cluster[group].parent {
            self.add_with_this(parent, whose, list);
        }
        if !is_colocated_group(self.cluster, group) {
            return;
        }
        let count = if self.simple_group == Some(group) { 1 } else { usize::MAX };
        for member in
            self.cluster[group].children.iter().take(count).filter(|member| **member != whose)
        {
            self.add_with_this(*member, whose, list);
        }
    }

    /// Colocations in which a group, or a member for it, depends on something.
    fn group_with(&self, group: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(first) = self.cluster[group].children.first().copied() else { return };
        if whose == group || whose == first {
            self.join_this_with(list, self.colocations.with_dependent(group));
            if let Some(parent) = self.cluster[group].parent {
                self.add_this_with(parent, whose, list);
            }
            if is_colocated_group(self.cluster, group) {
                for member in self.cluster[group].children.iter().filter(|member| **member != whose)
                {
                    self.add_this_with(*member, whose, list);
                }
            }
            return;
        }
        if self.simple_group == Some(group) || self.colocations.with_dependent(group).is_empty() {
            return;
        }
        // A later member depends for the group where an earlier one is left alone.
        let before = self.cluster[group].children.iter().take_while(|member| **member != whose);
        let mut before = before;
        if before.any(|member| !self.cluster[*member].is(RscFlags::MANAGED)) {
            for index in self.colocations.with_dependent(group) {
                if self.colocations[*index].score == INFINITY {
                    self.colocations.insert_this_with(self.cluster, list, *index);
                }
            }
        }
    }
}
