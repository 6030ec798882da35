//! Formats the sections of the output. Each function returns list entries for text, and XML.

use std::sync::Arc;

use ha_xml::Element;
use pcmk_types::score::readable_score;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogEntry};
use status::{OutputItem, PlannedChange, ShowOptions, StatusFilter};

use crate::times::{format_ctime, format_with_offset};

/// The optional parts of the cluster status.
#[derive(Debug, Clone, Copy)]
pub(super) struct StatusSections {
    /// Pending operations.
    pub(super) pending: bool,
    /// Node attributes.
    pub(super) attributes: bool,
    /// Fail counts and failed actions.
    pub(super) failures: bool,
}

/// The cluster status. `name` is the name of its XML element.
pub(super) fn cluster_status(
    cluster: &mut Cluster,
    name: &'static str,
    sections: StatusSections,
) -> (Vec<OutputItem>, Element) {
    let only = StatusFilter::default();
    let newer_api = crate::output::has_newer_api_schema();
    let show = ShowOptions { pending: sections.pending, newer_api, ..ShowOptions::SIMULATION };
    let mut entries = status::cluster_status(cluster, &only, show);
    let mut elements = status::cluster_status_xml(cluster, &only, show);
    if sections.attributes {
        append_section(&mut entries, status::attribute_list(cluster, &only, show));
        elements.extend(status::attribute_list_xml(cluster, &only));
    }
    if sections.failures {
        append_section(&mut entries, status::fail_count_list(cluster, &only, show, &format_ctime));
        append_section(&mut entries, status::failed_action_list(cluster, &only, &format_ctime));
        elements.extend(status::fail_count_list_xml(cluster, &only, &format_ctime));
        elements.extend(status::failed_action_list_xml(cluster, &only, &format_with_offset));
    }
    (entries, Element::new(name).with_children(elements))
}

fn append_section(entries: &mut Vec<OutputItem>, section: Vec<OutputItem>) {
    if !entries.is_empty() && !section.is_empty() {
        entries.push(OutputItem::Blank);
    }
    entries.extend(section);
}

/// The scores and the utilization that the scheduler has collected. Its messages appear only in
/// the text, and not with `quiet`.
pub(super) fn scores(details: &[ScoreLogEntry], quiet: bool) -> (Vec<OutputItem>, Vec<Element>) {
    let entries = details.iter().filter_map(|detail| match detail {
        ScoreLogEntry::Message(text) => (!quiet).then(|| OutputItem::TextOnly(text.clone())),
        other => Some(item(other.to_string())),
    });
    (entries.collect(), details.iter().filter_map(detail_xml).collect())
}

fn detail_xml(detail: &ScoreLogEntry) -> Option<Element> {
    let with_amounts = |element: Element, amounts: &sched_model::node::Capacity| {
        let amount =
            |(name, value): (&Arc<str>, &i32)| Element::named(name).text(&value.to_string());
        element.with_children(amounts.iter().map(amount))
    };
    Some(match detail {
        ScoreLogEntry::Score { phase, rsc, node, score } => Element::new("node_weight")
            .with("function", *phase)
            .with("node", &**node)
            .with("score", readable_score(*score))
            .with("id", &**rsc),
        ScoreLogEntry::Promotion { rsc, node, score } => Element::new("promotion_score")
            .with("id", &**rsc)
            .with("score", readable_score(*score))
            .with_opt("node", node.as_deref()),
        ScoreLogEntry::Utilization { phase, rsc, node, taken } => {
            let element = Element::new("utilization").with("resource", &**rsc);
            with_amounts(element.with("node", &**node).with("function", *phase), taken)
        }
        ScoreLogEntry::Capacity { when, node, left } => {
            let element = Element::new("capacity").with("node", &**node);
            with_amounts(element.with("comment", *when), left)
        }
        ScoreLogEntry::Message(_) => return None,
    })
}

/// The planned changes of nodes and resources.
pub(super) fn transition_summary(plan: &mut Plan) -> (Vec<OutputItem>, Element) {
    let (mut entries, mut elements) = (Vec::new(), Vec::new());
    for change in plan.node_changes() {
        // Upstream only logs a node action that has no reason.
        let Some(reason) = change.reason else { continue };
        let (task, node) = (change.task, change.node);
        entries.push(item(format!("{task} {node} '{reason}'")));
        let element = Element::new("node_action").with("task", task);
        elements.push(element.with("node", node).with("reason", reason));
    }
    let changes = plan.changes();
    let cluster = plan.cluster();
    let name = |node: Option<sched_model::NodeIdx>| node.map(|node| &*cluster[node].name);
    let lines: Vec<PlannedChange<'_>> = changes
        .iter()
        .map(|change| PlannedChange {
            change: change.kind.as_str(),
            resource: &cluster[change.rsc].id,
            role: cluster[change.rsc].role,
            next_role: cluster[change.rsc].next_role,
            from: name(change.from),
            to: name(change.to),
            reason: change.reason.as_deref(),
            blocked: change.blocked,
        })
        .collect();
    elements.extend(lines.iter().map(|line| status::planned_change_xml(line)));
    entries.extend(status::planned_change_list(&lines));
    (entries, Element::new("actions").with_children(elements))
}

fn item(text: String) -> OutputItem {
    OutputItem::Item { text, class: None }
}
