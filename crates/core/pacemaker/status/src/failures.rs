//! Operations that failed, one by one.

use ha_xml::NodeRef;
use pcmk_types::interval::readable_interval;
use pcmk_types::key::parse_op_key;
use pcmk_types::ocf::agent_status_text_at;
use pcmk_types::{ExecStatus, Task};
use sched_model::Cluster;
use sched_model::history::FailedOp;

use crate::entry::Entry;
use crate::{Element, Only};

/// What is told of a failure beside what the model keeps.
struct Times<'a> {
    queued: Option<&'a str>,
    ran: Option<&'a str>,
}

/// The operations that failed, with the details of their entries in the history.
/// `local` shows a moment, in seconds since 1970, as C's `ctime` does.
pub fn failed_action_list(
    cluster: &Cluster,
    only: &Only,
    local: &dyn Fn(i64) -> String,
) -> Vec<Entry> {
    let lines: Vec<Entry> =
        shown(cluster, only).map(|failed| Entry::item(line(cluster, failed, local))).collect();
    if lines.is_empty() { lines } else { vec![Entry::list("Failed Resource Actions", lines)] }
}

fn line(cluster: &Cluster, failed: &FailedOp, local: &dyn Fn(i64) -> String) -> String {
    let entry = &failed.entry;
    let rc = entry.rc.unwrap_or(0);
    let times = times(cluster, failed);
    let mut text = format!(
        "{} on {} '{}' ({rc}): call={}, status='{}'",
        entry.history_key().unwrap_or("unknown operation"),
        failed.node,
        agent_status_text_at(cluster.feature_set, rc),
        entry.call_id_text().unwrap_or("unknown"),
        entry.status.unwrap_or(ExecStatus::Done).text_at(cluster.feature_set),
    );
    if let Some(why) = entry.exit_reason().filter(|why| !why.is_empty()) {
        text.push_str(&format!(", exitreason='{why}'"));
    }
    if let Some(when) = entry.recorded_change() {
        text.push_str(&format!(", last-rc-change='{}'", local(when)));
    }
    for (name, time) in [("queued", times.queued), ("exec", times.ran)] {
        if let Some(time) = time.filter(|time| !time.is_empty()) {
            text.push_str(&format!(", {name}={time}ms"));
        }
    }
    text
}

/// The operations that failed, each in a sentence. `local` as above.
pub fn failed_action_sentences(
    cluster: &Cluster,
    only: &Only,
    local: &dyn Fn(i64) -> String,
) -> Vec<Entry> {
    let lines: Vec<Entry> =
        shown(cluster, only).map(|failed| Entry::item(sentence(cluster, failed, local))).collect();
    if lines.is_empty() { lines } else { vec![Entry::list("Failed Resource Actions", lines)] }
}

fn sentence(cluster: &Cluster, failed: &FailedOp, local: &dyn Fn(i64) -> String) -> String {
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
    let reason = entry.exit_reason().filter(|why| !why.is_empty());
    let status = entry.status.unwrap_or(ExecStatus::Done);
    if status == ExecStatus::Done {
        text.push_str(&format!(
            " returned '{}'",
            agent_status_text_at(cluster.feature_set, entry.rc.unwrap_or(0))
        ));
        text.extend(reason.map(|why| format!(" ({why})")));
    } else {
        let why = reason.map(|why| format!(": {why}")).unwrap_or_default();
        text.push_str(&format!(
            " could not be executed ({}{why})",
            status.text_at(cluster.feature_set)
        ));
    }
    text.extend(entry.recorded_change().map(|when| format!(" at {}", local(when))));
    let ran = times(cluster, failed).ran.and_then(pcmk_types::number::integer);
    if let Some(ran_ms) = ran.and_then(|ms| u64::try_from(ms).ok()).filter(|ms| *ms > 0) {
        text.push_str(&format!(" after {}", readable_interval(ran_ms)));
    }
    text
}

/// The same as XML. `local` shows a moment with the offset of the time zone.
pub fn failed_action_list_xml(
    cluster: &Cluster,
    only: &Only,
    local: &dyn Fn(i64) -> String,
) -> Option<Element> {
    if cluster.failed.is_empty() {
        return None;
    }
    let failures: Vec<Element> =
        shown(cluster, only).map(|failed| element(cluster, failed, local)).collect();
    (!failures.is_empty()).then(|| Element::new("failures").with_children(failures))
}

fn element(cluster: &Cluster, failed: &FailedOp, local: &dyn Fn(i64) -> String) -> Element {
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
    let times = times(cluster, failed);
    element
        .with("last-rc-change", local(when))
        .with_opt("queued", times.queued)
        .with_opt("exec", times.ran)
        .with("interval", entry.interval_ms.to_string())
        .with_opt("task", entry.task.as_ref().map(Task::as_str))
}

/// Those that are asked for; of probes only what means more than that nothing is there.
fn shown<'a>(cluster: &'a Cluster, only: &'a Only) -> impl Iterator<Item = &'a FailedOp> {
    cluster.failed.iter().filter(|failed| {
        let of = failed.entry.history_key().and_then(|key| parse_op_key(key));
        only.has_node(&failed.node)
            && !failed.entry.is_masked_probe()
            && of.is_some_and(|(rsc, ..)| only.resources.resource(rsc))
    })
}

/// How long it waited and ran, as its entry has it.
fn times<'a>(cluster: &'a Cluster, failed: &FailedOp) -> Times<'a> {
    let status = cluster.document.root().child("status");
    let states = status.into_iter().flat_map(NodeRef::elements);
    let of_node = |state: &NodeRef<'_>| {
        let node = cluster.node_with(state.attr("id").unwrap_or_default(), state.attr("uname"));
        node.is_some_and(|node| cluster[node].name == failed.node)
    };
    let entries = states.filter(of_node).flat_map(cib_status::Entry::all_in).map(|entry| entry.0);
    let wanted = &failed.entry;
    let mut entries = entries.filter(|entry| {
        entry.attr("id") == wanted.id() && entry.attr("call-id") == wanted.call_id_text()
    });
    let found = entries.next();
    let time = |name| found.and_then(|entry| entry.attr(name));
    Times { queued: time("queue-time"), ran: time("exec-time") }
}
