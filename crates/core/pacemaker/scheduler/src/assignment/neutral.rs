//! Resources that are colocated and add nothing to a score. Chains of them are common, and
//! each resource asks all that come after it: so it is found out first whether there is
//! anything to be added.

use sched_model::node_table::NodeTable;
use sched_model::{Kind, NodeIdx, RscIdx};

use super::Assigner;
use super::colocation::Gather;

impl Assigner<'_> {
    /// Whether a resource and all that depends on it leave what has been gathered as it is.
    pub(super) fn adds_nothing(&self, source: RscIdx, gather: &mut Gather) -> bool {
        if gather.this_with || gather.nonnegative || gather.colocation.is_none() {
            return false;
        }
        let Some(nodes) = &gather.nodes else { return false };
        if let Some(until) = gather.something_from {
            if until == source {
                gather.something_from = None;
            }
            return false;
        }
        let found = self.first_that_counts(source, nodes);
        gather.something_from = found.filter(|found| *found != source);
        found.is_none()
    }

    /// The first of a resource and its dependents that may add something to the scores of
    /// these nodes.
    fn first_that_counts(&self, source: RscIdx, nodes: &NodeTable) -> Option<RscIdx> {
        let nodes = nodes.nodes();
        if self.cluster.have_remote_nodes
            || !nodes.iter().all(|node| self.cluster.is_available(*node))
        {
            return Some(source);
        }
        let mut waiting = vec![source];
        let mut seen = vec![0_u64; self.cluster.resources.len().div_ceil(64)];
        while let Some(rsc) = waiting.pop() {
            let (word, bit) = (&mut seen[rsc.at() / 64], 1 << (rsc.at() % 64));
            if *word & bit != 0 {
                continue;
            }
            *word |= bit;
            if !self.is_indifferent(rsc, &nodes) {
                return Some(rsc);
            }
            for index in self.colocations.with_primary(rsc) {
                let colocation = &self.colocations[*index];
                if !colocation.is_by_node() {
                    return Some(rsc);
                }
                waiting.push(colocation.dependent);
            }
        }
        None
    }

    /// Whether a resource would run on each of these nodes as gladly as on any other.
    fn is_indifferent(&self, rsc: RscIdx, nodes: &[NodeIdx]) -> bool {
        let resource = &self.cluster[rsc];
        resource.kind() == Kind::Primitive
            && resource.parent.is_none()
            && nodes.iter().all(|node| resource.allowed.get(*node).is_some_and(|e| e.score == 0))
    }
}
