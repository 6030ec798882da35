//! Builds the answer for a resource or node.

use std::collections::BTreeSet;

use pcmk_types::Task;
use sched_model::reasons::Cause;
use sched_model::{NodeIdx, RscFlags, RscIdx};
use scheduler::{NO_ACTION, Summary};

use crate::diagnosis::{Answer, Diagnosis, Source, Subject};

const NAMES_MAX: usize = 10;

impl Diagnosis {
    /// What a name refers to. A group, clone or bundle stands for its members and instances, and a
    /// remote node also for its connection. A tag or template stands for its resources. The result
    /// is empty for an unknown name.
    pub fn subjects(&self, name: &str) -> Vec<Subject> {
        let plan = &self.plan;
        let ids = self.expand(name);
        let is_named =
            |rsc: RscIdx| ids.contains(&*plan[rsc].id) || ids.contains(&*plan[rsc].def.id);
        let is_within =
            |rsc: &RscIdx| std::iter::successors(Some(*rsc), |rsc| plan[*rsc].parent).any(is_named);
        let node = plan.node_named(name).map(Subject::Node);
        let mut found = Vec::from_iter(self.primitives().filter(is_within));
        if found.is_empty() {
            // With clone-max=0, the only instance is a surplus one.
            let mut all = (0..plan.resources.len()).map(RscIdx::new).filter(is_within);
            found
                .extend(all.find(|it| plan[*it].children.is_empty() && plan[*it].parent.is_some()));
        }
        node.into_iter().chain(found.into_iter().map(Subject::Resource)).collect()
    }

    /// A name, and the IDs that it includes as a tag or template. Tags can be nested.
    fn expand<'a>(&'a self, name: &'a str) -> BTreeSet<&'a str> {
        let (mut ids, mut unread) = (BTreeSet::new(), vec![name]);
        while let Some(id) = unread.pop() {
            let members = self.plan.tags.get(id).or(self.plan.templates.get(id));
            if ids.insert(id) {
                unread.extend(members.into_iter().flatten().map(|it| &**it));
            }
        }
        ids
    }

    /// The resources that contain no others, in the order of the configuration. A resource that was
    /// removed from the configuration is included only while it is active or has an action.
    pub fn primitives(&self) -> impl Iterator<Item = RscIdx> {
        (0..self.plan.resources.len()).map(RscIdx::new).filter(|rsc| {
            let resource = &self.plan[*rsc];
            let is_gone = resource.is(RscFlags::REMOVED) && resource.running_on.is_empty();
            resource.children.is_empty()
                && (!is_gone || !self.actions_of(Subject::Resource(*rsc)).is_empty())
        })
    }

    /// Explains a subject.
    pub fn explain(&self, subject: Subject) -> Answer {
        let (summary, actions) = match self.unformed_summary(subject) {
            Some(summary) => (summary, Vec::new()),
            None => (self.summary(subject), self.planned_actions(subject)),
        };
        let trace = self.trace(subject, &summary);
        let brief = self.brief(subject, &summary, &trace);
        let direct = summary.causes.iter().map(|cause| {
            let unfenced = self.nodes_of(cause).next().filter(|_| cause.kind == "unfencing");
            self.cite(unfenced.map_or(subject, Subject::Node), cause)
        });
        let cited = brief
            .dependencies
            .iter()
            .zip(&trace.links)
            .chain(brief.root_causes.iter().zip(&trace.roots));
        let traced = cited
            .map(|(cited, (_, cause))| super::Cause { text: cause.text.clone(), ..cited.clone() });
        let mut causes: Vec<super::Cause> = Vec::new();
        for cause in direct.chain(traced) {
            if !causes.iter().any(|it| it.text == cause.text && it.sources == cause.sources) {
                causes.push(cause);
            }
        }
        Answer {
            subject: self.name(subject).to_owned(),
            answer: summary.answer,
            details: summary.details,
            actions,
            causes,
            next_step: brief.next_step.clone(),
            brief: Some(brief),
        }
    }

    /// The latest recorded start, stop, migration, promotion or demotion of these resources, and
    /// whether it is certain that no later one is missing. A refresh or a reboot replaces a node's
    /// records with a probe.
    pub fn last_change(&self, subjects: &[Subject]) -> Option<(Source, bool)> {
        let resources = subjects.iter().filter_map(|subject| match subject {
            Subject::Resource(rsc) => Some(*rsc),
            Subject::Node(_) => None,
        });
        let resources = Vec::from_iter(resources);
        let (probes, changes): (Vec<_>, Vec<_>) = (self.one_time_entries(&resources))
            .map(cib_status::Entry)
            .partition(|entry| entry.task() == Task::Monitor);
        // The stop and the start of a move are often in the same second.
        let last =
            changes.into_iter().max_by_key(|it| (it.changed_s(), it.task() != Task::Stop))?;
        let is_running =
            last.task() != Task::Stop && subjects.iter().any(|it| !self.is_stopped(*it));
        let is_certain = is_running || probes.iter().all(|it| it.changed_s() <= last.changed_s());
        Some((self.source(last.0), is_certain))
    }

    /// Whether the subject is a resource that is stopped at present.
    pub fn is_stopped(&self, subject: Subject) -> bool {
        matches!(subject, Subject::Resource(rsc) if self.plan[rsc].running_on.is_empty())
    }

    /// Whether a subject is a remote node that has not been connected since it was fenced.
    pub fn has_fenced_remote(&self, subjects: &[Subject]) -> bool {
        subjects
            .iter()
            .any(|it| matches!(it, Subject::Node(node) if self.plan[*node].remote_was_fenced))
    }

