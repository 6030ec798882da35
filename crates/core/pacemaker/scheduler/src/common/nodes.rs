//! Nodes in the order in which they are preferred, and resources in that of placement.

use std::cmp::Ordering;

use cib_status::{Held, Hold};
use pcmk_types::score::{INFINITY, parse_score_with};
use sched_model::node::Capacity;
use sched_model::node_table::NodeTable;
use sched_model::options::Placement;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, NodeIdx, RscIdx};

/// The nodes of a table, the most preferred first.
pub(crate) fn preferred_nodes(
    cluster: &Cluster,
    table: &NodeTable,
    active: Option<NodeIdx>,
) -> Vec<NodeIdx> {
    let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
    merge_sort(&table.nodes(), &mut |a, b| compare_nodes(cluster, a, b, &score, active))
}

/// The most preferred node of a table: the first of [`Plan::preferred_nodes`].
pub(crate) fn best_node(
    cluster: &Cluster,
    table: &NodeTable,
    active: Option<NodeIdx>,
) -> Option<NodeIdx> {
    if cluster.options.placement == Placement::Balanced {
        // Capacities have no order that holds for more than two nodes.
        return preferred_nodes(cluster, table, active).first().copied();
    }
    let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
    let nodes = table.iter().map(|(node, _)| node);
    nodes.min_by(|a, b| compare_nodes(cluster, *a, *b, &score, active))
}

pub(crate) fn compare_nodes(
    cluster: &Cluster,
    one: NodeIdx,
    two: NodeIdx,
    score: &dyn Fn(NodeIdx) -> i32,
    active: Option<NodeIdx>,
) -> Ordering {
    let effective =
        |node: NodeIdx| if cluster.is_available(node) { score(node) } else { -INFINITY };
    let by_name = || cluster[one].name.cmp(&cluster[two].name);
    let by_score = effective(two).cmp(&effective(one));
    if by_score != Ordering::Equal || cluster.options.placement == Placement::Minimal {
        return by_score.then_with(by_name);
    }
    let by_capacity = match cluster.options.placement {
        Placement::Balanced => compare_capacities(cluster, one, two),
        _ => Ordering::Equal,
    };
    by_capacity
        .then_with(|| cluster[one].placed.cmp(&cluster[two].placed))
        .then_with(|| (active == Some(two)).cmp(&(active == Some(one))))
        .then_with(by_name)
}

/// Which of two nodes has more left; the one with more comes first.
pub(crate) fn compare_capacities(cluster: &Cluster, one: NodeIdx, two: NodeIdx) -> Ordering {
    let (one, two) = (&cluster[one].capacity, &cluster[two].capacity);
    let mut balance = 0;
    for (name, value) in one {
        balance += order_of(amount(two, name).cmp(value));
    }
    for (_, value) in two.iter().filter(|(name, _)| !one.contains_key(*name)) {
        balance += order_of(value.cmp(&0));
    }
    balance.cmp(&0)
}

/// Nodes that a resource has a score for, in the order of their names.
pub(crate) fn allowed_by_name(cluster: &Cluster, rsc: RscIdx) -> Vec<NodeIdx> {
    let allowed = |node: &NodeIdx| cluster[rsc].allowed.has(*node);
    cluster.node_order.iter().copied().filter(allowed).collect()
}

/// Whether a node of a table can be used.
pub(crate) fn any_usable(cluster: &Cluster, table: &NodeTable) -> bool {
    table.iter().any(|(node, entry)| cluster.is_usable(node, entry))
}

/// The hold that keeps this partition from fencing a node.
pub(crate) fn fencing_hold(cluster: &Cluster, node: NodeIdx) -> Option<&Hold> {
    let mut holds = cluster.verdict.holds.iter();
    holds.find(|hold| hold.held == Held::Fencing && *hold.node == *cluster[node].name)
}

/// A score as constraints have them: what is none counts as 0.
pub(crate) fn score_of(cluster: &Cluster, word: &str) -> i32 {
    parse_score_with(word, &cluster.options.colours).unwrap_or(0)
}

pub(crate) fn amount(capacity: &Capacity, name: &str) -> i32 {
    capacity.get(name).copied().unwrap_or(0)
}

fn order_of(order: Ordering) -> i32 {
    match order {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }
}
