//! All that `crm_mon` shows of a cluster, in its order.

use pcmk_types::codes::ExitCode;
use sched_model::Cluster;

use crate::entry::join;
use crate::summary::unmanaged;
use crate::{Ban, Element, Entry, FenceEvent, Only, Sections, Show};

/// How moments are shown, given in seconds since 1970.
#[derive(Clone, Copy)]
pub struct Clock<'a> {
    /// As C's `ctime` does, in local time.
    pub ctime: &'a dyn Fn(i64) -> String,
    /// Date, time and offset of the time zone.
    pub dated: &'a dyn Fn(i64) -> String,
}

/// The state of `pacemakerd`, which starts the cluster's daemons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Launcher {
    /// It begins.
    Init,
    /// It starts the daemons.
    Starting,
    /// It waits for sbd.
    WaitingForPing,
    /// All daemons run.
    Running,
    /// It stops the daemons.
    ShuttingDown,
    /// All daemons have ended.
    ShutDown,
    /// This is a remote node.
    Remote,
}

impl Launcher {
    const NAMES: [(Self, &'static str, &'static str); 7] = [
        (Self::Init, "init", "Initializing pacemaker"),
        (Self::Starting, "starting_daemons", "Pacemaker daemons are starting"),
        (Self::WaitingForPing, "wait_for_ping", "Waiting for startup trigger from SBD"),
        (Self::Running, "running", "Pacemaker is running"),
        (Self::ShuttingDown, "shutting_down", "Pacemaker daemons are shutting down"),
        (Self::ShutDown, "shutdown_complete", "Pacemaker daemons are shut down (reporting to SBD)"),
        (Self::Remote, "remote", "pacemaker-remoted is running (on a Pacemaker Remote node)"),
    ];

    /// The state of a name that `pacemakerd` gives.
    pub fn named(name: &str) -> Option<Self> {
        let known = Self::NAMES.iter().find(|(_, known, _)| *known == name);
        known.map(|(state, ..)| *state)
    }

    fn told(self) -> (&'static str, &'static str) {
        let told = Self::NAMES.iter().find(|(state, ..)| *state == self);
        told.map_or(("invalid", "Invalid pacemakerd state"), |(_, name, text)| (name, text))
    }

    /// Whether the daemons that tell of the cluster may be there.
    pub fn serves(self) -> bool {
        matches!(self, Self::Running | Self::ShuttingDown | Self::Remote)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        self.told().0
    }

    /// What people are told.
    pub fn sentence(self) -> &'static str {
        self.told().1
    }
}

/// What is shown, and what is known beside the CIB.
pub struct Report<'a> {
    /// The sections.
    pub sections: Sections,
    /// Which nodes and resources.
    pub only: Only,
    /// How nodes and resources are shown.
    pub show: Show,
    /// Of operations also how long they took.
    pub timing: bool,
    /// What failed is told with all that its entry has, not in a sentence.
    pub details: bool,
    /// How many instances of resources are disabled, blocked, and there are at all, before
    /// constraints were looked at.
    pub instances: (usize, usize, usize),
    /// Where resources must not run.
    pub bans: Vec<Ban>,
    /// Bans are shown whose constraints begin so.
    pub ban_prefix: &'a str,
    /// The history of fencing, sorted, or why there is none; nothing where nobody asked.
    pub fencing: Option<Result<Vec<FenceEvent>, ExitCode>>,
    /// The state of `pacemakerd`.
    pub launcher: Option<Launcher>,
    /// This node's name.
    pub here: Option<&'a str>,
    /// The time, in seconds since 1970.
    pub now: i64,
    /// How moments are shown.
    pub clock: Clock<'a>,
}

