//! Finds the reasons for each change, in the transition that makes it.

use std::collections::{BTreeMap, BTreeSet};

use sched_model::reasons::{Cause, UNKNOWN};
use sched_model::{Cluster, Role, RscIdx};
use scheduler::Plan;

use super::simulation::Simulation;
use super::{Change, ChangeKind, ForecastError, Impact, Step, list};
use crate::diagnosis::Diagnosis;

const REASONS_MAX: usize = 3;

/// The scheduler's decisions in a finished simulation, with their reasons.
pub(super) struct Explainer<'a> {
    simulation: &'a Simulation<'a>,
    transitions: Vec<Diagnosis>,
    /// The state after the last transition.
    pub(super) end: Diagnosis,
    /// The nodes that the request lets fail.
    failed: &'a [String],
    parameters: &'a ChangedParameters,
}

/// The names of the parameters that the new configuration changes, by active resource.
pub(super) type ChangedParameters = BTreeMap<String, BTreeSet<String>>;

/// Compares the values that the agents get, so that templates, references and rules count.
pub(super) fn changed_parameters(old: &mut Cluster, new: &mut Cluster) -> ChangedParameters {
    let mut changed = ChangedParameters::new();
    let twins: BTreeMap<_, _> =
        super::primitives(old).map(|it| (old[it].def.id.clone(), it)).collect();
    for rsc in Vec::from_iter(super::primitives(new)) {
        let Some(&twin) = twins.get(&new[rsc].def.id) else { continue };
        for node in new[rsc].running_on.clone() {
            let before = old.params(twin, old.node_named(&new[node].name));
            let after = new.params(rsc, Some(node));
            let names = before.keys().chain(after.keys());
            for name in names.filter(|name| before.get(*name) != after.get(*name)) {
                changed
                    .entry(new[rsc].display_id().to_owned())
                    .or_default()
                    .insert(name.to_string());
            }
        }
    }
    changed
}

/// Gives the changes that need no request the reasons that they have without it.
pub(super) fn explain_pending(
    changes: &mut [Change],
    baseline: &Simulation<'_>,
) -> Result<(), ForecastError> {
    if !changes.is_empty() {
        let parameters = ChangedParameters::new();
        let explainer = Explainer::new(baseline, &[], &parameters)?;
        changes.iter_mut().for_each(|change| change.reasons = explainer.reasons(change));
    }
    Ok(())
}

impl<'a> Explainer<'a> {
    pub(super) fn new(
        simulation: &'a Simulation<'a>,
        failed: &'a [String],
        parameters: &'a ChangedParameters,
    ) -> Result<Self, ForecastError> {
        let diagnose = |cib| Diagnosis::new(cib, simulation.options);
        let transitions = simulation.transitions.iter().map(|it| diagnose(&it.input));
        let transitions = transitions.collect::<Result<_, _>>()?;
        Ok(Self { simulation, transitions, end: diagnose(&simulation.cib)?, failed, parameters })
    }

    pub(super) fn reasons(&self, change: &Change) -> Vec<String> {
        let mut reasons = match (change.kind, self.simulation.placement.lost_with(change)) {
            (ChangeKind::Fence | ChangeKind::Unfence, _) => self.of_node(change),
            (ChangeKind::NotStart | ChangeKind::NotPromote, _) => self.obstacles(change),
            (ChangeKind::Promote, _) => self.of_promotion(change),
            // The connection to a remote node has that node's name.
            _ if self.simulation.down.contains(&change.subject) => vec![self.loss(&change.subject)],
            (_, Some(node)) => vec![self.loss(node)],
            (_, None) => self.of_action(change).unwrap_or_default(),
        };
        reasons.truncate(REASONS_MAX);
        let is_waiting = self.simulation.stuck.contains(&change.subject);
        let is_lost = self.simulation.placement.lost_with(change).is_some();
        if change.impact == Impact::Outage && (is_lost || is_waiting) {
            reasons.extend(self.obstacles(change).into_iter().take(REASONS_MAX));
        }
        let mut seen = BTreeSet::new();
        reasons.retain(|reason| seen.insert(reason.clone()));
        reasons
    }

    fn loss(&self, node: &str) -> String {
        match self.failed.iter().any(|it| it == node) {
            true => format!("{node} fails"),
            false => format!("{node} is fenced"),
        }
    }

