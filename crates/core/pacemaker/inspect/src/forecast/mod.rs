//! Predicts what the cluster would do after a configuration change, a standby or a node failure.
//!
//! The cluster is simulated until it is idle, once as it is and once with the request. The
//! difference is what the request causes. `docs/PLANNING.md` describes the result.

mod aborts;
mod caveats;
mod edits;
mod environment;
mod placement;
mod proposal;
mod quorum;
mod reasons;
mod report;
mod simulation;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ha_xml::{Document, NodeRef};
use planner::simulation::SimulationError;
use sched_model::{Cluster, FeatureSetTooNew, NodeIdx, ResourceKind, RscFlags, RscIdx};
use scheduler::{Plan, ScoreLogOptions};

use self::caveats::Caveats;
use self::edits::Edit;
pub use self::environment::Environment;
pub use self::proposal::{Proposal, ProposalError};
use self::reasons::Explainer;
pub use self::report::{Change, ChangeKind, Forecast, HostLoss, Impact, Step};
pub(crate) use self::simulation::Simulation;

/// Each edit needs a simulation of its own to find its effects. This limits the product of the
/// numbers of edits, nodes and resources.
const ATTRIBUTION_MAX: usize = 200_000;

/// What is done to the cluster. The nodes fail once the rest has taken effect.
#[derive(Debug, Default)]
pub struct Request<'a> {
    pub proposal: Option<&'a Proposal>,
    pub standby: Vec<String>,
    pub fail: Vec<String>,
}

