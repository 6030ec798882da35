//! Records the cause of each score change and each fencing, for explanations.
//!
//! A [`ReasonLedger`] exists only after `Cluster::record_reasons`. Code that changes scores first
//! sets the cause (`Cluster::set_cause`) and then records the change
//! (`Cluster::record_score_added`, `Cluster::record_score_changes`). When scores are rolled
//! back, so are the records (`Cluster::score_checkpoint`, `Cluster::rollback_score_history`).
//!
//! The records of a resource on a node therefore always add up to its score there. Any difference
//! is recorded with the kind [`UNKNOWN`]. Without a ledger, each call costs one pointer check.

mod describe;
mod record;

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::score::{INFINITY, add_scores};

use crate::ids::{NodeIdx, RscIdx};

/// The part of the CIB that a cause comes from.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The ID of a configuration element.
    Configuration(Arc<str>),
    /// The name of a node, and the ID of an entry in its history.
    History(Arc<str>, Arc<str>),
}

/// The reason for a score, a failure or a fencing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// A one-word category, for machine-readable output.
    pub kind: &'static str,
    /// A description, in which "it" is the resource that is being explained.
    pub text: String,
    pub origins: Vec<Origin>,
    /// What the administrator can do about it, as a full sentence.
    pub remedy: Option<String>,
    /// The colocation behind this cause, as an index into the scheduler's table.
    pub colocation: Option<usize>,
    /// Whether the text is the same for all nodes, so that an explanation appends "on" and a list
    /// of nodes.
    pub takes_nodes: bool,
    /// Whether this cause only follows from another one, which an explanation states instead.
    pub is_derived: bool,
    /// Another resource whose state is the reason, so that its explanation continues this one.
    pub depends_on: Option<RscIdx>,
}

/// The kind of a score change without a recorded cause, which is a bug in the scheduler.
pub const UNKNOWN: &str = "unknown";

impl Default for Cause {
    fn default() -> Self {
        Self::new(UNKNOWN, "the scheduler recorded no cause")
    }
}

impl Cause {
    pub fn new(kind: &'static str, text: impl Into<String>) -> Self {
        Self {
            kind,
            text: text.into(),
            origins: Vec::new(),
            remedy: None,
            colocation: None,
            takes_nodes: false,
            is_derived: false,
            depends_on: None,
        }
    }

    /// Adds the next step for the administrator.
    #[must_use]
    pub fn with_remedy(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    /// Sets [`Cause::depends_on`].
    #[must_use]
    pub fn depending_on(self, depends_on: Option<RscIdx>) -> Self {
        Self { depends_on, ..self }
    }

    /// Adds a configuration element as an origin.
    #[must_use]
    pub fn with_config_origin(mut self, id: &str) -> Self {
        self.origins.push(Origin::Configuration(id.into()));
        self
    }

    /// Adds a history entry as an origin.
    #[must_use]
    pub fn with_history_origin(mut self, node: &Arc<str>, entry: &str) -> Self {
        self.origins.push(Origin::History(Arc::clone(node), entry.into()));
        self
    }

    /// Adds the origins of another cause, and its remedy if this one has none.
    #[must_use]
    pub fn with_origins_of(mut self, other: Option<&Self>) -> Self {
        self.origins.extend(other.into_iter().flat_map(|other| other.origins.iter().cloned()));
        self.remedy = self.remedy.take().or_else(|| other?.remedy.clone());
        self
    }
}

/// A change of a score.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScoreChange {
    /// Adds an amount, with Pacemaker's rules for infinity.
    Add(i32),
    /// Replaces the score.
    Set(i32),
}

impl ScoreChange {
    /// The score after the change.
    pub fn applied_to(self, score: i32) -> i32 {
        match self {
            Self::Add(amount) => add_scores(score, amount),
            Self::Set(score) => score,
        }
    }

    /// The change that turns `before` into `after`, as an addition if possible.
    fn between(before: i32, after: i32) -> Self {
        let amount = match after {
            after if after <= -INFINITY => -INFINITY,
            after if after >= INFINITY => INFINITY,
            after => after.saturating_sub(before),
        };
        if add_scores(before, amount) == after { Self::Add(amount) } else { Self::Set(after) }
    }
}

/// One recorded change of a resource's score on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScoreStep {
    pub node: NodeIdx,
    pub change: ScoreChange,
    pub cause: Arc<Cause>,
}

/// The recorded score changes of one resource, oldest first.
#[derive(Debug, Clone, Default)]
pub struct ScoreHistory {
    pub steps: Vec<ScoreStep>,
    /// The score on each node that results from `steps`.
    scores: BTreeMap<NodeIdx, i32>,
}

/// A resource's scores and their recorded changes, at a moment when the scores were reported.
#[derive(Debug, Clone)]
pub struct ScoreSnapshot {
    /// The upstream function that reports the scores, such as `pcmk__primitive_assign`.
    pub phase: &'static str,
    pub rsc: RscIdx,
    pub steps: Vec<ScoreStep>,
    pub scores: Vec<(NodeIdx, i32)>,
}

/// The causes that are recorded during unpacking and planning.
#[derive(Debug, Clone, Default)]
pub struct ReasonLedger {
    /// The cause of the changes that are recorded next.
    cause: Arc<Cause>,
    score_histories: BTreeMap<RscIdx, ScoreHistory>,
    failures: BTreeMap<(RscIdx, NodeIdx), Arc<Cause>>,
    /// The causes for which each node must be fenced.
    pub fencing: BTreeMap<NodeIdx, Vec<Arc<Cause>>>,
    /// The causes that keep a resource from running anywhere without changing its scores.
    pub blockers: BTreeMap<RscIdx, Vec<Arc<Cause>>>,
    /// The lost ticket of each resource that `loss-policy=freeze` has blocked.
    pub frozen: BTreeMap<RscIdx, Arc<Cause>>,
    /// The snapshots of all reported scores, in order.
    pub snapshots: Vec<ScoreSnapshot>,
    /// The position of each resource's last snapshot.
    last_snapshots: BTreeMap<RscIdx, usize>,
}

impl ReasonLedger {
    pub fn score_history(&self, rsc: RscIdx) -> Option<&ScoreHistory> {
        self.score_histories.get(&rsc)
    }

    pub fn last_snapshot(&self, rsc: RscIdx) -> Option<&ScoreSnapshot> {
        self.snapshots.get(*self.last_snapshots.get(&rsc)?)
    }

    /// Why a resource counts as failed on a node.
    pub fn failure(&self, rsc: RscIdx, node: NodeIdx) -> Option<&Cause> {
        self.failures.get(&(rsc, node)).map(|cause| &**cause)
    }

    /// The resources that failed on a node, each with its last failure there.
    pub fn failures_on(&self, node: NodeIdx) -> impl Iterator<Item = (RscIdx, &Cause)> {
        let on_node = self.failures.iter().filter(move |(key, _)| key.1 == node);
        on_node.map(|(key, cause)| (key.0, &**cause))
    }
}
