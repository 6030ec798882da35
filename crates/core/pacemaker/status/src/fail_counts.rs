//! The "Migration Summary" section: the fail counts of resources on each node.

use sched_model::failcount::FailCountOptions;
use sched_model::{Cluster, NodeIdx};

use crate::filter::shows_history;
use crate::output_item::OutputItem;
use crate::{Element, ShowOptions, StatusFilter, node_name};

/// The fail counts on the online nodes. The section is present even without failures, unless no
/// node is online. `format_time` formats seconds since the epoch as C's `ctime` does.
pub fn fail_count_list(
    cluster: &mut Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
    format_time: &dyn Fn(i64) -> String,
) -> Vec<OutputItem> {
    let Some(failures) = failures(cluster, filter, format_time) else { return Vec::new() };
    let lists = failures.into_iter().map(|(node, resources)| {
        let lines = resources.into_iter().map(|failure| {
            let (name, threshold) = (&failure.name, failure.threshold);
            let mut text = format!("{name}: migration-threshold={threshold}");
            text.push_str(&format!(" fail-count={}", failure.count));
            if let Some(last) = &failure.last {
                text.push_str(&format!(" last-failure='{last}'"));
            }
            OutputItem::item(text)
        });
        OutputItem::list(
            format!("Node: {}", node_name(cluster, node, show.node_ids)),
            lines.collect(),
        )
    });
    vec![OutputItem::list("Migration Summary", lists.collect())]
}

/// As [`fail_count_list`], in XML.
pub fn fail_count_list_xml(
    cluster: &mut Cluster,
    filter: &StatusFilter,
    format_time: &dyn Fn(i64) -> String,
) -> Option<Element> {
    let nodes = failures(cluster, filter, format_time)?.into_iter().map(|(node, resources)| {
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

struct FailCountLine {
    name: String,
    threshold: i32,
    count: i32,
    last: Option<String>,
}

fn failures(
    cluster: &mut Cluster,
    filter: &StatusFilter,
    format_time: &dyn Fn(i64) -> String,
) -> Option<Vec<(NodeIdx, Vec<FailCountLine>)>> {
    let states: Vec<(NodeIdx, Vec<String>)> = cluster
        .histories
        .states
        .iter()
        .filter_map(|state| {
            let node = cluster.find_node(state.id.as_deref()?, None)?;
            let details = &cluster[node];
            let names = state.resources.iter().filter_map(|resource| resource.id.as_ref());
            let names = names.map(ToString::to_string).collect();
            (details.online && filter.includes_node(&details.name)).then_some((node, names))
        })
        .collect();
    if states.is_empty() {
        return None;
    }
    let mut all = Vec::new();
    for (node, names) in states {
        let mut failures = Vec::new();
        for name in names {
            let Some(rsc) = cluster.find(&name).filter(|rsc| shows_history(cluster, *rsc, filter))
            else {
                continue;
            };
            let found = cluster.fail_count(node, rsc, FailCountOptions::default(), None);
            if found.count > 0 {
                let threshold = cluster[rsc].migration_threshold;
                let last = (found.last > 0).then(|| format_time(found.last));
                failures.push(FailCountLine { name, threshold, count: found.count, last });
            }
        }
        if !failures.is_empty() {
            all.push((node, failures));
        }
    }
    Some(all)
}