    fn of_node(&self, change: &Change) -> Vec<String> {
        let is_unfencing = change.kind == ChangeKind::Unfence;
        if let Some(reason) =
            self.simulation.self_fenced.get(&change.subject).filter(|_| !is_unfencing)
        {
            return vec![(*reason).to_owned()];
        }
        if self.failed.contains(&change.subject) && !is_unfencing {
            return vec!["it fails".to_owned()];
        }
        let mut reports = self.transitions.iter().flat_map(|it| it.plan().fence_reports());
        let report =
            reports.find(|it| *it.node == *change.subject && (it.task == "on") == is_unfencing);
        report.into_iter().flat_map(|it| it.summary().causes).map(|cause| cause.text).collect()
    }

    /// The scheduler's causes for the first action that belongs to a change.
    fn of_action(&self, change: &Change) -> Option<Vec<String>> {
        let action = match change.kind {
            ChangeKind::Start => "start",
            ChangeKind::Demote => "demote",
            ChangeKind::Migrate => "migrate",
            ChangeKind::Reload => "reload",
            _ => "stop",
        };
        let node = change.from.as_ref().or(change.to.as_ref())?;
        let is_part = |it: &Step| {
            it.resource.as_ref() == Some(&change.subject) && it.action.starts_with(action)
        };
        let transitions = self.simulation.transitions.iter().zip(&self.transitions);
        let steps = transitions
            .flat_map(|(it, diagnosis)| it.steps.iter().map(move |step| (step, diagnosis)));
        let ((_, rsc), diagnosis) = steps
            .filter(|((step, _), _)| is_part(step))
            .min_by_key(|((step, _), _)| step.node != *node)?;
        Some(self.causes(diagnosis.plan(), (*rsc)?))
    }

    /// The transition of a promotion may start the instance too, and would explain only that.
    fn of_promotion(&self, change: &Change) -> Vec<String> {
        let plan = self.end.plan();
        let node = change.to.as_deref().and_then(|name| plan.node_named(name));
        let instance = super::primitives(plan)
            .find(|it| plan[*it].display_id() == change.subject && plan.final_node(*it) == node);
        instance.map(|rsc| self.causes(plan, rsc)).unwrap_or_default()
    }

    /// Why a resource is not active, or not promoted, in the end.
    fn obstacles(&self, change: &Change) -> Vec<String> {
        let (simulation, plan) = (self.simulation, self.end.plan());
        if !plan.nodes.iter().any(|node| node.online && !node.is_remote()) {
            return vec!["no cluster node is left".to_owned()];
        }
        if simulation.stuck.contains(&change.subject) && !simulation.unfenced.is_empty() {
            let nodes = list(&simulation.unfenced);
            return vec![format!("it waits for the fencing of {nodes}, which cannot succeed")];
        }
        if let Some(node) = change.from.as_ref().filter(|it| simulation.unnoticed.contains(it)) {
            return vec![format!(
                "the connection to {node} is in maintenance, so no monitor notices the failure"
            )];
        }
        let is_role = matches!(change.kind, ChangeKind::Demote | ChangeKind::NotPromote);
        let instances =
            super::primitives(plan).filter(|it| plan[*it].display_id() == change.subject);
        let telling = instances.min_by_key(|rsc| {
            let is_unclean = plan[*rsc].running_on.iter().any(|node| plan[*node].unclean);
            let is_candidate = is_role && plan.final_node(*rsc).is_some();
            (!is_unclean, plan[*rsc].next_role != Role::Promoted, !is_candidate)
        });
        telling.map(|rsc| self.causes(plan, rsc)).unwrap_or_default()
    }

    fn causes(&self, plan: &Plan, rsc: RscIdx) -> Vec<String> {
        let text = |cause: Cause| match self.parameters.get(plan[rsc].display_id()) {
            Some(names) if cause.kind == "changed" && names.len() == 1 => {
                format!("its parameter {} changes", list(names))
            }
            Some(names) if cause.kind == "changed" => {
                format!("its parameters {} change", list(names))
            }
            _ => cause.text,
        };
        let causes = plan.resource_report(rsc).into_iter().flat_map(|it| plan.summary(&it).causes);
        causes.filter(|cause| cause.kind != UNKNOWN).map(text).collect()
    }
}
