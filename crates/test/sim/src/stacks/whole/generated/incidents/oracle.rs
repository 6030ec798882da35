//! Compares the reported incidents with the [`History`].

use event_journal::Event;
use inspect::incidents::{self, Downtime, Entry, Incident, Outcome, ServiceState};
use sansio::observe::Node;

use super::causes::{Episode, TOLERANCE_MS, end_of};
use super::history::{History, Period, millis};
use crate::World;
use crate::stacks::whole::generated::truth::{NodeTruth, Truth};

/// If a node is down, its actions are known only from the CIB, which may be a token rotation late.
const COPY_TOLERANCE_MS: i64 = 1000;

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
        truth.nodes[&dc].ring.len() < truth.config().cluster_nodes().count(),
    );
    let report = |problem: String| {
        let lines = reported.iter().map(|it| format!("\n  {} {}", it.began_ms, it.headline("It")));
        format!("{problem}. {dc} reports:{}", lines.collect::<String>())
    };
    for incident in &reported {
        oracle.check(incident).map_err(|it| report(format!("at {}, {it}", incident.began_ms)))?;
        if is_final {
            world.counters.count(Episode::of(incident, history, truth).classify());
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
        Episode::of(incident, self.history, self.truth).check()?;
        if incident.outcome == Outcome::Pending
            && incident.unfenced.is_empty()
            && !self.is_recent(incident)
        {
            return Err("nothing is pending".into());
        }
        let is_pending = incident.unfenced.iter().any(|(_, error)| error.is_none());
        if is_pending && self.is_all_present() {
            return Err("no fencing is pending".into());
        }
        // The history has no truth about connections.
        let is_service = |it: &&Downtime| self.truth.node_named(&it.resource).is_none();
        incident.services.iter().filter(is_service).try_for_each(|service| {
            self.check_service(service).map_err(|it| format!("{it}: {}", service.sentence()))
        })
    }

    fn is_all_present(&self) -> bool {
        self.truth.nodes.values().all(NodeTruth::is_up) && self.truth.isolated.is_none()
    }

    /// An incident to which the DC has not reacted stays pending for five seconds.
    fn is_recent(&self, incident: &Incident) -> bool {
        self.now - end_of(incident) <= 5000
    }

    fn check_service(&self, service: &Downtime) -> Result<(), String> {
        let all = self.history.outages.get(&(service.resource.clone(), service.promoted));
        let all = all.ok_or("the service does not exist")?;
        let from = service.began_ms;
        let to = service.ended_ms.unwrap_or(self.now);
        let down_ms: i64 = all.iter().filter_map(|it| it.overlap(from, to)).sum();
        // A node's last records are missing if it has lost power, or does not answer now.
        let mut absences = self.history.absences.values().flatten();
        let is_node_down = absences.any(|it| {
            it.to == i64::MAX || it.from > 0 && it.overlap(from, to + COPY_TOLERANCE_MS).is_some()
        });
        let tolerance = if is_node_down { COPY_TOLERANCE_MS } else { TOLERANCE_MS };
        if down_ms + tolerance < service.min_ms.cast_signed() {
            return Err(format!("the service was down for only {down_ms} ms"));
        }
        let is_known = |it: &&Period| {
            it.from > 0 && !self.history.has_unnoticed_failure(&service.resource, it.from)
        };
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
        let must_be_down =
            service.state == ServiceState::Down || !is_recovered && self.is_all_present();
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
                it.from > 0
                    && !self.history.has_unnoticed_failure(resource, it.from)
                    && !is_reported(it)
            })?;
            Some(format!(
                "the outage of {resource} from {} to {} is missing",
                missing.from, missing.to
            ))
        })
    }
}
