//! Compares the cause of an incident with the faults of its episode, which is the time between two
//! settled states.

use inspect::incidents::{Cause, Incident};
use sansio::observe::Node;

use super::history::{Fact, History};
use crate::stacks::whole::generated::config::NodeKind;
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::remotes::is_remote;

/// The counter of the headlines that name a fault that a step has injected.
pub(in super::super) const NAMED: &str = "headline: names the injected fault";
const UNNAMED: &str = "headline: names something else";

/// A record follows its event by the time that local messages take.
pub(super) const TOLERANCE_MS: i64 = 20;

pub(super) struct Episode<'a> {
    history: &'a History,
    truth: &'a Truth,
    incident: &'a Incident,
    /// What has happened from the beginning of the episode to the incident's last event.
    facts: Vec<&'a (i64, Fact)>,
}

impl<'a> Episode<'a> {
    pub(super) fn of(incident: &'a Incident, history: &'a History, truth: &'a Truth) -> Self {
        let period = history.episode_start(incident.noticed_ms)..=end_of(incident) + TOLERANCE_MS;
        let facts = history.facts.iter().filter(|(at, _)| period.contains(at)).collect();
        Self { history, truth, incident, facts }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let incident = self.incident;
        let mut causes = incident.failures.iter().chain([&incident.cause]);
        if let Some(cause) = causes.find(|cause| !self.is_true(cause)) {
            return Err(format!("it is false that \"{cause}\""));
        }
        if let Some(node) = incident.fenced.iter().find(|node| !self.was_absent(node)) {
            return Err(format!("{node} was not fenced"));
        }
        let is_explained = |fault: &Fact| match self.names(&incident.cause, fault) {
            true => Ok(()),
            false => Err(format!("the cause was {fault:?}, not \"{}\"", incident.cause)),
        };
        match self.faults()[..] {
            _ if self.is_unexplained_reboot() => Ok(()),
            [(_, sole)] if !self.is_return() => is_explained(sole),
            // A later fault may hit a service that an earlier one has left failing.
            [(at, first), ..] if self.has_outage_from(*at) => is_explained(first),
            _ => Ok(()),
        }
    }

