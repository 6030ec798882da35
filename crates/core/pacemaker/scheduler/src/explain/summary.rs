//! Writes an explanation for administrators: the answer, the details, and the next step.

use std::collections::{BTreeSet, VecDeque};

use pcmk_types::Task;
use pcmk_types::score::readable_score;
use sched_model::reasons::{Cause, Origin};
use sched_model::{ActionFlags, ActionIdx, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use super::obstacles::{ExclusionCauses, FOLLOWS, is_instance_limit, join_with_and, task_noun};
use super::restart::changed;
use super::{FenceReport, NodeReport, ResourceReport};
use crate::causes;
use crate::common::nodes::fencing_hold;
use crate::plan::Plan;

/// The number of causes that fit into the first sentence. The rest become details.
const MAX_CAUSES: usize = 3;

/// The kind of a cause that compares the scores of nodes.
pub(super) const PLACEMENT: &str = "placement";

/// The next step if there is none.
pub const NO_ACTION: &str = "No action is needed.";

/// The explanation of one resource or one fencing, in the order in which it is printed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// One sentence that states what happens and why.
    pub answer: String,
    /// The part of the answer that states what happens.
    pub decision: String,
    /// Further causes, scores and dependencies. None repeats a cause of the answer.
    pub details: Vec<String>,
    /// What the administrator can do, in full sentences.
    pub next_step: String,
    /// The causes that the answer rests on.
    pub causes: Vec<Cause>,
}

/// What happens to a resource, and why.
pub(super) struct Verdict {
    /// The words that follow a phrase such as "web is running on n1 and" in the answer.
    outcome: String,
    pub(super) exclusions: ExclusionCauses,
    pub(super) basis: Basis,
    /// The resource has a node, so the scores that chose it are of interest.
    is_assigned: bool,
}

/// Where the search for the root causes of a verdict continues.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    /// The main causes of the verdict.
    Stated,
    /// The resource's scores on the nodes.
    Scores,
    /// The choice of the instances to promote.
    Promotion,
}

impl Verdict {
    fn new(outcome: impl Into<String>, cause: Cause) -> Self {
        let basis = if cause.kind == PLACEMENT { Basis::Scores } else { Basis::Stated };
        let exclusions = ExclusionCauses { main: vec![cause], ..ExclusionCauses::default() };
        Self { outcome: outcome.into(), exclusions, basis, is_assigned: false }
    }
}

impl FenceReport {
    /// Explains the fencing or unfencing.
    pub fn summary(&self) -> Summary {
        let (node, task) = (&self.node, &self.task);
        let stated = self.causes.iter().enumerate().filter(|(at, it)| *at == 0 || !it.is_derived);
        let mut texts = distinct(stated.map(|(_, cause)| cause.text.clone())).into_iter();
        let reason = texts.next().unwrap_or_default();
        if task == "on" {
            // The causes are those of fencing the node, which may be scheduled as well.
            let reason = self.reason.as_deref().unwrap_or("a resource requires unfencing");
            let decision = format!("Node {node} will be unfenced");
            let answer = format!("{decision}: {reason}.");
            let causes = vec![Cause::new("unfencing", reason)];
            return Summary {
                answer,
                decision,
                details: Vec::new(),
                next_step: NO_ACTION.to_owned(),
                causes,
            };
        }
        let remedy = self.causes.iter().find_map(|cause| cause.remedy.clone());
        let (mut details, mut active) = (Vec::new(), Vec::new());
        for text in texts {
            match text.strip_suffix(" is thought to be active there") {
                Some(id) => active.push(id.to_owned()),
                None => details.push(format!("In addition, {}", fencing_reason(&text))),
            }
        }
        if !active.is_empty() {
            details.push(format!("It may still be running {}", join_with_and(&active)));
        }
        if let delay_s @ 1.. = self.delay_s {
            details.push(format!("The fencing waits for {delay_s} s (priority-fencing-delay)"));
        }
        let decision = match self.is_in_graph {
            true => format!("Node {node} will be fenced ({task})"),
            false => format!("Node {node} needs fencing ({task}), which cannot run yet"),
        };
        Summary {
            answer: format!("{decision}: {}.", fencing_reason(&reason)),
            decision,
            details,
            causes: self.causes.iter().take(1).map(|cause| Cause::clone(cause)).collect(),
            next_step: remedy.unwrap_or_else(|| match &self.container {
                Some(id) => format!("A guest is fenced by stopping {id}. Run `systole why {id}`."),
                None => {
                    format!("To see the result, run `stonith_admin --history {node} --verbose`.")
                }
            }),
        }
    }
}

