//! What is asked about resources.

use std::sync::Arc;

use ha_xml::{Document, Form, NodeRef};
use pcmk_types::codes::ExitCode;
use pcmk_types::{ExecStatus, Task};
use sched_model::history::EntryId;
use sched_model::{Cluster, Kind, NodeIdx, Role, RscFlags, RscIdx};
use status::{Entry, Only, Show};

use super::End;
use super::options::{Asked, SetKind};
use super::session::Scene;
use crate::output::Output;
use crate::resources::{BaseName, find};
use crate::times::like_ctime;
use ha_xml::Element;

/// `--list`
pub(super) fn list(scene: &Scene, output: &mut Output) -> Result<ExitCode, End> {
    let show = Show { inactive: true, resource_only: true, ..with_pending() };
    let (cluster, only) = (&scene.cluster, Only::default());
    let entries = status::resource_list(cluster, &only, show, true);
    print(&entries, output, true);
    match status::resource_list_xml(cluster, &only, show) {
        Some(list) => output.element(list),
        None if output.is_xml() => return Err(End::code(ExitCode::NOSUCH)),
        None => {}
    }
    Ok(ExitCode::OK)
}

fn with_pending() -> Show {
    Show { pending: true, newer_api: crate::output::api_is_newer(), ..Show::default() }
}

/// Lists as text: with titles and stars, or lines alone.
fn print(entries: &[Entry], output: &mut Output, is_fancy: bool) {
    let mut text = String::new();
    for entry in entries {
        match is_fancy {
            true => entry.write(0, &mut text),
            false => entry.write_plain(&mut text),
        }
    }
    output.text(&text);
}

/// `--list-raw`
pub(super) fn names(scene: &Scene, output: &mut Output) -> Result<ExitCode, End> {
    let cluster = &scene.cluster;
    if cluster.top.is_empty() {
        output.error("NO resources configured\n");
        return Err(End::code(ExitCode::NOSUCH));
    }
    let mut names = Vec::new();
    cluster.top.iter().for_each(|rsc| add_names(cluster, *rsc, &mut names));
    names.iter().for_each(|name| output.line(name));
    let items = names.iter().map(|name| Element::new("item").with("name", "resource").text(name));
    let list = Element::new("list").with("name", "resource names");
    output.element(list.with("count", names.len().to_string()).with_children(items));
    Ok(ExitCode::OK)
}

fn add_names(cluster: &Cluster, rsc: RscIdx, names: &mut Vec<Arc<str>>) {
    let resource = &cluster[rsc];
    if resource.children.is_empty() {
        names.push(Arc::clone(&resource.id));
    }
    resource.children.iter().for_each(|child| add_names(cluster, *child, names));
}

/// `--list-cts`, which the reference's test suite reads.
pub(super) fn for_tests(scene: &Scene, output: &mut Output) -> Result<ExitCode, End> {
    let cluster = &scene.cluster;
    for rsc in &cluster.top {
        test_line(cluster, *rsc, output);
    }
    let constraints = cluster.document.root().child("configuration");
    let constraints = constraints.and_then(|config| config.child("constraints"));
    let constraints = constraints.into_iter().flat_map(NodeRef::elements);
    for one in constraints.filter(|one| one.is("rsc_colocation") && one.attr("id").is_some()) {
        let names = ["id", "rsc", "with-rsc", "score", "rsc-role", "with-rsc-role"];
        let words = names.map(|name| one.attr(name).unwrap_or("NA"));
        output.info(&format!("Constraint rsc_colocation {}", words.join(" ")));
    }
    Ok(ExitCode::OK)
}

fn test_line(cluster: &Cluster, rsc: RscIdx, output: &mut Output) {
    let resource = &cluster[rsc];
    let attr = |name: &str| resource.def.attr(name);
    let parent = resource.parent.map_or("NA", |parent| &cluster[parent].id);
    let host = cluster.current_node(rsc).map_or("NA", |node| &cluster[node].name);
    let is_fencing = attr("class") == Some("stonith");
    let needs_quorum = i32::from(!is_fencing);
    let is_starting =
        resource.pending_task.as_ref().is_some_and(|task| task.eq_ignore_case(&Task::Start));
    let flags =
        test_flags(resource.flags) | u64::from(is_fencing) << 6 | u64::from(is_starting) << 19;
    output.info(&format!(
        "Resource: {} {} {} {parent} {} {} {} {host} {needs_quorum} {flags} {flags:#018x}",
        resource.def.element,
        resource.id,
        resource.history_name.as_deref().unwrap_or(&resource.id),
        attr("provider").unwrap_or("NA"),
        attr("class").unwrap_or("(null)"),
        attr("type").unwrap_or("(null)"),
    ));
    resource.children.iter().for_each(|child| test_line(cluster, *child, output));
}