    /// The counter for the incident's headline.
    pub(super) fn classify(&self) -> &'static str {
        if self.faults().iter().any(|(_, fault)| self.names(&self.incident.cause, fault)) {
            NAMED
        } else if !self.has(&Fact::Settled) {
            // Without stickiness, resources move while the cluster is still starting.
            "headline: is about the cold start"
        } else if self.is_return() {
            "headline: names the return of a node"
        } else {
            UNNAMED
        }
    }

    /// The faults that were injected before the cluster settled again.
    fn faults(&self) -> Vec<&'a (i64, Fact)> {
        let rest = self.facts.iter().copied().skip_while(|(_, fact)| *fact == Fact::Settled);
        rest.take_while(|(_, it)| *it != Fact::Settled).filter(|(_, it)| it.is_fault()).collect()
    }

    /// Whether the incident reports the beginning of an outage that began at exactly this time.
    fn has_outage_from(&self, time_ms: i64) -> bool {
        self.incident.services.iter().filter(|it| !it.is_continued).any(|service| {
            let periods = self.history.outages.get(&(service.resource.clone(), service.promoted));
            periods.into_iter().flatten().any(|it| it.from == time_ms)
                && (service.began_ms..service.ended_ms.unwrap_or(i64::MAX)).contains(&time_ms)
                && !self.history.has_unnoticed_failure(&service.resource, time_ms)
        })
    }

    /// A node that is fenced within a second of a split may have no record of that split, or of
    /// its own request to fence the other side. The reboot of a remote node fails its connection.
    fn is_unexplained_reboot(&self) -> bool {
        let is_reboot = match &self.incident.cause {
            Cause::ActionFailed { resource, .. } => self.was_absent(resource),
            cause => matches!(cause, Cause::NodeRebooted { .. }),
        };
        is_reboot && self.facts.iter().any(|(_, fact)| matches!(fact, Fact::RecordsLost(_)))
    }

    fn is_return(&self) -> bool {
        matches!(self.incident.cause, Cause::NodeJoined { .. })
    }

    fn names(&self, cause: &Cause, fault: &Fact) -> bool {
        let is = |name: &String, node: &Node| self.node(name) == *node;
        match (cause, fault) {
            (
                Cause::NodeLost { nodes },
                Fact::NodeFault(node) | Fact::DaemonKilled(node) | Fact::ManualFencing(node),
            ) => nodes.iter().any(|name| is(name, node)) || self.is_other_of_pair(fault),
            (
                Cause::Isolated { node, others } | Cause::Split { node, others },
                Fact::NodeFault(hit) | Fact::DaemonKilled(hit),
            ) => others.iter().chain([node]).any(|name| is(name, hit)),
            (Cause::NodeRebooted { node }, Fact::NodeFault(hit) | Fact::ManualFencing(hit))
            | (Cause::DaemonFailed { node, .. }, Fact::DaemonKilled(hit))
            | (Cause::Fencing { node, .. }, Fact::ManualFencing(hit))
            | (Cause::Shutdown { node }, Fact::Shutdown(hit)) => is(node, hit),
            (Cause::ActionFailed { resource, .. }, Fact::ServiceFault(hit)) => {
                resource == hit
                    || self.remote_of(resource).is_some_and(|it| Some(it) == self.remote_of(hit))
            }
            // Only a failed monitor shows the fault of a remote node.
            (
                Cause::ActionFailed { resource, node, .. },
                Fact::NodeFault(hit) | Fact::DaemonKilled(hit),
            ) => self.remote_of(resource) == Some(*hit) || is_remote(*hit) && is(node, hit),
            (Cause::ConfigChanged { .. }, Fact::Edit) => true,
            _ => false,
        }
    }

    /// In a cluster of two nodes, cutting off one node cuts off the other too.
    fn is_other_of_pair(&self, fault: &Fact) -> bool {
        self.truth.config().cluster_nodes().count() == 2
            && matches!(fault, Fact::NodeFault(_))
            && self.has(&Fact::Cut)
    }

    fn is_true(&self, cause: &Cause) -> bool {
        let has = |fact| self.has(&fact);
        let was_absent = |node: &String| self.was_absent(node);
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
                    || self.truth.node_named(resource).is_some() && was_absent(resource)
            }
            Cause::Fencing { node, .. } => {
                has(Fact::ManualFencing(self.node(node))) || was_absent(node)
            }
            Cause::ConfigChanged { .. } => has(Fact::Edit),
            Cause::NodeJoined { node } => {
                has(Fact::DaemonStarted(self.node(node))) || was_absent(node)
            }
            Cause::StatusChanged { description } if description.starts_with("History") => {
                has(Fact::Repair)
            }
            Cause::StatusChanged { description } => self.facts.iter().any(|(_, fact)| {
                matches!(fact, Fact::AttributeSet(node, name)
                    if description.ends_with(&format!("{name} on {node}")))
            }),
            // The cases have no rules and no failure timeouts.
            Cause::Recheck => false,
            Cause::Unknown => true,
        }
    }

    /// The remote or guest node whose connection or container a resource is.
    fn remote_of(&self, resource: &str) -> Option<Node> {
        let mut nodes = self.truth.config().nodes.iter();
        let found = nodes.find(|(_, node)| match &node.kind {
            NodeKind::Cluster => false,
            NodeKind::Remote { .. } => node.name == resource,
            NodeKind::Guest { container } => node.name == resource || container == resource,
        });
        found.map(|(id, _)| *id)
    }

    fn has(&self, fact: &Fact) -> bool {
        self.facts.iter().any(|(_, it)| it == fact)
    }

    fn was_absent(&self, name: &str) -> bool {
        let mut periods = self.history.absences.get(&self.node(name)).into_iter().flatten();
        let from_ms = self.facts.first().map_or(0, |(at, _)| *at).min(self.incident.began_ms);
        periods.any(|it| it.overlap(from_ms, end_of(self.incident)).is_some())
    }

    fn node(&self, name: &str) -> Node {
        self.truth.node_named(name).unwrap_or(Node(0))
    }
}

pub(super) fn end_of(incident: &Incident) -> i64 {
    let last = incident.steps.last().map_or(incident.began_ms, |step| step.time_ms);
    last.max(incident.noticed_ms)
}