impl Plan {
    /// Summarizes the report on a resource that has no children.
    pub fn summary(&self, report: &ResourceReport) -> Summary {
        self.summary_with_remedies(report, |_| None)
    }

    /// Like [`Plan::summary`], but `better_remedy` may replace the remedy of a cause in the next step.
    pub fn summary_with_remedies(
        &self,
        report: &ResourceReport,
        better_remedy: impl Fn(&Cause) -> Option<String>,
    ) -> Summary {
        let rsc = report.rsc;
        let nodes = self.relevant_nodes(report);
        let Verdict { outcome, exclusions, is_assigned, .. } = self.verdict(report, &nodes);
        let (stated, rest) = exclusions.main.split_at(exclusions.main.len().min(MAX_CAUSES));
        let clauses: Vec<&str> = stated.iter().map(|cause| cause.text.as_str()).collect();
        let more = if rest.is_empty() { "" } else { "; more causes follow" };
        let (id, state, clauses) = (&report.id, self.present_state(rsc), clauses.join("; "));
        let decision = format!("{id} {state} and {outcome}");
        let answer = format!("{decision}: {clauses}{more}.");

        let further =
            rest.iter().chain(&exclusions.others).filter(|cause| !answer.contains(&cause.text));
        let mut details: Vec<String> =
            further.map(|cause| format!("In addition, {}", cause.text)).collect();
        if is_assigned {
            details.extend(self.score_lines(rsc, &nodes, &exclusions));
            let promotion = self
                .promotion(rsc)
                .filter(|(_, cause)| !report.cannot_start && !stated.contains(cause));
            details.extend(promotion.map(|(will, cause)| format!("It {will}: {}", cause.text)));
        }
        details.extend(self.waiting_lines(rsc));
        let mut remedies: Vec<String> =
            stated.iter().filter_map(|it| better_remedy(it).or(it.remedy.clone())).collect();
        for failure in self.node_order.iter().filter_map(|on| self.last_failure_cause(rsc, *on)) {
            if answer.contains(&failure.text) {
                continue;
            }
            if !details.iter().any(|line| line.contains(&failure.text)) {
                details.push(format!("Last failure: {}", failure.text));
            }
            remedies.extend(failure.remedy.clone());
        }
        let lacks_node = stated
            .iter()
            .all(|cause| matches!(cause.kind, "node" | PLACEMENT) || is_instance_limit(cause));
        let next_step = if !remedies.is_empty() {
            distinct(remedies.into_iter()).join(" ")
        } else if report.to.is_none() && lacks_node {
            "To run it, make another node available.".to_owned()
        } else if (report.to.is_none() || report.cannot_start || self.lacks_promotion(rsc, stated))
            && !self.is_removed(rsc)
        {
            format!("To review its constraints, run `crm_resource -A -r {}`.", self[rsc].def.id)
        } else {
            NO_ACTION.to_owned()
        };
        let mut causes = exclusions.main;
        if causes.iter().any(|cause| cause.kind == PLACEMENT) {
            causes.extend(self.preferences(rsc, &nodes));
        }
        causes.extend(self.awaited_unfencing(rsc));
        Summary { answer, decision, details, next_step, causes }
    }

