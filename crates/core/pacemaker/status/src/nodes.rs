//! The list of nodes.

use sched_model::node::{Node, NodeKind};
use sched_model::{Cluster, NodeIdx};

use crate::entry::Entry;
use crate::xml::resource_xml;
use crate::{Element, Only, Show, resources};

/// A node's name; with its host, where it is a guest, and its id, where that is
/// another, if both are wanted.
pub fn node_name(cluster: &Cluster, node: NodeIdx, detail: bool) -> String {
    let of = &cluster[node];
    let mut name = of.name.to_string();
    if !detail {
        return name;
    }
    if let Some(container) = cluster.guest_container(node) {
        let host = cluster.current_node(container);
        name.push('@');
        name.push_str(host.map_or("", |host| &cluster[host].name));
    }
    if !of.name.eq_ignore_ascii_case(&of.id) {
        name.push_str(&format!(" ({})", of.id));
    }
    name
}

/// The nodes: each whose state is worth a line, then the others by state. Nothing
/// where none is shown.
pub fn node_list(cluster: &Cluster, only: &Only, show: Show) -> Vec<Entry> {
    let shown = |node: &&NodeIdx| only.has_node(&cluster[**node].name);
    let nodes: Vec<NodeIdx> = cluster.node_order.iter().filter(shown).copied().collect();
    if nodes.is_empty() {
        return Vec::new();
    }
    let mut entries = Vec::new();
    let mut lists: [(&str, Vec<String>); 5] = [
        ("Online", Vec::new()),
        ("OFFLINE", Vec::new()),
        ("RemoteOnline", Vec::new()),
        ("RemoteOFFLINE", Vec::new()),
        ("GuestOnline", Vec::new()),
    ];
    for node in nodes {
        if is_shown_alone(cluster, node, show) {
            entries.extend(alone(cluster, node, only, show));
            continue;
        }
        let online = cluster[node].online;
        let list = match (cluster.is_guest(node), cluster.is_remote_node(node)) {
            (true, _) if !online => continue,
            (true, _) => 4,
            (_, true) => 2 + usize::from(!online),
            (_, false) => usize::from(!online),
        };
        lists[list].1.push(node_name(cluster, node, show.node_ids));
    }
    for (state, names) in lists.iter().filter(|(_, names)| !names.is_empty()) {
        entries.push(Entry::item(format!("{state}: [ {} ]", names.join(" "))));
    }
    vec![Entry::list("Node List", entries)]
}

fn is_shown_alone(cluster: &Cluster, node: NodeIdx, show: Show) -> bool {
    let of = &cluster[node];
    of.unclean
        || of.pending
        || (of.standby_onfail && of.online)
        || of.standby
        || of.maintenance
        || show.by_node
        || show.feature_sets
        || cluster.health(node) <= 0
}

fn alone(cluster: &Cluster, node: NodeIdx, only: &Only, show: Show) -> Option<Entry> {
    let kind = if cluster.is_guest(node) {
        "GuestNode"
    } else if cluster.is_remote_node(node) {
        "RemoteNode"
    } else {
        "Node"
    };
    let name = node_name(cluster, node, show.node_ids);
    let mut text = format!("{kind} {name}: {}", state_text(&cluster[node]));
    match cluster.health(node) {
        ..0 => text.push_str(" (health is RED)"),
        0 => text.push_str(" (health is YELLOW)"),
        1.. => {}
    }
    if let Some(set) = feature_set(&cluster[node]).filter(|_| show.feature_sets) {
        text.push_str(&format!(", feature set {set}"));
    }
    if !show.by_node {
        return Some(Entry::item(text));
    }
    let inside = resources::on_node(cluster, node, only, show);
    if show.brief && resources::named_in(cluster, &cluster[node].running, only).is_empty() {
        // The reference says nothing of such a node.
        return None;
    }
    Some(Entry::list(text, vec![Entry::list("Resources", inside)]))
}

fn state_text(node: &Node) -> &'static str {
    match node {
        Node { unclean: true, online: true, .. } => "UNCLEAN (online)",
        Node { unclean: true, pending: true, .. } => "UNCLEAN (pending)",
        Node { unclean: true, .. } => "UNCLEAN (offline)",
        Node { pending: true, .. } => "pending",
        Node { standby_onfail: true, online: true, .. } => "standby (on-fail)",
        Node { standby: true, online: false, .. } => "OFFLINE (standby)",
        Node { standby: true, running, .. } if running.is_empty() => "standby",
        Node { standby: true, .. } => "standby (with active resources)",
        Node { maintenance: true, online: true, .. } => "maintenance",
        Node { maintenance: true, .. } => "OFFLINE (maintenance)",
        Node { online: true, .. } => "online",
        _ => "OFFLINE",
    }
}

