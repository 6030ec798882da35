//! Queries on nodes and their scores, above all the order in which a resource prefers them.

use std::cmp::Ordering;

use cib_status::{Held, Hold};
use pcmk_types::score::{INFINITY, parse_score_with};
use sched_model::node::Capacity;
use sched_model::node_table::NodeTable;
use sched_model::options::PlacementStrategy;
use sched_model::sort::merge_sort;
use sched_model::{Cluster, NodeIdx, RscIdx};

/// The nodes of a table, best first. `active` is the resource's current node, which wins a tie.
pub(crate) fn preferred_nodes(
    cluster: &Cluster,
    table: &NodeTable,
    active: Option<NodeIdx>,
) -> Vec<NodeIdx> {
    let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
    merge_sort(&table.nodes(), &mut |a, b| compare_nodes(cluster, a, b, &score, active))
}

/// The first of [`preferred_nodes`], found without sorting where that is possible.
pub(crate) fn best_node(
    cluster: &Cluster,
    table: &NodeTable,
    active: Option<NodeIdx>,
) -> Option<NodeIdx> {
    if cluster.options.placement == PlacementStrategy::Balanced {
        // The comparison of capacities is not transitive, so a search for the minimum could find
        // another node than the sort does.
        return preferred_nodes(cluster, table, active).first().copied();
    }
    let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
    let nodes = table.iter().map(|(node, _)| node);
    nodes.min_by(|a, b| compare_nodes(cluster, *a, *b, &score, active))
}

/// Orders nodes by score, then as `placement-strategy` specifies, and then by name.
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
    if by_score != Ordering::Equal || cluster.options.placement == PlacementStrategy::Minimal {
        return by_score.then_with(by_name);
    }
    let by_capacity = match cluster.options.placement {
        PlacementStrategy::Balanced => compare_capacities(cluster, one, two),
        _ => Ordering::Equal,
    };
    by_capacity
        .then_with(|| cluster[one].assigned_count.cmp(&cluster[two].assigned_count))
        .then_with(|| (active == Some(two)).cmp(&(active == Some(one))))
        .then_with(by_name)
}

/// Orders first the node that has more free capacity in the greater number of attributes.
pub(crate) fn compare_capacities(cluster: &Cluster, one: NodeIdx, two: NodeIdx) -> Ordering {
    let (one, two) = (&cluster[one].capacity, &cluster[two].capacity);
    let mut balance = 0;
    for (name, value) in one {
        balance += sign_of(capacity_of(two, name).cmp(value));
    }
    for (_, value) in two.iter().filter(|(name, _)| !one.contains_key(*name)) {
        balance += sign_of(value.cmp(&0));
    }
    balance.cmp(&0)
}

/// The allowed nodes of a resource, sorted by name.
pub(crate) fn allowed_by_name(cluster: &Cluster, rsc: RscIdx) -> Vec<NodeIdx> {
    let allowed = |node: &NodeIdx| cluster[rsc].allowed.contains(*node);
    cluster.node_order.iter().copied().filter(allowed).collect()
}

/// Whether the table has an available node whose score is not negative.
pub(crate) fn any_usable(cluster: &Cluster, table: &NodeTable) -> bool {
    table.iter().any(|(node, entry)| cluster.is_usable(node, entry))
}

/// The hold that keeps this partition from fencing a node.
pub(crate) fn fencing_hold(cluster: &Cluster, node: NodeIdx) -> Option<&Hold> {
    let mut holds = cluster.verdict.holds.iter();
    holds.find(|hold| hold.held == Held::Fencing && hold.node() == Some(&cluster[node].name))
}

/// Parses a score, which may be `red`, `yellow` or `green`. An invalid one counts as 0.
pub(crate) fn parse_score_or_zero(cluster: &Cluster, word: &str) -> i32 {
    parse_score_with(word, &cluster.options.health_scores).unwrap_or(0)
}

pub(crate) fn capacity_of(capacity: &Capacity, name: &str) -> i32 {
    capacity.get(name).copied().unwrap_or(0)
}

fn sign_of(order: Ordering) -> i32 {
    match order {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }
}
