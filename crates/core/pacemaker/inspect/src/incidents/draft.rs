//! The incidents while they are being collected, and the choice of the one that an event belongs to.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, IndexMut};

use event_journal::TICKET_CHANGE;

use super::cause::Cause;

/// The time within which the DC begins to react to a cause.
pub(super) const REACTION_MS: i64 = 5000;

pub(super) struct Draft {
    pub(super) cause: Cause,
    /// The earliest time at which the cause can have occurred.
    pub(super) began_ms: i64,
    /// When the cluster learned of it.
    pub(super) noticed_ms: i64,
    /// The latest time at which the DC has had a reason to react to the incident.
    active_ms: i64,
    /// Positions in the merged entries.
    pub(super) entries: BTreeSet<usize>,
    /// The outages by position, each with the time from which it counts for this incident.
    pub(super) outages: BTreeMap<usize, i64>,
    pub(super) fencing: BTreeMap<String, FencingState>,
    /// The nodes whose fencing an administrator has confirmed.
    pub(super) confirmed: BTreeSet<String>,
    /// Whether the DC has requested a fencing.
    pub(super) needs_fencing: bool,
    /// The actions and daemons that have failed after the cause.
    pub(super) failures: Vec<Cause>,
    /// Whether the cluster is still reacting to the cause.
    pub(super) is_open: bool,
    /// Whether its services have recovered or its node has left, so that it explains no later stop.
    is_finished: bool,
    /// Whether only other nodes have reported the cause.
    pub(super) is_from_peer: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FencingState {
    Pending,
    Failed(String),
    /// It has failed, and the cluster does not wait for it: only an administrator has requested it,
    /// or its cause has been cleaned up.
    GivenUp(String),
    Done,
    /// The node has returned before it was fenced.
    Abandoned,
}

impl Draft {
    pub(super) fn is_incident(&self) -> bool {
        !self.cause.is_routine() || !self.outages.is_empty() || !self.failures.is_empty()
    }

    pub(super) fn add_failure(&mut self, failure: Cause) {
        if self.cause != failure && !self.failures.contains(&failure) {
            self.failures.push(failure);
        }
    }

    pub(super) fn has_failed_stop_on(&self, name: &str) -> bool {
        self.failures.iter().chain([&self.cause]).any(|cause| {
            matches!(cause, Cause::ActionFailed { task, node, .. } if task == "stop" && node == name)
        })
    }

    /// Whether the cause or a later failure is a fault of this node.
    pub(super) fn has_fault_on(&self, node: &str) -> bool {
        self.failures.iter().chain([&self.cause]).any(|cause| cause.is_fault_on(node))
    }
}

#[derive(Default)]
pub(super) struct Drafts {
    all: Vec<Draft>,
    /// The positions of the open drafts.
    open: BTreeSet<usize>,
}

impl Drafts {
    pub(super) fn add(&mut self, cause: Cause, began_ms: i64, noticed_ms: i64) -> usize {
        self.open.insert(self.all.len());
        self.all.push(Draft {
            cause,
            began_ms,
            noticed_ms,
            active_ms: noticed_ms,
            entries: BTreeSet::new(),
            outages: BTreeMap::new(),
            fencing: BTreeMap::new(),
            confirmed: BTreeSet::new(),
            needs_fencing: false,
            failures: Vec::new(),
            is_open: true,
            is_finished: false,
            is_from_peer: false,
        });
        self.all.len() - 1
    }

    pub(super) fn into_vec(mut self) -> Vec<Draft> {
        self.all.sort_by_key(|draft| draft.noticed_ms);
        self.all
    }

    /// The latest open draft that matches.
    pub(super) fn find_open(&self, matches: impl Fn(&Draft) -> bool) -> Option<usize> {
        self.open.iter().rev().copied().find(|index| matches(&self.all[*index]))
    }

    /// The latest draft that matches, even a closed one, among those noticed since this time.
    pub(super) fn find_since(
        &self,
        time_ms: i64,
        matches: impl Fn(&Draft) -> bool,
    ) -> Option<usize> {
        self.all.iter().rposition(|draft| draft.noticed_ms >= time_ms && matches(draft))
    }

    pub(super) fn add_to_open(&mut self, entry: usize) {
        self.open.iter().for_each(|index| _ = self.all[*index].entries.insert(entry));
    }

    /// Closes the drafts that are finished, or have needed no reaction after this time.
    pub(super) fn close_until(&mut self, time_ms: i64) {
        self.open.retain(|index| {
            let draft = &mut self.all[*index];
            draft.is_open = draft.active_ms > time_ms && !draft.is_finished;
            draft.is_open
        });
    }

    pub(super) fn finish(&mut self, index: usize) {
        self.all[index].is_finished = true;
    }

    pub(super) fn unfinished(&self) -> Vec<usize> {
        self.open.iter().copied().filter(|index| !self.all[*index].is_finished).collect()
    }

    /// The open drafts that have needed a reaction after this time.
    pub(super) fn active_since(&self, time_ms: i64) -> Vec<usize> {
        self.open.iter().copied().filter(|index| self.all[*index].active_ms > time_ms).collect()
    }

    /// Keeps a draft open until the DC has become idle after this time.
    pub(super) fn reopen(&mut self, index: usize, time_ms: i64) {
        self.all[index].active_ms = self.all[index].active_ms.max(time_ms);
        (self.all[index].is_open, self.all[index].is_finished) = (true, false);
        self.open.insert(index);
    }

    /// [JOURNAL-6] The open cause that best explains why the DC stops a resource.
    pub(super) fn explain_stop(&self, now: i64, resource: &str) -> Option<usize> {
        let rank = |draft: &Draft| match &draft.cause {
            Cause::ConfigChanged { description } if mentions(description, resource) => 7,
            Cause::ActionFailed { resource: failed, .. } if failed == resource => 7,
            // A respawned daemon rarely makes the DC stop anything.
            Cause::DaemonFailed { .. } => 4,
            Cause::ConfigChanged { .. } => 5,
            Cause::StatusChanged { description } if description == TICKET_CHANGE => 5,
            Cause::NodeJoined { .. } => 3,
            // An agent changes its promotion score in an action that another change has caused.
            Cause::StatusChanged { description } if description.contains(": master-") => 1,
            Cause::StatusChanged { .. } => 2,
            Cause::Recheck | Cause::Unknown => 0,
            _ => 6,
        };
        let known = self.open.iter().copied().filter(|index| self.all[*index].noticed_ms <= now);
        known.max_by_key(|index| rank(&self.all[*index]))
    }
}

/// Whether a description has an ID such as `db`, `db-role` or `cli-ban-db-on-n1` for the resource.
fn mentions(description: &str, resource: &str) -> bool {
    let is_separator = |it: Option<char>| it.is_none_or(|it| !it.is_alphanumeric());
    let changes = description.split_once(": ").map_or(description, |(_, changes)| changes);
    changes.match_indices(resource).any(|(at, _)| {
        is_separator(changes[..at].chars().next_back())
            && is_separator(changes[at + resource.len()..].chars().next())
    })
}

impl Index<usize> for Drafts {
    type Output = Draft;

    fn index(&self, index: usize) -> &Draft {
        &self.all[index]
    }
}

impl IndexMut<usize> for Drafts {
    fn index_mut(&mut self, index: usize) -> &mut Draft {
        &mut self.all[index]
    }
}
