//! [ELECT-7] Holds back the answers to a burst of votes.
//!
//! All nodes receive the votes in one order, and each vote ends the rounds of the earlier ones. So
//! only the last candidate waits for answers, unless an earlier one has ignored its vote.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::Mono;

use super::ballot::Ballot;

/// How long the answer to the latest vote waits for another vote, for each active node. Answers
/// that are sent too early delay the remaining votes, which causes further answers.
const LATEST_DELAY: Duration = Duration::from_millis(3);
/// How long the answers to earlier votes wait.
const SUPERSEDED_DELAY: Duration = Duration::from_secs(1);

/// The unsent `no-vote` for each candidate, and when it is due.
#[derive(Default)]
pub(super) struct HeldConcessions(BTreeMap<String, (Mono, Ballot)>);

impl HeldConcessions {
    pub(super) fn hold(&mut self, now: Mono, nodes: usize, candidate: &str, concession: Ballot) {
        let delay = LATEST_DELAY * u32::try_from(nodes).unwrap_or(1);
        self.0.values_mut().for_each(|(due, _)| *due = now + SUPERSEDED_DELAY);
        self.0.insert(candidate.to_owned(), (now + delay, concession));
    }

    pub(super) fn remove(&mut self, candidate: &str) {
        self.0.retain(|name, _| !name.eq_ignore_ascii_case(candidate));
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        self.0.values().map(|(due, _)| *due).min()
    }

    pub(super) fn pop_due(&mut self, now: Mono) -> Option<(String, Ballot)> {
        let candidate = self.0.iter().find(|(_, (due, _))| *due <= now)?.0.clone();
        self.0.remove_entry(&candidate).map(|(name, (_, concession))| (name, concession))
    }
}
