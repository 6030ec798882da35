//! The "Cluster Summary" section: the stack, the DC, the last change, the numbers of nodes and
//! resources, and some options.

use pcmk_types::options::cluster::STONITH_TIMEOUT;
use sched_model::Cluster;
use sched_model::role::NoQuorumPolicy;

use crate::nodes::feature_set;
use crate::output_item::OutputItem;
use crate::report::StatusReport;
use crate::{Element, PacemakerdState, Sections, node_name};

type Span = (Option<&'static str>, String);

/// The values that the text and XML summaries share.
struct SummaryData<'a> {
    stack: &'a str,
    dc: Option<Dc<'a>>,
    /// The time, user, client and node of the last configuration change.
    changed: [Option<&'a str>; 4],
}

struct Dc<'a> {
    node: sched_model::NodeIdx,
    version: Option<&'a str>,
    /// Whether the nodes have different feature sets.
    is_mixed: bool,
}

impl<'a> SummaryData<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        let root = cluster.document.root();
        let node = cluster.node_order.iter().copied().find(|node| cluster[*node].is_dc);
        let version = option(cluster, "dc-version");
        let dc = node.map(|node| Dc { node, version, is_mixed: is_mixed(cluster) });
        let changed = ["cib-last-written", "update-user", "update-client", "update-origin"];
        Self {
            stack: option(cluster, "cluster-infrastructure").unwrap_or("unknown"),
            dc,
            changed: changed.map(|name| root.attr(name)),
        }
    }
}

/// The value of an option that the controller maintains, if `crm_config` has it exactly once.
fn option<'a>(cluster: &'a Cluster, name: &str) -> Option<&'a str> {
    let config = cluster.document.root().child("configuration")?.child("crm_config")?;
    let is = |node: &ha_xml::NodeRef<'_>| node.is("nvpair") && node.attr("name") == Some(name);
    let mut found = config.descendants().filter(is);
    let first = found.next().filter(|_| found.next().is_none());
    first.and_then(|pair| pair.attr("value"))
}

fn is_mixed(cluster: &Cluster) -> bool {
    let mut sets = cluster.node_order.iter().filter_map(|node| feature_set(&cluster[*node]));
    let first = sets.next();
    sets.any(|set| Some(set) != first)
}