/// Why there is no forecast.
#[derive(Debug, thiserror::Error)]
pub enum ForecastError {
    #[error("there is no node named {name:?}; the nodes are {known}")]
    UnknownNode { name: String, known: String },
    #[error("no cluster node is online, so the status does not show what is running")]
    NoMember,
    #[error(transparent)]
    TooNew(#[from] FeatureSetTooNew),
    #[error("the cluster cannot be simulated: {0}")]
    Simulation(#[from] SimulationError),
}

/// The state that a newly started cluster would reach with a CIB that has no status. `None` if the
/// CIB has a status.
///
/// # Errors
/// The CIB cannot be simulated.
pub fn assumed_state(
    environment: &dyn Environment,
    cib: &Document,
) -> Result<Option<Document>, ForecastError> {
    let started = crate::offline::as_started(cib);
    started.map(|cib| Ok(Request::default().simulate(environment, &cib)?.cib)).transpose()
}

/// Whether a DC keeps the status of a CIB up to date.
pub fn has_dc(cib: &Document) -> bool {
    let dc = cib.root().attr("dc-uuid");
    cib_status::nodes(cib.root()).any(|node| Some(node.id()) == dc && node.has_controller())
}

/// The assumption about a DC that runs upstream's Pacemaker or another release.
pub fn other_dc_assumption(cib: &Document) -> Option<String> {
    let mut properties = section(cib, "crm_config")?.descendants();
    let version = properties.find(|it| it.attr("name") == Some("dc-version"))?.attr("value")?;
    let own = planner::dc_version(sched_model::feature_set_of(cib).ok()?);
    (version != own).then(|| {
        format!(
            "The forecast uses this release's scheduler. The DC runs version {version}, which may \
             place resources differently and may not hold unsafe starts."
        )
    })
}

impl Request<'_> {
    /// Predicts the effect on a cluster that has the CIB `present`.
    ///
    /// # Errors
    /// A node is unknown, or a CIB cannot be simulated.
    pub fn forecast(
        &self,
        environment: &dyn Environment,
        present: &Document,
    ) -> Result<Forecast, ForecastError> {
        let cib = self.proposal.map_or(present, |proposal| &proposal.cib);
        let mut baseline = Simulation::new(environment, present)?;
        let (mut old, mut new) = (baseline.unpack()?, Simulation::new(environment, cib)?.unpack()?);
        if !old.nodes.iter().any(|node| node.online) {
            return Err(ForecastError::NoMember);
        }
        let request = self.with_names_of(&new)?;
        baseline.settle()?;
        let mut simulation = request.apply(environment, cib)?;
        let aborted = simulation.settled_after_abort()?;
        simulation.settle()?;
        let parameters = reasons::changed_parameters(&mut old, &mut new);
        let explainer = Explainer::new(&simulation, &request.fail, &parameters)?;

        let mut changes = simulation.changes(&baseline);
        changes.extend(idle_additions(&old, &new, &simulation, &changes));
        changes.iter_mut().for_each(|change| change.reasons = explainer.reasons(change));
        changes.sort_by_key(|change| {
            (change.kind != ChangeKind::Fence, Reverse(change.impact), change.kind)
        });
        let mut forecast = request.separate(changes, &simulation, &baseline);
        reasons::explain_pending(&mut forecast.anyway, &baseline)?;

        let mut old = Plan::make(old, ScoreLogOptions::default());
        let exposed = self.proposal.map(|_| {
            let mut new = Plan::make(new, ScoreLogOptions::default());
            &environment.unfenceable(&mut new) - &environment.unfenceable(&mut old)
        });
        let caveats = Caveats {
            exposed: exposed.unwrap_or_default(),
            environment,
            request: &request,
            simulation: &simulation,
            parameters: &parameters,
            present: &old,
            end: explainer.end.plan(),
        };
        (forecast.warnings, forecast.assumptions) = (caveats.warnings(), caveats.assumptions());
        if let Some(aborted) = aborted {
            warn_of_abort(&mut forecast, &aborted.changes(&baseline));
        }
        forecast.set_may_run_twice(caveats.may_run_twice());
        if !simulation.fatal_connections.is_subset(&baseline.fatal_connections) {
            forecast.impact = Impact::Outage;
        }
        let edits = edits::between(present, cib);
        if !forecast.changes.is_empty()
            && edits.len() * caveats.end.nodes.len() * caveats.end.resources.len()
                <= ATTRIBUTION_MAX
        {
            let effects = simulation.changes(&baseline);
            for edit in &edits {
                // Without the edit, a node of the request may not exist.
                let without = edit
                    .undone(present, cib)
                    .and_then(|it| request.simulate(environment, &it).ok());
                if let Some(without) = without {
                    attribute(edit, &effects, &without.changes(&baseline), &mut forecast.changes);
                }
            }
        }
        forecast.edits = edits.into_iter().map(|edit| edit.text).collect();
        Ok(forecast)
    }

    /// The request with each node named once, and spelled as in the CIB.
    fn with_names_of(&self, cluster: &Cluster) -> Result<Self, ForecastError> {
        let spelled = |names: &[String]| {
            let names =
                names.iter().map(|it| Ok(cluster[find_node(cluster, it)?].name.to_string()));
            names.collect::<Result<BTreeSet<_>, ForecastError>>().map(Vec::from_iter)
        };
        Ok(Self {
            proposal: self.proposal,
            standby: spelled(&self.standby)?,
            fail: spelled(&self.fail)?,
        })
    }

    fn reconfigures(&self) -> bool {
        self.proposal.is_some() || !self.standby.is_empty()
    }

    fn simulate<'a>(
        &self,
        environment: &'a dyn Environment,
        cib: &Document,
    ) -> Result<Simulation<'a>, ForecastError> {
        let mut simulation = self.apply(environment, cib)?;
        simulation.settle()?;
        Ok(simulation)
    }

    /// The cluster just after the last event of the request.
    fn apply<'a>(
        &self,
        environment: &'a dyn Environment,
        cib: &Document,
    ) -> Result<Simulation<'a>, ForecastError> {
        let mut simulation = Simulation::new(environment, cib)?;
        if !self.standby.is_empty() {
            simulation.put_in_standby(&self.standby)?;
        }
        if !self.fail.is_empty() {
            if self.reconfigures() {
                simulation.settle()?;
            }
            simulation.fail(&self.fail)?;
        }
        Ok(simulation)
    }

    /// Separates the changes that the request causes from those that `baseline` has too.
    fn separate(
        &self,
        changes: Vec<Change>,
        simulation: &Simulation<'_>,
        baseline: &Simulation<'_>,
    ) -> Forecast {
        let is_empty = !self.reconfigures() && self.fail.is_empty();
        let mut pending = if is_empty { Vec::new() } else { baseline.changes(baseline) };
        let happens_anyway = |change: &Change| {
            // A crash is not the orderly move that was planned.
            let is_as_planned =
                simulation.placement.lost_with(change) == baseline.placement.lost_with(change);
            let is_same = |it: &Change| {
                it.is_like(change) && it.to == change.to && it.impact >= change.impact
            };
            is_as_planned && pending.iter().any(is_same)
        };
        let (anyway, mut changes): (Vec<_>, Vec<_>) = changes.into_iter().partition(happens_anyway);
        pending
            .retain(|it| !anyway.iter().chain(&changes).any(|change| change.subject == it.subject));
        for change in &mut changes {
            if change.kind == ChangeKind::Fence && !self.fail.contains(&change.subject) {
                change.impact = Impact::Interruption;
            }
        }
        let transitions = simulation.transitions.iter();
        Forecast {
            impact: changes.iter().map(|change| change.impact).max().unwrap_or_default(),
            changes,
            anyway,
            averted: pending,
            transitions: transitions
                .map(|it| it.steps.iter().map(|it| it.0.clone()).collect())
                .collect(),
            keeps_quorum: simulation.is_quorate(),
            host_losses: simulation.fatal_connections.iter().map(|(_, loss)| *loss).collect(),
            ..Forecast::default()
        }
    }
}

