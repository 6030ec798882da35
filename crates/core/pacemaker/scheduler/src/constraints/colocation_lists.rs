//! Collects the colocations that apply to a resource, in the order in which they are applied.
//!
//! As in Pacemaker, "this with" colocations have the resource as their dependent, and "with this"
//! colocations have it as their primary.

use pcmk_types::score::INFINITY;
use sched_model::{Cluster, ResourceKind, RscFlags, RscIdx};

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

    /// Marks a group whose later members need not be searched, because all members are managed and
    /// only the first has explicit colocations.
    pub(crate) fn with_simple_group(self, simple_group: Option<RscIdx>) -> Self {
        Self { simple_group, ..self }
    }
}

impl ColocationLists<'_> {
    /// The colocations that apply to `rsc` as a dependent.
    pub(crate) fn this_with(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        let mut list = Vec::new();
        self.add_this_with(rsc, rsc, &mut list);
        list
    }

    /// The colocations that apply to `rsc` as a primary.
    pub(crate) fn with_this(&self, rsc: RscIdx) -> Vec<ColocationIdx> {
        let mut list = Vec::new();
        self.add_with_this(rsc, rsc, &mut list);
        list
    }

    /// Adds the "this with" colocations that `rsc` contributes to the list of `origin`, which is
    /// `rsc` itself, a resource inside it, or another member of its group.
    fn add_this_with(&self, rsc: RscIdx, origin: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = self.colocations.with_dependent(rsc);
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive if rsc != origin => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.colocations.insert_this_with(self.cluster, list, *index);
                }
            }
            ResourceKind::Primitive | ResourceKind::Clone => {
                self.join_this_with(list, own);
                if let Some(parent) = self.cluster[rsc].parent {
                    self.add_this_with(parent, origin, list);
                }
            }
            ResourceKind::Group => self.add_group_with(rsc, origin, list),
            ResourceKind::Bundle => {
                if self.counts_for_bundle(rsc, origin) {
                    self.join_this_with(list, own);
                }
            }
        }
    }

    /// Like [`Self::add_this_with`], for the "with this" colocations.
    fn add_with_this(&self, rsc: RscIdx, origin: RscIdx, list: &mut Vec<ColocationIdx>) {
        let own = self.colocations.with_primary(rsc);
        match self.cluster[rsc].kind() {
            ResourceKind::Primitive if rsc != origin => {
                for index in own.iter().filter(|index| self.colocations[**index].explicit) {
                    self.colocations.insert_with_this(self.cluster, list, *index);
                }
            }
            ResourceKind::Primitive | ResourceKind::Clone => {
                self.join_with_this(list, own);
                if let Some(parent) = self.cluster[rsc].parent {
                    self.add_with_this(parent, origin, list);
                }
            }
            ResourceKind::Group => self.add_with_group(rsc, origin, list),
            ResourceKind::Bundle => {
                if self.counts_for_bundle(rsc, origin) {
                    self.join_with_this(list, own);
                }
            }
        }
    }

    /// Adds colocations to a list.
    fn join_this_with(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else {
            for index in self.entries_to_join(added) {
                self.colocations.insert_this_with(self.cluster, list, index);
            }
        }
    }

    /// Like [`Self::join_this_with`], for the "with this" colocations.
    fn join_with_this(&self, list: &mut Vec<ColocationIdx>, added: &[ColocationIdx]) {
        if list.is_empty() {
            list.extend_from_slice(added);
        } else {
            for index in self.entries_to_join(added) {
                self.colocations.insert_with_this(self.cluster, list, index);
            }
        }
    }

    /// [COLOCATION-1] Upstream inserts the first entry once for each entry, and so loses the others.
    fn entries_to_join(&self, added: &[ColocationIdx]) -> impl Iterator<Item = ColocationIdx> {
        let is_planned = self.cluster.verdict.is_planned;
        added.iter().map(move |index| if is_planned { *index } else { added[0] })
    }

    /// Whether a bundle's colocations apply to `origin`. They do for its containers, and for a
    /// promotable primitive while the instances to promote are chosen.
    fn counts_for_bundle(&self, bundle: RscIdx, origin: RscIdx) -> bool {
        if origin == bundle || self.cluster[origin].is(RscFlags::REPLICA_CONTAINER) {
            return true;
        }
        let Some(inner) = self.cluster.bundled_resource(bundle) else { return false };
        if !self.cluster[inner].is(RscFlags::PROMOTABLE)
            || self.cluster.uber_parent(origin) != inner
        {
            return false;
        }
        if origin == inner {
            self.cluster[inner].as_clone().is_some_and(|clone| clone.promotion_constrained)
        } else {
            !self.cluster[origin].is(RscFlags::UNASSIGNED)
        }
    }

    /// Adds the "with this" colocations of a group. Only the group and its last member get them,
    /// because a dependent needs the whole group.
    fn add_with_group(&self, group: RscIdx, origin: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(last) = self.cluster[group].children.last().copied() else { return };
        if origin != group && origin != last {
            return;
        }
        self.join_with_this(list, self.colocations.with_primary(group));
        if let Some(parent) = self.cluster[group].parent {
            self.add_with_this(parent, origin, list);
        }
        if !is_colocated_group(self.cluster, group) {
            return;
        }
        let count = if self.simple_group == Some(group) { 1 } else { usize::MAX };
        for member in
            self.cluster[group].children.iter().take(count).filter(|member| **member != origin)
        {
            self.add_with_this(*member, origin, list);
        }
    }

    /// Adds the "this with" colocations of a group, which normally apply through its first member.
    fn add_group_with(&self, group: RscIdx, origin: RscIdx, list: &mut Vec<ColocationIdx>) {
        let Some(first) = self.cluster[group].children.first().copied() else { return };
        if origin == group || origin == first {
            self.join_this_with(list, self.colocations.with_dependent(group));
            if let Some(parent) = self.cluster[group].parent {
                self.add_this_with(parent, origin, list);
            }
            if is_colocated_group(self.cluster, group) {
                for member in
                    self.cluster[group].children.iter().filter(|member| **member != origin)
                {
                    self.add_this_with(*member, origin, list);
                }
            }
            return;
        }
        if self.simple_group == Some(group) || self.colocations.with_dependent(group).is_empty() {
            return;
        }
        // An unmanaged member stays where it is, so the members after it need the group's mandatory
        // colocations themselves.
        let before = self.cluster[group].children.iter().take_while(|member| **member != origin);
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
