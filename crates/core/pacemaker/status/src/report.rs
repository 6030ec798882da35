//! [STATUS-9] Assembles the sections of `crm_mon`'s output, in upstream's order.

use pcmk_types::codes::ExitCode;
use sched_model::Cluster;

use crate::output_item::join;
use crate::{Ban, Element, FenceEvent, OutputItem, Sections, ShowOptions, StatusFilter};

/// Functions that format a time, given in seconds since the epoch.
#[derive(Clone, Copy)]
pub struct TimeFormatters<'a> {
    /// As C's `ctime` does, in local time.
    pub ctime: &'a dyn Fn(i64) -> String,
    /// As date, time and UTC offset.
    pub with_offset: &'a dyn Fn(i64) -> String,
}

/// The state of `pacemakerd`, which starts the cluster's daemons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacemakerdState {
    Init,
    /// It is starting the subdaemons.
    Starting,
    /// It is waiting for the startup trigger from SBD.
    WaitingForPing,
    /// All subdaemons are running.
    Running,
    /// It is stopping the subdaemons.
    ShuttingDown,
    /// All subdaemons have exited.
    ShutDown,
    /// The local node is a Pacemaker Remote node, which has no `pacemakerd`.
    Remote,
}

impl PacemakerdState {
    const NAMES: [(Self, &'static str, &'static str); 7] = [
        (Self::Init, "init", "Initializing pacemaker"),
        (Self::Starting, "starting_daemons", "Pacemaker daemons are starting"),
        (Self::WaitingForPing, "wait_for_ping", "Waiting for startup trigger from SBD"),
        (Self::Running, "running", "Pacemaker is running"),
        (Self::ShuttingDown, "shutting_down", "Pacemaker daemons are shutting down"),
        (Self::ShutDown, "shutdown_complete", "Pacemaker daemons are shut down (reporting to SBD)"),
        (Self::Remote, "remote", "pacemaker-remoted is running (on a Pacemaker Remote node)"),
    ];

    /// Parses a state's name, as `pacemakerd` reports it.
    pub fn from_name(name: &str) -> Option<Self> {
        let known = Self::NAMES.iter().find(|(_, known, _)| *known == name);
        known.map(|(state, ..)| *state)
    }

    fn labels(self) -> (&'static str, &'static str) {
        let labels = Self::NAMES.iter().find(|(state, ..)| *state == self);
        labels.map_or(("invalid", "Invalid pacemakerd state"), |(_, name, text)| (name, text))
    }

    /// Whether the CIB manager and the fencer may be reachable in this state.
    pub fn may_be_reachable(self) -> bool {
        matches!(self, Self::Running | Self::ShuttingDown | Self::Remote)
    }

    pub fn name(self) -> &'static str {
        self.labels().0
    }

    /// The description for text output.
    pub fn description(self) -> &'static str {
        self.labels().1
    }
}

/// The settings of a status report, and the data that does not come from the cluster model.
pub struct StatusReport<'a> {
    pub sections: Sections,
    pub filter: StatusFilter,
    pub show: ShowOptions,
    /// Whether operations are shown with their times and durations.
    pub timing: bool,
    /// Whether failed actions and fencing events are shown with all fields instead of as a
    /// sentence.
    pub details: bool,
    /// The numbers of resource instances (disabled, blocked, total) before constraints were
    /// applied.
    pub instances: (usize, usize, usize),
    pub bans: Vec<Ban>,
    /// Only bans whose constraint ID has this prefix are shown.
    pub ban_prefix: &'a str,
    /// The sorted fencing history, or the error from retrieving it. `None` if it was not requested.
    pub fencing: Option<Result<Vec<FenceEvent>, ExitCode>>,
    /// The state of `pacemakerd`.
    pub pacemakerd_state: Option<PacemakerdState>,
    /// The local node's name.
    pub local_node: Option<&'a str>,
    /// The current time, in seconds since the epoch.
    pub now: i64,
    pub formatters: TimeFormatters<'a>,
}

