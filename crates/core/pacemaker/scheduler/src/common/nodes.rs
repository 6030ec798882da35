//! Nodes in the order in which they are preferred, and resources in that of placement.

use std::cmp::Ordering;

use pcmk_types::score::INFINITY;
use sched_model::node_table::NodeTable;
use sched_model::options::Placement;
use sched_model::sort::merge_sort;
use sched_model::{NodeIdx, RscIdx};

use crate::assignment::colocation::Gather;
use crate::plan::Plan;

impl Plan {
    /// The nodes of a table, the most preferred first.
    pub(crate) fn preferred_nodes(
        &self,
        table: &NodeTable,
        active: Option<NodeIdx>,
    ) -> Vec<NodeIdx> {
        let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
        merge_sort(&table.nodes(), &mut |a, b| self.compare_nodes(a, b, &score, active))
    }

    /// The most preferred node of a table: the first of [`Plan::preferred_nodes`].
    pub(crate) fn best_node(&self, table: &NodeTable, active: Option<NodeIdx>) -> Option<NodeIdx> {
        if self.options.placement == Placement::Balanced {
            // Capacities have no order that holds for more than two nodes.
            return self.preferred_nodes(table, active).first().copied();
        }
        let score = |node: NodeIdx| table.get(node).map_or(-INFINITY, |entry| entry.score);
        let nodes = table.iter().map(|(node, _)| node);
        nodes.min_by(|a, b| self.compare_nodes(*a, *b, &score, active))
    }

    fn compare_nodes(
        &self,
        one: NodeIdx,
        two: NodeIdx,
        score: &dyn Fn(NodeIdx) -> i32,
        active: Option<NodeIdx>,
    ) -> Ordering {
        let effective =
            |node: NodeIdx| if self.is_available(node) { score(node) } else { -INFINITY };
        let by_name = || self[one].name.cmp(&self[two].name);
        let by_score = effective(two).cmp(&effective(one));
        if by_score != Ordering::Equal || self.options.placement == Placement::Minimal {
            return by_score.then_with(by_name);
        }
        let by_capacity = match self.options.placement {
            Placement::Balanced => self.compare_capacities(one, two),
            _ => Ordering::Equal,
        };
        by_capacity
            .then_with(|| self[one].placed.cmp(&self[two].placed))
            .then_with(|| (active == Some(two)).cmp(&(active == Some(one))))
            .then_with(by_name)
    }

    /// Sorts resources for placement with regard to utilization.
    pub(crate) fn sort_resources(&mut self) {
        let order = self.node_order.clone();
        let score = |plan: &Self, node: NodeIdx| plan[node].score;
        let nodes = merge_sort(&order, &mut |a, b| {
            self.compare_nodes(a, b, &|node| score(self, node), None)
        });
        let top = self.top.clone();
        self.top = merge_sort(&top, &mut |a, b| self.compare_resources(a, b, &nodes));
    }

    fn compare_resources(&mut self, one: RscIdx, two: RscIdx, nodes: &[NodeIdx]) -> Ordering {
        let by_priority = self[two].priority.cmp(&self[one].priority);
        if by_priority != Ordering::Equal || nodes.is_empty() {
            return by_priority;
        }
        let mut tables = [one, two].map(|rsc| {
            let mut gather = Gather::of_itself();
            self.walk_colocations(rsc, &mut gather);
            gather.nodes.unwrap_or_default()
        });
        let [first, second] = &mut tables;
        let score = |table: &NodeTable, node: Option<NodeIdx>| {
            node.and_then(|node| table.get(node)).map_or(-INFINITY, |entry| entry.score)
        };
        let current = |rsc: RscIdx| match self[rsc].running_on.is_empty() {
            true => None,
            false => self.current_node(rsc),
        };
        let by_current = score(second, current(two)).cmp(&score(first, current(one)));
        nodes.iter().fold(by_current, |order, node| {
            order.then_with(|| score(second, Some(*node)).cmp(&score(first, Some(*node))))
        })
    }
}
