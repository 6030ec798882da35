//! `--list`, `--list-raw` and `--list-cts`, which list all resources.

use std::sync::Arc;

use ha_xml::{Element, NodeRef};
use pcmk_types::Task;
use pcmk_types::codes::ExitCode;
use sched_model::{Cluster, RscFlags, RscIdx};
use status::{ShowOptions, StatusFilter};

use super::error::CommandError;
use super::session::Session;
use crate::output::Output;

/// `--list`: prints the status of all resources, including the inactive ones.
pub(super) fn list(session: &mut Session, output: &mut Output) -> Result<(), CommandError> {
    status::include_offline_members(&mut session.cluster);
    let show = ShowOptions { inactive: true, resource_only: true, ..with_pending() };
    let (cluster, only) = (&session.cluster, StatusFilter::default());
    let entries = status::resource_list(cluster, &only, show, true);
    let mut text = String::new();
    entries.iter().for_each(|entry| entry.write(0, &mut text));
    output.text(&text);
    match status::resource_list_xml(cluster, &only, show) {
        Some(list) => output.element(list),
        None if output.is_xml() => return Err(CommandError::Failed(ExitCode::NOSUCH)),
        None => {}
    }
    Ok(())
}

/// The default display options, with pending operations.
pub(super) fn with_pending() -> ShowOptions {
    ShowOptions {
        pending: true,
        newer_api: crate::output::has_newer_api_schema(),
        ..ShowOptions::default()
    }
}

/// `--list-raw`: prints the IDs of all primitives and clone instances.
pub(super) fn list_raw(session: &Session, output: &mut Output) -> Result<(), CommandError> {
    let cluster = &session.cluster;
    if cluster.top_level.is_empty() {
        output.error("NO resources configured\n");
        return Err(CommandError::Failed(ExitCode::NOSUCH));
    }
    let mut names = Vec::new();
    cluster.top_level.iter().for_each(|rsc| collect_ids(cluster, *rsc, &mut names));
    names.iter().for_each(|name| output.line(name));
    let items = names.iter().map(|name| Element::new("item").with("name", "resource").text(name));
    let list = Element::new("list").with("name", "resource names");
    output.element(list.with("count", names.len().to_string()).with_children(items));
    Ok(())
}

fn collect_ids(cluster: &Cluster, rsc: RscIdx, names: &mut Vec<Arc<str>>) {
    let resource = &cluster[rsc];
    if resource.children.is_empty() {
        names.push(Arc::clone(&resource.id));
    }
    resource.children.iter().for_each(|child| collect_ids(cluster, *child, names));
}

/// `--list-cts`: prints the resources and colocations in the format that upstream's Cluster Test
/// Suite parses.
pub(super) fn list_cts(session: &Session, output: &mut Output) {
    let cluster = &session.cluster;
    for rsc in &cluster.top_level {
        print_cts_line(cluster, *rsc, output);
    }
    let constraints = cluster.document.root().child("configuration");
    let constraints = constraints.and_then(|config| config.child("constraints"));
    let constraints = constraints.into_iter().flat_map(NodeRef::elements);
    for one in constraints.filter(|one| one.is("rsc_colocation") && one.attr("id").is_some()) {
        let names = ["id", "rsc", "with-rsc", "score", "rsc-role", "with-rsc-role"];
        let fields = names.map(|name| one.attr(name).unwrap_or("NA"));
        output.info(&format!("Constraint rsc_colocation {}", fields.join(" ")));
    }
}

fn print_cts_line(cluster: &Cluster, rsc: RscIdx, output: &mut Output) {
    let resource = &cluster[rsc];
    let attr = |name: &str| resource.def.attr(name);
    let parent = resource.parent.map_or("NA", |parent| &cluster[parent].id);
    let host = cluster.current_node(rsc).map_or("NA", |node| &cluster[node].name);
    let is_fencing = attr("class") == Some("stonith");
    let needs_quorum = i32::from(!is_fencing);
    let is_starting =
        resource.pending_task.as_ref().is_some_and(|task| task.eq_ignore_case(&Task::Start));
    let flags =
        upstream_flags(resource.flags) | u64::from(is_fencing) << 6 | u64::from(is_starting) << 19;
    output.info(&format!(
        "Resource: {} {} {} {parent} {} {} {} {host} {needs_quorum} {flags} {flags:#018x}",
        resource.def.element,
        resource.id,
        resource.history_name.as_deref().unwrap_or(&resource.id),
        attr("provider").unwrap_or("NA"),
        attr("class").unwrap_or("(null)"),
        attr("type").unwrap_or("(null)"),
    ));
    resource.children.iter().for_each(|child| print_cts_line(cluster, *child, output));
}

/// Converts resource flags to upstream's bit numbers.
fn upstream_flags(flags: RscFlags) -> u64 {
    const BITS: [(RscFlags, u32); 18] = [
        (RscFlags::REMOVED, 0),
        (RscFlags::MANAGED, 1),
        (RscFlags::BLOCKED, 2),
        (RscFlags::NOTIFY, 4),
        (RscFlags::UNIQUE, 5),
        (RscFlags::PROMOTABLE, 7),
        (RscFlags::UNASSIGNED, 8),
        (RscFlags::STOP_IF_FAILED, 12),
        (RscFlags::STOP_IF_FAILED, 21),
        (RscFlags::REMOTE_NESTING_ALLOWED, 14),
        (RscFlags::CRITICAL, 15),
        (RscFlags::FAILED, 16),
        (RscFlags::IGNORE_FAILURE, 24),
        (RscFlags::MIGRATABLE, 23),
        (RscFlags::MAINTENANCE, 26),
        (RscFlags::HAS_FILLER, 27),
        (RscFlags::NEEDS_QUORUM, 28),
        (RscFlags::NEEDS_FENCING, 29),
    ];
    let set = BITS.iter().filter(|(flag, _)| flags.contains(*flag));
    // Bit 18 is upstream's "runnable" flag, which every resource has before scheduling.
    set.fold(1 << 18, |number, (_, bit)| number | 1 << bit)
}