    /// Bundle nodes are closed to all other resources, which is not worth mentioning.
    pub(super) fn relevant_nodes<'a>(&self, report: &'a ResourceReport) -> Vec<&'a NodeReport> {
        let is_bundled = self.is_bundled(report.rsc);
        report.nodes.iter().filter(|node| is_bundled || !self.is_bundle_node(node.index)).collect()
    }

    /// What favours the chosen node over the others.
    fn preferences(&self, rsc: RscIdx, nodes: &[&NodeReport]) -> Vec<Cause> {
        let ExclusionCauses { main: mut found, others, .. } = self.exclusion_causes(rsc, nodes);
        found.extend(others);
        for node in nodes.iter().filter(|node| node.ruled_out.is_empty()) {
            for step in node.steps.iter().chain(&node.later) {
                let amount = step.change.applied_to(0);
                let favours = if node.chosen { amount > 0 } else { amount < 0 };
                if favours && !step.cause.is_derived && !found.contains(&step.cause) {
                    found.push(Cause::clone(&step.cause));
                }
            }
        }
        found
    }

    pub(super) fn verdict(&self, report: &ResourceReport, nodes: &[&NodeReport]) -> Verdict {
        let rsc = report.rsc;
        let resource = &self[rsc];
        let is_active = !resource.running_on.is_empty();
        if !resource.is(RscFlags::MANAGED) {
            let outcome = if is_active { "stopped or recovered" } else { "started" };
            return Verdict::new(format!("will not be {outcome}"), causes::unmanaged(self, rsc));
        }
        let mut hosts = resource.running_on.iter().copied();
        let is_stranded = resource.is(RscFlags::NEEDS_FENCING) || self.is_isolated();
        let unfenced = hosts.find(|node| self[*node].unclean && !self.can_fence(*node));
        if let Some(node) = unfenced.filter(|_| is_stranded) {
            return Verdict::new("cannot be recovered", causes::unavailable(self, node));
        }
        if let Some((node, hold)) = resource
            .running_on
            .iter()
            .find_map(|node| Some((*node, fencing_hold(self, *node)?)))
            .filter(|_| resource.running_on.iter().any(|node| self[*node].unclean))
        {
            let text = format!("{} will not be fenced, because {}", self[node].name, hold.reason);
            let cause = Cause::new("hold", text).with_remedy(&*hold.remedy);
            return Verdict::new("cannot be recovered", cause);
        }
        let left_out = || self.left_out(rsc, &Task::Stop).filter(|_| is_active);
        if let Some(stop) = self.unrunnable(rsc, &Task::Stop).or_else(left_out) {
            return Verdict::new("cannot be stopped", self.blocker(rsc, stop));
        }
        match resource.assigned_node() {
            Some(to) => Verdict { is_assigned: true, ..self.assigned_verdict(rsc, to, nodes) },
            None => self.unassigned_verdict(report, nodes),
        }
    }

    /// The verdict for a resource that has no node.
    fn unassigned_verdict(&self, report: &ResourceReport, nodes: &[&NodeReport]) -> Verdict {
        let rsc = report.rsc;
        let resource = &self[rsc];
        let is_active = !resource.running_on.is_empty();
        let stops = if is_active { "will be stopped" } else { "will stay stopped" };
        if resource.is(RscFlags::REMOVED) {
            let is_instance = resource.parent.is_some();
            let text = if is_instance { "a surplus instance" } else { "not in the configuration" };
            return Verdict::new(
                stops,
                Cause::new("removed", format!("it is {text}")).with_resource_origin(self, rsc),
            );
        }
        if resource.kind() != ResourceKind::Primitive {
            return Verdict::new(stops, Cause::new("instances", "it has no members or instances"));
        }
        let mut exclusions = self.exclusion_causes(rsc, nodes);
        // A setting that stops it everywhere is the answer, whatever else applies.
        let disabled = causes::target_role(self, rsc, Role::Stopped);
        let refusal = report.refusals.first().map(|cause| self.describe_refusal(cause));
        let outcome = if disabled.is_some() || self.options.stop_all {
            stops
        } else if is_active {
            "will be stopped because it cannot run on any node"
        } else if self.is_isolated() {
            "cannot start here"
        } else {
            "cannot start on any node"
        };
        let basis =
            if disabled.is_some() || refusal.is_some() { Basis::Stated } else { Basis::Scores };
        if let Some(cause) = disabled.or(refusal) {
            exclusions.main.append(&mut exclusions.others);
            exclusions.main.retain(|other| other.text != cause.text && other.kind != FOLLOWS);
            exclusions.others = std::mem::replace(&mut exclusions.main, vec![cause]);
        } else if !self.options.symmetric && nodes.len() < self.node_order.len() {
            exclusions.main.push(opt_in("any other node"));
        }
        if exclusions.main.is_empty() {
            exclusions.main.push(Cause::default());
        }
        Verdict { outcome: outcome.to_owned(), exclusions, basis, is_assigned: false }
    }

    /// Completes the text of a cause that keeps a resource off all nodes. A colocation is such a
    /// cause only if its primary has no instance to interleave the resource with.
    fn describe_refusal(&self, cause: &Cause) -> Cause {
        let Some(index) = cause.colocation else { return cause.clone() };
        let primary = self.constraints.colocations[index].primary;
        let text =
            format!("{} leaves it no instance of {} to run with", cause.text, self[primary].id);
        Cause { text, depends_on: Some(primary), ..cause.clone() }
    }

    /// The verdict for a resource that is assigned to `to`.
    fn assigned_verdict(&self, rsc: RscIdx, to: NodeIdx, nodes: &[&NodeReport]) -> Verdict {
        let resource = &self[rsc];
        let (from, name) = (&resource.running_on, &self[to].name);
        if let Some(start) = self.unrunnable_start(rsc) {
            let cause = self.blocker(rsc, start);
            if from.is_empty() {
                return Verdict::new(format!("cannot start on {name}"), cause);
            }
            return Verdict::new("will be stopped", cause);
        }
        let start = self.required(rsc, &Task::Start);
        if let Some(cause) = start.and_then(|start| self.ordering_loop(rsc, start)) {
            if from.is_empty() {
                return Verdict::new(format!("cannot start on {name}"), cause);
            }
            return Verdict::new("cannot be moved or restarted", cause);
        }
        if from.is_empty() && resource.next_role == Role::Stopped && !self.quorate {
            return Verdict::new(format!("cannot start on {name}"), causes::no_quorum());
        }
        if from.is_empty() {
            return Verdict::new(
                format!("will start on {name}"),
                self.choice_cause(rsc, to, nodes),
            );
        }
        let is_migrating = self.continued_migration(rsc).is_some();
        if from.contains(&to) && !is_migrating {
            return self.staying_verdict(rsc, to, nodes);
        }
        let outcome = format!("will {} {name}", if is_migrating { "end up on" } else { "move to" });
        let is_left = |node: &&NodeReport| node.index != to && from.contains(&node.index);
        let left: Vec<&NodeReport> = nodes.iter().copied().filter(is_left).collect();
        if left.is_empty() && !self.options.symmetric {
            return Verdict::new(outcome, opt_in(&self.node_list(from)));
        }
        let exclusions = self.exclusion_causes(rsc, &left);
        if exclusions.main.is_empty() {
            return Verdict::new(outcome, self.choice_cause(rsc, to, nodes));
        }
        Verdict { outcome, exclusions, basis: Basis::Scores, is_assigned: true }
    }

    /// The verdict for a resource that is active on the node that it is assigned to.
    fn staying_verdict(&self, rsc: RscIdx, on: NodeIdx, nodes: &[&NodeReport]) -> Verdict {
        let resource = &self[rsc];
        // Without `requires=fencing`, a lost instance is replaced before the fencing.
        let (lost, active): (Vec<NodeIdx>, Vec<NodeIdx>) =
            resource.running_on.iter().partition(|node| self[**node].unclean);
        if let ([lost, ..], [_]) = (&lost[..], &active[..])
            && !resource.is(RscFlags::NEEDS_FENCING)
        {
            let (name, lost_name) = (&self[on].name, &self[*lost].name);
            let text = format!(
                "it does not require fencing, so it need not wait for the fencing of {lost_name}"
            );
            let cause = Cause::new("fencing", text).with_node_origin(self, *lost);
            let cause = cause.with_remedy(format!("Run `systole why {lost_name}`."));
            return Verdict::new(format!("will end up only on {name}"), cause);
        }
        if resource.running_on.len() > 1 {
            let outcome = format!("will be recovered on {}", self[on].name);
            let cause = Cause::new("multiple-active", "it is active on more than one node")
                .with_remedy("Make sure that nothing starts it outside the cluster.");
            return Verdict::new(outcome, cause);
        }
        let failure = self.last_failure_cause(rsc, on).filter(|_| resource.is(RscFlags::FAILED));
        if let Some(failure) = failure {
            return Verdict::new("will be recovered there", failure.clone());
        }
        if let Some((stop, start)) =
            self.required(rsc, &Task::Stop).zip(self.required(rsc, &Task::Start))
        {
            return Verdict::new("will be restarted", self.restart_cause(rsc, on, stop, start));
        }
        if let Some((outcome, cause)) = self.unfinished_change(rsc, on) {
            return Verdict::new(outcome, cause);
        }
        if let Some(cause) = self.unmonitored_cause(on) {
            return Verdict::new("is in an unknown state until that node is reconnected", cause);
        }
        if let Some(cause) = self.unverified_claim(rsc, on) {
            return Verdict::new("will be probed there", cause);
        }
        if resource.is(RscFlags::RELOAD) {
            return Verdict::new("will be reloaded", changed());
        }
        match self.promotion(rsc) {
            Some((outcome, cause)) => {
                Verdict { basis: Basis::Promotion, ..Verdict::new(outcome, cause) }
            }
            None => Verdict::new("will stay there", self.choice_cause(rsc, on, nodes)),
        }
    }

    /// Why `to` won among the nodes that can run a resource.
    fn choice_cause(&self, rsc: RscIdx, to: NodeIdx, nodes: &[&NodeReport]) -> Cause {
        let (resource, name) = (&self[rsc], &self[to].name);
        let moves = !resource.running_on.is_empty() && !resource.running_on.contains(&to);
        let rivals = nodes.iter().filter(|node| !node.chosen && node.ruled_out.is_empty());
        let text = match rivals.map(|node| self.final_score(rsc, node.index)).max() {
            None => self.sole_choice(rsc, nodes),
            Some(best) if best < self.final_score(rsc, to) => {
                format!("{name} has the highest score")
            }
            Some(_) if moves => "the best scores are tied, so the cluster balances the load".into(),
            Some(_) => "no other node has a higher score".to_owned(),
        };
        let is_move_command = |origin: &Origin| match origin {
            Origin::Configuration(id) => id.starts_with("cli-prefer-"),
            Origin::History(..) => false,
        };
        let mut steps = nodes.iter().filter(|node| node.chosen).flat_map(|node| &node.steps);
        let moved = steps.find(|step| step.cause.origins.iter().any(is_move_command));
        let remedy = match moved {
            Some(step) => step.cause.remedy.clone(),
            None => moves.then(|| "To keep it in place, raise its resource-stickiness.".to_owned()),
        };
        Cause { remedy, ..Cause::new(PLACEMENT, text) }
    }

    /// Why only one node is left. A node that is ruled out only by the placement of other resources
    /// could still take over.
    fn sole_choice(&self, rsc: RscIdx, nodes: &[&NodeReport]) -> String {
        let mut obstacles = self.obstacles(nodes);
        obstacles.retain(|it| it.nodes.iter().any(|node| self.is_available(*node)));
        let relative = obstacles.iter().find_map(|obstacle| {
            let cause = obstacle.cause;
            match cause.colocation.map(|index| &self.constraints.colocations[index]) {
                Some(with) if with.score > 0 && self.is_dependent(rsc, with) => Some(format!(
                    "it follows {} ({})",
                    self[with.primary].id,
                    self.colocation_name(with)
                )),
                None if !matches!(cause.kind, "instances" | "settling" | "capacity") => None,
                _ => Some(self.describe_obstacle(rsc, obstacle).text),
            }
        });
        relative.unwrap_or_else(|| "no other node can run it".to_owned())
    }

    /// The scores on the available nodes, and each cause that went into them.
    fn score_lines(
        &self,
        rsc: RscIdx,
        nodes: &[&NodeReport],
        exclusions: &ExclusionCauses,
    ) -> Vec<String> {
        let (mut scores, mut unavailable) = (Vec::new(), Vec::new());
        let mut parts: Vec<(&str, i32, Vec<NodeIdx>)> = Vec::new();
        for node in nodes.iter().copied() {
            if !node.chosen && !self.is_available(node.index) {
                let text = causes::unavailable(self, node.index).text;
                if exclusions.main.iter().all(|cause| cause.text != text) {
                    unavailable.push(format!("Not considered: {text}"));
                }
                continue;
            }
            let score = readable_score(self.final_score(rsc, node.index));
            scores.push(format!("{}={score}", node.node));
            for (text, amount) in contributions(node) {
                if amount < 0 && exclusions.recorded.iter().any(|recorded| recorded == text) {
                    continue;
                }
                match parts.iter().position(|part| part.0 == text && part.1 == amount) {
                    Some(idx) => parts[idx].2.push(node.index),
                    None => parts.push((text, amount, vec![node.index])),
                }
            }
        }
        let mut lines = vec![format!("Scores: {}", scores.join(", "))];
        for (text, amount, on) in parts {
            let sign = if amount > 0 { "+" } else { "" };
            let (amount, on) = (readable_score(amount), self.node_list(&on));
            lines.push(format!("{sign}{amount} on {on}: {text}"));
        }
        lines.extend(unavailable);
        lines
    }

    /// What the scheduled actions of a resource wait for outside of the resource.
    fn waiting_lines(&self, rsc: RscIdx) -> Vec<String> {
        let mut lines = Vec::new();
        for action in self[rsc].actions.iter().map(|idx| &self.actions[*idx]) {
            let is_skipped = action.flags.intersects(ActionFlags::OPTIONAL | ActionFlags::PSEUDO);
            let (Some(noun), Some(node)) = (task_noun(&action.task), action.node) else { continue };
            if is_skipped || !action.is(ActionFlags::RUNNABLE) {
                continue;
            }
            let inputs = action.before.iter().filter(|related| related.in_graph);
            let names = distinct(inputs.filter_map(|input| self.foreign_action(rsc, input.action)));
            if !names.is_empty() {
                lines.push(format!(
                    "Its {noun} on {} waits for {}",
                    self[node].name,
                    join_with_and(&names)
                ));
            }
        }
        lines
    }

    /// The nearest unfencing without which a resource cannot start or be promoted.
    fn awaited_unfencing(&self, rsc: RscIdx) -> Option<Cause> {
        let awaited =
            self.required(rsc, &Task::Start).or_else(|| self.required(rsc, &Task::Promote));
        let awaited = awaited.filter(|_| self.options.unfencing_enabled)?;
        let (mut queue, mut seen) = (VecDeque::from([awaited]), BTreeSet::new());
        while let Some(action) = queue.pop_front().map(|it| &self.actions[it]) {
            if action.meta("stonith_action") == Some("on") {
                let text = format!("{} must be unfenced first", self[action.node?].name);
                return Some(Cause::new("unfencing", text).with_node_origin(self, action.node?));
            }
            let inputs = action.before.iter().filter(|it| it.in_graph);
            queue.extend(inputs.map(|it| it.action).filter(|it| seen.insert(*it)));
        }
        None
    }

    fn final_score(&self, rsc: RscIdx, node: NodeIdx) -> i32 {
        self[rsc].allowed.get(node).map_or(0, |entry| entry.score)
    }

    /// An action of a resource that the transition needs.
    pub(super) fn required(&self, rsc: RscIdx, task: &Task) -> Option<ActionIdx> {
        self[rsc].actions.iter().copied().find(|idx| {
            let action = &self.actions[*idx];
            action.task == *task && action.node.is_some() && !action.is(ActionFlags::OPTIONAL)
        })
    }

    /// A required action that the graph lacks, and that must therefore not be announced.
    pub(super) fn left_out(&self, rsc: RscIdx, task: &Task) -> Option<ActionIdx> {
        self.required(rsc, task).filter(|it| !self.actions[*it].is(ActionFlags::ADDED_TO_GRAPH))
    }

    /// A required action that cannot run although its node is online.
    pub(super) fn unrunnable(&self, rsc: RscIdx, task: &Task) -> Option<ActionIdx> {
        self.required(rsc, task).filter(|idx| {
            let action = &self.actions[*idx];
            !action.flags.intersects(ActionFlags::RUNNABLE | ActionFlags::PSEUDO)
                && action.node.is_some_and(|node| self[node].online)
        })
    }
}

