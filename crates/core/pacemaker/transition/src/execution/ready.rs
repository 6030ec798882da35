//! Thousands of probes can be ready while their nodes are at the job limit. A pass skips such a
//! node's whole queue, so its cost is proportional to the number of actions that it initiates.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;

use crate::graph::{Action, ActionKind, Graph, SharedStr, Synapse};
use crate::jobs::counted_nodes;

#[derive(Clone, Debug)]
pub(super) struct ReadyQueues {
    queues: Vec<Queue>,
    /// The index of each synapse's queue.
    queue_of: Vec<usize>,
    /// The synapses that fence a node, whether or not they are ready.
    fencing: BTreeSet<usize>,
}

#[derive(Clone, Debug)]
struct Queue {
    /// The node whose job limit applies. `None` for the synapses that count for no node, or for
    /// several.
    node: Option<SharedStr>,
    synapses: BTreeSet<usize>,
    is_suspended: bool,
}

impl ReadyQueues {
    pub(super) fn new(graph: &Graph) -> Self {
        let (mut queues, mut by_node) = (Vec::new(), BTreeMap::new());
        let mut queue_of = Vec::with_capacity(graph.synapses.len());
        for node in graph.synapses.iter().map(only_node) {
            queue_of.push(*by_node.entry(node).or_insert_with(|| {
                let node = node.map(SharedStr::from);
                queues.push(Queue { node, synapses: BTreeSet::new(), is_suspended: false });
                queues.len() - 1
            }));
        }
        let fences = |it: &Action| {
            it.header.operation == Task::Stonith
                && it.header.kind != ActionKind::Pseudo
                && it.meta("stonith_action") != Some("on")
        };
        let all = 0..graph.synapses.len();
        let fencing = all.filter(|at| graph.synapses[*at].actions.iter().any(fences)).collect();
        Self { queues, queue_of, fencing }
    }

    pub(super) fn insert(&mut self, synapse: usize) {
        self.queues[self.queue_of[synapse]].synapses.insert(synapse);
    }

    pub(super) fn remove(&mut self, synapse: usize) {
        self.queues[self.queue_of[synapse]].synapses.remove(&synapse);
    }

    /// Resumes all queues at the start of a pass, because any node may be below its job limit
    /// again.
    pub(super) fn resume_all(&mut self) {
        self.queues.iter_mut().for_each(|queue| queue.is_suspended = false);
    }

    /// [TRANS-13] The first ready synapse at or after index `from` that fences a node.
    pub(super) fn next_fencing(&self, from: usize) -> Option<usize> {
        let is_ready = |at: &usize| self.queues[self.queue_of[*at]].synapses.contains(at);
        self.fencing.range(from..).copied().find(is_ready)
    }

    /// The first ready synapse at or after index `from` whose node is not at its job limit. The
    /// queue of a node that is at its limit is suspended for the rest of the pass.
    pub(super) fn next(&mut self, from: usize, is_full: impl Fn(&str) -> bool) -> Option<usize> {
        let mut lowest = None;
        for queue in self.queues.iter_mut().filter(|queue| !queue.is_suspended) {
            let first = queue.synapses.range(from..).next().copied();
            if first.is_some_and(|first| lowest.is_none_or(|lowest| first < lowest)) {
                queue.is_suspended = queue.node.as_deref().is_some_and(&is_full);
                if !queue.is_suspended {
                    lowest = first;
                }
            }
        }
        lowest
    }
}

fn only_node(synapse: &Synapse) -> Option<&str> {
    let [action] = synapse.actions.as_slice() else { return None };
    match counted_nodes(action)[..] {
        [node] => Some(node),
        _ => None,
    }
}
