//! `systole timeline`

use std::collections::BTreeMap;

use inspect::failover::{ClusterEvent, EventTimeline, LogEntry, LogTime};
use serde::Serialize;

use super::logs::LoggedEvents;
use super::questions::Question;
use super::{InspectError, output, peers, times};
use crate::arguments::Args;

/// Only a larger clock offset is corrected. A smaller one may not have applied at the time of the
/// events.
const CORRECTED_FROM_MS: i64 = 100;

#[derive(Debug, Serialize)]
struct Timeline {
    /// The event that began the last failover. `None` if a time range was requested.
    cause: Option<String>,
    /// The time from the first event to the last result.
    duration_ms: u64,
    unfinished: bool,
    events: Vec<Event>,
    warnings: Vec<String>,
    unanswered: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
struct Event {
    time_ms: i64,
    elapsed_ms: u64,
    /// The node that logged it first.
    node: String,
    kind: &'static str,
    text: String,
    duration_ms: Option<u64>,
}

pub(crate) fn run(args: &Args) -> Result<(), InspectError> {
    let question = Question::Events { since: args.since, until: args.until };
    let replies = peers::ask::<LoggedEvents>(&question, args.timeout)?;
    let (mut entries, mut warnings) = (Vec::new(), Vec::new());
    for (node, (found, clock)) in replies.answers {
        let ahead_ms = if clock.exceeds(CORRECTED_FROM_MS) { clock.ahead_ms } else { 0 };
        warnings.extend((ahead_ms != 0).then(|| {
            format!("The clock of {node} differs by {ahead_ms:+} ms; its times are corrected.")
        }));
        warnings.extend(found.gaps.iter().map(|gap| format!("On {node}, {gap}.")));
        entries.extend(found.events.into_iter().filter_map(|(time_ms, event)| {
            Some(LogEntry {
                time: LogTime(time_ms.checked_sub(ahead_ms)?.try_into().ok()?),
                logged_by: node.clone(),
                event,
            })
        }));
    }
    let is_range = args.since.is_some();
    let merged = if is_range {
        inspect::failover::full_timeline(entries)
    } else {
        inspect::failover::last_failover(entries)
    };
    let events = merged.as_ref().map(events).unwrap_or_default();
    let cluster_events = || merged.iter().flat_map(|merged| &merged.steps).map(|step| &step.event);
    let cause = cluster_events().find(|event| event.is_root_cause()).or(cluster_events().next());
    let end = events.iter().rfind(|event| event.kind.ends_with("_result")).or(events.last());
    let timeline = Timeline {
        cause: cause
            .filter(|_| !is_range)
            .map(|event| event.to_string().trim_end_matches('.').to_owned()),
        unfinished: merged.as_ref().is_some_and(|merged| merged.is_unfinished),
        duration_ms: end.map_or(0, |event| event.elapsed_ms),
        events,
        warnings,
        unanswered: replies.unanswered,
    };
    output::print(args.json, &timeline, |timeline| timeline.lines(is_range))
}

fn events(merged: &EventTimeline) -> Vec<Event> {
    let events = merged.steps.iter().map(|step| Event {
        time_ms: (merged.began.0 + step.elapsed_ms).cast_signed(),
        elapsed_ms: step.elapsed_ms,
        node: step.logged_by.clone(),
        kind: kind(&step.event),
        text: step.event.to_string(),
        duration_ms: step.duration_ms,
    });
    events.collect()
}

fn kind(event: &ClusterEvent) -> &'static str {
    match event {
        ClusterEvent::TokenLost { .. } => "token_lost",
        ClusterEvent::MembersLeft { .. } => "membership",
        ClusterEvent::NodeLost { .. } => "node_lost",
        ClusterEvent::ShuttingDown { .. } => "shutdown",
        ClusterEvent::NodeRejoined { .. } => "node_joined",
        ClusterEvent::MonitorFailed { .. } => "monitor_failed",
        ClusterEvent::QuorumChanged { .. } => "quorum",
        ClusterEvent::DcLost { .. } | ClusterEvent::DcElected { .. } => "election",
        ClusterEvent::CibChanged { .. } => "change",
        ClusterEvent::FencingReason { .. } | ClusterEvent::ActionScheduled { .. } => "decision",
        ClusterEvent::FencingRequested { .. } => "fencing",
        ClusterEvent::FencingResult { .. } => "fencing_result",
        ClusterEvent::ActionInitiated { .. } => "action",
        ClusterEvent::ActionResult { .. } => "action_result",
        ClusterEvent::Idle => "idle",
    }
}

impl Timeline {
    fn lines(&self, is_range: bool) -> Vec<String> {
        let seconds = |ms: u64| format!("{}.{:03} s", ms / 1000, ms % 1000);
        let width =
            self.events.iter().map(|event| event.node.len()).fold("Log of".len(), usize::max);
        let outcome = match self.unfinished {
            true => "has not finished".to_owned(),
            false => format!("took {}", seconds(self.duration_ms)),
        };
        let headline = |cause| format!("The last failover {outcome}. Cause: {cause}.");
        let mut lines = Vec::from_iter(self.cause.iter().map(headline));
        lines.push(match (self.events.is_empty(), is_range) {
            (true, true) => "The logs have no events in this range.".into(),
            (true, false) => {
                "The available logs show no failover. --since shows all events.".into()
            }
            (false, _) => format!("{:23}  {:>10}  {:width$}  Event", "Time", "Elapsed", "Log of"),
        });
        for Event { time_ms, elapsed_ms, node, text, duration_ms, .. } in &self.events {
            let (time, elapsed) = (times::show(time_ms / 1000), seconds(*elapsed_ms));
            let took = duration_ms.map(|ms| format!(", took {}", seconds(ms))).unwrap_or_default();
            lines.push(format!(
                "{time}.{:03}  {elapsed:>10}  {node:width$}  {text}{took}",
                time_ms % 1000
            ));
        }
        lines
            .extend(self.warnings.iter().cloned().chain(peers::unanswered_lines(&self.unanswered)));
        lines
    }
}
