//! `systole timeline`

use std::collections::BTreeMap;
use std::time::Duration;

use inspect::incidents::{self, Entry, Fact, Incident, Step};
use serde::Serialize;

use super::logs::LoggedEvents;
use super::questions::Question;
use super::{InspectError, output, peers, times};
use crate::arguments::Args;

/// Only a larger clock offset is corrected. A smaller one may not have applied at the time of the
/// events.
const CORRECTED_FROM_MS: i64 = 100;
/// How many other incidents follow the last failover.
const MAX_OTHERS: usize = 5;

/// The entries of all nodes that have answered.
pub(crate) struct ClusterEntries {
    pub(crate) entries: Vec<Entry>,
    pub(crate) warnings: Vec<String>,
    pub(crate) unanswered: BTreeMap<String, String>,
}

#[derive(Debug, Default, Serialize)]
struct Timeline {
    /// The event that began the last failover. `None` if a time range or a list was requested.
    cause: Option<String>,
    /// The time from the first event to the last result.
    duration_ms: u64,
    unfinished: bool,
    /// The last failover.
    incident: Option<Described>,
    /// The incidents of the list or the range, or those that are later than the last failover or
    /// have left a service down.
    incidents: Vec<Described>,
    events: Vec<Step>,
    warnings: Vec<String>,
    unanswered: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Described {
    summary: String,
    #[serde(flatten)]
    incident: Incident,
}

impl From<Incident> for Described {
    fn from(incident: Incident) -> Self {
        Self { summary: incident.summary(), incident }
    }
}

pub(crate) fn run(args: &Args) -> Result<(), InspectError> {
    let ClusterEntries { entries, warnings, unanswered } =
        collect(args.since, args.until, args.timeout)?;
    let now_ms = args.until.map_or(i64::MAX, |until| until * 1000 + 999).min(times::now_ms());
    let since_ms = args.since.map_or(i64::MIN, |since| since * 1000);
    let mut all = incidents::incidents(entries.clone(), now_ms, !unanswered.is_empty());
    all.retain(|it| it.began_ms.saturating_add_unsigned(it.duration_ms) >= since_ms);
    let mut timeline = Timeline { warnings, unanswered, ..Timeline::default() };
    if args.since.is_some() && !args.list {
        timeline.events = incidents::all_steps(entries, since_ms);
        let last = timeline.events.iter().rfind(|step| step.kind.ends_with("_result"));
        timeline.duration_ms = last.or(timeline.events.last()).map_or(0, |step| step.elapsed_ms);
    } else if let Some(index) = incidents::last_failover(&all).filter(|_| !args.list) {
        let later = all.split_off(index + 1);
        let mut incident = all.remove(index);
        // An earlier failover still matters while one of its services has not been recovered.
        all.retain(|it| {
            it.is_failover && it.services.iter().any(incidents::Downtime::is_unresolved)
        });
        all.extend(later);
        timeline.cause = Some(incident.cause.to_string());
        timeline.duration_ms = incident.duration_ms;
        timeline.unfinished = incident.outcome == incidents::Outcome::Pending;
        timeline.events = std::mem::take(&mut incident.steps);
        timeline.incident = Some(incident.into());
    }
    timeline.incidents = all.into_iter().map(Described::from).collect();
    output::print(args.json, &timeline, |timeline| timeline.lines(args))
}

/// Asks all nodes for their journals, or for their logs if they have none.
pub(crate) fn collect(
    since: Option<i64>,
    until: Option<i64>,
    timeout: Option<Duration>,
) -> Result<ClusterEntries, InspectError> {
    let question = Question::Events { since, until, journal: true };
    let replies = peers::ask::<LoggedEvents>(&question, timeout)?;
    let (mut entries, mut warnings, unanswered) = (Vec::new(), Vec::new(), replies.unanswered());
    for (node, (found, clock)) in replies.answers {
        let ahead_ms = if clock.exceeds(CORRECTED_FROM_MS) { clock.ahead_ms } else { 0 };
        warnings.extend((ahead_ms != 0).then(|| {
            format!("The clock of {node} differs by {ahead_ms:+} ms; its times are corrected.")
        }));
        warnings.extend(found.gaps.iter().map(|gap| format!("On {node}, {gap}.")));
        // The analysis subtracts times, so an absurd one from a peer must not overflow.
        let corrected = |time_ms: i64| time_ms.saturating_sub(ahead_ms).clamp(0, 1 << 52);
        for (time_ms, event) in found.events {
            entries.extend(incidents::from_log(corrected(time_ms), &node, event));
        }
        let node = recorded_name(&found.records).unwrap_or(node);
        entries.extend(found.unrecorded.into_iter().map(|(from_ms, until_ms)| Entry {
            time_ms: corrected(from_ms),
            node: node.clone(),
            fact: Fact::Unrecorded { until_ms: corrected(until_ms) },
        }));
        entries.extend(found.records.into_iter().map(|record| Entry {
            time_ms: corrected(record.time_ms),
            node: node.clone(),
            fact: Fact::Event(record.event),
        }));
    }
    Ok(ClusterEntries { entries, warnings, unanswered })
}

/// A node's name in the cluster, according to its own journal. Without Corosync or a `name` in the
/// nodelist, an answer has only a host name or an address.
fn recorded_name(records: &[event_journal::Record]) -> Option<String> {
    records.iter().rev().find_map(|record| match &record.event {
        event_journal::Event::Named { node } => Some(node.clone()),
        _ => None,
    })
}

impl Timeline {
    fn lines(&self, args: &Args) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(Described { incident, .. }) = &self.incident {
            let subject = if incident.is_failover { "failover" } else { "interruption" };
            lines.push(incident.headline(&format!("The last {subject}")));
            let further = incident.further_services().iter();
            lines.extend(further.map(|service| format!("  {}.", incident.describe(service))));
            lines.extend(self.event_table());
            let others = &self.incidents[self.incidents.len().saturating_sub(MAX_OTHERS)..];
            lines
                .extend((!others.is_empty()).then(|| "Unresolved and later incidents:".to_owned()));
            lines.extend(others.iter().map(Described::line));
        } else if args.list {
            lines.extend(self.incidents.iter().map(Described::line));
            lines
                .extend(lines.is_empty().then(|| "The available records show no incident.".into()));
        } else if args.since.is_none() {
            lines.push("The available records show no failover. --since shows all events.".into());
        } else if self.events.is_empty() {
            lines.push("The available records have no events in this range.".into());
        } else {
            lines.extend(self.event_table());
        }
        lines.extend(self.warnings.iter().cloned());
        lines.extend(peers::unanswered_lines(&self.unanswered));
        lines
    }

    fn event_table(&self) -> Vec<String> {
        let seconds = |ms: u64| format!("{}.{:03} s", ms / 1000, ms % 1000);
        let width =
            self.events.iter().map(|step| step.node.len()).fold("Seen by".len(), usize::max);
        let mut lines =
            vec![format!("{:23}  {:>10}  {:width$}  Event", "Time", "Elapsed", "Seen by")];
        for Step { time_ms, elapsed_ms, node, text, duration_ms, output, .. } in &self.events {
            let (time, elapsed) = (times::show(time_ms / 1000), seconds(*elapsed_ms));
            let took = duration_ms.map(|ms| format!(", took {}", seconds(ms))).unwrap_or_default();
            let start =
                format!("{time}.{:03}  {elapsed:>10}  {node:width$}", time_ms.rem_euclid(1000));
            lines.push(format!("{start}  {text}{took}"));
            lines.extend(output.iter().map(|line| format!("{start}    | {line}")));
        }
        lines
    }
}

impl Described {
    fn line(&self) -> String {
        let (began, outcome) = (times::show(self.incident.began_ms / 1000), self.incident.outcome);
        format!("{began}  {:9}  {}", outcome.name().replace('_', " "), self.summary)
    }
}
