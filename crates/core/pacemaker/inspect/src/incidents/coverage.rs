//! Finds the periods in which a service may have run without any available record of it.

use std::collections::{BTreeMap, BTreeSet};

use event_journal::Event;

use super::entry::{CONTROLLER, Entry, Fact};

/// A node whose own records are missing is seen only in the journals of its partition. While no
/// answering node has a journal, a controller and quorum, the entries are blind to what it does
/// [JOURNAL-7].
#[derive(Default)]
pub(super) struct Coverage {
    /// The cluster nodes without records of their own.
    silent: BTreeSet<String>,
    /// Whether any node has not answered, even one that no entry names.
    is_partial: bool,
    /// The periods in which an answering node had a controller with quorum, by their beginning.
    watched: Vec<(i64, i64)>,
}

#[derive(Default)]
struct Watcher {
    /// `None` until an entry shows whether the controller runs.
    is_running: Option<bool>,
    has_lost_quorum: bool,
    since_ms: Option<i64>,
    last_entry_ms: i64,
}

impl Coverage {
    pub(super) fn of(entries: &[Entry], is_partial: bool) -> Self {
        let (mut this, mut watchers) = (Self::default(), BTreeMap::<&str, Watcher>::new());
        for entry in entries {
            let watcher = watchers.entry(&entry.node).or_default();
            let Some(event) = entry.event() else { continue };
            if let Event::NodeState { node, id: Some(_), .. } = event {
                this.silent.insert(node.clone());
            }
            if matches!(entry.fact, Fact::Event(_)) {
                this.watched.extend(watcher.apply(entry.time_ms, event));
            }
        }
        this.silent.retain(|node| !watchers.contains_key(node.as_str()));
        this.watched.extend(watchers.values().filter_map(|it| Some((it.since_ms?, i64::MAX))));
        this.watched.sort_unstable();
        this.is_partial = is_partial || !this.silent.is_empty();
        this
    }

    pub(super) fn is_silent(&self, node: &str) -> bool {
        self.silent.contains(node)
    }

    /// Whether the entries have become blind between these times. Logs alone are blind from the
    /// beginning, so that there the scheduler's last decision counts.
    pub(super) fn has_lapsed(&self, from_ms: i64, to_ms: i64) -> bool {
        let was_watched = self.watched.first().is_some_and(|(since_ms, _)| *since_ms <= from_ms);
        was_watched && self.blind_from(from_ms) < to_ms
    }

    /// The first time from `time_ms` on at which the entries are blind, or `i64::MAX`.
    pub(super) fn blind_from(&self, time_ms: i64) -> i64 {
        if !self.is_partial {
            return i64::MAX;
        }
        let extend =
            |end: i64, (from, to): &(i64, i64)| if *from <= end { end.max(*to) } else { end };
        self.watched.iter().fold(time_ms, extend)
    }
}

impl Watcher {
    /// Returns the period that this event ends, if any.
    fn apply(&mut self, now: i64, event: &Event) -> Option<(i64, i64)> {
        let (previous_ms, mut begins_ms) = (std::mem::replace(&mut self.last_entry_ms, now), now);
        let mut ends_ms = now;
        match event {
            // The previous run may have ended at any time after its last entry.
            Event::DaemonStarted { daemon, .. } if daemon == CONTROLLER || daemon == "corosync" => {
                (self.is_running, self.has_lost_quorum) = (Some(daemon == CONTROLLER), true);
                ends_ms = previous_ms;
            }
            Event::DaemonStopped { daemon, .. } if daemon == CONTROLLER => {
                self.is_running = Some(false);
            }
            Event::Quorum { quorate, .. } => self.has_lost_quorum = !quorate,
            // The controller's start is older than the entries.
            Event::ActionFinished(..) | Event::NodeState { .. } | Event::DcIdle
                if self.is_running.is_none() =>
            {
                (self.is_running, begins_ms) = (Some(true), i64::MIN);
            }
            _ => {}
        }
        if self.is_running == Some(true) && !self.has_lost_quorum {
            self.since_ms.get_or_insert(begins_ms);
            return None;
        }
        Some((self.since_ms.take()?, ends_ms))
    }
}