/// Flags by the reference's numbers.
fn test_flags(flags: RscFlags) -> u64 {
    const NUMBERS: [(RscFlags, u32); 18] = [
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
    let set = NUMBERS.iter().filter(|(flag, _)| flags.has(*flag));
    // The reference's "runnable", which all are before anything is decided.
    set.fold(1 << 18, |number, (_, bit)| number | 1 << bit)
}

/// `--list-operations`, or all of them.
pub(super) fn operations(
    scene: &Scene,
    asked: &Asked,
    only_active: bool,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let cluster = &scene.cluster;
    let status = cluster.document.root().child("status");
    let states = status.into_iter().flat_map(NodeRef::elements);
    let mut elements = Vec::new();
    for (at, state) in states.filter(|state| state.is("node_state")).enumerate() {
        let Some(name) = state.attr("uname") else { continue };
        let Some(node) = cluster.node_named(name) else { continue };
        let is_asked = asked.node.as_ref().is_none_or(|asked| asked.eq_ignore_ascii_case(name));
        if !is_asked || !(cluster[node].online || cluster.options.fencing) {
            continue;
        }
        let lists = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
        let histories = lists.into_iter().flat_map(NodeRef::elements);
        for (place, history) in histories.filter(|one| one.is("lrm_resource")).enumerate() {
            let id = history.attr("id").unwrap_or_default();
            if asked.resource.as_ref().is_some_and(|asked| !asked.eq_ignore_ascii_case(id)) {
                continue;
            }
            let told = cluster.histories.states[at].resources[place].entries();
            let entries = cib_status::History(history).entries().map(|entry| entry.0);
            let entries: Vec<(EntryId, NodeRef<'_>)> = told.zip(entries).collect();
            for entry in chosen(cluster, &entries, only_active) {
                output.line(&operation_line(cluster, id, name, entry));
                elements.push(operation_xml(cluster, id, name, entry));
            }
        }
    }
    if !elements.is_empty() {
        output.element(Element::new("operations").with_children(elements));
    }
    Ok(ExitCode::OK)
}

/// Entries in the order in which they were run; of the active ones those since the start.
fn chosen<'a>(
    cluster: &Cluster,
    entries: &[(EntryId, NodeRef<'a>)],
    only_active: bool,
) -> Vec<NodeRef<'a>> {
    let sorted = cluster.histories.sorted(entries.iter().map(|(id, _)| *id));
    let (start, stop) = match only_active {
        true => cluster.histories.active_range(&sorted),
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

fn status_of(cluster: &Cluster, entry: NodeRef<'_>) -> &'static str {
    const UNKNOWN: i32 = -2;
    let number = pcmk_types::number::int_at_least(entry.attr("op-status"), UNKNOWN);
    ExecStatus::from_history(number).text_at(cluster.feature_set)
}

fn operation_line(cluster: &Cluster, id: &str, node: &str, entry: NodeRef<'_>) -> String {
    let text = |name: &str| entry.attr(name).unwrap_or("(null)");
    let what = match find(cluster, id, BaseName::Nothing) {
        Some(rsc) => status::resource_line(cluster, rsc),
        None => format!("Unknown resource {id}"),
    };
    let key = entry.attr("operation_key").unwrap_or(text("id"));
    let when = entry.attr("last-rc-change").and_then(pcmk_types::number::integer);
    let when = when.map_or(String::new(), |when| {
        format!(", last-rc-change='{}', exec={}ms", like_ctime(when), text("exec-time"))
    });
    let (call, rc, status) = (text("call-id"), text("rc-code"), status_of(cluster, entry));
    format!("{what}: {key} (node={node}, call={call}, rc={rc}{when}): {status}")
}

fn operation_xml(cluster: &Cluster, id: &str, node: &str, entry: NodeRef<'_>) -> Element {
    let key = entry.attr("operation_key").or(entry.attr("id"));
    let element = Element::new("operation")
        .with_opt("op", key)
        .with("node", node)
        .with_opt("call", entry.attr("call-id"))
        .with_opt("rc", entry.attr("rc-code"))
        .with("status", status_of(cluster, entry));
    let element = match find(cluster, id, BaseName::Nothing) {
        Some(rsc) => {
            let resource = &cluster[rsc];
            let (class, provider, kind) = resource.def.agent().unwrap_or(("", None, ""));
            let provider = provider.filter(|_| sched_model::role::has_provider(class));
            let agent = format!("{class}:{}:{kind}", provider.unwrap_or_default());
            element.with("rsc", resource.shown_id()).with("agent", agent)
        }
        None => element,
    };
    let when = entry.attr("last-rc-change").and_then(pcmk_types::number::integer);
    match when {
        Some(when) => {
            let element = element.with("last-rc-change", like_ctime(when));
            element.with_opt("exec-time", entry.attr("exec-time"))
        }
        None => element,
    }
}

/// `--query-xml`, with what its template has where that is wanted.
pub(super) fn configuration(
    scene: &Scene,
    expanded: bool,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let (cluster, rsc) = (&scene.cluster, scene.resource()?);
    let show = with_pending();
    let mut text = written(cluster, rsc, expanded);
    if let Some(number) = instance(cluster, rsc) {
        text = marked(&text, number);
    }
    print(&status::resource_entry(cluster, rsc, show), output, false);
    output.text(&format!("Resource XML:\n{text}"));
    let shown = status::resource_xml(cluster, rsc, show);
    let config = Element::new("resource_config").with_children(shown);
    output.element(config.child(Element::new("xml").cdata(&text)));
    Ok(ExitCode::OK)
}

/// As the reference marks an instance's copy, and what is in it.
fn marked(text: &str, number: u32) -> String {
    let mark = |line: &str| {
        let tag = line.trim_start();
        let is_resource = tag.starts_with("<primitive ") || tag.starts_with("<group ");
        let end = line.find('>').filter(|_| is_resource)?;
        let end = if line[..end].ends_with('/') { end - 1 } else { end };
        Some(format!("{} clone=\"{number}\"{}", &line[..end], &line[end..]))
    };
    let lines = text.split_inclusive('\n');
    lines.map(|line| mark(line).unwrap_or_else(|| line.to_owned())).collect()
}

/// The number of the clone's instance that a resource is, or is a part of.
fn instance(cluster: &Cluster, rsc: RscIdx) -> Option<u32> {
    let parent = |rsc: RscIdx| cluster[rsc].parent;
    let is_clone = |rsc: RscIdx| cluster[rsc].kind() == Kind::Clone;
    let is_instance = parent(rsc).is_some_and(|above| {
        is_clone(above)
            || (cluster[above].kind() == Kind::Group && parent(above).is_some_and(is_clone))
    });
    let number = cluster[rsc].id.rsplit_once(':').and_then(|(_, number)| number.parse().ok());
    is_instance.then_some(number.unwrap_or(0))
}

/// A resource's element of the configuration.
fn written(cluster: &Cluster, rsc: RscIdx, expanded: bool) -> String {
    let id = &cluster[rsc].def.id;
    let resources = cluster.document.root().child("configuration");
    let resources = resources.and_then(|config| config.child("resources"));
    let mut elements = resources.into_iter().flat_map(NodeRef::descendants);
    let is = |element: &NodeRef<'_>| element.is_element() && element.attr("id") == Some(id);
    let Some(element) = elements.find(is) else { return implied(cluster, rsc) };
    let template = element.attr("template").filter(|_| expanded);
    let template = template.and_then(|name| resources?.child_with_id("template", name));
    let Some(template) = template else { return element.to_text(Form::FORMATTED) };
    let expanded = super::template::expanded(element, template);
    expanded.map_or_else(|_| element.to_text(Form::FORMATTED), |text| text.to_text(Form::FORMATTED))
}

/// The element of a resource that is in no configuration: one that the cluster made, or
/// that was removed.
fn implied(cluster: &Cluster, rsc: RscIdx) -> String {
    let def = &cluster[rsc].def;
    let Ok(mut document) = Document::new(&def.element) else { return String::new() };
    let root = document.root().id();
    for (name, value) in &def.attrs {
        // A name that was an attribute's can be one again.
        let _ = document.set_attr(root, name, value);
    }
    document.to_text(Form::FORMATTED)
}

/// `--locate`
pub(super) fn locate(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let (cluster, rsc) = (&scene.cluster, scene.resource()?);
    let name = asked.resource.as_deref().unwrap_or_default();
    let places = places(cluster, rsc, name);
    if places.is_empty() && !asked.quiet && !output.is_xml() {
        output.error(&format!("resource {name} is NOT running"));
    }
    for (node, is_promoted) in &places {
        let node = &cluster[*node].name;
        let role = if *is_promoted { " Promoted" } else { "" };
        output.line(&match asked.quiet {
            true => node.to_string(),
            false => format!("resource {name} is running on: {node}{role}"),
        });
    }
    let elements = places.iter().map(|(node, is_promoted)| {
        let element = Element::new("node").text(&cluster[*node].name);
        element.with_opt("state", is_promoted.then_some("promoted"))
    });
    output.element(Element::new("nodes").with("resource", name).with_children(elements));
    Ok(ExitCode::OK)
}

/// Where a resource runs, and whether it is promoted there; a clone where its instances do.
pub(super) fn places(cluster: &Cluster, rsc: RscIdx, name: &str) -> Vec<(NodeIdx, bool)> {
    let resource = &cluster[rsc];
    let top = cluster.uber_parent(rsc);
    let is_base = cluster[top].kind() == Kind::Clone
        && !resource.is(RscFlags::UNIQUE)
        && resource.history_name.as_deref() == Some(name)
        && *resource.id != *name;
    let clone = match resource.kind() {
        Kind::Clone => Some(rsc),
        _ if is_base => Some(top),
        _ => None,
    };
    let is_promoted = |rsc: RscIdx| cluster.state(rsc, true) == Role::Promoted;
    let Some(clone) = clone else {
        let nodes = resource.running_on.iter().rev();
        return nodes.map(|node| (*node, is_promoted(rsc))).collect();
    };
    let promotable = cluster[clone].is(RscFlags::PROMOTABLE);
    let mut places = Vec::new();
    for child in &cluster[clone].children {
        let promoted = promotable && is_promoted(*child);
        places.extend(cluster[*child].running_on.iter().map(|node| (*node, promoted)));
    }
    places.reverse();
    places
}

/// `--get-parameter`
pub(super) fn parameter(
    scene: &mut Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let rsc = scene.resource()?;
    let cluster = &mut scene.cluster;
    let name = asked.property.as_deref().unwrap_or_default();
    let (node, count, _) = cluster.active_node(rsc);
    let node = node.filter(|_| count <= 1);
    let id = Arc::clone(&cluster[rsc].id);
    if count > 1 {
        output.error(&format!(
            "{id} is active on more than one node, returning the default value for {name}"
        ));
    }
    let value = match asked.set_kind {
        SetKind::Instance => {
            sched_model::attributes::value(&cluster.params(rsc, node), name).map(str::to_owned)
        }
        // The scheduler has given these to a clone that says nothing of them.
        SetKind::Meta
            if cluster[rsc].kind() == sched_model::Kind::Clone
                && matches!(name, "resource-stickiness" | "globally-unique") =>
        {
            let mut all = sched_model::attributes::Attrs::new();
            cluster[rsc].def.meta.fill(&mut all, &cluster.facts());
            cluster.rsc_defaults.fill(&mut all, &cluster.facts());
            sched_model::attributes::value(&all, name).map(str::to_owned)
        }
        SetKind::Meta => cluster[rsc].meta(name).map(str::to_owned),
        SetKind::Element => cluster[rsc].def.attr(name).map(str::to_owned),
        SetKind::Utilization => {
            let mut all = sched_model::attributes::Attrs::new();
            cluster[rsc].def.utilization.fill(&mut all, &cluster.facts());
            sched_model::attributes::value(&all, name).map(str::to_owned)
        }
    };
    let Some(value) = value else {
        output.error(&format!("Attribute '{name}' not found for '{id}'"));
        return Ok(ExitCode::OK);
    };
    output.line(&value);
    output.element(item_list("attributes", name, &value));
    Ok(ExitCode::OK)
}

fn item_list(title: &'static str, name: &str, value: &str) -> Element {
    let item = Element::new("item").with("name", name).text(value);
    Element::new("list").with("name", title).with("count", "1").child(item)
}

/// `--get-property`
pub(super) fn property(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let rsc = scene.resource()?;
    let name = asked.property.as_deref().unwrap_or_default();
    if let Some(value) = scene.cluster[rsc].def.attr(name) {
        output.line(value);
        output.element(item_list("properties", name, value));
    }
    Ok(ExitCode::OK)
}
