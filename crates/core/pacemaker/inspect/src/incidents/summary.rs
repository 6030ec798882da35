//! The result for one incident, and its description in a few sentences.

use serde::{Deserialize, Serialize};

use super::cause::Cause;
use super::draft::{Draft, FencingState};
use super::entry::{Entry, seconds, span_ms};
use super::losses;
use super::services::{Downtime, ServiceState, Services};
use super::steps::{self, Step};

/// How many services and failures a summary names.
const MAX_NAMED: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub cause: Cause,
    /// What the lost nodes themselves have recorded about the cause.
    pub details: Vec<String>,
    pub outcome: Outcome,
    /// Whether it involves a failure or a shutdown. Other incidents are planned interruptions.
    pub is_failover: bool,
    /// Whether a service was already down for another reason.
    pub has_earlier_outage: bool,
    /// The earliest time at which the cause can have occurred.
    pub began_ms: i64,
    /// When the cluster learned of the cause.
    pub noticed_ms: i64,
    /// The time from `began_ms` to the last result of an action or of fencing.
    pub duration_ms: u64,
    /// The services that have not recovered come first, and then the longest outages.
    pub services: Vec<Downtime>,
    pub fenced: Vec<String>,
    /// The nodes in `fenced` that no device has fenced, because an administrator confirmed them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirmed: Vec<String>,
    /// The nodes whose fencing is pending or has failed, each with the last error.
    pub unfenced: Vec<(String, Option<String>)>,
    /// What has failed during the recovery.
    pub failures: Vec<Cause>,
    #[serde(skip)]
    pub steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    NoOutage,
    /// Every service that was interrupted runs again.
    Recovered,
    /// The cluster is still reacting, or a node still has to be fenced.
    Pending,
    /// A service has not been recovered after a failure, and the cluster is no longer trying.
    Down,
    /// A service has been stopped without a failure, and has not been started again.
    Stopped,
    /// A service may be running on nodes that have not answered.
    Unknown,
}

impl Outcome {
    /// The name in JSON, which is also a label of the metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoOutage => "no_outage",
            Self::Recovered => "recovered",
            Self::Pending => "pending",
            Self::Down => "down",
            Self::Stopped => "stopped",
            Self::Unknown => "unknown",
        }
    }
}

impl Incident {
    pub(super) fn new(draft: Draft, entries: &[Entry], tracker: &Services, now_ms: i64) -> Self {
        let mut services: Vec<Downtime> = draft
            .outages
            .iter()
            .map(|(it, since_ms)| tracker.downtime(*it, *since_ms, now_ms))
            .collect();
        services.sort_by_key(|it| {
            (it.state == ServiceState::Recovered, std::cmp::Reverse(it.max_ms.unwrap_or(it.min_ms)))
        });
        let mut steps = steps::steps(draft.entries.iter().map(|index| &entries[*index]));
        steps::begin_at(&mut steps, draft.began_ms);
        let last = steps.iter().rfind(|step| step.kind.ends_with("_result")).or(steps.last());
        let (mut fenced, mut unfenced) = (Vec::new(), Vec::new());
        for (node, state) in draft.fencing.clone() {
            match state {
                FencingState::Done => fenced.push(node),
                FencingState::Pending => unfenced.push((node, None)),
                FencingState::Failed(error) | FencingState::GivenUp(error) => {
                    unfenced.push((node, Some(error)));
                }
                FencingState::Abandoned => {}
            }
        }
        let is_awaited = |it| matches!(it, &FencingState::Pending | &FencingState::Failed(_));
        let lost = if let Cause::NodeLost { nodes } = &draft.cause { &nodes[..] } else { &[] };
        let explain =
            |node: &String| losses::explain(entries, node, draft.began_ms, draft.noticed_ms);
        Self {
            details: lost.iter().flat_map(explain).collect(),
            outcome: match outcome(&draft, &services) {
                _ if draft.fencing.values().any(is_awaited) => Outcome::Pending,
                Outcome::NoOutage if tracker.is_blind(draft.began_ms, draft.noticed_ms + 1000) => {
                    Outcome::Unknown
                }
                outcome => outcome,
            },
            is_failover: !draft.cause.is_routine() || !draft.failures.is_empty(),
            has_earlier_outage: tracker.has_outage_at(draft.began_ms - 1),
            began_ms: draft.began_ms,
            noticed_ms: draft.noticed_ms,
            duration_ms: last.map_or(0, |step| span_ms(draft.began_ms, step.time_ms)),
            cause: draft.cause,
            failures: draft.failures,
            services,
            fenced,
            confirmed: draft.confirmed.into_iter().collect(),
            unfenced,
            steps,
        }
    }

