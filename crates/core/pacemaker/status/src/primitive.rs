//! [STATUS-2] Formats a primitive.

use pcmk_types::Task;
use pcmk_types::ocf::agent_status_text_at;
use sched_model::role::has_provider;
use sched_model::{Cluster, NodeIdx, Resource, Role, RscFlags, RscIdx};

use crate::output_item::OutputItem;
use crate::{ShowOptions, StatusFilter};

/// A primitive's line, if it passes the filter.
pub(crate) fn entry(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
    if !filter.includes(cluster, rsc, true) {
        return None;
    }
    let resource = &cluster[rsc];
    let node = cluster.current_node(rsc).or(resource.pending_node);
    named_entry(cluster, rsc, resource.display_id(), node, show)
}

/// A primitive's line with the given name and node. An implicit connection is omitted unless
/// `show.implicit` is set.
pub(crate) fn named_entry(
    cluster: &Cluster,
    rsc: RscIdx,
    name: &str,
    node: Option<NodeIdx>,
    show: ShowOptions,
) -> Option<OutputItem> {
    let internal = cluster[rsc].meta("internal_rsc");
    let internal = internal.is_some_and(pcmk_types::boolean::is_true);
    if internal && !show.implicit {
        return None;
    }
    let text = describe(cluster, rsc, name, node, show);
    Some(OutputItem::Item { text, class: Some(class(&cluster[rsc])) })
}

/// The CSS class of a primitive's line. Upstream uses `rsc-managed` for unmanaged resources.
fn class(resource: &Resource) -> &'static str {
    if !resource.is(RscFlags::MANAGED) {
        "rsc-managed"
    } else if resource.is(RscFlags::FAILED) || resource.running_on.is_empty() {
        "rsc-failed"
    } else if resource.running_on.len() > 1 {
        "rsc-multiple"
    } else if resource.is(RscFlags::IGNORE_FAILURE) {
        "rsc-failure-ignored"
    } else {
        "rsc-ok"
    }
}

/// The text of a primitive's line: its name, agent, state and node, and notes in parentheses.
pub(crate) fn describe(
    cluster: &Cluster,
    rsc: RscIdx,
    name: &str,
    node: Option<NodeIdx>,
    show: ShowOptions,
) -> String {
    let resource = &cluster[rsc];
    let several = resource.running_on.len() > 1;
    let node = node.or(resource.lock_node).filter(|_| !show.resource_only && !several);
    let mut text = format!("{name}\t({}):\t", agent_of(resource));
    for word in state_words(cluster, rsc, show) {
        text.push(' ');
        text.push_str(word);
    }
    if let Some(node) = node {
        text.push(' ');
        text.push_str(&cluster[node].name);
    }
    if shown_role(cluster, rsc) == Role::Stopped
        && let Some(status) = failed_probe(cluster, rsc, node)
    {
        text.push_str(&format!(" ({}) ", agent_status_text_at(cluster.feature_set, status)));
    }
    let flags = flags(cluster, rsc, node, show);
    if !flags.is_empty() {
        text.push_str(&format!(" ({})", flags.join(", ")));
    }
    if (show.resource_only || show.descriptions || several)
        && let Some(description) = resource.def.attr("description")
    {
        text.push_str(&format!(" ({description})"));
    }
    if !show.resource_only && several {
        let names = resource.running_on.iter().map(|node| &*cluster[*node].name);
        text.push_str(&format!(" [ {} ]", names.collect::<Vec<_>>().join(" ")));
    }
    text
}

/// The agent as `class:provider:type` or `class:type`.
fn agent_of(resource: &Resource) -> String {
    let (class, provider, kind) = resource.def.agent().unwrap_or(("unknown", None, "unknown"));
    match provider.filter(|_| has_provider(class)) {
        Some(provider) => format!("{class}:{provider}:{kind}"),
        None => format!("{class}:{kind}"),
    }
}

