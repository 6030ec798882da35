//! Assigns a chain of colocated primitives in linear time.
//!
//! Each primitive adds the scores of all its direct and indirect dependents to its own. A *link* is
//! a top-level primitive with exactly one colocation as a dependent, which is mandatory, and at
//! most one as a primary. The sums over consecutive links are computed once, from the end of the
//! chain, and are used wherever they give the same scores as a walk.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::score::INFINITY;
use sched_model::node_table::NodeTable;
use sched_model::{ResourceKind, RscFlags, RscIdx};

use super::Assigner;
use super::score_walk::ScoreWalk;
use crate::common::nodes::any_usable;
use crate::constraints::ColocationIdx;

/// The sums that have been computed so far.
#[derive(Debug, Default)]
pub(crate) struct ChainSums {
    tails: BTreeMap<RscIdx, ChainTail>,
    /// The resources to which colocations have been applied. They no longer count as links, because
    /// their scores are changing.
    released: BTreeSet<RscIdx>,
    /// The number of sums that have been computed.
    #[cfg(test)]
    pub(super) steps: usize,
}

/// The scores of a link and of the links after it.
#[derive(Debug)]
struct ChainTail {
    /// The sums by node. `None` is a ban.
    sums: Vec<Option<ScoreSum>>,
    /// The colocation through which a walk leaves the last link.
    exit: Option<ColocationIdx>,
}

/// The sum of a sequence of scores. Scores saturate, so its lowest and highest partial sums matter
/// too.
#[derive(Debug, Clone, Copy, Default)]
struct ScoreSum {
    total: i64,
    lowest: i64,
    highest: i64,
}

impl ScoreSum {
    fn prepend(self, score: i32) -> Self {
        // `INFINITY` outweighs any finite score.
        let score = i64::from(if score >= INFINITY { 2 * INFINITY } else { score });
        Self {
            total: score + self.total,
            lowest: score + self.lowest.min(0),
            highest: score + self.highest.max(0),
        }
    }

    /// Adds the sequence to a score that is not a ban. Returns `None` if it may reach `-INFINITY`.
    fn add_to(self, score: i32) -> Option<i32> {
        let (score, infinity) = (i64::from(score), i64::from(INFINITY));
        if score + self.lowest <= -infinity {
            return None;
        }
        let saturates = score + self.highest.max(0) >= infinity;
        if saturates { Some(INFINITY) } else { i32::try_from(score + self.total).ok() }
    }
}

impl ChainTail {
    /// Adds the sums to a table. Returns `None` unless some node stays usable throughout, because a
    /// walk stops at the first link that leaves none.
    fn add_to(&self, mut nodes: NodeTable) -> Option<NodeTable> {
        let mut stays_usable = false;
        for (node, entry) in nodes.iter_mut() {
            let sum = self.sums[node.index()].filter(|_| entry.score > -INFINITY);
            stays_usable |= sum.is_some_and(|sum| i64::from(entry.score) + sum.lowest >= 0);
            entry.score = sum.map_or(Some(-INFINITY), |sum| sum.add_to(entry.score))?;
        }
        stays_usable.then_some(nodes)
    }
}

impl Assigner<'_> {
    /// Performs a whole walk that starts at the link `first`. Returns false, and leaves the walk
    /// unchanged, if the shortcut does not apply.
    pub(super) fn walk_chain(&mut self, first: RscIdx, walk: &mut ScoreWalk) -> bool {
        if walk.nonnegative || self.cluster.have_remote_nodes || !self.is_link(first) {
            return false;
        }
        let Some(nodes) = walk.nodes.clone() else { return false };
        if nodes.iter().all(|(_, entry)| entry.score <= -INFINITY) {
            return true;
        }
        let Some(tail) = self.chain_tail(first) else { return false };
        let Some(nodes) = tail.add_to(nodes) else { return false };
        walk.nodes = Some(nodes);
        if let Some(exit) = tail.exit {
            walk.follow(exit, self.colocations[exit].score);
            // A cycle can enter the skipped links only through the first, and must end there.
            self.cluster[first].flags.insert(RscFlags::UPDATING_NODES);
            self.walk_colocations(self.colocations[exit].dependent, walk);
            self.cluster[first].flags.remove(RscFlags::UPDATING_NODES);
        }
        true
    }

    /// Discards the sums that include a resource. Call this before its scores change.
    pub(super) fn release_link(&mut self, mut rsc: RscIdx) {
        self.chains.released.insert(rsc);
        while self.chains.tails.remove(&rsc).is_some() {
            rsc = self.colocations[self.colocations.with_dependent(rsc)[0]].primary;
        }
    }

    /// The sums from `first` onwards. Computes the missing ones.
    fn chain_tail(&mut self, first: RscIdx) -> Option<&ChainTail> {
        let (mut missing, mut next) = (Vec::new(), Some(first));
        while let Some(link) =
            next.filter(|rsc| !self.chains.tails.contains_key(rsc) && self.is_link(*rsc))
        {
            let exit = self.colocations.with_primary(link).first().copied();
            let exit = exit.filter(|index| self.has_influence(*index, None));
            missing.push((link, exit));
            next = exit.map(|index| self.colocations[index].dependent).filter(|rsc| *rsc != first);
        }
        for (link, exit) in missing.into_iter().rev() {
            let tail = self.prepend_link(link, exit);
            self.chains.tails.insert(link, tail);
            #[cfg(test)]
            {
                self.chains.steps += 1;
            }
        }
        self.chains.tails.get(&first)
    }

    /// Combines a link's scores with the sums of its dependent in `exit`, if that has any.
    fn prepend_link(&self, link: RscIdx, exit: Option<ColocationIdx>) -> ChainTail {
        let later =
            exit.and_then(|index| self.chains.tails.get(&self.colocations[index].dependent));
        let mut sums = vec![None; self.cluster.nodes.len()];
        for (node, entry) in self.cluster[link].allowed.iter() {
            if entry.score > -INFINITY && self.cluster.is_available(node) {
                let sum = later.map_or(Some(ScoreSum::default()), |tail| tail.sums[node.index()]);
                sums[node.index()] = sum.map(|sum| sum.prepend(entry.score));
            }
        }
        ChainTail { sums, exit: later.map_or(exit, |tail| tail.exit) }
    }

    fn is_link(&self, rsc: RscIdx) -> bool {
        let resource = &self.cluster[rsc];
        let [index] = *self.colocations.with_dependent(rsc) else { return false };
        resource.kind() == ResourceKind::Primitive
            && resource.parent.is_none()
            && self.colocations[index].score == INFINITY
            && self.colocations[index].is_by_node()
            && self.colocations.with_primary(rsc).len() <= 1
            && !self.chains.released.contains(&rsc)
            // A resource that can run nowhere would make the sums of all earlier links useless.
            && any_usable(self.cluster, &resource.allowed)
    }
}