impl StatusReport<'_> {
    /// The report for text output, with blank lines between the sections.
    pub fn text(&self, cluster: &mut Cluster) -> Vec<OutputItem> {
        let mut all = self.summary(cluster, false);
        let unmanaged_banner = unmanaged_banner(cluster);
        if self.sections.intersects(Sections::MAINTENANCE) && !unmanaged_banner.is_empty() {
            all.push(OutputItem::Blank);
            all.extend(unmanaged_banner.into_iter().map(OutputItem::item));
        }
        if self.sections.intersects(Sections::NODES) {
            join(&mut all, crate::node_list(cluster, &self.filter, self.show));
        }
        self.resources(cluster, &mut all, false);
        self.tickets_and_bans(cluster, &mut all);
        if self.sections.intersects(Sections::FENCING) {
            join(&mut all, self.other_fencing());
        }
        all
    }

    /// The report for [`crate::html()`].
    pub fn html(&self, cluster: &mut Cluster) -> Vec<OutputItem> {
        let mut all = self.summary(cluster, true);
        if self.sections.intersects(Sections::NODES) {
            all.extend(crate::node_list_for_html(cluster, &self.filter, self.show));
        }
        self.resources(cluster, &mut all, true);
        if self.sections.intersects(Sections::FENCING) {
            join(&mut all, self.other_fencing());
        }
        self.tickets_and_bans(cluster, &mut all);
        all
    }

    /// Appends the sections that text and HTML have in the same order: resources, node attributes,
    /// history and failures.
    fn resources(&self, cluster: &mut Cluster, all: &mut Vec<OutputItem>, for_html: bool) {
        let has = |sections| self.sections.intersects(sections);
        let (filter, show, ctime) = (&self.filter, self.show, self.formatters.ctime);
        if has(Sections::RESOURCES) {
            join(all, crate::resource_list(cluster, filter, show, true));
        }
        if has(Sections::ATTRIBUTES) {
            join(
                all,
                match for_html {
                    true => crate::attributes::attribute_list_for_html(cluster, filter, show),
                    false => crate::attribute_list(cluster, filter, show),
                },
            );
        }
        let mut history = Vec::new();
        if has(Sections::OPERATIONS) {
            history = self.operations(cluster);
        } else if has(Sections::FAIL_COUNTS) {
            history = crate::fail_count_list(cluster, filter, show, ctime);
        }
        if for_html {
            history.iter_mut().for_each(use_html_node_titles);
        }
        join(all, history);
        if has(Sections::FAILURES) {
            join(
                all,
                match self.details {
                    true => crate::failed_action_list(cluster, filter, ctime),
                    false => crate::failed_action_sentences(cluster, filter, ctime),
                },
            );
        }
        if has(Sections::FENCING_FAILED) {
            join(all, self.failed_fencing());
        }
    }

    fn tickets_and_bans(&self, cluster: &Cluster, all: &mut Vec<OutputItem>) {
        if self.sections.intersects(Sections::TICKETS) {
            join(all, self.tickets(cluster));
        }
        if self.sections.intersects(Sections::BANS) {
            join(all, self.ban_list(cluster));
        }
    }

    /// The report as XML.
    pub fn xml(&self, cluster: &mut Cluster) -> Vec<Element> {
        let has = |sections| self.sections.intersects(sections);
        let (filter, show, formatters) = (&self.filter, self.show, self.formatters);
        let mut all: Vec<Element> = self.summary_xml(cluster).into_iter().collect();
        if has(Sections::NODES) {
            all.push(crate::node_list_xml(cluster, filter, show));
        }
        if has(Sections::RESOURCES) {
            all.extend(crate::resource_list_xml(cluster, filter, show));
        }
        if has(Sections::ATTRIBUTES) {
            all.extend(crate::attribute_list_xml(cluster, filter));
        }
        if has(Sections::OPERATIONS) {
            all.extend(self.operations_xml(cluster));
        } else if has(Sections::FAIL_COUNTS) {
            all.extend(crate::fail_count_list_xml(cluster, filter, formatters.ctime));
        }
        if has(Sections::FAILURES) {
            all.extend(crate::failed_action_list_xml(cluster, filter, formatters.with_offset));
        }
        if self.sections.contains(Sections::FENCING) {
            all.extend(self.fencing_xml());
        }
        if has(Sections::TICKETS) {
            all.extend(self.tickets_xml(cluster));
        }
        if has(Sections::BANS) {
            all.extend(self.ban_list_xml(cluster));
        }
        all
    }
}

/// The banner that is shown while resource management is disabled for the whole cluster.
fn unmanaged_banner(cluster: &Cluster) -> Vec<String> {
    let lines = if cluster.options.maintenance {
        [
            "              *** Resource management is DISABLED ***",
            "  The cluster will not attempt to start, stop or recover services",
        ]
    } else if cluster.options.stop_all {
        [
            "    *** Resource management is DISABLED ***",
            "  The cluster will keep all resources stopped",
        ]
    } else {
        return Vec::new();
    };
    lines.map(str::to_owned).to_vec()
}

/// Changes the titles `Node: NAME` to `NAME:`, as HTML output has them.
fn use_html_node_titles(list: &mut OutputItem) {
    let OutputItem::List { entries, .. } = list else { return };
    for node in entries {
        if let OutputItem::List { title, .. } = node
            && let Some(name) = title.strip_prefix("Node: ").map(str::to_owned)
        {
            *title = name + ":";
        }
    }
}

/// [STATUS-13] A one-line status for monitoring software, and whether the cluster is healthy.
pub fn health_line(cluster: &Cluster) -> (String, bool) {
    let nodes = || cluster.node_order.iter().map(|node| &cluster[*node]);
    let has_dc = nodes().any(|node| node.is_dc);
    let mut offline = String::new();
    let (mut online, mut standby, mut maintenance) = (0, 0, 0);
    for node in nodes() {
        match node.online {
            false => offline.push_str(&format!(" offline node: {}", node.name)),
            true if node.standby => standby += 1,
            true if node.maintenance => maintenance += 1,
            true => online += 1,
        }
    }
    let offline = offline.trim_start();
    if !has_dc || !offline.is_empty() {
        let no_dc = if has_dc { "" } else { "No DC" };
        let comma = if has_dc || offline.is_empty() { "" } else { ", " };
        return (format!("CLUSTER WARN: {no_dc}{comma}{offline}"), false);
    }
    let plural = |count: usize| if count == 1 { "" } else { "s" };
    let mut text = format!("CLUSTER OK: {online} node{} online", plural(online));
    for (count, state) in [(standby, "standby"), (maintenance, "maintenance")] {
        if count > 0 {
            text.push_str(&format!(", {count} {state} node{}", plural(count)));
        }
    }
    let (_, _, resources) = cluster.count_instances();
    let plural = plural(resources);
    (format!("{text}, {resources} resource instance{plural} configured"), true)
}
