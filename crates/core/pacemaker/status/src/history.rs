//! [STATUS-10] The "Operations" section: the history of each resource on each node.

use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::ocf::agent_status_text_at;
use sched_model::failcount::{FailCount, FailCountOptions};
use sched_model::sort::merge_sort;
use sched_model::{Cluster, NodeIdx, RscIdx};

use crate::filter::shows_history;
use crate::output_item::OutputItem;
use crate::report::StatusReport;
use crate::{Element, node_name};

/// The fail count and the operations of a resource on a node.
struct ResourceOperations {
    rsc: RscIdx,
    failures: FailCount,
    operations: Vec<Operation>,
}

/// The fields of a history entry that are shown.
struct Operation {
    call: Option<String>,
    task: String,
    interval: Option<String>,
    rc: i32,
    rc_text: &'static str,
    last_change: Option<i64>,
    executed: Option<String>,
    queued: Option<String>,
}

impl StatusReport<'_> {
    /// The operations on the online nodes.
    pub(crate) fn operations(&self, cluster: &mut Cluster) -> Vec<OutputItem> {
        let Some(nodes) = self.collect_operations(cluster) else { return Vec::new() };
        let mut lists = Vec::new();
        for (node, resources) in nodes.into_iter().filter(|(_, resources)| !resources.is_empty()) {
            let format_resource = |resource_ops: ResourceOperations| {
                let resource = &cluster[resource_ops.rsc];
                let (id, threshold) = (resource.display_id(), resource.migration_threshold);
                let mut title = format!("{id}: migration-threshold={threshold}");
                if resource_ops.failures.count > 0 {
                    title.push_str(&format!(" fail-count={}", resource_ops.failures.count));
                }
                if resource_ops.failures.last > 0 {
                    let last = (self.formatters.ctime)(resource_ops.failures.last);
                    title.push_str(&format!(" last-failure='{last}'"));
                }
                let lines =
                    resource_ops.operations.iter().map(|op| OutputItem::item(self.operation(op)));
                OutputItem::list(title, lines.collect())
            };
            let title = format!("Node: {}", node_name(cluster, node, self.show.node_ids));
            lists.push(OutputItem::list(
                title,
                resources.into_iter().map(format_resource).collect(),
            ));
        }
        vec![OutputItem::list("Operations", lists)]
    }

    fn operation(&self, op: &Operation) -> String {
        let call = op.call.as_deref().unwrap_or("(null)");
        let mut text = format!("({call}) {}", op.task);
        if self.timing || op.interval.is_some() {
            text.push(':');
        }
        if let Some(interval) = &op.interval {
            text.push_str(&format!(" interval=\"{interval}ms\""));
        }
        if !self.timing {
            return text;
        }
        if let Some(when) = op.last_change {
            text.push_str(&format!(" last-rc-change=\"{}\"", (self.formatters.ctime)(when)));
        }
        for (name, time) in [("exec-time", &op.executed), ("queue-time", &op.queued)] {
            if let Some(time) = time {
                text.push_str(&format!(" {name}=\"{time}ms\""));
            }
        }
        text.push_str(&format!(" rc={} ({})", op.rc, op.rc_text));
        text
    }

    /// As [`Self::operations`], in XML.
    pub(crate) fn operations_xml(&self, cluster: &mut Cluster) -> Option<Element> {
        let nodes = self.collect_operations(cluster)?;
        let format_node = |(node, resources): (NodeIdx, Vec<ResourceOperations>)| {
            let format_resource = |resource_ops: ResourceOperations| {
                let resource = &cluster[resource_ops.rsc];
                let failures = resource_ops.failures;
                let count = (failures.count > 0).then(|| failures.count.to_string());
                let last = (failures.last > 0).then(|| (self.formatters.ctime)(failures.last));
                Element::new("resource_history")
                    .with("id", resource.display_id())
                    .flag("orphan", false)
                    .with_opt("removed", crate::xml::removed(cluster, false))
                    .with("migration-threshold", resource.migration_threshold.to_string())
                    .with_opt("fail-count", count)
                    .with_opt("last-failure", last)
                    .with_children(
                        resource_ops.operations.into_iter().map(|op| self.operation_xml(op)),
                    )
            };
            let element = Element::new("node").with("name", &*cluster[node].name);
            element.with_children(resources.into_iter().map(format_resource))
        };
        let nodes = nodes.into_iter().filter(|(_, resources)| !resources.is_empty());
        Some(Element::new("node_history").with_children(nodes.map(format_node)))
    }

    fn operation_xml(&self, op: Operation) -> Element {
        let milliseconds = |time: Option<String>| time.map(|time| format!("{time}ms"));
        let element = Element::new("operation_history")
            .with_opt("call", op.call)
            .with("task", op.task)
            .with("rc", op.rc.to_string())
            .with("rc_text", op.rc_text)
            .with_opt("interval", milliseconds(op.interval));
        if !self.timing {
            return element;
        }
        element
            .with_opt("last-rc-change", op.last_change.map(|when| (self.formatters.ctime)(when)))
            .with_opt("exec-time", milliseconds(op.executed))
            .with_opt("queue-time", milliseconds(op.queued))
    }

    /// The histories on each online node that passes the filter, or `None` if there is no such
    /// node.
    fn collect_operations(
        &self,
        cluster: &mut Cluster,
    ) -> Option<Vec<(NodeIdx, Vec<ResourceOperations>)>> {
        let document = std::sync::Arc::clone(&cluster.document);
        let status = document.root().child("status")?;
        let states = status.elements().filter(|state| state.is("node_state"));
        let mut nodes = Vec::new();
        for (at, state) in states.enumerate() {
            let Some(node) = state.attr("id").and_then(|id| cluster.find_node(id, None)) else {
                continue;
            };
            if !cluster[node].online || !self.filter.includes_node(&cluster[node].name) {
                continue;
            }
            let lists = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
            let histories = lists.into_iter().flat_map(NodeRef::elements);
            let histories = histories.filter(|history| history.is("lrm_resource"));
            let resource_ops = histories.enumerate().filter_map(|(position, history)| {
                let rsc = history.attr("id").and_then(|id| cluster.find(id))?;
                let is_visible = shows_history(cluster, rsc, &self.filter);
                let operations =
                    is_visible.then(|| operations(cluster, history, (at, position)))?;
                let failures = cluster.fail_count(node, rsc, FailCountOptions::default(), None);
                (!operations.is_empty()).then_some(ResourceOperations { rsc, failures, operations })
            });
            nodes.push((node, resource_ops.collect()));
        }
        (!nodes.is_empty()).then_some(nodes)
    }
}

