//! `--list-operations` and `--list-all-operations`.

use ha_xml::{Element, NodeRef};
use pcmk_types::ExecStatus;
use sched_model::Cluster;
use sched_model::history::EntryId;

use super::args::Args;
use super::session::Session;
use crate::output::Output;
use crate::resources::{BaseNameMatch, find};
use crate::times::format_ctime;

/// Lists the operation history, for `resource` and `--node` only if they are given. A group, clone
/// or bundle stands for the resources in it.
pub(super) fn list(
    session: &Session,
    resource: Option<&str>,
    active_only: bool,
    args: &Args,
    output: &mut Output,
) {
    let cluster = &session.cluster;
    let status = cluster.document.root().child("status");
    let states = status.into_iter().flat_map(NodeRef::elements);
    let is_selected_resource = |id: &str| {
        let found = find(cluster, id, BaseNameMatch::Anonymous);
        let mut lineage = std::iter::successors(found, |rsc| cluster[*rsc].parent).skip(1);
        resource.is_none_or(|name| {
            name.eq_ignore_ascii_case(id) || lineage.any(|rsc| *cluster[rsc].def.id == *name)
        })
    };
    let mut elements = Vec::new();
    for (at, state) in states.filter(|state| state.is("node_state")).enumerate() {
        let Some(name) = state.attr("uname") else { continue };
        let Some(node) = cluster.node_named(name) else { continue };
        let is_selected = args.node.as_ref().is_none_or(|node| node.eq_ignore_ascii_case(name));
        if !is_selected || !(cluster[node].online || cluster.options.fencing_enabled) {
            continue;
        }
        let lists = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
        let histories = lists.into_iter().flat_map(NodeRef::elements);
        for (index, history) in histories.filter(|one| one.is("lrm_resource")).enumerate() {
            let id = history.attr("id").unwrap_or_default();
            if !is_selected_resource(id) {
                continue;
            }
            // The unpacked histories are in the same order as their XML elements.
            let ids = cluster.histories.states[at].resources[index].entries();
            let entries = cib_status::History(history).entries().map(|entry| entry.0);
            let entries: Vec<(EntryId, NodeRef<'_>)> = ids.zip(entries).collect();
            for entry in select_entries(cluster, &entries, active_only) {
                output.line(&operation_line(cluster, id, name, entry));
                elements.push(operation_xml(cluster, id, name, entry));
            }
        }
    }
    if !elements.is_empty() {
        output.element(Element::new("operations").with_children(elements));
    }
}

/// Sorts history entries in the order of their execution. With `active_only`, returns those since
/// the last start, or none if the resource has stopped since then.
fn select_entries<'a>(
    cluster: &Cluster,
    entries: &[(EntryId, NodeRef<'a>)],
    active_only: bool,
) -> Vec<NodeRef<'a>> {
    let sorted = cluster.histories.sorted(entries.iter().map(|(id, _)| *id));
    let (start, stop) = match active_only {
        true => cluster.histories.active_range(&sorted, false),
        false => (0, -1),
    };
    if start < stop {
        return Vec::new();
    }
    let since = sorted.into_iter().skip(usize::try_from(start).unwrap_or(0));
    since
        .filter_map(|id| entries.iter().find(|(known, _)| *known == id))
        .map(|(_, entry)| *entry)
        .collect()
}

fn status_text(cluster: &Cluster, entry: NodeRef<'_>) -> &'static str {
    const UNKNOWN: i32 = -2;
    let number = pcmk_types::number::int_at_least(entry.attr("op-status"), UNKNOWN);
    ExecStatus::from_history(number).text_at(cluster.feature_set)
}

fn operation_line(cluster: &Cluster, id: &str, node: &str, entry: NodeRef<'_>) -> String {
    let text = |name: &str| entry.attr(name).unwrap_or("(null)");
    let resource_text = match find(cluster, id, BaseNameMatch::Never) {
        Some(rsc) => status::resource_line(cluster, rsc),
        None => format!("Unknown resource {id}"),
    };
    let key = entry.attr("operation_key").unwrap_or(text("id"));
    let when = entry.attr("last-rc-change").and_then(pcmk_types::number::integer);
    let when = when.map_or(String::new(), |when| {
        format!(", last-rc-change='{}', exec={}ms", format_ctime(when), text("exec-time"))
    });
    let (call, rc, status) = (text("call-id"), text("rc-code"), status_text(cluster, entry));
    format!("{resource_text}: {key} (node={node}, call={call}, rc={rc}{when}): {status}")
}

fn operation_xml(cluster: &Cluster, id: &str, node: &str, entry: NodeRef<'_>) -> Element {
    let key = entry.attr("operation_key").or(entry.attr("id"));
    let element = Element::new("operation")
        .with_opt("op", key)
        .with("node", node)
        .with_opt("call", entry.attr("call-id"))
        .with_opt("rc", entry.attr("rc-code"))
        .with("status", status_text(cluster, entry));
    let element = match find(cluster, id, BaseNameMatch::Never) {
        Some(rsc) => {
            let resource = &cluster[rsc];
            let (class, provider, kind) = resource.def.agent().unwrap_or(("", None, ""));
            let provider = provider.filter(|_| sched_model::role::has_provider(class));
            let agent = format!("{class}:{}:{kind}", provider.unwrap_or_default());
            element.with("rsc", resource.display_id()).with("agent", agent)
        }
        None => element,
    };
    let when = entry.attr("last-rc-change").and_then(pcmk_types::number::integer);
    match when {
        Some(when) => {
            let element = element.with("last-rc-change", format_ctime(when));
            element.with_opt("exec-time", entry.attr("exec-time"))
        }
        None => element,
    }
}
