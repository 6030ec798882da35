//! Skips the parts of a walk that cannot change any score.
//!
//! Long chains of colocated resources without node preferences are common, and each resource in a
//! chain would walk the rest of it. Testing for that case first is much cheaper than the walk.

use sched_model::node_table::NodeTable;
use sched_model::{NodeIdx, ResourceKind, RscIdx};

use super::Assigner;
use super::score_walk::ScoreWalk;

impl Assigner<'_> {
    /// Whether `source` and all its dependents would leave the walk's scores unchanged.
    pub(super) fn adds_nothing(&self, source: RscIdx, walk: &mut ScoreWalk) -> bool {
        if walk.follows_primaries || walk.nonnegative || walk.colocation.is_none() {
            return false;
        }
        let Some(nodes) = &walk.nodes else { return false };
        if let Some(until) = walk.next_contributor {
            if until == source {
                walk.next_contributor = None;
            }
            return false;
        }
        let found = self.first_contributor(source, nodes);
        walk.next_contributor = found.filter(|found| *found != source);
        found.is_none()
    }

    /// The first resource among `source` and its dependents that may change the scores of these
    /// nodes.
    fn first_contributor(&self, source: RscIdx, nodes: &NodeTable) -> Option<RscIdx> {
        let nodes = nodes.nodes();
        if self.cluster.have_remote_nodes
            || !nodes.iter().all(|node| self.cluster.is_available(*node))
        {
            return Some(source);
        }
        let mut waiting = vec![source];
        let mut seen = vec![0_u64; self.cluster.resources.len().div_ceil(64)];
        while let Some(rsc) = waiting.pop() {
            let (word, bit) = (&mut seen[rsc.index() / 64], 1 << (rsc.index() % 64));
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

    /// Whether a resource is a top-level primitive with a score of 0 on all these nodes.
    fn is_indifferent(&self, rsc: RscIdx, nodes: &[NodeIdx]) -> bool {
        let resource = &self.cluster[rsc];
        resource.kind() == ResourceKind::Primitive
            && resource.parent.is_none()
            && nodes.iter().all(|node| resource.allowed.get(*node).is_some_and(|e| e.score == 0))
    }
}