/// Adds the services that are interrupted only among the changes of an `aborted` recovery.
fn warn_of_abort(forecast: &mut Forecast, aborted: &[Change]) {
    let interrupted = |changes: &[Change]| -> BTreeSet<String> {
        changes.iter().filter(|it| it.impact > Impact::None).map(|it| it.subject.clone()).collect()
    };
    let known = &interrupted(&forecast.changes) | &interrupted(&forecast.anyway);
    let others = &interrupted(aborted) - &known;
    if !others.is_empty() {
        forecast.impact = forecast.impact.max(Impact::Interruption);
        forecast.warnings.push(format!(
            "{} may be interrupted, if the new fail count aborts the first transition.",
            list(others)
        ));
    }
}

/// Names `edit` in the changes that are simulated `with` it, but not `without` it.
fn attribute(edit: &Edit<'_>, with: &[Change], without: &[Change], changes: &mut [Change]) {
    for change in changes {
        let is_it = |it: &Change| it.is_like(change) && (it.from.is_some() || it.to == change.to);
        if with.iter().any(is_it) && !without.iter().any(is_it) {
            change.edits.push(edit.text.clone());
        }
    }
}

/// The resources that the new configuration adds or enables, but that do not start.
fn idle_additions(
    old: &Cluster,
    new: &Cluster,
    simulation: &Simulation<'_>,
    known: &[Change],
) -> Vec<Change> {
    let [old, new] = [old, new].map(|cluster| {
        let is_wanted =
            |it: &RscIdx| !cluster[*it].is(RscFlags::REMOVED) && !cluster.is_disabled(*it);
        BTreeSet::from_iter(
            primitives(cluster).filter(is_wanted).map(|it| cluster[it].display_id()),
        )
    });
    let idle = new.difference(&old).filter(|name| {
        simulation.placement.nodes_of(name).next().is_none()
            && known.iter().all(|it| it.subject != **name)
    });
    idle.map(|name| Change::new(ChangeKind::NotStart, name, None, None)).collect()
}

fn find_node(cluster: &Cluster, name: &str) -> Result<NodeIdx, ForecastError> {
    cluster.node_named(name).ok_or_else(|| ForecastError::UnknownNode {
        name: name.to_owned(),
        known: list(cluster.nodes.iter().map(|node| &node.name)),
    })
}

fn primitives(cluster: &Cluster) -> impl Iterator<Item = RscIdx> {
    let all = (0..cluster.resources.len()).map(RscIdx::new);
    all.filter(|rsc| cluster[*rsc].kind() == ResourceKind::Primitive)
}

fn section<'a>(cib: &'a Document, name: &str) -> Option<NodeRef<'a>> {
    cib.root().child("configuration")?.child(name)
}

fn list(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    Vec::from_iter(names.into_iter().map(|name| name.as_ref().to_owned())).join(", ")
}

#[cfg(test)]
#[test]
fn only_another_dc_is_an_assumption() {
    let own = planner::dc_version(pcmk_types::FeatureSet::DEFAULT);
    for (version, is_assumed) in [(&*own, false), ("2.1.5-a3f44794f94", true)] {
        let cib = format!(
            "<cib crm_feature_set='{}'><configuration><crm_config><cluster_property_set id='o'>\
             <nvpair id='v' name='dc-version' value='{version}'/></cluster_property_set>\
             </crm_config></configuration></cib>",
            pcmk_types::FeatureSet::DEFAULT
        );
        let cib = Document::parse(cib.as_bytes()).unwrap();
        assert_eq!(other_dc_assumption(&cib).is_some(), is_assumed, "{version}");
    }
}
