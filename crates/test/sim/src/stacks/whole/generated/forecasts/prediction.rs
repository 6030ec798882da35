//! One forecast, and the record of what has happened since it was made.

use std::collections::BTreeSet;

use ha_xml::Document;
use inspect::audit::{Evidence, FailureImpact};
use inspect::forecast::{ChangeKind, Forecast, HostLoss, Impact, Proposal, Request};
use sansio::observe::Node;

use crate::stacks::whole::generated::check::is_in_maintenance;
use crate::stacks::whole::generated::config::{Role, Verb};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::generated::service::Call;
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::remotes::is_remote;

/// The counter of the forecasts that were compared with the truth.
pub(in super::super) const COMPARED: &str = "checked: forecast";

/// What the administrator asks about.
pub(in super::super) enum Disturbance<'a> {
    Configuration(&'a str),
    Crash(Node),
}

/// A primitive and the role in which its users need it.
type Service = (String, Role);

pub(in super::super) struct Prediction {
    plan: Forecast,
    /// What `check` lists for the node that crashes.
    failure: Option<FailureImpact>,
    working: BTreeSet<Service>,
    /// The primitives whose instances have numbers. From feature set 3.20.0, `clone-node-max` can
    /// make a clone globally unique without the meta-attribute.
    numbered: BTreeSet<String>,
    interrupted: BTreeSet<Service>,
    executed: BTreeSet<String>,
    /// A forecast assumes that the agents leave their promotion scores alone.
    pub has_score_change: bool,
    /// It also assumes that no attribute change aborts or triggers a transition.
    pub has_abort: bool,
}

impl Prediction {
    /// Call this before the disturbance has reached the cluster.
    pub(in super::super) fn new(
        evidence: &Evidence,
        truth: &Truth,
        disturbance: &Disturbance<'_>,
    ) -> Result<Self, String> {
        let present = evidence.cib.as_ref().expect("it was collected");
        let (mut proposal, mut fail, mut failure) = (None, Vec::new(), None);
        match disturbance {
            Disturbance::Configuration(text) => {
                let file = Document::parse(text.as_bytes()).map_err(|it| it.to_string())?;
                proposal = Some(Proposal::new(present, &file).map_err(|it| it.to_string())?);
            }
            Disturbance::Crash(node) => {
                let name = &truth.config().nodes[node].name;
                let report = evidence.check().map_err(|it| it.to_string())?;
                failure = report.node_failures.into_iter().find(|it| it.node == *name);
                fail.push(name.clone());
            }
        }
        let request = Request { proposal: proposal.as_ref(), standby: Vec::new(), fail };
        let numbered = truth.instances.iter().filter(|(id, _)| id.number.is_some());
        Ok(Self {
            plan: request.forecast(evidence, present).map_err(|it| it.to_string())?,
            failure,
            working: working(truth),
            numbered: numbered.map(|(_, it)| it.rsc.clone()).collect(),
            interrupted: BTreeSet::new(),
            executed: BTreeSet::new(),
            has_score_change: false,
            has_abort: false,
        })
    }

    /// Call this whenever the truth may have changed.
    pub(in super::super) fn sample(&mut self, truth: &Truth) {
        let is_down =
            |(rsc, role): &&Service| !truth.instances_of(rsc).any(|it| it.1.serves(*role));
        self.interrupted.extend(self.working.iter().filter(is_down).cloned());
    }

    pub(in super::super) fn on_action(&mut self, truth: &Truth, call: &Call) {
        if !matches!(call.verb, Verb::Monitor | Verb::Notify) {
            let host = || truth.config().nodes[&call.id.node].name.clone();
            let node = call.replica.map_or_else(host, Replica::name);
            self.executed.insert(format!("{} {} on {node}", call.verb.name(), call.rsc));
        }
    }

    pub(in super::super) fn on_fenced(&mut self, node: &str) {
        self.executed.insert(format!("fence {node}"));
    }

