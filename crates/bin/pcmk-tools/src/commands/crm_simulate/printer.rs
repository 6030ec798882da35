//! What is printed: lists of lines for people, elements for programs.

use std::sync::Arc;

use pcmk_types::score::readable_score;
use sched_model::{Cluster, Reports};
use scheduler::{Plan, Told};
use status::{Entry, Only, Planned, Show};

use crate::arguments::Parsed;
use crate::output::Output;
use crate::reports::tell_from;
use crate::times::{like_ctime, with_offset};
use ha_xml::Element;

/// What is said while something is done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Said {
    /// A line of the list.
    Item(String),
    /// A line that belongs to no list.
    Info(String),
    /// What went wrong.
    Error(String),
}

/// A list in the making.
#[derive(Debug, Default)]
pub(super) struct Lines {
    said: Vec<Said>,
    elements: Vec<Element>,
    /// Attributes of the list's element.
    pub(super) attributes: Vec<(&'static str, String)>,
}

impl Lines {
    /// Says something.
    pub(super) fn say(&mut self, what: Said) {
        self.said.push(what);
    }

    /// A line of the list, and what programs read in its place.
    pub(super) fn item(&mut self, text: String, element: Element) {
        self.said.push(Said::Item(text));
        self.elements.push(element);
    }
}

/// Where it is printed, and whether there must be a blank line before the next list.
pub(super) struct Screen<'a> {
    pub(super) output: &'a mut Output,
    /// Only what was asked for is printed.
    pub(super) quiet: bool,
    /// Lists have titles and their lines stars.
    pub(super) fancy: bool,
    /// Something was printed.
    pub(super) printed: bool,
    pub(super) log: Log,
}

/// What is said on standard error of what was found in the cluster, as far as `-V` goes.
pub(super) struct Log {
    verbosity: usize,
    /// Warnings that are told once ([`Reports::said`]).
    pub(super) said: u32,
}

impl Log {
    pub(super) fn new(given: &Parsed) -> Self {
        let verbosity = given.options.iter().filter(|(name, _)| *name == "verbose").count();
        Self { verbosity, said: 0 }
    }

    /// Tells what was found after the first `known`.
    pub(super) fn tell(&mut self, reports: &Reports, known: usize) {
        self.said = reports.said();
        tell_from(reports, known, self.verbosity);
    }
}

impl Screen<'_> {
    /// Whether more is printed than what was asked for; XML always has all.
    pub(super) fn talks(&self) -> bool {
        !self.quiet || self.output.is_xml()
    }

    /// A line that belongs to no list.
    pub(super) fn info(&mut self, text: &str) {
        if !self.quiet {
            self.output.line(text);
        }
    }

    /// A blank line, behind something.
    pub(super) fn space(&mut self) {
        if self.printed {
            self.output.line("");
        }
    }

    /// A list.
    pub(super) fn list(&mut self, title: &str, entries: Vec<Entry>, element: Element) {
        self.space();
        let mut text = String::new();
        if self.fancy {
            Entry::list(title, entries).write(0, &mut text);
        } else {
            entries.iter().for_each(|entry| entry.write(0, &mut text));
        }
        self.output.text(&text);
        self.output.element(element);
        self.printed = true;
    }

    /// A list of what was said; where nothing is to be told only what went wrong.
    pub(super) fn lines(&mut self, title: &str, name: &'static str, lines: Lines) {
        self.space();
        self.printed = true;
        let talks = self.talks();
        if talks {
            self.output.text(&format!("{title}:\n"));
        }
        for said in &lines.said {
            match said {
                Said::Item(text) if talks => self.output.text(&format!("  * {text}\n")),
                Said::Info(text) => self.info(text),
                Said::Error(text) => self.output.error(text),
                Said::Item(_) => {}
            }
        }
        let element = Element::new(name).with_children(lines.elements);
        let element = lines
            .attributes
            .into_iter()
            .fold(element, |element, (name, value)| element.with(name, value));
        self.output.element(element);
    }
}

/// What is told before all else.
pub(super) fn head(cluster: &Cluster, screen: &mut Screen<'_>) {
    if cluster.options.maintenance {
        screen.output.line("\n              *** Resource management is DISABLED ***");
        screen.output.line("  The cluster will not attempt to start, stop or recover services");
        screen.printed = true;
    }
    let (disabled, blocked, all) = cluster.count_instances();
    if disabled > 0 || blocked > 0 {
        screen.space();
        screen.info(&format!(
            "{disabled} of {all} resource instances DISABLED and {blocked} BLOCKED from \
             further action due to failure"
        ));
        screen.printed = true;
    }
}

