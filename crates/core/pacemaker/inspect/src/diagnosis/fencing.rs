//! Adds what only the fencer knows: who requested a fencing, and whether it has failed.

use pcmk_proto::fencer::{HistoryEntry, HistoryState};
use sched_model::NodeIdx;

use crate::diagnosis::{Answer, Cause, Diagnosis, Source, SourceKind, Subject};

/// The latest completed attempt to fence a node.
pub fn last_fencing<'a>(
    history: impl IntoIterator<Item = &'a HistoryEntry>,
    node: &str,
) -> Option<&'a HistoryEntry> {
    let completed =
        history.into_iter().filter(|entry| !matches!(entry.state, HistoryState::Pending(_)));
    completed
        .filter(|entry| entry.target == node && entry.action != "on")
        .max_by_key(|entry| entry.completed)
}

impl From<&HistoryEntry> for Source {
    fn from(entry: &HistoryEntry) -> Self {
        let HistoryEntry { target, action, client, origin, .. } = entry;
        let result = match entry.state {
            HistoryState::Done if entry.delegate.as_deref() == Some("a human") => {
                "was confirmed to be down".to_owned()
            }
            HistoryState::Done => format!("was fenced ({action})"),
            _ => format!("could not be fenced ({})", entry.reason.as_ref().unwrap_or(action)),
        };
        let text = format!("{target} {result} at the request of {client} on {origin}");
        Self { kind: SourceKind::Event, id: None, text, line: None, time: Some(entry.completed.0) }
    }
}

impl Diagnosis {
    /// Explains a subject, and compares the planned fencing with the fencer's history if that is
    /// known.
    pub fn explain_with(&self, subject: Subject, fencing: Option<&[HistoryEntry]>) -> Answer {
        let mut answer = self.explain(subject);
        if let Some(history) = fencing {
            answer.note_fencing(history, |node| self.needs_fencer(node));
        }
        answer
    }

    /// Whether the plan asks the fencer to fence a node. A guest is recovered without the fencer.
    fn needs_fencer(&self, name: &str) -> bool {
        let plan = &self.plan;
        let is_guest = |node: NodeIdx| *plan[node].name == *name && plan.is_guest(node);
        plan.fence_reports().iter().any(|it| *it.node == *name && it.task != "on")
            && !plan.node_order.iter().copied().any(is_guest)
    }
}

impl Answer {
    /// Amends the answer if it depends on fencing or unfencing that has failed or was not
    /// requested, because the scheduler assumes that fencing will succeed. Failed fencing that is
    /// not being retried becomes the answer's last cause.
    fn note_fencing(&mut self, history: &[HistoryEntry], needs_fencer: impl Fn(&str) -> bool) {
        let (length, causes) = (self.answer.len(), self.causes.len());
        self.note_failed_unfencing(history);
        self.note_failed_attempt(history);
        self.note_missing_attempt(history, needs_fencer);
        self.note_unplanned_attempt(history);
        let Some(brief) = self.brief.as_mut().filter(|_| self.answer.len() > length) else {
            return;
        };
        brief.headline += &self.answer[length..];
        if self.causes.len() > causes {
            // The DC gives up after stonith-max-attempts.
            let causes = brief.root_causes.iter_mut().chain(&mut brief.dependencies);
            let texts = causes.chain(&mut self.causes).map(|cause| &mut cause.text);
            for text in texts.chain([&mut brief.headline, &mut self.answer]) {
                *text = text.replace("will be fenced", "must be fenced");
            }
        }
        brief.root_causes.splice(..0, self.causes[causes..].iter().cloned());
        // Without quorum, the target may be the healthy side, so nothing may suggest fencing it.
        if brief.isolated {
            self.next_step.clone_from(&brief.next_step);
        } else {
            brief.next_step.clone_from(&self.next_step);
        }
    }

    fn note_failed_attempt(&mut self, history: &[HistoryEntry]) {
        let targets = self.causes.iter().filter(|cause| cause.kind == "fencing");
        let attempts = targets.filter_map(|cause| last_fencing(history, &cause.subject));
        let (retried, abandoned): (Vec<_>, Vec<_>) = attempts
            .filter(|entry| entry.state == HistoryState::Failed)
            .partition(|entry| is_pending(history, &entry.target));
        let Some(&failed) = abandoned.first() else {
            // The failed attempt may belong to an earlier incident, so it is not added as a cause.
            if let Some(node) = retried.first().map(|entry| &entry.target) {
                self.answer += &format!(" An attempt to fence {node} is pending.");
                self.next_step = format!(
                    "Wait for its result. An earlier attempt has failed; \
                     `stonith_admin --history {node} --verbose` shows when and why."
                );
            }
            return;
        };
        let node = &failed.target;
        self.answer += &format!(" The last attempt to fence {node} has failed.");
        self.next_step = format!(
            "Repair the fence device (`systole check`) and run `stonith_admin --reboot {node}`, \
             or power {node} off and then run `stonith_admin --confirm {node}`."
        );
        let text = "fencing has failed, and all recovery waits for it".to_owned();
        self.causes.push(Cause {
            subject: node.clone(),
            kind: "fencing-failed".into(),
            text,
            sources: vec![failed.into()],
        });
    }