impl StatusReport<'_> {
    /// The summary as a list. In HTML, the options form a second list.
    pub(crate) fn summary(&self, cluster: &Cluster, for_html: bool) -> Vec<OutputItem> {
        let data = SummaryData::new(cluster);
        let has = |section| self.sections.intersects(section);
        let mut entries = Vec::new();
        if has(Sections::STACK) {
            entries.push(self.stack(&data));
        }
        // A missing DC is shown even if its section is not selected.
        if has(Sections::DC) || data.dc.is_none() {
            entries.push(self.dc_line(cluster, &data));
        }
        if has(Sections::TIMES) {
            entries.extend(self.times(&data, for_html));
        }
        if has(Sections::COUNTS) {
            entries.extend(counts(cluster, self.instances));
        }
        let mut lists = Vec::new();
        if has(Sections::OPTIONS) && for_html {
            lists.push(OutputItem::list("Config Options", options(cluster, true)));
        } else if has(Sections::OPTIONS) {
            entries.extend(options(cluster, false));
        }
        if !entries.is_empty() {
            lists.insert(0, OutputItem::list("Cluster Summary", entries));
        }
        lists
    }

    fn stack(&self, data: &SummaryData<'_>) -> OutputItem {
        let mut spans = vec![(Some("bold"), "Stack: ".into()), (None, data.stack.into())];
        if let Some(state) = self.pacemakerd_state {
            let words = [" (", state.description(), ")"];
            spans.extend(words.map(|word| (None, word.to_owned())));
        }
        line(spans)
    }

    fn dc_line(&self, cluster: &Cluster, data: &SummaryData<'_>) -> OutputItem {
        let mut spans = vec![(Some("bold"), "Current DC: ".into())];
        let Some(dc) = &data.dc else {
            spans.push((Some("warning"), "NONE".into()));
            return line(spans);
        };
        let name = node_name(cluster, dc.node, self.show.node_ids);
        let version = dc.version.unwrap_or("unknown");
        spans.push((None, format!("{name} (version {version}) -")));
        if dc.is_mixed {
            spans.push((Some("warning"), " MIXED-VERSION".into()));
        }
        spans.push((None, " partition".into()));
        spans.push(match cluster.quorate {
            true => (None, " with".into()),
            false => (Some("warning"), " WITHOUT".into()),
        });
        spans.push((None, " quorum".into()));
        line(spans)
    }

    fn times(&self, data: &SummaryData<'_>, for_html: bool) -> [OutputItem; 2] {
        let now = (self.formatters.ctime)(self.now);
        let mut updated = vec![(Some("bold"), "Last updated: ".into()), (None, now)];
        if let Some(local_node) = self.local_node {
            updated.extend([" on ", local_node].map(|word| (None, word.to_owned())));
        }
        let mut changed = String::new();
        for (before, value) in ["", " by ", " via ", " on "].iter().zip(data.changed) {
            if let Some(value) = value {
                changed.push_str(before);
                changed.push_str(value);
            }
        }
        // Upstream's text output has two spaces here.
        let title = if for_html { "Last change: " } else { "Last change:  " };
        [line(updated), line(vec![(Some("bold"), title.into()), (None, changed)])]
    }

    /// The summary as XML, unless it would be empty.
    pub(crate) fn summary_xml(&self, cluster: &Cluster) -> Option<Element> {
        let data = SummaryData::new(cluster);
        let has = |section| self.sections.intersects(section);
        let mut elements = Vec::new();
        if has(Sections::STACK) {
            let state = self
                .pacemakerd_state
                .filter(|_| self.show.has_newer_api(cluster))
                .map(PacemakerdState::name);
            let stack = Element::new("stack").with("type", data.stack);
            elements.push(stack.with_opt("pacemakerd-state", state));
        }
        if has(Sections::DC) || data.dc.is_none() {
            elements.push(dc_xml(cluster, &data));
        }
        if has(Sections::TIMES) {
            let local_node = self.local_node.filter(|_| self.show.has_newer_api(cluster));
            let updated =
                Element::new("last_update").with("time", (self.formatters.ctime)(self.now));
            elements.push(updated.with_opt("origin", local_node));
            let [time, user, client, origin] = data.changed.map(Option::unwrap_or_default);
            let changed = Element::new("last_change").with("time", time).with("user", user);
            elements.push(changed.with("client", client).with("origin", origin));
        }
        if has(Sections::COUNTS) {
            elements.extend(counts_xml(cluster, self.instances));
        }
        if has(Sections::OPTIONS) {
            elements.push(options_xml(cluster));
        }
        (!elements.is_empty()).then(|| Element::new("summary").with_children(elements))
    }
}

fn line(spans: Vec<Span>) -> OutputItem {
    OutputItem::Spans { spans, entries: Vec::new() }
}

fn dc_xml(cluster: &Cluster, data: &SummaryData<'_>) -> Element {
    let element = Element::new("current_dc");
    let Some(dc) = &data.dc else { return element.flag("present", false) };
    let node = &cluster[dc.node];
    element
        .flag("present", true)
        .with("version", dc.version.unwrap_or_default())
        .with("name", &*node.name)
        .with("id", &*node.id)
        .flag("with_quorum", cluster.quorate)
        .flag("mixed_version", dc.is_mixed)
}

fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

fn counts(cluster: &Cluster, (disabled, blocked, all): (usize, usize, usize)) -> [OutputItem; 2] {
    let nodes = cluster.nodes.len();
    let mut text = format!("{all} resource instance{} configured", plural(all));
    let mut spans: Vec<Span> = Vec::new();
    let mut mark = |before: &str, count: usize, word: &str| {
        spans.push((None, format!("{before}{count} ")));
        spans.push((Some("bold"), word.to_owned()));
    };
    match (disabled, blocked) {
        (0, 0) => {}
        (0, _) => mark(&format!("{text} ("), blocked, "BLOCKED"),
        (_, 0) => mark(&format!("{text} ("), disabled, "DISABLED"),
        (_, _) => {
            mark(&format!("{text} ("), disabled, "DISABLED");
            mark(", ", blocked, "BLOCKED");
        }
    }
    if blocked > 0 {
        text = " from further action due to failure)".into();
    } else if disabled > 0 {
        text = ")".into();
    }
    spans.push((None, text));
    [line(vec![(None, format!("{nodes} node{} configured", plural(nodes)))]), line(spans)]
}

