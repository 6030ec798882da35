//! Attributes of nodes, and how often resources failed on them.

use sched_model::attributes::value;
use sched_model::definition::Kind;
use sched_model::failcount::Counting;
use sched_model::{Cluster, NodeIdx, RscIdx};

use crate::entry::Entry;
use crate::{Element, Only, Show, node_name};

/// Attributes with names that begin so are not shown.
const HIDDEN: [&str; 6] = ["fail-count-", "last-failure-", "shutdown", "terminate", "standby", "#"];

/// The attributes of the nodes that are online.
pub fn attribute_list(cluster: &mut Cluster, only: &Only, show: Show) -> Vec<Entry> {
    let lists = attributes(cluster, only).into_iter().map(|(node, attributes)| {
        let lines = attributes.into_iter().map(|Attribute { name, value, expected }| {
            let line = format!("{name:<32}\t: {value:<10}");
            Entry::item(match expected {
                None => line,
                Some(expected) => connectivity(line, &value, expected),
            })
        });
        let title = format!("Node: {}", node_name(cluster, node, show.node_ids));
        Entry::list(title, lines.collect())
    });
    section("Node Attributes", lists.collect())
}

/// The same for a page, where nothing stands in columns.
pub(crate) fn attribute_list_for_html(
    cluster: &mut Cluster,
    only: &Only,
    show: Show,
) -> Vec<Entry> {
    let lists = attributes(cluster, only).into_iter().map(|(node, attributes)| {
        let lines = attributes.into_iter().map(|Attribute { name, value, expected }| {
            let line = format!("{name}: {value}");
            let reached = pcmk_types::number::integer(&value).unwrap_or(0);
            let why = match expected {
                Some(_) if reached <= 0 => Some("(connectivity is lost)".to_owned()),
                Some(expected) if reached < expected => {
                    Some(format!("(connectivity is degraded -- expected {expected})"))
                }
                Some(_) => None,
                None => return Entry::item(line),
            };
            let why = why.map(|why| (Some("bold"), why));
            Entry::Spans { spans: [(None, line)].into_iter().chain(why).collect(), entries: vec![] }
        });
        let title = format!("{}:", node_name(cluster, node, show.node_ids));
        Entry::list(title, lines.collect())
    });
    section("Node Attributes", lists.collect())
}

/// The same as XML.
pub fn attribute_list_xml(cluster: &mut Cluster, only: &Only) -> Option<Element> {
    let nodes = attributes(cluster, only).into_iter().map(|(node, attributes)| {
        let attributes = attributes.into_iter().map(|Attribute { name, value, expected }| {
            let expected = expected.map(|expected| expected.to_string());
            let element = Element::new("attribute").with("name", name).with("value", value);
            element.with_opt("expected", expected)
        });
        Element::new("node").with("name", &*cluster[node].name).with_children(attributes)
    });
    let nodes: Vec<Element> = nodes.collect();
    (!nodes.is_empty()).then(|| Element::new("node_attributes").with_children(nodes))
}

struct Attribute {
    name: String,
    value: String,
    /// What it should be at least, where a ping resource writes it.
    expected: Option<i64>,
}

fn section(title: &str, entries: Vec<Entry>) -> Vec<Entry> {
    if entries.is_empty() { Vec::new() } else { vec![Entry::list(title, entries)] }
}

fn attributes(cluster: &mut Cluster, only: &Only) -> Vec<(NodeIdx, Vec<Attribute>)> {
    let mut all = Vec::new();
    for node in cluster.node_order.clone() {
        let of = &cluster[node];
        if !of.online || !only.has_node(&of.name) {
            continue;
        }
        let shown = |name: &str| !HIDDEN.iter().any(|hidden| name.starts_with(hidden));
        let attributes = of.attrs.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        let attributes: Vec<(String, String)> =
            attributes.filter(|(name, _)| shown(name)).collect();
        let attributes: Vec<Attribute> = attributes
            .into_iter()
            .map(|(name, value)| Attribute {
                expected: expected(cluster, node, &name),
                name,
                value,
            })
            .collect();
        if !attributes.is_empty() {
            all.push((node, attributes));
        }
    }
    all
}

fn connectivity(line: String, value: &str, expected: i64) -> String {
    let value = pcmk_types::number::integer(value).unwrap_or(0);
    if value <= 0 {
        format!("{line}\t: Connectivity is lost")
    } else if value < expected {
        format!("{line}\t: Connectivity is degraded (Expected={expected})")
    } else {
        line
    }
}

