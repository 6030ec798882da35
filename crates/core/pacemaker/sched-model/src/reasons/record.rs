//! Records score changes, failures and fencing in the cluster's ledger.

use std::sync::Arc;

use super::{Cause, ScoreChange, ScoreSnapshot, ScoreStep};
use crate::cluster::Cluster;
use crate::ids::{NodeIdx, RscIdx};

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
            ledger.last_snapshots.insert(rsc, ledger.snapshots.len());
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

    /// Records the current cause as the lost ticket that has frozen a resource.
    pub fn record_freeze(&mut self, rsc: RscIdx) {
        if let Some(ledger) = &mut self.reasons {
            ledger.frozen.insert(rsc, Arc::clone(&ledger.cause));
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
        if let Some(entry) = history.filter(|_| ticket.is_none()) {
            cause = cause.with_history_origin(&name, &entry);
        }
        cause = cause.with_origins_of(Some(&node_origin));
        // The remedies of unrelated failures on the node do not apply to the fencing.
        cause.remedy = cause.remedy.take().filter(|_| failed.is_some());
        ledger.fencing.entry(node).or_default().push(Arc::new(cause));
    }

    /// Records that a guest is fenced because its container has failed. The cause is derived,
    /// because any other fencing of the guest marks the container as failed too.
    pub fn record_container_failure(&mut self, guest: NodeIdx) {
        self.record_fencing_cause(guest, None, "container failed");
        let causes = self.reasons.as_mut().and_then(|ledger| ledger.fencing.get_mut(&guest));
        if let Some(cause) = causes.and_then(|causes| causes.last_mut()) {
            Arc::make_mut(cause).is_derived = true;
        }
    }
}
