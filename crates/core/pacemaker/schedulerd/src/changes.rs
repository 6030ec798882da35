//! Describes the scheduled changes for the log and for the event journal.

use event_journal::{Decision, single_line};
use pcmk_types::key::clone_strip;
use sched_model::NodeIdx;
use scheduler::Plan;
use status::PlannedChange;

/// The limits on the resource changes of one transition.
const MAX_LOGGED_CHANGES: usize = 10_000;
const MAX_RECORDED_CHANGES: usize = 100;

/// The log lines about the changes of nodes and resources, and the same as a [`Decision`].
pub(crate) fn describe_changes(plan: &mut Plan) -> (Vec<String>, Decision) {
    let (mut lines, mut decision) = (Vec::new(), Decision::default());
    for change in plan.node_changes() {
        let reason = change.reason.as_ref().map(|it| format!(" '{it}'")).unwrap_or_default();
        lines.push(format!(" * {} {}{reason}", change.task, change.node));
        if change.task.starts_with("Fence") && !change.task.ends_with("(on)") {
            // A guest's name is followed by its container.
            let node = change.node.split(' ').next().unwrap_or_default().to_owned();
            decision.fencing.push((node, single_line(&change.reason.unwrap_or_default())));
        }
    }
    let changes = plan.changes();
    let cluster = plan.cluster();
    let name = |node: Option<NodeIdx>| node.map(|node| &*cluster[node].name);
    let planned: Vec<PlannedChange<'_>> = changes
        .iter()
        .take(MAX_LOGGED_CHANGES)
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
    let texts = status::planned_change_list(&planned).into_iter().filter_map(|entry| match entry {
        status::OutputItem::Item { text, .. } => Some(text),
        _ => None,
    });
    for (change, text) in planned.iter().zip(texts) {
        lines.push(format!("Actions: {text}"));
        if decision.changes.len() < MAX_RECORDED_CHANGES {
            decision.changes.push(event_journal::PlannedChange {
                resource: clone_strip(change.resource).to_owned(),
                summary: text.split_whitespace().collect::<Vec<_>>().join(" "),
            });
        }
    }
    decision.omitted = changes.len() - decision.changes.len();
    (lines, decision)
}