    /// A cleanup of the history erases the failures after which the DC has given up.
    fn note_missing_attempt(
        &mut self,
        history: &[HistoryEntry],
        needs_fencer: impl Fn(&str) -> bool,
    ) {
        let Some(cause) = self.causes.iter().find(|cause| cause.kind == "fencing") else { return };
        let node = &cause.subject;
        // Without `concurrent-fencing`, the node may be waiting for its turn.
        let is_busy = history.iter().any(|it| matches!(it.state, HistoryState::Pending(_)));
        if !is_busy && last_fencing(history, node).is_none() && needs_fencer(node) {
            self.answer += &format!(" No attempt to fence {node} is pending.");
            self.next_step = format!(
                "If none begins, the DC has given up until its next transition \
                 (stonith-max-attempts). Then run `stonith_admin --reboot {node}`."
            );
        }
    }

    /// An administrator or an earlier DC may have requested a fencing that the plan does not have.
    fn note_unplanned_attempt(&mut self, history: &[HistoryEntry]) {
        let node = &self.subject;
        if is_pending(history, node) && self.causes.iter().all(|cause| cause.kind != "fencing") {
            self.answer += &format!(" An attempt to fence {node} is pending.");
            self.next_step = format!(
                "Wait for its result. `stonith_admin --history {node} --verbose` shows its origin."
            );
        }
    }

    fn note_failed_unfencing(&mut self, history: &[HistoryEntry]) {
        let Some(cause) = self.causes.iter().find(|cause| cause.kind == "unfencing") else {
            return;
        };
        let node = &cause.subject;
        let attempts = history.iter().filter(|it| it.target == *node && it.action == "on");
        let completed = attempts.filter(|it| !matches!(it.state, HistoryState::Pending(_)));
        if completed
            .max_by_key(|it| it.completed)
            .is_some_and(|it| it.state == HistoryState::Failed)
        {
            self.answer += &format!(" The last attempt to unfence {node} has failed.");
            self.next_step = format!(
                "Repair the fence device (`stonith_admin --history {node} --verbose` shows the \
                 failure), and run `stonith_admin --unfence {node}`."
            );
        }
    }
}

fn is_pending(history: &[HistoryEntry], node: &str) -> bool {
    let mut pending = history.iter().filter(|it| matches!(it.state, HistoryState::Pending(_)));
    pending.any(|entry| entry.target == node && entry.action != "on")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(target: &str, action: &str, state: HistoryState) -> HistoryEntry {
        HistoryEntry {
            target: target.into(),
            action: action.into(),
            origin: "n1".into(),
            client: "pacemaker-controld".into(),
            delegate: None,
            reason: None,
            state,
            completed: (0, 0),
        }
    }

    fn answer_after(attempts: &[(&str, HistoryState)]) -> Answer {
        answer_about("fencing", "reboot", attempts)
    }

    fn answer_about(kind: &str, action: &str, attempts: &[(&str, HistoryState)]) -> Answer {
        let entry = |&(target, state): &(&str, HistoryState)| entry(target, action, state);
        let (subject, kind) = ("n2".into(), kind.into());
        let cause = Cause { subject, kind, text: String::new(), sources: Vec::new() };
        let mut answer = Answer { causes: vec![cause], ..Answer::default() };
        answer.note_fencing(&attempts.iter().map(entry).collect::<Vec<_>>(), |_| true);
        answer
    }

    #[test]
    fn only_a_quorate_partition_suggests_a_confirmation() {
        for isolated in [false, true] {
            let brief = Some(crate::diagnosis::Brief { isolated, ..Default::default() });
            let mut answer = Answer { brief, ..answer_after(&[]) };
            answer.note_fencing(&[entry("n2", "reboot", HistoryState::Failed)], |_| true);
            let brief = answer.brief.unwrap();
            assert_eq!(brief.root_causes[0].kind, "fencing-failed");
            assert_eq!(brief.next_step, answer.next_step);
            assert_eq!(brief.next_step.contains("--confirm"), !isolated);
        }
    }

    #[test]
    fn a_fencing_that_the_fencer_does_not_know_is_not_pending() {
        let is_missing = |attempts: &[_]| answer_after(attempts).answer.contains("No attempt");
        assert!(is_missing(&[]) && is_missing(&[("n3", HistoryState::Done)]));
        assert!(!is_missing(&[("n3", HistoryState::Pending(1))]));
        assert!(!is_missing(&[("n2", HistoryState::Done)]));
    }

    #[test]
    fn a_pending_fencing_is_named_even_if_the_plan_lacks_it() {
        for (target, is_named) in [("n2", true), ("n3", false)] {
            let mut answer = Answer { subject: "n2".into(), ..Answer::default() };
            answer.note_fencing(&[entry(target, "reboot", HistoryState::Pending(1))], |_| false);
            assert_eq!(answer.answer.contains("fence n2 is pending"), is_named);
        }
    }

    #[test]
    fn a_failed_unfencing_needs_a_repair() {
        let next_step = |state| answer_about("unfencing", "on", &[("n2", state)]).next_step;
        assert!(next_step(HistoryState::Failed).contains("--unfence n2"));
        assert_eq!(next_step(HistoryState::Done), "");
    }

    #[test]
    fn a_failure_is_no_cause_while_a_new_attempt_is_pending() {
        let (failed, pending) = (("n2", HistoryState::Failed), HistoryState::Pending(1));
        let retried = answer_after(&[failed, ("n2", pending)]);
        assert!(retried.causes.len() == 1 && retried.answer.contains("is pending"), "{retried:?}");
        assert_eq!(answer_after(&[failed, ("n3", pending)]).causes[1].kind, "fencing-failed");
    }
}