    /// The cause, the outcome and the longest downtimes.
    pub fn summary(&self) -> String {
        let details = match &self.details[..] {
            [] => String::new(),
            details => format!(" ({})", details.join("; ")),
        };
        let mut sentences = vec![format!("Cause: {}{details}", self.cause)];
        sentences.extend(self.unfenced.iter().map(|(node, error)| match error {
            Some(error) => format!("Fencing of {node} has failed: {error}"),
            None => format!("Fencing of {node} is pending"),
        }));
        sentences.extend(self.failures.iter().take(MAX_NAMED).map(Cause::to_string));
        sentences.extend(self.fenced.iter().map(|node| match self.confirmed.contains(node) {
            true => format!("An administrator confirmed that {node} was down"),
            false => format!("{node} was fenced"),
        }));
        sentences.extend(self.services.iter().take(MAX_NAMED).map(|it| self.describe(it)));
        sentences.extend(match (self.services.len(), self.outcome) {
            (0, Outcome::Unknown) => Some("The records that show its effect are missing".into()),
            (0, _) if self.has_earlier_outage => Some("An earlier outage continued".into()),
            (0, Outcome::NoOutage) => Some("No outage was recorded".into()),
            (0..=MAX_NAMED, _) => None,
            (count, _) => Some(format!("In all, there were {count} outages")),
        });
        sentences.iter().map(|it| it.trim_end_matches('.')).collect::<Vec<_>>().join(". ") + "."
    }

    /// The outages that [`Incident::summary`] leaves out.
    pub fn further_services(&self) -> &[Downtime] {
        self.services.get(MAX_NAMED..).unwrap_or_default()
    }

    /// A sentence about one of [`Incident::services`].
    pub fn describe(&self, service: &Downtime) -> String {
        match (self.outcome, service.state) {
            (Outcome::Stopped, ServiceState::Down) => {
                format!("{} was stopped, and has not been started since", service.name())
            }
            _ => service.sentence(),
        }
    }

    /// The summary, after a sentence about `subject`, such as "The last failover".
    pub fn headline(&self, subject: &str) -> String {
        let verdict = match self.outcome {
            Outcome::NoOutage | Outcome::Recovered => {
                let bound = if self.began_ms < self.noticed_ms { " at most" } else { "" };
                format!("took {}{bound}", seconds(self.duration_ms))
            }
            Outcome::Pending => "has not finished".into(),
            Outcome::Down => "has left a service down".into(),
            Outcome::Stopped if !self.services.iter().any(Downtime::is_unresolved) => {
                "has ended with the removal of a service".into()
            }
            Outcome::Stopped => "has left a service stopped".into(),
            Outcome::Unknown => "has an unknown outcome".into(),
        };
        format!("{subject} {verdict}. {}", self.summary())
    }
}

fn outcome(draft: &Draft, services: &[Downtime]) -> Outcome {
    let has = |state| services.iter().any(|it| it.state == state);
    let is_down = has(ServiceState::Down) || has(ServiceState::NotRecovered);
    let is_planned = draft.failures.is_empty()
        && (draft.cause.is_routine() || matches!(draft.cause, Cause::Shutdown { .. }));
    let is_recovered = !is_down && !has(ServiceState::Unknown);
    if is_recovered && has(ServiceState::Removed) {
        Outcome::Stopped
    } else if is_recovered && !services.is_empty() {
        Outcome::Recovered
    } else if draft.is_open {
        Outcome::Pending
    } else if is_recovered {
        Outcome::NoOutage
    } else if !is_down {
        Outcome::Unknown
    } else if is_planned {
        Outcome::Stopped
    } else {
        Outcome::Down
    }
}

impl Downtime {
    /// Whether the service is still configured, and is not known to work again.
    pub fn is_unresolved(&self) -> bool {
        !matches!(self.state, ServiceState::Recovered | ServiceState::Removed)
    }

    pub fn name(&self) -> String {
        match self.promoted {
            true => format!("The promoted role of {}", self.resource),
            false => self.resource.clone(),
        }
    }

    /// The length of the outage, such as `0.300 s to 22.400 s`.
    pub fn length(&self) -> String {
        match self.max_ms {
            Some(max_ms) if self.min_ms == 0 => format!("up to {}", seconds(max_ms)),
            Some(max_ms) => format!("{} to {}", seconds(self.min_ms), seconds(max_ms)),
            None => format!("at least {}, plus an unknown detection time", seconds(self.min_ms)),
        }
    }

    pub fn sentence(&self) -> String {
        let (name, length, from) = (self.name(), self.length(), &self.from);
        match (self.state, &self.to) {
            (_, Some(to)) if self.is_continued => {
                format!(
                    "{name} was already down, and stayed down for {length} until it was recovered on {to}"
                )
            }
            (_, Some(to)) if !self.is_confirmed && to != from => {
                format!("{name} may have been down for {length}, until it was running on {to}")
            }
            (_, Some(to)) if !self.is_confirmed => {
                format!("{name} stayed on {to}, where it may have been unavailable for {length}")
            }
            (_, Some(to)) => format!("{name} was down for {length}, and was recovered on {to}"),
            (ServiceState::Removed, _) => {
                format!("{name} was down for {length}, until it was removed from the configuration")
            }
            (ServiceState::Down, _) if self.is_continued => {
                format!("{name} was already down, and has stayed down for {length} since")
            }
            (ServiceState::Down, _) => format!("{name} is still down, so far for {length}"),
            (ServiceState::Unknown, _) => {
                format!("{name} was last seen on {from}, and its present state is unknown")
            }
            _ => format!("{name} has not been recovered, so far for {length}"),
        }
    }
}
