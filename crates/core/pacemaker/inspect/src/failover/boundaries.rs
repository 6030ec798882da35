//! Finds where the last failover begins and ends in a sequence of log entries.

use std::collections::BTreeSet;

use super::event::{ClusterEvent, LogEntry};

/// Events within this time after the cluster became idle are still part of the failover.
const SETTLE_MS: u64 = 3000;
/// A failover ends after this long without an event, unless an action is pending.
const MAX_GAP_MS: u64 = 60_000;
/// The same limit while an action is pending. It is needed because the action's result may be
/// missing from the logs.
const MAX_PENDING_GAP_MS: u64 = 3_600_000;

/// The log entries from the first cause of a failover to its end.
pub(super) struct FailoverEntries<'a> {
    pub(super) entries: &'a [LogEntry],
    /// Whether an action or fencing is still pending at the end of the logs.
    pub(super) is_unfinished: bool,
}

/// Finds the last failover in `entries`, which must be sorted.
pub(super) fn find_last_failover(entries: &[LogEntry]) -> Option<FailoverEntries<'_>> {
    debug_assert!(entries.is_sorted());
    let (mut range, mut open) = (None, None::<OpenFailover<'_>>);
    for (index, entry) in entries.iter().enumerate() {
        let gap_ms = entry.time.ms_since(entries[index.saturating_sub(1)].time);
        open = open.filter(|failover| failover.continues_with(&entry.event, gap_ms));
        if open.is_none() && entry.event.is_cause() {
            (range, open) = (Some(index..index), Some(OpenFailover::default()));
        }
        if let Some((range, failover)) = range.as_mut().zip(open.as_mut()) {
            range.end = index + 1;
            failover.apply(entry);
        }
    }
    let is_unfinished = open.is_some_and(|failover| failover.is_pending());
    range.map(|range| FailoverEntries { entries: &entries[range], is_unfinished })
}

/// The state of a failover that the next log entry may still belong to.
#[derive(Default)]
struct OpenFailover<'a> {
    /// The nodes that have initiated an action and have not become idle since. They are tracked
    /// separately, because an isolated node becomes an idle DC while the others are still
    /// recovering its resources.
    busy_dcs: BTreeSet<&'a str>,
    /// The fencing requests that have not succeeded, as `[target, requester]`.
    pending_fencing: BTreeSet<[&'a str; 2]>,
    has_fenced: bool,
    /// Whether a DC has become idle, and no fencing has succeeded since.
    is_idle: bool,
    has_lost_node: bool,
    /// Whether a node is being shut down or fenced, and its loss has not been logged yet.
    expects_node_loss: bool,
}

impl<'a> OpenFailover<'a> {
    fn is_pending(&self) -> bool {
        !self.busy_dcs.is_empty() || !self.pending_fencing.is_empty()
    }

    /// Whether an event that follows the previous one after `gap_ms` belongs to this failover.
    fn continues_with(&self, event: &ClusterEvent, gap_ms: u64) -> bool {
        match event {
            _ if self.is_pending() => gap_ms <= MAX_PENDING_GAP_MS,
            _ if !self.is_idle => gap_ms <= MAX_GAP_MS,
            // Corosync notices a node's absence only some time after its shutdown or fencing.
            ClusterEvent::TokenLost { .. }
            | ClusterEvent::MembersLeft { .. }
            | ClusterEvent::NodeLost { .. }
            | ClusterEvent::DcLost { .. } => self.expects_node_loss && gap_ms <= MAX_GAP_MS,
            ClusterEvent::FencingReason { .. } | ClusterEvent::DcElected { .. }
                if !self.has_fenced =>
            {
                gap_ms <= MAX_GAP_MS
            }
            // What follows the return of a node is the failback.
            ClusterEvent::NodeRejoined { .. } => false,
            _ => !event.is_cause() && gap_ms <= SETTLE_MS,
        }
    }

    fn apply(&mut self, entry: &'a LogEntry) {
        match &entry.event {
            ClusterEvent::ActionInitiated { .. } => _ = self.busy_dcs.insert(&entry.logged_by),
            ClusterEvent::FencingRequested { target } => {
                self.busy_dcs.insert(&entry.logged_by);
                self.pending_fencing.insert([target, &entry.logged_by]);
            }
            ClusterEvent::FencingResult { target, result } if result.starts_with("OK") => {
                // A fenced node will not complete its own requests or its transition either.
                self.pending_fencing.retain(|nodes| !nodes.contains(&target.as_str()));
                self.busy_dcs.remove(target.as_str());
                self.expects_node_loss |= !self.has_lost_node;
                // The recovery follows, even if the DC had given up before.
                (self.has_fenced, self.is_idle) = (true, false);
            }
            ClusterEvent::NodeRejoined { node } => {
                self.pending_fencing.retain(|[target, _]| target != node);
            }
            // A new DC replaces one that may never have become idle.
            ClusterEvent::DcLost { node } => _ = self.busy_dcs.remove(node.as_str()),
            ClusterEvent::NodeLost { node } => {
                self.busy_dcs.remove(node.as_str());
                (self.has_lost_node, self.expects_node_loss) = (true, false);
            }
            ClusterEvent::ShuttingDown { .. } | ClusterEvent::FencingReason { .. } => {
                self.expects_node_loss |= !self.has_lost_node;
            }
            ClusterEvent::Idle => {
                self.busy_dcs.remove(entry.logged_by.as_str());
                self.is_idle = true;
            }
            _ => {}
        }
        debug_assert!(!(self.has_lost_node && self.expects_node_loss));
    }
}