fn counts_xml(cluster: &Cluster, (disabled, blocked, all): (usize, usize, usize)) -> [Element; 2] {
    [
        Element::new("nodes_configured").with("number", cluster.nodes.len().to_string()),
        Element::new("resources_configured")
            .with("number", all.to_string())
            .with("disabled", disabled.to_string())
            .with("blocked", blocked.to_string()),
    ]
}

fn options(cluster: &Cluster, for_html: bool) -> Vec<OutputItem> {
    let options = &cluster.options;
    let fencing = if options.fencing_enabled { "enabled" } else { "disabled" };
    let has_new_wording = cluster.feature_set.has_pacemaker_3_wording();
    let symmetric = if options.symmetric { "symmetric" } else { "asymmetric" };
    let policy = match options.no_quorum {
        NoQuorumPolicy::Freeze => "Freeze resources",
        NoQuorumPolicy::Stop => "Stop ALL resources",
        NoQuorumPolicy::Demote => "Demote promotable resources and stop all other resources",
        NoQuorumPolicy::Ignore => "Ignore",
        NoQuorumPolicy::Fence if has_new_wording => "Fence nodes in partition",
        NoQuorumPolicy::Fence => "Suicide",
    };
    let term = if cluster.feature_set.has_fencing_names() { "Fencing" } else { "STONITH" };
    let mut entries = vec![
        OutputItem::item(format!("{term} of failed nodes {fencing}")),
        OutputItem::item(format!("Cluster is {symmetric}")),
        OutputItem::item(format!("No quorum policy: {policy}")),
    ];
    if for_html {
        let not = |word: &str, explanation: &str| {
            let spans =
                [(None, "Resource management: "), (Some("bold"), word), (None, explanation)];
            line(spans.map(|(class, text)| (class, text.to_owned())).to_vec())
        };
        entries.push(if options.maintenance {
            not("DISABLED", " (the cluster will not attempt to start, stop, or recover services)")
        } else if options.stop_all {
            not("STOPPED", " (the cluster will keep all resources stopped)")
        } else {
            OutputItem::item("Resource management: enabled")
        });
    }
    entries
}

fn options_xml(cluster: &Cluster) -> Element {
    let options = &cluster.options;
    let policy = match options.no_quorum {
        NoQuorumPolicy::Freeze => "freeze",
        NoQuorumPolicy::Stop => "stop",
        NoQuorumPolicy::Demote => "demote",
        NoQuorumPolicy::Ignore => "ignore",
        NoQuorumPolicy::Fence if cluster.feature_set.has_pacemaker_3_wording() => "fence",
        NoQuorumPolicy::Fence => "suicide",
    };
    let timeout = options.raw_if_valid(&STONITH_TIMEOUT);
    let timeout = pcmk_types::interval::interval_ms_or_zero(Some(timeout));
    let is_renamed = cluster.feature_set.has_fencing_names();
    let pair = |is_present: bool| {
        let value = |value: String| is_present.then_some(value);
        (value(options.fencing_enabled.to_string()), value(timeout.to_string()))
    };
    // API 2.42 moves the old names to the end.
    let (old, new) = (pair(!is_renamed), pair(is_renamed));
    Element::new("cluster_options")
        .with_opt("fencing-enabled", new.0.clone())
        .with_opt("fencing-timeout-ms", new.1.clone())
        .with_opt("stonith-enabled", old.0)
        .flag("symmetric-cluster", options.symmetric)
        .with("no-quorum-policy", policy)
        .flag("maintenance-mode", options.maintenance)
        .flag("stop-all-resources", options.stop_all)
        .with_opt("stonith-timeout-ms", old.1)
        .with("priority-fencing-delay-ms", (options.priority_fencing_delay * 1000).to_string())
        .with_opt("stonith-enabled", new.0)
        .with_opt("stonith-timeout-ms", new.1)
}
