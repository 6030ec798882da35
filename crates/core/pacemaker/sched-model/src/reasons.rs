//! Records the cause of each score change and each fencing, for explanations.
//!
//! A [`ReasonLedger`] exists only after [`Cluster::record_reasons`]. Code that changes scores first
//! sets the cause ([`Cluster::set_cause`]) and then records the change
//! ([`Cluster::record_score_added`], [`Cluster::record_score_changes`]). When scores are rolled
//! back, so are the records ([`Cluster::score_checkpoint`], [`Cluster::rollback_score_history`]).
//!
//! The records of a resource on a node therefore always add up to its score there. Any difference
//! is recorded with the kind [`UNKNOWN`]. Without a ledger, each call costs one pointer check.

use std::collections::BTreeMap;
use std::sync::Arc;

use pcmk_types::key::clone_strip;
use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::score::{INFINITY, add_scores};
use pcmk_types::{ExecStatus, Task};

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, HistoryEntry};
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

    /// Adds the configuration of a resource, of its bundle and of its container as origins.
    #[must_use]
    pub fn with_resource_origin(mut self, cluster: &Cluster, rsc: RscIdx) -> Self {
        let mut ids = vec![Arc::clone(&cluster[rsc].def.id)];
        if cluster.is_bundled(rsc) {
            ids.push(Arc::clone(&cluster[cluster.outermost(rsc)].id));
        }
        ids.extend(cluster[rsc].container.map(|container| Arc::clone(&cluster[container].def.id)));
        for id in ids {
            let origin = Origin::Configuration(id);
            if !self.origins.contains(&origin) {
                self.origins.push(origin);
            }
        }
        if !cluster[rsc].is(RscFlags::REMOVED) {
            return self;
        }
        // An orphan has no configuration, so cite its history.
        let name = cluster[rsc].history_name.as_deref().unwrap_or(&cluster[rsc].id);
        let nodes = cluster.node_order.iter().map(|node| &cluster[*node].name);
        let mut entries = nodes.filter_map(|node| Some((node, cluster.last_entry(node, name)?)));
        match entries.next() {
            Some((node, entry)) => self.with_history_origin(node, &entry),
            None => self,
        }
    }

    /// Adds the configuration of a node as an origin, or that of a remote node's connection.
    #[must_use]
    pub fn with_node_origin(self, cluster: &Cluster, node: NodeIdx) -> Self {
        match cluster[node].connection {
            Some(connection) => self.with_resource_origin(cluster, connection),
            None if cluster[node].is_remote() => {
                // The connection is not configured, so cite the node's history.
                let name = &cluster[node].name;
                let states = cluster.histories.states.iter();
                let mut states = states.filter(|state| state.id.as_deref() == Some(&**name));
                let mut all = states.next().into_iter().flat_map(|state| &state.resources);
                let last = all.find_map(|history| history.entries().last());
                let id = last.and_then(|entry| cluster.histories[entry].id().map(Arc::from));
                match id {
                    Some(id) => self.with_history_origin(name, &id),
                    None => self.with_config_origin(&cluster[node].id),
                }
            }
            None => self.with_config_origin(&cluster[node].id),
        }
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
    /// The snapshots of all reported scores, in order.
    pub snapshots: Vec<ScoreSnapshot>,
}

