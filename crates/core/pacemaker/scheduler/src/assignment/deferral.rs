//! [SCHED-39] Keeps a resource that an order has blocked from displacing its prerequisite.

use std::collections::{BTreeMap, BTreeSet};

use sched_model::{Cluster, RscIdx};

use super::Assigner;

impl Assigner<'_> {
    /// The top-level resources in the order of their assignment. Deferred resources come last. A
    /// colocated dependent assigns its primary early, so the prerequisite precedes that too.
    pub(super) fn assignment_order(&self) -> Vec<RscIdx> {
        let (cluster, deferred) = (&*self.cluster, &self.exclusions.deferred);
        let mut order = cluster.top_level.clone();
        if deferred.is_empty() {
            return order;
        }
        order.sort_by_key(|rsc| deferred.contains_key(rsc));
        let mut dependents: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for colocation in self.colocations.iter() {
            let dependent = cluster.outermost(colocation.dependent);
            dependents.entry(cluster.outermost(colocation.primary)).or_default().push(dependent);
        }
        for (rsc, prerequisite) in deferred {
            let followers = with_dependents(cluster, &dependents, *rsc);
            let first = order.iter().position(|it| followers.contains(it));
            let own = order.iter().position(|it| *it == cluster.outermost(*prerequisite));
            if let Some((first, own)) = first.zip(own).filter(|(first, own)| first < own) {
                order[first..=own].rotate_right(1);
            }
        }
        order
    }
}

/// A resource with its direct and indirect dependents.
fn with_dependents(
    cluster: &Cluster,
    dependents: &BTreeMap<RscIdx, Vec<RscIdx>>,
    rsc: RscIdx,
) -> BTreeSet<RscIdx> {
    let (mut found, mut worklist) = (BTreeSet::new(), vec![cluster.outermost(rsc)]);
    while let Some(next) = worklist.pop() {
        if found.insert(next) {
            worklist.extend(dependents.get(&next).into_iter().flatten());
        }
    }
    found
}
