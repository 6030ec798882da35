//! The resource list, and the formatting of groups.

use std::collections::BTreeMap;

use sched_model::definition::ResourceKind;
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx};

use crate::output_item::OutputItem;
use crate::{ShowOptions, StatusFilter, bundles, clones, primitive};

/// The resource list. With `note_if_empty`, an empty list gets a line such as "No resources".
pub fn resource_list(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
    note_if_empty: bool,
) -> Vec<OutputItem> {
    if show.by_node && !show.inactive {
        return Vec::new();
    }
    let mut has_title = false;
    let mut entries = Vec::new();
    if show.brief && !show.by_node {
        has_title = true;
        let selected = selected_resources(cluster, &cluster.top_level, filter);
        entries.extend(brief(cluster, &selected, show));
    }
    for rsc in listed(cluster, filter, show) {
        has_title = true;
        entries.extend(entry(cluster, rsc, filter, show));
    }
    if entries.is_empty() && note_if_empty {
        has_title = true;
        entries.push(OutputItem::item(match (show.by_node, show.inactive) {
            (true, _) => "No inactive resources",
            (false, true) => "No resources",
            (false, false) => "No active resources",
        }));
    }
    let title = match (show.by_node, show.inactive) {
        (true, _) => "Inactive Resources",
        (false, true) => "Full List of Resources",
        (false, false) => "Active Resources",
    };
    if has_title { vec![OutputItem::list(title, entries)] } else { Vec::new() }
}

/// The top-level resources that appear in the list.
pub(crate) fn listed(cluster: &Cluster, filter: &StatusFilter, show: ShowOptions) -> Vec<RscIdx> {
    let listed = |rsc: &RscIdx| {
        let rsc = *rsc;
        let active = cluster.is_active(rsc, true);
        let is_partly_active = cluster.is_active(rsc, false);
        let left_out = if cluster[rsc].is(RscFlags::REMOVED) && !active {
            true
        } else if show.by_node {
            active
        } else if show.brief && cluster[rsc].kind() == ResourceKind::Primitive {
            true
        } else {
            (!is_partly_active && !show.inactive)
                || (is_partly_active && !filter.runs_on_shown_node(cluster, rsc))
        };
        !left_out
    };
    cluster.top_level.iter().copied().filter(listed).collect()
}

