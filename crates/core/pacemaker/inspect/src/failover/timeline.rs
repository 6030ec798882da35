//! Merges the log entries of all nodes into one timeline.

use std::collections::BTreeMap;
use std::fmt;

use super::boundaries::{FailoverEntries, find_last_failover};
use super::event::{ClusterEvent, LogEntry};
use super::log_time::LogTime;

/// Equal events that different nodes log within this time are one event.
const OTHER_NODE_DUPLICATE_MS: u64 = 5_000;
/// Equal causes that one node logs within this time are one event. The DC logs a failure on its own
/// node twice.
const SAME_NODE_DUPLICATE_MS: u64 = 500;

/// A sequence of events, such as a failover from its cause to its last result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventTimeline {
    /// The time of the first step.
    pub began: LogTime,
    /// The events in order of time, without [`ClusterEvent::Idle`].
    pub steps: Vec<TimelineStep>,
    /// Whether an action is still pending, or a node still has to be fenced.
    pub is_unfinished: bool,
}

/// An event in a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineStep {
    /// The time since the first step.
    pub elapsed_ms: u64,
    /// The node that logged the event first.
    pub logged_by: String,
    pub event: ClusterEvent,
    /// For the result of an action or of fencing: the time since it was initiated.
    pub duration_ms: Option<u64>,
}

/// The last failover in the log entries of all nodes, which may be in any order. Returns `None` if
/// no event [is a cause](ClusterEvent::is_cause) of a failover.
pub fn last_failover(entries: Vec<LogEntry>) -> Option<EventTimeline> {
    let entries = sort_and_deduplicate(entries);
    let FailoverEntries { entries, is_unfinished } = find_last_failover(&entries)?;
    Some(EventTimeline { is_unfinished, ..build_timeline(entries)? })
}

/// All events as one timeline, or `None` if there are none.
pub fn full_timeline(entries: Vec<LogEntry>) -> Option<EventTimeline> {
    build_timeline(&sort_and_deduplicate(entries))
}

/// Sorts the entries, and drops those whose event was logged shortly before.
fn sort_and_deduplicate(mut entries: Vec<LogEntry>) -> Vec<LogEntry> {
    entries.sort();
    let mut last_kept: BTreeMap<ClusterEvent, (LogTime, String)> = BTreeMap::new();
    entries.retain(|entry| {
        // `Idle` is about the node that logs it, so it is never a duplicate.
        let earlier = last_kept.get(&entry.event).filter(|_| entry.event != ClusterEvent::Idle);
        let is_new = earlier.is_none_or(|(time, logged_by)| {
            let gap_ms = entry.time.ms_since(*time);
            if *logged_by == entry.logged_by {
                !entry.event.is_cause() || gap_ms > SAME_NODE_DUPLICATE_MS
            } else {
                gap_ms > OTHER_NODE_DUPLICATE_MS
            }
        });
        if is_new {
            last_kept.insert(entry.event.clone(), (entry.time, entry.logged_by.clone()));
        }
        is_new
    });
    entries
}

/// An operation whose duration is measured from its initiation to its result.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Operation<'a> {
    Action { action: &'a str, node: &'a str },
    Fencing { target: &'a str },
}

fn build_timeline(entries: &[LogEntry]) -> Option<EventTimeline> {
    let visible_entries = || entries.iter().filter(|entry| entry.event != ClusterEvent::Idle);
    let began = visible_entries().next()?.time;
    let mut pending: BTreeMap<Operation<'_>, LogTime> = BTreeMap::new();
    let steps = visible_entries().map(|entry| {
        let initiated_at = match &entry.event {
            ClusterEvent::ActionInitiated { action, node } => {
                pending.insert(Operation::Action { action, node }, entry.time);
                None
            }
            ClusterEvent::FencingRequested { target } => {
                pending.insert(Operation::Fencing { target }, entry.time);
                None
            }
            ClusterEvent::ActionResult { action, node, .. } => {
                pending.remove(&Operation::Action { action, node })
            }
            ClusterEvent::FencingResult { target, .. } => {
                pending.remove(&Operation::Fencing { target })
            }
            _ => None,
        };
        TimelineStep {
            elapsed_ms: entry.time.ms_since(began),
            logged_by: entry.logged_by.clone(),
            event: entry.event.clone(),
            duration_ms: initiated_at.map(|start| entry.time.ms_since(start)),
        }
    });
    Some(EventTimeline { began, steps: steps.collect(), is_unfinished: false })
}

/// Prints one line for each step, followed by the times until the last fencing and the last start.
impl fmt::Display for EventTimeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "The last failover began at {}.", self.began)?;
        writeln!(f, "   Elapsed  Log of    Event")?;
        for step in &self.steps {
            write!(f, "{:>10}  {:<8}  {}", seconds(step.elapsed_ms), step.logged_by, step.event)?;
            match step.duration_ms {
                Some(duration_ms) => writeln!(f, ", took {}", seconds(duration_ms))?,
                None => writeln!(f)?,
            }
        }
        let last_fencing = self.steps.iter().rfind(|step| is_successful_fencing(&step.event));
        if let Some(step) = last_fencing {
            writeln!(f, "Time until the last node was fenced: {}", seconds(step.elapsed_ms))?;
        }
        let last_start = self.steps.iter().rfind(|step| is_successful_start(&step.event));
        if let Some(step) = last_start {
            writeln!(f, "Time until the last resource started: {}", seconds(step.elapsed_ms))?;
        }
        Ok(())
    }
}

fn is_successful_fencing(event: &ClusterEvent) -> bool {
    matches!(event, ClusterEvent::FencingResult { result, .. } if result.starts_with("OK"))
}

fn is_successful_start(event: &ClusterEvent) -> bool {
    let ClusterEvent::ActionResult { action, result, .. } = event else { return false };
    result == "ok" && action.starts_with("start")
}

pub(crate) fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}