fn state_words(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> Vec<&'static str> {
    let resource = &cluster[rsc];
    let role = shown_role(cluster, rsc);
    let mut words = Vec::new();
    if resource.is(RscFlags::REMOVED) {
        words.push("ORPHANED");
    }
    if resource.is(RscFlags::FAILED) {
        words.push("FAILED");
        if role > Role::Unpromoted {
            words.push(show.role_text(cluster, role));
        }
    } else {
        words.push(shown_state(cluster, rsc, show));
    }
    words
}

/// The role, or the pending operation (such as `Starting`) if those are shown.
pub(crate) fn shown_state(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> &'static str {
    let task = cluster[rsc].pending_task.as_ref().map(Task::to_lowercase).unwrap_or_default();
    let pending_state = match task {
        Task::Start => Some("Starting"),
        Task::Stop => Some("Stopping"),
        Task::MigrateTo | Task::MigrateFrom => Some("Migrating"),
        Task::Promote => Some("Promoting"),
        Task::Demote => Some("Demoting"),
        _ => None,
    };
    pending_state
        .filter(|_| show.pending)
        .unwrap_or_else(|| show.role_text(cluster, shown_role(cluster, rsc)))
}

/// `Monitoring`, if a monitor is pending and pending operations are shown.
pub(crate) fn shown_task(resource: &Resource, show: ShowOptions) -> Option<&'static str> {
    let task = resource.pending_task.as_ref().filter(|_| show.pending)?;
    task.eq_ignore_case(&Task::Monitor).then_some("Monitoring")
}

fn shown_role(cluster: &Cluster, rsc: RscIdx) -> Role {
    let role = cluster[rsc].role;
    if role == Role::Started && cluster.top_is_promotable(rsc) { Role::Unpromoted } else { role }
}

fn flags(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>, show: ShowOptions) -> Vec<String> {
    let resource = &cluster[rsc];
    let mut flags = Vec::new();
    let mut add = |flag: &str| flags.push(flag.to_string());
    if node.is_some_and(|node| !cluster[node].online && cluster[node].unclean) {
        add("UNCLEAN");
    }
    if node.is_some() && node == resource.lock_node {
        add("LOCKED");
    }
    if let Some(task) = shown_task(resource, show) {
        add(task);
    }
    if let Some(target_role) = resource.meta("target-role") {
        match Role::parse(Some(target_role)) {
            Role::Stopped => add("disabled"),
            Role::Unpromoted if cluster.top_is_promotable(rsc) => {
                add(&format!("target-role:{target_role}"));
            }
            Role::Unpromoted | Role::Unknown | Role::Started | Role::Promoted => {}
        }
    }
    if resource.is(RscFlags::BLOCKED) {
        add("blocked");
    } else if resource.is(RscFlags::MAINTENANCE) {
        add("maintenance");
    } else if !resource.is(RscFlags::MANAGED) {
        add("unmanaged");
    }
    if resource.is(RscFlags::IGNORE_FAILURE) {
        add("failure ignored");
    }
    flags
}

/// The exit status of a probe that failed and is treated as "not running", on `node` or on any
/// node.
pub(crate) fn failed_probe(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>) -> Option<i32> {
    let outermost = &cluster[cluster.outermost(rsc)];
    let cloned = outermost.as_clone().and(outermost.def.children.first());
    let name = cloned.map_or(&cluster[rsc].id, |other| &other.id);
    let failed = cluster.failed_ops.iter().find(|failed| {
        // Old history entries do not name their node.
        let Some(on_node) = failed.entry.on_node() else { return false };
        let is_on_node = node.is_none_or(|node| on_node.eq_ignore_ascii_case(&cluster[node].name));
        let key = failed.entry.history_key();
        let parts = key.and_then(pcmk_types::key::parse_op_key);
        is_on_node
            && failed.entry.is_masked_probe()
            && parts.is_some_and(|(other, ..)| other == &**name)
    });
    failed.map(|failed| failed.entry.rc.unwrap_or(0))
}