/// One resource, unfiltered.
pub fn resource_entry(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> Vec<OutputItem> {
    entry(cluster, rsc, &StatusFilter::default(), show).into_iter().collect()
}

/// A primitive in one line, without its node.
pub fn resource_line(cluster: &Cluster, rsc: RscIdx) -> String {
    let resource = &cluster[rsc];
    let node = cluster.current_node(rsc).or(resource.pending_node);
    let show = ShowOptions { resource_only: true, pending: true, ..ShowOptions::default() };
    primitive::describe(cluster, rsc, resource.display_id(), node, show)
}

/// Formats a resource of any kind, if it passes the filter.
pub(crate) fn entry(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
    match cluster[rsc].kind() {
        ResourceKind::Primitive => primitive::entry(cluster, rsc, filter, show),
        ResourceKind::Group => group(cluster, rsc, filter, show),
        ResourceKind::Clone => clones::entry(cluster, rsc, filter, show),
        ResourceKind::Bundle => bundles::entry(cluster, rsc, filter, show),
    }
}

/// The resources that are active on a node, for listing under that node.
pub(crate) fn on_node(
    cluster: &Cluster,
    node: NodeIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let running = &cluster[node].running;
    let show = ShowOptions { resource_only: true, ..show };
    if show.brief {
        let selected = selected_resources(cluster, running, filter);
        return brief(cluster, &selected, ShowOptions { inactive: false, ..show });
    }
    running.iter().filter_map(|rsc| entry(cluster, *rsc, filter, show)).collect()
}

/// The resources that the filter names, directly or through their parent.
pub(crate) fn selected_resources(
    cluster: &Cluster,
    all: &[RscIdx],
    filter: &StatusFilter,
) -> Vec<RscIdx> {
    let is_selected = |rsc: &RscIdx| {
        let resource = &cluster[*rsc];
        filter.names_directly(resource)
            || resource.parent.is_some_and(|parent| filter.names_directly(&cluster[parent]))
    };
    all.iter().copied().filter(is_selected).collect()
}

fn group(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
    if !filter.includes(cluster, rsc, true) {
        return None;
    }
    let children = &cluster[rsc].children;
    if show.brief {
        let selected = selected_resources(cluster, children, filter);
        let lines = brief(cluster, &selected, ShowOptions { inactive: true, ..show });
        let title = group_title(cluster, rsc, show);
        return (!selected.is_empty()).then(|| OutputItem::list(title, lines));
    }
    let members = shown_members(cluster, rsc, filter, show);
    if members.is_empty() {
        return None;
    }
    let entries = members.iter().filter_map(|child| entry(cluster, *child, filter, show)).collect();
    Some(OutputItem::list(group_title(cluster, rsc, show), entries))
}

/// The members of a group that are shown.
pub(crate) fn shown_members(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<RscIdx> {
    let is_group_selected = filter.names_directly(&cluster[rsc]);
    let is_shown = |child: &RscIdx| {
        let is_selected = filter.includes(cluster, *child, false);
        let is_visible = show.inactive || cluster.is_active(*child, false);
        (is_selected && !filter.includes_all_resources())
            || ((is_selected || is_group_selected) && is_visible)
    };
    cluster[rsc].children.iter().copied().filter(is_shown).collect()
}

fn group_title(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> String {
    let resource = &cluster[rsc];
    let is_partly_active = !cluster.is_active(rsc, true) && cluster.is_active(rsc, false);
    let inactive = resource.children.iter().filter(|child| !cluster.is_active(**child, true));
    let inactive = if is_partly_active { inactive.count() } else { 0 };
    let mut notes = Vec::new();
    if inactive > 0 && !show.inactive {
        let plural = if inactive == 1 { "" } else { "s" };
        notes.push(format!("{inactive} member{plural} inactive"));
    }
    notes.extend(common_notes(cluster, rsc));
    format!("Resource Group: {}{}", resource.id, in_parentheses(cluster, rsc, &notes, show))
}

/// The notes that groups and clones share: disabled, maintenance and unmanaged.
pub(crate) fn common_notes(cluster: &Cluster, rsc: RscIdx) -> Vec<String> {
    let resource = &cluster[rsc];
    let mut notes = Vec::new();
    if cluster.is_disabled(rsc) {
        notes.push("disabled".to_string());
    }
    if resource.is(RscFlags::MAINTENANCE) {
        notes.push("maintenance".to_string());
    } else if !resource.is(RscFlags::MANAGED) {
        notes.push("unmanaged".to_string());
    }
    notes
}

/// The notes in parentheses, followed by the description if it is shown.
pub(crate) fn in_parentheses(
    cluster: &Cluster,
    rsc: RscIdx,
    notes: &[String],
    show: ShowOptions,
) -> String {
    let mut text = String::new();
    if !notes.is_empty() {
        text.push_str(&format!(" ({})", notes.join(", ")));
    }
    text.push_str(&description(cluster, rsc, show));
    text
}

/// The description in parentheses, if it is shown.
pub(crate) fn description(cluster: &Cluster, rsc: RscIdx, show: ShowOptions) -> String {
    let wanted = show.resource_only || show.descriptions;
    let text = cluster[rsc].def.attr("description").filter(|_| wanted);
    text.map_or(String::new(), |text| format!(" ({text})"))
}

/// The brief format: the number of active primitives for each agent and node.
fn brief(cluster: &Cluster, resources: &[RscIdx], show: ShowOptions) -> Vec<OutputItem> {
    let mut agents: BTreeMap<String, (usize, BTreeMap<NodeKey<'_>, usize>)> = BTreeMap::new();
    let primitives =
        resources.iter().filter(|rsc| cluster[**rsc].kind() == ResourceKind::Primitive);
    for rsc in primitives {
        let resource = &cluster[*rsc];
        let Some((class, provider, kind)) = resource.def.agent() else { continue };
        let provider = provider.filter(|_| sched_model::role::has_provider(class));
        let agent = match provider {
            Some(provider) => format!("{class}:{provider}:{kind}"),
            None => format!("{class}:{kind}"),
        };
        let (count, active) = agents.entry(agent).or_default();
        *count += 1;
        for node in &resource.running_on {
            let details = &cluster[*node];
            if details.online || details.unclean || !resource.is(RscFlags::MANAGED) {
                *active.entry(NodeKey(&details.name)).or_default() += 1;
            }
        }
    }
    let mut lines = Vec::new();
    for (agent, (count, nodes)) in agents {
        for (node, active) in &nodes {
            let node = if show.resource_only { "" } else { node.0 };
            lines.push(OutputItem::item(if show.inactive {
                format!("{active}/{count}\t({agent}):\tActive {node}")
            } else {
                format!("{active}\t({agent}):\tActive {node}")
            }));
        }
        if show.inactive && nodes.is_empty() {
            lines.push(OutputItem::item(format!("0/{count}\t({agent}):\tActive")));
        }
    }
    lines
}

/// Sorts node names naturally, with numbers compared by value.
#[derive(PartialEq, Eq)]
pub(crate) struct NodeKey<'a>(pub(crate) &'a str);

impl Ord for NodeKey<'_> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        sched_model::text::compare_names(self.0, other.0).then_with(|| self.0.cmp(other.0))
    }
}

impl PartialOrd for NodeKey<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
