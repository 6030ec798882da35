//! [STATUS-1] The "Node List" section.

use sched_model::node::{Node, NodeKind};
use sched_model::{Cluster, NodeIdx};

use crate::output_item::OutputItem;
use crate::xml::resource_xml;
use crate::{Element, ShowOptions, StatusFilter, resources};

/// A node's name. With `detail`, a guest's host is added, and the ID if it differs from the name.
pub fn node_name(cluster: &Cluster, node: NodeIdx, detail: bool) -> String {
    let details = &cluster[node];
    let mut name = details.name.to_string();
    if !detail {
        return name;
    }
    if let Some(container) = cluster.guest_container(node) {
        let host = cluster.current_node(container);
        name.push('@');
        name.push_str(host.map_or("", |host| &cluster[host].name));
    }
    if !details.name.eq_ignore_ascii_case(&details.id) {
        name.push_str(&format!(" ({})", details.id));
    }
    name
}

/// The node list: a line for each node in a notable state, and then the other nodes grouped by
/// state. It is empty if no node passes the filter.
pub fn node_list(cluster: &Cluster, filter: &StatusFilter, show: ShowOptions) -> Vec<OutputItem> {
    let is_visible = |node: &&NodeIdx| filter.includes_node(&cluster[**node].name);
    let nodes: Vec<NodeIdx> = cluster.node_order.iter().filter(is_visible).copied().collect();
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
        if needs_own_line(cluster, node, show) {
            entries.extend(node_entry(cluster, node, filter, show));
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
        entries.push(OutputItem::item(format!("{state}: [ {} ]", names.join(" "))));
    }
    vec![OutputItem::list("Node List", entries)]
}

fn needs_own_line(cluster: &Cluster, node: NodeIdx, show: ShowOptions) -> bool {
    let details = &cluster[node];
    details.unclean
        || details.pending
        || (details.standby_onfail && details.online)
        || details.standby
        || details.maintenance
        || show.by_node
        || show.feature_sets
        || cluster.health(node) <= 0
}

fn node_entry(
    cluster: &Cluster,
    node: NodeIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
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
        return Some(OutputItem::item(text));
    }
    let inside = resources::on_node(cluster, node, filter, show);
    if show.brief
        && resources::selected_resources(cluster, &cluster[node].running, filter).is_empty()
    {
        // In the brief format, upstream omits a node that runs no selected resource.
        return None;
    }
    Some(OutputItem::list(text, vec![OutputItem::list("Resources", inside)]))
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

/// The feature set of an online cluster node. Nodes before 3.15.1 do not publish it.
pub(crate) fn feature_set(node: &Node) -> Option<&str> {
    let member = node.online && node.expected_up && !node.is_remote();
    let published = sched_model::attributes::get_attr(&node.attrs, "#feature-set");
    member.then(|| published.unwrap_or("<3.15.1"))
}

/// The node list for HTML, in which every node has its own line.
pub fn node_list_for_html(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let is_visible = |node: &&NodeIdx| filter.includes_node(&cluster[**node].name);
    let nodes = cluster.node_order.iter().filter(is_visible);
    let nodes: Vec<OutputItem> =
        nodes.map(|node| node_for_html(cluster, *node, filter, show)).collect();
    if nodes.is_empty() { Vec::new() } else { vec![OutputItem::list("Node List", nodes)] }
}

fn node_for_html(
    cluster: &Cluster,
    node: NodeIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> OutputItem {
    let name = format!("{}:", node_name(cluster, node, show.node_ids));
    let mut spans = state_spans(cluster, node, show);
    if !show.by_node {
        spans.insert(0, (Some("bold"), name));
        return OutputItem::Spans { spans, entries: Vec::new() };
    }
    spans.insert(0, (None, "Status:".to_string()));
    let running = &cluster[node].running;
    let any = if show.brief {
        !resources::selected_resources(cluster, running, filter).is_empty()
    } else {
        !running.is_empty()
    };
    let inside = resources::on_node(cluster, node, filter, show);
    let entries = if any { vec![OutputItem::list("Resources", inside)] } else { Vec::new() };
    OutputItem::list(name, vec![OutputItem::Spans { spans, entries }])
}

fn state_spans(
    cluster: &Cluster,
    node: NodeIdx,
    show: ShowOptions,
) -> Vec<(Option<&'static str>, String)> {
    let details = &cluster[node];
    let mut spans = Vec::new();
    let mut add = |class, text: &str| spans.push((class, text.to_string()));
    match details.online {
        true => add(Some("online"), " online"),
        false => add(Some("offline"), " OFFLINE"),
    }
    let standby = match (details.standby_onfail, details.standby, details.running.is_empty()) {
        (true, _, false) => Some(" (in standby due to on-fail, with active resources)"),
        (true, _, true) => Some(" (in standby due to on-fail)"),
        (false, true, false) => Some(" (in standby, with active resources)"),
        (false, true, true) => Some(" (in standby)"),
        (false, false, _) => None,
    };
    if let Some(text) = standby {
        add(Some("standby"), text);
    }
    if details.maintenance {
        add(Some("maint"), " (in maintenance mode)");
    }
    match cluster.health(node) {
        ..0 => add(Some("health_red"), " (health is RED)"),
        0 => add(Some("health_yellow"), " (health is YELLOW)"),
        1.. => {}
    }
    if let Some(set) = feature_set(details).filter(|_| show.feature_sets) {
        add(None, &format!(", feature set {set}"));
    }
    spans
}

/// The nodes as XML.
pub fn node_list_xml(cluster: &Cluster, filter: &StatusFilter, show: ShowOptions) -> Element {
    let is_visible = |node: &&NodeIdx| filter.includes_node(&cluster[**node].name);
    let nodes = cluster.node_order.iter().filter(is_visible);
    Element::new("nodes").with_children(nodes.map(|node| node_xml(cluster, *node, filter, show)))
}

fn node_xml(cluster: &Cluster, node: NodeIdx, filter: &StatusFilter, show: ShowOptions) -> Element {
    let details = &cluster[node];
    let health = match cluster.health(node) {
        ..0 => "red",
        0 => "yellow",
        1.. => "green",
    };
    let kind = match details.kind {
        NodeKind::Cluster => "member",
        NodeKind::Remote => "remote",
        NodeKind::Ping => "ping",
    };
    let container =
        cluster.guest_container(node).map(|container| cluster[container].id.to_string());
    let element = Element::new("node")
        .with("name", &*details.name)
        .with("id", &*details.id)
        .flag("online", details.online)
        .flag("standby", details.standby)
        .flag("standby_onfail", details.standby_onfail)
        .flag("maintenance", details.maintenance)
        .flag("pending", details.pending)
        .flag("unclean", details.unclean)
        .with("health", health)
        .with_opt("feature_set", feature_set(details))
        .flag("shutdown", details.shutdown)
        .flag("expected_up", details.expected_up)
        .flag("is_dc", details.is_dc)
        .with("resources_running", details.running.len().to_string())
        .with("type", kind)
        .with_opt("id_as_resource", container);
    if !show.by_node {
        return element;
    }
    let show = ShowOptions { resource_only: true, ..show };
    element.with_children(
        details.running.iter().flat_map(|rsc| resource_xml(cluster, *rsc, filter, show)),
    )
}
