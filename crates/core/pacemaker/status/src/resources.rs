//! The list of resources, and groups in it.

use std::collections::BTreeMap;

use sched_model::definition::Kind;
use sched_model::{Cluster, NodeIdx, RscFlags, RscIdx};

use crate::entry::Entry;
use crate::{Only, Show, bundles, clones, primitive};

/// The resources. Where there are none, the list says so if that is wanted.
pub fn resource_list(cluster: &Cluster, only: &Only, show: Show, say_none: bool) -> Vec<Entry> {
    if show.by_node && !show.inactive {
        return Vec::new();
    }
    let mut headed = false;
    let mut entries = Vec::new();
    if show.brief && !show.by_node {
        headed = true;
        let shown = named_in(cluster, &cluster.top, only);
        entries.extend(brief(cluster, &shown, show));
    }
    for rsc in listed(cluster, only, show) {
        headed = true;
        entries.extend(entry(cluster, rsc, only, show));
    }
    if entries.is_empty() && say_none {
        headed = true;
        entries.push(Entry::item(match (show.by_node, show.inactive) {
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
    if headed { vec![Entry::list(title, entries)] } else { Vec::new() }
}

/// Resources that are in no other and have a place in the list.
pub(crate) fn listed(cluster: &Cluster, only: &Only, show: Show) -> Vec<RscIdx> {
    let listed = |rsc: &RscIdx| {
        let rsc = *rsc;
        let active = cluster.is_active(rsc, true);
        let partly = cluster.is_active(rsc, false);
        let left_out = if cluster[rsc].is(RscFlags::REMOVED) && !active {
            true
        } else if show.by_node {
            active
        } else if show.brief && cluster[rsc].kind() == Kind::Primitive {
            true
        } else {
            (!partly && !show.inactive) || (partly && !only.runs_here(cluster, rsc))
        };
        !left_out
    };
    cluster.top.iter().copied().filter(listed).collect()
}

/// A resource alone.
pub fn resource_entry(cluster: &Cluster, rsc: RscIdx, show: Show) -> Vec<Entry> {
    entry(cluster, rsc, &Only::default(), show).into_iter().collect()
}

/// A primitive in one line, without the node that it is on.
pub fn resource_line(cluster: &Cluster, rsc: RscIdx) -> String {
    let resource = &cluster[rsc];
    let node = cluster.current_node(rsc).or(resource.pending_node);
    let show = Show { resource_only: true, pending: true, ..Show::default() };
    primitive::describe(cluster, rsc, resource.shown_id(), node, show)
}

/// What is said of a resource of any kind.
pub(crate) fn entry(cluster: &Cluster, rsc: RscIdx, only: &Only, show: Show) -> Option<Entry> {
    match cluster[rsc].kind() {
        Kind::Primitive => primitive::entry(cluster, rsc, only, show),
        Kind::Group => group(cluster, rsc, only, show),
        Kind::Clone => clones::entry(cluster, rsc, only, show),
        Kind::Bundle => bundles::entry(cluster, rsc, only, show),
    }
}

/// What runs on a node, below it.
pub(crate) fn on_node(cluster: &Cluster, node: NodeIdx, only: &Only, show: Show) -> Vec<Entry> {
    let running = &cluster[node].running;
    let show = Show { resource_only: true, ..show };
    if show.brief {
        let shown = named_in(cluster, running, only);
        return brief(cluster, &shown, Show { inactive: false, ..show });
    }
    running.iter().filter_map(|rsc| entry(cluster, *rsc, only, show)).collect()
}

/// Those that were asked for, by themselves or by what they are in.
pub(crate) fn named_in(cluster: &Cluster, all: &[RscIdx], only: &Only) -> Vec<RscIdx> {
    let named = |rsc: &RscIdx| {
        let resource = &cluster[*rsc];
        only.names(resource) || resource.parent.is_some_and(|parent| only.names(&cluster[parent]))
    };
    all.iter().copied().filter(named).collect()
}

fn group(cluster: &Cluster, rsc: RscIdx, only: &Only, show: Show) -> Option<Entry> {
    if !only.has(cluster, rsc, true) {
        return None;
    }
    let children = &cluster[rsc].children;
    if show.brief {
        let shown = named_in(cluster, children, only);
        let lines = brief(cluster, &shown, Show { inactive: true, ..show });
        let title = group_title(cluster, rsc, show);
        return (!shown.is_empty()).then(|| Entry::list(title, lines));
    }
    let members = shown_members(cluster, rsc, only, show);
    if members.is_empty() {
        return None;
    }
    let entries = members.iter().filter_map(|child| entry(cluster, *child, only, show)).collect();
    Some(Entry::list(group_title(cluster, rsc, show), entries))
}

/// The members of a group that are shown.
pub(crate) fn shown_members(
    cluster: &Cluster,
    rsc: RscIdx,
    only: &Only,
    show: Show,
) -> Vec<RscIdx> {
    let whole = only.names(&cluster[rsc]);
    let shown = |child: &RscIdx| {
        let asked = only.has(cluster, *child, false);
        let worth = show.inactive || cluster.is_active(*child, false);
        (asked && !only.is_every_resource()) || ((asked || whole) && worth)
    };
    cluster[rsc].children.iter().copied().filter(shown).collect()
}

fn group_title(cluster: &Cluster, rsc: RscIdx, show: Show) -> String {
    let resource = &cluster[rsc];
    let partly = !cluster.is_active(rsc, true) && cluster.is_active(rsc, false);
    let inactive = resource.children.iter().filter(|child| !cluster.is_active(**child, true));
    let inactive = if partly { inactive.count() } else { 0 };
    let mut notes = Vec::new();
    if inactive > 0 && !show.inactive {
        let plural = if inactive == 1 { "" } else { "s" };
        notes.push(format!("{inactive} member{plural} inactive"));
    }
    notes.extend(common_notes(cluster, rsc));
    format!("Resource Group: {}{}", resource.id, in_parentheses(cluster, rsc, &notes, show))
}

/// What is worth saying of a group or clone as a whole.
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

/// Notes, and the description where it is shown.
pub(crate) fn in_parentheses(
    cluster: &Cluster,
    rsc: RscIdx,
    notes: &[String],
    show: Show,
) -> String {
    let mut text = String::new();
    if !notes.is_empty() {
        text.push_str(&format!(" ({})", notes.join(", ")));
    }
    text.push_str(&description(cluster, rsc, show));
    text
}

/// The description in parentheses, where it is shown.
pub(crate) fn description(cluster: &Cluster, rsc: RscIdx, show: Show) -> String {
    let wanted = show.resource_only || show.descriptions;
    let text = cluster[rsc].def.attr("description").filter(|_| wanted);
    text.map_or(String::new(), |text| format!(" ({text})"))
}

/// How many primitives of each agent are active on each node.
fn brief(cluster: &Cluster, resources: &[RscIdx], show: Show) -> Vec<Entry> {
    let mut agents: BTreeMap<String, (usize, BTreeMap<NodeKey<'_>, usize>)> = BTreeMap::new();
    let primitives = resources.iter().filter(|rsc| cluster[**rsc].kind() == Kind::Primitive);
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
            let of = &cluster[*node];
            if of.online || of.unclean || !resource.is(RscFlags::MANAGED) {
                *active.entry(NodeKey(&of.name)).or_default() += 1;
            }
        }
    }
    let mut lines = Vec::new();
    for (agent, (count, nodes)) in agents {
        for (node, active) in &nodes {
            let node = if show.resource_only { "" } else { node.0 };
            lines.push(Entry::item(if show.inactive {
                format!("{active}/{count}\t({agent}):\tActive {node}")
            } else {
                format!("{active}\t({agent}):\tActive {node}")
            }));
        }
        if show.inactive && nodes.is_empty() {
            lines.push(Entry::item(format!("0/{count}\t({agent}):\tActive")));
        }
    }
    lines
}

/// Names in the order of people: numbers in them by their value.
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
