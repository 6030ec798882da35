//! [STATUS-11] The "Failed Resource Actions" section.

use ha_xml::NodeRef;
use pcmk_types::interval::readable_interval;
use pcmk_types::key::parse_op_key;
use pcmk_types::ocf::agent_status_text_at;
use pcmk_types::{ExecStatus, Task};
use sched_model::Cluster;
use sched_model::history::FailedOp;

use crate::output_item::OutputItem;
use crate::{Element, StatusFilter};

/// An operation's `queue-time` and `exec-time`, which the model does not keep.
struct Durations<'a> {
    queued: Option<&'a str>,
    executed: Option<&'a str>,
}

/// The failed operations, with all details of their history entries. `format_time` formats seconds
/// since the epoch as C's `ctime` does.
pub fn failed_action_list(
    cluster: &Cluster,
    filter: &StatusFilter,
    format_time: &dyn Fn(i64) -> String,
) -> Vec<OutputItem> {
    let lines: Vec<OutputItem> = shown_failures(cluster, filter)
        .map(|failed| OutputItem::item(detailed_line(cluster, failed, format_time)))
        .collect();
    if lines.is_empty() { lines } else { vec![OutputItem::list("Failed Resource Actions", lines)] }
}

fn detailed_line(
    cluster: &Cluster,
    failed: &FailedOp,
    format_time: &dyn Fn(i64) -> String,
) -> String {
    let entry = &failed.entry;
    let rc = entry.rc.unwrap_or(0);
    let durations = durations(cluster, failed);
    let mut text = format!(
        "{} on {} '{}' ({rc}): call={}, status='{}'",
        entry.history_key().unwrap_or("unknown operation"),
        failed.node,
        agent_status_text_at(cluster.feature_set, rc),
        entry.call_id_text().unwrap_or("unknown"),
        entry.status.unwrap_or(ExecStatus::Done).text_at(cluster.feature_set),
    );
    if let Some(reason) = entry.exit_reason().filter(|reason| !reason.is_empty()) {
        text.push_str(&format!(", exitreason='{reason}'"));
    }
    if let Some(when) = entry.recorded_change() {
        text.push_str(&format!(", last-rc-change='{}'", format_time(when)));
    }
    for (name, time) in [("queued", durations.queued), ("exec", durations.executed)] {
        if let Some(time) = time.filter(|time| !time.is_empty()) {
            text.push_str(&format!(", {name}={time}ms"));
        }
    }
    text
}

/// As [`failed_action_list`], with one readable sentence for each failure.
pub fn failed_action_sentences(
    cluster: &Cluster,
    filter: &StatusFilter,
    format_time: &dyn Fn(i64) -> String,
) -> Vec<OutputItem> {
    let lines: Vec<OutputItem> = shown_failures(cluster, filter)
        .map(|failed| OutputItem::item(sentence(cluster, failed, format_time)))
        .collect();
    if lines.is_empty() { lines } else { vec![OutputItem::list("Failed Resource Actions", lines)] }
}

fn sentence(cluster: &Cluster, failed: &FailedOp, format_time: &dyn Fn(i64) -> String) -> String {
    let entry = &failed.entry;
    let key = entry.history_key().and_then(|key| parse_op_key(key));
    let (rsc, task, interval_ms) =
        key.unwrap_or_else(|| ("unknown resource", "unknown action".into(), 0));
    let mut text = format!("{rsc} ");
    if interval_ms != 0 {
        text.push_str(&format!("{}-interval ", readable_interval(interval_ms)));
    }
    let is_probe = task == Task::Monitor && interval_ms == 0;
    text.push_str(if is_probe { "probe" } else { task.as_str() });
    text.push_str(&format!(" on {}", failed.node));
    let reason = entry.exit_reason().filter(|reason| !reason.is_empty());
    let status = entry.status.unwrap_or(ExecStatus::Done);
    if status == ExecStatus::Done {
        text.push_str(&format!(
            " returned '{}'",
            agent_status_text_at(cluster.feature_set, entry.rc.unwrap_or(0))
        ));
        text.extend(reason.map(|reason| format!(" ({reason})")));
    } else {
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        text.push_str(&format!(
            " could not be executed ({}{reason})",
            status.text_at(cluster.feature_set)
        ));
    }
    text.extend(entry.recorded_change().map(|when| format!(" at {}", format_time(when))));
    let executed = durations(cluster, failed).executed.and_then(pcmk_types::number::integer);
    if let Some(exec_ms) = executed.and_then(|ms| u64::try_from(ms).ok()).filter(|ms| *ms > 0) {
        text.push_str(&format!(" after {}", readable_interval(exec_ms)));
    }
    text
}

