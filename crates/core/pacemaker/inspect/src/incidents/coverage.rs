//! Finds the periods in which a service may have run without any available record of it.

use std::collections::BTreeMap;

use event_journal::Event;

use super::entry::{CONTROLLER, Entry, Fact};

/// A node whose own records are missing is seen only in the journals of its partition. While no
/// answering node has a journal, a controller and quorum, the entries are blind to what it does
/// [JOURNAL-7].
#[derive(Default)]
pub(super) struct Coverage {
    /// The cluster nodes without records of their own, each with the last time at which it has
    /// joined an answering node.
    silent: BTreeMap<String, i64>,
    /// Whether any node has not answered, even one that no entry names.
    is_partial: bool,
    /// The periods in which an answering node had a controller with quorum, by their beginning.
    watched: Vec<(i64, i64)>,
    /// By node, the periods in which it may have failed to write its journal.
    unrecorded: BTreeMap<String, Vec<(i64, i64)>>,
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
        let mut watched = Vec::new();
        for entry in entries {
            let watcher = watchers.entry(&entry.node).or_default();
            if let Fact::Unrecorded { until_ms } = entry.fact {
                let periods = this.unrecorded.entry(entry.node.clone()).or_default();
                periods.push((entry.time_ms, until_ms));
            }
            let Some(event) = entry.event() else { continue };
            if let Event::NodeState { node, id: Some(_), is_member } = event {
                let joined_ms = this.silent.entry(node.clone()).or_insert(i64::MIN);
                if *is_member {
                    *joined_ms = entry.time_ms;
                }
            }
            if matches!(entry.fact, Fact::Event(_)) {
                watched.extend(watcher.apply(entry.time_ms, event).map(|it| (&*entry.node, it)));
            }
        }
        this.silent.retain(|node, _| !watchers.contains_key(node.as_str()));
        let open = watchers.iter().filter_map(|(node, it)| Some((*node, (it.since_ms?, i64::MAX))));
        for (node, period) in watched.into_iter().chain(open) {
            let gaps = this.unrecorded.get(node).into_iter().flatten();
            this.watched.extend(without(period, gaps));
        }
        this.watched.sort_unstable();
        this.is_partial = is_partial || !this.silent.is_empty();
        this
    }

    /// Whether records of the node may be missing between these times.
    pub(super) fn is_silent(&self, node: &str, from_ms: i64, to_ms: i64) -> bool {
        let mut gaps = self.unrecorded.get(node).into_iter().flatten();
        self.silent.contains_key(node) || gaps.any(|(from, to)| *from < to_ms && *to > from_ms)
    }

    /// The nodes without records that have not joined an answering node after `from_ms`, if the
    /// entries have become blind between these times.
    pub(super) fn unseen_since(&self, from_ms: i64, to_ms: i64) -> Vec<String> {
        let is_blind = self.has_lapsed(from_ms, to_ms);
        let unseen = self.silent.iter().filter(|(_, joined_ms)| is_blind && **joined_ms <= from_ms);
        unseen.map(|(node, _)| node.clone()).collect()
    }

    /// Whether the entries have become blind between these times. Logs alone are blind from the
    /// beginning, so that there the scheduler's last decision counts.
    pub(super) fn has_lapsed(&self, from_ms: i64, to_ms: i64) -> bool {
        let was_watched = self.watched.first().is_some_and(|(since_ms, _)| *since_ms <= from_ms);
        was_watched && self.blind_from(from_ms) < to_ms
    }

    /// The first time from `time_ms` on at which the entries are blind, or `i64::MAX`.
    pub(super) fn blind_from(&self, time_ms: i64) -> i64 {
        if self.is_partial {
            return self.unwatched_from(time_ms);
        }
        let gaps = self.unrecorded.values().flatten();
        let blind = gaps.filter_map(|(from, to)| {
            Some(self.unwatched_from(time_ms.max(*from))).filter(|blind_ms| blind_ms < to)
        });
        blind.min().unwrap_or(i64::MAX)
    }

    fn unwatched_from(&self, time_ms: i64) -> i64 {
        let extend =
            |end: i64, (from, to): &(i64, i64)| if *from <= end { end.max(*to) } else { end };
        self.watched.iter().fold(time_ms, extend)
    }
}

/// The parts of a period that lie outside the gaps, which are sorted by their beginning.
fn without<'a>(
    (mut from_ms, to_ms): (i64, i64),
    gaps: impl Iterator<Item = &'a (i64, i64)>,
) -> Vec<(i64, i64)> {
    let mut parts = Vec::new();
    for (gap_from, gap_to) in gaps {
        parts.push((from_ms, to_ms.min(*gap_from)));
        from_ms = from_ms.max(*gap_to);
    }
    parts.push((from_ms, to_ms));
    parts.retain(|(from, to)| from <= to);
    parts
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