/// What of a cluster is shown.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sections {
    /// Operations under way.
    pub(super) pending: bool,
    /// Attributes of nodes.
    pub(super) attributes: bool,
    /// What failed, and how often.
    pub(super) failures: bool,
}

/// A cluster, as lists and as XML.
pub(super) fn cluster(
    cluster: &mut Cluster,
    name: &'static str,
    sections: Sections,
) -> (Vec<Entry>, Element) {
    let only = Only::default();
    let newer_api = crate::output::api_is_newer();
    let show = Show { pending: sections.pending, newer_api, ..Show::SIMULATION };
    let mut entries = status::cluster_status(cluster, &only, show);
    let mut elements = status::cluster_status_xml(cluster, &only, show);
    if sections.attributes {
        join(&mut entries, status::attribute_list(cluster, &only, show));
        elements.extend(status::attribute_list_xml(cluster, &only));
    }
    if sections.failures {
        join(&mut entries, status::failure_list(cluster, &only, show, &like_ctime));
        join(&mut entries, status::failed_action_list(cluster, &only, &like_ctime));
        elements.extend(status::failure_list_xml(cluster, &only, &like_ctime));
        elements.extend(status::failed_action_list_xml(cluster, &only, &with_offset));
    }
    (entries, Element::new(name).with_children(elements))
}

fn join(entries: &mut Vec<Entry>, section: Vec<Entry>) {
    if !entries.is_empty() && !section.is_empty() {
        entries.push(Entry::Blank);
    }
    entries.extend(section);
}

/// Scores and capacities, as lines and as XML; what was noticed meanwhile only as lines,
/// and not where only scores are wanted.
pub(super) fn told(told: &[Told], quiet: bool) -> (Vec<Entry>, Vec<Element>) {
    let entries = told.iter().filter_map(|told| match told {
        Told::Message(text) => (!quiet).then(|| Entry::Aside(text.clone())),
        other => Some(item(other.to_string())),
    });
    (entries.collect(), told.iter().filter_map(told_xml).collect())
}

fn told_xml(told: &Told) -> Option<Element> {
    let with = |element: Element, amounts: &sched_model::node::Capacity| {
        let amount =
            |(name, value): (&Arc<str>, &i32)| Element::named(name).text(&value.to_string());
        element.with_children(amounts.iter().map(amount))
    };
    Some(match told {
        Told::Score { phase, rsc, node, score } => Element::new("node_weight")
            .with("function", *phase)
            .with("node", &**node)
            .with("score", readable_score(*score))
            .with("id", &**rsc),
        Told::Promotion { rsc, node, score } => Element::new("promotion_score")
            .with("id", &**rsc)
            .with("score", readable_score(*score))
            .with_opt("node", node.as_deref()),
        Told::Utilization { phase, rsc, node, taken } => {
            let element = Element::new("utilization").with("resource", &**rsc);
            with(element.with("node", &**node).with("function", *phase), taken)
        }
        Told::Capacity { when, node, left } => {
            let element = Element::new("capacity").with("node", &**node);
            with(element.with("comment", *when), left)
        }
        Told::Message(_) => return None,
    })
}

/// What happens to nodes and resources, as lines and as XML.
pub(super) fn summary(plan: &mut Plan) -> (Vec<Entry>, Element) {
    let (mut entries, mut elements) = (Vec::new(), Vec::new());
    for change in plan.node_changes() {
        // Without a reason a node is only in the log.
        let Some(reason) = change.reason else { continue };
        let (task, node) = (change.task, change.node);
        entries.push(item(format!("{task} {node} '{reason}'")));
        let element = Element::new("node_action").with("task", task);
        elements.push(element.with("node", node).with("reason", reason));
    }
    let changes = plan.changes();
    let cluster = plan.cluster();
    let name = |node: Option<sched_model::NodeIdx>| node.map(|node| &*cluster[node].name);
    let lines: Vec<Planned<'_>> = changes
        .iter()
        .map(|change| Planned {
            change: change.change,
            resource: &cluster[change.rsc].id,
            role: cluster[change.rsc].role,
            next_role: cluster[change.rsc].next_role,
            from: name(change.from),
            to: name(change.to),
            reason: change.reason.as_deref(),
            blocked: change.blocked,
        })
        .collect();
    elements.extend(lines.iter().map(|line| status::planned_xml(line)));
    entries.extend(status::planned(&lines));
    (entries, Element::new("actions").with_children(elements))
}

/// A line of a list.
pub(super) fn item(text: String) -> Entry {
    Entry::Item { text, class: None }
}