/// As [`failed_action_list`], in XML. Here `format_time` must include the UTC offset.
pub fn failed_action_list_xml(
    cluster: &Cluster,
    filter: &StatusFilter,
    format_time: &dyn Fn(i64) -> String,
) -> Option<Element> {
    if cluster.failed_ops.is_empty() {
        return None;
    }
    let failures: Vec<Element> = shown_failures(cluster, filter)
        .map(|failed| element(cluster, failed, format_time))
        .collect();
    (!failures.is_empty()).then(|| Element::new("failures").with_children(failures))
}

fn element(cluster: &Cluster, failed: &FailedOp, format_time: &dyn Fn(i64) -> String) -> Element {
    let entry = &failed.entry;
    let rc = entry.rc.unwrap_or(0);
    let name = if entry.key().is_some() { "op_key" } else { "id" };
    let element = Element::new("failure")
        .with_opt(name, entry.history_key())
        .with("node", &*failed.node)
        .with("exitstatus", agent_status_text_at(cluster.feature_set, rc))
        .with("exitreason", entry.exit_reason().unwrap_or("none"))
        .with("exitcode", rc.to_string())
        .with_opt("call", entry.call_id_text())
        .with("status", entry.status.unwrap_or(ExecStatus::Done).text_at(cluster.feature_set));
    let Some(when) = entry.recorded_change().filter(|when| *when > 0) else { return element };
    let durations = durations(cluster, failed);
    element
        .with("last-rc-change", format_time(when))
        .with_opt("queued", durations.queued)
        .with_opt("exec", durations.executed)
        .with("interval", entry.interval_ms.to_string())
        .with_opt("task", entry.task.as_ref().map(Task::as_str))
}

/// The failures that pass the filter, without probes that are treated as "not running".
fn shown_failures<'a>(
    cluster: &'a Cluster,
    filter: &'a StatusFilter,
) -> impl Iterator<Item = &'a FailedOp> {
    cluster.failed_ops.iter().filter(|failed| {
        let key_parts = failed.entry.history_key().and_then(|key| parse_op_key(key));
        filter.includes_node(&failed.node)
            && !failed.entry.is_masked_probe()
            && key_parts.is_some_and(|(rsc, ..)| filter.resources.accepts_resource(rsc))
    })
}

/// Looks up an operation's durations in the CIB.
fn durations<'a>(cluster: &'a Cluster, failed: &FailedOp) -> Durations<'a> {
    let status = cluster.document.root().child("status");
    let states = status.into_iter().flat_map(NodeRef::elements);
    let of_node = |state: &NodeRef<'_>| {
        let node = cluster.find_node(state.attr("id").unwrap_or_default(), state.attr("uname"));
        node.is_some_and(|node| cluster[node].name == failed.node)
    };
    let entries = states.filter(of_node).flat_map(cib_status::Entry::all_in).map(|entry| entry.0);
    let wanted = &failed.entry;
    let mut entries = entries.filter(|entry| {
        entry.attr("id") == wanted.id() && entry.attr("call-id") == wanted.call_id_text()
    });
    let found = entries.next();
    let time = |name| found.and_then(|entry| entry.attr(name));
    Durations { queued: time("queue-time"), executed: time("exec-time") }
}