/// The version of a node that is up; nodes before 3.15.1 do not say theirs.
pub(crate) fn feature_set(node: &Node) -> Option<&str> {
    let member = node.online && node.expected_up && !node.is_remote();
    let known = sched_model::attributes::value(&node.attrs, "#feature-set");
    member.then(|| known.unwrap_or("<3.15.1"))
}

/// The nodes for HTML: a line each, in parts with classes.
pub fn node_list_for_html(cluster: &Cluster, only: &Only, show: Show) -> Vec<Entry> {
    let shown = |node: &&NodeIdx| only.has_node(&cluster[**node].name);
    let nodes = cluster.node_order.iter().filter(shown);
    let nodes: Vec<Entry> = nodes.map(|node| node_for_html(cluster, *node, only, show)).collect();
    if nodes.is_empty() { Vec::new() } else { vec![Entry::list("Node List", nodes)] }
}

fn node_for_html(cluster: &Cluster, node: NodeIdx, only: &Only, show: Show) -> Entry {
    let name = format!("{}:", node_name(cluster, node, show.node_ids));
    let mut spans = state_spans(cluster, node, show);
    if !show.by_node {
        spans.insert(0, (Some("bold"), name));
        return Entry::Spans { spans, entries: Vec::new() };
    }
    spans.insert(0, (None, "Status:".to_string()));
    let running = &cluster[node].running;
    let any = if show.brief {
        !resources::named_in(cluster, running, only).is_empty()
    } else {
        !running.is_empty()
    };
    let inside = resources::on_node(cluster, node, only, show);
    let entries = if any { vec![Entry::list("Resources", inside)] } else { Vec::new() };
    Entry::list(name, vec![Entry::Spans { spans, entries }])
}

fn state_spans(
    cluster: &Cluster,
    node: NodeIdx,
    show: Show,
) -> Vec<(Option<&'static str>, String)> {
    let of = &cluster[node];
    let mut spans = Vec::new();
    let mut add = |class, text: &str| spans.push((class, text.to_string()));
    match of.online {
        true => add(Some("online"), " online"),
        false => add(Some("offline"), " OFFLINE"),
    }
    let standby = match (of.standby_onfail, of.standby, of.running.is_empty()) {
        (true, _, false) => Some(" (in standby due to on-fail, with active resources)"),
        (true, _, true) => Some(" (in standby due to on-fail)"),
        (false, true, false) => Some(" (in standby, with active resources)"),
        (false, true, true) => Some(" (in standby)"),
        (false, false, _) => None,
    };
    if let Some(text) = standby {
        add(Some("standby"), text);
    }
    if of.maintenance {
        add(Some("maint"), " (in maintenance mode)");
    }
    match cluster.health(node) {
        ..0 => add(Some("health_red"), " (health is RED)"),
        0 => add(Some("health_yellow"), " (health is YELLOW)"),
        1.. => {}
    }
    if let Some(set) = feature_set(of).filter(|_| show.feature_sets) {
        add(None, &format!(", feature set {set}"));
    }
    spans
}

/// The nodes as XML.
pub fn node_list_xml(cluster: &Cluster, only: &Only, show: Show) -> Element {
    let shown = |node: &&NodeIdx| only.has_node(&cluster[**node].name);
    let nodes = cluster.node_order.iter().filter(shown);
    Element::new("nodes").with_children(nodes.map(|node| node_xml(cluster, *node, only, show)))
}

fn node_xml(cluster: &Cluster, node: NodeIdx, only: &Only, show: Show) -> Element {
    let of = &cluster[node];
    let health = match cluster.health(node) {
        ..0 => "red",
        0 => "yellow",
        1.. => "green",
    };
    let kind = match of.kind {
        NodeKind::Cluster => "member",
        NodeKind::Remote => "remote",
        NodeKind::Ping => "ping",
    };
    let container =
        cluster.guest_container(node).map(|container| cluster[container].id.to_string());
    let element = Element::new("node")
        .with("name", &*of.name)
        .with("id", &*of.id)
        .flag("online", of.online)
        .flag("standby", of.standby)
        .flag("standby_onfail", of.standby_onfail)
        .flag("maintenance", of.maintenance)
        .flag("pending", of.pending)
        .flag("unclean", of.unclean)
        .with("health", health)
        .with_opt("feature_set", feature_set(of))
        .flag("shutdown", of.shutdown)
        .flag("expected_up", of.expected_up)
        .flag("is_dc", of.is_dc)
        .with("resources_running", of.running.len().to_string())
        .with("type", kind)
        .with_opt("id_as_resource", container);
    if !show.by_node {
        return element;
    }
    let show = Show { resource_only: true, ..show };
    element.with_children(of.running.iter().flat_map(|rsc| resource_xml(cluster, *rsc, only, show)))
}