impl Report<'_> {
    /// As text: lists with blank lines between them.
    pub fn text(&self, cluster: &mut Cluster) -> Vec<Entry> {
        let mut all = self.summary(cluster, false);
        let unmanaged = unmanaged(cluster);
        if self.sections.any(Sections::MAINTENANCE) && !unmanaged.is_empty() {
            all.push(Entry::Blank);
            all.extend(unmanaged.into_iter().map(Entry::item));
        }
        if self.sections.any(Sections::NODES) {
            join(&mut all, crate::node_list(cluster, &self.only, self.show));
        }
        self.resources(cluster, &mut all, false);
        self.tickets_and_bans(cluster, &mut all);
        if self.sections.any(Sections::FENCING) {
            join(&mut all, self.other_fencing());
        }
        all
    }

    /// As lists for [`crate::html()`].
    pub fn html(&self, cluster: &mut Cluster) -> Vec<Entry> {
        let mut all = self.summary(cluster, true);
        if self.sections.any(Sections::NODES) {
            all.extend(crate::node_list_for_html(cluster, &self.only, self.show));
        }
        self.resources(cluster, &mut all, true);
        if self.sections.any(Sections::FENCING) {
            join(&mut all, self.other_fencing());
        }
        self.tickets_and_bans(cluster, &mut all);
        all
    }

    /// Resources, and all that is told of them and of nodes beside their state.
    fn resources(&self, cluster: &mut Cluster, all: &mut Vec<Entry>, for_html: bool) {
        let has = |sections| self.sections.any(sections);
        let (only, show, ctime) = (&self.only, self.show, self.clock.ctime);
        if has(Sections::RESOURCES) {
            join(all, crate::resource_list(cluster, only, show, true));
        }
        if has(Sections::ATTRIBUTES) {
            join(
                all,
                match for_html {
                    true => crate::attributes::attribute_list_for_html(cluster, only, show),
                    false => crate::attribute_list(cluster, only, show),
                },
            );
        }
        let mut done = Vec::new();
        if has(Sections::OPERATIONS) {
            done = self.operations(cluster);
        } else if has(Sections::FAIL_COUNTS) {
            done = crate::failure_list(cluster, only, show, ctime);
        }
        if for_html {
            done.iter_mut().for_each(name_nodes_as_pages_do);
        }
        join(all, done);
        if has(Sections::FAILURES) {
            join(
                all,
                match self.details {
                    true => crate::failed_action_list(cluster, only, ctime),
                    false => crate::failed_action_sentences(cluster, only, ctime),
                },
            );
        }
        if has(Sections::FENCING_FAILED) {
            join(all, self.failed_fencing());
        }
    }

    fn tickets_and_bans(&self, cluster: &Cluster, all: &mut Vec<Entry>) {
        if self.sections.any(Sections::TICKETS) {
            join(all, self.tickets(cluster));
        }
        if self.sections.any(Sections::BANS) {
            join(all, self.ban_list(cluster));
        }
    }

    /// As XML.
    pub fn xml(&self, cluster: &mut Cluster) -> Vec<Element> {
        let has = |sections| self.sections.any(sections);
        let (only, show, clock) = (&self.only, self.show, self.clock);
        let mut all: Vec<Element> = self.summary_xml(cluster).into_iter().collect();
        if has(Sections::NODES) {
            all.push(crate::node_list_xml(cluster, only, show));
        }
        if has(Sections::RESOURCES) {
            all.extend(crate::resource_list_xml(cluster, only, show));
        }
        if has(Sections::ATTRIBUTES) {
            all.extend(crate::attribute_list_xml(cluster, only));
        }
        if has(Sections::OPERATIONS) {
            all.extend(self.operations_xml(cluster));
        } else if has(Sections::FAIL_COUNTS) {
            all.extend(crate::failure_list_xml(cluster, only, clock.ctime));
        }
        if has(Sections::FAILURES) {
            all.extend(crate::failed_action_list_xml(cluster, only, clock.dated));
        }
        if self.sections.all(Sections::FENCING) {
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

/// In a page's lists nodes stand by their names alone.
fn name_nodes_as_pages_do(list: &mut Entry) {
    let Entry::List { entries, .. } = list else { return };
    for node in entries {
        if let Entry::List { title, .. } = node
            && let Some(name) = title.strip_prefix("Node: ").map(str::to_owned)
        {
            *title = name + ":";
        }
    }
}

/// Whether a cluster is well, in the line and the status that monitoring software
/// wants.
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
    for (count, what) in [(standby, "standby"), (maintenance, "maintenance")] {
        if count > 0 {
            text.push_str(&format!(", {count} {what} node{}", plural(count)));
        }
    }
    let (_, _, resources) = cluster.count_instances();
    let plural = plural(resources);
    (format!("{text}, {resources} resource instance{plural} configured"), true)
}
