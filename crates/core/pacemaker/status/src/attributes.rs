//! The "Node Attributes" section.

use sched_model::attributes::get_attr;
use sched_model::{Cluster, NodeIdx};

use crate::output_item::OutputItem;
use crate::{Element, ShowOptions, StatusFilter, node_name};

/// The prefixes of the attributes that are not shown.
const HIDDEN_PREFIXES: [&str; 6] =
    ["fail-count-", "last-failure-", "shutdown", "terminate", "standby", "#"];

/// The attributes of the online nodes.
pub fn attribute_list(
    cluster: &mut Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let lists = attributes(cluster, filter).into_iter().map(|(node, attributes)| {
        let lines = attributes.into_iter().map(|Attribute { name, value, expected }| {
            let line = format!("{name:<32}\t: {value:<10}");
            OutputItem::item(match expected {
                None => line,
                Some(expected) => connectivity(line, &value, expected),
            })
        });
        let title = format!("Node: {}", node_name(cluster, node, show.node_ids));
        OutputItem::list(title, lines.collect())
    });
    section("Node Attributes", lists.collect())
}

/// As [`attribute_list`], for HTML, which has no column alignment.
pub(crate) fn attribute_list_for_html(
    cluster: &mut Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let lists = attributes(cluster, filter).into_iter().map(|(node, attributes)| {
        let lines = attributes.into_iter().map(|Attribute { name, value, expected }| {
            let line = format!("{name}: {value}");
            let reached = pcmk_types::number::integer(&value).unwrap_or(0);
            let warning = match expected {
                Some(_) if reached <= 0 => Some("(connectivity is lost)".to_owned()),
                Some(expected) if reached < expected => {
                    Some(format!("(connectivity is degraded -- expected {expected})"))
                }
                Some(_) => None,
                None => return OutputItem::item(line),
            };
            let warning = warning.map(|warning| (Some("bold"), warning));
            OutputItem::Spans {
                spans: [(None, line)].into_iter().chain(warning).collect(),
                entries: vec![],
            }
        });
        let title = format!("{}:", node_name(cluster, node, show.node_ids));
        OutputItem::list(title, lines.collect())
    });
    section("Node Attributes", lists.collect())
}

/// As [`attribute_list`], in XML.
pub fn attribute_list_xml(cluster: &mut Cluster, filter: &StatusFilter) -> Option<Element> {
    let nodes = attributes(cluster, filter).into_iter().map(|(node, attributes)| {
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
    /// The value for full connectivity, if a ping resource sets the attribute.
    expected: Option<i64>,
}

fn section(title: &str, entries: Vec<OutputItem>) -> Vec<OutputItem> {
    if entries.is_empty() { Vec::new() } else { vec![OutputItem::list(title, entries)] }
}

fn attributes(cluster: &mut Cluster, filter: &StatusFilter) -> Vec<(NodeIdx, Vec<Attribute>)> {
    let mut all = Vec::new();
    for node in cluster.node_order.clone() {
        let details = &cluster[node];
        if !details.online || !filter.includes_node(&details.name) {
            continue;
        }
        let is_visible =
            |name: &str| !HIDDEN_PREFIXES.iter().any(|hidden| name.starts_with(hidden));
        let attributes =
            details.attrs.iter().map(|(name, value)| (name.to_string(), value.to_string()));
        let attributes: Vec<(String, String)> =
            attributes.filter(|(name, _)| is_visible(name)).collect();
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

/// If a ping resource on the node sets this attribute, its value for full connectivity: the number
/// of hosts times the multiplier.
fn expected(cluster: &mut Cluster, node: NodeIdx, name: &str) -> Option<i64> {
    let running = cluster[node].running.clone();
    running.into_iter().find_map(|rsc| {
        let resource = &cluster[rsc];
        let kind = resource.def.agent().map(|(_, _, kind)| kind)?;
        if !["ping", "pingd"].iter().any(|ping| kind.eq_ignore_ascii_case(ping)) {
            return None;
        }
        let parameters = cluster.params(rsc, Some(node));
        let attribute_name = get_attr(&parameters, "name").unwrap_or("pingd");
        if !attribute_name.eq_ignore_ascii_case(name) {
            return None;
        }
        let hosts = get_attr(&parameters, "host_list").map_or(0, |hosts| hosts.split(' ').count());
        let multiplier = get_attr(&parameters, "multiplier").and_then(pcmk_types::number::integer);
        Some(i64::try_from(hosts).unwrap_or(0).saturating_mul(multiplier.unwrap_or(1)))
    })
}