/// The operations of a history, oldest first, without notifications and without probes that found
/// nothing. `state` and `position` locate the history in the model.
fn operations(
    cluster: &Cluster,
    history: NodeRef<'_>,
    (state, position): (usize, usize),
) -> Vec<Operation> {
    let entries = cluster.histories.states[state].resources[position].entries();
    let elements = cib_status::History(history).entries().map(|entry| entry.0);
    let shown_ops = entries.zip(elements);
    let shown_ops: Vec<_> = shown_ops
        .filter_map(|(entry, element)| Some((entry, Operation::read(cluster, element)?)))
        .collect();
    let indices: Vec<usize> = (0..shown_ops.len()).collect();
    let order = merge_sort(&indices, &mut |a, b| {
        cluster.histories.compare(shown_ops[a].0, shown_ops[b].0, true)
    });
    let mut shown_ops: Vec<Option<Operation>> =
        shown_ops.into_iter().map(|(_, op)| Some(op)).collect();
    order.into_iter().filter_map(|at| shown_ops[at].take()).collect()
}

impl Operation {
    fn read(cluster: &Cluster, entry: NodeRef<'_>) -> Option<Self> {
        let owned_attr = |name| entry.attr(name).map(str::to_owned);
        let interval = entry.attr("interval").filter(|interval| *interval != "0");
        let task = Task::from(entry.attr("operation").unwrap_or("(null)"));
        let is_probe = task.eq_ignore_case(&Task::Monitor) && interval.is_none();

        let rc = pcmk_types::number::int_at_least(entry.attr("rc-code"), 0);
        if task == Task::Notify || (is_probe && rc == pcmk_types::ocf::NOT_RUNNING) {
            return None;
        }
        let when = entry.attr(cib_status::RECORDED_TIME).or(entry.attr("last-rc-change"));
        let when = when.and_then(pcmk_types::number::integer);
        Some(Self {
            call: owned_attr("call-id"),
            task: if is_probe { "probe".to_owned() } else { task.to_string() },
            interval: interval.map(str::to_owned),
            rc,
            rc_text: agent_status_text_at(cluster.feature_set, rc),
            last_change: when.filter(|when| *when > 0),
            executed: owned_attr("exec-time"),
            queued: owned_attr("queue-time"),
        })
    }
}
