//! Renders the scheduler's explanation of its decisions as text and XML, for `--explain` of
//! `crm_simulate`, `crm_resource` and `crm_mon`.

use ha_xml::Document;
use pcmk_types::score::readable_score;
use sched_model::reasons::{Cause, Origin, ScoreChange, ScoreStep};
use sched_model::{Cluster, FeatureSetTooNew, UnpackOptions};
use scheduler::{
    ActionReport, Explanation, FenceReport, NodeReport, Plan, ResourceReport, ScoreLogOptions,
    Summary,
};
use status::OutputItem;

use ha_xml::Element;

/// Which resources to explain. Fencing is always explained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ExplainScope {
    All,
    /// The resources with these names, and their members and instances.
    Only(Vec<String>),
    /// The resources that stay stopped or cannot start.
    Inactive,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ExplainError {
    /// The message is only the name, around which the tool builds its own sentence.
    #[error("{0}")]
    UnknownResource(String),
    #[error("{0}")]
    FeatureSetTooNew(FeatureSetTooNew),
}

impl ExplainScope {
    /// Whether the resource or one of its ancestors is selected.
    fn includes(&self, plan: &Plan, report: &ResourceReport) -> bool {
        let names = match self {
            Self::All => return true,
            Self::Inactive => return report.stays_stopped || report.cannot_start,
            Self::Only(names) => names,
        };
        let mut ancestor = Some(report.rsc);
        while let Some(rsc) = ancestor {
            let resource = &plan.cluster()[rsc];
            let is_named =
                |name: &String| **name == *resource.id || **name == *resource.display_id();
            if names.iter().any(is_named) {
                return true;
            }
            ancestor = resource.parent;
        }
        false
    }
}

/// Renders the selected part of an explanation as list entries and as XML.
///
/// # Errors
/// [`ExplainError::UnknownResource`] if the scope names a resource that does not exist.
pub(crate) fn explain_plan(
    plan: &Plan,
    explanation: &Explanation,
    scope: &ExplainScope,
) -> Result<(Vec<OutputItem>, Element), ExplainError> {
    let chosen: Vec<&ResourceReport> =
        explanation.resources.iter().filter(|report| scope.includes(plan, report)).collect();
    if let ExplainScope::Only(names) = scope {
        let is_known = |name: &&String| {
            chosen.iter().any(|report| {
                **name == *report.id || **name == *plan.cluster()[report.rsc].display_id()
            })
        };
        if let Some(unknown) = names.iter().find(|name| !is_known(name)) {
            return Err(ExplainError::UnknownResource(unknown.clone()));
        }
    }
    let fencing = explanation.fencing.iter().map(FenceReport::summary);
    // A group, clone or bundle is explained by its members and instances.
    let resources = chosen.iter().filter(|report| plan.cluster()[report.rsc].children.is_empty());
    let resources = resources.map(|report| plan.summary(report));
    let entries: Vec<OutputItem> = match scope {
        // If the user has named resources, they are listed before the fencing actions.
        ExplainScope::Only(_) => resources.chain(fencing).map(entry).collect(),
        ExplainScope::All | ExplainScope::Inactive => fencing.chain(resources).map(entry).collect(),
    };
    let elements = explanation.fencing.iter().map(fencing_xml);
    let elements = elements.chain(chosen.iter().map(|report| resource_xml(report)));
    Ok((entries, Element::new("explanation").with_children(elements)))
}

/// Runs the scheduler on a CIB as the DC would, and explains the result. Returns `None` if there is
/// nothing to explain.
pub(crate) fn explain_cib(
    cib: &Document,
    unpack_options: UnpackOptions,
    scope: &ExplainScope,
) -> Result<Option<(OutputItem, Element)>, ExplainError> {
    let input = planner::predicted(cib, unpack_options);
    let cluster = Cluster::unpack_with_reasons(&input, unpack_options)
        .map_err(ExplainError::FeatureSetTooNew)?;
    let plan = crate::planning::plan(cluster, ScoreLogOptions { scores: true, utilization: false });
    let Some(explanation) = plan.explanation() else { return Ok(None) };
    let (entries, element) = explain_plan(&plan, &explanation, scope)?;
    let has_entries = !entries.is_empty();
    Ok(has_entries.then(|| (OutputItem::list("Explanation", entries), element)))
}