impl ReasonLedger {
    pub fn score_history(&self, rsc: RscIdx) -> Option<&ScoreHistory> {
        self.score_histories.get(&rsc)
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

impl Cluster {
    /// Starts to record causes.
    pub fn record_reasons(&mut self) {
        self.reasons = Some(Box::default());
    }

    /// Sets the cause of the changes that are recorded next. `cause` is called only if there is a
    /// ledger.
    #[inline]
    pub fn set_cause(&mut self, cause: impl FnOnce(&Self) -> Cause) {
        if self.reasons.is_some() {
            let cause = Arc::new(cause(self));
            if let Some(ledger) = &mut self.reasons {
                ledger.cause = cause;
            }
        }
    }

    /// Records that `amount` has been added to a resource's score on a node.
    #[inline]
    pub fn record_score_added(&mut self, rsc: RscIdx, node: NodeIdx, amount: i32) {
        if self.reasons.is_some() {
            self.record_score(rsc, node, Some(amount));
        }
    }

    /// Records every change of a resource's scores that is not recorded yet, with the current
    /// cause.
    #[inline]
    pub fn record_score_changes(&mut self, rsc: RscIdx) {
        if self.reasons.is_some() {
            for node in self[rsc].allowed.nodes() {
                self.record_score(rsc, node, None);
            }
        }
    }

    /// As [`Cluster::record_score_changes`], including the resource's descendants.
    pub fn record_score_changes_recursive(&mut self, rsc: RscIdx) {
        if self.reasons.is_some() {
            self.record_score_changes(rsc);
            for child in self[rsc].children.clone() {
                self.record_score_changes_recursive(child);
            }
        }
    }

    /// Records the addition of `amount`, if one is given, and then any remaining difference from
    /// the actual score.
    fn record_score(&mut self, rsc: RscIdx, node: NodeIdx, amount: Option<i32>) {
        let Some(actual) = self[rsc].allowed.get(node).map(|entry| entry.score) else { return };
        let Some(ledger) = &self.reasons else { return };
        let history = ledger.score_histories.get(&rsc);
        let recorded = history.and_then(|history| history.scores.get(&node).copied());
        if amount.is_none() && recorded == Some(actual) {
            return;
        }
        let base = self[node].score;
        let base_cause = (recorded.is_none() && base != 0).then(|| {
            let text = format!("the base score of node {}", self[node].name);
            Arc::new(Cause::new("node", text).with_node_origin(self, node))
        });
        let Some(ledger) = &mut self.reasons else { return };
        let cause = Arc::clone(&ledger.cause);
        let history = ledger.score_histories.entry(rsc).or_default();
        let mut score = recorded.unwrap_or(0);
        let mut step = |change: ScoreChange, cause: &Arc<Cause>| {
            history.steps.push(ScoreStep { node, change, cause: Arc::clone(cause) });
            change
        };
        if let (Some(base_cause), Some(_)) = (base_cause.as_ref(), amount) {
            // A newly allowed node starts with its base score.
            score = step(ScoreChange::Add(base), base_cause).applied_to(score);
        }
        if let Some(amount) = amount {
            score = step(ScoreChange::Add(amount), &cause).applied_to(score);
        }
        if score != actual {
            let only_base = base_cause.as_ref().filter(|_| amount.is_none() && actual == base);
            step(ScoreChange::between(score, actual), only_base.unwrap_or(&cause));
        }
        history.scores.insert(node, actual);
    }

    /// The length of a resource's score history, for [`Cluster::rollback_score_history`].
    pub fn score_checkpoint(&self, rsc: RscIdx) -> usize {
        let history = self.reasons.as_ref().and_then(|ledger| ledger.score_histories.get(&rsc));
        history.map_or(0, |history| history.steps.len())
    }

    /// Discards the records after a checkpoint. The caller has already restored the scores.
    pub fn rollback_score_history(&mut self, rsc: RscIdx, checkpoint: usize) {
        let Some(ledger) = &mut self.reasons else { return };
        let Some(history) = ledger.score_histories.get_mut(&rsc) else { return };
        history.steps.truncate(checkpoint);
        for score in history.scores.values_mut() {
            *score = 0;
        }
        for step in &history.steps {
            let score = history.scores.entry(step.node).or_insert(0);
            *score = step.change.applied_to(*score);
        }
        self.set_cause(|_| Cause::default());
        self.record_score_changes(rsc);
    }

    /// Takes a snapshot of a resource's scores, which are being reported, and of their causes.
    pub fn snapshot_scores(&mut self, rsc: RscIdx, phase: &'static str) {
        if self.reasons.is_none() {
            return;
        }
        self.set_cause(|_| Cause::default());
        self.record_score_changes(rsc);
        let scores = self[rsc].allowed.iter().map(|(node, entry)| (node, entry.score)).collect();
        if let Some(ledger) = &mut self.reasons {
            let history = ledger.score_histories.get(&rsc).cloned().unwrap_or_default();
            ledger.snapshots.push(ScoreSnapshot { phase, rsc, steps: history.steps, scores });
        }
    }

    /// Records that the current cause keeps a resource from running anywhere.
    pub fn record_blocker(&mut self, rsc: RscIdx) {
        if let Some(ledger) = &mut self.reasons {
            let cause = Arc::clone(&ledger.cause);
            ledger.blockers.entry(rsc).or_default().push(cause);
        }
    }

    /// Records the current cause as a failure of a resource on a node.
    pub fn record_failure_cause(&mut self, rsc: RscIdx, node: NodeIdx) {
        if let Some(ledger) = &mut self.reasons {
            let cause = Arc::clone(&ledger.cause);
            ledger.failures.insert((rsc, node), cause);
        }
    }

    /// Records why a node is to be fenced. The cause cites the node, and the failures and the
    /// history of the resource `about`, or of any resource on the node if none is given.
    pub(crate) fn record_fencing_cause(
        &mut self,
        node: NodeIdx,
        about: Option<RscIdx>,
        reason: &str,
    ) {
        if self.reasons.is_none() {
            return;
        }
        let name = Arc::clone(&self[node].name);
        let node_origin = Cause::new("", "").with_node_origin(self, node);
        let running: Vec<RscIdx> =
            about.map_or_else(|| self[node].running.clone(), |rsc| vec![rsc]);
        let history = running.iter().find_map(|rsc| {
            let history_name = self[*rsc].history_name.as_deref().unwrap_or(&self[*rsc].id);
            self.last_entry(&name, history_name)
        });
        // If the node is lost, that is the reason for fencing it, so an earlier failure on it is
        // not mentioned.
        let failed = about.filter(|_| self[node].online);
        let text = match failed.and_then(|rsc| self.last_failure_cause(rsc, node)) {
            Some(failure) => format!("{reason} ({})", failure.text),
            None => reason.to_owned(),
        };
        let Some(ledger) = &mut self.reasons else { return };
        let ticket = Some(&*ledger.cause).filter(|cause| cause.kind == "ticket");
        let mut cause = Cause::new("fencing", text).with_origins_of(ticket);
        for ((rsc, on), failure) in &ledger.failures {
            if *on == node && about.is_none_or(|about| about == *rsc) {
                cause = cause.with_origins_of(Some(&**failure));
            }
        }
        if let Some(entry) = history {
            cause = cause.with_history_origin(&name, &entry);
        }
        cause = cause.with_origins_of(Some(&node_origin));
        // The remedies of unrelated failures on the node do not apply to the fencing.
        cause.remedy = cause.remedy.take().filter(|_| failed.is_some());
        ledger.fencing.entry(node).or_default().push(Arc::new(cause));
    }

    /// The ID of the last entry in a resource's history on a node.
    pub fn last_entry(&self, node: &str, rsc: &str) -> Option<Arc<str>> {
        let states = self.histories.states.iter();
        let mut of_node = states.filter(|state| {
            let state_node =
                state.id.as_deref().and_then(|id| self.find_node(id, state.name.as_deref()));
            state_node.is_some_and(|state_node| &*self[state_node].name == node)
        });
        let histories = of_node.next()?.resources.iter();
        let mut of_rsc = histories.filter(|history| history.id.as_deref() == Some(rsc));
        let last = of_rsc.find_map(|history| history.entries().last())?;
        self.histories[last].id().map(Into::into)
    }

    /// The last failure of a resource on a node. The instances of an anonymous clone share
    /// their failures.
    pub fn last_failure_cause(&self, rsc: RscIdx, node: NodeIdx) -> Option<&Cause> {
        let ledger = self.reasons.as_deref()?;
        let own = ledger.failure(rsc, node);
        if own.is_some() || self[rsc].is(RscFlags::UNIQUE) {
            return own;
        }
        let mut failures = ledger.failures_on(node);
        failures.find(|(other, _)| self[*other].def.id == self[rsc].def.id).map(|(_, cause)| cause)
    }

    /// Returns a phrase such as "its start". For a member of an anonymous cloned group it is "the
    /// start of web", because that member's failure also appears in the explanations of the other
    /// members.
    pub fn possessive(&self, rsc: RscIdx, noun: &str) -> String {
        let resource = &self[rsc];
        let in_group = resource.parent.is_some_and(|parent| self[parent].as_group().is_some());
        if in_group && !resource.is(RscFlags::UNIQUE) {
            format!("the {noun} of {}", resource.def.id)
        } else {
            format!("its {noun}")
        }
    }

    /// The command that clears the failures of a resource, quoted for an explanation.
    pub fn cleanup_command(&self, rsc: RscIdx) -> String {
        format!("`crm_resource --cleanup -r {}`", self[rsc].def.id)
    }

    /// Describes the result of a history entry as a cause, with a remedy.
    pub fn cause_of_entry(&self, entry: EntryId, rsc: RscIdx, node: NodeIdx) -> Cause {
        self.cause_of_result(&self.histories[entry], rsc, node)
    }

    /// The latest failed operation of a resource on any node, even if it is ignored or a probe.
    pub fn latest_failure(&self, rsc: RscIdx) -> Option<Cause> {
        let own = self
            .failed_ops
            .iter()
            .filter(|failure| clone_strip(&failure.rsc) == &*self[rsc].def.id);
        let latest = own.max_by_key(|failure| failure.entry.last_change)?;
        Some(self.cause_of_result(&latest.entry, rsc, self.node_named(&latest.node)?))
    }

    fn cause_of_result(&self, entry: &HistoryEntry, rsc: RscIdx, node: NodeIdx) -> Cause {
        let task =
            if entry.is_probe() { Some("probe") } else { entry.task.as_ref().map(Task::as_str) };
        let operation = self.possessive(rsc, task.unwrap_or("operation"));
        let node = &self[node].name;
        let mut text = format!("{operation} on {node} {}", result_text(entry));
        if let Some(reason) = entry.exit_reason().filter(|reason| !reason.is_empty()) {
            text.push_str(&format!(" ({reason})"));
        }
        let remedy = format!("{}, then run {}.", repair_advice(entry), self.cleanup_command(rsc));
        Cause::new("history", text)
            .with_history_origin(node, entry.id().unwrap_or_default())
            .with_remedy(remedy)
    }
}

/// The result of an operation, as the predicate of a sentence.
fn result_text(entry: &HistoryEntry) -> String {
    match (entry.status, entry.rc) {
        (Some(ExecStatus::Timeout), _) => "timed out".to_owned(),
        (Some(ExecStatus::NotInstalled), _) => {
            "failed because the agent is not installed".to_owned()
        }
        (_, None) => "failed".to_owned(),
        (_, Some(rc)) => match agent_status_text(rc) {
            "unknown" => format!("returned the unknown exit status {rc}"),
            name => format!("returned \"{name}\""),
        },
    }
}

/// What to do about a failed operation before cleaning it up.
fn repair_advice(entry: &HistoryEntry) -> &'static str {
    match (entry.status, entry.rc) {
        (Some(ExecStatus::Timeout), _) => {
            "Find out why the operation was slow, or raise its timeout"
        }
        (Some(ExecStatus::NotInstalled), _) | (_, Some(ocf::NOT_INSTALLED)) => {
            "Install the agent and the software that it needs"
        }
        (_, Some(ocf::NOT_CONFIGURED | ocf::INVALID_PARAM)) => "Fix the configuration",
        _ => "Find the cause in the node's pacemaker.log and fix it",
    }
}
