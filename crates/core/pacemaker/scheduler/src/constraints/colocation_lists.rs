//! Lists of colocations: whose they are, and in which order they count.

use pcmk_types::score::INFINITY;
use sched_model::{Kind, RscFlags, RscIdx};

use crate::plan::{ColocationIdx, Plan};

impl Plan {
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

    pub(crate) fn add_this_with(&self, rsc: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = &self.of[rsc.at()].this_with;
        match self[rsc].kind() {
            Kind::Primitive if rsc != whose => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.insert_this_with(list, *index);
                }
            }
            Kind::Primitive | Kind::Clone => {
                self.join_this_with(list, own);
                if let Some(parent) = self[rsc].parent {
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

    pub(crate) fn add_with_this(&self, rsc: RscIdx, whose: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = &self.of[rsc.at()].with_this;
        match self[rsc].kind() {
            Kind::Primitive if rsc != whose => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.insert_with_this(list, *index);
                }
            }
            Kind::Primitive | Kind::Clone => {
                self.join_with_this(list, own);
                if let Some(parent) = self[rsc].parent {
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
    pub(crate) fn join_this_with(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else if let Some(first) = added.first() {
            for _ in added {
                self.insert_this_with(list, *first);
            }
        }
    }

    /// As [`Plan::join_this_with`], for the other list.
    pub(crate) fn join_with_this(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else if let Some(first) = added.first() {
            for _ in added {
                self.insert_with_this(list, *first);
            }
        }
    }

    /// Whether a bundle's colocations are those of a resource in it.
    fn counts_for_bundle(&self, bundle: RscIdx, whose: RscIdx) -> bool {
        if whose == bundle || self[whose].is(RscFlags::REPLICA_CONTAINER) {
            return true;
        }
        let Some(inner) = self.bundled_resource(bundle) else { return false };
        if !self[inner].is(RscFlags::PROMOTABLE) || self.uber_parent(whose) != inner {
            return false;
        }
        if whose == inner {
            self[inner].as_clone().is_some_and(|clone| clone.promotion_constrained)
        } else {
            !self[whose].is(RscFlags::UNASSIGNED)
        }
    }

    /// Everything that must run where a resource runs; the last found comes first.
    pub(crate) fn colocated_resources(&self, rsc: RscIdx, origin: RscIdx, found: &mut Vec<RscIdx>) {
        if self[rsc].kind() == Kind::Group {
            let in_clone =
                self[rsc].parent.is_some_and(|parent| self[parent].kind() == Kind::Clone);
            if self.is_colocated_group(rsc) || in_clone {
                found.push(rsc);
                for member in &self[rsc].children {
                    self.colocated_resources(*member, origin, found);
                }
                return;
            }
            if self[rsc].children.is_empty() {
                return;
            }
        }
        if found.contains(&rsc) {
            return;
        }
        found.push(rsc);
        for index in self.this_with(rsc) {
            let colocation = &self.colocations[index];
            let primary = colocation.primary;
            if primary != origin
                && colocation.score == INFINITY
                && self.affects_location(rsc, primary, index)
            {
                self.colocated_resources(primary, origin, found);
            }
        }
        for index in self.with_this(rsc) {
            let colocation = &self.colocations[index];
            let dependent = colocation.dependent;
            let is_clone = |rsc: RscIdx| self[rsc].kind() == Kind::Clone;
            if dependent != origin
                && (!is_clone(rsc) || is_clone(dependent))
                && colocation.score == INFINITY
                && self.affects_location(dependent, rsc, index)
            {
                self.colocated_resources(dependent, origin, found);
            }
        }
    }
}