/// The actions that the DC holds back, each with its reason and remedy.
pub(crate) fn held_actions(cib: &Document, unpack_options: UnpackOptions) -> Option<Vec<String>> {
    let input = planner::predicted_if_held(cib, unpack_options)?;
    let plan = crate::planning::plan(
        Cluster::unpack_with_options(&input, unpack_options).ok()?,
        ScoreLogOptions::default(),
    );
    let lines = plan.held().map(|(rsc, hold)| {
        let verb = if hold.held == planner::Held::Promotion { "promoted" } else { "started" };
        format!("{} is not {verb} because {}. {}", plan[rsc].def.id, hold.reason, hold.remedy)
    });
    let lines: std::collections::BTreeSet<String> = lines.collect();
    (!lines.is_empty()).then(|| lines.into_iter().collect())
}

/// The section of `crm_mon` for the lines of [`held_actions`].
pub(crate) fn held_section(lines: Vec<String>) -> OutputItem {
    OutputItem::list("Held Actions", lines.into_iter().map(item).collect())
}

fn item(text: String) -> OutputItem {
    OutputItem::Item { text, class: None }
}

/// The answer, with the details and the next step below it.
fn entry(summary: Summary) -> OutputItem {
    let lines = summary.details.into_iter().chain([summary.next_step]);
    OutputItem::Sublist { title: Some(summary.answer), entries: lines.map(item).collect() }
}

fn cause_xml(name: &'static str, cause: &Cause) -> Element {
    let element = Element::new(name).with("kind", cause.kind).with("text", &*cause.text);
    element.with_children(cause.origins.iter().map(|origin| match origin {
        Origin::Configuration(id) => Element::new("configuration").with("id", &**id),
        Origin::History(node, entry) => {
            Element::new("history").with("node", &**node).with("id", &**entry)
        }
    }))
}

fn step_xml(name: &'static str, step: &ScoreStep) -> Element {
    let element = cause_xml(name, &step.cause);
    match step.change {
        ScoreChange::Add(amount) => element.with("add", readable_score(amount)),
        ScoreChange::Set(score) => element.with("set", readable_score(score)),
    }
}

fn fencing_xml(report: &FenceReport) -> Element {
    Element::new("fencing")
        .with("node", &*report.node)
        .with("op", &*report.task)
        .with_opt("reason", report.reason.as_deref())
        .with_children(report.causes.iter().map(|cause| cause_xml("cause", cause)))
}

fn resource_xml(report: &ResourceReport) -> Element {
    let element = Element::new("resource")
        .with("id", &*report.id)
        .with("role", report.role.text())
        .with("next-role", report.next_role.text())
        .with_opt("dest", report.to.as_deref())
        .with_opt("function", report.phase);
    let from = report.from.iter().map(|node| Element::new("active").with("node", &**node));
    let refusals = report.refusals.iter().map(|cause| cause_xml("refused", cause));
    let nodes = report.nodes.iter().map(node_xml);
    let actions = report.actions.iter().map(action_xml);
    element.with_children(from.chain(refusals).chain(nodes).chain(actions))
}

fn node_xml(report: &NodeReport) -> Element {
    let chosen = if report.chosen { "true" } else { "false" };
    let element = Element::new("node")
        .with("name", &*report.node)
        .with("score", readable_score(report.score))
        .with("chosen", chosen);
    let steps = report.steps.iter().map(|step| step_xml("contribution", step));
    let later = report.later.iter().map(|step| step_xml("later", step));
    let ruled_out = report.ruled_out.iter().map(|cause| cause_xml("ruled-out", cause));
    element.with_children(steps.chain(later).chain(ruled_out))
}

fn action_xml(report: &ActionReport) -> Element {
    let element = Element::new("action").with("name", &*report.name);
    let waits = report.waits_for.iter().map(|name| Element::new("after").with("name", &**name));
    let blocked = report.blocked.iter().map(|cause| cause_xml("blocked", cause));
    element.with_opt("reason", report.reason.as_deref()).with_children(waits.chain(blocked))
}
