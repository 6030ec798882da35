//! The scores and capacities that `crm_simulate --show-scores` and `--show-utilization` print.

use std::fmt;
use std::sync::Arc;

use pcmk_types::score::readable_score;
use sched_model::node::Capacity;
use sched_model::{Cluster, LocationKind, NodeIdx, RscFlags, RscIdx};

/// Selects what [`Plan::score_log`](crate::Plan::score_log) records.
#[derive(Debug, Clone, Copy, Default)]
pub struct ScoreLogOptions {
    /// The allocation and promotion scores.
    pub scores: bool,
    /// The capacities of the nodes, and the utilization of each assigned resource.
    pub utilization: bool,
}

/// One line of the score log. It is displayed in upstream's wording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScoreLogEntry {
    /// The allocation score of a resource on a node.
    Score {
        /// The name of the upstream function that prints this line.
        phase: &'static str,
        rsc: Arc<str>,
        node: Arc<str>,
        score: i32,
    },
    /// The promotion score of an instance on its assigned node.
    Promotion {
        rsc: Arc<str>,
        /// `None` if the instance will be inactive.
        node: Option<Arc<str>>,
        score: i32,
    },
    /// The capacity that a resource uses on its assigned node.
    Utilization {
        /// The name of the upstream function that prints this line.
        phase: &'static str,
        rsc: Arc<str>,
        node: Arc<str>,
        taken: Capacity,
    },
    /// The free capacity of a node.
    Capacity {
        /// `Original` before the assignment, and `Remaining` after it.
        when: &'static str,
        node: Arc<str>,
        left: Capacity,
    },
    /// A message that upstream prints between the other lines.
    Message(String),
}

impl fmt::Display for ScoreLogEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed = |capacity: &Capacity| -> String {
            capacity.iter().map(|(name, value)| format!(" {name}={value}")).collect()
        };
        match self {
            Self::Score { phase, rsc, node, score } => {
                let score = readable_score(*score);
                write!(f, "{phase}: {rsc} allocation score on {node}: {score}")
            }
            Self::Promotion { rsc, node, score } => {
                let location = match node {
                    Some(node) => format!("on {node}"),
                    None => "(inactive)".to_owned(),
                };
                write!(f, "{rsc} promotion score {location}: {}", readable_score(*score))
            }
            Self::Utilization { phase, rsc, node, taken } => {
                write!(f, "{phase}: {rsc} utilization on {node}:{}", listed(taken))
            }
            Self::Capacity { when, node, left } => {
                write!(f, "{when}: {node} capacity:{}", listed(left))
            }
            Self::Message(text) => f.write_str(text),
        }
    }
}

/// Collects the entries during assignment.
#[derive(Debug)]
pub(crate) struct ScoreLog {
    options: ScoreLogOptions,
    entries: Vec<ScoreLogEntry>,
}

impl ScoreLog {
    pub(crate) fn new(options: ScoreLogOptions) -> Self {
        Self { options, entries: Vec::new() }
    }

    /// Returns the entries, followed by the messages that the later phases have produced.
    pub(crate) fn finish(mut self, cluster: &mut Cluster) -> Vec<ScoreLogEntry> {
        self.flush_messages(cluster);
        self.entries
    }

    /// Records the scores of a resource and its children, here and in the ledger of reasons.
    pub(crate) fn record_scores(
        &mut self,
        cluster: &mut Cluster,
        rsc: RscIdx,
        phase: &'static str,
    ) {
        if self.options.scores {
            self.push_scores(cluster, rsc, phase);
        }
        if cluster.reasons.is_some() {
            record_scores_in_ledger(cluster, rsc, phase);
        }
    }

    fn push_scores(&mut self, cluster: &mut Cluster, rsc: RscIdx, phase: &'static str) {
        if cluster[rsc].is(RscFlags::REMOVED) {
            return;
        }
        let id = Arc::clone(&cluster[rsc].id);
        for node in cluster.node_order.clone() {
            let Some(entry) = cluster[rsc].allowed.get(node) else { continue };
            let (score, rsc, node) =
                (entry.score, Arc::clone(&id), Arc::clone(&cluster[node].name));
            self.push(cluster, ScoreLogEntry::Score { phase, rsc, node, score });
        }
        for child in cluster[rsc].children.clone() {
            self.push_scores(cluster, child, phase);
        }
    }

    pub(crate) fn record_promotion_score(&mut self, cluster: &mut Cluster, instance: RscIdx) {
        if !self.options.scores {
            return;
        }
        let (rsc, score) = (Arc::clone(&cluster[instance].id), cluster[instance].sort_index);
        let node = cluster.location(instance, LocationKind::Assigned);
        let node = node.map(|node| Arc::clone(&cluster[node].name));
        self.push(cluster, ScoreLogEntry::Promotion { rsc, node, score });
    }

    pub(crate) fn record_capacities(&mut self, cluster: &mut Cluster, when: &'static str) {
        if !self.options.utilization {
            return;
        }
        for node in cluster.node_order.clone() {
            if cluster.feature_set.hides_bundle_capacities() && cluster.is_bundle_node(node) {
                continue;
            }
            let (node, left) = (Arc::clone(&cluster[node].name), cluster[node].capacity.clone());
            self.push(cluster, ScoreLogEntry::Capacity { when, node, left });
        }
    }

    pub(crate) fn record_utilization(&mut self, cluster: &mut Cluster, rsc: RscIdx, node: NodeIdx) {
        if !self.options.utilization {
            return;
        }
        let (taken, node) = (cluster[rsc].utilization.clone(), Arc::clone(&cluster[node].name));
        let (phase, rsc) = ("pcmk__assign_resource", Arc::clone(&cluster[rsc].id));
        self.push(cluster, ScoreLogEntry::Utilization { phase, rsc, node, taken });
    }

    /// Appends an entry after the messages that have accumulated since the previous one.
    fn push(&mut self, cluster: &mut Cluster, entry: ScoreLogEntry) {
        self.flush_messages(cluster);
        self.entries.push(entry);
    }

    fn flush_messages(&mut self, cluster: &mut Cluster) {
        if self.options.scores || self.options.utilization {
            let messages = std::mem::take(&mut cluster.messages);
            self.entries.extend(messages.into_iter().map(ScoreLogEntry::Message));
        }
    }
}

fn record_scores_in_ledger(cluster: &mut Cluster, rsc: RscIdx, phase: &'static str) {
    if cluster[rsc].is(RscFlags::REMOVED) {
        return;
    }
    cluster.snapshot_scores(rsc, phase);
    for child in cluster[rsc].children.clone() {
        record_scores_in_ledger(cluster, child, phase);
    }
}
