//! Compares the reported causes, outcomes and downtimes with the [`History`].

use event_journal::Event;
use inspect::incidents::{self, Cause, Downtime, Entry, Incident, Outcome, ServiceState};
use sansio::observe::Node;

use super::history::{Fact, History, Period, millis};
use crate::World;
use crate::stacks::whole::generated::truth::{NodeTruth, Truth};

/// The counters of the headlines that do and do not name a fault that a step has injected.
pub(in super::super) const NAMED: &str = "headline: names the injected fault";
const UNNAMED: &str = "headline: names something else";

/// A record follows its event by the time that local messages take.
const TOLERANCE_MS: i64 = 20;
/// If a node is down, its actions are known only from the CIB, which may be a token rotation late.
const COPY_TOLERANCE_MS: i64 = 1000;
/// The longest time from a fault to the event that shows it: a monitor's interval and timeout.
const DELAY_MS: i64 = 45_000;

struct Oracle<'a> {
    history: &'a History,
    truth: &'a Truth,
    now: i64,
}

/// Asks the DC of a settled cluster for its timeline. The members of its ring answer. With
/// `is_final`, this also counts the headlines and requires that no outage is missing.
pub(in super::super) fn check(
    history: &History,
    truth: &Truth,
    world: &mut World,
    dc: Node,
    is_final: bool,
) -> Result<(), String> {
    let answers = world.journal.iter().filter(|(_, node, _)| truth.nodes[&dc].ring.contains(node));
    let entries = answers.map(|(at, node, json)| Entry {
        time_ms: millis(*at),
        node: node.to_string(),
        fact: incidents::Fact::Event(Event::from_json(json).expect("a daemon has encoded it")),
    });
    let oracle = Oracle { history, truth, now: millis(world.now()) };
    let reported = incidents::incidents(
        entries.collect(),
        oracle.now,
        truth.nodes[&dc].ring.len() < truth.nodes.len(),
    );
    let report = |problem: String| {
        let lines = reported.iter().map(|it| format!("\n  {} {}", it.began_ms, it.headline("It")));
        format!("{problem}. {dc} reports:{}", lines.collect::<String>())
    };
    for incident in &reported {
        oracle.check(incident).map_err(|it| report(format!("at {}, {it}", incident.began_ms)))?;
        if is_final {
            world.counters.count(oracle.classify(incident));
        }
    }
    let services = || reported.iter().flat_map(|it| &it.services);
    for part in services().filter(|it| it.is_continued) {
        let id = |it: &Downtime| (it.resource.clone(), it.promoted, it.ended_ms);
        if !services().any(|whole| !whole.is_continued && id(whole) == id(part)) {
            return Err(report(format!("no incident has the whole outage: {}", part.sentence())));
        }
    }
    oracle.missing_outage(&reported).filter(|_| is_final).map(report).map_or(Ok(()), Err)
}