    /// Call this when the cluster has settled again. Returns the counter for the forecast.
    pub(in super::super) fn compare(&self, truth: &Truth) -> Result<&'static str, String> {
        if self.has_score_change {
            return Ok("exempt: forecast with a new promotion score");
        }
        let predicted = self.predicted_actions(truth);
        let (needless, missing) = (&predicted - &self.executed, &self.executed - &predicted);
        let has = |actions: &BTreeSet<String>, verb| actions.iter().any(|it| it.starts_with(verb));
        // A standby is no action, so the truth has no record of it.
        let may_have_occurred =
            |loss: &HostLoss| *loss == HostLoss::Standby || has(&missing, "fence");
        if self.plan.impact == Impact::Outage && self.plan.host_losses.iter().any(may_have_occurred)
        {
            let counter = "exempt: a failed connection disables its host, of which plan has warned";
            return self.compare_risks().map(|()| counter);
        }
        if self.has_abort && has(&needless, "migrate_to") {
            return Ok("exempt: a restart instead of a migration after an attribute change");
        }
        let may_precede_reset = |action: &String| self.may_precede_reset(truth, action);
        let counter = match predicted == self.executed {
            true => COMPARED,
            false if needless.is_empty() && missing.iter().all(may_precede_reset) => {
                "exempt: stops before a reset, which plan has announced"
            }
            false if self.has_abort => "exempt: other actions after an attribute change",
            false if self.has_remote_returned(truth) => {
                "exempt: a remote node has returned, which plan has assumed to stay down"
            }
            false => return Err(format!("plan wrongly lists {needless:?}, and omits {missing:?}")),
        };
        self.compare_impact(truth).map(|()| counter)
    }

    /// While failed connections disable their hosts, the services that are down change with time.
    /// `check` must still have named each of them.
    fn compare_risks(&self) -> Result<(), String> {
        let Some(failure) = &self.failure else { return Ok(()) };
        let lists = [&failure.stops, &failure.moves, &failure.restarts, &failure.at_risk];
        let named: BTreeSet<Service> =
            lists.into_iter().flatten().map(|it| service_of(it)).collect();
        match self.interrupted.difference(&named).next() {
            Some(service) => Err(format!("check omits {service:?}: {failure:?}")),
            None => Ok(()),
        }
    }

    /// Whether a remote node was back before the forecast, although the cluster had not connected to
    /// it yet. No other node boots during a forecast.
    fn has_remote_returned(&self, truth: &Truth) -> bool {
        let lists = self.plan.assumptions.iter();
        let lists = lists.filter_map(|it| it.strip_prefix("These nodes stay down: "));
        let mut down =
            lists.flat_map(|it| it.split([',', ' ', '.'])).filter_map(|it| truth.node_named(it));
        down.any(|node| is_remote(node) && truth.nodes[&node].is_up())
    }

    /// How far a node gets with its stops, also on remote nodes, depends on the speed of the agents.
    fn may_precede_reset(&self, truth: &Truth, action: &str) -> bool {
        let node = action.rsplit(' ').next().unwrap_or_default();
        let is_on_remote = truth.node_named(node).is_some_and(is_remote);
        let mut resets = self.plan.changes.iter().filter(|change| {
            change.reasons.iter().any(|it| it.ends_with("may stop resources first"))
        });
        ["stop ", "demote "].iter().any(|verb| action.starts_with(verb))
            && resets.any(|it| is_on_remote || it.subject == node)
    }

    fn compare_impact(&self, truth: &Truth) -> Result<(), String> {
        let lost = &self.working - &working(truth);
        let impact = match (lost.first(), self.interrupted.first()) {
            (Some(service), _) => Some((Impact::Outage, service)),
            (None, service) => service.map(|it| (Impact::Interruption, it)),
        };
        if let Some((impact, service)) = impact.filter(|(impact, _)| *impact > self.plan.impact) {
            return Err(format!(
                "{service:?} has an {impact:?}, but plan has {:?}",
                self.plan.impact
            ));
        }
        self.failure.as_ref().map_or(Ok(()), |failure| self.compare_failure(truth, failure, &lost))
    }

    /// Fence devices and remote connections have no resource agent, and a guest no fence device.
    fn predicted_actions(&self, truth: &Truth) -> BTreeSet<String> {
        let is_service = |id: &str| {
            Replica::of_container(id).is_some()
                || truth.versions.iter().any(|it| it.member(id).is_some())
        };
        let steps = self.plan.transitions.iter().flatten();
        let texts = steps.filter_map(|step| match step.resource.as_deref().map(primitive_of) {
            Some(rsc) => is_service(rsc).then(|| format!("{} {rsc} on {}", step.action, step.node)),
            None => (step.action == "fence").then(|| format!("fence {}", step.node)),
        });
        // A partition that fences itself has no transition in the plan, and no node is left to
        // report the last of those fencings.
        let fencings = self.plan.changes.iter().filter(|it| it.kind == ChangeKind::Fence);
        let fencings = fencings.map(|it| format!("fence {}", it.subject));
        texts.chain(fencings.filter(|it| self.executed.contains(it))).collect()
    }

    fn compare_failure(
        &self,
        truth: &Truth,
        failure: &FailureImpact,
        lost: &BTreeSet<Service>,
    ) -> Result<(), String> {
        let stops: BTreeSet<Service> = failure.stops.iter().map(|it| service_of(it)).collect();
        let at_risk = failure.at_risk.iter().filter(|_| self.has_abort);
        let recovered =
            failure.moves.iter().chain(&failure.restarts).chain(at_risk).map(|it| service_of(it));
        let listed: BTreeSet<Service> = recovered.chain(stops.iter().cloned()).collect();
        // A globally unique clone also stops if only one of its instances does.
        let is_single = |(rsc, _): &&Service| {
            !self.numbered.contains(rsc)
                && truth.config().member(rsc).is_some_and(|it| !it.is_clone_with("globally-unique"))
        };
        // The cluster does not notice that a service in maintenance has died.
        let is_known = |service: &&Service| {
            let member = truth.config().member(&service.0);
            self.working.contains(service) || member.is_none_or(|it| !is_in_maintenance(truth, it))
        };
        let needless = stops.difference(lost).filter(is_single).filter(is_known);
        let wrong =
            (lost.difference(&stops).chain(needless)).chain(self.interrupted.difference(&listed));
        match Vec::from_iter(wrong)[..] {
            [] => Ok(()),
            ref wrong => Err(format!("check is wrong about {wrong:?}: {failure:?}")),
        }
    }
}

fn working(truth: &Truth) -> BTreeSet<Service> {
    let services = truth.instances.values().filter(|it| Replica::of_container(&it.rsc).is_none());
    let roles = services.flat_map(|it| [(it, Role::Started), (it, Role::Promoted)]);
    roles.filter(|(it, role)| it.serves(*role)).map(|(it, role)| (it.rsc.clone(), role)).collect()
}

fn primitive_of(instance: &str) -> &str {
    instance.split_once(':').map_or(instance, |(primitive, _)| primitive)
}

/// Parses an entry of [`FailureImpact`], such as `db (promoted)`.
fn service_of(text: &str) -> Service {
    match text.strip_suffix(" (promoted)") {
        Some(name) => (primitive_of(name).to_owned(), Role::Promoted),
        None => (primitive_of(text).to_owned(), Role::Started),
    }
}
