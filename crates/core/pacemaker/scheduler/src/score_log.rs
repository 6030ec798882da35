//! The scores and capacities that `crm_simulate --show-scores` and `--show-utilization` print.

use std::fmt;
use std::sync::Arc;

use pcmk_types::score::readable_score;
use sched_model::node::Capacity;
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx, Whence};

/// What is to be told while a plan is made.
#[derive(Debug, Clone, Copy, Default)]
pub struct Telling {
    /// Scores of all resources on all nodes.
    pub scores: bool,
    /// Capacities of nodes, and what is taken of them.
    pub utilization: bool,
}

/// What is told while a plan is made: a score, a capacity. As text it is as the
/// reference words it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    /// The score of a resource on a node.
    Score {
        /// The phase that tells it, by the name that the reference has for it.
        phase: &'static str,
        /// The resource.
        rsc: Arc<str>,
        /// The node.
        node: Arc<str>,
        /// The score.
        score: i32,
    },
    /// What a promotable instance's score is on the node that it was placed on.
    Promotion {
        /// The instance.
        rsc: Arc<str>,
        /// The node, if it has one.
        node: Option<Arc<str>>,
        /// The score.
        score: i32,
    },
    /// What a resource takes of the node that it was placed on.
    Utilization {
        /// As above.
        phase: &'static str,
        /// The resource.
        rsc: Arc<str>,
        /// The node.
        node: Arc<str>,
        /// By name.
        taken: Capacity,
    },
    /// What a node has left.
    Capacity {
        /// `Original` or `Remaining`.
        when: &'static str,
        /// The node.
        node: Arc<str>,
        /// By name.
        left: Capacity,
    },
    /// What was noticed meanwhile.
    Message(String),
}

impl fmt::Display for Told {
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
                let place = match node {
                    Some(node) => format!("on {node}"),
                    None => "(inactive)".to_owned(),
                };
                write!(f, "{rsc} promotion score {place}: {}", readable_score(*score))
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
    telling: Telling,
    told: Vec<Told>,
}

impl ScoreLog {
    pub(crate) fn new(telling: Telling) -> Self {
        Self { telling, told: Vec::new() }
    }

    /// Returns the entries, followed by the messages that the later phases have produced.
    pub(crate) fn finish(mut self, cluster: &mut Cluster) -> Vec<Told> {
        self.pass_messages_on(cluster);
        self.told
    }
}

impl ScoreLog {
    /// Tells the scores of a resource and of all that is in it.
    pub(crate) fn tell_scores(&mut self, cluster: &mut Cluster, rsc: RscIdx, phase: &'static str) {
        if self.telling.scores {
            self.tell_scores_of(cluster, rsc, phase);
        }
        if cluster.reasons.is_some() {
            state_scores_of(cluster, rsc, phase);
        }
    }

    fn tell_scores_of(&mut self, cluster: &mut Cluster, rsc: RscIdx, phase: &'static str) {
        if cluster[rsc].is(RscFlags::REMOVED) {
            return;
        }
        let id = Arc::clone(&cluster[rsc].id);
        for node in cluster.node_order.clone() {
            let Some(entry) = cluster[rsc].allowed.get(node) else { continue };
            let (score, rsc, node) =
                (entry.score, Arc::clone(&id), Arc::clone(&cluster[node].name));
            self.tell(cluster, Told::Score { phase, rsc, node, score });
        }
        for child in cluster[rsc].children.clone() {
            self.tell_scores_of(cluster, child, phase);
        }
    }

    pub(crate) fn tell_promotion_score(&mut self, cluster: &mut Cluster, instance: RscIdx) {
        if !self.telling.scores {
            return;
        }
        let (rsc, score) = (Arc::clone(&cluster[instance].id), cluster[instance].sort_index);
        let node = cluster.location(instance, Whence::Assigned);
        let node = node.map(|node| Arc::clone(&cluster[node].name));
        self.tell(cluster, Told::Promotion { rsc, node, score });
    }

    /// Tells what all nodes have left.
    pub(crate) fn tell_capacities(&mut self, cluster: &mut Cluster, when: &'static str) {
        if !self.telling.utilization {
            return;
        }
        for node in cluster.node_order.clone() {
            if cluster.feature_set.hides_bundle_capacities() && cluster.is_bundle_node(node) {
                continue;
            }
            let (node, left) = (Arc::clone(&cluster[node].name), cluster[node].capacity.clone());
            self.tell(cluster, Told::Capacity { when, node, left });
        }
    }

    /// Tells what a resource takes.
    pub(crate) fn tell_utilization(&mut self, cluster: &mut Cluster, rsc: RscIdx, node: NodeIdx) {
        if !self.telling.utilization {
            return;
        }
        let (taken, node) = (cluster[rsc].utilization.clone(), Arc::clone(&cluster[node].name));
        let (phase, rsc) = ("pcmk__assign_resource", Arc::clone(&cluster[rsc].id));
        self.tell(cluster, Told::Utilization { phase, rsc, node, taken });
    }

    /// Tells something, and before it what was noticed until then.
    fn tell(&mut self, cluster: &mut Cluster, told: Told) {
        self.pass_messages_on(cluster);
        self.told.push(told);
    }

    fn pass_messages_on(&mut self, cluster: &mut Cluster) {
        if self.telling.scores || self.telling.utilization {
            let noticed = std::mem::take(&mut cluster.messages);
            self.told.extend(noticed.into_iter().map(Told::Message));
        }
    }
}

fn state_scores_of(cluster: &mut Cluster, rsc: RscIdx, phase: &'static str) {
    if cluster[rsc].is(RscFlags::REMOVED) {
        return;
    }
    cluster.state_scores(rsc, phase);
    for child in cluster[rsc].children.clone() {
        state_scores_of(cluster, child, phase);
    }
}
