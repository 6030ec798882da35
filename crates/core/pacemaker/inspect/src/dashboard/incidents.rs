//! The incidents of `systole timeline`, as far as the user may see them.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::key::clone_strip;
use serde::{Deserialize, Serialize};

use crate::dashboard::exposition::seconds;
use crate::dashboard::{Dashboard, Metrics, Overview};
use crate::incidents::{Cause, Incident, last_failover};

/// The result of one query to all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncidentSample {
    /// When the nodes were asked, in milliseconds since the epoch.
    pub time_ms: i64,
    /// Oldest first.
    pub incidents: Vec<Incident>,
    /// Whether a node has not answered, or its journal has gaps.
    pub is_incomplete: bool,
}

impl Dashboard {
    /// The latest incidents. There are none while the CIB cannot be read, because it shows what the
    /// user may see.
    pub fn incidents(&self, now_ms: u64) -> Option<IncidentSample> {
        let (cluster, mut sample) = (self.cib.current(now_ms).ok()?, self.incidents.clone()?);
        if cluster.restricted {
            let visible = visible_names(cluster);
            sample.incidents.retain_mut(|incident| restrict(incident, &visible));
        }
        Some(sample)
    }
}

fn visible_names(cluster: &Overview) -> BTreeSet<&str> {
    let nodes = cluster.nodes.iter().map(|node| node.name.as_str());
    nodes.chain(cluster.resources.iter().map(|row| clone_strip(&row.id))).collect()
}

/// Removes what an ACL may hide. Returns false if the cause itself is hidden.
fn restrict(incident: &mut Incident, visible: &BTreeSet<&str>) -> bool {
    let shows = |name: &String| visible.contains(name.as_str());
    let shows_cause = |cause: &Cause| match cause {
        Cause::NodeLost { nodes } => nodes.iter().all(shows),
        Cause::Isolated { node, others } | Cause::Split { node, others } => {
            shows(node) && others.iter().all(shows)
        }
        Cause::ActionFailed { resource, node, .. } => shows(resource) && shows(node),
        Cause::NodeRebooted { node }
        | Cause::Shutdown { node }
        | Cause::DaemonFailed { node, .. }
        | Cause::Fencing { node, .. }
        | Cause::NodeJoined { node } => shows(node),
        Cause::ConfigChanged { .. } | Cause::StatusChanged { .. } => true,
        Cause::Recheck | Cause::Unknown => true,
    };
    let had_services = !incident.services.is_empty();
    incident
        .services
        .retain(|it| shows(&it.resource) && shows(&it.from) && it.to.iter().all(shows));
    incident.failures.retain(shows_cause);
    incident.fenced.retain(shows);
    incident.unfenced.retain(|(node, _)| shows(node));
    // These texts can name any element of the CIB.
    incident.details.clear();
    incident
        .unfenced
        .iter_mut()
        .for_each(|(_, error)| *error = error.as_ref().map(|_| "error".into()));
    match &mut incident.cause {
        Cause::ConfigChanged { description } => *description = "Configuration change".into(),
        Cause::StatusChanged { description } => *description = "Status change".into(),
        Cause::Fencing { reason, .. } => *reason = "requested".into(),
        _ => {}
    }
    let has_lost_subject =
        had_services && incident.services.is_empty() && incident.cause.is_routine();
    shows_cause(&incident.cause) && !has_lost_subject
}

pub(super) fn add_metrics(out: &mut Metrics, sample: &IncidentSample) {
    let mut counts: BTreeMap<[&str; 2], u32> = BTreeMap::new();
    for incident in &sample.incidents {
        *counts.entry([incident.cause.kind(), incident.outcome.name()]).or_default() += 1;
    }
    let family = out.gauge("incidents", "The latest incidents in the event journals.");
    for ([cause, outcome], count) in counts {
        family.set(&[("cause", cause), ("outcome", outcome)], count);
    }
    let Some(last) = last_failover(&sample.incidents).map(|index| &sample.incidents[index]) else {
        return;
    };
    let labels = [("cause", last.cause.kind()), ("outcome", last.outcome.name())];
    out.gauge("last_incident_timestamp_seconds", "When the last failover began.")
        .set(&labels, last.began_ms as f64 / 1000.0);
    out.gauge("last_incident_duration_seconds", "How long it took, including detection.")
        .set(&labels, seconds(last.duration_ms));
    let mut totals: BTreeMap<[&str; 3], Option<u64>> = BTreeMap::new();
    for service in &last.services {
        let role = if service.promoted { "Promoted" } else { "Started" };
        for (bound, ms) in [("min", Some(service.min_ms)), ("max", service.max_ms)] {
            let total = totals.entry([&service.resource, role, bound]).or_insert(Some(0));
            *total = total.zip(ms).map(|(total, ms)| total + ms);
        }
    }
    let family = out.gauge("last_incident_downtime_seconds", "The bounds of a service's downtime.");
    for ([resource, role, bound], total) in totals {
        let labels = [("resource", resource), ("role", role), ("bound", bound)];
        total.into_iter().for_each(|ms| family.set(&labels, seconds(ms)));
    }
}