impl Oracle<'_> {
    fn check(&self, incident: &Incident) -> Result<(), String> {
        let mut causes = incident.failures.iter().chain([&incident.cause]);
        if let Some(cause) = causes.find(|cause| !self.is_true(cause, incident)) {
            return Err(format!("it is false that \"{cause}\""));
        }
        if let Some(node) = incident.fenced.iter().find(|node| !self.was_absent(node, incident)) {
            return Err(format!("{node} was not fenced"));
        }
        if incident.outcome == Outcome::Pending
            && incident.unfenced.is_empty()
            && !self.is_recent(incident)
        {
            return Err("nothing is pending".into());
        }
        incident.services.iter().try_for_each(|service| {
            self.check_service(service).map_err(|it| format!("{it}: {}", service.sentence()))
        })
    }

    /// An incident to which the DC has not reacted stays pending for five seconds.
    fn is_recent(&self, incident: &Incident) -> bool {
        self.now - end_of(incident) <= 5000
    }

    fn node(&self, name: &str) -> Node {
        self.truth.node_named(name).unwrap_or(Node(0))
    }

    fn has(&self, fact: &Fact, from: i64, to: i64) -> bool {
        self.history.facts.iter().any(|(at, it)| it == fact && (from..=to).contains(at))
    }

    fn was_absent(&self, name: &str, incident: &Incident) -> bool {
        let mut periods = self.history.absences.get(&self.node(name)).into_iter().flatten();
        periods.any(|it| it.overlap(incident.began_ms, end_of(incident)).is_some())
    }

    fn is_true(&self, cause: &Cause, incident: &Incident) -> bool {
        let (from, to) = (incident.began_ms - DELAY_MS, end_of(incident) + TOLERANCE_MS);
        let has = |fact| self.has(&fact, from, to);
        let was_absent = |node: &String| self.was_absent(node, incident);
        match cause {
            Cause::NodeLost { nodes } => nodes.iter().all(was_absent),
            Cause::Isolated { node, others } | Cause::Split { node, others } => {
                was_absent(node) || others.iter().all(was_absent)
            }
            Cause::NodeRebooted { node } => was_absent(node),
            Cause::Shutdown { node } => has(Fact::Shutdown(self.node(node))),
            Cause::DaemonFailed { node, .. } => has(Fact::DaemonExited(self.node(node))),
            Cause::ActionFailed { resource, node, .. } => {
                // An action also fails if its executor exits or its node does not answer.
                has(Fact::AgentFailed(resource.clone(), self.node(node)))
                    || has(Fact::DaemonExited(self.node(node)))
                    || was_absent(node)
            }
            Cause::Fencing { node, .. } => {
                has(Fact::ManualFencing(self.node(node))) || was_absent(node)
            }
            Cause::ConfigChanged { .. } => has(Fact::Edit),
            Cause::NodeJoined { node } => {
                has(Fact::DaemonStarted(self.node(node))) || has(Fact::Repair)
            }
            // The cases have no rules and no failure timeouts.
            Cause::Recheck => false,
            Cause::StatusChanged { .. } | Cause::Unknown => true,
        }
    }

    fn classify(&self, incident: &Incident) -> &'static str {
        let is_step = |fact: &Fact| {
            !matches!(fact, Fact::AgentFailed(..) | Fact::DaemonExited(_) | Fact::DaemonStarted(_))
        };
        let first_step = self.history.facts.iter().find(|(_, fact)| is_step(fact));
        if first_step.is_none_or(|(at, _)| end_of(incident) < *at) {
            // Without stickiness, resources move while the cluster is still starting.
            "headline: precedes the first fault"
        } else if self.names_injected_fault(incident) {
            NAMED
        } else {
            UNNAMED
        }
    }

    fn names_injected_fault(&self, incident: &Incident) -> bool {
        let has = |fact| self.has(&fact, incident.began_ms - DELAY_MS, end_of(incident));
        let is_hit = |name: &String| {
            let node = self.node(name);
            has(Fact::NodeFault(node))
                || has(Fact::DaemonKilled(node))
                || has(Fact::ManualFencing(node))
        };
        match &incident.cause {
            Cause::NodeLost { nodes } => nodes.iter().any(is_hit),
            Cause::Isolated { node, others } | Cause::Split { node, others } => {
                is_hit(node) || others.iter().any(is_hit)
            }
            Cause::NodeRebooted { node }
            | Cause::DaemonFailed { node, .. }
            | Cause::Fencing { node, .. } => is_hit(node),
            Cause::Shutdown { node } => has(Fact::Shutdown(self.node(node))),
            Cause::ActionFailed { resource, .. } => has(Fact::ServiceFault(resource.clone())),
            Cause::ConfigChanged { .. } => has(Fact::Edit),
            // A repair or a reboot brings a node back, and resources move to it.
            Cause::NodeJoined { node } => {
                has(Fact::Repair) || has(Fact::DaemonStarted(self.node(node)))
            }
            Cause::StatusChanged { description } => {
                description.starts_with("History") && has(Fact::Repair)
            }
            Cause::Recheck | Cause::Unknown => false,
        }
    }

    /// Whether an instance had failed at this time, and no monitor ever reported that. No record can
    /// show such a failure.
    fn has_unnoticed_failure(&self, resource: &str, at: i64) -> bool {
        let mut periods = self.history.unnoticed.get(resource).into_iter().flatten();
        periods.any(|period| {
            let is_reported = self.history.facts.iter().any(|(time, fact)| {
                *time == period.to && matches!(fact, Fact::AgentFailed(id, _) if id == resource)
            });
            period.overlap(at, at).is_some() && !is_reported
        })
    }

    fn check_service(&self, service: &Downtime) -> Result<(), String> {
        let all = self.history.outages.get(&(service.resource.clone(), service.promoted));
        let all = all.ok_or("the service does not exist")?;
        let from = service.began_ms;
        let to = service.ended_ms.unwrap_or(self.now);
        let down_ms: i64 = all.iter().filter_map(|it| it.overlap(from, to)).sum();
        let is_node_down = self.truth.nodes.values().any(|it| it.booted_at != Some(0))
            || self.truth.isolated.is_some();
        let tolerance = if is_node_down { COPY_TOLERANCE_MS } else { TOLERANCE_MS };
        if down_ms + tolerance < service.min_ms.cast_signed() {
            return Err(format!("the service was down for only {down_ms} ms"));
        }
        let is_known =
            |it: &&Period| it.from > 0 && !self.has_unnoticed_failure(&service.resource, it.from);
        let covers = |it: &Period, at: i64| it.from < at - tolerance && it.to > at;
        let is_recovered = service.state == ServiceState::Recovered;
        for period in all.iter().filter(is_known) {
            if service.max_ms.is_some() && !service.is_continued && covers(period, from) {
                return Err(format!("the service was down from {}, not {from}", period.from));
            }
            if is_recovered && covers(period, to) && period.to > to + tolerance {
                return Err(format!("the service was down until {}, not {to}", period.to));
            }
        }
        let is_down = all.last().is_some_and(|it| it.to == i64::MAX);
        let is_all_present =
            self.truth.nodes.values().all(NodeTruth::is_up) && self.truth.isolated.is_none();
        let must_be_down = service.state == ServiceState::Down || !is_recovered && is_all_present;
        if must_be_down && !is_down {
            return Err("the service is running".into());
        }
        Ok(())
    }

    fn missing_outage(&self, reported: &[Incident]) -> Option<String> {
        self.history.outages.iter().find_map(|((resource, is_promoted), periods)| {
            let services = reported.iter().flat_map(|it| &it.services);
            let services =
                services.filter(|it| it.resource == *resource && it.promoted == *is_promoted);
            let is_reported = |period: &Period| {
                let to = |it: &Downtime| it.ended_ms.unwrap_or(i64::MAX);
                services.clone().any(|it| period.overlap(it.began_ms, to(it)).is_some())
            };
            let missing = periods.iter().find(|it| {
                it.from > 0 && !self.has_unnoticed_failure(resource, it.from) && !is_reported(it)
            })?;
            Some(format!(
                "the outage of {resource} from {} to {} is missing",
                missing.from, missing.to
            ))
        })
    }
}

fn end_of(incident: &Incident) -> i64 {
    let last = incident.steps.last().map_or(incident.began_ms, |step| step.time_ms);
    last.max(incident.began_ms)
}