/// What an attribute should be that a ping resource on the node writes: so many
/// hosts, times the multiplier.
fn expected(cluster: &mut Cluster, node: NodeIdx, name: &str) -> Option<i64> {
    let running = cluster[node].running.clone();
    running.into_iter().find_map(|rsc| {
        let resource = &cluster[rsc];
        let kind = resource.def.agent().map(|(_, _, kind)| kind)?;
        if !["ping", "pingd"].iter().any(|ping| kind.eq_ignore_ascii_case(ping)) {
            return None;
        }
        let parameters = cluster.params(rsc, Some(node));
        let written = value(&parameters, "name").unwrap_or("pingd");
        if !written.eq_ignore_ascii_case(name) {
            return None;
        }
        let hosts = value(&parameters, "host_list").map_or(0, |hosts| hosts.split(' ').count());
        let multiplier = value(&parameters, "multiplier").and_then(pcmk_types::number::integer);
        Some(i64::try_from(hosts).unwrap_or(0).saturating_mul(multiplier.unwrap_or(1)))
    })
}

/// How often resources failed on the nodes that are online, also where none did; nothing
/// where no node of the status is online. `local` shows a
/// moment, in seconds since 1970, as C's `ctime` does.
pub fn failure_list(
    cluster: &mut Cluster,
    only: &Only,
    show: Show,
    local: &dyn Fn(i64) -> String,
) -> Vec<Entry> {
    let Some(failures) = failures(cluster, only, local) else { return Vec::new() };
    let lists = failures.into_iter().map(|(node, resources)| {
        let lines = resources.into_iter().map(|failure| {
            let (name, threshold) = (&failure.name, failure.threshold);
            let mut text = format!("{name}: migration-threshold={threshold}");
            text.push_str(&format!(" fail-count={}", failure.count));
            if let Some(last) = &failure.last {
                text.push_str(&format!(" last-failure='{last}'"));
            }
            Entry::item(text)
        });
        Entry::list(format!("Node: {}", node_name(cluster, node, show.node_ids)), lines.collect())
    });
    vec![Entry::list("Migration Summary", lists.collect())]
}

/// The same as XML.
pub fn failure_list_xml(
    cluster: &mut Cluster,
    only: &Only,
    local: &dyn Fn(i64) -> String,
) -> Option<Element> {
    let nodes = failures(cluster, only, local)?.into_iter().map(|(node, resources)| {
        let resources = resources.into_iter().map(|failure| {
            Element::new("resource_history")
                .with("id", failure.name)
                .flag("orphan", false)
                .with_opt("removed", crate::xml::removed(cluster, false))
                .with("migration-threshold", failure.threshold.to_string())
                .with("fail-count", failure.count.to_string())
                .with_opt("last-failure", failure.last)
        });
        Element::new("node").with("name", &*cluster[node].name).with_children(resources)
    });
    let nodes: Vec<Element> = nodes.collect();
    Some(Element::new("node_history").with_children(nodes))
}

struct Failure {
    name: String,
    threshold: i32,
    count: i32,
    last: Option<String>,
}

fn failures(
    cluster: &mut Cluster,
    only: &Only,
    local: &dyn Fn(i64) -> String,
) -> Option<Vec<(NodeIdx, Vec<Failure>)>> {
    let states: Vec<(NodeIdx, Vec<String>)> = cluster
        .histories
        .states
        .iter()
        .filter_map(|state| {
            let node = cluster.node_with(state.id.as_deref()?, None)?;
            let of = &cluster[node];
            let names = state.resources.iter().filter_map(|resource| resource.id.as_ref());
            let names = names.map(ToString::to_string).collect();
            (of.online && only.has_node(&of.name)).then_some((node, names))
        })
        .collect();
    if states.is_empty() {
        return None;
    }
    let mut all = Vec::new();
    for (node, names) in states {
        let mut failures = Vec::new();
        for name in names {
            let Some(rsc) = cluster.find(&name).filter(|rsc| is_shown(cluster, *rsc, only)) else {
                continue;
            };
            let found = cluster.failures(node, rsc, Counting::default(), None);
            if found.count > 0 {
                let threshold = cluster[rsc].migration_threshold;
                let last = (found.last > 0).then(|| local(found.last));
                failures.push(Failure { name, threshold, count: found.count, last });
            }
        }
        if !failures.is_empty() {
            all.push((node, failures));
        }
    }
    Some(all)
}

/// Whether what was done with a resource is shown: of a group's members only those that
/// were asked for.
pub(crate) fn is_shown(cluster: &Cluster, rsc: RscIdx, only: &Only) -> bool {
    let outermost = cluster.outermost(rsc);
    if cluster[outermost].kind() == Kind::Group {
        only.names(&cluster[rsc]) || only.names(&cluster[outermost])
    } else {
        only.has(cluster, rsc, true)
    }
}