/// What each cause adds to the score on a node, without those that add nothing.
fn contributions(node: &NodeReport) -> Vec<(&str, i32)> {
    let mut sums: Vec<(&str, i32)> = Vec::new();
    for step in node.steps.iter().chain(&node.later).filter(|step| !step.cause.is_derived) {
        let text = step.cause.text.as_str();
        match sums.iter().position(|sum| sum.0 == text) {
            Some(idx) => sums[idx].1 = step.change.applied_to(sums[idx].1),
            None => sums.push((text, step.change.applied_to(0))),
        }
    }
    sums.retain(|sum| sum.1 != 0);
    sums
}

/// Rephrases a reason for fencing whose text in the log is not self-explanatory.
pub(super) fn fencing_reason(reason: &str) -> &str {
    match reason {
        "deadman ticket was lost" => "a resource on it lost its ticket (loss-policy=fence)",
        other => other,
    }
}

/// The cause for nodes that an opt-in cluster does not allow.
pub(super) fn opt_in(nodes: &str) -> Cause {
    let text = format!("no location constraint allows {nodes}, and symmetric-cluster is false");
    Cause::new("option", text)
        .with_remedy("Add a location constraint for each node that may run it.")
}

/// The texts in their order, without repetitions.
fn distinct(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut kept = Vec::new();
    for text in texts {
        if !kept.contains(&text) {
            kept.push(text);
        }
    }
    kept
}