    /// The name of a node, or the ID of a resource.
    pub fn name(&self, subject: Subject) -> &str {
        match subject {
            Subject::Node(node) => &self.plan[node].name,
            Subject::Resource(rsc) => &self.plan[rsc].id,
        }
    }

    fn summary(&self, subject: Subject) -> Summary {
        match subject {
            Subject::Node(node) => self.node_summary(node),
            Subject::Resource(rsc) => {
                let report = self.plan.resource_report(rsc).expect("the plan keeps reasons");
                self.plan.summary_with_remedies(&report, |it| self.scheduled_remedy(subject, it))
            }
        }
    }

    fn node_summary(&self, node: NodeIdx) -> Summary {
        let (plan, name) = (&self.plan, &self.plan[node].name);
        let fencing = plan.fence_reports().into_iter().filter(|report| report.node == *name);
        if let Some(report) = fencing.min_by_key(|report| report.task == "on") {
            return report.summary();
        }
        let role = if plan[node].is_dc { " and is the DC" } else { "" };
        let unhealthy = self.bad_health(node).map(|colour| {
            let text = format!("{name} is online{role}, but its health is {colour}");
            Cause::new("health", text)
                .with_node_origin(plan, node)
                .with_remedy("Repair what the #health attribute reports.")
        });
        let online =
            || Cause::new("node", format!("{name} is online{role}")).with_node_origin(plan, node);
        let cause = self
            .unjoined(node)
            .or_else(|| self.blocked_shutdown(node))
            .or_else(|| plan.unavailability(node))
            .or_else(|| self.without_host(node))
            .or_else(|| self.unconnected(node))
            .or(unhealthy)
            .unwrap_or_else(online);
        let active: Vec<&str> = plan[node].running.iter().map(|rsc| &*plan[*rsc].id).collect();
        let runs = match active.len() {
            0 if self.is_unknown(node) || plan.is_unprobed_guest(node) => {
                "What it runs is unknown".to_owned()
            }
            1..=NAMES_MAX if self.is_unknown(node) => {
                format!("What it runs is unknown; it last ran {}", active.join(", "))
            }
            count if self.is_unknown(node) => {
                format!("What it runs is unknown; it last ran {count} resources")
            }
            0 => "It runs no resources".to_owned(),
            1..=NAMES_MAX => format!("Active there: {}", active.join(", ")),
            count => format!("{count} resources are active there"),
        };
        let decision = format!("Node {}", cause.text);
        let next_step = cause.remedy.clone().unwrap_or_else(|| NO_ACTION.to_owned());
        let unclean = plan.reasons.iter().filter_map(|ledger| ledger.fencing.get(&node)?.first());
        let causes =
            std::iter::once(cause).chain(unclean.map(|cause| Cause::clone(cause))).collect();
        Summary { answer: format!("{decision}."), decision, details: vec![runs], next_step, causes }
    }

    /// The state of a remote node that the scheduler takes for online before it is connected.
    fn unconnected(&self, node: NodeIdx) -> Option<Cause> {
        let (plan, name) = (&self.plan, &self.plan[node].name);
        let connection = plan[node].connection.filter(|_| plan[node].awaits_connection)?;
        let host = &plan[plan[connection].assigned_node()?].name;
        let text = format!("{name} is not connected yet, and {host} is to connect to it");
        let remedy =
            format!("If that takes long, make sure that pacemaker-remoted runs on {name}.");
        Some(Cause::new("node", text).with_resource_origin(plan, connection).with_remedy(remedy))
    }

    /// The state of a remote node that the scheduler takes for online, although its host is lost.
    pub(super) fn without_host(&self, node: NodeIdx) -> Option<Cause> {
        let cause = self.plan.unmonitored_cause(node)?;
        let text = format!("{} is in an unknown state: {}", self.plan[node].name, cause.text);
        Some(Cause { text, ..cause })
    }

    /// A node's health, if it is red or lowers the scores of resources there.
    pub(super) fn bad_health(&self, node: NodeIdx) -> Option<&'static str> {
        let repels = || self.plan.is_excluded_by_health(node) || self.plan.health_sum(node) < 0;
        match self.plan.health(node) {
            ..0 => Some("red"),
            0 if repels() => Some("yellow"),
            _ => None,
        }
    }

    /// The cause, if a blocked resource keeps a node from completing its shutdown.
    fn blocked_shutdown(&self, node: NodeIdx) -> Option<Cause> {
        let (plan, name) = (&self.plan, &self.plan[node].name);
        let is_waiting = plan[node].online && plan[node].shutdown && !plan[node].maintenance;
        // [SCHED-100] A blocked resource on a remote node keeps its connection on the host.
        let hosted = plan[node].running.iter().filter(|rsc| plan[**rsc].is_remote_connection);
        let remotes = hosted.filter_map(|rsc| plan.node_named(&plan[*rsc].id));
        let nodes = std::iter::once(node).chain(remotes.filter(|it| plan.is_remote_node(*it)));
        let mut active =
            nodes.flat_map(|at| plan[at].running.iter().map(move |rsc| (at, &plan[*rsc])));
        let (at, blocked) = active.find(|(_, it)| {
            is_waiting && it.is(RscFlags::BLOCKED) && !it.is(RscFlags::MAINTENANCE)
        })?;
        let (id, place) = (&blocked.def.id, &plan[at].name);
        let text =
            format!("{name} cannot complete its shutdown, because {id} is blocked on {place}");
        let remedy = format!("Run `systole why {id}`.");
        Some(Cause::new("node", text).with_node_origin(plan, node).with_remedy(remedy))
    }
}
