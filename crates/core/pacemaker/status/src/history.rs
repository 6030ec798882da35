//! What was done with resources, node by node.

use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::ocf::agent_status_text_at;
use sched_model::failcount::{Counting, Failures};
use sched_model::sort::merge_sort;
use sched_model::{Cluster, NodeIdx, RscIdx};

use crate::attributes::is_shown;
use crate::entry::Entry;
use crate::report::Report;
use crate::{Element, node_name};

/// The operations of a resource on a node.
struct Done {
    rsc: RscIdx,
    failures: Failures,
    operations: Vec<Operation>,
}

/// One operation, as its entry has it.
struct Operation {
    call: Option<String>,
    task: String,
    interval: Option<String>,
    rc: i32,
    rc_text: &'static str,
    last_change: Option<i64>,
    ran: Option<String>,
    queued: Option<String>,
}

impl Report<'_> {
    /// The operations on the nodes that are online.
    pub(crate) fn operations(&self, cluster: &mut Cluster) -> Vec<Entry> {
        let Some(nodes) = self.done(cluster) else { return Vec::new() };
        let mut lists = Vec::new();
        for (node, resources) in nodes.into_iter().filter(|(_, resources)| !resources.is_empty()) {
            let of_resource = |done: Done| {
                let resource = &cluster[done.rsc];
                let (id, threshold) = (resource.shown_id(), resource.migration_threshold);
                let mut title = format!("{id}: migration-threshold={threshold}");
                if done.failures.count > 0 {
                    title.push_str(&format!(" fail-count={}", done.failures.count));
                }
                if done.failures.last > 0 {
                    let last = (self.clock.ctime)(done.failures.last);
                    title.push_str(&format!(" last-failure='{last}'"));
                }
                let lines = done.operations.iter().map(|one| Entry::item(self.operation(one)));
                Entry::list(title, lines.collect())
            };
            let title = format!("Node: {}", node_name(cluster, node, self.show.node_ids));
            lists.push(Entry::list(title, resources.into_iter().map(of_resource).collect()));
        }
        vec![Entry::list("Operations", lists)]
    }

    fn operation(&self, one: &Operation) -> String {
        let call = one.call.as_deref().unwrap_or("(null)");
        let mut text = format!("({call}) {}", one.task);
        if self.timing || one.interval.is_some() {
            text.push(':');
        }
        if let Some(interval) = &one.interval {
            text.push_str(&format!(" interval=\"{interval}ms\""));
        }
        if !self.timing {
            return text;
        }
        if let Some(when) = one.last_change {
            text.push_str(&format!(" last-rc-change=\"{}\"", (self.clock.ctime)(when)));
        }
        for (name, time) in [("exec-time", &one.ran), ("queue-time", &one.queued)] {
            if let Some(time) = time {
                text.push_str(&format!(" {name}=\"{time}ms\""));
            }
        }
        text.push_str(&format!(" rc={} ({})", one.rc, one.rc_text));
        text
    }

    /// The same as XML.
    pub(crate) fn operations_xml(&self, cluster: &mut Cluster) -> Option<Element> {
        let nodes = self.done(cluster)?;
        let of_node = |(node, resources): (NodeIdx, Vec<Done>)| {
            let of_resource = |done: Done| {
                let resource = &cluster[done.rsc];
                let failures = done.failures;
                let count = (failures.count > 0).then(|| failures.count.to_string());
                let last = (failures.last > 0).then(|| (self.clock.ctime)(failures.last));
                Element::new("resource_history")
                    .with("id", resource.shown_id())
                    .flag("orphan", false)
                    .with_opt("removed", crate::xml::removed(cluster, false))
                    .with("migration-threshold", resource.migration_threshold.to_string())
                    .with_opt("fail-count", count)
                    .with_opt("last-failure", last)
                    .with_children(done.operations.into_iter().map(|one| self.operation_xml(one)))
            };
            let element = Element::new("node").with("name", &*cluster[node].name);
            element.with_children(resources.into_iter().map(of_resource))
        };
        let nodes = nodes.into_iter().filter(|(_, resources)| !resources.is_empty());
        Some(Element::new("node_history").with_children(nodes.map(of_node)))
    }

    fn operation_xml(&self, one: Operation) -> Element {
        let milliseconds = |time: Option<String>| time.map(|time| format!("{time}ms"));
        let element = Element::new("operation_history")
            .with_opt("call", one.call)
            .with("task", one.task)
            .with("rc", one.rc.to_string())
            .with("rc_text", one.rc_text)
            .with_opt("interval", milliseconds(one.interval));
        if !self.timing {
            return element;
        }
        element
            .with_opt("last-rc-change", one.last_change.map(|when| (self.clock.ctime)(when)))
            .with_opt("exec-time", milliseconds(one.ran))
            .with_opt("queue-time", milliseconds(one.queued))
    }

    /// What was done on each node of the status that is online; nothing where none is.
    fn done(&self, cluster: &mut Cluster) -> Option<Vec<(NodeIdx, Vec<Done>)>> {
        let document = std::sync::Arc::clone(&cluster.document);
        let status = document.root().child("status")?;
        let states = status.elements().filter(|state| state.is("node_state"));
        let mut nodes = Vec::new();
        for (at, state) in states.enumerate() {
            let Some(node) = state.attr("id").and_then(|id| cluster.node_with(id, None)) else {
                continue;
            };
            if !cluster[node].online || !self.only.has_node(&cluster[node].name) {
                continue;
            }
            let lists = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
            let histories = lists.into_iter().flat_map(NodeRef::elements);
            let histories = histories.filter(|history| history.is("lrm_resource"));
            let done = histories.enumerate().filter_map(|(place, history)| {
                let rsc = history.attr("id").and_then(|id| cluster.find(id))?;
                let shown = is_shown(cluster, rsc, &self.only);
                let operations = shown.then(|| operations(cluster, history, (at, place)))?;
                let failures = cluster.failures(node, rsc, Counting::default(), None);
                (!operations.is_empty()).then_some(Done { rsc, failures, operations })
            });
            nodes.push((node, done.collect()));
        }
        (!nodes.is_empty()).then_some(nodes)
    }
}

/// The operations of a history in the order in which they were run, without
/// notifications and probes that found nothing.
fn operations(
    cluster: &Cluster,
    history: NodeRef<'_>,
    (state, place): (usize, usize),
) -> Vec<Operation> {
    let entries = cluster.histories.states[state].resources[place].entries();
    let elements = cib_status::History(history).entries().map(|entry| entry.0);
    let told = entries.zip(elements);
    let told: Vec<_> = told
        .filter_map(|(entry, element)| Some((entry, Operation::read(cluster, element)?)))
        .collect();
    let places: Vec<usize> = (0..told.len()).collect();
    let order =
        merge_sort(&places, &mut |a, b| cluster.histories.compare(told[a].0, told[b].0, true));
    let mut told: Vec<Option<Operation>> = told.into_iter().map(|(_, one)| Some(one)).collect();
    order.into_iter().filter_map(|at| told[at].take()).collect()
}

impl Operation {
    fn read(cluster: &Cluster, entry: NodeRef<'_>) -> Option<Self> {
        let own = |name| entry.attr(name).map(str::to_owned);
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
            call: own("call-id"),
            task: if is_probe { "probe".to_owned() } else { task.to_string() },
            interval: interval.map(str::to_owned),
            rc,
            rc_text: agent_status_text_at(cluster.feature_set, rc),
            last_change: when.filter(|when| *when > 0),
            ran: own("exec-time"),
            queued: own("queue-time"),
        })
    }
}
