//! Adds what only the fencer knows: who requested a fencing, and whether it has failed.

use pcmk_proto::fencer::{HistoryEntry, HistoryState};

use crate::{Answer, Cause, Source, SourceKind};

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

impl Answer {
    /// The scheduler assumes that fencing will succeed. If the answer depends on one that has
    /// failed, that becomes its last cause.
    pub fn note_failed_fencing(&mut self, history: &[HistoryEntry]) {
        let targets = self.causes.iter().filter(|cause| cause.kind == "fencing");
        let mut attempts = targets.filter_map(|cause| last_fencing(history, &cause.subject));
        let Some(failed) = attempts.find(|entry| entry.state == HistoryState::Failed) else {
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
}
